//! Reads a crontab, as Debian's cron, cronie and BusyBox do.
//!
//! | file | contents |
//! |---|---|
//! | `table.rs`, `job_line.rs` | the lines of a crontab; the line of one job |
//! | `percent.rs` | what a `%` in that line means |
//! | `variables.rs`, `comments.rs` | the variables in force at a line; the comments that mean something |
//! | `command.rs`, `passwords.rs` | the part that runs under the lock; a password that it pipes in |
//! | `tested_days.rs`, `dated_job.rs` | a test of the date; a command that begins with one |
//! | `naming.rs`, `times.rs` | the key that follows from a command; the `--every` and `--grace` that follow from time fields |
//! | `key_words.rs` | the frozen word lists on which keys depend |
//! | `locked.rs`, `launch.rs` | a line that starts `dblock run`; its user and settings |
//! | `arguments.rs`, `directives.rs` | the options in such a line, and those in its comment |
//! | `expansion.rs`, `usage.rs` | its arguments with the values of the crontab's variables; what is wrong with them |
//! | `scheduled.rs` | all lines of a job that has `--every` |
//! | `alert.rs` | a line that starts `dblock alert` |

pub(super) mod alert;
pub(super) mod arguments;
pub(super) mod command;
pub(super) mod comments;
pub(super) mod dated_job;
pub(super) mod directives;
pub(super) mod expansion;
pub(super) mod job_line;
mod key_words;
pub(super) mod launch;
pub(super) mod locked;
pub(super) mod naming;
pub(super) mod passwords;
pub(super) mod percent;
pub(super) mod scheduled;
pub(super) mod table;
pub(super) mod tested_days;
pub(super) mod times;
pub(super) mod usage;
pub(super) mod variables;
