//! What keeps a job from being started twice for one due time, and the restarts that did happen. A
//! key gets this record with its first scheduled run. Before 0.3.0, a plain entry had unlimited
//! tries, and needed none.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::codec::{self, is_default};
use super::journal::{Missed, keep_last};
use super::ledger::Ledger;
use super::stamp::Stamp;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, REPEATS_SLOT};
use crate::system::moment::{HostTime, StoreTime};

/// The most entries in [`Repeats::begun`], and in [`Repeats::restarts`].
const ENTRIES_MAX: usize = 3;

/// Due times that a fast clock has run early share the range in [`Repeats::ahead`] if they are no
/// further apart than this.
const MERGED_WITHIN: Duration = Duration::from_secs(24 * 3600);

/// The most entries in [`Restart::notified`].
const RECIPIENTS_MAX: usize = 12;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Repeats {
    /// Whether a declaration or a scheduler's invocation has had `--at-most-once` since the job was last
    /// retired. Version 0.4.0 drops it.
    #[serde(rename = "at_most_once", skip_serializing_if = "is_default")]
    pub(super) is_at_most_once: bool,
    /// The last runs with `--at-most-once`, each written before its job begins.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) begun: Vec<BegunRun>,
    /// The first and the last due time of such runs that a fast clock has made ahead of time, and for
    /// which `begun` has no room.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) ahead: Option<(HostTime, HostTime)>,
    /// The token of the last run that had the lock, but never started its job.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) unstarted: u64,
    /// The token of the last run by a person that was interrupted. The journal has it as ended, so
    /// that it uses up no try.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) stopped: u64,
    /// The token of the last run that was ended from the keyboard.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) cancelled: u64,
    /// Whether the last run had a limit on its tries, as all have since 0.3.0.
    #[serde(rename = "limited", skip_serializing_if = "is_default")]
    pub(super) is_limited: bool,
    /// The `--wait` of the line that was run or declared last, in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) wait: Option<u64>,
    /// Whether the scheduler goes by the `CRON_TZ` that it passes on, once an invocation has shown
    /// that. If it does, an invocation that would fit the host's own zone must not run the job
    /// again.
    #[serde(rename = "obeyed", skip_serializing_if = "is_default")]
    pub(super) is_cron_tz_obeyed: Option<bool>,
    /// The first name in the `--prefer` of the scheduler's last run, or the empty name for an empty list.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) preferred: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) edit: Option<OverdueEdit>,
    /// When the job was last retired. This outlives the schedule, so that an invocation from before
    /// can tell a removed job from a store that has lost its data. Versions before 0.3.0 drop it.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) retired: Option<StoreTime>,
    /// When the last catch-up of an interval job was invoked. It counts only while the last success has the
    /// same time, so no later run has to remove it. Earlier versions drop it.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) catch_up: Option<StoreTime>,
    /// In the order of their due times.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) restarts: Vec<Restart>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BegunRun {
    #[serde(flatten)]
    pub stamp: Stamp,
    /// The id of the invocation that began the run. It lets that invocation recognize its own entry
    /// when it repeats a call to the store.
    pub start: i64,
    pub host: String,
}

/// A declaration of new times for a job that was overdue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct OverdueEdit {
    pub at: StoreTime,
    /// The old due times that had no success by then.
    pub missed: Missed,
}

/// A due time whose job was started again after an interruption.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Restart {
    pub due: HostTime,
    /// The host of the interrupted run, and that of the next. An earlier version records neither.
    pub from: Option<String>,
    pub to: Option<String>,
    /// Whether the user has limited the tries, and so wants to be notified.
    #[serde(rename = "limited", skip_serializing_if = "is_default")]
    pub(super) is_limited: bool,
    /// The checksums of the recipients that have been notified.
    #[serde(rename = "told", skip_serializing_if = "is_default")]
    pub(super) notified: Vec<u32>,
}

impl Restart {
    /// A recipient that cannot be recorded is not notified, because it would be notified again and again.
    pub(crate) fn is_unsent_to(&self, recipient: &Key) -> bool {
        self.is_limited
            && self.notified.len() < RECIPIENTS_MAX
            && !self
                .notified
                .contains(&Ledger::recipient_checksum(recipient))
    }
}

