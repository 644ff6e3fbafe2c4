//! The operations of the embedded store.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::slice;
use std::time::Duration;

use rusqlite::TransactionBehavior::{self, Deferred, Immediate};

use super::error::{classify, disk_full_error};
use super::open::{OpenFile, SPARE_BYTES, open};
use super::queue::FileQueue;
use super::transaction::{SQL, Transaction};
use super::{file, schema};
use crate::lock::{
    Claimant, Ending, Ends, Entry, Grant, Holder, Key, Now, Owner, PauseChange, Pauser, Query,
    Request, Revocation, Row, Skip, Skips, Ttl, rules,
};
use crate::records::{self, Mark};
use crate::store::Declarations;
use crate::store::check_out;
use crate::store::contract::history::HostMatch;
use crate::store::contract::{Admin, History, Link, Locks, Records};
use crate::store::contract::{Amendment, KeyRule, Rule, RuleAnswer};
use crate::store::sql::{KEYS_PER_CALL, Result, Tables};
use crate::store::{
    Acquired, Canceller, End, Finding, HistoryPage, Initialized, Limits, Page, Released, Renewed,
    Retention, Revive, RunContext, RunCounts, Span, Swept, WRITABLE,
};
use crate::system::clock::Tick;

#[derive(Debug)]
pub(super) struct SqliteStore {
    path: PathBuf,
    limits: Limits,
    retention: Retention,
    has_found_history_full: bool,
    /// An error of [`Link::prepare`] waits here for the first call.
    open: Option<Result<OpenFile>>,
    /// The row of the last grant, as it was written.
    own: Option<Row>,
    pub(super) queue: FileQueue,
}

impl SqliteStore {
    pub(super) fn new(path: PathBuf, limits: Limits) -> Self {
        Self {
            path,
            limits,
            retention: Retention::default(),
            has_found_history_full: false,
            open: None,
            own: None,
            queue: FileQueue::new(),
        }
    }

    fn is_absent(&self) -> bool {
        matches!(self.path.try_exists(), Ok(false))
    }

    fn is_replaced(&self) -> bool {
        matches!(&self.open, Some(Ok(open)) if open.is_replaced(&self.path))
    }

    /// Returns the path of the write-ahead log, if the file is open.
    pub(super) fn log_path(&self) -> Option<PathBuf> {
        let open = self.open.as_ref()?.as_ref().ok()?;
        Some(file::sibling_path(&open.path, "-wal"))
    }

