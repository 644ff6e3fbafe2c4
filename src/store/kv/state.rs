//! The cells with a key's schedule, service and marks, and how to copy them from server to server.

use super::contract::{CellChange, CellName, Mutation, Snapshot};
use crate::lock::rules::Rows;
use crate::lock::{ONCE_SLOT, ORDER_SLOT, Phase, SERVICE_SLOT, schedule_slots};
use crate::records::{Job, Mark, MarkKind};

/// One server's copy of a key. It is decoded once, because each is compared with all others.
#[derive(Clone)]
pub(super) struct ServerCopy {
    snapshot: Snapshot,
    rows: Rows,
    job: Option<Job>,
}

impl ServerCopy {
    pub(super) fn new(snapshot: Snapshot) -> Self {
        let rows = snapshot.rows();
        let job = Job::from_rows(&rows, snapshot.now_for_rules());
        Self {
            snapshot,
            rows,
            job,
        }
    }
}

/// A kind of record that a key keeps.
#[derive(Clone, Copy)]
pub(super) enum RecordKind {
    Once,
    Order,
    Schedule,
    Service,
}

impl RecordKind {
    pub(super) const ALL: [Self; 4] = [Self::Once, Self::Order, Self::Schedule, Self::Service];

    fn slots(self) -> Vec<u16> {
        match self {
            Self::Once => vec![ONCE_SLOT],
            Self::Order => vec![ORDER_SLOT],
            Self::Schedule => schedule_slots().collect(),
            Self::Service => vec![SERVICE_SLOT],
        }
    }

    /// Returns a number that is higher for a newer record, or `None` if the server has no record. A
    /// server that has lost its data may have a lower `--order` number, or a schedule without runs.
    fn recency(self, copy: &ServerCopy) -> Option<u64> {
        if let Self::Schedule = self {
            return Some(copy.job.as_ref()?.last_ended_token().0);
        }

        let slot = *self.slots().first()?;
        let row = copy.rows.get(&slot)?;
        if let Self::Service = self {
            // Any copy will do, because the service's next report brings it up to date.
            return Some(0);
        }

        let mark = Mark::read(row.clone(), copy.snapshot.now_for_rules())?;
        Some(match mark.kind {
            MarkKind::Done => 0,
            MarkKind::Started(number) => number,
        })
    }

    /// Returns the slot in which a schedule's last run has left its success, while that counts.
    /// A job with an interval is skipped because of that row, and not because of its schedule.
    fn success_slot(self, copy: &ServerCopy) -> Option<u16> {
        let Self::Schedule = self else {
            return None;
        };

        let token = self.recency(copy)?;
        let row = copy
            .rows
            .values()
            .find(|row| row.phase == Phase::Done && row.grant.token.0 == token)?;
        Some(
            row.clone()
                .holder(copy.snapshot.now_for_rules())?
                .grant
                .slot,
        )
    }

    /// Returns a value that is highest for the server to copy from.
    pub(super) fn rank_as_copy_source(self, copy: &ServerCopy) -> impl Ord + use<> {
        (self.recency(copy), self.success_slot(copy).is_some())
    }

    /// Returns whether `source` is newer than `target`, and overwriting `target` would lose nothing.
    fn supersedes(self, source: &ServerCopy, target: &ServerCopy) -> bool {
        if let Self::Schedule = self
            && let (Some(source), Some(target)) = (&source.job, &target.job)
        {
            return source.supersedes(target);
        }
        self.recency(source) > self.recency(target)
    }

    /// Returns the changes that give a server the state of `source`, if that is later than its own.
    /// The cells keep their times, from which the last success is read.
    pub(super) fn changes_to_copy(
        self,
        source: &ServerCopy,
        target: &ServerCopy,
    ) -> Vec<CellChange> {
        // If both records are equally new, a missing success was removed on purpose, as by
        // `force-release`.
        if !self.supersedes(source, target) {
            return Vec::new();
        }

        let mut slots = self.slots();
        if let Some(slot) = self.success_slot(source)
            && target.snapshot.cell(&CellName::Slot(slot)).is_none()
        {
            slots.push(slot);
        }

        let mut changes = Vec::new();
        for slot in slots {
            if let Some(cell) = source.snapshot.cell(&CellName::Slot(slot)) {
                let restored = Mutation::Restored(cell.text.clone(), cell.mark, cell.made_at);
                changes.push(
                    target
                        .snapshot
                        .cell_change(cell.name.clone(), restored, None),
                );
            }
        }
        changes
    }
}
