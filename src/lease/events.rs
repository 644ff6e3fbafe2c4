//! The event queue of a running dblock: signals, answers of the store, and a timer on
//! the boot-time clock.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::{Arc, mpsc};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::eventfd::{EfdFlags, EventFd};

use super::store_thread::StoreThread;
use crate::store::{Answer, Call, Reply, Store};
use crate::system::clock::{self, Tick, Timer};
use crate::system::doorbell::Doorbell;
use crate::system::signals::{Relay, Sig};

/// Something that happened.
#[derive(Debug)]
pub enum Incoming {
    /// A signal reached this process.
    Signal(Sig),
    /// The guard, or whoever else is listened to, has something to report.
    Guard,
    /// The store answered.
    Answer(Answer),
    /// The moment has come.
    Timer,
}

/// Where a process waits for all that can happen to it, and asks the store.
#[derive(Debug)]
pub(crate) struct Events {
    relay: Option<Relay>,
    answers: mpsc::Receiver<Answer>,
    bell: Arc<EventFd>,
    timer: Timer,
    /// There until it is dismissed.
    store: Option<StoreThread>,
}

/// Where the store's thread sends its answers.
#[derive(Debug)]
pub(super) struct AnswerSender {
    sender: mpsc::Sender<Answer>,
    bell: Arc<EventFd>,
}

impl AnswerSender {
    /// Sends an answer. Nothing happens if nobody reads any more.
    pub(super) fn send(&self, answer: Answer) {
        self.sender.send(answer).ok();
        self.bell.write(1).ok();
    }
}

/// How long dblock waits for the store's thread to say goodbye to the server.
const GOODBYE: Duration = Duration::from_millis(200);

impl Events {
    /// Starts the thread that talks to `store`. Without a relay no signals are
    /// heard: those of a program that uses the library are its own affair.
    ///
    /// # Errors
    ///
    /// Returns an error if the system has no thread or descriptors to give.
    pub(crate) fn new(relay: Option<Relay>, store: Box<dyn Store>) -> io::Result<Self> {
        let (sender, answers) = mpsc::channel();
        let bell = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK)?;
        let bell = Arc::new(bell);
        let timer = Timer::new()?;
        let sender = AnswerSender {
            sender,
            bell: Arc::clone(&bell),
        };
        Ok(Self {
            relay,
            answers,
            bell,
            timer,
            store: Some(StoreThread::start(store, sender)?),
        })
    }

    /// Gives the store's thread a call to make; the answer comes in as
    /// [`Incoming::Answer`]. If the thread is gone, [`Reply::Gone`] has come in.
    pub(crate) fn ask(&self, call: Call) {
        if let Some(store) = &self.store {
            store.ask(call);
        }
    }

    /// Has the server drop the call that is under way; its answer still comes.
    pub(crate) fn cancel_call(&mut self) {
        if let Some(store) = &mut self.store {
            store.cancel();
        }
    }

    /// Lets the store's thread finish what it was given and say goodbye to the
    /// server, for a moment. Signals are heard as before.
    pub(crate) fn dismiss_store(&mut self) {
        self.dismiss_store_within(GOODBYE);
    }

    /// The same with another limit. Returns what has happened meanwhile.
    pub(crate) fn dismiss_store_within(&mut self, limit: Duration) -> Vec<Incoming> {
        let mut happened = Vec::new();
        if self.store.take().is_none() {
            return happened;
        }
        let limit = clock::now() + limit;
        let gone = |incoming: &Incoming| matches!(incoming, Incoming::Answer(answer) if matches!(answer.reply, Reply::Gone));
        while clock::now() < limit && !happened.iter().any(gone) {
            match self.wait(Some(limit), None) {
                Ok(more) => happened.extend(more),
                Err(_) => break,
            }
        }
        happened
    }

    /// Waits until something happens, at the latest until `moment`, and
    /// returns all that has happened, in the order signals, guard, answers,
    /// timer. `guard` is what the guard tells its reports through, or another
    /// descriptor that is readable when there is something to look at.
    ///
    /// # Errors
    ///
    /// Returns an error if the system cannot wait.
    pub(crate) fn wait(
        &mut self,
        moment: Option<Tick>,
        guard: Option<BorrowedFd<'_>>,
    ) -> io::Result<Vec<Incoming>> {
        self.wait_or_ring(moment, guard, None)
    }

    /// The same, but a ring of the `doorbell` ends the wait too, perhaps with nothing to return.
    pub(super) fn wait_or_ring(
        &mut self,
        moment: Option<Tick>,
        guard: Option<BorrowedFd<'_>>,
        doorbell: Option<&Doorbell>,
    ) -> io::Result<Vec<Incoming>> {
        self.timer.set(moment)?;
        loop {
            let mut fds = vec![
                PollFd::new(self.bell.as_fd(), PollFlags::POLLIN),
                PollFd::new(self.timer.as_fd(), PollFlags::POLLIN),
            ];
            fds.extend(doorbell.map(|bell| PollFd::new(bell.as_fd(), PollFlags::POLLIN)));
            let signals = self.relay.as_ref().map(AsFd::as_fd);
            fds.extend(signals.map(|signals| PollFd::new(signals, PollFlags::POLLIN)));
            fds.extend(guard.map(|guard| PollFd::new(guard, PollFlags::POLLIN)));
            match poll(&mut fds, PollTimeout::NONE) {
                Ok(_) | Err(Errno::EINTR) => {}
                Err(error) => return Err(error.into()),
            }
            let rang = fds[1].any() == Some(true);
            let called = doorbell.is_some() && fds[2].any() == Some(true);
            let reported = guard.is_some() && fds.last().and_then(PollFd::any) == Some(true);
            let signals = self.relay.as_mut().map(Relay::pending);
            let mut happened: Vec<_> = signals
                .into_iter()
                .flatten()
                .map(Incoming::Signal)
                .collect();
            if reported {
                happened.push(Incoming::Guard);
            }
            // Quieted before the channel is read, so that an answer posted in
            // between rings again.
            self.bell.read().ok();
            happened.extend(self.answers.try_iter().map(Incoming::Answer));
            if rang {
                self.timer.set(None)?;
                happened.push(Incoming::Timer);
            }
            if called || !happened.is_empty() {
                return Ok(happened);
            }
        }
    }
}
