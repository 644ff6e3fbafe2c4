//! Whether a host, or one of its schedules, is still in use. Absence is counted in due times, so
//! that a monthly job's hosts do not seem to be gone for most of the month.

use std::time::Duration;

use crate::records::roster::{RosterEntry, SeenLine};
use crate::records::{Calendar, Job};
use crate::schedule::decision::due::{DAY, Every, HOUR};
use crate::schedule::decision::preference::is_name_of;
use crate::schedule::identity::short_host;
use crate::system::moment::StoreTime;

/// How often a host renews its entry at most. It may have started the job that much later than the
/// roster says.
pub(super) const RENEWAL_INTERVAL: Duration = HOUR;

/// A host is forgotten once it has been absent for this long, and for this many due times.
pub(super) const FORGOTTEN_AFTER: Duration = DAY.saturating_mul(30);
const FORGOTTEN_AFTER_DUE_TIMES: usize = 3;

/// A host counts as gone after more than a long weekend, and this many due times.
pub(super) const GONE_AFTER: Duration = DAY.saturating_mul(4);
pub(super) const GONE_AFTER_DUE_TIMES: usize = 3;

/// A start is recorded only when it ends, which may be shortly before the next due time. So one
/// due time without a sighting means nothing.
const ABSENT_AFTER_DUE_TIMES: usize = 2;

/// Returns a schedule as the roster names it.
pub(super) fn name_of(every: &Every) -> String {
    match every {
        Every::Calendar(calendar) => calendar.fields().to_owned(),
        Every::Interval(interval) => humantime::format_duration(*interval).to_string(),
    }
}

impl Job {
    /// Returns the hosts that start the job, or have done so lately.
    pub(crate) fn hosts(&self) -> impl Iterator<Item = &RosterEntry> {
        let entries = self.roster.entries.iter();
        entries.filter(|entry| !self.is_forgotten(entry))
    }

    /// Returns whether the job has a record of a host, even one that only the order of hosts still uses.
    pub(crate) fn remembers_host(&self, name: &str) -> bool {
        let mut entries = self.roster.entries.iter();
        entries.any(|entry| is_name_of(name, &entry.host))
    }

    /// Returns whether a host has begun one of the job's recent runs. The roster lacks it after a run by hand,
    /// and if it died during its first one.
    pub(crate) fn has_run_on(&self, host: &str) -> bool {
        let name = short_host(host);
        let is_own = |other: &str| short_host(other) == name;
        self.last_run().is_some_and(|run| is_own(&run.job.host))
            || self.last_success().is_some_and(|(host, _)| is_own(host))
            || self.due_times.iter().any(|due| is_own(&due.host))
            || self
                .restarts()
                .iter()
                .any(|restart| restart.from.as_deref().is_some_and(is_own))
    }

    /// Returns whether more hosts may start the job than its roster has room for.
    pub(crate) fn may_have_more_hosts(&self) -> bool {
        self.roster.is_full()
    }

    /// Returns the best host for `dblock rerun`: one that still starts the job, and if possible one that
    /// `is_preferred`. The marks of absent hosts do not count while others start the job in another way.
    pub(crate) fn host_for_rerun(
        &self,
        is_preferred: impl Fn(&str) -> bool,
    ) -> Option<&RosterEntry> {
        let best = self.hosts().max_by_key(|entry| {
            let is_present = !self.is_absent(entry);
            (
                is_present,
                entry.can_rerun,
                is_preferred(&entry.host),
                entry.last_seen(),
            )
        });
        best.filter(|entry| entry.can_rerun)
    }

    /// Returns whether a host has stopped starting the job.
    pub(crate) fn is_absent(&self, entry: &RosterEntry) -> bool {
        self.has_host_missed(entry, ABSENT_AFTER_DUE_TIMES, self.now)
    }

    /// Returns whether a host that is seen at `seen` had been gone.
    pub(super) fn was_gone(&self, entry: &RosterEntry, seen: StoreTime) -> bool {
        seen.since(entry.last_seen()) > GONE_AFTER
            && self.has_host_missed(entry, GONE_AFTER_DUE_TIMES, seen)
    }

    /// Returns the schedules that a host had when it was last seen.
    pub(crate) fn current_lines<'a>(
        &self,
        entry: &'a RosterEntry,
    ) -> impl Iterator<Item = &'a SeenLine> {
        let lines = entry.lines.iter();
        lines.filter(|line| !self.is_abandoned(line, entry.last_seen()))
    }

    /// Returns whether a host that was seen at `seen` had let a due time of this line pass.
    pub(super) fn is_abandoned(&self, line: &SeenLine, seen: StoreTime) -> bool {
        self.has_line_missed(line, 1, seen)
    }

    pub(super) fn is_forgotten(&self, entry: &RosterEntry) -> bool {
        self.now.since(entry.last_seen()) > FORGOTTEN_AFTER
            && self.has_host_missed(entry, FORGOTTEN_AFTER_DUE_TIMES, self.now)
    }

    /// Returns whether each of a host's schedules has had `count` due times without it before `until`.
    pub(super) fn has_host_missed(
        &self,
        entry: &RosterEntry,
        count: usize,
        until: StoreTime,
    ) -> bool {
        self.current_lines(entry)
            .all(|line| self.has_line_missed(line, count, until))
    }

    /// Returns the first due time for which a host has certainly left no trace.
    pub(super) fn first_due_time_without(&self, entry: &RosterEntry) -> Option<StoreTime> {
        let after_line = |line: &SeenLine| {
            let every = self.parse_line(&line.every).unwrap_or_else(|| self.every());
            every.next_after(line.last + RENEWAL_INTERVAL)
        };
        let by_roster = self.current_lines(entry).map(after_line).max()?;

        // A host that dies during a run never adds that start to the roster.
        let name = short_host(&entry.host);
        let first_starts = self.due_times.iter().filter(|due| due.host == name);
        let restarts = self.restarts();
        let interrupted = restarts.iter().filter(|it| it.from.as_ref() == Some(&name));
        let last_begun = first_starts
            .map(|due| due.stamp.at)
            .chain(interrupted.map(|restart| restart.due))
            .max();
        let by_runs = last_begun.map(|due| self.next_due(due.taken_as_store_time()));
        Some(by_runs.map_or(by_roster, |due| due.max(by_roster)))
    }

    pub(super) fn has_line_missed(&self, line: &SeenLine, count: usize, until: StoreTime) -> bool {
        let mut due = line.last + RENEWAL_INTERVAL;
        if due >= until {
            return false;
        }

        let every = self.parse_line(&line.every).unwrap_or_else(|| self.every());
        for _ in 0..count {
            due = every.next_after(due);
            if due >= until {
                return false;
            }
        }
        true
    }

    /// Returns the schedule that the roster names, in the job's time zone. Returns `None` if the name
    /// was too long to be stored whole.
    pub(super) fn parse_line(&self, name: &str) -> Option<Every> {
        let own = self.times.calendar.as_ref();
        if own.is_some_and(|calendar| calendar.fields() == name) {
            return Some(self.every());
        }
        if let Ok(interval) = humantime::parse_duration(name) {
            return Some(Every::Interval(interval));
        }

        let calendar: Calendar = name.parse().ok()?;
        Some(Every::Calendar(match own {
            Some(own) => calendar.with_default_zone(&own.zone()),
            None => calendar,
        }))
    }
}
