//! Entries with which cron may keep a worker running.
//!
//! A short job that must not overlap is written the same way, so this is no `Doubt`.

use super::doubts::is_minutely;
use crate::crontab::read::job_line::JobLine;
use crate::script::steps::flock_calls;

/// Returns the remark for an entry that starts its command every minute, unless that is still running.
pub(in crate::crontab) fn remark_on_worker(job: &JobLine<'_>) -> Option<&'static str> {
    let has_nonblocking_flock = flock_calls(&job.tokens)
        .iter()
        .any(|call| call.is_nonblocking);
    if !is_minutely(job) || !has_nonblocking_flock {
        return None;
    }

    Some(
        "dblock expects each run to end, so if this line keeps a worker running, write it with \
         --service instead",
    )
}
