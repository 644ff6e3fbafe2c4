//! What happened at a key's last due times. An *invocation* (a "start" in names) is one dblock
//! process for the job, whether or not it runs the job.
//!
//! The journal has to fit into one row, and that of a job with much trouble nearly fills it. A new
//! field would push out due times, so new facts need a slot of their own.

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, is_default};
use super::job_identity::JobIdentity;
use super::stamp::Stamp;
use crate::lock::rules::Rows;
use crate::lock::{JOURNAL_SLOT, Now, SCHEDULE_SLOT};
use crate::system::moment::{HostTime, StoreTime};

/// The most entries in [`Journal::dues`], if there is room.
const DUE_TIMES_MAX: usize = 6;

/// The most entries in [`Journal::gaps`].
pub(super) const GAPS_MAX: usize = 4;

/// The most entries in [`DueRecord::dropped`].
const DROPPED_MAX: usize = 4;

/// The most entries in [`CommandDifference::ids`].
pub(crate) const COMMAND_IDS_MAX: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Journal {
    /// Rises with each change, so that the newest of several copies can be chosen.
    pub(super) revision: u64,
    /// The `--grace` of the last run, in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) grace: Option<u64>,
    /// The offset from UTC of the next due time, in seconds, if its zone has no name.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) offset: Option<i32>,
    /// The due time of the last success.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) last_due: Option<HostTime>,
    /// The last due times, in the order of their first invocations.
    pub(super) dues: Vec<DueRecord>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) run: Option<RunRecord>,
    #[serde(rename = "conflict", skip_serializing_if = "is_default")]
    pub(super) command_difference: Option<CommandDifference>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) clock: Option<WrongClock>,
    /// The last gap of missed due times.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) missed: Option<Missed>,
    /// The first and the last due time of the gaps before that one.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) gaps: Vec<(StoreTime, StoreTime)>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) declared: Option<Declaration>,
}

/// What `dblock crontab --declare` has said about a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Declaration {
    /// A checksum of what identifies its crontab.
    pub(super) crontab: u32,
    /// When its times became known, if that was not through an invocation.
    pub(super) since: Option<StoreTime>,
    /// A checksum of the host's name, while only one host has declared the job.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) host: Option<u32>,
    /// A checksum of the zones in which cron may read its times.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) zones: Option<u32>,
    /// When a declaration has last replaced the times or the grace of a known job.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) edited: Option<StoreTime>,
    /// The id of its command, until the next run begins. Versions before 0.3.0 drop it.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) command: Option<u32>,
}

/// What happened at one due time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct DueRecord {
    #[serde(flatten)]
    pub stamp: Stamp,
    /// The host of the first invocation.
    pub host: String,
    /// How many milliseconds after the due time that invocation came.
    pub(super) delay: i64,
    /// How far that host's clock was ahead of the store's; 0 if they agreed well enough.
    #[serde(skip_serializing_if = "is_default")]
    pub skew: i64,
    /// Whether that invocation was deliberate, so that its time is no sign of a wrong schedule: a
    /// person made it, or the host has a second crontab line on purpose.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) manual: bool,
    /// The invocations that found the job still to be done, counted until the queue is full.
    pub(super) starts: u8,
    /// The runs that were interrupted, apart from the last one.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) deaths: u16,
    /// Whether a run has succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) done: bool,
    /// The last invocations that came outside the grace, and ran nothing.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) dropped: Vec<HostTime>,
}

impl DueRecord {
    /// Returns the record of a due time whose first invocation came at `started`.
    pub(crate) fn new(
        stamp: Stamp,
        host: &str,
        started: HostTime,
        skew: i64,
        manual: bool,
    ) -> Self {
        Self {
            stamp,
            host: host.to_owned(),
            delay: started.millis_after(stamp.at),
            skew,
            manual,
            ..Self::default()
        }
    }

    /// Returns when the first invocation for this due time began.
    pub(crate) fn first_started_at(&self) -> HostTime {
        self.stamp.at.plus_millis(self.delay)
    }

    /// Returns whether a run has succeeded, or a person has resolved the due time.
    pub(crate) fn is_done(&self) -> bool {
        self.done
    }

    pub(crate) fn mark_done(&mut self) {
        self.done = true;
    }

    /// Returns whether the first invocation was deliberate: it came from a person or from a second
    /// crontab line. Its time is then no sign of a wrong schedule.
    pub(crate) fn is_first_start_intended(&self) -> bool {
        self.manual
    }

    pub(crate) fn set_first_start_intended(&mut self, is_intended: bool) {
        self.manual = is_intended;
    }

    pub(crate) fn queue_places_taken(&self) -> u8 {
        self.starts
    }

    pub(crate) fn take_queue_place(&mut self) {
        self.starts += 1;
    }

    /// Returns how many runs were interrupted, apart from the last run.
    pub(crate) fn earlier_interruptions(&self) -> u16 {
        self.deaths
    }

