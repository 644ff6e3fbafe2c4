//! An attempt to acquire a lease: its packet, and what the answers mean.

use super::{CheckedTables, HistoryMode, MysqlStore};
use crate::lock::{Grant, Holder, Key, Request, State};
use crate::problem::Problem;
use crate::store::contract::Locks;
use crate::store::mysql::client::ReconnectingClient;
use crate::store::mysql::group::{GroupMembership, GroupNeed};
use crate::store::mysql::locks::{self, WriterExclusion};
use crate::store::mysql::queue;
use crate::store::mysql::schema::{self, SchemaHandles};
use crate::store::mysql::session::{IS_IN_TRANSACTION, unless_galera_sql};
use crate::store::mysql::sql::{ASSERTION_FAILED, BEGIN, COMMIT, SQL};
use crate::store::sql::{
    self, Exchange, Handle, LockTable, OnSuccessRow, Packet, Result, SqlClient, StatementResult,
    read_holders,
};
use crate::store::{Acquired, StoreError};

/// The error number of ER_LOCK_DEADLOCK, after which the server has already rolled back.
const DEADLOCK: &str = "1213";

/// Where the statements of an attempt to acquire are in its packet.
struct AttemptHandles {
    /// The definition of the lock table, in the first attempt.
    described: Option<SchemaHandles>,
    /// Fails if the request has to yield to waiters.
    nobody_waits: Option<Handle>,
    /// Fails if a shared request meets a writer.
    no_writer: Option<Handle>,
    begin: Handle,
    /// The expired lease that the attempt replaces, for the history.
    expired: Option<Handle>,
    insert: Handle,
    /// Shows whether the transaction was still open after the insert.
    is_intact: Handle,
    commit: Handle,
    /// The key's rows after the commit.
    rows: Handle,
    /// Shows whether transactions can be relied on, until that is known.
    is_reliable: Option<Handle>,
}

impl MysqlStore {
    pub(super) fn acquire_lease(&mut self, request: &Request) -> Result<Acquired> {
        // The first attempt's statements depend on the server's greeting.
        if self.client.has_reliable_transactions.is_none() {
            self.client.connect_early();
        }

        sql::acquire(request, |success| {
            self.attempt(request, success, locks::writer_exclusion(request))
        })
    }

    fn attempt_packet(
        &self,
        request: &Request,
        success: OnSuccessRow,
        exclusion: Option<WriterExclusion>,
    ) -> (Packet, AttemptHandles) {
        let key = &request.key;
        let mut packet = Packet::default();
        let described = (self.checked == CheckedTables::Nothing)
            .then(|| schema::push_schema_queries(&mut packet));
        if !request.former.is_empty() {
            packet.push(SQL.delete_locks_sql(&SQL.matches_owners_sql(key, &request.former)));
        }
        let nobody_waits = self
            .queue
            .fail_if_waiters_sql(request)
            .map(|sql| packet.push(sql));
        let no_writer = exclusion
            .as_ref()
            .map(|exclusion| packet.push(&exclusion.check));

        let [lock, delete_if_free, insert] =
            locks::take_slot_statements(request, success, &self.missing);
        let begin = packet.push(BEGIN);
        if let Some(exclusion) = exclusion {
            packet.extend(exclusion.statements);
        }
        packet.push(lock);
        let expired = if self.history == HistoryMode::Off {
            None
        } else {
            let is_expired = SQL.is_expired_sql(key, request.slot);
            Some(packet.push(ReconnectingClient::select_locks_sql(&is_expired)))
        };
        packet.push(delete_if_free);
        let insert = packet.push(insert);
        let is_intact = packet.push(IS_IN_TRANSACTION);
        let commit = packet.push(COMMIT);

        let rows = packet.push(ReconnectingClient::select_locks_sql(
            &SQL.matches_keys_sql([key]),
        ));
        let is_reliable = if self.client.has_reliable_transactions.is_none() {
            let is_not_galera = unless_galera_sql("1", self.client.unsupported);
            Some(packet.push(format!("SELECT {is_not_galera}")))
        } else {
            None
        };
        if self.queue.keeps_queue_lock() && !self.client.has_queue_lock() {
            packet.push(queue::take_queue_lock_sql(key, self.client.unsupported));
        }

        let handles = AttemptHandles {
            described,
            nobody_waits,
            no_writer,
            begin,
            expired,
            insert,
            is_intact,
            commit,
            rows,
            is_reliable,
        };
        (packet, handles)
    }

