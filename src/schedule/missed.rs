//! The due times that passed without a success. A *gap* is a series of them, and the success that
//! ends a gap records it.

use std::iter::successors;
use std::time::Duration;

use super::decision::due::{Every, MINUTE, ScheduledStart, default_grace};
use crate::lock::{Holder, to_millis};
use crate::records::{Calendar, Job, Missed};
use crate::system::moment::StoreTime;

/// The maximum number of cron due times counted in one gap. Each costs a calendar search.
pub(crate) const MISSED_MAX: usize = 1000;

/// How serious missed due times are, least serious first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum MissKind {
    /// A later run has succeeded within a `--grace` that allows for that, or a person has resolved them.
    Harmless,
    /// A block with an end has covered them.
    Planned,
    Lost,
}

impl Job {
    /// Returns the first and the last due time of each known gap, including the current one.
    pub(crate) fn gaps(&self) -> impl Iterator<Item = (StoreTime, StoreTime)> {
        let current = self
            .is_overdue()
            .then(|| (self.first_open_due_time(), self.now));
        self.gaps.spans().chain(current)
    }

    /// Returns whether the store has lost the success that ended `at`, as after a restore. Either the
    /// last recorded success is older, or `at` lies in a gap after the due time `known`.
    pub(crate) fn has_lost_success(&self, at: StoreTime, known: StoreTime) -> bool {
        // `dblock resolve` does not cover a due time that is within its grace. The lost success may
        // have been for that due time.
        let resolution = self.done.resolution.as_ref();
        // A host with a fast clock may have finished before that due time.
        let by_fast_clock = at + default_grace(self.period(self.first_open_due_time()));
        if resolution.is_some_and(|resolution| resolution.at >= at)
            && !self.may_serve_due_time(self.first_open_due_time(), by_fast_clock)
        {
            return false;
        }

        // The schedule was created again after the success, as after `retire`.
        if !self.has_success_or_resolution() && self.done.since > at {
            return false;
        }

        // The servers of a quorum each have their own clock.
        let records_end_earlier = self
            .last_success_in_schedule()
            .is_none_or(|(_, last)| last + MINUTE < at);
        if records_end_earlier {
            return true;
        }

        // The gap of one line may span the successes of another. An overlapping run that fails late
        // leaves a gap of one due time behind later successes.
        self.gaps
            .spans()
            .filter(|(first, last)| first < last || !self.has_overlapping_runs())
            .any(|(first, last)| {
                last > known && first <= at && !self.has_success_between(first, at)
            })
    }

    /// Returns the gravest kind among the gaps after the due time `known`. A forgotten gap counts as lost.
    pub(crate) fn kind_of_gaps_after(&self, known: StoreTime) -> MissKind {
        let gaps = self.gaps.spans_after(known).unwrap_or_default();
        gaps.into_iter()
            .map(|(first, last)| self.kind_of_gap(first, last))
            .max()
            .unwrap_or(MissKind::Lost)
    }

    /// Returns whether a gap cannot be due to the times of the crontab line: the key was blocked, the job
    /// was declared later, or a host came on time and then had no success.
    pub(crate) fn is_line_blameless_for(&self, gap: Missed) -> bool {
        self.is_covered_by_maintenance(gap.first, gap.last)
            || self.is_skipped_first_run(gap)
            || self.host_of_at_most_once_run_in(gap).is_some()
            || self.advice().had_punctual_start_in(gap.first..=gap.last)
    }

    /// Removes an interrupted run's due time from the maintenance window. Maintenance excuses only
    /// runs that it kept from starting. This must be stored in the window, because the next run
    /// overwrites the record of the interrupted one.
    pub(super) fn exclude_interrupted_run_from_maintenance(&mut self, holders: &[Holder]) {
        let Some(mut maintenance) = self.coverage.maintenance else {
            return;
        };
        let Some(run) = self.interrupted_run(holders) else {
            return;
        };

        let record = self
            .due_times
            .iter()
            .rfind(|record| record.stamp.at == run.due);
        // After a resolution, or a success without `--every`, the interrupted run is still recorded
        // as the last run.
        let is_done = record.is_some_and(|record| record.is_done)
            || (self.has_success_or_resolution()
                && self.done.since > run.started.taken_as_store_time());

        // A run for a later due time is outside the window anyway.
        let is_in_window = run.due.taken_as_store_time() <= maintenance.until;
        let first = self.first_open_due_time();
        if is_in_window && !is_done && self.is_covered_by_maintenance(first, first) {
            maintenance.start_after_failure(first);
            self.coverage.maintenance = Some(maintenance);
        }
    }

