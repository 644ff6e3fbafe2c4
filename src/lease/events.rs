//! The event queue of a running dblock: signals, store responses, and a timer on the boot-time
//! clock.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::eventfd::{EfdFlags, EventFd};

pub(crate) use super::store_thread::ConnectMode;
use super::store_thread::StoreThread;
use crate::lease::call::{Answer, Call, Reply};
use crate::lock::{Key, Owner};
use crate::store::Backend;
use crate::system::clock::{self, Tick, Timer};
use crate::system::signals::{Relay, Sig};
use crate::system::wake_socket::WakeSocket;

/// An event delivered to the main loop.
#[derive(Debug)]
pub(crate) enum Incoming {
    /// A signal reached this process.
    Signal(Sig),
    /// The caller's descriptor is readable.
    Readable,
    /// The store answered.
    Answer(Answer),
    /// The timer has expired.
    Timer,
}

impl Incoming {
    pub(crate) fn signal(&self) -> Option<Sig> {
        match self {
            Self::Signal(sig) => Some(*sig),
            _ => None,
        }
    }

    pub(crate) fn reply(&self) -> Option<&Reply> {
        match self {
            Self::Answer(answer) => Some(&answer.reply),
            _ => None,
        }
    }

    fn is_store_gone(&self) -> bool {
        matches!(self.reply(), Some(Reply::Gone))
    }
}

/// Creates a non-blocking eventfd for wake-ups.
pub(crate) fn new_waker() -> io::Result<EventFd> {
    let flags = EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK;
    Ok(EventFd::from_flags(flags)?)
}

/// Sends calls to the store, and waits for all kinds of events at once.
#[derive(Debug)]
pub(crate) struct Events {
    relay: Option<Relay>,
    answers: mpsc::Receiver<Answer>,
    waker: Arc<EventFd>,
    timer: Timer,
    /// `None` once it is closed.
    store: Option<StoreThread>,
}

/// How long to wait for the store thread to disconnect.
const DISCONNECT_TIMEOUT: Duration = Duration::from_millis(200);

/// How long to wait for the last call of a process, which may take a few round trips to a distant store.
const LAST_CALL_TIMEOUT: Duration = Duration::from_secs(1);

impl Events {
    /// Starts the thread that talks to `store`.
    pub(crate) fn new(store: Box<dyn Backend>) -> io::Result<Self> {
        Self::with_connect_mode(store, ConnectMode::AtOnce)
    }

    pub(crate) fn with_connect_mode(
        store: Box<dyn Backend>,
        connects: ConnectMode,
    ) -> io::Result<Self> {
        let (sender, answers) = mpsc::channel();
        let waker = Arc::new(new_waker()?);
        let timer = Timer::new()?;
        let thread = StoreThread::start(store, connects, sender, Arc::clone(&waker))?;
        Ok(Self {
            relay: None,
            answers,
            waker,
            timer,
            store: Some(thread),
        })
    }

    /// Adds signals to the events. A program that uses the library handles its own.
    pub(crate) fn with_relay(self, relay: Option<Relay>) -> Self {
        Self { relay, ..self }
    }

    /// Queues a call for the store thread. The response arrives as [`Incoming::Answer`]. If the
    /// thread has died, it has already sent [`Reply::Gone`].
    pub(crate) fn send_call(&self, call: Call) {
        if let Some(store) = &self.store {
            store.send_call(call);
        }
    }

    /// Removes whatever these attempts or waiters have left in the store.
    pub(crate) fn remove_stray_rows(&self, key: &Key, owners: Vec<Owner>) {
        if !owners.is_empty() {
            self.send_call(Call::Forget(key.clone(), owners));
        }
    }

    /// Asks the server to abort the current call. Its answer still arrives.
    pub(crate) fn cancel_call(&mut self) {
        if let Some(store) = &mut self.store {
            store.cancel();
        }
    }

    /// Ends the use of the store before the process exits, and waits briefly if its thread has
    /// work left. Signals keep arriving.
    pub(crate) fn close_store(&mut self) {
        if self.store.as_ref().is_some_and(StoreThread::is_done) {
            self.store = None;
        } else {
            self.close_store_within(DISCONNECT_TIMEOUT);
        }
    }

