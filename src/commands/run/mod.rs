//! `dblock run`: prepare, acquire the lock, run the job.

mod broken_settings;
mod delivery;
mod epilogue;
mod finished_run;
mod full_history;
mod held_run;
mod mail;
mod observer;
mod other_command;
mod outage;
mod result;
mod runner;
mod service;
mod setup;
#[cfg(test)]
pub(super) mod simulated;
mod skip;
mod spec;
mod variables;

use std::time::Duration;

use anyhow::{Context, Error};
use nix::sys::signal::SigSet;

use self::broken_settings::mail_about_settings;
pub(super) use self::broken_settings::role_for_broken_settings;
use self::held_run::HeldRun;
use self::mail::RunMail;
use self::other_command::DueByHand;
use self::outage::OutageAlarm;
use self::runner::Runner;
use self::setup::{Setup, fork_helpers};
use self::spec::RunSpec;
use self::variables::job_variables;
use super::claim::ScheduledWait;
use super::claim::nested::enclosing_lease;
use super::claim::pause::refuse_if_paused;
use super::claim::refusal::RefusalKind;
use super::local::daily_mail::DailyMail;
use super::local::short_outages::ShortOutageFile;
use super::session::Session;
use crate::cli::RunOptions;
use crate::config;
use crate::exit::Exit;
use crate::job::child;
use crate::job::lease_file::{LeaseFacts, LeaseFileLocation};
use crate::job::nesting::{self, OuterLease};
use crate::job::outcome::Outcome;
use crate::lock::TimeLimit;
use crate::output::{self, Console};
use crate::system::clock;
use crate::system::signals::Inherited;

