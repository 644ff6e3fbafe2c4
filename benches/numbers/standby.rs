//! What a standby costs on PostgreSQL: a process that waits while another runs the service.

use std::thread;
use std::time::Duration;

use crate::report::Report;
use crate::support::postgres::{Mode, Postgres};
use crate::support::store::TestStore;
use crate::support::wait;

const MINUTE: Duration = Duration::from_secs(60);

pub(crate) fn measure(report: &mut Report) {
    for (name, store) in [
        ("PostgreSQL", TestStore::postgres()),
        (
            "PostgreSQL through pgbouncer",
            TestStore::pooled(Mode::Transaction),
        ),
    ] {
        let _holder = store.run("k").hold("exec sleep 600");
        let alone = cost_of_a_minute();
        let _standby = store.run("k").args(["--wait", "-q"]).job("true").start();
        wait::until("the standby to wait", || {
            let rows = store.query("SELECT COUNT(*) FROM dblock_waiter");
            wait::check(rows == [["1"]], format!("{rows:?}"))
        });
        let both = cost_of_a_minute();
        let [writes, bytes] = [0, 1].map(|index| both[index] - alone[index]);
        report.note(
            &format!("a minute of one standby ({name})"),
            &format!("{writes} writing transactions, {bytes} bytes of WAL"),
        );
    }
}

/// Returns how many transaction ids and bytes of WAL the server uses in the next minute.
fn cost_of_a_minute() -> [i64; 2] {
    let read = || {
        let query = "SELECT txid_current(), pg_current_wal_insert_lsn() - '0/0'";
        let row = Postgres::shared().query(query).remove(0);
        [0, 1].map(|index| row[index].parse::<i64>().expect("a number"))
    };
    let before = read();
    thread::sleep(MINUTE);
    let after = read();
    [0, 1].map(|index| after[index] - before[index])
}
