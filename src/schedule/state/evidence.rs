//! What the journal shows to be wrong with a job's crontab lines or hosts.

use jiff::tz::{Offset, TimeZone};

use super::ScheduleState;
use crate::lock::{after, millis};
use crate::schedule::due::{DAY, HOUR, MINUTE, default_grace};
use crate::schedule::journal::{Conflict, DueRecord, EXAMPLES, WrongClock};
use crate::schedule::{Calendar, Mismatch};

impl ScheduleState {
    /// Returns the most important mismatch that has recurred or is current.
    pub(crate) fn mismatch(&self) -> Option<Mismatch> {
        let is_current = |it: &&WrongClock| self.now <= after(it.at, self.schedule.every * 2);
        let clock = self.wrong_clock().filter(is_current);
        (clock.and_then(|clock| self.blame(clock)))
            .or_else(|| self.two_jobs())
            .or_else(|| self.repeated_runs())
            .or_else(|| self.unfitting_starts())
    }

    /// Returns a mismatch that was seen only once, or not at the last due times.
    pub(crate) fn incident(&self) -> Option<Mismatch> {
        let has_dropped = self
            .latest_starts(2)
            .iter()
            .any(|it| !it.dropped.is_empty());
        let clock = self.wrong_clock().and_then(|clock| self.blame(clock));
        clock.or_else(|| has_dropped.then(|| self.describe_starts(self.calendar.as_ref())))
    }

    /// Returns the last start with another time than the store's, unless that was long ago.
    pub(super) fn wrong_clock(&self) -> Option<&WrongClock> {
        let lasts = (self.schedule.every * 2).max(DAY);
        let clock = self.journal.clock.as_ref();
        clock.filter(|clock| self.now <= after(clock.at, lasts))
    }

    fn is_store_clock_confirmed(&self) -> bool {
        self.journal.dues.iter().any(|record| record.skew == 0)
    }

    /// Names the host, unless the store may be the one that is wrong.
    fn blame(&self, clock: &WrongClock) -> Option<Mismatch> {
        self.is_store_clock_confirmed().then(|| Mismatch::Clock {
            host: clock.host.clone(),
            skew: clock.skew,
        })
    }

    /// Returns the conflict of the last two due times. For the latest, the other job may not have
    /// started yet.
    pub(super) fn current_conflict(&self) -> Option<&Conflict> {
        let mut recent = self.journal.dues.iter().rev().take(2);
        let conflict = self.journal.conflict.as_ref();
        conflict.filter(|conflict| recent.any(|record| record.stamp.at == conflict.last))
    }

    fn two_jobs(&self) -> Option<Mismatch> {
        let jobs = self.current_conflict()?.jobs.clone()?;
        Some(Mismatch::Jobs(Box::new(jobs)))
    }

    /// One run that comes too soon after another is an edit or a move to another zone. Two are a
    /// disagreement.
    fn repeated_runs(&self) -> Option<Mismatch> {
        self.calendar.as_ref()?;
        let mut runs = Vec::from_iter(&self.journal.dues);
        let has_right_clock = |it: &DueRecord| it.skew == 0 || !self.is_store_clock_confirmed();
        runs.retain(|record| record.done && !record.manual && has_right_clock(record));
        let pairs = Vec::from_iter(runs.windows(2));
        let is_repeat = |pair: &&&[&DueRecord]| {
            let (first, second) = (pair[0].stamp, pair[1].stamp);
            let gap = millis(second.at.saturating_sub(first.at));
            let spacing = millis(first.until.saturating_sub(first.at)) * 2;
            if first.line == second.line {
                // A change of the clocks takes an hour from a day.
                gap + (spacing / 4).min(HOUR) < spacing
            } else {
                gap <= default_grace(spacing)
            }
        };
        let latest = pairs.iter().rev().take(2).find(is_repeat)?;
        (pairs.iter().filter(is_repeat).count() > 1).then(|| Mismatch::Hosts {
            runs: Vec::from_iter(latest.iter().map(|it| (it.host.clone(), it.stamp.at))),
            have_same_fields: latest[0].stamp.line == latest[1].stamp.line,
        })
    }

