//! The lock table: its statements and rows.

use std::time::Duration;

use super::schema::{LOCKS, Missing};
use super::sql::{ColumnValue, Columns, NOW, claimant, optional, owner, owners, text, upsert};
use crate::lock::{
    BLOCK_SLOT, Claimant, Grant, Key, Now, Owner, Phase, Request, Revocation, Row, SCHEDULE_SLOT,
    Terms, Ttl, to_millis,
};
use crate::store::{End, Revive, StoreError};

/// Returns the condition for a row that does not prevent a grant, like
/// [`Row::state`]. The differences stay in range whatever another program has
/// written.
fn is_free(terms: &Terms) -> String {
    let mut condition = format!("expire_at<={NOW}-delay_ms AND keep_until<={NOW}");
    if terms.once_per.is_some() {
        condition.push_str(&format!(" AND (state<>'done' OR done_until<={NOW})"));
    }
    condition
}

/// The statements of a transaction that takes a slot if it is free. They hold one row lock,
/// and wait for nothing else. Whose row is there afterwards has the slot.
pub(super) struct Taking {
    /// Locks the slot's row, and makes an obsolete one if there is none. An INSERT takes
    /// the exclusive lock at once, where others would deadlock. Its token is the current
    /// time in microseconds, also if the row exists: this raises the server's counter, so
    /// that tokens rise even after a failover that lost commits, TRUNCATE or an old dump.
    pub(super) lock: String,
    /// Deletes the row if it does not prevent a grant.
    pub(super) clear: String,
    /// Inserts the lease if there is no row. Its token is the next number of the server's
    /// counter, drawn under the lock of the row.
    pub(super) insert: String,
}

impl Taking {
    pub(super) fn new(request: &Request, missing: &Missing) -> Self {
        let place = [
            ("lock_key", text(request.key.as_str())),
            ("slot", request.slot.to_string()),
        ];
        let obsolete = [
            (
                "token",
                "TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(6))",
            ),
            ("state", "'released'"),
            ("owner_id", "''"),
            ("expire_at", "0"),
            ("acquired_at", "UTC_TIMESTAMP(3)"),
            ("ttl_ms", "0"),
            ("kind", "''"),
            ("host", "''"),
            ("pid", "0"),
            ("user_name", "''"),
            ("command", "''"),
        ];
        let obsolete = obsolete.map(|(name, value)| (name, value.to_owned()));
        let lease = missing.without(LOCKS, lease(request));
        Self {
            lock: insert_once(&[&place[..], &obsolete].concat()),
            clear: format!(
                "DELETE FROM dblock_lock WHERE lock_key={} AND slot={} AND {} LIMIT 1",
                place[0].1,
                place[1].1,
                is_free(&request.terms)
            ),
            insert: insert_once(&[&place[..], &lease].concat()),
        }
    }
}

/// Inserts a row unless the slot has one. The form with SELECT raises the server's counter
/// of tokens in both cases, and writes nothing to the binary log if there is one.
fn insert_once(row: &[ColumnValue]) -> String {
    let names: Vec<_> = row.iter().map(|(name, _)| *name).collect();
    let values: Vec<_> = row.iter().map(|(_, value)| value.as_str()).collect();
    format!(
        "INSERT INTO dblock_lock ({}) SELECT {} ON DUPLICATE KEY UPDATE slot=slot",
        names.join(","),
        values.join(",")
    )
}

/// The error number of a counter that has run out: ER_AUTOINC_READ_FAILED. Two
/// clients that use the counter at the same time may get it as well.
pub(super) const NO_TOKEN: u16 = 1467;

