//! Waking a waiter when anybody writes to the file.

use std::os::fd::{AsFd as _, BorrowedFd};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::eventfd::EventFd;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify, WatchDescriptor};

use crate::store::Canceller;

/// A watch on the write-ahead log (inotify(7)).
#[derive(Debug)]
pub(super) struct LogWatch {
    log: PathBuf,
    events: Inotify,
    /// `None` during a pause.
    watch: Option<WatchDescriptor>,
    cancelled: Arc<EventFd>,
}

impl LogWatch {
    /// Returns `None` if the system has no more watches.
    pub(super) fn new(log: PathBuf, cancelled: Arc<EventFd>) -> Option<Self> {
        Self {
            log,
            events: Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC).ok()?,
            watch: None,
            cancelled,
        }
        .resumed()
    }

    /// Waits until a write occurs, `limit` has passed, or the wait is cancelled. Returns at
    /// once if there was a write since the last call.
    pub(super) fn wait(&self, limit: Duration) {
        // Whatever ended the wait, the caller checks the key.
        wait_until_readable([self.events.as_fd(), self.cancelled.as_fd()], limit);
        self.events.read_events().ok();
    }

    /// Sleeps through any writes, and returns false if that was cut short. The watch stays off until
    /// it is [resumed](Self::resumed), because each watch slows down each write.
    pub(super) fn pause(&mut self, duration: Duration) -> bool {
        if let Some(watch) = self.watch.take() {
            self.events.rm_watch(watch).ok();
            self.events.read_events().ok();
        }
        !wait_until_readable([self.cancelled.as_fd()], duration)
    }

    /// Watches the log again after a pause. Returns `None` if that fails.
    pub(super) fn resumed(mut self) -> Option<Self> {
        if self.watch.is_none() {
            let watch = self.events.add_watch(&self.log, AddWatchFlags::IN_MODIFY);
            self.watch = Some(watch.ok()?);
        }
        Some(self)
    }
}

/// Returns whether the wait has ended before `limit`.
fn wait_until_readable<const N: usize>(fds: [BorrowedFd<'_>; N], limit: Duration) -> bool {
    let limit = PollTimeout::try_from(limit).unwrap_or(PollTimeout::MAX);
    poll(&mut fds.map(|fd| PollFd::new(fd, PollFlags::POLLIN)), limit) != Ok(0)
}

/// Ends [`LogWatch::wait`] and [`LogWatch::pause`].
#[derive(Debug)]
pub(super) struct WaitCanceller(pub(super) Arc<EventFd>);

impl Canceller for WaitCanceller {
    fn cancel(&self) {
        self.0.write(1).ok();
    }
}
