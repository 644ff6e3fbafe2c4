//! The part of the contract about plain leases: exclusion, expiry, tokens, renewal, keys and `init`.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use dblock::internal::lock::{
    Claimant, Grant, Holder, Kind, Owner, Request, State, Terms, Token, Ttl,
};
use dblock::internal::store::retry::retry_until;
use dblock::internal::store::{Acquired, Backend, Initialized, Page, Released, Revive, StoreError};
use dblock::internal::system::clock;

use super::fixtures::StoreFixture;
use super::helpers::{
    Call, DONE, ROUNDING, acquire, assert_remaining, assert_untouched, await_expiry, busy, extend,
    key, long, lost, only, release, request, rows, seconds, with_retries,
};
use crate::support::skip::skipped;
use crate::support::{assert_in_time, assert_promise, wait};

// Exclusion.

pub(super) fn timing_one_of_many_threads_holds_at_a_time(fixture: &dyn StoreFixture) {
    const THREADS: usize = 16;
    const GRANTS: usize = 100;
    let held = AtomicBool::new(false);
    let tokens = Mutex::new(Vec::new());
    let limit = clock::now() + 3 * wait::LIMIT;
    thread::scope(|scope| {
        for _ in 0..THREADS {
            scope.spawn(|| {
                let mut store = fixture.open();
                while tokens.lock().expect("no panic").len() < GRANTS {
                    assert_in_time!(clock::now() < limit, "too few grants");
                    let grant = match store.acquire(&request("k", long())) {
                        Ok(Acquired::Granted(grant)) => grant,
                        Ok(Acquired::Busy(_)) | Err(StoreError::Transient(_)) => continue,
                        // A cluster may have rolled back a part of the attempt.
                        Ok(Acquired::Contested(grant, _)) => {
                            release_with_retries(store.as_mut(), &grant);
                            continue;
                        }
                        other => panic!("{other:?}"),
                    };
                    assert_promise!(!held.swap(true, Ordering::SeqCst), "two hold the key");
                    tokens.lock().expect("no panic").push(grant.token);
                    thread::yield_now();
                    assert_promise!(held.swap(false, Ordering::SeqCst), "two held the key");
                    release_with_retries(store.as_mut(), &grant);
                }
            });
        }
    });
    let tokens = tokens.into_inner().expect("no panic");
    assert_promise!(tokens.is_sorted_by(|a, b| a < b), "{tokens:?}");
    assert_eq!(rows(fixture.open().as_mut(), "k"), []);
}

/// Releases, and retries if the store is busy.
fn release_with_retries(store: &mut dyn Backend, grant: &Grant) {
    let answer = with_retries(|| store.release(grant, DONE, None));
    assert_eq!(answer, Released::Released);
}

pub(super) fn one_of_many_threads_takes_over(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let sent = clock::now();
    let first = acquire(store.as_mut(), &request("k", seconds(1)));
    let winners = Mutex::new(Vec::new());
    let limit = clock::now() + wait::LIMIT;
    thread::scope(|scope| {
        for _ in 0..16 {
            scope.spawn(|| {
                let mut store = fixture.open();
                loop {
                    assert_in_time!(clock::now() < limit, "nobody takes the lease over");
                    match store.acquire(&request("k", long())) {
                        Ok(Acquired::Granted(grant)) => {
                            let after = clock::now() - sent;
                            assert!(after + ROUNDING >= Ttl::MIN, "taken after {after:?}");
                            winners.lock().expect("no panic").push(grant);
                            return;
                        }
                        Ok(Acquired::Busy(rows)) if rows.iter().any(|row| row.grant != first) => {
                            return;
                        }
                        Ok(Acquired::Busy(_)) | Err(StoreError::Transient(_)) => {
                            thread::sleep(Duration::from_millis(2));
                        }
                        other => panic!("{other:?}"),
                    }
                }
            });
        }
    });
    let winners = winners.into_inner().expect("no panic");
    assert_eq!(winners.len(), 1, "{winners:?}");
    assert_promise!(winners[0].token > first.token, "a token does not rise");
    assert_eq!(only(rows(store.as_mut(), "k")).grant, winners[0]);
}

