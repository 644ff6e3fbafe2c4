//! Why due times have had no run of their own: replaced crontab lines, long runs, and maintenance.
//! The journal has no room for these facts. A key with none of them has no such record.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::codec::{self, is_default};
use super::job_records::JobRecords;
use super::journal::Missed;
use crate::lock::rules::Rows;
use crate::lock::{COVERAGE_SLOT, Now, Token, to_millis};
use crate::system::moment::{HostTime, StoreTime};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Coverage {
    /// The lines in the order in which they were replaced.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) lines: Vec<ReplacedLine>,
    /// The token of the last success that these lines know of.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) token: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) overrun: Option<Overrun>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) long_run: Option<LongRun>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) maintenance: Option<Maintenance>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) hang: Option<HangReport>,
}

/// A crontab line whose schedule another line has replaced, so that it no longer decides when the
/// job is overdue. It may have been removed from the crontab, or it may run again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ReplacedLine {
    /// The cron expression.
    pub(super) every: String,
    /// `grace` and `offset` are copies of the journal's fields.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) grace: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) offset: Option<i32>,
    /// Whether it has alternated with another line, so that both are meant to run.
    #[serde(skip_serializing_if = "is_default")]
    pub alternates: bool,
    /// When it was replaced.
    pub since: StoreTime,
    /// Its first due time that a success may still cover.
    pub next: HostTime,
    /// The line's due times before `next` that no success has covered.
    #[serde(skip_serializing_if = "is_default")]
    pub missed: Option<Missed>,
}

impl ReplacedLine {
    /// Returns a line that was replaced at `since`. `next` is its first due time without a success.
    pub(crate) fn new(job: &JobRecords, every: String, since: StoreTime, next: HostTime) -> Self {
        Self {
            every,
            grace: job.journal.grace,
            offset: job.journal.offset,
            since,
            next,
            ..Self::default()
        }
    }

    pub(crate) fn cron_expression(&self) -> &str {
        &self.every
    }

    pub(crate) fn grace(&self) -> Option<Duration> {
        self.grace.map(Duration::from_millis)
    }

    /// See [`JobRecords::zone_offset`].
    pub(crate) fn zone_offset(&self) -> Option<i32> {
        self.offset
    }
}

/// The due times that have passed while a run was still going.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Overrun {
    pub count: u64,
    /// The end of the last such run.
    pub ended: StoreTime,
    /// The last of these due times, as long as it may still get a run of its own.
    pub open: Option<HostTime>,
    /// The first due time that the last such run has outlasted, if its line does not expect that.
    #[serde(skip_serializing_if = "is_default")]
    pub skipped: Option<HostTime>,
}

/// The longest recent success. The schedule's note has only the last one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LongRun {
    /// In milliseconds.
    pub(super) took: u64,
    pub ended: StoreTime,
}

impl LongRun {
    pub(crate) fn new(took: Duration, ended: StoreTime) -> Self {
        let took = to_millis(took);
        Self { took, ended }
    }

    pub(crate) fn duration(self) -> Duration {
        Duration::from_millis(self.took)
    }
}

/// The last block that had an end. The block's own row disappears when the block ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Maintenance {
    pub from: StoreTime,
    pub until: StoreTime,
    /// The id of the invocation that has reported the block to cron, if one has.
    pub(super) reporter: Option<i64>,
}

impl Maintenance {
    pub(crate) fn new(from: StoreTime, until: StoreTime) -> Self {
        Self {
            from,
            until,
            reporter: None,
        }
    }
}

/// The last invocation that has reported to cron that a run hangs, or was interrupted and will not
/// be retried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct HangReport {
    /// The token of that run, or 0 if it was not a run of the job.
    pub(super) token: u64,
    /// The id of the invocation.
    pub(super) reporter: i64,
    pub(super) started: HostTime,
}

impl Coverage {
    pub(crate) fn replaced_lines(&self) -> &[ReplacedLine] {
        &self.lines
    }

    /// Returns whether the replaced lines were updated for the success with this token. Earlier
    /// versions and runs without `--every` succeed without updating them.
    pub(crate) fn are_replaced_lines_updated_for(&self, success: Token) -> bool {
        self.token == success.0
    }

    pub(crate) fn set_replaced_lines(&mut self, lines: Vec<ReplacedLine>, last_success: Token) {
        // Without lines, a success must not cost a write.
        self.token = if lines.is_empty() { 0 } else { last_success.0 };
        self.lines = lines;
    }

    pub(crate) fn remove_replaced_lines(&mut self, is_removed: impl Fn(&ReplacedLine) -> bool) {
        let mut lines = std::mem::take(&mut self.lines);
        lines.retain(|line| !is_removed(line));
        self.set_replaced_lines(lines, Token(self.token));
    }

    pub(crate) fn overrun(&self) -> Option<Overrun> {
        self.overrun
    }

    pub(crate) fn set_overrun(&mut self, overrun: Option<Overrun>) {
        self.overrun = overrun;
    }

    pub(crate) fn long_run(&self) -> Option<LongRun> {
        self.long_run
    }

    pub(crate) fn set_long_run(&mut self, run: Option<LongRun>) {
        self.long_run = run;
    }

    pub(crate) fn maintenance(&self) -> Option<Maintenance> {
        self.maintenance
    }

    pub(crate) fn set_maintenance(&mut self, maintenance: Option<Maintenance>) {
        self.maintenance = maintenance;
    }

    /// Returns whether the invocation with this id is the one to report the maintenance to cron,
    /// and records that.
    pub(crate) fn try_become_maintenance_reporter(&mut self, start: i64) -> bool {
        let Some(maintenance) = &mut self.maintenance else {
            return true;
        };
        // A repeated call finds its own invocation recorded, and gets the same answer again.
        *maintenance.reporter.get_or_insert(start) == start
    }

    /// Like `try_become_maintenance_reporter`, for a `run` of the job, or with `None` for any other
    /// command on its key. An earlier report counts unless the time of its invocation
    /// `has_expired`.
    pub(crate) fn claim_run_report(
        &mut self,
        run: Option<Token>,
        start: i64,
        started: HostTime,
        has_expired: impl Fn(HostTime) -> bool,
    ) -> bool {
        let token = run.map_or(0, |token| token.0);
        if let Some(report) = self.hang
            && (report.token != token || has_expired(report.started))
        {
            self.hang = None;
        }

        let own = HangReport {
            token,
            reporter: start,
            started,
        };
        self.hang.get_or_insert(own).reporter == start
    }

    /// Forgets the report of a run that `is_over`. Another command may recur, so its report stays.
    pub(crate) fn forget_run_report(&mut self, is_over: impl Fn(Token) -> bool) {
        if let Some(report) = self.hang
            && report.token != 0
            && is_over(Token(report.token))
        {
            self.hang = None;
        }
    }

    pub(crate) fn read(rows: &Rows) -> Self {
        codec::read_beside_schedule(rows, COVERAGE_SLOT)
    }

    /// Writes the record unless it is stored already. The oldest lines go if it does not fit.
    pub(crate) fn write(mut self, rows: &mut Rows, now: Now) {
        while !codec::fits_in_row(&self) {
            self.lines.remove(0);
        }
        codec::write_beside_schedule(rows, COVERAGE_SLOT, &self, now);
    }
}
