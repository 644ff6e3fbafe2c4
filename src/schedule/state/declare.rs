//! What a declaration records: that a job is expected, although it may never have started.

use std::time::Duration;

use super::ScheduleState;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, SCHEDULE_SLOT};
use crate::schedule::journal::Declaration;
use crate::schedule::{Due, Every, identity, last_success};

/// A crontab on one host.
pub(crate) struct Declarer {
    /// A checksum that is the same for this crontab on every host.
    pub crontab: u32,
    host: String,
}

impl Declarer {
    pub(crate) fn new(prefix: &str, crontab: &str, host: String) -> Self {
        Self {
            crontab: crc32fast::hash(format!("{prefix}\n{crontab}").as_bytes()),
            host,
        }
    }

    fn host_checksum(&self) -> u32 {
        crc32fast::hash(self.host.as_bytes())
    }
}

/// Expects a job from its next due time on.
pub(crate) fn declare(
    rows: &mut Rows,
    key: &Key,
    every: &Every,
    grace: Option<Duration>,
    declarer: &Declarer,
    now: Now,
) {
    let mut due = Due::new(every.clone(), now.day);
    due.grace = grace;
    let (schedule, new) = (
        ScheduleState::of(rows, now),
        last_success::first_row(key, &due, now),
    );
    let mut journal = schedule
        .as_ref()
        .map(|it| it.journal.clone())
        .unwrap_or_default();
    let mut since = journal.declared.and_then(|declared| declared.since);
    // A zone that the starts have shown is better than the one that is assumed here.
    let is_same = |schedule: &ScheduleState| match (&schedule.calendar, due.calendar()) {
        (Some(known), Some(declared)) => known.fields() == declared.fields(),
        (known, declared) => {
            known.is_none() && declared.is_none() && schedule.interval() == new.ttl
        }
    };
    if !schedule.as_ref().is_some_and(is_same) {
        // The new times begin now, but a job that is overdue stays so.
        if !schedule.as_ref().is_some_and(ScheduleState::is_overdue) {
            since = Some(now.day);
        }
        let row = rows.entry(SCHEDULE_SLOT).or_insert_with(|| new.clone());
        (row.claimant.command, row.ttl) = (new.claimant.command, new.ttl);
        journal.follow(&due);
    }
    let host = Some(declarer.host_checksum());
    let is_alone = journal.declared.is_none_or(|earlier| earlier.host == host);
    journal.declared = Some(Declaration {
        crontab: declarer.crontab,
        since,
        host: if is_alone { host } else { None },
    });
    if schedule.is_none_or(|schedule| schedule.journal != journal) {
        journal.write(rows, now);
    }
}

impl ScheduleState {
    /// Returns the checksum of the crontab that declared the job last.
    pub(crate) fn declaring_crontab(&self) -> Option<u32> {
        Some(self.journal.declared?.crontab)
    }

    /// Returns whether a host has declared the job, and no other is known to have declared or
    /// started it.
    pub(crate) fn is_known_only_to(&self, declarer: &Declarer) -> bool {
        let declared_on = self.journal.declared.and_then(|declared| declared.host);
        let short_name = identity::short_host(&declarer.host);
        declared_on == Some(declarer.host_checksum())
            && self.last_host().is_none_or(|host| host == declarer.host)
            && self.journal.dues.iter().all(|due| due.host == short_name)
    }

    /// Returns the first due time of a declared job, until it has had a success since.
    pub(super) fn first_declared(&self) -> Option<i64> {
        let since = self.journal.declared?.since?;
        (self.schedule.host.is_none() || self.since() < since).then(|| self.next_due(since))
    }
}
