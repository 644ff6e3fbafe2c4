//! Checks that this host can run a job, by running a trivial one under a real guard.

use std::time::Duration;

use anyhow::{Context as _, Error, bail};

use crate::commands::local::host::{self, UnfitHost};
use crate::job::child::JobSpec;
use crate::job::guard::{Guard, Report};
use crate::store::Finding;
use crate::system::{clock, fork};

const CHECK: &str = "guard";

/// How long the test job may take, even on a very busy host.
const JOB_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs the test job. Call this before any thread is started.
pub(super) fn check_guard() -> Finding {
    let Err(error) = run_test_job() else {
        return Finding::fine(CHECK, "a test job ran under the guard process");
    };

    let (seen, remedy) = match error.downcast::<UnfitHost>() {
        Ok(unfit) => (unfit.problem, unfit.remedy),
        Err(other) => (format!("{other:#}"), OTHER_REMEDY),
    };
    Finding::failure(CHECK, seen, "no job can run on this host", remedy)
}

const OTHER_REMEDY: &str =
    "check this user's limits (ulimit -a), and whether a sandbox blocks system calls";

fn run_test_job() -> Result<(), Error> {
    host::check_can_run_job()?;
    host::create_lease_file()?;

    let mut guard = Guard::fork(|inherited| {
        fork::redirect_streams_to_null();
        // dblock itself is the only program that every host has.
        JobSpec {
            command: "/proc/self/exe".into(),
            arguments: vec!["--version".into()],
            remove: Vec::new(),
            path: None,
            inherited,
            heir_of: None,
        }
    })
    .context("cannot start the guard process")?;
    guard
        .confirm_ready_within(JOB_TIMEOUT)
        .context("cannot start the guard process")?;

    let deadline = clock::now() + JOB_TIMEOUT;
    if guard.start(Vec::new(), deadline).is_err() {
        bail!(UnfitHost {
            problem: Guard::DIED_EARLY.to_owned(),
            remedy: Guard::RUN_AGAIN,
        });
    }

    while let Some(socket) = guard.socket() {
        if !clock::await_readable(&[socket], deadline - clock::now())? {
            break;
        }
        for report in guard.reports() {
            match report {
                Report::Gone => return Ok(()),
                Report::NotStarted(fault) => {
                    guard.dismiss();
                    bail!(fault.text);
                }
                Report::Dead => bail!("the guard process died"),
                Report::Expired => bail!(UNSEEN),
                _ => {}
            }
        }
    }
    bail!(UNSEEN)
}

const UNSEEN: &str = "the guard process did not detect that the test job had exited";
