//! Evidence that the scheduler starts a job at other times than `--every` says: too often, too
//! late or too rarely.

use std::ops::RangeInclusive;
use std::time::Duration;

use jiff::tz::{Offset, TimeZone};

use super::evidence::Advice;
use super::remarks::Mismatch;
use crate::records::{Calendar, DueRecord, keep_last};
use crate::schedule::decision::due::{DAY, HOUR, MINUTE};
use crate::system::moment::{HostTime, StoreTime};

/// How many due times a description looks at, and how many invocations it shows.
const EXAMPLES: usize = 4;

impl<'a> Advice<'a> {
    /// Describes the invocations if they keep coming at the wrong times.
    pub(super) fn start_times_mismatch(&self) -> Option<Mismatch> {
        if !self.has_start_time_mismatch() {
            return None;
        }
        Some(self.describe_latest_starts())
    }

    /// Describes the invocations if even one was dropped at the last two due times.
    pub(super) fn dropped_start_mismatch(&self) -> Option<Mismatch> {
        if count_dropped(&self.latest_records(2)) == 0 {
            return None;
        }
        Some(self.describe_latest_starts())
    }

    fn describe_latest_starts(&self) -> Mismatch {
        self.describe_starts(self.job.times.calendar.as_ref())
    }

    /// Returns whether the invocation times are a mismatch. Dropped invocations count as soon as
    /// they recur. Late or rare invocations count only if the job is overdue.
    fn has_start_time_mismatch(&self) -> bool {
        let last_two = self.latest_records(2);
        let are_dropped = count_dropped(&last_two) >= 2;
        if !self.job.is_overdue() {
            return are_dropped;
        }

        let [previous, last] = last_two[..] else {
            return false;
        };
        // If the invocations have stopped altogether, that is why the job is overdue.
        let usual_pause = last
            .first_started_at()
            .since(previous.first_started_at())
            .max(DAY);
        let have_stopped = self.job.now > last.last_start() + (usual_pause + HOUR);
        let are_late = self.is_late(previous) && self.is_late(last);
        !have_stopped && (are_dropped || are_late || self.are_starts_too_rare())
    }

    /// Returns the last `count` records of due times under the latest crontab line, oldest first.
    fn latest_records(&self, count: usize) -> Vec<&DueRecord> {
        let Some(last) = self.job.due_times.last() else {
            return Vec::new();
        };

        let mut records: Vec<_> = self.job.due_times.iter().collect();
        records.retain(|record| record.stamp.line == last.stamp.line);
        keep_last(&mut records, count);
        records
    }

    /// Returns whether the first invocation of a due time came from the scheduler, and after the
    /// grace.
    fn is_late(&self, record: &DueRecord) -> bool {
        !record.is_first_start_intended
            && self
                .job
                .is_past_grace(record.stamp.at, record.first_started_at())
    }

    /// Returns the host and the time of the last recorded invocation that no success has followed.
    pub(crate) fn last_start(&self) -> Option<(&'a str, StoreTime)> {
        self.job
            .due_times
            .iter()
            .filter(|record| !record.is_done || !record.dropped_starts.is_empty())
            .map(|record| (&*record.host, record.last_start()))
            .max_by_key(|(_, at)| *at)
    }

    /// Returns whether the last invocation was late, which may explain why the next has not come
    /// yet.
    pub(crate) fn was_started_late(&self) -> bool {
        let last = self.job.due_times.last();
        last.is_some_and(|record| self.is_late(record))
    }

    /// Returns whether a host came on time for one of these due times.
    pub(in crate::schedule) fn had_punctual_start_in(
        &self,
        span: RangeInclusive<StoreTime>,
    ) -> bool {
        self.job.due_times.iter().any(|record| {
            span.contains(&record.stamp.at.taken_as_store_time()) && !self.is_late(record)
        })
    }

    /// Returns whether each of the last two invocations followed a due time that had no invocation.
    fn are_starts_too_rare(&self) -> bool {
        let [first, second, third] = self.latest_records(3)[..] else {
            return false;
        };

        // After a change of time zone, recorded due times may not match the stored calendar. That
        // is not a skipped due time.
        let fit_calendar = [first, second, third]
            .iter()
            .all(|record| self.job.every().due_time_of(record.stamp.at) == record.stamp.at);
        // Manual runs and resolutions say nothing about the scheduler.
        let are_by_people = second.is_first_start_intended && third.is_first_start_intended;

        fit_calendar
            && !are_by_people
            && self.skips_a_due_time(first, second)
            && self.skips_a_due_time(second, third)
    }

    fn skips_a_due_time(&self, earlier: &DueRecord, later: &DueRecord) -> bool {
        let expected = self.job.next_due(earlier.stamp.at);
        self.job.is_past_grace(expected, later.stamp.at)
    }

    /// Describes the scheduler's last invocations, and looks for a zone in which `calendar`
    /// explains them.
    pub(super) fn describe_starts(&self, calendar: Option<&Calendar>) -> Mismatch {
        let records = self.latest_records(EXAMPLES);
        let mut starts = Vec::new();
        let mut longest_delay = Duration::ZERO;
        for record in &records {
            for started in record.starts_by_scheduler() {
                starts.push(started);
                longest_delay = longest_delay.max(started.since(record.stamp.at));
            }
        }
        starts.dedup();

        let offset = match calendar {
            Some(calendar) if longest_delay > MINUTE => {
                utc_offset_fitting_starts(&starts, calendar)
            }
            _ => None,
        };
        let last_is_late = records.last().is_some_and(|record| self.is_late(record));

        keep_last(&mut starts, EXAMPLES);
        Mismatch::Starts {
            starts,
            delay: calendar.map(|_| longest_delay),
            are_late: last_is_late && count_dropped(&records) == 0,
            offset,
        }
    }
}

