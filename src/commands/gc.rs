//! `dblock gc`: deletes expired leases and old history.

use std::time::Duration;

use anyhow::Error;

use super::session::Session;
use crate::cli::GcArgs;
use crate::durations::HistoryKeep;
use crate::exit::Exit;
use crate::output::{self, ProgressLine};
use crate::store::Feature;
use crate::system::clock;

/// Pause between two batches, to let other users of the tables through.
const PAUSE: Duration = Duration::from_millis(10);

pub(super) fn gc(mut session: Session, args: &GcArgs) -> Result<Exit, Error> {
    let settings = session.settings()?;
    let (source, wanted) = match &args.keep {
        Some(keep) => ("--keep", keep),
        None => ("history-keep", &settings.history_keep),
    };
    let keep = wanted.max_age_for_gc();

    let kept_by_runs = settings.history_keep.max_age_for_runs();
    let has_history = !settings.endpoint.offers().lacks.contains(&Feature::History);
    if has_history && *wanted == HistoryKeep::Ambiguous {
        session.console.warn(&format_args!(
            "warning: no history will be deleted, because {source} has no unit; add one, such as \
             90d for days or 90s for seconds"
        ));
    } else if has_history && keep > kept_by_runs {
        session.console.advise(&format_args!(
            "if history trimming is enabled for this store, 'dblock run' deletes entries after \
             {}; to keep them longer, set history-keep in the configuration file of every host",
            output::format_duration(kept_by_runs)
        ));
    }

    let mut closed = 0;
    let mut waiters = 0;
    let mut entries = 0;
    let mut progress = ProgressLine::shown_if_slow(session.console);

    // The history comes first and by itself. Otherwise each of its batches would search the lock table.
    while let deleted @ 1.. = session.ask(|store| store.sweep_history(keep))? {
        entries += deleted;
        progress.update(&format!("deleted {entries} history entries so far"));
        clock::pause(PAUSE);
    }

    let mut expired = 0;
    loop {
        let swept = session.ask(|store| store.sweep(keep))?;
        for row in &swept.expired {
            progress.clear();
            output::print(&format!(
                "expired: {}\n",
                output::describe_removed_lease(row)
            ))?;
            session.ask(|store| store.note_removed_lease(row))?;
        }
        expired += swept.expired.len() as u64;
        closed += swept.closed;
        waiters += swept.waiters;
        entries += swept.entries;

        if !swept.more {
            break;
        }
        let rows = expired + closed + waiters + entries;
        progress.update(&format!("deleted {rows} rows so far"));
        clock::pause(PAUSE);
    }
    progress.clear();

    session.console.info(&format_args!(
        "deleted {closed} unused lock rows, {waiters} waiter rows and {entries} history entries"
    ));
    Ok(Exit::SUCCESS)
}
