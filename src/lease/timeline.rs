//! The deadlines of a lease.
//!
//! All times count from S, the moment when the last successful acquire or
//! renewal was *sent*, never from its answer: the server cannot have granted
//! earlier than that, so the holder's view of the lease always ends first.
//!
//! ```text
//! S          S + ttl/3            S + ttl - margin - grace   S + ttl - margin   S + ttl
//! granted    renew, then retry    TERM to the job            KILL               the server may
//!                                                                               give it away
//! ```
//!
//! This module must not wait, read a clock or deal with processes.

use std::time::Duration;

use thiserror::Error;

use crate::lock::Ttl;
use crate::system::clock::Tick;

/// The durations from which a lease's deadlines are computed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Timeline {
    ttl: Duration,
    grace: Duration,
    margin: Duration,
}

/// The error for a grace period that is too long for the TTL.
#[derive(Debug, Error, PartialEq, Eq)]
#[error(
    "a grace period of {} is too long for a TTL of {}: allowing for the safety margin of {}, the \
     maximum is {}",
    display_duration(.grace), display_duration(.ttl), display_duration(.margin), display_duration(.most)
)]
pub struct GraceError {
    grace: Duration,
    ttl: Duration,
    margin: Duration,
    most: Duration,
}

impl GraceError {
    /// Returns the longest grace period that fits the TTL.
    #[must_use]
    pub fn most(&self) -> Duration {
        self.most
    }
}

fn display_duration(duration: &Duration) -> humantime::FormattedDuration {
    humantime::format_duration(*duration)
}

impl Timeline {
    /// Shortest safety margin: time for the kernel to deliver SIGKILL to a
    /// tree of processes on a busy machine.
    const MARGIN_MIN: Duration = Duration::from_millis(100);
    /// A holder hears from the store within this time of its last answer, or gives the call up. That
    /// leaves a second to ask the next server, if it is to notice a lost lease within 20 s.
    const SILENCE_MAX: Duration = Duration::from_secs(19);
    const PEEK_INTERVAL: Duration = Duration::from_secs(10);
    const PEEK_TIMEOUT: Duration = Duration::from_secs(5);
    /// The least time from a peek to the next renewal.
    const PEEK_LEAD: Duration = Duration::from_secs(4);
    /// Longest default grace period.
    const GRACE_MAX: Duration = Duration::from_secs(10);

    /// Returns the timeline of a lease of `ttl` whose job gets `kill_after`
    /// (default: a quarter of the TTL, at most 10 s) between TERM and KILL.
    ///
    /// # Errors
    ///
    /// Returns an error if grace and margin together take more than half of the TTL: there would
    /// be no time to renew.
    pub(crate) fn new(ttl: Ttl, kill_after: Option<Duration>) -> Result<Self, GraceError> {
        let Self { ttl, grace, margin } = Self::with_default_grace(ttl);
        let grace = kill_after.unwrap_or(grace);

        let most = ttl / 2 - margin;
        if grace > most {
            return Err(GraceError {
                grace,
                ttl,
                margin,
                most,
            });
        }
        Ok(Self { ttl, grace, margin })
    }

    /// Like [`Timeline::new`], but falls back to the default if `kill_after` does not fit. The
    /// longest grace period that fits would leave hardly any time to survive an outage.
    pub(crate) fn new_or_default(ttl: Ttl, kill_after: Option<Duration>) -> Self {
        Self::new(ttl, kill_after).unwrap_or_else(|_| Self::with_default_grace(ttl))
    }

    fn with_default_grace(ttl: Ttl) -> Self {
        let ttl = ttl.get();
        Self {
            ttl,
            grace: (ttl / 4).min(Self::GRACE_MAX),
            margin: (ttl / 20).max(Self::MARGIN_MIN),
        }
    }

    /// Returns the time between TERM and KILL when the lease cannot be renewed.
    pub(crate) fn grace(&self) -> Duration {
        self.grace
    }

    /// Returns when the next renewal is due after one sent at `sent`.
    pub(crate) fn renew_at(&self, sent: Tick) -> Tick {
        after_jittered(sent, self.ttl / 3)
    }

    /// Returns when to read the row, if it was last seen at `seen`. Returns `None` if the renewal
    /// would reveal a loss soon enough, even if it had to time out first.
    pub(crate) fn peek_at(&self, seen: Tick, renew_at: Tick) -> Option<Tick> {
        if renew_at - seen + self.call_timeout() <= Self::SILENCE_MAX {
            return None;
        }
        Some(after_jittered(seen, Self::PEEK_INTERVAL).min(renew_at - Self::PEEK_LEAD))
    }

    /// Returns when a peek times out, so that the store is free for the renewal.
    pub(crate) fn peek_deadline(&self, renew_at: Tick, now: Tick) -> Tick {
        now + Self::PEEK_TIMEOUT.min((renew_at - now) * 3 / 4)
    }

    /// Returns the pause between attempts to renew after one has failed:
    /// short enough for about ten attempts before TERM is due, long enough
    /// not to hammer a server that is starting.
    pub(crate) fn retry_pause(&self) -> Duration {
        (self.ttl / 30).clamp(Duration::from_millis(50), Duration::from_secs(2))
    }

