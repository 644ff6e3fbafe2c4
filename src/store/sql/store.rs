//! The queue, the schedules and the history of MySQL's and PostgreSQL's stores.

use std::collections::HashMap;
use std::fmt::Debug;
use std::slice;
use std::time::Duration;

use super::dialect::Assignment;
use super::optional_columns::needs_extra_columns;
use super::packet::{Exchange, Handle, Packet, SqlClient, StatementResult};
use super::server::{KeyRows, LockTable, age_to_trim, read_row, read_rows_as};
use super::state::SqlState;
use super::state_change::{StateChange, change_state, change_states};
use super::tables::Tables;
use crate::lock::rules::{self, Rows};
use crate::lock::{
    End, Ends, Entry, Grant, Key, Now, Query, Released, Skip, Skips, Waiter, retired_slots,
};
use crate::records::Mark;
use crate::store::Declarations;
use crate::store::StoreError::{Denied, Schema, Transient};
use crate::store::check_out;
use crate::store::contract::history::HostMatch;
use crate::store::contract::{Admin, History, Link, Locks, Records, Waiters};
use crate::store::contract::{Amendment, KeyRule, Rule, RuleAnswer};
use crate::store::queue::{self, QueueStep, QueueStore};
use crate::store::{HistoryPage, Result, Retention, RunContext, RunCounts, Span};

/// What goes into the transaction of a release, so that the end of a run takes one commit.
#[derive(Debug)]
pub(crate) struct LastRecords<'a> {
    /// The lease ends only if all of this has been written.
    change: StateChange,
    /// Whether the lease's terms keep its row. This selects the statement that ends the lease.
    keeps_row: bool,
    /// The columns of the run's context, to store with its history entry.
    pub(crate) context: Option<&'a [Assignment]>,
}

impl LastRecords<'_> {
    /// Adds the records to a transaction, and then the statement that ends the lease. `freeing` is
    /// the store's statement for a row that need not stay. Returns the records' writes, and that end.
    pub(crate) fn push<T: LockTable>(
        &self,
        packet: &mut Packet,
        grant: &Grant,
        end: End,
        freeing: String,
    ) -> (Vec<Handle>, Handle) {
        let (writes, is_written) = self.change.push_chain::<T>(packet);
        let ending = match end {
            End::Finished { succeeded } if self.keeps_row => {
                T::SQL.end_lease_keeping_row_sql(grant, succeeded)
            }
            End::Finished { .. } | End::Dropped => freeing,
        };
        (writes, packet.push(format!("{ending} AND {is_written}")))
    }

    /// Writes the records that the transaction has left out, unless another host has changed them.
    pub(crate) fn finish<T: LockTable>(
        &self,
        table: &mut T,
        writes: &[Handle],
        exchange: &Exchange,
    ) -> Result<()> {
        self.change
            .finish_chain(table, writes, &exchange.results)
            .map(drop)
    }
}

