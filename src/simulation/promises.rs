//! The invariants, checked against the simulation's ground truth.

use super::run::{Run, Truth};
use super::world::World;
use crate::job::outcome::Outcome;
use crate::lease::acquire::Refusal;
use crate::lease::call::{Call, Reply};
use crate::lock::{Ending, Grant, INTENT_SLOT, State};
use crate::records::Condition;
use crate::schedule::{Every, SkipReason};
use crate::store::{Released, Renewed};
use crate::system::processes::Ended;

const SUCCESS: Ended = Ended::Exited(0);

impl Run {
    fn needs_lease(&self) -> bool {
        self.job.is_some_and(|job| job.is_alive) && !self.truth.removed
    }

    /// Returns whether the job of `other` counts for the due time of this run.
    fn is_served_by(&self, other: &Self) -> bool {
        let (Some(start), Some(job)) = (&self.wanted.scheduled_start, other.job) else {
            return false;
        };
        let is_recent = matches!(start.every, Every::Interval(length) if job.started + length * 3 / 4 >= self.start);
        other.round >= self.round || is_recent
    }
}

impl World {
    fn require(&mut self, promise: &'static str, holds: bool) {
        if !holds {
            self.broken.get_or_insert(promise);
        }
    }

    /// Returns whether the job of `other` counts for the due time of `run`. The store remembers only the
    /// latest due time, so a run that begins late counts for that one.
    fn serves(&self, other: &Run, run: &Run) -> bool {
        let mut later_runs = self.runs.iter().filter(|later| later.round >= run.round);
        let began_after = |later: &Run| match (later.job, other.job) {
            (Some(theirs), Some(own)) => theirs.started < own.started,
            _ => false,
        };
        run.is_served_by(other) || later_runs.any(began_after)
    }

    fn state(&self, grant: &Grant) -> Option<State> {
        let row = self.memory.keys.get(&grant.key)?.get(&grant.slot)?;
        let (state, _) = row.state(self.memory.now)?;
        (row.grant == *grant).then_some(state)
    }

    /// A slot has one row, so this also checks mutual exclusion.
    pub(super) fn check_leases(&mut self) {
        let mut working = self.runs.iter().filter(|run| run.needs_lease());
        let holds = working.all(|run| self.state(run.grant()).is_some_and(State::is_live));
        self.require("a job lives only as long as its lease", holds);
    }

    pub(super) fn check_start(&mut self, id: usize) {
        let run = &self.runs[id];
        if run.truth.removed {
            return;
        }
        let earlier = || self.runs.iter().filter(|other| other.job.is_some());
        let agree = earlier()
            .filter(|other| other.needs_lease())
            .all(|other| other.wanted.terms.slots == run.wanted.terms.slots);
        let rises = earlier()
            .map(Run::grant)
            .filter(|other| {
                other.slot == run.grant().slot || other.is_shared() != run.grant().is_shared()
            })
            .all(|other| other.token < run.grant().token);

        // The store remembers only the latest due time.
        let is_latest = earlier().all(|other| other.round <= run.round);
        let asked = run.when(run.granted.as_ref().expect("a grant").sent);
        let recorded = |success| {
            earlier()
                .filter(|other| is_latest && other.round == run.round)
                .filter_map(|other| other.truth.recorded)
                .filter(|(at, succeeded)| *at < asked && *succeeded == success)
                .count()
        };
        let is_first = recorded(true) == 0;
        let tries = run
            .wanted
            .scheduled_start
            .as_ref()
            .and_then(|start| start.policy.tries);
        let may_try = tries.is_none_or(|tries| recorded(false) < tries.into());

        // A host that is alive records its success, however late, before a standby takes over.
        let is_awaited = |other: &Run| {
            let has_succeeded = other
                .job
                .is_some_and(|job| job.ended == Some(SUCCESS) && !job.was_stopped);
            let has_died = other.machine.is_none() && !other.truth.gave_up && !other.truth.released;
            other.round == run.round && has_succeeded && !has_died
        };
        let is_ordinary_start = self.options.is_ordinary && run.wanted.scheduled_start.is_some();
        let repeats_success = is_ordinary_start && is_latest && earlier().any(is_awaited);

        let number = |run: &Run| match run.wanted.condition {
            Some(Condition::Order(number)) => number,
            _ => 0,
        };
        let is_in_order = earlier().all(|other| number(other) <= number(run));

        self.require("a lower number does not follow a higher one", is_in_order);
        self.require("running jobs agree on the number of slots", agree);
        self.require("a later job has a larger token", rises);
        self.require("a recorded success is not repeated", is_first);
        self.require("an outage does not repeat a success", !repeats_success);
        self.require("--tries limits the failures", may_try);
    }

