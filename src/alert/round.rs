//! One invocation of `dblock alert` on one host: what to read, and the plan that follows.
//!
//! The recipient gets the changes of keys once for all hosts, because the ledger is shared. Each host
//! sends `store-down` and `store-up` for itself, because only its own files can record those.

use std::collections::BTreeSet;
use std::time::Duration;

use super::memory::HostMemory;
use super::notification::{KeyUpdate, Maintenance, StoreDown};
use super::short_outage::ShortOutages;
use super::update::updates_for;
use crate::config::ConfigError;
use crate::health::Overview;
use crate::lock::Key;
use crate::lock::rules::Rows;
use crate::records::{Job, Ledger};
use crate::store::StoreError;
use crate::system::clock::Tick;
use crate::system::moment::{HostTime, StoreTime};

/// An outage that is shorter than this, such as a failover, is not reported.
pub(crate) const TOLERATED_OUTAGE: Duration = Duration::from_secs(60);

pub(crate) struct Round {
    /// The key of the recipient's ledger.
    pub(super) recipient: Key,
    /// The caller saves the memory when the round ends, however it ends.
    pub memory: HostMemory,
    memory_at_start: HostMemory,
    /// The host's outage mark: `store-down` was sent about an outage since then, and no `store-up` yet.
    pub(super) down_since: Option<HostTime>,
    /// The outage mark of the store's former address, in the round that has found that address.
    former_outage: Option<HostTime>,
    /// When the store first failed during this round.
    first_failure: Option<(Tick, HostTime)>,
}

/// A ledger as it was read from the store.
#[derive(Clone)]
pub(crate) struct StoredLedger {
    pub ledger: Ledger,
    /// The slots of the pages that a server of a quorum has missed.
    pub(super) outdated: BTreeSet<u16>,
    pub now: StoreTime,
}

impl StoredLedger {
    /// `copies` has the rows of the ledger's key on each server.
    pub(crate) fn from_copies(copies: &[Rows], now: StoreTime) -> Self {
        let ledger = Ledger::read(copies);
        let outdated = ledger.outdated_slots(copies);
        Self {
            ledger,
            outdated,
            now,
        }
    }

    /// Returns the keys of open incidents whose jobs have lost their schedules.
    pub(crate) fn keys_that_may_be_retired(&self, overview: &Overview) -> Vec<Key> {
        let mut entries = self.ledger.entries();
        entries.retain(|key, entry| {
            entry.open_incident().is_some()
                && entry.had_schedule()
                && overview.schedule_of(key).is_none()
        });
        entries.into_keys().collect()
    }
}

/// What the command has read.
pub(crate) enum Reading<'a> {
    Keys {
        overview: &'a Overview,
        stored: StoredLedger,
        /// The watched keys that are in use. They matter only if the overview has a general block.
        in_use: &'a [Key],
        short_outages: &'a ShortOutages,
    },
    /// A read, the lock, or a write that had to succeed, has failed at that moment.
    StoreError(&'a StoreError, Tick),
    BrokenSettings {
        error: &'a ConfigError,
        /// Whether a person has typed the command, and sees the error anyway.
        is_terminal: bool,
    },
}

/// What to send, and what to write once that is delivered. [`Round::carry_out`] does both.
pub(crate) enum RoundPlan {
    /// The outage may yet turn out to be short: pause, and read again.
    Retry,
    /// The store cannot be used, and nothing is sent about that.
    Silence,
    StoreDown(StoreDown),
    /// The store answers. A host with an outage mark adds `store-up` to the first message.
    Changes(Changes),
}

pub(crate) struct Changes {
    pub updates: Vec<KeyUpdate>,
    /// Whether the ledger needs no change, on any server.
    pub(super) is_up_to_date: bool,
    pub(super) read_at: StoreTime,
    pub(super) stored: StoredLedger,
}

impl Round {
    /// Begins a round with the contents of the host's two files.
    pub(crate) fn new(recipient: Key, memory: HostMemory, down_since: Option<HostTime>) -> Self {
        Self {
            recipient,
            memory_at_start: memory.clone(),
            memory,
            down_since,
            former_outage: None,
            first_failure: None,
        }
    }

    /// Goes on with the memory that this host had for the store's [former
    /// address](HostMemory::find_predecessor).
    ///
    /// An outage at the former address explains what the jobs have missed. But no `store-up` is
    /// sent, because this store may be a copy whose original is still down.
    pub(crate) fn inherit_memory(&mut self, memory: HostMemory, former_outage: Option<HostTime>) {
        self.memory_at_start.clone_from(&memory);
        self.memory = memory;
        self.former_outage = former_outage;
    }

    /// Returns the keys to read even if they look well, and how far back to look for failed runs.
    pub(crate) fn keys_to_read(&self, stored: &StoredLedger) -> (Vec<Key>, Duration) {
        let known = stored.ledger.entries().into_keys();
        let keys = known.chain(self.memory.incidents.forgotten_keys());
        (keys.collect(), self.memory.failure_lookback(stored.now))
    }

    /// Returns the keys whose runs have to be read in full after an outage. An overview stops at a key's
    /// last success, which may follow a run that the outage has stopped.
    ///
    /// An incomplete overview counts as an outage, because keys in trouble would seem to have recovered.
    pub(crate) fn keys_to_read_after_outage(
        &self,
        overview: &Overview,
    ) -> Result<Option<Vec<Key>>, StoreError> {
        if let Some(unread) = &overview.unread {
            return Err(StoreError::Unavailable(
                format!("cannot read {unread}").into(),
            ));
        }
        if self.down_since.is_none() {
            return Ok(None);
        }

        let unscheduled = overview
            .pasts
            .keys()
            .filter(|key| overview.schedule_of(key).is_none())
            .cloned()
            .collect();
        Ok(Some(unscheduled))
    }

