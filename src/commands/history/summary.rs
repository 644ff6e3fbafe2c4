//! `dblock history --summary`.

use std::time::Duration;

use anyhow::Error;

use super::reader::{Matches, Scope, Search};
use crate::commands::local::destination::stdout_screen;
use crate::commands::session::Session;
use crate::lock::{Entry, Query};
use crate::output::{self, ProgressLine};
use crate::system::clock;
use crate::views::history::Summary;

const DEFAULT_PERIOD: Duration = Duration::from_secs(7 * 24 * 3600);

/// Reads the `period` and the one before it in a single pass, and keeps no entry.
pub(super) fn print_summary(
    mut session: Session,
    query: &Query,
    period: Option<Duration>,
    as_json: bool,
) -> Result<(), Error> {
    let now = clock::host_time().taken_as_store_time();
    let mut summary = Summary::new(now - period.unwrap_or(DEFAULT_PERIOD), now);

    if query.host.is_none() {
        for state in session.ask(|store| store.schedules(None))? {
            let key = &state.key;
            if query.keys.is_empty() || query.keys.contains(key) {
                summary.add_job(key);
            }
        }
    }

    let whole = Search {
        query: Query {
            since: None,
            limit: u32::MAX,
            ..query.clone()
        },
        scope: Scope::Leases,
        from: summary.previous_from().taken_as_host_time(),
    };
    let mut progress = ProgressLine::shown_if_slow(session.console);
    let mut count = 0;
    let add_page = |page: &[Entry]| {
        summary.add_runs(page);
        count += page.len();
        progress.update(&format!("read {count} history entries so far"));
    };
    Matches::find(&mut session, &whole, 0, add_page)?;
    progress.clear();

    let text = if as_json {
        output::pretty_json(&summary.json())?
    } else {
        summary.text(stdout_screen())
    };
    Ok(output::print_or_fail(&text)?)
}
