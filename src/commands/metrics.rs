//! `dblock metrics`: metrics for Prometheus. Read-only.

use anyhow::Error;

use super::listing::{RowFilter, survey};
use super::pasts;
use super::session::Session;
use crate::cli::MetricsArgs;
use crate::exit::Exit;
use crate::lock::{Ends, Logbook, Query};
use crate::output;
use crate::output::metrics::{Figures, OfKey};
use crate::store::StoreError;

pub(super) fn metrics(mut session: Session, args: &MetricsArgs) -> Result<Exit, Error> {
    let mut figures = Figures::default();
    // A scrape must not grow with every key that was ever used.
    let mut wanted = RowFilter::default();
    wanted.skips_former_keys = true;
    let mut seen = survey(&mut session, &wanted)?;
    if let Some(gap) = &seen.gap {
        // Missing series would resolve their alerts.
        return Err(StoreError::Unavailable(format!("cannot read {gap}")).into());
    }
    pasts::study(&mut session, &args.keys.get(), &mut seen)?;
    seen.judge();
    figures.count(&seen.rows);
    figures.set_waiters(seen.waiters.values().flatten().count() as u64);
    figures.count_schedules(&seen.schedules);
    figures.set_troubles(&seen.troubles());
    for key in args.keys.get() {
        let mut last = |ends| {
            let query = Query::last(&key, ends);
            session
                .see(|store| store.history(&query))
                .map(|mut found| found.pop())
        };
        let (last, last_success) = (last(Ends::All)?, last(Ends::Succeeded)?);
        let facts = seen.facts(&key);
        figures.add(OfKey {
            rows: facts.rows.to_vec(),
            overdue: facts.book.map(Logbook::is_overdue),
            waiters: facts.waiters.len() as u64,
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
