//! The state that hosts share from 0.2.1 on: marks, the journal and the ledger of alerts.

use jiff::Timestamp;
use nix::sys::signal::Signal::SIGTERM;

use super::hosts::{Host, Pairing, Store};
use super::stored::hand_over;
use crate::support::dblock::Output;
use crate::support::fleet::due_half_a_day_ago;
use crate::support::host_names::{may_name_hosts, on_host};

const SYNC: &str = "0 2 * * * /srv/shop/bin/sync\n";
const REPORT: &str = "0 3 * * * /srv/shop/bin/report\n";

pub(super) fn marks_turn_the_other_version_away(pairing: Pairing) {
    let write = |writer: &Host| {
        writer.assert_runs("-k migrate --once");
        writer.assert_runs("-k deploy --order 10");
    };
    hand_over(pairing, write, |writer, reader, ()| {
        reader.ok("run -k migrate --once echo ran").stdout("");
        reader.ok("retire migrate");
        writer.assert_runs("-k migrate --once");

        let deploy = |host: &Host, number: u64| {
            host.call(&format!("run -k deploy --order {number} true"))
                .run()
        };
        deploy(reader, 9).code(79);
        deploy(reader, 11).code(0);
        deploy(writer, 10).code(79);
    });
}

/// Only the journal knows which command has run.
pub(super) fn two_jobs_under_one_key_are_noticed(pairing: Pairing) {
    pairing.both_ways(|first, second| {
        first.assert_runs("-k k --every 1h");
        second.ok("run -k k --every 1h echo ran").stdout("").quiet();
        first.ok("status --check");

        second.call("run -k k --every 1h pwd").run().stdout("");
        for host in [first, second] {
            let status = host.call("status k").run().code(77);
            assert!(status.text().contains("MISMATCH"), "{status:?}");
        }
    });
}

/// Both versions have to derive the same keys, and the same checksum for the crontab.
pub(super) fn a_declared_job_is_known_to_be_gone(pairing: Pairing) {
    let declare = |host: &Host, table: &str| {
        let call = host.call("crontab --declare --format user");
        call.stdin(table).run().code(0)
    };
    let write = |writer: &Host| {
        declare(writer, &[SYNC, REPORT].concat());
    };
    hand_over(pairing, write, |_, reader, ()| {
        let shorter = declare(reader, SYNC);
        let printed = shorter.stderr_text();
        assert!(printed.contains("\"report-"), "{shorter:?}");
        assert!(!printed.contains("\"sync-"), "{shorter:?}");
    });
}

/// The reader still has the crontab from before the move.
pub(super) fn the_record_of_a_move_stays(pairing: Pairing) {
    // Without a log on disk, Redis refuses the option.
    if matches!(pairing.store, Store::Redis | Store::RedisQuorum) || !may_name_hosts() {
        return;
    }

    let hour = Timestamp::now().as_second() / 3600;
    let every = |hours_ago| format!("0 {} * * *", (hour - hours_ago) % 24);
    let options = |hours_ago| {
        let every = every(hours_ago);
        format!("-k k --every 'CRON_TZ=UTC {every}' --at-most-once -- echo ran")
    };
    let write = |writer: &Host| {
        for hours_ago in [5, 3] {
            let entry = format!("{} dblock run {}\n", every(hours_ago), options(hours_ago));
            let call = writer.call("crontab --declare --format user");
            call.env("TZ", "UTC").stdin(&entry).run().code(0);
        }
    };
    hand_over(pairing, write, |writer, reader, ()| {
        let start = |host: &Host, name, options: String| {
            let line = format!("{} \"$0\" run {options}", on_host(name));
            host.shell(&line).run().code(0)
        };
        // Only a person may start a due time from before the job was declared.
        start(reader, "web-2", format!("--trigger manual {}", options(5))).stdout("ran\n");
        reader.ok("gc");
        start(writer, "web-1", options(3)).stdout("");
        reader.ok("status --check");
    });
}

