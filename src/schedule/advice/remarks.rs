//! The warnings and reports that the advice produces.

use std::time::Duration;

use crate::records::JobIdentity;
use crate::records::variants::Suspicion;
use crate::system::moment::HostTime;

/// What an invocation prints if it does not run the job.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Remarks {
    /// A warning to print even though another invocation has run the job for this due time.
    pub warning: Option<Warning>,
    /// Whether this invocation has to report that no tries are left.
    pub reports_last_try: bool,
    /// Whether another invocation has reported the block or the hung run that turns this one away.
    pub is_obstacle_reported: bool,
}

impl Remarks {
    /// Merges the remarks of a later check-in. Earlier reports are kept, because the store hands out each
    /// only once.
    pub(crate) fn update(&mut self, later: Self) {
        *self = Self {
            warning: self.warning.take().or(later.warning),
            reports_last_try: self.reports_last_try || later.reports_last_try,
            ..later
        };
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Warning {
    Mismatch(Mismatch),
    /// Commands that may be one job or two. This is printed once, and is not a diagnosis.
    Suspicion(Box<Suspicion>),
}

/// A way in which `--every`, the scheduler and the hosts disagree.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mismatch {
    /// The scheduler starts the job at other times than `--every` says.
    Starts {
        /// The last invocations.
        starts: Vec<HostTime>,
        /// The longest delay of these invocations after their due times. `None` for an interval
        /// job, whose invocations cannot be late: a longer grace would only hide its extra runs.
        delay: Option<Duration>,
        /// Whether a longer grace is likely to help: the invocations were late, and each ran the
        /// job.
        are_late: bool,
        /// The UTC offset, in seconds, at which all of the invocations would be on time.
        offset: Option<i32>,
    },
    /// The job that ran, and another one under the same key.
    Jobs(Box<[JobIdentity; 2]>),
    /// A host's clock is ahead of the store's by `skew` milliseconds.
    Clock { host: String, skew: i64 },
    /// Hosts have different due times, and each ran the job.
    Hosts {
        /// The last hosts and their due times.
        runs: Vec<(String, HostTime)>,
        /// Whether the hosts have the same cron fields, so that only their time zones differ.
        have_same_fields: bool,
    },
}
