//! Changes to the roster: a host's start, its retirement, and the notices about it.

use std::time::Duration;

use super::presence::{FORGOTTEN_AFTER, RENEWAL_INTERVAL, name_of};
use crate::lock::{Key, VERSION};
use crate::records::Job;
use crate::records::roster::{Roster, RosterEntry, RunLimits, SeenLine, to_whole_minute};
use crate::schedule::decision::due::{DAY, ScheduledStart};
use crate::schedule::decision::preference::is_name_of;
use crate::schedule::identity::shortened;
use crate::system::moment::StoreTime;

/// The longest stored names, in characters.
const HOST_MAX: usize = 64;
const USER_MAX: usize = 32;
const EVERY_MAX: usize = 80;

/// The most schedules of one host.
const LINES_MAX: usize = 4;

/// How long a host that has come back at least once keeps its place in a full roster.
const PLACE_KEPT_FOR: Duration = DAY.saturating_mul(2);

/// A host's start of a job, as the roster records it. It is written once the start is over, so
/// that it can neither delay nor fail the job.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Sighting {
    pub key: Key,
    /// The entry that the host gets if it is new.
    entry: RosterEntry,
}

impl Sighting {
    /// Returns the sighting of a start whose check-in has found the roster out of date.
    pub(crate) fn if_needed(key: &Key, start: &ScheduledStart) -> Option<Self> {
        Some(Self::new(key, start, start.admission.unrecorded_at?))
    }

    /// Records whether `dblock rerun` finds the job on this host.
    pub(crate) fn set_can_rerun(&mut self, can_rerun: bool) {
        self.entry.can_rerun = can_rerun;
    }

    fn new(key: &Key, start: &ScheduledStart, at: StoreTime) -> Self {
        let at = to_whole_minute(at);
        let identity = &start.identity;
        let machine = identity.origin.map_or(0, |origin| origin.machine);

        let entry = RosterEntry {
            host: stored_host_name(start),
            user: shortened(&identity.user, USER_MAX),
            machine: u16::try_from(machine >> 16).unwrap_or_default(),
            version: VERSION,
            limits: RunLimits {
                tries: start.policy.tries.unwrap_or_default(),
                at_most_once: start.policy.at_most_once,
            },
            can_rerun: false,
            first_seen: at,
            lines: vec![SeenLine {
                every: shortened(&name_of(&start.every), EVERY_MAX),
                first: at,
                last: at,
            }],
        };
        Self {
            key: key.clone(),
            entry,
        }
    }
}

pub(super) fn stored_host_name(start: &ScheduledStart) -> String {
    shortened(&start.identity.host, HOST_MAX)
}

impl Job {
    pub(crate) fn note_sighting(&mut self, sighting: &Sighting) {
        if let Some(roster) = self.roster_with(&sighting.entry) {
            self.roster = roster;
        }
    }

    /// Removes a host from the roster. Its next start brings it back.
    pub(crate) fn forget_host(&mut self, name: &str) {
        let entries = &mut self.roster.entries;
        entries.retain(|entry| !is_name_of(name, &entry.host));
    }

    /// Records that `dblock alert` has sent a notice about one of the hosts. Returns `false` if there is no room.
    pub(crate) fn mark_notice_sent(&mut self, id: u32) -> bool {
        self.roster
            .add_notice(id, self.now, self.now - FORGOTTEN_AFTER)
    }

    pub(crate) fn has_room_for_notice(&self, id: u32) -> bool {
        self.clone().mark_notice_sent(id)
    }

    /// Returns whether a start that began at `at` would change the roster. A person's does not.
    pub(in crate::schedule) fn needs_sighting(
        &self,
        start: &ScheduledStart,
        at: StoreTime,
    ) -> bool {
        let is_recorded = !start.trigger.is_manual() && !start.identity.host.is_empty();
        is_recorded && {
            let sighting = Sighting::new(&self.key, start, at);
            self.roster_with(&sighting.entry).is_some()
        }
    }

