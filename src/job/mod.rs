//! The job: its processes, the processes that watch it, and the state machine of a
//! run.

pub(crate) mod capture;
pub(crate) mod child;
pub(crate) mod guard;
pub(crate) mod hook;
pub(crate) mod job_control;
pub(crate) mod lease_file;
pub(crate) mod leaseless;
pub(crate) mod nesting;
pub(crate) mod outcome;
mod shell_signals;
pub(crate) mod supervisor;
mod witness;
