//! Whether this host can hold a lease and run a job. One that cannot must not take a lock.

use std::io::ErrorKind;

use anyhow::Error;

use crate::config::ConfigError;
use crate::job::lease_file::LeaseFile;
use crate::problem::problem;
use crate::system::kernel;
use crate::system::processes::{self, ProcFault};

/// Why no job can run on this host. `dblock doctor` shows the two parts separately.
#[derive(Debug, thiserror::Error)]
#[error("{problem}; {remedy}")]
pub(in crate::commands) struct UnfitHost {
    pub problem: String,
    pub remedy: &'static str,
}

pub(in crate::commands) fn check_can_hold_lease() -> Result<(), UnfitHost> {
    kernel::check_lease_syscalls().map_err(unfit_kernel_error)
}

pub(in crate::commands) fn check_can_run_job() -> Result<(), Error> {
    kernel::check_job_syscalls().map_err(unfit_kernel_error)?;
    processes::check_proc().map_err(unfit_proc_error)
}

fn unfit_kernel_error(refused: kernel::RefusedCall) -> UnfitHost {
    UnfitHost {
        problem: refused.to_string(),
        remedy: "use Linux 3.17 or newer, and make sure that no sandbox blocks this system call",
    }
}

fn unfit_proc_error(fault: ProcFault) -> Error {
    let danger = "a job could outlive its lock, because dblock cannot see the job's processes";
    match fault {
        ProcFault::OtherNamespace => Error::new(UnfitHost {
            problem: format!("{danger}: /proc belongs to another pid namespace"),
            remedy: "mount /proc for this namespace (mount -t proc proc /proc)",
        }),
        ProcFault::NotMounted => Error::new(ConfigError::Config(problem!(
            "{danger}: /proc is not mounted",
            "run 'mount -t proc proc /proc'"
        ))),
    }
}

pub(in crate::commands) fn create_lease_file() -> Result<LeaseFile, Error> {
    LeaseFile::new().map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => Error::new(UnfitHost {
            problem: "the file size limit is too small for the lease file".to_owned(),
            remedy: "raise the limit to at least 8 KiB (ulimit -f, LimitFSIZE=)",
        }),
        _ => Error::new(error).context("cannot create the lease file in memory"),
    })
}
