//! Code shared by MySQL and PostgreSQL, where the server decides about leases.

use std::collections::HashMap;
use std::fmt::Display;
use std::ops::Range;
use std::time::Duration;

use super::columns::Columns;
use super::dialect::{Assignment, and_in_slots_sql};
use super::packet::{Packet, SqlClient, StatementResult};
use super::tables::{Tables, page_from_rows};
use crate::lock::rules::Rows;
use crate::lock::{
    Acquired, Grant, Holder, Key, Now, Renewed, Request, Revive, Revocation, Row, SHARED_SLOTS,
    SLOTS_MAX, State,
};
use crate::problem::problem;
use crate::store::{Page, Result, Retention, StoreError};

/// Access to the lock table.
pub(crate) trait LockTable: Tables + SqlClient {
    /// The current time as a value of `acquired_at`.
    const ACQUIRED_NOW: &str;

    /// The statements around a transaction, unless the client adds them to each packet.
    const BEGIN_AND_COMMIT: Option<[&str; 2]>;

    /// Returns whether writes that could each commit by themselves may share a transaction.
    fn can_combine_writes(&self) -> bool;

    /// Returns a condition that holds if the packet's last statement has succeeded in writing `row`.
    fn write_succeeded_condition(row: &Row, packet: &mut Packet) -> String;

    /// Selects rows for [`read_rows_as`], without locking any.
    fn select_locks_sql(which: &str) -> String;

    /// Returns the statement that inserts a row unless the slot has one.
    fn insert_if_absent_sql(row: Vec<Assignment>) -> String;

    fn read_key(&mut self, key: &Key, slots: &[u16]) -> Result<KeyRows> {
        let which = Self::SQL.matches_keys_sql([key]) + &and_in_slots_sql(slots);
        let found = self.ask(Self::select_locks_sql(&which))?;
        if let Some(rows) = KeyRows::read(&found)? {
            return Ok(rows);
        }

        let time = self.ask(format!("SELECT {} AS now_ms", Self::SQL.clock))?;
        Ok(KeyRows {
            rows: Rows::new(),
            now: time.read(read_now)?.pop().unwrap_or_default(),
        })
    }

    /// Reads the rows of several keys at one moment. Keys without rows are left out.
    fn read_keys(&mut self, keys: &[Key]) -> Result<(HashMap<Key, Rows>, Now)> {
        let mut packet = Packet::default();
        let found = packet.push(Self::select_locks_sql(&Self::SQL.matches_keys_sql(keys)));
        let time = packet.push(format!("SELECT {} AS now_ms", Self::SQL.clock));
        let exchange = self.exchange(&packet);

        let mut by_key: HashMap<Key, Rows> = HashMap::new();
        for (row, _) in exchange.answer(found)?.read(read_row)? {
            let rows = by_key.entry(row.grant.key.clone()).or_default();
            rows.insert(row.grant.slot, row);
        }
        let now = exchange.answer(time)?.read(read_now)?.pop();
        Ok((by_key, now.unwrap_or_default()))
    }

    /// Executes statements with one commit, and returns how many rows each has changed.
    fn transact(&mut self, statements: Vec<String>) -> Result<Vec<u64>> {
        let count = statements.len();
        let answers = match Self::BEGIN_AND_COMMIT {
            _ if count == 0 => Vec::new(),
            Some([begin, commit]) if count > 1 => {
                let framed = [vec![begin.to_owned()], statements, vec![commit.to_owned()]].concat();
                // Do not leave a transaction open.
                let answers = self
                    .exchange_all(&framed)
                    .inspect_err(|_| self.disconnect());
                answers?.into_iter().skip(1).take(count).collect()
            }
            _ => self.exchange_all(&statements)?,
        };
        Ok(answers.iter().map(|answer| answer.affected).collect())
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        Ok(self.execute(&Self::SQL.revoke_sql(grant, revocation))? > 0)
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        let select = Self::select_locks_sql(&Self::SQL.is_lease_after_sql(after));
        let rows = self.select(&[format!("{select} LIMIT {limit}")], read_row)?;
        Ok(page_from_rows(rows, limit))
    }

    fn time(&mut self) -> Result<Option<i64>> {
        Ok(self.ask(format!("SELECT {}", Self::SQL.clock))?.cell(0))
    }
}

/// All rows of a key at one moment.
#[derive(Debug)]
pub(crate) struct KeyRows {
    pub(super) rows: Rows,
    pub(super) now: Now,
}

impl KeyRows {
    /// Returns `None` if there are no rows, because the server's time comes as a column of each
    /// row.
    pub(super) fn read(result: &StatementResult) -> Result<Option<Self>> {
        let found = result.read(read_row)?;
        let Some(&(_, now)) = found.first() else {
            return Ok(None);
        };

        let rows = found
            .into_iter()
            .map(|(row, _)| (row.grant.slot, row))
            .collect();
        Ok(Some(Self { rows, now }))
    }
}

