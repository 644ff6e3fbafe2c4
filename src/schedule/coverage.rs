//! Tracks a key's crontab lines after another line has replaced them.
//!
//! A job is overdue by the line that ran last, so editing or removing a line raises no alarm. But a key
//! may also have two lines, say for weekdays and for Sundays. So a replaced line is still tracked,
//! without alarms. Its due times count as missed only if that line runs again.

use std::time::Duration;

use super::decision::due::{DAY, Every, MINUTE, ScheduledStart};
use super::missed::MISSED_MAX;
use crate::lock::{Entry, to_millis};
use crate::records::coverage::ReplacedLine;
use crate::records::{Calendar, Job, Missed};
use crate::system::moment::{HostTime, StoreTime};

/// The minimum time for which a replaced line is tracked. Tracking costs one write per success.
const MIN_TRACKING_TIME: Duration = DAY.saturating_mul(60);

impl Job {
    /// Brings the coverage up to date with a run that has yet to be recorded. Adds the gap that the run ends.
    /// Once the run is recorded, call [`Self::mark_lines_as_current`].
    pub(super) fn update_coverage(&mut self, entry: &Entry, start: &ScheduledStart) {
        let mut lines = self.coverage.lines.clone();
        if !self.are_lines_current() {
            // Some successes did not update this record, and only the last is known. So assume that every
            // due time before it had a success.
            for line in &mut lines {
                line.count_misses_until(self.done.since.taken_as_host_time(), |_| true);
            }
        }
        lines.extend(self.line_replaced_by(start));

        if entry.succeeded() {
            let clamped = self.clamp_start_to_store_clock(start, entry);
            if let Some(gap) = self.apply_success_to_lines(&mut lines, &clamped) {
                self.gaps.add(gap);
            }
            self.coverage.overrun = self.overrun_after(entry, start);
            self.coverage.long_run = self.long_run_after(entry);
        } else if let Some(block) = &mut self.coverage.maintenance
            // The block may only have delayed this run, so it must not excuse the failure.
            && block.until > self.now.min(start.due_at.taken_as_store_time())
        {
            block.start_after_failure(self.now);
        }

        lines.retain(|line| line.is_tracked(self.now));
        self.coverage.lines = lines;
    }

    /// Returns whether the replaced lines know of the last success.
    pub(super) fn are_lines_current(&self) -> bool {
        self.coverage.fingerprint == u64::from(self.fingerprint())
    }

    pub(super) fn mark_lines_as_current(&mut self) {
        // Without lines, a success must not cost a write.
        self.coverage.fingerprint = match self.coverage.lines[..] {
            [] => 0,
            _ => self.fingerprint().into(),
        };
    }

    /// Stops tracking the job's stored line as a replaced one. A declaration has just brought it back,
    /// so its due times in between were never due.
    pub(super) fn forget_that_line_was_replaced(&mut self) {
        if let Some(calendar) = &self.times.calendar {
            let lines = &mut self.coverage.lines;
            lines.retain(|line| !line.has_fields_of(calendar));
        }
    }

    /// Tracks the line of `other` as a replaced one, because this job keeps its own times.
    pub(super) fn track_as_replaced(&mut self, other: &Self) {
        let Some(calendar) = &other.times.calendar else {
            return;
        };
        let lines = &self.coverage.lines;
        let is_own = self.times.calendar.as_ref().map(Calendar::fields) == Some(calendar.fields());
        if is_own || lines.iter().any(|line| line.has_fields_of(calendar)) {
            return;
        }

        self.coverage.lines.push(other.replaced_line(calendar));
        self.mark_lines_as_current();
    }

    fn replaced_line(&self, calendar: &Calendar) -> ReplacedLine {
        ReplacedLine {
            every: calendar.to_string(),
            grace: self.times.grace.map(to_millis),
            offset: self.times.zone_offset,
            since: self.now,
            next: self.first_open_in_current_schedule().taken_as_host_time(),
            ..ReplacedLine::default()
        }
    }

