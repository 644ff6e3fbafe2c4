//! What can happen to a correct scheduled line on several hosts, on each kind of store.

use std::time::Duration;

use jiff::Timestamp;
use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use crate::support::fleet::{Fleet, NIGHTLY, on_every_fleet, on_fleets_with_one_clock, ran};
use crate::support::ports::free_port;
use crate::support::proxy::Proxy;
use crate::support::redis::Redis;
use crate::support::store::TestStore;
use crate::support::wait;

on_every_fleet!(
    each_due_time_has_one_run,
    manual_run_keeps_scheduled_run,
    a_success_of_the_job_ends_the_alarm_with_or_without_every,
    statuses_and_tries_limit_the_runs,
    the_run_follows_a_dead_host_and_a_block,
    timing_slow_nothing_piles_up_behind_a_long_run,
    hosts_outside_the_queue_take_over_too,
);

/// The same where each answer of the store takes 300 ms, as across an ocean and through a tunnel.
macro_rules! on_a_distant_server {
    ($($test:ident),+ $(,)?) => {
        mod on_distant_server {
            $(#[test] fn $test() { super::on_a_distant_server(super::$test); })+
        }
    };
}

on_a_distant_server!(
    each_due_time_has_one_run,
    manual_run_keeps_scheduled_run,
    a_success_of_the_job_ends_the_alarm_with_or_without_every,
    statuses_and_tries_limit_the_runs,
    the_run_follows_a_dead_host_and_a_block,
    timing_slow_nothing_piles_up_behind_a_long_run,
    hosts_outside_the_queue_take_over_too,
);

fn on_a_distant_server(test: fn(&Fleet)) {
    let mut fleet = Fleet::on(TestStore::on_one_server());
    let proxy;
    (fleet.url, proxy) = fleet.store.proxy();
    proxy.delay_answers(Duration::from_millis(300));
    test(&fleet);
}

on_fleets_with_one_clock!(the_alarm_knows_weekends_and_lost_crontabs);

fn each_due_time_has_one_run(fleet: &Fleet) {
    let table = "\
        01-04 02:00    | 0 2 * * *         | runs  | the first host
        01-04 02:00    | 0 2 * * *         | skips | a clock that is behind, however far
        01-04 02:05    | 0 2 * * *         | skips | a staggered start
        01-04 02:10    | 10 2 * * *        | skips | a staggered line
        01-04 03:00    | CRON_TZ=UTC 0 2 * * * | skips | a host in another zone
        01-05 23:00    | 0 2 * * *         | runs  | late, but the only one
        01-06 02:00    | 0 2 * * *         | runs  | the next night all the same
        01-06 04:00    | 0 4 * * *         | runs  | a second line for the key
        01-06 04:00    | 0 4 * * *         | skips |
        01-08 18:30    | */15 8-18 * * 1-5 | runs  |
        01-08 18:45    | */15 8-18 * * 1-5 | runs  |
        01-08 18:30    | */15 8-18 * * 1-5 | skips | a clock that is a whole period behind
        01-08 19:00    | 0 19 * * *        | runs  | close to another line, and not staggered
        02-01 03:00    | 0 3 1 * *         | runs  |
        03-01 03:00    | 0 3 1 * *         | runs  | after a short month
        03-27 02:30    | 30 2 * * *        | runs  |
        03-28 03:00+02 | 30 2 * * *        | runs  | there is no 02:30
        03-28 03:30+02 | 30 2 * * *        | skips |
        10-31 02:30+02 | 30 2 * * *        | runs  | there are two
        10-31 02:30    | 30 2 * * *        | skips |
        11-01 02:30    | 30 2 * * *        | runs  |";
    for line in table.lines() {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let runs = fleet.at(cells[0]).runs(&format!("--every '{}'", cells[1]));
        assert_eq!(runs, cells[2] == "runs", "{line}");
    }
}

fn manual_run_keeps_scheduled_run(fleet: &Fleet) {
    assert_eq!(fleet.at("01-07 15:00").typed(NIGHTLY), "ran");
    assert!(fleet.at("01-08 02:00").runs(NIGHTLY));
    let printed = fleet.at("01-08 09:00").typed(NIGHTLY);
    assert!(
        printed.ends_with("due again at Sat 02:00 CET; leave out --every to run it now"),
        "{printed}"
    );
    assert_eq!(fleet.typed(""), "ran");
    let catching_up = format!("{NIGHTLY} --grace 1d");
    assert!(
        !fleet.runs(&catching_up),
        "a run out of turn erases no success"
    );
}

fn a_success_of_the_job_ends_the_alarm_with_or_without_every(fleet: &Fleet) {
    // By the servers' real clocks, it was due about twelve hours ago.
    let hour = (Timestamp::now().as_second() / 3600 + 12) % 24;
    let every = format!("--every 'CRON_TZ=UTC 0 {hour} * * *' --tries 2");
    for repair in ["", &every] {
        fleet.exits_with(&every, 3);
        let alarm = fleet.dblock("status --check --quiet $K").code(2);
        assert!(
            ["FAILING, the last run failed at ", "(exit 3)"]
                .iter()
                .all(|part| alarm.text().contains(part)),
            "{alarm:?}"
        );
        fleet.exits_with(repair, 0);
        fleet.dblock("status --check --quiet $K").code(0).stdout("");
        let rows = fleet.dblock("status --json $K").json();
        let due = rows
            .as_array()
            .and_then(|rows| rows.last()?["due_at"].as_str());
        assert!(
            due.is_some_and(|due| due.contains(&format!("T{hour:02}:00:00"))),
            "{rows}"
        );
        fleet.dblock("retire $K").code(0);
    }
}

fn statuses_and_tries_limit_the_runs(fleet: &Fleet) {
    let night = |time, options: &str| {
        fleet.at(time);
        let hosts = [(); 4].map(|()| fleet.cron(options, "exit 1"));
        let mut statuses = hosts.map(|host| crate::support::outcome::status(&host.wait().quiet()));
        statuses.sort_unstable();
        statuses
    };
    assert_eq!(night("01-03 02:00", "--every 1d"), [1, 75, 75, 75]);
    assert_eq!(night("01-04 02:00", NIGHTLY), [1, 75, 75, 75]);
    let tries = format!("{NIGHTLY} --tries 2");
    for time in ["01-05 02:00", "01-06 02:00"] {
        assert_eq!(night(time, &tries), [1, 1, 75, 75]);
    }
    let manual = format!("{tries} --trigger manual");
    assert_eq!(fleet.typed(&manual), "ran", "a person may always try");
    let accepted = format!("{NIGHTLY} --success-exit 1,24 --on-failure 'echo no >&2'");
    assert_eq!(night("01-07 02:00", &accepted), [0, 0, 0, 1]);
}

fn the_run_follows_a_dead_host_and_a_block(fleet: &Fleet) {
    let mut first = fleet
        .at("01-07 02:00")
        .cron(&format!("{NIGHTLY} --ttl 6s"), "echo $$; exec sleep 60");
    first.job();
    let others = [(); 2].map(|()| fleet.cron(NIGHTLY, "echo ran"));
    fleet.wait_for_waiters(2);
    first.signal(SIGKILL);
    let [second, third] = others.map(ran);
    assert_ne!(second, third);

    fleet.at("01-08 02:00").dblock("block $K").code(0);
    let hosts = [(); 2].map(|()| fleet.cron(NIGHTLY, "echo ran"));
    fleet.wait_for_waiters(2);
    fleet.dblock("unblock $K").code(0);
    let [first, second] = hosts.map(ran);
    assert_ne!(first, second);
}

fn timing_slow_nothing_piles_up_behind_a_long_run(fleet: &Fleet) {
    let gate = fleet.store.gate();
    let mut long = fleet
        .at("01-07 02:00")
        .cron(NIGHTLY, &format!("echo $$; {}", gate.wait()));
    long.job();
    // This line is next due in a few seconds.
    let often = "--every '* 2 * * *' --ttl 6s";
    assert!(
        !fleet.at("01-07 02:00:50").runs(often),
        "it leaves before the next start"
    );
    fleet.at("01-09 02:00");
    let hosts = [(); 2].map(|()| fleet.cron(NIGHTLY, "echo ran"));
    fleet.wait_for_waiters(2);
    gate.open();
    long.wait().code(0).quiet();
    let [first, second] = hosts.map(ran);
    assert_ne!(first, second);
}

fn hosts_outside_the_queue_take_over_too(fleet: &Fleet) {
    let options = format!("{NIGHTLY} --tries 5");
    fleet.at("01-07 02:00");
    for _ in 0..4 {
        fleet.cron(&options, "exit 3").wait().code(3).quiet();
    }
    let hosts = [(); 3].map(|()| fleet.cron(&options, "echo ran"));
    // A host that finds the key taken looks again after three times as long.
    let outputs = hosts.map(|host| host.wait_within(wait::LIMIT * 4).code(0).quiet());
    assert_eq!(outputs.map(|it| it.text().to_owned()).concat(), "ran\n");
}

#[test]
fn slow_hosts_wait_for_a_store_that_is_unavailable_on_every_store() {
    for mut fleet in [
        Fleet::on(TestStore::on_one_server()),
        Fleet::postgres(),
        Fleet::etcd(),
        Fleet::redis(1),
        Fleet::zookeeper(),
    ] {
        let port = fleet
            .url
            .rsplit(':')
            .next()
            .and_then(|rest| rest.split('/').next())
            .expect("a port");
        let proxy = Proxy::start(port.parse().expect("a number"));
        fleet.url = fleet
            .url
            .replace(&format!(":{port}"), &format!(":{}", proxy.port()));
        proxy.refuse();
        fleet.at("01-08 02:00");
        let hosts =
            [(); 2].map(|()| fleet.cron(&format!("{NIGHTLY} --connect-timeout 1s"), "echo ran"));
        fleet
            .cron("--wait 2s --connect-timeout 2s", "true")
            .wait()
            .code(69);
        proxy.pass();
        let [first, second] = hosts.map(ran);
        assert_ne!(first, second, "{}", fleet.url);
    }
}

#[test]
fn a_store_that_stays_unavailable_costs_one_line() {
    let fleet = Fleet::at_url(format!("mysql://jobs@127.0.0.1:{}/ops", free_port()));
    let host = fleet
        .at("01-08 02:00:45")
        .cron("--every '* 2 * * *'", "true");
    host.wait().code(69).one_line(&[
        "was due at 02:00 CET and did not run here",
        "dblock run --key job-",
    ]);
    // An interactive user is told at once.
    let mut typed = fleet
        .shell("script -qec 'stty cols 500 rows 24; dblock run -k k --every 1d true' /dev/null")
        .start();
    assert!(typed.lines(1)[0].contains("waiting for the store"));
    typed.signal(SIGTERM);
    typed.wait();
}

#[test]
fn slow_long_outage_runs_the_failure_hook_once_and_the_job_afterwards_on_redis() {
    let server = Redis::start(&[]);
    let proxy = Proxy::start(server.port());
    let fleet = Fleet::at_url(format!("redis://127.0.0.1:{}?settle=0s", proxy.port()));
    let pings = fleet.store.file("pings");
    let hook = format!(
        "--on-failure 'echo \"$DBLOCK_OUTCOME $DBLOCK_REASON\" >>{}'",
        pings.display()
    );
    proxy.refuse();
    let patient = fleet.cron(&format!("--every 1d {hook}"), "echo ran");
    // This one gives up soon after its hook.
    let brief = fleet.cron(&format!("--every 160s {hook}"), "echo ran");
    let verbose = fleet.cron("--every 1d -v", "true");
    wait::until("a reason", || {
        wait::check(
            verbose.facts().contains("waiting for the store"),
            verbose.facts(),
        )
    });
    verbose.signal(SIGTERM);
    verbose.wait();
    assert!(!pings.exists());
    wait::within(Duration::from_secs(120), "one host to give up", || {
        wait::check(brief.facts().contains("did not run here"), brief.facts())
    });
    brief.wait().code(69);
    proxy.pass();
    assert!(ran(patient));
    let pings = std::fs::read_to_string(pings).expect("the hooks ran");
    let is_early = |line: &str| line.starts_with("error ") && line.contains("still waiting");
    assert_eq!(
        Vec::from_iter(pings.lines().map(is_early)),
        [true; 2],
        "{pings}"
    );
}

#[test]
fn slow_a_long_wait_sends_no_mail() {
    let fleet = Fleet::embedded();
    let gate = fleet.store.gate();
    let mut first = fleet
        .at("01-08 02:00")
        .cron(NIGHTLY, &format!("echo $$; {}", gate.wait()));
    first.job();
    let second = fleet.cron(NIGHTLY, "echo ran");
    fleet.wait_for_waiters(1);
    // A plain waiter reports after half a minute.
    let plain = fleet.cron("--wait", "true");
    wait::within(4 * wait::LIMIT, "a report", || {
        wait::check(plain.facts().contains("; waiting"), plain.facts())
    });
    gate.open();
    assert!(!ran(second));
    for other in [first, plain] {
        other.wait().code(0);
    }
}

fn the_alarm_knows_weekends_and_lost_crontabs(fleet: &Fleet) {
    let weekdays = "--every '0 2 * * 1-5'";
    let check = |time| fleet.at(time).dblock("status --check");
    assert!(fleet.at("01-07 02:00").runs(weekdays));
    check("01-08 02:30").code(0);
    let alarm = check("01-08 08:00").code(2);
    assert!(
        alarm
            .text()
            .contains("no host has tried to run it since Thu 02:00 CET"),
        "{alarm:?}"
    );
    assert!(fleet.runs(weekdays));
    check("01-09 10:00").code(0);
    check("01-11 01:00").code(0);
    let card = fleet.dblock("status $K");
    assert!(
        card.text()
            .contains("due       02:00 CET, every '0 2 * * 1-5'"),
        "{card:?}"
    );
    check("01-11 08:00").code(2);

    // The short form also survives a manual run in the afternoon.
    assert_eq!(fleet.at("01-11 15:00").typed("--every 1d"), "ran");
    assert!(!fleet.at("01-11 15:01").runs("--every 1d"));
    assert!(fleet.at("01-12 02:00").runs("--every 1d"));
    let printed = fleet.at("01-12 09:00").typed("--every 1d");
    assert!(
        printed.contains("again at Wed 02:00 CET (but will run if started after 20:00 CET)"),
        "{printed}"
    );

    fleet
        .at("01-14 02:00")
        .dblock("run --key $K-plain --success-exit 1 false")
        .code(1);
    fleet.dblock("status --check --max-age 1h $K-plain").code(0);
}

#[test]
fn an_ambiguous_time_is_refused() {
    let fleet = Fleet::embedded();
    for (every, advice) in [("0 2", "in quotes"), ("'0 2 * *'", "five time fields")] {
        fleet
            .cron(&format!("--every {every}"), "true")
            .wait()
            .code(64)
            .one_line(&[advice]);
    }
    assert!(fleet.runs("--every 10mo"));
    assert!(!fleet.runs("--every 10M"), "M is months");
}

/// The winner waits for over a quarter of the interval, which shortens its `done` row, and its job
/// outlasts that row. Whenever the second host has its turn, the job must not run again.
#[test]
fn slow_a_host_that_waits_behind_a_delayed_winner_does_not_repeat_an_interval_job() {
    let fleet = Fleet::embedded();
    let gate = fleet.store.gate();
    let job = format!("echo ran; {}", gate.wait());
    fleet.dblock("block $K --for 15s").code(0);
    let mut winner = fleet.cron("--every 40s", &job);
    winner.lines(1);

    let wait_for = |seconds| std::thread::sleep(std::time::Duration::from_secs(seconds));
    wait_for(8);
    let second = fleet.cron("--every 40s", &job);
    wait_for(29);
    gate.open();
    winner.wait().code(0);
    second.wait().code(0).stdout("");
}
