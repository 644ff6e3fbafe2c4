//! The records of a scheduled job, decoded. Rules read facts here and make named changes, which alter
//! the stored fields in place, so that nothing is lost that another version wrote.

use std::time::Duration;

use super::journal::{
    CommandDifference, Declaration, DueRecord, GAPS_MAX, Journal, Missed, WrongClock, keep_last,
};
use super::note::ScheduleNote;
use super::repeats::{OverdueEdit, Repeats};
use super::resolution::Resolution;
use super::schedule_row::{RESOLVED, ScheduleRow};
use crate::lock::rules::Rows;
use crate::lock::{Now, SCHEDULE_SLOT, Token, to_millis};
use crate::system::moment::{HostTime, StoreTime};

/// The placeholder for the crontab's checksum if a job is known from an invocation, and not from a
/// declaration.
const NO_CRONTAB: u32 = 0;

/// What is stored about the due times and the runs of a job. `runs.rs` has the part about runs.
#[derive(Clone, Debug, Hash)]
pub(crate) struct JobRecords {
    /// The end of the last success, or else when the job became known. After a resolution, this is when
    /// a success for the resolved due time would have ended.
    pub since: StoreTime,
    /// For a cron expression, the time from the last recorded due time to the next.
    pub interval: Duration,
    /// The host of the last success, and the end of that run.
    pub last_success: Option<(String, StoreTime)>,
    /// The token of the last success, if there has been one.
    pub success_token: Token,
    /// What a person has resolved since the last success. Like a success, a resolution marks a due
    /// time as done.
    pub resolution: Option<Resolution>,
    /// Whether the key has a schedule in the store. If not, these records are only about to be written.
    pub is_stored: bool,
    pub(super) note: ScheduleNote,
    pub(super) journal: Journal,
    pub(super) repeats: Repeats,
}

impl JobRecords {
    /// `row` may be one that is not yet among the key's `rows`.
    pub(crate) fn read(row: &ScheduleRow, rows: &Rows, now: Now) -> Self {
        let now = now.store_time();
        let resolution = Resolution::read(row, rows);

        let since = resolution
            .as_ref()
            .and_then(|resolution| resolution.since)
            .or(row.last_success_or_creation())
            .unwrap_or(now)
            .min(now);
        let interval = resolution
            .as_ref()
            .and_then(|resolution| resolution.interval)
            .map_or(row.period(), Duration::from_millis);
        let last_success = match &resolution {
            Some(resolution) => resolution.success.clone(),
            None => row.last_success_host().map(|host| (host.to_owned(), since)),
        };

        Self {
            since,
            interval,
            last_success,
            success_token: row.token(),
            resolution,
            is_stored: rows.contains_key(&SCHEDULE_SLOT),
            note: row.note(),
            journal: Journal::read(rows),
            repeats: Repeats::read(rows),
        }
    }

    /// Applies a change to the records of a key, if the key has a schedule.
    pub(crate) fn update(rows: &mut Rows, now: Now, change: impl FnOnce(&mut Self)) {
        if let Some(row) = ScheduleRow::read(rows) {
            let stored = Self::read(&row, rows, now);
            let mut records = stored.clone();
            change(&mut records);
            records.write_changes(&stored, rows, now);
        }
    }

    /// Writes the records beside the schedule's row that differ from the `stored` ones.
    pub(crate) fn write_changes(&self, stored: &Self, rows: &mut Rows, now: Now) {
        self.repeats.clone().write(rows, now);
        if self.journal != stored.journal {
            self.journal.clone().write(rows, now);
        }
    }

    /// Writes the schedule's row with the end of the last run.
    pub(crate) fn write_schedule(&self, mut row: ScheduleRow, rows: &mut Rows) {
        row.set_note(self.note.clone());
        row.write(rows);
    }

    /// Writes all records. The journal gets a new revision, even if nothing else in it has changed.
    pub(crate) fn write(self, row: ScheduleRow, rows: &mut Rows, now: Now) {
        self.write_schedule(row, rows);
        self.repeats.write(rows, now);
        self.journal.write(rows, now);
    }

    /// Returns what orders the copies on the servers of a quorum. The greatest is the newest.
    pub(crate) fn version(&self) -> (u64, u64) {
        (self.note.token, self.journal.revision)
    }

    /// Returns whether this copy may replace the `other` copy in a quorum. It must record the end
    /// of a later run, and lack nothing newer: its server may have missed an invocation or a
    /// resolution since.
    #[cfg(any(feature = "net", test))]
    pub(crate) fn supersedes(&self, other: &Self) -> bool {
        let last_news = self.last_success_or_resolution().max(self.note.failed_at);
        self.note.token > other.note.token
            && self.last_begun_token().max(self.note.token) >= other.last_begun_token()
            && last_news >= other.resolved_at()
    }

    #[cfg(any(feature = "net", test))]
    fn last_begun_token(&self) -> u64 {
        self.journal.run.as_ref().map_or(0, |run| run.token)
    }

    fn resolved_at(&self) -> Option<StoreTime> {
        self.resolution.as_ref().map(|resolution| resolution.at)
    }