/// Returns the columns of a new lease, which [`read_row`] reads.
fn lease(request: &Request) -> Vec<ColumnValue> {
    let terms = &request.terms;
    let after = |length: Duration| format!("{NOW}+{}", to_millis(length));
    let mut row = vec![
        ("owner_id", owner(&request.owner)),
        ("expire_at", after(request.ttl.get())),
        ("acquired_at", "UTC_TIMESTAMP(3)".to_owned()),
        ("ttl_ms", request.ttl.as_millis().to_string()),
        ("slots", terms.slots.to_string()),
        ("kind", format!("'{}'", request.kind.as_str())),
    ];
    row.extend(claimant(&request.claimant));
    if !terms.lock_delay.is_zero() {
        row.push(("delay_ms", to_millis(terms.lock_delay).to_string()));
    }
    let until = [
        ("keep_until", terms.at_least),
        ("done_until", terms.once_per.unwrap_or_default()),
    ];
    let asked_for = until.into_iter().filter(|(_, length)| !length.is_zero());
    row.extend(asked_for.map(|(name, length)| (name, after(length))));
    row
}

/// Reads a row of [`holders`], and the server's time. The row may be obsolete.
pub(super) fn read_row(row: &Columns<'_>) -> Result<(Row, Now), StoreError> {
    let now: i64 = row.get("now_ms")?;
    // Stays in range whatever another program has written.
    let until = |name| Ok::<_, StoreError>(row.get::<i64>(name)?.max(0));
    let phase = Phase::from_store(&row.text("state")?);
    let acquired_at: Option<i64> = row.optional("acquired_ms")?;
    let read = Row {
        grant: row.grant()?,
        phase,
        kind: row.kind()?,
        slots: row.get("slots")?,
        claimant: row.claimant()?,
        ttl: row.millis("ttl_ms")?,
        renewals: row.get("renewals")?,
        revocation: Revocation::from_store(
            phase,
            row.optional_text("revoked_by")?,
            row.optional_text("revoke_reason")?,
        ),
        granted_at: acquired_at.unwrap_or(now),
        acquired_at,
        expires_at: until("expire_at")?,
        delay: row.get("delay_ms")?,
        keep_until: until("keep_until")?,
        done_until: until("done_until")?,
    };
    let (clock, day) = (now, now);
    Ok((read, Now { clock, day }))
}

/// Extends the lease. It always changes `renewals`, so that a row that is found
/// counts as affected, whatever the client flags.
pub(super) fn renew(grant: &Grant, ttl: Ttl, revive: Revive) -> String {
    let alive = match revive {
        Revive::Allowed => String::new(),
        Revive::Refused => format!(" AND expire_at>{NOW}"),
    };
    let ttl = ttl.as_millis();
    format!(
        "UPDATE dblock_lock SET expire_at={NOW}+{ttl}, ttl_ms={ttl}, renewals=renewals+1 \
         WHERE {} AND state='held'{alive}",
        is(grant)
    )
}

/// Revokes a lease that is held.
pub(super) fn revoke(grant: &Grant, revocation: &Revocation) -> String {
    format!(
        "UPDATE dblock_lock SET state='{}', revoked_by={}, revoke_reason={} \
         WHERE {} AND state='held' AND expire_at>{NOW}",
        Phase::Revoked.as_str(),
        text(&revocation.by),
        optional(revocation.reason.as_deref()),
        is(grant)
    )
}

/// Deletes the grant's row, unless its terms keep the slot closed and the lease was
/// not revoked.
pub(super) fn release(grant: &Grant, end: End) -> String {
    let over = match end {
        End::Dropped => String::new(),
        End::Finished { succeeded: false } => {
            format!(" AND (state='revoked' OR keep_until<={NOW})")
        }
        End::Finished { succeeded: true } => {
            format!(" AND (state='revoked' OR (keep_until<={NOW} AND done_until<={NOW}))")
        }
    };
    format!("DELETE FROM dblock_lock WHERE {}{over}", is(grant))
}

/// Ends the lease, but leaves the row, whose terms keep the slot closed.
pub(super) fn close(grant: &Grant, succeeded: bool) -> String {
    let state = if succeeded {
        Phase::Done
    } else {
        Phase::Released
    };
    format!(
        "UPDATE dblock_lock SET state='{}', expire_at=LEAST(expire_at,{NOW}), delay_ms=0 \
         WHERE {} AND state='held'",
        state.as_str(),
        is(grant)
    )
}

