//! Releasing a lease under which no work has begun.

use std::time::Duration;

use crate::lease::call::{Call, Reply};
use crate::lease::events::{Events, Incoming};
use crate::lock::Grant;
use crate::store::End;
use crate::system::clock;

/// The delay before retrying a release.
const RELEASE_RETRY: Duration = Duration::from_millis(50);

/// Releases an unused lease within `limit`, and returns whether that succeeded.
pub(crate) fn release_unused(grant: &Grant, events: &mut Events, limit: Duration) -> bool {
    let deadline = clock::now() + limit;
    // `None` while a release is in flight.
    let mut ask_at = Some(clock::now());

    while clock::now() < deadline {
        if ask_at.is_some_and(|moment| clock::now() >= moment) {
            ask_at = None;
            events.send_call(Call::Release(grant.clone(), End::Dropped, None));
        }

        let Ok(happened) = events.wait(Some(ask_at.unwrap_or(deadline)), None) else {
            return false;
        };
        for reply in happened.iter().filter_map(Incoming::reply) {
            match reply {
                // A missing row means that an earlier attempt succeeded.
                Reply::Released(Ok(_)) => return true,
                Reply::Released(Err(error)) if error.is_retryable() => {
                    ask_at = Some(clock::now() + RELEASE_RETRY);
                }
                Reply::Released(Err(_)) | Reply::Gone => return false,
                _ => {}
            }
        }
    }
    false
}
