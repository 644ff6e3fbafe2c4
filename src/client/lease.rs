//! A lease held by a Rust program, renewed in the background by [`crate::lease::hold`].

use std::io;
use std::os::fd::AsFd;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread;
use std::time::Duration;

use nix::sys::eventfd::EventFd;

use super::attempt::{Attempt, Error, result_from_refusal};
use crate::lease::REFUSAL_PATIENCE;
use crate::lease::acquire::{AcquireParams, Refusal};
use crate::lease::cancel::CancelHandle;
use crate::lease::events::{Events, new_waker};
use crate::lease::hold::{HeldLease, LeaseEnd, LeasePlan, Loss};
use crate::lease::obtain::obtain_from_store;
use crate::lease::renewer::{HistoryFacts, Renewer};
use crate::lock::{Grant, Owner, Token};
use crate::store::{Backend, End, StoreError};
use crate::system::clock::{self, Tick};
use crate::system::signals;

/// How long a drop waits for the release.
const DROP_TIMEOUT: Duration = Duration::from_secs(1);
/// Extra time that a release allows the renewing thread, before giving up on a stalled one.
const RELEASE_SLACK: Duration = Duration::from_secs(1);

/// The current state of a lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Standing {
    /// The lease is held.
    Held,
    /// The lease is permanently lost: stop the work.
    Lost(Loss),
    /// The lease has been released, or is being released.
    Released,
}

/// The result of [`Lease::release`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[must_use]
pub enum Ended {
    /// The lease was held until its release.
    Released,
    /// The lease had already been lost. Unless the work stopped within [`Lease::time_left`], it
    /// may have overlapped with another holder's.
    Lost(Loss),
}

/// A lock that is held, and renewed in the background.
///
/// Dropping it releases the lock, blocking for up to 1 s and then retrying in the background.
/// Any drop, including a panic's, records a failed run, for `dblock history` and for
/// [`Lock::once_per`](super::Lock::once_per). Only [`Lease::release`] records a success.
#[derive(Debug)]
#[must_use = "dropping it frees the lock"]
pub struct Lease(Watch);

/// A view of a [`Lease`] for other threads. It does not keep the lease alive.
///
/// ```
/// use std::time::Duration;
/// use dblock::client::{Client, Ended, Standing};
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let folder = tempfile::tempdir()?;
/// # let url = format!("sqlite:{}", folder.path().join("locks.db").display());
/// # let locks = Client::open(&url)?;
/// let lease = locks.lock("k")?.acquire()?.held().expect("it is free");
/// let watch = lease.watch();
/// let watcher = std::thread::spawn(move || match watch.wait(Duration::MAX) {
///     Standing::Lost(loss) => eprintln!("stop at once: {loss}"),
///     _ => {} // released normally
/// });
/// // Do the work here.
/// assert_eq!(lease.release()?, Ended::Released);
/// watcher.join().expect("it does not panic");
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct Watch(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    grant: Grant,
    call_limit: Duration,
    machine: Mutex<HeldLease>,
    /// Notified after each state change.
    changed: Condvar,
    /// Wakes the renewing thread.
    waker: EventFd,
}

impl Lease {
    /// Returns the grant: key, slot, owner id and token.
    #[must_use]
    pub fn grant(&self) -> &Grant {
        &self.0.0.grant
    }

    /// Returns the fencing token, which is larger than that of any earlier grant of the key.
    #[must_use]
    pub fn token(&self) -> Token {
        self.grant().token
    }

    /// Returns the owner id, as `dblock status --json` shows it.
    #[must_use]
    pub fn owner(&self) -> &Owner {
        &self.grant().owner
    }

    /// Returns the slot; 0 if the key has only one.
    #[must_use]
    pub fn slot(&self) -> u16 {
        self.grant().slot
    }

