//! `dblock block -- COMMAND`: pauses jobs, waits for their runs, runs the command, and resumes them.
//!
//! | file | contents |
//! |---|---|
//! | this one | the processes, the signals and the sleeping |
//! | `selection.rs` | which keys are paused |
//! | `plan.rs` | what to write and what to wait for, given the keys' rows. Pure |
//! | `steps.rs` | carries the plan out in the store, and tells the user |
//!
//! `lock/pause.rs` has the rules by which a store changes the blocks.

mod plan;
mod selection;
mod steps;

use std::os::fd::AsFd as _;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;

use anyhow::{Context as _, Error};

pub(crate) use self::steps::{Pause, Readiness};
use crate::cli::{BlockOptions, WithPattern};
use crate::commands::local::host;
use crate::commands::session::Session;
use crate::config;
use crate::exit::{Exit, Status};
use crate::job::leaseless::{LeaselessJob, Remark};
use crate::job::outcome::Outcome;
use crate::output::Console;
use crate::system::clock;
use crate::system::signals::{self, Relay, Sig};

pub(super) fn run_command(
    mut session: Session,
    args: &WithPattern<BlockOptions>,
) -> Result<Exit, Error> {
    let console = session.console;
    session.settings()?;
    host::check_can_run_job()?;

    // Fork first: a call to the store may leave a thread behind.
    let mut job = LeaselessJob::prepare(&args.rest.command, config::search_path())
        .context("cannot start the guard process")?;
    let mut pause = Pause::new(session, args)?;
    let mut relay = Relay::install().context("cannot install signal handlers")?;

    if let Some(refusal) = wait(&mut pause, &mut relay).transpose() {
        pause.end();
        return refusal;
    }
    let ran = run_while_renewing(&mut job, &mut pause, &mut relay, console);
    pause.end();
    ran?;

    let outcome = job.finish();
    if let Outcome::NotStarted(fault) = &outcome {
        console.warn(&fault.text);
    }
    Ok(Exit::after(&outcome))
}

/// Pauses the keys, and waits for their runs. Returns an exit status if the command must not run.
fn wait(pause: &mut Pause, relay: &mut Relay) -> Result<Option<Exit>, Error> {
    loop {
        let readiness = pause.prepare()?;
        let mut was_suspended = false;
        for sig in relay.pending() {
            if sig.ends_by_default() {
                return Ok(Some(Exit::Signal(sig.number())));
            }
            if sig == Sig::Tstp {
                signals::stop_self(sig.number());
                was_suspended = true;
            }
        }

        match readiness {
            Readiness::GaveUp => return Ok(Some(Status::Busy.into())),
            // The pause may have lapsed meanwhile.
            _ if was_suspended => {}
            Readiness::Ready => return Ok(None),
            Readiness::AskAgainIn(time) => drop(clock::await_readable(&[relay.as_fd()], time)?),
        }
    }
}

/// The renewals have a thread of their own, so that a call that hangs holds up no signal.
fn run_while_renewing(
    job: &mut LeaselessJob,
    pause: &mut Pause,
    relay: &mut Relay,
    console: Console,
) -> Result<(), Error> {
    let variables = vec![config::pause_variable(pause.owner())];
    let say = |remark| match remark {
        Remark::AwaitsRemainingProcesses => {
            console.notice(&"waiting for the command's remaining processes to end")
        }
        Remark::GuardDied => {
            console.warn(&"killing the command, because its guard process (lock-guard) has died")
        }
    };

    thread::scope(|scope| {
        let (_is_running, has_ended) = mpsc::channel::<()>();
        let renew = move || {
            signals::leave_to_other_threads();
            let mut next = Some(pause.begin_command());
            while let Some(time) = next
                && has_ended.recv_timeout(time) == Err(RecvTimeoutError::Timeout)
            {
                next = pause.keep_during_command();
            }
        };
        thread::Builder::new()
            .name("pause".into())
            .spawn_scoped(scope, renew)
            .context("cannot start a thread")?;

        job.run(variables, relay, say)
            .context("cannot wait for the command")
    })
}
