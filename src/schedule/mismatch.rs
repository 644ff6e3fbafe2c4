//! The ways in which `--every`, the scheduler and the hosts can disagree.

use std::time::Duration;

use crate::records::JobIdentity;
use crate::records::variants::Suspicion;
use crate::system::moment::HostTime;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Mismatch {
    /// The scheduler starts the job at other times than `--every` says.
    Starts {
        /// The last starts.
        starts: Vec<HostTime>,
        /// The longest time from a due time to one of them.
        delay: Duration,
        /// Whether a longer grace is a likely remedy: they were late, and each ran the job.
        are_late: bool,
        /// The offset from UTC, in seconds, at which all of them would be on time.
        offset: Option<i32>,
    },
    /// The job that ran, and another one under the same key.
    Jobs(Box<[JobIdentity; 2]>),
    /// Commands that may as well be one job. This is printed once, and is no diagnosis.
    MaybeTwoJobs(Box<Suspicion>),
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
