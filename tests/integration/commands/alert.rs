//! `dblock alert`: each recipient is notified of each change once, even if the sending host fails.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal::SIGKILL;

use crate::support::dblock::Output;
use crate::support::fleet::{Fleet, NIGHTLY, on_every_fleet, on_fleets_with_one_clock};
use crate::support::host_names::{may_name_hosts, on_host_with_mail};
use crate::support::outcome::once_answered;
use crate::support::proxy::Proxy;
use crate::support::redis::Redis;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, wait};

on_every_fleet!(
    many_hosts_report_each_change_once,
    undelivered_message_is_sent_again,
    host_that_dies_during_delivery_loses_no_message,
    each_recipient_gets_its_own_notifications,
    ledger_holds_more_keys_than_one_row,
    a_flapping_job_is_one_incident,
    a_retired_job_has_recovered_whatever_its_trouble_was,
    the_metrics_call_a_key_unknown_only_if_the_store_can_tell,
);

on_fleets_with_one_clock!(
    reminder_comes_after_a_day_and_a_healed_miss_is_reported,
    a_failure_that_is_mended_within_a_long_grace_is_not_reported,
    maintenance_is_two_messages_that_page_nobody,
    the_metric_has_the_severity_that_is_reported,
    no_miss_is_reported_again_after_gc,
);

/// The tests share some servers, so each watches only its own keys.
const ALERT: &str = "alert --match \"$K*\"";
const HOURLY: &str = "--every 1h --tries 9";

/// Returns the lines on standard error, except the warning that a test gets on a shared server before
/// it has a key, and after it has retired it.
fn errors_of(alert: &Output) -> impl Iterator<Item = &str> {
    let lines = alert.stderr_text().lines();
    lines.filter(|line| !line.contains("no known key fits"))
}

#[track_caller]
fn printed_quietly(alert: Output) -> String {
    assert_eq!(errors_of(&alert).next(), None, "{alert:?}");
    alert.code(0).text().to_owned()
}

impl Fleet<'_> {
    #[track_caller]
    fn alert(&self, options: &str) -> Output {
        self.dblock(&format!("{ALERT} {options}"))
    }

    /// Returns what a line without options prints.
    #[track_caller]
    fn notifications(&self) -> String {
        printed_quietly(self.alert(""))
    }

    /// Returns the event and the severity of each change that a command gets.
    #[track_caller]
    fn changes(&self) -> Vec<String> {
        let notify = r#"jq -r '.changes[] | .event + " " + .severity' "$DBLOCK_JSON_FILE""#;
        let alert = self.shell(&format!("dblock {ALERT} --command \"$NOTIFY\""));
        let alerted = alert.env("NOTIFY", notify).run().code(0);
        errors_of(&alerted).map(str::to_owned).collect()
    }

    #[track_caller]
    fn fails(&self, options: &str) {
        self.cron(options, "exit 3").wait().code(3);
    }

    /// Lets the jobs `$K-0`, `$K-1` and so on fail. Each run has its own time limit, because a loaded
    /// machine can take longer for all of them than one command is allowed.
    #[track_caller]
    fn many_fail(&self, count: usize, options: &str) {
        for number in 0..count {
            self.dblock(&format!("run {options} --key $K-{number} false"))
                .code(1);
        }
    }
}

