//! The store thread: makes all calls to the store during a run.
//!
//! It makes one call after another and sends each answer back with the moment
//! when the call was made. It decides nothing: when to renew, when to
//! try again and when all is lost is the state machines' affair, which never
//! wait for this thread.
//!
//! This module must not know processes, signals or exit codes.

use std::io;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use super::events::AnswerSender;
use crate::store::{Answer, Call, Canceller, Reply, Store};
use crate::system::clock;

/// The handle of the thread. Dropping it lets the thread end when it has
/// finished the calls that it was given.
#[derive(Debug)]
pub(super) struct StoreThread {
    calls: mpsc::Sender<Call>,
    canceller: Option<Box<dyn Canceller>>,
}

impl StoreThread {
    /// Starts the thread.
    ///
    /// # Errors
    ///
    /// Returns an error if the system has no thread to give.
    pub(super) fn start(store: Box<dyn Store>, answers: AnswerSender) -> io::Result<Self> {
        let (calls, receiver) = mpsc::channel();
        let canceller = store.canceller();
        thread::Builder::new()
            .name("store".into())
            .spawn(move || work(store, &receiver, answers))?;
        Ok(Self { calls, canceller })
    }

    /// Has the call that is under way dropped by the server, on a thread that
    /// lives as long as that takes. If there is no thread to be had, the call
    /// takes its time.
    pub(super) fn cancel(&mut self) {
        if let Some(canceller) = self.canceller.take() {
            let thread = thread::Builder::new().name("canceller".into());
            thread.spawn(move || canceller.cancel()).ok();
        }
    }

    /// Gives the thread a call to carry out. If the thread is gone,
    /// [`Reply::Gone`] has been sent.
    pub(super) fn ask(&self, call: Call) {
        self.calls.send(call).ok();
    }
}

/// How long a store waits for another call before it rests.
const REST_AFTER: Duration = Duration::from_millis(30);

/// Returns the next call, or `None` if there will be none.
fn next(store: &mut dyn Store, calls: &mpsc::Receiver<Call>) -> Option<Call> {
    match calls.recv_timeout(REST_AFTER) {
        Err(mpsc::RecvTimeoutError::Timeout) => {
            store.rest();
            calls.recv().ok()
        }
        call => call.ok(),
    }
}

fn work(mut store: Box<dyn Store>, calls: &mpsc::Receiver<Call>, answers: AnswerSender) {
    // Tells that the thread is gone also when it panics.
    let answers = Farewell(answers);
    store.prepare();
    while let Some(call) = next(&mut *store, calls) {
        let sent = clock::now();
        let reply = call.make(&mut *store);
        let connected = store.take_connected();
        answers.0.send(Answer {
            sent,
            connected,
            reply,
        });
    }
    // Says goodbye to the server before anybody is told.
    drop(store);
}

struct Farewell(AnswerSender);

impl Drop for Farewell {
    fn drop(&mut self) {
        self.0.send(Answer {
            sent: clock::now(),
            connected: None,
            reply: Reply::Gone,
        });
    }
}