    pub(crate) fn kind_of_gap(&self, first: StoreTime, last: StoreTime) -> MissKind {
        // An earlier version that ends the gap does not remove begun runs from the maintenance
        // window, so check for one here.
        let gap = Missed {
            last,
            ..Missed::single(first)
        };
        let has_begun = self.host_of_at_most_once_run_in(gap).is_some();

        let is_tolerated =
            !self.is_past_grace(first, self.next_due(last)) && self.tolerates_failures(first, last);
        if is_tolerated {
            MissKind::Harmless
        } else if self.is_covered_by_maintenance(first, last) && !has_begun {
            MissKind::Planned
        } else {
            MissKind::Lost
        }
    }

    /// Returns the gap between the last success and a success of `start`, if there is a new one.
    pub(super) fn new_gap_before(&self, start: &ScheduledStart) -> Option<Missed> {
        // With a wrong clock, the two times cannot be compared.
        if start.admission.skew != 0 {
            return None;
        }

        let before_edit = self.overdue_edit().map(|edit| edit.missed);
        let gap = match (before_edit, self.gap_in_current_schedule(start)) {
            (Some(earlier), None) if start.replaces_due_time(earlier.last) => {
                earlier.without_last()?
            }
            (earlier, later) => Missed::join(earlier, later)?,
        };

        // A repeated call to the store computes the same gap again.
        let is_new = gap.last > self.gaps.last.unwrap_or_default().last;
        is_new.then_some(gap)
    }

    /// Returns the gap under the job's current times. An undeclared edit has no known date, so the gap
    /// then begins once both the old and the new line were due, and counts the rarer line's due times.
    fn gap_in_current_schedule(&self, start: &ScheduledStart) -> Option<Missed> {
        let open = self.first_open_in_current_schedule();
        let first = match start.calendar() {
            Some(calendar) => self
                .first_due_time_in_own_zone(calendar)
                .or_else(|| self.attempted_but_missed_due_time(start))
                .unwrap_or_else(|| calendar.next_after(open.just_before())),
            None => open,
        };
        let gap = Missed::before_start(first, start)?;

        let stored_fields = self.times.calendar.as_ref().map(Calendar::fields);
        if stored_fields.is_some() && stored_fields == start.calendar().map(Calendar::fields) {
            return Some(gap);
        }

        match Missed::from_range(open, gap.last, &self.every()) {
            Some(by_old_line) if by_old_line.count < gap.count => Some(by_old_line),
            _ => Some(gap),
        }
    }

    /// Returns the first due time without a success, if a host has started the job for it, and the due time
    /// of `start` is too far away to replace it. Such a due time stays missed even if the line is edited.
    fn attempted_but_missed_due_time(&self, start: &ScheduledStart) -> Option<StoreTime> {
        let first = self.first_open_in_current_schedule();
        let records = &self.due_times;
        let was_started = records
            .iter()
            .any(|record| record.stamp.at.taken_as_store_time() == first && !record.is_done);
        if !was_started || start.replaces_due_time(first) {
            return None;
        }
        Some(first)
    }

    /// Returns the first due time in the zone of `calendar`, for a job that has never succeeded. A
    /// job is declared in the zone in which it is due last, so it may really have been due earlier.
    fn first_due_time_in_own_zone(&self, calendar: &Calendar) -> Option<StoreTime> {
        let has_same_fields = self.times.calendar.as_ref()?.fields() == calendar.fields();
        if !has_same_fields || self.has_success_or_resolution() {
            return None;
        }

        let due = calendar.last_at_or_before(self.first_open_in_current_schedule());
        let known_since = match self.overdue_edit() {
            Some(edit) => edit.at,
            None => self.done.since,
        };
        (due > known_since).then_some(due)
    }

    /// Returns the due times that have had no success so far, if the job is overdue.
    pub(super) fn open_gap(&self) -> Option<Missed> {
        if !self.is_overdue() {
            return None;
        }

        let before_edit = self.overdue_edit().map(|edit| edit.missed);
        let lately = Missed::from_range(
            self.first_open_in_current_schedule(),
            self.now,
            &self.every(),
        );
        Missed::join(before_edit, lately)
    }

    /// Returns whether any recorded due time from `first` to `last` had a success or a resolution.
    fn has_success_between(&self, first: StoreTime, last: StoreTime) -> bool {
        self.due_times
            .iter()
            .filter(|record| record.is_done)
            .any(|record| (first..=last).contains(&record.stamp.at.taken_as_store_time()))
    }
}

impl ScheduledStart {
    /// Returns whether this invocation's due time is close enough to replace `old`, a due time from
    /// before an edit.
    fn replaces_due_time(&self, old: StoreTime) -> bool {
        self.due_at.taken_as_store_time() <= old + self.distance_to_adjacent_due_time() / 2
    }
}

