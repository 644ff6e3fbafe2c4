//! Finds nested runs that wait for each other.

use std::collections::{HashMap, HashSet};

use crate::lock::{Holder, Key, Waiter};

/// A holder whose job waits for a second key, which cannot become free until the holder releases the first.
#[derive(Clone, Debug)]
pub(crate) struct Deadlock {
    pub holder: Holder,
    pub awaits: Key,
}

impl Deadlock {
    /// Returns the keys that are part of a cycle. Keys with several slots are skipped, because the
    /// waiter may get another slot.
    pub(crate) fn find(rows: &[Holder], waiters: &HashMap<Key, Vec<Waiter>>) -> HashMap<Key, Self> {
        let mut waits = Vec::new();
        for holder in rows {
            let excludes_waiters = holder.slots == 1 || holder.is_shared();
            let is_awaited =
                holder.is_running() && excludes_waiters && waiters.contains_key(&holder.grant.key);
            if !is_awaited {
                continue;
            }

            for waiter in waiters.values().flatten() {
                if waiter.id.is_nested_in_lease_of(&holder.grant.owner) {
                    waits.push(Self {
                        holder: holder.clone(),
                        awaits: waiter.key.clone(),
                    });
                }
            }
        }

        waits
            .iter()
            .filter(|wait| wait.closes_a_cycle(&waits))
            .map(|wait| (wait.holder.grant.key.clone(), wait.clone()))
            .collect()
    }

    /// Returns whether following the waits from the awaited key leads back to the holder's key.
    fn closes_a_cycle(&self, waits: &[Self]) -> bool {
        let mut reached = HashSet::new();
        let mut to_visit = vec![&self.awaits];
        while let Some(key) = to_visit.pop() {
            for wait in waits.iter().filter(|wait| wait.holder.grant.key == *key) {
                let is_new = reached.insert(&wait.awaits);
                if is_new {
                    to_visit.push(&wait.awaits);
                }
            }
        }
        reached.contains(&self.holder.grant.key)
    }
}