    /// Returns when the job must get SIGTERM.
    pub(crate) fn sigterm_at(&self, sent: Tick) -> Tick {
        sent + (self.ttl - self.margin - self.grace)
    }

    /// Returns when the job must be killed.
    pub(crate) fn kill_at(&self, sent: Tick) -> Tick {
        sent + (self.ttl - self.margin)
    }

    /// Returns when the server may grant the key to others.
    pub(crate) fn expires_at(&self, sent: Tick) -> Tick {
        sent + self.ttl
    }

    /// Returns whether a lease sent at `sent` has more than half of its TTL
    /// left at `now`: only then may a job start on it.
    pub(crate) fn may_start(&self, sent: Tick, now: Tick) -> bool {
        now - sent < self.ttl / 2
    }

    /// Returns the timeout of a store call while a lease is held: below a third of the TTL, so
    /// that a hanging call leaves time for another one, and at most 10 s.
    pub(crate) fn call_timeout(&self) -> Duration {
        (self.ttl * 3 / 10).min(Duration::from_secs(10))
    }
}

/// Returns the end of an interval, up to a tenth early, or jobs that started together would call the
/// store together forever. The jitter comes from the last digits of `start`.
fn after_jittered(start: Tick, interval: Duration) -> Tick {
    const NANOS_PER_MILLI: u32 = 1_000_000;
    let last_digits = start.since_boot().subsec_nanos() % NANOS_PER_MILLI;
    let fraction = f64::from(last_digits) / f64::from(NANOS_PER_MILLI);

    start + (interval - (interval / 10).mul_f64(fraction))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn ttl(length: Duration) -> Ttl {
        Ttl::new(length).expect("a valid TTL")
    }

    #[test]
    fn the_default_of_thirty_seconds() {
        let line = Timeline::new(ttl(Duration::from_secs(30)), None).expect("fits");
        let sent = Tick::from_boot(Duration::from_secs(100));
        let at = |seconds: f64| Tick::from_boot(Duration::from_secs_f64(seconds));
        assert_eq!(line.renew_at(sent), at(110.0));
        assert_eq!(line.sigterm_at(sent), at(121.0));
        assert_eq!(line.kill_at(sent), at(128.5));
        assert_eq!(line.expires_at(sent), at(130.0));
    }

    #[test]
    fn the_default_grace_period_is_at_most_ten_seconds() {
        let line = Timeline::with_default_grace(ttl(Duration::from_secs(3600)));
        assert_eq!(line.grace(), Duration::from_secs(10));
    }

    #[test]
    fn leases_that_began_together_are_renewed_apart() {
        let line = Timeline::with_default_grace(ttl(Duration::from_secs(30)));
        let sent = Tick::from_boot(Duration::from_micros(100_000_500));
        assert_eq!(line.renew_at(sent) - sent, Duration::from_millis(9500));
    }

    #[test]
    fn rejects_a_long_grace_period_with_the_numbers() {
        let refused = Timeline::new(ttl(Duration::from_secs(10)), Some(Duration::from_secs(5)));
        let most = refused.as_ref().map_err(GraceError::most);
        assert_eq!(most, Err(Duration::from_millis(4500)));
        assert_eq!(
            refused.map_err(|e| e.to_string()),
            Err(
                "a grace period of 5s is too long for a TTL of 10s: allowing for the safety margin of 500ms, \
                 the maximum is 4s 500ms"
                    .into()
            )
        );
    }

    proptest! {
        #[test]
        fn the_order_holds_over_the_whole_range(
            ttl_ms in 1_000u64..=2_592_000_000,
            kill_after_ms in proptest::option::of(0u64..=2_592_000_000),
            sent_us in 0u64..=1u64 << 50,
        ) {
            let ttl = ttl(Duration::from_millis(ttl_ms));
            let sent = Tick::from_boot(Duration::from_micros(sent_us));
            let kill_after = kill_after_ms.map(Duration::from_millis);
            let Ok(line) = Timeline::new(ttl, kill_after) else {
                prop_assert!(kill_after.is_some(), "the default always fits");
                return Ok(());
            };
            let earliest = sent + ttl.get() * 3 / 10 - Duration::from_millis(1);
            prop_assert!(line.renew_at(sent) > earliest && line.renew_at(sent) <= sent + ttl.get() / 3);
            prop_assert!(line.renew_at(sent) + line.retry_pause() < line.sigterm_at(sent));
            prop_assert!(line.sigterm_at(sent) <= line.kill_at(sent));
            prop_assert!(line.kill_at(sent) + Timeline::MARGIN_MIN <= line.expires_at(sent));
            prop_assert_eq!(line.kill_at(sent) - line.sigterm_at(sent), line.grace());
            prop_assert!(line.call_timeout() < ttl.get() / 3);
            prop_assert!(line.may_start(sent, sent));
            prop_assert!(!line.may_start(sent, sent + ttl.get() / 2));
        }
    }
}
