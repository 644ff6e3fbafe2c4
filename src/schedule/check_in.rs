//! What a start of a scheduled job records, and what it is told.
//!
//! Every host's scheduler starts the job, and only one should run it. So each start *checks in*:
//! it reads the job's state, adds what is new, and gets a [`Decision`]. It does so on arrival,
//! while it waits, and once more after its grant. Since a run checks out before its release, the
//! lock protects the decision to run like any other data.
//!
//! A check-in also looks for three mistakes in the setup, each in files of its own:
//!
//! | file | the mistake |
//! |---|---|
//! | `clock.rs` | the host's clock is wrong |
//! | `start_time.rs` | the scheduler starts the job at other times than `--every` says |
//! | `two_jobs.rs`, `clash.rs` | two different jobs use one key |
//!
//! Most starts of a fleet bring no news, and so write nothing.

mod clash;
mod clock;
mod last_try;
mod runner;
mod start_time;
mod two_jobs;
mod watch;
mod zone;

use std::time::Duration;

use self::clock::HostClock;
use super::decision::{Decision, SkipReason};
use super::due::Due;
use super::last_success;
use super::state::ScheduleState;
use crate::lock::rules::{self, Rows};
use crate::lock::{Holder, Key, Now, Terms, Token};
use crate::records::ScheduleRow;
use crate::system::moment::HostTime;

/// How many starts of one due time may ask for the key and wait in its queue. The others poll, so
/// that a large fleet does not use up the store's connections.
const QUEUE_PLACES: u8 = 4;

/// A start's call to the store.
#[derive(Clone, Debug, Hash)]
pub struct CheckIn {
    pub(crate) key: Key,
    pub(crate) due: Due,
    /// The time since the start.
    pub(crate) waited: Duration,
    pub(crate) stage: Stage,
}

/// How far a start has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Stage {
    /// This is its first call, before it asks for the key.
    Arriving,
    /// It stands by outside the key's queue, which only the first few starts join.
    Polling,
    /// It has asked for the key, and has been refused.
    Refused,
    /// It has the lease, and is about to run the job.
    Granted(Token),
}

impl CheckIn {
    /// Records the start, and returns the schedule state with the [`Decision`].
    pub(crate) fn apply(&self, rows: &mut Rows, now: Now) -> ScheduleState {
        let stored_row = ScheduleRow::read(rows);
        let is_unknown_job = stored_row.is_none();
        let mut row =
            stored_row.unwrap_or_else(|| last_success::first_row(&self.key, &self.due, now));
        let mut state = ScheduleState::from_records(&row, rows, now);
        let stored_journal = state.journal.clone();

        let decision = state.decide(self, rules::holders(rows, now));

        // A job is expected from its first start on. The exception is a key that has no schedule
        // but a success which still counts, as after `retire`. A new schedule would not know of
        // that success, and would soon call the job overdue.
        let is_done = matches!(decision.skip_reason, Some(SkipReason::Done { .. }));
        if is_unknown_job && !is_done {
            row.write(rows);
            state.journal.set_grace_and_offset(&decision.due);
        } else if is_done && state.has_to_adopt_named_zone(&decision.due) {
            row.set_times(decision.due.period(), decision.due.cron_expression());
            row.write(rows);
        }
        state.origins.clone().write(rows, now);
        state.coverage.clone().write(rows, now);
        state.variants.clone().write(rows, now);
        if state.journal != stored_journal {
            state.journal.clone().write(rows, now);
        }
        state.decision = Some(Box::new(decision));
        state
    }
}

impl ScheduleState {
    /// Answers a start. What has to be remembered goes into this copy of the journal, which the
    /// caller stores.
    fn decide(&mut self, call: &CheckIn, holders: Vec<Holder>) -> Decision {
        let is_arriving = call.stage == Stage::Arriving;

        // Which due time is this start for? That is settled on arrival, and later calls bring the
        // answer along.
        let mut due = call.due.clone();
        let mut clock = HostClock::Accepted;
        if is_arriving {
            due = self.choose_zone(due);
            clock = self.check_clock(&due, call.waited);
            due = clock.adjust(due);
        }
        due.last_due = self.last_success_before(&due);
        due.old_host.clone_from(&self.old_host);

        // Does the job still have to run? After its grant, no holder is in a start's way.
        let in_the_way: &[Holder] = match call.stage {
            Stage::Granted(_) => &[],
            Stage::Arriving | Stage::Polling | Stage::Refused => &holders,
        };
        let skip_reason = self.skip_reason(&due, in_the_way, call.waited);
        // Even a start that skips for now may have to take over from a run that fails.
        let may_be_needed = !skip_reason.as_ref().is_some_and(SkipReason::is_final);

        // Should it poll instead of asking for the key?
        let polls = match call.stage {
            Stage::Arriving => {
                let may_queue = self.take_queue_place(&due, may_be_needed);
                may_be_needed && !may_queue
            }
            Stage::Polling => may_be_needed && is_taken(&holders),
            Stage::Refused | Stage::Granted(_) => false,
        };

        if is_arriving && !due.attended {
            self.note_second_line(&due);
            let is_out_of_tries = matches!(skip_reason, Some(SkipReason::OutOfTries(_)));
            due.reports_last_try = is_out_of_tries && self.reports_last_try(&due);
        }

        self.follow_block(&holders);
        let gives_up = call.stage == Stage::Refused && skip_reason.is_none();
        due.is_block_reported =
            gives_up && !due.attended && self.has_reported_block(&due, &holders);

        // Is something wrong with the setup? Any start can show a wrong clock.
        let mut mismatch = clock.mismatch(&due);
        // If another run serves this start, that may hide a job which should have run. A person,
        // however, may start any command at any time.
        let is_served = skip_reason.as_ref().is_some_and(SkipReason::is_served);
        if is_served && !due.attended {
            let should_be_on_time = !clock.is_wrong() && !due.catches_up;
            if is_arriving && should_be_on_time {
                // The clock is not wrong, so this replaces nothing.
                mismatch = self.check_start_time(&due, &holders);
            }
            // Only one mismatch is reported, and two jobs are the gravest.
            let two_jobs = self.check_for_two_jobs(&due);
            // A start that stands by may yet take over, and would then print nothing.
            let ends_here = !may_be_needed || call.stage == Stage::Refused;
            let suspicion = self.check_for_variants(&due, ends_here);
            mismatch = two_jobs.or(suspicion).or(mismatch);
        }

        if let Stage::Granted(token) = call.stage
            && skip_reason.is_none()
        {
            // A second job that takes over would hide the failure of the first.
            if !due.attended {
                self.check_for_two_jobs_at_takeover(&due);
            }
            self.journal.begin_run(&due, token);
            self.note_runner(&due);
        }
        Decision {
            due,
            holders,
            skip_reason,
            mismatch,
            polls,
        }
    }

