//! Heuristics for what is wrong with a job's crontab lines or hosts. They only affect what an
//! invocation or `dblock status` prints, never whether the job runs.
//!
//! At each check-in, an [`Observer`] collects evidence, and returns the [`Remarks`] of that
//! invocation. Whoever reads the job's state later gets the conclusions from [`Advice`](evidence::Advice). These come
//! in two grades: a [`Mismatch`] is certain, and a
//! [`Suspicion`](crate::records::variants::Suspicion) is said once.
//!
//! | file | looks for |
//! |---|---|
//! | `observe.rs`, `findings.rs` | which of the others apply to an invocation; which conclusion is the gravest |
//! | `two_jobs.rs`, `double_start.rs` | two different jobs under one key |
//! | `suspicion.rs` | commands that may as well be one job |
//! | `dropped_starts.rs`, `start_times.rs` | a scheduler that starts the job at other times than `--every` says |
//! | `repeated_runs.rs` | hosts that disagree about the due times |
//! | `absent_preferred_host.rs` | a preferred host that does not run the job |
//! | `last_try.rs` | the invocation that says that no try is left |
//! | `pair.rs`, `recent.rs` | what they have in common |

mod absent_preferred_host;
mod double_start;
mod dropped_starts;
mod evidence;
mod findings;
mod last_try;
mod observe;
mod pair;
mod recent;
mod remarks;
mod repeated_runs;
mod start_times;
mod suspicion;
#[cfg(test)]
mod tests;
mod two_jobs;

pub(super) use evidence::Observer;
pub(crate) use remarks::{Mismatch, Remarks, Warning};
