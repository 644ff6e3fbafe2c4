//! `dblock metrics`: metrics for Prometheus. Read-only.

use std::collections::HashMap;
use std::time::Duration;

use anyhow::Error;

use super::listing::{
    FormerKeys, Purpose, RowFilter, is_unknown, last_success, read_overview, read_runs,
};
use super::local::daily_mail::{self, DailyMail};
use super::local::destination::{read_existing_file, replace_atomically};
use super::session::Session;
use crate::cli::MetricsArgs;
use crate::config::ConfigError;
use crate::exit::Exit;
use crate::health::Overview;
use crate::lock::{Ends, Key, Query};
use crate::output;
use crate::problem::problem;
use crate::store::{Feature, RunCounts, StoreError};
use crate::system::clock;
use crate::views::metrics::{JOBS_MAX, NamedKey, render, render_outage};

pub(super) fn metrics(mut session: Session, args: &MetricsArgs) -> Result<Exit, Error> {
    let (text, outage) = match collect_metrics(&mut session, args) {
        Ok(text) => (text, None),
        // Write the outage to the file. With the last good metrics left in place, no alert would fire.
        Err(error) if keeps_jobs_from_running(&error) => {
            let previous = args.output.as_deref().and_then(read_existing_file);
            let text = render_outage(&previous.unwrap_or_default(), clock::host_time());
            (text, Some(error))
        }
        Err(error) => return Err(error),
    };

    let written = match &args.output {
        Some(path) => replace_atomically(path, &text).map_err(Error::from),
        None => output::print(&text).map_err(Error::from),
    };
    let mail = match &args.output {
        Some(path) => {
            DailyMail::for_unscheduled_command("dblock-metrics", &path.display(), &session)
        }
        None => None,
    };

    let Some(error) = outage else {
        if let Some(mail) = &mail {
            mail.reset();
        }
        return written.map(|()| Exit::SUCCESS);
    };

    // Limit cron's mail only if the outage was written to the metrics file.
    let mail_limit = if written.is_ok() { mail } else { None };
    daily_mail::warn_once_a_day(mail_limit.as_ref(), session.console, &error);
    Ok(Exit::of(&error))
}

/// Returns whether an error keeps this host's jobs from running too.
fn keeps_jobs_from_running(error: &Error) -> bool {
    error.is::<StoreError>() || matches!(error.downcast_ref(), Some(ConfigError::Config(_)))
}

fn collect_metrics(session: &mut Session, args: &MetricsArgs) -> Result<String, Error> {
    // A scrape must not grow with every key that was ever used.
    let mut filter = RowFilter::default();
    filter.former_keys = FormerKeys::None;
    filter.purpose = Purpose::Diagnosis;
    let mut overview = read_overview(session, &filter)?;
    if let Some(unread) = &overview.unread {
        // Fail rather than omit series: Prometheus would resolve the alerts of missing series.
        return Err(StoreError::Unavailable(problem!("cannot read {unread}")).into());
    }

    let keys = args.keys.get();
    read_runs(session, &keys, Purpose::Display, &mut overview)?;
    overview.diagnose_all();

    let mut named = Vec::new();
    for key in &keys {
        let last_entries =
            session.ask_if_permitted(|store| store.history(&Query::last(key, Ends::All)))?;
        let success = session.ask_if_permitted(|store| last_success(store, key, &overview))?;
        named.push(NamedKey {
            is_known: is_known(session, key, !last_entries.is_empty())?,
            facts: overview.facts(key),
            last_end: last_entries.last().and_then(|entry| entry.end_time()),
            last_success: success.and_then(|entry| entry.end_time()),
            skipped: session.skipped_in_a_row(key)?,
        });
    }
    let last_day = count_runs_of_last_day(session, &overview)?;
    Ok(render(&overview, &named, last_day.as_ref()))
}

/// Returns `None` if there is no history, or this account may not read it.
fn count_runs_of_last_day(
    session: &mut Session,
    overview: &Overview,
) -> Result<Option<HashMap<Key, RunCounts>>, Error> {
    if !session.settings()?.history {
        return Ok(None);
    }

    let schedules = overview.schedules.iter().take(JOBS_MAX);
    let keys: Vec<Key> = schedules.map(|state| state.key.clone()).collect();
    let day = Duration::from_secs(24 * 3600);
    session.ask_if_permitted(|store| store.count_runs(&keys, day).map(Some))
}

/// Returns whether the store has a record of a key, or `None` if it cannot tell: without a history, a
/// job that has no schedule leaves nothing behind.
fn is_known(session: &mut Session, key: &Key, has_history: bool) -> Result<Option<bool>, Error> {
    let has_record = has_history
        || !is_unknown(session, key)?
        || !session
            .ask_if_permitted(|store| store.marks(key))?
            .is_empty();
    if has_record {
        return Ok(Some(true));
    }

    let settings = session.settings()?;
    if !settings.history || settings.endpoint.offers().lacks.contains(&Feature::History) {
        return Ok(None);
    }

    // An account that may not read the history gets the default, `None`.
    let last = Query::last(key, Ends::All);
    session.ask_if_permitted(|store| Ok(Some(!store.history(&last)?.is_empty())))
}
