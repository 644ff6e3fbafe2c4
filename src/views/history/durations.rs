//! The median and other percentiles of any number of durations, in bounded memory.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::lock::to_millis;
use crate::output::format_duration;

/// How many different values are kept exactly. Beyond that, all are rounded down by at most 0.4 %.
const EXACT_VALUES_MAX: usize = 5000;
const SIGNIFICANT_BITS: u32 = 9;

#[derive(Debug, Default)]
pub(super) struct Durations {
    counts_by_millis: BTreeMap<u64, u64>,
    count: u64,
    longest: Option<Duration>,
    is_rounded: bool,
}

impl Durations {
    pub(super) fn add(&mut self, duration: Duration) {
        self.count += 1;
        self.longest = self.longest.max(Some(duration));
        self.add_millis(to_millis(duration), 1);

        if !self.is_rounded && self.counts_by_millis.len() > EXACT_VALUES_MAX {
            self.is_rounded = true;
            for (millis, count) in std::mem::take(&mut self.counts_by_millis) {
                self.add_millis(millis, count);
            }
        }
    }

    fn add_millis(&mut self, mut millis: u64, count: u64) {
        if self.is_rounded {
            let dropped_bits =
                (u64::BITS - millis.leading_zeros()).saturating_sub(SIGNIFICANT_BITS);
            millis = millis >> dropped_bits << dropped_bits;
        }
        *self.counts_by_millis.entry(millis).or_default() += count;
    }

    /// Returns a percentile by nearest rank.
    pub(super) fn percentile(&self, percent: u64) -> Option<Duration> {
        let rank = (self.count * percent).div_ceil(100).max(1);
        let mut seen = 0;
        let (millis, _) = self.counts_by_millis.iter().find(|(_, count)| {
            seen += **count;
            seen >= rank
        })?;
        Some(Duration::from_millis(*millis))
    }

    pub(super) fn median(&self) -> Option<Duration> {
        self.percentile(50)
    }

    pub(super) fn longest(&self) -> Option<Duration> {
        self.longest
    }
}

impl FromIterator<Duration> for Durations {
    fn from_iter<I: IntoIterator<Item = Duration>>(durations: I) -> Self {
        let mut all = Self::default();
        for duration in durations {
            all.add(duration);
        }
        all
    }
}

/// Formats a duration briefly: most jobs take less than a second, or much more.
pub(super) fn format_brief_duration(duration: Duration) -> String {
    if duration < Duration::from_secs(1) {
        format!("{} ms", duration.as_millis())
    } else {
        format_duration(duration)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn figures(millis: impl IntoIterator<Item = u64>) -> [Option<u128>; 3] {
        let all: Durations = millis.into_iter().map(Duration::from_millis).collect();
        [all.median(), all.percentile(95), all.longest()].map(|figure| Some(figure?.as_millis()))
    }

    #[test]
    fn percentiles_go_by_nearest_rank() {
        assert_eq!(figures([]), [None; 3]);
        assert_eq!(figures([7]), [Some(7); 3]);
        assert_eq!(figures([9, 1, 1, 5]), [1, 9, 9].map(Some));
        assert_eq!(figures((1..=100).rev()), [50, 95, 100].map(Some));
    }

    #[test]
    fn a_million_different_durations_take_little_room_and_stay_close() {
        let all: Durations = (1..=1_000_000).map(Duration::from_millis).collect();
        assert!(all.counts_by_millis.len() <= EXACT_VALUES_MAX);
        let median = all.median().expect("a median").as_millis();
        assert!((498_000..=500_000).contains(&median), "{median}");
        assert_eq!(all.longest(), Some(Duration::from_secs(1000)));
    }
}
