//! Converts between dblock's rows and waiters, and what a key-value server stores.
//!
//! The server has one [`Cell`], a named string, for each slot in use and for each waiter. Its text
//! is JSON: a [`SlotRecord`] or a [`WaiterRecord`]. Beside the text, a cell has the times when it
//! was created and last renewed, and a sequence number, [`Cell::mark`], which is the fencing token
//! of a lease. The client does not know these before it writes. So the text has no token, and its
//! deadlines are offsets from those times.
//!
//! A [`Snapshot`] has the cells of one key. The methods here decode it, or build the
//! [`CellChange`]s that the caller then sends. None does any I/O.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::contract::{Cell, CellChange, CellName, Mutation, Snapshot};
use crate::lock::rules::{self, Rows};
use crate::lock::{
    Claimant, Grant, Holder, Kind, Now, Owner, Phase, Revocation, Row, Token, Waiter,
    is_state_slot, millis, to_millis,
};
use crate::store::WAITER_FORGOTTEN;
use crate::store::queue::WaiterAhead;

/// How long the server keeps a cell after its lease, so that `status` shows expired leases, and
/// holders that were late can renew them.
const KEEP_AFTER_END: Duration = Duration::from_secs(24 * 3600);

/// The server ends a lease by a timer of its own, which may run longer than our clock says. Until it
/// does, the lease is shown with this many milliseconds left.
const OVERDUE_REMAINING_MS: i64 = 500;

/// The token of a grant that is not stored yet. The real one is the new cell's sequence number.
pub(super) const UNKNOWN_TOKEN: Token = Token(0);

/// The text of a slot's cell, in JSON. Durations are in milliseconds.
///
/// Text written by another program parses as the default: a lease that never expires, which an
/// operator can see and remove.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct SlotRecord {
    owner: String,
    phase: String,
    kind: String,
    slots: u16,
    #[serde(flatten, with = "ClaimantFields")]
    claimant: Claimant,
    ttl: u64,
    renewals: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    revoked_by: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    /// From the last renewal to the end of the lease; `None` if it has none.
    lasts: Option<u64>,
    /// See [`Row::delay`].
    delay: i64,
    /// From the grant to [`Row::keep_until`]; 0 if the row has no such deadline.
    keep: i64,
    /// From the grant to [`Row::done_until`]; 0 if the row has no such deadline.
    done: i64,
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Claimant", default = "Claimant::default")]
struct ClaimantFields {
    host: String,
    pid: u32,
    user: String,
    command: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<String>,
}

/// The text of a waiter's cell.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct WaiterRecord {
    host: String,
    pid: u32,
    user: String,
    /// How long the waiter had waited when it created the cell, in milliseconds.
    waited: u64,
}

impl WaiterRecord {
    fn from_cell(cell: &Cell) -> Self {
        serde_json::from_str(&cell.text).unwrap_or_default()
    }
}

impl SlotRecord {
    fn from_row(row: &Row) -> Self {
        let lasts = match row.phase {
            Phase::Held | Phase::Revoked => Some(to_millis(row.ttl)),
            Phase::Released | Phase::Done => Some(0),
            Phase::Blocked if row.expires_at == i64::MAX => None,
            Phase::Blocked => {
                let block_ms = row.expires_at.saturating_sub(row.granted_at);
                Some(to_millis(millis(block_ms)))
            }
        };

        let revocation = row.revocation.as_ref();
        Self {
            owner: row.grant.owner.to_string(),
            phase: row.phase.as_str().to_owned(),
            kind: row.kind.as_str().to_owned(),
            slots: row.slots,
            claimant: row.claimant.clone(),
            ttl: to_millis(row.ttl),
            renewals: row.renewals,
            revoked_by: revocation.map(|revocation| revocation.by.clone()),
            reason: revocation.and_then(|revocation| revocation.reason.clone()),
            lasts,
            delay: row.delay,
            keep: deadline_to_offset(row.granted_at, row.keep_until),
            done: deadline_to_offset(row.granted_at, row.done_until),
        }
    }