    /// Moves the invocation time of an interval job back to the latest that the store's clock
    /// allows. The host's clock is unchecked for intervals, and a fast clock would invent a gap.
    /// The store gives only an upper bound, because the report of the run's end may have been
    /// delayed.
    fn clamp_start_to_store_clock(&self, start: &ScheduledStart, entry: &Entry) -> ScheduledStart {
        let waited = entry.waited.unwrap_or_default();
        let latest = (self.now - entry.time_since_grant() - waited).taken_as_host_time();
        if start.is_interval() && start.started > latest {
            return start.rescheduled(start.every.clone(), latest);
        }
        start.clone()
    }

    /// Returns the job's stored line, if this run has a different line and the stored one is not tracked
    /// yet.
    fn line_replaced_by(&self, start: &ScheduledStart) -> Option<ReplacedLine> {
        let calendar = self.times.calendar.as_ref()?;
        let stays = start.calendar().map(Calendar::fields) == Some(calendar.fields());
        let known = &self.coverage.lines;
        if stays || known.iter().any(|line| line.has_fields_of(calendar)) {
            return None;
        }

        let mut line = self.replaced_line(calendar);
        line.alternates = known.iter().any(|other| {
            other.is_line_of(start) && start.previous.taken_as_store_time() <= other.since
        });

        // A line that was only declared may count from a due time that the last success has covered.
        let records = &self.due_times;
        let was_started = records.iter().any(|record| record.stamp.at == line.next);
        if !was_started && let Some(success) = self.last_success_before(start) {
            line.count_misses_until(success, |_| true);
        }
        Some(line)
    }

    /// Applies a success to the replaced lines, and returns the gap that it ends.
    fn apply_success_to_lines(
        &self,
        lines: &mut Vec<ReplacedLine>,
        start: &ScheduledStart,
    ) -> Option<Missed> {
        let gap = match lines.iter().position(|line| line.is_line_of(start)) {
            Some(index) => {
                let own_line = lines.remove(index);
                self.gap_of_replaced_line(&own_line, start)
            }
            None => self.new_gap_before(start),
        };

        // Lines that share runs also share gaps. Excuse due times in `gap`, to report them only
        // once.
        for line in lines {
            line.count_misses_until(start.due_at, |other| {
                gap.is_some_and(|gap| is_in_gap(other, gap))
            });
        }
        gap
    }

    /// Returns the due times that a replaced line has missed before `start`, its own next success.
    fn gap_of_replaced_line(&self, line: &ReplacedLine, start: &ScheduledStart) -> Option<Missed> {
        // This host may be in a different time zone from the host that last ran the line.
        let expected = ScheduledStart::starting_at(start.every.clone(), line.next);
        let first = if line.next < expected.due_at + expected.distance_to_adjacent_due_time() / 2 {
            expected.due_at
        } else {
            expected.next
        };

        let lately = Missed::before_start(first.taken_as_store_time(), start);
        let gap = Missed::join(line.missed, lately)?;

        // A repeated call to the store computes the same gap again.
        let is_known = self.gaps.last.is_some_and(|known| known.last == gap.last);
        if is_known { None } else { Some(gap) }
    }
}

/// Returns whether the due time of `start` lies in another line's gap, or near enough to share a run
/// with its first or last due time.
fn is_in_gap(start: &ScheduledStart, gap: Missed) -> bool {
    let earliest = start.earliest_run_that_counts();
    let latest = start.due_at + start.due_at.since(earliest);
    gap.last.taken_as_host_time() > earliest && gap.first.taken_as_host_time() < latest
}

impl ReplacedLine {
    fn calendar(&self) -> Option<Calendar> {
        let calendar = self.every.parse::<Calendar>().ok()?;
        Some(calendar.with_default_offset(self.offset, self.next))
    }

    fn has_fields_of(&self, other: &Calendar) -> bool {
        self.calendar()
            .is_some_and(|own| own.fields() == other.fields())
    }

    fn is_line_of(&self, start: &ScheduledStart) -> bool {
        start
            .calendar()
            .is_some_and(|other| self.has_fields_of(other))
    }