fn many_hosts_report_each_change_once(fleet: &Fleet) {
    let alert_on_all_hosts = || {
        let hosts = [(); 5].map(|()| fleet.shell(&format!("dblock {ALERT}")).start());
        let printed = hosts.map(|host| printed_quietly(host.wait()));
        Vec::from_iter(printed.into_iter().filter(|text| !text.is_empty()))
    };
    assert_eq!(alert_on_all_hosts(), [""; 0]);
    fleet.fails(HOURLY);
    let [trouble] = &alert_on_all_hosts()[..] else {
        panic!("not one message");
    };
    assert!(
        trouble.starts_with(&format!("CRITICAL: {}: FAILING.", fleet.key)),
        "{trouble}"
    );
    assert!(trouble.contains("do now"), "{trouble}");

    // Neither another failure nor a retry in progress causes a notification.
    fleet.fails(HOURLY);
    assert_eq!(fleet.notifications(), "");
    let gate = fleet.store.gate();
    let mut retry = fleet.cron(HOURLY, &format!("echo $$; {}", gate.wait()));
    retry.job();
    assert_eq!(fleet.notifications(), "");
    gate.open();
    retry.wait().code(0);
    let [recovery] = &alert_on_all_hosts()[..] else {
        panic!("not one message");
    };
    assert!(
        recovery.contains("RECOVERED from FAILING. The job succeeded at"),
        "{recovery}"
    );
    assert_eq!(fleet.notifications(), "");
}

fn undelivered_message_is_sent_again(fleet: &Fleet) {
    fleet.fails(HOURLY);
    let refused = fleet.alert("--name ops --command 'exit 7'").code(69);
    refused.one_line(&["the --command failed", "FAILING"]);
    fleet
        .alert("--name ops --command cat")
        .code(0)
        .says(&["FAILING"]);
    fleet.alert("--name ops --command 'exit 7'").code(0).quiet();

    fleet.alert(">/dev/full").code(70);
    assert!(fleet.notifications().contains("FAILING"));
}

fn host_that_dies_during_delivery_loses_no_message(fleet: &Fleet) {
    fleet.fails(HOURLY);
    let (gate, alerted) = (fleet.store.gate(), fleet.store.file("alerted"));
    let line = format!("dblock {ALERT} --name ops --command \"$NOTIFY\"");
    let hanging = format!(": >{}; {}", alerted.display(), gate.wait());
    let first = fleet.shell(&line).env("NOTIFY", hanging).start();
    wait::until("the command", || {
        wait::check(alerted.exists(), first.facts())
    });
    let second = fleet
        .shell(&format!("dblock {ALERT} --name ops --command cat"))
        .start();
    first.signal(SIGKILL);
    gate.open();
    first.wait();
    wait::within(3 * wait::LIMIT, "the message", || {
        wait::check(second.facts().contains("FAILING"), second.facts())
    });
    second.wait().code(0);
    fleet.alert("--name ops --command cat").code(0).quiet();
}

fn each_recipient_gets_its_own_notifications(fleet: &Fleet) {
    fleet.fails(HOURLY);
    let typed = format!("script -qec 'dblock {ALERT}' /dev/null");
    for line in [
        typed,
        format!("dblock {ALERT}"),
        format!("env MAILTO=other dblock {ALERT}"),
        format!("dblock {ALERT} --command 'cat' 2>&1"),
        format!("dblock {ALERT} --command 'cat -' 2>&1"),
        "dblock alert --match $K".to_owned(),
    ] {
        let alerted = fleet.shell(&line).run().code(0);
        assert!(alerted.text().contains("FAILING"), "{line}: {alerted:?}");
        fleet.shell(&line).run().code(0).stdout("");
    }
    fleet.dblock("alert --match other-$K").code(0).stdout("");
}

fn ledger_holds_more_keys_than_one_row(fleet: &Fleet) {
    // A row has room for two keys of this length, so these need three.
    const KEYS: usize = 5;

    fleet.many_fail(KEYS, HOURLY);
    assert_eq!(fleet.notifications().matches("FAILING").count(), KEYS);
    fleet.dblock("gc").code(0);
    assert_eq!(fleet.notifications(), "");

    for number in 0..KEYS {
        fleet.dblock(&format!("retire $K-{number}")).code(0);
    }
    assert_eq!(fleet.notifications().matches("RETIRED").count(), KEYS);
    assert_eq!(fleet.notifications(), "");
}

