//! The part of the contract about the history.

use std::time::Duration;

use dblock::internal::lock::{
    Cause, Claimant, Ending, Ends, Entry, Grant, HOUR, Key, Kind, Owner, Query, Skip, Skips, Token,
};
use dblock::internal::schedule::Schedule;
use dblock::internal::store::retry::retry_until;
use dblock::internal::store::{Backend, End, Released, Revive, Swept};

use crate::support::wait;

use super::fixtures::StoreFixture;
use super::helpers::{
    DONE, acquire, await_expiry, extend, key, long, only, release, request, rows, seconds,
};

const ALL: Query = Query {
    keys: Vec::new(),
    host: None,
    since: None,
    ends: Ends::All,
    limit: 1000,
};

fn all(store: &mut dyn Backend) -> Vec<Entry> {
    store.history(&ALL).expect("an answer")
}

/// The entry that a holder reports.
fn entry(grant: &Grant, ending: Ending, status: Option<u8>) -> Entry {
    Entry {
        grant: grant.clone(),
        kind: Kind::Run,
        claimant: Claimant {
            host: "a-host, 'quoted'".to_owned(),
            pid: 4242,
            user: "somebody".to_owned(),
            command: "./job \u{1f512} é".to_owned(),
            note: Some("a ticket".to_owned()),
        },
        ending,
        status,
        signal: None,
        reason: None,
        waited: Some(Duration::from_millis(1234)),
        held: Duration::from_millis(5678),
        renewals: 3,
        every: None,
        acquired_at: None,
        ended_at: None,
        age: Duration::ZERO,
        reported_by_others: false,
    }
}

/// Returns an entry without what the store has filled in.
fn comparable(entry: &Entry) -> Entry {
    Entry {
        acquired_at: None,
        ended_at: None,
        ..entry.clone()
    }
}

#[track_caller]
fn finish(store: &mut dyn Backend, entry: &Entry) {
    let answer = store.release(&entry.grant, DONE, Some(entry));
    assert_eq!(answer.expect("an answer"), Released::Released);
}

pub(super) fn release_records_a_history_entry(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    assert_eq!(all(store.as_mut()), []);
    let grant = acquire(store.as_mut(), &request("k", long()));
    let before = only(rows(store.as_mut(), "k"));
    let first = Entry {
        signal: Some(15),
        reason: Some("a reason, 'quoted'; é".to_owned()),
        held: before.held,
        ..entry(&grant, Ending::Lost, Some(76))
    };
    finish(store.as_mut(), &first);
    let shown = all(fixture.open().as_mut());
    assert_eq!(shown.len(), 1, "{shown:?}");
    assert_eq!(comparable(&shown[0]), first);
    let moments = (shown[0].acquired_at, shown[0].ended_at, before.acquired_at);
    let (Some(granted), Some(ended), Some(before)) = moments else {
        panic!("{moments:?}");
    };
    assert!(granted <= ended, "{moments:?}");
    assert!(
        (before - 5..before + 60_000).contains(&granted),
        "{moments:?}"
    );

    // Repeated, as after a lost response.
    let answer = store.release(&grant, DONE, Some(&first));
    assert_eq!(answer.expect("an answer"), Released::NotHeld);
    assert_eq!(all(store.as_mut()).len(), 1);

    // An entry may be sparse, and a dropped lease has none.
    let grant = acquire(store.as_mut(), &request("k", long()));
    let second = Entry {
        claimant: Claimant::default(),
        waited: None,
        ..entry(&grant, Ending::Released, None)
    };
    finish(store.as_mut(), &second);
    let grant = acquire(store.as_mut(), &request("k", long()));
    let dropped = store.release(&grant, End::Dropped, None);
    assert_eq!(dropped.expect("an answer"), Released::Released);
    let shown: Vec<Entry> = all(store.as_mut()).iter().map(comparable).collect();
    assert_eq!(shown, [first, second], "by their ends");
}

pub(super) fn takeover_records_the_predecessor(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    for renews in [false, true] {
        let name = if renews { "renewed" } else { "released" };
        let crashed = request(name, seconds(1));
        let before = acquire(fixture.open().as_mut(), &crashed);
        await_expiry(store.as_mut(), name);
        let successor = acquire(store.as_mut(), &request(name, long()));
        if renews {
            extend(store.as_mut(), &successor, long(), Revive::Allowed);
        } else {
            release(store.as_mut(), &successor);
        }
        let of_key = Query {
            keys: vec![key(name)],
            ..ALL
        };
        let shown = store.history(&of_key).expect("an answer");
        assert_eq!(shown.len(), 1, "{shown:?}");
        let entry = &shown[0];
        assert_eq!((entry.ending, &entry.grant), (Ending::Expired, &before));
        assert_eq!(entry.claimant, crashed.claimant);
        assert!(
            entry.reported_by_others && entry.acquired_at.is_some(),
            "{entry:?}"
        );
    }
}

