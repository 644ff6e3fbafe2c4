//! Whether this host can hold a lease and run a job. One that cannot must not take a lock.

use std::io::ErrorKind;

use anyhow::Error;

use crate::config::ConfigError;
use crate::job::lease_file::LeaseFile;
use crate::system::{kernel, processes};

pub(super) fn check_for_a_lease() -> Result<(), ConfigError> {
    kernel::check_for_a_lease().map_err(unfit_kernel)
}

pub(super) fn check_for_a_job() -> Result<(), ConfigError> {
    kernel::check_for_a_job().map_err(unfit_kernel)?;
    processes::check_view().map_err(|why| {
        ConfigError::Config(format!(
            "cannot see the processes of a job, so it could outlive its lock: {why}"
        ))
    })
}

fn unfit_kernel(refused: kernel::RefusedCall) -> ConfigError {
    let remedy = "use Linux 3.17 or newer, and allow the call if a sandbox filters it";
    ConfigError::Config(format!("{refused}; {remedy}"))
}

pub(super) fn lease_file() -> Result<LeaseFile, Error> {
    LeaseFile::new().map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => {
            let text = "the file size limit is too small for the lease file; raise it to at least \
                        8 KiB (ulimit -f, LimitFSIZE=)";
            ConfigError::Config(text.to_owned()).into()
        }
        _ => Error::new(error).context("cannot create the lease file in memory"),
    })
}
