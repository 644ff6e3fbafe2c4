//! What a key has room for. Pure.

use std::collections::BTreeSet;
use std::time::Duration;

use super::view::WaiterAhead;
use crate::lock::{Demand, Holder, SHARED_SLOTS, State};

/// The leases that waiters could ask for now.
#[derive(Clone, Debug, Default)]
pub(super) struct Vacancy {
    /// The slots that no writer holds. While readers have the key, a writer that gets one of these
    /// declares its intent, and waits for them.
    pub slots: BTreeSet<u16>,
    /// How many more readers may enter.
    pub readers: usize,
    /// For how long the oldest writer has had its slot.
    oldest_writer: Option<Duration>,
}

impl Vacancy {
    /// Returns the vacancy of a key that has these rows and this many slots.
    pub(super) fn from_rows(rows: &[Holder], slots: u16) -> Self {
        let mut vacancy = Self {
            slots: (0..slots).collect(),
            readers: SHARED_SLOTS.len(),
            ..Self::default()
        };

        for row in rows {
            let takes_slot = row.state.takes_slot();
            if row.state == State::Blocked || (takes_slot && row.is_intent()) {
                return Self::default();
            } else if takes_slot && row.is_shared() {
                vacancy.readers = vacancy.readers.saturating_sub(1);
            } else if takes_slot {
                vacancy.take(row.grant.slot);
                vacancy.oldest_writer = vacancy.oldest_writer.max(Some(row.held));
            }
        }
        vacancy
    }

    /// Gives a slot to a writer, which also keeps readers out.
    pub(super) fn take(&mut self, slot: u16) {
        self.slots.remove(&slot);
        self.readers = 0;
    }

    pub(super) fn admits(&self, demand: Demand) -> bool {
        match demand {
            Demand::AnySlot => !self.slots.is_empty(),
            Demand::Slot(slot) => self.slots.contains(&slot),
            Demand::Shared => self.readers > 0,
        }
    }

    /// Returns whether writers have to let their slots run empty for a reader ahead. They may pass it
    /// while a writer that was there before it still holds a slot. Otherwise they could starve it.
    pub(super) fn is_draining_for(&self, waiter: &WaiterAhead) -> bool {
        let are_all_newer = self.oldest_writer.is_some_and(|held| held < waiter.waiting);
        waiter.demand() == Demand::Shared && are_all_newer
    }

    /// Returns whether a waiter can go without taking anything from the waiters `ahead`. All of them
    /// have to be admitted.
    pub(super) fn has_room_behind(&self, ahead: &[Demand], demand: Demand) -> bool {
        let count = |demand| ahead.iter().filter(|other| **other == demand).count();
        let readers = count(Demand::Shared);
        if demand == Demand::Shared {
            return readers == ahead.len() && readers < self.readers;
        }

        let mut rest = self.clone();
        for slot in ahead.iter().filter_map(|other| other.slot()) {
            rest.take(slot);
        }
        readers == 0 && rest.admits(demand) && count(Demand::AnySlot) < rest.slots.len()
    }

    /// Returns the writers' slots that were vacant both now and `earlier`.
    pub(super) fn common_slots(&self, earlier: &Self) -> Self {
        Self {
            slots: &self.slots & &earlier.slots,
            ..Self::default()
        }
    }
}
