//! What `dblock resolve` records in the schedule of a job.

use std::time::Duration;

use super::decision::due::Due;
use super::decision::job::ScheduledJob;
use super::missed::note_told;
use super::state::ScheduleState;
use crate::lock::rules::{self, Rows};
use crate::lock::{Holder, Kind, Now, State, to_millis};
use crate::records::{Resolution, ScheduleNote, ScheduleRow};
use crate::schedule::decision::start::Trigger;
use crate::system::moment::StoreTime;

/// Settles the due times that are in trouble. Returns the lease of a job that is running instead.
pub(crate) fn resolve(
    rows: &mut Rows,
    by: &str,
    reason: &str,
    now: Now,
) -> Result<(), Box<Holder>> {
    let holders = rules::holders(rows, now);
    if let Some(run) = holders.iter().find(|row| has_job(row)) {
        return Err(Box::new(run.clone()));
    }
    let (Some(row), Some(state)) = (ScheduleRow::read(rows), ScheduleState::of(rows, now)) else {
        return Ok(());
    };
    if let Some(gap) = state.missed() {
        note_told(rows, gap.last, now);
    }
    let job = ScheduledJob::read(&row, rows, now);
    if !job.has_troubled_due_time(&holders) {
        return Ok(());
    }
    let mut due = job.last_troubled_due(&holders);
    let since = job.end_of_a_success_for(&due);
    let resolution = Resolution {
        by: by.to_owned(),
        reason: reason.to_owned(),
        at: job.now,
        since: Some(since),
        interval: due.is_interval().then(|| to_millis(job.interval())),
        success: job.last_success().map(|(host, at)| (host.to_owned(), at)),
        last_due: job.last_success_before(&due.following()),
    };
    resolution.write(rows, now);

    let mut row = row.resolved(now);
    if due.is_interval() {
        row.set_period(job.interval_for_earlier_versions(since));
    }
    row.set_note(ScheduleNote {
        token: job.note.token,
        due: Some(due.stamp()),
        done: true,
        took: job.note.took,
        ..ScheduleNote::default()
    });
    row.write(rows);

    // The journal changes too, so that a start whose check-in overlaps with this has to repeat it.
    let mut journal = job.journal;
    due.trigger = Trigger::Terminal;
    journal.record_or_add(&due).done = true;
    journal.write(rows, now);
    Ok(())
}

/// Returns whether a job may be running under a lease.
pub(crate) fn has_job(row: &Holder) -> bool {
    row.state.is_live() && row.kind == Kind::Run
}

impl ScheduledJob {
    /// Returns whether the job has a due time without a success that is not simply still to be run.
    pub(crate) fn has_troubled_due_time(&self, holders: &[Holder]) -> bool {
        let has_died = self.journal.run.as_ref().is_some_and(|run| !run.ended);
        self.is_overdue()
            || self.failed_at().is_some()
            || ((is_held_back(holders) || has_died) && self.due_at() <= self.now)
    }

    /// Returns the latest due time, or the one before it if the latest may yet get its first run.
    fn last_troubled_due(&self, holders: &[Holder]) -> Due {
        let at = match &self.calendar {
            Some(calendar) => calendar.last(self.now),
            None => self.latest_time_of_interval(),
        };
        let latest = Due::starting_at(self.every(), at.taken_as_host_time());
        let was_tried = self.note_covers(&latest) || self.journal.run_for(&latest).is_some();
        if was_tried || is_held_back(holders) || self.is_past_grace(at, self.now) {
            latest
        } else {
            Due::starting_at(self.every(), latest.previous)
        }
    }

    /// An interval has no due times of its own, so they are counted from the last one that is known.
    fn latest_time_of_interval(&self) -> StoreTime {
        let failed = self.note.due.filter(|_| self.failed_at().is_some());
        let known = failed.map_or(self.due_at(), |stamp| stamp.at.taken_as_store_time());
        let into_interval = to_millis(self.now.since(known)) % to_millis(self.interval()).max(1);
        self.now - Duration::from_millis(into_interval)
    }

    /// Returns when a run for a due time would have ended, so that the next is expected as before.
    fn end_of_a_success_for(&self, due: &Due) -> StoreTime {
        let took = self.took().filter(|took| *took < due.period());
        (due.at.taken_as_store_time() + took.unwrap_or_default()).min(self.now)
    }

    /// Earlier versions count the interval from now. With this one they find the job overdue at the
    /// same moment as later ones, so that their alerts agree.
    fn interval_for_earlier_versions(&self, since: StoreTime) -> Duration {
        let interval = match self.given_grace() {
            Some(_) => (since + self.interval()).since(self.now),
            None => (since + self.interval() * 5 / 4).since(self.now) * 4 / 5,
        };
        interval.max(Duration::from_secs(1))
    }
}

fn is_held_back(holders: &[Holder]) -> bool {
    holders
        .iter()
        .any(|row| !matches!(row.state, State::Done | State::Closing))
}
