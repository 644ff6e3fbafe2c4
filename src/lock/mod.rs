//! The types of a lock: key, owner, token, TTL, request and holder. They are valid by
//! construction, so that no other module checks strings again.
//!
//! This module must not depend on the command line, SQL or any store.

mod answer;
mod calendar;
mod decision;
mod due;
mod grant;
mod history;
mod holder;
mod job;
mod journal;
mod key;
mod last_run;
mod ledger;
mod mark;
mod mismatch;
mod request;
mod row;
pub mod rules;
pub mod schedule;
pub(crate) mod schedule_state;
mod slots;
#[cfg(test)]
mod stored_format;
mod text_row;

pub use answer::{Acquired, End, Released, Renewed, Revive};
pub use calendar::Calendar;
pub(crate) use calendar::named_zone;
pub use decision::SkipReason;
#[deprecated = "use `SkipReason`"]
#[cfg_attr(not(whole_api), doc(hidden))]
pub use decision::SkipReason as Excuse;
pub(crate) use due::default_grace;
pub use due::{Due, Every};
pub use grant::{Grant, Owner, OwnerError, Token, Ttl, TtlError, to_millis};
pub use history::{Cause, Ending, Ends, Entry, HOUR, Query, Skip, Skips, skipped_in_a_row};
pub(crate) use holder::Who;
pub use holder::{Holder, Phase, Revocation, State, Waiter, foremost};
pub use key::{KEY_MAX_BYTES, Key, KeyError};
pub use request::{Claimant, Kind, Request, TEXT_MAX_CHARS, Terms, slot_of};
pub use row::{Moments, Now, Row, millis};
pub use schedule::Schedule;
pub use schedule_state::ScheduleState;
#[deprecated = "use `ScheduleState`"]
#[cfg_attr(not(whole_api), doc(hidden))]
pub use schedule_state::ScheduleState as Logbook;
pub use slots::{BLOCK_SLOT, SCHEDULE_SLOT, SLOTS_MAX};

pub(crate) use decision::Decision;
pub(crate) use job::Job;
pub(crate) use journal::Missed;
pub(crate) use ledger::{Ledger, Told};
pub(crate) use mark::{Condition, Mark, MarkCheck};
pub(crate) use mismatch::Mismatch;
pub(crate) use request::fit;
pub(crate) use schedule_state::{CheckIn, Stage};
pub(crate) use slots::{
    INTENT_SLOT, JOURNAL_SLOT, ONCE_SLOT, ORDER_SLOT, RETIRED_SLOTS, SHARED, SHARED_SLOTS,
    is_state_slot,
};
