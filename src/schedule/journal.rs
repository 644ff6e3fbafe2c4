//! The record of what happened at a key's last due times. It is a stored format: JSON in a
//! text row.

use serde::{Deserialize, Serialize};

use super::due::{Due, Stamp};
use super::identity::Job;
use crate::lock::rules::Rows;
use crate::lock::{JOURNAL_SLOT, Now, Row, SCHEDULE_SLOT, to_millis};
use crate::records::text_row::ROOM;

/// How many due times are kept, if there is room.
const DUE_TIMES: usize = 6;

/// How many examples of anything are kept.
pub(super) const EXAMPLES: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Journal {
    /// Rises with each change, so that the newest of several copies can be chosen.
    pub revision: u64,
    /// The `--grace` of the last run, in milliseconds.
    #[serde(skip_serializing_if = "is_default")]
    pub grace: Option<u64>,
    /// The offset from UTC of the next due time, in seconds, if its zone has no name.
    #[serde(skip_serializing_if = "is_default")]
    pub offset: Option<i32>,
    /// The due time of the last success.
    #[serde(skip_serializing_if = "is_default")]
    pub last_due: Option<i64>,
    /// In the order of their first starts.
    pub dues: Vec<DueRecord>,
    #[serde(skip_serializing_if = "is_default")]
    pub run: Option<LastRun>,
    #[serde(skip_serializing_if = "is_default")]
    pub conflict: Option<Conflict>,
    #[serde(skip_serializing_if = "is_default")]
    pub clock: Option<WrongClock>,
    #[serde(skip_serializing_if = "is_default")]
    pub missed: Option<Missed>,
    /// The first and the last due time of the gaps before that one.
    #[serde(skip_serializing_if = "is_default")]
    pub gaps: Vec<(i64, i64)>,
    #[serde(skip_serializing_if = "is_default")]
    pub declared: Option<Declaration>,
}

/// What `dblock crontab --declare` has said about a job.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Declaration {
    /// A checksum of what identifies its crontab.
    pub crontab: u32,
    /// When its times became known, if that was not through a start.
    pub since: Option<i64>,
    /// A checksum of the host's name, while only one host has declared the job. Version 0.2.1 drops
    /// it when it writes the journal.
    #[serde(skip_serializing_if = "is_default")]
    pub host: Option<u32>,
}

/// What happened at one due time. Times are by the clocks of the hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct DueRecord {
    #[serde(flatten)]
    pub stamp: Stamp,
    /// The first start: its host, how many milliseconds after the due time it came, and its skew.
    pub host: String,
    pub delay: i64,
    #[serde(skip_serializing_if = "is_default")]
    pub skew: i64,
    /// Whether a person made that start, so that it says nothing about the scheduler.
    #[serde(skip_serializing_if = "is_default")]
    pub manual: bool,
    /// The starts that found the job still to be done, counted up to [`EXAMPLES`].
    pub starts: u8,
    /// The runs that never ended, apart from the last one.
    #[serde(skip_serializing_if = "is_default")]
    pub deaths: u16,
    #[serde(skip_serializing_if = "is_default")]
    pub done: bool,
    /// The last starts that ran nothing and do not fit.
    #[serde(skip_serializing_if = "is_default")]
    pub dropped: Vec<i64>,
}

impl DueRecord {
    pub(super) fn started(&self) -> i64 {
        self.stamp.at.saturating_add(self.delay)
    }

    /// Returns the last recorded start, by the store's clock. One that was a little early counts
    /// from its due time.
    pub(super) fn last_start(&self) -> i64 {
        let first = self.started().max(self.stamp.at);
        let last = self.dropped.last().map_or(first, |at| first.max(*at));
        last.saturating_sub(self.skew)
    }
}

/// The last run that has begun.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct LastRun {
    pub due: i64,
    /// When its dblock was started.
    pub started: i64,
    pub token: u64,
    #[serde(flatten)]
    pub job: Job,
    #[serde(skip_serializing_if = "is_default")]
    pub manual: bool,
    pub ended: bool,
}

/// Different commands that were started for the same due time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Conflict {
    pub ids: Vec<u32>,
    /// The first and the last such due time.
    pub first: i64,
    pub last: i64,
    /// The job that ran and one that did not, once it is certain that they are two jobs.
    pub jobs: Option<[Job; 2]>,
}

/// The last start whose host disagreed with the store about the time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct WrongClock {
    pub host: String,
    pub skew: i64,
    /// The store's time.
    pub at: i64,
    /// Whether another start has agreed with the store, which shows who is wrong.
    pub refuted: bool,
    /// The token of the last run by a clock that was ahead.
    pub token: u64,
}

