//! [`obtain`] and the types of its arguments, kept for compatibility with the first release. The
//! crate's root exports these modules under their old paths. Nothing in dblock uses them.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};

use self::acquisition::Refusal;
use super::calls::Incoming;
use crate::lease::acquire::{self, Acquisition, Granted};
use crate::lease::cancel::CancelHandle;
use crate::lease::events;
use crate::lease::obtain::{AcquireObserver, obtain_from_store};
use crate::system::clock::Tick;
use crate::system::signals::Sig;

/// The request and result types of `obtain`.
pub mod acquisition {
    use std::time::Duration;

    pub use crate::lease::acquire::{Acquisition, Granted as Won, WaitLimit as Patience};
    use crate::lock::{Claimant, Holder, Key, Kind, Terms, Ttl};
    use crate::schedule::SkipReason;
    use crate::store::StoreError;
    use crate::system::signals::Sig;

    /// The lock to acquire.
    #[derive(Clone, Debug)]
    #[expect(missing_docs, reason = "`Lock` documents each of them")]
    pub struct Wanted {
        pub key: Key,
        pub ttl: Ttl,
        pub terms: Terms,
        pub slot: Option<u16>,
        pub kind: Kind,
        pub claimant: Claimant,
        pub patience: Patience,
        pub contact: Duration,
    }

    /// The reason a lock was not acquired.
    #[derive(Clone, Debug, Hash)]
    pub enum Refusal {
        /// Others hold the key, or it is kept closed.
        Busy(Vec<Holder>),
        /// A scheduled job is skipped. Contains any rows that prevent a grant.
        Excused(SkipReason, Vec<Holder>),
        /// Others use the key with a different number of slots.
        SlotsDiffer(Vec<Holder>),
        /// The store has failed.
        Failed(StoreError),
        /// A signal interrupted the attempt.
        Interrupted(Sig),
        /// The store thread has ended.
        ThreadDied,
    }
}

/// The events that `obtain` waits for.
pub mod inbox {
    use std::cell::Cell;
    use std::io;

    pub use crate::compat::calls::Incoming;
    use crate::system::signals::Relay;

    /// The signals that may end a wait.
    pub struct Inbox(Cell<Option<Relay>>);

    /// Connects an inbox to its keeper.
    #[derive(Debug)]
    pub struct Postbox(pub(super) Option<Relay>);

    impl Inbox {
        /// Returns an inbox that receives signals.
        pub fn new(relay: Relay) -> io::Result<Self> {
            Ok(Self(Cell::new(Some(relay))))
        }

        /// Returns an inbox that leaves signal handling to the program.
        pub fn without_signals() -> io::Result<Self> {
            Ok(Self(Cell::new(None)))
        }

        /// Returns the connection for its keeper.
        pub fn postbox(&self) -> Postbox {
            Postbox(self.0.take())
        }
    }
}

/// The thread that calls the store for `obtain`.
pub mod keeper {
    use std::io;

    use super::inbox::Postbox;
    use crate::lease::events::Events;
    use crate::store::Store;

    /// The handle of the thread.
    #[derive(Debug)]
    pub struct Keeper(pub(super) Events);

    impl Keeper {
        /// Starts the thread.
        pub fn start(store: Box<dyn Store>, post: Postbox) -> io::Result<Self> {
            Ok(Self(Events::new(store)?.with_relay(post.0)))
        }
    }
}

/// Acquires a lock, or returns the reason for the refusal.
///
/// # Errors
///
/// Returns an error if polling for events fails.
#[deprecated(
    since = "0.2.0",
    note = "use `Lock::acquire` or `Lock::acquire_by_hand`"
)]
pub fn obtain(
    wanted: acquisition::Wanted,
    _: &mut inbox::Inbox,
    keeper: &mut keeper::Keeper,
    around: &mut impl Surroundings,
) -> io::Result<Result<Granted, Refusal>> {
    let wanted = acquire::AcquireParams {
        key: wanted.key,
        ttl: wanted.ttl,
        terms: wanted.terms,
        scheduled_start: None,
        condition: None,
        outers: Vec::new(),
        slot: wanted.slot,
        kind: wanted.kind,
        claimant: wanted.claimant,
        wait_limit: wanted.patience,
        time_limit: None,
        outwaits_settling: wanted.patience == acquire::WaitLimit::None,
        outwaits_outage: false,
        connect_timeout: wanted.contact,
    };
    let answer = obtain_from_store(wanted, &mut keeper.0, &mut AsObserver(around))?;
    Ok(answer.map_err(|refusal| match refusal {
        acquire::Refusal::Busy(rows) => Refusal::Busy(rows),
        acquire::Refusal::Skipped(reason, rows) => Refusal::Excused(reason, rows),
        // This does not occur without a condition.
        acquire::Refusal::Marked(_) => Refusal::Busy(Vec::new()),
        acquire::Refusal::SlotsDiffer(rows) => Refusal::SlotsDiffer(rows),
        acquire::Refusal::Failed(error) | acquire::Refusal::WaitEndedInOutage(error) => {
            Refusal::Failed(error)
        }
        acquire::Refusal::Interrupted(sig) => Refusal::Interrupted(sig),
        acquire::Refusal::ThreadDied => Refusal::ThreadDied,
    }))
}

/// The caller's side of an attempt to acquire a lock: cancellation and progress.
pub trait Surroundings {
    /// Returns another descriptor to watch. Input on it arrives as [`Incoming::Guard`].
    fn bell(&self) -> Option<BorrowedFd<'_>> {
        None
    }

    /// Receives each event. Returning a signal ends the attempt.
    fn ends(&mut self, incoming: &Incoming) -> Option<Sig>;

    /// Receives the state of the attempt, and returns the latest time for the next call.
    fn show(&mut self, machine: &Acquisition) -> Option<Tick>;
}

impl Surroundings for Option<&CancelHandle> {
    fn bell(&self) -> Option<BorrowedFd<'_>> {
        self.map(AsFd::as_fd)
    }

    fn ends(&mut self, incoming: &Incoming) -> Option<Sig> {
        match incoming {
            Incoming::Guard => {
                AcquireObserver::cancelling_signal(self, &events::Incoming::Readable)
            }
            Incoming::Signal(_) | Incoming::Answer(_) | Incoming::Timer => None,
        }
    }

    fn show(&mut self, _: &Acquisition) -> Option<Tick> {
        None
    }
}

/// Shows the events of an attempt to a program's [`Surroundings`].
struct AsObserver<'a, S>(&'a mut S);

impl<S: Surroundings> AcquireObserver for AsObserver<'_, S> {
    fn waker(&self) -> Option<BorrowedFd<'_>> {
        self.0.bell()
    }

    fn cancelling_signal(&mut self, incoming: &events::Incoming) -> Option<Sig> {
        self.0.ends(&Incoming::from_current(incoming))
    }

    fn show_progress(&mut self, machine: &Acquisition) -> Option<Tick> {
        self.0.show(machine)
    }
}
