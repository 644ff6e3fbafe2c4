//! Times of day, with the clock that they were read from as part of their type.
//!
//! A host chooses due times by its own clock, while the store stamps its rows with another. The
//! two may disagree, so a [`HostTime`] and a [`StoreTime`] can be neither compared nor subtracted.
//! A rule that relies on their agreement has to say so, with [`HostTime::taken_as_store_time`] or
//! [`StoreTime::taken_as_host_time`].
//!
//! All arithmetic saturates, because a stored value may be anything.

use std::fmt;
use std::marker::PhantomData;
use std::ops::{Add, Sub};
use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A time of day by the clock of a host, which need not be this one.
pub(crate) type HostTime = Moment<OnHost>;

/// A time of day by the store's clock.
pub(crate) type StoreTime = Moment<InStore>;

/// Where a time of day was read.
pub(crate) trait Clock: Copy + Ord {}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct OnHost;

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct InStore;

impl Clock for OnHost {}
impl Clock for InStore {}

/// Milliseconds since 1970 UTC by the clock `C`. Serialisation and `Debug` use the bare number.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent, bound = "")]
pub(crate) struct Moment<C> {
    unix_millis: i64,
    #[serde(skip)]
    clock: PhantomData<C>,
}

impl<C: Clock> Moment<C> {
    pub(crate) const EPOCH: Self = Self::from_unix_millis(0);
    pub(crate) const MAX: Self = Self::from_unix_millis(i64::MAX);

    pub(crate) const fn from_unix_millis(unix_millis: i64) -> Self {
        Self {
            unix_millis,
            clock: PhantomData,
        }
    }

    pub(crate) const fn unix_millis(self) -> i64 {
        self.unix_millis
    }

    /// Returns the time from `earlier` to this moment, or zero if `earlier` is later.
    pub(crate) fn since(self, earlier: Self) -> Duration {
        Duration::from_millis(u64::try_from(self.millis_after(earlier)).unwrap_or(0))
    }

    /// Returns the milliseconds from `other` to this moment, which are negative if `other` is
    /// later.
    pub(crate) fn millis_after(self, other: Self) -> i64 {
        self.unix_millis.saturating_sub(other.unix_millis)
    }

    /// Returns a later moment, or an earlier one if `millis` is negative.
    pub(crate) fn plus_millis(self, millis: i64) -> Self {
        Self::from_unix_millis(self.unix_millis.saturating_add(millis))
    }

    /// Returns the last moment before this one.
    pub(crate) fn just_before(self) -> Self {
        self.plus_millis(-1)
    }

    pub(crate) fn midpoint(self, other: Self) -> Self {
        Self::from_unix_millis(self.unix_millis.midpoint(other.unix_millis))
    }
}

impl HostTime {
    /// Returns the skew between two simultaneous readings: how many milliseconds the host's clock
    /// is ahead of the store's.
    pub(crate) fn millis_ahead_of(self, store_time: StoreTime) -> i64 {
        self.unix_millis.saturating_sub(store_time.unix_millis)
    }

    /// Returns what the store's clock showed, if the host's was `skew` milliseconds ahead.
    pub(crate) fn corrected_for(self, skew: i64) -> StoreTime {
        StoreTime::from_unix_millis(self.unix_millis.saturating_sub(skew))
    }

    /// Assumes that the two clocks agree.
    pub(crate) fn taken_as_store_time(self) -> StoreTime {
        StoreTime::from_unix_millis(self.unix_millis)
    }
}

impl StoreTime {
    /// Assumes that the two clocks agree.
    pub(crate) fn taken_as_host_time(self) -> HostTime {
        HostTime::from_unix_millis(self.unix_millis)
    }
}

impl<C: Clock> Add<Duration> for Moment<C> {
    type Output = Self;

    fn add(self, duration: Duration) -> Self {
        let later = self
            .unix_millis
            .saturating_add_unsigned(to_millis(duration));
        Self::from_unix_millis(later)
    }
}

impl<C: Clock> Sub<Duration> for Moment<C> {
    type Output = Self;

    fn sub(self, duration: Duration) -> Self {
        let earlier = self
            .unix_millis
            .saturating_sub_unsigned(to_millis(duration));
        Self::from_unix_millis(earlier)
    }
}

impl<C> fmt::Debug for Moment<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.unix_millis, f)
    }
}

/// A time that is only going to be shown, so that its clock does not matter.
pub(crate) trait AnyTime: Copy {
    fn to_unix_millis(self) -> i64;
}

impl<C: Clock> AnyTime for Moment<C> {
    fn to_unix_millis(self) -> i64 {
        self.unix_millis
    }
}

/// The public types have their times as bare Unix milliseconds.
impl AnyTime for i64 {
    fn to_unix_millis(self) -> i64 {
        self
    }
}

fn to_millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arithmetic_saturates() {
        let min = StoreTime::from_unix_millis(i64::MIN);
        assert_eq!(StoreTime::EPOCH + Duration::MAX, StoreTime::MAX);
        assert_eq!(StoreTime::EPOCH - Duration::MAX, min);
        assert_eq!(min.just_before(), min);
        assert_eq!(min.since(StoreTime::MAX), Duration::ZERO);
        assert_eq!(StoreTime::MAX.millis_after(min), i64::MAX);
        assert_eq!(HostTime::MAX.millis_ahead_of(min), i64::MAX);
        assert_eq!(HostTime::MAX.corrected_for(i64::MIN), StoreTime::MAX);
    }

    #[test]
    fn correcting_for_the_skew_gives_the_time_of_the_store() {
        let host = HostTime::from_unix_millis(5000);
        let store = StoreTime::from_unix_millis(2000);
        assert_eq!(host.millis_ahead_of(store), 3000);
        assert_eq!(host.corrected_for(3000), store);
    }

    #[test]
    fn a_moment_is_stored_and_debugged_as_a_number() {
        let moment = HostTime::from_unix_millis(-42);
        assert_eq!(format!("{moment:?}"), "-42");
        assert_eq!(serde_json::to_string(&moment).expect("JSON"), "-42");
        assert_eq!(serde_json::from_str("-42").ok(), Some(moment));
    }
}