    /// Returns the roster after a sighting, or `None` if it stays as it is.
    fn roster_with(&self, seen: &RosterEntry) -> Option<Roster> {
        let is_own = |entry: &RosterEntry| entry.host == seen.host && entry.user == seen.user;
        let known = self.hosts().find(|entry| is_own(entry));
        if known.is_some_and(|known| is_fresh(known, seen.last_seen())) {
            return None;
        }

        // A weekly or monthly job stops showing a missing host before it stops waiting for it.
        let is_needed =
            |entry: &RosterEntry| !self.is_forgotten(entry) || self.is_waited_for(entry, self.now);
        let mut roster = self.roster.clone();
        roster
            .entries
            .retain(|entry| !is_own(entry) && is_needed(entry));

        let Some(known) = known else {
            roster.entries.push(seen.clone());
            return self.make_room_for_newcomer(roster);
        };
        roster.entries.push(self.renewed(known, seen));
        Some(shrunk_to_fit(roster))
    }

    fn renewed(&self, known: &RosterEntry, seen: &RosterEntry) -> RosterEntry {
        // A host that is up only now and then is no standby, however long it has been known.
        if self.was_gone(known, seen.last_seen()) {
            return RosterEntry {
                first_seen: known.first_seen,
                ..seen.clone()
            };
        }

        let mut lines = known.lines.clone();
        for mut line in seen.lines.iter().cloned() {
            // A host that goes back to a former schedule has moved the job again.
            if let Some(earlier) = known.line(&line.every)
                && !self.is_abandoned(earlier, known.last_seen())
            {
                line.first = earlier.first.min(line.first);
            }
            lines.retain(|other| other.every != line.every);
            lines.push(line);
        }
        lines.drain(..lines.len().saturating_sub(LINES_MAX));

        RosterEntry {
            first_seen: known.first_seen.min(seen.first_seen),
            lines,
            ..seen.clone()
        }
    }

    /// Removes entries until the last one fits. Returns `None` if too few of them may go, so that
    /// the hosts of a large fleet do not keep replacing each other.
    fn make_room_for_newcomer(&self, mut roster: Roster) -> Option<Roster> {
        while !roster.fits() {
            let (newcomer, others) = roster.entries.split_last()?;
            let is_unusual = !others.iter().any(|other| is_alike(other, newcomer));
            let has_twin = |entry: &RosterEntry| {
                others.iter().filter(|other| is_alike(other, entry)).count() > 1
            };

            let (place, _) = others
                .iter()
                .enumerate()
                .filter(|(_, entry)| {
                    self.has_lost_its_place(entry) || (is_unusual && has_twin(entry))
                })
                .min_by_key(|(_, entry)| entry.last_seen())?;
            roster.entries.remove(place);
        }
        Some(roster)
    }

    fn has_lost_its_place(&self, entry: &RosterEntry) -> bool {
        let is_long_gone = self.now.since(entry.last_seen()) > PLACE_KEPT_FOR;
        (!entry.was_seen_twice() || is_long_gone) && self.is_absent(entry)
    }
}

/// Returns whether an entry needs no renewal at `now`. One from the far future does, because the
/// store's clock has been set back.
fn is_fresh(entry: &RosterEntry, now: StoreTime) -> bool {
    let last = entry.last_seen();
    now.since(last) < RENEWAL_INTERVAL && last.since(now) < FORGOTTEN_AFTER
}

/// Returns whether two hosts last started the job in the same way.
fn is_alike(one: &RosterEntry, other: &RosterEntry) -> bool {
    let has_common_line = one
        .lines
        .last()
        .is_some_and(|line| other.line(&line.every).is_some());
    has_common_line
        && one.user == other.user
        && one.version == other.version
        && one.limits == other.limits
}

/// Drops the oldest schedules that hosts have beside their latest, and then the oldest hosts.
fn shrunk_to_fit(mut roster: Roster) -> Roster {
    while !roster.fits() {
        let with_oldest_line = roster
            .entries
            .iter_mut()
            .filter(|entry| entry.lines.len() > 1)
            .min_by_key(|entry| entry.lines.first().map(|line| line.last));
        match with_oldest_line {
            Some(entry) => drop(entry.lines.remove(0)),
            // The entries are in the order of their last writes.
            None => drop(roster.entries.remove(0)),
        }
    }
    roster
}
