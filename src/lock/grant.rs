//! A grant and its parts: owner, token, TTL.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::Serialize;
use thiserror::Error;

use crate::lock::{Demand, Key, SHARED_SLOTS, TimeLimit};

/// A UUID that identifies one grant. Each acquire attempt uses a new one, so a statement that the
/// server executes after the client has given up cannot affect a later grant.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(transparent)]
pub struct Owner(String);

/// This version of dblock: major, minor and patch.
pub(crate) const VERSION: [u8; 3] = [
    version_number(env!("CARGO_PKG_VERSION_MAJOR")),
    version_number(env!("CARGO_PKG_VERSION_MINOR")),
    version_number(env!("CARGO_PKG_VERSION_PATCH")),
];

const fn version_number(digits: &str) -> u8 {
    match u8::from_str_radix(digits, 10) {
        Ok(number) => number,
        Err(_) => u8::MAX,
    }
}

/// How many leading bytes of an enclosing lease's owner id are copied into a nested waiter's id.
const LINK_BYTES: usize = 3;

/// The byte of an owner id that holds the run's [`TimeLimit`], and the version that began to use it.
const TIME_LIMIT_INDEX: usize = 12;
const TIME_LIMIT_SINCE_VERSION: [u8; 3] = [0, 2, 3];

/// The value of that byte in a waiter's id whose two bytes before it end with a [`Demand`]. No
/// version reads it as a time limit, and no other id has it.
const DEMAND_MARKER: u8 = 0x80;
const DEMAND_INDEX: usize = TIME_LIMIT_INDEX - 2;

/// The error for an invalid owner id.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("an owner id is a UUID, as printed by 'dblock acquire' and 'dblock status --json'")]
pub struct OwnerError;

impl Owner {
    /// Returns a new, unique owner id.
    #[must_use]
    pub fn generate() -> Self {
        Self::from_random(uuid::Uuid::new_v4().into_bytes())
    }

    /// Builds a version 8 UUID (RFC 9562) with 90 random bits and dblock's version in the last
    /// three bytes. This records each host's version in every store and in the history without an
    /// extra column.
    pub(crate) fn from_random(mut bytes: [u8; 16]) -> Self {
        bytes[TIME_LIMIT_INDEX] = 0;
        bytes[13..].copy_from_slice(&VERSION);

        let id = uuid::Builder::from_custom_bytes(bytes).into_uuid();
        Self(id.to_string())
    }

    /// Returns this id with the run's `--timeout` encoded in it.
    pub(crate) fn with_time_limit(&self, limit: TimeLimit) -> Self {
        let mut bytes = self.bytes().unwrap_or_default();
        bytes[TIME_LIMIT_INDEX] = limit.to_byte();
        Self(uuid::Uuid::from_bytes(bytes).to_string())
    }

    /// Returns the limit of the run that has this id, if it is known to have one.
    pub(crate) fn time_limit(&self) -> Option<TimeLimit> {
        if self.dblock_version()? < TIME_LIMIT_SINCE_VERSION {
            return None;
        }
        TimeLimit::from_byte(self.bytes()?[TIME_LIMIT_INDEX])
    }

    /// Returns this id with a waiter's demand encoded in it, in place of ten random bits.
    pub(crate) fn with_demand(&self, demand: Demand) -> Self {
        let mut bytes = self.bytes().unwrap_or_default();
        let random =
            u16::from_be_bytes([bytes[DEMAND_INDEX], bytes[DEMAND_INDEX + 1]]) & !Demand::MASK;
        bytes[DEMAND_INDEX..TIME_LIMIT_INDEX]
            .copy_from_slice(&(random | demand.to_number()).to_be_bytes());
        bytes[TIME_LIMIT_INDEX] = DEMAND_MARKER;
        Self(uuid::Uuid::from_bytes(bytes).to_string())
    }

    /// Returns what the waiter with this id is waiting for. An id that does not say wants any slot.
    pub(crate) fn demand(&self) -> Demand {
        let bytes = self.bytes().unwrap_or_default();
        if bytes[TIME_LIMIT_INDEX] != DEMAND_MARKER {
            return Demand::AnySlot;
        }
        let number = u16::from_be_bytes([bytes[DEMAND_INDEX], bytes[DEMAND_INDEX + 1]]);
        Demand::from_number(number & Demand::MASK)
    }

    /// Returns this id with its first digits replaced by the id prefixes of the two innermost
    /// leases in `outers`. A waiter's id thus shows which leases enclose the waiter, without an
    /// extra column.
    pub(crate) fn with_enclosing_leases(&self, outers: &[Self]) -> Self {
        let mut bytes = self.bytes().unwrap_or_default();
        let links = bytes[..2 * LINK_BYTES].chunks_mut(LINK_BYTES);
        let innermost_first = outers.iter().rev().filter_map(Self::bytes);
        for (link, outer) in links.zip(innermost_first) {
            link.copy_from_slice(&outer[..LINK_BYTES]);
        }
        Self(uuid::Uuid::from_bytes(bytes).to_string())
    }

    /// Returns whether this is the id of a waiter in the job of `outer`.
    pub(crate) fn is_nested_in_lease_of(&self, outer: &Self) -> bool {
        let (Some(own), Some(outer)) = (self.bytes(), outer.bytes()) else {
            return false;
        };
        own[..2 * LINK_BYTES]
            .chunks(LINK_BYTES)
            .any(|link| *link == outer[..LINK_BYTES])
    }

