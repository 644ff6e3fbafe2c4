//! What one due time of a scheduled job costs the database.

use crate::report::{Goal, Report};
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::waiting::questions;

pub(crate) fn measure(report: &mut Report) {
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
