//! The end of a lease, together with its entry in the history and the last records of its run.

use super::{HistoryMode, MysqlStore};
use crate::lock::{Entry, Grant};
use crate::store::mysql::client::ReconnectingClient;
use crate::store::mysql::group::GroupNeed;
use crate::store::mysql::sql::{BEGIN, COMMIT, SQL};
use crate::store::mysql::{history, queue};
use crate::store::sql::{
    self, LastRecords, LockTable, Packet, Result, SqlClient, SqlStore, Tables,
};
use crate::store::{End, Released, StoreError};

/// A success is not recorded while its transaction waits for a fence or a locked history. MariaDB can
/// refuse to wait, and MySQL waits for a second at least. The next packet restores the limits.
const IMPATIENT: &str =
    "SET SESSION innodb_lock_wait_timeout=1 /*M!100300 -1 */, lock_wait_timeout=1 /*M!100300 -1 */";

impl MysqlStore {
    pub(super) fn end_lease(
        &mut self,
        last: Option<&LastRecords<'_>>,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released> {
        // Newcomers still find the lease, and its release wakes the waiters.
        if let Some(row_lock) = &mut self.row_lock {
            row_lock.release();
        }
        self.state.decision.forget_rows();
        let mut entries = Vec::new();
        if self.history == HistoryMode::On {
            let context = last.and_then(|last| last.context);
            entries.extend(entry.map(|entry| history::record(entry, context, &self.missing)));
            entries.extend(
                self.state
                    .predecessor
                    .iter()
                    .map(|it| self.insert_entry(it)),
            );
        }
        let has_entries = !entries.is_empty();
        let is_transaction = (has_entries || last.is_some()) && self.client.can_combine();
        // One commit for all. The key's row comes last, so that a locked history does
        // not make others wait for this row as well.
        let mut packet = Packet::default();
        if last.is_some() {
            packet.push(IMPATIENT);
        }
        if is_transaction {
            packet.push(BEGIN);
        }
        let insertions = Vec::from_iter(entries.into_iter().map(|entry| packet.push(entry)));
        let deletion = SQL.delete_locks(&SQL.is_freed_by(grant, end));
        let ending = match last {
            Some(last) => last.push::<ReconnectingClient>(&mut packet, grant, end, deletion),
            None => packet.push(deletion),
        };
        let commit = is_transaction.then(|| packet.push(COMMIT));
        if self.queue.keeps_queue_lock() {
            packet.push(queue::pass_queue_lock(&grant.key, self.client.lacks));
        }
        // A client that returns a lease that it must not use continues to wait.
        if end != End::Dropped {
            packet.extend(self.queue.forget_shown());
        }
        let keep = if has_entries {
            sql::age_to_trim(self.state.retention)
        } else {
            None
        };
        let old = keep.map(|keep| packet.push(SQL.oldest(&grant.key, keep)));
        let exchange = self
            .client
            .needing(GroupNeed::Online, |client| client.exchange(&packet));

        if let Err(error) = exchange.answer(commit.unwrap_or(ending)) {
            if is_transaction {
                // Do not leave a transaction open.
                self.client.disconnect();
            }
            let history_failed = exchange.stopped.is_some_and(|at| insertions.contains(&at));
            // A history that is only busy gets its usual time in the next attempt.
            let was_impatient = last.is_some() && error.is_retryable();
            if history_failed && !was_impatient {
                let retries_at_once = self.leave_history_out(&error);
                if retries_at_once {
                    return self.end_lease(last, grant, end, entry);
                }
            }
            return Err(error);
        }
        if self.history == HistoryMode::SkipOnce {
            self.history = HistoryMode::On;
        }
        self.state.predecessor = None;
        let mut released = exchange.answer(ending)?.affected > 0;
        self.client.set_queue_lock(false);
        if !released && last.is_some() {
            return Ok(Released::NotHeld);
        }
        if !released && let End::Finished { succeeded } = end {
            released = self.client.execute(&SQL.close(grant, succeeded))? > 0;
        }
        if released && let Some(entry) = entry {
            self.note_release(&grant.key, entry);
        }
        if let Some(entry) = entry
            && let Some(old) = old.and_then(|query| exchange.get(query))
        {
            let old = old.read(|row| row.entry()).unwrap_or_default();
            // After a failure, a later release does it.
            self.client.trim(old, entry, self.state.retention).ok();
        }
        self.client.dialer.is_holding = false;
        Ok(if released {
            Released::Released
        } else {
            Released::NotHeld
        })
    }

    /// Notes that the history made a release fail, which must not keep the lock held.
    /// Returns whether to retry at once.
    fn leave_history_out(&mut self, error: &StoreError) -> bool {
        if !matches!(error, StoreError::Denied(_) | StoreError::Schema(_)) {
            self.history = HistoryMode::SkipOnce;
            return false;
        }
        let lacks_columns = self.look_for_missing_columns();
        if !lacks_columns {
            self.history = HistoryMode::Off;
        }
        true
    }
}
