//! Which invocations and due times belong together, and which are recent.

use std::time::Duration;

use crate::records::{DueRecord, Job};
use crate::schedule::decision::due::{ScheduledStart, distance};
use crate::system::moment::HostTime;

/// Invocations that are closer than this come from the same tick of the hosts' schedulers.
pub(super) const SAME_TICK: Duration = Duration::from_secs(30);

/// A deployment takes less than a day, and a day on which the clocks change may have 23 hours.
pub(super) const LONGEST_DEPLOYMENT: Duration = Duration::from_secs(23 * 3600);

/// Returns whether two invocations belong to the same cron minute. The distance alone cannot
/// decide: a line that runs every minute may start a little less than 60 seconds apart.
pub(super) fn in_same_cron_minute(one: HostTime, other: HostTime) -> bool {
    let minute = |start: HostTime| start.unix_millis().div_euclid(60_000);
    minute(one) == minute(other) || distance(one, other) < SAME_TICK
}

impl Job {
    /// Returns the record of the due time before this invocation's.
    pub(super) fn record_before(&self, start: &ScheduledStart) -> Option<&DueRecord> {
        self.due_times[..self.due_record_index(start)?].last()
    }

    /// Returns whether `due_time` directly precedes the due time of an invocation, either in the
    /// records or in the invocation's own calendar.
    pub(super) fn is_previous_due_time(&self, due_time: HostTime, start: &ScheduledStart) -> bool {
        let recorded = self.record_before(start).map(|record| record.stamp.at);
        recorded == Some(due_time) || start.previous == due_time
    }
}

/// Returns whether a due time is among the last three. Three allows for one due time with no
/// invocation.
pub(super) fn is_recent_due_time(records: &[DueRecord], due_time: HostTime) -> bool {
    let mut last_three = records.iter().rev().take(3);
    last_three.any(|record| record.stamp.at == due_time)
}
