//! The texts in cells: everything about a slot that the server does not add itself.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::contract::{Cell, Change, Name, Seen, To};
use crate::lock::rules::Rows;
use crate::lock::{
    Claimant, Grant, Kind, Now, Owner, Phase, Revocation, Row, SCHEDULE_SLOT, Token, Waiter,
    millis, to_millis,
};
use crate::store::WAITER_FORGOTTEN;

/// How long a cell stays after its end, so that people see expired leases, and holders
/// that were late can renew them.
const LEFTOVER: Duration = Duration::from_secs(24 * 3600);

/// What seems to be left of a lease whose time is over by the clock, but not by the server's
/// own count, in milliseconds.
const OVERDUE: i64 = 500;

/// Stands for a token until the server has made the cell, whose mark is the token.
pub(super) const UNKNOWN: Token = Token(0);

/// The text of a slot's cell, in JSON. Durations are in milliseconds.
///
/// A text that another program wrote is the default: a lease without an end, which an
/// operator can see and remove.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct Record {
    owner: String,
    phase: String,
    kind: String,
    slots: u16,
    host: String,
    pid: u32,
    user: String,
    command: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    note: Option<String>,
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

/// The text of a waiter's cell.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct WaiterRecord {
    host: String,
    pid: u32,
    user: String,
    /// How long it had waited when it made the cell, in milliseconds.
    waited: u64,
}

/// Returns the moment `length` after `start`, or 0 if there is no length.
fn until(start: i64, length: i64) -> i64 {
    match length {
        0 => 0,
        length => start.saturating_add(length),
    }
}

/// Reverses [`until`].
fn since(start: i64, end: i64) -> i64 {
    match end {
        0 => 0,
        end => end.saturating_sub(start),
    }
}

impl Record {
    fn of(row: &Row) -> Self {
        let (who, revocation) = (&row.claimant, row.revocation.as_ref());
        let lasts = match row.phase {
            Phase::Held | Phase::Revoked => Some(to_millis(row.ttl)),
            Phase::Released | Phase::Done => Some(0),
            Phase::Blocked if row.expires_at == i64::MAX => None,
            Phase::Blocked => Some(to_millis(millis(
                row.expires_at.saturating_sub(row.granted_at),
            ))),
        };
        Self {
            owner: row.grant.owner.to_string(),
            phase: row.phase.as_str().to_owned(),
            kind: row.kind.as_str().to_owned(),
            slots: row.slots,
            host: who.host.clone(),
            pid: who.pid,
            user: who.user.clone(),
            command: who.command.clone(),
            note: who.note.clone(),
            ttl: to_millis(row.ttl),
            renewals: row.renewals,
            revoked_by: revocation.map(|revocation| revocation.by.clone()),
            reason: revocation.and_then(|revocation| revocation.reason.clone()),
            lasts,
            delay: row.delay,
            keep: since(row.granted_at, row.keep_until),
            done: since(row.granted_at, row.done_until),
        }
    }

    fn row(self, seen: &Seen, slot: u16, cell: &Cell) -> Row {
        let phase = Phase::from_store(&self.phase);
        let lasts = |length| cell.renewed_at.saturating_add_unsigned(length);
        let expires_at = match self.lasts.map_or(i64::MAX, lasts) {
            // What is released must not come back for a reader whose clock is behind.
            end if matches!(phase, Phase::Released | Phase::Done) => end.min(seen.now),
            end if cell.live && end <= seen.now => seen.now.saturating_add(OVERDUE),
            end => end,
        };
        Row {
            grant: Grant {
                key: seen.key.clone(),
                slot,
                owner: Owner::from_store(self.owner),
                token: Token(cell.mark),
            },
            phase,
            kind: Kind::from_store(&self.kind),
            slots: self.slots,
            claimant: Claimant {
                host: self.host,
                pid: self.pid,
                user: self.user,
                command: self.command,
                note: self.note,
            },
            ttl: Duration::from_millis(self.ttl),
            renewals: self.renewals,
            revocation: Revocation::from_store(phase, self.revoked_by, self.reason),
            granted_at: cell.made_at,
            acquired_at: Some(cell.made_at),
            expires_at,
            delay: self.delay,
            keep_until: until(cell.made_at, self.keep),
            done_until: until(cell.made_at, self.done),
        }
    }
}

impl Seen {
    /// Returns the moment for the rules. The server has one clock for everything.
    pub(super) fn moment(&self) -> Now {
        Now {
            clock: self.now,
            day: self.now,
        }
    }

    /// Returns the slots, as the rules know them.
    pub(super) fn rows(&self) -> Rows {
        let row = |cell: &Cell| match cell.name {
            Name::Slot(slot) => {
                let record: Record = serde_json::from_str(&cell.text).unwrap_or_default();
                Some((slot, record.row(self, slot, cell)))
            }
            Name::Waiter(_) => None,
        };
        self.cells.iter().filter_map(row).collect()
    }

