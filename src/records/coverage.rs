//! What the journal has no room for about due times without a run of their own: lines that another
//! has replaced, long runs, and maintenance. A key with none of these has no such record.

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, is_default};
use super::journal::Missed;
use crate::lock::rules::Rows;
use crate::lock::{COVERAGE_SLOT, Now};
use crate::system::moment::{HostTime, StoreTime};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Coverage {
    /// The lines in the order in which they were replaced.
    #[serde(skip_serializing_if = "is_default")]
    pub lines: Vec<ReplacedLine>,
    /// The token of the last success that these lines know of.
    #[serde(skip_serializing_if = "is_default")]
    pub token: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub overrun: Option<Overrun>,
    #[serde(skip_serializing_if = "is_default")]
    pub long_run: Option<LongRun>,
    #[serde(skip_serializing_if = "is_default")]
    pub maintenance: Option<Maintenance>,
    /// Version 0.2.2 drops this, which only costs another mail.
    #[serde(skip_serializing_if = "is_default")]
    pub hang: Option<HangReport>,
}

/// A line that the alarm no longer follows. It may have been removed, or it may start again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ReplacedLine {
    /// The cron expression.
    pub every: String,
    /// Like the fields of the journal.
    #[serde(skip_serializing_if = "is_default")]
    pub grace: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    pub offset: Option<i32>,
    /// Whether it has alternated with another line, so that both are meant to run.
    #[serde(skip_serializing_if = "is_default")]
    pub alternates: bool,
    /// When it was replaced.
    pub since: StoreTime,
    /// Its first due time that a success may still cover.
    pub next: HostTime,
    /// Its due times before that one which no success has covered.
    #[serde(skip_serializing_if = "is_default")]
    pub missed: Option<Missed>,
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
}

/// The longest recent success. The schedule's note has only the last one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LongRun {
    /// In milliseconds.
    pub took: u64,
    pub ended: StoreTime,
}

/// The last block that had an end. Its own row disappears with it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Maintenance {
    pub from: StoreTime,
    pub until: StoreTime,
    /// The id of the start that has reported the block to cron, if one has.
    pub reporter: Option<i64>,
}

/// The last start that has reported to cron that a run hangs, or was interrupted and gets no other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct HangReport {
    /// The token of that run, or 0 if it was not a run of the job.
    pub token: u64,
    /// The id of the start.
    pub reporter: i64,
    pub started: HostTime,
}

impl Coverage {
    pub(crate) fn read(rows: &Rows) -> Self {
        codec::read_beside_schedule(rows, COVERAGE_SLOT)
    }

    /// Writes the record unless it is stored already. The oldest lines go if it does not fit.
    pub(crate) fn write(mut self, rows: &mut Rows, now: Now) {
        while codec::encode(&self).chars().count() > ROW_CHARS {
            self.lines.remove(0);
        }
        codec::write_beside_schedule(rows, COVERAGE_SLOT, &self, now);
    }
}
