//! `dblock alert`: a message shows the cause of a failure, and fits a mail or a chat.

use std::fs;

use serde_json::Value;

use crate::support::dblock::Output;
use crate::support::exim;
use crate::support::fleet::Fleet;
use crate::support::host_names::may_name_hosts;

/// A chat that refuses a text of more than `$LIMIT` bytes with `$STATUS`, and its first `$DOWN` messages too.
const CHAT: &str = r#"
    cd "$CHAT_FOLDER"
    echo >>offers
    if [ "$(tee text | wc -c)" -gt "$LIMIT" ] || [ "$(wc -l <offers)" -le "$DOWN" ]; then
        echo refused
        exit "$STATUS"
    fi
    jq -c --rawfile stdin text '. + {$stdin}' "$DBLOCK_JSON_FILE" >>accepted"#;

#[derive(Clone, Copy)]
struct Chat {
    limit: usize,
    down_for: usize,
    status: u8,
}

const DISCORD: Chat = Chat {
    limit: 2000,
    down_for: 0,
    status: 22,
};

/// What one `dblock alert` has done.
struct Delivery {
    output: Output,
    offers: usize,
    accepted: Vec<Value>,
}

impl Chat {
    fn alert(self, fleet: &Fleet) -> Delivery {
        let folder = fleet.store.file(&format!("chat-{}", fastrand::u64(..)));
        fs::create_dir(&folder).expect("a folder");
        let output = fleet
            .shell("dblock alert --command \"$CHAT\"")
            .env("CHAT", CHAT)
            .env("CHAT_FOLDER", &folder)
            .env("LIMIT", self.limit.to_string())
            .env("DOWN", self.down_for.to_string())
            .env("STATUS", self.status.to_string())
            .run_long();

        let read = |name| fs::read_to_string(folder.join(name)).unwrap_or_default();
        Delivery {
            output,
            offers: read("offers").lines().count(),
            accepted: read("accepted")
                .lines()
                .map(|line| serde_json::from_str(line).expect(line))
                .collect(),
        }
    }
}

fn fail(fleet: &Fleet, key: &str, printed: &str) {
    let run =
        "dblock run --every 1d --key \"$KEY\" --keep-output -- sh -c 'echo \"$TEXT\"; exit 3'";
    let run = fleet.shell(run).env("KEY", key).env("TEXT", printed);
    run.run().code(3);
}

fn with_failed_jobs(count: usize, printed: &str) -> Fleet<'static> {
    let fleet = Fleet::embedded();
    for number in 0..count {
        fail(&fleet, &format!("job-{number}"), printed);
    }
    fleet
}

fn text_of(message: &Value) -> &str {
    message["text"].as_str().expect("a text")
}

#[test]
fn an_alert_quotes_the_same_ten_lines_as_status() {
    let printed: Vec<_> = (1..=30).map(|number| format!("line {number}")).collect();
    let fleet = with_failed_jobs(1, &printed.join("\n"));

    for command in ["alert", "status job-0"] {
        let output = fleet.dblock(command);
        let quoted: Vec<_> = output
            .text()
            .lines()
            .filter_map(|line| line.trim_start().strip_prefix("| "))
            .collect();
        assert_eq!(quoted, printed[20..], "{output:?}");
    }
}

#[test]
fn no_line_is_too_long_for_a_mail_whatever_makes_it_long() {
    // Each of these invisible characters is shown as an escape of eight bytes.
    let key = "\u{200b}".repeat(80);
    let fleet = Fleet::embedded();
    for number in 0..3 {
        fail(&fleet, &format!("{key}{number}"), &"€".repeat(1300));
    }

    let alert = fleet.dblock("alert --command 'echo \"Subject: $DBLOCK_SUBJECT\"; cat'");
    let mail = alert.stderr_text();
    assert_eq!(mail.matches("| €").count(), 3, "{alert:?}");
    assert!(mail.lines().all(|line| line.len() <= 998), "{alert:?}");
}

