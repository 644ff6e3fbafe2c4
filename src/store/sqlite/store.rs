//! The operations of the embedded store.

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::eventfd::EventFd;

use super::bell::{Bell, Hush};
use super::fault::{disk_full, fault, unavailable};
use super::file::{self, Log};
use super::locked::Locked;
use super::open::{OpenFile, SPARE, empty_pages, open};
use super::schema;
use crate::lock::{
    Claimant, Due, Ending, Entry, Grant, Holder, Key, Logbook, Now, Owner, Query, Request,
    Revocation, Row, Skip, Skips, Ttl, Waiter, logbook, rules, schedule,
};
use crate::store::{
    self, Acquired, Canceller, End, Finding, HistoryPage, Initialized, Limits, Page, Place, Recent,
    Released, Renewed, Revive, SWEEP, Span, Store, StoreError, Swept, Turn, WAITER_FORGOTTEN,
    WRITABLE, Waited,
};
use crate::system::clock::{self, Tick};

#[derive(Debug)]
pub(super) struct SqliteStore {
    path: PathBuf,
    limits: Limits,
    retention: Option<Duration>,
    open: Option<OpenFile>,
    /// The row of the last grant, as it was written.
    own: Option<Row>,
    bell: Option<Bell>,
    /// Cancels a wait.
    hush: Option<Arc<EventFd>>,
    /// When the waiter last updated its row.
    shown_at: Option<Tick>,
}

impl SqliteStore {
    pub(super) fn new(path: PathBuf, limits: Limits) -> Self {
        Self {
            path,
            limits,
            retention: None,
            open: None,
            own: None,
            bell: None,
            hush: EventFd::new().ok().map(Arc::new),
            shown_at: None,
        }
    }