/// Inserts or updates the block of a key.
pub(super) fn block(key: &Key, length: Option<Duration>, by: &Claimant) -> String {
    let until = match length {
        Some(length) => format!("{NOW}+{}", to_millis(length)),
        None => i64::MAX.to_string(),
    };
    let mut row = vec![
        ("lock_key", text(key.as_str())),
        ("slot", BLOCK_SLOT.to_string()),
        ("owner_id", owner(&Owner::generate())),
        ("acquired_at", "UTC_TIMESTAMP(3)".to_owned()),
        ("ttl_ms", "0".to_owned()),
        ("slots", "0".to_owned()),
        ("kind", "'block'".to_owned()),
        ("state", "'blocked'".to_owned()),
        ("expire_at", until),
    ];
    row.extend(claimant(by));
    // Key and slot stay the same.
    let changes = row[2..]
        .iter()
        .map(|(name, value)| format!("{name}={value}"));
    let changes: Vec<_> = changes.collect();
    upsert(LOCKS, &row, &changes)
}

/// Deletes the block of a key: one that is still in force, and then any.
pub(super) fn unblock(key: &Key) -> [String; 2] {
    let place = format!("lock_key={} AND slot={BLOCK_SLOT}", text(key.as_str()));
    [
        format!("DELETE FROM dblock_lock WHERE {place} AND expire_at>{NOW}"),
        format!("DELETE FROM dblock_lock WHERE {place}"),
    ]
}

/// Writes the row of a schedule, unless somebody has changed it since it was `before`.
pub(super) fn write_schedule(row: &Row, before: Option<&Row>) -> String {
    let mut values = vec![
        ("ttl_ms", to_millis(row.ttl).to_string()),
        // No version shows or obeys a block that has ended, and no `gc` deletes a row
        // before `keep_until`, even one that knows no schedules.
        ("state", "'blocked'".to_owned()),
        ("expire_at", "0".to_owned()),
        ("keep_until", i64::MAX.to_string()),
    ];
    values.extend(claimant(&row.claimant));
    if before.is_none_or(|before| before.grant != row.grant) {
        values.push(("owner_id", owner(&row.grant.owner)));
        values.push(("acquired_at", "UTC_TIMESTAMP(3)".to_owned()));
    }
    let Some(before) = before else {
        values.extend([
            ("lock_key", text(row.grant.key.as_str())),
            ("slot", SCHEDULE_SLOT.to_string()),
            ("token", row.grant.token.to_string()),
            ("slots", "0".to_owned()),
            ("kind", "'run'".to_owned()),
        ]);
        return insert_once(&values);
    };
    let changes: Vec<_> = values
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    format!(
        "UPDATE dblock_lock SET {} WHERE {} AND note<=>{}",
        changes.join(","),
        is(&before.grant),
        optional(before.claimant.note.as_deref())
    )
}

/// Selects the schedule of a key, or of all keys, for [`read_row`].
pub(super) fn schedules(key: Option<&Key>) -> String {
    let of_key = key.map_or_else(String::new, |key| {
        format!(" AND lock_key={}", text(key.as_str()))
    });
    select(&format!("slot={SCHEDULE_SLOT}{of_key}"))
}

/// Deletes the schedule of a key.
pub(super) fn retire(key: &Key) -> String {
    let key = text(key.as_str());
    format!("DELETE FROM dblock_lock WHERE lock_key={key} AND slot={SCHEDULE_SLOT}")
}

/// Deletes the rows that earlier attempts may have left under the key.
pub(super) fn forget(key: &Key, ids: &[Owner]) -> String {
    format!(
        "DELETE FROM dblock_lock WHERE lock_key={} AND owner_id IN ({})",
        text(key.as_str()),
        owners(ids)
    )
}

/// Deletes a row by its owner alone, from a table whose keys are unreliable.
pub(super) fn delete_by_owner(owner_id: &Owner) -> String {
    format!("DELETE FROM dblock_lock WHERE owner_id={}", owner(owner_id))
}

