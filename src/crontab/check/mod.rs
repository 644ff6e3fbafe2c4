//! Finds what is wrong with a crontab.
//!
//! | file | contents |
//! |---|---|
//! | `leaders.rs` | jobs that follow each other in a cycle |
//! | `mistakes.rs` | what makes `--check` fail |
//! | `review.rs` | what it only mentions, unless it has `--strict` |
//! | `advice.rs` | what it only mentions even then, and the two exceptions |
//! | `settings.rs` | the advice on the configuration file, and on a job that each host may run in turn |
//! | `status/`, `preferences.rs` | the advice on a wrong exit status, and on preferred hosts |
//! | `refusals.rs`, `time_fields.rs` | the lines that cron refuses or misreads |
//! | `shells.rs`, `comments.rs` | a `SHELL` that cron cannot start; a comment whose options are not in its line |
//! | `host_checks.rs`, `recipients.rs` | the advice on a check that may choose the host, and on alert entries that share a recipient |
//! | `dated_jobs.rs` | a date test under the lock, or in front of an entry that starts too rarely |
//! | `passwords.rs` | the advice on a password that cron would mail |
//! | `calls.rs` | which errors in dblock's own arguments are mistakes, and which get advice |
//! | `flocks.rs` | what a conversion does to jobs that share a lock file |

pub(super) mod advice;
mod calls;
mod comments;
mod dated_jobs;
pub(super) mod flocks;
pub(super) mod host_checks;
pub(super) mod leaders;
pub(super) mod mistakes;
mod passwords;
mod preferences;
mod recipients;
pub(super) mod refusals;
pub(super) mod review;
pub(super) mod settings;
mod shells;
pub(super) mod status;
mod time_fields;