#[test]
fn a_command_gets_batches_and_the_next_start_goes_on_after_a_failure() {
    let fleet = Fleet::embedded();
    // With --success-exit, no command is suggested, so twenty changes stay below the limit of bytes.
    fleet.many_fail(22, "--success-exit 9 --every 1h");
    let (alerted, limit) = (fleet.store.file("alerted"), fleet.store.file("limit"));
    // Like a rate limit, it takes one message at each start.
    let notify = format!(
        "mkdir {} 2>/dev/null && grep -c FAILING >>{}",
        limit.display(),
        alerted.display()
    );
    for status in [69, 0] {
        let alert = fleet.shell(&format!("dblock {ALERT} --name ops --command \"$NOTIFY\""));
        alert.env("NOTIFY", &notify).run().code(status);
        fs::remove_dir(&limit).expect("a message");
    }
    assert_eq!(fs::read_to_string(alerted).expect("a file"), "20\n2\n");
    fleet.alert("--name ops --command cat").code(0).quiet();
}

fn a_flapping_job_is_one_incident(fleet: &Fleet) {
    let mut alerted = Vec::new();
    for _ in 0..3 {
        fleet.exits_with(HOURLY, 3);
        alerted.extend(fleet.changes());
        // Without --every, the success leaves the due time open for the next failure.
        fleet.exits_with("", 0);
        alerted.extend(fleet.changes());
    }
    assert_eq!(
        alerted,
        ["trouble critical", "recovered info", "trouble critical"]
    );
    fleet.dblock("retire $K").code(0);
    assert_eq!(fleet.changes(), ["recovered info"]);
}

fn a_retired_job_has_recovered_whatever_its_trouble_was(fleet: &Fleet) {
    let retire = |diagnosis: &str, has_proof: bool| {
        wait::until("the trouble", || {
            let notifications = fleet.notifications();
            wait::check(notifications.contains(diagnosis), notifications)
        });
        fleet.dblock("retire $K").code(0).quiet();
        let end = fleet.notifications();
        let word = if has_proof { "RETIRED" } else { "RECOVERED" };
        assert!(end.contains(word) && end.contains(diagnosis), "{end}");
        let status = fleet.dblock("status --match $K");
        assert!(!status.text().contains(diagnosis), "{status:?}");
        fleet.dblock("retire $K").code(77);
    };
    let has_history = fleet.has_history();
    for options in [HOURLY, "--once"] {
        if options == HOURLY || has_history {
            fleet.fails(options);
            fleet.fails(options);
            retire("FAILING", true);
        }
    }
    if has_history {
        fleet.dblock("acquire --key $K --ttl 1h").code(0);
        fleet.store.expire(&fleet.key);
    } else {
        // These servers end a lease by themselves. A grant that comes too late is tried again.
        once_answered(wait::LIMIT, || fleet.dblock("acquire --key $K --ttl 2s")).code(0);
    }
    // Without a schedule or a history, a store that has lost the key looks the same.
    retire("HOST DIED", has_history);
}

fn a_failure_that_is_mended_within_a_long_grace_is_not_reported(fleet: &Fleet) {
    let line = "--every '*/5 * * * *' --grace 10m";
    assert!(fleet.at("01-04 02:00").runs(line));
    fleet.at("01-04 02:05").fails(line);
    assert_eq!(fleet.notifications(), "");
    assert!(fleet.at("01-04 02:10").runs(line));
    assert_eq!(fleet.notifications(), "");
    assert!(!fleet.dblock("status").text().contains("MISSED"));

    for minute in [15, 20, 25] {
        fleet.at(&format!("01-04 02:{minute}")).fails(line);
    }
    assert!(fleet.at("01-04 02:26").notifications().contains("FAILING"));
}

fn maintenance_is_two_messages_that_page_nobody(fleet: &Fleet) {
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
    fleet.at("01-04 20:00").dblock("block $K --for 62h").code(0);
    let mut alerted = Vec::from(["01-05 04:00", "01-06 12:00"].map(|at| fleet.at(at).changes()));
    // The job stays overdue until its next run.
    fleet.dblock("unblock $K").code(0);
    alerted.push(fleet.at("01-06 23:00").changes());
    fleet.dblock("status --check").code(0);
    assert!(fleet.at("01-07 02:00").runs(NIGHTLY));
    alerted.push(fleet.changes());
    let end = vec!["recovered info", "missed info"];
    assert_eq!(alerted, [vec!["trouble info"], vec![], vec![], end]);
}

