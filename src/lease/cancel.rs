//! Cancelling a program's wait for a lock.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::eventfd::EventFd;

use crate::lease::acquire::Acquisition;
use crate::lease::events::{Incoming, new_waker};
use crate::lease::obtain::AcquireObserver;
use crate::system::clock::Tick;
use crate::system::signals::Sig;

/// A handle for cancelling lock waits from another thread. Clones share their state.
///
/// ```
/// use dblock::client::{Attempt, CancelHandle, Client};
/// # fn main() -> Result<(), Box<dyn std::error::Error>> {
/// # let folder = tempfile::tempdir()?;
/// # let url = format!("sqlite:{}", folder.path().join("locks.db").display());
/// # let locks = Client::open(&url)?;
/// let _lease = locks.lock("k")?.acquire()?.held().expect("it is free");
///
/// let enough = CancelHandle::new()?;
/// let lock = locks.lock("k")?.wait_forever().cancel_by(&enough);
/// let waiting = std::thread::spawn(move || lock.acquire());
/// enough.cancel();
/// let answer = waiting.join().expect("it does not panic")?;
/// assert!(matches!(answer, Attempt::Cancelled));
/// # Ok(())
/// # }
/// ```
#[derive(Clone, Debug)]
pub struct CancelHandle(Arc<EventFd>);

impl CancelHandle {
    /// Returns a new handle.
    ///
    /// # Errors
    ///
    /// Returns an error if the system is out of file descriptors.
    pub fn new() -> io::Result<Self> {
        Ok(Self(Arc::new(new_waker()?)))
    }

    /// Cancels all current and future waits that use this handle. They return within about a
    /// second, after releasing any grant in flight. Async-signal-safe: it makes a single
    /// write(2).
    pub fn cancel(&self) {
        // This fails only if the counter is full.
        self.0.write(1).ok();
    }

    /// Returns whether it was cancelled.
    #[must_use]
    pub fn is_cancelled(&self) -> bool {
        let mut fds = [PollFd::new(self.0.as_fd(), PollFlags::POLLIN)];
        matches!(poll(&mut fds, PollTimeout::ZERO), Ok(1..))
    }
}

impl AsFd for CancelHandle {
    /// Becomes readable on cancellation, and stays readable.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl AcquireObserver for Option<&CancelHandle> {
    fn waker(&self) -> Option<BorrowedFd<'_>> {
        self.map(AsFd::as_fd)
    }

    fn cancelling_signal(&mut self, incoming: &Incoming) -> Option<Sig> {
        if !matches!(incoming, Incoming::Readable) {
            return None;
        }
        // The handle stays readable, so stop watching it. Any terminating signal would do.
        *self = None;
        Some(Sig::Term)
    }

    fn show_progress(&mut self, _: &Acquisition) -> Option<Tick> {
        None
    }
}
