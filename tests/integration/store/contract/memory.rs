//! The store of the simulation, on the real clock.

use std::ops::DerefMut;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use dblock::lock::{Now, Waiter};
use dblock::store::Store;
use dblock::store::memory::{Access, Memory, MemoryStore};
use dblock::system::clock;

use super::{Setup, StoreFixture, key};

#[derive(Clone, Debug, Default)]
pub(super) struct InMemory(Arc<Mutex<Memory>>);

impl Access for InMemory {
    fn lock(&mut self) -> impl DerefMut<Target = Memory> {
        let mut memory = self.0.lock().expect("no panic");
        memory.now = Now {
            clock: clock::now().since_boot().as_millis() as i64,
            day: clock::time_of_day(),
        };
        memory
    }
}

impl StoreFixture for InMemory {
    fn open(&self) -> Box<dyn Store> {
        Box::new(MemoryStore(self.clone()))
    }

    fn pass(&self, name: &str, length: Duration) {
        let mut memory = self.0.lock().expect("no panic");
        let rows = memory.keys.entry(key(name)).or_default();
        let length = length.as_millis() as i64;
        for row in rows.values_mut().filter(|row| row.expires_at < i64::MAX) {
            row.expires_at -= length;
            row.keep_until -= length;
            row.done_until -= length;
        }
    }

    fn pass_for(&self, waiter: &Waiter, length: Duration) {
        for (other, seen) in &mut self.0.lock().expect("no panic").waiters {
            if other.id == waiter.id {
                *seen -= length.as_millis() as i64;
            }
        }
    }
}

impl Setup for InMemory {
    fn bare(test: fn(&dyn StoreFixture)) {
        test(&Self::default());
    }

    fn ready(test: fn(&dyn StoreFixture)) {
        Self::bare(test);
    }

    fn alone(test: fn(&dyn StoreFixture)) {
        Self::bare(test);
    }
}