    fn bytes(&self) -> Option<[u8; 16]> {
        Some(uuid::Uuid::try_parse(&self.0).ok()?.into_bytes())
    }

    /// Returns whether the dblock that made the id is older than the journal, which therefore lacks its runs.
    pub(crate) fn predates_journal(&self) -> bool {
        self.dblock_version()
            .is_none_or(|version| version < [0, 2, 1])
    }

    /// Returns the version of the dblock that made the id: major, minor and patch.
    pub(crate) fn dblock_version(&self) -> Option<[u8; 3]> {
        let id = uuid::Uuid::try_parse(&self.0).ok()?;
        match id.get_version()? {
            uuid::Version::Random => Some([0, 1, 0]),
            uuid::Version::Custom => id.as_bytes().last_chunk().copied(),
            _ => None,
        }
    }

    /// Wraps a stored owner id without validating it, so that operators can list and remove
    /// manually inserted rows.
    #[must_use]
    #[doc(hidden)] // For the contract suite.
    pub fn from_store(text: String) -> Self {
        Self(text)
    }

    /// Returns the id's text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Owner {
    type Err = OwnerError;

    fn from_str(text: &str) -> Result<Self, OwnerError> {
        let id = uuid::Uuid::try_parse(text).map_err(|_| OwnerError)?;
        Ok(Self(id.hyphenated().to_string()))
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// A grant's fencing token, larger than that of any earlier grant of the same key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(transparent)]
pub struct Token(pub u64);

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The length of a lease: 1 second to 30 days, in whole milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ttl(Duration);

/// The error for a TTL that is out of range.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("a TTL must be at least 1s and at most 30d")]
pub struct TtlError;

impl Ttl {
    /// The minimum TTL. Anything shorter leaves no time for a renewal, the grace period and the
    /// safety margin.
    pub const MIN: Duration = Duration::from_secs(1);
    /// The default TTL of a plain run, and the shortest default of any other.
    pub(crate) const DEFAULT: Duration = Duration::from_secs(30);
    /// A job survives an outage of a third of its TTL, and a database restarts within a minute or so.
    pub(crate) const LONGEST_DEFAULT: Duration = Duration::from_secs(5 * 60);
    /// The maximum TTL.
    pub const MAX: Duration = Duration::from_secs(30 * 24 * 3600);

    /// Creates a TTL, truncated to whole milliseconds.
    ///
    /// # Errors
    ///
    /// Returns an error outside of [`Ttl::MIN`] to [`Ttl::MAX`].
    pub fn new(duration: Duration) -> Result<Self, TtlError> {
        if duration < Self::MIN || duration > Self::MAX {
            return Err(TtlError);
        }
        Ok(Self(Duration::from_millis(to_millis(duration))))
    }

    /// Returns the valid TTL that is nearest to a duration.
    pub(crate) fn nearest_to(duration: Duration) -> Self {
        let millis = to_millis(duration.clamp(Self::MIN, Self::MAX));
        Self(Duration::from_millis(millis))
    }

    /// Returns the longest default TTL that exceeds none of these limits, or else the shortest one.
    pub(crate) fn default_within(limits: impl IntoIterator<Item = Duration>) -> Self {
        let length = limits
            .into_iter()
            .fold(Self::LONGEST_DEFAULT, Duration::min);
        Self::nearest_to(length.max(Self::DEFAULT))
    }

    /// Returns the length.
    #[must_use]
    pub fn get(self) -> Duration {
        self.0
    }

    /// Returns the length in milliseconds.
    #[must_use]
    pub fn as_millis(self) -> u64 {
        to_millis(self.0)
    }
}

impl fmt::Display for Ttl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        humantime::format_duration(self.0).fmt(f)
    }
}

/// Converts a duration to whole milliseconds, the unit used in tables and JSON.
#[must_use]
pub(crate) fn to_millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

/// The right to one slot of a key. Contains everything needed to renew or release it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Grant {
    /// The key.
    pub key: Key,
    /// The slot; 0 if the key has only one, and from 60000 on for a shared lock.
    pub slot: u16,
    /// The owner id.
    pub owner: Owner,
    /// The fencing token.
    pub token: Token,
}

impl Grant {
    pub(crate) fn is_shared(&self) -> bool {
        SHARED_SLOTS.contains(&self.slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owner_is_a_uuid() {
        let id = Owner::generate();
        assert_eq!(id.as_str().parse(), Ok(id.clone()));
        assert_eq!(id.as_str().to_uppercase().parse(), Ok(id));
        assert_eq!("me".parse::<Owner>(), Err(OwnerError));
        assert_eq!("".parse::<Owner>(), Err(OwnerError));
    }

    #[test]
    fn ttl_at_the_limits() {
        assert_eq!(Ttl::new(Duration::from_millis(999)), Err(TtlError));
        assert_eq!(Ttl::new(Duration::ZERO), Err(TtlError));
        assert_eq!(Ttl::new(Duration::MAX), Err(TtlError));
        assert_eq!(Ttl::new(Ttl::MAX + Duration::from_nanos(1)), Err(TtlError));
        assert_eq!(Ttl::new(Ttl::MIN).map(Ttl::as_millis), Ok(1000));
        assert_eq!(Ttl::new(Ttl::MAX).map(Ttl::as_millis), Ok(2_592_000_000));
        let cut = Ttl::new(Duration::from_micros(1_500_900)).map(Ttl::get);
        assert_eq!(cut, Ok(Duration::from_millis(1500)));
    }
}
