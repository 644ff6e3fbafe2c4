//! The roster: the hosts that start a scheduled job, and when each was last seen.
//!
//! It has to fit into one row, so hosts are stored as arrays, their schedules in a shared list, and
//! times as ages in minutes.

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, is_default};
use super::journal::Journal;
use crate::lock::rules::Rows;
use crate::lock::{Now, ROSTER_SLOT};
use crate::system::moment::StoreTime;

/// The most entries in a roster. A larger fleet is represented by a sample.
pub(crate) const ROSTER_MAX: usize = 8;

/// The room that the entries leave for notices, in characters.
const ROOM_FOR_NOTICES: usize = 180;

const MILLIS_PER_MINUTE: i64 = 60_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Roster {
    pub entries: Vec<RosterEntry>,
    /// The id of each notice that `dblock alert` has sent, and when. A ledger cannot hold these,
    /// because the `alert` of 0.2.11 would answer them with a recovery.
    notices: Vec<(u32, StoreTime)>,
}

/// One user on one host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RosterEntry {
    pub host: String,
    pub user: String,
    /// Tells apart machines that have one name. It changes at each boot.
    pub machine: u16,
    pub version: [u8; 3],
    pub limits: RunLimits,
    pub first_seen: StoreTime,
    /// The host's schedules for this job, including former ones.
    pub lines: Vec<SeenLine>,
}

/// The options that limit the runs for one due time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RunLimits {
    /// 0 if there is no limit.
    pub tries: u16,
    pub at_most_once: bool,
}

/// A value of `--every`, and the first and the last start with it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct SeenLine {
    pub every: String,
    pub first: StoreTime,
    pub last: StoreTime,
}

impl RosterEntry {
    pub(crate) fn last_seen(&self) -> StoreTime {
        let starts = self.lines.iter().map(|line| line.last);
        starts.max().unwrap_or(self.first_seen)
    }

    /// A Pod never is, because it gets a new name for each run.
    pub(crate) fn was_seen_twice(&self) -> bool {
        self.first_seen < self.last_seen()
    }

    pub(crate) fn line(&self, every: &str) -> Option<&SeenLine> {
        self.lines.iter().find(|line| line.every == every)
    }
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct StoredRoster {
    /// The journal's revision when this was written.
    revision: u64,
    /// The minute since 1970 from which all ages count back.
    at: i64,
    every: Vec<String>,
    hosts: Vec<StoredEntry>,
    #[serde(skip_serializing_if = "is_default")]
    told: Vec<(u32, i64)>,
}

/// Host, user, machine, version, tries, `--at-most-once` as 0 or 1, the age of the first sighting,
/// and the lines.
type StoredEntry = (String, String, u16, [u8; 3], u16, u8, i64, Vec<StoredLine>);

/// An index into [`StoredRoster::every`], and the ages of the first and the last start.
type StoredLine = (usize, i64, i64);

/// Returns a time as the roster stores it.
pub(crate) fn to_whole_minute(time: StoreTime) -> StoreTime {
    from_minute(to_minute(time))
}

fn to_minute(time: StoreTime) -> i64 {
    time.unix_millis().div_euclid(MILLIS_PER_MINUTE)
}

fn from_minute(minute: i64) -> StoreTime {
    StoreTime::from_unix_millis(minute.saturating_mul(MILLIS_PER_MINUTE))
}

impl Roster {
    /// Reads a key's roster. The `retire` of 0.2.11 removes the journal but not the roster, so one
    /// that is ahead of the journal belongs to a former job.
    pub(crate) fn read(rows: &Rows, records: &super::JobRecords) -> Self {
        let stored: StoredRoster = codec::read_beside_schedule(rows, ROSTER_SLOT);
        if stored.revision > records.journal.revision {
            return Self::default();
        }
        Self::from_stored(stored)
    }

