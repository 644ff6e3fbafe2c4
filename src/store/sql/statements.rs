//! Portable statements and conditions, which a store combines into packets or transactions.

use std::slice;
use std::time::Duration;

use super::dialect::{Assignment, Dialect, join, set_list};
use crate::lock::pause::{BLOCK_NEARLY_OVER, PAUSE_STALE_AFTER};
use crate::lock::{
    BLOCK_SLOT, Claimant, End, Entry, Grant, HOUR, Key, Kind, ORDER_SLOT, Owner, PAUSE_TTL,
    PauseChange, Pauser, Revive, Revocation, SHARED_SLOTS, SLOTS_MAX, Skip, Ttl, Waiter,
};
use crate::store::RunContext;
use crate::store::queue::WaiterAhead;
use crate::store::{SWEEP_BATCH_SIZE, WAITER_FORGOTTEN};

/// How many entries go at a time if the transaction locks nothing but old history.
const HISTORY_BATCH_SIZE: u32 = 1000;

/// Leases, where the server decides. These must agree with [`crate::lock::rules`].
impl Dialect {
    /// Matches a row that does not prevent a grant. The subtraction cannot overflow, whatever
    /// another program has written.
    pub(crate) fn is_free_sql(&self, success_counts: bool) -> String {
        self.is_free_qualified_sql("", success_counts)
    }

    /// Like `is_free_sql`, with the qualifier `row` before each column.
    pub(crate) fn is_free_qualified_sql(&self, row: &str, success_counts: bool) -> String {
        let Self { clock, now, .. } = self;
        let is_open = format!("{row}expire_at<={clock}-{row}delay_ms AND {row}keep_until<={clock}");
        if success_counts {
            format!("{is_open} AND ({row}state<>'done' OR {row}done_until<={now})")
        } else {
            is_open
        }
    }

    /// Matches the row of a grant while its lease is held.
    pub(crate) fn is_held_sql(&self, grant: &Grant, revive: Revive) -> String {
        let is_held = format!("{} AND state='held'", self.matches_grant_sql(grant));
        match revive {
            Revive::Allowed => is_held,
            Revive::Refused => format!("{is_held} AND expire_at>{}", self.clock),
        }
    }

    /// Matches the lease of a slot if it expired without a release.
    pub(crate) fn is_expired_sql(&self, key: &Key, slot: u16) -> String {
        let slot = self.matches_slot_sql(key, slot);
        let clock = self.clock;
        format!("{slot} AND state IN ('held','revoked') AND expire_at<={clock}")
    }

    /// Matches the row of a grant, unless its terms keep the slot closed after this end
    /// and the lease was not revoked.
    pub(crate) fn is_freed_by_sql(&self, grant: &Grant, end: End) -> String {
        let own = self.matches_grant_sql(grant);
        let Self { clock, now, .. } = self;
        let done = match end {
            End::Dropped => return own,
            End::Finished { succeeded: false } => String::new(),
            End::Finished { succeeded: true } => format!(" AND done_until<={now}"),
        };
        format!("{own} AND (state='revoked' OR (keep_until<={clock}{done}))")
    }

    /// Extends a lease. It always changes `renewals`, so that a matching row counts as
    /// affected, whatever the client flags.
    pub(crate) fn renew_sql(&self, grant: &Grant, ttl: Ttl, revive: Revive) -> String {
        let table = self.table("lock");
        let clock = self.clock;
        let ttl = ttl.as_millis();
        let which = self.is_held_sql(grant, revive);
        format!(
            "UPDATE {table} SET expire_at={clock}+{ttl}, ttl_ms={ttl}, renewals=renewals+1 \
             WHERE {which}"
        )
    }

    pub(crate) fn revoke_sql(&self, grant: &Grant, revocation: &Revocation) -> String {
        let table = self.table("lock");
        format!(
            "UPDATE {table} SET state='revoked', revoked_by={}, revoke_reason={} WHERE {}",
            self.text_literal(&revocation.by),
            self.optional_literal(revocation.reason.as_deref()),
            self.is_held_sql(grant, Revive::Refused)
        )
    }

