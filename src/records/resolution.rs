//! What `dblock resolve` records for a scheduled job.
//!
//! Every version has to see the trouble as over, and the earlier ones know only one way for that: a
//! success. So the [schedule's row](super::ScheduleRow) looks like one, and this record keeps the
//! real last success. It counts until the next success replaces that row.

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS};
use super::schedule_row::ScheduleRow;
use crate::lock::rules::Rows;
use crate::lock::{Now, RESOLUTION_SLOT};
use crate::system::moment::{HostTime, StoreTime};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Resolution {
    /// The user and the host.
    pub by: String,
    pub reason: String,
    pub at: StoreTime,
    /// The moment from which the next due time counts. The row can only have the time of its writing.
    pub(super) since: Option<StoreTime>,
    /// The job's real interval in milliseconds. Only versions up to 0.4.0 write it, and they put a shorter one
    /// into the schedule's row.
    pub(super) interval: Option<u64>,
    /// The host of the last success, and its end.
    pub(super) success: Option<(String, StoreTime)>,
    /// The due time of that success.
    pub(super) last_due: Option<HostTime>,
}

impl Resolution {
    /// Returns the resolution of a job that has had no success since.
    pub(super) fn read(schedule: &ScheduleRow, rows: &Rows) -> Option<Self> {
        if !schedule.is_resolved() {
            return None;
        }
        Some(codec::read_beside_schedule(rows, RESOLUTION_SLOT))
    }

    /// Lets the times in the schedule's row count again, after they were replaced.
    pub(crate) fn forget_interval(schedule: &ScheduleRow, rows: &mut Rows, now: Now) {
        if let Some(mut resolution) = Self::read(schedule, rows) {
            resolution.interval = None;
            resolution.write(rows, now);
        }
    }

    /// Writes the record, with as much of its texts as fits.
    pub(super) fn write(mut self, rows: &mut Rows, now: Now) {
        // Truncate first, because each iteration of the loop encodes the whole record.
        self.reason = self.reason.chars().take(ROW_CHARS).collect();
        while !codec::fits_in_row(&self) {
            if !self.reason.is_empty() {
                self.reason.pop();
            } else if !self.by.is_empty() {
                self.by.pop();
            } else {
                self.success = None;
            }
        }

        codec::update_beside_schedule(rows, RESOLUTION_SLOT, &self, now);
    }
}
