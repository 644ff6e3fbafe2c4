//! The leader's clock, which shows only in the time stamps of changes. Pure.

use crate::lock::to_millis;
use crate::system::clock::Tick;

/// The leader's time of day at a change.
#[derive(Clone, Copy, Debug)]
pub(super) struct LeaderClock {
    pub(super) stamp: i64,
    /// When the change was sent and answered.
    pub(super) sent: Tick,
    pub(super) answered: Tick,
}

impl LeaderClock {
    /// Returns the leader's time. It is no earlier than the latest change that was seen,
    /// unless somebody has set the clock.
    pub(super) fn time(&self, now: Tick, latest: i64) -> i64 {
        let after = |since: Tick| self.stamp.saturating_add_unsigned(to_millis(now - since));
        latest.clamp(after(self.answered), after(self.sent))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn leader_time_is_not_before_its_latest_timestamp() {
        let tick = |ms| Tick::from_boot(Duration::from_millis(ms));
        let clock = LeaderClock {
            stamp: 1000,
            sent: tick(10),
            answered: tick(14),
        };
        let time = |latest| clock.time(tick(20), latest);
        assert_eq!([0, 1008, 5000].map(time), [1006, 1008, 1010]);
    }
}
