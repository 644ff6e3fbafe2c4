//! Whether an invocation runs the job, and whether the job is overdue. This module guarantees that
//! a job runs once per due time, so it imports and calls nothing from the rest of `schedule/`.
//!
//! Every host's scheduler starts the job. Each such invocation of dblock is a `ScheduledStart`,
//! called a *start* in the names of this module. It *checks in* with the store on arrival, while it
//! waits, and once more after it has been granted the lock. It runs the job if that last check-in
//! finds no [`SkipReason`](skip_reason::SkipReason). A run records its end before it releases the
//! lock, so the lock protects this decision like any other data.
//!
//! Read the files in this order:
//!
//! | file | says |
//! |---|---|
//! | `decide.rs` | how a check-in is answered |
//! | `job.rs` | the job's times, and the due time of its last success |
//! | `skip_reason.rs` | what keeps an invocation from running the job: a success, no try left, another run, or the time |
//! | `interval.rs` | how long a success counts for a job with an interval |
//! | `repeats.rs` | whether another invocation has begun the job, and whether that run was interrupted |
//! | `after.rs`, `leaders.rs` | whether the jobs that `--after` names let it start on this host; what is read of them |
//! | `overlap.rs` | what differs for runs with `--shared`, which may overlap |
//! | `shared_runs.rs` | whether a run at the times from before or after a move counts for it |
//! | `retirement.rs` | whether the job was retired after the invocation began |
//! | `progress.rs` | whether a run is in progress, and takes its usual time |
//! | `other_commands.rs` | whether a run without `--every` is the job's own |
//! | `due_records.rs` | which records belong to an invocation |
//! | `due.rs` | which due time an invocation belongs to, and how long it waits |
//! | `start.rs` | what else an invocation consists of: its trigger, its options, its identity, and what it learns |
//! | `zone.rs`, `clock.rs` | how earlier invocations choose its time zone, and correct a wrong clock |
//! | `preference.rs` | how long it lets a preferred host go first |
//! | `ttl.rs` | how long its lease is by default |
//! | `overdue.rs` | when the job is due next, and when it is overdue |

pub(super) mod after;
pub(super) mod clock;
pub(super) mod decide;
pub(super) mod due;
mod due_records;
mod interval;
mod job;
pub(super) mod leaders;
mod other_commands;
pub(super) mod overdue;
mod overlap;
pub(super) mod preference;
pub(super) mod progress;
mod repeats;
mod retirement;
pub(super) mod shared_runs;
pub(super) mod skip_reason;
pub(super) mod start;
mod ttl;
mod zone;