    /// Starts that ran nothing are a mismatch as soon as they recur. Late or rare starts that ran
    /// the job only explain why it is overdue, and only while they keep coming.
    fn unfitting_starts(&self) -> Option<Mismatch> {
        let recent = self.latest_starts(2);
        let dropped: usize = recent.iter().map(|record| record.dropped.len()).sum();
        let fits = if self.is_overdue() {
            let [first, last] = recent[..] else {
                return None;
            };
            let gap = millis(last.started().saturating_sub(first.started())).max(DAY);
            let have_stopped = self.now > after(last.last_start(), gap + HOUR);
            let are_late = self.is_late(first) && self.is_late(last);
            have_stopped || dropped < 2 && !are_late && !self.are_starts_rare()
        } else {
            dropped < 2
        };
        (!fits).then(|| self.describe_starts(self.calendar.as_ref()))
    }

    /// Returns the records of the last due times under the latest line, the oldest first.
    fn latest_starts(&self, count: usize) -> Vec<&DueRecord> {
        let records = &self.journal.dues;
        let line = records.last().map(|record| record.stamp.line);
        let mut records = Vec::from_iter(records.iter().filter(|it| Some(it.stamp.line) == line));
        records.split_off(records.len().saturating_sub(count))
    }

    fn is_late(&self, record: &DueRecord) -> bool {
        !record.manual && self.is_past_grace(record.stamp.at, record.started())
    }

    /// Returns whether the last start was late, which may explain why the next has not come yet.
    pub(crate) fn was_started_late(&self) -> bool {
        self.journal.dues.last().is_some_and(|it| self.is_late(it))
    }

    pub(super) fn was_started_on_time(&self) -> bool {
        let last = self.journal.dues.last();
        last.is_none_or(|it| !self.is_past_grace(it.stamp.at, it.started()))
    }

    /// Returns whether each of the last two starts came after a due time without one.
    fn are_starts_rare(&self) -> bool {
        let skips_one = |pair: &[&DueRecord]| {
            self.is_past_grace(self.next_due(pair[0].stamp.at), pair[1].stamp.at)
        };
        let records = self.latest_starts(3);
        records.len() == 3 && records.windows(2).all(skips_one)
    }

    pub(super) fn describe_starts(&self, calendar: Option<&Calendar>) -> Mismatch {
        let records = self.latest_starts(EXAMPLES);
        let (mut seen, mut delay) = (Vec::new(), 0);
        for record in &records {
            let first = (!record.manual).then(|| record.started());
            for at in first.into_iter().chain(record.dropped.iter().copied()) {
                seen.push(at);
                delay = at.saturating_sub(record.stamp.at).max(delay);
            }
        }
        seen.dedup();
        let delay = millis(delay);
        let calendar = calendar.filter(|_| delay > MINUTE);
        let offset = calendar.and_then(|calendar| fitting_offset(calendar, &seen));
        let has_dropped = records.iter().any(|record| !record.dropped.is_empty());
        Mismatch::Starts {
            seen: seen.split_off(seen.len().saturating_sub(EXAMPLES)),
            delay,
            are_late: !has_dropped && records.last().is_some_and(|it| self.is_late(it)),
            offset,
        }
    }
}

/// Returns the nearest other offset from UTC at which each start is on time.
fn fitting_offset(calendar: &Calendar, starts: &[i64]) -> Option<i32> {
    let own = calendar.offset(*starts.last()?);
    let mut offsets = Vec::from_iter((-24..=28).map(|half_hours| half_hours * 1800));
    offsets.retain(|offset| *offset != own);
    offsets.sort_by_key(|offset: &i32| (offset % 3600 != 0, (offset - own).abs()));
    offsets.into_iter().find(|&seconds| {
        Offset::from_seconds(seconds).is_ok_and(|offset| {
            let there = calendar.in_zone(TimeZone::fixed(offset));
            // A start comes within a minute of its time, by a clock that may be a little behind.
            let is_on_time =
                |&at: &i64| there.next(at.saturating_sub(after(0, MINUTE))) <= after(at, MINUTE);
            starts.iter().all(is_on_time)
        })
    })
}