fn the_metric_has_the_severity_that_is_reported(fleet: &Fleet) {
    let assert_severity = |change: &[&str], value: u8| {
        assert_eq!(fleet.changes(), change);
        let metrics = fleet.dblock("metrics $K").code(0);
        let sample = format!("dblock_key_severity{{key=\"{}\"}} {value}\n", fleet.key);
        assert!(metrics.text().contains(&sample), "{metrics:?}");
    };
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
    assert_severity(&[], 0);
    fleet.at("01-04 20:00").dblock("block $K --for 20h").code(0);
    fleet.at("01-05 04:00");
    assert_severity(&["trouble info"], 1);
    fleet.dblock("unblock $K").code(0);

    // Maintenance does not excuse a run that has failed before it.
    fleet.at("01-06 02:00").fails(NIGHTLY);
    fleet.dblock("block $K --for 20h").code(0);
    fleet.at("01-06 04:00");
    assert_severity(&["trouble critical"], 3);
}

fn the_metrics_call_a_key_unknown_only_if_the_store_can_tell(fleet: &Fleet) {
    let known = |suffix: &str| {
        let metrics = fleet.dblock(&format!("metrics $K{suffix}")).code(0);
        let mut lines = metrics.text().lines();
        let sample = lines.find(|line| line.starts_with("dblock_key_known{"))?;
        Some(sample.ends_with(" 1"))
    };
    assert!(fleet.runs(HOURLY));
    fleet.dblock("run --key $K-plain true").code(0);

    let has_history = fleet.has_history();
    assert_eq!(known(""), Some(true));
    assert_eq!(known("-plain"), has_history.then_some(true));
    assert_eq!(known("-mistyped"), has_history.then_some(false));
}

#[test]
fn the_metrics_call_no_key_unknown_on_a_host_that_keeps_no_history() {
    let fleet = Fleet::embedded();
    let config = fleet.store.file("config.toml");
    fs::write(&config, "history = false\n").expect("a file");
    let dblock = |line| {
        fleet
            .shell(line)
            .env("DBLOCK_CONFIG", &config)
            .run()
            .code(0)
    };

    dblock("dblock run --key $K true");
    let metrics = dblock("dblock metrics $K");
    assert!(!metrics.text().contains("dblock_key_known{"), "{metrics:?}");
}

fn no_miss_is_reported_again_after_gc(fleet: &Fleet) {
    let monthly = "--every '0 2 1 * *'";
    assert!(fleet.at("01-01 02:00").runs(monthly));
    assert!(fleet.at("03-01 02:00").runs(monthly));
    assert_eq!(fleet.changes(), ["missed warning"]);
    for month in 4..=7 {
        assert!(fleet.at(&format!("0{month}-01 02:00+02")).runs(monthly));
    }
    fleet.at("08-01 02:00+02").fails(monthly);
    fleet.dblock("gc --keep 1d").code(0);
    assert_eq!(fleet.changes(), ["trouble critical"]);
}