impl DueRecord {
    /// Returns the time of the last recorded invocation, by the store's clock. A slightly early
    /// invocation counts as being at its due time.
    fn last_start(&self) -> StoreTime {
        let mut last = self.first_started_at().max(self.stamp.at);
        if let Some(dropped) = self.dropped_starts.last() {
            last = last.max(*dropped);
        }
        last.corrected_for(self.skew)
    }

    /// Returns the first invocation, unless a person made it, and then the dropped ones.
    fn starts_by_scheduler(&self) -> impl Iterator<Item = HostTime> {
        let first = (!self.is_first_start_intended).then(|| self.first_started_at());
        first.into_iter().chain(self.dropped_starts.iter().copied())
    }
}

fn count_dropped(records: &[&DueRecord]) -> usize {
    records
        .iter()
        .map(|record| record.dropped_starts.len())
        .sum()
}

/// Returns the nearest other offset from UTC, in seconds, at which each invocation is punctual.
/// Whole hours come before half hours.
fn utc_offset_fitting_starts(starts: &[HostTime], calendar: &Calendar) -> Option<i32> {
    let own = calendar.utc_offset(*starts.last()?);

    // The zones of the world lie between -12:00 and +14:00.
    let mut offsets: Vec<_> = (-24..=28).map(|half_hours| half_hours * 1800).collect();
    offsets.retain(|offset| *offset != own);
    offsets.sort_by_key(|offset: &i32| {
        let is_half_hour = offset % 3600 != 0;
        (is_half_hour, (offset - own).abs())
    });

    offsets.into_iter().find(|&seconds| {
        let Ok(offset) = Offset::from_seconds(seconds) else {
            return false;
        };
        let there = calendar.in_zone(TimeZone::fixed(offset));
        starts.iter().all(|started| is_punctual(*started, &there))
    })
}

/// Returns whether an invocation came within a minute of a due time. The invocation may be early,
/// because the host's clock may be a little behind the scheduler's.
fn is_punctual(started: HostTime, calendar: &Calendar) -> bool {
    calendar.next_after(started - MINUTE) <= started + MINUTE
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{TestKey, at, hourly, interval};

    #[test]
    fn one_dropped_invocation_is_occasional_and_two_are_a_mismatch() {
        let mut key = TestKey::with_successes(&[60]);
        key.arrive(&hourly(80));
        assert_eq!(key.state(80).advice().mismatch(), None);
        assert!(key.state(80).advice().occasional_mismatch().is_some());
        key.arrive(&hourly(100));
        let expected = Mismatch::Starts {
            starts: vec![at(60), at(80), at(100)],
            delay: Some(40 * MINUTE),
            are_late: false,
            offset: None,
        };
        assert_eq!(key.state(100).advice().mismatch(), Some(expected));
    }

    #[test]
    fn late_invocations_are_a_mismatch_only_while_the_job_is_overdue() {
        let key = TestKey::with_successes(&[80, 140]);
        assert_eq!(key.state(150).advice().mismatch(), None);
        let mismatch = key.state(196).advice().mismatch();
        assert!(matches!(mismatch, Some(Mismatch::Starts { are_late, .. }) if are_late));
    }

    #[test]
    fn late_invocations_are_no_mismatch_once_none_has_come_for_25_hours() {
        let key = TestKey::with_successes(&[80, 140]);
        assert!(key.state(140 + 25 * 60).advice().mismatch().is_some());
        assert_eq!(key.state(141 + 25 * 60).advice().mismatch(), None);
    }

    #[test]
    fn invocations_are_rare_once_they_have_skipped_a_due_time_twice() {
        assert_eq!(
            TestKey::with_successes(&[60, 180])
                .state(260)
                .advice()
                .mismatch(),
            None
        );
        assert!(
            TestKey::with_successes(&[60, 180, 300])
                .state(380)
                .advice()
                .mismatch()
                .is_some()
        );
    }

    #[test]
    fn the_invocations_before_a_change_of_the_times_are_not_rare() {
        let mut key = TestKey::with_successes(&[60, 120, 180]);
        key.change(crate::schedule::fixtures::now(180), |job| {
            job.set_times(HOUR, Some("CRON_TZ=UTC 20 * * * *".to_owned()))
        });
        assert!(key.state(280).is_overdue());
        assert_eq!(key.state(280).advice().mismatch(), None);
    }

    #[test]
    fn the_nearest_zone_in_which_all_invocations_are_punctual_is_suggested() {
        let nightly = "CRON_TZ=UTC 0 2 * * *".parse().expect("a calendar");
        let offset = |minutes: [u32; 2]| utc_offset_fitting_starts(&minutes.map(at), &nightly);
        assert_eq!(offset([60, 25 * 60]), Some(3600));
        assert_eq!(offset([60, 25 * 60 + 10]), None);
    }

    #[test]
    fn the_mismatch_of_an_interval_job_reports_no_delay() {
        let mut key = TestKey::default();
        key.run(&interval(60), 0);
        let mismatch = key.state(80).advice().describe_starts(None);
        assert!(matches!(mismatch, Mismatch::Starts { delay: None, .. }));
    }
}