#[test]
fn an_alert_about_a_line_of_4_kib_passes_through_exim() {
    if !may_name_hosts() {
        return;
    }

    let line = "x".repeat(4096);
    let bounced = exim::relay(&format!("Subject: Cron\n\n{line}\n")).expect_err("a bounce");
    assert!(bounced.contains("lines too long"), "{bounced}");

    let alert = with_failed_jobs(1, &line).dblock("alert").code(0);
    let mail = exim::relay(&format!("Subject: Cron\n\n{}", alert.text())).expect("a delivery");
    assert!(mail.contains("job-0: FAILING."), "{mail}");
    assert!(mail.contains(&line[..500]), "{mail}");
}

#[test]
fn timing_a_refused_message_is_split_and_loses_no_detail() {
    let cause = "e".repeat(400);
    let fleet = with_failed_jobs(6, &cause);

    let delivery = DISCORD.alert(&fleet);
    delivery.output.code(0).quiet();
    let texts: String = delivery.accepted.iter().map(text_of).collect();
    assert_eq!(texts.matches(": FAILING.").count(), 6, "{texts}");
    assert_eq!(texts.matches(&cause).count(), 6, "{texts}");
    assert!(delivery.accepted.len() < 6, "{texts}");

    assert_eq!(DISCORD.alert(&fleet).offers, 0);
}

#[test]
fn timing_a_single_change_loses_its_output_and_then_all_but_its_headline() {
    let cause = "e".repeat(3000);
    for (limit, has_advice) in [(900, true), (200, false)] {
        let fleet = with_failed_jobs(1, &cause);
        let delivery = Chat { limit, ..DISCORD }.alert(&fleet);
        delivery.output.code(0).quiet();

        let [message] = &delivery.accepted[..] else {
            panic!("{:?}", delivery.accepted);
        };
        let text = text_of(message);
        assert!(text.starts_with("CRITICAL: job-0: FAILING."), "{text}");
        assert!(!text.contains("eee"), "{text}");
        assert_eq!(text.contains("do now"), has_advice, "{text}");
        assert_eq!(message["stdin"], text);
        assert_eq!(message["changes"][0]["output"], cause);
    }
}

#[test]
fn timing_a_channel_that_is_down_gets_few_offers_and_no_flood_afterwards() {
    let roomy = Chat {
        limit: 40_000,
        ..DISCORD
    };
    let down_for = |down_for| Chat { down_for, ..roomy };

    // Eight jobs, four, two, one, that one without its output, and its headline.
    let fleet = with_failed_jobs(8, "the cause");
    let refused = down_for(100).alert(&fleet);
    assert_eq!(refused.offers, 6);
    let output = refused.output.code(69);
    assert_eq!(output.stderr_text().matches("refused").count(), 1);
    assert_eq!(roomy.alert(&fleet).offers, 1);

    // It comes back just in time for the headline.
    let delivery = down_for(5).alert(&with_failed_jobs(8, "the cause"));
    let sizes: Vec<_> = delivery
        .accepted
        .iter()
        .map(|message| message["changes"].as_array().expect("changes").len())
        .collect();
    assert_eq!(sizes, [1, 7]);
}

#[test]
fn nothing_smaller_is_offered_after_the_commands_own_timeout() {
    let fleet = with_failed_jobs(2, "the cause");
    let delivery = Chat {
        limit: 0,
        status: 28,
        ..DISCORD
    }
    .alert(&fleet);
    delivery.output.code(69);
    assert_eq!(delivery.offers, 1);
}

#[test]
fn slow_nothing_smaller_is_offered_after_a_slow_failure_or_a_kill() {
    let fleet = with_failed_jobs(2, "the cause");
    for (seconds, error) in [(9, "failed"), (100, "took longer than 60s")] {
        let offers = fleet.store.file(&format!("offers-{seconds}"));
        let command = format!("echo >>{}; sleep {seconds}; exit 1", offers.display());
        let alert = fleet.shell("dblock alert --command \"$CHAT\"");
        let alert = alert.env("CHAT", command).start();
        let limit = std::time::Duration::from_secs(180);
        alert.wait_within(limit).code(69).says(&[error]);
        assert_eq!(fs::read_to_string(offers).expect("a file"), "\n");
    }
}