pub(super) fn busy_shows_the_holder(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let mut held = request("k", seconds(60));
    held.kind = Kind::Acquire;
    held.claimant.note = Some("https://ci/job/7".into());
    let sent = clock::now();
    let grant = acquire(store.as_mut(), &held);
    for mut other in [store, fixture.open()] {
        let row = only(busy(other.as_mut(), &request("k", seconds(5))));
        assert_eq!(row.grant, grant);
        assert_eq!(row.kind, Kind::Acquire);
        assert_eq!(row.claimant, held.claimant);
        assert_eq!(row.slots, 1);
        assert_eq!(row.renewals, 0);
        assert!(row.acquired_at.is_some());
        assert_remaining(&row, held.ttl, sent);
        assert!(row.held <= clock::now() - sent + ROUNDING, "{row:?}");
        assert_untouched(&[row], &rows(other.as_mut(), "k"));
    }
}

/// As if a proxy had sent the attempt again.
pub(super) fn duplicate_attempt_gets_one_lease(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let first = request("k", long());
    let grant = acquire(store.as_mut(), &first);
    assert_eq!(acquire(store.as_mut(), &first), grant);
    assert_eq!(only(rows(store.as_mut(), "k")).grant, grant);
}

// Expiry.

pub(super) fn a_lease_is_taken_over_only_when_it_has_expired(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let mut other = fixture.open();
    let sent = clock::now();
    let first = acquire(store.as_mut(), &request("k", seconds(1)));
    let mut promised = Vec::new();
    let second = wait::until("the lease to expire", || {
        let looked = clock::now();
        let row = only(rows(other.as_mut(), "k"));
        assert_eq!(row.grant, first);
        assert_eq!(row.state == State::Expired, row.remaining.is_zero());
        // A server that counts leases itself may end them later. Then nobody knows when.
        if clock::now() < sent + Ttl::MIN {
            promised.push(looked + row.remaining);
        }
        match other.acquire(&request("k", long())).expect("an answer") {
            Acquired::Granted(grant) => Ok(grant),
            Acquired::Busy(rows) => {
                let row = only(rows);
                assert_eq!(row.grant, first);
                Err(format!("{row:?}"))
            }
            other => panic!("{other:?}"),
        }
    });
    let now = clock::now();
    assert!(
        now + ROUNDING >= sent + Ttl::MIN,
        "{:?} early",
        sent + Ttl::MIN - now
    );
    let now = now + ROUNDING + fixture.overdue();
    for end in promised {
        assert!(now >= end, "{:?} before it was said", end - now);
    }
    assert_promise!(second.token > first.token, "a token does not rise");
    assert_eq!(only(rows(store.as_mut(), "k")).grant, second);
}

pub(super) fn an_expired_row_stays_until_it_is_taken(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("k", seconds(1)));
    let row = await_expiry(store.as_mut(), "k");
    assert_eq!(row.grant, grant);
    assert_eq!(row.remaining, Duration::ZERO);
    assert!(row.held + ROUNDING >= Ttl::MIN, "{row:?}");
    let all = store.holders(None).expect("an answer");
    assert_eq!(only(all).state, State::Expired);
    assert_eq!(
        store.release(&grant, DONE, None).expect("an answer"),
        Released::Released
    );
    assert_eq!(rows(store.as_mut(), "k"), []);
}

pub(super) fn a_takeover_replaces_the_whole_row(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let mut before = request("k", seconds(1));
    before.claimant.note = Some("before".into());
    let first = acquire(store.as_mut(), &before);
    extend(store.as_mut(), &first, seconds(1), Revive::Allowed);
    await_expiry(store.as_mut(), "k");
    let after = Request {
        kind: Kind::Acquire,
        claimant: Claimant {
            host: "web-4".into(),
            pid: 1,
            user: "root".into(),
            command: String::new(),
            note: None,
        },
        ..request("k", seconds(60))
    };
    let sent = clock::now();
    let second = acquire(store.as_mut(), &after);
    let row = only(rows(store.as_mut(), "k"));
    assert_eq!(row.grant, second);
    assert_eq!(row.kind, Kind::Acquire);
    assert_eq!(row.claimant, after.claimant);
    assert_eq!(row.renewals, 0);
    assert!(row.held <= clock::now() - sent + ROUNDING, "{row:?}");
    assert_remaining(&row, after.ttl, sent);
}

// Tokens.

