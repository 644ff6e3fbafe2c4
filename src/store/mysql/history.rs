//! The history and the skip counters: statements and rows.

use std::collections::HashMap;
use std::time::Duration;

use super::link::Link;
use super::packet::Packet;
use super::schema::{HISTORY, Missing};
use super::sql::{Columns, NOW, claimant, of_keys, optional, owner, read, text, upsert};
use crate::lock::{
    Cause, Ending, Ends, Entry, Grant, HOUR, Key, Query, Skip, Skips, Token, to_millis,
};
use crate::store::history::{dispensable, lanes};
use crate::store::{HistoryPage, SWEEP, Span, StoreError};

/// How many keys or grants one statement names.
const BATCH: usize = 100;

/// The error number of ER_BAD_FIELD_ERROR.
const NO_COLUMN: u16 = 1054;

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

/// Returns the part of a query's condition that an index answers.
fn within(keys: &[Key], since: Option<Duration>, Span { from, to, .. }: Span) -> String {
    let mut which = format!("{} AND ended_at BETWEEN {from} AND {to}", of_keys(keys));
    if let Some(since) = since {
        which += &format!(" AND ended_at>={NOW}-{}", to_millis(since));
    }
    which
}

/// Selects history entries, the latest first.
fn history(query: &Query, span: Span) -> String {
    let mut which = within(&query.keys, query.since, span);
    if let Some(host) = &query.host {
        which.push_str(&format!(" AND host={}", text(host)));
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

/// Reads the latest entries of a span, in the order of their ends.
pub(super) fn entries(
    link: &mut Link,
    query: &Query,
    span: Span,
) -> Result<Vec<Entry>, StoreError> {
    let mut entries = read(&link.ask(history(query, span))?, entry)?;
    entries.reverse();
    Ok(entries)
}

/// Reads a page. Its size counts the rows that the server looks at, not those that match:
/// a search for something rare would otherwise outlast the time limit of a call.
pub(super) fn page(link: &mut Link, query: &Query, span: Span) -> Result<HistoryPage, StoreError> {
    let edges = lanes(query).map(|keys| {
        let which = within(keys, query.since, span);
        format!(
            "SELECT ended_at FROM dblock_history WHERE {which} {}",
            span.edge(query)
        )
    });
    let edges = read(&link.ask(union(edges))?, |row| row.get("ended_at"))?;
    let (page, rest) = span.split(edges);
    let entries = entries(link, query, page)?;
    Ok(HistoryPage { entries, rest })
}

/// Reads up to `limit` entries of each key.
pub(super) fn last(
    link: &mut Link,
    keys: &[Key],
    ends: Ends,
    limit: u32,
) -> Result<Vec<Entry>, StoreError> {
    let select = |key| {
        history(
            &Query {
                limit,
                ..Query::last(key, ends)
            },
            Span::ALL,
        )
    };
    let mut entries = Vec::new();
    for keys in keys.chunks(BATCH) {
        entries.extend(read(&link.ask(union(keys.iter().map(select)))?, entry)?);
    }
    Ok(entries)
}

fn union(selects: impl Iterator<Item = String>) -> String {
    format!("({})", selects.collect::<Vec<_>>().join(") UNION ALL ("))
}

/// Reads keys. With GROUP BY, the server jumps from one to the next in the index.
pub(super) fn keys(
    link: &mut Link,
    after: Option<&Key>,
    limit: u32,
) -> Result<Vec<Key>, StoreError> {
    let answer = link.ask(format!(
        "SELECT lock_key FROM dblock_history WHERE lock_key>{} \
         GROUP BY lock_key ORDER BY lock_key LIMIT {limit}",
        text(after.map_or("", Key::as_str))
    ))?;
    read(&answer, |row| row.text("lock_key").map(Key::from_store))
}

fn of_grants<'a>(grants: impl IntoIterator<Item = &'a Grant>) -> String {
    let one = |grant: &Grant| {
        format!(
            "(token={} AND owner_id={})",
            grant.token,
            owner(&grant.owner)
        )
    };
    grants.into_iter().map(one).collect::<Vec<_>>().join(" OR ")
}

pub(super) fn keep_output(link: &mut Link, grant: &Grant, output: &str) -> Result<(), StoreError> {
    let mut packet = Packet::default();
    let (output, which) = (text(output), of_grants([grant]));
    let update = packet.push(format!(
        "UPDATE dblock_history SET output={output} WHERE {which}"
    ));
    let mut exchange = link.exchange(&packet);
    if exchange.failed_at(update) == Some(NO_COLUMN) {
        return Err(StoreError::Schema(
            "the tables lack dblock_history.output: run 'dblock init' as an administrator"
                .to_owned(),
        ));
    }
    exchange.answer(update).map(drop)
}

pub(super) fn outputs(
    link: &mut Link,
    grants: &[Grant],
) -> Result<HashMap<Grant, String>, StoreError> {
    let mut found = HashMap::new();
    for grants in grants.chunks(BATCH) {
        let answer = link.ask(format!(
            "SELECT * FROM dblock_history WHERE {}",
            of_grants(grants)
        ))?;
        for row in answer.rows.iter().map(Columns) {
            if let Some(output) = row.optional_text("output")? {
                found.insert(row.grant()?, output);
            }
        }
    }
    Ok(found)
}

/// Returns `keep` if it is this call's turn to delete old rows. One call in 16 deletes up to
/// [`SWEEP`], which outpaces the growth and costs the others nothing.
pub(super) fn turn_to_trim(keep: Option<Duration>) -> Option<Duration> {
    keep.filter(|_| fastrand::u8(..16) == 0)
}

/// Selects some entries of a key that are older than `keep`, the oldest first.
pub(super) fn oldest(key: &Key, keep: Duration) -> String {
    format!(
        "SELECT * FROM dblock_history WHERE lock_key={} AND ended_at<{NOW}-{} \
         ORDER BY ended_at, token LIMIT {SWEEP}",
        text(key.as_str()),
        to_millis(keep)
    )
}

/// Deletes what [`oldest`] has found, by primary key, so that no gap is locked in which
/// others record. After a failure, a later release does it.
pub(super) fn trim(link: &mut Link, old: Vec<Entry>, latest: &Entry) {
    let old = dispensable(old, latest);
    if !old.is_empty() {
        let which = of_grants(old.iter().map(|entry| &entry.grant));
        link.ask(format!("DELETE FROM dblock_history WHERE {which}"))
            .ok();
    }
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

/// Deletes some skip counters of these keys, or of all, that are older than `keep`.
pub(super) fn delete_skips(keys: &[Key], keep: Duration, limit: u32) -> String {
    format!(
        "DELETE FROM dblock_skip WHERE {} AND hour_at<{NOW}-{}-{HOUR} ORDER BY hour_at LIMIT {limit}",
        of_keys(keys),
        to_millis(keep)
    )
}
