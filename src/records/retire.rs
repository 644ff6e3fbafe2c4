//! What `dblock retire` removes.

use crate::lock::RETIRED_SLOTS;
use crate::lock::rules::Rows;

/// Removes the schedule, and what `--once` and `--order` remember. Returns whether there was any.
pub fn retire(rows: &mut Rows) -> bool {
    let removed = RETIRED_SLOTS.map(|slot| rows.remove(&slot));
    removed.iter().any(Option::is_some)
}
