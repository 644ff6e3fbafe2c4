//! Ends the trouble of a key that does not come from its schedule, for `retire` and `resolve`.
//!
//! Hosts of earlier versions have to see that too, or their alerts would bring the trouble back. So
//! an expired lease moves to the history, as with `gc`, and a further entry follows the failures.

use anyhow::Error;

use super::session::Session;
use crate::lock::{End, Entry, Key, State};
use crate::store;

/// Moves the expired leases of a key to the history. Returns whether there were any.
pub(super) fn clear_expired(session: &mut Session, key: &Key) -> Result<bool, Error> {
    let mut expired = session.rows(key)?;
    expired.retain(|row| row.state == State::Expired);
    for row in &expired {
        session.give_back(&row.grant, End::Dropped, Entry::given_back(row).as_ref())?;
    }
    Ok(!expired.is_empty())
}

/// Adds an entry to the history that comes after `last_run`, even within the same millisecond.
pub(super) fn record_after(
    session: &mut Session,
    last_run: Option<&Entry>,
    mut entry: Entry,
) -> Result<(), Error> {
    let key = &entry.grant.key;
    let times = session.ask(|store| store::amend(store, key, |_, now| now.store_time()))?;
    let now = times.last().map(|now| now.unix_millis());
    let last_end = last_run.and_then(|run| run.ended_at);
    entry.ended_at = now.max(last_end.map(|end| end.saturating_add(1)));
    session.optional(|store| store.record(&entry))
}