pub(super) fn run(mut session: Session, args: &RunOptions) -> Result<Exit, Error> {
    let console = session.console;
    let is_plain_rerun = args.is_rerun() && args.every.is_none();
    let session_for_check = is_plain_rerun.then(|| session.with_own_connection());
    let due_by_hand = DueByHand::from_environment(args, &session);
    let store_choice = session.sources.store_choice();
    let outers = config::outer_leases()?;
    let withheld_url = session.withheld_url_variable()?;
    let settings = session.settings_if_any()?;
    let mut spec = RunSpec::new(args, settings);
    if !args.pass_credentials {
        spec.epilogue.withheld_url = withheld_url;
    }
    if is_judged_by_enclosing_job(args, &outers) {
        spec.claim.time_limit = Some(TimeLimit::UNLIMITED);
    }
    let claim = &spec.claim;
    let epilogue = &spec.epilogue;

    // Prepare. Fork first: the check for an enclosing lease may leave a thread behind.
    let helpers = match settings {
        Some(_) => Some(fork_helpers(&spec)?),
        None => None,
    };
    match enclosing_lease(claim, spec.reentrant, settings, &outers) {
        Ok(None) => {}
        Ok(Some((record, place))) => {
            drop(helpers);
            return exec_under_enclosing_lease(&spec, console, &record, &place);
        }
        Err(refused) => {
            return Ok(epilogue.finish_refused(refused, None, Duration::ZERO, console, None));
        }
    }

    // Only a run under the lease of an enclosing job can do without a store.
    let (Some(settings), Some(helpers)) = (settings, helpers) else {
        return Err(config::no_store_error().into());
    };
    if let Err(refused) = refuse_if_paused(claim, settings) {
        return Ok(epilogue.finish_refused(refused, None, Duration::ZERO, console, None));
    }
    let mut setup = Setup::prepare(&spec, settings, console, helpers, outers)?;
    let store = settings.endpoint.as_ref();
    let mut mail = None;
    if spec.is_started_by_cron(console) {
        mail = Some(RunMail::new(&claim.key, store, &setup.claimant.host));
        mail_about_settings(&claim.key, &store_choice).reset();
    }

    // Acquire.
    if args.is_rerun() {
        epilogue.begin_report_for_rerun();
    }
    if let Some(session) = session_for_check
        && let Some(refused) = other_command::refuse_rerun_of_plain_lock(session, &claim.key)
    {
        setup.guard.dismiss();
        return Ok(epilogue.finish_refused(refused, None, Duration::ZERO, console, None));
    }
    if let Some(due) = due_by_hand
        && let Some(command) = due.command_to_record(&claim.key, &spec.command)
    {
        setup.claimant = config::claimant(&command, claim.note.clone());
    }
    let console = setup.console;
    let scheduled_start = setup.scheduled_start.take();
    let start = scheduled_start.as_ref();
    let asked_at = clock::now();
    console.info(&format_args!(
        "requesting the lock \"{}\" from {}",
        claim.key,
        store.identity()
    ));

    let mut outage = OutageAlarm::new(epilogue, start, asked_at, console);
    let turns = setup.turns.take();
    let on_outage =
        &mut |error: &_, duration, events: &mut _| outage.run_hook_if_due(error, duration, events);
    let scheduled = start.map(|start| ScheduledWait {
        start,
        turns,
        on_outage,
    });

    let claimant = setup.claimant.clone();
    let obtained =
        claim.acquire_with_progress(claimant, scheduled, settings, &mut setup.events, console)?;
    let waited = clock::now() - asked_at;

    // Run, or explain why not.
    match obtained.answer {
        Ok(granted) => {
            spec.adopt_granted_ttl(args, granted.ttl);
            let (who, start) = (setup.claimant.clone(), obtained.scheduled_start);
            let run = HeldRun::new(spec, who.clone(), start, granted, waited);
            let short_outages = ShortOutageFile::new(store, &who.host);
            let exit = Runner::new(run, setup, settings).run_job(mail, &short_outages)?;
            if exit.status() == Some(0) && args.every.is_none() && output::is_interactive() {
                // The run is over, so a store that can't be read now changes nothing.
                other_command::warn_if_job_needs_resolving(session, &args.lock.key, &who).ok();
            }
            Ok(exit)
        }
        Err(refusal) => {
            setup.guard.dismiss();

            let start = obtained.scheduled_start.as_ref();
            let skip_mail =
                DailyMail::for_key("dblock-skip", &claim.key, store, &setup.claimant.host);
            let has_hook_run = outage.has_run_hook_for(&refusal);
            let mut refused =
                spec.explain_refusal(refusal, start, &obtained.remarks, mail, session);
            if has_hook_run {
                refused.kind = RefusalKind::ErrorAfterHook;
            }
            if let Some(start) = start {
                skip::protect_rest_of_line(&mut refused, &claim.key, start, &skip_mail, console);
            }
            Ok(epilogue.finish_refused(refused, start, waited, console, Some(&mut setup.events)))
        }
    }
}

/// Returns whether the enclosing job is the one to report if this run takes too long. An inner lock
/// may be shared by an import of seconds and a dump of hours, so it has no usual duration.
fn is_judged_by_enclosing_job(args: &RunOptions, outers: &[OuterLease]) -> bool {
    let has_own_timeout = args.timeout.is_some() && !args.has_default_timeout;
    args.every.is_none() && !has_own_timeout && nesting::is_directly_inside_scheduled_job(outers)
}

/// Replaces this process with the command. The dblock that holds the lease supervises the command,
/// as it does all of its descendants.
fn exec_under_enclosing_lease(
    spec: &RunSpec,
    console: Console,
    record: &LeaseFacts,
    place: &LeaseFileLocation,
) -> Result<Exit, Error> {
    if !spec.need_own_lease.is_empty() {
        console.warn(&format_args!(
            "warning: ignoring {}, because this command runs under the enclosing job's lease",
            spec.need_own_lease.join(", ")
        ));
    }
    console.info(&format_args!(
        "\"{}\" is held by the enclosing job; running the command under that lease (token {})",
        record.grant.key, record.grant.token
    ));

    let mask = SigSet::thread_get_mask().context("cannot read the signal mask")?;
    let job = spec.job_spec(Inherited::now(mask));
    let fault = child::replace(&job, &job_variables(spec, record, place));

    // `replace` returns only if the command could not be started.
    let outcome = Outcome::NotStarted(fault);
    if let Some(why) = spec.why_ended(&outcome) {
        console.warn(&why);
    }
    Ok(Exit::after(&outcome))
}
