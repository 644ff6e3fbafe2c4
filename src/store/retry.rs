//! Calls to a store on the caller's own thread, with retries until there is an answer
//! or the time limit has passed.

use std::time::Duration;

use crate::lock::{Entry, Grant};
use crate::store::{Backend, End, Released, Result, StoreError};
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
        let error = match call(doubtful) {
            // A failure to connect is not retried, so that the user sees it sooner.
            Err(error @ (StoreError::Transient(_) | StoreError::Unavailable(_))) => error,
            other => return other,
        };
        if clock::now() >= give_up {
            return Err(error);
        }

        doubtful |= error.outcome_unknown();
        clock::pause(Duration::from_millis(fastrand::u64(20..100)));
    }
}

/// The answer to a write that the store has accepted.
pub(crate) struct Written<T> {
    pub(crate) answer: T,
    /// Why the replicas have not confirmed the write, if they have not.
    pub(crate) unconfirmed: Option<StoreError>,
}

/// Like [`retry_until`], for a write that has to outlast a failover. Within the same time limit, it
/// repeats the write until the replicas confirm it. The answer is the first one, because a
/// repetition may find its own write.
pub(crate) fn write_durably<T>(
    store: &mut dyn Backend,
    limit: Duration,
    mut call: impl FnMut(&mut dyn Backend, bool) -> Result<T>,
) -> Result<Written<T>> {
    let give_up = clock::now() + limit;
    let answer = retry_until(limit, |doubtful| call(store, doubtful))?;

    let mut confirmation = store.await_replicas();
    if confirmation.is_err() {
        confirmation = retry_until(give_up - clock::now(), |_| {
            call(store, true)?;
            store.await_replicas()
        });
    }
    Ok(Written {
        answer,
        unconfirmed: confirmation.err(),
    })
}

/// Releases a lease. If its row is gone after an attempt with an unknown outcome,
/// that attempt has released it.
///
/// # Errors
///
/// Returns the error of the last attempt.
pub(crate) fn give_back(
    store: &mut dyn Backend,
    grant: &Grant,
    end: End,
    entry: Option<&Entry>,
    limit: Duration,
) -> Result<Released> {
    let written = write_durably(store, limit, |store, doubtful| {
        attempt_release(store, grant, end, entry, doubtful)
    })?;
    Ok(written.answer)
}

/// Makes one attempt of [`give_back`].
pub(crate) fn attempt_release(
    store: &mut dyn Backend,
    grant: &Grant,
    end: End,
    entry: Option<&Entry>,
    doubtful: bool,
) -> Result<Released> {
    let answer = store.release(grant, end, entry)?;
    Ok(if doubtful { Released::Released } else { answer })
}

/// Releases a lease whose work is done. An expired lease that nobody has taken over
/// is removed too, but counts as not held.
///
/// # Errors
///
/// Returns the error of the last attempt.
pub(crate) fn release(store: &mut dyn Backend, grant: &Grant, limit: Duration) -> Result<Released> {
    let rows = retry_until(limit, |_| store.holders(Some(&grant.key)))?;
    let Some(row) = rows.iter().find(|row| row.grant.owner == grant.owner) else {
        return Ok(Released::NotHeld);
    };

    let entry = Entry::given_back(row);
    let end = End::Finished { succeeded: true };
    let released = give_back(store, grant, end, entry.as_ref(), limit)?;
    if row.state.is_live() {
        Ok(released)
    } else {
        Ok(Released::NotHeld)
    }
}