    /// Like [`Events::close_store`], after a last call whose answer does not matter.
    pub(crate) fn close_store_after(&mut self, last_call: Option<Call>) {
        match last_call {
            Some(call) => {
                self.send_call(call);
                self.close_store_within(LAST_CALL_TIMEOUT);
            }
            None => self.close_store(),
        }
    }

    /// Closes the store, and waits up to `limit` for its thread. Returns the events received
    /// meanwhile.
    pub(crate) fn close_store_within(&mut self, limit: Duration) -> Vec<Incoming> {
        if self.store.take().is_none() {
            return Vec::new();
        }

        let deadline = clock::now() + limit;
        let mut happened = Vec::new();
        while clock::now() < deadline && !happened.iter().any(Incoming::is_store_gone) {
            match self.wait(Some(deadline), None) {
                Ok(more) => happened.extend(more),
                Err(_) => break,
            }
        }
        happened
    }

    /// Returns the signals that have arrived, without waiting.
    pub(crate) fn pending_signals(&mut self) -> Vec<Incoming> {
        match &mut self.relay {
            Some(relay) => relay.pending().into_iter().map(Incoming::Signal).collect(),
            None => Vec::new(),
        }
    }

    /// Waits for an event, at the latest until `moment`. Returns all events, in this order:
    /// signals, input on `watched`, answers, the timer.
    pub(crate) fn wait(
        &mut self,
        moment: Option<Tick>,
        watched: Option<BorrowedFd<'_>>,
    ) -> io::Result<Vec<Incoming>> {
        self.wait_or_wake(moment, watched, None)
    }

    /// Like [`Events::wait`], for a caller that needs only the store's answers.
    pub(crate) fn await_answers(
        &mut self,
        moment: Option<Tick>,
        watched: Option<BorrowedFd<'_>>,
    ) -> io::Result<Vec<Answer>> {
        let mut answers = Vec::new();
        for incoming in self.wait(moment, watched)? {
            match incoming {
                Incoming::Answer(answer) => answers.push(answer),
                Incoming::Signal(_) | Incoming::Readable | Incoming::Timer => {}
            }
        }
        Ok(answers)
    }

    /// Like [`Events::wait`], but also returns when `wake_socket` is woken, possibly with no events.
    pub(super) fn wait_or_wake(
        &mut self,
        moment: Option<Tick>,
        watched: Option<BorrowedFd<'_>>,
        wake_socket: Option<&WakeSocket>,
    ) -> io::Result<Vec<Incoming>> {
        self.timer.set(moment)?;
        loop {
            let ready = self.poll(watched, wake_socket)?;

            let mut happened = self.pending_signals();
            if ready.watched {
                happened.push(Incoming::Readable);
            }

            // Reset the waker before reading the channel, so that an answer sent in between causes
            // another wake-up.
            self.waker.read().ok();
            happened.extend(self.answers.try_iter().map(Incoming::Answer));

            if ready.timer {
                self.timer.set(None)?;
                happened.push(Incoming::Timer);
            }

            if ready.wake_socket || !happened.is_empty() {
                return Ok(happened);
            }
        }
    }

    /// Blocks until a descriptor is ready, or a signal interrupts the wait.
    fn poll(
        &self,
        watched: Option<BorrowedFd<'_>>,
        wake_socket: Option<&WakeSocket>,
    ) -> io::Result<Ready> {
        let mut fds = vec![
            PollFd::new(self.waker.as_fd(), PollFlags::POLLIN),
            PollFd::new(self.timer.as_fd(), PollFlags::POLLIN),
        ];
        if let Some(socket) = wake_socket {
            fds.push(PollFd::new(socket.as_fd(), PollFlags::POLLIN));
        }
        if let Some(relay) = &self.relay {
            fds.push(PollFd::new(relay.as_fd(), PollFlags::POLLIN));
        }
        if let Some(watched) = watched {
            fds.push(PollFd::new(watched, PollFlags::POLLIN));
        }

        match poll(&mut fds, PollTimeout::NONE) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }

        Ok(Ready {
            timer: fds[1].any() == Some(true),
            wake_socket: wake_socket.is_some() && fds[2].any() == Some(true),
            watched: watched.is_some() && fds.last().and_then(PollFd::any) == Some(true),
        })
    }
}

/// Which descriptors a poll has found ready. Signals and answers are read after every poll.
struct Ready {
    timer: bool,
    wake_socket: bool,
    watched: bool,
}
