//! The rules of scheduled jobs, as pure functions: which due time a start belongs to, whether it
//! has to run the job, what is recorded about it, and when the job is overdue.
//!
//! | file | decides |
//! |---|---|
//! | `calendar.rs`, `due.rs` | which due time a start belongs to |
//! | `identity.rs` | whether two commands are the same job |
//! | `check_in.rs` | what a start records, and whether it has something to report |
//! | `suspicion.rs` | whether hosts may be running two jobs under one key |
//! | `skip_reason.rs` | whether a start has to run the job |
//! | `check_out.rs`, `missed.rs` | what the end of a run records |
//! | `coverage.rs` | what it means for the lines that another has replaced |
//! | `long_runs.rs` | what a long run leaves behind |
//! | `maintenance.rs` | which due times a block with an end excuses, and which start reports it |
//! | `last_success.rs` | what any run records, even one without `--every` |
//! | `declaration.rs` | what `dblock crontab --declare` records |
//! | `journal.rs` | which entries of the journal belong to a start |
//! | `overdue.rs` | when the job is due next, and when it is overdue |
//! | `evidence.rs` | which mismatch the records show |
//!
//! They work on a [`ScheduleState`]. How that is stored is known only to `records/`.

mod calendar;
mod check_in;
mod check_out;
mod coverage;
mod decision;
mod declaration;
mod due;
mod evidence;
#[cfg(test)]
mod fixtures;
mod identity;
mod journal;
pub(crate) mod last_success;
mod long_runs;
mod maintenance;
mod mismatch;
mod missed;
mod overdue;
mod skip_reason;
mod state;
#[cfg(test)]
mod stored_format;
mod suspicion;

pub use calendar::Calendar;
pub(crate) use calendar::named_zone;
pub(crate) use check_in::{CheckIn, Stage};
pub(crate) use check_out::{note_run, note_unscheduled, release};
pub(crate) use decision::Decision;
pub use decision::SkipReason;
pub(crate) use declaration::{Declarer, declare};
pub(crate) use due::default_grace;
pub use due::{Due, Every};
pub use last_success::Schedule;
pub(crate) use maintenance::note_block;
pub(crate) use mismatch::Mismatch;
pub(crate) use missed::{MissKind, note_told};
pub(crate) use overdue::is_usual;
pub use state::ScheduleState;
pub(crate) use suspicion::note_suspicion_told;
