//! Writes what a rule has changed in the state rows of a key.
//!
//! Each write is conditional and depends on the writes before it. After a conflict, the rule is
//! applied again to the rows as written so far. Where possible, the writes are sent as a *chain*:
//! one transaction in which each write takes effect only if the previous write did. If a chain stops
//! short, the rest of it is sent as separate statements.

use super::dialect::set_list;
use super::packet::{Handle, Packet, StatementResult};
use super::server::{KeyRows, LockTable};
use crate::lock::rules::Rows;
use crate::lock::{Grant, Key, Now, Row, is_state_slot, write_order};
use crate::problem::problem;
use crate::store::{Result, StoreError};

/// How often a change is retried because other hosts have changed the same row.
const MAX_ATTEMPTS: u32 = 20;

/// Applies a rule to the state rows of a key, without keeping one locked meanwhile. The rule
/// sees the rows in `slots`, or all if there are none. It is applied again if another host has changed
/// a row that it writes. `known` are the rows if they have just been read.
pub(super) fn change_state<L: LockTable, T>(
    table: &mut L,
    key: &Key,
    slots: &[u16],
    mut known: Option<KeyRows>,
    rule: impl Fn(&mut Rows, Now) -> T,
) -> Result<T> {
    for _ in 0..MAX_ATTEMPTS {
        let KeyRows { rows: before, now } = match known.take() {
            Some(known) => known,
            None => table.read_key(key, slots)?,
        };

        let mut rows = before.clone();
        let answer = rule(&mut rows, now);
        if StateChange::between::<L>(&before, &rows).store(table)? {
            return Ok(answer);
        }
    }

    Err(StoreError::Transient(problem!(
        "cannot update the lock on \"{key}\", because other hosts keep changing it"
    )))
}

/// Like [`change_state`] for each key, but the keys share their round trips: one for the read, one
/// for the first write of each key, one for the second, and so on.
pub(super) fn change_states<L: LockTable>(
    table: &mut L,
    keys: &[Key],
    rule: impl Fn(&Key, &mut Rows, Now),
) -> Result<()> {
    let change_alone = |table: &mut L, key: &Key| {
        change_state(table, key, &[], None, |rows, now| rule(key, rows, now))
    };
    if keys.len() < 2 {
        return keys.iter().try_for_each(|key| change_alone(table, key));
    }

    let (mut stored, now) = table.read_keys(keys)?;
    let mut changes = Vec::new();
    for key in keys {
        let before = stored.remove(key).unwrap_or_default();
        let mut rows = before.clone();
        rule(key, &mut rows, now);
        changes.push((key, StateChange::between::<L>(&before, &rows)));
    }

    let mut conflicts = Vec::new();
    let most_writes = changes.iter().map(|(_, change)| change.writes.len()).max();
    for step in 0..most_writes.unwrap_or(0) {
        let (writers, statements): (Vec<&Key>, Vec<String>) = changes
            .iter()
            .filter_map(|(key, change)| Some((*key, change.writes.get(step)?.statement.clone())))
            .unzip();
        for (key, affected) in writers.into_iter().zip(table.transact(statements)?) {
            if affected == 0 {
                conflicts.push(key);
            }
        }
        changes.retain(|(key, _)| !conflicts.contains(key));
    }

    let deletions = changes
        .iter()
        .flat_map(|(_, change)| &change.removed)
        .map(|grant| L::SQL.delete_locks_sql(&L::SQL.matches_grant_sql(grant)))
        .collect();
    table.transact(deletions)?;

    conflicts
        .into_iter()
        .try_for_each(|key| change_alone(table, key))
}

#[derive(Debug)]
pub(super) struct StateChange {
    writes: Vec<Write>,
    removed: Vec<Grant>,
}

#[derive(Debug)]
struct Write {
    row: Row,
    statement: String,
    is_insert: bool,
}

impl StateChange {
    pub(super) fn between<T: LockTable + ?Sized>(before: &Rows, after: &Rows) -> Self {
        let mut changed: Vec<&Row> = after
            .values()
            .filter(|row| is_state_slot(row.grant.slot))
            .filter(|row| before.get(&row.grant.slot) != Some(row))
            .collect();
        changed.sort_by_key(|row| write_order(row.grant.slot));

        let mut writes = Vec::new();
        for row in changed {
            let stored = before.get(&row.grant.slot);
            writes.push(Write {
                row: row.clone(),
                statement: write_state_sql::<T>(row, stored),
                is_insert: stored.is_none(),
            });
        }

        let removed = before
            .values()
            .filter(|row| !after.contains_key(&row.grant.slot))
            .map(|row| row.grant.clone())
            .collect();
        Self { writes, removed }
    }

