//! The lease under which one host at a time tells a receiver.

use std::time::Duration;

use anyhow::Error;

use crate::config::{self, Settings};
use crate::exit::{Exit, Status};
use crate::lock::{Grant, Holder, Key, Kind, Owner, Request, State, Terms, Ttl};
use crate::output::{self, Console};
use crate::store::{Acquired, End, Limits, Revive, Store, retry};
use crate::system::clock::{self, Tick};

/// How long a host that dies while it tells holds up the others.
const TTL: Duration = Duration::from_secs(12);

/// It is released when it is dropped. Nothing has to stop if it is lost: that only risks a second
/// message.
pub(super) struct Turn {
    store: Box<dyn Store>,
    grant: Grant,
    ttl: Ttl,
    renewed_at: Tick,
}

impl Turn {
    /// Waits for the key. Returns its holders if it is still busy at `give_up`.
    pub(super) fn take(
        key: &Key,
        settings: &Settings,
        give_up: Tick,
    ) -> Result<Result<Self, Vec<Holder>>, Error> {
        // Its own connection, which keeps these leases out of the history.
        let mut store = settings.open(Limits {
            history: false,
            queue: false,
            ..Limits::for_command(settings.connect_timeout)
        });
        let request = Request {
            key: key.clone(),
            slot: 0,
            ttl: Ttl::new(TTL)?,
            terms: Terms::default(),
            owner: Owner::generate(),
            former: Vec::new(),
            yields: false,
            kind: Kind::Acquire,
            claimant: config::claimant(&[], Some("dblock alert".to_owned())),
        };
        loop {
            let asked = clock::now();
            let answer = retry::retry_until(settings.connect_timeout, |_| store.acquire(&request));
            let holders = match answer? {
                Acquired::Granted(grant) => {
                    return Ok(Ok(Self {
                        store,
                        grant,
                        ttl: request.ttl,
                        renewed_at: asked,
                    }));
                }
                Acquired::Contested(grant, holders) => {
                    store.release(&grant, End::Dropped, None)?;
                    holders
                }
                Acquired::Busy(holders) | Acquired::Queued(holders) => holders,
            };
            if clock::now() >= give_up {
                return Ok(Err(holders));
            }
            clock::pause(Duration::from_millis(fastrand::u64(100..600)));
        }
    }

    /// Renews the lease if that is due.
    pub(super) fn keep(&mut self) {
        if clock::now() - self.renewed_at >= TTL / 4 {
            self.renewed_at = clock::now();
            self.store
                .renew(&self.grant, self.ttl, Revive::Allowed)
                .ok();
        }
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        // Otherwise it expires.
        self.store.release(&self.grant, End::Dropped, None).ok();
    }
}

/// Returns the status of a host that never had its turn.
pub(super) fn gave_up(key: &Key, holders: &[Holder], console: Console) -> Exit {
    let why = output::held_by(key, holders);
    if holders.iter().any(|row| row.state == State::Blocked) {
        console.warn(&format_args!("there is news that cannot be told: {why}"));
        return Status::Busy.into();
    }
    console.info(&format_args!("another host is telling the news: {why}"));
    Exit::SUCCESS
}
