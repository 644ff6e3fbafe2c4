//! The database of the fleet simulation: the store in memory, with a history, a queue that wakes
//! its waiters, and faults. It exists only in tests.

mod history;
mod history_tables;

use std::cell::RefCell;
use std::mem;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use self::history_tables::HistoryTables;
use super::contract::{Admin, Amendment, Link, Locks, Records, Rule, RuleAnswer, Waiters};
use super::memory::{Memory, MemoryStore};
use super::queue::QueueStep;
use super::{
    Acquired, Backend, End, Limits, Page, Released, Renewed, Result, Revive, StoreError, Swept,
};
use crate::lock::rules::Rows;
use crate::lock::{
    Claimant, Ending, Entry, Grant, Holder, Key, Now, Owner, PauseChange, Pauser, Request,
    Revocation, Row, State, Token, Ttl, Waiter, is_state_slot, to_millis,
};
use crate::records::Mark;
use crate::store::Declarations;
use crate::system::clock::Tick;

/// All that a backup has.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tables {
    pub memory: Memory,
    history: HistoryTables,
}

#[derive(Debug, Default)]
pub(crate) struct Database {
    pub tables: Tables,
    pub has_history: bool,
    pub is_unreachable: bool,
    pub is_read_only: bool,
    /// How many more writes are answered before one takes effect without an answer.
    pub writes_until_lost_reply: Option<u32>,
    pub has_lost_reply: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Connection {
    database: Arc<Mutex<Database>>,
    writes_history: bool,
    /// What every call of this client fails with, although the database is well.
    pub refusal: Option<StoreError>,
}

thread_local! {
    static CURRENT: RefCell<Option<Connection>> = const { RefCell::new(None) };
}

/// Makes every URL on this thread lead to a connection, or with `None` to its server again.
pub(crate) fn route_to(connection: Option<Connection>) {
    CURRENT.set(connection);
}

/// Returns `None` outside a simulation.
pub(crate) fn open(limits: Limits) -> Option<Box<dyn Backend>> {
    let mut connection = CURRENT.with_borrow(Clone::clone)?;
    connection.writes_history = limits.history;
    Some(Box::new(connection))
}

type InMemory<'a> = MemoryStore<&'a mut Memory>;

impl Connection {
    pub(crate) fn new(database: Arc<Mutex<Database>>) -> Self {
        Self {
            database,
            writes_history: true,
            refusal: None,
        }
    }

    fn lock_if_reachable(&self) -> Result<MutexGuard<'_, Database>> {
        let database = self.database.lock().expect("no panic");
        if database.is_unreachable {
            return Err(StoreError::Unreachable("cannot connect".into()));
        }
        self.refusal.clone().map_or(Ok(database), Err)
    }