    /// Runs `work` like [`Self::transaction`], or returns `nothing` if the file does
    /// not exist, because a query must not create it.
    fn look<T>(
        &mut self,
        nothing: T,
        work: impl FnOnce(&Locked<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, StoreError> {
        if matches!(self.path.try_exists(), Ok(false)) {
            return Ok(nothing);
        }
        self.transaction(work)
    }

    /// Runs `work` in a transaction that holds the write lock, and commits it.
    fn transaction<T>(
        &mut self,
        work: impl FnOnce(&Locked<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, StoreError> {
        self.within(|open| Locked::begin(open), work)
    }

    /// Reads what may take long, without delaying a renewal.
    fn read<T: Default>(
        &mut self,
        work: impl FnOnce(&Locked<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, StoreError> {
        if matches!(self.path.try_exists(), Ok(false)) {
            return Ok(T::default());
        }
        self.within(|open| Locked::snapshot(open), work)
    }

    fn within<T>(
        &mut self,
        begin: fn(&mut OpenFile) -> rusqlite::Result<Locked<'_>>,
        work: impl FnOnce(&Locked<'_>) -> rusqlite::Result<T>,
    ) -> Result<T, StoreError> {
        if self.is_forsaken() {
            // The rows in it exclude nobody, because others now use another file.
            self.open = None;
            self.bell = None;
        }
        if self.open.is_none() {
            self.open = Some(open(&self.path, self.limits.call)?.0);
        }
        let Some(open) = &mut self.open else {
            return Err(unavailable(&self.path, "it did not open"));
        };
        let done = begin(open).and_then(|locked| {
            let answer = work(&locked)?;
            locked.transaction.commit()?;
            let log = locked.must_last.get().then_some(locked.log);
            Ok((answer, log.map_or(Ok(()), Log::sync)))
        });
        let done = match done {
            Ok((answer, Ok(()))) => return Ok(answer),
            Ok((_, Err(error))) => unavailable(&self.path, &error.to_string()),
            Err(error) => fault(&self.path, &error),
        };
        // After any error, the next call starts with a new connection.
        self.open = None;
        Err(done)
    }

    fn is_forsaken(&self) -> bool {
        let open = self.open.as_ref();
        open.is_some_and(|open| open.is_forsaken(&self.path))
    }

    /// Returns the row of a grant if its file was removed or replaced, so that the
    /// holder can write it to the file that others use now. If the directory is gone
    /// as well, the file was not removed by mistake.
    fn rescue(&self, grant: &Grant) -> Option<Row> {
        let own = self.own.as_ref().filter(|row| row.grant == *grant)?;
        let named = Path::new(".").join(&self.path);
        (self.is_forsaken() && named.parent()?.is_dir()).then(|| own.clone())
    }

    /// Updates the waiter's row, unless it did so recently, because each write wakes
    /// all waiters.
    fn show(&mut self, waiter: &Waiter) -> Result<Option<Place>, StoreError> {
        let lately = |at| clock::now() - at < WAITER_FORGOTTEN / 9;
        if self.shown_at.is_some_and(lately) {
            return Ok(None);
        }
        let place = self.transaction(|file| file.show(waiter))?;
        self.shown_at = Some(clock::now());
        Ok(Some(place))
    }
}

impl Store for SqliteStore {
    fn acquire(&mut self, request: &Request) -> Result<Acquired, StoreError> {
        let history = self.limits.history;
        let (answer, own) = self.transaction(|file| {
            file.forget_waiters(&request.former)?;
            let token = file.next_token()?;
            let (answer, before) = file.change(&request.key, |rows| {
                rules::acquire(rows, request, token, file.now())
            })?;
            if !matches!(answer, Acquired::Granted(_) | Acquired::Contested(..)) {
                return Ok((answer, None));
            }
            file.take_token(token)?;
            if let Some(row) = before.filter(|_| history) {
                file.record(&Entry::reported_by_others(&row, Ending::Expired, None))?;
            }
            // Do not start a job that could not renew its lease on a full disk.
            file.log.reserve().map_err(|_| disk_full())?;
            file.log.mark(token.0);
            Ok((answer, Some(Row::granted(request, token, file.now()))))
        })?;
        self.own = own.or(self.own.take());
        Ok(answer)
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed, StoreError> {
        if let Some(row) = self.rescue(grant) {
            // Unless somebody has been granted the slot in the new file.
            self.transaction(|file| {
                file.change(&grant.key, |rows| {
                    rows.entry(grant.slot).or_insert(row);
                })
            })?;
        }
        self.look(Renewed::Lost(Vec::new()), |file| {
            file.log.mark(grant.token.0);
            let (clock, day) = (file.clock, 0);
            let now = Now { clock, day };
            let rule = |rows: &mut _| rules::renew(rows, grant, ttl, revive, now);
            Ok(match file.change(&grant.key, rule)? {
                // The rows that people see also depend on the time of day.
                Renewed::Lost(_) => Renewed::Lost(file.rows(Some(&grant.key), Row::holder)?),
                answer => answer,
            })
        })
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool, StoreError> {
        self.look(false, |file| {
            file.change(&grant.key, |rows| {
                rules::revoke(rows, grant, revocation, file.now())
            })
        })
    }

    fn release(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released, StoreError> {
        let (history, retention) = (self.limits.history, self.retention);
        self.look(Released::NotHeld, |file| {
            // The entry is for people. A lack of space for it must not keep a key
            // closed.
            if let Some(entry) = entry
                && history
                && (file.log.has_room(SPARE) || empty_pages(&file.transaction)? > 1)
            {
                file.record(entry)?;
                retention.map_or(Ok(()), |keep| file.trim(entry, keep))?;
            }
            file.change(&grant.key, |rows| {
                let released = rules::release(rows, grant, end, file.now());
                if let Some(entry) = entry.filter(|_| released == Released::Released) {
                    schedule::note_end(rows, entry, file.now());
                }
                released
            })
        })
    }

    fn logbooks(&mut self, key: Option<&Key>) -> Result<Vec<Logbook>, StoreError> {
        self.read(|file| file.rows(key, Logbook::of))
    }

    fn note_run(&mut self, entry: &Entry, due: &Due) -> Result<(), StoreError> {
        self.look((), |file| {
            file.change(&entry.grant.key, |rows| {
                logbook::note_run(rows, entry, due, file.now())
            })
        })
    }

    fn retire(&mut self, key: &Key) -> Result<bool, StoreError> {
        self.look(false, |file| file.change(key, schedule::retire))
    }

    fn record(&mut self, entry: &Entry) -> Result<(), StoreError> {
        if !self.limits.history {
            return Ok(());
        }
        self.look((), |file| file.record(entry))
    }

    fn history(&mut self, query: &Query) -> Result<Vec<Entry>, StoreError> {
        self.read(|file| file.history(query, Span::ALL))
    }

    fn history_page(&mut self, query: &Query, span: Span) -> Result<HistoryPage, StoreError> {
        self.read(|file| file.history_page(query, span))
    }

    fn recent(&mut self, keys: &[Key], per_key: u32) -> Result<HashMap<Key, Recent>, StoreError> {
        store::history::recent(keys, per_key, |keys, ends| {
            self.read(|file| file.last(keys, ends, per_key))
        })
    }

    fn known_keys(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Key>, StoreError> {
        self.read(|file| file.known_keys(after, limit))
    }

    fn keep_output(&mut self, grant: &Grant, text: &str) -> Result<(), StoreError> {
        self.look((), |file| file.keep_output(grant, text))
    }

    fn outputs(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, String>, StoreError> {
        self.read(|file| file.outputs(grants))
    }

    fn set_retention(&mut self, keep: Duration) {
        self.retention = Some(keep);
    }

    fn skip(&mut self, skip: &Skip) -> Result<(), StoreError> {
        if !self.limits.history {
            return Ok(());
        }
        let retention = self.retention;
        self.look((), |file| file.skip(skip, retention))
    }

    fn skips(
        &mut self,
        keys: &[Key],
        since: Option<Duration>,
        limit: u32,
    ) -> Result<Vec<Skips>, StoreError> {
        self.read(|file| file.skips(keys, since, limit))
    }

    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<Waited, StoreError> {
        let place = self.show(waiter)?;
        let answer = |turn| Ok(Waited { turn, place });
        if let Some(bell) = &self.bell {
            bell.listen(limit.min(WAITER_FORGOTTEN / 3));
            return answer(Turn::Look);
        }
        // Earlier writes did not ring the new bell.
        let open = self.open.as_ref();
        let log = open.map(|open| file::beside(&open.path, "-wal"));
        let parts = log.zip(self.hush.clone());
        self.bell = parts.and_then(|(log, hush)| Bell::hang(&log, hush));
        answer(if self.bell.is_some() {
            Turn::Look
        } else {
            Turn::NoQueue
        })
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>, StoreError> {
        self.look(Vec::new(), |file| file.waiters(key))
    }

    fn block(
        &mut self,
        key: &Key,
        length: Option<Duration>,
        claimant: &Claimant,
    ) -> Result<(), StoreError> {
        self.transaction(|file| {
            let token = file.next_token()?;
            file.take_token(token)?;
            file.change(key, |rows| {
                rules::block(rows, key, length, claimant, token, file.now());
            })
        })
    }

    fn unblock(&mut self, key: &Key) -> Result<bool, StoreError> {
        self.look(false, |file| {
            file.change(key, |rows| rules::unblock(rows, file.now()))
        })
    }

    fn canceller(&self) -> Option<Box<dyn Canceller>> {
        let hush = self.hush.clone()?;
        Some(Box::new(Hush(hush)))
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<(), StoreError> {
        self.look((), |file| {
            file.forget_waiters(owners)?;
            file.change(key, |rows| rules::forget(rows, owners))
        })
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>, StoreError> {
        self.look(Vec::new(), |file| file.rows(key, Row::holder))
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page, StoreError> {
        self.read(|file| file.page(after, limit))
    }

    fn sweep(&mut self, keep: Duration) -> Result<Swept, StoreError> {
        let history = self.limits.history;
        self.look(Swept::default(), |file| {
            let (expired, closed) = file.sweep_locks()?;
            for row in expired.iter().filter(|_| history) {
                file.record(&Entry::reported_by_others(row, Ending::Expired, None))?;
            }
            let (entries, more) = file.sweep_history(keep)?;
            Ok(Swept {
                more: more || expired.len() as u64 + closed == u64::from(SWEEP),
                expired,
                closed,
                waiters: file.sweep_waiters()?,
                entries,
            })
        })
    }

    fn examine(&mut self) -> Result<Vec<Finding>, StoreError> {
        // Changes nothing, but fails for a user who may only read.
        let write = "DELETE FROM dblock_lock WHERE 0";
        match self.transaction(|file| file.execute(write, []).map(|_| file.is_indexed)) {
            Err(error) if !error.may_pass() => Ok(vec![Finding::failure(
                WRITABLE,
                error.to_string(),
                "no lock can be acquired",
                "fix this, or choose another file",
            )]),
            Ok(false) => Ok(vec![Finding::warning(
                "history",
                "it has no index by key",
                "'dblock status' is slow, and runs delete no old history",
                "run 'dblock init' while no job runs: it locks the file for some seconds",
            )]),
            other => other.map(|_| Vec::new()),
        }
    }

    fn init(&mut self) -> Result<Initialized, StoreError> {
        let (mut open, mut state) = open(&self.path, self.limits.call)?;
        // Indexing a large file takes longer than a lease may have left.
        if !open.is_indexed
            && !self.holders(None)?.iter().any(Holder::is_running)
            && schema::index(&mut open.connection).is_ok()
        {
            (open.is_indexed, state) = (true, Initialized::Upgraded);
        }
        self.open = Some(open);
        Ok(state)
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
        // The mark of its holder went with the kernel that had it.
        store.open = None;
        let rows = store.holders(None).expect("rows");
        assert_eq!(rows[0].state, State::Expired);
        assert!(matches!(acquire(&mut store), Acquired::Granted(_)));
    }
}
