//! The cells in which a key remembers something, and how to copy them from server to server.

use super::contract::{Cell, Change, Mutation, Name, Snapshot};
use crate::lock::{JOURNAL_SLOT, Mark, ONCE_SLOT, ORDER_SLOT, SCHEDULE_SLOT, ScheduleState};

/// Something that a key remembers.
#[derive(Clone, Copy)]
pub(super) enum Memory {
    Once,
    Order,
    Schedule,
}

impl Memory {
    pub(super) const ALL: [Self; 3] = [Self::Once, Self::Order, Self::Schedule];

    fn slots(self) -> &'static [u16] {
        match self {
            Self::Once => &[ONCE_SLOT],
            Self::Order => &[ORDER_SLOT],
            Self::Schedule => &[SCHEDULE_SLOT, JOURNAL_SLOT],
        }
    }

    /// Returns a number that is higher for a later state, or `None` if a server has none. A server
    /// that has lost its data may have begun anew, with a lower build or a schedule without runs.
    pub(super) fn rank(self, seen: &Snapshot) -> Option<u64> {
        let (rows, now) = (seen.rows(), seen.moment());
        if let Self::Schedule = self {
            return Some(ScheduleState::of(&rows, now)?.last_token());
        }
        let mark = rows.get(self.slots().first()?)?.clone().as_mark(now)?;
        Some(match Mark::of(&mark)? {
            Mark::Done => 0,
            Mark::Started(number) => number,
        })
    }

    /// Returns the changes that give a server the state of `source`, if that is later than its own.
    /// The cells keep their times, from which the last success is read.
    pub(super) fn copy(self, source: &Snapshot, target: &Snapshot) -> Vec<Change> {
        if self.rank(source) <= self.rank(target) {
            return Vec::new();
        }
        let copy = |cell: &Cell| {
            let restored = Mutation::Restored(cell.text.clone(), cell.mark, cell.made_at);
            target.to(cell.name.clone(), restored, None)
        };
        let cells = self
            .slots()
            .iter()
            .filter_map(|slot| source.cell(&Name::Slot(*slot)));
        cells.map(copy).collect()
    }
}
