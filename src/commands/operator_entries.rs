//! What `block`, `unblock`, `retire` and `resolve` add to the history.
//!
//! `retire` and `resolve` end a key's trouble through the history. Hosts with earlier versions must
//! see that the trouble has ended, or they would alert again. So an expired lease moves to the
//! history, as with `gc`, and a new entry is added after the failures.

use anyhow::Error;

use super::session::Session;
use crate::lock::{Claimant, End, Ends, Entry, Grant, Key, Owner, Query, State, Token};
use crate::system::moment::StoreTime;

/// Moves the expired leases of a key to the history. Returns whether there were any.
pub(super) fn clear_expired(session: &mut Session, key: &Key) -> Result<bool, Error> {
    let mut expired = session.rows(key)?;
    expired.retain(|row| row.state == State::Expired);
    for row in &expired {
        session.release_lease(&row.grant, End::Dropped, Entry::given_back(row).as_ref())?;
    }
    Ok(!expired.is_empty())
}

/// Records a command that changes nothing about a key's runs.
pub(super) fn record_command(
    session: &mut Session,
    key: &Key,
    by: Claimant,
    what: &str,
) -> Result<(), Error> {
    append_entry(session, &Entry::operator_commands_key(key), None, |_| {
        Entry::for_operator_command(key, by, what)
    })
}

/// Adds an entry that sorts after the key's last entry, even within the same millisecond. `make` gets
/// the last entry's grant, because every version reads the last lease's token from the last entry.
/// `now` is the store's time, if the caller has just read it.
pub(super) fn append_entry(
    session: &mut Session,
    key: &Key,
    mut now: Option<StoreTime>,
    make: impl FnOnce(&Grant) -> Entry,
) -> Result<(), Error> {
    let last = session
        .ask_if_permitted(|store| store.history(&Query::last(key, Ends::All)))?
        .pop();
    let no_grant = Grant {
        key: key.clone(),
        slot: 0,
        owner: Owner::generate(),
        token: Token(0),
    };
    let mut entry = make(last.as_ref().map_or(&no_grant, |last| &last.grant));

    if let Some(last_end) = last.and_then(|last| last.ended_at) {
        if now.is_none() {
            now = session
                .ask(|store| store.amend(key, |_, now| now.store_time()))?
                .pop();
        }
        let earliest = last_end.saturating_add(1);
        entry.ended_at = Some(match now {
            Some(now) => now.unix_millis().max(earliest),
            None => earliest,
        });
    }

    session.ask_if_permitted(|store| store.record(&entry))
}
