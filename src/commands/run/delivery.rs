//! What becomes of captured output once the lock has been released.

use std::os::fd::AsFd;
use std::time::Duration;

use crate::job::capture::{Capture, Faults, Report};
use crate::lease::events::{Events, Incoming};
use crate::lock::Grant;
use crate::output::Console;
use crate::store::{Answer, Call, Reply};
use crate::system::clock::{self, Tick};

/// How long a slow reader, and a slow store, may hold up the report and the hook.
const PATIENCE: Duration = Duration::from_secs(3);

/// The output of a job that has ended.
pub(super) struct Delivery {
    capture: Capture,
    console: Console,
    tail: String,
    /// There once all output has been dealt with.
    faults: Option<Faults>,
    /// Whether a signal has asked dblock to stop.
    interrupted: bool,
}

impl Delivery {
    /// Has the output passed on or discarded, and waits a moment for that, so that dblock's
    /// own last words come after it.
    pub(super) fn begin(
        capture: Capture,
        succeeded: bool,
        console: Console,
        events: &mut Events,
    ) -> Self {
        capture.conclude(succeeded);
        let mut delivery = Self {
            capture,
            console,
            tail: String::new(),
            faults: None,
            interrupted: false,
        };
        let limit = clock::now() + PATIENCE;
        while clock::now() < limit && delivery.listen(Some(limit), events) {}
        delivery
    }

    /// Stores the last lines with the history. This is the last call to the store.
    pub(super) fn keep(&mut self, grant: &Grant, events: &mut Events) {
        if self.tail.is_empty() {
            return;
        }
        events.ask(Call::KeepOutput(grant.clone(), self.tail.clone()));
        for incoming in events.dismiss_store_within(PATIENCE) {
            self.interrupted |= asks_to_stop(&incoming);
            if let Incoming::Answer(Answer {
                reply: Reply::Recorded(Err(error)),
                ..
            }) = incoming
            {
                let text = format_args!("warning: the job's last lines were not kept: {error}");
                self.console.say(&text);
            }
        }
    }

    /// Waits for the reader, until a signal asks dblock to stop.
    pub(super) fn wait(&mut self, events: &mut Events) {
        while !self.interrupted && self.listen(None, events) {}
    }

    /// Says what went wrong, and returns whether output was lost.
    pub(super) fn finish(self) -> bool {
        let faults = self.faults.unwrap_or_default();
        if let Some(why) = &faults.not_held {
            self.console.say(&format_args!(
                "warning: the job's output could not be held back in {why}; set TMPDIR to a \
                 directory with room"
            ));
        }
        if let Some(why) = &faults.lost {
            self.console
                .say(&format_args!("some of the job's output was lost: {why}"));
        }
        faults.lost.is_some()
    }

    /// Waits for one event, and returns whether there is more to wait for.
    fn listen(&mut self, limit: Option<Tick>, events: &mut Events) -> bool {
        if self.faults.is_some() {
            return false;
        }
        let Ok(happened) = events.wait(limit, Some(self.capture.as_fd())) else {
            return false;
        };
        self.interrupted |= happened.iter().any(asks_to_stop);
        match self.capture.report() {
            Some(Report::Tail(lines)) => self.tail = lines,
            Some(Report::Done(faults)) => self.faults = Some(faults),
            None => {}
        }
        true
    }
}

fn asks_to_stop(incoming: &Incoming) -> bool {
    matches!(incoming, Incoming::Signal(sig) if sig.asks_to_stop())
}
