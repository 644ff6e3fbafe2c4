//! What scheduled jobs and their monitoring cost the database's owner.

use std::time::{Duration, Instant};

use nix::sys::signal::Signal::SIGTERM;

use crate::support::dblock::Dblock;
use crate::support::fleet::due_half_a_day_ago;
use crate::support::server::{Server, query_on};
use crate::support::store::TestStore;
use crate::support::wait;

fn hourly(store: &TestStore<'_>, key: &str) -> Dblock {
    store.run(key).args(["--every", "1h"])
}

/// Returns the round trips of a scheduled run whose key is known.
fn round_trips(store: &TestStore<'_>, key: &str) -> usize {
    let (url, proxy) = store.proxy();
    // On a busy machine, a longer lease may ask whether the server has room.
    let run = |job| hourly(store, key).args(["--tries=2", "--ttl=9s", "--", job]);
    run("false").run().code(1);
    run("true").env("DBLOCK_URL", url).run().code(0).quiet();
    let runs = store.query(&format!(
        "SELECT status FROM dblock_history WHERE lock_key = '{key}' AND due IS NOT NULL \
         ORDER BY token"
    ));
    assert_eq!(runs, [["1"], ["0"]]);
    proxy.round_trips()
}

#[test]
fn timing_a_scheduled_run_takes_eight_round_trips_on_mariadb() {
    assert_eq!(round_trips(&TestStore::on_server(), "k"), 8);
}

#[test]
fn timing_a_scheduled_run_takes_ten_round_trips_on_postgres() {
    // One release in sixteen also looks for old history.
    let store = TestStore::postgres();
    let counts = (0..6).map(|number| round_trips(&store, &format!("job-{number}")));
    assert_eq!(counts.min(), Some(10));
}

#[test]
fn timing_tries_and_at_most_once_cost_no_further_round_trip() {
    for option in ["--tries=1", "--at-most-once"] {
        let store = TestStore::on_server();
        let (url, proxy) = store.proxy();
        let line = |job| {
            format!(
                "dblock run -k k {} {option} --ttl 9s -- {job}",
                due_half_a_day_ago()
            )
        };
        // The first run of such a line adds a row.
        store.shell(&line("/no/such/job")).run().code(127);
        store
            .shell(&line("true"))
            .env("DBLOCK_URL", &url)
            .run()
            .code(0);
        assert_eq!(proxy.round_trips(), 8, "{option}");
    }
}

