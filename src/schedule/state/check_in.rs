//! What a start records, and what it has to report. Most starts of a fleet bring no news, and so
//! write nothing.

use std::time::Duration;

use super::ScheduleState;
use crate::lock::rules::Rows;
use crate::lock::{Holder, Key, Now, SCHEDULE_SLOT, Terms, Token, after, millis, rules};
use crate::schedule::due::{DAY, HOUR, MINUTE, default_grace};
use crate::schedule::journal::{Conflict, EXAMPLES, Journal, LastRun, WrongClock};
use crate::schedule::{Decision, Due, Mismatch, SkipReason, last_success};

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
        let before = Journal::of(rows);
        let stored = rows.get(&SCHEDULE_SLOT).cloned();
        let is_known = stored.is_some();
        let row = stored.unwrap_or_else(|| last_success::first_row(&self.key, &self.due, now));
        let mut schedule = ScheduleState::read(&row, before.clone(), now);
        let decision = schedule.decide(self, rules::holders(rows, now));
        // A job is expected from its first start on, unless an alarm could only be false.
        if !is_known && !matches!(decision.skip_reason, Some(SkipReason::Done { .. })) {
            rows.insert(SCHEDULE_SLOT, row);
            schedule.journal.follow(&decision.due);
        }
        if schedule.journal != before {
            schedule.journal.clone().write(rows, now);
        }
        schedule.decision = Some(Box::new(decision));
        schedule
    }
}