    /// Returns whether the start that has checked in is going to poll, for which it should keep
    /// no connection.
    pub(crate) fn polls(&self) -> bool {
        let decision = self.decision.as_ref();
        decision.is_some_and(|decision| decision.polls)
    }

    /// Makes sure that the due time has a record, and gives the start a place in the key's queue
    /// if it may be needed and one is left. Returns whether it may ask for the key, which a start
    /// by a person always may.
    fn take_queue_place(&mut self, due: &Due, may_be_needed: bool) -> bool {
        let record = self.journal.record_or_add(due);
        let has_place = record.starts < QUEUE_PLACES;
        if has_place && may_be_needed {
            record.starts += 1;
        }
        has_place || due.attended
    }

    /// Returns the due time of the last success before that of a start.
    fn last_success_before(&self, due: &Due) -> Option<HostTime> {
        let is_earlier = |at: &HostTime| *at < due.at;
        let in_note = match self.note.due {
            Some(stamp) if self.note.done => Some(stamp.at),
            _ => None,
        };
        let recorded = [in_note, self.journal.last_due].into_iter().flatten();
        let latest = recorded.filter(is_earlier).max();
        latest.or_else(|| self.estimated_last_due().filter(is_earlier))
    }

    /// Derives the due time of the last success from its end. Version 0.1 and runs without
    /// `--every` record nothing else.
    fn estimated_last_due(&self) -> Option<HostTime> {
        if !self.has_ever_succeeded() {
            return None;
        }
        let began = self.since() - self.took().unwrap_or_default();
        Some(self.every().due_time_of(began).taken_as_host_time())
    }
}

/// Returns whether a request for the key would be refused.
fn is_taken(holders: &[Holder]) -> bool {
    let terms = Terms::default();
    holders.iter().any(|holder| holder.excludes(&terms))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{TestKey, at, hourly};

    #[test]
    fn the_first_start_makes_the_job_known_and_has_to_run_it() {
        let mut key = TestKey::default();
        let decision = key.arrive(&hourly(60));
        assert_eq!(decision.skip_reason, None);
        assert_eq!(decision.mismatch, None);
        assert!(key.state(60).is_new());
    }

    #[test]
    fn a_start_after_the_success_skips_and_writes_nothing() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        let before = key.rows.clone();
        let decision = key.arrive(&hourly(62));
        assert!(matches!(
            decision.skip_reason,
            Some(SkipReason::Done { .. })
        ));
        assert!(!decision.polls);
        assert_eq!(key.rows, before);
    }

    #[test]
    fn four_starts_join_the_queue_and_the_others_poll() {
        let mut key = TestKey::default();
        let polls = [(); 6].map(|()| key.arrive(&hourly(60)).polls);
        assert_eq!(polls, [false, false, false, false, true, true]);

        let mut by_hand = hourly(60);
        by_hand.attended = true;
        assert!(!key.arrive(&by_hand).polls);
    }

    #[test]
    fn a_start_polls_only_while_the_key_is_taken() {
        let mut key = TestKey::default();
        key.hold(60);
        assert!(key.check_in(&hourly(60), Stage::Polling, 60).polls);
        assert!(!key.check_in(&hourly(60), Stage::Polling, 70).polls);
    }

    #[test]
    fn a_grant_begins_a_run_only_if_the_job_is_still_to_be_done() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        let last_token = |key: &TestKey| key.state(120).journal.run.map(|run| run.token);
        key.check_in(&hourly(60), Stage::Granted(Token(8)), 61);
        assert_eq!(last_token(&key), Some(1));
        key.check_in(&hourly(120), Stage::Granted(Token(9)), 120);
        assert_eq!(last_token(&key), Some(9));
    }

    #[test]
    fn a_start_learns_the_due_time_of_the_last_success() {
        let mut key = TestKey::default();
        assert_eq!(key.arrive(&hourly(60)).due.last_due, None);
        key.run(&hourly(60), 0);
        key.run(&hourly(120), 3);
        assert_eq!(key.arrive(&hourly(180)).due.last_due, Some(at(60)));
    }
}
