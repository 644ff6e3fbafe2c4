//! The types of a lock: key, owner, token, TTL, request and holder. They are valid by
//! construction.

// This module must not depend on the command line, SQL or any store.

mod answer;
mod demand;
mod grant;
mod history;
mod holder;
mod key;
mod request;
mod row;
pub mod rules;
mod slots;
mod time_limit;

pub use answer::{Acquired, End, Released, Renewed, Revive};
pub(crate) use demand::Demand;
pub use grant::{Grant, Owner, OwnerError, Token, Ttl, TtlError, to_millis};
pub use history::{Cause, Ending, Ends, Entry, HOUR, Query, Skip, Skips, skipped_in_a_row};
pub(crate) use holder::HolderDisplay;
pub use holder::{Holder, Phase, Revocation, State, Waiter, foremost};
pub use key::{KEY_MAX_BYTES, Key, KeyError};
pub(crate) use request::fit_to_column;
pub use request::{Claimant, Kind, Request, TEXT_MAX_CHARS, Terms, slot_of};
pub use row::{Moments, Now, Row, millis};
#[cfg(any(feature = "net", feature = "sqlite"))]
pub(crate) use slots::schedule_slots;
#[cfg(any(feature = "mysql", feature = "postgres", feature = "sqlite"))]
pub(crate) use slots::write_order;
pub use slots::{BLOCK_SLOT, SCHEDULE_SLOT, SLOTS_MAX};
pub(crate) use slots::{
    COVERAGE_SLOT, INTENT_SLOT, JOURNAL_SLOT, LEDGER_SLOTS, ONCE_SLOT, ORDER_SLOT, ORIGINS_SLOT,
    REPEATS_SLOT, RESOLUTION_SLOT, SERVICE_SLOT, SHARED_SLOT_COUNT, SHARED_SLOTS, VARIANTS_SLOT,
    is_state_slot, retired_slots,
};
pub(crate) use time_limit::TimeLimit;

// These are the public paths of types that `schedule/` defines. dblock imports them from there.
#[deprecated = "use `ScheduleState`"]
#[cfg_attr(not(whole_api), doc(hidden))]
pub use crate::schedule::ScheduleState as Logbook;
#[deprecated = "use `SkipReason`"]
#[cfg_attr(not(whole_api), doc(hidden))]
pub use crate::schedule::SkipReason as Excuse;
pub use crate::schedule::{
    Calendar, Every, Schedule, ScheduleState, ScheduledStart as Due, SkipReason,
};

/// The schedule of a key: the interval of its job, and the last success.
pub mod schedule {
    pub use super::SCHEDULE_SLOT;
    pub use crate::records::retire;
    pub use crate::schedule::last_success::{Schedule, note_end};
}
