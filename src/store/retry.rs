//! Calls to a store on the caller's own thread, with retries until there is an answer
//! or the time limit has passed.

use std::time::Duration;

use crate::lock::{Entry, Grant};
use crate::store::{End, Released, Result, Store, StoreError};
use crate::system::clock;

/// Repeats a call until it is answered, within the time limit for a connection.
/// `call` receives whether an earlier attempt may have been executed.
///
/// # Errors
///
/// Returns the error of the last attempt.
pub fn retry_until<T>(limit: Duration, mut call: impl FnMut(bool) -> Result<T>) -> Result<T> {
    let give_up = clock::now() + limit;
    let mut doubtful = false;
    loop {
        match call(doubtful) {
            // A failure to connect is not retried, so that the user sees it sooner.
            Err(error @ (StoreError::Transient(_) | StoreError::Unavailable(_)))
                if clock::now() < give_up =>
            {
                doubtful |= error.outcome_unknown();
                let pause = Duration::from_millis(fastrand::u64(20..100));
                clock::pause(pause);
            }
            other => return other,
        }
    }
}

/// Releases a lease. If its row is gone after an attempt with an unknown outcome,
/// that attempt has released it.
///
/// # Errors
///
/// Returns the error of the last attempt.
pub fn give_back(
    store: &mut dyn Store,
    grant: &Grant,
    end: End,
    entry: Option<&Entry>,
    limit: Duration,
) -> Result<Released> {
    retry_until(limit, |doubtful| {
        match store.release(grant, end, entry)? {
            _ if doubtful => Ok(Released::Released),
            released => Ok(released),
        }
    })
}

/// Releases a lease whose work is done. An expired lease that nobody has taken over
/// is removed too, but counts as not held.
///
/// # Errors
///
/// Returns the error of the last attempt.
pub fn release(store: &mut dyn Store, grant: &Grant, limit: Duration) -> Result<Released> {
    let rows = retry_until(limit, |_| store.holders(Some(&grant.key)))?;
    let Some(row) = rows.iter().find(|row| row.grant.owner == grant.owner) else {
        return Ok(Released::NotHeld);
    };
    let entry = Entry::given_back(row);
    let end = End::Finished { succeeded: true };
    match give_back(store, grant, end, entry.as_ref(), limit)? {
        released if row.state.is_live() => Ok(released),
        _ => Ok(Released::NotHeld),
    }
}
