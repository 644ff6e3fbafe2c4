//! The public items that released programs rely on. The compiler is the test: a change that
//! needs an edit here breaks somebody's program, and so does a new field or variant.

#![expect(deprecated, reason = "deprecated items have to compile, too")]

use std::time::Duration;

use dblock::client::*;
use dblock::lock::*;
use dblock::store::*;

use crate::support::store::TestStore;

/// Asserts that structs have exactly these fields, as a literal would.
macro_rules! fields {
    ($($name:ident { $($field:ident: $type:ty),* })*) => {
        $(const _: fn($($type),*) -> $name = |$($field),*| $name { $($field),* };)*
    };
}

/// Asserts that enums have exactly these variants, as a match would.
macro_rules! variants {
    ($($name:ident { $($variant:ident),* })*) => {
        $(const _: fn($name) = |value| match value { $($name::$variant { .. } => {})* };)*
    };
}

/// Asserts that types have at least these functions and constants.
macro_rules! members {
    ($($type:ty { $($member:ident),* })*) => {
        const _: fn() = || { $($(let _member = <$type>::$member;)*)* };
    };
}

fields! {
    Grant { key: Key, slot: u16, owner: Owner, token: Token }
    Entry { grant: Grant, kind: Kind, claimant: Claimant, ending: Ending, status: Option<u8>,
        signal: Option<i32>, reason: Option<String>, waited: Option<Duration>, held: Duration,
        renewals: u64, every: Option<Duration>, acquired_at: Option<i64>, ended_at: Option<i64>,
        reported_by_others: bool }
    Query { keys: Vec<Key>, host: Option<String>, since: Option<Duration>, ends: Ends,
        limit: u32 }
    Skip { key: Key, cause: Cause, token: Token }
    Skips { key: Key, hour: i64, cause: Cause, token: Token, count: u64, in_a_row: u64,
        last_at: i64 }
    Holder { grant: Grant, state: State, kind: Kind, slots: u16, claimant: Claimant,
        acquired_at: Option<i64>, held: Duration, remaining: Duration, ttl: Duration,
        renewals: u64, revocation: Option<Revocation> }
    Revocation { by: String, reason: Option<String> }
    Waiter { id: Owner, key: Key, host: String, pid: u32, user: String, waiting: Duration }
    Claimant { host: String, pid: u32, user: String, command: String, note: Option<String> }
    Terms { slots: u16, at_least: Duration, once_per: Option<Duration>, lock_delay: Duration }
    Request { key: Key, slot: u16, ttl: Ttl, terms: Terms, owner: Owner, former: Vec<Owner>,
        yields: bool, kind: Kind, claimant: Claimant }
    Now { clock: i64, day: i64 }
    Row { grant: Grant, phase: Phase, kind: Kind, slots: u16, claimant: Claimant, ttl: Duration,
        renewals: u64, revocation: Option<Revocation>, granted_at: i64,
        acquired_at: Option<i64>, expires_at: i64, delay: i64, keep_until: i64, done_until: i64
        }
    Moments { phase: Phase, lease: i64, delay: i64, keep: i64, done: i64 }
    Schedule { key: Key, every: Duration, host: Option<String>, ago: Duration }
    Waited { turn: Turn, place: Option<Place> }
    Place { ahead: u64, waiting: u64 }
    Page { rows: Vec<Holder>, next: Option<(Key, u16)> }
    Swept { expired: Vec<Holder>, closed: u64, waiters: u64, entries: u64, more: bool }
    Connected { to: String, encrypted: bool, took: Duration, advice: Option<String> }
    Limits { connect: Duration, call: Duration, idle: Duration, queue: bool, history: bool }
}

variants! {
    Acquired { Granted, Contested, Busy, Queued }
    End { Finished, Dropped }
    Revive { Allowed, Refused }
    Renewed { Extended, Revoked, Lost }
    Released { Released, NotHeld }
    Ending { Exited, Signaled, Timeout, Lost, Revoked, Interrupted, NotStarted, Error, Released,
        Expired }
    Ends { All, Succeeded, Failed }
    Cause { Blocked, Closing, Done, Held }
    State { Held, Revoked, Expired, Closing, Done, Blocked }
    KeyError { Empty, TooLong, Control, Blank }
    Kind { Run, Acquire, Block }
    Phase { Held, Revoked, Released, Done, Blocked }
    Standing { Held, Lost, Released }
    Ended { Released, Lost }
    Turn { Look, First, Far, NoQueue }
    Initialized { Created, Upgraded, Unchanged, Repaired }
    StoreError { Transient, Unreachable, Unavailable, ReadOnly, Denied, Schema }
}

