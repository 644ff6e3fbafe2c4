//! The part of key-value servers in [the queue](crate::store::queue): a cell for each waiter.
//!
//! A waiter reads the whole queue when it joins. After that it reads only the cells up to its own,
//! and counts the rest.

use std::time::Duration;

use super::contract::{CellName, KvBackend, Snapshot};
use super::quorum::Quorum;
use super::store::{KvStore, settling_holder};
use crate::lock::{Holder, Key, Terms, Waiter};
use crate::store::contract::{Locks, Waiters};
use crate::store::queue::{
    self, LookPlan, Pace, Queue, QueueStep, QueueStore, QueueView, WaiterAhead, Wake,
};
use crate::store::{Place, Result};

/// The longest pause of a waiter whose server in a quorum has already seen a release.
const POLL_FOR_MAJORITY: Duration = Duration::from_millis(250);

impl<C: KvBackend> Waiters for KvStore<C> {
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<QueueStep> {
        queue::step(self, waiter, limit)
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        if let Some(key) = key {
            return Ok(self.begin_operation().read_with_all_waiters(key)?.waiters());
        }
        Ok(self
            .read_snapshots(None)?
            .iter()
            .flat_map(Snapshot::waiters)
            .collect())
    }
}

impl<C: KvBackend> QueueStore for KvStore<C> {
    fn queue(&mut self) -> &mut Queue {
        &mut self.queue
    }

    fn look(&mut self, waiter: &Waiter, plan: LookPlan) -> Result<QueueView> {
        let key = &waiter.key;
        // The sleep starts from what the caller has last seen, so that it misses no later change.
        let last_seen = self.begin_operation().cached_snapshot(key);

        if plan.renews {
            let ((), snapshot) =
                self.decide_and_apply(key, |snapshot| ((), vec![snapshot.waiter_upsert(waiter)]))?;
            if plan.sleep.is_zero() {
                return self.finish_look(snapshot, waiter);
            }
        }
        if !plan.sleep.is_zero() {
            self.cache.distrust();
            self.cells.sleep(&last_seen, &waiter.id, plan.sleep)?;
        }

        let snapshot = self.begin_operation().read(key)?;
        self.finish_look(snapshot, waiter)
    }

    /// These servers take thousands of connections, so no waiter is ever far.
    fn disconnect(&mut self) {}
}

impl<C: KvBackend> KvStore<C> {
    /// Returns what a waiter sees in the latest snapshot, and limits further reads to its place.
    fn finish_look(&mut self, mut snapshot: Snapshot, waiter: &Waiter) -> Result<QueueView> {
        let name = CellName::Waiter(waiter.id.clone());
        let own_mark = |snapshot: &Snapshot| snapshot.cell(&name).map(|cell| cell.mark);

        // A waiter that has lost its cell goes to the back, behind those that it has not been reading.
        let has_lost_its_place = snapshot
            .only_waiters_up_to
            .is_some_and(|mark| own_mark(&snapshot) != Some(mark));
        if has_lost_its_place {
            snapshot = self.read_with_all_waiters(&waiter.key)?;
        }

        self.cache.ignore_waiters_behind(own_mark(&snapshot));
        Ok(queue_view(&snapshot, waiter))
    }
}

fn queue_view(snapshot: &Snapshot, waiter: &Waiter) -> QueueView {
    let queue = snapshot.queued_cells();
    let ahead: Vec<_> = queue
        .iter()
        .take_while(|(id, _)| **id != waiter.id)
        .map(|&(id, cell)| WaiterAhead {
            id: id.clone(),
            version: cell.version,
            waiting: snapshot.elapsed_since(cell.made_at),
            is_disconnected: false,
        })
        .collect();

    // A closed server would refuse the first waiter, and the others would take that one for dead.
    let mut rows = snapshot.holders();
    if !snapshot.closed.is_zero() && count_excluding_holders(&rows) == 0 {
        rows.extend(settling_holder(snapshot));
    }

    QueueView {
        rows,
        place: Some(Place {
            ahead: ahead.len() as u64,
            waiting: queue.len() as u64 + snapshot.waiters_left_out,
        }),
        needs_renewal: ahead.len() == queue.len(),
        ahead,
        pace: Pace::ByPlace,
        wake: Wake::BY_SERVER,
        is_far: false,
    }
}

impl<C: KvBackend> Waiters for Quorum<C> {
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<QueueStep> {
        queue::step(self, waiter, limit)
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        self.first_answer(|server| server.waiters(key))
    }
}

impl<C: KvBackend> QueueStore for Quorum<C> {
    fn queue(&mut self) -> &mut Queue {
        &mut self.queue
    }

    /// The queue is that of the first server that answers, but the majority says whether the key is free.
    fn look(&mut self, waiter: &Waiter, plan: LookPlan) -> Result<QueueView> {
        let mut view = self.first_answer(|server| server.look(waiter, plan))?;
        let rows = self.holders(Some(&waiter.key))?;

        // A release may have reached that server before the majority, and will not wake the waiter
        // a second time.
        if view.ahead.is_empty()
            && count_excluding_holders(&view.rows) < count_excluding_holders(&rows)
        {
            view.wake = Wake::Polls(POLL_FOR_MAJORITY);
        }
        Ok(QueueView { rows, ..view })
    }

    fn disconnect(&mut self) {}
}

fn count_excluding_holders(rows: &[Holder]) -> usize {
    rows.iter()
        .filter(|row| row.excludes(&Terms::default()))
        .count()
}