    /// Runs `work` in a transaction, and creates the file if necessary.
    pub(super) fn transact<T>(
        &mut self,
        behavior: TransactionBehavior,
        work: impl FnOnce(&mut Transaction<'_>) -> Result<T>,
    ) -> Result<T> {
        if self.is_replaced() {
            // The rows in the open file exclude nobody, because other processes use the new file.
            self.open = None;
            self.queue.watch = None;
        }

        // After any error, the next call starts with a new connection.
        let file = match self.open.take() {
            Some(file) => file?,
            None => open(&self.path, self.limits.call)?.0,
        };
        let answer = Transaction::run(&file, &self.path, behavior, work)?;
        self.open = Some(Ok(file));
        Ok(answer)
    }

    /// Runs `work` under the write lock, or returns `nothing` if there is no file.
    pub(super) fn write_if_exists<T>(
        &mut self,
        nothing: T,
        work: impl FnOnce(&mut Transaction<'_>) -> Result<T>,
    ) -> Result<T> {
        if self.is_absent() {
            Ok(nothing)
        } else {
            self.transact(Immediate, work)
        }
    }

    /// Reads from a snapshot, which delays no renewal. A query must not create the file.
    fn read<T: Default>(
        &mut self,
        work: impl FnOnce(&mut Transaction<'_>) -> Result<T>,
    ) -> Result<T> {
        if self.is_absent() {
            Ok(T::default())
        } else {
            self.transact(Deferred, work)
        }
    }

    /// Returns the row of a grant if its file was removed or replaced, so that the
    /// holder can write it to the file that others use now. If the directory is gone
    /// as well, the file was not removed by mistake.
    fn row_from_replaced_file(&self, grant: &Grant) -> Option<Row> {
        let own = self.own.as_ref().filter(|row| row.grant == *grant)?;
        let named = Path::new(".").join(&self.path);
        if self.is_replaced() && named.parent()?.is_dir() {
            Some(own.clone())
        } else {
            None
        }
    }
}

impl Locks for SqliteStore {
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        self.queue.terms = request.terms;
        let writes_history = self.limits.history;
        let (answer, own) = self.transact(Immediate, |tx| {
            if !request.former.is_empty() {
                tx.write(&SQL.forget_waiters_sql(&request.former))?;
            }

            let next = tx.next_token()?;
            let (answer, predecessor) = tx.apply(&request.key, |rows, now| {
                rules::acquire(rows, request, next.token, now)
            })?;
            if !matches!(answer, Acquired::Granted(_) | Acquired::Contested(..)) {
                return Ok((answer, None));
            }

            let token = tx.take_token(next)?;
            if writes_history && let Some(row) = predecessor {
                tx.record(&Entry::reported_by_others(&row, Ending::Expired, None))?;
            }

            // Do not start a job that could not renew its lease on a full disk.
            if tx.file.log.reserve().is_err() {
                return Err(classify(tx.path, &disk_full_error()));
            }
            tx.file.log.mark_grant_alive(token.0);
            Ok((answer, Some(Row::granted(request, token, tx.now()))))
        })?;

        if own.is_some() {
            self.own = own;
        }
        Ok(answer)
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        if let Some(row) = self.row_from_replaced_file(grant) {
            // Restore the row, unless somebody has been granted the slot in the new file.
            self.transact(Immediate, |tx| {
                tx.change(&grant.key, |rows| {
                    rows.entry(grant.slot).or_insert(row);
                })
            })?;
        }

        self.write_if_exists(Renewed::Lost(Vec::new()), |tx| {
            tx.file.log.mark_grant_alive(grant.token.0);
            let now = Now {
                clock: tx.clock,
                day: 0,
            };
            let answer = tx.change(&grant.key, |rows| {
                rules::renew(rows, grant, ttl, revive, now)
            })?;
            Ok(match answer {
                // The rows that are shown to users also depend on the time of day.
                Renewed::Lost(_) => Renewed::Lost(tx.rows(Some(&grant.key), Row::holder)?),
                answer => answer,
            })
        })
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        let writes_history = self.limits.history;
        let retention = self.retention;
        let (released, is_full) = self.write_if_exists((Released::NotHeld, false), |tx| {
            let mut is_full = false;
            if writes_history && let Some(entry) = entry {
                // A full disk must not prevent the release.
                if tx.has_room_for_entry()? {
                    tx.record_release(entry, retention)?;
                } else {
                    // If the disk has space, the cause is the user's own `ulimit -f`.
                    is_full = tx.file.log.free_space() < SPARE_BYTES;
                }
            }

            let released = tx.apply(&grant.key, |rows, now| {
                check_out::release(rows, grant, end, entry, now)
            })?;
            Ok((released, is_full))
        })?;

        self.has_found_history_full |= is_full;
        Ok(released)
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        let rule = |rows: &mut _, now| rules::revoke(rows, grant, revocation, now);
        self.write_if_exists(false, |tx| tx.apply(&grant.key, rule))
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        self.write_if_exists((), |tx| {
            tx.write(&SQL.forget_waiters_sql(owners))?;
            tx.change(key, |rows| rules::forget(rows, owners))
        })
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        self.write_if_exists(Vec::new(), |tx| tx.rows(key, Row::holder))
    }

    fn peek(&mut self, key: &Key, _deadline: Tick) -> Option<Vec<Holder>> {
        // A replaced file stays open, or the renewal could not notice that and restore the lease.
        if self.is_replaced() {
            return None;
        }

        // A snapshot waits for no writer.
        let file = self.open.as_ref()?.as_ref().ok()?;
        Transaction::run(file, &self.path, Deferred, |tx| {
            tx.rows(Some(key), Row::holder)
        })
        .ok()
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        self.read(|tx| tx.page(after, limit))
    }

    fn keys_per_call(&self) -> usize {
        KEYS_PER_CALL
    }

    fn block_all(&mut self, keys: &[Key], duration: Option<Duration>, by: &Claimant) -> Result<()> {
        self.transact(Immediate, |tx| {
            for key in keys {
                let token = tx.take_token(tx.next_token()?)?;
                tx.apply(key, |rows, now| {
                    rules::block(rows, key, duration, by, token, now);
                })?;
            }
            Ok(())
        })
    }

    fn change_pause(&mut self, keys: &[Key], change: PauseChange, by: &Pauser) -> Result<()> {
        self.transact(Immediate, |tx| {
            for key in keys {
                let token = tx.take_token(tx.next_token()?)?;
                tx.apply(key, |rows, now| change.apply(rows, key, by, token, now))?;
            }
            Ok(())
        })
    }

    fn unblock_all(&mut self, keys: &[Key]) -> Result<Vec<Key>> {
        self.write_if_exists(Vec::new(), |tx| {
            let mut unblocked = Vec::new();
            for key in keys {
                if tx.apply(key, rules::unblock)? {
                    unblocked.push(key.clone());
                }
            }
            Ok(unblocked)
        })
    }
}

impl Records for SqliteStore {
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations> {
        self.read(|tx| tx.rows(key, |row, now| Some((row, now))))
            .map(Declarations::from_rows)
    }

    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>> {
        self.read(|tx| tx.rows(Some(key), Mark::read))
    }

    fn apply_rule(
        &mut self,
        key: &Key,
        amendment: Amendment<'_>,
        rule: &Rule<'_>,
    ) -> Result<Vec<RuleAnswer>> {
        match amendment {
            Amendment::Decision => self.transact(Immediate, |tx| Ok(vec![tx.apply(key, rule)?])),
            Amendment::OfSlots(slots) => self.transact(Immediate, |tx| {
                let now = tx.now();
                Ok(vec![tx.change_slots(key, slots, |rows| rule(rows, now))?])
            }),
            // If the file has been removed under the job, the end of the run does not create it.
            Amendment::EndOfRun => {
                self.write_if_exists(Vec::new(), |tx| Ok(vec![tx.apply(key, rule)?]))
            }
        }
    }

    fn amend_all(&mut self, keys: &[Key], rule: &KeyRule<'_>) -> Result<()> {
        self.transact(Immediate, |tx| {
            keys.iter()
                .try_for_each(|key| tx.apply(key, |rows, now| rule(key, rows, now)))
        })
    }

    fn await_replicas(&mut self) -> Result<()> {
        Ok(())
    }

    fn retire(&mut self, key: &Key) -> Result<bool> {
        self.write_if_exists(false, |tx| tx.change(key, records::retire))
    }
}

impl History for SqliteStore {
    fn record(&mut self, entry: &Entry) -> Result<()> {
        self.record_all(slice::from_ref(entry))
    }

    fn record_all(&mut self, entries: &[Entry]) -> Result<()> {
        if !self.limits.history {
            return Ok(());
        }
        self.write_if_exists((), |tx| {
            entries.iter().try_for_each(|entry| tx.record(entry))
        })
    }

    fn sweep_history(&mut self, keep: Duration) -> Result<u64> {
        self.write_if_exists(0, |tx| tx.sweep_history(keep))
    }

    fn has_found_history_full(&mut self) -> bool {
        self.has_found_history_full
    }

    fn history(&mut self, query: &Query) -> Result<Vec<Entry>> {
        self.read(|tx| tx.history(query, Span::ALL, HostMatch::Exact))
    }

    fn history_page(&mut self, query: &Query, span: Span, host: HostMatch) -> Result<HistoryPage> {
        self.read(|tx| tx.history_page(query, span, host))
    }

    fn last_entries(
        &mut self,
        searches: &[(Key, Span)],
        ends: Ends,
        limit: u32,
    ) -> Result<Vec<Entry>> {
        self.read(|tx| tx.latest_entries(searches, ends, limit))
    }

    fn starts_of_last_entries(&mut self, keys: &[Key], count: u32) -> Result<HashMap<Key, i64>> {
        self.read(|tx| {
            // Without the index, each key would cost a search of the whole history.
            let keys = if tx.file.is_indexed { keys } else { &[] };
            tx.starts_of_last_entries(keys, count)
        })
    }

    fn count_runs(&mut self, keys: &[Key], since: Duration) -> Result<HashMap<Key, RunCounts>> {
        self.read(|tx| tx.count_runs(keys, since))
    }

    fn known_keys(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Key>> {
        self.read(|tx| tx.known_keys(after, limit as usize))
    }

    fn keep_output(&mut self, grant: &Grant, text: &str) -> Result<()> {
        self.write_if_exists((), |tx| {
            // The last empty pages of a full disk are for leases.
            if tx.file.log.has_room(SPARE_BYTES) {
                tx.write(&SQL.keep_output_sql(grant, text))?;
            }
            Ok(())
        })
    }

    fn outputs(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, String>> {
        self.read(|tx| tx.outputs(grants))
    }

    fn keep_context(&mut self, grant: &Grant, context: &RunContext) -> Result<()> {
        self.write_if_exists((), |tx| {
            tx.write(&SQL.keep_context_sql(grant, context)).map(drop)
        })
    }

    fn contexts(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, RunContext>> {
        // A reader cannot add the columns to a file of an earlier version.
        self.read(|tx| Ok(tx.contexts(grants).unwrap_or_default()))
    }

    fn set_retention(&mut self, retention: Retention) {
        self.retention = retention;
    }

    fn enable_trimming(&mut self) -> Result<()> {
        self.transact(Immediate, |tx| tx.write(schema::ENABLE_TRIMMING).map(drop))
    }

    fn skip(&mut self, skip: &Skip) -> Result<()> {
        if !self.limits.history {
            return Ok(());
        }

        let retention = self.retention;
        self.write_if_exists((), |tx| {
            if let Some(keep) = retention.max_age()
                && tx.may_trim(retention)
            {
                tx.write(&SQL.trim_skips_sql(Some(&skip.key), keep))?;
            }
            tx.write(&SQL.count_skip_sql(skip)).map(drop)
        })
    }

    fn skips(&mut self, keys: &[Key], since: Option<Duration>, limit: u32) -> Result<Vec<Skips>> {
        self.read(|tx| tx.skips(keys, since, limit))
    }
}

impl Admin for SqliteStore {
    fn sweep(&mut self, keep: Duration) -> Result<Swept> {
        let writes_history = self.limits.history;
        self.write_if_exists(Swept::default(), |tx| {
            let swept = tx.sweep(keep)?;
            if writes_history {
                for row in &swept.expired {
                    tx.record(&Entry::reported_by_others(row, Ending::Expired, None))?;
                }
            }
            Ok(swept)
        })
    }

    fn init(&mut self) -> Result<Initialized> {
        let (mut open, mut state) = open(&self.path, self.limits.call)?;

        // Indexing a large file takes longer than a lease may have left. Locks work without
        // the index, and `pending_upgrade` reports that it is missing.
        if !open.is_indexed
            && !self.holders(None)?.iter().any(Holder::is_running)
            && schema::create_indexes(&mut open.connection).is_ok()
        {
            open.is_indexed = true;
            state = Initialized::Upgraded;
        }

        self.open = Some(Ok(open));
        Ok(state)
    }

    fn pending_upgrade(&mut self) -> Result<Option<Finding>> {
        let path = self.path.clone();
        self.read(|tx| {
            schema::pending_upgrade(&tx.file.connection).map_err(|error| classify(&path, &error))
        })
    }

    fn examine(&mut self) -> Result<Vec<Finding>> {
        // Changes nothing, but fails for a user who may only read.
        let write = "DELETE FROM dblock_lock WHERE 0";
        if let Err(error) = self.transact(Immediate, |tx| tx.write(write)) {
            if error.is_retryable() {
                return Err(error);
            }
            let mut findings = vec![Finding::failure(
                WRITABLE,
                error.to_string(),
                "no lock can be acquired",
                "fix the reported error, or use a different lock file",
            )];
            // The failure also explains a file that cannot be read.
            if let Ok(Some(pending)) = Admin::pending_upgrade(self) {
                findings.push(pending);
            }
            return Ok(findings);
        }

        match Admin::pending_upgrade(self)? {
            Some(pending) => Ok(vec![pending]),
            None => self.read(|tx| Ok(tx.growth_finding().into_iter().collect())),
        }
    }
}

impl Link for SqliteStore {
    fn prepare(&mut self) {
        if self.open.is_none() && !self.is_absent() {
            self.open = Some(open(&self.path, self.limits.call).map(|(file, _)| file));
        }
    }

    fn needs_disconnect(&self) -> bool {
        false
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        self.queue.canceller()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{Kind, State, Terms};

    #[test]
    fn a_lease_from_before_the_last_boot_is_void() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("locks.db");
        let limits = Limits::for_command(Duration::from_secs(5));
        let mut store = SqliteStore::new(path.clone(), limits);
        let acquire = |store: &mut SqliteStore| {
            let request = Request {
                key: Key::new("k").expect("a key"),
                slot: 0,
                terms: Terms::default(),
                ttl: Ttl::new(Ttl::MAX).expect("a TTL"),
                owner: Owner::generate(),
                former: Vec::new(),
                yields: false,
                kind: Kind::Run,
                claimant: Claimant::default(),
            };
            store.acquire(&request).expect("an answer")
        };
        assert!(matches!(acquire(&mut store), Acquired::Granted(_)));
        assert!(matches!(acquire(&mut store), Acquired::Busy(_)));
        let earlier = "UPDATE dblock_lock SET boot_id = 'an earlier one', \
                       granted_at = granted_at + 7000, expire_at = expire_at + 7000";
        let other = rusqlite::Connection::open(&path).expect("it is there");
        other.execute_batch(earlier).expect("an update");
        // Closing the file drops the holder's mark, as a reboot would.
        store.open = None;
        let rows = store.holders(None).expect("rows");
        assert_eq!(rows[0].state, State::Expired);
        assert!(matches!(acquire(&mut store), Acquired::Granted(_)));
    }
}
