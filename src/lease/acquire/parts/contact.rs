//! How the store has responded so far, which decides how long errors are retried.

use std::time::Duration;

use crate::store::StoreError;
use crate::system::clock::Tick;

#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct StoreContact {
    /// Whether the store has responded at all.
    has_responded: bool,
    /// Whether the store has returned the key's rows, which shows that it was writable.
    has_returned_rows: bool,
    /// The number of errors in a row.
    failures: u32,
    last_error: Option<StoreError>,
    /// When the first of the errors since the last success arrived.
    failing_since: Option<Tick>,
    /// When the store first refused a call, since the last success.
    refused_since: Option<Tick>,
    /// The sum of the pauses after errors.
    paused: Duration,
}

impl StoreContact {
    /// Notes a sign of life that does not end a series of errors.
    pub(crate) fn note_response(&mut self) {
        self.has_responded = true;
    }

    pub(crate) fn note_success(&mut self) {
        self.has_responded = true;
        self.failures = 0;
        self.last_error = None;
        self.failing_since = None;
        self.refused_since = None;
    }

    pub(crate) fn note_answer_with_rows(&mut self) {
        self.note_success();
        self.has_returned_rows = true;
    }

    /// Makes the pause after the next error as short as after the first.
    pub(crate) fn reset_backoff(&mut self) {
        self.failures = 0;
    }

    /// Notes an error that will be retried, and returns the number of errors in a row.
    pub(crate) fn note_failure(&mut self, error: StoreError, now: Tick) -> u32 {
        self.failing_since.get_or_insert(now);
        self.last_error = Some(error);
        self.failures = self.failures.saturating_add(1);
        self.failures
    }

    pub(crate) fn failing_since(&self) -> Option<Tick> {
        self.failing_since
    }

    pub(crate) fn note_pause(&mut self, duration: Duration) {
        self.paused += duration;
    }

    pub(crate) fn total_pause(&self) -> Duration {
        self.paused
    }

    /// Notes that the store has refused a call.
    pub(crate) fn note_denial(&mut self, now: Tick) {
        self.refused_since.get_or_insert(now);
    }

    pub(crate) fn denied_since(&self) -> Option<Tick> {
        self.refused_since
    }

    /// Notes the error of a cancelled call, but keeps any earlier error, which is more informative.
    pub(crate) fn note_failure_after_cancel(&mut self, error: StoreError) {
        self.last_error.get_or_insert(error);
    }

    pub(crate) fn has_responded(&self) -> bool {
        self.has_responded
    }

    pub(crate) fn has_returned_rows(&self) -> bool {
        self.has_returned_rows
    }

    /// Returns whether no call has had a response or an error yet.
    pub(crate) fn is_first_call(&self) -> bool {
        !self.has_responded && self.failures == 0
    }

    pub(crate) fn last_error(&self) -> Option<&StoreError> {
        self.last_error.as_ref()
    }

    pub(crate) fn take_last_error(&mut self) -> Option<StoreError> {
        self.last_error.take()
    }
}