    fn from_stored(stored: StoredRoster) -> Self {
        let time = |age: i64| from_minute(stored.at.saturating_sub(age));
        let line = |(index, first, last): StoredLine| {
            Some(SeenLine {
                every: stored.every.get(index)?.clone(),
                first: time(first),
                last: time(last),
            })
        };

        let mut entries = Vec::new();
        for (host, user, machine, version, tries, at_most_once, age, lines) in stored.hosts {
            entries.push(RosterEntry {
                host,
                user,
                machine,
                version,
                limits: RunLimits {
                    tries,
                    at_most_once: at_most_once != 0,
                },
                first_seen: time(age),
                lines: lines.into_iter().filter_map(line).collect(),
            });
        }

        let notices = stored.told.iter().map(|&(id, age)| (id, time(age)));
        Self {
            entries,
            notices: notices.collect(),
        }
    }

    fn to_stored(&self, revision: u64) -> StoredRoster {
        let newest = self.entries.iter().map(RosterEntry::last_seen).max();
        let at = to_minute(newest.unwrap_or_default());
        let age = |time| at.saturating_sub(to_minute(time));

        let mut every: Vec<String> = Vec::new();
        let mut hosts = Vec::new();
        for entry in &self.entries {
            let mut lines = Vec::new();
            for line in &entry.lines {
                let known = every.iter().position(|known| *known == line.every);
                let index = known.unwrap_or(every.len());
                if known.is_none() {
                    every.push(line.every.clone());
                }
                lines.push((index, age(line.first), age(line.last)));
            }

            hosts.push((
                entry.host.clone(),
                entry.user.clone(),
                entry.machine,
                entry.version,
                entry.limits.tries,
                entry.limits.at_most_once.into(),
                age(entry.first_seen),
                lines,
            ));
        }

        StoredRoster {
            revision,
            at,
            every,
            hosts,
            told: self.notices.iter().map(|&(id, at)| (id, age(at))).collect(),
        }
    }

    /// Returns the length of the JSON, whatever the revision.
    fn stored_chars(&self) -> usize {
        codec::encode(&self.to_stored(u64::MAX)).chars().count()
    }

    /// Returns whether the entries are within their limits.
    pub(crate) fn fits(&self) -> bool {
        let entries_only = Self {
            entries: self.entries.clone(),
            notices: Vec::new(),
        };
        self.entries.len() <= ROSTER_MAX
            && entries_only.stored_chars() + ROOM_FOR_NOTICES <= ROW_CHARS
    }

    /// Returns whether a newcomer may have been turned away.
    pub(crate) fn is_full(&self) -> bool {
        let mut larger = self.clone();
        larger.entries.extend(self.entries.last().cloned());
        !larger.fits()
    }

    /// Writes the roster if it has changed. The oldest notices go if there is no room for them.
    pub(crate) fn write(mut self, rows: &mut Rows, now: Now) {
        while !self.notices.is_empty() && self.stored_chars() > ROW_CHARS {
            self.notices.remove(0);
        }
        let stored = self.to_stored(Journal::read(rows).revision);
        codec::update_beside_schedule(rows, ROSTER_SLOT, &stored, now);
    }

    /// Returns the id and the time of each notice that was sent.
    pub(crate) fn notices(&self) -> &[(u32, StoreTime)] {
        &self.notices
    }

    /// Records a notice as sent. Returns `false`, and changes nothing, if there is no room for it
    /// without dropping one that was sent after `obsolete_before`.
    pub(crate) fn add_notice(
        &mut self,
        id: u32,
        at: StoreTime,
        obsolete_before: StoreTime,
    ) -> bool {
        let mut changed = self.clone();
        changed.notices.retain(|(other, _)| *other != id);
        changed.notices.push((id, to_whole_minute(at)));
        if changed.stored_chars() > ROW_CHARS {
            changed.notices.retain(|(_, at)| *at >= obsolete_before);
        }

        let fits = changed.stored_chars() <= ROW_CHARS;
        if fits {
            *self = changed;
        }
        fits
    }
}
