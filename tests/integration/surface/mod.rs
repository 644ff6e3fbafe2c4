//! What crontabs and scripts rely on, compared with the snapshots in `surface/`.
//!
//! A snapshot has one fact a line. `BLESS=1 tests/run surface::` adds new facts. It
//! never removes one, because that breaks somebody: such a line is deleted by hand.
//!
//! No fact may depend on the speed of the machine, so leases last an hour here.

mod inputs;
mod jobs;
mod json;
mod metrics;
mod snapshot;
mod statuses;

use crate::support::dblock::Dblock;
use crate::support::store::TestStore;

/// Returns a call of dblock with the words of `line` as its arguments.
fn call(store: &TestStore, line: &str) -> Dblock {
    store.dblock().args(line.split_whitespace())
}
