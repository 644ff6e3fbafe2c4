//! A host that plays rounds of `dblock alert` on the store in memory.

use anyhow::{Error, ensure};

use crate::alert::{
    Effects, HostMemory, Notification, Plan, Reading, Report, Round, StoredLedger, TOLERATED_OUTAGE,
};
use crate::health::Overview;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now, millis};
use crate::store::memory::{Memory, MemoryStore};
use crate::store::{Store as _, StoreError};
use crate::system::clock::Tick;
use crate::system::moment::HostTime;

/// What becomes of a round's notifications.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Delivery {
    Succeeds,
    /// The command exits with an error, and has passed nothing on.
    Fails,
    /// Another host gets the ledger's lock, and deals with the keys.
    IsOvertaken,
}

pub(super) struct AlertHost {
    pub recipient: Key,
    memory: HostMemory,
    outage_mark: Option<HostTime>,
}

struct Io<'a> {
    host: &'a mut AlertHost,
    store: &'a mut Memory,
    delivery: Delivery,
    receive: &'a mut dyn FnMut(&Notification),
}

impl AlertHost {
    pub(super) fn new(recipient: &str) -> Self {
        Self {
            recipient: Key::from_store(recipient.into()),
            memory: HostMemory::default(),
            outage_mark: None,
        }
    }

    pub(super) fn read_ledger(&self, store: &Memory) -> StoredLedger {
        let rows = store.keys.get(&self.recipient);
        StoredLedger::of(
            rows.map_or(&[], std::slice::from_ref),
            store.now.store_time(),
        )
    }

    /// Without an `overview`, the store is unavailable for the whole round.
    pub(super) fn play_round(
        &mut self,
        store: &mut Memory,
        overview: Option<&Overview>,
        delivery: Delivery,
        receive: &mut dyn FnMut(&Notification),
    ) {
        let now = HostTime::from_unix_millis(store.now.day);
        let mut round = Round::new(
            self.recipient.clone(),
            self.memory.clone(),
            self.outage_mark,
        );
        let mut plan = if let Some(overview) = overview {
            let stored = self.read_ledger(store);
            round.plan(
                Reading::Keys {
                    overview,
                    stored,
                    in_use: &[],
                },
                now,
            )
        } else {
            let error = StoreError::Unavailable("no answer".to_owned());
            let tick = Tick::from_boot(millis(store.now.clock));
            round.plan(Reading::StoreError(&error, tick), now);
            round.plan(
                Reading::StoreError(&error, tick + TOLERATED_OUTAGE),
                now + TOLERATED_OUTAGE,
            )
        };
        if let (Plan::Changes(changes), Delivery::IsOvertaken) = (&mut plan, delivery) {
            changes.updates.clear();
        }
        let result = round.carry_out(
            &plan,
            &mut Io {
                host: self,
                store,
                delivery,
                receive,
            },
        );
        assert!(result.is_ok() || delivery == Delivery::Fails, "{result:?}");
        self.memory = round.memory;
    }
}

impl Effects for Io<'_> {
    fn deliver(&mut self, report: &Report<'_>) -> Result<(), Error> {
        let (is_about_store, updates) = match report {
            Report::StoreDown(_) => (true, &[][..]),
            Report::Changes(store_up, updates) => (store_up.is_some(), *updates),
        };
        let notifications = Vec::from_iter(updates.iter().flat_map(|it| &it.notifications));
        let is_empty = notifications.is_empty() && !is_about_store;
        ensure!(
            is_empty || self.delivery != Delivery::Fails,
            "the command has failed"
        );
        notifications.into_iter().for_each(&mut self.receive);
        Ok(())
    }

    fn amend(&mut self, key: &Key, rule: &(dyn Fn(&mut Rows, Now) + Sync)) -> Result<(), Error> {
        Ok(MemoryStore(&mut *self.store).amend(key, rule)?)
    }

    fn save_memory(&mut self, memory: &HostMemory) -> bool {
        self.host.memory.clone_from(memory);
        true
    }

    fn set_outage_mark(&mut self, since: Option<HostTime>) {
        self.host.outage_mark = since;
    }
}
