//! Crontabs as text: puts their jobs under dblock, takes them out again, and checks them. It does
//! no I/O, and never changes a byte that it need not change.
//!
//! Each folder is a step, and imports only from the steps before it.
//!
//! | folder | step |
//! |---|---|
//! | `read/` | what a line says: its times, its command, and its `dblock run` if it has one |
//! | `judge/` | whether a job may run on one host of several |
//! | `write/` | converting lines, and undoing that |
//! | `check/` | what is wrong with a crontab |
//! | `ask/` | letting the user decide, in `--install` |
//! | `rerun.rs` | the entry that `dblock rerun` runs |
//!
//! The steps say something about a line with `note.rs`, and ask about the machine through `host.rs`.

mod ask;
mod check;
#[cfg(test)]
mod fuzz;
mod host;
mod judge;
mod note;
mod read;
mod rerun;
#[cfg(test)]
mod tests;
mod write;

pub(crate) use ask::additions::{Addition, AlertOffer};
pub(crate) use ask::answers::{Answers, Draft};
pub(crate) use ask::changes::{ChangedLine, changed_lines};
pub(crate) use ask::proposals::{Proposal, propose, remarks_on_proposed_lines};
pub(crate) use ask::twins::{KeyDoubt, StoredJob, StoredJobs};
pub(crate) use check::advice::{advice_counted_by_strict, collect_advice};
pub(crate) use check::flocks::check_shared_flocks;
pub(crate) use check::leaders::jobs_if_any_follows;
pub(crate) use check::mistakes::find_mistakes;
pub(crate) use check::refusals::{check_refused_lines, is_ignored_by_cron};
pub(crate) use check::review::{check_missing_settings, review};
pub(crate) use check::settings::advice_on_settings;
pub(crate) use host::{BusyBoxCron, CronHost, StoreSetting};
pub(crate) use judge::doubts::has_dated_release_path;
pub(crate) use note::{Advice, LineNote};
pub(crate) use read::job_line::{DEFAULT_PATH, DEFAULT_SHELL, SYSTEM_PATH};
pub(crate) use read::launch::Launch;
pub(crate) use read::naming::without_checksum;
pub(crate) use read::scheduled::{
    ExpectedJob, abandoned_keys, expected_jobs, notes_on_undeclarable_jobs,
};
pub(crate) use read::table::{NameLookup, Table};
pub(crate) use read::tested_days::has_date_test;
pub(crate) use rerun::{Cron, KeyedEntry, entries_with_key, without_unreadable_lines};
pub(crate) use write::convert::{convert, undo};
pub(crate) use write::keys::lines_with_generated_key;
pub(crate) use write::remedies::Placement;
pub(crate) use write::wrapper::{ConvertOptions, Mode};
