//! `dblock resolve`: a person says that they have dealt with the present trouble of a job.

use std::slice;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;

use anyhow::Error;

use super::listing::{KeyPatterns, RowFilter, did_you_mean, read_overview};
use super::session::{Session, required_key};
use super::shared::batches::for_each_batch;
use super::shared::operator_entries;
use crate::cli::{ResolveArgs, WithPattern};
use crate::config::{self, ConfigError};
use crate::exit::{Exit, Status};
use crate::health::{DiagnosisKind, Overview};
use crate::lock::rules::{self, Rows};
use crate::lock::{Entry, Holder, HolderDisplay, Key, Now, State};
use crate::output::sentences::user_at_host;
use crate::output::text::format_time_with_zone;
use crate::output::{self, command_for_key, sanitize};
use crate::problem::problem;
use crate::records::{Job, Ledger, change_job};
use crate::schedule;
use crate::store::StoreError;
use crate::system::moment::StoreTime;

pub(super) fn resolve(
    mut session: Session,
    args: &WithPattern<ResolveArgs>,
) -> Result<Exit, Error> {
    if !args.patterns.is_empty() {
        return resolve_all(session, &KeyPatterns::new(&args.patterns), &args.rest);
    }

    let key = required_key(&args.rest.key)?;
    let overview = read_with_history(&mut session, &RowFilter::for_keys(vec![key.clone()]))?;
    match refusal(&mut session, &overview, key) {
        Some(exit) => Ok(exit),
        None => resolve_keys(&mut session, slice::from_ref(key), &args.rest.reason),
    }
}

fn resolve_all(
    mut session: Session,
    patterns: &KeyPatterns,
    args: &ResolveArgs,
) -> Result<Exit, Error> {
    let console = session.console;
    if !args.yes && !output::can_ask() {
        let why = "there is no terminal to ask for confirmation: use --yes";
        return Err(ConfigError::Usage(why.into()).into());
    }

    let filter = RowFilter::matching(patterns);
    let overview = read_with_history(&mut session, &filter)?;
    let mut resolvable = overview.keys();
    resolvable.retain(|key| {
        !Ledger::is_key(key) && !is_about_service(&overview, key) && can_be_resolved(&overview, key)
    });
    let (running, keys): (Vec<&Key>, Vec<&Key>) = resolvable
        .iter()
        .partition(|key| running_job(&overview, key).is_some());

    for key in &running {
        console.warn(&format_args!(
            "\"{key}\" was not resolved, because its job is running"
        ));
    }
    for key in overview
        .diagnoses
        .keys()
        .filter(|key| is_about_service(&overview, key))
    {
        refuse_service(&session, key);
    }
    if keys.is_empty() && running.is_empty() {
        console.warn(&format_args!(
            "no key matching {patterns} has anything to resolve"
        ));
        return Ok(Status::NotHeld.into());
    }

    let must_confirm = !args.yes && !keys.is_empty();
    if must_confirm && !output::confirm(&confirmation_prompt(&overview, &keys))? {
        console.warn(&"nothing was resolved, because you did not confirm");
        return Ok(Status::Usage.into());
    }

    // Read again, because the user may have taken a while to confirm.
    let latest = if must_confirm {
        &read_with_history(&mut session, &filter)?
    } else {
        &overview
    };

    let mut is_one_running = !running.is_empty();
    let mut accepted = Vec::new();
    for key in keys {
        match refusal(&mut session, latest, key) {
            Some(exit) => is_one_running |= exit == Status::Busy.into(),
            None => accepted.push(key.clone()),
        }
    }

    let has_met_run = AtomicBool::new(is_one_running);
    for_each_batch(&mut session, &accepted, "resolved", |session, keys| {
        if resolve_keys(session, keys, &args.reason)? != Exit::SUCCESS {
            has_met_run.store(true, Ordering::Relaxed);
        }
        Ok(())
    })?;
    Ok(if has_met_run.into_inner() {
        Status::Busy.into()
    } else {
        Exit::SUCCESS
    })
}

fn confirmation_prompt(overview: &Overview, keys: &[&Key]) -> String {
    let mut lines = String::new();
    for &key in keys {
        let line = match overview.diagnoses.get(key) {
            Some(diagnosis) => format!("  {key}: {}", diagnosis.kind),
            None => format!("  {key}: due, but has not run yet"),
        };
        lines += &sanitize(&line);
        lines.push('\n');
    }

    format!(
        "These jobs will be marked as resolved, and won't run until they are next due:\n{lines}Resolve them?"
    )
}

/// Says why a key cannot be resolved, if it cannot, and returns the exit status for that.
fn refusal(session: &mut Session, overview: &Overview, key: &Key) -> Option<Exit> {
    if is_about_service(overview, key) {
        return Some(refuse_service(session, key));
    }
    if let Some(run) = running_job(overview, key) {
        return Some(refuse_running(session, run));
    }
    if can_be_resolved(overview, key) {
        return None;
    }

    let hint = match overview.diagnoses.get(key) {
        Some(_) => format!("; see '{}'", command_for_key("status", key)),
        None => did_you_mean(session, key),
    };
    let console = session.console;
    console.warn(&format_args!("\"{key}\" has nothing to resolve{hint}"));
    Some(Status::NotHeld.into())
}

