//! Finds the due time of a start by this host's clock and zones.

use crate::config;
use crate::schedule::{Every, RunPolicy, ScheduledStart};
use crate::system::clock;

/// Returns a start at this moment, in the likeliest of the zones that cron may use.
pub(in crate::commands) fn start_now(mut every: Every, policy: RunPolicy) -> ScheduledStart {
    let mut names_zone = false;
    // Debian's cron exports CRON_TZ but ignores it, so the zone is inferred from the start time.
    if let Every::Calendar(calendar) = &mut every
        && let Some(name) = config::cron_tz()
    {
        names_zone = calendar.remove_zone(&name);
    }

    let mut start = ScheduledStart::starting_at(every, clock::host_time());
    start.names_zone = names_zone;
    start.policy = policy;
    start.with_candidate_zones(&config::cron_zones())
}
