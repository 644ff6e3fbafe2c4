//! `dblock alert`: each receiver hears of each change once, even if the sending host fails.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal::SIGKILL;

use crate::support::dblock::Output;
use crate::support::fleet::{Fleet, NIGHTLY, on_every_fleet, on_fleets_with_one_clock};
use crate::support::proxy::Proxy;
use crate::support::redis::Redis;
use crate::support::wait;

on_every_fleet!(
    many_hosts_report_each_change_once,
    undelivered_message_is_told_again,
    host_that_dies_while_it_tells_loses_no_message,
    receivers_do_not_swallow_each_others_news,
    ledger_holds_more_keys_than_one_row,
);

on_fleets_with_one_clock!(reminder_comes_after_a_day_and_a_healed_miss_is_told);

/// The tests share some servers, so each watches only its own keys.
const ALERT: &str = "alert --match \"$K*\"";
const HOURLY: &str = "--every 1h";

impl Fleet<'_> {
    #[track_caller]
    fn alert(&self, options: &str) -> Output {
        self.dblock(&format!("{ALERT} {options}"))
    }

    /// Returns what a line without options prints.
    #[track_caller]
    fn news(&self) -> String {
        self.alert("").code(0).quiet().text().to_owned()
    }

    #[track_caller]
    fn fails(&self, options: &str) {
        self.cron(options, "exit 3").wait().code(3);
    }
}

fn many_hosts_report_each_change_once(fleet: &Fleet) {
    let alert_on_all_hosts = || {
        let hosts = [(); 5].map(|()| fleet.shell(&format!("dblock {ALERT}")).start());
        let printed = hosts.map(|host| host.wait().code(0).quiet().text().to_owned());
        Vec::from_iter(printed.into_iter().filter(|text| !text.is_empty()))
    };
    assert_eq!(alert_on_all_hosts(), [""; 0]);
    fleet.fails(HOURLY);
    let [trouble] = &alert_on_all_hosts()[..] else {
        panic!("not one message");
    };
    assert!(
        trouble.starts_with(&format!("{}: FAILING.", fleet.key)),
        "{trouble}"
    );
    assert!(trouble.contains("do now"), "{trouble}");

    // Neither another failure nor a retry in progress is news.
    fleet.fails(HOURLY);
    assert_eq!(fleet.news(), "");
    let gate = fleet.store.gate();
    let mut retry = fleet.cron(HOURLY, &format!("echo $$; {}", gate.wait()));
    retry.job();
    assert_eq!(fleet.news(), "");
    gate.open();
    retry.wait().code(0);
    let [recovery] = &alert_on_all_hosts()[..] else {
        panic!("not one message");
    };
    assert!(
        recovery.contains("RECOVERED from FAILING. It succeeded at"),
        "{recovery}"
    );
    assert_eq!(fleet.news(), "");
}

fn undelivered_message_is_told_again(fleet: &Fleet) {
    fleet.fails(HOURLY);
    let refused = fleet.alert("--name ops --command 'exit 7'").code(69);
    refused.one_line(&["the --command failed", "FAILING"]);
    fleet.alert("--name ops >/dev/full").code(70);
    assert!(fleet.alert("--name ops").code(0).text().contains("FAILING"));
    fleet.alert("--name ops --command 'exit 7'").code(0).quiet();
}

fn host_that_dies_while_it_tells_loses_no_message(fleet: &Fleet) {
    fleet.fails(HOURLY);
    let (gate, told) = (fleet.store.gate(), fleet.store.file("told"));
    let line = format!("dblock {ALERT} --name ops --command \"$TELL\"");
    let hanging = format!(": >{}; {}", told.display(), gate.wait());
    let first = fleet.shell(&line).env("TELL", hanging).start();
    wait::until("the command", || wait::check(told.exists(), first.facts()));
    let second = fleet.shell(&format!("dblock {ALERT} --name ops")).start();
    first.signal(SIGKILL);
    gate.open();
    first.wait();
    wait::within(3 * wait::LIMIT, "the message", || {
        wait::check(second.facts().contains("FAILING"), second.facts())
    });
    second.wait().code(0);
    fleet.alert("--name ops").code(0).stdout("");
}

fn receivers_do_not_swallow_each_others_news(fleet: &Fleet) {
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
        let told = fleet.shell(&line).run().code(0);
        assert!(told.text().contains("FAILING"), "{line}: {told:?}");
        fleet.shell(&line).run().code(0).stdout("");
    }
    fleet.dblock("alert --match other-$K").code(0).stdout("");
}

fn ledger_holds_more_keys_than_one_row(fleet: &Fleet) {
    let for_each = |command: &str| {
        let script = format!("sh -c 'for n in $(seq 25); do dblock {command}; done'");
        fleet.shell(&script).run();
    };
    for_each("run --every 1h --key $K-$n false");
    assert_eq!(fleet.news().matches("FAILING").count(), 25);
    fleet.dblock("gc").code(0);
    assert_eq!(fleet.news(), "");
    for_each("retire $K-$n");
    assert_eq!(fleet.news().matches("RECOVERED").count(), 25);
    assert_eq!(fleet.news(), "");
}

fn reminder_comes_after_a_day_and_a_healed_miss_is_told(fleet: &Fleet) {
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
    assert!(fleet.at("01-05 04:00").news().contains("NOT TRIED"));
    assert_eq!(fleet.at("01-06 03:30").news(), "");
    assert!(fleet.at("01-06 04:30").news().starts_with("Reminder: "));
    assert!(fleet.at("01-07 02:00").runs(NIGHTLY));
    let news = fleet.news();
    assert!(
        news.contains("RECOVERED") && news.contains("at 2 due times"),
        "{news}"
    );

    // Two gaps begin and end unseen.
    for day in ["01-09", "01-11"] {
        assert!(fleet.at(&format!("{day} 02:00")).runs(NIGHTLY));
    }
    assert!(fleet.dblock("status").text().contains("MISSED"));
    let news = fleet.news();
    assert!(
        news.contains("no success at Sun 02:00 CET, and at 1 before that"),
        "{news}"
    );
    assert_eq!(fleet.news(), "");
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
    let tell = format!(
        "cat \"$DBLOCK_JSON_FILE\" >{}; echo \"$DBLOCK_SUBJECT ${{DBLOCK_URL-}}\"",
        json.display()
    );
    let alert = fleet
        .shell("dblock alert --command \"$TELL\"")
        .env("TELL", tell);
    let told = alert.run().code(0).stdout("");
    assert_eq!(told.told(), format!("dblock: {} FAILING \n", fleet.key));
    let message: serde_json::Value =
        serde_json::from_slice(&fs::read(json).expect("a file")).expect("JSON");
    let change = &message["changes"][0];
    assert_eq!([&change["event"], &change["key"]], ["trouble", &fleet.key]);
    assert_eq!(change["output"].as_str().map(str::trim), Some(&*nasty));
    assert!(!trap.exists());
    fleet.dblock("alert --command ''").code(64);
}

#[test]
fn each_host_tells_an_outage_and_its_end_once() {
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
    let news = |host| start(host).wait().code(0).quiet().text().to_owned();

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
    assert_eq!(news("web-1"), "");
    proxy.pass();
    for host in ["web-1", "web-2"] {
        assert!(news(host).contains("can use the store again"));
        assert_eq!(news(host), "");
    }
}
