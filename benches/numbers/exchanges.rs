//! The round trips and the commits of one run.

use std::thread;
use std::time::Duration;

use crate::report::{Goal, Report};
use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::store::TestStore;

const EVERY: Duration = Duration::from_secs(10);

pub(crate) fn measure(report: &mut Report) {
    let server = Server::start_with(&["--log-bin=bin", "--server-id=1"]);
    let commits = || server.status("Binlog_commits").expect("a counter");
    rows(report, "MariaDB", &TestStore::on(&server), commits, 8);

    // Only a transaction that writes gets an id.
    let server = Postgres::start_with(&["autovacuum=off"]);
    let commits = || {
        let rows = server.query("SELECT txid_snapshot_xmax(txid_current_snapshot())");
        rows[0][0].parse().expect("a number")
    };
    rows(
        report,
        "PostgreSQL",
        &TestStore::on_postgres(&server),
        commits,
        10,
    );
}

fn rows(
    report: &mut Report,
    name: &str,
    store: &TestStore<'_>,
    commits: impl Fn() -> u64,
    goal: u32,
) {
    let (url, proxy) = store.proxy();
    let cost = |key: &str, options: &[&str]| {
        let before = (proxy.round_trips(), commits());
        // A longer lease would also ask whether the server has room, if the job took 30 ms.
        let run = store.run(key).args(options).args(["--ttl", "9s", "true"]);
        run.env("DBLOCK_URL", &url).run().code(0).quiet();
        let round_trips = u32::try_from(proxy.round_trips() - before.0).expect("a few");
        (
            round_trips,
            u32::try_from(commits() - before.1).expect("a few"),
        )
    };
    for (key, options) in [
        ("plain", &[][..]),
        ("--once", &["--once"]),
        ("--order", &["--order=1"]),
    ] {
        let (round_trips, commits) = cost(key.trim_start_matches('-'), options);
        let facts = format!("{round_trips} round trips, {commits} commits");
        report.note(&format!("a run, {key} ({name})"), &facts);
    }

    // The first run of a key also creates its records.
    let every = format!("--every={}s", EVERY.as_secs());
    cost("scheduled", &[&every]);
    thread::sleep(EVERY + Duration::from_secs(1));
    let (round_trips, commits) = cost("scheduled", &[&every]);
    for (what, goal, count) in [("round trips", goal, round_trips), ("commits", 4, commits)] {
        let what = format!("{what} of a run with --every ({name})");
        report.row(
            &what,
            Goal::PerRun(goal.into()),
            &count.to_string(),
            count.into(),
        );
    }
}
