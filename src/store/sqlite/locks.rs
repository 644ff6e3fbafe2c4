//! The lock table: reading the rows of a key, and writing their changes.

use std::collections::BTreeMap;
use std::time::Duration;

use super::error::broken_file_error;
use super::transaction::{SQL, Transaction};
use crate::lock::rules::Rows;
use crate::lock::{Grant, Key, Now, Row, SCHEDULE_SLOT, State, Token, is_state_slot};
use crate::store::sql::{self, Columns, Result, and_in_slots_sql, into_clause};
use crate::store::{Page, SWEEP_BATCH_SIZE, Swept};

/// How far the token jumps after a reboot, to skip tokens that a crash may have lost. The jump must
/// exceed the number of grants that a host can make before the kernel flushes them to disk. Tokens
/// must also stay below the Unix time in microseconds: 2^20 microseconds is about one second, and a
/// reboot takes longer.
const TOKEN_JUMP_AFTER_REBOOT: u64 = 1 << 20;

/// A row, and the id of its boot.
type StoredRow = (Row, String);

/// The token of the next grant.
#[derive(Clone, Copy)]
pub(super) struct NextToken {
    pub(super) token: Token,
    is_first_of_boot: bool,
}

impl Transaction<'_> {
    /// Applies a rule to the rows of a key, and writes the changes.
    pub(super) fn apply<T>(
        &mut self,
        key: &Key,
        rule: impl FnOnce(&mut Rows, Now) -> T,
    ) -> Result<T> {
        let now = self.now();
        self.change(key, |rows| rule(rows, now))
    }

    /// Like `apply`, but without reading the time of day.
    pub(super) fn change<T>(&mut self, key: &Key, rule: impl FnOnce(&mut Rows) -> T) -> Result<T> {
        self.change_slots(key, &[], rule)
    }

    /// Like `change`, but reads only these slots, unless there are none.
    pub(super) fn change_slots<T>(
        &mut self,
        key: &Key,
        slots: &[u16],
        rule: impl FnOnce(&mut Rows) -> T,
    ) -> Result<T> {
        let mut before = BTreeMap::new();
        let mut rows = Rows::new();
        for (row, boot_id) in self.stored_rows(Some(key), slots)? {
            let slot = row.grant.slot;
            before.insert(slot, (row.clone(), boot_id));
            rows.insert(slot, row);
        }

        let answer = rule(&mut rows);

        for (slot, row) in &rows {
            let boot_id = match before.remove(slot) {
                Some((old, _)) if old == *row => continue,
                // A block without an end belongs to no boot.
                _ if row.expires_at == i64::MAX => SQL.text_literal(""),
                // A lease keeps its boot id, whichever process changes it.
                Some((old, boot_id)) if old.grant == row.grant => SQL.text_literal(&boot_id),
                _ => SQL.text_literal(&self.file.boot_id),
            };
            self.replace(row, boot_id)?;
            self.must_sync |= row.outlives_reboot();
        }

        // The rows that are left in `before` are those that the rule has removed.
        for (row, _) in before.values() {
            self.remove(&row.grant)?;
            self.must_sync |= row.outlives_reboot();
        }
        Ok(answer)
    }

    fn replace(&self, row: &Row, boot_id_sql: String) -> Result<()> {
        let mut columns = SQL.lock_columns(row);
        columns.push(("boot_id", boot_id_sql));
        columns.push(("granted_at", row.granted_at.to_string()));
        self.write(&format!("REPLACE {}", into_clause("dblock_lock", &columns)))
            .map(drop)
    }

    fn remove(&self, grant: &Grant) -> Result<()> {
        let which = SQL.matches_slot_sql(&grant.key, grant.slot);
        if grant.slot == SCHEDULE_SLOT {
            // A copy that an earlier version has made would bring the schedule back.
            self.write(&format!("DELETE FROM dblock_schedule WHERE {which}"))?;
        }
        self.write(&format!("DELETE FROM dblock_lock WHERE {which}"))
            .map(drop)
    }

    /// Reads the rows of all keys, or of one, by key and slot.
    fn stored_rows(&self, key: Option<&Key>, slots: &[u16]) -> Result<Vec<StoredRow>> {
        let (which, key) = match key {
            Some(key) => ("WHERE lock_key=:key", key.as_str()),
            None => ("", ""),
        };

        // Probe first: most keys have no copy, and `SELECT 1` compiles faster than `SELECT *`.
        let probe = format!("SELECT 1 FROM dblock_schedule {which}");
        let has_copy =
            self.file.trusts_copies && !self.scan(&probe, key, 1, |_| Ok(Some(())))?.is_empty();
        let tables: &[&str] = if has_copy {
            &["dblock_schedule", "dblock_lock"]
        } else {
            &["dblock_lock"]
        };

        // If both tables have a slot's row, the one in `dblock_lock` wins.
        let mut found = BTreeMap::new();
        for table in tables {
            let query = format!("SELECT * FROM {table} {which}{}", and_in_slots_sql(slots));
            let rows = self.scan(&query, key, usize::MAX, |row| self.read(row).map(Some))?;
            for (row, boot_id) in rows {
                found.insert((row.grant.key.clone(), row.grant.slot), (row, boot_id));
            }
        }
        Ok(found.into_values().collect())
    }

    /// Reads a row as it applies now: after a reboot, little of it remains.
    fn read(&self, columns: &dyn Columns) -> Result<StoredRow> {
        let acquired_at = columns.optional_number("acquired_at")?;
        let row = columns.read_lock_row(columns.number("granted_at")?, acquired_at)?;
        let boot_id = columns.text("boot_id")?;
        if boot_id == self.file.boot_id || self.is_of_this_boot(&row) {
            return Ok((row, boot_id));
        }
        Ok((row.after_reboot(self.now()), boot_id))
    }

    /// Returns whether a row with another boot id still belongs to this boot, because a
    /// container may have a boot id of its own.
    ///
    /// The row belongs to this boot if a live process holds the file lock for its token
    /// (`is_grant_marked_alive`). A manually acquired lease has no such process, so a row also counts if the
    /// time of day and the boot-time clock agree on its age to within a second.
    fn is_of_this_boot(&self, row: &Row) -> bool {
        let since_boot = self.clock.saturating_sub(row.granted_at);
        let by_day = self.now().day.saturating_sub(row.acquired_at.unwrap_or(0));
        since_boot.abs_diff(by_day) < 1000 || self.file.log.is_grant_marked_alive(row.grant.token.0)
    }

    /// Returns the rows of all keys, or of one, that `view` accepts.
    pub(super) fn rows<T>(
        &self,
        key: Option<&Key>,
        view: fn(Row, Now) -> Option<T>,
    ) -> Result<Vec<T>> {
        Ok(self
            .stored_rows(key, &[])?
            .into_iter()
            .filter_map(|(row, _)| view(row, self.now()))
            .collect())
    }

    pub(super) fn page(&self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        let which = SQL.is_lease_after_sql(after);
        let query = format!("SELECT * FROM dblock_lock WHERE {which} ORDER BY lock_key, slot");
        let rows = self.scan(&query, "", limit as usize, |columns| {
            let (row, _) = self.read(columns)?;
            Ok(Some((row, self.now())))
        })?;
        Ok(sql::page_from_rows(rows, limit))
    }

    pub(super) fn sweep(&self, keep: Duration) -> Result<Swept> {
        let over = self.scan(
            "SELECT * FROM dblock_lock",
            "",
            SWEEP_BATCH_SIZE as usize,
            |columns| {
                let (row, _) = self.read(columns)?;
                let now = self.now();
                let is_over = matches!(row.state(now), None | Some((State::Expired, _)));
                if is_over && !is_state_slot(row.grant.slot) {
                    Ok(Some((row, now)))
                } else {
                    Ok(None)
                }
            },
        )?;
        for (row, _) in &over {
            self.remove(&row.grant)?;
        }

        let mut counts = Vec::new();
        for statement in SQL.sweep_statements(keep) {
            counts.push(self.write(&statement)?);
        }
        Ok(Swept::from_counts(&counts, over.len(), over.into_iter()))
    }

    pub(super) fn sweep_history(&self, keep: Duration) -> Result<u64> {
        SQL.sweep_history_statements(keep)
            .iter()
            .map(|statement| self.write(statement))
            .sum()
    }

    /// The first token of a boot is larger than all that a crash of the host may have lost.
    pub(super) fn next_token(&self) -> Result<NextToken> {
        let query = "SELECT token, dblock_boot.boot_id AS boot FROM dblock_counter, dblock_boot";
        let mut found = self.scan(query, "", 1, |row| {
            let is_first_of_boot = row.text("boot")? != self.file.boot_id;
            let step = if is_first_of_boot {
                TOKEN_JUMP_AFTER_REBOOT
            } else {
                1
            };
            Ok(Some(NextToken {
                token: Token(row.count("token")? + step),
                is_first_of_boot,
            }))
        })?;
        found
            .pop()
            .ok_or_else(|| broken_file_error(self.path, "lacks a row that dblock needs"))
    }

    /// Records that a token was granted.
    pub(super) fn take_token(&mut self, next: NextToken) -> Result<Token> {
        let token = SQL.number(next.token.0);
        self.write(&format!("UPDATE dblock_counter SET token={token}"))?;
        if next.is_first_of_boot {
            let boot_id = SQL.text_literal(&self.file.boot_id);
            self.write(&format!("UPDATE dblock_boot SET boot_id={boot_id}"))?;
            self.must_sync = true;
        }
        Ok(next.token)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use rusqlite::TransactionBehavior::Immediate;

    use super::*;
    use crate::lock::{Claimant, End, Kind, Owner, Request, Terms, Ttl, rules};
    use crate::store::sqlite::open::open;

    /// Runs a change in a transaction, and returns whether that has to reach the disk.
    fn lasts(path: &Path, work: impl FnOnce(&mut Transaction<'_>) -> Result<()>) -> bool {
        let open = open(path, Duration::from_secs(5)).expect("a file").0;
        Transaction::run(&open, path, Immediate, |file| {
            work(file).map(|()| file.must_sync)
        })
        .expect("a commit")
    }

    fn grant(file: &mut Transaction<'_>) -> Result<Token> {
        file.take_token(file.next_token()?)
    }

    #[test]
    fn syncs_only_rows_that_outlive_a_reboot() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("locks.db");
        let key = |name: &str| Key::new(name).expect("a key");
        let acquire = |name, once_per| {
            let request = Request {
                key: key(name),
                slot: 0,
                ttl: Ttl::new(Duration::from_secs(5)).expect("a TTL"),
                terms: Terms {
                    once_per,
                    ..Terms::default()
                },
                owner: Owner::generate(),
                former: Vec::new(),
                yields: false,
                kind: Kind::Run,
                claimant: Claimant::default(),
            };
            lasts(&path, |file| {
                let token = grant(file)?;
                file.apply(&request.key, |rows, now| {
                    rules::acquire(rows, &request, token, now);
                })
            })
        };
        assert!(acquire("a", None), "the first token of a boot");
        assert!(!acquire("b", None));
        // A lease need not reach the disk, but its success may have to.
        assert!(!acquire("c", Some(Duration::from_secs(3600))));
        assert!(lasts(&path, |file| file.apply(&key("c"), |rows, now| {
            let grant = rows[&0].grant.clone();
            rules::release(rows, &grant, End::Finished { succeeded: true }, now);
        })));
        let key = key("d");
        let block = |length| {
            lasts(&path, |file| {
                let token = grant(file)?;
                file.apply(&key, |rows, now| {
                    rules::block(rows, &key, length, &Claimant::default(), token, now);
                })
            })
        };
        assert!(!block(Some(Duration::from_secs(9))));
        assert!(block(None));
        assert!(lasts(&path, |file| file.apply(&key, |rows, now| {
            rules::unblock(rows, now);
        })));
    }

    #[test]
    fn tokens_exceed_those_lost_in_a_crash() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("locks.db");
        let next = |boot_id: &str| {
            let mut open = open(&path, Duration::from_secs(5)).expect("a file").0;
            open.boot_id = boot_id.to_owned();
            Transaction::run(&open, &path, Immediate, grant)
                .expect("a token")
                .0
        };
        let first = next("a");
        assert_eq!(next("a"), first + 1);
        assert_eq!(next("b"), first + 1 + TOKEN_JUMP_AFTER_REBOOT);
    }
}
