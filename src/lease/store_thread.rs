//! The thread that makes a run's calls to the store, one after another. It holds no logic,
//! and the state machines never wait for it.

use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, mpsc};
use std::time::Duration;
use std::{io, thread};

use nix::sys::eventfd::EventFd;

use crate::lease::call::{Answer, Call, Reply};
use crate::store::{Backend, Canceller};
use crate::system::clock;

/// How long the thread waits for another call before it calls `Link::rest`.
const REST_AFTER: Duration = Duration::from_millis(30);

/// When a store first connects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ConnectMode {
    AtOnce,
    WithFirstCall,
}

/// The thread's handle. Once it is dropped, the thread finishes its calls and ends.
#[derive(Debug)]
pub(super) struct StoreThread {
    calls: mpsc::Sender<Call>,
    canceller: Option<Box<dyn Canceller>>,
    /// The number of calls that are queued or in progress.
    pending: Arc<AtomicUsize>,
    needs_disconnect: bool,
}

impl StoreThread {
    /// Starts the thread, which writes to `waker` after each answer.
    pub(super) fn start(
        mut store: Box<dyn Backend>,
        connects: ConnectMode,
        sender: mpsc::Sender<Answer>,
        waker: Arc<EventFd>,
    ) -> io::Result<Self> {
        let (calls, receiver) = mpsc::channel();
        let pending = Arc::default();
        let handle = Self {
            calls,
            canceller: store.canceller(),
            pending: Arc::clone(&pending),
            needs_disconnect: store.needs_disconnect(),
        };

        thread::Builder::new().name("store".into()).spawn(move || {
            let answers = AnswerSender { sender, waker };
            if connects == ConnectMode::AtOnce {
                store.prepare();
            }
            serve_calls(store, &receiver, &pending, &answers);
        })?;
        Ok(handle)
    }

    /// Returns whether the process may exit without waiting for the thread.
    pub(super) fn is_done(&self) -> bool {
        !self.needs_disconnect && self.pending.load(SeqCst) == 0
    }

    /// Asks the server to abort the current call, if a thread can be started for that.
    pub(super) fn cancel(&mut self) {
        if let Some(canceller) = self.canceller.take() {
            thread::Builder::new()
                .name("canceller".into())
                .spawn(move || canceller.cancel())
                .ok();
        }
    }

    /// Queues a call. If the thread is gone, it has sent [`Reply::Gone`].
    pub(super) fn send_call(&self, call: Call) {
        self.pending.fetch_add(1, SeqCst);
        self.calls.send(call).ok();
    }
}

fn serve_calls(
    mut store: Box<dyn Backend>,
    calls: &mpsc::Receiver<Call>,
    pending: &AtomicUsize,
    answers: &AnswerSender,
) {
    while let Some(call) = next_call(&mut *store, calls) {
        let sent = clock::now();
        let reply = call.execute(&mut *store);
        pending.fetch_sub(1, SeqCst);

        answers.send(Answer {
            sent,
            connected: store.take_connected(),
            is_history_full: store.has_found_history_full(),
            reply,
        });
    }
}

/// Waits for the next call, and lets the store rest if none comes soon. Returns `None` once the
/// handle is dropped and no call is left.
fn next_call(store: &mut dyn Backend, calls: &mpsc::Receiver<Call>) -> Option<Call> {
    match calls.recv_timeout(REST_AFTER) {
        Ok(call) => Some(call),
        Err(mpsc::RecvTimeoutError::Timeout) => {
            store.rest();
            calls.recv().ok()
        }
        Err(mpsc::RecvTimeoutError::Disconnected) => None,
    }
}

/// Sends [`Reply::Gone`] when it is dropped: after the store has disconnected, or after a panic.
struct AnswerSender {
    sender: mpsc::Sender<Answer>,
    waker: Arc<EventFd>,
}

impl AnswerSender {
    fn send(&self, answer: Answer) {
        self.sender.send(answer).ok();
        self.waker.write(1).ok();
    }
}

impl Drop for AnswerSender {
    fn drop(&mut self) {
        self.send(Answer {
            sent: clock::now(),
            connected: None,
            is_history_full: false,
            reply: Reply::Gone,
        });
    }
}

#[cfg(test)]
mod tests {
    use std::ops::DerefMut;

    use super::*;
    use crate::lock::Key;
    use crate::store::memory::{Access, Memory, MemoryStore};
    use crate::system::clock::Tick;

    /// An empty store that reports when a call arrives, and answers a little later.
    #[derive(Debug)]
    struct SlowServer(mpsc::Sender<Tick>);

    impl Access for SlowServer {
        fn lock(&mut self) -> impl DerefMut<Target = Memory> {
            self.0.send(clock::now()).expect("the test listens");
            clock::pause(Duration::from_millis(1));
            Box::<Memory>::default()
        }
    }

    /// A lease that counted from its answer would end later for its holder than for the server.
    #[test]
    fn an_answer_has_the_time_from_before_its_call() {
        let (arrival_sender, arrivals) = mpsc::channel();
        let (answer_sender, answers) = mpsc::channel();
        let store = Box::new(MemoryStore(SlowServer(arrival_sender)));
        let waker = Arc::new(EventFd::new().expect("a descriptor"));
        let thread = StoreThread::start(store, ConnectMode::WithFirstCall, answer_sender, waker)
            .expect("a thread");

        thread.send_call(Call::Look(Key::new("k").expect("a key")));
        drop(thread);

        let answer = answers.recv().expect("an answer");
        assert!(answer.sent <= arrivals.recv().expect("a call"));
    }
}
