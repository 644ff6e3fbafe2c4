//! What a key stores beside its leases.
//!
//! A scheduled job is one plain value, [`Job`], and [`change_job`] is the only way to change it. The files
//! here have that value's parts, and the records of a service and of `alert`. Only `format/` knows which row and
//! column holds a fact, and what is dropped from a full row.
//!
//! The names that serde gives to fields are a stored format, which hosts of different versions read and
//! write together.

mod calendar;
pub(crate) mod coverage;
mod due_times;
pub(crate) mod fixtures;
mod format;
mod gaps;
mod job;
mod job_identity;
mod last_result;
mod last_run;
mod late_runs;
mod ledger_entry;
mod moves;
pub(crate) mod origins;
pub(crate) mod roster;
mod run_details;
mod runs;
mod service;
mod stamp;
mod timetable;
pub(crate) mod variants;

pub(crate) use calendar::Calendar;
pub(crate) use due_times::{COMMAND_IDS_MAX, CommandDifference, DueRecord, WrongClock};
pub(crate) use format::after::can_store_leaders;
pub(crate) use format::codec::keep_last;
pub(crate) use format::conversion::Conversion;
pub(crate) use format::job::{change_job, retire};
pub(crate) use format::ledger::Ledger;
pub use format::mark::Mark;
pub(crate) use format::mark::{Condition, MarkCheck, MarkKind};
pub(crate) use gaps::Missed;
pub(crate) use job::{Job, Resolution};
pub(crate) use job_identity::JobIdentity;
pub(crate) use last_result::SuccessBegin;
pub(crate) use last_run::{Failure, RecordedRunState, Run, TriedDue};
pub(crate) use late_runs::{LateRuns, RealSuccess};
pub(crate) use ledger_entry::{LedgerEntry, SentAs};
pub(crate) use origins::Origin;
pub(crate) use run_details::{RunDetails, StartedByCron};
pub(crate) use runs::{BegunRun, JobEndCause, Restart, RunRecord, StartId};
pub(crate) use service::{
    MIN_UPTIME, MIN_UPTIME_IF_CLEAN, Service, ServiceEnd, ServiceReport, ServiceRun, Uptime,
    counts_as_up_while_running,
};
pub(crate) use stamp::Stamp;
pub(crate) use timetable::{Declaration, OverdueEdit};

#[cfg(test)]
mod tests {
    mod stored_format;
}
