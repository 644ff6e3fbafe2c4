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
struct Release {
    packet: Packet,
    /// Whether the run's last records go first. Lock waits are then short, and the lease ends only
    /// if the records have been written.
    has_records: bool,
    insertions: Vec<Handle>,
    ending: Handle,
    commit: Option<Handle>,
    entries_to_trim: Vec<Handle>,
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
        let (release, exchange) = loop {
            let release = self.prepare_release(last, grant, end, entry);
            let send = |client: &mut ReconnectingClient| client.exchange(&release.packet);
            let exchange = self.client.needing(GroupNeed::Online, send);
            let Err(error) = exchange.answer(release.commit.unwrap_or(release.ending)) else {
                break (release, exchange);
            };
            if !self.recover(&release, &exchange, &error) {
                return Err(error);
            }
        };
        if self.history == HistoryMode::SkipOnce {
            self.history = HistoryMode::On;
        }
        self.state.predecessor = None;
        let mut released = exchange.answer(release.ending)?.affected > 0;
        self.client.set_queue_lock(false);
        if !released && release.has_records {
            return Ok(Released::NotHeld);
        }
        if !released && let End::Finished { succeeded } = end {
            released = self.client.execute(&SQL.close(grant, succeeded))? > 0;
        }
        if released && let Some(entry) = entry {
            self.note_release(&grant.key, entry);
        }
        if let Some(entry) = entry {
            let queries = release.entries_to_trim.into_iter();
            let answers = queries.filter_map(|query| exchange.get(query));
            let old = answers.flat_map(|answer| answer.read(|row| row.entry()).unwrap_or_default());
            let old = old.collect();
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

    fn prepare_release(
        &self,
        last: Option<&LastRecords<'_>>,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Release {
        let mut entries = Vec::new();
        if self.history == HistoryMode::On {
            let context = last.and_then(|last| last.context);
            entries.extend(entry.map(|entry| history::record(entry, context, &self.missing)));
            let predecessor = self.state.predecessor.as_ref();
            entries.extend(predecessor.map(|it| self.insert_entry(it)));
        }
        let (has_entries, has_records) = (!entries.is_empty(), last.is_some());
        let is_transaction = (has_entries || has_records) && self.client.can_combine();
        // One commit for all. The key's row comes last, so that a locked history does
        // not make others wait for this row as well.
        let mut packet = Packet::default();
        packet.extend(has_records.then(|| SHORT_LOCK_TIMEOUT.to_owned()));
        packet.extend(is_transaction.then(|| BEGIN.to_owned()));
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
        let keep = has_entries.then(|| sql::age_to_trim(self.state.retention));
        let oldest = keep.flatten().map(|keep| SQL.oldest(&grant.key, keep));
        Release {
            entries_to_trim: oldest
                .into_iter()
                .flatten()
                .map(|query| packet.push(query))
                .collect(),
            packet,
            has_records,
            insertions,
            ending,
            commit,
        }
    }

    /// Cleans up after a release that has failed, and returns whether to retry at once. A history
    /// that fails is left out, because it must not keep the lock held.
    fn recover(&mut self, release: &Release, exchange: &Exchange, error: &StoreError) -> bool {
        if release.commit.is_some() {
            // Do not leave a transaction open.
            self.client.disconnect();
        }
        let history_failed = (exchange.stopped).is_some_and(|at| release.insertions.contains(&at));
        // If the history is only busy, the next attempt writes it with the usual lock timeout.
        if !history_failed || (release.has_records && error.is_retryable()) {
            return false;
        }
        if !matches!(error, StoreError::Denied(_) | StoreError::Schema(_)) {
            let code = exchange.code.as_deref().and_then(|it| it.parse().ok());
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