/// Selects the rows of a key, or all rows, for [`read_row`].
pub(super) fn holders(key: Option<&Key>) -> String {
    match key {
        Some(key) => select(&format!("lock_key={}", text(key.as_str()))),
        None => select("1"),
    }
}

fn select(which: &str) -> String {
    format!(
        "SELECT *, {NOW} AS now_ms, \
         TIMESTAMPDIFF(MICROSECOND,'1970-01-01',acquired_at) DIV 1000 AS acquired_ms \
         FROM dblock_lock WHERE {which} ORDER BY lock_key, slot"
    )
}

/// Selects the row of a slot whose lease has expired without a release, as
/// [`holders`] does. The next holder records the end of that lease.
pub(super) fn expired(key: &Key, slot: u16) -> String {
    let lease = format!(
        "lock_key={} AND slot={slot} AND state IN ('held','revoked') AND expire_at<={NOW}",
        text(key.as_str())
    );
    select(&lease)
}

/// Selects some rows after a position, as [`holders`] does.
pub(super) fn page(after: Option<&(Key, u16)>, limit: u32) -> String {
    let which = match after {
        Some((key, slot)) => {
            let key = text(key.as_str());
            format!("lock_key>={key} AND (lock_key>{key} OR slot>{slot})")
        }
        None => "1".to_owned(),
    };
    let rows = select(&which);
    format!("{rows} LIMIT {limit}")
}

/// Returns the condition for a row that is obsolete, or a lease that has expired.
fn is_over() -> String {
    let is_free = is_free(&Terms {
        once_per: Some(Duration::ZERO),
        ..Terms::default()
    });
    format!("slot<>{SCHEDULE_SLOT} AND {is_free}")
}

/// Selects some of these rows, as [`holders`] does, without locking any.
pub(super) fn over(limit: u32) -> String {
    let rows = select(&is_over());
    format!("{rows} LIMIT {limit}")
}

/// Deletes such a row, if it still is one. It uses the primary key, because a
/// condition that needs a search would lock the rows of others.
pub(super) fn delete_over(grant: &Grant) -> String {
    format!(
        "DELETE FROM dblock_lock WHERE {} AND {}",
        is(grant),
        is_over()
    )
}

/// Fails with error 1242 unless the lease is held, and prevents a takeover of the row
/// until the transaction ends. The subquery returns one row if the lease is held, and
/// two if not. A plain condition is not enough, because a server may skip what it
/// does not need.
///
/// The lock is a shared one: it blocks changes to the row, but no other transaction
/// that does the same. It must be inside the subquery, because the lock of an outer
/// query does not cover the subquery's tables.
pub(in crate::store) fn fence(table: &str, grant: &Grant) -> String {
    format!(
        "SELECT (SELECT n FROM (SELECT 1 AS n UNION ALL SELECT 0) AS one_or_two WHERE n>=\
         (SELECT COUNT(*) FROM {table} WHERE {} AND state='held' AND expire_at>{NOW} \
         LOCK IN SHARE MODE)) AS held",
        is(grant)
    )
}

fn is(grant: &Grant) -> String {
    format!(
        "lock_key={} AND slot={} AND owner_id={} AND token={}",
        text(grant.key.as_str()),
        grant.slot,
        owner(&grant.owner),
        grant.token
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What an operator reads in the server's log.
    #[test]
    fn the_statements_of_a_grant_are_short() {
        let request = Request {
            key: Key::new("nightly").expect("a key"),
            slot: 0,
            ttl: Ttl::new(Duration::from_secs(30)).expect("a TTL"),
            terms: Terms::default(),
            owner: Owner::generate(),
            former: Vec::new(),
            yields: false,
            kind: crate::lock::Kind::Run,
            claimant: Claimant::default(),
        };
        let taking = Taking::new(&request, &Missing::default());
        let place = "lock_key='nightly' AND slot=0";
        assert!(taking.clear.contains(place), "{}", taking.clear);
        let all = [taking.lock, taking.clear, taking.insert].concat();
        assert!(all.len() < 1500, "{}: {all}", all.len());
    }
}
