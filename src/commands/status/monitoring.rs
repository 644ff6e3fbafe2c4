//! `dblock status --check`: a monitoring plug-in.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::Error;

use crate::alert::severity_of;
use crate::cli::StatusArgs;
use crate::commands::listing::{self, RowFilter};
use crate::commands::session::Session;
use crate::config;
use crate::exit::Exit;
use crate::health::{AlertSeverity, CheckResult, DiagnosisKind, Level, Overview, SuccessAge};
use crate::lock::{Ends, Key, Query, State, foremost};
use crate::output::{self, sentences};
use crate::views;

/// Errors become UNKNOWN on standard output, because that is all a monitoring system reads.
pub(super) fn check(
    session: Session,
    args: &StatusArgs,
    filter: &RowFilter,
) -> Result<Exit, Error> {
    let result = check_result(session, args, filter)
        .unwrap_or_else(|error| CheckResult::unknown(format!("{error:#}")));
    if args.store.quiet && result.level() == Level::Ok {
        return Ok(Exit::SUCCESS);
    }

    output::print(&views::check::status_line(&result))?;
    Ok(Exit::after_alarm(result.level()))
}

fn check_result(
    mut session: Session,
    args: &StatusArgs,
    filter: &RowFilter,
) -> Result<CheckResult, Error> {
    // A severity depends on all of a key's rows, also on those that `--host` hides.
    let mut overview = listing::read_overview(&mut session, &filter.with_all_rows())?;
    let severities = alert_severities(&overview, args.max_held);
    if filter.hides_rows() {
        filter.remove_hidden_rows(&mut overview);
    }

    let mut result = CheckResult::default();
    result.add_lease_warnings(&overview, args.max_held);

    if let Some(max_age) = args.max_age {
        for key in &filter.keys {
            let last = last_success(&mut session, key, max_age, &overview)?;
            let obstacle = match last {
                SuccessAge::Recent(_) => None,
                SuccessAge::OlderThan(..) | SuccessAge::Never => {
                    describe_obstacle(&mut session, key)?
                }
            };
            result.add_success(key, last, obstacle, overview.diagnoses.get(key));
        }
    } else {
        let ignored = enclosing_key_to_ignore(filter);
        result.add_troubles(&overview, ignored.as_ref());
        for (key, diagnosis) in overview.troubles() {
            if Some(key) != ignored.as_ref()
                && let Some(severity) = severities.get(key)
            {
                result.raise_to_alert(key, diagnosis, *severity);
            }
        }
    }

    if let Some(limit) = args.max_skips {
        for key in &filter.keys {
            result.add_skips(key, session.skipped_in_a_row(key)?, limit);
        }
    }
    Ok(result)
}

/// Returns the severity with which `dblock alert` would report each key. With `--max-held`, the user
/// has said how long is too long, so STUCK is left out.
fn alert_severities(
    overview: &Overview,
    max_held: Option<Duration>,
) -> HashMap<Key, AlertSeverity> {
    overview
        .diagnoses
        .iter()
        .filter(|(_, diagnosis)| max_held.is_none() || diagnosis.kind != DiagnosisKind::Stuck)
        .filter_map(|(key, _)| Some((key.clone(), severity_of(overview, key)?)))
        .collect()
}

/// Returns the key that this check runs under, unless the user has named keys. That key is ignored:
/// a scheduled check fails on every alarm, and would then keep reporting its own failure.
fn enclosing_key_to_ignore(filter: &RowFilter) -> Option<Key> {
    if !filter.keys.is_empty() {
        return None;
    }
    let (key, _owner) = config::surrounding_lease().ok()?;
    Some(key)
}

fn last_success(
    session: &mut Session,
    key: &Key,
    max_age: Duration,
    overview: &Overview,
) -> Result<SuccessAge, Error> {
    let mut query = Query::last(key, Ends::Succeeded);
    query.since = Some(max_age);
    if let Some(run) = session.ask(|store| store.history(&query))?.first()
        && !listing::is_by_other_command(overview, run)
    {
        return Ok(SuccessAge::Recent(run.end_time()));
    }

    let Some(run) = session.ask(|store| listing::last_success(store, key, overview))? else {
        return Ok(SuccessAge::Never);
    };
    let is_recent = overview
        .schedule_of(key)
        .is_some_and(|state| run.end_time() >= Some(state.now - max_age));
    Ok(if is_recent {
        SuccessAge::Recent(run.end_time())
    } else {
        SuccessAge::OlderThan(max_age, run.end_time())
    })
}

/// Describes what keeps a job from running, if anything does.
fn describe_obstacle(session: &mut Session, key: &Key) -> Result<Option<String>, Error> {
    let mut rows = session.rows(key)?;
    rows.retain(|row| row.state != State::Done);
    let Some(text) = foremost(&rows).map(sentences::describe_obstacle) else {
        return Ok(None);
    };

    match session.skipped_in_a_row(key)? {
        0 => Ok(Some(text)),
        skipped => Ok(Some(format!("{text} (skipped runs: {skipped})"))),
    }
}
