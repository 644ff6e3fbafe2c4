//! The mapping between columns and the types of [`crate::lock`].
//!
//! Columns are read by name, because tables of an earlier version may lack some.

use std::time::Duration;

use super::dialect::{Assignment, Dialect};
use crate::lock::{
    Cause, Claimant, Ending, Entry, Grant, Key, Kind, Owner, Phase, Request, Revocation, Row,
    Skips, Token, Waiter,
};
use crate::problem::{Advice, problem};
use crate::store::contract::error::{Result, StoreError};

/// The value of a column. A text protocol sends numbers as text, too.
pub(crate) enum Datum<'a> {
    Null,
    Integer(i64),
    Text(&'a str),
    Invalid,
}

/// A row of a result. An unexpected value in it is an error, never a panic.
pub(crate) trait Columns {
    /// Returns `None` if there is no such column.
    fn datum(&self, name: &str) -> Option<Datum<'_>>;

    /// Returns the error for a column that is missing or cannot be read.
    fn invalid_column_error(&self, name: &str) -> StoreError {
        StoreError::Schema(match self.datum(name) {
            Some(_) => problem!("a row has an invalid value in the column {name}"),
            None => problem!("the column {name} is missing from a query result")
                .advise_inline(Advice::RunInit),
        })
    }
}

impl dyn Columns + '_ {
    /// Reads a number. A column that the table does not have yet counts as NULL.
    pub(crate) fn optional_number<T: TryFrom<i128>>(&self, name: &str) -> Result<Option<T>> {
        let wide: Option<i128> = match self.datum(name) {
            None | Some(Datum::Null) => return Ok(None),
            Some(Datum::Integer(number)) => Some(number.into()),
            Some(Datum::Text(digits)) => digits.parse().ok(),
            Some(Datum::Invalid) => None,
        };

        match wide.map(T::try_from) {
            Some(Ok(number)) => Ok(Some(number)),
            Some(Err(_)) | None => Err(self.invalid_column_error(name)),
        }
    }

    pub(super) fn optional_text(&self, name: &str) -> Result<Option<String>> {
        match self.datum(name) {
            None | Some(Datum::Null) => Ok(None),
            Some(Datum::Text(text)) => Ok(Some(text.to_owned())),
            Some(_) => Err(self.invalid_column_error(name)),
        }
    }

    pub(crate) fn number<T: TryFrom<i128>>(&self, name: &str) -> Result<T> {
        self.optional_number(name)?
            .ok_or_else(|| self.invalid_column_error(name))
    }

    pub(crate) fn text(&self, name: &str) -> Result<String> {
        self.optional_text(name)?
            .ok_or_else(|| self.invalid_column_error(name))
    }

    /// Reads a number that should not be negative. A negative one counts as zero.
    pub(crate) fn count(&self, name: &str) -> Result<u64> {
        self.number(name).map(unsigned)
    }

    pub(crate) fn key(&self) -> Result<Key> {
        self.text("lock_key").map(Key::from_store)
    }

    pub(super) fn grant(&self) -> Result<Grant> {
        Ok(Grant {
            key: self.key()?,
            slot: self.number("slot")?,
            owner: Owner::from_store(self.text("owner_id")?),
            token: Token(self.count("token")?),
        })
    }

    fn claimant(&self) -> Result<Claimant> {
        Ok(Claimant {
            host: self.text("host")?,
            pid: self.number("pid")?,
            user: self.text("user_name")?,
            command: self.text("command")?,
            note: self.optional_text("note")?,
        })
    }

    /// Reads a row of the lock table. Each store keeps the time of the grant in its own way.
    pub(crate) fn read_lock_row(&self, granted_at: i64, acquired_at: Option<i64>) -> Result<Row> {
        let phase = Phase::from_store(&self.text("state")?);
        let by = self.optional_text("revoked_by")?;
        Ok(Row {
            grant: self.grant()?,
            phase,
            kind: Kind::from_store(&self.text("kind")?),
            slots: self.number("slots")?,
            claimant: self.claimant()?,
            ttl: Duration::from_millis(self.count("ttl_ms")?),
            renewals: self.count("renewals")?,
            revocation: Revocation::from_store(phase, by, self.optional_text("revoke_reason")?),
            granted_at,
            acquired_at,
            expires_at: self.number("expire_at")?,
            delay: self.number("delay_ms")?,
            keep_until: self.number("keep_until")?,
            done_until: self.number("done_until")?,
        })
    }

    pub(crate) fn entry(&self) -> Result<Entry> {
        let waited = self.optional_number("waited_ms")?.map(unsigned);
        Ok(Entry {
            grant: self.grant()?,
            kind: Kind::from_store(&self.text("kind")?),
            claimant: self.claimant()?,
            ending: Ending::from_store(&self.text("outcome")?),
            status: self.optional_number("status")?,
            signal: self.optional_number("signal_no")?,
            reason: self.optional_text("reason")?,
            waited: waited.map(Duration::from_millis),
            held: Duration::from_millis(self.count("held_ms")?),
            renewals: self.count("renewals")?,
            every: None,
            acquired_at: self.optional_number("acquired_at")?,
            ended_at: Some(self.number("ended_at")?),
            age: Duration::ZERO,
            reported_by_others: self.count("hearsay")? != 0,
        })
    }

    pub(super) fn skips(&self) -> Result<Skips> {
        Ok(Skips {
            key: self.key()?,
            hour: self.number("hour_at")?,
            cause: Cause::from_store(&self.text("cause")?),
            token: Token(self.count("token")?),
            count: self.count("skips")?,
            in_a_row: self.count("in_a_row")?,
            last_at: self.number("last_at")?,
        })
    }

    pub(super) fn waiter(&self) -> Result<Waiter> {
        Ok(Waiter {
            id: Owner::from_store(self.text("waiter_id")?),
            key: self.key()?,
            host: self.text("host")?,
            pid: self.number("pid")?,
            user: self.text("user_name")?,
            waiting: Duration::from_millis(self.count("waiting_ms")?),
        })
    }
}

