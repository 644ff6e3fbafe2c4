//! What a declaration records: that a job is expected, although it may never have started.

use std::time::Duration;

use super::ScheduleState;
use crate::lock::journal::Declaration;
use crate::lock::rules::Rows;
use crate::lock::{Due, Every, Key, Now, SCHEDULE_SLOT, schedule};

/// Expects a job from its next due time on. `crontab` identifies the crontab that has it.
pub(crate) fn declare(
    rows: &mut Rows,
    key: &Key,
    every: &Every,
    grace: Option<Duration>,
    crontab: u32,
    now: Now,
) {
    let mut due = Due::new(every.clone(), now.day);
    due.grace = grace;
    let (schedule, new) = (
        ScheduleState::of(rows, now),
        schedule::first_row(key, &due, now),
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
    journal.declared = Some(Declaration { crontab, since });
    if schedule.is_none_or(|schedule| schedule.journal != journal) {
        journal.write(rows, now);
    }
}

impl ScheduleState {
    pub(crate) fn is_declared_by(&self, crontab: u32) -> bool {
        self.journal
            .declared
            .is_some_and(|it| it.crontab == crontab)
    }

    /// Returns the first due time of a declared job, until it has had a success since.
    pub(super) fn first_declared(&self) -> Option<i64> {
        let since = self.journal.declared?.since?;
        (self.schedule.host.is_none() || self.since() < since).then(|| self.next_due(since))
    }
}
