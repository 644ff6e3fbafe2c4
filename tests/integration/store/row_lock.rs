//! A user-level lock beside the lease: `lock=row` in the URL.

use std::thread;
use std::time::Duration;

use dblock::internal::lock::Ttl;
use dblock::internal::store::{Acquired, Backend, Limits, Secret, endpoint};
use dblock::internal::system::clock;
use mysql::prelude::Queryable as _;
use nix::sys::signal::Signal::{SIGSTOP, SIGTERM};

use crate::store::contract::request;
use crate::support::database::Database;
use crate::support::dblock::Dblock;
use crate::support::server::Server;
use crate::support::{PASSWORD, PASSWORD_VARIABLE, turns, wait};

fn url(database: &Database<'_>) -> String {
    format!("{}&lock=row", database.url())
}

fn run(database: &Database<'_>, ttl: &str) -> Dblock {
    run_for("k", database, ttl)
}

fn run_for(key: &str, database: &Database<'_>, ttl: &str) -> Dblock {
    let dblock = Dblock::unconfigured().env("DBLOCK_URL", url(database));
    let dblock = dblock.env(PASSWORD_VARIABLE, PASSWORD);
    dblock.args(["run", "--key", key, "--ttl", ttl])
}

fn open(database: &Database<'_>) -> Box<dyn Backend> {
    endpoint(&url(database), Some(Secret::new(PASSWORD.into())))
        .expect("the URL is right")
        .open(Limits::for_command(wait::LIMIT))
}

/// Returns the number of the connection that has the lock. Hosts of all versions have to
/// agree on its name.
fn locker(database: &Database<'_>) -> Option<u64> {
    let name = database.name();
    let rows = database.query(&format!(
        "SELECT IS_USED_LOCK(CONCAT('dblock-slot-0:',LEFT(SHA2(CONCAT('{name}',0x00,'k'),256),32)))"
    ));
    rows[0][0].parse().ok()
}

/// As if the server's clock had been set forward by an hour.
fn pass_an_hour(database: &Database<'_>) {
    database.query("UPDATE dblock_lock SET expire_at = expire_at - 3600000");
}

#[test]
fn a_clock_that_is_set_forward_gives_no_lock_away() {
    let database = Database::new(Server::alone());
    let holder = run(&database, "60s").hold("exec sleep 60");
    pass_an_hour(&database);
    let busy = run(&database, "60s").job("echo two").run();
    busy.code(75).stdout("");
    holder.signal(SIGTERM);
    holder.wait().signal(SIGTERM);
    run(&database, "60s").job("true").run().code(0);
    assert_eq!(locker(&database), None);
}

#[test]
fn a_writer_whose_row_is_gone_excludes_a_reader_while_it_is_connected() {
    let database = Database::new(Server::alone());
    let mut writer = open(&database);
    let ttl = Ttl::new(Duration::from_secs(600)).expect("a TTL");
    writer.acquire(&request("k", ttl)).expect("an answer");
    database.query("DELETE FROM dblock_lock");

    let reader = || run(&database, "60s").arg("--shared");
    reader().job("true").run_long().code(75);

    drop(writer);
    reader().arg("--wait").job("true").run().code(0);
}

#[test]
fn a_clock_jump_and_gc_let_no_holder_of_the_other_kind_in() {
    let kinds = [["--shared", "--slots=50"], ["--slots=1", "--shared"]];
    for [first, second] in kinds.into_iter().flat_map(|[a, b]| [[a, b], [b, a]]) {
        let database = Database::new(Server::alone());
        let run = |kind| run(&database, "10m").arg(kind);
        let holder = run(first).hold("exec sleep 60");
        // On a busy machine, it would notice the loss and rightly make way.
        holder.signal(SIGSTOP);

        pass_an_hour(&database);
        run(second).job("echo two").run().code(75).stdout("");
        turns::dblock(&url(&database)).arg("gc").run().code(0);
        assert_eq!(database.query("SELECT COUNT(*) FROM dblock_lock"), [["0"]]);
        run(second).job("echo two").run().code(75).stdout("");
        drop(holder);
        run(second).arg("--wait").job("true").run().code(0);
    }
}

#[test]
fn it_works_on_a_server_that_refuses_large_joins() {
    let server = Server::start_with(&["--max-join-size=100"]);
    let database = Database::new(&server);
    run(&database, "60s").job("true").run().code(0).quiet();
}

#[test]
fn a_broken_row_lock_leaves_the_lease_and_is_taken_again() {
    let database = Database::new(Server::alone());
    let holder = run(&database, "6s").hold("exec sleep 60");
    let first = locker(&database).expect("somebody has the lock");
    database.query(&format!("KILL {first}"));
    let busy = run(&database, "6s").job("echo two").run();
    busy.code(75).stdout("");
    wait::until("the row to be locked again", || {
        let now = locker(&database);
        wait::check(now.is_some_and(|now| now != first), format!("{now:?}"))
    });
    holder.assert_running();
    holder.signal(SIGTERM);
    holder.wait().signal(SIGTERM);
}

/// A host without power closes no connection, and a server keeps idle ones for hours by
/// default.
#[test]
fn the_row_of_a_silent_holder_is_free_with_its_lease() {
    let database = Database::new(Server::alone());
    let ttl = Ttl::new(Duration::from_secs(2)).expect("a TTL");
    let take = |store: &mut dyn Backend| store.acquire(&request("k", ttl)).expect("an answer");
    let (mut silent, mut other) = (open(&database), open(&database));
    let sent = clock::now();
    assert!(matches!(take(silent.as_mut()), Acquired::Granted(_)));
    wait::until("the row to be free", || match take(other.as_mut()) {
        Acquired::Granted(_) => Ok(()),
        other => Err(format!("{other:?}")),
    });
    assert!(clock::now() - sent >= ttl.get());
}

/// A row lock covers only one key, and delays nobody else.
#[test]
fn many_keys_are_locked_at_once() {
    let database = Database::new(Server::alone());
    thread::scope(|scope| {
        for number in 0..12 {
            let run = run_for(&format!("key {number}"), &database, "60s");
            scope.spawn(move || run.job("true").run().code(0));
        }
    });
}

#[test]
fn each_slot_and_each_database_has_its_own_lock() {
    let [one, other] = [(); 2].map(|()| Database::new(Server::alone()));
    let _holders = [&one, &one, &other].map(|database| {
        let call = run(database, "60s").args(["--slots", "2"]);
        call.hold("exec sleep 60")
    });
    pass_an_hour(&one);
    let third = run(&one, "60s").args(["--slots", "2"]);
    third.job("echo three").run().code(75).stdout("");
}

/// A dump that waits for one table keeps the others locked, and no lease can be renewed.
#[test]
fn a_dump_does_not_wait_for_a_holder() {
    let database = Database::new(Server::alone());
    let holder = run(&database, "60s").hold("exec sleep 60");
    let tables = database.query("SHOW TABLES").concat().join(" READ, ");
    let mut dump = database.connect();
    for sql in [
        "SET lock_wait_timeout=10",
        &format!("LOCK TABLES {tables} READ"),
    ] {
        dump.query_drop(sql).expect(sql);
    }
    holder.assert_running();
}
