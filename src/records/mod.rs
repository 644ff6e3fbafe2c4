//! What a key stores beside its leases: which hidden row holds which record, and in which column.
//! All of it is a stored format, which hosts of different versions read and write together.
//!
//! | slot | record | stored as |
//! |---|---|---|
//! | 65534 | [`ScheduleRow`], with its [note](note::ScheduleNote) | one fact to a column; the note is JSON |
//! | 65533 | [`Journal`](journal::Journal) | JSON across the four text columns |
//! | 65532, 65531 | the [`Mark`] of `--once`, and that of `--order` | the run that set it |
//! | 59999 to 59997 | [`Origins`], [`Coverage`] and [`Variants`] | JSON across the four text columns |
//! | 59996, 59995 | [`Repeats`] and [`Resolution`] | JSON across the four text columns |
//! | 59994 | the [`Service`] | JSON across the four text columns |
//! | 59993 | the [`Roster`](roster::Roster) of hosts | JSON across the four text columns |
//! | 59992 | the [`Moves`] of a job's times | JSON across the four text columns |
//! | 1000 to 59993 of a recipient's key | the pages of a [`Ledger`] | JSON across the four text columns |
//! | 1000 to 1999 of a crontab's key | the answers of a [`Conversion`] | JSON across the four text columns |
//!
//! Each record is a released lease, so it needs neither a table nor a privilege of its own.
//!
//! Rules get a job's note, journal, repeats and resolution decoded, as [`JobRecords`]. The fields of every
//! record are private to this layer: rules ask questions, and make named changes. What they get back may be
//! a plain value that is stored as it is, such as a [`Stamp`], if it needs no interpretation.

mod close_due_time;
mod codec;
mod conversion;
pub(crate) mod coverage;
mod job_identity;
mod job_records;
pub(crate) mod journal;
mod ledger;
mod mark;
mod moves;
mod note;
pub(crate) mod origins;
pub(crate) mod repeats;
mod resolution;
mod retire;
pub(crate) mod roster;
mod run_details;
mod runs;
mod schedule_row;
mod service;
mod stamp;
pub(crate) mod variants;

pub(crate) use close_due_time::ResolveRequest;
pub(crate) use close_due_time::note_end;
pub(crate) use conversion::Conversion;
pub(crate) use coverage::Coverage;
pub(crate) use job_identity::JobIdentity;
pub(crate) use job_records::{JobRecords, mark_gap_notified};
pub(crate) use ledger::{Ledger, LedgerEntry, SentAs};
pub use mark::Mark;
pub(crate) use mark::{Condition, MarkCheck, MarkKind};
pub(crate) use moves::Moves;
pub(crate) use note::SuccessBegin;
pub(crate) use origins::{Origin, Origins};
pub(crate) use repeats::Repeats;
pub(crate) use resolution::Resolution;
pub(crate) use retire::retire;
pub(crate) use run_details::{CronEnvironment, RunDetails};
pub(crate) use runs::{JobEndCause, RecordedRunState, Run, TriedDue, mark_restarts_notified};
pub(crate) use schedule_row::ScheduleRow;
pub(crate) use service::{
    MIN_UPTIME, MIN_UPTIME_IF_CLEAN, Service, ServiceEnd, ServiceReport, ServiceRun, Uptime,
    counts_as_up_while_running,
};
pub(crate) use stamp::Stamp;
pub(crate) use variants::{Variants, mark_suspicion_notified};

#[cfg(test)]
mod tests {
    mod stored_format;
}