    fn into_row(self, snapshot: &Snapshot, slot: u16, cell: &Cell) -> Row {
        let phase = Phase::from_store(&self.phase);
        let end = match self.lasts {
            Some(lasts_ms) => cell.renewed_at.saturating_add_unsigned(lasts_ms),
            None => i64::MAX,
        };
        let expires_at = if matches!(phase, Phase::Released | Phase::Done) {
            // A released lease must not come back for a reader whose clock is behind.
            end.min(snapshot.now)
        } else if cell.timer.is_some() && end <= snapshot.now {
            // The clock may have jumped. The lease is held until the server's own timer runs out.
            snapshot.now.saturating_add(OVERDUE_REMAINING_MS)
        } else {
            end
        };

        Row {
            grant: Grant {
                key: snapshot.key.clone(),
                slot,
                owner: Owner::from_store(self.owner),
                token: Token(cell.mark),
            },
            phase,
            kind: Kind::from_store(&self.kind),
            slots: self.slots,
            claimant: self.claimant,
            ttl: Duration::from_millis(self.ttl),
            renewals: self.renewals,
            revocation: Revocation::from_store(phase, self.revoked_by, self.reason),
            granted_at: cell.made_at,
            acquired_at: Some(cell.made_at),
            expires_at,
            delay: self.delay,
            keep_until: offset_to_deadline(cell.made_at, self.keep),
            done_until: offset_to_deadline(cell.made_at, self.done),
        }
    }
}

/// Converts a deadline such as [`Row::keep_until`] to milliseconds after the grant. In both forms,
/// 0 means that there is no deadline.
fn deadline_to_offset(granted_at: i64, end: i64) -> i64 {
    if end == 0 {
        0
    } else {
        end.saturating_sub(granted_at)
    }
}

/// The inverse of [`deadline_to_offset`].
fn offset_to_deadline(granted_at: i64, offset: i64) -> i64 {
    if offset == 0 {
        0
    } else {
        granted_at.saturating_add(offset)
    }
}

impl Snapshot {
    /// Returns the current time for the rules. The server has one clock for everything.
    pub(super) fn now_for_rules(&self) -> Now {
        Now {
            clock: self.now,
            day: self.now,
        }
    }

    /// Returns the slots as rows for the rules.
    pub(super) fn rows(&self) -> Rows {
        let mut rows = Rows::new();
        for cell in &self.cells {
            if let CellName::Slot(slot) = cell.name {
                let record: SlotRecord = serde_json::from_str(&cell.text).unwrap_or_default();
                rows.insert(slot, record.into_row(self, slot, cell));
            }
        }
        rows
    }

    pub(super) fn holders(&self) -> Vec<Holder> {
        rules::holders(&self.rows(), self.now_for_rules())
    }

    /// Returns the cells of either the active waiters or the stale ones. A waiter is stale once it
    /// has not renewed its cell for [`WAITER_FORGOTTEN`].
    pub(super) fn waiter_cells(&self, active: bool) -> impl Iterator<Item = (&Owner, &Cell)> {
        let is_active = |cell: &Cell| self.elapsed_since(cell.renewed_at) < WAITER_FORGOTTEN;
        self.cells.iter().filter_map(move |cell| match &cell.name {
            CellName::Waiter(id) if is_active(cell) == active => Some((id, cell)),
            _ => None,
        })
    }

    pub(super) fn elapsed_since(&self, time: i64) -> Duration {
        millis(self.now.saturating_sub(time))
    }

    /// Returns the cells of the active waiters in the order of their arrival.
    pub(super) fn queued_cells(&self) -> Vec<(&Owner, &Cell)> {
        let mut cells: Vec<_> = self.waiter_cells(true).collect();
        cells.sort_by_key(|(_, cell)| cell.mark);
        cells
    }

    /// Returns the active waiters in the order of their arrival.
    pub(super) fn waiters(&self) -> Vec<Waiter> {
        let mut waiters = Vec::new();
        for (id, cell) in self.queued_cells() {
            let record = WaiterRecord::from_cell(cell);
            waiters.push(Waiter {
                id: id.clone(),
                key: self.key.clone(),
                host: record.host,
                pid: record.pid,
                user: record.user,
                waiting: Duration::from_millis(record.waited) + self.elapsed_since(cell.made_at),
            });
        }
        waiters
    }

    /// Applies a rule to the rows. Returns its answer, and the changes that store what it has done.
    pub(super) fn apply<T>(&self, rule: impl FnOnce(&mut Rows, Now) -> T) -> (T, Vec<CellChange>) {
        let before = self.rows();
        let mut rows = before.clone();
        let answer = rule(&mut rows, self.now_for_rules());

        let mut changes = Vec::new();
        for slot in before.keys() {
            if !rows.contains_key(slot) {
                changes.push(self.cell_change(CellName::Slot(*slot), Mutation::Removed, None));
            }
        }
        for (slot, row) in &rows {
            let old = before.get(slot);
            if old != Some(row) {
                changes.push(self.slot_change(*slot, old, row));
            }
        }
        (answer, changes)
    }