    /// Ends a lease, but leaves its row, whose terms keep the slot closed.
    pub(crate) fn end_lease_keeping_row_sql(&self, grant: &Grant, succeeded: bool) -> String {
        let table = self.table("lock");
        let state = if succeeded { "done" } else { "released" };
        let clock = self.clock;
        let which = self.is_held_sql(grant, Revive::Allowed);
        format!(
            "UPDATE {table} SET state='{state}', expire_at=LEAST(expire_at,{clock}), \
             delay_ms=0 WHERE {which}"
        )
    }

    pub(crate) fn delete_locks_sql(&self, which: &str) -> String {
        format!("DELETE FROM {} WHERE {which}", self.table("lock"))
    }

    /// Inserts or updates the block of a key, with columns of the store's own.
    pub(crate) fn block_sql(
        &self,
        key: &Key,
        duration: Option<Duration>,
        by: &Claimant,
        own: &[Assignment],
    ) -> String {
        let mut row = self.block_columns(key, &Owner::generate(), duration, by, own);
        row.push(("ttl_ms", "0".to_owned()));

        // Key and slot stay the same.
        let changes = set_list(&row[2..]);
        self.upsert_sql(&self.table("lock"), "lock_key,slot", &row, &changes)
    }

    /// Returns the statements that do what [`PauseChange::apply`] does, with columns of the store's own.
    pub(crate) fn pause_statements(
        &self,
        key: &Key,
        change: PauseChange,
        by: &Pauser,
        own: &[Assignment],
    ) -> Vec<String> {
        let table = self.table("lock");
        let clock = self.clock;
        let slot = self.matches_slot_sql(key, BLOCK_SLOT);
        let owner = self.text_literal(by.owner.as_str());
        let is_own = format!("{slot} AND state='blocked' AND owner_id={owner}");

        match change {
            PauseChange::Place => {
                let mut row =
                    self.block_columns(key, &by.owner, Some(PAUSE_TTL), &by.claimant, own);
                row.push(("ttl_ms", self.millis(PAUSE_TTL)));
                let yields = format!(
                    "expire_at<={clock}+{} OR (ttl_ms>0 AND expire_at<={clock}-{}+ttl_ms)",
                    self.millis(BLOCK_NEARLY_OVER),
                    self.millis(PAUSE_STALE_AFTER)
                );

                // The first statement changes nothing in an existing row, but locks it.
                let no_change = format!("slot={BLOCK_SLOT}");
                let changes = set_list(&row[2..]);
                vec![
                    self.upsert_sql(&table, "lock_key,slot", &row, &no_change),
                    format!("UPDATE {table} SET {changes} WHERE {slot} AND ({yields})"),
                ]
            }
            PauseChange::Extend(duration) => {
                let duration = self.millis(duration);
                vec![format!(
                    "UPDATE {table} SET expire_at={clock}+{duration} WHERE {is_own}"
                )]
            }
            PauseChange::Remove => vec![self.delete_locks_sql(&is_own)],
        }
    }

    /// Returns the columns of a block that begins now, except `ttl_ms`. Key and slot come first.
    fn block_columns(
        &self,
        key: &Key,
        owner: &Owner,
        duration: Option<Duration>,
        by: &Claimant,
        own: &[Assignment],
    ) -> Vec<Assignment> {
        let expire_at = match duration {
            Some(duration) => format!("{}+{}", self.clock, self.millis(duration)),
            None => i64::MAX.to_string(),
        };

        let mut row = self.holder_columns(key, BLOCK_SLOT, owner, Kind::Block, by);
        row.extend_from_slice(own);
        row.extend([
            ("slots", "0".to_owned()),
            ("state", "'blocked'".to_owned()),
            ("expire_at", expire_at),
        ]);
        row
    }

