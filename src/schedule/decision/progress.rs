//! Whether a run is in progress. The readings differ in the rows that they count:
//!
//! | reading | a run that renews | a silent or revoked run | `acquire` | a block | closing | expired |
//! |---|---|---|---|---|---|---|
//! | [`renewing_run`] | yes | | | | | |
//! | [`may_have_job`] | yes | yes | | | | |
//! | [`has_live_lease`] | yes | yes | yes | | | |
//! | [`refuses_requests`] | yes | yes | yes | yes | yes | |
//! | [`has_block_or_unreleased_lease`] | yes | yes | yes | yes | | yes |
//!
//! None of them asks whether the lease belongs to the scheduled job, or to another command on its key.

use std::time::Duration;

use super::due::{DAY, MINUTE};
use crate::lock::{Holder, Kind, State, Terms};

pub(in crate::schedule) fn renewing_run(holders: &[Holder]) -> Option<&Holder> {
    holders.iter().find(|row| row.is_running())
}

pub(crate) fn may_have_job(row: &Holder) -> bool {
    row.state.is_live() && row.kind == Kind::Run
}

pub(super) fn has_live_lease(holders: &[Holder]) -> bool {
    holders.iter().any(|row| row.state.is_live())
}

pub(super) fn refuses_requests(holders: &[Holder]) -> bool {
    holders.iter().any(|row| row.excludes(&Terms::default()))
}

pub(in crate::schedule) fn has_block_or_unreleased_lease(holders: &[Holder]) -> bool {
    let is_released = |row: &Holder| matches!(row.state, State::Done | State::Closing);
    !holders.iter().all(is_released)
}

/// Returns whether `held` is a normal duration for a job that `usually` takes the given time.
///
/// A start and `ScheduledJob::has_timely_run` compare a run with the last success alone. `Facts::stuck_run`
/// also allows for the history's median, the longest recent success and `--timeout`, so a run may be
/// overdue without being stuck.
pub(crate) fn is_usual(held: Duration, usually: Option<Duration>) -> bool {
    held <= usually.map_or(DAY, |usual| usual * 3 + MINUTE)
}
