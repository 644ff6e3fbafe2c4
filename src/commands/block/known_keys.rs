//! What the store knows about the keys that are to be blocked.

use anyhow::Error;

use crate::commands::listing::{
    FormerKeys, KeyPatterns, RowFilter, find_similar_key, is_unknown, read_overview,
};
use crate::commands::session::Session;
use crate::health::Overview;
use crate::lock::Key;
use crate::problem::problem;
use crate::store::StoreError;

/// Reads all keys that match, including those that only the history knows.
pub(super) fn read_known_keys(
    session: &mut Session,
    patterns: &KeyPatterns,
) -> Result<Overview, Error> {
    let mut filter = RowFilter::matching(patterns);
    filter.former_keys = FormerKeys::All;
    let overview = read_overview(session, &filter)?;
    if let Some(unread) = &overview.unread {
        // Jobs that appear only in the history would stay unblocked, and run during the maintenance.
        return Err(StoreError::Unavailable(problem!("cannot read {unread}")).into());
    }
    Ok(overview)
}

/// Points out a key that no job is known to use, which may be misspelled.
pub(super) fn unknown_key_hint(session: &mut Session, key: &Key) -> Result<String, Error> {
    if !is_unknown(session, key)? {
        return Ok(String::new());
    }

    let mut text = "; however, no job is known to use this key".to_owned();
    if key.as_str().contains(['*', '?']) {
        text += " (a pattern needs --match)";
    }
    if let Some(other) = find_similar_key(session, key)? {
        text += &format!("; did you mean {other}?");
    }
    Ok(text)
}
