//! The history and the skip counters: statements and rows.

use std::time::Duration;

use super::schema::{HISTORY, Missing};
use super::sql::{Columns, NOW, claimant, of_keys, optional, owner, text, upsert};
use crate::lock::{Cause, Ending, Ends, Entry, HOUR, Key, Query, Skip, Skips, Token, to_millis};
use crate::store::StoreError;

/// Records the end of a lease, in the form that [`entry`] reads. The holder's report
/// replaces those of others, but not vice versa.
pub(super) fn record(entry: &Entry, missing: &Missing) -> String {
    let number = |value: Option<u64>| value.map_or("NULL".to_owned(), |n| n.to_string());
    let moment = |value: Option<i64>| value.map(|moment| moment.to_string());
    let held = to_millis(entry.held);
    let signal = entry.signal.and_then(|signal| u64::try_from(signal).ok());
    let acquired_at = moment(entry.acquired_at).unwrap_or_else(|| format!("{NOW}-{held}"));
    let mut told = vec![
        ("lock_key", text(entry.grant.key.as_str())),
        ("slot", entry.grant.slot.to_string()),
        ("kind", format!("'{}'", entry.kind.as_str())),
        ("outcome", format!("'{}'", entry.ending.as_str())),
        ("status", number(entry.status.map(u64::from))),
        ("signal_no", number(signal)),
        ("reason", optional(entry.reason.as_deref())),
        ("acquired_at", acquired_at),
        (
            "ended_at",
            moment(entry.ended_at).unwrap_or_else(|| NOW.to_owned()),
        ),
        ("waited_ms", number(entry.waited.map(to_millis))),
        ("held_ms", held.to_string()),
        ("renewals", entry.renewals.to_string()),
        ("hearsay", u8::from(entry.reported_by_others).to_string()),
    ];
    told.extend(claimant(&entry.claimant));
    let told = missing.without(HISTORY, told);
    let mut changes = vec!["token=token".to_owned()];
    if !entry.reported_by_others {
        changes.extend(
            told.iter()
                .map(|(name, _)| format!("{name}=VALUES({name})")),
        );
    }
    let mut row = vec![
        ("token", entry.grant.token.to_string()),
        ("owner_id", owner(&entry.grant.owner)),
    ];
    row.extend(told);
    upsert(HISTORY, &row, &changes)
}

/// Reads a row of [`history`].
pub(super) fn entry(row: &Columns<'_>) -> Result<Entry, StoreError> {
    Ok(Entry {
        grant: row.grant()?,
        kind: row.kind()?,
        claimant: row.claimant()?,
        ending: Ending::from_store(&row.text("outcome")?),
        status: row.optional("status")?,
        signal: row.optional("signal_no")?,
        reason: row.optional_text("reason")?,
        waited: row.optional("waited_ms")?.map(Duration::from_millis),
        held: row.millis("held_ms")?,
        renewals: row.get("renewals")?,
        every: None,
        acquired_at: row.optional("acquired_at")?,
        ended_at: Some(row.get("ended_at")?),
        reported_by_others: row.get("hearsay")?,
    })
}

/// Selects history entries, the latest first.
pub(super) fn history(query: &Query) -> String {
    let mut which = of_keys(&query.keys);
    if let Some(host) = &query.host {
        which.push_str(&format!(" AND host={}", text(host)));
    }
    if let Some(since) = query.since {
        which.push_str(&format!(" AND ended_at>={NOW}-{}", to_millis(since)));
    }
    let accepted = format!("(status=0 OR reason<=>{})", text(Entry::ACCEPTED));
    which += &match query.ends {
        Ends::All => String::new(),
        Ends::Succeeded => format!(" AND outcome='exited' AND {accepted}"),
        Ends::Failed => format!(" AND (outcome NOT IN ('exited','released') OR NOT {accepted})"),
    };
    format!(
        "SELECT * FROM dblock_history WHERE {which} ORDER BY ended_at DESC, token DESC LIMIT {}",
        query.limit
    )
}

/// Deletes some history entries that are older than `keep`.
pub(super) fn delete_history(keep: Duration, limit: u32) -> String {
    format!(
        "DELETE FROM dblock_history WHERE ended_at<{NOW}-{} ORDER BY ended_at LIMIT {limit}",
        to_millis(keep)
    )
}

/// Counts a skip, like [`crate::lock::Skips::counted`]. Each assignment sees the
/// results of those to its left.
pub(super) fn skip(skip: &Skip) -> String {
    let Skip { key, cause, token } = skip;
    let row = [
        ("lock_key", text(key.as_str())),
        ("hour_at", format!("{NOW}-MOD({NOW},{HOUR})")),
        ("cause", format!("'{}'", cause.as_str())),
        ("token", token.to_string()),
        ("skips", "1".to_owned()),
        ("in_a_row", "1".to_owned()),
        ("last_at", NOW.to_owned()),
    ];
    let changes = [
        "skips=skips+1",
        "in_a_row=IF(VALUES(token)>token,1,in_a_row+1)",
        "token=GREATEST(token,VALUES(token))",
        "last_at=VALUES(last_at)",
    ];
    upsert("dblock_skip", &row, &changes.map(str::to_owned))
}

/// Reads a row of [`skips`].
pub(super) fn counter(row: &Columns<'_>) -> Result<Skips, StoreError> {
    Ok(Skips {
        key: Key::from_store(row.text("lock_key")?),
        hour: row.get("hour_at")?,
        cause: Cause::from_store(&row.text("cause")?),
        token: Token(row.get("token")?),
        count: row.get("skips")?,
        in_a_row: row.get("in_a_row")?,
        last_at: row.get("last_at")?,
    })
}

/// Selects skip counters, the latest first.
pub(super) fn skips(keys: &[Key], since: Option<Duration>, limit: u32) -> String {
    let mut which = of_keys(keys);
    if let Some(since) = since.map(to_millis) {
        // The hour has an index.
        which.push_str(&format!(
            " AND last_at>={NOW}-{since} AND hour_at>={NOW}-{since}-{HOUR}"
        ));
    }
    format!(
        "SELECT * FROM dblock_skip \
         WHERE {which} ORDER BY hour_at DESC, lock_key DESC, cause DESC LIMIT {limit}"
    )
}

/// Deletes some skip counters that are older than `keep`.
pub(super) fn delete_skips(keep: Duration, limit: u32) -> String {
    format!(
        "DELETE FROM dblock_skip WHERE hour_at<{NOW}-{}-{HOUR} ORDER BY hour_at LIMIT {limit}",
        to_millis(keep)
    )
}
