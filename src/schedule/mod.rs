//! The rules of scheduled jobs, as pure functions: which due time a start belongs to, whether it
//! has to run the job, what is recorded about it, and when the job is overdue.

mod calendar;
mod decision;
mod due;
mod identity;
mod journal;
pub(crate) mod last_success;
mod mismatch;
mod note;
pub(crate) mod state;
#[cfg(test)]
mod stored_format;

pub use calendar::Calendar;
pub(crate) use calendar::named_zone;
pub(crate) use decision::Decision;
pub use decision::SkipReason;
pub(crate) use due::default_grace;
pub use due::{Due, Every};
pub(crate) use identity::Job;
pub(crate) use journal::Missed;
pub use last_success::Schedule;
pub(crate) use mismatch::Mismatch;
pub use state::ScheduleState;
pub(crate) use state::{CheckIn, Stage};
