//! Code shared by MySQL and PostgreSQL, where the server decides about leases.

use std::fmt::Display;
use std::ops::Range;
use std::time::Duration;

use super::columns::Columns;
use super::dialect::{Assignment, assign};
use super::packet::{SqlClient, StatementResult};
use super::tables::{Tables, page};
use crate::lock::rules::Rows;
use crate::lock::{
    Acquired, COVERAGE_SLOT, Grant, Holder, Key, Now, Renewed, Request, Revive, Revocation, Row,
    SHARED_SLOTS, SLOTS_MAX, State, is_state_slot,
};
use crate::store::{Finding, Page, Result, Retention, StoreError};

/// Access to the lock table.
pub(crate) trait LockTable: Tables + SqlClient {
    /// The current time as a value of `acquired_at`.
    const ACQUIRED_NOW: &str;

    /// Selects rows for [`read_as`], without locking any.
    fn select_locks(which: &str) -> String;

    /// Returns the statement that inserts a row unless the slot has one.
    fn insert_once(row: Vec<Assignment>) -> String;

    /// Applies a rule to the state rows of a key, without keeping one locked meanwhile. The rule
    /// sees all rows of the key. It is applied again if another host has changed one of them.
    fn change_state<T>(&mut self, key: &Key, rule: impl Fn(&mut Rows, Now) -> T) -> Result<T> {
        let select = Self::select_locks(&Self::SQL.of_keys([key]));
        'attempts: for _ in 0..ATTEMPTS {
            let found = self.ask(select.clone())?.read(read_row)?;
            let now = match found.first() {
                Some((_, now)) => *now,
                None => {
                    let time = self.ask(format!("SELECT {} AS now_ms", Self::SQL.clock))?;
                    time.read(read_now)?.pop().unwrap_or_default()
                }
            };
            let before = Rows::from_iter(found.into_iter().map(|(row, _)| (row.grant.slot, row)));
            let mut rows = before.clone();
            let answer = rule(&mut rows, now);
            // The journal comes before the schedule, because it is the row that others compete for,
            // and a run that the schedule already has is not recorded again. The coverage comes
            // last, because it hands its gaps over to the journal.
            let mut changed = Vec::from_iter(rows.values().filter(|row| {
                is_state_slot(row.grant.slot) && before.get(&row.grant.slot) != Some(row)
            }));
            changed.sort_by_key(|row| row.grant.slot == COVERAGE_SLOT);
            for row in changed {
                if self.execute(&write_state::<Self>(row, before.get(&row.grant.slot)))? == 0 {
                    continue 'attempts;
                }
            }
            for row in before
                .values()
                .filter(|row| !rows.contains_key(&row.grant.slot))
            {
                self.execute(&Self::SQL.delete_locks(&Self::SQL.of_grant(&row.grant)))?;
            }
            return Ok(answer);
        }
        Err(StoreError::Transient(format!(
            "other hosts keep changing the state of \"{key}\""
        )))
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        Ok(self.execute(&Self::SQL.revoke(grant, revocation))? > 0)
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        let select = Self::select_locks(&Self::SQL.is_after(after));
        let rows = self.select(&[format!("{select} LIMIT {limit}")], read_row)?;
        Ok(page(rows, limit))
    }

    fn time(&mut self) -> Result<Option<i64>> {
        Ok(self.ask(format!("SELECT {}", Self::SQL.clock))?.cell(0))
    }
}

/// How often a change is retried because other hosts have changed the same row.
const ATTEMPTS: u32 = 20;

/// Writes a state row, unless somebody has changed it since it was `before`.
fn write_state<T: LockTable + ?Sized>(row: &Row, before: Option<&Row>) -> String {
    let sql = T::SQL;
    let mut values = sql.claimant_columns(&row.claimant);
    values.extend([
        ("ttl_ms", sql.millis(row.ttl)),
        // No version shows or obeys a block that has ended, and no `gc` deletes a row
        // before `keep_until`, even one that knows no schedules.
        ("state", "'blocked'".to_owned()),
        ("expire_at", "0".to_owned()),
        ("keep_until", i64::MAX.to_string()),
    ]);
    if before.is_none_or(|before| before.grant != row.grant) {
        values.push(("owner_id", sql.text(row.grant.owner.as_str())));
        values.push(("acquired_at", T::ACQUIRED_NOW.to_owned()));
    }
    let Some(before) = before else {
        values.extend([
            ("lock_key", sql.text(row.grant.key.as_str())),
            ("slot", row.grant.slot.to_string()),
            ("token", row.grant.token.to_string()),
            ("slots", "0".to_owned()),
            ("kind", "'run'".to_owned()),
        ]);
        return T::insert_once(values);
    };
    let (table, changes) = (sql.table("lock"), assign(&values));
    let which = sql.of_grant(&before.grant);
    let same_note = match &before.claimant.note {
        Some(note) => format!("note={}", sql.text(note)),
        None => "note IS NULL".to_owned(),
    };
    format!("UPDATE {table} SET {changes} WHERE {which} AND {same_note}")
}

fn read_now(columns: &dyn Columns) -> Result<Now> {
    let clock = columns.number("now_ms")?;
    Ok(Now { clock, day: clock })
}

/// Reads a row, which may be obsolete, and the server's time.
pub(crate) fn read_row(columns: &dyn Columns) -> Result<(Row, Now)> {
    let (now, acquired_at) = (read_now(columns)?, columns.optional("acquired_ms")?);
    let mut row = columns.lock(acquired_at.unwrap_or(now.clock), acquired_at)?;
    // Stays in range whatever another program has written.
    row.expires_at = row.expires_at.max(0);
    Ok((row, now))
}

