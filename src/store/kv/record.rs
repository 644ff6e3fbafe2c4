//! The texts in cells: everything about a slot that the server does not add itself.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::contract::{Cell, CellChange, Mutation, Name, Snapshot};
use crate::lock::rules::{self, Rows};
use crate::lock::{
    Claimant, Grant, Holder, Kind, Now, Owner, Phase, Revocation, Row, Token, Waiter,
    is_state_slot, millis, to_millis,
};
use crate::store::WAITER_FORGOTTEN;

/// How long a cell stays after its end, so that `status` shows expired leases, and holders
/// that were late can renew them.
const LEFTOVER: Duration = Duration::from_secs(24 * 3600);

/// The milliseconds that a lease appears to have left if it has expired by the clock, but the
/// server's own timer still runs.
const OVERDUE: i64 = 500;

/// A placeholder token until the server has created the cell, whose mark is the token.
pub(super) const UNKNOWN: Token = Token(0);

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
    /// From the grant to [`Row::keep_until`] and [`Row::done_until`]; 0 if not asked for.
    keep: i64,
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
    /// The waiter's longest sleep after renewing the cell. Versions before 0.2.2 do not write this.
    #[serde(skip_serializing_if = "Option::is_none")]
    sleeps: Option<u64>,
}

impl WaiterRecord {
    fn of(cell: &Cell) -> Self {
        serde_json::from_str(&cell.text).unwrap_or_default()
    }
}

impl SlotRecord {
    fn of(row: &Row) -> Self {
        let revocation = row.revocation.as_ref();
        let since_grant = |end: i64| end.saturating_sub(row.granted_at);
        let term = |end| if end == 0 { 0 } else { since_grant(end) };
        let lasts = match row.phase {
            Phase::Held | Phase::Revoked => Some(to_millis(row.ttl)),
            Phase::Released | Phase::Done => Some(0),
            Phase::Blocked if row.expires_at == i64::MAX => None,
            Phase::Blocked => Some(to_millis(millis(since_grant(row.expires_at)))),
        };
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
            keep: term(row.keep_until),
            done: term(row.done_until),
        }
    }

    fn row(self, snapshot: &Snapshot, slot: u16, cell: &Cell) -> Row {
        let phase = Phase::from_store(&self.phase);
        let after_grant = |length| cell.made_at.saturating_add(length);
        let until = |term| if term == 0 { 0 } else { after_grant(term) };
        let lasts = |length| cell.renewed_at.saturating_add_unsigned(length);
        let expires_at = match self.lasts.map_or(i64::MAX, lasts) {
            // A released lease must not come back for a reader whose clock is behind.
            end if matches!(phase, Phase::Released | Phase::Done) => end.min(snapshot.now),
            end if cell.timer.is_some() && end <= snapshot.now => {
                snapshot.now.saturating_add(OVERDUE)
            }
            end => end,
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
            keep_until: until(self.keep),
            done_until: until(self.done),
        }
    }
}

impl Snapshot {
    /// Returns the current time for the rules. The server has one clock for everything.
    pub(super) fn moment(&self) -> Now {
        Now {
            clock: self.now,
            day: self.now,
        }
    }

    /// Returns the slots as rows for the rules.
    pub(super) fn rows(&self) -> Rows {
        let row = |cell: &Cell| match cell.name {
            Name::Slot(slot) => {
                let record: SlotRecord = serde_json::from_str(&cell.text).unwrap_or_default();
                Some((slot, record.row(self, slot, cell)))
            }
            Name::Waiter(_) => None,
        };
        self.cells.iter().filter_map(row).collect()
    }

    pub(super) fn holders(&self) -> Vec<Holder> {
        rules::holders(&self.rows(), self.moment())
    }

    /// Returns the cells of either the active waiters or the stale ones.
    pub(super) fn waiter_cells(&self, active: bool) -> impl Iterator<Item = (&Owner, &Cell)> {
        let is_active = |cell: &Cell| self.since(cell.renewed_at) < WAITER_FORGOTTEN;
        self.cells.iter().filter_map(move |cell| match &cell.name {
            Name::Waiter(id) if is_active(cell) == active => Some((id, cell)),
            _ => None,
        })
    }

    fn since(&self, time: i64) -> Duration {
        millis(self.now.saturating_sub(time))
    }

    /// Returns the cells of the active waiters that have arrived before this one, in that order.
    pub(super) fn waiters_ahead_of(&self, waiter: &Owner) -> Vec<&Cell> {
        let mut cells = Vec::from_iter(self.waiter_cells(true));
        cells.sort_by_key(|(_, cell)| cell.mark);
        let ahead = cells.into_iter().take_while(|(id, _)| *id != waiter);
        ahead.map(|(_, cell)| cell).collect()
    }