    /// Returns when the job last succeeded or was resolved, whichever is later.
    fn last_success_or_resolution(&self) -> Option<StoreTime> {
        let succeeded_at = self.last_success.as_ref().map(|(_, at)| *at);
        succeeded_at.max(self.resolved_at())
    }

    /// Returns whether the job has ever succeeded, or been resolved.
    pub(crate) fn has_success_or_resolution(&self) -> bool {
        self.success_or_resolution_host().is_some()
    }

    /// Returns the host of the last success as every version shows it, which is `(resolved)` after a resolution.
    pub(crate) fn success_or_resolution_host(&self) -> Option<&str> {
        if self.resolution.is_some() {
            return Some(RESOLVED);
        }
        self.last_success.as_ref().map(|(host, _)| host.as_str())
    }

    /// Returns whether the job has been started or declared, but no run has ever ended.
    pub(crate) fn is_new(&self) -> bool {
        let is_expected = !self.journal.dues.is_empty() || self.journal.declared.is_some();
        is_expected && !self.has_success_or_resolution() && self.note.token == 0
    }

    /// Returns the last due times, in the order of their first invocations.
    pub(crate) fn due_times(&self) -> &[DueRecord] {
        &self.journal.dues
    }

    pub(crate) fn due_times_mut(&mut self) -> &mut Vec<DueRecord> {
        &mut self.journal.dues
    }

    /// Returns the due times that are known as that of the last success. Version 0.1 and runs without
    /// `--every` record none.
    pub(crate) fn due_times_of_last_success(&self) -> [Option<HostTime>; 2] {
        if let Some(resolution) = &self.resolution {
            return [resolution.last_due, None];
        }

        let in_note = match self.note.due {
            Some(stamp) if self.note.done => Some(stamp.at),
            _ => None,
        };
        [in_note, self.journal.last_due]
    }

    /// Returns when the job was last retired, even if it has been declared again since.
    pub(crate) fn last_retirement(&self) -> Option<StoreTime> {
        self.repeats.retired
    }

    /// Returns the `--grace` of the last run or declaration.
    pub(crate) fn grace(&self) -> Option<Duration> {
        self.journal.grace.map(Duration::from_millis)
    }

    /// Returns the `--wait` of the scheduler's last run, or of a later declaration.
    pub(crate) fn wait_limit(&self) -> Option<Duration> {
        self.repeats.wait.map(Duration::from_millis)
    }

    pub(crate) fn set_wait_limit(&mut self, wait: Option<Duration>) {
        self.repeats.wait = wait.map(to_millis);
    }

    /// Returns the first name in the `--prefer` of the scheduler's last run. It is empty if the list was.
    pub(crate) fn preferred_host(&self) -> Option<&str> {
        self.repeats.preferred.as_deref()
    }

    pub(crate) fn set_preferred_host(&mut self, name: Option<&str>) {
        self.repeats.preferred = name.map(str::to_owned);
    }

    pub(crate) fn set_no_order_of_hosts(&mut self) {
        self.set_preferred_host(Some(""));
    }

    /// Returns the offset from UTC of the next due time, in seconds, if the zone has no name.
    pub(crate) fn zone_offset(&self) -> Option<i32> {
        self.journal.offset
    }

    pub(crate) fn set_grace_and_offset(&mut self, grace: Option<Duration>, offset: Option<i32>) {
        self.journal.grace = grace.map(to_millis);
        self.journal.offset = offset;
    }

    /// Returns the checksum of the crontab that has declared the job last.
    pub(crate) fn declaring_crontab(&self) -> Option<u32> {
        match self.journal.declared?.crontab {
            NO_CRONTAB => None,
            crontab => Some(crontab),
        }
    }

    /// Returns when the job's times became known, if that was through a declaration.
    pub(crate) fn declared_since(&self) -> Option<StoreTime> {
        let since = self.journal.declared?.since;
        since.max(self.repeats.edit.map(|edit| edit.at))
    }

    /// Records that a new job is not expected to run before `now`. That is stored as a declaration,
    /// because every version understands one.
    pub(crate) fn expect_runs_after(&mut self, now: StoreTime) {
        self.journal.declared = Some(Declaration {
            crontab: NO_CRONTAB,
            since: Some(now),
            ..Declaration::default()
        });
    }

    /// Records that a declared job has new times from `now` on.
    pub(crate) fn expect_new_times_after(&mut self, now: StoreTime) {
        if let Some(declaration) = &mut self.journal.declared {
            declaration.since = Some(now);
            declaration.edited = None;
        }
    }

    /// Returns the edit at which the job was overdue, unless it has succeeded or been resolved since.
    pub(crate) fn overdue_edit(&self) -> Option<OverdueEdit> {
        self.repeats
            .edit
            .filter(|edit| self.last_success_or_resolution() < Some(edit.at))
    }

    pub(crate) fn note_overdue_edit(&mut self, at: StoreTime, missed: Missed) {
        self.repeats.edit = Some(OverdueEdit { at, missed });
    }

    /// Returns whether it is known that this host, and no other, has declared the job.
    pub(crate) fn is_declared_only_by(&self, host: &str) -> bool {
        let declared_by = self
            .journal
            .declared
            .and_then(|declaration| declaration.host);
        declared_by == Some(crc32fast::hash(host.as_bytes()))
    }

