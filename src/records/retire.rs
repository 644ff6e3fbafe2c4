//! What `dblock retire` removes.

use crate::lock::retired_slots;
use crate::lock::rules::Rows;

/// Removes the schedule, and what `--once` and `--order` remember. Returns whether there was any.
pub fn retire(rows: &mut Rows) -> bool {
    let removed = retired_slots().filter_map(|slot| rows.remove(&slot));
    removed.count() > 0
}