    /// Returns the change that writes `row` to a slot in place of `old`.
    fn slot_change(&self, slot: u16, old: Option<&Row>, row: &Row) -> CellChange {
        let text = to_json(&SlotRecord::from_row(row));
        let is_same_grant = old.is_some_and(|old| old.grant == row.grant);
        let mutation = match (is_same_grant, row.phase) {
            (true, Phase::Held) => Mutation::Renewed(text),
            (true, _) => Mutation::Rewritten(text),
            (false, Phase::Held) if row.grant.token == UNKNOWN_TOKEN => Mutation::Granted(text),
            // A lease that already has a token was granted before, and keeps its token and time.
            (false, Phase::Held) => Mutation::Restored(text, row.grant.token.0, row.granted_at),
            (false, _) => Mutation::New(text),
        };

        let mut change = self.cell_change(CellName::Slot(slot), mutation, self.retention(row));
        if matches!(row.phase, Phase::Held | Phase::Revoked) {
            change.lease = Some(millis(row.expires_at.saturating_sub(self.now)));
        }
        change
    }

    /// Returns how long the server has to keep a row. `None` means forever.
    fn retention(&self, row: &Row) -> Option<Duration> {
        if row.expires_at == i64::MAX || is_state_slot(row.grant.slot) {
            return None;
        }

        let end = row
            .expires_at
            .saturating_add(row.delay)
            .max(row.keep_until)
            .max(row.done_until);
        Some(millis(end.saturating_sub(self.now)) + KEEP_AFTER_END)
    }

    /// Returns the change that adds a waiter to the queue, or keeps it there.
    pub(super) fn waiter_upsert(&self, waiter: &Waiter) -> CellChange {
        let name = CellName::Waiter(waiter.id.clone());
        let known = self.cell(&name).map(WaiterRecord::from_cell);
        let waited = match &known {
            Some(record) => record.waited,
            None => to_millis(waiter.waiting),
        };

        let text = to_json(&WaiterRecord {
            host: waiter.host.clone(),
            pid: waiter.pid,
            user: waiter.user.clone(),
            waited,
        });
        let mutation = match known {
            Some(_) => Mutation::Renewed(text),
            None => Mutation::New(text),
        };
        self.cell_change(name, mutation, Some(WAITER_FORGOTTEN))
    }

    /// Returns the changes that remove these waiters.
    pub(super) fn waiter_removals(&self, waiters: &[Owner]) -> Vec<CellChange> {
        waiters
            .iter()
            .map(|id| CellName::Waiter(id.clone()))
            .filter(|name| self.cell(name).is_some())
            .map(|name| self.cell_change(name, Mutation::Removed, None))
            .collect()
    }

    /// Returns the changes that remove the `overtaken` waiters, except those that have renewed their
    /// cells since, and so are alive. Left in the queue, a dead waiter would get the wake-ups that
    /// the next one needs, until its cell expires.
    pub(super) fn dead_waiter_removals(&self, overtaken: &[WaiterAhead]) -> Vec<CellChange> {
        let mut changes = Vec::new();
        for waiter in overtaken {
            let name = CellName::Waiter(waiter.id.clone());
            if self
                .cell(&name)
                .is_some_and(|cell| cell.version == waiter.version)
            {
                changes.push(self.cell_change(name, Mutation::Removed, None));
            }
        }
        changes
    }

    /// Returns a change of the cell `name`, which applies only if the cell is still as in this
    /// snapshot. The server then keeps the cell for `retention`, or forever if that is `None`.
    pub(super) fn cell_change(
        &self,
        name: CellName,
        to: Mutation,
        retention: Option<Duration>,
    ) -> CellChange {
        CellChange {
            expected: self.cell(&name).map(|cell| cell.version),
            name,
            to,
            keep: retention,
            lease: None,
        }
    }
}

/// Returns a record as JSON. Strings and integers cannot fail to serialize.
fn to_json(record: &impl Serialize) -> String {
    serde_json::to_string(record).unwrap_or_default()
}
