//! The roster has to fit into one row, so hosts are stored as arrays, their schedules in a shared list, and
//! times as ages in minutes.

use serde::{Deserialize, Serialize};

use super::codec::{self, JobRecord, ROW_CHARS, Record, is_default};
use crate::lock::rules::Rows;
use crate::lock::{Now, ROSTER_SLOT};
use crate::records::roster::{
    ROSTER_MAX, Roster, RosterEntry, RunLimits, SeenLine, from_minute, to_minute, to_whole_minute,
};
use crate::system::moment::StoreTime;

/// The room that the entries leave for their marks and for notices, in characters.
const ROOM_FOR_NOTICES: usize = 180;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct StoredRoster {
    /// The journal's revision when this was written.
    revision: u64,
    /// The minute since 1970 from which all ages count back.
    at: i64,
    every: Vec<String>,
    hosts: Vec<StoredEntry>,
    /// One bit for each of the `hosts` that [can rerun](RosterEntry::can_rerun) the job. A version that
    /// doesn't know this field drops it when it changes the list.
    #[serde(skip_serializing_if = "is_default")]
    rerun: u16,
    #[serde(skip_serializing_if = "is_default")]
    told: Vec<(u32, i64)>,
}

/// Host, user, machine, version, tries, `--at-most-once` as 0 or 1, the age of the first sighting,
/// and the lines.
type StoredEntry = (String, String, u16, [u8; 3], u16, u8, i64, Vec<StoredLine>);

/// An index into [`StoredRoster::every`], and the ages of the first and the last start.
type StoredLine = (usize, i64, i64);

impl Record for StoredRoster {
    fn drop_least_important(&mut self) -> bool {
        codec::drop_first(&mut self.told)
    }
}

impl JobRecord for StoredRoster {
    const SLOT: u16 = ROSTER_SLOT;
}

impl Roster {
    /// Reads the roster beside a journal with this `revision`. The `retire` of 0.2.11 has removed journals but
    /// not rosters, so one that is ahead of the journal belongs to a former job.
    pub(in crate::records) fn read(rows: &Rows, revision: u64) -> Self {
        let stored = StoredRoster::read(rows);
        if stored.revision > revision {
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
        let mut marks = stored.rerun;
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
                can_rerun: marks & 1 == 1,
                first_seen: time(age),
                lines: lines.into_iter().filter_map(line).collect(),
            });
            marks >>= 1;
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

        let marks = self.entries.iter().map(|entry| u16::from(entry.can_rerun));
        StoredRoster {
            revision,
            at,
            every,
            hosts,
            rerun: marks.rfold(0, |later, mark| later << 1 | mark),
            told: self.notices.iter().map(|&(id, at)| (id, age(at))).collect(),
        }
    }

    /// Returns the length of the JSON, whatever the revision.
    fn stored_chars(&self) -> usize {
        codec::encode(&self.to_stored(u64::MAX)).chars().count()
    }

    /// Returns whether the entries are within their limits.
    pub(crate) fn fits(&self) -> bool {
        // A host learns its mark only after it has asked whether it would fit.
        let entries_only = StoredRoster {
            rerun: 0,
            told: Vec::new(),
            ..self.to_stored(u64::MAX)
        };
        let chars = codec::encode(&entries_only).chars().count();
        self.entries.len() <= ROSTER_MAX && chars + ROOM_FOR_NOTICES <= ROW_CHARS
    }

    /// Returns whether a newcomer may have been turned away.
    pub(crate) fn is_full(&self) -> bool {
        let mut larger = self.clone();
        larger.entries.extend(self.entries.last().cloned());
        !larger.fits()
    }

    /// Writes the roster if it has changed.
    pub(in crate::records) fn write(&self, rows: &mut Rows, revision: u64, now: Now) {
        if *self != Self::read(rows, revision) {
            // Leave room for any later revision.
            let mut stored = self.to_stored(u64::MAX);
            stored.fit();
            StoredRoster { revision, ..stored }.write(rows, now);
        }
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