    /// Returns whether the lease is held, so that a step shorter than the grace period may
    /// begin. Uses only the host's clock, not the network. Once false, it stays false.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.0.is_held()
    }

    /// Like [`Lease::is_held`], for use with `?`.
    ///
    /// # Errors
    ///
    /// Returns how the lease was lost.
    pub fn check(&self) -> Result<(), Loss> {
        match self.0.standing() {
            Standing::Lost(loss) => Err(loss),
            Standing::Held | Standing::Released => Ok(()),
        }
    }

    /// Returns the time until the protected work must have stopped. Some is still left after
    /// renewals have timed out, but none after [`Loss::Taken`].
    #[must_use]
    pub fn time_left(&self) -> Duration {
        self.0.time_left()
    }

    /// Returns a view for other threads.
    #[must_use]
    pub fn watch(&self) -> Watch {
        self.0.clone()
    }

    /// Releases the lock. Waits for the store for up to two call timeouts (each 30 % of the
    /// TTL, at most 10 s), or for 1 s if the lease is lost. If the store refuses the login, it keeps
    /// trying for the rest of the lease, but at most for a minute. So in async code, call it off the
    /// runtime's threads, as `examples/tokio-leader` does.
    ///
    /// # Errors
    ///
    /// [`Error::NotReleased`] if the lease was held to the end but the store is unreachable.
    /// The lease then expires on its own.
    pub fn release(self) -> Result<Ended, Error> {
        let shared = &self.0.0;
        shared.request_release(End::Finished { succeeded: true });

        let limit = clock::now() + shared.call_limit * 2 + REFUSAL_PATIENCE + RELEASE_SLACK;
        let outcome = shared.wait_until(limit, |machine, _| machine.take_outcome());
        match outcome {
            Some(LeaseEnd::Released) => Ok(Ended::Released),
            Some(LeaseEnd::Lost(loss)) => Ok(Ended::Lost(loss)),
            Some(LeaseEnd::NotReleased(error)) => Err(Error::NotReleased(error)),
            Some(LeaseEnd::Unproven(why)) => Err(Error::Unproven(why)),
            None => Err(Error::NotReleased(StoreError::Unavailable(
                "the thread that renews the lease is not responding".into(),
            ))),
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let shared = &self.0.0;
        shared.request_release(End::Finished { succeeded: false });
        let limit = clock::now() + DROP_TIMEOUT;
        shared.wait_until(limit, |machine, _| machine.is_over().then_some(()));
    }
}

impl Watch {
    /// Returns the lease's current state.
    #[must_use]
    pub fn standing(&self) -> Standing {
        standing(&mut self.0.lock(), clock::now())
    }

    /// See [`Lease::is_held`].
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.standing() == Standing::Held
    }

    /// See [`Lease::time_left`].
    #[must_use]
    pub fn time_left(&self) -> Duration {
        self.0.lock().time_left(clock::now())
    }

    /// Blocks until the lease is lost or released, or `limit` has passed, and returns its
    /// state. [`Duration::MAX`] waits forever.
    #[must_use]
    pub fn wait(&self, limit: Duration) -> Standing {
        let limit = clock::now() + limit;
        let ended = self.0.wait_until(limit, |machine, now| {
            let standing = standing(machine, now);
            (standing != Standing::Held).then_some(standing)
        });
        ended.unwrap_or(Standing::Held)
    }
}

fn standing(machine: &mut HeldLease, now: Tick) -> Standing {
    if let Some(loss) = machine.check_for_loss(now) {
        return Standing::Lost(loss.clone());
    }
    if machine.has_begun_release() {
        Standing::Released
    } else {
        Standing::Held
    }
}

impl Shared {
    fn lock(&self) -> MutexGuard<'_, HeldLease> {
        // The state machine is consistent after every step.
        self.machine.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn request_release(&self, end: End) {
        self.lock().release(end, clock::now());
        self.changed.notify_all();
        self.waker.write(1).ok();
    }

    /// Waits until `probe` returns a value, or until `limit`. Also wakes up at the lease's
    /// deadline, so that noticing a loss does not depend on the renewing thread.
    fn wait_until<T>(
        &self,
        limit: Tick,
        mut probe: impl FnMut(&mut HeldLease, Tick) -> Option<T>,
    ) -> Option<T> {
        let mut machine = self.lock();
        loop {
            let now = clock::now();
            let found = probe(&mut machine, now);
            if found.is_some() || now >= limit {
                return found;
            }

            let mut timeout = limit - now;
            let lost_at = machine.lost_at();
            if lost_at > now {
                timeout = timeout.min(lost_at - now);
            }
            (machine, _) = self
                .changed
                .wait_timeout(machine, timeout)
                .unwrap_or_else(PoisonError::into_inner);
        }
    }
}

