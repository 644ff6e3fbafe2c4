//! What waiters leave in MySQL's logs, and how they cope with servers that lack something.

use std::time::Duration;

use super::{await_no_traces, await_sleepers, await_waiters, sleepers, waiting};
use crate::support::mysql_proxy::{MysqlProxy, Upstream};
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::wait;

fn count(server: &Server, from: &str) -> u64 {
    let rows = server.try_query(&format!("SELECT COUNT(*) FROM {from}"));
    rows.expect("an answer")[0][0].parse().expect("a number")
}

#[test]
fn sleeps_and_looks_stay_out_of_the_slow_query_log() {
    let server = Server::start();
    let store = TestStore::on(&server);
    server.execute(
        "SET GLOBAL log_output = 'TABLE', general_log = ON, slow_query_log = ON, \
         long_query_time = 2, log_queries_not_using_indexes = ON",
    );
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let waiters = [(); 8].map(|()| waiting(&store).job("true").start());
    await_waiters(&store, 8);

    // Each waiter looks once when it arrives, and again after each sleep.
    let looks = "argument LIKE CONCAT('%waiter', '_session%')";
    wait::within(Duration::from_secs(60), "several sleeps to end", || {
        let seen = count(&server, &format!("mysql.general_log WHERE {looks}"));
        wait::check(seen >= 16, seen.to_string())
    });
    let logged = count(
        &server,
        "mysql.slow_log WHERE sql_text LIKE CONCAT('%IS_USED', '_LOCK%dblock-waiter%')",
    );
    assert_eq!(logged, 0);

    gate.open();
    holder.wait().code(0);
    for waiter in waiters {
        waiter.wait().code(0);
    }
    let restored = "mysql.general_log WHERE argument LIKE CONCAT('%long_query_time=', 'DEFAULT%')";
    assert!(
        count(&server, restored) > 0,
        "a job's slow renewals are logged"
    );
}

/// Such a waiter polls, so no sleep hides its looks. `tests/long` also runs this on MySQL 8.0.
#[test]
fn the_looks_of_a_waiter_for_a_slot_stay_out_of_the_slow_query_log() {
    let server = Server::start();
    let store = TestStore::on(&server);
    server.execute(
        "SET GLOBAL log_output = 'TABLE', general_log = ON, slow_query_log = ON, \
         long_query_time = 60, log_queries_not_using_indexes = ON",
    );
    let run = || store.run("k").args(["--slots", "2", "--wait"]);
    let _holders = [(); 2].map(|()| run().hold("exec sleep 600"));
    let _waiter = run().job("true").start();

    let is_look = "LIKE CONCAT('%waiter', '_session%')";
    wait::until("twenty looks", || {
        let seen = count(
            &server,
            &format!("mysql.general_log WHERE argument {is_look}"),
        );
        wait::check(seen >= 20, seen.to_string())
    });
    assert_eq!(
        count(&server, &format!("mysql.slow_log WHERE sql_text {is_look}")),
        0
    );
}

#[test]
fn a_waiter_still_sleeps_if_it_may_not_change_the_slow_query_log() {
    let store = TestStore::on_one_server();
    let database = store.database();
    let refusing = Upstream::Rewritten(database.server().port(), &[("long_query_time", "unknown")]);
    let proxy = MysqlProxy::start(refusing);

    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let waiter = waiting(&store).env("DBLOCK_URL", database.url_at(proxy.port()));
    let waiter = waiter.job("echo ran").start();
    await_sleepers(&store, 1);

    gate.open();
    holder.wait().code(0);
    waiter.wait().code(0).quiet().stdout("ran\n");
    await_no_traces(&store);
}

#[test]
fn waiters_poll_in_order_on_a_mariadb_that_says_it_is_tidb() {
    let server = Server::start_with(&["--version=8.0.11-TiDB-v8.5.3"]);
    let store = TestStore::on(&server);
    server.execute("SET GLOBAL log_output = 'TABLE', general_log = ON");
    let (gate, order) = (store.gate(), store.file("order"));
    let holder = store.run("k").hold(&gate.wait());

    let waiters = [1, 2, 3].map(|number| {
        let job = format!("echo {number} >>'{}'", order.display());
        let waiter = waiting(&store).job(&job).start();
        await_waiters(&store, number);
        waiter
    });
    assert_eq!(sleepers(&store), 0);

    gate.open();
    holder.wait().code(0);
    for waiter in waiters {
        waiter.wait().code(0).quiet();
    }
    assert_eq!(std::fs::read_to_string(order).expect("a file"), "1\n2\n3\n");

    let calls = "mysql.general_log WHERE argument RLIKE '(GET|IS_USED|RELEASE)_LOCK[(]'";
    assert_eq!(count(&server, calls), 0);
}
