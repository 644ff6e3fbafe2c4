//! The journal: the record that every check-in may change, and that rivals therefore compete for.
//!
//! That of a job with much trouble nearly fills its row. A new field would push out due times, so new facts
//! need a slot of their own.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::codec::{JobRecord, Record, is_default, keep_last};
use crate::lock::{JOURNAL_SLOT, to_millis};
use crate::records::due_times::{CommandDifference, DueRecord, WrongClock};
use crate::records::gaps::Missed;
use crate::records::job::Job;
use crate::records::runs::RunRecord;
use crate::records::timetable::Declaration;
use crate::system::moment::{HostTime, StoreTime};

/// The most entries in [`Journal::dues`], if there is room.
const DUE_TIMES_MAX: usize = 6;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::records) struct Journal {
    /// Rises with each change, so that the newest of several copies can be chosen.
    pub revision: u64,
    #[serde(skip_serializing_if = "is_default")]
    pub grace: Option<u64>,
    #[serde(skip_serializing_if = "is_default")]
    pub offset: Option<i32>,
    #[serde(skip_serializing_if = "is_default")]
    pub last_due: Option<HostTime>,
    pub dues: Vec<DueRecord>,
    #[serde(skip_serializing_if = "is_default")]
    pub run: Option<RunRecord>,
    #[serde(rename = "conflict", skip_serializing_if = "is_default")]
    pub command_difference: Option<CommandDifference>,
    #[serde(skip_serializing_if = "is_default")]
    pub clock: Option<WrongClock>,
    #[serde(skip_serializing_if = "is_default")]
    pub missed: Option<Missed>,
    #[serde(skip_serializing_if = "is_default")]
    pub gaps: Vec<(StoreTime, StoreTime)>,
    #[serde(skip_serializing_if = "is_default")]
    pub declared: Option<Declaration>,
}

impl Journal {
    pub(super) fn from_job(job: &Job) -> Self {
        let mut dues = job.due_times.clone();
        keep_last(&mut dues, DUE_TIMES_MAX);
        Self {
            revision: job.revision,
            grace: job.times.grace.map(to_millis),
            offset: job.times.zone_offset,
            last_due: job.done.due,
            dues,
            run: job.runs.last_begun.clone(),
            command_difference: job.evidence.command_difference.clone(),
            clock: job.wrong_clock.clone(),
            missed: job.gaps.last,
            gaps: job.gaps.earlier.clone(),
            declared: job.times.declaration,
        }
    }

    pub(super) fn fill(self, job: &mut Job) {
        job.revision = self.revision;
        job.times.grace = self.grace.map(Duration::from_millis);
        job.times.zone_offset = self.offset;
        job.done.due = self.last_due;
        job.due_times = self.dues;
        job.runs.last_begun = self.run;
        job.evidence.command_difference = self.command_difference;
        job.wrong_clock = self.clock;
        job.gaps.last = self.missed;
        job.gaps.earlier = self.gaps;
        job.times.declaration = self.declared;
    }
}

impl Record for Journal {
    fn drop_least_important(&mut self) -> bool {
        if let Some(declaration) = &mut self.declared
            && (declaration.host.is_some() || declaration.zones.is_some())
        {
            // Only the next declaration needs `host` and `zones`, so drop them before any due time.
            declaration.host = None;
            declaration.zones = None;
        } else if self.dues.len() > 1 {
            self.dues.remove(0);
        } else if self.command_difference.is_some() {
            self.command_difference = None;
        } else if self.run.is_some() {
            self.run = None;
        } else {
            return false;
        }
        true
    }
}

impl JobRecord for Journal {
    const SLOT: u16 = JOURNAL_SLOT;
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Key;
    use crate::records::due_times::DROPPED_MAX;
    use crate::records::{JobIdentity, Stamp};

    #[test]
    fn largest_journal_keeps_its_latest_due_time_and_its_misses() {
        let job = || JobIdentity {
            id: u32::MAX,
            shown_id: Some(u32::MAX),
            command: "\"".repeat(57),
            host: "h".repeat(25),
            schema: Some("s".repeat(25)),
        };
        let time = HostTime::from_unix_millis(1_800_000_000_000);
        let record = |at| DueRecord {
            stamp: Stamp {
                at: HostTime::from_unix_millis(at),
                until: time,
                line: u32::MAX,
            },
            host: job().host,
            dropped_starts: vec![time; DROPPED_MAX],
            ..DueRecord::default()
        };
        let journal = Journal {
            dues: (0..9).map(record).collect(),
            run: Some(RunRecord {
                job: job(),
                ..RunRecord::default()
            }),
            command_difference: Some(CommandDifference {
                jobs: Some([job(), job()]),
                ..CommandDifference::default()
            }),
            clock: Some(WrongClock::default()),
            missed: Some(Missed {
                first: time.taken_as_store_time(),
                last: time.taken_as_store_time(),
                ..Missed::default()
            }),
            ..Journal::default()
        };
        let mut read = journal.clone();
        assert!(read.fit());
        assert_eq!(read.dues.last(), journal.dues.last());
        assert_eq!(read.missed, journal.missed);
    }

    #[test]
    fn only_the_last_six_due_times_are_kept() {
        let record = |delay| DueRecord {
            delay,
            ..DueRecord::default()
        };
        let mut job = Job::unknown(Key::from_store("k".into()), StoreTime::EPOCH);
        job.due_times = (0..9).map(record).collect();
        assert_eq!(job.as_stored().due_times, job.due_times[3..]);
    }
}
