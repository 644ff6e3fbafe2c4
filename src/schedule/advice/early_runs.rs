//! Notices an interval job that keeps running too soon.
//!
//! A success covers only half an interval. So a weekly line with `--every 14d` runs every week, and
//! no invocation is ever skipped.

use std::time::Duration;

use super::evidence::{Advice, Observer};
use super::remarks::Mismatch;
use crate::records::journal::DueRecord;
use crate::schedule::decision::due::ScheduledStart;
use crate::schedule::decision::start::Trigger;

/// How many runs in a row have to be early. Fewer may be hosts that take over from each other.
const EARLY_RUNS_IN_A_ROW: usize = 3;

impl Observer<'_> {
    pub(super) fn check_for_early_runs(&mut self, start: &ScheduledStart) {
        if !start.is_interval() || start.trigger == Trigger::Reboot {
            return;
        }

        let Some(last) = self.job.records.due_record_index(start) else {
            return;
        };
        let Some(first) = last.checked_sub(EARLY_RUNS_IN_A_ROW) else {
            return;
        };
        let records = &mut self.job.records.due_times_mut()[first..=last];

        // Invocations that really were dropped already say that the job is started too often.
        if records.iter().any(DueRecord::has_skipped_starts) {
            return;
        }

        let are_all_early = records
            .windows(2)
            .all(|pair| is_early(&pair[0], &pair[1], start));
        if are_all_early {
            for record in &mut records[EARLY_RUNS_IN_A_ROW - 1..] {
                record.mark_as_early_run();
            }
        }
    }
}

/// Returns whether the scheduler started the job again too soon after a run that succeeded or was
/// resolved. With `--every 1h` and no `--grace`, that means two invocations less than 45 minutes
/// apart.
fn is_early(earlier: &DueRecord, later: &DueRecord, start: &ScheduledStart) -> bool {
    let interval = start.period();
    let tolerance = start.grace().max(interval / 4);
    let apart = later.stamp.at.since(earlier.stamp.at);
    let are_by_scheduler = [earlier, later]
        .iter()
        .all(|record| !record.is_first_start_intended() && record.skew == 0);

    are_by_scheduler
        && earlier.is_done()
        && earlier.has_interval(interval)
        && apart < interval.saturating_sub(tolerance)
}

impl Advice<'_> {
    /// Returns [`Mismatch::TooOften`] if one of the last two runs was early.
    pub(super) fn early_runs_mismatch(&self) -> Option<Mismatch> {
        let records = self.job.records.due_times();
        let mut last_two = records.iter().rev().take(2);
        if self.job.calendar.is_some() || !last_two.any(DueRecord::is_early_run) {
            return None;
        }

        let recent = &records[records.len().saturating_sub(EARLY_RUNS_IN_A_ROW)..];
        Some(Mismatch::TooOften {
            interval: self.job.interval(),
            runs: recent.iter().map(DueRecord::first_started_at).collect(),
        })
    }
}

impl DueRecord {
    /// Returns whether the record was made under `interval`. Its stamp, the stored form of a due
    /// time, ends halfway to the next due time.
    fn has_interval(&self, interval: Duration) -> bool {
        self.stamp.until == self.stamp.at + interval / 2
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{TestKey, interval};

    /// Runs a job with an interval of an hour, and returns whether it has a mismatch after each run.
    fn mismatches(minutes: &[u32]) -> Vec<bool> {
        let mut key = TestKey::default();
        let run = |minute: &u32| {
            key.run(&interval(*minute), 0);
            let mismatch = key.state(*minute).advice().mismatch();
            matches!(mismatch, Some(Mismatch::TooOften { .. }))
        };
        minutes.iter().map(run).collect()
    }

    #[test]
    fn the_third_early_run_in_a_row_is_a_mismatch_until_one_is_on_time() {
        let found = mismatches(&[60, 91, 122, 153, 184, 244]);
        assert_eq!(found, [false, false, false, true, true, false]);
    }

    #[test]
    fn runs_that_are_early_now_and_then_or_by_less_than_a_quarter_are_fine() {
        assert_eq!(mismatches(&[60, 91, 122, 182, 213, 244]), [false; 6]);
        assert_eq!(mismatches(&[60, 106, 152, 198, 244]), [false; 5]);
    }
}
