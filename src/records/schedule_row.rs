//! The row of a key's schedule, which all versions share. It never affects a grant.
//!
//! | column | holds |
//! |---|---|
//! | `ttl_ms` | the period |
//! | `command` | the cron expression; empty for an interval |
//! | `host` | the host of the last success; empty until there is one |
//! | `acquired_at` | the end of the last success, or else when the row was made |
//! | `token` | the token of the last success, or else of the run that made the row, or else 1 |
//! | `note` | the [`ScheduleNote`] |
//!
//! After `dblock resolve`, the row looks like that of a success on the host `(resolved)`.

use std::time::Duration;

use super::codec;
use super::note::ScheduleNote;
use crate::lock::rules::Rows;
use crate::lock::{Claimant, Entry, Grant, Key, Now, Owner, Row, SCHEDULE_SLOT, Token};
use crate::system::moment::StoreTime;

pub(super) const RESOLVED: &str = "(resolved)";

/// A copy of a schedule's row. It wraps the whole row, so that a change leaves all other columns
/// as they were, including the owner id.
#[derive(Clone, Debug)]
pub(crate) struct ScheduleRow(Row);

impl ScheduleRow {
    /// Returns the row of a job that becomes known through an invocation or a declaration. It has
    /// no times yet.
    pub(crate) fn before_any_run(key: &Key, now: Now) -> Self {
        let mut row = Self::blank(key, Token(1), now);
        row.set_note(ScheduleNote::default());
        row
    }

    /// Returns a key's row as the end of a run leaves it. A failure only makes sure that there is
    /// a row.
    pub(crate) fn after_run(rows: &Rows, run: &Entry, now: Now) -> Self {
        let new = Self::blank(&run.grant.key, run.grant.token, now);
        let stored = Self::read(rows);
        if !run.succeeded() {
            return stored.unwrap_or(new);
        }
        new.into_success(stored, &run.claimant.host)
    }

    /// Returns the row as `dblock resolve` leaves it.
    pub(super) fn into_resolved(self, now: Now) -> Self {
        Self::blank(self.key(), self.token(), now).into_success(Some(self), RESOLVED)
    }

    pub(super) fn is_resolved(&self) -> bool {
        self.last_success_host() == Some(RESOLVED)
    }

    /// Fills in a blank row for a success. It replaces the stored row, and so has a new time and
    /// owner id.
    fn into_success(mut self, stored: Option<Self>, host: &str) -> Self {
        host.clone_into(&mut self.0.claimant.host);
        if let Some(Self(stored)) = stored {
            self.0.ttl = stored.ttl;
            self.0.claimant.command = stored.claimant.command;
            self.0.claimant.note = stored.claimant.note;
        }
        self
    }

    fn blank(key: &Key, token: Token, now: Now) -> Self {
        let grant = Grant {
            key: key.clone(),
            slot: SCHEDULE_SLOT,
            owner: Owner::generate(),
            token,
        };
        Self(Row::released(grant, Claimant::default(), now))
    }

    /// Returns the schedule among a key's rows, if it has one.
    pub(crate) fn read(rows: &Rows) -> Option<Self> {
        rows.get(&SCHEDULE_SLOT).cloned().map(Self)
    }

    /// Returns `None` for any row that is not a schedule.
    pub(crate) fn from_row(row: Row) -> Option<Self> {
        (row.grant.slot == SCHEDULE_SLOT).then_some(Self(row))
    }

    pub(crate) fn write(self, rows: &mut Rows) {
        rows.insert(SCHEDULE_SLOT, self.0);
    }

    pub(crate) fn key(&self) -> &Key {
        &self.0.grant.key
    }

    /// Returns the interval or, for a cron expression, the time from the last recorded due time to
    /// the next.
    pub(crate) fn period(&self) -> Duration {
        self.0.ttl
    }

    pub(crate) fn set_period(&mut self, period: Duration) {
        self.0.ttl = period;
    }

    /// Returns the cron expression, which is empty for an interval.
    pub(crate) fn cron_expression(&self) -> &str {
        &self.0.claimant.command
    }

    /// Sets the period and the cron expression, which an interval does not have.
    pub(crate) fn set_times(&mut self, period: Duration, cron_expression: Option<String>) {
        self.set_period(period);
        self.0.claimant.command = cron_expression.unwrap_or_default();
    }

    /// Returns the host of the last success, if there has been one.
    pub(crate) fn last_success_host(&self) -> Option<&str> {
        match self.0.claimant.host.as_str() {
            "" => None,
            host => Some(host),
        }
    }

    /// Returns the end of the last success, or else when the job became known. Returns `None` if
    /// the stored value is invalid.
    pub(crate) fn last_success_or_creation(&self) -> Option<StoreTime> {
        self.0.grant_time()
    }

    /// Returns the token of the last success, or else of the run that made the row, or else 1.
    pub(crate) fn token(&self) -> Token {
        self.0.grant.token
    }

    /// Returns a random number that changes with each success. Only a copy of this store has the same.
    pub(crate) fn fingerprint(&self) -> u32 {
        crc32fast::hash(self.0.grant.owner.as_str().as_bytes())
    }

    pub(super) fn note(&self) -> ScheduleNote {
        codec::decode(self.0.claimant.note.as_deref().unwrap_or_default())
    }

    pub(super) fn set_note(&mut self, note: ScheduleNote) {
        self.0.claimant.note = Some(note.into_json());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{Ending, State};

    const START: Now = Now { clock: 1, day: 1 };
    const END: Now = Now { clock: 9, day: 9 };

    fn stored_schedule() -> Rows {
        let mut row = ScheduleRow::before_any_run(&Key::from_store("k".into()), START);
        row.set_times(Duration::from_secs(3600), Some("@hourly".into()));
        let mut rows = Rows::new();
        row.write(&mut rows);
        rows
    }

    fn run_that_exited_with(status: u8) -> Entry {
        let ScheduleRow(mut lease) =
            ScheduleRow::blank(&Key::from_store("k".into()), Token(7), START);
        lease.grant.slot = 0;
        lease.claimant.host = "web-1".into();
        let holder = lease.into_holder(State::Held, Duration::ZERO, END);
        Entry {
            status: Some(status),
            ..Entry::reported_by_others(&holder, Ending::Exited, None)
        }
    }

    #[test]
    fn a_failure_leaves_the_row_as_it_is() {
        let rows = stored_schedule();
        let ScheduleRow(row) = ScheduleRow::after_run(&rows, &run_that_exited_with(3), END);
        assert_eq!(row, rows[&SCHEDULE_SLOT]);
    }

    #[test]
    fn a_success_makes_a_new_row_with_the_same_times_and_note() {
        let rows = stored_schedule();
        let stored = &rows[&SCHEDULE_SLOT];
        let row = ScheduleRow::after_run(&rows, &run_that_exited_with(0), END);
        assert_eq!(row.last_success_host(), Some("web-1"));
        assert_eq!(row.last_success_or_creation(), Some(END.store_time()));
        assert_eq!(row.0.grant.token, Token(7));
        assert_ne!(row.0.grant.owner, stored.grant.owner);
        assert_eq!(row.period(), stored.ttl);
        assert_eq!(row.cron_expression(), "@hourly");
        assert_eq!(row.0.claimant.note, stored.claimant.note);
    }
}
