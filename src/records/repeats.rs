//! What keeps a job from being started twice for one due time, and the restarts that did happen. A
//! key has no such record until a line limits its tries or has `--wait`, `--prefer` or `CRON_TZ`, a
//! run is interrupted, or an overdue job gets new times.

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, is_default};
use super::journal::{Missed, keep_last};
use super::ledger::Ledger;
use super::stamp::Stamp;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, REPEATS_SLOT};
use crate::system::moment::{HostTime, StoreTime};

/// The most entries in [`Repeats::begun`], and in [`Repeats::restarts`].
const ENTRIES_MAX: usize = 3;

/// The most entries in [`Restart::notified`].
const RECIPIENTS_MAX: usize = 12;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Repeats {
    /// The last runs with `--at-most-once`, each written before its job begins.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) begun: Vec<BegunRun>,
    /// The first and the last due time of such runs that a fast clock has made ahead of time, and for
    /// which `begun` has no room. Version 0.2.4 drops it.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) ahead: Option<(HostTime, HostTime)>,
    /// The token of the last run that had the lock, but never started its job.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) unstarted: u64,
    /// The token of the last run by a person that was interrupted. The journal has it as ended, so
    /// that it uses up no try.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) stopped: u64,
    /// The token of the last run that was ended from the keyboard. Version 0.2.3 drops it, after which
    /// only the history tells that run from a failure.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) cancelled: u64,
    /// Whether the line of the last run had `--tries` or `--at-most-once`.
    #[serde(rename = "limited", skip_serializing_if = "is_default")]
    pub(super) is_limited: bool,
    /// The `--wait` of the line that was run or declared last, in milliseconds. Version 0.2.3 drops it.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) wait: Option<u64>,
    /// Whether the scheduler goes by the `CRON_TZ` that it passes on, once a start has shown that. If it
    /// does, a start that would fit the host's own zone must not run the job again.
    #[serde(rename = "obeyed", skip_serializing_if = "is_default")]
    pub(super) is_cron_tz_obeyed: Option<bool>,
    /// The first name in the `--prefer` of the scheduler's last run. Version 0.2.4 drops it.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) preferred: Option<String>,
    /// Version 0.2.4 drops it, after which the new times count from the last success.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) edit: Option<OverdueEdit>,
    /// In the order of their due times.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) restarts: Vec<Restart>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct BegunRun {
    #[serde(flatten)]
    pub stamp: Stamp,
    /// The id of the run's start, by which a repeated call of that start is recognized.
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
            && !self.notified.contains(&Ledger::checksum(recipient))
    }
}

impl Repeats {
    /// Reads the record, which counts even without a schedule.
    pub(super) fn read(rows: &Rows) -> Self {
        rows.get(&REPEATS_SLOT)
            .map(codec::decode_row)
            .unwrap_or_default()
    }

    /// Forgets all but the starts under `--at-most-once`, before the job is retired. A host may still
    /// be waiting for that due time.
    pub(crate) fn retire(rows: &mut Rows, now: Now) {
        let Self { begun, ahead, .. } = Self::read(rows);
        if begun.is_empty() {
            rows.remove(&REPEATS_SLOT);
        } else {
            Self {
                begun,
                ahead,
                ..Self::default()
            }
            .write(rows, now);
        }
    }

    /// Writes the record unless it is stored already. An empty one keeps its row, because a deletion
    /// would cost a run another commit.
    pub(super) fn write(mut self, rows: &mut Rows, now: Now) {
        self.trim_begun_runs(now.store_time().taken_as_host_time());
        keep_last(&mut self.restarts, ENTRIES_MAX);
        while codec::encode(&self).chars().count() > ROW_CHARS && !self.restarts.is_empty() {
            self.restarts.remove(0);
        }
        if codec::encode(&self).chars().count() > ROW_CHARS {
            (self.preferred, self.edit) = (None, None);
        }
        codec::update_beside_schedule(rows, REPEATS_SLOT, &self, now);
    }

    /// Forgets the oldest runs, but not the due times that hosts with a right clock have yet to start.
    fn trim_begun_runs(&mut self, now: HostTime) {
        let excess = self.begun.len().saturating_sub(ENTRIES_MAX);
        for run in self
            .begun
            .drain(..excess)
            .filter(|run| run.stamp.until > now)
        {
            let due = run.stamp.at;
            let pending = self.ahead.filter(|(_, last)| *last > now);
            let (first, last) = pending.unwrap_or((due, due));
            self.ahead = Some((first.min(due), last.max(due)));
        }
    }
}