    fn read<T>(&self, call: impl FnOnce(&mut InMemory<'_>) -> Result<T>) -> Result<T> {
        call(&mut MemoryStore(
            &mut self.lock_if_reachable()?.tables.memory,
        ))
    }

    fn write_tables<T>(&self, call: impl FnOnce(&mut Tables) -> Result<T>) -> Result<T> {
        let mut database = self.lock_if_reachable()?;
        if database.is_read_only {
            return Err(StoreError::ReadOnly("the server is read-only".into()));
        }
        let answer = call(&mut database.tables);
        let writes_left = database.writes_until_lost_reply;
        database.writes_until_lost_reply = writes_left.and_then(|count| count.checked_sub(1));
        if writes_left == Some(0) {
            database.has_lost_reply = true;
            return Err(StoreError::Unavailable("the connection broke".into()));
        }
        answer
    }

    fn write<T>(&self, call: impl FnOnce(&mut InMemory<'_>) -> Result<T>) -> Result<T> {
        self.write_tables(|tables| call(&mut MemoryStore(&mut tables.memory)))
    }
}

impl Tables {
    fn expired(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        let mut rows = Locks::holders(&mut MemoryStore(&mut self.memory), key)?;
        rows.retain(|row| row.state == State::Expired);
        Ok(rows)
    }

    fn record(&mut self, entry: &Entry) {
        self.history.record(entry, self.memory.now.day);
    }

    /// Applies a rule that may write records. Of a record, it keeps only what every real store does: the
    /// owner id, the claimant and the TTL. A server chooses the token and the time itself.
    fn amend<T>(&mut self, key: &Key, rule: impl FnOnce(&mut Rows, Now) -> T) -> T {
        let now = self.memory.now;
        let rows = self.memory.keys.entry(key.clone()).or_default();
        let mut before = rows.clone();
        let answer = rule(rows, now);

        for (slot, row) in rows.iter_mut().filter(|(slot, _)| is_state_slot(**slot)) {
            let mut kept = match before.remove(slot) {
                Some(old) if old.grant == row.grant => old,
                _ => Row::released(row.grant.clone(), Claimant::default(), now),
            };
            kept.grant.token = Token(1);
            kept.claimant = mem::take(&mut row.claimant);
            kept.ttl = Duration::from_millis(to_millis(row.ttl));
            *row = kept;
        }
        answer
    }
}

impl Locks for Connection {
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        self.write_tables(|tables| {
            let expired = tables.expired(Some(&request.key))?;
            let answer = Locks::acquire(&mut MemoryStore(&mut tables.memory), request)?;
            if self.writes_history
                && matches!(answer, Acquired::Granted(_) | Acquired::Contested(..))
            {
                for row in expired
                    .iter()
                    .filter(|row| !request.former.contains(&row.grant.owner))
                {
                    tables.record(&Entry::reported_by_others(row, Ending::Expired, None));
                }
            }
            Ok(answer)
        })
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        self.write(|store| Locks::renew(store, grant, ttl, revive))
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        self.write_tables(|tables| {
            if let Some(entry) = entry.filter(|_| self.writes_history) {
                tables.record(entry);
            }
            Ok(tables.amend(&grant.key, |rows, now| {
                super::check_out::release(rows, grant, end, entry, now)
            }))
        })
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        self.write(|store| Locks::revoke(store, grant, revocation))
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        self.write(|store| Locks::forget(store, key, owners))
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        self.read(|store| Locks::holders(store, key))
    }

    fn peek(&mut self, key: &Key, _deadline: Tick) -> Option<Vec<Holder>> {
        if self.lock_if_reachable().ok()?.is_read_only {
            return None;
        }
        Locks::holders(self, Some(key)).ok()
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        self.read(|store| Locks::page(store, after, limit))
    }

    fn block_all(&mut self, keys: &[Key], duration: Option<Duration>, by: &Claimant) -> Result<()> {
        self.write(|store| store.block_all(keys, duration, by))
    }

    /// With 1, a command could start threads, which belong to no simulated host.
    fn keys_per_call(&self) -> usize {
        100
    }

    fn change_pause(&mut self, keys: &[Key], change: PauseChange, by: &Pauser) -> Result<()> {
        self.write(|store| store.change_pause(keys, change, by))
    }

    fn unblock_all(&mut self, keys: &[Key]) -> Result<Vec<Key>> {
        self.write(|store| store.unblock_all(keys))
    }
}

impl Waiters for Connection {
    /// Returns at once. The caller holds the answer back until the key changes or `limit` has passed.
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<QueueStep> {
        let step = self.read(|store| Waiters::wait(store, waiter, limit))?;
        Ok(QueueStep::Unordered {
            place: step.place(),
            must_poll: false,
        })
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        self.read(|store| Waiters::waiters(store, key))
    }
}

impl Records for Connection {
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations> {
        let memory = &self.lock_if_reachable()?.tables.memory;
        let keys = memory
            .keys
            .iter()
            .filter(|(own, _)| key.is_none_or(|key| key == *own));
        let rows = keys.flat_map(|(_, rows)| rows.values());
        Ok(Declarations::from_rows(
            rows.map(|row| (row.clone(), memory.now)),
        ))
    }

    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>> {
        self.read(|store| Records::marks(store, key))
    }

    fn apply_rule(
        &mut self,
        key: &Key,
        _: Amendment<'_>,
        rule: &Rule<'_>,
    ) -> Result<Vec<RuleAnswer>> {
        let (before, now) = {
            let memory = &self.lock_if_reachable()?.tables.memory;
            (
                memory.keys.get(key).cloned().unwrap_or_default(),
                memory.now,
            )
        };
        let mut rows = before.clone();
        let answer = rule(&mut rows, now);
        // A rule that changes nothing is only a read.
        if rows != before {
            self.write_tables(|tables| {
                tables.amend(key, |stored, _| *stored = rows);
                Ok(())
            })?;
        }
        Ok(vec![answer])
    }

    fn await_replicas(&mut self) -> Result<()> {
        Ok(())
    }

    fn retire(&mut self, key: &Key) -> Result<bool> {
        self.write(|store| Records::retire(store, key))
    }
}

impl Admin for Connection {
    /// No story is long enough for its history to grow old.
    fn sweep(&mut self, _keep: Duration) -> Result<Swept> {
        self.write_tables(|tables| {
            let expired = tables.expired(None)?;
            for row in &expired {
                tables.record(&Entry::reported_by_others(row, Ending::Expired, None));
                let rows = tables.memory.keys.entry(row.grant.key.clone()).or_default();
                rows.remove(&row.grant.slot);
            }
            Ok(Swept {
                expired,
                ..Swept::default()
            })
        })
    }

    fn time(&mut self) -> Result<Option<i64>> {
        Ok(Some(self.lock_if_reachable()?.tables.memory.now.day))
    }
}

impl Link for Connection {
    fn needs_disconnect(&self) -> bool {
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::SCHEDULE_SLOT;

    #[test]
    fn a_record_keeps_neither_a_token_nor_a_time_of_the_clients_choice() {
        let key = Key::from_store("k".into());
        let grant = Grant {
            key: key.clone(),
            slot: SCHEDULE_SLOT,
            owner: Owner::generate(),
            token: Token(1),
        };
        let kept = Row::released(grant, Claimant::default(), Now::default());
        let mut written = kept.clone();
        written.grant.token = Token(7);
        written.acquired_at = Some(8);
        written.renewals = 9;

        let mut tables = Tables::default();
        tables.amend(&key, |rows, _| rows.insert(SCHEDULE_SLOT, written));
        assert_eq!(tables.memory.keys[&key][&SCHEDULE_SLOT], kept);
    }
}
