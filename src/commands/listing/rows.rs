//! Reads the rows and the waiters that a filter selects.

use std::collections::HashMap;

use anyhow::Error;

use super::filter::RowFilter;
use crate::commands::session::{FEW_KEYS, Session};
use crate::lock::{Holder, Key, Waiter};

/// Passes the selected rows to `each`. Returns whether every named key is held.
pub(in crate::commands) fn for_each_row(
    session: &mut Session,
    filter: &RowFilter,
    mut each: impl FnMut(Holder),
) -> Result<bool, Error> {
    let mut pass_on = |rows: Vec<Holder>| {
        let shown = rows.into_iter().filter(|row| filter.shows(row));
        shown.for_each(&mut each);
    };
    if filter.keys.is_empty() {
        session.for_each_page(pass_on)?;
        return Ok(true);
    }

    let mut rows_by_key = session.rows_by_key(&filter.keys)?;
    let mut all_held = true;
    for key in &filter.keys {
        let rows = rows_by_key.remove(key).unwrap_or_default();
        all_held &= rows.iter().any(|row| row.state.is_live());
        pass_on(rows);
    }
    Ok(all_held)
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
