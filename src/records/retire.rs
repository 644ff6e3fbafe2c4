//! What `dblock retire` removes.

use crate::lock::retired_slots;
use crate::lock::rules::Rows;

/// Removes the schedule or the service, and what `--once` and `--order` remember. Returns whether there was any.
pub(crate) fn retire(rows: &mut Rows) -> bool {
    let count_before = rows.len();
    for slot in retired_slots() {
        rows.remove(&slot);
    }
    rows.len() < count_before
}