    /// Returns how close to a due time another line's success must be to cover it. A job that was
    /// moved by a few hours and back has missed nothing, but Monday's run does not cover Sunday's.
    /// For lines that alternate, the limit is the one by which invocations share a run
    /// (`ScheduledStart::earliest_run_that_counts`).
    fn max_distance_to_covering_success(&self, start: &ScheduledStart) -> Duration {
        let sharing_limit = start.due_at.since(start.earliest_run_that_counts());
        if self.alternates {
            sharing_limit
        } else {
            sharing_limit.max(start.distance_to_adjacent_due_time().min(DAY) / 2 + MINUTE)
        }
    }

    /// Returns whether the line is still tracked. A rare line is tracked for longer: it may miss
    /// two due times, and run again at the third.
    fn is_tracked(&self, now: StoreTime) -> bool {
        let Some(calendar) = self.calendar() else {
            return false;
        };
        let third_due_time = (0..3).fold(self.since, |at, _| calendar.next_after(at));
        now <= third_due_time.max(self.since + MIN_TRACKING_TIME)
    }

    /// Advances through this line's due times up to another line's `success`. A due time counts as missed
    /// unless that success covers it, or it `is_excused`.
    fn count_misses_until(
        &mut self,
        success: HostTime,
        is_excused: impl Fn(&ScheduledStart) -> bool,
    ) {
        let Some(calendar) = self.calendar() else {
            return;
        };

        let mut start = ScheduledStart::starting_at(Every::Calendar(calendar.clone()), self.next);
        start.policy.grace = self.grace.map(Duration::from_millis);
        for _ in 0..MISSED_MAX {
            let reach = self.max_distance_to_covering_success(&start);
            if success <= start.due_at - reach {
                self.next = start.due_at;
                return;
            }
            if success >= start.due_at + reach && !is_excused(&start) {
                let missed = Missed::single(start.due_at.taken_as_store_time());
                self.missed = Missed::join(self.missed, Some(missed));
            }
            start = start.for_next_due_time();
        }
        self.next = calendar.next_after(success);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::records::coverage::Coverage;
    use crate::schedule::fixtures::{TestKey, at, exited, lease, now, start_of_line};

    /// 4 January 1970 is a Sunday.
    const SUNDAY: u32 = 3;
    const WEEKDAYS: &str = "0 2 * * 1-6";

    fn minute(day: u32, minute_after_two: u32) -> u32 {
        day * 1440 + 120 + minute_after_two
    }

    fn run(key: &mut TestKey, fields: &str, minute: u32) {
        key.run(&start_of_line("web-1", fields, minute), 0);
    }

    /// Runs the weekday line or the Sunday line on each of these days.
    fn with_two_lines(days: impl IntoIterator<Item = u32>) -> TestKey {
        let mut key = TestKey::default();
        for day in days {
            let is_sunday = day % 7 == SUNDAY;
            let fields = if is_sunday { "0 2 * * 0" } else { WEEKDAYS };
            run(&mut key, fields, minute(day, 0));
        }
        key
    }

    fn gap(key: &TestKey) -> Option<(u64, StoreTime, StoreTime)> {
        let gap = key.state(minute(40, 0)).gaps.last?;
        Some((gap.count, gap.first, gap.last))
    }

    #[test]
    fn two_lines_that_both_run_miss_nothing() {
        assert_eq!(gap(&with_two_lines(1..30)), None);
    }

    #[test]
    fn a_line_that_starts_again_has_missed_its_due_times_in_between() {
        let week = (6, at(minute(4, 0)), at(minute(9, 0)));
        assert_eq!(gap(&with_two_lines([2, 3, 10, 11])), Some(week));
        let two_days = (2, at(minute(4, 0)), at(minute(5, 0)));
        assert_eq!(gap(&with_two_lines([2, 3, 6])), Some(two_days));
        let sunday = (1, at(minute(10, 0)), at(minute(10, 0)));
        let all_but_a_sunday = (2..=17).filter(|day| *day != 10);
        assert_eq!(gap(&with_two_lines(all_but_a_sunday)), Some(sunday));
    }

    #[test]
    fn a_removed_line_raises_no_alarm_and_is_forgotten() {
        let key = with_two_lines([2, 3, 10, 17]);
        assert_eq!(gap(&key), None);
        assert!(!key.state(minute(20, 0)).is_overdue());
        let key = with_two_lines([2].into_iter().chain((3..80).step_by(7)));
        assert_eq!(key.state(minute(80, 0)).coverage, Coverage::default());
    }

    #[test]
    fn a_success_that_the_record_has_not_seen_excuses_the_due_times_before_it() {
        let mut key = with_two_lines([2, 3]);
        key.record_unscheduled_run_end(&exited(&lease(99, 0), 0), now(minute(6, 5)));
        run(&mut key, WEEKDAYS, minute(8, 0));
        assert_eq!(gap(&key), Some((1, at(minute(7, 0)), at(minute(7, 0)))));
    }

    #[test]
    fn a_success_that_the_record_has_not_seen_also_counts_after_a_failure() {
        let mut key = with_two_lines(2..=8);
        key.run(&start_of_line("web-1", WEEKDAYS, minute(9, 0)), 1);
        key.record_unscheduled_run_end(&exited(&lease(99, 0), 0), now(minute(10, 5)));
        for day in 11..=16 {
            run(&mut key, WEEKDAYS, minute(day, 0));
        }

        let before = gap(&key);
        run(&mut key, "0 2 * * 0", minute(17, 0));
        assert_eq!(gap(&key), before);
    }

    #[test]
    fn a_long_run_of_one_line_does_not_excuse_the_other() {
        let mut key = TestKey::default();
        for day in 1..=2 {
            run(&mut key, "0 2 * * *", minute(day, 0));
            run(&mut key, "45 2 * * *", minute(day, 45));
        }
        let start = key
            .arrive(&start_of_line("web-1", "0 2 * * *", minute(3, 0)))
            .start;
        key.check_out(&lease(5, 44), 0, &start, minute(3, 44));
        // A lock file and a quorum report the run again with its release.
        key.record_unscheduled_run_end(&exited(&lease(5, 44), 0), now(minute(3, 44)));

        run(&mut key, "0 2 * * *", minute(4, 0));
        run(&mut key, "45 2 * * *", minute(4, 45));
        assert_eq!(gap(&key), Some((1, at(minute(3, 45)), at(minute(3, 45)))));
    }

    #[test]
    fn a_resolution_is_no_success_that_the_lines_have_missed() {
        let mut key = with_two_lines([2, 3]);
        key.run(&start_of_line("web-1", WEEKDAYS, minute(4, 0)), 1);
        key.resolve("ann", "", now(minute(4, 5))).expect("no run");

        let job = key.state(minute(4, 6));
        assert!(job.resolved_at().is_some() && job.are_lines_current());
    }

    #[test]
    fn staggered_lines_cover_each_other_and_share_a_gap() {
        let mut key = TestKey::default();
        run(&mut key, "20 2 * * *", minute(1, 20));
        for day in [2, 3, 6] {
            run(&mut key, "0 2 * * *", minute(day, 0));
        }
        run(&mut key, "20 2 * * *", minute(7, 20));
        let total = key.state(minute(8, 0)).gaps.last.map(|gap| gap.total);
        assert_eq!(total, Some(2));
    }

    #[test]
    fn a_job_that_is_moved_and_moved_back_has_missed_nothing() {
        for (fields, later, day_back) in [("0 1 * * *", 23 * 60, 5), ("0 14 * * *", 12 * 60, 4)] {
            let mut key = TestKey::default();
            run(&mut key, "0 2 * * *", minute(1, 0));
            for day in 1..4 {
                run(&mut key, fields, minute(day, later));
            }
            run(&mut key, "0 2 * * *", minute(day_back, 0));
            assert_eq!(gap(&key), None, "{fields}");
        }
    }

    #[test]
    fn of_two_lines_that_both_run_each_night_neither_covers_the_other() {
        let mut key = TestKey::default();
        for day in 1..=5 {
            run(&mut key, "0 2 * * *", minute(day, 0));
            if day != 4 {
                run(&mut key, "45 2 * * *", minute(day, 45));
            }
        }
        assert_eq!(gap(&key), Some((1, at(minute(4, 45)), at(minute(4, 45)))));
    }
}
