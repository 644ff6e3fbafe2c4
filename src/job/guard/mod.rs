//! The guard: a small process between dblock and its job that kills the job if dblock
//! fails.
//!
//! It is the job's parent and subreaper, so it can find and kill every process of the job. It
//! does so as soon as dblock is gone (the kernel closes the socket between them), or when the
//! last deadline from dblock has passed. Conversely, if the guard dies, dblock, which is a
//! subreaper as well, inherits the job's processes and kills them. The job is therefore always
//! supervised, whichever process is killed, stopped or stuck.
//!
//! Between the two is a spare, which does nothing while the guard lives. If dblock
//! and the guard are killed one right after the other, the spare inherits the job's
//! processes and kills them.
//!
//! Listing the processes of a job can take seconds, so none of the three lists before it has killed
//! the job's group and the processes that are known. The guard has a second thread for that, the
//! sentry, which obeys orders and the deadline while the first one lists.
//!
//! The guard and the spare are forked while dblock is single-threaded, so they are not limited to
//! async-signal-safe calls. This happens before the lock is requested, so a host that is out of
//! processes fails without taking the lock.
//!
//! This module must not depend on leases: a deadline is just a timestamp.

mod handle;
mod messages;
mod sentry;
mod spare;
mod watch;

pub(crate) use handle::Guard;
pub(crate) use messages::Report;