pub(super) fn holder_entry_overrides_takeover_entry(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("k", long()));
    let row = only(rows(store.as_mut(), "k"));
    release(store.as_mut(), &grant);
    let others = Entry::reported_by_others(&row, Ending::Expired, None);
    let own = Entry {
        kind: row.kind,
        claimant: row.claimant.clone(),
        ..entry(&grant, Ending::Lost, Some(76))
    };
    for (word, stands) in [(&others, &others), (&own, &own), (&others, &own)] {
        store.record(word).expect("an answer");
        let shown = all(store.as_mut());
        assert_eq!(shown.len(), 1, "{shown:?}");
        assert_eq!(shown[0].ending, stands.ending);
        assert_eq!(shown[0].reported_by_others, stands.reported_by_others);
        assert_eq!(shown[0].status, stands.status);
    }
}

pub(super) fn history_is_filtered_by_query(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let hosts = ["web-1", "web-2"];
    for (number, (ending, status)) in [
        (Ending::Exited, Some(0)),
        (Ending::Exited, Some(3)),
        (Ending::Released, None),
        (Ending::Expired, None),
        (Ending::Signaled, None),
        (Ending::Exited, Some(0)),
    ]
    .into_iter()
    .enumerate()
    {
        let name = ["a", "b", "A"][number % 3];
        let grant = Grant {
            key: key(name),
            slot: 0,
            owner: Owner::generate(),
            token: Token(100 + u64::try_from(number).expect("few")),
        };
        let mut entry = entry(&grant, ending, status);
        entry.claimant.host = hosts[number % 2].to_owned();
        store.record(&entry).expect("an answer");
    }
    let mut found = |query: &Query| -> Vec<u64> {
        let shown = store.history(query).expect("an answer");
        shown
            .iter()
            .map(|entry| entry.grant.token.0 - 100)
            .collect()
    };
    assert_eq!(found(&ALL), [0, 1, 2, 3, 4, 5]);
    let of = |names: &[&str]| Query {
        keys: names.iter().map(|name| key(name)).collect(),
        ..ALL
    };
    assert_eq!(found(&of(&["a"])), [0, 3]);
    assert_eq!(found(&of(&["a", "A"])), [0, 2, 3, 5]);
    assert_eq!(found(&of(&["none"])), [0; 0]);
    let on = |host: &str| Query {
        host: Some(host.to_owned()),
        ..ALL
    };
    assert_eq!(found(&on("web-2")), [1, 3, 5]);
    assert_eq!(found(&on("WEB-2")), [0; 0]);
    let ended = |ends| Query { ends, ..ALL };
    assert_eq!(found(&ended(Ends::Failed)), [1, 3, 4]);
    assert_eq!(found(&ended(Ends::Succeeded)), [0, 5]);
    assert_eq!(found(&Query { limit: 2, ..ALL }), [4, 5], "the latest");
    let since = |length| Query {
        since: Some(length),
        ..ALL
    };
    assert_eq!(found(&since(Duration::from_secs(3600))).len(), 6);
    wait::until("them to be older than a millisecond", || {
        match found(&since(Duration::from_millis(1))) {
            recent if recent.is_empty() => Ok(()),
            recent => Err(format!("{recent:?}")),
        }
    });
}

pub(super) fn sweep_deletes_obsolete_rows(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let keep = Duration::from_secs(3600);
    assert_eq!(store.sweep(keep).expect("an answer"), Swept::default());
    acquire(store.as_mut(), &request("crashed", seconds(1)));
    let held = acquire(store.as_mut(), &request("held", long()));
    let expired = await_expiry(store.as_mut(), "crashed");
    let swept = fixture.open().sweep(keep).expect("an answer");
    assert_eq!(swept.expired.len(), 1, "{swept:?}");
    assert_eq!(swept.expired[0].grant, expired.grant);
    assert!(!swept.more, "{swept:?}");
    assert_eq!((swept.closed, swept.waiters, swept.entries), (0, 0, 0));
    assert_eq!(rows(store.as_mut(), "crashed"), []);
    assert_eq!(only(rows(store.as_mut(), "held")).grant, held);
    let shown = all(store.as_mut());
    assert_eq!(shown.len(), 1, "{shown:?}");
    assert_eq!(shown[0].grant, expired.grant);
    assert_eq!(store.sweep(keep).expect("an answer"), Swept::default());

    // Old entries are deleted.
    wait::until("the entry to be older than a millisecond", || {
        let swept = store.sweep(Duration::from_millis(1)).expect("an answer");
        wait::check(swept.entries == 1, format!("{swept:?}"))
    });
    assert_eq!(all(store.as_mut()), []);
}

