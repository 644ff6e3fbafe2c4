//! The end of a lease, together with its entry in the history and the last records of its run.

use super::{HistoryMode, MysqlStore};
use crate::lock::{Entry, Grant};
use crate::store::mysql::client::ReconnectingClient;
use crate::store::mysql::group::GroupNeed;
use crate::store::mysql::sql::{BEGIN, COMMIT, SQL};
use crate::store::mysql::{codes, history, queue};
use crate::store::sql::{
    self, Exchange, Handle, LastRecords, LockTable, Packet, Result, SqlClient, SqlStore, Tables,
};
use crate::store::{End, Released, StoreError};

/// Keeps lock waits short, because a success stays unrecorded while its transaction waits for a
/// fence or a locked history. MariaDB does not wait at all; MySQL's minimum is one second. The next
/// packet restores the limits.
const SHORT_LOCK_TIMEOUT: &str =
    "SET SESSION innodb_lock_wait_timeout=1 /*M!100300 -1 */, lock_wait_timeout=1 /*M!100300 -1 */";

/// The statements of a release, and the handles of those whose results matter.
struct PreparedRelease {
    packet: Packet,
    /// Whether the run's last records go first. Lock waits are then short, and the lease ends only
    /// if the records have been written.
    has_records: bool,
    insertions: Vec<Handle>,
    record_writes: Vec<Handle>,
    ending: Handle,
    commit: Option<Handle>,
    entries_to_trim: Vec<Handle>,
}

impl PreparedRelease {
    /// Reads the history entries that are old enough to trim. A query that has failed is skipped.
    fn read_entries_to_trim(&self, exchange: &Exchange) -> Vec<Entry> {
        let mut old = Vec::new();
        for &query in &self.entries_to_trim {
            if let Some(answer) = exchange.get(query) {
                old.extend(answer.read(|row| row.entry()).unwrap_or_default());
            }
        }
        old
    }
}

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

        let (release, exchange) = self.send_release(last, grant, end, entry)?;
        if self.history == HistoryMode::SkipOnce {
            self.history = HistoryMode::On;
        }
        self.state.predecessor = None;

        let mut released = exchange.answer(release.ending)?.affected > 0;
        self.client.set_queue_lock(false);
        if !released && let Some(last) = last {
            self.client.with_group_need(GroupNeed::Online, |client| {
                last.finish(client, &release.record_writes, &exchange)
            })?;
            return Ok(Released::NotHeld);
        }
        if !released && let End::Finished { succeeded } = end {
            released = self
                .client
                .execute(&SQL.end_lease_keeping_row_sql(grant, succeeded))?
                > 0;
        }

        if let Some(entry) = entry {
            if released {
                self.note_release(&grant.key, entry);
            }
            let old = release.read_entries_to_trim(&exchange);
            // After a failure, a later release tries again.
            self.client.trim(old, entry, self.state.retention).ok();
        }

        self.client.dialer.is_holding = false;
        Ok(if released {
            Released::Released
        } else {
            Released::NotHeld
        })
    }

    /// Sends a release until it is committed, or [`Self::recover_for_retry`] gives up.
    fn send_release(
        &mut self,
        last: Option<&LastRecords<'_>>,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<(PreparedRelease, Exchange)> {
        loop {
            let release = self.prepare_release(last, grant, end, entry);
            let exchange = self
                .client
                .with_group_need(GroupNeed::Online, |client| client.exchange(&release.packet));

            let Err(error) = exchange.answer(release.commit.unwrap_or(release.ending)) else {
                return Ok((release, exchange));
            };
            if !self.recover_for_retry(&release, &exchange, &error) {
                return Err(error);
            }
        }
    }

    fn prepare_release(
        &self,
        last: Option<&LastRecords<'_>>,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> PreparedRelease {
        let mut entries = Vec::new();
        if self.history == HistoryMode::On {
            if let Some(entry) = entry {
                let context = last.and_then(|last| last.context);
                entries.push(history::insert_entry_sql(entry, context, &self.missing));
            }
            if let Some(predecessor) = &self.state.predecessor {
                entries.push(self.insert_entry_sql(predecessor));
            }
        }
        let has_entries = !entries.is_empty();
        let has_records = last.is_some();
        let is_transaction = (has_entries || has_records) && self.client.can_combine_writes();

        // One commit for all. The key's row comes last, so that a locked history does
        // not make others wait for this row as well.
        let mut packet = Packet::default();
        if has_records {
            packet.push(SHORT_LOCK_TIMEOUT);
        }
        if is_transaction {
            packet.push(BEGIN);
        }
        let insertions = entries
            .into_iter()
            .map(|entry| packet.push(entry))
            .collect();
        let deletion = SQL.delete_locks_sql(&SQL.is_freed_by_sql(grant, end));
        let (record_writes, ending) = match last {
            Some(last) => last.push::<ReconnectingClient>(&mut packet, grant, end, deletion),
            None => (Vec::new(), packet.push(deletion)),
        };
        let commit = is_transaction.then(|| packet.push(COMMIT));

        if self.queue.keeps_queue_lock() {
            packet.push(queue::pass_queue_lock_sql(
                &grant.key,
                self.client.unsupported,
            ));
        }
        // A client that returns a lease that it must not use continues to wait.
        if end != End::Dropped {
            packet.extend(self.queue.own_removal_statements(self.client.unsupported));
        }

        let mut entries_to_trim = Vec::new();
        if has_entries && let Some(keep) = sql::age_to_trim(self.state.retention) {
            for query in SQL.oldest_entries_queries(&grant.key, keep) {
                entries_to_trim.push(packet.push(query));
            }
        }

        PreparedRelease {
            packet,
            has_records,
            insertions,
            record_writes,
            ending,
            commit,
            entries_to_trim,
        }
    }

    /// Cleans up after a release that has failed, and returns whether to retry at once. A history
    /// that fails is left out, because it must not keep the lock held.
    fn recover_for_retry(
        &mut self,
        release: &PreparedRelease,
        exchange: &Exchange,
        error: &StoreError,
    ) -> bool {
        if release.commit.is_some() {
            // Do not leave a transaction open.
            self.client.disconnect();
        }

        let history_failed = exchange
            .stopped
            .is_some_and(|statement| release.insertions.contains(&statement));
        if !history_failed {
            return false;
        }
        // If the history is only busy, the next attempt writes it with the usual lock timeout.
        if release.has_records && error.is_retryable() {
            return false;
        }

        if !matches!(error, StoreError::Denied(_) | StoreError::Schema(_)) {
            let code = exchange.code.as_deref().and_then(|code| code.parse().ok());
            self.state.has_found_history_full |= code.is_some_and(codes::means_full_disk);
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