members! {
    Owner { generate, from_store, as_str }
    Ttl { MIN, MAX, new, get, as_millis }
    Ending { ALL, as_str, from_store }
    Entry { reported_by_others, given_back, succeeded }
    Query { last, asks_for }
    Cause { ALL, as_str, from_store }
    Skip { of }
    Skips { none, counted }
    State { as_str, excludes, is_live, takes_slot }
    Revocation { from_store, fitted }
    Key { from_store, as_str }
    Kind { as_str, from_store }
    Claimant { fitted }
    Phase { as_str, from_store }
    Row { granted, block, outlives_reboot, after_reboot, state, holder, as_schedule }
    Moments { state }
    Holder { excludes, serves }
    Schedule { late, is_overdue }
    Client { open, configured, connect_timeout, history, renew, release, store }
    Lock { ttl, stop_within, wait_for, wait_forever, slots, at_least, once_per, lock_delay,
        cancel_by, acquire, acquire_by_hand }
    ByHand { grant, time_left, renew, release }
    Lease { grant, token, owner, slot, is_held, check, time_left, watch, release }
    Watch { standing, is_held, time_left, wait }
    StoreError { outcome_unknown, may_pass }
    Limits { for_command }
    dyn Endpoint { open, hosts, offers, schema, table, fence }
    dyn Store { acquire, renew, release, revoke, forget, holders, page, wait, waiters, block,
        unblock, schedules, retire, record, history, skip, skips, sweep, init, examine, time,
        cluster_id, realm, blockers, take_connected, rest, canceller }
    CancelHandle { new, cancel, is_cancelled }
}

const _: fn() = || {
    let _limits = (
        BLOCK_SLOT,
        HOUR,
        KEY_MAX_BYTES,
        SCHEDULE_SLOT,
        SLOTS_MAX,
        TEXT_MAX_CHARS,
    );
    let _lock = (foremost, millis, skipped_in_a_row, slot_of, to_millis);
    let _rules = (rules::acquire, rules::renew, rules::release, rules::revoke);
    let _rules = (rules::block, rules::unblock, rules::forget, rules::holders);
    let _schedule = (schedule::note_end, schedule::retire);
    let _store = (MYSQL_SCHEMA, WAITER_FORGOTTEN, endpoint, fence);
    let _losses = [Loss::Died, Loss::Late(None), Loss::Taken(Vec::new())];
    let _history = dblock::ledger::Query::last;
};

#[test]
fn obtain_works_as_in_the_first_release() -> Result<(), Box<dyn std::error::Error>> {
    use dblock::acquisition::{Acquisition, Patience, Refusal, Wanted};
    use dblock::inbox::{Inbox, Incoming};

    struct Nothing;
    impl Surroundings for Nothing {
        fn ends(&mut self, _: &Incoming) -> Option<dblock::signals::Sig> {
            None
        }
        fn show(&mut self, _: &Acquisition) -> Option<dblock::clock::Tick> {
            None
        }
    }

    let store = TestStore::embedded();
    let mut inbox = Inbox::without_signals()?;
    let client = Client::open(&store.url())?;
    let mut keeper = dblock::keeper::Keeper::start(client.store(), inbox.postbox())?;
    let wanted = Wanted {
        key: Key::new("k")?,
        ttl: Ttl::new(Ttl::MAX)?,
        terms: Terms::default(),
        slot: None,
        kind: Kind::Acquire,
        claimant: Claimant::default(),
        patience: Patience::None,
        contact: Duration::from_secs(60),
    };
    let mut attempt = || obtain(wanted.clone(), &mut inbox, &mut keeper, &mut Nothing);
    let won = attempt()?.expect("the key is free");
    assert!(matches!(attempt()?, Err(Refusal::Busy(rows)) if rows[0].grant == won.grant));
    Ok(())
}
