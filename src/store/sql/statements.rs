//! Portable statements and conditions, which a store combines into packets or transactions.

use std::time::Duration;

use super::dialect::{Assignment, Dialect};
use crate::lock::{End, Grant, HOUR, Key, Owner, Revive, Revocation, Skip, Ttl, Waiter};
use crate::store::{SWEEP, WAITER_FORGOTTEN};

/// Leases, where the server decides. These must agree with [`crate::lock::rules`].
impl Dialect {
    /// Matches a row that does not prevent a grant. The differences stay in range
    /// whatever another program has written.
    pub(crate) fn is_free(&self, success_counts: bool) -> String {
        let Self { clock, now, .. } = self;
        let is_open = format!("expire_at<={clock}-delay_ms AND keep_until<={clock}");
        match success_counts {
            true => format!("{is_open} AND (state<>'done' OR done_until<={now})"),
            false => is_open,
        }
    }

    /// Matches the row of a grant while its lease is held.
    pub(crate) fn is_held(&self, grant: &Grant, revive: Revive) -> String {
        let is_held = format!("{} AND state='held'", self.of_grant(grant));
        match revive {
            Revive::Allowed => is_held,
            Revive::Refused => format!("{is_held} AND expire_at>{}", self.clock),
        }
    }

    /// Matches the row of a grant, unless its terms keep the slot closed after this end
    /// and the lease was not revoked.
    pub(crate) fn is_freed_by(&self, grant: &Grant, end: End) -> String {
        let (own, Self { clock, now, .. }) = (self.of_grant(grant), self);
        let done = match end {
            End::Dropped => return own,
            End::Finished { succeeded: false } => String::new(),
            End::Finished { succeeded: true } => format!(" AND done_until<={now}"),
        };
        format!("{own} AND (state='revoked' OR (keep_until<={clock}{done}))")
    }

    /// Extends a lease. It always changes `renewals`, so that a matching row counts as
    /// affected, whatever the client flags.
    pub(crate) fn renew(&self, grant: &Grant, ttl: Ttl, revive: Revive) -> String {
        let (clock, ttl, which) = (self.clock, ttl.as_millis(), self.is_held(grant, revive));
        format!(
            "UPDATE dblock_lock SET expire_at={clock}+{ttl}, ttl_ms={ttl}, renewals=renewals+1 \
             WHERE {which}"
        )
    }

    pub(crate) fn revoke(&self, grant: &Grant, revocation: &Revocation) -> String {
        format!(
            "UPDATE dblock_lock SET state='revoked', revoked_by={}, revoke_reason={} WHERE {}",
            self.text(&revocation.by),
            self.optional(revocation.reason.as_deref()),
            self.is_held(grant, Revive::Refused)
        )
    }

    /// Ends a lease, but leaves its row, whose terms keep the slot closed.
    pub(crate) fn close(&self, grant: &Grant, succeeded: bool) -> String {
        let state = if succeeded { "done" } else { "released" };
        let (clock, which) = (self.clock, self.is_held(grant, Revive::Allowed));
        format!(
            "UPDATE dblock_lock SET state='{state}', expire_at=LEAST(expire_at,{clock}), \
             delay_ms=0 WHERE {which}"
        )
    }

    /// Matches the rows after a position in the primary key.
    pub(crate) fn is_after(&self, position: Option<&(Key, u16)>) -> String {
        position.map_or("TRUE".to_owned(), |(key, slot)| {
            let key = self.text(key.as_str());
            format!("lock_key>={key} AND (lock_key>{key} OR slot>{slot})")
        })
    }
}

/// Waiters.
impl Dialect {
    /// Inserts a waiter's row, with a column of the store's own, or updates its time.
    pub(crate) fn show_waiter(&self, waiter: &Waiter, own: Option<Assignment>) -> String {
        let clock = self.clock;
        let mut row = vec![
            ("waiter_id", self.text(waiter.id.as_str())),
            ("lock_key", self.text(waiter.key.as_str())),
            ("since", format!("{clock}-{}", self.millis(waiter.waiting))),
            ("seen", clock.to_owned()),
            ("host", self.text(&waiter.host)),
            ("pid", waiter.pid.to_string()),
            ("user_name", self.text(&waiter.user)),
        ];
        row.extend(own);
        self.upsert("dblock_waiter", "waiter_id", &row, &format!("seen={clock}"))
    }

