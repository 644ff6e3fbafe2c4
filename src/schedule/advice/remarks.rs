//! What the advice has to say.

use std::time::Duration;

use crate::records::JobIdentity;
use crate::records::variants::Suspicion;
use crate::system::moment::HostTime;

/// What a start has to say if it runs nothing.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Remarks {
    /// Why it is not silent although another start has served its due time.
    pub warning: Option<Warning>,
    /// Whether it has to report that no try is left.
    pub reports_last_try: bool,
    /// Whether another start has reported the block or the hung run that turns this one away.
    pub is_obstacle_reported: bool,
    /// A host of the key that would refuse `--grace`.
    pub old_host: Option<String>,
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
    /// Commands that may as well be one job. This is printed once, and is no diagnosis.
    Suspicion(Box<Suspicion>),
}

/// A way in which `--every`, the scheduler and the hosts disagree.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mismatch {
    /// The scheduler starts the job at other times than `--every` says.
    Starts {
        /// The last starts.
        starts: Vec<HostTime>,
        /// The longest time from a due time to one of them. `None` for an interval, whose starts cannot be late:
        /// a longer grace would only hide its extra runs.
        delay: Option<Duration>,
        /// Whether a longer grace is a likely remedy: they were late, and each ran the job.
        are_late: bool,
        /// The offset from UTC, in seconds, at which all of them would be on time.
        offset: Option<i32>,
    },
    /// An interval job keeps running much sooner than its interval says.
    TooOften {
        interval: Duration,
        runs: Vec<HostTime>,
    },
    /// The job that ran, and another one under the same key.
    Jobs(Box<[JobIdentity; 2]>),
    /// A host's clock is ahead of the store's by `skew` milliseconds.
    Clock { host: String, skew: i64 },
    /// Hosts have different due times, and each ran the job.
    Hosts {
        /// The last hosts and their due times.
        runs: Vec<(String, HostTime)>,
        /// Whether they have the same fields, and so differ in their zones.
        have_same_fields: bool,
    },
}