pub(super) fn tokens_rise(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let mut last = Token(0);
    for round in 0..5 {
        let grant = acquire(store.as_mut(), &request("k", long()));
        assert_promise!(grant.token > last, "round {round}: {grant:?}, {last}");
        last = grant.token;
        busy(fixture.open().as_mut(), &request("k", long()));
        let other = acquire(store.as_mut(), &request("other", long()));
        release(store.as_mut(), &other);
        release(store.as_mut(), &grant);
    }
    let expiring = acquire(store.as_mut(), &request("k", seconds(1)));
    assert_promise!(expiring.token > last, "a token does not rise");
    await_expiry(store.as_mut(), "k");
    let taken = acquire(fixture.open().as_mut(), &request("k", long()));
    assert_promise!(taken.token > expiring.token, "a token does not rise");
    release(store.as_mut(), &taken);
    let after = acquire(store.as_mut(), &request("k", long()));
    assert_promise!(after.token > taken.token, "a token does not rise");
    let init = store.init().expect("an answer");
    assert_eq!(init, Initialized::Unchanged);
    release(store.as_mut(), &after);
    assert!(acquire(store.as_mut(), &request("k", long())).token > after.token);
}

pub(super) fn rows_and_tokens_outlive_a_restart(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let kept = acquire(store.as_mut(), &request("kept", long()));
    let gone = acquire(store.as_mut(), &request("gone", long()));
    release(store.as_mut(), &gone);
    let before = rows(store.as_mut(), "kept");
    drop(store);

    fixture.restart();
    let mut store = fixture.open();
    assert_untouched(&before, &rows(store.as_mut(), "kept"));
    assert_untouched(&before, &busy(store.as_mut(), &request("kept", long())));
    extend(store.as_mut(), &kept, long(), Revive::Refused);
    let again = acquire(store.as_mut(), &request("gone", long()));
    assert_promise!(again.token > gone.token, "a token does not rise");
    release(store.as_mut(), &again);
    release(store.as_mut(), &kept);
    assert_eq!(store.holders(None).expect("an answer"), []);

    // The counter must not be derived from the rows, because there are none now. The client from
    // before the restart must reconnect by itself.
    fixture.restart();
    let fresh = wait::until("a new connection", || {
        store.holders(None).map_err(|error| {
            assert!(error.may_pass(), "{error:?}");
            error.to_string()
        })
    });
    assert_eq!(fresh, []);
    for (name, last) in [("kept", kept.token), ("gone", again.token)] {
        let grant = acquire(store.as_mut(), &request(name, long()));
        assert_promise!(grant.token > last, "{grant:?} after {last}");
    }
}

// The owner check.

/// Makes calls that must not change anything, and asserts that they do not.
pub(super) fn assert_changes_nothing(store: &mut dyn Backend, grant: &Grant) {
    let before = store.holders(None).expect("an answer");
    let of_key: Vec<_> = before
        .iter()
        .filter(|row| row.grant.key == grant.key)
        .cloned()
        .collect();
    for revive in [Revive::Allowed, Revive::Refused] {
        assert_untouched(&of_key, &lost(store, grant, revive));
    }
    assert_eq!(
        store.release(grant, DONE, None).expect("an answer"),
        Released::NotHeld
    );
    assert_untouched(&before, &store.holders(None).expect("an answer"));
}

pub(super) fn mismatched_grant_changes_nothing(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let held = acquire(store.as_mut(), &request("k", long()));
    acquire(store.as_mut(), &request("other", long()));
    for wrong in [
        Grant {
            owner: Owner::generate(),
            ..held.clone()
        },
        Grant {
            owner: Owner::from_store(held.owner.as_str().to_uppercase()),
            ..held.clone()
        },
        Grant {
            token: Token(held.token.0 + 1),
            ..held.clone()
        },
        Grant {
            token: Token(held.token.0 - 1),
            ..held.clone()
        },
        Grant {
            slot: 1,
            ..held.clone()
        },
        Grant {
            key: key("other"),
            ..held.clone()
        },
        Grant {
            key: key("K"),
            ..held.clone()
        },
    ] {
        assert_changes_nothing(store.as_mut(), &wrong);
    }
    extend(store.as_mut(), &held, long(), Revive::Refused);
}

pub(super) fn former_holder_cannot_affect_the_successor(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let loser = acquire(store.as_mut(), &request("k", seconds(1)));
    await_expiry(store.as_mut(), "k");
    let mut other = fixture.open();
    let winner = acquire(other.as_mut(), &request("k", long()));
    assert_changes_nothing(store.as_mut(), &loser);
    assert_eq!(
        only(lost(store.as_mut(), &loser, Revive::Allowed)).grant,
        winner
    );
    release(other.as_mut(), &winner);
    assert_changes_nothing(store.as_mut(), &loser);
}

