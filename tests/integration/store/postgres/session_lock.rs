//! An advisory lock beside the lease: `lock=session` in the URL.

use std::time::Duration;

use dblock::internal::lock::Ttl;
use dblock::internal::store::{Acquired, Backend, End, Limits, Revive, Secret, endpoint};
use dblock::internal::system::clock;
use nix::sys::signal::Signal::SIGSTOP;

use super::queue::await_count;
use crate::store::contract::request;
use crate::support::dblock::Dblock;
use crate::support::postgres::Mode;
use crate::support::store::TestStore;
use crate::support::{PASSWORD, turns, wait};

/// The lock of slot 0 of `k`. Hosts of all versions have to agree on its number.
const LOCK: &str = "pg_locks JOIN pg_database AS d ON d.oid=database \
    WHERE datname=current_database() AND locktype='advisory' \
    AND int8send(classid::bigint<<32|objid::bigint)=substr(sha256('dblock-slot-0:k'),1,8)";

fn run(store: &TestStore<'_>, lock: &str) -> Dblock {
    turns::dblock(&format!("{}?lock={lock}", store.url())).args(["run", "--key", "k"])
}

fn open(store: &TestStore<'_>) -> Box<dyn Backend> {
    let url = format!("{}?lock=session", store.url());
    let endpoint = endpoint(&url, Some(Secret::new(PASSWORD.into()))).expect("a URL");
    endpoint.open(Limits::for_command(wait::LIMIT))
}

#[test]
fn a_clock_that_is_set_forward_gives_no_slot_away() {
    let store = TestStore::postgres();
    let run = |lock| run(&store, lock).args(["--slots", "2", "--ttl", "10m"]);
    let _holders = ["session", "row"].map(|lock| run(lock).hold("exec sleep 60"));
    store.query("UPDATE dblock.lock SET expire_at=expire_at-3600000");
    run("session").job("echo three").run().code(75).stdout("");
}

#[test]
fn a_writer_whose_row_is_gone_excludes_a_reader_while_it_is_connected() {
    let store = TestStore::postgres();
    let mut writer = open(&store);
    let ttl = Ttl::new(Duration::from_secs(600)).expect("a TTL");
    writer.acquire(&request("k", ttl)).expect("an answer");
    store.query("DELETE FROM dblock.lock");

    let reader = || run(&store, "session").arg("--shared");
    reader().job("true").run_long().code(75);

    drop(writer);
    reader().arg("--wait").job("true").run().code(0);
}

#[test]
fn a_clock_jump_and_gc_let_no_holder_of_the_other_kind_in() {
    let kinds = [["--shared", "--slots=50"], ["--slots=1", "--shared"]];
    for [first, second] in kinds.into_iter().flat_map(|[a, b]| [[a, b], [b, a]]) {
        let store = TestStore::postgres();
        let run = |kind| run(&store, "session").args([kind, "--ttl", "10m"]);
        let holder = run(first).hold("exec sleep 60");
        // On a busy machine, it would notice the loss and rightly make way.
        holder.signal(SIGSTOP);

        store.query("UPDATE dblock.lock SET expire_at=expire_at-3600000");
        run(second).job("echo two").run().code(75).stdout("");
        store.dblock().arg("gc").run().code(0);
        store.assert_free("k");
        run(second).job("echo two").run().code(75).stdout("");
        drop(holder);
        run(second).arg("--wait").job("true").run().code(0);
    }
}

#[test]
fn slow_a_holder_whose_row_is_gone_makes_way_only_when_its_job_is_dead() {
    for [first, second] in [["--shared", "--slots=1"], ["--slots=1", "--shared"]] {
        let store = TestStore::postgres();
        let run = |kind| run(&store, "session").args([kind, "--ttl", "10m"]);
        let mut holder = run(first)
            .job("trap '' TERM; echo $$; exec sleep 60")
            .start();
        let job = holder.job().pid();
        store.query("DELETE FROM dblock.lock");

        let rival = run(second).arg("--wait");
        rival.job(&format!("! kill -0 {job}")).run_long().code(0);
        holder.wait().code(76);
    }
}

#[test]
fn it_works_where_the_list_of_locks_is_hidden() {
    let store = TestStore::postgres();
    store.query("REVOKE SELECT ON pg_catalog.pg_locks FROM PUBLIC");
    run(&store, "session").job("true").run().code(0).quiet();
}

#[test]
fn a_broken_lock_leaves_the_lease_and_is_taken_again() {
    let store = TestStore::postgres();
    let holder = run(&store, "session")
        .args(["--ttl", "6s"])
        .hold("exec sleep 60");
    let ended = store.query(&format!(
        "SELECT pid, pg_terminate_backend(pid) FROM {LOCK}"
    ));
    run(&store, "session")
        .job("echo two")
        .run()
        .code(75)
        .stdout("");
    await_count(&store, &format!("{LOCK} AND pid<>{}", ended[0][0]), 1);
    holder.assert_running();
}

#[test]
fn a_client_that_stays_connected_unlocks_with_its_lease() {
    let store = TestStore::postgres();
    let (mut client, ttl) = (open(&store), Ttl::new(Ttl::MAX).expect("a TTL"));
    let Ok(Acquired::Granted(grant)) = client.acquire(&request("k", ttl)) else {
        panic!("the key is free");
    };
    client
        .renew(&grant, ttl, Revive::Allowed)
        .expect("an answer");
    await_count(&store, LOCK, 1);
    client
        .release(&grant, End::Dropped, None)
        .expect("an answer");
    await_count(&store, LOCK, 0);

    let _without_lock = store.run("k").hold("exec sleep 60");
    let refused = client.acquire(&request("k", ttl));
    assert!(matches!(refused, Ok(Acquired::Busy(_))), "{refused:?}");
    await_count(&store, LOCK, 0);
}

/// A host without power closes no connection.
#[test]
fn the_slot_of_a_silent_holder_is_free_with_its_lease() {
    let store = TestStore::postgres();
    let ttl = Ttl::new(Duration::from_secs(2)).expect("a TTL");
    let (mut clients, sent) = ([open(&store), open(&store)], clock::now());
    for client in &mut clients {
        wait::until("a grant", || match client.acquire(&request("k", ttl)) {
            Ok(Acquired::Granted(_)) => Ok(()),
            other => Err(format!("{other:?}")),
        });
    }
    assert!(clock::now() - sent >= ttl.get());
}

#[test]
fn it_is_refused_behind_a_pool() {
    for mode in Mode::ALL {
        let store = TestStore::pooled(mode);
        let refused = run(&store, "session").job("echo ran").run();
        refused
            .code(78)
            .stdout("")
            .one_line(&["pool", "lock=session"]);

        // A holder that fails over to a pool must leave nothing on a shared session.
        let _holder = store.run("k").hold("exec sleep 60");
        let mut client = open(&store);
        let grant = client.holders(None).expect("an answer").remove(0).grant;
        let ttl = Ttl::new(Ttl::MAX).expect("a TTL");
        client
            .renew(&grant, ttl, Revive::Allowed)
            .expect("an answer");
        await_count(&store, LOCK, 0);
    }
}