/// A store on a SQL server. It gets [`Waiters`], [`Records`], [`History`] and `Backend` from this trait.
pub(in crate::store) trait SqlStore:
    Locks + QueueStore + Admin + Link + Debug + Send
{
    type Client: LockTable;

    fn client(&mut self) -> &mut Self::Client;

    fn state(&mut self) -> &mut SqlState;

    /// Makes calls that read or change a key's state. If they decide whether a job runs, they have
    /// to see all earlier commits, even on a server that is behind.
    fn with_state_client<T>(
        &mut self,
        _is_deciding: bool,
        calls: impl FnOnce(&mut Self::Client) -> T,
    ) -> T {
        calls(self.client())
    }

    /// Returns whether this client adds to the history. It may read it either way.
    fn writes_history(&self) -> bool;

    /// Returns the statement that records the end of a lease.
    fn insert_entry_sql(&self, entry: &Entry) -> String;

    /// Returns the query for [`History::known_keys`].
    const SELECT_KEYS_SQL: fn(after: Option<&Key>, limit: u32) -> String;

    /// Returns the statement for [`History::enable_trimming`].
    const ENABLE_TRIMMING_SQL: fn() -> String;

    /// A query that shows which columns of a [`RunContext`] the history has. The tables of an earlier
    /// version lack some. It waits for no lock.
    const CONTEXT_PROBE: &str;

    /// Whether the server logs a statement that names a missing column. If not, trying the
    /// statement costs less than running `CONTEXT_PROBE` first.
    const LOGS_ERRORS: bool;

    /// Returns whether the result of `CONTEXT_PROBE` shows the column `name`.
    const HAS_COLUMN: fn(probed: &StatementResult, name: &str) -> bool;

    /// Returns as much of a context as the history has columns for.
    fn storable_columns(context: &RunContext, probed: &StatementResult) -> Option<Vec<Assignment>> {
        Self::Client::SQL.storable_context(context, |name| Self::HAS_COLUMN(probed, name))
    }

    /// Does what [`Locks::release`] does. With `last`, the answer is [`Released::NotHeld`] whenever
    /// the lease has not ended, and the store still counts as its holder then.
    fn release_with_last_records(
        &mut self,
        last: Option<&LastRecords<'_>>,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released>;

    /// Executes the statement that adds a job's output to its entry.
    fn write_output(&mut self, update: String) -> Result<()> {
        self.client().ask(update).map(drop)
    }

    /// Executes the statement that counts a skip.
    fn count_skip(&mut self, upsert: String) -> Result<()> {
        self.client().ask(upsert).map(drop)
    }

    /// Executes the statement that deletes old skip counters. After a failure, a later skip does it.
    fn trim_skips(&mut self, deletion: String) {
        self.client().ask(deletion).ok();
    }

    /// Records the end of the lease that the grant has replaced. The first renewal may be too late for
    /// `history --follow`, which looks only for recent ends. After a failure, the entry is left to the
    /// renewal and the release.
    fn record_replaced_lease_end(&mut self) {
        let has_tried = std::mem::replace(&mut self.state().has_tried_predecessor, true);
        if has_tried {
            return;
        }
        let Some(entry) = self.state().predecessor.clone() else {
            return;
        };

        let insert = self.insert_entry_sql(&entry);
        if self.client().ask(insert).is_ok() {
            self.state().predecessor = None;
        }
    }

    /// Notes a released run in its key's schedule, unless [`Amendment::EndOfRun`] has done so.
    /// The lease is released, even if this fails.
    fn note_release(&mut self, key: &Key, entry: &Entry) {
        if self.state().run.is_missing_from_schedule() || entry.every.is_some() {
            let rule = |rows: &mut _, now| check_out::record_unscheduled_run_end(rows, entry, now);
            change_state(self.client(), key, &[], None, rule).ok();
        }
    }
}

impl<S: SqlStore> Waiters for S {
    fn wait(&mut self, waiter: &Waiter, limit: Duration) -> Result<QueueStep> {
        queue::step(self, waiter, limit)
    }

    fn waiters(&mut self, key: Option<&Key>) -> Result<Vec<Waiter>> {
        self.client().waiters(key)
    }
}

impl<S: SqlStore> Records for S {
    fn declarations(&mut self, key: Option<&Key>) -> Result<Declarations> {
        let query = S::Client::select_locks_sql(&S::Client::SQL.matches_declarations_sql(key));
        let answer = self.client().ask(query)?;
        Ok(Declarations::from_rows(answer.read(read_row)?))
    }

    fn marks(&mut self, key: &Key) -> Result<Vec<Mark>> {
        let query = S::Client::select_locks_sql(&S::Client::SQL.matches_keys_sql([key]));
        read_rows_as(&self.client().ask(query)?, Mark::read)
    }

    fn apply_rule(
        &mut self,
        key: &Key,
        amendment: Amendment<'_>,
        rule: &Rule<'_>,
    ) -> Result<Vec<RuleAnswer>> {
        let is_deciding = amendment == Amendment::Decision && self.state().decision.is_pending();
        let rows_at_grant = self.state().decision.take_rows();
        let slots = match amendment {
            Amendment::OfSlots(slots) => slots,
            Amendment::Decision | Amendment::EndOfRun => &[],
        };
        let known = if is_deciding { rows_at_grant } else { None };
        let answer = self.with_state_client(is_deciding, |client| {
            change_state(client, key, slots, known, rule)
        })?;

        match amendment {
            Amendment::Decision | Amendment::OfSlots(_) => self.state().decision.mark_done(),
            Amendment::EndOfRun => self.state().run.note_recorded_in_schedule(),
        }
        Ok(vec![answer])
    }

    fn amend_all(&mut self, keys: &[Key], rule: &KeyRule<'_>) -> Result<()> {
        self.with_state_client(false, |client| change_states(client, keys, rule))
    }

    fn release_with_records(
        &mut self,
        entry: &Entry,
        end: End,
        context: Option<&RunContext>,
        rule: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<bool> {
        // After a failure, separate steps get the success recorded even if the rest keeps failing.
        if !self.state().run.claim_combined_release_attempt() || !self.client().can_combine_writes()
        {
            return Ok(false);
        }

        let grant = &entry.grant;
        let of_key = S::Client::SQL.matches_keys_sql([&grant.key]);
        let mut packet = Packet::default();
        let read = packet.push(S::Client::select_locks_sql(&of_key));
        let probe = if context.is_some() && self.writes_history() {
            Some(packet.push(S::CONTEXT_PROBE))
        } else {
            None
        };
        let exchange = self.with_state_client(false, |client| client.exchange(&packet));

        let (before, now) = match exchange.answer(read).and_then(KeyRows::read) {
            Ok(Some(KeyRows { rows, now })) => (rows, now),
            Ok(None) | Err(Denied(_) | Schema(_)) => return Ok(false),
            Err(error) => return Err(error),
        };
        let probed = probe.and_then(|probe| exchange.get(probe));

        let mut rows = before.clone();
        rule(&mut rows, now);
        let change = StateChange::between::<S::Client>(&before, &rows);
        let is_held = rules::release(&mut rows, grant, end, now) == Released::Released;
        if !is_held || !change.can_be_chained() {
            return Ok(false);
        }

        let context_columns = match (context, probed) {
            (Some(context), Some(probed)) => S::storable_columns(context, probed),
            _ => None,
        };
        let last = LastRecords {
            change,
            keeps_row: rows.contains_key(&grant.slot),
            context: context_columns.as_deref(),
        };

        // The rule has recorded the run in the schedule, so the release must not.
        let was_missing = self.state().run.is_missing_from_schedule();
        self.state().run.note_recorded_in_schedule();
        let answer = self.release_with_last_records(Some(&last), grant, end, Some(entry));
        if let Ok(Released::Released) = answer {
            let kept_for = if probed.is_some() { Some(grant) } else { None };
            self.state().run.note_combined_release(kept_for);
            return Ok(true);
        }

        if was_missing {
            self.state().run.note_recording_failed();
        }
        match answer {
            Ok(_) | Err(Transient(_) | Denied(_) | Schema(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// A commit waits for them by itself, if the server is set up for that.
    fn await_replicas(&mut self) -> Result<()> {
        Ok(())
    }

    fn pause_until_next_poll(&mut self) {
        self.client().disconnect();
    }

    fn retire(&mut self, key: &Key) -> Result<bool> {
        let sql = S::Client::SQL;
        let deletions: Vec<_> = retired_slots()
            .map(|slot| sql.delete_locks_sql(&sql.matches_slot_sql(key, slot)))
            .collect();
        let results = self.client().exchange_all(&deletions)?;
        Ok(results.iter().any(|result| result.affected > 0))
    }
}

impl<S: SqlStore> History for S {
    fn record(&mut self, entry: &Entry) -> Result<()> {
        self.record_all(slice::from_ref(entry))
    }

    fn record_all(&mut self, entries: &[Entry]) -> Result<()> {
        if self.writes_history() {
            let inserts = entries
                .iter()
                .map(|entry| self.insert_entry_sql(entry))
                .collect();
            self.client().transact(inserts)?;
        }
        Ok(())
    }

    fn sweep_history(&mut self, keep: Duration) -> Result<u64> {
        let statements = S::Client::SQL.sweep_history_statements(keep);
        Ok(self.client().transact(statements.into())?.iter().sum())
    }

    fn has_found_history_full(&mut self) -> bool {
        self.state().has_found_history_full
    }

    fn history(&mut self, query: &Query) -> Result<Vec<Entry>> {
        self.client().history(query, Span::ALL, HostMatch::Exact)
    }

    fn history_page(&mut self, query: &Query, span: Span, host: HostMatch) -> Result<HistoryPage> {
        self.client().history_page(query, span, host)
    }

    fn last_entries(
        &mut self,
        searches: &[(Key, Span)],
        ends: Ends,
        limit: u32,
    ) -> Result<Vec<Entry>> {
        self.client().latest_entries(searches, ends, limit)
    }

    fn starts_of_last_entries(&mut self, keys: &[Key], count: u32) -> Result<HashMap<Key, i64>> {
        self.client().starts_of_last_entries(keys, count)
    }

    fn count_runs(&mut self, keys: &[Key], since: Duration) -> Result<HashMap<Key, RunCounts>> {
        self.client().count_runs(keys, since)
    }

    fn known_keys(&mut self, after: Option<&Key>, limit: u32) -> Result<Vec<Key>> {
        let query = S::SELECT_KEYS_SQL(after, limit);
        self.client().select(&[query], |row| row.key())
    }

    fn keep_output(&mut self, grant: &Grant, text: &str) -> Result<()> {
        if self.writes_history() {
            self.write_output(S::Client::SQL.keep_output_sql(grant, text))?;
        }
        Ok(())
    }

    fn outputs(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, String>> {
        self.client().outputs(grants)
    }

    fn keep_context(&mut self, grant: &Grant, context: &RunContext) -> Result<()> {
        if self.state().run.has_kept_context_of(grant) || !self.writes_history() {
            return Ok(());
        }

        let sql = S::Client::SQL;
        if !S::LOGS_ERRORS {
            match self.client().ask(sql.keep_context_sql(grant, context)) {
                // The tables of versions 0.2.1 and 0.2.2 lack `details`, but take the rest.
                Err(Schema(_)) if needs_extra_columns(context) => {}
                answer => return answer.map(drop),
            }
        }

        let probed = self.client().ask(S::CONTEXT_PROBE)?;
        if let Some(columns) = S::storable_columns(context, &probed) {
            self.client().ask(sql.update_entry_sql(grant, &columns))?;
        }
        Ok(())
    }

    fn contexts(&mut self, grants: &[Grant]) -> Result<HashMap<Grant, RunContext>> {
        self.client().contexts(grants)
    }

    fn set_retention(&mut self, retention: Retention) {
        self.state().retention = retention;
    }

    fn enable_trimming(&mut self) -> Result<()> {
        self.client().ask(S::ENABLE_TRIMMING_SQL()).map(drop)
    }

    fn skip(&mut self, skip: &Skip) -> Result<()> {
        if !self.writes_history() {
            return Ok(());
        }
        self.count_skip(S::Client::SQL.count_skip_sql(skip))?;

        let retention = self.state().retention;
        if let Some(keep) = age_to_trim(retention)
            && self.client().may_trim(retention)
        {
            self.trim_skips(S::Client::SQL.trim_skips_sql(Some(&skip.key), keep));
        }
        Ok(())
    }

    fn skips(&mut self, keys: &[Key], since: Option<Duration>, limit: u32) -> Result<Vec<Skips>> {
        self.client().skips(keys, since, limit)
    }
}