fn reminder_comes_after_a_day_and_a_healed_miss_is_reported(fleet: &Fleet) {
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
    assert!(
        fleet
            .at("01-05 04:00")
            .notifications()
            .contains("NOT TRIED")
    );
    assert_eq!(fleet.at("01-06 03:30").notifications(), "");
    assert!(
        fleet
            .at("01-06 04:30")
            .notifications()
            .starts_with("CRITICAL: Reminder: ")
    );
    assert!(fleet.at("01-07 02:00").runs(NIGHTLY));
    let notifications = fleet.notifications();
    assert!(
        notifications.contains("RECOVERED") && notifications.contains("at 2 due times"),
        "{notifications}"
    );

    // Two gaps begin and end unseen.
    for day in ["01-09", "01-11"] {
        assert!(fleet.at(&format!("{day} 02:00")).runs(NIGHTLY));
    }
    assert!(fleet.dblock("status").text().contains("MISSED"));
    let notifications = fleet.notifications();
    assert!(
        notifications.contains("no successful run at Sun 02:00 CET, nor at 1 earlier due time"),
        "{notifications}"
    );
    assert_eq!(fleet.notifications(), "");
    assert!(!fleet.dblock("status").text().contains("MISSED"));
    let metrics = fleet.dblock("metrics").code(0);
    let total = format!("dblock_missed_due_times_total{{key=\"{}\"}} 4\n", fleet.key);
    assert!(metrics.text().contains(&total), "{}", metrics.text());

    let chart = fleet.dblock("history --timeline --since 8d").code(0);
    let lane = chart
        .text()
        .lines()
        .find(|line| line.starts_with(&fleet.key));
    assert_eq!(
        lane.map(|lane| lane.matches('?').count()),
        Some(4),
        "{}",
        chart.text()
    );
}

#[test]
fn text_reaches_the_command_as_data() {
    let mut fleet = Fleet::embedded();
    let (trap, json) = (fleet.store.file("trap"), fleet.store.file("json"));
    let nasty = format!("'\"; $(touch {0}) `touch {0}`", trap.display());
    fleet.key = format!("k{nasty}");
    let job = fleet.shell("dblock run --key \"$K\" --every 1h --keep-output sh -c \"$JOB\"");
    let job = job.env("JOB", "echo \"$TEXT\"; exit 3").env("TEXT", &nasty);
    job.run().code(3);
    let notify = format!(
        "cat \"$DBLOCK_JSON_FILE\" >{}; echo \"$DBLOCK_SUBJECT ${{DBLOCK_URL-}}\"",
        json.display()
    );
    let alert = fleet
        .shell("dblock alert --command \"$NOTIFY\"")
        .env("NOTIFY", notify);
    let alerted = alert.run().code(0).stdout("");
    assert_eq!(
        alerted.stderr_text(),
        format!("dblock: CRITICAL: {} FAILING \n", fleet.key)
    );
    let message: serde_json::Value =
        serde_json::from_slice(&fs::read(json).expect("a file")).expect("JSON");
    let change = &message["changes"][0];
    assert_eq!([&change["event"], &change["key"]], ["trouble", &fleet.key]);
    assert_eq!(change["output"].as_str().map(str::trim), Some(&*nasty));
    assert!(!trap.exists());
    fleet.dblock("alert --command ''").code(64);
}

#[test]
fn slow_each_host_reports_an_outage_and_its_end_once_on_redis() {
    let server = Redis::start(&[]);
    let proxy = Proxy::start(server.port());
    let fleet = Fleet::at_url(format!("redis://127.0.0.1:{}?settle=0s", proxy.port()));
    let start = |host: &str| {
        let state = fleet.store.file(host);
        fleet
            .shell("dblock alert")
            .env("XDG_STATE_HOME", state)
            .start()
    };
    let notifications = |host| start(host).wait().code(0).quiet().text().to_owned();

    proxy.refuse();
    let brief = start("web-1");
    let tries = proxy.connections();
    wait::until("a second try", || {
        wait::check(proxy.connections() > tries + 1, brief.facts())
    });
    proxy.pass();
    brief.wait().code(0).quiet().stdout("");

    proxy.refuse();
    for host in ["web-1", "web-2"].map(start) {
        wait::within(Duration::from_secs(120), "the message", || {
            wait::check(host.facts().contains("cannot use the store"), host.facts())
        });
        host.wait().code(0).took_at_least(Duration::from_secs(60));
    }
    assert_eq!(notifications("web-1"), "");
    proxy.pass();
    for host in ["web-1", "web-2"] {
        assert!(notifications(host).contains("can use the store again"));
        assert_eq!(notifications(host), "");
    }
}

