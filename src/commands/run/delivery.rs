//! Delivery of the job's captured output once the job has ended.

use std::os::fd::AsFd;
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use crate::job::capture::{Capture, Faults, OutputReport};
use crate::lease::call::{Call, Reply};
use crate::lease::events::{Events, Incoming};
use crate::lock::Grant;
use crate::output::Console;
use crate::system::clock::{self, Tick};

/// How long a slow reader, and a slow store, may hold up the report and the hook.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The captured output of a job, if any.
#[derive(Default)]
pub(super) struct Delivery {
    capture: Option<Capture>,
    /// Whether the job runs only once, so that output is lost for good if the reader closes the pipe early.
    must_arrive: bool,
    has_begun: bool,
    tail: String,
    /// Set once all output has been dealt with.
    faults: Option<Faults>,
    /// Whether a signal has asked dblock to stop.
    interrupted: bool,
}

impl Delivery {
    pub(super) fn new(capture: Option<Capture>, must_arrive: bool) -> Self {
        Self {
            capture,
            must_arrive,
            ..Self::default()
        }
    }

    /// Passes the output on or discards it, once the job has ended.
    fn conclude(&mut self, succeeded: bool) {
        if let Some(capture) = &self.capture
            && !self.has_begun
        {
            capture.conclude(succeeded);
        }
        self.has_begun = true;
    }

    /// If the output must arrive, waits up to `limit` to learn whether a successful job's output
    /// did. Other events stay queued, because the lease is still held.
    pub(super) fn confirm(&mut self, limit: Duration) {
        if !self.must_arrive || self.has_begun {
            return;
        }
        self.conclude(true);
        let end = clock::now() + limit;
        while let (Some(capture), None) = (&self.capture, &self.faults) {
            let left = PollTimeout::try_from(end - clock::now()).unwrap_or(PollTimeout::ZERO);
            match poll(&mut [PollFd::new(capture.as_fd(), PollFlags::POLLIN)], left) {
                Ok(1..) => self.read_report(),
                Err(Errno::EINTR) => {}
                Ok(_) | Err(_) => break,
            }
        }
    }

    /// Waits briefly for the output to be passed on, so that dblock's own messages follow it.
    pub(super) fn begin(&mut self, succeeded: bool, events: &mut Events) {
        self.conclude(succeeded);
        let limit = clock::now() + TIMEOUT;
        while clock::now() < limit && self.listen(Some(limit), events) {}
    }

    /// Stores the last lines with the history. This is the last call to the store.
    pub(super) fn keep(&mut self, grant: &Grant, console: Console, events: &mut Events) {
        if self.tail.is_empty() {
            return;
        }
        events.ask(Call::KeepOutput(grant.clone(), self.tail.clone()));
        for incoming in events.dismiss_store_within(TIMEOUT) {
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
        let faults = self.faults.as_ref()?;
        let is_cut_off = faults.is_cut_off && self.must_arrive;
        let cut_off = is_cut_off.then_some("its reader has closed the pipe");
        let why = faults.lost.as_deref().or(cut_off)?;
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
        self.read_report();
        true
    }

    fn read_report(&mut self) {
        match self.capture.as_ref().and_then(Capture::report) {
            Some(OutputReport::Tail(lines)) => self.tail = lines,
            Some(OutputReport::Done(faults)) => self.faults = Some(faults),
            None => {}
        }
    }
}

fn asks_to_stop(incoming: &Incoming) -> bool {
    matches!(incoming, Incoming::Signal(sig) if sig.asks_to_stop())
}
