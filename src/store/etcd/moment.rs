//! The server's clock. etcd has no request for it, but each answer has a `Date`, in
//! whole seconds.

use std::time::Duration;

use jiff::fmt::rfc2822;

use crate::lock::to_millis;
use crate::system::clock::{self, Tick};

/// A reading of the server's clock, in milliseconds since 1970 UTC.
#[derive(Clone, Copy, Debug)]
pub(super) struct ServerClock {
    time: i64,
    /// The same moment on this host.
    here: Tick,
}

impl ServerClock {
    /// Reads the `Date` of an answer that has just arrived.
    pub(super) fn from_date_header(date: &str, sent: Tick) -> Option<Self> {
        let date = rfc2822::parse(date).ok()?.timestamp().as_millisecond();
        let here = clock::now();
        let time = estimate_server_time(clock::time_of_day(), date, here - sent);
        Some(Self { time, here })
    }

    /// Returns the current time, even if this host's clock has been set since.
    pub(super) fn now(self) -> i64 {
        let passed = to_millis(clock::now() - self.here);
        self.time.saturating_add_unsigned(passed)
    }
}

/// Estimates the server's time: this host's time, clamped to the range that an answer's `date` and
/// its round trip (`took`) allow. A host whose clock agrees with the server's gets millisecond
/// precision, and any other host gets the right second.
fn estimate_server_time(host: i64, date: i64, took: Duration) -> i64 {
    host.clamp(date, date.saturating_add_unsigned(999 + to_millis(took)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_clock_decides_the_second() {
        let took = Duration::from_millis(20);
        for (host, expected) in [
            (5_000, 5_000),
            (5_432, 5_432),
            // The answer has arrived in the next second.
            (6_015, 6_015),
            (6_500, 6_019),
            (4_990, 5_000),
            (0, 5_000),
            (i64::MAX, 6_019),
        ] {
            assert_eq!(estimate_server_time(host, 5_000, took), expected, "{host}");
        }
    }

    #[test]
    fn a_date_is_read() {
        let moment = ServerClock::from_date_header("Fri, 18 Dec 2026 18:22:56 GMT", clock::now());
        let now = moment.expect("a date").now();
        assert_eq!(now / 60_000, 1_797_618_120_000 / 60_000);
        assert!(ServerClock::from_date_header("now", clock::now()).is_none());
    }
}