    /// Returns the waiters ahead of `waiter` that should be awake if the key is free after `slept`: the
    /// first in the queue, which a release wakes, and any whose sleep has timed out by then.
    pub(super) fn expected_to_stir(&self, waiter: &Owner, slept: Duration) -> Vec<Cell> {
        let is_awake = |cell: &Cell| {
            let sleeps = WaiterRecord::of(cell).sleeps.map(Duration::from_millis);
            sleeps.is_some_and(|sleeps| sleeps < self.since(cell.renewed_at) + slept)
        };
        let ahead = self.waiters_ahead_of(waiter).into_iter().enumerate();
        let expected = ahead.filter(|(place, cell)| *place == 0 || is_awake(cell));
        expected.map(|(_, cell)| cell.clone()).collect()
    }

    /// Returns the active waiters in the order of their arrival.
    pub(super) fn waiters(&self) -> Vec<Waiter> {
        let mut cells: Vec<_> = self.waiter_cells(true).collect();
        cells.sort_by_key(|(_, cell)| cell.mark);
        let waiters = cells.into_iter().map(|(id, cell)| {
            let record = WaiterRecord::of(cell);
            Waiter {
                id: id.clone(),
                key: self.key.clone(),
                host: record.host,
                pid: record.pid,
                user: record.user,
                waiting: Duration::from_millis(record.waited) + self.since(cell.made_at),
            }
        });
        waiters.collect()
    }

    /// Returns the changes that turn the slots into these rows.
    pub(super) fn changes(&self, rows: &Rows) -> Vec<CellChange> {
        let before = self.rows();
        let gone = before.keys().filter(|slot| !rows.contains_key(slot));
        let gone = gone.map(|slot| self.to(Name::Slot(*slot), Mutation::Removed, None));
        let differs = |(slot, row): &(&u16, &Row)| before.get(slot) != Some(row);
        let changed = rows.iter().filter(differs).map(|(slot, row)| {
            let text = text(&SlotRecord::of(row));
            let same = before.get(slot).is_some_and(|old| old.grant == row.grant);
            let to = match (same, row.phase) {
                (true, Phase::Held) => Mutation::Renewed(text),
                (true, _) => Mutation::Rewritten(text),
                (false, Phase::Held) if row.grant.token == UNKNOWN => Mutation::Granted(text),
                (false, Phase::Held) => Mutation::Restored(text, row.grant.token.0, row.granted_at),
                (false, _) => Mutation::New(text),
            };
            let is_lease = matches!(row.phase, Phase::Held | Phase::Revoked);
            let left = millis(row.expires_at.saturating_sub(self.now));
            CellChange {
                lease: is_lease.then_some(left),
                ..self.to(Name::Slot(*slot), to, self.retention(row))
            }
        });
        gone.chain(changed).collect()
    }

    /// Returns how long the server has to keep a row.
    fn retention(&self, row: &Row) -> Option<Duration> {
        let end = row.expires_at.saturating_add(row.delay);
        let end = end.max(row.keep_until).max(row.done_until);
        let lasts = row.expires_at == i64::MAX || is_state_slot(row.grant.slot);
        (!lasts).then(|| millis(end.saturating_sub(self.now)) + LEFTOVER)
    }

    /// Returns the change that adds a waiter to the queue, or keeps it there.
    pub(super) fn enqueue(&self, waiter: &Waiter, sleeps: Duration) -> CellChange {
        let name = Name::Waiter(waiter.id.clone());
        let known = self.cell(&name).map(WaiterRecord::of);
        let text = text(&WaiterRecord {
            host: waiter.host.clone(),
            pid: waiter.pid,
            user: waiter.user.clone(),
            waited: (known.as_ref()).map_or(to_millis(waiter.waiting), |known| known.waited),
            sleeps: Some(to_millis(sleeps)),
        });
        let to = match known {
            Some(_) => Mutation::Renewed(text),
            None => Mutation::New(text),
        };
        self.to(name, to, Some(WAITER_FORGOTTEN))
    }

    /// Returns the changes that remove these waiters.
    pub(super) fn without(&self, waiters: &[Owner]) -> Vec<CellChange> {
        let names = waiters.iter().map(|id| Name::Waiter(id.clone()));
        let known = names.filter(|name| self.cell(name).is_some());
        known
            .map(|name| self.to(name, Mutation::Removed, None))
            .collect()
    }

    /// Returns the changes that remove dead waiters: the `overtaken` ones whose cells are unchanged. A
    /// live waiter would have renewed its cell. A dead one would swallow each wake-up until its cell
    /// expires.
    pub(super) fn without_dead(&self, overtaken: &[Cell]) -> Vec<CellChange> {
        let is_unchanged = |old: &&Cell| {
            let now = self.cell(&old.name);
            now.is_some_and(|now| now.version == old.version)
        };
        let removal = |cell: &Cell| self.to(cell.name.clone(), Mutation::Removed, None);
        overtaken.iter().filter(is_unchanged).map(removal).collect()
    }

    pub(super) fn to(&self, name: Name, to: Mutation, keep: Option<Duration>) -> CellChange {
        CellChange {
            expected: self.cell(&name).map(|cell| cell.version),
            name,
            to,
            keep,
            lease: None,
        }
    }
}

/// Returns a record as JSON. Strings and integers cannot fail to serialize.
fn text(record: &impl Serialize) -> String {
    serde_json::to_string(record).unwrap_or_default()
}