    /// Returns whether the last declaration recorded a checksum of time zones that differs from
    /// `zones`.
    pub(crate) fn was_declared_in_other_zones(&self, zones: Option<u32>) -> bool {
        let earlier = self
            .journal
            .declared
            .and_then(|declaration| declaration.zones);
        earlier.is_some() && earlier != zones
    }

    /// Records a declaration. If `since` is `None`, the stored value is kept.
    pub(crate) fn declare(
        &mut self,
        crontab: u32,
        host: &str,
        zones: Option<u32>,
        since: Option<StoreTime>,
    ) {
        let is_only_host = self.declaring_crontab().is_none() || self.is_declared_only_by(host);
        self.journal.declared = Some(Declaration {
            crontab,
            since: since.or(self
                .journal
                .declared
                .and_then(|declaration| declaration.since)),
            host: is_only_host.then(|| crc32fast::hash(host.as_bytes())),
            zones,
            edited: self.edited_at(),
            command: None,
        });
    }

    /// Returns the id of the command that has been declared since the last run began, if its entry shows it.
    pub(crate) fn declared_command(&self) -> Option<u32> {
        self.journal.declared?.command
    }

    pub(crate) fn set_declared_command(&mut self, id: Option<u32>) {
        if let Some(declaration) = &mut self.journal.declared {
            declaration.command = id;
        }
    }

    /// Returns when a declaration has last replaced the job's times or its grace, unless a run has
    /// replaced them since.
    pub(crate) fn edited_at(&self) -> Option<StoreTime> {
        self.journal.declared?.edited
    }

    /// Adds to the declaration that it has replaced the job's times or its grace.
    pub(crate) fn record_schedule_edit(&mut self, now: StoreTime) {
        if let Some(declaration) = &mut self.journal.declared {
            declaration.edited = Some(now);
        }
    }

    /// Notes that a run has replaced the times or the grace of the last edit.
    pub(crate) fn forget_edit(&mut self) {
        if let Some(declaration) = &mut self.journal.declared {
            declaration.edited = None;
        }
    }

    pub(crate) fn set_grace(&mut self, grace: Option<Duration>) {
        self.journal.grace = grace.map(to_millis);
    }

    pub(crate) fn wrong_clock(&self) -> Option<&WrongClock> {
        self.journal.clock.as_ref()
    }

    pub(crate) fn set_wrong_clock(&mut self, clock: Option<WrongClock>) {
        self.journal.clock = clock;
    }

    pub(crate) fn command_difference(&self) -> Option<&CommandDifference> {
        self.journal.command_difference.as_ref()
    }

    pub(crate) fn set_command_difference(&mut self, difference: Option<CommandDifference>) {
        self.journal.command_difference = difference;
    }

    /// Returns whether the scheduler goes by the `CRON_TZ` that it passes on, once an invocation
    /// has shown that.
    pub(crate) fn is_cron_tz_obeyed(&self) -> Option<bool> {
        self.repeats.is_cron_tz_obeyed
    }

    pub(crate) fn set_cron_tz_obeyed(&mut self, is_obeyed: bool) {
        self.repeats.is_cron_tz_obeyed = Some(is_obeyed);
    }

    pub(crate) fn last_gap(&self) -> Option<Missed> {
        self.journal.missed
    }

    /// Returns the first and the last due time of each gap that is still known, the oldest first.
    pub(crate) fn gaps(&self) -> impl Iterator<Item = (StoreTime, StoreTime)> {
        let last = self.journal.missed.map(|gap| (gap.first, gap.last));
        self.journal.gaps.iter().copied().chain(last)
    }

    /// Returns the last gap and the others after the due time `known`, unless some may be forgotten.
    pub(crate) fn gaps_after(&self, known: StoreTime) -> Option<Vec<(StoreTime, StoreTime)>> {
        let mut gaps: Vec<_> = self
            .journal
            .gaps
            .iter()
            .copied()
            .filter(|(_first, last)| *last > known)
            .collect();
        if gaps.len() >= GAPS_MAX {
            return None;
        }

        if let Some(gap) = self.journal.missed {
            gaps.push((gap.first, gap.last));
        }
        Some(gaps)
    }

    /// Records a new gap. Of the previous gap, only the first and the last due time are kept.
    pub(crate) fn add_gap(&mut self, mut gap: Missed) {
        gap.total = gap.count;
        if let Some(previous) = self.journal.missed {
            gap.total = gap.count.saturating_add(previous.total);
            self.journal.gaps.push((previous.first, previous.last));
            keep_last(&mut self.journal.gaps, GAPS_MAX);
        }
        self.journal.missed = Some(gap);
    }
}

/// Records that somebody has been notified of the gap that ends with the due time `last`.
pub(crate) fn mark_gap_notified(rows: &mut Rows, last: StoreTime, now: Now) {
    JobRecords::update(rows, now, |records| {
        if let Some(gap) = &mut records.journal.missed
            && gap.last == last
        {
            gap.is_notified = true;
        }
    });
}
