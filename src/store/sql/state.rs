//! What a store on a SQL server remembers between calls.

use std::mem;

use super::packet::{Exchange, Handle, StatementResult};
use super::server::{KeyRows, read_holders, read_row};
use crate::lock::{Ending, Entry, Grant};
use crate::store::Retention;

#[derive(Debug, Default)]
pub(crate) struct SqlState {
    pub(crate) retention: Retention,
    /// The history entry of an expired predecessor, until it is recorded.
    pub(crate) predecessor: Option<Entry>,
    /// Whether recording `predecessor` has been tried outside of a renewal or a release.
    pub(super) has_tried_predecessor: bool,
    pub(crate) has_found_history_full: bool,
    pub(crate) decision: DecidingRead,
    pub(super) run: RunRecords,
}

impl SqlState {
    /// Reads the key's `rows` after a grant, and the `expired` row that it has replaced. The
    /// grant counts even if they cannot be read.
    pub(crate) fn note_grant(
        &mut self,
        exchange: &Exchange,
        rows: Handle,
        expired: Option<Handle>,
    ) {
        let rows = exchange.get(rows);
        let rows_at_grant = rows.and_then(|rows| KeyRows::read(rows).ok().flatten());
        self.decision.mark_pending(rows_at_grant);

        let may_have_schedule = match rows.map(|rows| rows.read(read_row)) {
            Some(Ok(rows)) => rows.into_iter().any(|(row, _)| row.holds_schedule()),
            Some(Err(_)) | None => true,
        };
        self.run.begin(may_have_schedule);

        if let Some(expired) = expired.and_then(|handle| exchange.get(handle))
            && let Some(entry) = entry_for_expired_lease(expired, rows)
        {
            self.predecessor = Some(entry);
            self.has_tried_predecessor = false;
        }
    }
}

/// Returns the history entry of the `expired` lease, if there is one. The entry is written later,
/// but its end time must not be after the new grant in `rows`, or the history would show two
/// holders.
fn entry_for_expired_lease(
    expired: &StatementResult,
    rows: Option<&StatementResult>,
) -> Option<Entry> {
    let (expired_row, now) = expired.read(read_row).ok()?.pop()?;
    let predecessor = expired_row.holder(now)?;

    let holders = rows
        .and_then(|rows| read_holders(rows).ok())
        .unwrap_or_default();
    let successor = holders
        .iter()
        .find(|holder| holder.grant.slot == predecessor.grant.slot);
    let ended_at = match successor.and_then(|holder| holder.acquired_at) {
        Some(granted_at) => now.clock.min(granted_at),
        None => now.clock,
    };

    Some(Entry {
        ended_at: Some(ended_at),
        ..Entry::reported_by_others(&predecessor, Ending::Expired, None)
    })
}

/// The first read of a key's state after a grant, which decides whether the job runs.
#[derive(Debug, Default)]
pub(crate) struct DecidingRead {
    is_pending: bool,
    /// The key's rows, read right after the grant's commit. The decision can reuse them.
    rows_at_grant: Option<KeyRows>,
}

impl DecidingRead {
    fn mark_pending(&mut self, rows_at_grant: Option<KeyRows>) {
        self.is_pending = true;
        self.rows_at_grant = rows_at_grant;
    }

    pub(super) fn is_pending(&self) -> bool {
        self.is_pending
    }

    /// Returns the rows of the grant, once: any later call may have changed them.
    pub(super) fn take_rows(&mut self) -> Option<KeyRows> {
        self.rows_at_grant.take()
    }

    /// Makes the decision read the rows again, because they may be out of date.
    pub(crate) fn forget_rows(&mut self) {
        self.rows_at_grant = None;
    }

    pub(super) fn mark_done(&mut self) {
        self.is_pending = false;
    }
}

/// What has been written about the run of the last grant, so that nothing is written twice.
#[derive(Debug, Default)]
pub(super) struct RunRecords {
    /// Whether the key has a schedule in which this run is not yet recorded.
    is_missing_from_schedule: bool,
    /// Whether the release has yet to be tried together with the run's last records.
    may_combine_release: bool,
    /// The run whose release already wrote the context columns, if any. `keep_context` skips it.
    context_kept_for: Option<Grant>,
}

impl RunRecords {
    fn begin(&mut self, may_have_schedule: bool) {
        self.is_missing_from_schedule = may_have_schedule;
        self.may_combine_release = true;
    }

    pub(super) fn is_missing_from_schedule(&self) -> bool {
        self.is_missing_from_schedule
    }

    pub(super) fn note_recorded_in_schedule(&mut self) {
        self.is_missing_from_schedule = false;
    }

    /// Notes that the transaction which was to record the run has not succeeded.
    pub(super) fn note_recording_failed(&mut self) {
        self.is_missing_from_schedule = true;
    }

    /// Returns whether the release may be tried together with the last records: once for each grant.
    pub(super) fn claim_combined_release_attempt(&mut self) -> bool {
        mem::take(&mut self.may_combine_release)
    }

    /// Notes a combined release, and the run whose context it has dealt with, if any.
    pub(super) fn note_combined_release(&mut self, grant: Option<&Grant>) {
        self.context_kept_for = grant.cloned();
    }

    pub(super) fn has_kept_context_of(&self, grant: &Grant) -> bool {
        self.context_kept_for.as_ref() == Some(grant)
    }
}