/// Resolves the keys, except those whose jobs have started since they were read.
fn resolve_keys(session: &mut Session, keys: &[Key], reason: &str) -> Result<Exit, Error> {
    let who = config::person(&["dblock".into(), "resolve".into()], None);
    let by = user_at_host(&who);
    let answers = session.write_and_confirm(|store, _| {
        let (sender, answers) = mpsc::channel();
        store.amend_all(keys, &|key, rows, now| {
            let answer = change_job(rows, key, now, |job, holders| {
                job.resolve(holders, &by, reason)
            })
            .map(|()| Afterwards::from_rows(rows, now));
            sender.send((key.clone(), answer)).ok();
        })?;
        Ok(Vec::from_iter(answers.try_iter()))
    })?;

    let mut exit = Exit::SUCCESS;
    let mut resolved = Vec::new();
    let mut lines = Vec::new();
    let mut now = None;
    for key in keys {
        let of_key = answers
            .iter()
            .filter(|(answered, _)| answered == key)
            .map(|(_, answer)| answer);
        // The last answer is that of the last attempt, after any concurrent change.
        if let Some(Err(run)) = of_key.clone().next_back() {
            exit = refuse_running(session, run);
            continue;
        }

        // Each server of a quorum has answered, and some may be behind.
        let states: Vec<&Afterwards> = of_key.flatten().collect();
        if states.iter().any(|state| state.has_expired_lease) {
            operator_entries::clear_expired(session, key)?;
        }
        now = now.max(states.iter().map(|state| state.now).max());
        let due_at = states.iter().filter_map(|state| state.due_at).max();
        lines.push(describe_resolved(key, due_at, now));
        resolved.push(key.clone());
    }

    operator_entries::close_failures(session, &resolved, now, |grant| {
        Entry::resolution(grant, who.clone(), reason)
    })?;
    for line in lines {
        session.console.notice(&line);
    }
    Ok(exit)
}

fn describe_resolved(key: &Key, due_at: Option<StoreTime>, now: Option<StoreTime>) -> String {
    let mut line = format!("\"{key}\" is resolved");
    if let (Some(due_at), Some(now)) = (due_at, now) {
        line += &format!(
            "; it is due again at {}",
            format_time_with_zone(due_at, now)
        );
    }
    line
}

/// What a key's rows show once it is resolved, which saves reading them again.
struct Afterwards {
    now: StoreTime,
    has_expired_lease: bool,
    due_at: Option<StoreTime>,
}

impl Afterwards {
    fn from_rows(rows: &Rows, now: Now) -> Self {
        let holders = rules::holders(rows, now);
        Self {
            now: now.store_time(),
            has_expired_lease: holders.iter().any(|row| row.state == State::Expired),
            due_at: Job::from_rows(rows, now).map(|state| state.first_open_due_time()),
        }
    }
}

/// Reads the keys. Without their history, some would seem to have nothing to resolve.
fn read_with_history(session: &mut Session, filter: &RowFilter) -> Result<Overview, Error> {
    let overview = read_overview(session, filter)?;
    match &overview.unread {
        Some(unread) => Err(StoreError::Unavailable(problem!("cannot read {unread}")).into()),
        None => Ok(overview),
    }
}

/// Only the service itself can end its trouble, by being up again.
fn is_about_service(overview: &Overview, key: &Key) -> bool {
    let diagnosis = overview.diagnoses.get(key);
    overview.facts(key).is_only_a_service()
        || diagnosis.is_some_and(|diagnosis| diagnosis.kind == DiagnosisKind::Down)
}

fn can_be_resolved(overview: &Overview, key: &Key) -> bool {
    if let Some(diagnosis) = overview.diagnoses.get(key)
        && diagnosis.kind != DiagnosisKind::Mismatch
    {
        return true;
    }

    // A mismatch lasts until its cause is gone, but it may hide a due time without a success.
    let facts = overview.facts(key);
    facts
        .schedule
        .is_some_and(|state| state.needs_resolving(facts.rows))
}

fn running_job<'a>(overview: &'a Overview, key: &Key) -> Option<&'a Holder> {
    overview
        .rows_of(key)
        .iter()
        .find(|row| schedule::may_have_processes(row))
}

fn refuse_running(session: &Session, run: &Holder) -> Exit {
    let key = &run.grant.key;
    session.console.warn(&format_args!(
        "\"{key}\" cannot be resolved while its job is running on {}; see '{}'",
        HolderDisplay(run),
        command_for_key("status", key)
    ));
    Status::Busy.into()
}

fn refuse_service(session: &Session, key: &Key) -> Exit {
    session.console.warn(&format_args!(
        "\"{key}\" is a service, so it cannot be resolved; start the service again or, if you \
         have removed it, run '{}'",
        command_for_key("retire", key)
    ));
    Status::NotHeld.into()
}