#[test]
fn a_missing_password_file_is_an_outage_for_alerts_and_metrics_with_redis() {
    let server = Redis::start(&[]);
    let fleet = Fleet::at_url(server.url(0));
    let (password, metrics) = (fleet.store.file("password"), fleet.store.file("metrics"));
    let dblock = |words: &str| {
        let call = fleet
            .shell(&format!("dblock {words}"))
            .env_remove(PASSWORD_VARIABLE);
        let call = call.env("DBLOCK_PASSWORD_FILE", &password);
        call.env("XDG_STATE_HOME", fleet.store.file("state")).run()
    };
    let first = dblock("alert").code(78);
    assert!(first.text().contains("cannot use the store"), "{first:?}");
    dblock("alert").code(78).stdout("");
    let write_metrics = || dblock(&format!("metrics --output {}", metrics.display())).code(78);
    write_metrics().says(&["once a day"]);
    write_metrics().quiet();
    let written = fs::read_to_string(metrics).expect("the metrics");
    assert!(written.contains("\ndblock_up 0\n"), "{written}");

    fs::write(&password, PASSWORD).expect("a file");
    let again = dblock("alert").code(0);
    assert!(
        again.text().contains("can use the store again"),
        "{again:?}"
    );
    dblock("alert").code(0).stdout("");
}

#[test]
fn an_alert_with_notifications_fails_if_it_cannot_get_the_lock() {
    let fleet = Fleet::on_server();
    fleet.fails(HOURLY);
    // This is the ledger of `--name ops`, as a host holds it whose command hangs.
    fleet
        .dblock("acquire --key dblock-alert-088d40a5 --ttl 1d")
        .code(0);
    let line = "faketime -f '+0 x20' dblock alert --name ops --command cat --connect-timeout 10m";
    let alert = fleet.store.shell(line).env("DBLOCK_URL", &fleet.url).run();
    alert
        .code(69)
        .one_line(&["no host sent the pending alerts"]);
}

#[test]
fn hosts_that_cannot_mail_share_a_copy_and_leave_the_message_to_one_that_can() {
    if !may_name_hosts() {
        return;
    }
    let fleet = Fleet::embedded();
    fleet.fails(HOURLY);

    for options in ["", "--name ops"] {
        let hosts = [
            ("web-1", false),
            ("web-2", false),
            ("web-3", true),
            ("web-4", true),
        ];
        let has_printed = hosts.map(|(name, has_sendmail)| {
            let host = on_host_with_mail(name, has_sendmail);
            let alert = fleet.shell(&format!("{host} dblock alert {options}")).run();
            alert.code(0).quiet().text().contains("FAILING")
        });
        assert_eq!(has_printed, [true, false, true, false], "{options}");
    }
}

#[test]
fn advice_about_a_pattern_is_given_as_by_status() {
    let fleet = Fleet::embedded();
    for (command, status) in [("alert", 0), ("block", 77), ("unblock", 77)] {
        let output = fleet.dblock(&format!("{command} -v --match '“backup-*”'"));
        output.code(status).says(&["includes literal quotes"]);
    }
}

#[test]
fn a_command_that_keeps_failing_is_mailed_once_a_day() {
    let fleet = Fleet::embedded();
    fleet.at("01-04 02:00").fails(HOURLY);
    let works = fleet.store.file("works");
    let command = format!("--command 'echo sending; test -e {}'", works.display());
    let alert = |time, options| {
        let call = fleet
            .at(time)
            .shell(&format!("dblock {ALERT} {command} {options}"));
        call.env("XDG_STATE_HOME", fleet.store.file("state")).run()
    };
    let both = ["sending", "the --command failed"];
    alert("01-04 02:05", "").code(69).says(&both);
    alert("01-04 02:10", "").code(69).quiet();
    alert("01-04 02:15", "--verbose").code(69).says(&both);
    alert("01-05 02:10", "").code(69).says(&both);
    fs::write(&works, "").expect("a file");
    alert("01-05 02:15", "").code(0).says(&["sending"]);
}