fn read_now(columns: &dyn Columns) -> Result<Now> {
    let clock = columns.number("now_ms")?;
    Ok(Now { clock, day: clock })
}

/// Reads a row, which may be obsolete, and the server's time.
pub(crate) fn read_row(columns: &dyn Columns) -> Result<(Row, Now)> {
    let now = read_now(columns)?;
    let acquired_at = columns.optional_number("acquired_ms")?;
    let mut row = columns.read_lock_row(acquired_at.unwrap_or(now.clock), acquired_at)?;
    // Stays in range whatever another program has written.
    row.expires_at = row.expires_at.max(0);
    Ok((row, now))
}

/// Reads the rows that `view` accepts.
pub(crate) fn read_rows_as<T>(
    result: &StatementResult,
    view: fn(Row, Now) -> Option<T>,
) -> Result<Vec<T>> {
    let accepted = result
        .read(read_row)?
        .into_iter()
        .filter_map(|(row, now)| view(row, now))
        .collect();
    Ok(accepted)
}

pub(crate) fn read_holders(result: &StatementResult) -> Result<Vec<Holder>> {
    read_rows_as(result, Row::holder)
}

/// Judges a renewal by whether it `extended` a row, and by the key's rows after it.
pub(crate) fn judge_renewal(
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

    // The renewal changed no row, yet the read shows our row as renewable: the two statements were
    // answered by servers that disagree. A released row that still keeps its slot closed is not
    // renewable, so it is no contradiction.
    let contradicts = own.is_some_and(|row| match row.state {
        State::Held => true,
        State::Expired => revive == Revive::Allowed,
        State::Revoked | State::Closing | State::Done | State::Blocked => false,
    });
    if contradicts {
        return Err(StoreError::Unavailable(problem!(
            "{server} returned inconsistent results: it may be a replica that is lagging behind"
        )));
    }
    Ok(Renewed::Lost(rows))
}

/// The remaining time reported for an expired lease whose slot is still locked.
const OVERDUE_REMAINING: Duration = Duration::from_millis(500);

/// Shows a slot as held to a client that failed to lock it, even if its lease has expired by the
/// server's clock.
pub(crate) fn show_as_held(mut rows: Vec<Holder>, slot: u16) -> Vec<Holder> {
    let expired = rows
        .iter_mut()
        .find(|row| row.grant.slot == slot && row.state == State::Expired);
    if let Some(row) = expired {
        row.state = State::Held;
        row.remaining = OVERDUE_REMAINING;
    }
    rows
}

/// What an attempt does with a success in its slot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnSuccessRow {
    Keep,
    Replace,
}

/// Tries to acquire the slot without overwriting a recorded success. If the slot has a success that
/// the request may replace, and the key's other rows do not refuse the request, tries again and
/// overwrites it. This takes two statements, because a single one would have to read the key's
/// other rows, which in MySQL locks them and could deadlock.
pub(crate) fn acquire(
    request: &Request,
    mut attempt: impl FnMut(OnSuccessRow) -> Result<Acquired>,
) -> Result<Acquired> {
    match attempt(OnSuccessRow::Keep)? {
        Acquired::Busy(rows)
            if request.replaces_success_in(&rows) && !request.is_refused_by(&rows) =>
        {
            attempt(OnSuccessRow::Replace)
        }
        answer => Ok(answer),
    }
}

/// Returns whether a job is to run in the requested slot. Other requests only clear an expired lease
/// or declare an intent.
pub(crate) fn will_run_job(request: &Request) -> bool {
    request.terms.slot_range().contains(&request.slot)
}

/// Contests a grant if `is_locked` finds a lock of `lock=row` or `lock=session` on a rival slot: an
/// exclusive slot for a shared request, or vice versa. The rows alone may not show the rival,
/// because `gc` deletes its row after a clock jump.
pub(crate) fn contest_if_rival_locked(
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
    if will_run_job(request) && is_locked(rivals).map_err(error_after_grant)? {
        return Ok(Acquired::Contested(grant.clone(), Vec::new()));
    }
    Ok(answer)
}

/// Converts an error that follows the commit of an attempt. The slot may be ours, so the caller
/// has to treat the outcome as unknown.
pub(crate) fn error_after_grant(error: StoreError) -> StoreError {
    StoreError::Unavailable(error.into())
}

/// Returns the age of the rows to delete, if this call is to delete any. One call in 16 deletes a
/// batch, which outpaces the table's growth and costs the other calls nothing.
pub(crate) fn age_to_trim(retention: Retention) -> Option<Duration> {
    let limit = retention.max_age()?;
    if fastrand::u8(..16) == 0 {
        Some(limit)
    } else {
        None
    }
}

/// Splits a schema file into statements, without comments.
pub(crate) fn split_statements(schema: &str) -> Vec<String> {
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
