//! Commands on many jobs: their results, and the round trips that a distant server multiplies.

use std::fs;

use crate::support::faketime::FalseClock;
use crate::support::fleet::{Fleet, NIGHTLY, on_every_fleet};
use crate::support::server::Server;
use crate::support::store::TestStore;

/// More than a SQL store takes in one call.
const JOBS: usize = 120;

on_every_fleet!(a_maintenance_reaches_every_job);

fn declare(fleet: &Fleet, jobs: usize) {
    let entry = |job| {
        let key = &fleet.key;
        format!("0 2 * * * dblock run --every '0 2 * * *' --key {key}-{job} true\n")
    };
    let crontab = fleet.store.file("jobs");
    fs::write(&crontab, String::from_iter((1..=jobs).map(entry))).expect("a file");
    let path = crontab.display();
    fleet
        .dblock(&format!("crontab --declare --format user '{path}'"))
        .code(0);
}

fn count_blocked(fleet: &Fleet) -> usize {
    let status = fleet.dblock("status --json --match \"$K-*\"").json();
    let rows = status.as_array().expect("an array");
    rows.iter().filter(|row| row["state"] == "blocked").count()
}

fn a_maintenance_reaches_every_job(fleet: &Fleet) {
    // Enough for several connections to a key-value server.
    let jobs = 20;
    declare(fleet, jobs);

    let block = fleet.dblock("block --match \"$K-*\" --for 1h").code(0);
    block.says(&[&format!("{jobs} keys are blocked")]);
    assert_eq!(count_blocked(fleet), jobs);

    fleet.dblock("unblock --match \"$K-*\"").code(0);
    assert_eq!(count_blocked(fleet), 0);
}

#[test]
fn round_trips_do_not_grow_with_each_job_on_mariadb() {
    round_trips_do_not_grow_with_each_job(TestStore::on_server());
}

#[test]
fn round_trips_do_not_grow_with_each_job_on_postgres() {
    round_trips_do_not_grow_with_each_job(TestStore::postgres());
}

fn round_trips_do_not_grow_with_each_job(store: TestStore<'_>) {
    let (url, proxy) = store.proxy();
    let mut fleet = Fleet::on(store);
    fleet.url = url;
    let assert_few_round_trips = |what: &str, action: &dyn Fn()| {
        let before = proxy.round_trips();
        action();
        let count = proxy.round_trips() - before;
        assert!(count < JOBS / 2, "{what}: {count} round trips");
    };

    assert_few_round_trips("crontab --declare", &|| declare(&fleet, JOBS));
    for command in ["block --match '*' --for 1h", "unblock --match '*'"] {
        assert_few_round_trips(command, &|| drop(fleet.dblock(command).code(0)));
    }

    let history = fleet.dblock("history --since 1h").code(0);
    for what in ["blocked for 1h", "unblocked"] {
        let lines = history.text().lines().filter(|line| line.contains(what));
        assert_eq!(lines.count(), JOBS, "{}", history.text());
    }
}

#[test]
fn an_alert_records_many_misses_in_few_round_trips() {
    let clock = FalseClock::new();
    let server = Server::start_under(&clock, "UTC");
    let store = TestStore::on(&server);
    let (url, proxy) = store.proxy();
    let mut fleet = Fleet::under(clock, store);
    fleet.url = url;

    let jobs = 40;
    for night in ["01-04 02:00", "01-06 02:00"] {
        for job in 1..=jobs {
            let run = format!("run {NIGHTLY} --key $K-{job} true");
            fleet.at(night).dblock(&run).code(0);
        }
    }

    let before = proxy.round_trips();
    let alert = fleet.dblock("alert").code(0);
    let count = proxy.round_trips() - before;

    assert!(alert.text().contains("MISSED"), "{alert:?}");
    assert!(count < 2 * jobs, "{count} round trips");
    assert!(!fleet.dblock("status").text().contains("MISSED"));
    fleet.dblock("alert").code(0).stdout("");
}

#[test]
fn gc_searches_the_lock_table_once_however_long_the_history_is() {
    let store = TestStore::on_one_server();
    store.run("k").arg("true").run().code(0);
    let columns = "owner_id, lock_key, slot, kind, host, pid, user_name, command, outcome, \
                   held_ms, renewals, hearsay";
    for doubling in 0..11 {
        store.query(&format!(
            "INSERT INTO dblock_history (token, ended_at, {columns}) \
             SELECT token + {}, ended_at, {columns} FROM dblock_history",
            1 << doubling
        ));
    }
    store.query("UPDATE dblock_history SET ended_at = 1");
    let (url, proxy) = store.proxy();

    let gc = store.dblock().arg("gc").env("DBLOCK_URL", &url);
    gc.run().code(0).quiet();

    assert!(store.query("SELECT token FROM dblock_history").is_empty());
    // A search for every 100 entries would take more than 20.
    let of_gc = proxy.round_trips();
    assert!(of_gc < 15, "{of_gc} round trips");
}