    /// Decides all that a round sends. `now` is this host's time; keys are judged by the store's.
    pub(crate) fn plan(&mut self, reading: Reading<'_>, now: HostTime) -> RoundPlan {
        match reading {
            Reading::Keys {
                overview,
                stored,
                in_use,
                short_outages,
            } => self.plan_changes(overview, stored, in_use, short_outages),
            Reading::StoreError(error, tick) => self.plan_outage(error, tick, now),
            Reading::BrokenSettings { error, is_terminal } => {
                let is_usage = matches!(error, ConfigError::Usage(_));
                if is_usage || is_terminal || self.down_since.is_some() {
                    return RoundPlan::Silence;
                }

                // A missing password file stops this host's jobs as surely as a store that is down.
                RoundPlan::StoreDown(StoreDown {
                    since: now,
                    why: error.to_string(),
                    maintenance: None,
                })
            }
        }
    }

    fn plan_changes(
        &mut self,
        overview: &Overview,
        stored: StoredLedger,
        in_use: &[Key],
        short_outages: &ShortOutages,
    ) -> RoundPlan {
        let known = stored.ledger.entries();
        let read_at = stored.now;

        // A job without a schedule is not in the overview while it is well.
        let are_all_blocked = in_use.iter().all(|key| overview.is_blocked(key));
        self.memory.maintenance_end = if are_all_blocked {
            overview.end_of_general_block()
        } else {
            None
        };
        let down_since = self.former_outage.or(self.down_since);
        self.memory.observe(overview, &known, down_since, read_at);

        let updates = updates_for(
            &self.recipient,
            &known,
            overview,
            &self.memory,
            short_outages,
            read_at,
        );
        RoundPlan::Changes(Changes {
            is_up_to_date: updates.is_empty() && stored.outdated.is_empty(),
            updates,
            read_at,
            stored,
        })
    }

    /// An outage is sent once, without reminders. Within maintenance of all watched jobs it is only
    /// information, and is sent again as critical if it outlasts that maintenance.
    fn plan_outage(&mut self, error: &StoreError, tick: Tick, now: HostTime) -> RoundPlan {
        let (first_tick, failed_at) = *self.first_failure.get_or_insert((tick, now));
        if self.down_since.is_some() {
            // If the read succeeded and only a write failed, the memory already shows the outage as
            // over. Undo that.
            self.memory.clone_from(&self.memory_at_start);
        }

        // An error such as a refused password will not pass by itself, and is sent at once.
        let may_pass = error.is_outage() && tick - first_tick < TOLERATED_OUTAGE;
        let end = self.memory.maintenance_end;
        let current_end = end.filter(|end| now < *end);
        let has_outlasted = self.memory.is_outage_planned && current_end.is_none();
        let (since, maintenance) = match self.down_since {
            None if may_pass => return RoundPlan::Retry,
            None => (failed_at, current_end.map(Maintenance::Until)),
            Some(since) if has_outlasted => (since, end.map(Maintenance::Ended)),
            Some(_) => return RoundPlan::Silence,
        };

        RoundPlan::StoreDown(StoreDown {
            since,
            why: error.to_string(),
            maintenance,
        })
    }

    pub(crate) fn has_reported_outage(&self) -> bool {
        self.down_since.is_some()
    }

    /// Returns whether an outage has begun, even one that is too short to have been sent.
    pub(super) fn is_outage_pending(&self) -> bool {
        self.down_since.is_some() || self.first_failure.is_some()
    }

    /// Returns whether the changes involve a write, for which a host needs the ledger's lock.
    pub(crate) fn needs_lock(&self, changes: &Changes) -> bool {
        !changes.is_up_to_date || self.is_outage_pending()
    }

    /// Returns whether another host has notified about one of the same keys since the plan was
    /// made. `schedules` are fresh readings of [`Changes::keys_to_read_again`].
    pub(crate) fn has_other_host_notified(
        &self,
        changes: &Changes,
        current: &StoredLedger,
        schedules: &[Job],
    ) -> bool {
        let entries_before = changes.stored.ledger.entries();
        let entries_now = current.ledger.entries();

        changes.updates_to_send().any(|update| {
            let key = &update.key;
            let before = entries_before.get(key).cloned().unwrap_or_default();
            let now = entries_now.get(key).cloned().unwrap_or_default();
            if !now.has_sent_the_same_as(&before) {
                return true;
            }

            let state = schedules.iter().find(|state| state.key == *key);
            update.is_tracked_in_job_records()
                && !state.is_some_and(|state| update.is_still_unsent(state, &self.recipient))
        })
    }
}

impl Changes {
    /// Adopts the ledger that was read under the lock. Returns `false` if the ledger has changed
    /// since the plan was made.
    pub(crate) fn adopt_ledger(&mut self, current: StoredLedger) -> bool {
        let planned_from = std::mem::replace(&mut self.stored, current);
        planned_from.ledger == self.stored.ledger
    }

    /// Returns the updates that have a notification.
    pub(crate) fn updates_to_send(&self) -> impl Iterator<Item = &KeyUpdate> {
        self.updates
            .iter()
            .filter(|update| !update.notifications.is_empty())
    }

    /// Returns the keys whose own records show whether another host has sent their notifications.
    pub(crate) fn keys_to_read_again(&self) -> impl Iterator<Item = &Key> {
        self.updates_to_send()
            .filter(|update| update.is_tracked_in_job_records())
            .map(|update| &update.key)
    }
}