// Renewal.

pub(super) fn renewal_restarts_the_ttl(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let asked = request("k", seconds(60));
    let grant = acquire(store.as_mut(), &asked);
    let granted = only(rows(store.as_mut(), "k"));
    for (number, ttl) in [
        seconds(60),
        seconds(600),
        seconds(5),
        seconds(30 * 24 * 3600),
    ]
    .into_iter()
    .enumerate()
    {
        let sent = clock::now();
        extend(store.as_mut(), &grant, ttl, Revive::Refused);
        let row = only(rows(fixture.open().as_mut(), "k"));
        assert_remaining(&row, ttl, sent);
        assert_eq!(row.renewals, number as u64 + 1);
        let unchanged = Holder {
            ttl: row.ttl,
            held: row.held,
            remaining: row.remaining,
            renewals: row.renewals,
            ..granted.clone()
        };
        assert_eq!(row, unchanged, "a renewal changes nothing else");
    }
}

pub(super) fn timing_renewed_lease_outlives_its_first_expiry(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let sent = clock::now();
    let grant = acquire(store.as_mut(), &request("k", seconds(1)));
    extend(store.as_mut(), &grant, long(), Revive::Refused);
    wait::until("the first end to pass", || {
        let row = only(busy(store.as_mut(), &request("k", long())));
        assert_eq!(row.grant, grant);
        let left = sent + Ttl::MIN + 10 * ROUNDING - clock::now();
        left.is_zero()
            .then_some(())
            .ok_or(format!("{left:?} to go"))
    });
}

pub(super) fn a_removed_lease_is_lost(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("k", long()));
    release(fixture.open().as_mut(), &grant);
    for revive in [Revive::Allowed, Revive::Refused] {
        assert_eq!(lost(store.as_mut(), &grant, revive), []);
    }
    assert_eq!(rows(store.as_mut(), "k"), []);
}

pub(super) fn an_expired_lease_is_revived_only_where_that_is_allowed(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("k", seconds(1)));
    let expired = await_expiry(store.as_mut(), "k");
    let printed = lost(store.as_mut(), &grant, Revive::Refused);
    assert_untouched(&[expired], &printed);
    assert_untouched(&printed, &rows(store.as_mut(), "k"));

    let sent = clock::now();
    extend(store.as_mut(), &grant, seconds(60), Revive::Allowed);
    let row = only(busy(fixture.open().as_mut(), &request("k", long())));
    assert_eq!(row.grant, grant);
    assert_eq!(row.renewals, 1);
    assert_remaining(&row, seconds(60), sent);
}

// Release, and unknown outcomes.

pub(super) fn a_second_release_finds_nothing(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("k", long()));
    release(store.as_mut(), &grant);
    assert_eq!(
        store.release(&grant, DONE, None).expect("an answer"),
        Released::NotHeld
    );
    let mut other = fixture.open();
    let next = acquire(other.as_mut(), &request("k", long()));
    let before = rows(other.as_mut(), "k");
    assert_eq!(
        store.release(&grant, DONE, None).expect("an answer"),
        Released::NotHeld
    );
    assert_untouched(&before, &rows(other.as_mut(), "k"));
    release(other.as_mut(), &next);
}

pub(super) fn a_renewal_may_be_repeated(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("k", seconds(5)));
    let sent = clock::now();
    // The first response is assumed lost, and the second call takes another route.
    extend(store.as_mut(), &grant, seconds(60), Revive::Allowed);
    extend(
        fixture.open().as_mut(),
        &grant,
        seconds(60),
        Revive::Allowed,
    );
    let row = only(rows(store.as_mut(), "k"));
    assert_eq!(row.grant, grant);
    assert_remaining(&row, seconds(60), sent);
}

pub(super) fn next_attempt_removes_rows_of_a_lost_one(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let mut attempt = request("k", long());
    let mut last = Token(0);
    for _ in 0..3 {
        let grant = acquire(store.as_mut(), &attempt);
        assert_promise!(grant.token > last, "a token does not rise");
        last = grant.token;
        // From here on, nobody knows of the grant.
        let unknown = [attempt.former, vec![attempt.owner]].concat();
        attempt = Request {
            former: unknown,
            ..request("k", long())
        };
        store = fixture.open();
    }
    let grant = acquire(store.as_mut(), &attempt);
    assert_promise!(grant.token > last, "a token does not rise");
    assert_eq!(only(store.holders(None).expect("an answer")).grant, grant);
}