impl Missed {
    pub(crate) fn single(due_time: StoreTime) -> Self {
        Self {
            count: 1,
            first: due_time,
            last: due_time,
            ..Self::default()
        }
    }

    /// Returns the due times from `first` on that lie before that of `start`, if there are any.
    pub(super) fn before_start(first: StoreTime, start: &ScheduledStart) -> Option<Self> {
        Self::from_range(
            first,
            start.earliest_run_that_counts().taken_as_store_time(),
            &start.every,
        )
    }

    /// Returns the due times from `first` up to `end`, if there are any.
    pub(super) fn from_range(first: StoreTime, end: StoreTime, every: &Every) -> Option<Self> {
        if first > end {
            return None;
        }

        let (count, last) = match every {
            Every::Interval(period) => {
                let span = to_millis(end.since(first));
                let interval = to_millis(*period).max(1);
                let last = end - Duration::from_millis(span % interval);
                (span / interval + 1, last)
            }
            Every::Calendar(calendar) => {
                let count = successors(Some(first), |at| Some(calendar.next_after(*at)))
                    .take_while(|at| *at <= end)
                    .take(MISSED_MAX)
                    .count();
                // After an edit, `first` is a time of the old calendar.
                (count as u64, calendar.last_at_or_before(end).max(first))
            }
        };
        Some(Self {
            count,
            last,
            ..Self::single(first)
        })
    }

    /// Removes the last due time. Assumes even spacing, because the old calendar is no longer
    /// known.
    fn without_last(self) -> Option<Self> {
        let count = self.count.checked_sub(1)?;
        let period = to_millis(self.last.since(self.first)).checked_div(count)?;
        Some(Self {
            count,
            last: self.last - Duration::from_millis(period),
            ..self
        })
    }