impl Repeats {
    /// Reads the record, which counts even without a schedule.
    pub(super) fn read(rows: &Rows) -> Self {
        rows.get(&REPEATS_SLOT)
            .map(codec::decode_row)
            .unwrap_or_default()
    }

    /// Records that the job is about to be retired, and forgets all else but the last invocations under
    /// `--at-most-once`. Call this while the key still has its schedule.
    pub(crate) fn note_retirement(rows: &mut Rows, now: Now) {
        let kept = Self {
            begun: Self::read(rows).begun,
            retired: Some(now.store_time()),
            ..Self::default()
        };
        kept.write(rows, now);
    }

    /// Writes the record unless it is stored already. An empty one keeps its row, because a deletion
    /// would cost a run another commit.
    pub(super) fn write(mut self, rows: &mut Rows, now: Now) {
        keep_last(&mut self.begun, ENTRIES_MAX);
        keep_last(&mut self.restarts, ENTRIES_MAX);

        while !codec::fits_in_row(&self) && !self.restarts.is_empty() {
            self.restarts.remove(0);
        }
        if !codec::fits_in_row(&self) {
            self.preferred = None;
            self.edit = None;
        }

        codec::update_beside_schedule(rows, REPEATS_SLOT, &self, now);
    }

    /// Adds a run, and forgets the oldest ones, but not the due times that hosts with a right clock
    /// have yet to start. `next_due` returns the due time after another.
    pub(super) fn add_begun_run(
        &mut self,
        run: BegunRun,
        now: HostTime,
        next_due: impl Fn(HostTime) -> HostTime,
    ) {
        self.begun.push(run);

        while self.begun.len() > ENTRIES_MAX {
            let oldest = self.begun.remove(0);
            if oldest.stamp.until > now {
                self.add_early_start(oldest.stamp.at, now, &next_due);
            }
        }
    }

    /// Adds `due` to the range of due times that a host with a fast clock has run early.
    ///
    /// All due times in the range count as started. If it reached from today to a due time that was
    /// run a year early, the job would not run for that year. So of two due times that are far
    /// apart, only the nearer one is kept.
    fn add_early_start(
        &mut self,
        due: HostTime,
        now: HostTime,
        next_due: impl Fn(HostTime) -> HostTime,
    ) {
        let Some((first, last)) = self.ahead.filter(|(_, last)| *last > now) else {
            self.ahead = Some((due, due));
            return;
        };

        let reach = |from: HostTime| next_due(from).max(from + MERGED_WITHIN);
        if reach(due) < first {
            self.ahead = Some((due, due));
        } else if due <= reach(last) {
            self.ahead = Some((first.min(due), last.max(due)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: i64 = 3_600_000;

    /// Returns the range, in hours, after early starts for these hours of a job with this period.
    fn range_after(period: i64, hours: &[i64]) -> Option<(i64, i64)> {
        let mut repeats = Repeats::default();
        let next_due = |due: HostTime| due.plus_millis(period * HOUR);
        for hour in hours {
            let due = HostTime::from_unix_millis(hour * HOUR);
            repeats.add_early_start(due, HostTime::EPOCH, next_due);
        }
        let (first, last) = repeats.ahead?;
        Some((first.unix_millis() / HOUR, last.unix_millis() / HOUR))
    }

    #[test]
    fn early_starts_merge_if_they_are_neighbours_or_within_a_day() {
        assert_eq!(range_after(1, &[30, 54, 6]), Some((6, 54)));
        assert_eq!(range_after(168, &[336, 504, 168]), Some((168, 504)));
    }

    #[test]
    fn of_two_early_starts_that_are_far_apart_the_nearer_is_kept() {
        assert_eq!(range_after(1, &[8760, 5]), Some((5, 5)));
        assert_eq!(range_after(1, &[5, 6, 8760]), Some((5, 6)));
        assert_eq!(range_after(1, &[5, 30]), Some((5, 5)));
        assert_eq!(range_after(168, &[168, 504]), Some((168, 168)));
    }
}
