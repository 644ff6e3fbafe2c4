//! Maps an invocation of `run --every` to its due time. Timestamps are Unix milliseconds on the
//! host's clock, which cron also uses.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::calendar::Calendar;
use super::row::{after, millis};

/// The window, in milliseconds, within which different crontab lines for one key count as
/// staggered starts of the same run.
const STAGGER: i64 = 30 * 60_000;

/// The maximum clock skew, in milliseconds. A due time further ahead comes from a broken clock,
/// and must not suppress every run until then.
const SKEW_MAX: i64 = 24 * 3_600_000;

/// How long an interactive run of an interval job suppresses cron's runs.
pub(super) const TRIAL: Duration = Duration::from_secs(300);

/// A job's schedule.
#[derive(Clone, Debug, Hash)]
#[non_exhaustive]
pub enum Every {
    /// Once per interval. Intervals are not aligned, so each invocation is its own due time.
    Interval(Duration),
    /// At the times of a cron expression.
    Calendar(Calendar),
}

/// One invocation of a scheduled job on one host.
#[derive(Clone, Debug, Hash)]
pub struct Due {
    pub(crate) every: Every,
    /// When dblock was started.
    pub(crate) started: i64,
    /// The due time of this start, and its neighbours.
    pub(crate) at: i64,
    previous: i64,
    pub(crate) next: i64,
    /// Whether it was started interactively.
    pub(crate) attended: bool,
    /// How many runs may fail for one due time.
    pub(crate) tries: Option<u16>,
}

/// The stored form of a due time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Stamp {
    at: i64,
    /// The exclusive upper bound of due times that count as the same one.
    until: i64,
    /// A checksum of the crontab fields; 0 for an interval.
    line: u32,
}

impl Due {
    /// Creates a non-interactive invocation with unlimited tries.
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

    /// Returns the lifetime of a `done` row, counted from the grant. It shrinks after a long
    /// wait, so that the row does not suppress the next invocation.
    pub(crate) fn success_lasts(&self, waited: Duration) -> Duration {
        let excess = waited.saturating_sub(self.remaining() / 4);
        self.remaining() - excess.min(self.remaining() * 3 / 4)
    }

    /// Returns how long to stand by while another host runs the job under a lease of `ttl`. This
    /// includes the TTL, because a dead host's lease must expire before a takeover. The wait ends
    /// before the next start, so that no processes pile up.
    pub(crate) fn standby(&self, ttl: Duration) -> Duration {
        (self.patience() + ttl).min(self.remaining() * 9 / 10)
    }

    /// Returns the time after which a run without a recorded due time counts for this one.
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

    /// Returns whether a run for `stamp` counts for this start: it was for the same due time, or
    /// for a later one that this host's clock has not reached. `now` is the store's time.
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
