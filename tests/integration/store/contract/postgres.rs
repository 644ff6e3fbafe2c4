//! What only PostgreSQL's store has to cope with: tokens that come from a clock, grants that wait
//! for other sessions, and presets that could hide a holder.

use std::thread;
use std::time::Duration;

use dblock::internal::lock::{Claimant, Token};
use dblock::internal::store::{Acquired, Backend, StoreError};

use super::fixtures;
use super::helpers::{acquire, busy, key, long, release, request};
use super::rules::{SHARED, SHARED_SLOT, contested, in_slot};
use crate::support::postgres::{Database, Postgres, Session};
use crate::support::{assert_promise, wait};

/// A token from a clock that is decades ahead.
const FUTURE_TOKEN: Token = Token(4_000_000_000_000_000);

fn open(database: &Database<'_>) -> Box<dyn Backend> {
    fixtures::open(&database.url(), wait::LIMIT)
}

fn preset(database: &Database<'_>, setting: &str) {
    database.query(&format!("ALTER ROLE {} SET {setting}", database.user()));
}

/// Waits until another session waits for this one.
fn await_blocked_by(session: &mut Session) {
    wait::until("an attempt to wait for the row", || {
        let blocked = session.query(
            "SELECT pid FROM pg_locks \
             WHERE NOT granted AND pg_backend_pid()=ANY(pg_blocking_pids(pid))",
        );
        wait::check(!blocked.is_empty(), "nobody waits".to_owned())
    });
}

#[test]
fn tokens_rise_in_any_slot_after_the_clock_was_set_back() {
    let database = Database::new(Postgres::shared());
    let mut store = open(&database);
    let first = acquire(store.as_mut(), &in_slot(0, 2, request("k", long())));
    release(store.as_mut(), &first);

    // The row is old enough to be swept, but nothing else remembers its token.
    database.query(&format!(
        "UPDATE dblock.lock SET token={FUTURE_TOKEN}, acquired_at=0"
    ));
    store.sweep(Duration::ZERO).expect("an answer");

    let second = acquire(store.as_mut(), &in_slot(1, 2, request("k", long())));
    assert_promise!(second.token > FUTURE_TOKEN, "{second:?}");
}

#[test]
fn a_token_exceeds_one_that_is_committed_during_the_attempt() {
    let database = Database::new(Postgres::shared());
    // At this level, the attempt could not see that commit.
    preset(&database, "default_transaction_isolation='repeatable read'");
    let mut store = open(&database);
    let first = acquire(store.as_mut(), &request("k", long()));
    release(store.as_mut(), &first);

    let mut rival = database.connect();
    rival.query(&format!(
        "BEGIN; UPDATE dblock.lock SET token={FUTURE_TOKEN}"
    ));
    let second = thread::scope(|scope| {
        let attempt = scope.spawn(|| acquire(store.as_mut(), &request("k", long())));
        await_blocked_by(&mut rival);
        rival.query("COMMIT");
        attempt.join().expect("it is granted")
    });

    assert_promise!(second.token > FUTURE_TOKEN, "{second:?}");
}

#[test]
fn a_grant_is_contested_if_it_is_taken_over_before_its_token_is_raised() {
    let database = Database::new(Postgres::shared());
    let mut store = open(&database);
    for earlier in [
        request("k", long()),
        in_slot(SHARED_SLOT, SHARED, request("k", long())),
    ] {
        let grant = acquire(store.as_mut(), &earlier);
        release(store.as_mut(), &grant);
    }

    let [mut obstacle, mut fence] = [(); 2].map(|()| database.connect());
    obstacle.query("BEGIN; SELECT FROM dblock.lock WHERE slot=0 FOR UPDATE");
    fence.query("BEGIN; SELECT FROM dblock.lock WHERE slot<>0 FOR KEY SHARE");

    let answer = thread::scope(|scope| {
        let attempt = scope.spawn(|| store.acquire(&request("k", long())));

        // The writer has chosen its token, and a reader gets a larger one.
        await_blocked_by(&mut obstacle);
        obstacle.query(&format!(
            "UPDATE dblock.lock SET token={FUTURE_TOKEN} WHERE slot<>0; COMMIT"
        ));

        await_blocked_by(&mut fence);
        fence.query("UPDATE dblock.lock SET owner_id='successor' WHERE slot=0; COMMIT");
        attempt.join().expect("no panic")
    });

    assert!(matches!(answer, Ok(Acquired::Contested(..))), "{answer:?}");
}

#[test]
fn an_applications_clock_on_the_search_path_ends_no_lease() {
    let database = Database::new(Postgres::shared());
    acquire(open(&database).as_mut(), &request("k", long()));

    database.query(
        "CREATE FUNCTION public.clock_timestamp() RETURNS timestamptz LANGUAGE sql \
         AS $$SELECT now() + '1 day'$$",
    );
    preset(&database, "search_path=public,pg_catalog");
    busy(open(&database).as_mut(), &request("k", long()));
}

/// A client checks the table only at its first attempt.
#[test]
fn row_security_that_is_enabled_later_hides_no_block() {
    let database = Database::new(Postgres::shared());
    let mut store = open(&database);
    store
        .block(&key("k"), None, &Claimant::default())
        .expect("a block");
    database.query("CREATE POLICY first_slot ON dblock.lock USING (slot=0)");
    contested(store.as_mut(), &request("k", long()));

    database.query("ALTER TABLE dblock.lock ENABLE ROW LEVEL SECURITY");
    let answer = store.acquire(&request("k", long()));
    assert!(matches!(answer, Err(StoreError::Schema(_))), "{answer:?}");
}