/// Reads the rows that `view` accepts.
pub(crate) fn read_as<T>(
    result: &StatementResult,
    view: fn(Row, Now) -> Option<T>,
) -> Result<Vec<T>> {
    let rows = result.read(read_row)?.into_iter();
    Ok(rows.filter_map(|(row, now)| view(row, now)).collect())
}

pub(crate) fn holders(result: &StatementResult) -> Result<Vec<Holder>> {
    read_as(result, Row::holder)
}

/// Judges a renewal by whether it `extended` a row, and by the key's rows after it.
pub(crate) fn renewed(
    grant: &Grant,
    revive: Revive,
    extended: bool,
    rows: Vec<Holder>,
    server: &impl Display,
) -> Result<Renewed> {
    // The rows decide: the lease may have been revoked right after it was
    // extended.
    let own = rows.iter().find(|row| row.grant == *grant);
    if let Some(revocation) = own.and_then(|row| row.revocation.clone()) {
        return Ok(Renewed::Revoked(revocation));
    }
    if extended && own.is_some() {
        return Ok(Renewed::Extended);
    }
    // No row was changed, although we have a row that could have been: the
    // servers that answered the two statements disagree. A released row that
    // keeps its slot closed could not have been changed.
    let contradicts = own.is_some_and(|row| match row.state {
        State::Held => true,
        State::Expired => revive == Revive::Allowed,
        State::Revoked | State::Closing | State::Done | State::Blocked => false,
    });
    if contradicts {
        return Err(StoreError::Unavailable(format!(
            "the answers of {server} contradict each other: is it a lagging replica?"
        )));
    }
    Ok(Renewed::Lost(rows))
}

/// The remaining time reported for an expired lease whose slot is still locked.
const OVERDUE: Duration = Duration::from_millis(500);

/// Shows a slot as held to a client that failed to lock it, even if its lease has expired by the
/// server's clock.
pub(crate) fn still_held(mut rows: Vec<Holder>, slot: u16) -> Vec<Holder> {
    let expired = |row: &&mut Holder| row.grant.slot == slot && row.state == State::Expired;
    if let Some(row) = rows.iter_mut().find(expired) {
        row.state = State::Held;
        row.remaining = OVERDUE;
    }
    rows
}

/// Returns whether a job is to run in the requested slot. Other requests only clear an expired lease
/// or declare an intent.
pub(crate) fn is_for_a_job(request: &Request) -> bool {
    request.terms.range().contains(&request.slot)
}

/// Contests a grant if `is_locked` finds a lock of `lock=row` or `lock=session` on a slot of the
/// other kind. Its holder's row is gone if `gc` has run after a clock jump.
pub(crate) fn unless_rival_is_locked(
    answer: Acquired,
    request: &Request,
    is_locked: impl FnOnce(Range<u16>) -> Result<bool>,
) -> Result<Acquired> {
    let rivals = if request.terms.is_shared() {
        0..SLOTS_MAX
    } else {
        SHARED_SLOTS
    };
    let Acquired::Granted(grant) = &answer else {
        return Ok(answer);
    };
    if is_for_a_job(request) && is_locked(rivals).map_err(after_grant)? {
        return Ok(Acquired::Contested(grant.clone(), Vec::new()));
    }
    Ok(answer)
}

/// Converts an error that follows the commit of an attempt. The slot may be ours, so the caller
/// has to treat the outcome as unknown.
#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
pub(crate) fn after_grant(error: StoreError) -> StoreError {
    StoreError::Unavailable(error.to_string())
}

/// Returns the age of the rows to delete, if it is this call's turn. One call in 16 deletes a
/// batch, which outpaces the growth and costs the others nothing.
pub(crate) fn turn_to_trim(retention: Retention) -> Option<Duration> {
    let limit = retention.limit()?;
    (fastrand::u8(..16) == 0).then_some(limit)
}

/// Splits a schema file into statements, without comments.
pub(crate) fn statements(schema: &str) -> Vec<String> {
    let code: Vec<_> = schema
        .lines()
        .map(|line| line.split(" -- ").next().unwrap_or_default().trim_end())
        .filter(|line| !line.starts_with("--"))
        .collect();
    code.join("\n")
        .split(';')
        .map(|statement| statement.trim().to_owned())
        .filter(|statement| !statement.is_empty())
        .collect()
}

/// Turns the check of the tables, with its advice about missing columns, into a finding.
pub(crate) fn schema_finding(found: Result<Option<String>>) -> Result<Finding> {
    Ok(match found {
        Ok(None) => Finding::fine("schema", "the tables are up to date"),
        Ok(Some(text)) => Finding::warning(
            "schema",
            text,
            "locks work without these columns, but their data is not recorded",
            "run 'dblock init' with an account that may alter tables",
        ),
        Err(StoreError::Schema(text)) => Finding::failure(
            "schema",
            text,
            "dblock refuses all locks, because they might not exclude",
            "run 'dblock init' with an account that may create and alter tables",
        ),
        Err(error) if error.is_retryable() => Finding::warning(
            "schema",
            error.to_string(),
            "the tables could not be checked",
            "see the other findings, and run 'dblock doctor' again",
        ),
        Err(error) => return Err(error),
    })
}