    pub(super) fn check_reply(&mut self, id: usize, call: &Call, reply: &Reply) {
        let mut truth = self.runs[id].truth;
        match (call, reply) {
            (Call::Renew(grant, _), Reply::Renewed(Ok(Renewed::Extended))) => {
                // A waiting writer has a second lease, which outlasts the job's if its removal has failed.
                let has_ended = (truth.revoked || truth.released) && grant.slot != INTENT_SLOT;
                let holds = self.state(grant).is_some() && !has_ended;
                self.require("only a lease that is held is renewed", holds);
            }
            (Call::Release(grant, ..), Reply::Released(Ok(answer))) => {
                self.note_release(id, grant, *answer, &mut truth)
            }
            (Call::FinishScheduled(_, _, entry, _), Reply::Released(Ok(answer))) => {
                self.note_release(id, &entry.grant, *answer, &mut truth);
                if truth.released && entry.ending == Ending::Exited {
                    truth.recorded.get_or_insert((self.now, entry.succeeded()));
                }
            }
            _ => {}
        }
        self.runs[id].truth = truth;
    }

    fn note_release(&self, id: usize, grant: &Grant, answer: Released, truth: &mut Truth) {
        let run = &self.runs[id];
        if run.granted.is_some() && run.grant() == grant {
            truth.looks_removed |= truth.released && self.state(grant).is_none();
            truth.released |= answer == Released::Released;
        }
    }

    pub(super) fn check_refusal(&mut self, id: usize, refusal: &Refusal) {
        let run = &self.runs[id];
        let serving = || self.runs.iter().filter(|other| self.serves(other, run));
        let (promise, holds) = match refusal {
            Refusal::Skipped(SkipReason::Done { .. }, _) => (
                "a job that is said to be done has succeeded",
                serving().any(|other| other.job.is_some_and(|job| job.ended == Some(SUCCESS))),
            ),
            Refusal::Skipped(SkipReason::OutOfTries(count), _) => {
                // The store cannot tell whether a host died before or after its job started.
                // A host that was paused until its lease expired also looks dead to the store.
                let unproven = self.runs.iter().map(|other| {
                    let jobs = usize::from(other.job.is_some());
                    other.truth.announcements.saturating_sub(jobs)
                });
                let failures = serving().count() + unproven.sum::<usize>();
                ("each failure counts once", failures >= usize::from(*count))
            }
            Refusal::Skipped(SkipReason::Running, _) if self.options.is_ordinary => (
                "nobody leaves the job to a dead host",
                serving().any(|other| other.machine.is_some() || other.truth.released),
            ),
            _ if self.options.is_ordinary => ("a small fault costs no run", false),
            Refusal::Busy(rows) | Refusal::Skipped(_, rows) | Refusal::SlotsDiffer(rows) => (
                "a key is busy only because of others",
                rows.iter().any(|row| row.claimant != run.wanted.claimant),
            ),
            Refusal::Marked(mark) => (
                "a mark turns away only other runs",
                mark.setter != run.wanted.claimant,
            ),
            Refusal::Failed(_)
            | Refusal::WaitEndedInOutage(_)
            | Refusal::Interrupted(_)
            | Refusal::ThreadDied => ("an error has a cause", run.truth.troubled),
        };
        self.require(promise, holds);
    }

    pub(super) fn check_outcome(&mut self, id: usize, outcome: &Outcome) {
        let Run { truth, job, .. } = self.runs[id];
        let has_cause = truth.troubled || truth.revoked || truth.removed;
        let is_true = match (outcome, job) {
            (Outcome::Ended(ended), Some(job)) => {
                job.ended == Some(*ended) && job.deadline.is_some()
            }
            (Outcome::Lost(..), Some(job)) => job.was_stopped && has_cause,
            (Outcome::Timeout(_), Some(job)) => job.was_stopped,
            (Outcome::Unproven(_) | Outcome::Interrupted(_), None) => has_cause,
            _ => false,
        };
        self.require("the exit status is true", is_true);
        self.require(
            "no job outlives its run",
            job.is_none_or(|job| !job.is_alive),
        );
        if truth.warned_of_loss {
            self.require("no false alarm", truth.removed || truth.looks_removed);
        } else if truth.removed_under_job && !truth.troubled {
            self.require(
                "a removal is reported",
                matches!(outcome, Outcome::Lost(..)),
            );
        }
        if self.options.plan.runs_once && *outcome == Outcome::Ended(SUCCESS) && truth.gave_up {
            let now = self.runs[id].clock(self.now);
            let granted = self.runs[id].granted.as_ref().expect("a grant");
            let is_over = job.is_some_and(|job| job.deadline <= Some(now))
                && granted.standbys_wait_until <= Some(now);
            self.require(
                "a success is retried until its lease ends and the standbys give up",
                is_over || truth.signalled,
            );
        }
    }

    pub(super) fn check_all_ended(&mut self) {
        let holds = self.runs.iter().all(|run| run.machine.is_none());
        self.require("every run ends", holds);
    }
}
