//! The TTL of a scheduled job that has no `--ttl`.

use std::time::Duration;

use super::due::Every;
use crate::lock::Ttl;

/// How many TTLs fit between two runs. The default grace is then at least two TTLs, so a takeover
/// from a dead host is on time.
const TTLS_PER_PERIOD: u32 = 12;

impl Every {
    /// Returns the default TTL of a job with this schedule. `deadlines` are its `--wait` and
    /// `--grace`, within which a dead host's lease has to expire.
    pub(crate) fn default_ttl(&self, deadlines: impl IntoIterator<Item = Duration>) -> Ttl {
        let period = match self {
            Self::Interval(interval) => *interval,
            Self::Calendar(calendar) => calendar.min_period_down_to(Ttl::DEFAULT * TTLS_PER_PERIOD),
        };

        let limits = deadlines.into_iter().map(|deadline| deadline / 2);
        Ttl::default_within(limits.chain([period / TTLS_PER_PERIOD]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(every: &Every, deadlines: &[u64]) -> u64 {
        let deadlines = deadlines.iter().copied().map(Duration::from_secs);
        every.default_ttl(deadlines).get().as_secs()
    }

    fn calendar(fields: &str) -> Every {
        Every::Calendar(fields.parse().expect("crontab fields"))
    }

    #[test]
    fn the_default_is_a_twelfth_of_the_shortest_period_from_30_seconds_to_5_minutes() {
        for (fields, expected) in [
            ("* * * * *", 30),
            ("*/6 * * * *", 30),
            ("*/10 * * * *", 50),
            ("*/30 9-17 * * 1-5", 150),
            ("0 * * * *", 300),
            ("0 2 1 1 *", 300),
            ("0,20 2 * * *", 100),
            ("5,55 0,23 * * 1,5,6", 50),
            ("0 2 * * *; 12 2 * * 0", 60),
        ] {
            assert_eq!(seconds(&calendar(fields), &[]), expected, "{fields}");
        }

        for (interval, expected) in [(10, 30), (1200, 100), (86_400, 300)] {
            let every = Every::Interval(Duration::from_secs(interval));
            assert_eq!(seconds(&every, &[]), expected, "{interval}");
        }
    }

    #[test]
    fn the_default_is_at_most_half_of_a_deadline_but_at_least_30_seconds() {
        let daily = calendar("0 2 * * *");
        assert_eq!(seconds(&daily, &[7200]), 300);
        assert_eq!(seconds(&daily, &[240]), 120);
        assert_eq!(seconds(&daily, &[240, 180]), 90);
        assert_eq!(seconds(&daily, &[0]), 30);
    }
}
