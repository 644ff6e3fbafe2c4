//! The moments at which this host's runs could not use the store. `dblock alert` does not notice an outage
//! that falls between two of its rounds. No decision depends on these, only words.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::system::moment::{HostTime, StoreTime};

const MINUTE: Duration = Duration::from_secs(60);
const MILLIS_PER_MINUTE: i64 = 60_000;

/// How many minutes are remembered.
const MINUTES_MAX: usize = 240;

/// Failures this close belong to one outage. A host that has no run in some minute notes nothing in it.
const SAME_OUTAGE: Duration = Duration::from_secs(120);

/// The minutes in which a call to the store has failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ShortOutages {
    minutes: BTreeSet<HostTime>,
}

/// The first and the last minute of an outage, as far as this host has noticed it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ShortOutage {
    pub first: HostTime,
    pub last: HostTime,
}

impl ShortOutages {
    pub(crate) fn at(moment: HostTime) -> Self {
        let mut outages = Self::default();
        outages.note(moment);
        outages
    }

    /// Skips what it cannot read.
    pub(crate) fn from_text(text: &str) -> Self {
        let numbers = text.split_whitespace().filter_map(|word| word.parse().ok());
        Self {
            minutes: numbers.map(HostTime::from_unix_millis).collect(),
        }
    }

    pub(crate) fn to_text(&self) -> String {
        let words = self.minutes.iter().map(|at| at.unix_millis().to_string());
        Vec::from_iter(words).join(" ")
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.minutes.is_empty()
    }

    pub(crate) fn note(&mut self, moment: HostTime) {
        let into_minute = moment.unix_millis().rem_euclid(MILLIS_PER_MINUTE);
        self.minutes.insert(moment.plus_millis(-into_minute));
        while self.minutes.len() > MINUTES_MAX {
            self.minutes.pop_first();
        }
    }

    pub(crate) fn add(&mut self, others: &Self) {
        for minute in &others.minutes {
            self.note(*minute);
        }
    }

    /// Returns the outage that has all due times from `first` to `last` in it.
    pub(super) fn covering(&self, first: StoreTime, last: StoreTime) -> Option<ShortOutage> {
        self.find_last(|outage| outage.earliest_start() <= first && last < outage.end())
    }

    /// Returns the last outage during a run.
    pub(super) fn during(&self, began: StoreTime, ended: StoreTime) -> Option<ShortOutage> {
        self.find_last(|outage| outage.earliest_start() <= ended && began < outage.end())
    }

    fn find_last(&self, test: impl Fn(&ShortOutage) -> bool) -> Option<ShortOutage> {
        let minutes = Vec::from_iter(self.minutes.iter().copied());
        minutes
            .chunk_by(|earlier, later| later.since(*earlier) <= SAME_OUTAGE)
            .map(|minutes| ShortOutage {
                first: minutes[0],
                last: minutes[minutes.len() - 1],
            })
            .rfind(test)
    }
}

impl ShortOutage {
    /// A call to a server that does not answer fails only after its timeout.
    fn earliest_start(self) -> StoreTime {
        self.first.taken_as_store_time() - MINUTE
    }

    fn end(self) -> StoreTime {
        self.last.taken_as_store_time() + MINUTE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn minute(number: i64) -> StoreTime {
        StoreTime::from_unix_millis(number * MILLIS_PER_MINUTE)
    }

    fn noted_in(minutes: impl IntoIterator<Item = i64>) -> ShortOutages {
        let mut outages = ShortOutages::default();
        for number in minutes {
            outages.note(minute(number).plus_millis(1500).taken_as_host_time());
        }
        outages
    }

    #[test]
    fn an_outage_explains_only_what_was_due_or_running_then() {
        let outages = noted_in([120, 121, 123, 135]);
        let first = ShortOutage {
            first: minute(120).taken_as_host_time(),
            last: minute(123).taken_as_host_time(),
        };

        assert_eq!(outages.covering(minute(120), minute(123)), Some(first));
        for (from, to) in [(115, 115), (115, 120), (120, 125), (124, 124), (120, 135)] {
            assert_eq!(outages.covering(minute(from), minute(to)), None);
        }

        assert_eq!(outages.during(minute(60), minute(121)), Some(first));
        assert_eq!(outages.during(minute(60), minute(110)), None);
        assert_eq!(outages.during(minute(125), minute(130)), None);
    }

    #[test]
    fn the_latest_minutes_are_kept_and_read_back() {
        let outages = noted_in(0..1000);
        assert_eq!(outages, noted_in(760..1000));
        assert_eq!(ShortOutages::from_text(&outages.to_text()), outages);
    }
}
