//! Finds nested runs that wait for each other.

use std::collections::{HashMap, HashSet};

use crate::lock::{Holder, Key, Waiter};

/// A holder whose job waits for a key that cannot become free before the holder's own does.
#[derive(Clone, Debug)]
pub(crate) struct Deadlock {
    pub holder: Holder,
    pub awaits: Key,
}

impl Deadlock {
    /// Returns the keys that are part of a cycle. A key with several slots is not: its waiter may
    /// get another one.
    pub(crate) fn find(rows: &[Holder], waiters: &HashMap<Key, Vec<Waiter>>) -> HashMap<Key, Self> {
        let is_awaited = |row: &&Holder| {
            row.is_running()
                && (row.slots == 1 || row.is_shared())
                && waiters.contains_key(&row.grant.key)
        };
        let mut waits = Vec::new();
        for holder in rows.iter().filter(is_awaited) {
            let is_own = |waiter: &&Waiter| waiter.id.is_inside(&holder.grant.owner);
            let own = waiters.values().flatten().filter(is_own);
            waits.extend(own.map(|waiter| Self {
                holder: holder.clone(),
                awaits: waiter.key.clone(),
            }));
        }
        let cycles = waits.iter().filter(|wait| wait.closes_a_cycle(&waits));
        cycles
            .map(|wait| (wait.holder.grant.key.clone(), wait.clone()))
            .collect()
    }

    fn closes_a_cycle(&self, waits: &[Self]) -> bool {
        let (mut reached, mut next) = (HashSet::new(), vec![&self.awaits]);
        while let Some(key) = next.pop() {
            let of_key = waits.iter().filter(|wait| wait.holder.grant.key == *key);
            let awaited = of_key.map(|wait| &wait.awaits);
            next.extend(awaited.filter(|key| reached.insert(*key)));
        }
        reached.contains(&self.holder.grant.key)
    }
}