    /// Matches the current waiters of a key, or of all keys.
    pub(crate) fn is_waiting(&self, key: Option<&Key>) -> String {
        let (clock, limit) = (self.clock, self.millis(WAITER_FORGOTTEN));
        let is_recent = format!("{} AND seen>{clock}-{limit}", self.of_keys(key));
        match self.clock_restarts {
            true => format!("{is_recent} AND seen<={clock}"),
            false => is_recent,
        }
    }

    pub(crate) fn waiters(&self, key: Option<&Key>) -> String {
        let (clock, which) = (self.clock, self.is_waiting(key));
        format!(
            "SELECT *, {clock}-since AS waiting_ms FROM dblock_waiter WHERE {which} \
             ORDER BY lock_key, place"
        )
    }

    pub(crate) fn forget_waiters(&self, ids: &[Owner]) -> String {
        let ids = self.owners(ids);
        format!("DELETE FROM dblock_waiter WHERE waiter_id IN ({ids})")
    }
}

/// The history and the skip counters.
impl Dialect {
    pub(crate) fn keep_output(&self, grant: &Grant, output: &str) -> String {
        let (output, which) = (self.text(output), self.of_entry(grant));
        format!("UPDATE dblock_history SET output={output} WHERE {which}")
    }

    /// Selects some entries of a key that are older than `keep`, the oldest first.
    pub(crate) fn oldest(&self, key: &Key, keep: Duration) -> String {
        let (key, before) = (self.of_keys([key]), self.ago(keep));
        format!(
            "SELECT * FROM dblock_history WHERE {key} AND ended_at<{before} \
             ORDER BY ended_at, token LIMIT {SWEEP}"
        )
    }

    /// Counts a skip, like [`crate::lock::Skips::counted`]. The token changes last, because
    /// in MySQL each assignment sees the results of those to its left.
    pub(crate) fn count_skip(&self, skip: &Skip) -> String {
        let (token, Self { now, greatest, .. }) = (self.number(skip.token.0), self);
        let changes = format!(
            "skips=dblock_skip.skips+1, last_at={now}, \
             in_a_row=CASE WHEN {token}>dblock_skip.token THEN 1 ELSE dblock_skip.in_a_row+1 END, \
             token={greatest}(dblock_skip.token,{token})"
        );
        let row = [
            ("lock_key", self.text(skip.key.as_str())),
            ("hour_at", format!("{now}-{now}%{HOUR}")),
            ("cause", self.text(skip.cause.as_str())),
            ("token", token),
            ("skips", "1".to_owned()),
            ("in_a_row", "1".to_owned()),
            ("last_at", self.now.to_owned()),
        ];
        self.upsert("dblock_skip", "lock_key,hour_at,cause", &row, &changes)
    }

    /// Deletes some skip counters of a key, or of all keys, that are older than `keep`.
    pub(crate) fn trim_skips(&self, key: Option<&Key>, keep: Duration) -> String {
        let (key, before) = (self.of_keys(key), self.ago(keep));
        let which = format!("{key} AND hour_at<{before}-{HOUR}");
        self.delete_some("dblock_skip", "lock_key,hour_at,cause", &which, "hour_at")
    }

    /// Deletes some waiters that are gone, and entries and counters older than `keep`.
    pub(crate) fn sweep(&self, keep: Duration) -> [String; 3] {
        let is_gone = format!("NOT ({})", self.is_waiting(None));
        let is_old = format!("ended_at<{}", self.ago(keep));
        [
            self.delete_some("dblock_waiter", "waiter_id", &is_gone, "place"),
            self.delete_some("dblock_history", "token,owner_id", &is_old, "ended_at"),
            self.trim_skips(None, keep),
        ]
    }

    fn delete_some(&self, table: &str, unique: &str, which: &str, order: &str) -> String {
        let which = match self.limits_deletes {
            true => format!("{which} ORDER BY {order} LIMIT {SWEEP}"),
            false => {
                format!("({unique}) IN (SELECT {unique} FROM {table} WHERE {which} LIMIT {SWEEP})")
            }
        };
        format!("DELETE FROM {table} WHERE {which}")
    }
}
