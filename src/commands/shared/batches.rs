//! Applies a command to many keys without waiting for the store once for each of them.
//!
//! A SQL store takes many keys in one call. A key-value server takes one, so its keys are spread over
//! several connections.

use std::slice::Chunks;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;

use anyhow::Error;

use crate::commands::session::Session;
use crate::output::ProgressLine;

/// The most connections that a command adds. ZooKeeper allows a host 60 by default.
const EXTRA_CONNECTIONS_MAX: usize = 15;

/// A connection is only worth its login if it gets this many calls.
const CALLS_PER_CONNECTION_MIN: usize = 4;

/// Calls `work` for each batch of `items`, until all are done or a batch fails. `verb`, such as
/// "blocked", is for the progress line and the error.
pub(in crate::commands) fn for_each_batch<I: Sync>(
    session: &mut Session,
    items: &[I],
    verb: &str,
    work: impl Fn(&mut Session, &[I]) -> Result<(), Error> + Sync,
) -> Result<(), Error> {
    let keys_per_call = session.store()?.keys_per_call();
    let queue = Queue(Mutex::new(QueueState {
        batches: items.chunks(keys_per_call),
        done: 0,
        error: None,
        progress: ProgressLine::shown_if_slow(session.console),
    }));
    let describe = |done| format!("{verb} {done} of {} keys", items.len());
    let run_next = |session: &mut Session| queue.run_next(|batch| work(session, batch), describe);

    // The first batch runs alone, so that an outage or a warning is met only once.
    let is_working = run_next(session);
    let extra_connections = if is_working && keys_per_call == 1 {
        (items.len() / CALLS_PER_CONNECTION_MIN).saturating_sub(1)
    } else {
        0
    };

    thread::scope(|scope| {
        for _ in 0..extra_connections.min(EXTRA_CONNECTIONS_MAX) {
            let mut extra = session.with_own_connection();
            // Without the thread or the connection, the others take over its share.
            let help = move || {
                if extra.can_connect() {
                    while run_next(&mut extra) {}
                }
            };
            thread::Builder::new().spawn_scoped(scope, help).ok();
        }
        while run_next(session) {}
    });

    let mut state = queue.lock();
    let (done, total) = (state.done, items.len());
    match state.error.take() {
        Some(error) if total > 1 => Err(error.context(format!(
            "only {done} of {total} keys were {verb} for certain"
        ))),
        Some(error) => Err(error),
        None => Ok(()),
    }
}

struct Queue<'a, I>(Mutex<QueueState<'a, I>>);

struct QueueState<'a, I> {
    batches: Chunks<'a, I>,
    done: usize,
    /// The first failure, after which no batch starts.
    error: Option<Error>,
    progress: ProgressLine,
}

impl<'a, I> Queue<'a, I> {
    fn lock(&self) -> MutexGuard<'_, QueueState<'a, I>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns whether there was another batch, and it has succeeded.
    fn run_next(
        &self,
        work: impl FnOnce(&[I]) -> Result<(), Error>,
        describe: impl Fn(usize) -> String,
    ) -> bool {
        let Some(batch) = self.take_batch() else {
            return false;
        };
        let result = work(batch);

        let mut state = self.lock();
        if let Err(error) = result {
            state.error.get_or_insert(error);
            return false;
        }
        state.done += batch.len();
        let line = describe(state.done);
        state.progress.update(&line);
        true
    }

    fn take_batch(&self) -> Option<&'a [I]> {
        let mut state = self.lock();
        if state.error.is_some() {
            return None;
        }
        state.batches.next()
    }
}
