//! The guard: a small process between dblock and its job that kills the job if dblock
//! fails.
//!
//! It is the job's parent and subreaper, so it can find and kill every process of the
//! job. It does so as soon as dblock is gone (the kernel closes the socket between
//! them), or when the last deadline from dblock has passed. Conversely, if the guard
//! dies, dblock, which is a subreaper as well, inherits the job's processes and kills
//! them. So somebody always watches the job, whichever process is killed, stopped or
//! stuck.
//!
//! Between the two is a spare, which does nothing while the guard lives. If dblock
//! and the guard are killed one right after the other, the spare inherits the job's
//! processes and kills them.
//!
//! Both are forked from dblock before there is any other thread, so that each is a
//! complete process that may do anything. This happens before the lock is requested,
//! so that a system without a free process fails before anybody is granted anything.
//!
//! This module must not know leases: a deadline is just a moment.

mod handle;
mod messages;
mod spare;
mod watch;

pub use handle::Guard;
pub use messages::Report;
