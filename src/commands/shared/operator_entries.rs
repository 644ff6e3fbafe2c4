//! What `block`, `unblock`, `retire` and `resolve` add to the history.
//!
//! `retire` and `resolve` end a key's trouble through the history, because `status` and `alert` count
//! failures there, and a key without a schedule has no other record. So an expired lease moves to the
//! history, as with `gc`, and a new entry is added after the failures.

use anyhow::Error;

use crate::commands::session::Session;
use crate::lock::{Claimant, End, Ends, Entry, Grant, Key, Owner, State, Token};
use crate::store::Span;
use crate::system::clock;
use crate::system::moment::StoreTime;

/// Moves the expired leases of a key to the history. Returns whether there were any.
pub(in crate::commands) fn clear_expired(session: &mut Session, key: &Key) -> Result<bool, Error> {
    let mut expired = session.rows(key)?;
    expired.retain(|row| row.state == State::Expired);
    for row in &expired {
        session.release_lease(&row.grant, End::Dropped, Entry::given_back(row).as_ref())?;
    }
    Ok(!expired.is_empty())
}

/// Records a command that changes nothing about the runs of these keys.
pub(in crate::commands) fn record_command(
    session: &mut Session,
    keys: &[Key],
    by: &Claimant,
    what: &str,
) -> Result<(), Error> {
    let entries = keys
        .iter()
        .map(|key| Entry::for_operator_command(key, by.clone(), what))
        .collect();
    append_entries(session, entries, None, |entry, _| entry)
}

/// Adds an entry that ends the failures of each key. `make` gets the grant of the key's last entry,
/// because every version reads the last lease's token from the last entry. `now` is the store's time,
/// if the caller has just read it.
pub(in crate::commands) fn close_failures(
    session: &mut Session,
    keys: &[Key],
    now: Option<StoreTime>,
    make: impl Fn(&Grant) -> Entry,
) -> Result<(), Error> {
    let without_grant = |key: &Key| {
        make(&Grant {
            key: key.clone(),
            slot: 0,
            owner: Owner::generate(),
            token: Token(0),
        })
    };
    let entries = keys.iter().map(without_grant).collect();
    append_entries(session, entries, now, |_, last| make(&last.grant))
}

/// Adds entries that sort after the last entry of their keys, even within the same millisecond.
/// `adapt` gets each entry whose key has a last one.
fn append_entries(
    session: &mut Session,
    entries: Vec<Entry>,
    mut now: Option<StoreTime>,
    adapt: impl Fn(Entry, &Entry) -> Entry,
) -> Result<(), Error> {
    let searches: Vec<_> = entries
        .iter()
        .map(|entry| (entry.grant.key.clone(), Span::ALL))
        .collect();
    let last_entries =
        session.ask_if_permitted(|store| store.last_entries(&searches, Ends::All, 1))?;
    if now.is_none() && !last_entries.is_empty() {
        // A lock file has this host's clock.
        let of_server = session.ask(|store| store.time())?;
        let of_host = clock::host_time().taken_as_store_time();
        now = Some(of_server.map_or(of_host, StoreTime::from_unix_millis));
    }

    let after_last = |entry: Entry| {
        let key = &entry.grant.key;
        let Some(last) = last_entries.iter().find(|last| last.grant.key == *key) else {
            return entry;
        };
        let earliest = last.ended_at.map(|end| end.saturating_add(1));
        Entry {
            ended_at: earliest.max(now.map(StoreTime::unix_millis)),
            ..adapt(entry, last)
        }
    };
    let entries: Vec<_> = entries.into_iter().map(after_last).collect();
    session.ask_if_permitted(|store| store.record_all(&entries))
}
