//! The embedded store with injected faults.

use std::collections::VecDeque;
use std::panic;
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use dblock::internal::lock::{
    Claimant, Entry, Grant, Holder, Key, Owner, PauseChange, Pauser, Request, Revocation, Ttl,
    Waiter,
};
use dblock::internal::store::{
    Acquired, Admin, Amendment, Backend, Declarations, End, Endpoint, History, Limits, Link, Locks,
    Mark, Page, QueueStep, Records, Released, Renewed, Revive, Rule, RuleAnswer, StoreError,
    Waiters,
};
use dblock::internal::system::clock::Tick;

/// What happens to a call. When no fault is left, calls succeed.
#[derive(Debug)]
pub(crate) enum Fault {
    /// Nothing: lets one call through.
    Pass,
    /// It is executed, and takes this long in all, so that a slow disk adds nothing.
    Delay(Duration),
    /// It is not executed, and fails with this error.
    Refuse(StoreError),
    /// It is executed, but the answer is lost.
    LoseReply,
    /// It kills its thread.
    Die,
}

/// A store whose first client suffers these faults, one per call.
#[derive(Debug)]
pub(crate) struct Faulty {
    sound: Box<dyn Endpoint>,
    faults: Mutex<VecDeque<Fault>>,
}

impl Faulty {
    pub(crate) fn new(url: &str, faults: Vec<Fault>) -> Self {
        Self {
            sound: dblock::internal::store::endpoint(url, None).expect("a URL"),
            faults: Mutex::new(faults.into()),
        }
    }
}

impl Endpoint for Faulty {
    fn open(&self, limits: Limits) -> Box<dyn Backend> {
        let mut faults = self.faults.lock().expect("nobody has failed");
        Box::new(Client {
            store: self.sound.open(limits),
            faults: std::mem::take(&mut faults),
        })
    }
}

#[derive(Debug)]
struct Client {
    store: Box<dyn Backend>,
    faults: VecDeque<Fault>,
}

impl Client {
    fn call<T>(
        &mut self,
        call: impl FnOnce(&mut dyn Backend) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let fault = self.faults.pop_front().unwrap_or(Fault::Pass);
        match fault {
            Fault::Refuse(error) => return Err(error),
            // Like a panic, but without the message.
            Fault::Die => panic::resume_unwind(Box::new("the store has a fault")),
            Fault::Pass | Fault::Delay(_) | Fault::LoseReply => {}
        }
        let began = Instant::now();
        let answer = call(self.store.as_mut());
        match fault {
            Fault::LoseReply => Err(StoreError::Unavailable("the connection broke".into())),
            Fault::Delay(length) => {
                thread::sleep(length.saturating_sub(began.elapsed()));
                answer
            }
            _ => answer,
        }
    }
}

impl Locks for Client {
    fn acquire(&mut self, request: &Request) -> Result<Acquired, StoreError> {
        self.call(|store| store.acquire(request))
    }

    fn renew(&mut self, grant: &Grant, ttl: Ttl, revive: Revive) -> Result<Renewed, StoreError> {
        self.call(|store| store.renew(grant, ttl, revive))
    }

    fn release(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released, StoreError> {
        self.call(|store| store.release(grant, end, entry))
    }

    fn revoke(&mut self, grant: &Grant, revocation: &Revocation) -> Result<bool, StoreError> {
        self.call(|store| store.revoke(grant, revocation))
    }

    fn forget(&mut self, key: &Key, owners: &[Owner]) -> Result<(), StoreError> {
        self.call(|store| store.forget(key, owners))
    }

    fn holders(&mut self, key: Option<&Key>) -> Result<Vec<Holder>, StoreError> {
        self.call(|store| store.holders(key))
    }

    fn peek(&mut self, _: &Key, _: Tick) -> Option<Vec<Holder>> {
        None
    }

    fn page(&mut self, after: Option<&(Key, u16)>, limit: u32) -> Result<Page, StoreError> {
        self.call(|store| store.page(after, limit))
    }

    fn block_all(
        &mut self,
        keys: &[Key],
        duration: Option<Duration>,
        by: &Claimant,
    ) -> Result<(), StoreError> {
        self.call(|store| store.block_all(keys, duration, by))
    }

    fn change_pause(
        &mut self,
        keys: &[Key],
        change: PauseChange,
        by: &Pauser,
    ) -> Result<(), StoreError> {
        self.call(|store| store.change_pause(keys, change, by))
    }

    fn unblock_all(&mut self, keys: &[Key]) -> Result<Vec<Key>, StoreError> {
        self.call(|store| store.unblock_all(keys))
    }
}

impl Waiters for Client {
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<QueueStep, StoreError> {
        self.call(|store| store.wait(waiter, limit))
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>, StoreError> {
        self.call(|store| store.waiters(key))
    }
}

impl Records for Client {
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations, StoreError> {
        self.call(|store| store.declarations(key))
    }

    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>, StoreError> {
        self.call(|store| store.marks(key))
    }

    fn apply_rule(
        &mut self,
        key: &Key,
        amendment: Amendment<'_>,
        rule: &Rule<'_>,
    ) -> Result<Vec<RuleAnswer>, StoreError> {
        self.call(|store| store.apply_rule(key, amendment, rule))
    }

    fn await_replicas(&mut self) -> Result<(), StoreError> {
        Ok(())
    }

    fn retire(&mut self, key: &Key) -> Result<bool, StoreError> {
        self.call(|store| store.retire(key))
    }
}

impl Admin for Client {}

impl Link for Client {}

impl History for Client {
    fn record(&mut self, entry: &Entry) -> Result<(), StoreError> {
        self.call(|store| store.record(entry))
    }
}
