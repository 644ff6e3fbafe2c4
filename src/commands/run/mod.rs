//! `dblock run`: prepare, acquire the lock, run the job.

mod delivery;
mod epilogue;
mod full_history;
mod mail;
mod outage;
mod result;
mod runner;
mod setup;
#[cfg(test)]
pub(super) mod simulated;
mod spec;

use std::time::Duration;

use anyhow::{Context, Error};
use nix::sys::signal::SigSet;

use self::mail::RunMail;
use self::outage::OutageAlarm;
use self::runner::{Runner, job_variables};
use self::setup::{Setup, fork_helpers};
use self::spec::RunSpec;
use super::claim::ScheduledWait;
use super::nested::enclosing_lease;
use super::refusal::RefusalKind;
use super::session::Session;
use crate::cli::RunOptions;
use crate::config;
use crate::exit::Exit;
use crate::job::child;
use crate::job::lease_file::{LeaseFacts, LeaseFileLocation};
use crate::job::outcome::Outcome;
use crate::output::{self, Console};
use crate::system::clock;
use crate::system::signals::Inherited;

pub(super) fn run(mut session: Session, args: &RunOptions) -> Result<Exit, Error> {
    let console = session.console;
    let outers = config::outer_leases()?;
    let settings = session.settings_if_any()?;
    let spec = RunSpec::new(args, settings);
    let RunSpec {
        claim, epilogue, ..
    } = &spec;

    // Prepare. Fork first: the check for an enclosing lease may leave a thread behind.
    let helpers = settings.map(|_| fork_helpers(&spec)).transpose()?;
    match enclosing_lease(claim, spec.reentrant, settings, &outers) {
        Ok(None) => {}
        Ok(Some((record, place))) => {
            drop(helpers);
            return run_under(&spec, console, &record, &place);
        }
        Err(refused) => return Ok(epilogue.refuse(refused, None, Duration::ZERO, console, None)),
    }
    let (settings, helpers) = settings
        .zip(helpers)
        .ok_or_else(config::nothing_configured)?;
    let mut setup = Setup::prepare(&spec, settings, console, helpers, outers)?;

    // Acquire.
    let store = &settings.endpoint;
    let console = setup.console;
    let scheduled_start = setup.scheduled_start.take();
    let started = clock::now();
    console.info(&format_args!(
        "asking {} for \"{}\"",
        store.identity(),
        claim.key
    ));
    if let Some(start) = &scheduled_start
        && !start.head_start_of_others().is_zero()
    {
        let head_start = output::exactly(start.head_start_of_others());
        console.info(&format_args!(
            "letting the preferred hosts go first, for {head_start}, unless the job is done"
        ));
    }
    let claimant = setup.claimant.clone();
    let events = &mut setup.events;
    let start = scheduled_start.as_ref();
    let mut outage = OutageAlarm::new(epilogue, start, started, console);
    let on_outage = &mut |error: &_, length, events: &mut _| outage.observe(error, length, events);
    let turns = setup.turns.take();
    let scheduled = start.map(|start| ScheduledWait {
        start,
        turns,
        on_outage,
    });
    let obtained = claim.acquire_with_progress(claimant, scheduled, settings, events, console)?;
    let waited = clock::now() - started;
    setup.scheduled_start = obtained.scheduled_start;

    // Run, or explain why not.
    let mail = console
        .mailed
        .then(|| RunMail::of(&claim.key, &**store, &setup.claimant.host));
    match obtained.answer {
        Ok(granted) => Runner::new(&spec, setup, granted, waited, &**store).run_job(mail),
        Err(refusal) => {
            setup.guard.dismiss();
            let start = setup.scheduled_start.as_ref();
            let has_hook_run = outage.has_run_hook_for(&refusal);
            let mut refused = spec.refused(refusal, start, &obtained.remarks, mail, session);
            if has_hook_run {
                refused.kind = RefusalKind::ErrorAfterHook;
            }
            Ok(epilogue.refuse(refused, start, waited, console, Some(&mut setup.events)))
        }
    }
}

/// Replaces this process with the command. The dblock that holds the lease supervises the command,
/// as it does all of its descendants.
fn run_under(
    spec: &RunSpec,
    console: Console,
    record: &LeaseFacts,
    place: &LeaseFileLocation,
) -> Result<Exit, Error> {
    if !spec.need_own_lease.is_empty() {
        console.warn(&format_args!(
            "warning: {} has no effect under the lease of the enclosing job",
            spec.need_own_lease.join(", ")
        ));
    }
    console.info(&format_args!(
        "\"{}\" is held by the enclosing job; running under token {}",
        record.grant.key, record.grant.token
    ));
    let mask = SigSet::thread_get_mask().context("cannot read the signal mask")?;
    let job = spec.job(Inherited::now(mask));
    let outcome = Outcome::NotStarted(child::replace(&job, &job_variables(record, place)));
    if let Some(why) = spec.why_ended(&outcome) {
        console.warn(&why);
    }
    Ok(Exit::after(&outcome))
}
