//! The order in which a plan's deliveries and writes happen, and what follows if one of them fails.
//!
//! A batch is recorded only after its delivery. So a host that dies or fails in between causes a second
//! message at worst, and never the loss of one. A batch that is refused is offered in smaller parts. If
//! the smallest fails too, the round ends, and the next round plans anew from what is true then.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Error;

use super::memory::HostMemory;
use super::notification::{
    AlertReport, KeyUpdate, Maintenance, StoreDown, StoreUp, count_notified_keys,
};
use super::round::{Changes, Round, RoundPlan, StoredLedger};
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};
use crate::records::{Ledger, Service, change_job};
use crate::system::moment::HostTime;

/// How many pages one call writes. etcd limits a transaction to 128 operations.
const PAGES_PER_CALL: usize = 32;

/// What the command, or a simulation, does on behalf of a plan.
pub(crate) trait Effects {
    /// Splits the updates into one or more messages. The first message leaves room for `reserved`
    /// other items.
    fn batches<'a>(&self, updates: &'a [KeyUpdate], _reserved: usize) -> Vec<&'a [KeyUpdate]> {
        vec![updates]
    }
    /// A report without notifications makes no message.
    fn deliver(&mut self, report: &AlertReport<'_>) -> Result<(), Error>;
    /// Returns whether a delivery may have failed because its message was too long.
    fn may_be_too_long(&self, _delivery_error: &Error) -> bool {
        false
    }
    /// Applies a rule to the rows of each of these keys.
    fn amend_jobs(
        &mut self,
        keys: &[Key],
        rule: &(dyn Fn(&Key, &mut Rows, Now) + Sync),
    ) -> Result<(), Error>;
    /// Applies a rule that uses only these slots of a key.
    fn amend_slots(
        &mut self,
        key: &Key,
        slots: &[u16],
        rule: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<(), Error>;
    /// Returns whether the file could be written.
    fn save_memory(&mut self, memory: &HostMemory) -> bool;
    fn set_outage_mark(&mut self, since: Option<HostTime>);
    fn unlock(&mut self) {}
    fn warn_of_repeated_alerts(&mut self, _write_error: &Error) {}
}

impl Round {
    /// Delivers a plan, and writes what was delivered. If the error is the store's, the caller passes
    /// it to [`Self::plan`].
    pub(crate) fn carry_out(
        &mut self,
        plan: &RoundPlan,
        io: &mut impl Effects,
    ) -> Result<(), Error> {
        match plan {
            RoundPlan::Retry | RoundPlan::Silence => Ok(()),
            RoundPlan::StoreDown(down) => self.send_store_down(down, io),
            RoundPlan::Changes(changes) => self.send_changes(changes, io),
        }
    }

    fn send_store_down(&mut self, down: &StoreDown, io: &mut impl Effects) -> Result<(), Error> {
        io.deliver(&AlertReport::StoreDown(down))?;
        self.memory.is_outage_planned = matches!(down.maintenance, Some(Maintenance::Until(_)));

        // If the outage mark were set but the memory not saved, the host would stay silent when the
        // maintenance ends.
        if io.save_memory(&self.memory) || !self.memory.is_outage_planned {
            io.set_outage_mark(Some(down.since));
        }
        Ok(())
    }

    fn send_changes(&mut self, changes: &Changes, io: &mut impl Effects) -> Result<(), Error> {
        let mut stored = changes.stored.clone();

        // A store that is read-only or full still answers, so only a write can end an outage.
        if self.is_outage_pending() {
            let slot = stored.ledger.ensure_first_page();
            self.write_pages(&stored.ledger, BTreeSet::from([slot]), io)?;
        }
        if changes.is_up_to_date {
            // Each host sends its own `store-up`, and the hosts need not wait for each other.
            io.unlock();
        }

        // If the store fails between two batches, the recipient still gets the rest.
        let mut is_recording = true;
        let room_for_store_up = usize::from(self.down_since.is_some());
        for mut batch in io.batches(&changes.updates, room_for_store_up) {
            if is_recording {
                let written = self.record_delivery_attempt(batch, &mut stored, io);
                // After a failed write the message is still worth delivering, unless it has `store-up`.
                if self.down_since.is_some() {
                    written?;
                }
            }

            // After each part, the whole rest is offered. A channel that was only down for a moment
            // then gets two messages, and not one for each job.
            loop {
                let (count, has_sent) = self.deliver_first_part(batch, &changes.updates, io)?;
                let (part, rest) = batch.split_at(count);

                if is_recording
                    && !changes.is_up_to_date
                    && let Err(error) = self.record_delivery(part, &mut stored, io)
                {
                    is_recording = false;
                    if has_sent {
                        io.warn_of_repeated_alerts(&error);
                    }
                }

                if rest.is_empty() {
                    break;
                }
                batch = rest;
            }
        }

        if is_recording {
            self.memory.last_report = Some(changes.read_at);
        }
        Ok(())
    }

    /// Writes each [`KeyUpdate::entry_before_delivery`] of a batch that is about to be delivered.
    fn record_delivery_attempt(
        &self,
        batch: &[KeyUpdate],
        stored: &mut StoredLedger,
        io: &mut impl Effects,
    ) -> Result<(), Error> {
        let entries = batch
            .iter()
            .filter_map(|update| Some((&update.key, update.entry_before_delivery.as_ref()?)));
        let slots = stored.ledger.update(entries);
        self.write_pages(&stored.ledger, slots, io)
    }

    /// Halves a batch until the recipient takes it. Returns how many updates were delivered, and whether
    /// there was anything to send.
    fn deliver_first_part(
        &mut self,
        mut part: &[KeyUpdate],
        round: &[KeyUpdate],
        io: &mut impl Effects,
    ) -> Result<(usize, bool), Error> {
        loop {
            let error = match self.deliver(part, round, io) {
                Ok(has_sent) => return Ok((part.len(), has_sent)),
                Err(error) => error,
            };

            let notified_keys = count_notified_keys(part);
            if notified_keys <= 1 || !io.may_be_too_long(&error) {
                return Err(error);
            }
            // The updates without a notification come first, so only others are dropped.
            part = &part[..part.len() - notified_keys / 2];
        }
    }

    /// Returns whether there was anything to send.
    fn deliver(
        &mut self,
        batch: &[KeyUpdate],
        round: &[KeyUpdate],
        io: &mut impl Effects,
    ) -> Result<bool, Error> {
        let outage = &self.memory.outage;
        let store_up = self.down_since.map(|down_since| StoreUp {
            down_since,
            unscheduled: outage
                .iter()
                .flat_map(|outage| outage.stopped_unscheduled_keys())
                .collect(),
        });
        io.deliver(&AlertReport::Changes {
            store_up,
            batch,
            round,
        })?;

        let has_ended_outage = self.down_since.take().is_some();
        if has_ended_outage {
            io.set_outage_mark(None);
            self.memory.is_outage_planned = false;
        }
        Ok(has_ended_outage || count_notified_keys(batch) > 0)
    }

    /// Records a delivered batch in the ledger, the host's memory and the records of its jobs.
    fn record_delivery(
        &mut self,
        batch: &[KeyUpdate],
        stored: &mut StoredLedger,
        io: &mut impl Effects,
    ) -> Result<(), Error> {
        let entries = batch.iter().map(|update| (&update.key, &update.entry));
        let mut slots = std::mem::take(&mut stored.outdated);
        slots.extend(stored.ledger.update(entries));
        self.write_pages(&stored.ledger, slots, io)?;

        let mut marked = BTreeMap::new();
        for update in batch {
            self.memory.incidents.note_sent(update);
            if update.changes_job_records() {
                marked.insert(&update.key, update);
            }
        }

        let keys = Vec::from_iter(marked.keys().copied().cloned());
        io.amend_jobs(&keys, &|key, rows, now| {
            marked[key].record_as_sent(&self.recipient, rows, now);
        })
    }

    fn write_pages(
        &self,
        ledger: &Ledger,
        slots: BTreeSet<u16>,
        io: &mut impl Effects,
    ) -> Result<(), Error> {
        let key = &self.recipient;
        for slots in slots.into_iter().collect::<Vec<_>>().chunks(PAGES_PER_CALL) {
            io.amend_slots(key, slots, &|rows, now| ledger.write(key, slots, rows, now))?;
        }
        Ok(())
    }
}

impl KeyUpdate {
    /// Returns whether [`Self::record_as_sent`] has anything to write.
    fn changes_job_records(&self) -> bool {
        self.is_tracked_in_job_records() || self.has_unnoted_block || self.last_miss.is_some()
    }

    fn record_as_sent(&self, recipient: &Key, rows: &mut Rows, now: Now) {
        if self.has_unnoted_block {
            Service::note_block(rows, now);
        }

        change_job(rows, &self.key, now, |job, holders| {
            if self.has_suspicion() {
                job.evidence.variants.mark_suspicion_notified(recipient);
            }
            if let Some(last) = self.last_restart {
                job.mark_restarts_notified(recipient, last);
            }
            for notice in self.host_notices() {
                job.mark_notice_sent(notice.id);
            }
            if self.has_unnoted_block {
                job.note_block(holders);
            }
            // This takes the miss off the list of `status`.
            if let Some(last) = self.last_miss {
                job.gaps.mark_notified(last);
            }
        });
    }
}