/// The due times that passed without a success, before a later one had one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Missed {
    /// Their number in the last such gap, and the first and the last of these.
    pub count: u64,
    pub first: i64,
    pub last: i64,
    /// Their number in all gaps. It never falls, so a reader can tell what is new.
    pub total: u64,
    /// Whether `dblock alert` has told somebody of the last gap.
    #[serde(skip_serializing_if = "is_default")]
    pub told: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Journal {
    /// Reads the journal of a key. Without a schedule it is void: the `retire` of earlier
    /// versions leaves it behind.
    pub(super) fn of(rows: &Rows) -> Self {
        let row = rows.get(&SCHEDULE_SLOT).and(rows.get(&JOURNAL_SLOT));
        let journal = row.and_then(|row| serde_json::from_str(&row.text()).ok());
        journal.unwrap_or_default()
    }

    /// Writes it beside the key's schedule.
    pub(super) fn write(mut self, rows: &mut Rows, now: Now) {
        let Some(schedule) = rows.get(&SCHEDULE_SLOT) else {
            return;
        };
        self.revision = self.revision.saturating_add(1);
        let row = Row::with_text(&schedule.grant.key, JOURNAL_SLOT, &self.fitted(), now);
        rows.insert(JOURNAL_SLOT, row);
    }

    /// Returns the JSON, without the oldest due times if they do not fit.
    fn fitted(mut self) -> String {
        loop {
            let text = serde_json::to_string(&self).unwrap_or_default();
            let mut declaring_host = || self.declared.as_mut()?.host.take();
            match self.dues.len() {
                ..=DUE_TIMES if text.chars().count() <= ROOM => return text,
                // It only allows a suggestion, so it must not cost a due time its place.
                ..=DUE_TIMES if declaring_host().is_some() => {}
                2.. => drop(self.dues.remove(0)),
                _ if self.conflict.take().is_some() || self.run.take().is_some() => {}
                _ => return "{}".to_owned(),
            }
        }
    }

    /// Returns the record of a start's due time. To a host that agrees with the store, what a
    /// host with a fast clock has done ahead of time does not count.
    pub(super) fn record(&self, due: &Due) -> Option<&DueRecord> {
        self.position(due).map(|index| &self.dues[index])
    }

    fn position(&self, due: &Due) -> Option<usize> {
        let counts = |record: &DueRecord| record.skew <= 0 || due.skew != 0;
        let mut records = self.dues.iter();
        records.rposition(|record| due.matches(record.stamp) && counts(record))
    }

    /// Returns the record of a start's due time, which this start opens if it is the first.
    pub(super) fn open(&mut self, due: &Due) -> &mut DueRecord {
        let index = self.position(due).unwrap_or_else(|| {
            self.dues.push(DueRecord {
                stamp: due.stamp(),
                host: due.job.host.clone(),
                delay: due.started - due.at,
                skew: due.skew,
                manual: due.attended,
                ..DueRecord::default()
            });
            self.dues.len() - 1
        });
        &mut self.dues[index]
    }

    /// Returns the last run, if it was for the due time of a start.
    pub(super) fn run_for(&self, due: &Due) -> Option<&LastRun> {
        let at = self.record(due)?.stamp.at;
        self.run.as_ref().filter(|run| run.due == at)
    }

    /// Returns how many runs of other starts have begun for a due time and not ended.
    pub(super) fn unfinished(&self, due: &Due) -> u16 {
        let is_own = |run: &LastRun| run.started == due.started && run.job == due.job;
        let last = self.run_for(due).filter(|run| !run.ended && !is_own(run));
        let earlier = self.record(due).map_or(0, |record| record.deaths);
        earlier.saturating_add(last.is_some().into())
    }

    pub(super) fn add_missed(&mut self, new: Option<Missed>) {
        if let Some(before) = new.and_then(|new| self.missed.replace(new)) {
            self.gaps.push((before.first, before.last));
            self.gaps.drain(..self.gaps.len().saturating_sub(EXAMPLES));
        }
    }

    /// Notes how the alarm has to read the schedule of a start.
    pub(super) fn follow(&mut self, due: &Due) {
        self.grace = due.grace.map(to_millis);
        self.offset = due.calendar().and_then(|it| it.nameless_offset(due.next));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn largest_journal_keeps_its_latest_due_time_and_its_misses() {
        let job = || Job {
            id: u32::MAX,
            command: "\"".repeat(57),
            host: "h".repeat(25),
            schema: Some("s".repeat(25)),
        };
        let time = 1_800_000_000_000;
        let record = |at| DueRecord {
            stamp: Stamp {
                at,
                until: time,
                line: u32::MAX,
            },
            host: job().host,
            dropped: vec![time; EXAMPLES],
            ..DueRecord::default()
        };
        let journal = Journal {
            dues: (0..9).map(record).collect(),
            run: Some(LastRun {
                job: job(),
                ..LastRun::default()
            }),
            conflict: Some(Conflict {
                jobs: Some([job(), job()]),
                ..Conflict::default()
            }),
            clock: Some(WrongClock::default()),
            missed: Some(Missed {
                first: time,
                last: time,
                ..Missed::default()
            }),
            ..Journal::default()
        };
        let text = journal.clone().fitted();
        assert!(text.chars().count() <= ROOM);
        let read: Journal = serde_json::from_str(&text).expect("JSON");
        assert_eq!(
            (read.dues.last(), read.missed),
            (journal.dues.last(), journal.missed)
        );
    }
}