    pub(crate) fn set_earlier_interruptions(&mut self, count: u16) {
        self.deaths = count;
    }

    /// Returns the last invocations that do not fit `--every`: those that ran nothing or, before
    /// version 0.3.0, an early run.
    pub(crate) fn dropped_starts(&self) -> &[HostTime] {
        &self.dropped
    }

    pub(crate) fn add_dropped_start(&mut self, started: HostTime) {
        self.dropped.push(started);
        keep_last(&mut self.dropped, DROPPED_MAX);
    }

    pub(crate) fn remove_dropped_start(&mut self, started: HostTime) {
        self.dropped.retain(|at| *at != started);
    }
}

/// The last run that has begun.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct RunRecord {
    pub(super) due: HostTime,
    /// When its dblock was started.
    pub(super) started: HostTime,
    pub(super) token: u64,
    #[serde(flatten)]
    pub(super) job: JobIdentity,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) manual: bool,
    /// Whether the run has had a result of its own. An interrupted run has none, so every version
    /// treats it like a run whose host has died.
    pub(super) ended: bool,
}

/// Different commands that were started for the same due time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CommandDifference {
    /// The [ids](JobIdentity::id) of the commands.
    pub ids: Vec<u32>,
    /// The first and the last such due time.
    pub first: HostTime,
    pub last: HostTime,
    /// The job that ran and one that did not, once it is certain that they are two jobs.
    pub jobs: Option<[JobIdentity; 2]>,
}

/// The last invocation whose host disagreed with the store about the time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct WrongClock {
    pub host: String,
    /// How many milliseconds its clock was ahead; negative if it was behind.
    pub skew: i64,
    /// When it started.
    pub at: StoreTime,
    /// Whether another invocation has agreed with the store, which shows that the host is wrong.
    pub refuted: bool,
    /// The token of the last run by a clock that was ahead.
    pub(super) token: u64,
}

/// The due times that passed without a success, before a later one had one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Missed {
    /// The number of due times in the last gap, followed by the first and the last of them.
    pub count: u64,
    pub first: StoreTime,
    pub last: StoreTime,
    /// The number of due times in all gaps. It never decreases, so a reader can tell what is new.
    pub total: u64,
    /// Whether `dblock alert` has notified somebody of the last gap.
    #[serde(rename = "told", skip_serializing_if = "is_default")]
    pub is_notified: bool,
}

impl Journal {
    pub(super) fn read(rows: &Rows) -> Self {
        codec::read_beside_schedule(rows, JOURNAL_SLOT)
    }

    /// Writes the journal with its next revision. Does nothing if the key has no schedule.
    pub(super) fn write(mut self, rows: &mut Rows, now: Now) {
        let Some(schedule) = rows.get(&SCHEDULE_SLOT) else {
            return;
        };
        self.revision = self.revision.saturating_add(1);
        let row = codec::json_row(&schedule.grant.key, JOURNAL_SLOT, &self.into_json(), now);
        rows.insert(JOURNAL_SLOT, row);
    }

    /// Returns the JSON of as much as fits into a row.
    fn into_json(mut self) -> String {
        keep_last(&mut self.dues, DUE_TIMES_MAX);
        loop {
            let json = codec::encode(&self);
            if json.chars().count() <= ROW_CHARS {
                return json;
            }
            let has_shrunk = self.drop_least_important();
            if !has_shrunk {
                return "{}".to_owned();
            }
        }
    }

    /// Removes the one fact that can best be spared. Returns `false` if none is left.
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

/// Removes the oldest entries of a list, so that at most `count` remain.
pub(crate) fn keep_last<T>(list: &mut Vec<T>, count: usize) {
    list.drain(..list.len().saturating_sub(count));
}

#[cfg(test)]
mod tests {
    use super::*;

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
            dropped: vec![time; DROPPED_MAX],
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
        let json = journal.clone().into_json();
        assert!(json.chars().count() <= ROW_CHARS);
        let read: Journal = codec::decode(&json);
        assert_eq!(read.dues.last(), journal.dues.last());
        assert_eq!(read.missed, journal.missed);
    }

    #[test]
    fn only_the_last_six_due_times_are_kept() {
        let record = |delay| DueRecord {
            delay,
            ..DueRecord::default()
        };
        let journal = Journal {
            dues: (0..9).map(record).collect(),
            ..Journal::default()
        };
        let read: Journal = codec::decode(&journal.into_json());
        assert_eq!(read.dues, Vec::from_iter((3..9).map(record)));
    }

    #[test]
    fn a_journal_without_a_schedule_reads_as_empty() {
        let key = crate::lock::Key::from_store("k".into());
        let row = codec::json_row(&key, JOURNAL_SLOT, r#"{"revision":3}"#, Now::default());
        let rows = Rows::from([(JOURNAL_SLOT, row)]);
        assert_eq!(Journal::read(&rows), Journal::default());
    }
}
