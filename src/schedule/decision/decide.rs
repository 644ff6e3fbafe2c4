//! An invocation's check-in, and the decision whether it runs the job.

use std::time::Duration;

use super::clock::HostClock;
use super::due::ScheduledStart;
use super::progress::is_key_taken;
use super::skip_reason::SkipReason;
use crate::lock::{Holder, Key, Token};
use crate::records::{Job, WrongClock};

/// How many invocations of one due time may ask for the key and wait in its queue. The others poll,
/// so that a large fleet does not use up the store's connections.
const QUEUE_PLACES: u8 = 4;

/// An invocation's call to the store, which asks whether to run the job.
#[derive(Clone, Debug, Hash)]
pub(crate) struct CheckIn {
    pub(crate) key: Key,
    pub(crate) start: ScheduledStart,
    /// The time since dblock was started.
    pub(crate) waited: Duration,
    pub(crate) stage: Stage,
}

impl CheckIn {
    /// Returns whether the store has answered no earlier check-in of the invocation.
    pub(in crate::schedule) fn is_first(&self) -> bool {
        self.stage == Stage::Arriving && !self.start.admission.has_arrived
    }
}

/// How far an invocation has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stage {
    /// The invocation's first call, before it requests the lock. The call is repeated after the
    /// head start of the preferred hosts.
    Arriving,
    /// The invocation polls outside the key's queue, which only the first few invocations join.
    Polling,
    /// The invocation has requested the lock, and was refused.
    Refused,
    /// The invocation holds the lease, and is about to run the job.
    Granted(Token),
}

/// What an invocation has to do.
#[derive(Debug)]
pub(in crate::schedule) struct Decision {
    /// The invocation, with all that is known about it now.
    pub start: ScheduledStart,
    /// Why the invocation need not run the job, if it need not.
    pub skip_reason: Option<SkipReason>,
    /// Whether the invocation has to wait for the hosts before it, and then to repeat this check-in.
    pub lets_others_go_first: bool,
    /// Whether the invocation should check in again later, instead of requesting the lock now.
    pub polls: bool,
    /// Whether the invocation takes one of the places in the key's queue.
    pub takes_queue_place: bool,
    pub clock: HostClock,
    /// The record of wrong clocks, updated for this invocation.
    pub wrong_clock: Option<WrongClock>,
}

impl Decision {
    /// Returns the token of the run that begins with this check-in, if one does.
    pub(in crate::schedule) fn token_of_new_run(&self, stage: Stage) -> Option<Token> {
        match (stage, &self.skip_reason) {
            (Stage::Granted(token), None) => Some(token),
            _ => None,
        }
    }
}

/// Decides whether an invocation runs the job. `holders` are the key's leases and blocks.
pub(in crate::schedule) fn decide(job: &Job, call: &CheckIn, holders: &[Holder]) -> Decision {
    let mut job = job.clone();

    // Which due time is this invocation for? That is decided on arrival, and later calls carry the
    // result in `call.start`.
    let mut start = call.start.clone();
    let mut clock = HostClock::Accepted;
    if call.stage == Stage::Arriving {
        start = job.choose_zone(start);
        (clock, job.wrong_clock) = job.judge_clock(&start, call.waited);
        start = clock.adjust(start);
    }
    // Once it is known, it counts even on a server of a quorum that lacks it.
    start.admission.job_has_at_most_once |= job.options.at_most_once;
    start.admission.last_due = job.last_success_before(&start);
    start
        .admission
        .invoked_at
        .get_or_insert(job.now - call.waited);
    job.note_last_retirement(&mut start, call.waited);
    start.admission.held_back = start.why_held_back(&job.key);

    // Does the job still have to run? Once the invocation has the lock, no holder can be in its
    // way.
    let in_the_way: &[Holder] = match call.stage {
        Stage::Granted(_) => &[],
        Stage::Arriving | Stage::Polling | Stage::Refused => holders,
    };
    let skip_reason = job
        .skip_rerun_beside_its_run(&start, holders)
        .or_else(|| job.skip_reason(&start, in_the_way, call.waited));
    // A stamp reaches only half an interval, but a later invocation that skips belongs to that run too.
    let is_done = matches!(skip_reason, Some(SkipReason::Done { .. }));
    if is_done && start.is_interval() && job.due_record(&start).is_none() {
        start.admission.served_by = job.last_run().map(|run| run.due);
    }
    // Even an invocation that skips for now may have to take over from a run that fails.
    let may_be_needed = !skip_reason.as_ref().is_some_and(SkipReason::is_final);

    // Should it poll instead of asking for the key? An invocation by a person may always ask.
    let places_taken = job
        .due_record(&start)
        .map_or(0, |record| record.queue_places_taken);
    // The first places belong to the preferred hosts.
    let lets_others_go_first = may_be_needed
        && call.is_first()
        && !call.start.delay_after_first_answer(call.waited).is_zero();
    let has_queue_place =
        places_taken < QUEUE_PLACES && !lets_others_go_first && !start.is_follower();
    let polls = match call.stage {
        // The leader may yet run on any host, so all of them stand by until the follower is done.
        _ if start.is_follower() => {
            let has_to_wait = start.admission.held_back.is_some() || is_key_taken(in_the_way);
            may_be_needed && has_to_wait && !start.trigger.is_certainly_manual()
        }
        Stage::Arriving => may_be_needed && !has_queue_place && !start.trigger.is_manual(),
        Stage::Polling => may_be_needed && is_key_taken(&start.without_overlapping_runs(holders)),
        Stage::Refused | Stage::Granted(_) => false,
    };

    Decision {
        start,
        skip_reason,
        lets_others_go_first,
        polls,
        takes_queue_place: call.stage == Stage::Arriving && may_be_needed && has_queue_place,
        clock,
        wrong_clock: job.wrong_clock,
    }
}
