//! Crontabs as text: puts their jobs under dblock, takes them out again, and checks them. It does
//! no I/O, and never changes a byte that it need not change.
//!
//! | to | files |
//! |---|---|
//! | read a crontab, as Debian's cron, cronie and BusyBox do | `table.rs`, `variables.rs`, `comments.rs` |
//! | read a command | `shell.rs` for words and operators, `steps.rs` for the programs, `command.rs` for the part that runs under the lock |
//! | read a line that starts `dblock run` | `locked.rs`; `launch.rs` for its user and settings; `scheduled.rs` for all lines of a job |
//! | write such a line | `wrapper.rs`; `times.rs` for `--every` and `--grace`; `naming.rs`, `passwords.rs` and `keys.rs` for its key |
//! | judge whether a job may run on one host | `chores.rs` for the certain cases; `doubts.rs`, `upkeep.rs`, `script.rs`, `remedies.rs` |
//! | convert, and undo that | `convert.rs` |
//! | let the user decide | `proposals.rs`, `answers.rs`; `twins.rs` for the keys of other hosts |
//! | check | `check.rs` for mistakes, `review.rs` for what is only mentioned |
//! | ask about the machine | `host.rs` |

mod answers;
mod check;
mod chores;
mod command;
mod comments;
mod convert;
mod doubts;
#[cfg(test)]
mod fuzz;
mod host;
mod keys;
mod launch;
mod locked;
mod naming;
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
pub(crate) use check::check;
pub(crate) use convert::{convert, undo};
pub(crate) use host::{Host, StoreSetting};
pub(crate) use launch::Launch;
pub(crate) use naming::without_checksum;
pub(crate) use proposals::{Proposal, propose};
pub(crate) use remedies::Placement;
pub(crate) use review::{missing_settings, review};
pub(crate) use scheduled::{Expected, expected};
pub(crate) use table::{DEFAULT_PATH, DEFAULT_SHELL, Names, Note, Table};
pub(crate) use twins::{Conflict, Known, Others};
pub(crate) use wrapper::{Mode, Options};
