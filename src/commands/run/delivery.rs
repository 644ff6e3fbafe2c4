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
    fn pass_on_or_discard(&mut self, succeeded: bool) {
        if let Some(capture) = &self.capture
            && !self.has_begun
        {
            capture.send_result(succeeded);
        }
        self.has_begun = true;
    }

    /// If the output must arrive, waits up to `limit` to learn whether a successful job's output
    /// did. Other events stay queued, because the lease is still held.
    pub(super) fn await_confirmation(&mut self, limit: Duration) {
        if !self.must_arrive || self.has_begun {
            return;
        }
        self.pass_on_or_discard(true);

        let deadline = clock::now() + limit;
        while let Some(capture) = self.unfinished_capture() {
            let left = PollTimeout::try_from(deadline - clock::now()).unwrap_or(PollTimeout::ZERO);
            match poll(&mut [PollFd::new(capture.as_fd(), PollFlags::POLLIN)], left) {
                Ok(1..) => self.read_report(),
                Err(Errno::EINTR) => {}
                Ok(_) | Err(_) => break,
            }
        }
    }

    /// Waits briefly for the output to be passed on, so that dblock's own messages follow it.
    pub(super) fn await_output_briefly(&mut self, succeeded: bool, events: &mut Events) {
        self.pass_on_or_discard(succeeded);
        let deadline = clock::now() + TIMEOUT;
        while clock::now() < deadline && self.wait_for_event(Some(deadline), events) {}
    }

    /// Stores the last lines with the history, if there are any. It then takes `last_call` too, and
    /// closes the store.
    pub(super) fn store_last_lines(
        &mut self,
        grant: &Grant,
        console: Console,
        events: &mut Events,
        last_call: &mut Option<Call>,
    ) {
        if self.tail.is_empty() {
            return;
        }

        events.send_call(Call::KeepOutput(grant.clone(), self.tail.clone()));
        if let Some(call) = last_call.take() {
            events.send_call(call);
        }
        for incoming in events.close_store_within(TIMEOUT) {
            self.interrupted |= asks_to_stop(&incoming);
            if let Some(Reply::Recorded(Err(error))) = incoming.reply() {
                let text = format_args!(
                    "warning: the last lines of the job's output were not \
                    saved: {error}"
                );
                console.warn(&text);
            }
        }
    }

    /// Waits for the reader, until a signal asks dblock to stop.
    pub(super) fn await_reader(&mut self, events: &mut Events) {
        while !self.interrupted && self.wait_for_event(None, events) {}
    }

    /// Describes the loss of output, if any is known yet.
    pub(super) fn describe_loss(&self) -> Option<String> {
        let faults = self.faults.as_ref()?;
        let why = match faults.lost.as_deref() {
            Some(why) => why,
            None if faults.is_cut_off && self.must_arrive => {
                "the program that was reading it \
                closed the pipe"
            }
            None => return None,
        };
        Some(format!("some of the job's output was lost: {why}"))
    }

    pub(super) fn print_faults(&self, console: Console) {
        if let Some(faults) = &self.faults
            && let Some(why) = &faults.not_held
        {
            console.warn(&format_args!(
                "warning: the job's output could not be buffered in {why}; set TMPDIR to a \
                 directory with free space"
            ));
        }
        if let Some(loss) = self.describe_loss() {
            console.warn(&loss);
        }
    }

    /// Waits for one event, and returns whether there is more to wait for.
    fn wait_for_event(&mut self, deadline: Option<Tick>, events: &mut Events) -> bool {
        let Some(capture) = self.unfinished_capture() else {
            return false;
        };
        let Ok(incoming) = events.wait(deadline, Some(capture.as_fd())) else {
            return false;
        };

        self.interrupted |= incoming.iter().any(asks_to_stop);
        self.read_report();
        true
    }

    /// Returns the capture process, until it has reported that all output has been dealt with.
    fn unfinished_capture(&self) -> Option<&Capture> {
        if self.faults.is_some() {
            return None;
        }
        self.capture.as_ref()
    }

    fn read_report(&mut self) {
        match self.capture.as_ref().and_then(Capture::try_receive_report) {
            Some(OutputReport::Tail(lines)) => self.tail = lines,
            Some(OutputReport::Done(faults)) => self.faults = Some(faults),
            None => {}
        }
    }
}

fn asks_to_stop(incoming: &Incoming) -> bool {
    matches!(incoming, Incoming::Signal(sig) if sig.asks_to_stop())
}
