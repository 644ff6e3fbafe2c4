//! The lock table: reading the rows of a key, and writing their changes.

use std::collections::BTreeMap;

use rusqlite::params;

use super::locked::{Locked, signed};
use super::schema::{Columns, LOCK, SCHEDULE_COPY};
use crate::lock::rules::Rows;
use crate::lock::{
    Holder, Key, Kind, Now, Phase, Revocation, Row, SCHEDULE_SLOT, State, Token, to_millis,
};
use crate::store::{Page, SWEEP};

/// More grants than a host can make before the kernel writes the first of them to the disk,
/// and fewer than the microseconds that a reboot takes: tokens must stay behind the time.
const LOST: u64 = 1 << 20;

/// A row, and the id of its boot.
type Stored = (Row, String);

impl Locked<'_> {
    /// Applies a rule to the rows of a key, and writes the changes.
    pub(super) fn change<T>(
        &self,
        key: &Key,
        rule: impl FnOnce(&mut Rows) -> T,
    ) -> rusqlite::Result<T> {
        let before = self.stored(Some(key))?;
        let by_slot = |stored: Stored| (stored.0.grant.slot, stored);
        let before: BTreeMap<u16, Stored> = before.into_iter().map(by_slot).collect();
        let rows = before.iter().map(|(slot, (row, _))| (*slot, row.clone()));
        let mut rows: Rows = rows.collect();
        let answer = rule(&mut rows);
        for (slot, (row, _)) in before.iter().filter(|(slot, _)| !rows.contains_key(slot)) {
            self.remove(key, *slot)?;
            self.outlive(row);
        }
        for (slot, row) in &rows {
            match before.get(slot) {
                Some((before, _)) if before == row => {}
                // A lease stays in its boot, whoever changes it.
                Some((before, boot_id)) if before.grant == row.grant => self.write(row, boot_id)?,
                _ => self.write(row, self.boot_id)?,
            }
        }
        Ok(answer)
    }

    /// Reads the rows of all keys, or of one, by key and slot.
    fn stored(&self, key: Option<&Key>) -> rusqlite::Result<Vec<Stored>> {
        let which = key.map_or("WHERE ?1 IS NULL", |_| "WHERE lock_key = ?1");
        let copies = self.trusts_copies.then_some(SCHEDULE_COPY);
        let mut found = BTreeMap::new();
        for table in copies.into_iter().chain([LOCK]) {
            let sql = table.select(which);
            found.extend(
                self.select(&sql, [key.map(Key::as_str)], usize::MAX, |columns| {
                    let (row, boot_id) = self.read(columns)?;
                    Ok(Some((
                        (row.grant.key.clone(), row.grant.slot),
                        (row, boot_id),
                    )))
                })?,
            );
        }
        Ok(found.into_values().collect())
    }

    fn remove(&self, key: &Key, slot: u16) -> rusqlite::Result<()> {
        if slot == SCHEDULE_SLOT {
            self.execute(
                "DELETE FROM dblock_schedule WHERE lock_key = ?1",
                [key.as_str()],
            )?;
        }
        let sql = "DELETE FROM dblock_lock WHERE lock_key = ?1 AND slot = ?2";
        self.execute(sql, params![key.as_str(), slot]).map(drop)
    }

    /// Notes that a row was changed, which a reboot must not undo if the row outlives one.
    fn outlive(&self, row: &Row) {
        self.must_last
            .set(self.must_last.get() || row.outlives_reboot());
    }

    fn write(&self, row: &Row, boot_id: &str) -> rusqlite::Result<()> {
        self.outlive(row);
        let (grant, who) = (&row.grant, &row.claimant);
        let revocation = row.revocation.as_ref();
        let values = params![
            grant.key.as_str(),
            grant.slot,
            grant.owner.as_str(),
            signed(grant.token.0),
            // A block without an end belongs to no boot.
            if row.expires_at == i64::MAX {
                ""
            } else {
                boot_id
            },
            row.expires_at,
            row.acquired_at,
            row.granted_at,
            signed(row.renewals),
            signed(to_millis(row.ttl)),
            row.slots,
            row.kind.as_str(),
            who.host,
            who.pid,
            who.user,
            who.command,
            who.note,
            row.phase.as_str(),
            revocation.map(|revocation| &revocation.by),
            revocation.and_then(|revocation| revocation.reason.as_ref()),
            row.delay,
            row.keep_until,
            row.done_until,
        ];
        if grant.slot == SCHEDULE_SLOT {
            self.execute(&SCHEDULE_COPY.write("REPLACE"), values)?;
        }
        self.execute(&LOCK.write("REPLACE"), values).map(drop)
    }

    /// Reads a row in its current meaning: after a reboot, little of it remains.
    fn read(&self, columns: &mut Columns<'_>) -> rusqlite::Result<Stored> {
        let grant = columns.grant()?;
        let boot_id = columns.get()?;
        let expires_at = columns.get()?;
        let acquired_at = columns.get()?;
        let granted_at = columns.get()?;
        let renewals = columns.count()?;
        let ttl = columns.millis()?;
        let slots = columns.get()?;
        let kind = Kind::from_store(&columns.get::<String>()?);
        let claimant = columns.claimant()?;
        let phase = Phase::from_store(&columns.get::<String>()?);
        let row = Row {
            revocation: Revocation::from_store(phase, columns.get()?, columns.get()?),
            delay: columns.get()?,
            keep_until: columns.get()?,
            done_until: columns.get()?,
            grant,
            phase,
            kind,
            slots,
            claimant,
            ttl,
            renewals,
            granted_at,
            acquired_at,
            expires_at,
        };
        if boot_id == self.boot_id || self.is_of_this_boot(&row) {
            return Ok((row, boot_id));
        }
        Ok((row.after_reboot(self.now()), boot_id))
    }

    /// Returns whether a row with another boot id is still of this boot, because a
    /// container may have a boot id of its own.
    ///
    /// It is if a living process has marked the grant. A lease held by hand has no
    /// process: it is of this boot if its age by the time of day equals its age by
    /// the boot-time clock.
    fn is_of_this_boot(&self, row: &Row) -> bool {
        let since_boot = self.clock.saturating_sub(row.granted_at);
        let by_day = self.day().saturating_sub(row.acquired_at.unwrap_or(0));
        since_boot.abs_diff(by_day) < 1000 || self.log.is_marked(row.grant.token.0)
    }

    /// Returns the rows of all keys, or of one, as far as they mean something to
    /// `meaning`.
    pub(super) fn rows<T>(
        &self,
        key: Option<&Key>,
        meaning: impl Fn(Row, Now) -> Option<T>,
    ) -> rusqlite::Result<Vec<T>> {
        let rows = self.stored(key)?.into_iter();
        Ok(rows
            .filter_map(|(row, _)| meaning(row, self.now()))
            .collect())
    }

    pub(super) fn page(&self, after: Option<&(Key, u16)>, limit: u32) -> rusqlite::Result<Page> {
        let sql = LOCK.select("WHERE (lock_key, slot) > (?1, ?2) ORDER BY lock_key, slot LIMIT ?3");
        // No key is empty.
        let (key, slot) = after.map_or(("", 0), |(key, slot)| (key.as_str(), *slot));
        let rows = self.select(&sql, params![key, slot, limit], usize::MAX, |columns| {
            Ok(Some(self.read(columns)?.0))
        })?;
        let last = rows.last().filter(|_| rows.len() == limit as usize);
        Ok(Page {
            next: last.map(|row| (row.grant.key.clone(), row.grant.slot)),
            rows: rows
                .into_iter()
                .filter_map(|row| row.holder(self.now()))
                .collect(),
        })
    }

    /// Deletes some rows that no longer prevent a grant. Returns the leases among
    /// them that nobody has released, and the number of the others.
    pub(super) fn sweep_locks(&self) -> rusqlite::Result<(Vec<Holder>, u64)> {
        let over = self.select(&LOCK.select(""), [], SWEEP as usize, |columns| {
            let row = self.read(columns)?.0;
            let place = (row.grant.key.clone(), row.grant.slot);
            let holder = row.holder(self.now());
            let is_over = holder
                .as_ref()
                .is_none_or(|row| row.state == State::Expired);
            Ok((is_over && place.1 != SCHEDULE_SLOT).then_some((place, holder)))
        })?;
        for ((key, slot), _) in &over {
            self.remove(key, *slot)?;
        }
        let all = over.len();
        let expired: Vec<Holder> = over.into_iter().filter_map(|(_, holder)| holder).collect();
        let closed = (all - expired.len()) as u64;
        Ok((expired, closed))
    }

    /// Returns the token of the next grant. The first one of a boot is larger than all that
    /// the last moments before a crash of the host may have lost.
    pub(super) fn next_token(&self) -> rusqlite::Result<Token> {
        let sql = "SELECT token, dblock_boot.boot_id FROM dblock_counter, dblock_boot";
        let mut statement = self.transaction.prepare_cached(sql)?;
        let (last, boot_id) = statement.query_row([], |row| {
            let mut columns = Columns::of(row);
            Ok((columns.count()?, columns.get::<String>()?))
        })?;
        if boot_id == self.boot_id {
            return Ok(Token(last + 1));
        }
        self.must_last.set(true);
        Ok(Token(last + LOST))
    }

    /// Records that a token was granted.
    pub(super) fn take_token(&self, token: Token) -> rusqlite::Result<()> {
        self.execute("UPDATE dblock_counter SET token = ?1", [signed(token.0)])?;
        let sql = "UPDATE dblock_boot SET boot_id = ?1 WHERE boot_id <> ?1";
        self.execute(sql, [self.boot_id]).map(drop)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::time::Duration;

    use super::*;
    use crate::lock::{Claimant, End, Owner, Request, Terms, Ttl, rules};
    use crate::store::sqlite::open::open;

    /// Does something in a transaction, and returns whether that has to reach the disk.
    fn lasts(path: &Path, work: impl FnOnce(&Locked<'_>) -> rusqlite::Result<()>) -> bool {
        let mut open = open(path, Duration::from_secs(5)).expect("a file").0;
        let locked = Locked::begin(&mut open).expect("a transaction");
        work(&locked).expect("it works");
        locked.transaction.commit().expect("a commit");
        locked.must_last.get()
    }

    #[test]
    fn only_what_outlives_a_reboot_waits_for_the_disk() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("locks.db");
        let key = |name: &str| Key::new(name).expect("a key");
        let grant = |file: &Locked<'_>| -> rusqlite::Result<Token> {
            let token = file.next_token()?;
            file.take_token(token)?;
            Ok(token)
        };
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
                file.change(&request.key, |rows| {
                    rules::acquire(rows, &request, token, file.now());
                })
            })
        };
        assert!(acquire("a", None), "the first token of a boot");
        assert!(!acquire("b", None));
        // A lease is none of it, but its success may be.
        assert!(!acquire("c", Some(Duration::from_secs(3600))));
        assert!(lasts(&path, |file| file.change(&key("c"), |rows| {
            let grant = rows[&0].grant.clone();
            rules::release(rows, &grant, End::Finished { succeeded: true }, file.now());
        })));
        let key = key("d");
        let block = |length| {
            lasts(&path, |file| {
                let token = grant(file)?;
                file.change(&key, |rows| {
                    rules::block(rows, &key, length, &Claimant::default(), token, file.now());
                })
            })
        };
        assert!(!block(Some(Duration::from_secs(9))));
        assert!(block(None));
        assert!(lasts(&path, |file| file.change(&key, |rows| {
            rules::unblock(rows, file.now());
        })));
    }

    #[test]
    fn tokens_rise_above_what_a_crash_has_lost() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("locks.db");
        let next = |boot_id: &str| {
            let mut open = open(&path, Duration::from_secs(5)).expect("a file").0;
            open.boot_id = boot_id.to_owned();
            let locked = Locked::begin(&mut open).expect("a transaction");
            let token = locked.next_token().expect("a token");
            locked.take_token(token).expect("it is written");
            locked.transaction.commit().expect("a commit");
            token.0
        };
        let first = next("a");
        assert_eq!(next("a"), first + 1);
        assert_eq!(next("b"), first + 1 + LOST);
    }
}