    /// Matches the leases and blocks after a position in the primary key. It leaves out the
    /// records, because every key ever used with `--once` has a record.
    pub(crate) fn is_lease_after_sql(&self, position: Option<&(Key, u16)>) -> String {
        let shared = SHARED_SLOTS.start;
        let is_lease = format!(
            "(slot<{SLOTS_MAX} OR slot={BLOCK_SLOT} OR (slot>={shared} AND slot<{ORDER_SLOT}))"
        );
        let Some((key, slot)) = position else {
            return is_lease;
        };
        let key = self.text_literal(key.as_str());
        format!("lock_key>={key} AND (lock_key>{key} OR slot>{slot}) AND {is_lease}")
    }
}

/// Waiters.
impl Dialect {
    /// Inserts a waiter's row, with a column of the store's own, or updates its time.
    pub(crate) fn upsert_waiter_sql(&self, waiter: &Waiter, own: Option<Assignment>) -> String {
        let clock = self.clock;
        let mut row = vec![
            ("waiter_id", self.text_literal(waiter.id.as_str())),
            ("lock_key", self.text_literal(waiter.key.as_str())),
            ("since", format!("{clock}-{}", self.millis(waiter.waiting))),
            ("seen", clock.to_owned()),
            ("host", self.text_literal(&waiter.host)),
            ("pid", waiter.pid.to_string()),
            ("user_name", self.text_literal(&waiter.user)),
        ];
        if let Some(column) = own {
            row.push(column);
        }

        let changes = format!("seen={clock}");
        self.upsert_sql(&self.table("waiter"), "waiter_id", &row, &changes)
    }

    /// Matches the current waiters of a key, or of all keys.
    pub(crate) fn is_waiting_sql(&self, key: Option<&Key>) -> String {
        let clock = self.clock;
        let limit = self.millis(WAITER_FORGOTTEN);
        let is_recent = format!("{} AND seen>{clock}-{limit}", self.matches_keys_sql(key));
        if self.clock_restarts {
            format!("{is_recent} AND seen<={clock}")
        } else {
            is_recent
        }
    }

    pub(crate) fn select_waiters_sql(&self, key: Option<&Key>) -> String {
        let table = self.table("waiter");
        let clock = self.clock;
        let which = self.is_waiting_sql(key);
        format!(
            "SELECT *, {clock}-since AS waiting_ms FROM {table} WHERE {which} \
             ORDER BY lock_key, place"
        )
    }

    /// Matches those of these waiters that have not renewed their rows since they were read.
    pub(in crate::store) fn matches_unchanged_waiters_sql(
        &self,
        waiters: &[WaiterAhead],
    ) -> String {
        let each = waiters.iter().map(|waiter| {
            let id = self.text_literal(waiter.id.as_str());
            format!("(waiter_id={id} AND seen={})", waiter.version)
        });
        join(each, " OR ")
    }

    pub(crate) fn forget_waiters_sql(&self, ids: &[Owner]) -> String {
        let table = self.table("waiter");
        let ids = self.owner_list(ids);
        format!("DELETE FROM {table} WHERE waiter_id IN ({ids})")
    }
}

/// The history and the skip counters.
impl Dialect {
    /// Like [`Self::matches_keys_sql`], for entries that are ordered [by time](Self::order_by_time_sql).
    pub(super) fn matches_history_keys_sql(&self, keys: &[Key]) -> String {
        match keys {
            // The planner drops a column from the order if it equals a constant, but not for a list.
            [key] if self.orders_by_key => self.matches_keys_sql([key, key]),
            _ => self.matches_keys_sql(keys),
        }
    }

    pub(super) fn order_by_time_sql(&self, keys: &[Key], direction: &str) -> String {
        match keys {
            [_] if self.orders_by_key => format!("lock_key {direction}, ended_at {direction}"),
            _ => format!("ended_at {direction}"),
        }
    }

    pub(crate) fn keep_output_sql(&self, grant: &Grant, output: &str) -> String {
        self.update_entry_sql(grant, &[("output", self.text_literal(output))])
    }

    pub(crate) fn keep_context_sql(&self, grant: &Grant, context: &RunContext) -> String {
        self.update_entry_sql(grant, &self.context_columns(context))
    }

    pub(super) fn update_entry_sql(&self, grant: &Grant, columns: &[Assignment]) -> String {
        let table = self.table("history");
        let changes = set_list(columns);
        let which = self.matches_entry_sql(grant);
        format!("UPDATE {table} SET {changes} WHERE {which}")
    }