pub(super) fn cleanup_of_earlier_attempts_spares_other_rows(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let holder = acquire(store.as_mut(), &request("k", long()));
    // The same owner under another key: it must stay.
    let elsewhere = request("other", long());
    let other = acquire(store.as_mut(), &elsewhere);
    let attempt = Request {
        former: vec![Owner::generate(), elsewhere.owner.clone()],
        ..request("k", long())
    };
    let before = store.holders(None).expect("an answer");
    assert_eq!(only(busy(store.as_mut(), &attempt)).grant, holder);
    store
        .forget(&attempt.key, &attempt.former)
        .expect("an answer");
    assert_untouched(&before, &store.holders(None).expect("an answer"));
    release(store.as_mut(), &other);
    release(store.as_mut(), &holder);
}

pub(super) fn forget_removes_rows_of_lost_attempts(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let attempt = request("k", long());
    acquire(store.as_mut(), &attempt);
    let elsewhere = acquire(store.as_mut(), &request("other", long()));
    let owners = [Owner::generate(), attempt.owner];
    // Twice, because the answer to the first may be lost as well.
    for _ in 0..2 {
        let mut other = fixture.open();
        other.forget(&attempt.key, &owners).expect("an answer");
        let left = store.holders(None).expect("an answer");
        assert_eq!(only(left).grant, elsewhere);
    }
    store.forget(&attempt.key, &[]).expect("an answer");
    store.forget(&key("nobody's"), &owners).expect("an answer");
    store.forget(&elsewhere.key, &owners).expect("an answer");
    assert_eq!(only(rows(store.as_mut(), "other")).grant, elsewhere);
    acquire(store.as_mut(), &request("k", long()));

    // Expired leases are removed as well.
    let short = request("short", seconds(1));
    acquire(store.as_mut(), &short);
    await_expiry(store.as_mut(), "short");
    store.forget(&short.key, &[short.owner]).expect("an answer");
    assert_eq!(rows(store.as_mut(), "short"), []);
}

pub(super) fn blocked_call_times_out_without_effect(fixture: &dyn StoreFixture) {
    // The shortest wait for a lock is one second, and MySQL may end it two seconds late.
    const LIMIT: Duration = Duration::from_secs(4);
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("held", long()));
    let before = store.holders(None).expect("an answer");
    let Some(obstacle) = fixture.obstruct() else {
        return skipped("no other client can block this store");
    };
    let calls: [(&str, &Call); 5] = [
        ("acquire, free", &|store| {
            store.acquire(&request("free", long())).map(drop)
        }),
        ("acquire, held", &|store| {
            store.acquire(&request("held", long())).map(drop)
        }),
        ("renew", &|store| {
            store.renew(&grant, long(), Revive::Allowed).map(drop)
        }),
        ("release", &|store| {
            store.release(&grant, DONE, None).map(drop)
        }),
        ("forget", &|store| {
            store.forget(&grant.key, std::slice::from_ref(&grant.owner))
        }),
    ];
    thread::scope(|scope| {
        for (name, call) in calls {
            scope.spawn(move || {
                let mut store = fixture.open_within(LIMIT);
                let begin = clock::now();
                let answer = call(store.as_mut());
                let passed = clock::now() - begin;
                assert!(
                    matches!(answer, Err(StoreError::Transient(_))),
                    "{name}: {answer:?}"
                );
                assert_in_time!(
                    passed < LIMIT + Duration::from_secs(2),
                    "{name}: {passed:?}"
                );
            });
        }
    });
    drop(obstacle);
    assert_untouched(&before, &store.holders(None).expect("an answer"));
    extend(store.as_mut(), &grant, long(), Revive::Refused);
    acquire(store.as_mut(), &request("free", long()));
}

// Keys and texts.

