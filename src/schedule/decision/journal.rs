//! Which entries of the [`Journal`] belong to a start, and how they change when its run begins.

use super::due::Due;
use crate::lock::{Token, to_millis};
use crate::records::Journal;
use crate::records::journal::{DueRecord, RunRecord};
use crate::system::moment::HostTime;

impl DueRecord {
    /// Returns the first start.
    pub(in crate::schedule) fn started(&self) -> HostTime {
        self.stamp.at.plus_millis(self.delay)
    }

    /// Returns whether this is the record of a start's due time. What a fast clock has done ahead
    /// of time does not count for a host whose clock is right.
    fn belongs_to(&self, due: &Due) -> bool {
        let is_ahead_of_time = self.skew > 0 && due.admission.skew == 0;
        due.matches(self.stamp) && !is_ahead_of_time
    }
}

impl RunRecord {
    /// Returns whether a start has begun this run itself, in a call that it repeats.
    pub(super) fn is_run_of(&self, due: &Due) -> bool {
        self.started == due.started && self.job == due.identity.job
    }
}

impl Journal {
    /// Returns the record of a start's due time.
    pub(in crate::schedule) fn record(&self, due: &Due) -> Option<&DueRecord> {
        self.position(due).map(|index| &self.dues[index])
    }

    /// Returns the record of a start's due time, and adds it if this start is the first.
    pub(in crate::schedule) fn record_or_add(&mut self, due: &Due) -> &mut DueRecord {
        if let Some(index) = self.position(due) {
            return &mut self.dues[index];
        }
        let index = self.dues.len();
        self.dues.push(DueRecord {
            stamp: due.stamp(),
            host: due.host().to_owned(),
            delay: due.started.millis_after(due.at),
            skew: due.admission.skew,
            manual: due.trigger.is_manual(),
            ..DueRecord::default()
        });
        &mut self.dues[index]
    }

    pub(in crate::schedule) fn position(&self, due: &Due) -> Option<usize> {
        self.dues.iter().rposition(|record| record.belongs_to(due))
    }

    /// Returns the last run, if it was for the due time of a start.
    pub(in crate::schedule) fn run_for(&self, due: &Due) -> Option<&RunRecord> {
        let due_time = self.record(due)?.stamp.at;
        self.run.as_ref().filter(|run| run.due == due_time)
    }

    /// Returns how many runs of other starts have begun for a due time, and have had no result: they
    /// were interrupted, or are still going.
    pub(in crate::schedule) fn unfinished_runs(&self, due: &Due) -> u16 {
        let earlier = self.record(due).map_or(0, |record| record.deaths);
        match self.run_for(due) {
            Some(last) if !last.ended && !last.is_run_of(due) => earlier.saturating_add(1),
            _ => earlier,
        }
    }

    /// Returns whether the run with this token has been recorded, or a later one. A call may be
    /// repeated, or arrive late.
    pub(in crate::schedule) fn has_begun(&self, due: &Due, Token(token): Token) -> bool {
        self.run_for(due).is_some_and(|run| token <= run.token)
    }

    /// Records that a run begins, so that it is known even if it takes its host down.
    pub(in crate::schedule) fn begin_run(&mut self, due: &Due, Token(token): Token) {
        if self.has_begun(due, Token(token)) {
            return;
        }
        // This start has the lock, so a run that has not ended was interrupted.
        let deaths = self.unfinished_runs(due);
        let record = self.record_or_add(due);
        record.deaths = deaths;
        let due_time = record.stamp.at;
        self.run = Some(RunRecord {
            due: due_time,
            started: due.started,
            token,
            job: due.identity.job.clone(),
            manual: due.trigger.is_manual(),
            ended: false,
        });
        if due.admission.skew > 0
            && let Some(clock) = &mut self.clock
        {
            clock.token = token;
        }
    }

    /// Keeps a start's grace and the offset of its zone. Another host needs them to tell when the
    /// job is overdue.
    pub(in crate::schedule) fn set_grace_and_offset(&mut self, due: &Due) {
        self.grace = due.policy.grace.map(to_millis);
        let calendar = due.calendar();
        self.offset = calendar.and_then(|calendar| calendar.nameless_offset(due.next));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{at, hourly, skew_of, start};

    #[test]
    fn starts_for_one_due_time_share_the_record_of_the_first() {
        let mut journal = Journal::default();
        journal.record_or_add(&start("web-1", "report", 61));
        let record = journal.record_or_add(&start("web-2", "report", 62));
        assert_eq!(record.host, "web-1");
        assert_eq!(record.started(), at(61));
        assert_eq!(journal.record(&hourly(120)), None);
    }

    #[test]
    fn a_record_by_a_fast_clock_does_not_count_for_a_right_one() {
        let mut fast = hourly(120);
        fast.admission.skew = skew_of(60);
        let mut journal = Journal::default();
        journal.record_or_add(&fast);
        assert!(journal.record(&fast).is_some());
        assert_eq!(journal.record(&hourly(120)), None);
    }

    #[test]
    fn a_run_that_never_ended_is_a_death_once_another_begins() {
        let first = start("web-1", "report", 60);
        let second = start("web-2", "report", 60);
        let mut journal = Journal::default();
        journal.begin_run(&first, Token(1));
        assert_eq!(journal.unfinished_runs(&first), 0);
        assert_eq!(journal.unfinished_runs(&second), 1);
        journal.begin_run(&second, Token(2));
        assert_eq!(journal.dues[0].deaths, 1);
    }

    #[test]
    fn a_repeated_or_late_call_begins_no_run() {
        let mut journal = Journal::default();
        journal.begin_run(&start("web-2", "report", 60), Token(2));
        let before = journal.clone();
        journal.begin_run(&start("web-2", "report", 60), Token(2));
        journal.begin_run(&start("web-1", "report", 60), Token(1));
        assert_eq!(journal, before);
    }
}