fn unsigned(number: i128) -> u64 {
    number.try_into().unwrap_or(0)
}

fn value_or_null_sql(value: Option<impl ToString>) -> String {
    match value {
        Some(value) => value.to_string(),
        None => "NULL".to_owned(),
    }
}

impl Dialect {
    pub(crate) fn claimant_columns(&self, claimant: &Claimant) -> Vec<Assignment> {
        vec![
            ("host", self.text_literal(&claimant.host)),
            ("pid", claimant.pid.to_string()),
            ("user_name", self.text_literal(&claimant.user)),
            ("command", self.text_literal(&claimant.command)),
            ("note", self.optional_literal(claimant.note.as_deref())),
        ]
    }

    /// Returns the columns that identify a slot and its holder, beginning with key and slot.
    pub(crate) fn holder_columns(
        &self,
        key: &Key,
        slot: u16,
        owner: &Owner,
        kind: Kind,
        claimant: &Claimant,
    ) -> Vec<Assignment> {
        let mut columns = vec![
            ("lock_key", self.text_literal(key.as_str())),
            ("slot", slot.to_string()),
            ("owner_id", self.text_literal(owner.as_str())),
            ("kind", self.text_literal(kind.as_str())),
        ];
        columns.extend(self.claimant_columns(claimant));
        columns
    }

    fn grant_columns(&self, grant: &Grant, kind: Kind, claimant: &Claimant) -> Vec<Assignment> {
        let mut columns = self.holder_columns(&grant.key, grant.slot, &grant.owner, kind, claimant);
        columns.push(("token", self.number(grant.token.0)));
        columns
    }

    /// Returns the columns of a lease that begins now, except `token` and `acquired_at`.
    pub(crate) fn lease_columns(&self, request: &Request) -> Vec<Assignment> {
        let terms = &request.terms;
        let once_per = terms.once_per.unwrap_or_default();

        let mut row = self.holder_columns(
            &request.key,
            request.slot,
            &request.owner,
            request.kind,
            &request.claimant,
        );
        row.extend([
            (
                "expire_at",
                self.deadline_sql(self.clock, request.ttl.get()),
            ),
            ("ttl_ms", self.millis(request.ttl.get())),
            ("slots", terms.slots.to_string()),
            ("delay_ms", self.millis(terms.lock_delay)),
            ("keep_until", self.deadline_sql(self.clock, terms.at_least)),
            ("done_until", self.deadline_sql(self.now, once_per)),
        ]);
        row
    }

    /// Returns the time `length` after `start`. A length of zero gives 0, which has always passed.
    fn deadline_sql(&self, start: &str, duration: Duration) -> String {
        if duration.is_zero() {
            "0".to_owned()
        } else {
            format!("{start}+{}", self.millis(duration))
        }
    }

    /// Returns the columns of a row that the client has computed.
    pub(crate) fn lock_columns(&self, row: &Row) -> Vec<Assignment> {
        let revocation = row.revocation.as_ref();
        let by = revocation.map(|revocation| revocation.by.as_str());
        let reason = revocation.and_then(|revocation| revocation.reason.as_deref());

        let mut columns = self.grant_columns(&row.grant, row.kind, &row.claimant);
        columns.extend([
            ("state", self.text_literal(row.phase.as_str())),
            ("slots", row.slots.to_string()),
            ("ttl_ms", self.millis(row.ttl)),
            ("renewals", self.number(row.renewals)),
            ("revoked_by", self.optional_literal(by)),
            ("revoke_reason", self.optional_literal(reason)),
            ("acquired_at", value_or_null_sql(row.acquired_at)),
            ("expire_at", row.expires_at.to_string()),
            ("delay_ms", row.delay.to_string()),
            ("keep_until", row.keep_until.to_string()),
            ("done_until", row.done_until.to_string()),
        ]);
        columns
    }

    pub(crate) fn entry_columns(&self, entry: &Entry) -> Vec<Assignment> {
        let waited = entry.waited.map(|waited| self.millis(waited));
        let acquired_at = match entry.acquired_at {
            Some(at) => at.to_string(),
            None => self.time_ago_sql(entry.time_since_grant()),
        };
        let ended_at = match entry.ended_at {
            Some(at) => at.to_string(),
            None => self.time_ago_sql(entry.age),
        };

        let mut columns = self.grant_columns(&entry.grant, entry.kind, &entry.claimant);
        columns.extend([
            ("outcome", self.text_literal(entry.ending.as_str())),
            ("status", value_or_null_sql(entry.status)),
            (
                "signal_no",
                value_or_null_sql(entry.signal.filter(|no| *no >= 0)),
            ),
            ("reason", self.optional_literal(entry.reason.as_deref())),
            ("waited_ms", value_or_null_sql(waited)),
            ("held_ms", self.millis(entry.held)),
            ("renewals", self.number(entry.renewals)),
            ("acquired_at", acquired_at),
            ("ended_at", ended_at),
            ("hearsay", entry.reported_by_others.to_string()),
        ]);
        columns
    }
}
