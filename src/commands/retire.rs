//! `dblock retire`: stops expecting runs of a job, and ends its trouble. Or it forgets a host.

use anyhow::Error;

use super::listing::{RowFilter, did_you_mean, read_overview};
use super::session::{Session, required_key};
use super::shared::operator_entries;
use crate::cli::RetireArgs;
use crate::config;
use crate::exit::{Exit, Status};
use crate::lock::{Entry, Key};
use crate::output;
use crate::output::sentences::format_missed_times;
use crate::records::{Missed, change_job};
use crate::store::Declarations;
use crate::system::clock;

pub(super) fn retire(mut session: Session, args: &RetireArgs) -> Result<Exit, Error> {
    if let Some(host) = &args.host {
        return retire_host(session, host, args.key.get());
    }

    let key = required_key(&args.key)?;
    let console = session.console;
    let has_marks = !session
        .ask_if_permitted(|store| store.marks(key))?
        .is_empty();
    let declared = session.ask_if_permitted(|store| store.declarations(Some(key)))?;

    let rule = |rows: &mut _, now| change_job(rows, key, now, |job, _| job.note_retirement());
    session.write_and_confirm(|store, _| store.amend(key, rule))?;
    // An earlier attempt whose outcome is unknown may have removed the schedule.
    let was_known =
        session.write_and_confirm(|store, doubtful| Ok(store.retire(key)? || doubtful))?;
    let connected = session.store()?.take_connected();
    if let Some(advice) = connected.and_then(|connected| connected.advice) {
        console.warn(&format_args!("warning: {advice}"));
    }

    let had_expired = operator_entries::clear_expired(&mut session, key)?;
    let overview = read_overview(&mut session, &RowFilter::for_keys(vec![key.clone()]))?;
    let has_failed = overview.facts(key).past.failures > 0;
    // Check the diagnosis too: a single failure counts as trouble only for a scheduled job.
    let is_failing = has_failed && overview.diagnoses.contains_key(key);
    if !was_known && !had_expired && !is_failing {
        let hint = did_you_mean(&mut session, key);
        console.warn(&format_args!(
            "nothing to retire: \"{key}\" has no schedule or other records{hint}"
        ));
        return Ok(Status::NotHeld.into());
    }

    let who = config::person(&["dblock".into(), "retire".into()], None);
    let keys = [key.clone()];
    if has_failed {
        operator_entries::close_failures(&mut session, &keys, None, |grant| {
            Entry::retirement(grant, who.clone())
        })?;
    } else {
        operator_entries::record_command(&mut session, &keys, &who, Entry::RETIRED)?;
    }

    let effect = if has_marks {
        " (its --once and --order records have also been reset)"
    } else {
        ""
    };
    let text = format_args!(
        "\"{key}\" is retired and will no longer be reported{effect}; retiring a key does not \
         stop or fix the job itself"
    );
    if output::is_interactive() {
        console.notice(&text);
    } else {
        console.info(&text);
    }

    if let Some(gap) = unreported_missed_times(&declared) {
        let times = format_missed_times(gap, clock::host_time());
        console.advise(&format_args!(
            "this job had no successful run {times}; you will no longer be alerted about its \
             missed runs"
        ));
    }
    advise_of_run_in_progress(&mut session, key, &declared);
    Ok(Exit::SUCCESS)
}

/// Removes a host from the roster of one job, or of all jobs.
fn retire_host(mut session: Session, name: &str, key: Option<&Key>) -> Result<Exit, Error> {
    let console = session.console;
    let mut schedules = session.ask(|store| store.schedules(key))?;
    schedules.retain(|state| state.remembers_host(name));
    if schedules.is_empty() {
        console.warn(&format_args!(
            "nothing to retire: no job has a record of the host \"{name}\"; 'dblock hosts' lists the known ones"
        ));
        return Ok(Status::NotHeld.into());
    }

    for state in &schedules {
        let rule =
            |rows: &mut _, now| change_job(rows, &state.key, now, |job, _| job.forget_host(name));
        session.write_and_confirm(|store, _| store.amend(&state.key, rule))?;
    }

    let text = format_args!(
        "the host \"{name}\" is forgotten; it will be listed again if it starts a job"
    );
    if output::is_interactive() {
        console.notice(&text);
    } else {
        console.info(&text);
    }
    Ok(Exit::SUCCESS)
}

/// Returns the last missed due times if no alert has reported them. Retiring deletes them with the schedule.
fn unreported_missed_times(declared: &Declarations) -> Option<Missed> {
    let gap = declared.schedules.first()?.gaps.last?;
    if gap.is_notified { None } else { Some(gap) }
}

fn advise_of_run_in_progress(session: &mut Session, key: &Key, declared: &Declarations) {
    let rows = session.rows(key).unwrap_or_default();
    let Some(run) = rows.iter().find(|row| row.is_running()) else {
        return;
    };

    let host = &run.claimant.host;
    let is_service = declared
        .services
        .iter()
        .any(|service| service.is_up(&rows) || service.is_running(&rows));
    let advice = if is_service {
        format!(
            "{host} is still running the service, but you will not be alerted if it goes down; to \
             turn its alerts back on, restart the service"
        )
    } else {
        format!(
            "{host} is still running the job; to stop it, run '{}'",
            output::command_for_key("force-release", key)
        )
    };
    session.console.advise(&advice);
}
