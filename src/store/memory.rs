//! A store in memory: the rules of a lock, and a clock that the caller sets. No URL leads
//! to it.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::DerefMut;
use std::time::Duration;

use super::contract::{Admin, History, Link, Locks, Records, Waiters};
use super::contract::{Amendment, Rule, RuleAnswer};
use super::queue::QueueStep;
use super::{Acquired, End, Page, Place, Released, Renewed, Result, Revive, WAITER_FORGOTTEN};
use crate::lock::rules::Rows;
use crate::lock::{
    Claimant, Entry, Grant, Holder, Key, Now, Owner, PauseChange, Pauser, Request, Revocation, Row,
    Token, Ttl, Waiter, millis, rules,
};
use crate::records::{self, Mark};
use crate::store::Declarations;
use crate::store::check_out;
use crate::system::clock::Tick;

/// The whole state of the store.
#[derive(Clone, Debug, Default, Hash)]
pub struct Memory {
    /// The clock, which the caller sets.
    pub now: Now,
    /// The rows of each key.
    pub keys: BTreeMap<Key, Rows>,
    /// In the order of arrival, each with the time of its last call.
    pub waiters: Vec<(Waiter, i64)>,
    last_token: u64,
}

/// Access to a [`Memory`], which several clients may share.
pub trait Access: Debug + Send {
    /// Returns the memory for exclusive use, with its clock set.
    fn lock(&mut self) -> impl DerefMut<Target = Memory>;
}

impl Access for &mut Memory {
    fn lock(&mut self) -> impl DerefMut<Target = Memory> {
        &mut **self
    }
}

/// A client of a [`Memory`].
#[derive(Debug)]
pub struct MemoryStore<A>(pub A);

impl Memory {
    fn apply<T>(&mut self, key: &Key, rule: impl FnOnce(&mut Rows, Now) -> T) -> Result<T> {
        Ok(rule(self.keys.entry(key.clone()).or_default(), self.now))
    }

    fn read<T>(&self, key: Option<&Key>, view: fn(Row, Now) -> Option<T>) -> Vec<T> {
        self.keys
            .values()
            .flat_map(Rows::values)
            .filter(|row| key.is_none_or(|key| row.grant.key == *key))
            .filter_map(|row| view(row.clone(), self.now))
            .collect()
    }

    fn queue(&self, key: Option<&Key>) -> Vec<Waiter> {
        self.waiters
            .iter()
            .filter(|(_, last_call)| millis(self.now.clock - last_call) < WAITER_FORGOTTEN)
            .filter(|(waiter, _)| key.is_none_or(|key| waiter.key == *key))
            .map(|(waiter, _)| waiter.clone())
            .collect()
    }

    fn next_token(&mut self) -> Token {
        self.last_token += 1;
        Token(self.last_token)
    }
}

impl<A: Access> History for MemoryStore<A> {}

impl<A: Access> Locks for MemoryStore<A> {
    fn acquire(&mut self, request: &Request) -> Result<Acquired> {
        let mut memory = self.0.lock();
        let key = &request.key;
        if request.yields && !memory.queue(Some(key)).is_empty() {
            return Ok(Acquired::Queued(memory.read(Some(key), Row::holder)));
        }

        let token = memory.next_token();
        memory.apply(key, |rows, now| rules::acquire(rows, request, token, now).0)
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed> {
        self.0.lock().apply(&grant.key, |rows, now| {
            rules::renew(rows, grant, ttl, revive, now)
        })
    }

    fn release(&mut self, grant: &Grant, end: End, entry: Option<&Entry>) -> Result<Released> {
        self.0.lock().apply(&grant.key, |rows, now| {
            check_out::release(rows, grant, end, entry, now)
        })
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool> {
        self.0.lock().apply(&grant.key, |rows, now| {
            rules::revoke(rows, grant, revocation, now)
        })
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<()> {
        let mut memory = self.0.lock();
        memory.waiters.retain(|(one, _)| !owners.contains(&one.id));
        memory.apply(key, |rows, _| rules::forget(rows, owners))
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>> {
        Ok(self.0.lock().read(key, Row::holder))
    }

    fn peek(&mut self, key: &Key, _deadline: Tick) -> Option<Vec<Holder>> {
        Locks::holders(self, Some(key)).ok()
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page> {
        Ok(Page::from_rows(self.holders(None)?, after, limit))
    }

    fn block_all(&mut self, keys: &[Key], duration: Option<Duration>, by: &Claimant) -> Result<()> {
        let mut memory = self.0.lock();
        keys.iter().try_for_each(|key| {
            let token = memory.next_token();
            memory.apply(key, |rows, now| {
                rules::block(rows, key, duration, by, token, now)
            })
        })
    }

    fn change_pause(&mut self, keys: &[Key], change: PauseChange, by: &Pauser) -> Result<()> {
        let mut memory = self.0.lock();
        keys.iter().try_for_each(|key| {
            let token = memory.next_token();
            memory.apply(key, |rows, now| change.apply(rows, key, by, token, now))
        })
    }

    fn unblock_all(&mut self, keys: &[Key]) -> Result<Vec<Key>> {
        let mut unblocked = Vec::new();
        for key in keys {
            if self.0.lock().apply(key, rules::unblock)? {
                unblocked.push(key.clone());
            }
        }
        Ok(unblocked)
    }
}

impl<A: Access> Waiters for MemoryStore<A> {
    fn wait(&mut self, waiter: &Waiter, _limit: Duration) -> Result<QueueStep> {
        let mut memory = self.0.lock();
        let now = memory.now.clock;
        let waiters = &mut memory.waiters;
        match waiters.iter_mut().find(|(known, _)| known.id == waiter.id) {
            Some((_, last_call)) => *last_call = now,
            None => waiters.push((waiter.clone(), now)),
        }

        Ok(QueueStep::Unordered {
            must_poll: true,
            place: Some(Place::in_queue(waiter, &memory.queue(Some(&waiter.key)))),
        })
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        let mut waiters = self.0.lock().queue(key);
        waiters.sort_by(|a, b| a.key.cmp(&b.key));
        Ok(waiters)
    }
}

impl<A: Access> Records for MemoryStore<A> {
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations> {
        Ok(Declarations::from_rows(
            self.0.lock().read(key, |row, now| Some((row, now))),
        ))
    }

    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>> {
        Ok(self.0.lock().read(Some(key), Mark::read))
    }

    fn apply_rule(
        &mut self,
        key: &Key,
        _: Amendment<'_>,
        rule: &Rule<'_>,
    ) -> Result<Vec<RuleAnswer>> {
        Ok(vec![self.0.lock().apply(key, rule)?])
    }

    fn await_replicas(&mut self) -> Result<()> {
        Ok(())
    }

    fn retire(&mut self, key: &Key) -> Result<bool> {
        self.0.lock().apply(key, |rows, _| records::retire(rows))
    }
}

impl<A: Access> Admin for MemoryStore<A> {}

impl<A: Access> Link for MemoryStore<A> {}