/// Pairs of keys that some collation, number parser or pattern treats as equal.
const ALIKE: &[(&str, &str)] = &[
    ("key", "KEY"),
    ("\u{e9}t\u{e9}", "e\u{301}te\u{301}"),
    ("\u{e9}", "e"),
    ("\u{1f363}", "\u{1f37a}"),
    ("\u{1f600}", "\u{1f601}"),
    ("a", "a\u{200b}"),
    ("a", "\u{200b}a"),
    ("ab", "a\u{200b}b"),
    ("ab", "a\u{ad}b"),
    ("a", "\u{ff41}"),
    ("stra\u{df}e", "strasse"),
    ("STRASSE", "STRA\u{1e9e}E"),
    ("\u{fb01}le", "file"),
    ("\u{131}", "i"),
    ("\u{3c2}", "\u{3c3}"),
    ("a", "\u{430}"),
    ("\u{212b}", "\u{c5}"),
    ("\u{2764}", "\u{2764}\u{fe0f}"),
    ("1", "01"),
    ("1", "1.0"),
    ("0", "x"),
    ("a b", "a  b"),
    ("a b", "a\u{a0}b"),
    ("a%", "ab"),
    ("a_", "ab"),
    ("a", "a\\"),
    ("a\\", "a\\\\"),
    ("a'", "a''"),
    ("a\"", "a\\\""),
    ("a", "a/*b*/"),
    ("a", "a?"),
    ("\u{fffd}", "?"),
    ("\u{10ffff}", "\u{ffff}"),
];

pub(super) fn keys_of_different_bytes_are_different_locks(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    for (one, two) in ALIKE {
        let pair = [one, two].map(|name| acquire(store.as_mut(), &request(name, long())));
        for grant in &pair {
            let name = grant.key.as_str();
            assert_eq!(only(rows(store.as_mut(), name)).grant, *grant);
            assert_eq!(
                only(busy(store.as_mut(), &request(name, long()))).grant,
                *grant
            );
        }
        // Each is renewed and released independently.
        extend(store.as_mut(), &pair[0], seconds(60), Revive::Refused);
        let untouched = only(rows(store.as_mut(), two));
        assert_eq!((untouched.renewals, untouched.ttl), (0, long().get()));
        release(store.as_mut(), &pair[0]);
        assert_eq!(rows(store.as_mut(), one), []);
        assert_eq!(only(store.holders(None).expect("an answer")).grant, pair[1]);
        release(store.as_mut(), &pair[1]);
    }
}

pub(super) fn keys_of_full_length_keep_their_last_byte(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let mut grants = Vec::new();
    for (stem, times, ends) in [
        ("x", 254, ["a", "b"]),
        ("\u{e9}", 127, ["a", "b"]),
        ("\u{20ac}", 84, ["abc", "abd"]),
        ("\u{1f600}", 63, ["abc", "abd"]),
        ("\u{1f601}", 62, ["\u{1f600}abc", "\u{1f601}abc"]),
    ] {
        for end in ends {
            let name = format!("{}{end}", stem.repeat(times));
            assert_eq!(name.len(), dblock::internal::lock::KEY_MAX_BYTES);
            grants.push(acquire(store.as_mut(), &request(&name, long())));
        }
    }
    for grant in &grants {
        assert_eq!(only(rows(store.as_mut(), grant.key.as_str())).grant, *grant);
        release(store.as_mut(), grant);
    }
    assert_eq!(store.holders(None).expect("an answer"), []);
}

pub(super) fn texts_survive_unchanged(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let full = |stem: &str| -> String { stem.chars().cycle().take(255).collect() };
    let texts = [
        full("x"),
        full("\u{1f600}"),
        full("\u{10ffff}e\u{301}"),
        full("'; DROP TABLE dblock_lock; -- "),
        full("\\'\"`\\\\%_?#/* \u{200b}"),
        full("' OR 1=1; DELETE FROM dblock_lock WHERE '1'='1"),
        "  blanks at both ends  ".into(),
        "\u{feff}mark\u{fffd}".into(),
        String::new(),
    ];
    for (number, text) in texts.iter().enumerate() {
        let claimant = Claimant {
            host: text.clone(),
            pid: [0, 1, u32::MAX][number % 3],
            user: text.clone(),
            command: text.clone(),
            note: Some(text.clone()),
        };
        assert_eq!(claimant.clone().fitted(), claimant, "is what dblock sends");
        let asked = Request {
            claimant,
            ..request("k", long())
        };
        let grant = acquire(store.as_mut(), &asked);
        let row = only(busy(fixture.open().as_mut(), &request("k", long())));
        assert_eq!(row.claimant, asked.claimant);
        release(store.as_mut(), &grant);
    }
}