/// Delivers the result of the attempt from the renewing thread to the caller.
type ResultSender = mpsc::Sender<Result<Attempt<Lease>, Error>>;

/// Acquires a lock on a new thread, which then renews it.
pub(super) fn acquire(
    wanted: AcquireParams,
    plan: LeasePlan,
    store: Box<dyn Backend>,
    cancel: Option<CancelHandle>,
) -> Result<Attempt<Lease>, Error> {
    let (caller, result) = mpsc::channel();

    // Started before the request, so that nothing is granted without a thread to renew it.
    thread::Builder::new()
        .name("dblock-lease".into())
        .spawn(move || {
            signals::leave_to_other_threads();
            match LeaseThread::acquire(wanted, plan, store, cancel.as_ref()) {
                // If waiting fails, dropping the thread's state reports the loss.
                Ok(Ok(thread)) => thread.run(caller).ok(),
                Ok(Err(refusal)) => caller.send(result_from_refusal(refusal)).ok(),
                Err(error) => caller.send(Err(error.into())).ok(),
            }
        })?;

    result.recv().unwrap_or(Err(Error::Died))
}

/// The renewing thread's state. Dropping it early, even in a panic, marks the lease as lost.
struct LeaseThread {
    shared: Arc<Shared>,
    renewer: Renewer,
    events: Events,
}

impl Drop for LeaseThread {
    fn drop(&mut self) {
        self.shared.lock().end_without_store(clock::now());
        self.shared.changed.notify_all();
    }
}

impl LeaseThread {
    fn acquire(
        wanted: AcquireParams,
        plan: LeasePlan,
        store: Box<dyn Backend>,
        mut cancel: Option<&CancelHandle>,
    ) -> io::Result<Result<Self, Refusal>> {
        let mut events = Events::new(store)?;
        let waker = new_waker()?;

        let requested_at = clock::now();
        let granted = match obtain_from_store(wanted.clone(), &mut events, &mut cancel)? {
            Ok(granted) => granted,
            Err(refusal) => return Ok(Err(refusal)),
        };

        let shared = Arc::new(Shared {
            grant: granted.grant.clone(),
            call_limit: plan.timeline.call_timeout(),
            machine: Mutex::new(HeldLease::begin(plan, granted.sent, clock::now())),
            changed: Condvar::new(),
            waker,
        });

        let history_facts = HistoryFacts {
            claimant: wanted.claimant,
            granted_at: granted.sent,
            waited: granted.sent - requested_at,
        };
        let renewer = Renewer::new(granted.grant, wanted.ttl, Some(history_facts))
            .with_former_attempts(granted.former);
        Ok(Ok(Self {
            shared,
            renewer,
            events,
        }))
    }

    /// Hands the lease to the caller once it is confirmed, and renews it until it is over.
    fn run(mut self, caller: ResultSender) -> io::Result<()> {
        let mut waiting_caller = Some(caller);
        loop {
            let mut machine = self.shared.lock();
            let now = clock::now();
            for call in self.renewer.due_calls(&mut machine, now) {
                self.events.send_call(call);
            }
            let is_confirmed =
                !machine.needs_confirming_renewal() && machine.reject_if_unconfirmed(now).is_none();
            let is_over = machine.is_over();
            let until = machine.wake_at();
            drop(machine);

            if (is_confirmed || is_over)
                && let Some(caller) = waiting_caller.take()
            {
                caller.send(self.result(is_over)).ok();
            }
            self.shared.changed.notify_all();
            if is_over {
                return Ok(());
            }

            let waker = &self.shared.waker;
            let answers = self.events.await_answers(until, Some(waker.as_fd()))?;
            // Whoever wakes this thread has changed the machine first, so the next round sees that change.
            waker.read().ok();
            for answer in answers {
                let machine = &mut self.shared.lock();
                self.renewer
                    .on_reply(machine, answer.sent, answer.reply, clock::now());
            }
        }
    }

    /// Returns the result of the attempt, once the lease is confirmed or over.
    fn result(&self, is_over: bool) -> Result<Attempt<Lease>, Error> {
        if !is_over {
            return Ok(Attempt::Held(Lease(Watch(Arc::clone(&self.shared)))));
        }
        match self.shared.lock().take_outcome() {
            Some(LeaseEnd::Unproven(why)) => Err(Error::Unproven(why)),
            _ => Err(Error::Died),
        }
    }
}
