//! The repeats: what keeps a job from being started twice, and facts that had no room in the journal. It is the only
//! record of a job that outlives its schedule.
//!
//! A version drops the fields that it does not know: 0.4.0 `at_most_once` and `catch_up`, and those before
//! 0.3.0 also `retired`.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::codec::{self, JobRecord, Record, is_default, keep_last};
use crate::lock::{REPEATS_SLOT, to_millis};
use crate::records::job::Job;
use crate::records::runs::{BegunRun, ENTRIES_MAX, Restart};
use crate::records::timetable::OverdueEdit;
use crate::system::moment::{HostTime, StoreTime};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::records) struct Repeats {
    #[serde(rename = "at_most_once", skip_serializing_if = "is_default")]
    pub is_at_most_once: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub begun: Vec<BegunRun>,
    #[serde(skip_serializing_if = "is_default")]
    pub ahead: Option<(HostTime, HostTime)>,
    #[serde(skip_serializing_if = "is_default")]
    pub unstarted: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub stopped: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub cancelled: u64,
    #[serde(rename = "limited", skip_serializing_if = "is_default")]
    pub is_limited: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub wait: Option<u64>,
    #[serde(rename = "obeyed", skip_serializing_if = "is_default")]
    pub is_cron_tz_obeyed: Option<bool>,
    #[serde(skip_serializing_if = "is_default")]
    pub preferred: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub edit: Option<OverdueEdit>,
    #[serde(skip_serializing_if = "is_default")]
    pub retired: Option<StoreTime>,
    #[serde(skip_serializing_if = "is_default")]
    pub catch_up: Option<StoreTime>,
    #[serde(skip_serializing_if = "is_default")]
    pub restarts: Vec<Restart>,
}

impl Repeats {
    pub(super) fn from_job(job: &Job) -> Self {
        let mut restarts = job.runs.restarts.clone();
        keep_last(&mut restarts, ENTRIES_MAX);
        Self {
            is_at_most_once: job.options.at_most_once,
            begun: job.runs.at_most_once.clone(),
            ahead: job.runs.ahead,
            unstarted: job.runs.unstarted,
            stopped: job.runs.stopped,
            cancelled: job.runs.cancelled,
            is_limited: job.options.has_try_limit,
            wait: job.options.wait.map(to_millis),
            is_cron_tz_obeyed: job.times.is_cron_tz_obeyed,
            preferred: job.options.preferred_host.clone(),
            edit: job.times.last_overdue_edit,
            retired: job.times.retired_at,
            catch_up: job.runs.catch_up,
            restarts,
        }
    }

    pub(super) fn fill(self, job: &mut Job) {
        job.options.at_most_once = self.is_at_most_once;
        job.runs.at_most_once = self.begun;
        job.runs.ahead = self.ahead;
        job.runs.unstarted = self.unstarted;
        job.runs.stopped = self.stopped;
        job.runs.cancelled = self.cancelled;
        job.options.has_try_limit = self.is_limited;
        job.options.wait = self.wait.map(Duration::from_millis);
        job.times.is_cron_tz_obeyed = self.is_cron_tz_obeyed;
        job.options.preferred_host = self.preferred;
        job.times.last_overdue_edit = self.edit;
        job.times.retired_at = self.retired;
        job.runs.catch_up = self.catch_up;
        job.runs.restarts = self.restarts;
    }
}

impl Record for Repeats {
    fn drop_least_important(&mut self) -> bool {
        codec::drop_first(&mut self.restarts)
            || (self.preferred.take(), self.edit.take()) != (None, None)
    }
}

impl JobRecord for Repeats {
    const SLOT: u16 = REPEATS_SLOT;
}

impl Job {
    /// Records that the job is about to be retired. Of the facts that outlive its schedule, it keeps only
    /// the last runs under `--at-most-once`.
    pub(crate) fn note_retirement(&mut self) {
        let kept = Repeats {
            begun: self.runs.at_most_once.clone(),
            retired: Some(self.now),
            ..Repeats::default()
        };
        kept.fill(self);
    }
}
