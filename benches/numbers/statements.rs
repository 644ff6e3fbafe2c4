//! The load on a database, in statements.

use std::thread;
use std::time::{Duration, Instant};

use crate::report::{Goal, Report};
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::wait;

/// One due time of a scheduled job, on fleets of three sizes.
pub(crate) fn due_time(report: &mut Report) {
    let server = Server::start_with(&["--max-connections=400"]);
    let store = TestStore::on(&server);
    for hosts in [10, 100, 300] {
        let start = || {
            let run = store.run(&format!("k{hosts}")).args(["--every", "1h"]);
            run.job("sleep 5; echo ran").start()
        };
        let before = questions(&server);
        let fleet = Vec::from_iter((0..hosts).map(|_| start()));
        let ended = fleet.into_iter().map(|host| host.wait().code(0).quiet());
        assert_eq!(ended.filter(|host| host.text() == "ran\n").count(), 1);
        // The query itself counts as one.
        let asked = questions(&server) - before - 1;
        start().wait().code(0).stdout("");
        let by_latecomer = questions(&server) - before - 2 - asked;
        report.row(
            &format!("statements of one due time, {hosts} hosts, a job of 5 s (MariaDB)"),
            // The run itself weighs most in a small fleet.
            Goal::PerHost(if hosts < 100 { 30.0 } else { 18.0 }),
            &format!("{asked} in all; {by_latecomer} by a host that comes after the success"),
            f64::from(asked) / f64::from(hosts),
        );
    }
}

/// Processes that wait for one key.
const WAITERS: usize = 100;
/// They start together and wake in waves, so a shorter count, in seconds, depends on its phase.
const SECONDS: u64 = 120;

pub(crate) fn many_waiters(report: &mut Report) {
    let server = Server::start();
    let store = TestStore::on(&server);
    let mut holder = store.run("k").job("echo $$; exec sleep 600").start();
    holder.job();
    let waiters: Vec<_> = (0..WAITERS)
        .map(|_| {
            let run = store.run("k").args(["--wait", "--quiet"]);
            run.job("true").start()
        })
        .collect();
    let shown = "SELECT COUNT(*) FROM dblock_waiter";
    wait::within(wait::LIMIT * 6, "all to wait", || {
        let rows = store.query(shown);
        if rows == [[WAITERS.to_string()]] {
            Ok(())
        } else {
            Err(format!("{rows:?}"))
        }
    });
    let (before, begin) = (questions(&server), Instant::now());
    thread::sleep(Duration::from_secs(SECONDS));
    // The query itself counts as one.
    let asked = questions(&server) - before - 1;
    let rate = f64::from(asked) / begin.elapsed().as_secs_f64();
    report.row(
        &format!("statements of {WAITERS} waiters on one key (MariaDB)"),
        Goal::PerSecond(20.0),
        &format!("{asked} in {SECONDS} s"),
        rate,
    );
    drop(waiters);
    drop(holder);
}

fn questions(server: &Server) -> u32 {
    let asked = server.status("Questions").expect("the server answers");
    u32::try_from(asked).expect("it has just started")
}
