//! The lease under which one host at a time notifies a recipient, or places a pause.

use std::time::Duration;

use anyhow::Error;

use crate::config::{self, Settings};
use crate::lease::Timeline;
use crate::lease::hold::{HeldLease, LeasePlan, ReleaseReason};
use crate::lease::renewer::Renewer;
use crate::lock::{Holder, Key, Kind, Owner, Request, Terms, Ttl};
use crate::store::{Acquired, Backend, End, Limits, retry};
use crate::system::clock::{self, Tick};

/// How long a host that dies with the lease holds up the others.
const TTL: Duration = Duration::from_secs(12);

/// A lease of dblock's own, released on drop. Losing it stops nothing: at worst a message is sent
/// twice, or two pauses wait for each other.
///
/// The lease is renewed only through [`Self::renew_if_due`], so it expires if the host hangs. This also
/// avoids a renewal thread, which a host in trouble may be unable to start.
pub(in crate::commands) struct ShortLease {
    store: Box<dyn Backend>,
    lease: HeldLease,
    renewer: Renewer,
}

impl ShortLease {
    /// Waits for the key. Returns its holders if it is still busy at `give_up`.
    pub(in crate::commands) fn take(
        key: &Key,
        note: &str,
        settings: &Settings,
        give_up: Tick,
    ) -> Result<Result<Self, Vec<Holder>>, Error> {
        // Use a separate connection, which keeps these leases out of the history.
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
            claimant: config::claimant(&[], Some(note.to_owned())),
        };

        loop {
            let asked = clock::now();
            let answer = retry::retry_until(settings.connect_timeout, |_| store.acquire(&request));
            let holders = match answer? {
                Acquired::Granted(grant) => {
                    let plan = LeasePlan {
                        timeline: Timeline::new(request.ttl, None)?,
                        delays_after_loss: false,
                    };
                    return Ok(Ok(Self {
                        store,
                        lease: HeldLease::begin(plan, asked, asked),
                        renewer: Renewer::new(grant, request.ttl, None),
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
    pub(in crate::commands) fn renew_if_due(&mut self) {
        self.send_due_store_calls();
    }

    fn send_due_store_calls(&mut self) {
        for call in self.renewer.due_calls(&mut self.lease, clock::now()) {
            let sent = clock::now();
            let reply = call.execute(&mut *self.store);
            self.renewer
                .on_reply(&mut self.lease, sent, reply, clock::now());
        }
    }
}

impl Drop for ShortLease {
    fn drop(&mut self) {
        self.lease
            .begin_release(End::Dropped, ReleaseReason::Voluntary, clock::now());
        // There is only one attempt. If it fails, the lease expires.
        self.send_due_store_calls();
    }
}