    /// Selects some entries of a key that are older than `keep`, the oldest first.
    /// The commands on the key have a query of their own, because one for both would have to sort.
    pub(crate) fn oldest_entries_queries(&self, key: &Key, keep: Duration) -> [String; 2] {
        let table = self.table("history");
        let before = self.time_ago_sql(keep);
        [key, &Entry::operator_commands_key(key)].map(|key| {
            let by_time = self.order_by_time_sql(slice::from_ref(key), "ASC");
            let key = self.matches_history_keys_sql(slice::from_ref(key));
            format!(
                "SELECT * FROM {table} WHERE {key} AND ended_at<{before} \
                 ORDER BY {by_time}, token LIMIT {SWEEP_BATCH_SIZE}"
            )
        })
    }

    /// Counts a skip, like [`crate::lock::Skips::counted`]. The token changes last, because
    /// in MySQL each assignment sees the results of those to its left.
    pub(crate) fn count_skip_sql(&self, skip: &Skip) -> String {
        let table = self.table("skip");
        let token = self.number(skip.token.0);
        let Self { now, greatest, .. } = self;

        let changes = format!(
            "skips={table}.skips+1, last_at={now}, \
             in_a_row=CASE WHEN {token}>{table}.token THEN 1 ELSE {table}.in_a_row+1 END, \
             token={greatest}({table}.token,{token})"
        );

        let row = [
            ("lock_key", self.text_literal(skip.key.as_str())),
            ("hour_at", format!("{now}-{now}%{HOUR}")),
            ("cause", self.text_literal(skip.cause.as_str())),
            ("token", token),
            ("skips", "1".to_owned()),
            ("in_a_row", "1".to_owned()),
            ("last_at", self.now.to_owned()),
        ];
        self.upsert_sql(&table, "lock_key,hour_at,cause", &row, &changes)
    }

    /// Deletes some skip counters of a key, or of all keys, that are older than `keep`.
    pub(crate) fn trim_skips_sql(&self, key: Option<&Key>, keep: Duration) -> String {
        let key = self.matches_keys_sql(key);
        let before = self.time_ago_sql(keep);
        let which = format!("{key} AND hour_at<{before}-{HOUR}");
        self.delete_batch_sql(
            "skip",
            "lock_key,hour_at,cause",
            &which,
            "hour_at",
            SWEEP_BATCH_SIZE,
        )
    }

    /// Deletes some waiters that are gone, and entries and counters older than `keep`.
    pub(crate) fn sweep_statements(&self, keep: Duration) -> [String; 3] {
        let is_gone = format!("NOT ({})", self.is_waiting_sql(None));
        [
            self.delete_batch_sql("waiter", "waiter_id", &is_gone, "place", SWEEP_BATCH_SIZE),
            self.delete_old_entries_sql(keep, SWEEP_BATCH_SIZE),
            self.trim_skips_sql(None, keep),
        ]
    }

    /// Deletes some entries and counters older than `keep`.
    pub(crate) fn sweep_history_statements(&self, keep: Duration) -> [String; 2] {
        [
            self.delete_old_entries_sql(keep, HISTORY_BATCH_SIZE),
            self.trim_skips_sql(None, keep),
        ]
    }

    fn delete_old_entries_sql(&self, keep: Duration, limit: u32) -> String {
        let is_old = format!("ended_at<{}", self.time_ago_sql(keep));
        self.delete_batch_sql("history", "token,owner_id", &is_old, "ended_at", limit)
    }

    fn delete_batch_sql(
        &self,
        table: &str,
        unique: &str,
        which: &str,
        order: &str,
        limit: u32,
    ) -> String {
        let table = self.table(table);
        let which = if self.limits_deletes {
            format!("{which} ORDER BY {order} LIMIT {limit}")
        } else {
            format!("({unique}) IN (SELECT {unique} FROM {table} WHERE {which} LIMIT {limit})")
        };
        format!("DELETE FROM {table} WHERE {which}")
    }
}
