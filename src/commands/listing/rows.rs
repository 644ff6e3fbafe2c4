//! Reads the rows, the waiters and the schedules that a filter selects.

use std::collections::HashMap;

use anyhow::Error;

use super::filter::RowFilter;
use crate::commands::session::{FEW_KEYS, Session};
use crate::lock::{Holder, Key, Waiter};
use crate::schedule::ScheduleState;

/// Passes the selected rows to `each`, a page at a time. Returns whether every named key is held.
pub(in crate::commands) fn for_each_page(
    session: &mut Session,
    filter: &RowFilter,
    mut each: impl FnMut(Vec<Holder>) -> Result<(), Error>,
) -> Result<bool, Error> {
    if !filter.keys.is_empty() {
        let mut rows_by_key = session.rows_by_key(&filter.keys)?;
        let mut all_held = true;
        for key in &filter.keys {
            let mut rows = rows_by_key.remove(key).unwrap_or_default();
            all_held &= rows.iter().any(|row| row.state.is_live());
            rows.retain(|row| filter.shows(row));
            each(rows)?;
        }
        return Ok(all_held);
    }

    session.for_each_page(|mut rows| {
        rows.retain(|row| filter.shows(row));
        each(rows)
    })?;
    Ok(true)
}

/// Like [`for_each_page`], a row at a time.
pub(in crate::commands) fn for_each_row(
    session: &mut Session,
    filter: &RowFilter,
    mut each: impl FnMut(Holder),
) -> Result<bool, Error> {
    for_each_page(session, filter, |rows| {
        rows.into_iter().for_each(&mut each);
        Ok(())
    })
}

/// Returns the waiters of the named keys, or of all keys, in order of arrival.
pub(in crate::commands) fn waiters(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<HashMap<Key, Vec<Waiter>>, Error> {
    let keys = match filter.keys.len() {
        1..=FEW_KEYS => filter.keys.iter().map(Some).collect(),
        _ => vec![None],
    };

    let mut waiters: HashMap<Key, Vec<Waiter>> = HashMap::new();
    for key in keys {
        for waiter in session.ask_if_permitted(|store| store.waiters(key))? {
            waiters.entry(waiter.key.clone()).or_default().push(waiter);
        }
    }
    if !filter.keys.is_empty() {
        waiters.retain(|key, _| filter.keys.contains(key));
    }
    Ok(waiters)
}

/// Returns the schedules of the selected keys.
pub(in crate::commands) fn schedules(
    session: &mut Session,
    filter: &RowFilter,
) -> Result<Vec<ScheduleState>, Error> {
    let mut schedules = session.schedules(filter.only_key())?;
    schedules.retain(|schedule| filter.shows_schedule(schedule));
    Ok(schedules)
}
