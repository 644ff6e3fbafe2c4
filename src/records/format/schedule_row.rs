//! The row of a key's schedule, which all versions share. It never affects a grant.
//!
//! | column | holds |
//! |---|---|
//! | `ttl_ms` | the period |
//! | `command` | the cron expression; empty for an interval |
//! | `host` | the host of the last success; empty until there is one |
//! | `acquired_at` | the end of the last success, or else when the row was made |
//! | `owner_id` | a random id, new with each success or resolution |
//! | `note` | the [`LastResult`], as JSON |
//!
//! After `dblock resolve`, the row looks like that of a success on the host `(resolved)`, because
//! earlier versions know no other end of trouble. The [`Resolution`] then keeps the real last success. It counts until the
//! next success replaces this row.

use super::codec::{self, JobRecord};
use crate::lock::rules::Rows;
use crate::lock::{Claimant, Grant, Now, Owner, Row, SCHEDULE_SLOT, TEXT_MAX_CHARS, Token};
use crate::records::job::{Job, RESOLVED, Resolution};
use crate::records::last_result::LastResult;

impl Row {
    /// Returns whether this is the row that makes a key a scheduled job's.
    pub(crate) fn holds_schedule(&self) -> bool {
        self.grant.slot == SCHEDULE_SLOT
    }
}

pub(super) fn fill(job: &mut Job, row: &Row, rows: &Rows) {
    job.times.period = row.ttl;
    job.times.cron_expression.clone_from(&row.claimant.command);
    job.runs.result = read_note(row);
    job.done.id = Some(row.grant.owner.clone());
    job.done.since = row.grant_time().unwrap_or(job.now).min(job.now);

    match row.claimant.host.as_str() {
        "" => {}
        RESOLVED => {
            let resolution = Resolution::read(rows);
            job.done.since = resolution.since.unwrap_or(job.done.since).min(job.now);
            job.done.success.clone_from(&resolution.success);
            job.done.resolution = Some(resolution);
        }
        host => job.done.success = Some((host.to_owned(), job.done.since)),
    }
}

/// A success or a resolution replaces the row, which then has a new time and owner id. Any other change
/// leaves the other columns as they were.
pub(super) fn write(job: &Job, rows: &mut Rows, now: Now) {
    let stored = rows.remove(&SCHEDULE_SLOT);
    let is_new_before_any_run = stored.is_none() && job.done.id.is_none();
    let mut row = match stored {
        Some(row) if job.done.id.as_ref() == Some(&row.grant.owner) => row,
        stored => new_row(job, stored.and_then(|row| row.claimant.note), now),
    };

    row.ttl = job.times.period;
    row.claimant.command.clone_from(&job.times.cron_expression);
    if is_new_before_any_run || job.runs.result != read_note(&row) {
        row.claimant.note = Some(encode_note(job.runs.result.clone()));
    }
    rows.insert(SCHEDULE_SLOT, row);
}

fn new_row(job: &Job, note: Option<String>, now: Now) -> Row {
    let grant = Grant {
        key: job.key.clone(),
        slot: SCHEDULE_SLOT,
        owner: job.done.id.clone().unwrap_or_else(Owner::generate),
        token: Token(1),
    };
    let claimant = Claimant {
        host: job.success_or_resolution_host().unwrap_or_default().into(),
        note,
        ..Claimant::default()
    };
    Row::released(grant, claimant, now)
}

fn read_note(row: &Row) -> LastResult {
    codec::decode(row.claimant.note.as_deref().unwrap_or_default())
}

/// Returns the JSON, without `began` and then without the host if it would not fit into one column.
fn encode_note(mut note: LastResult) -> String {
    let fits = |note: &LastResult| codec::encode(note).len() <= TEXT_MAX_CHARS;
    if !fits(&note) {
        note.began = None;
    }
    if !fits(&note) {
        note.on = None;
    }
    codec::encode(&note)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::lock::{Ending, Entry, Key, State};
    use crate::records::{Stamp, SuccessBegin, change_job};
    use crate::system::moment::{HostTime, StoreTime};

    const START: Now = Now { clock: 1, day: 1 };
    const END: Now = Now { clock: 9, day: 9 };

    /// Returns the row before and after a run that exits with `status`.
    fn rows_around_run(status: u8) -> [Row; 2] {
        let key = Key::from_store("k".into());
        let mut rows = Rows::new();
        change_job(&mut rows, &key, START, |job, _| {
            job.is_known = true;
            job.set_times(Duration::from_secs(3600), Some("@hourly".into()));
        });
        let before = rows[&SCHEDULE_SLOT].clone();

        let mut lease = before.clone();
        lease.grant.slot = 0;
        lease.claimant.host = "web-1".into();
        let holder = lease.into_holder(State::Held, Duration::ZERO, END);
        let run = Entry {
            status: Some(status),
            ..Entry::reported_by_others(&holder, Ending::Exited, None)
        };
        change_job(&mut rows, &key, END, |job, _| job.count_run(&run));
        [before, rows[&SCHEDULE_SLOT].clone()]
    }

    #[test]
    fn a_failure_leaves_the_row_as_it_is() {
        let [before, after] = rows_around_run(3);
        assert_eq!(after, before);
    }

    #[test]
    fn a_success_makes_a_new_row_with_the_same_times_and_note() {
        let [before, after] = rows_around_run(0);
        assert_eq!(after.claimant.host, "web-1");
        assert_eq!(after.grant_time(), Some(END.store_time()));
        assert_ne!(after.grant.owner, before.grant.owner);
        assert_eq!(after.ttl, before.ttl);
        assert_eq!(after.claimant.command, "@hourly");
        assert_eq!(after.claimant.note, before.claimant.note);
    }

    #[test]
    fn the_beginning_of_a_success_is_stored_as_an_array() {
        let note = LastResult {
            began: Some(SuccessBegin {
                invoked: StoreTime::from_unix_millis(1),
                granted: StoreTime::from_unix_millis(2),
                is_manual: true,
            }),
            ..LastResult::default()
        };
        let json = encode_note(note.clone());
        assert!(json.ends_with(r#""began":[1,2,true]}"#), "{json}");
        assert_eq!(codec::decode::<LastResult>(&json), note);
    }

    #[test]
    fn the_largest_note_fits_into_its_column() {
        let far_future = HostTime::from_unix_millis(200_000_000_000_000);
        let note = LastResult {
            token: u64::MAX,
            due: Some(Stamp {
                at: far_future,
                until: far_future,
                line: u32::MAX,
            }),
            failures: u16::MAX,
            took: Some(u64::MAX),
            failed_at: Some(StoreTime::from_unix_millis(i64::MIN)),
            on: Some("h".repeat(TEXT_MAX_CHARS)),
            exit: Some(u8::MAX),
            ..LastResult::default()
        };
        let json = encode_note(note);
        assert!(json.len() <= TEXT_MAX_CHARS, "{json}");
    }
}
