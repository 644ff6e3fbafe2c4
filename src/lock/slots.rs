//! The slot numbers of a key, and what each range is for. They are a stored format.

use std::ops::Range;

/// The maximum number of slots per key.
pub const SLOTS_MAX: u16 = 1000;

/// The slot number reserved for a block.
pub const BLOCK_SLOT: u16 = u16::MAX;

/// The slot number reserved for a schedule.
pub const SCHEDULE_SLOT: u16 = u16::MAX - 1;

/// The slot of the row that holds a scheduled job's journal.
pub(crate) const JOURNAL_SLOT: u16 = SCHEDULE_SLOT - 1;

/// The slot of the row that remembers the success of `--once`.
pub(crate) const ONCE_SLOT: u16 = JOURNAL_SLOT - 1;

/// The slot of the row that remembers the highest `--order`.
pub(crate) const ORDER_SLOT: u16 = JOURNAL_SLOT - 2;

/// The slots of a scheduled job's other records. They lie below the slots of shared holders,
/// because version 0.2.1 treats only that lower range as state, and so leaves these rows alone.
pub(crate) const ORIGINS_SLOT: u16 = SHARED_SLOTS.start - 1;
pub(crate) const COVERAGE_SLOT: u16 = SHARED_SLOTS.start - 2;
pub(crate) const VARIANTS_SLOT: u16 = SHARED_SLOTS.start - 3;
pub(crate) const REPEATS_SLOT: u16 = SHARED_SLOTS.start - 4;
pub(crate) const RESOLUTION_SLOT: u16 = SHARED_SLOTS.start - 5;

/// The slot of the record of a service.
pub(crate) const SERVICE_SLOT: u16 = SHARED_SLOTS.start - 6;

/// The slot of the hosts that start a scheduled job.
pub(crate) const ROSTER_SLOT: u16 = SHARED_SLOTS.start - 7;

/// The slot of the crontab lines that declarations have replaced.
pub(crate) const MOVES_SLOT: u16 = SHARED_SLOTS.start - 8;

/// The slot of the real last success of a job whose runs may overlap.
pub(crate) const LATE_RUNS_SLOT: u16 = SHARED_SLOTS.start - 9;

/// The slot of the keys that a job's `--after` names.
pub(crate) const AFTER_SLOT: u16 = SHARED_SLOTS.start - 10;

/// The slots of the pages of a ledger, under the key of a recipient of alerts.
pub(crate) const LEDGER_SLOTS: Range<u16> = SLOTS_MAX..SERVICE_SLOT;

/// A record that has a slot of its own.
#[cfg_attr(
    not(any(feature = "mysql", feature = "postgres", feature = "sqlite")),
    expect(dead_code, reason = "only the SQL stores order their writes")
)]
struct RecordSlot {
    slot: u16,
    /// Whether the record is read and copied together with the schedule.
    of_schedule: bool,
    /// Whether `dblock retire` removes the record.
    retired: bool,
    /// The record's place among the writes of one change. All writers use this order, so they
    /// cannot deadlock.
    write: u8,
}

/// The journal is written before the schedule, because it is the row that others compete for, and a
/// run that the schedule already has is not recorded again. The coverage is written last, because it
/// hands its gaps over to the journal. The late runs come first, so that no reader finds a run that is
/// still going in the schedule without them.
#[rustfmt::skip]
const RECORDS: [RecordSlot; 14] = [
    RecordSlot { slot: SCHEDULE_SLOT,   of_schedule: true,  retired: true,  write: 8 },
    RecordSlot { slot: JOURNAL_SLOT,    of_schedule: true,  retired: true,  write: 7 },
    RecordSlot { slot: ORIGINS_SLOT,    of_schedule: true,  retired: true,  write: 4 },
    RecordSlot { slot: COVERAGE_SLOT,   of_schedule: true,  retired: true,  write: 9 },
    RecordSlot { slot: VARIANTS_SLOT,   of_schedule: true,  retired: true,  write: 3 },
    RecordSlot { slot: REPEATS_SLOT,    of_schedule: true,  retired: false, write: 2 },
    RecordSlot { slot: RESOLUTION_SLOT, of_schedule: true,  retired: true,  write: 1 },
    RecordSlot { slot: ONCE_SLOT,       of_schedule: false, retired: true,  write: 6 },
    RecordSlot { slot: ORDER_SLOT,      of_schedule: false, retired: true,  write: 5 },
    RecordSlot { slot: SERVICE_SLOT,    of_schedule: false, retired: true,  write: 10 },
    RecordSlot { slot: ROSTER_SLOT,     of_schedule: true,  retired: true,  write: 11 },
    RecordSlot { slot: MOVES_SLOT,      of_schedule: true,  retired: true,  write: 12 },
    RecordSlot { slot: LATE_RUNS_SLOT,  of_schedule: true,  retired: true,  write: 0 },
    RecordSlot { slot: AFTER_SLOT,      of_schedule: true,  retired: true,  write: 13 },
];

#[cfg(any(feature = "net", feature = "sqlite"))]
pub(crate) fn schedule_slots() -> impl Iterator<Item = u16> {
    RECORDS
        .iter()
        .filter(|record| record.of_schedule)
        .map(|record| record.slot)
}

pub(crate) fn retired_slots() -> impl Iterator<Item = u16> {
    RECORDS
        .iter()
        .filter(|record| record.retired)
        .map(|record| record.slot)
}

/// Returns a slot's place in the order of writes. The pages of a ledger come before all records.
#[cfg(any(feature = "mysql", feature = "postgres", feature = "sqlite"))]
pub(crate) fn write_order(slot: u16) -> u8 {
    RECORDS
        .iter()
        .find(|record| record.slot == slot)
        .map_or(0, |record| record.write)
}

/// The slot count that marks a lock as shared. No other lock can request this count, and no version
/// of dblock runs alongside a holder whose count differs from its own.
pub(crate) const SHARED_SLOT_COUNT: u16 = SLOTS_MAX + 1;

/// The slots of shared holders. The range is separate, so that the history shows whether a grant
/// was shared.
pub(crate) const SHARED_SLOTS: Range<u16> = 60_000..60_000 + SLOTS_MAX;

/// The slot of a writer's intent: a lease that keeps new shared holders out while the writer waits
/// for the current ones.
pub(crate) const INTENT_SLOT: u16 = SHARED_SLOTS.end;

/// Returns whether a slot holds the state of a job or of an alert, which never becomes obsolete.
pub(crate) fn is_state_slot(slot: u16) -> bool {
    (SLOTS_MAX..SHARED_SLOTS.start).contains(&slot)
        || RECORDS.iter().any(|record| record.slot == slot)
}
