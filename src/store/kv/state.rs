//! The cells with a key's schedule, service and marks, and how to copy them from server to server.

use super::contract::{CellChange, CellName, Mutation, Snapshot};
use crate::lock::{ONCE_SLOT, ORDER_SLOT, Phase, SERVICE_SLOT, schedule_slots};
use crate::records::{Job, Mark, MarkKind};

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
    fn recency(self, snapshot: &Snapshot) -> Option<u64> {
        if let Self::Schedule = self {
            return Some(read_job(snapshot)?.last_ended_token().0);
        }

        let slot = *self.slots().first()?;
        let row = snapshot.rows().remove(&slot)?;
        if let Self::Service = self {
            // Any copy will do, because the service's next report brings it up to date.
            return Some(0);
        }

        let mark = Mark::read(row, snapshot.now_for_rules())?;
        Some(match mark.kind {
            MarkKind::Done => 0,
            MarkKind::Started(number) => number,
        })
    }

    /// Returns the slot in which a schedule's last run has left its success, while that counts.
    /// A job with an interval is skipped because of that row, and not because of its schedule.
    fn success_slot(self, snapshot: &Snapshot) -> Option<u16> {
        let Self::Schedule = self else {
            return None;
        };

        let token = self.recency(snapshot)?;
        let row = snapshot
            .rows()
            .into_values()
            .find(|row| row.phase == Phase::Done && row.grant.token.0 == token)?;
        Some(row.holder(snapshot.now_for_rules())?.grant.slot)
    }

    /// Returns a value that is highest for the server to copy from.
    pub(super) fn rank_as_copy_source(self, snapshot: &Snapshot) -> impl Ord + use<> {
        (
            self.recency(snapshot),
            self.success_slot(snapshot).is_some(),
        )
    }

    /// Returns whether `source` is newer than `target`, and overwriting `target` would lose nothing.
    fn supersedes(self, source: &Snapshot, target: &Snapshot) -> bool {
        if let Self::Schedule = self
            && let (Some(source), Some(target)) = (read_job(source), read_job(target))
        {
            return source.supersedes(&target);
        }
        self.recency(source) > self.recency(target)
    }

    /// Returns the changes that give a server the state of `source`, if that is later than its own.
    /// The cells keep their times, from which the last success is read.
    pub(super) fn changes_to_copy(self, source: &Snapshot, target: &Snapshot) -> Vec<CellChange> {
        // If both records are equally new, a missing success was removed on purpose, as by
        // `force-release`.
        if !self.supersedes(source, target) {
            return Vec::new();
        }

        let mut slots = self.slots();
        if let Some(slot) = self.success_slot(source)
            && target.cell(&CellName::Slot(slot)).is_none()
        {
            slots.push(slot);
        }

        let mut changes = Vec::new();
        for slot in slots {
            if let Some(cell) = source.cell(&CellName::Slot(slot)) {
                let restored = Mutation::Restored(cell.text.clone(), cell.mark, cell.made_at);
                changes.push(target.cell_change(cell.name.clone(), restored, None));
            }
        }
        changes
    }
}

fn read_job(snapshot: &Snapshot) -> Option<Job> {
    Job::from_rows(&snapshot.rows(), snapshot.now_for_rules())
}