    /// Joins a gap and a later one. If there is only one of them, returns that.
    pub(super) fn join(earlier: Option<Self>, later: Option<Self>) -> Option<Self> {
        match (earlier, later) {
            (Some(earlier), Some(later)) => Some(Self {
                count: earlier.count.saturating_add(later.count),
                last: later.last,
                ..earlier
            }),
            _ => earlier.or(later),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{
        TestKey, at, exited, hourly, interval, lease, now, start_of_line,
    };

    #[test]
    fn successes_in_a_row_leave_no_gap() {
        assert_eq!(
            TestKey::with_successes(&[60, 120, 180])
                .state(180)
                .gaps
                .last,
            None
        );
    }

    #[test]
    fn a_success_records_the_due_times_since_the_last_one() {
        let expected = Missed {
            count: 2,
            first: at(120),
            last: at(180),
            total: 2,
            is_notified: false,
        };
        assert_eq!(
            TestKey::with_successes(&[60, 240]).state(240).gaps.last,
            Some(expected)
        );
    }

    #[test]
    fn earlier_gaps_stay_and_count_in_the_total() {
        let state = TestKey::with_successes(&[60, 240, 360]).state(440);
        assert_eq!(state.gaps.last.map(|gap| gap.total), Some(3));
        let gaps = [(120, 180), (300, 300), (420, 440)].map(|(first, last)| (at(first), at(last)));
        assert_eq!(Vec::from_iter(state.gaps()), gaps);
    }

    #[test]
    fn a_long_gap_is_counted_up_to_a_thousand_and_keeps_its_true_end() {
        let state = TestKey::with_successes(&[60, 2000 * 60]).state(2000 * 60);
        let gap = state.gaps.last.expect("a gap");
        assert_eq!(gap.count, 1000);
        assert_eq!(gap.last, at(1999 * 60));
    }

    #[test]
    fn a_long_gap_of_an_interval_is_counted_in_full() {
        let mut key = TestKey::default();
        for hour in [1, 5000] {
            key.check_out(&lease(hour.into(), 0), 0, &interval(hour * 60), hour * 60);
        }
        let gap = key.state(5000 * 60).gaps.last.expect("a gap");
        assert_eq!(
            (gap.count, gap.first, gap.last),
            (4998, at(120), at(4999 * 60))
        );
    }

    #[test]
    fn neither_a_fast_clock_nor_a_late_release_gives_an_interval_a_gap() {
        let gap = |minute_of_host, minute| {
            let mut key = TestKey::default();
            key.run(&interval(60), 0);
            key.check_out(&lease(2, 0), 0, &interval(minute_of_host), minute);
            key.state(minute).gaps.last.map(|gap| gap.first)
        };
        assert_eq!(gap(180, 120), None);
        assert_eq!(gap(120, 170), None);
        assert_eq!(gap(180, 180), Some(at(120)));
    }

    #[test]
    fn an_edit_hides_a_due_time_only_if_no_host_has_started_it() {
        let gap = |has_failed| {
            let mut key = TestKey::with_successes(&[60]);
            if has_failed {
                key.run(&hourly(120), 3);
            }
            key.run(&start_of_line("web-1", "50 * * * *", 170), 0);
            key.state(171).gaps.last.map(|gap| (gap.first, gap.last))
        };
        assert_eq!([false, true].map(gap), [None, Some((at(120), at(120)))]);
    }

    #[test]
    fn a_success_is_lost_if_the_records_end_before_it_or_have_a_gap_in_its_place() {
        let is_lost = |successes: &[u32], known| {
            let state = TestKey::with_successes(successes).state(400);
            state.has_lost_success(at(180), at(known))
        };
        assert!(!is_lost(&[60, 120, 180], 0));
        assert!(!is_lost(&[60, 180, 360], 0));
        assert!(is_lost(&[60], 0));
        assert!(is_lost(&[60, 240], 0));
        assert!(!is_lost(&[60, 240], 180), "that gap has been dealt with");
    }

    #[test]
    fn a_success_without_a_due_time_makes_up_only_for_the_last_one() {
        let mut key = TestKey::with_successes(&[60]);
        key.record_unscheduled_run_end(&exited(&lease(9, 1), 0), now(200));
        let gap = key.state(200).gaps.last.expect("a gap");
        assert_eq!((gap.first, gap.last), (at(120), at(120)));
    }

    #[test]
    fn only_the_gap_that_was_reported_is_marked_as_notified() {
        let mut key = TestKey::with_successes(&[60, 240]);
        let is_notified =
            |key: &TestKey| key.state(250).gaps.last.is_some_and(|gap| gap.is_notified);
        key.change(now(250), |job| job.gaps.mark_notified(at(120)));
        assert!(!is_notified(&key));
        key.change(now(250), |job| job.gaps.mark_notified(at(180)));
        assert!(is_notified(&key));
    }

    #[test]
    fn a_run_that_dies_during_a_block_is_lost_and_not_planned() {
        use crate::lock::{Claimant, Token, rules};
        use crate::schedule::Stage;
        use crate::schedule::fixtures::key_name;

        let kind = |has_begun, is_scheduled| {
            let mut key = TestKey::with_successes(&[60]);
            if has_begun {
                key.check_in(&hourly(120), Stage::Granted(Token(2)), 120);
            }
            let (length, who) = (Some(100 * MINUTE), Claimant::default());
            rules::block(&mut key.rows, &key_name(), length, &who, Token(9), now(120));
            key.note_block(now(120));
            if is_scheduled {
                key.check_in(&hourly(240), Stage::Granted(Token(3)), 240);
                key.check_out(&lease(3, 0), 0, &hourly(240), 240);
            } else {
                key.record_unscheduled_run_end(&exited(&lease(3, 0), 0), now(241));
            }
            key.state(241).kind_of_gaps_after(StoreTime::EPOCH)
        };
        for is_scheduled in [true, false] {
            assert_eq!(kind(false, is_scheduled), MissKind::Planned);
            assert_eq!(kind(true, is_scheduled), MissKind::Lost);
        }
    }

    #[test]
    fn a_success_stays_lost_until_its_own_due_time_is_resolved() {
        let is_lost = |resolved_at| {
            let mut key = TestKey::with_successes(&[60]);
            key.resolve("ann", "done", now(resolved_at))
                .expect("no run");
            key.state(200).has_lost_success(at(181), at(0))
        };
        assert_eq!([185, 199].map(is_lost), [true, false]);
    }

    #[test]
    fn a_job_that_comes_back_after_it_was_retired_has_lost_no_success() {
        let mut key = TestKey::with_successes(&[60]);
        crate::records::retire(&mut key.rows);
        key.arrive(&hourly(120));
        assert!(!key.state(121).has_lost_success(at(60), at(0)));
        assert!(key.state(200).has_lost_success(at(180), at(0)));
    }

    #[test]
    fn a_long_grace_excuses_a_gap_only_if_the_next_success_was_due_within_it() {
        let kind = |success| {
            let mut key = TestKey::default();
            for minute in [60, success] {
                let mut start = hourly(minute);
                start.policy.grace = Some(120 * MINUTE);
                key.run(&start, 0);
            }
            key.state(success).kind_of_gaps_after(StoreTime::EPOCH)
        };
        assert_eq!([240, 300].map(kind), [MissKind::Harmless, MissKind::Lost]);
    }

    #[test]
    fn a_first_run_on_a_host_whose_clock_is_a_little_ahead_leaves_no_gap() {
        let mut key = TestKey::default();
        key.check_in(&hourly(120), crate::schedule::Stage::Arriving, 114);
        key.check_out(&lease(1, 0), 0, &hourly(120), 114);
        assert_eq!(key.state(115).gaps.last, None);
    }
}
