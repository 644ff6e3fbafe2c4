//! `dblock metrics`: metrics for Prometheus. Read-only.

use anyhow::Error;

use super::session::Session;
use crate::cli::MetricsArgs;
use crate::exit::Exit;
use crate::lock::{Ends, Logbook, Query};
use crate::output;
use crate::output::metrics::{Figures, OfKey};

pub(super) fn metrics(mut session: Session, args: &MetricsArgs) -> Result<Exit, Error> {
    let mut figures = Figures::default();
    session.each_page(|rows| {
        figures.count(&rows);
        Ok(())
    })?;
    let waiters = session.see(|store| store.waiters(None))?;
    figures.set_waiters(waiters.len() as u64);
    let schedules = session.logbooks(None)?;
    figures.count_schedules(&schedules);
    for key in args.keys.get() {
        let mut last = |ends| {
            let query = Query::last(&key, ends);
            session
                .see(|store| store.history(&query))
                .map(|mut found| found.pop())
        };
        let (last, last_success) = (last(Ends::All)?, last(Ends::Succeeded)?);
        let waiters = waiters.iter().filter(|waiter| waiter.key == key);
        figures.add(OfKey {
            rows: session.rows(&key)?,
            overdue: schedules
                .iter()
                .find(|book| book.schedule.key == key)
                .map(Logbook::is_overdue),
            waiters: waiters.count() as u64,
            skipped: session.skipped_in_a_row(&key)?,
            last,
            last_success,
            key,
        });
    }
    match &args.output {
        None => output::print(&figures.to_string())?,
        Some(path) => super::replace(path, &figures.to_string())?,
    }
    Ok(Exit::SUCCESS)
}
