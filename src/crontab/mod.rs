//! Crontabs as text: puts their jobs under dblock, takes them out again, and checks them. It does
//! no I/O, and never changes a byte that it need not change.
//!
//! | to | files |
//! |---|---|
//! | read a crontab, as Debian's cron, cronie and BusyBox do | `table.rs`, `job_line.rs`, `variables.rs`, `comments.rs` |
//! | read a command | `shell.rs` for words and operators, `steps.rs` for the programs, `command.rs` for the part that runs under the lock |
//! | read a line that starts `dblock run` | `locked.rs`; `arguments.rs` and `directives.rs` for the options in the line and in its comment; `launch.rs` for its user and settings; `scheduled.rs` for all lines of a job |
//! | write such a line | `wrapper.rs`; `times.rs` for `--every` and `--grace`; `naming.rs`, `passwords.rs` and `keys.rs` for its key |
//! | judge whether a job may run on one host | `chores.rs` for the certain cases; `doubts.rs`, `upkeep.rs`, `script.rs`, `remedies.rs` |
//! | convert, and undo that | `convert.rs` |
//! | let the user decide | `proposals.rs`, `answers.rs`, `changes.rs`; `twins.rs` for the keys of other hosts |
//! | check | `check.rs` for mistakes, `review.rs` for what is only mentioned |
//! | say something about a line | `note.rs` |
//! | ask about the machine | `host.rs` |

mod answers;
mod arguments;
mod changes;
mod check;
mod chores;
mod command;
mod comments;
mod convert;
mod directives;
mod doubts;
#[cfg(test)]
mod fuzz;
mod host;
mod job_line;
mod keys;
mod launch;
mod locked;
mod naming;
mod note;
mod passwords;
mod proposals;
mod remedies;
mod review;
mod scheduled;
mod script;
mod shell;
mod steps;
mod table;
#[cfg(test)]
mod tests;
mod times;
mod twins;
mod upkeep;
mod variables;
mod wrapper;

pub(crate) use answers::{Answers, Draft};
pub(crate) use changes::{ChangedLine, changed_lines};
pub(crate) use check::check;
pub(crate) use convert::{convert, undo};
pub(crate) use host::{CronHost, StoreSetting};
pub(crate) use job_line::{DEFAULT_PATH, DEFAULT_SHELL};
pub(crate) use launch::Launch;
pub(crate) use naming::without_checksum;
pub(crate) use note::LineNote;
pub(crate) use proposals::{Proposal, propose};
pub(crate) use remedies::Placement;
pub(crate) use review::{missing_settings, review};
pub(crate) use scheduled::{ExpectedJob, expected};
pub(crate) use table::{NameLookup, Table};
pub(crate) use twins::{KeyConflict, StoredJob, StoredJobs};
pub(crate) use wrapper::{ConvertOptions, Mode};
