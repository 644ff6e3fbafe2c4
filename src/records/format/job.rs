//! Reads a [`Job`] from the rows of its key, and writes what a rule has changed.

use super::after::After;
use super::codec::{JobRecord, Record};
use super::journal::Journal;
use super::repeats::Repeats;
use super::schedule_row;
use crate::lock::rules::{self, Rows};
use crate::lock::{Holder, Key, Now, Row, SCHEDULE_SLOT, retired_slots};
use crate::records::job::Job;
use crate::records::roster::Roster;

/// Applies a rule to the job of a key, and writes the records that differ afterwards. The rule also
/// gets the key's leases and blocks. If the key has no schedule, it gets an [unknown](Job::is_known) job.
pub(crate) fn change_job<T>(
    rows: &mut Rows,
    key: &Key,
    now: Now,
    rule: impl FnOnce(&mut Job, &[Holder]) -> T,
) -> T {
    let mut job = Job::read(key, rows, now);
    let before = Journal::from_job(&job);
    let answer = rule(&mut job, &rules::holders(rows, now));
    if job.is_known {
        job.count_change_since(&before);
        job.write(rows, before.revision, now);
    }
    answer
}

/// Removes the schedule or the service, and what `--once` and `--order` remember. Returns whether there was any.
pub(crate) fn retire(rows: &mut Rows) -> bool {
    let count_before = rows.len();
    for slot in retired_slots() {
        rows.remove(&slot);
    }
    rows.len() < count_before
}

impl Job {
    /// Reads the job in a key's rows, if the key has a schedule.
    pub(crate) fn from_rows(rows: &Rows, now: Now) -> Option<Self> {
        let key = &rows.get(&SCHEDULE_SLOT)?.grant.key;
        Some(Self::read(key, rows, now))
    }

    /// Reads the jobs in the rows of several keys, which are sorted by key.
    pub(crate) fn from_rows_of_keys(rows: impl IntoIterator<Item = (Row, Now)>) -> Vec<Self> {
        let mut rows = rows.into_iter().peekable();
        let mut jobs = Vec::new();
        while let Some((first, now)) = rows.next() {
            let key = first.grant.key.clone();
            let mut rows_of_key = Rows::from([(first.grant.slot, first)]);
            while let Some((row, _)) = rows.next_if(|(row, _)| row.grant.key == key) {
                rows_of_key.insert(row.grant.slot, row);
            }
            jobs.extend(Self::from_rows(&rows_of_key, now));
        }
        jobs
    }

    fn read(key: &Key, rows: &Rows, now: Now) -> Self {
        let mut job = Self::unknown(key.clone(), now.store_time());
        Repeats::read(rows).fill(&mut job);
        // Without a schedule, any other record is one that the `retire` of an earlier version has left behind.
        let Some(schedule) = rows.get(&SCHEDULE_SLOT) else {
            return job;
        };

        job.is_known = true;
        schedule_row::fill(&mut job, schedule, rows);
        Journal::read(rows).fill(&mut job);
        job.times.moves = JobRecord::read(rows);
        After::read(rows).fill(&mut job);
        job.coverage = JobRecord::read(rows);
        job.late_runs = JobRecord::read(rows);
        job.evidence.origins = JobRecord::read(rows);
        job.evidence.variants = JobRecord::read(rows);
        job.roster = Roster::read(rows, job.revision);
        job.parse_calendar();
        job
    }

    fn write(self, rows: &mut Rows, read_revision: u64, now: Now) {
        let was_known = rows.contains_key(&SCHEDULE_SLOT);
        schedule_row::write(&self, rows, now);
        Repeats::from_job(&self).write(rows, now);
        if self.revision != read_revision {
            Journal::from_job(&self).write(rows, now);
        }
        if let Some(resolution) = self.done.resolution {
            resolution.write(rows, now);
        }
        After::new(&self.options.after, self.done.unscheduled_failure).write(rows, now);
        self.coverage.write(rows, now);
        self.late_runs.write(rows, now);
        self.evidence.origins.write(rows, now);
        self.evidence.variants.write(rows, now);
        // A job that is just being created has neither.
        if was_known {
            self.times.moves.write(rows, now);
            self.roster.write(rows, read_revision, now);
        }
    }

    /// Makes a check-in that overlaps with this change fail, so that it is repeated and sees the result.
    /// Rivals conflict only in a row that both write, so the journal gets a new revision even if it is unchanged.
    pub(crate) fn invalidate_check_ins(&mut self) {
        self.revision = self.revision.saturating_add(1);
    }

    fn count_change_since(&mut self, before: &Journal) {
        if self.revision == before.revision && Journal::from_job(self) != *before {
            self.invalidate_check_ins();
        }
    }

    /// Applies one of several steps of a rule as a change of its own. The next step sees the job
    /// [as it will be stored](Self::as_stored).
    pub(crate) fn apply_step(&mut self, step: impl FnOnce(&mut Self)) {
        let before = Journal::from_job(self);
        step(self);
        self.count_change_since(&before);
        *self = self.as_stored();
    }

    /// Returns the job as the next reader will find it: without the due times and runs that have no room,
    /// and with its calendar in the stored zone.
    pub(crate) fn as_stored(&self) -> Self {
        let mut journal = Journal::from_job(self);
        let mut repeats = Repeats::from_job(self);
        journal.fit();
        repeats.fit();

        let mut job = self.clone();
        journal.fill(&mut job);
        repeats.fill(&mut job);
        job.parse_calendar();
        job
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::JOURNAL_SLOT;
    use crate::records::format::codec;

    fn change(rows: &mut Rows, rule: impl FnOnce(&mut Job)) {
        let key = Key::from_store("k".into());
        change_job(rows, &key, Now::default(), |job, _| rule(job));
    }

    fn known_job() -> Rows {
        let mut rows = Rows::new();
        change(&mut rows, |job| job.is_known = true);
        rows
    }

    #[test]
    fn nothing_is_stored_for_an_unknown_job() {
        let mut rows = Rows::new();
        change(&mut rows, |job| job.options.at_most_once = true);
        assert!(rows.is_empty());
    }

    #[test]
    fn only_the_records_that_differ_are_written() {
        let mut rows = known_job();
        change(&mut rows, |job| job.options.at_most_once = true);
        let before = rows.clone();

        change(&mut rows, |job| job.times.zone_offset = Some(3600));
        assert!(rows.remove(&JOURNAL_SLOT).is_some());
        assert_eq!(rows, before);
    }

    #[test]
    fn each_change_of_the_journal_raises_its_revision_once() {
        let mut rows = known_job();
        let mut revision_after = |rule: fn(&mut Job)| {
            change(&mut rows, rule);
            Journal::read(&rows).revision
        };

        assert_eq!(revision_after(|job| job.times.zone_offset = Some(1)), 1);
        assert_eq!(revision_after(|job| job.times.zone_offset = Some(1)), 1);
        assert_eq!(revision_after(Job::invalidate_check_ins), 2);
        let two_steps = |job: &mut Job| {
            job.apply_step(|job| job.times.zone_offset = Some(2));
            job.apply_step(|job| job.times.zone_offset = Some(3));
        };
        assert_eq!(revision_after(two_steps), 4);
    }

    #[test]
    fn a_journal_without_a_schedule_reads_as_empty() {
        let key = Key::from_store("k".into());
        let row = codec::json_row(&key, JOURNAL_SLOT, r#"{"revision":3}"#, Now::default());
        let job = Job::read(&key, &Rows::from([(JOURNAL_SLOT, row)]), Now::default());
        assert_eq!(Journal::from_job(&job), Journal::default());
    }
}
