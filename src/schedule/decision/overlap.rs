//! Jobs with `--shared`, whose runs may overlap.
//!
//! Every start can get a lease, so the record of `--at-most-once` picks the one that runs. The schedule
//! still sees one run after another, because a run that is still going closes its due time shortly before
//! the next one. `schedule/late_runs/` records that, and what becomes of the run.

use std::time::Duration;

use super::due::ScheduledStart;
use super::skip_reason::SkipReason;
use crate::lock::{Holder, Kind};
use crate::records::Job;
use crate::system::moment::StoreTime;

impl ScheduledStart {
    pub(crate) fn may_overlap(&self) -> bool {
        self.identity.id.may_overlap()
    }

    /// Returns how long after dblock's start a run that is still going closes its due time.
    pub(crate) fn time_until_counted_as_success(&self) -> Option<Duration> {
        self.may_overlap().then(|| self.time_to_next_due() * 3 / 4)
    }

    /// Returns how long after dblock's start the period of an overlapping run begins, if it was started early.
    pub(crate) fn time_until_period(&self) -> Option<Duration> {
        let is_early = self.may_overlap() && self.started < self.due_at;
        is_early.then(|| self.due_at.since(self.started))
    }

    /// Returns whether it is too late for an overlapping run to begin after `waited`, because a fresh start would
    /// get a later due time. The job may pick its work by the clock, and would then do that due time's.
    pub(crate) fn is_outside_its_period(&self, waited: Duration) -> bool {
        self.may_overlap() && self.every.due_time_of(self.started + waited) > self.due_at
    }

    /// Returns the rows that bear on this invocation. The job's earlier runs are not in its way.
    pub(super) fn without_overlapping_runs(&self, rows: &[Holder]) -> Vec<Holder> {
        let may_be_in_the_way = |row: &&Holder| !(self.may_overlap() && row.is_shared());
        rows.iter().filter(may_be_in_the_way).cloned().collect()
    }
}

impl Job {
    /// Returns whether the job's last run had `--shared`.
    pub(crate) fn has_overlapping_runs(&self) -> bool {
        let Some(begun) = self.runs.at_most_once.last() else {
            return false;
        };
        let last_run = self.last_run();
        let is_outdated = last_run.is_some_and(|run| run.had_job && run.due > begun.stamp.at);
        begun.start.may_overlap() && !is_outdated
    }

    /// Returns whether a lease belongs to a run of this job, and not to another reader of its key. A long
    /// run may still have an earlier command, but every run has its own `--timeout`.
    pub(crate) fn is_overlapping_run(&self, row: &Holder) -> bool {
        let has_own_timeout = row.grant.owner.time_limit().is_some_and(|it| it.is_own);
        row.is_shared() && row.kind == Kind::Run && has_own_timeout && self.has_overlapping_runs()
    }

    /// Returns whether a lease belongs to an overlapping run whose due time is no longer open.
    pub(crate) fn has_moved_on_from(&self, row: &Holder) -> bool {
        self.due_time_of_overlapping_run(row)
            .is_some_and(|due| due < self.first_open_due_time())
    }

    /// Returns whether a lease belongs to an overlapping run that has outlasted its period while the job fails.
    /// Such a run leaves its due time open, and must not keep the job from becoming overdue.
    pub(super) fn is_late_run_of_failing_job(&self, row: &Holder) -> bool {
        self.failed_at().is_some()
            && self
                .due_time_of_overlapping_run(row)
                .is_some_and(|due| self.next_due(due) <= self.now)
    }

    pub(in crate::schedule) fn due_time_of_overlapping_run(
        &self,
        row: &Holder,
    ) -> Option<StoreTime> {
        if !self.is_overlapping_run(row) {
            return None;
        }
        Some(self.every().due_time_of(row.grant_time()?))
    }

    /// Nobody stands by for an overlapping run, so the beginning of one settles its due time.
    pub(super) fn skip_for_overlapping_run(&self, start: &ScheduledStart) -> Option<SkipReason> {
        if !start.may_overlap() || start.trigger.overrides_at_most_once() {
            return None;
        }
        let host = self.host_of_run_not_to_repeat(start)?;
        // A person who asks for a run has to learn that there is none.
        if start.trigger.rerun().is_some() {
            return Some(SkipReason::AlreadyStarted { host });
        }
        Some(SkipReason::Started { host })
    }

    /// No lock keeps `dblock rerun` from joining a run for the same due time, which may yet succeed.
    pub(super) fn skip_rerun_beside_its_run(
        &self,
        start: &ScheduledStart,
        holders: &[Holder],
    ) -> Option<SkipReason> {
        start.trigger.rerun().filter(|_| start.may_overlap())?;
        self.host_of_run_not_to_repeat(start)?;
        let token = self.last_run()?.token;
        let is_running = |row: &Holder| row.is_running() && row.grant.token == token;
        holders
            .iter()
            .any(is_running)
            .then_some(SkipReason::Running)
    }
}
