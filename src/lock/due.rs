//! The due time that a start of `run --every` belongs to. Moments are milliseconds since
//! 1970 UTC on the host's clock, which is also the one that cron goes by.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::calendar::Calendar;
use super::row::{after, millis};

/// Different crontab lines of one key that are closer than this are staggered starts of one
/// run, in milliseconds.
const STAGGER: i64 = 30 * 60_000;

/// A due time further in the future than this comes from a broken clock, in milliseconds.
/// It must not cancel all runs until then.
const SKEW_MAX: i64 = 24 * 3_600_000;

/// How long a run of an interval in a terminal counts for cron's starts.
pub(super) const TRIAL: Duration = Duration::from_secs(300);

/// When a job is due.
#[derive(Clone, Debug, Hash)]
#[non_exhaustive]
pub enum Every {
    /// Once in this time. An interval has no beginning, so each start is a due time.
    Interval(Duration),
    /// At these times.
    Calendar(Calendar),
}

/// One host's start of a scheduled job.
#[derive(Clone, Debug, Hash)]
pub struct Due {
    pub(crate) every: Every,
    /// When dblock was started.
    pub(crate) started: i64,
    /// The due time of this start, and its neighbours.
    pub(crate) at: i64,
    previous: i64,
    pub(crate) next: i64,
    /// Whether a person has started it in a terminal.
    pub(crate) attended: bool,
    /// How many runs may fail for one due time.
    pub(crate) tries: Option<u16>,
}

/// A due time as a store keeps it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Stamp {
    at: i64,
    /// Due times from here on are too far away to be the same.
    until: i64,
    /// A checksum of the crontab fields; 0 for an interval.
    line: u32,
}

impl Due {
    /// Returns an unattended start at this moment, without a limit of tries.
    #[must_use]
    pub fn new(every: Every, started: i64) -> Self {
        let (previous, at, next) = match &every {
            Every::Interval(length) => (
                started - after(0, *length),
                started,
                after(started, *length),
            ),
            Every::Calendar(calendar) => {
                let at = calendar.last(started);
                (calendar.last(at - 1), at, calendar.next(started))
            }
        };
        Self {
            every,
            started,
            at,
            previous,
            next,
            attended: false,
            tries: None,
        }
    }

    /// Returns the time from this due time to the next.
    pub(crate) fn period(&self) -> Duration {
        millis(self.next.saturating_sub(self.at))
    }

    /// Returns the time from the start to the next due time.
    pub(crate) fn remaining(&self) -> Duration {
        millis(self.next.saturating_sub(self.started))
    }

    /// Returns how long to wait for the key and for the store. After that, the next due
    /// time is closer.
    pub(crate) fn patience(&self) -> Duration {
        self.remaining() / 2
    }

    /// Returns how long after its grant the row of a success stays. That of a host that has
    /// `waited` for long must not count for the next start.
    pub(crate) fn success_lasts(&self, waited: Duration) -> Duration {
        let excess = waited.saturating_sub(self.remaining() / 4);
        self.remaining() - excess.min(self.remaining() * 3 / 4)
    }

    /// Returns how long to stand by while another host runs the job under a lease of `ttl`:
    /// if it dies in time for a successor, its lease has yet to expire. The wait ends
    /// before the next start, so that no processes pile up.
    pub(crate) fn standby(&self, ttl: Duration) -> Duration {
        (self.patience() + ttl).min(self.remaining() * 9 / 10)
    }

    /// Returns the moment after which a run that names no due time counts for this one.
    pub(super) fn earliest(&self) -> i64 {
        let half = (self.at - self.previous) / 2;
        match self.every {
            Every::Interval(_) => self.at - half,
            Every::Calendar(_) => self.at - half.min(STAGGER),
        }
    }

    pub(super) fn stamp(&self) -> Stamp {
        let line = match &self.every {
            Every::Interval(_) => 0,
            Every::Calendar(calendar) => crc32fast::hash(calendar.fields().as_bytes()),
        };
        let mut until = self.at + (self.at - self.previous).min(self.next - self.at) / 2;
        if self.attended && matches!(self.every, Every::Interval(_)) {
            until = until.min(after(self.at, TRIAL));
        }
        Stamp {
            at: self.at,
            until,
            line,
        }
    }

    /// Returns whether a run for `stamp` counts for this start: it was for the same due
    /// time, or for a later one that this host's clock has not reached. `now` is the store's.
    pub(super) fn is_covered_by(&self, stamp: Stamp, now: i64) -> bool {
        let earliest = match stamp.line == self.stamp().line {
            // The same line in another time zone is the same job.
            true => self.at.midpoint(self.previous),
            false => self.earliest(),
        };
        stamp.at > earliest
            && self.at < stamp.until
            && stamp.at <= now.max(self.started).saturating_add(SKEW_MAX)
    }
}
