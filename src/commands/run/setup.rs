//! Everything that a job needs, set up before the lock is requested: a system that
//! cannot run the job must not take its lock.

use anyhow::{Context, Error};

use super::full_history::FullHistoryWarning;
use super::spec::RunSpec;
use crate::commands::local::host;
use crate::config::{self, Settings};
use crate::job::capture::Capture;
use crate::job::guard::Guard;
use crate::job::job_control::JobControl;
use crate::job::lease_file::LeaseFile;
use crate::job::nesting::OuterLease;
use crate::lease::events::{ConnectMode, Events};
use crate::lease::turns::Turns;
use crate::lock::Claimant;
use crate::output::Console;
use crate::schedule::ScheduledStart;
use crate::system::terminal::{self, Terminal};

pub(super) struct Setup {
    pub console: Console,
    pub claimant: Claimant,
    pub scheduled_start: Option<ScheduledStart>,
    pub turns: Option<Turns>,
    pub full_history: FullHistoryWarning,
    /// The leases of the enclosing jobs.
    pub outers: Vec<OuterLease>,
    pub lease_file: LeaseFile,
    pub events: Events,
    pub guard: Guard,
    pub capture: Option<Capture>,
    pub terminal: Option<Terminal>,
}

impl Setup {
    pub(super) fn prepare(
        spec: &RunSpec,
        settings: &Settings,
        mut console: Console,
        helpers: Helpers,
        outers: Vec<OuterLease>,
    ) -> Result<Self, Error> {
        // A nested run does not wait for a turn, because the enclosing job would hold its lease
        // meanwhile.
        let takes_turns = spec.is_scheduled() && outers.is_empty();
        let mut turns = if takes_turns {
            Some(Turns::for_store(
                &*settings.endpoint,
                settings.password_command.clone(),
            ))
        } else {
            None
        };
        let may_connect = turns.as_mut().is_none_or(Turns::try_take);
        let connects = if may_connect {
            ConnectMode::AtOnce
        } else {
            ConnectMode::WithFirstCall
        };

        // Early, so that the store connects while the guard starts and the rest is set up.
        let call_limit = spec.plan.lease.timeline.call_timeout();
        let events = spec.claim.open_store(settings, call_limit, connects)?;

        let claimant = config::claimant(&spec.command, spec.claim.note.clone());
        let scheduled_start = spec.scheduled_start(&claimant, settings);
        console.mailed = spec.is_job_under_cron();
        let full_history =
            FullHistoryWarning::new(&spec.claim.key, &*settings.endpoint, &claimant.host);

        let mut setup = Self {
            console,
            claimant,
            scheduled_start,
            turns,
            full_history,
            outers,
            lease_file: host::create_lease_file()?,
            events,
            guard: helpers.guard,
            capture: helpers.capture,
            terminal: Terminal::open(),
        };

        // With a terminal, `JobControl::orphan_job_group_if_ours_is_orphaned` decides this later, from the foreground group at job
        // start.
        if setup.terminal.is_none() && terminal::is_orphaned() {
            setup.guard.orphan_job();
        }
        setup
            .guard
            .confirm_ready_within(spec.claim.ttl.get())
            .context("cannot start the guard process")?;
        Ok(setup)
    }

    pub(super) fn job_control(&mut self) -> JobControl<'_> {
        JobControl {
            guard: &mut self.guard,
            terminal: self.terminal.as_ref(),
        }
    }
}

/// The processes that are forked before any thread is started.
pub(super) struct Helpers {
    guard: Guard,
    capture: Option<Capture>,
}

/// Starts the guard process, if this host can run a job, and the
/// process for the job's output if an option needs it.
pub(super) fn fork_helpers(spec: &RunSpec) -> Result<Helpers, Error> {
    host::check_can_run_job()?;

    let (capture, pipes) = if spec.keep_output || spec.output_on_failure {
        let (capture, pipes) = Capture::fork(spec.output_on_failure, &config::secret_values())
            .context("cannot start the process that captures the job's output")?;
        (Some(capture), Some(pipes))
    } else {
        (None, None)
    };

    let guard = Guard::fork(|inherited| {
        // Build the job before installing the pipes, or they would be mistaken for the user's own pipeline.
        let job = spec.job_spec(inherited);
        if let Some(pipes) = pipes {
            pipes.install();
        }
        job
    })
    .context("cannot start the guard process")?;

    Ok(Helpers { guard, capture })
}