/// Checks that a run succeeds in silence, that it counts, and that its key is free.
#[track_caller]
fn assert_success_is_recorded(store: &TestStore<'_>) {
    for (key, option) in [("scheduled", "--every=1h"), ("once", "--once")] {
        let run = || {
            store
                .run(key)
                .args([option, "--ttl=10s", "-q"])
                .job("echo ran")
                .run()
        };
        run().code(0).quiet().stdout("ran\n");
        run().code(0).stdout("");
    }
    let schedule = store.query("SELECT note FROM dblock_lock WHERE slot = 65534");
    assert!(schedule[0][0].contains(r#""done":true"#), "{schedule:?}");
    let held = store.query("SELECT lock_key FROM dblock_lock WHERE state = 'held'");
    assert!(held.is_empty(), "{held:?}");
}

fn assert_success_outlasts_a_refused_row(store: &TestStore) {
    store.query("ALTER TABLE dblock_history ADD CONSTRAINT never CHECK (pid = 0)");
    assert_success_is_recorded(store);
}

#[test]
fn a_history_that_refuses_its_row_does_not_undo_a_success() {
    assert_success_outlasts_a_refused_row(&TestStore::on_server());
}

#[test]
fn a_history_that_refuses_its_row_does_not_undo_a_success_with_postgres() {
    assert_success_outlasts_a_refused_row(&TestStore::postgres());
}

/// Locks the history as a backup does, until the returned connection is dropped.
fn lock_history(server: &Server, store: &TestStore<'_>) -> mysql::Conn {
    let mut backup = server.connect().expect("a connection");
    let table = format!("{}.dblock_history", store.database().name());
    query_on(&mut backup, &format!("LOCK TABLES {table} READ")).expect("a lock");
    backup
}

#[test]
fn a_locked_history_does_not_undo_a_success_on_mariadb() {
    let server = Server::start();
    let store = TestStore::on(&server);
    let _backup = lock_history(&server, &store);
    assert_success_is_recorded(&store);
}

#[test]
fn a_success_is_recorded_while_its_release_still_waits_for_the_history() {
    let server = Server::start();
    let store = TestStore::on(&server);
    let backup = lock_history(&server, &store);
    // With this lease, a statement may wait for longer than the test does.
    let run = hourly(&store, "k").args(["--ttl", "10m", "--connect-timeout", "3m"]);
    let host = run.job("true").start();
    wait::until("the success", || {
        let notes = store
            .query("SELECT note FROM dblock_lock WHERE slot = 65534")
            .concat()
            .concat();
        wait::check(notes.contains(r#""done":true"#), notes)
    });
    drop(backup);
    host.wait().code(0);
}

#[test]
fn the_starts_of_a_host_take_turns_and_stuck_ones_only_slow_them_down() {
    let store = TestStore::on_server();
    let (url, proxy) = store.proxy();
    let start = |key: &str| {
        let run = hourly(&store, key).args(["--connect-timeout", "1m"]);
        run.env("DBLOCK_URL", &url).job("echo ran").start()
    };
    proxy.hold();
    let began = Instant::now();
    let hosts = Vec::from_iter((0..12).map(|number| start(&format!("job-{number}"))));
    wait::until("five connections", || {
        wait::check(proxy.connections() >= 5, proxy.connections().to_string())
    });
    // Two more go ahead each time that those before them have been stuck for three seconds.
    assert!(began.elapsed() >= Duration::from_secs(3));

    let last = start("last");
    last.signal(SIGTERM);
    last.wait().signal(SIGTERM);
    proxy.pass();
    for host in hosts {
        host.wait().code(0).quiet().stdout("ran\n");
    }
}

#[test]
fn alert_finds_a_failing_job_among_more_old_keys_than_it_reads() {
    let store = TestStore::embedded();
    store.run("build").job("true").run().code(0);
    store.query(
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 1200) \
         INSERT INTO dblock_history (token, owner_id, lock_key, slot, kind, host, pid, user_name, \
         command, outcome, status, ended_at, held_ms, renewals, hearsay) \
         SELECT i, 'o', 'build-' || i, 0, 'run', 'h', 1, 'u', 'c', 'exited', 0, i, 1, 0, 0 FROM n",
    );
    for _ in 0..2 {
        store.run("sync").job("false").run().code(1);
    }
    let alert = store.dblock().arg("alert").run().code(0);
    assert!(
        alert.text().starts_with("CRITICAL: sync: FAILING"),
        "{alert:?}"
    );
    let all = store.dblock().args(["status", "--all"]).run().code(0);
    assert_eq!(all.text().matches("build-").count(), 1200);
}

#[test]
fn watching_reads_no_old_skip_counters_on_mariadb() {
    let server = Server::start();
    let store = TestStore::on(&server);
    let gate = store.gate();
    let holder = hourly(&store, "k").hold(&gate.wait());
    store.run("k").job("true").run().code(75);
    store.query(
        "INSERT INTO dblock_skip (lock_key, hour_at, cause, token, skips, in_a_row, last_at) \
         SELECT lock_key, hour_at - seq * 3600000, cause, 1, 9, 9, last_at - seq * 3600000 \
         FROM dblock_skip, seq_1_to_8760",
    );
    let rows_read = || server.status("Rows_read").expect("a counter");
    for command in ["alert", "status", "metrics k"] {
        let before = rows_read();
        let output = store.dblock().args(command.split(' ')).run().code(0);
        let read = rows_read() - before;
        assert!(read < 200, "{command} has read {read} rows");
        if command == "metrics k" {
            assert!(
                output.text().contains("skips_in_a_row{key=\"k\"} 1\n"),
                "{output:?}"
            );
        }
    }
    gate.open();
    holder.wait().code(0);
}
