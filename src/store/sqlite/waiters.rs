//! A waiter's step in [the queue](super::queue): its row, its sleep and its pause.

use std::time::Duration;

use rusqlite::TransactionBehavior::{Deferred, Immediate};

use super::log_watch::LogWatch;
use super::queue::{Rivals, pause_behind};
use super::store::SqliteStore;
use super::transaction::SQL;
use crate::lock::{Key, Waiter};
use crate::store::contract::Waiters;
use crate::store::queue::QueueStep;
use crate::store::sql::{Result, Tables};
use crate::store::{Place, WAITER_FORGOTTEN};
use crate::system::clock::{self, Tick};

impl Waiters for SqliteStore {
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<QueueStep> {
        let place = self.update_waiter(waiter)?;
        if let Some(watch) = &self.queue.watch {
            let limit = limit.min(WAITER_FORGOTTEN / 3);
            let end = clock::now() + limit;
            watch.wait(limit);
            let outcome = self.let_rivals_go_first(waiter, end);
            self.queue.watch = self.queue.watch.take().and_then(LogWatch::resumed);
            outcome?;
        } else if let (Some(log), Some(cancelled)) = (self.log_path(), &self.queue.cancelled) {
            // A new watch has missed earlier writes, so the caller checks the key first.
            self.queue.watch = LogWatch::new(log, cancelled.clone());
        }

        Ok(QueueStep::Unordered {
            place,
            must_poll: self.queue.watch.is_none(),
        })
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        self.write_if_exists(Vec::new(), |tx| tx.waiters(key))
    }
}

impl SqliteStore {
    /// Updates the waiter's row, unless it did so recently, because a write wakes the others.
    fn update_waiter(&mut self, waiter: &Waiter) -> Result<Option<Place>> {
        if let Some(shown_at) = self.queue.shown_at
            && clock::now() - shown_at < WAITER_FORGOTTEN / 9
        {
            return Ok(None);
        }

        let (all, rivals) = self.transact(Immediate, |tx| {
            let boot_id = ("boot_id", SQL.text_literal(&tx.file.boot_id));
            tx.write(&SQL.upsert_waiter_sql(waiter, Some(boot_id)))?;
            Ok((tx.waiters(Some(&waiter.key))?, Rivals::read(tx, waiter)?))
        })?;
        self.queue.shown_at = Some(clock::now());
        self.queue.rivals.update(rivals);
        Ok(Some(Place::in_queue(waiter, &all)))
    }

    /// Pauses for as long as the waiter is far back in a queue that moves, until `end` at most.
    fn let_rivals_go_first(&mut self, waiter: &Waiter, end: Tick) -> Result<()> {
        loop {
            let before = self.queue.rivals.count;
            let pause =
                pause_behind(before, waiter.id.demand(), self.queue.terms).min(end - clock::now());
            let Some(watch) = &mut self.queue.watch else {
                return Ok(());
            };
            if pause.is_zero() || !watch.pause(pause) {
                return Ok(());
            }

            let rivals = self.transact(Deferred, |tx| Rivals::read(tx, waiter))?;
            self.queue.rivals.update(rivals);
            if self.queue.rivals.count == before {
                return Ok(());
            }
        }
    }
}