pub(super) fn a_schedule_keeps_the_last_success(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    let day = Duration::from_secs(86_400);
    let mut run = |every, status| {
        let grant = acquire(store.as_mut(), &request("k", long()));
        let ended = Entry {
            every,
            ..entry(&grant, Ending::Exited, Some(status))
        };
        finish(store.as_mut(), &ended);
        schedules(store.as_mut(), None)
    };
    assert_eq!(run(None, 0), []);
    let failed = only_one(run(Some(day), 1));
    assert_eq!((failed.key, failed.every), (key("k"), day));
    assert_eq!(failed.host, None, "no run has succeeded");
    let host = Some("a-host, 'quoted'".to_owned());
    assert_eq!(only_one(run(Some(day), 0)).host, host);
    let failed = only_one(run(Some(2 * day), 1));
    assert!(failed.ago < wait::LIMIT, "{failed:?}");
    assert_eq!((failed.host, failed.every), (host, 2 * day));

    // A schedule is not a lock, and only `retire` removes it.
    assert_eq!(rows(store.as_mut(), "k"), []);
    assert_eq!(store.sweep(day).expect("an answer"), Swept::default());
    let name = key("k");
    let kept = schedules(store.as_mut(), Some(&name));
    assert_eq!(kept.len(), 1);
    assert_eq!(schedules(store.as_mut(), Some(&key("K"))), []);
    assert!(store.retire(&name).expect("an answer"));
    assert!(!store.retire(&name).expect("an answer"));
    assert_eq!(schedules(store.as_mut(), None), []);
}

fn schedules(store: &mut dyn Backend, key: Option<&Key>) -> Vec<Schedule> {
    let states = store.schedules(key).expect("an answer");
    states.into_iter().map(Schedule::from).collect()
}

fn only_one(mut schedules: Vec<Schedule>) -> Schedule {
    assert_eq!(schedules.len(), 1, "{schedules:?}");
    schedules.remove(0)
}

fn skip(name: &str, cause: Cause, token: u64) -> Skip {
    Skip {
        key: key(name),
        cause,
        token: Token(token),
    }
}

/// Returns the counters of a key, merged if a new hour has begun meanwhile.
fn skipped(store: &mut dyn Backend, name: &str, cause: Cause) -> (u64, u64) {
    let counters = store.skips(&[key(name)], None, 1000).expect("an answer");
    let of_cause = |skips: &&Skips| skips.cause == cause;
    let of_cause: Vec<&Skips> = counters.iter().filter(of_cause).collect();
    let newest = of_cause.iter().map(|skips| skips.token).max();
    let in_a_row = of_cause.iter().filter(|skips| Some(skips.token) == newest);
    (
        of_cause.iter().map(|skips| skips.count).sum(),
        in_a_row.map(|skips| skips.in_a_row).sum(),
    )
}

pub(super) fn skips_are_counted(fixture: &dyn StoreFixture) {
    let mut store = fixture.open();
    assert_eq!(store.skips(&[], None, 10).expect("an answer"), []);
    for (name, cause, token) in [
        ("k", Cause::Held, 7),
        ("k", Cause::Held, 9),
        ("k", Cause::Held, 9),
        // A late call from a client that had seen an earlier holder.
        ("k", Cause::Held, 7),
        ("k", Cause::Done, 9),
        ("K", Cause::Blocked, u64::MAX >> 1),
    ] {
        let counted = store.skip(&skip(name, cause, token));
        counted.expect("an answer");
    }
    let mut other = fixture.open();
    assert_eq!(skipped(other.as_mut(), "k", Cause::Held), (4, 3));
    assert_eq!(skipped(other.as_mut(), "k", Cause::Done), (1, 1));
    assert_eq!(skipped(other.as_mut(), "K", Cause::Blocked), (1, 1));
    assert_eq!(skipped(other.as_mut(), "K", Cause::Held), (0, 0));
    let all = store.skips(&[], None, 1000).expect("an answer");
    assert!(all.is_sorted_by_key(|skips| (skips.hour, skips.key.clone(), skips.cause)));
    for skips in &all {
        assert_eq!(skips.hour.rem_euclid(HOUR), 0, "{skips:?}");
        let into_it = skips.last_at - skips.hour;
        assert!((0..HOUR).contains(&into_it), "{skips:?}");
    }
    let latest = store.skips(&[], None, 2).expect("an answer");
    assert_eq!(latest, all[all.len() - 2..]);
    let hour = Some(Duration::from_secs(3600));
    assert_eq!(store.skips(&[], hour, 1000).expect("an answer"), all);
    wait::until("them to be older than a millisecond", || {
        let recent = store.skips(&[], Some(Duration::from_millis(1)), 1000);
        match recent.expect("an answer") {
            recent if recent.is_empty() => Ok(()),
            recent => Err(format!("{recent:?}")),
        }
    });
    // They are kept as long as entries are.
    let swept = store.sweep(Duration::from_secs(3600)).expect("an answer");
    assert_eq!(swept.entries, 0);
}

pub(super) fn concurrent_skips_are_all_counted(fixture: &dyn StoreFixture) {
    std::thread::scope(|scope| {
        for _ in 0..8 {
            scope.spawn(|| {
                let mut store = fixture.open();
                for _ in 0..5 {
                    let skip = skip("k", Cause::Held, 3);
                    retry_until(wait::LIMIT, |_| store.skip(&skip)).expect("an answer");
                }
            });
        }
    });
    assert_eq!(skipped(fixture.open().as_mut(), "k", Cause::Held), (40, 40));
}