/// Without a command, a machine that has no `sendmail` would be another recipient from 0.4.0 on.
#[track_caller]
fn alert_on(host: &Host) -> Output {
    host.shell(r#""$0" alert --command cat 2>&1"#).run().code(0)
}

pub(super) fn an_alert_is_sent_once(pairing: Pairing) {
    let assert_notifies = |host: &Host, words: &str| {
        let message = alert_on(host);
        assert!(message.text().contains(words), "{message:?}");
    };
    let write = |writer: &Host| {
        writer.call("run -k k --every 1h false").run().code(1);
        assert_notifies(writer, "FAILING");
    };
    hand_over(pairing, write, |writer, reader, ()| {
        alert_on(reader).stdout("").quiet();

        reader.assert_runs("-k k --every 1h --tries 2");
        assert_notifies(reader, "RECOVERED from FAILING");
        alert_on(writer).stdout("").quiet();
    });
}

/// The earlier version has to see the recovery too, or the two would contradict each other.
pub(super) fn a_retired_job_stays_recovered(pairing: Pairing) {
    pairing.old_then_new(|old, new| {
        for host in [old, new] {
            let line = "run -k k --every 1h --tries 2 false";
            host.call(line).run().code(1);
        }
        assert!(alert_on(old).text().contains("FAILING"));
        new.ok("retire k");
        assert!(alert_on(new).text().contains("RETIRED"));
        for host in [old, new, old] {
            alert_on(host).stdout("").quiet();
        }
    });
}

/// The earlier version takes a resolution for a success, so it neither runs the job nor reports it.
pub(super) fn a_resolved_job_stays_recovered(pairing: Pairing) {
    pairing.old_then_new(|old, new| {
        let line = format!("run -k k {} --", due_half_a_day_ago());
        old.shell(&format!("dblock {line} false")).run().code(1);
        assert!(alert_on(old).text().contains("FAILING"));
        new.ok("resolve k --reason known");
        assert!(alert_on(old).text().contains("RECOVERED"));
        for host in [new, old, new] {
            alert_on(host).stdout("").quiet();
            host.ok("status --check k");
        }
        old.shell(&format!("dblock {line} false")).run().code(0);
    });
}

pub(super) fn an_older_host_takes_over_after_a_shutdown(pairing: Pairing) {
    pairing.old_then_new(|old, new| {
        let line = format!(
            "dblock run -k k {} --tries 1 -- sh -c",
            due_half_a_day_ago()
        );
        let mut first = new
            .shell(&format!("exec {line} 'echo $$; exec sleep 600'"))
            .start();
        first.job();
        first.signal(SIGTERM);
        first.wait();
        old.shell(&format!("{line} 'echo ran'"))
            .run()
            .code(0)
            .stdout("ran\n");
        let printed = [old, new].map(|host| alert_on(host).text().to_owned());
        assert!(printed.concat().contains("RESTARTED"), "{printed:?}");
        assert!(printed.iter().any(String::is_empty), "{printed:?}");
        for host in [old, new] {
            alert_on(host).stdout("").quiet();
        }
    });
}

/// Only one of the two versions reports the trouble, and neither takes it back.
pub(super) fn cancelled_runs_cause_no_contradictions(pairing: Pairing) {
    if !pairing.store.has_history() {
        return;
    }
    pairing.both_ways(|first, second| {
        let start = || {
            let mut run = second
                .shell("exec dblock run -k k -- sh -c 'echo $$; exec sleep 600'")
                .start();
            run.job();
            run
        };
        let printed =
            || [first, second, first, second].map(|host| alert_on(host).text().to_owned());
        for round in 0..4 {
            let run = start();
            assert!(!printed().concat().contains("RECOVERED"));
            run.signal(SIGTERM);
            run.wait();
            let printed = printed();
            assert_eq!(printed[0].contains("FAILING"), round == 1, "{printed:?}");
            assert_eq!(printed[2..], ["", ""]);
        }
    });
}

/// Whoever comes first reports a change, or leaves it to the other. Neither takes it back.
pub(super) fn a_flapping_job_causes_no_contradictions(pairing: Pairing) {
    // Without --every, the success leaves the due time open for the next failure.
    let changes = [
        ("--every 1h --tries 3", 1, "k: FAILING"),
        ("", 0, "k: RECOVERED"),
    ];
    // Alerts fall silent once the trouble has come back.
    let notified_changes = 3;
    pairing.both_ways(|first, second| {
        for (number, (options, status, words)) in changes.iter().cycle().take(6).enumerate() {
            let run = first.call(&format!("run -k k {options}"));
            let run = run.env("STATUS", status.to_string());
            run.job("exit $STATUS").run().code(*status);
            let printed =
                [first, second, first, second].map(|host| alert_on(host).text().to_owned());
            let messages = Vec::from_iter(printed.iter().filter(|text| !text.is_empty()));
            let expected = usize::from(number < notified_changes);
            assert_eq!(messages.len(), expected, "{printed:?}");
            // 0.6.0 puts no severity in front.
            let severity = if *status == 0 { "INFO: " } else { "CRITICAL: " };
            let has_words = |text: &&String| text.trim_start_matches(severity).starts_with(words);
            assert!(messages.iter().all(has_words), "{printed:?}");
        }
    });
}
