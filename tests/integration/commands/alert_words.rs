//! `dblock alert`: how a message names a cause, and the end of a problem.

use crate::support::dblock::Dblock;
use crate::support::faketime::FalseClock;
use crate::support::fleet::{Fleet, NIGHTLY};
use crate::support::server::Server;
use crate::support::store::TestStore;

/// Returns a command on a host that keeps its files between commands.
fn on_host(fleet: &Fleet, line: &str) -> Dblock {
    fleet
        .shell(line)
        .env("XDG_STATE_HOME", fleet.store.file("state"))
}

/// Returns the subject and the text, without the fleet's key.
fn message(fleet: &Fleet) -> String {
    let alert = on_host(
        fleet,
        "dblock alert --command 'echo \"$DBLOCK_SUBJECT\"; cat'",
    )
    .run();
    alert.code(0).stderr_text().replace(&fleet.key, "k")
}

#[test]
fn a_job_is_called_resolved_or_retired_after_that_command() {
    for (has_failed, command, word) in [
        (true, "resolve $K --reason 'sent by hand'", "RESOLVED"),
        (true, "retire $K", "RETIRED"),
        (false, "retire $K", "RETIRED"),
    ] {
        let fleet = Fleet::embedded();
        fleet.at("01-04 02:00").exits_with(NIGHTLY, 0);
        if has_failed {
            fleet.at("01-05 02:00").exits_with(NIGHTLY, 3);
        }
        let page = message(fleet.at("01-05 12:00"));
        assert!(page.starts_with("dblock: CRITICAL: k "), "{page}");

        fleet.at("01-05 13:00").dblock(command).code(0);
        let end = message(&fleet);
        let start = format!("dblock: INFO: k {word}\nINFO: k: {word}. ");
        assert!(end.starts_with(&start), "{end}");
    }
}

#[test]
fn a_recovery_and_its_missed_runs_are_one_item() {
    let fleet = Fleet::embedded();
    fleet.at("01-04 02:00").exits_with(NIGHTLY, 0);
    fleet.at("01-05 02:00").exits_with(NIGHTLY, 3);
    message(fleet.at("01-05 02:05"));
    fleet.at("01-06 02:00").exits_with(NIGHTLY, 0);

    let end = message(fleet.at("01-06 02:05"));
    let lines = Vec::from_iter(end.lines().filter(|line| !line.starts_with(' ')));
    let [subject, item] = lines[..] else {
        panic!("{end}");
    };
    assert_eq!(subject, "dblock: WARNING: k RECOVERED after missed runs");
    assert!(item.starts_with("WARNING: k: RECOVERED from FAILING. The job succeeded"));
    assert!(item.ends_with(", but had no successful run at Tue 02:00 CET"));
}

#[test]
fn timing_an_outage_between_two_alerts_is_named_above_the_runs_that_it_has_cost() {
    let clock = FalseClock::new();
    let server = Server::start_under(&clock, "UTC");
    let fleet = Fleet::under(clock, TestStore::on(&server));
    let hourly = "--every '0 * * * *'";
    fleet.at("01-04 01:00").exits_with(hourly, 0);

    // The holder notes the outage.
    let plain = "dblock run --key plain --ttl 5s -- sh -c 'echo $$; exec sleep 600'";
    let mut holder = on_host(fleet.at("01-04 01:30"), plain).start();
    holder.job();
    server.kill();
    holder.wait().code(76);
    // And so does a start that gets no lock.
    let impatient = format!("dblock run --key $K {hourly} --wait 5s true");
    on_host(fleet.at("01-04 02:00"), &impatient).run().code(69);
    server.start_again();
    fleet.at("01-04 03:00").exits_with(hourly, 0);

    let text = message(fleet.at("01-04 03:05"));
    let line_above = |item: &str| {
        let (before, _) = text.split_once(item).unwrap_or_else(|| panic!("{text}"));
        before.lines().last().unwrap_or_default()
    };
    for (item, time) in [
        ("CRITICAL: plain: HOST DIED", "01:30"),
        ("WARNING: k: MISSED", "02:00"),
    ] {
        let line = line_above(item);
        assert!(
            line.contains("the store was unavailable to") && line.contains(time),
            "{text}"
        );
    }
    assert!(!text.contains("crontab --check"), "{text}");
}