    fn attempt(
        &mut self,
        request: &Request,
        success: OnSuccessRow,
        exclusion: Option<WriterExclusion>,
    ) -> Result<Acquired> {
        self.state.decision.forget_rows();
        let (packet, handles) = self.attempt_packet(request, success, exclusion);

        // If this packet waited for a member to catch up, the member would execute it even after
        // the client has given up, and grant a lease to nobody.
        let exchange = self
            .client
            .with_group_need(GroupNeed::Online, |client| client.exchange(&packet));

        // A failure must not be mistaken for a busy key. Check the table's definition first: a
        // wrong definition may make the attempt fail, and is more useful to report than the
        // server's error.
        let has_begun = exchange.get(handles.begin).is_some();
        if let Some(described) = handles.described
            && let Some(verdict) = schema::judge_schema(&exchange, described)
        {
            if verdict.is_err() && has_begun {
                // Delete by owner alone, because the table's keys are unreliable. The schema error
                // is returned even if this fails.
                let own = format!("owner_id={}", SQL.text_literal(request.owner.as_str()));
                self.client.ask(SQL.delete_locks_sql(&own)).ok();
            }
            let missing = verdict.map_err(|fault| fault.explain(&mut self.client))?;
            self.checked = CheckedTables::Locks;
            if !missing.is_empty() {
                let lacks_columns = self.look_for_missing_columns();
                if lacks_columns && exchange.error_code_at(handles.insert).is_some() {
                    return self.acquire_lease(request);
                }
            }
        }

        if let Some(check) = handles.nobody_waits
            && let Some(code) = exchange.error_code_at(check)
        {
            if code == ASSERTION_FAILED {
                return self.holders(Some(&request.key)).map(Acquired::Queued);
            }
            self.queue.sees_waiters = false;
            return match exchange.failure() {
                StoreError::Denied(_) | StoreError::Schema(_) => self.acquire_lease(request),
                error => Err(error),
            };
        }

        if let Some(check) = handles.no_writer
            && exchange.error_code_at(check) == Some(ASSERTION_FAILED)
        {
            // Without the exclusion, the reader must not run even if the writer has left meanwhile.
            return self.attempt(request, success, None).map(mark_contested);
        }

        let has_committed = exchange.get(handles.commit).is_some();
        let has_rolled_back = exchange.code.as_deref() == Some(DEADLOCK);
        if has_begun && !has_committed && !has_rolled_back {
            // Do not leave a transaction open.
            self.client.disconnect();
        }
        if exchange.error_code_at(handles.insert) == Some(locks::NO_TOKEN) {
            schema::check_tokens_not_exhausted(&mut self.client)?;
        }
        exchange.answer(handles.commit)?;

        if let Some(result) = handles.is_reliable.and_then(|query| exchange.get(query)) {
            self.client.has_reliable_transactions = Some(is_true(result));
        }
        let is_intact = exchange.get(handles.is_intact).is_some_and(is_true);
        let answer = self.read_grant(request, exchange, handles.rows, handles.expired)?;
        if !is_intact {
            // The token was allocated without the row lock, and may be older than another holder's.
            return Ok(mark_contested(answer));
        }
        Ok(answer)
    }

    /// Finds out from the rows whether a committed attempt got the slot.
    fn read_grant(
        &mut self,
        request: &Request,
        exchange: Exchange,
        rows: Handle,
        expired: Option<Handle>,
    ) -> Result<Acquired> {
        let found = match exchange.answer(rows).and_then(read_holders) {
            // A Galera node may refuse the first query after a commit, and the commit itself may
            // not have taken effect.
            Err(StoreError::Transient(_)) => self.latest_holders(&request.key),
            Ok(_) if self.client.unsupported.group == GroupMembership::Member => {
                self.latest_holders(&request.key).map_err(|error| {
                    let doubt = "this Group Replication member may be behind the rest of the \
                        group";
                    StoreError::Unavailable(Problem::from(error).advise(doubt))
                })
            }
            found => found,
        };
        let found = found.map_err(sql::error_after_grant)?;
        // The row decides, and not the count of affected rows. If a proxy has sent the packet twice, the
        // second insert meets this attempt's own lease. Calling that busy would leave the key held by nobody.
        let Some(own) = found.iter().find(|row| row.grant.owner == request.owner) else {
            return Ok(Acquired::Busy(found));
        };
        let grant = own.grant.clone();

        self.client.dialer.is_holding = true;
        self.state.note_grant(&exchange, rows, expired);
        if self.client.unsupported.group == GroupMembership::Member {
            // The member may have been lagging when the attempt read the key's rows.
            self.state.decision.forget_rows();
        }

        // An expired holder with a different number of slots may still have a fence on another row.
        let waits: Vec<_> = found
            .iter()
            .filter(|row| row.slots != request.terms.slots && row.state == State::Expired)
            .map(|row| locks::await_fence_sql(&row.grant))
            .collect();
        let answer = Acquired::from_grant(grant, request, found);
        if let Acquired::Granted(grant) = &answer
            && !waits.is_empty()
        {
            self.await_fences(grant, &waits)?;
        }
        Ok(answer)
    }

    /// Sends the statements that wait for fences, and gives the lease back if they fail.
    fn await_fences(&mut self, grant: &Grant, waits: &[String]) -> Result<()> {
        let Err(error) = self.client.exchange_all(waits) else {
            return Ok(());
        };

        // By primary key, because a search by owner would wait for the fence too.
        let deletion = SQL.delete_locks_sql(&SQL.matches_grant_sql(grant));
        self.client.ask(deletion).map_err(sql::error_after_grant)?;
        Err(error)
    }

    /// Reads a key's rows once the server has applied all earlier commits of its cluster.
    fn latest_holders(&mut self, key: &Key) -> Result<Vec<Holder>> {
        let query = ReconnectingClient::select_locks_sql(&SQL.matches_keys_sql([key]));
        let rows = self
            .client
            .with_group_need(GroupNeed::Latest, |client| client.ask(query))?;
        read_holders(&rows)
    }
}

/// Turns a grant into one that must not start a job. Other answers stay as they are.
fn mark_contested(answer: Acquired) -> Acquired {
    match answer {
        Acquired::Granted(grant) => Acquired::Contested(grant, Vec::new()),
        other => other,
    }
}

fn is_true(result: &StatementResult) -> bool {
    result.cell(0) == Some(1)
}
