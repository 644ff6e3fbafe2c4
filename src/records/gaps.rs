//! The due times that have passed without a success. A *gap* is a series of them.

use serde::{Deserialize, Serialize};

use super::format::codec::{is_default, keep_last};
use crate::system::moment::StoreTime;

/// The most entries in [`Gaps::earlier`].
const GAPS_MAX: usize = 4;

/// The gaps that a later success has ended.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Gaps {
    pub last: Option<Missed>,
    /// The first and the last due time of the gaps before that one.
    pub(super) earlier: Vec<(StoreTime, StoreTime)>,
}

/// The due times that passed without a success, before a later one had one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Missed {
    /// The number of due times in the last gap, followed by the first and the last of them.
    pub count: u64,
    pub first: StoreTime,
    pub last: StoreTime,
    /// The number of due times in all gaps, from which a reader can tell what is new. It decreases only when
    /// a skipped first run is made up, and is then gone with its gap.
    pub total: u64,
    /// Whether `dblock alert` has notified somebody of the last gap.
    #[serde(rename = "told", skip_serializing_if = "is_default")]
    pub is_notified: bool,
}

impl Gaps {
    /// Returns the first and the last due time of each gap that is still known, the oldest first.
    pub(crate) fn spans(&self) -> impl Iterator<Item = (StoreTime, StoreTime)> {
        let last = self.last.map(|gap| (gap.first, gap.last));
        self.earlier.iter().copied().chain(last)
    }

    /// Returns the last gap and the others after the due time `known`, unless some may be forgotten.
    pub(crate) fn spans_after(&self, known: StoreTime) -> Option<Vec<(StoreTime, StoreTime)>> {
        let mut gaps = self.earlier.clone();
        // A run that overlaps with later ones may leave its gap after theirs.
        match gaps.iter().position(|(_first, last)| *last == known) {
            Some(index) => drop(gaps.drain(..=index)),
            None => gaps.retain(|(_first, last)| *last > known),
        }
        if gaps.len() >= GAPS_MAX {
            return None;
        }

        gaps.extend(self.last.map(|gap| (gap.first, gap.last)));
        Some(gaps)
    }

    pub(crate) fn add(&mut self, mut gap: Missed) {
        gap.total = gap.count;
        if let Some(previous) = self.last {
            gap.total = gap.count.saturating_add(previous.total);
            self.earlier.push((previous.first, previous.last));
            keep_last(&mut self.earlier, GAPS_MAX);
        }
        self.last = Some(gap);
    }

    /// Records that somebody has been notified of the gap that ends with the due time `last`.
    pub(crate) fn mark_notified(&mut self, last: StoreTime) {
        if let Some(gap) = &mut self.last
            && gap.last == last
        {
            gap.is_notified = true;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_that_was_noted_before_the_known_one_is_not_new_even_if_it_is_later() {
        let time = StoreTime::from_unix_millis;
        let mut gaps = Gaps::default();
        for due in [27, 26, 36].map(time) {
            gaps.add(Missed {
                first: due,
                last: due,
                ..Missed::default()
            });
        }
        assert_eq!(gaps.spans_after(time(26)), Some(vec![(time(36), time(36))]));
    }
}