impl ScheduleState {
    fn decide(&mut self, call: &CheckIn, holders: Vec<Holder>) -> Decision {
        let (mut due, mut mismatch) = (call.due.clone(), None);
        let is_arriving = call.stage == Stage::Arriving;
        if is_arriving {
            let fitted = self
                .calendar
                .as_ref()
                .filter(|_| self.was_started_on_time());
            due = due.in_best_zone(fitted);
            (due, mismatch) = self.check_clock(due, call.waited);
        }
        let has_wrong_clock = due.started != call.due.started;
        due.last_due = self.last_due(&due);
        let others = match call.stage {
            Stage::Granted(_) => &[][..],
            _ => &holders,
        };
        let skip_reason = self.skip_reason(&due, others, call.waited);
        let is_open = !skip_reason.as_ref().is_some_and(SkipReason::is_final);
        let is_taken = holders.iter().any(|row| row.excludes(&Terms::default()));
        let polls = match call.stage {
            Stage::Arriving => !self.count_start(&due, is_open) && is_open,
            Stage::Polling => is_taken && is_open,
            Stage::Refused | Stage::Granted(_) => false,
        };
        if skip_reason.as_ref().is_some_and(SkipReason::is_served) && !due.attended {
            if is_arriving && !has_wrong_clock && !due.catches_up {
                mismatch = self.check_fit(&due, &holders);
            }
            mismatch = self.check_job(&due).or(mismatch);
        }
        if let (Stage::Granted(token), None) = (call.stage, &skip_reason) {
            self.begin_run(&due, token);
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
        self.decision.as_ref().is_some_and(|it| it.polls)
    }

    /// Counts a start, and returns whether it may join the key's queue.
    fn count_start(&mut self, due: &Due, is_open: bool) -> bool {
        let record = self.journal.open(due);
        let is_among_first = usize::from(record.starts) < EXAMPLES;
        record.starts += u8::from(is_among_first && is_open);
        is_among_first || due.attended
    }

    /// Returns the due time of the last success before that of a start.
    fn last_due(&self, due: &Due) -> Option<i64> {
        let noted = self.notes.due.filter(|_| self.notes.done);
        let recorded = [noted.map(|stamp| stamp.at), self.journal.last_due];
        let is_earlier = |at: &i64| *at < due.at;
        // Version 0.1 and runs without `--every` note only when they ended.
        let derived = || {
            self.schedule.host.as_ref()?;
            let began = self.since() - after(0, self.took().unwrap_or_default());
            Some(Due::new(self.every(), began).at).filter(is_earlier)
        };
        let recorded = recorded.into_iter().flatten().filter(is_earlier).max();
        recorded.or_else(derived)
    }

    /// Compares the host's clock with the store's. If they disagree, either may be wrong, so the
    /// host goes by its own until another start has sided with the store.
    fn check_clock(&mut self, mut due: Due, waited: Duration) -> (Due, Option<Mismatch>) {
        let (skew, now) = (
            after(due.started, waited).saturating_sub(self.now),
            self.now,
        );
        let tolerance = default_grace(due.spacing());
        let is_near =
            |moment: i64| millis(moment.saturating_sub(now).saturating_abs()) <= tolerance;
        // An interval counts by the store's clock alone.
        if is_near(now.saturating_add(skew)) || due.calendar().is_none() {
            self.journal
                .clock
                .iter_mut()
                .for_each(|it| it.refuted = true);
            return (due, None);
        }
        let host = due.job.host.clone();
        let known = self.wrong_clock().cloned().unwrap_or_default();
        let mut records = self.journal.dues.iter();
        let refuted = known.refuted
            || records.any(|it| it.skew == 0 && it.host != host && is_near(it.started()));
        // Hosts that start together share one entry.
        let is_news = !is_near(known.at);
        let clock = WrongClock {
            host: host.clone(),
            skew,
            at: now,
            ..known.clone()
        };
        self.journal.clock = Some(WrongClock {
            refuted,
            ..if is_news { clock } else { known }
        });
        if !refuted {
            due.skew = skew;
            return (due, None);
        }
        let due = due.moved(due.every.clone(), due.started - skew);
        (due, is_news.then_some(Mismatch::Clock { host, skew }))
    }

    /// Records a start that runs nothing, if it is within the grace neither of its due time nor
    /// of the start that served it. Returns the mismatch if this start is the one to report it.
    fn check_fit(&mut self, due: &Due, holders: &[Holder]) -> Option<Mismatch> {
        if due.is_on_time() || self.since_serving_start(due, holders) <= due.grace() {
            return None;
        }
        let dropped = &mut self.journal.open(due).dropped;
        // The first host of the fleet stands for all. Its call may be repeated.
        match dropped.last().map(|at| due.started.saturating_sub(*at)) {
            Some(0) => {}
            Some(apart) if millis(apart) < due.grace().min(MINUTE / 2) => return None,
            _ => dropped.push(due.started),
        }
        let is_first = dropped.len() == 1;
        dropped.drain(..dropped.len().saturating_sub(EXAMPLES));
        let found = self.describe_starts(due.calendar());
        // If another zone explains all starts, each is a due time of its own to the scheduler.
        let is_other_zone = matches!(found, Mismatch::Starts { offset, .. } if offset.is_some());
        (is_first || is_other_zone).then_some(found)
    }

    fn since_serving_start(&self, due: &Due, holders: &[Holder]) -> Duration {
        if let Some(run) = due.calendar().and(self.journal.run_for(due)) {
            return millis(due.started.saturating_sub(run.started));
        }
        // Intervals count by the store's clock, and earlier versions record no starts.
        let running = holders.iter().find(|row| row.is_running());
        let ended = self.schedule.ago + self.took().unwrap_or_default();
        running.map_or(ended, |run| run.held)
    }

    /// Records a start that is served by another command. One host that starts two programs
    /// together has two lines. Other commands may be versions of one job, until they come again:
    /// on one host, or after more time than a deployment takes.
    ///
    /// Returns the mismatch if this start is the one to report it.
    fn check_job(&mut self, due: &Due) -> Option<Mismatch> {
        let run = self.journal.run_for(due).filter(|run| !run.manual)?;
        let (at, own, other) = (run.due, &due.job, run.job.clone());
        let are_together = millis(due.started.saturating_sub(run.started)) < MINUTE;
        if own.id == other.id {
            return None;
        }
        let ids = [other.id, own.id];
        let is_known = |known: &Conflict| ids.iter().all(|id| known.ids.contains(id));
        let is_own_host = own.host == other.host;
        let goes_on = is_own_host || self.current_conflict().is_some();
        let slot = &mut self.journal.conflict;
        slot.take_if(|known| known.last != at && !(goes_on && is_known(known)));
        let conflict = slot.get_or_insert(Conflict {
            first: at,
            ..Conflict::default()
        });
        let is_reported = conflict.last == at && conflict.jobs.is_some();
        let age = millis(at.saturating_sub(conflict.first));
        // A day may have 23 hours.
        let persists = age >= DAY - HOUR || !age.is_zero() && is_own_host;
        let is_certain = own.schema != other.schema
            || is_own_host && are_together && own.program() != other.program()
            || is_known(conflict) && persists;
        for id in ids {
            if !conflict.ids.contains(&id) && conflict.ids.len() < EXAMPLES {
                conflict.ids.push(id);
            }
        }
        conflict.last = at;
        if is_reported || !is_certain && conflict.jobs.is_none() {
            return None;
        }
        let jobs = conflict.jobs.insert([other, own.clone()]);
        Some(Mismatch::Jobs(Box::new(jobs.clone())))
    }

    /// Records that a run begins, so that it is known even if it takes its host down.
    fn begin_run(&mut self, due: &Due, Token(token): Token) {
        let journal = &mut self.journal;
        // A call may be repeated, or arrive after that of a later run.
        if journal.run_for(due).is_some_and(|run| token <= run.token) {
            return;
        }
        let deaths = journal.unfinished(due);
        let record = journal.open(due);
        record.deaths = deaths;
        record.dropped.retain(|at| *at != due.started);
        journal.run = Some(LastRun {
            due: record.stamp.at,
            started: due.started,
            token,
            job: due.job.clone(),
            manual: due.attended,
            ended: false,
        });
        if let Some(clock) = journal.clock.as_mut().filter(|_| due.skew > 0) {
            clock.token = token;
        }
    }
}