pub(super) fn holders_are_sorted_by_key_bytes(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let mut names = [
        "b",
        "a",
        "B",
        "\u{e4}",
        "Z",
        "aa",
        "a b",
        "a!",
        "\u{1f600}",
        "\u{ffff}",
        "0",
        "10",
        "9",
        "a\u{200b}",
        "\u{ff41}",
        "_",
        "~",
    ];
    for name in names {
        acquire(store.as_mut(), &request(name, long()));
    }
    let all = store.holders(None).expect("an answer");
    let found: Vec<_> = all.iter().map(|row| row.grant.key.as_str()).collect();
    names.sort_unstable();
    assert_eq!(found, names);
    for name in names {
        assert_eq!(only(rows(store.as_mut(), name)).grant.key, key(name));
    }
    assert_eq!(rows(store.as_mut(), "nobody's"), []);
    assert_eq!(rows(store.as_mut(), "%"), []);
}

/// Any page size returns each row once.
pub(super) fn rows_come_in_pages(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let none = store.page(None, 10).expect("an answer");
    assert_eq!(none, Page::default());
    for name in ["b", "a", "B", "a/b", "é"] {
        acquire(store.as_mut(), &request(name, long()));
    }
    for slot in [2, 0, 1] {
        let terms = Terms {
            slots: 3,
            ..Terms::default()
        };
        let ask = Request {
            slot,
            terms,
            ..request("slots", long())
        };
        acquire(store.as_mut(), &ask);
    }
    let all = store.holders(None).expect("an answer");
    assert_eq!(all.len(), 8);
    for limit in [1, 2, 3, 7, 8, 9] {
        let (mut rows, mut after) = (Vec::new(), None);
        loop {
            let page = store.page(after.as_ref(), limit).expect("an answer");
            assert!(page.rows.len() <= limit as usize, "{page:?}");
            rows.extend(page.rows);
            after = page.next;
            if after.is_none() {
                break;
            }
        }
        assert_untouched(&all, &rows);
    }
}

// Tables.

pub(super) fn init_may_be_called_by_many_at_once(fixture: &dyn StoreFixture) {
    let failures = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..20 {
            scope.spawn(|| {
                // The server may detect a deadlock between them.
                let mut store = fixture.open();
                if let Err(error) = retry_until(wait::LIMIT, |_| store.init()) {
                    failures.lock().expect("no panic").push(error);
                }
            });
        }
    });
    let failures = failures.into_inner().expect("no panic");
    assert!(failures.is_empty(), "{failures:?}");
    assert_eq!(fixture.open().holders(None).expect("an answer"), []);
    acquire(fixture.open().as_mut(), &request("k", long()));
}

pub(super) fn init_may_be_repeated_while_locks_are_held(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    store.init().expect("tables");
    let grant = acquire(store.as_mut(), &request("k", long()));
    let before = rows(store.as_mut(), "k");
    for mut other in [fixture.open(), fixture.open()] {
        assert_eq!(other.init().expect("tables"), Initialized::Unchanged);
    }
    assert_untouched(&before, &store.holders(None).expect("an answer"));
    release(store.as_mut(), &grant);
}

/// A first grant comes from tables that exist or are created on demand, or the error says how to
/// create them. No table is left incomplete.
pub(super) fn calls_before_init_work_or_give_advice(fixture: &dyn StoreFixture) {
    let grant = Grant {
        key: key("k"),
        slot: 0,
        owner: Owner::generate(),
        token: Token(1),
    };
    let calls: [(&str, &Call); 5] = [
        ("holders", &|store| store.holders(None).map(drop)),
        ("renew", &|store| {
            store.renew(&grant, long(), Revive::Allowed).map(drop)
        }),
        ("release", &|store| {
            store.release(&grant, DONE, None).map(drop)
        }),
        ("forget", &|store| {
            store.forget(&grant.key, std::slice::from_ref(&grant.owner))
        }),
        ("acquire", &|store| {
            store.acquire(&request("k", long())).map(drop)
        }),
    ];
    for (name, call) in calls {
        match call(fixture.open().as_mut()) {
            Ok(()) => {}
            Err(StoreError::Schema(text)) => {
                assert!(text.to_string().contains("dblock init"), "{name}: {text}");
            }
            Err(other) => panic!("{name}: {other:?}"),
        }
    }
}
