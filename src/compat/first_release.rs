//! [`obtain`] and the types of its arguments, kept for compatibility with the first release. The
//! crate's root exports these modules under their old paths. Nothing in dblock uses them.

use std::io;

use crate::lease::acquire::{self, Granted, Refusal};
use crate::lease::obtain::AcquireObserver;

/// The request and result types of `obtain`.
pub mod acquisition {
    use std::time::Duration;

    pub use crate::lease::acquire::{Acquisition, Granted as Won, Refusal, WaitLimit as Patience};
    use crate::lock::{Claimant, Key, Kind, Terms, Ttl};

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
}

/// The events that `obtain` waits for.
pub mod inbox {
    use std::cell::Cell;
    use std::io;

    pub use crate::lease::events::Incoming;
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
    around: &mut impl AcquireObserver,
) -> io::Result<Result<Granted, Refusal>> {
    let wanted = acquire::Wanted {
        key: wanted.key,
        ttl: wanted.ttl,
        terms: wanted.terms,
        due: None,
        condition: None,
        outers: Vec::new(),
        slot: wanted.slot,
        kind: wanted.kind,
        claimant: wanted.claimant,
        wait_limit: wanted.patience,
        outwaits_settling: wanted.patience == acquire::WaitLimit::None,
        contact: wanted.contact,
    };
    crate::lease::obtain::obtain_from_store(wanted, &mut keeper.0, around)
}
