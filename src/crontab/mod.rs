//! Crontabs as text: puts their jobs under dblock, takes them out again, and checks them. It does
//! no I/O, and never changes a byte that it need not change.
//!
//! | file | contents |
//! |---|---|
//! | `shell.rs` | as much of the shell's syntax as it takes to find words and operators |
//! | `table.rs` | the lines of a crontab, as Debian's cron, cronie and BusyBox read them |
//! | `command.rs` | the parts of a command, and the form in which it runs under the lock |
//! | `locked.rs` | a line that starts `dblock run` |
//! | `times.rs` | `--every` and `--grace` for some time fields |
//! | `scheduled.rs` | the jobs that have `--every`, each with all of its lines |
//! | `naming.rs`, `keys.rs` | the key for a command, and the keys of a whole crontab |
//! | `convert.rs`, `check.rs` | the commands |

mod check;
mod command;
mod convert;
#[cfg(test)]
mod fuzz;
mod keys;
mod locked;
mod naming;
mod scheduled;
mod shell;
mod table;
#[cfg(test)]
mod tests;
mod times;

pub(crate) use check::check;
pub(crate) use convert::{Options, convert, undo};
pub(crate) use scheduled::{Expected, expected};
pub(crate) use table::{Host, Note, Table};
