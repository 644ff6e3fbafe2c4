//! The types of a lock: key, owner, token, grant and holder. They are valid by construction.

// This module must not depend on the command line, SQL or any store.

pub(crate) mod answer;
mod demand;
pub(crate) mod grant;
pub(crate) mod history;
mod holder;
pub(crate) mod key;
pub(crate) mod pause;
pub(crate) mod request;
pub(crate) mod row;
pub(crate) mod rules;
pub(crate) mod slots;
mod time_limit;

pub use grant::{Grant, Owner, OwnerError, Token, TtlError};
pub use history::Entry;
pub use holder::{Holder, Revocation, State, Waiter};
pub use key::{Key, KeyError};
pub use request::{Claimant, Kind};

pub(crate) use answer::{Acquired, End, Released, Renewed, Revive};
pub(crate) use demand::Demand;
pub(crate) use grant::{Ttl, VERSION, to_millis};
pub(crate) use history::{Cause, Ending, Ends, HOUR, Query, Skip, Skips, skipped_in_a_row};
pub(crate) use holder::HolderDisplay;
pub(crate) use holder::{Phase, foremost};
pub(crate) use pause::{PAUSE_TTL, PauseChange, Pauser};
pub(crate) use request::fit_to_column;
pub(crate) use request::{Request, TEXT_MAX_CHARS, Terms, slot_of};
pub(crate) use row::{Now, Row, millis};
#[cfg(any(feature = "net", feature = "sqlite"))]
pub(crate) use slots::schedule_slots;
#[cfg(any(feature = "mysql", feature = "postgres", feature = "sqlite"))]
pub(crate) use slots::write_order;
pub(crate) use slots::{
    AFTER_SLOT, COVERAGE_SLOT, INTENT_SLOT, JOURNAL_SLOT, LATE_RUNS_SLOT, LEDGER_SLOTS, MOVES_SLOT,
    ONCE_SLOT, ORDER_SLOT, ORIGINS_SLOT, REPEATS_SLOT, RESOLUTION_SLOT, ROSTER_SLOT, SERVICE_SLOT,
    SHARED_SLOT_COUNT, SHARED_SLOTS, VARIANTS_SLOT, is_state_slot, retired_slots,
};
pub(crate) use slots::{BLOCK_SLOT, SCHEDULE_SLOT, SLOTS_MAX};
pub(crate) use time_limit::TimeLimit;
