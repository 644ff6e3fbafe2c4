//! The parts from which the daily cost of a fleet is calculated, on a MariaDB with a binary log.

use std::time::Duration;

use crate::report::Report;
use crate::support::faketime::FalseClock;
use crate::support::fleet::Fleet;
use crate::support::host_names::may_name_hosts;
use crate::support::server::Server;
use crate::support::store::TestStore;

const HOUR_MS: u64 = 3_600_000;
const BINARY_LOG: [&str; 2] = ["--log-bin=bin", "--server-id=1"];

pub(crate) fn measure(report: &mut Report) {
    assert!(may_name_hosts(), "each host needs a name of its own");
    for hosts in [3, 100] {
        measure_due_time(report, hosts);
    }

    let server = Server::start_with(&BINARY_LOG);
    let store = TestStore::on(&server);
    let mut note = |what: &str, action: &dyn Fn()| note_cost(report, &server, what, action);
    for (what, job) in [
        ("a plain run", "true"),
        ("the same with ten renewals", "sleep 10.5"),
    ] {
        note(what, &|| {
            drop(
                store
                    .run("plain")
                    .args(["--ttl", "3s"])
                    .job(job)
                    .run()
                    .code(0),
            )
        });
    }

    let gate = store.gate();
    let start = |number| {
        let run = store
            .run(&format!("job-{number}"))
            .args(["--every", "1h", "--ttl", "1h"]);
        let mut running = run.job(&format!("echo $$; {}", gate.wait())).start();
        running.job();
        running
    };
    let running = Vec::from_iter((1..=10).map(start));
    let mut filled = 0;
    for (age, hours) in [("a day", 24), ("a year", 8760), ("ten years", 87_600)] {
        add_past(&store, filled + 1, hours);
        filled = hours;
        let what = format!("alert beside ten running jobs, a store of {age}");
        note(&what, &|| {
            drop(store.dblock().arg("alert").run().code(0).stdout(""))
        });
    }
    gate.open();
    for job in running {
        job.wait().code(0);
    }
}

/// Measures an hourly job on hosts that have different names, and so ask for the lock in order.
fn measure_due_time(report: &mut Report, hosts: u32) {
    let clock = FalseClock::new();
    let server = Server::start_under_with(&clock, "UTC", &BINARY_LOG);
    let fleet = Fleet::under(clock, TestStore::on(&server));
    let due_time = |hour: u32| {
        fleet.at(&format!("01-08 {hour}:00:01"));
        let entry = "dblock run --key k --every '0 * * * *' -- sleep 5";
        let starts: Vec<_> = (1..=hosts)
            .map(|number| fleet.shell_on(&format!("web-{number:03}"), entry).start())
            .collect();
        for start in starts {
            start.wait_within(Duration::from_secs(120)).code(0).quiet();
        }
    };

    // The hosts have an order only once they have started the job twice.
    due_time(10);
    due_time(11);
    for hour in [12, 13] {
        let what = format!("the due time {hour}:00 on {hosts} hosts, a job of 5 s");
        note_cost(report, &server, &what, &|| due_time(hour));
    }
}

fn note_cost(report: &mut Report, server: &Server, what: &str, action: &dyn Fn()) {
    let idle = cost(server, &|| {});
    let [logins, commits, bytes, rows] = cost(server, action);
    let logins = logins - idle[0];

    let facts = format!("{logins} logins, {commits} commits, {bytes} log bytes, {rows} rows read");
    report.note(&format!("{what} (MariaDB)"), &facts);
}

/// Returns by how much an action raises the server's counters, whose reading costs logins too.
fn cost(server: &Server, action: &dyn Fn()) -> [u64; 4] {
    let names = [
        "Connections",
        "Binlog_commits",
        "Binlog_bytes_written",
        "Rows_read",
    ];
    let read = || names.map(|name| server.status(name).expect("a counter"));
    let before = read();
    action();
    let after = read();
    std::array::from_fn(|index| after[index] - before[index])
}

/// Gives each of the ten jobs a success and a skip counter for each of these hours before now.
fn add_past(store: &TestStore<'_>, first: u32, last: u32) {
    let hours = format!("seq_1_to_10 AS k, seq_{first}_to_{last} AS h");
    let end = format!("(UNIX_TIMESTAMP() * 1000 - h.seq * {HOUR_MS})");
    // Six runs a day have a key that is used only once.
    let key = "IF(k.seq = 10 AND h.seq % 4 = 0, CONCAT('build-', h.seq), CONCAT('job-', k.seq))";
    store.query(&format!(
        "INSERT INTO dblock_history (token, owner_id, lock_key, slot, kind, host, pid, user_name, \
         command, outcome, status, acquired_at, ended_at, held_ms, renewals, hearsay) \
         SELECT {end} * 1000, k.seq, {key}, 0, 'run', 'web-1', 7, 'deploy', 'job', 'exited', 0, \
         {end} - 600000, {end}, 600000, 0, 0 FROM {hours}"
    ));
    store.query(&format!(
        "INSERT INTO dblock_skip (lock_key, hour_at, cause, token, skips, in_a_row, last_at) \
         SELECT CONCAT('job-', k.seq), {end} - {end} % {HOUR_MS}, 'done', {end} * 1000, 9, 9, {end} \
         FROM {hours}"
    ));
    store.query("ANALYZE TABLE dblock_history, dblock_skip");
}