    /// Returns those who still wait, in the order of their arrival.
    pub(super) fn waiters(&self) -> Vec<Waiter> {
        let mut found: Vec<(u64, Waiter)> = Vec::new();
        for cell in &self.cells {
            let Name::Waiter(id) = &cell.name else {
                continue;
            };
            if self.is_forgotten(cell) {
                continue;
            }
            let record: WaiterRecord = serde_json::from_str(&cell.text).unwrap_or_default();
            let waiter = Waiter {
                id: id.clone(),
                key: self.key.clone(),
                host: record.host,
                pid: record.pid,
                user: record.user,
                waiting: Duration::from_millis(record.waited)
                    + millis(self.now.saturating_sub(cell.made_at)),
            };
            found.push((cell.mark, waiter));
        }
        found.sort_by_key(|(mark, _)| *mark);
        found.into_iter().map(|(_, waiter)| waiter).collect()
    }

    fn is_forgotten(&self, cell: &Cell) -> bool {
        millis(self.now.saturating_sub(cell.renewed_at)) >= WAITER_FORGOTTEN
    }

    /// Returns those who waited, and have not come again.
    pub(super) fn gone(&self) -> Vec<Owner> {
        let cells = self.cells.iter().filter(|cell| self.is_forgotten(cell));
        let gone = cells.filter_map(|cell| match &cell.name {
            Name::Waiter(id) => Some(id.clone()),
            Name::Slot(_) => None,
        });
        gone.collect()
    }

    /// Returns the cell with this name.
    pub(super) fn cell(&self, name: &Name) -> Option<&Cell> {
        self.cells.iter().find(|cell| cell.name == *name)
    }

    /// Returns the changes that make these rows of those that were seen.
    pub(super) fn changes(&self, rows: &Rows) -> Vec<Change> {
        let before = self.rows();
        let gone = before.keys().filter(|slot| !rows.contains_key(slot));
        let gone = gone.map(|slot| self.to(Name::Slot(*slot), To::Removed, None));
        let changed = rows
            .iter()
            .filter(|(slot, row)| before.get(slot) != Some(row));
        let changed = changed.map(|(slot, row)| {
            let text = text(&Record::of(row));
            let same = before.get(slot).is_some_and(|old| old.grant == row.grant);
            let to = match (same, row.phase) {
                (true, Phase::Held) => To::Renewed(text),
                (true, _) => To::Rewritten(text),
                (false, Phase::Held) if row.grant.token == UNKNOWN => To::Granted(text),
                (false, Phase::Held) => To::Restored(text, row.grant.token.0, row.granted_at),
                (false, _) => To::New(text),
            };
            let is_lease = matches!(row.phase, Phase::Held | Phase::Revoked);
            let left = millis(row.expires_at.saturating_sub(self.now));
            Change {
                lease: is_lease.then_some(left),
                ..self.to(Name::Slot(*slot), to, self.rest(row))
            }
        });
        gone.chain(changed).collect()
    }

    /// Returns how long the server has to keep a row.
    fn rest(&self, row: &Row) -> Option<Duration> {
        let end = row.expires_at.saturating_add(row.delay);
        let end = end.max(row.keep_until).max(row.done_until);
        let lasts = row.expires_at == i64::MAX || row.grant.slot == SCHEDULE_SLOT;
        (!lasts).then(|| millis(end.saturating_sub(self.now)) + LEFTOVER)
    }

    /// Returns the change that shows a waiter, now or again.
    pub(super) fn show(&self, waiter: &Waiter) -> Change {
        let text = text(&WaiterRecord {
            host: waiter.host.clone(),
            pid: waiter.pid,
            user: waiter.user.clone(),
            waited: to_millis(waiter.waiting),
        });
        let name = Name::Waiter(waiter.id.clone());
        match self.cell(&name) {
            Some(cell) => {
                let to = To::Renewed(cell.text.clone());
                self.to(name, to, Some(WAITER_FORGOTTEN))
            }
            None => self.to(name, To::New(text), Some(WAITER_FORGOTTEN)),
        }
    }

    /// Returns the changes that remove these waiters.
    pub(super) fn without(&self, waiters: &[Owner]) -> Vec<Change> {
        let names = waiters.iter().map(|id| Name::Waiter(id.clone()));
        let known = names.filter(|name| self.cell(name).is_some());
        known.map(|name| self.to(name, To::Removed, None)).collect()
    }

    fn to(&self, name: Name, to: To, keep: Option<Duration>) -> Change {
        Change {
            expected: self.cell(&name).map(|cell| cell.version),
            name,
            to,
            keep,
            lease: None,
        }
    }
}

/// Returns a record as JSON. Its texts and numbers always have such a form.
fn text(record: &impl Serialize) -> String {
    serde_json::to_string(record).unwrap_or_default()
}
