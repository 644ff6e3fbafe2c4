//! Waking waiters when anybody writes to the file.

use std::os::fd::AsFd as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::eventfd::EventFd;
use nix::sys::inotify::{AddWatchFlags, InitFlags, Inotify};

use crate::store::Canceller;

/// A watch on the write-ahead log (inotify(7)).
#[derive(Debug)]
pub(super) struct LogWatch {
    watch: Inotify,
    cancelled: Arc<EventFd>,
}

impl LogWatch {
    /// Returns `None` if the system has no more watches.
    pub(super) fn new(log: &Path, cancelled: Arc<EventFd>) -> Option<Self> {
        let watch = Inotify::init(InitFlags::IN_NONBLOCK | InitFlags::IN_CLOEXEC).ok()?;
        watch.add_watch(log, AddWatchFlags::IN_MODIFY).ok()?;
        Some(Self { watch, cancelled })
    }

    /// Waits until a write occurs, `limit` has passed, or the wait is cancelled. Returns at
    /// once if there was a write since the last call.
    pub(super) fn wait(&self, limit: Duration) {
        let mut fds = [
            PollFd::new(self.watch.as_fd(), PollFlags::POLLIN),
            PollFd::new(self.cancelled.as_fd(), PollFlags::POLLIN),
        ];
        let limit = PollTimeout::try_from(limit).unwrap_or(PollTimeout::MAX);
        // Whatever ended the wait, the caller checks the key.
        poll(&mut fds, limit).ok();
        self.watch.read_events().ok();
    }
}

/// Ends [`LogWatch::wait`].
#[derive(Debug)]
pub(super) struct WaitCanceller(pub(super) Arc<EventFd>);

impl Canceller for WaitCanceller {
    fn cancel(&self) {
        self.0.write(1).ok();
    }
}
