//! Delivery of the job's captured output after the lock has been released.

use std::os::fd::AsFd;
use std::time::Duration;

use crate::job::capture::{Capture, Faults, OutputReport};
use crate::lease::events::{Events, Incoming};
use crate::lock::Grant;
use crate::output::Console;
use crate::store::{Call, Reply};
use crate::system::clock::{self, Tick};

/// How long a slow reader, and a slow store, may hold up the report and the hook.
const PATIENCE: Duration = Duration::from_secs(3);

/// The captured output of a job that has ended, if any.
#[derive(Default)]
pub(super) struct Delivery {
    capture: Option<Capture>,
    tail: String,
    /// Set once all output has been dealt with.
    faults: Option<Faults>,
    /// Whether a signal has asked dblock to stop.
    interrupted: bool,
}

impl Delivery {
    /// Passes the output on or discards it. Waits briefly, so that dblock's own messages follow it.
    pub(super) fn begin(capture: Option<Capture>, succeeded: bool, events: &mut Events) -> Self {
        let mut delivery = Self {
            capture: capture.inspect(|capture| capture.conclude(succeeded)),
            ..Self::default()
        };
        let limit = clock::now() + PATIENCE;
        while clock::now() < limit && delivery.listen(Some(limit), events) {}
        delivery
    }

    /// Stores the last lines with the history. This is the last call to the store.
    pub(super) fn keep(&mut self, grant: &Grant, console: Console, events: &mut Events) {
        if self.tail.is_empty() {
            return;
        }
        events.ask(Call::KeepOutput(grant.clone(), self.tail.clone()));
        for incoming in events.dismiss_store_within(PATIENCE) {
            self.interrupted |= asks_to_stop(&incoming);
            if let Some(Reply::Recorded(Err(error))) = incoming.reply() {
                let text = format_args!("warning: the job's last lines were not saved: {error}");
                console.warn(&text);
            }
        }
    }

    /// Waits for the reader, until a signal asks dblock to stop.
    pub(super) fn await_reader(&mut self, events: &mut Events) {
        while !self.interrupted && self.listen(None, events) {}
    }

    /// Describes the loss of output, if any is known yet.
    pub(super) fn loss(&self) -> Option<String> {
        let why = self.faults.as_ref()?.lost.as_ref()?;
        Some(format!("some of the job's output was lost: {why}"))
    }

    pub(super) fn print_faults(&self, console: Console) {
        if let Some(why) = self.faults.as_ref().and_then(|all| all.not_held.as_ref()) {
            console.warn(&format_args!(
                "warning: the job's output could not be held back in {why}; set TMPDIR to a \
                 directory with free space"
            ));
        }
        if let Some(loss) = self.loss() {
            console.warn(&loss);
        }
    }

    /// Waits for one event, and returns whether there is more to wait for.
    fn listen(&mut self, limit: Option<Tick>, events: &mut Events) -> bool {
        let (Some(capture), None) = (&self.capture, &self.faults) else {
            return false;
        };
        let Ok(happened) = events.wait(limit, Some(capture.as_fd())) else {
            return false;
        };
        self.interrupted |= happened.iter().any(asks_to_stop);
        match capture.report() {
            Some(OutputReport::Tail(lines)) => self.tail = lines,
            Some(OutputReport::Done(faults)) => self.faults = Some(faults),
            None => {}
        }
        true
    }
}

fn asks_to_stop(incoming: &Incoming) -> bool {
    matches!(incoming, Incoming::Signal(sig) if sig.asks_to_stop())
}