    /// Only the first write of a chain may be an insert. A later one would wait for MariaDB's
    /// auto-increment lock while it holds the lock of a row.
    pub(super) fn can_be_chained(&self) -> bool {
        self.removed.is_empty() && !self.writes.iter().skip(1).any(|write| write.is_insert)
    }

    /// Adds the chain to a transaction. Returns its writes, and a condition that holds if all
    /// have taken effect.
    pub(super) fn push_chain<T: LockTable + ?Sized>(
        &self,
        packet: &mut Packet,
    ) -> (Vec<Handle>, String) {
        let mut handles = Vec::new();
        let mut condition = "TRUE".to_owned();
        for Write { row, statement, .. } in &self.writes {
            handles.push(if handles.is_empty() {
                packet.push(statement)
            } else {
                packet.push(format!("{statement} AND {condition}"))
            });
            condition = T::write_succeeded_condition(row, packet);
        }
        (handles, condition)
    }

    /// Writes the change. Returns `false` if another host has changed a row that was to be written.
    pub(super) fn store<T: LockTable + ?Sized>(&self, table: &mut T) -> Result<bool> {
        if self.writes.len() > 1 && self.can_be_chained() && table.can_combine_writes() {
            return self.store_as_chain(table);
        }
        self.store_separately(table, 0)
    }

    /// Completes a committed chain, given the `results` of its packet. Returns what [`Self::store`] does.
    ///
    /// A later write may have been left out only because its condition was wrong: RDS Proxy does not
    /// support `ROW_COUNT()` in a packet. After a real conflict, it fails again by itself. Going on
    /// with the same writes spares the rule from being applied to half of its own result.
    pub(super) fn finish_chain<T: LockTable + ?Sized>(
        &self,
        table: &mut T,
        writes: &[Handle],
        results: &[StatementResult],
    ) -> Result<bool> {
        let written = writes
            .iter()
            .map_while(|Handle(position)| results.get(*position))
            .take_while(|result| result.affected > 0)
            .count();

        // The first write depends on nothing but its own row.
        if written == 0 {
            return Ok(writes.is_empty());
        }
        self.store_separately(table, written)
    }

    fn store_separately<T: LockTable + ?Sized>(
        &self,
        table: &mut T,
        written: usize,
    ) -> Result<bool> {
        for write in &self.writes[written..] {
            if table.execute(&write.statement)? == 0 {
                return Ok(false);
            }
        }
        for grant in &self.removed {
            table.execute(&T::SQL.delete_locks_sql(&T::SQL.matches_grant_sql(grant)))?;
        }
        Ok(true)
    }

    fn store_as_chain<T: LockTable + ?Sized>(&self, table: &mut T) -> Result<bool> {
        let mut packet = Packet::default();
        if let Some([begin, _]) = T::BEGIN_AND_COMMIT {
            packet.push(begin);
        }
        let (writes, _) = self.push_chain::<T>(&mut packet);
        if let Some([_, commit]) = T::BEGIN_AND_COMMIT {
            packet.push(commit);
        }

        let results = match table.exchange(&packet).into_results() {
            Ok(results) => results,
            Err(error) => {
                if T::BEGIN_AND_COMMIT.is_some() {
                    // Do not leave a transaction open.
                    table.disconnect();
                }
                return Err(error);
            }
        };

        self.finish_chain(table, &writes, &results)
    }
}

/// Writes a state row, unless somebody has changed it since it was `before`.
fn write_state_sql<T: LockTable + ?Sized>(row: &Row, before: Option<&Row>) -> String {
    let sql = T::SQL;
    let mut values = sql.claimant_columns(&row.claimant);
    values.extend([
        ("ttl_ms", sql.millis(row.ttl)),
        // Store the record as an expired block, which every version hides and ignores. No `gc`
        // deletes a row before `keep_until`, even in a version without schedules.
        ("state", "'blocked'".to_owned()),
        ("expire_at", "0".to_owned()),
        ("keep_until", i64::MAX.to_string()),
    ]);

    if before.is_none_or(|before| before.grant != row.grant) {
        values.push(("owner_id", sql.text_literal(row.grant.owner.as_str())));
        values.push(("acquired_at", T::ACQUIRED_NOW.to_owned()));
    }

    let Some(before) = before else {
        values.extend([
            ("lock_key", sql.text_literal(row.grant.key.as_str())),
            ("slot", row.grant.slot.to_string()),
            ("token", row.grant.token.to_string()),
            ("slots", "0".to_owned()),
            ("kind", "'run'".to_owned()),
        ]);
        return T::insert_if_absent_sql(values);
    };

    let table = sql.table("lock");
    let changes = set_list(&values);
    let which = sql.matches_grant_sql(&before.grant);
    let same_note = sql.has_same_note_sql(before);
    format!("UPDATE {table} SET {changes} WHERE {which} AND {same_note}")
}
