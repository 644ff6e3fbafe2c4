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

/// The slots of further records of a scheduled job. They lie below those of shared holders,
/// because version 0.2.1 takes only that range for state, and so leaves them alone.
pub(crate) const ORIGINS_SLOT: u16 = SHARED_SLOTS.start - 1;
pub(crate) const COVERAGE_SLOT: u16 = SHARED_SLOTS.start - 2;
pub(crate) const VARIANTS_SLOT: u16 = SHARED_SLOTS.start - 3;
pub(crate) const REPEATS_SLOT: u16 = SHARED_SLOTS.start - 4;
pub(crate) const RESOLUTION_SLOT: u16 = SHARED_SLOTS.start - 5;

/// The slots of the pages of a ledger, under the key of a receiver of alerts.
pub(crate) const LEDGER_SLOTS: Range<u16> = SLOTS_MAX..RESOLUTION_SLOT;

/// The slots of all records of a scheduled job.
#[cfg(any(feature = "net", feature = "sqlite"))]
pub(crate) const SCHEDULE_SLOTS: [u16; 7] = [
    SCHEDULE_SLOT,
    JOURNAL_SLOT,
    ORIGINS_SLOT,
    COVERAGE_SLOT,
    VARIANTS_SLOT,
    REPEATS_SLOT,
    RESOLUTION_SLOT,
];

/// The slots that `dblock retire` clears.
pub(crate) const RETIRED_SLOTS: [u16; 8] = [
    SCHEDULE_SLOT,
    JOURNAL_SLOT,
    ORIGINS_SLOT,
    COVERAGE_SLOT,
    VARIANTS_SLOT,
    RESOLUTION_SLOT,
    ONCE_SLOT,
    ORDER_SLOT,
];

/// The number of slots that a shared lock claims to have. No other lock can ask for it, and no
/// version of dblock runs beside a holder with another number.
pub(crate) const SHARED: u16 = SLOTS_MAX + 1;

/// The slots of shared holders. They have their own, so that a grant shows its kind in the history.
pub(crate) const SHARED_SLOTS: Range<u16> = 60_000..60_000 + SLOTS_MAX;

/// The slot of a writer's intent: a lease that keeps new shared holders out while the writer waits
/// for those that are there.
pub(crate) const INTENT_SLOT: u16 = SHARED_SLOTS.end;

/// Returns whether a slot holds the state of a job or of an alert, which never becomes obsolete.
pub(crate) fn is_state_slot(slot: u16) -> bool {
    (SLOTS_MAX..SHARED_SLOTS.start).contains(&slot) || RETIRED_SLOTS.contains(&slot)
}
