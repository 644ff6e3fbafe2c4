//! Proves that a store can be used, with a lease of dblock's own.

use std::time::Duration;

use crate::config::{self, Settings};
use crate::lock::{Holder, Key, Kind, Owner, Request, Terms, Ttl};
use crate::store::{Acquired, Backend, End, Limits, Renewed, Revive, StoreError};
use crate::system::clock;

/// Returns the store limits for a trial. The trial's lease is not recorded in the history.
pub(in crate::commands) fn store_limits(settings: &Settings) -> Limits {
    Limits {
        history: false,
        queue: false,
        ..Limits::for_command(settings.connect_timeout)
    }
}

/// How long each call for the lease of a trial took.
#[derive(Clone, Copy, Debug)]
pub(in crate::commands) struct Trial {
    pub(in crate::commands) acquire: Duration,
    pub(in crate::commands) renew: Duration,
    pub(in crate::commands) release: Duration,
}

impl Trial {
    pub(in crate::commands) fn slowest_call(self) -> Duration {
        self.acquire.max(self.renew).max(self.release)
    }
}

/// How long the lease of a trial lasts if it is not released.
const OWN_TTL: Duration = Duration::from_secs(30);

/// Acquires, renews and releases a lease on a unique key. Returns `None` if the server grants
/// nothing yet, as just after a restart.
pub(in crate::commands) fn run_trial(store: &mut dyn Backend) -> Result<Option<Trial>, StoreError> {
    let ttl = Ttl::new(OWN_TTL).map_err(unavailable_error)?;
    let request = Request {
        key: Key::for_trial(),
        slot: 0,
        ttl,
        terms: Terms::default(),
        owner: Owner::generate(),
        former: Vec::new(),
        yields: false,
        kind: Kind::Acquire,
        claimant: config::claimant(&[], Some("dblock doctor".to_owned())),
    };

    let begun_at = clock::now();
    let grant = match store.acquire(&request)? {
        Acquired::Granted(grant) => grant,
        Acquired::Busy(rows) if rows.iter().any(Holder::is_settling) => return Ok(None),
        Acquired::Contested(..) | Acquired::Busy(_) | Acquired::Queued(_) => {
            return Err(unavailable_error(
                "the test key is busy, although nothing else should be using it",
            ));
        }
    };
    let acquired_at = clock::now();

    let renewed = store.renew(&grant, ttl, Revive::Refused);
    let renewed_at = clock::now();
    let released = store.release(&grant, End::Dropped, None);
    let released_at = clock::now();

    // The first error is the one that names the cause.
    if renewed? != Renewed::Extended {
        return Err(unavailable_error(
            "a lease that was just granted is missing",
        ));
    }
    released?;
    Ok(Some(Trial {
        acquire: acquired_at - begun_at,
        renew: renewed_at - acquired_at,
        release: released_at - renewed_at,
    }))
}

pub(in crate::commands) fn unavailable_error(why: impl ToString) -> StoreError {
    StoreError::Unavailable(why.to_string().into())
}
