//! A grant and its parts: owner, token, TTL.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use serde::Serialize;
use thiserror::Error;

use crate::lock::Key;

/// The identity of one grant: a UUID, new for each attempt to acquire. So a statement
/// that a server executes long after its client gave up can never change a later
/// grant.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(transparent)]
pub struct Owner(String);

/// The text is not an owner id.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("an owner id is a UUID, as printed by 'dblock acquire' and 'dblock status'")]
pub struct OwnerError;

impl Owner {
    /// Returns a new, unique owner id.
    #[must_use]
    pub fn generate() -> Self {
        Self::from_random(uuid::Uuid::new_v4().into_bytes())
    }

    /// Returns a UUID of version 8 (RFC 9562) with 98 random bits, whose last three bytes
    /// are dblock's version. So every store and the history show which host runs what,
    /// without a column for it.
    pub(crate) fn from_random(mut bytes: [u8; 16]) -> Self {
        let version = [
            env!("CARGO_PKG_VERSION_MAJOR"),
            env!("CARGO_PKG_VERSION_MINOR"),
            env!("CARGO_PKG_VERSION_PATCH"),
        ];
        bytes[13..].copy_from_slice(&version.map(|number| number.parse().unwrap_or(u8::MAX)));
        let id = uuid::Builder::from_custom_bytes(bytes).into_uuid();
        Self(id.to_string())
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

    /// Returns the owner id of a row, even if it is not a UUID: people must be able
    /// to see and remove a row that somebody made by hand.
    #[must_use]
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

/// The fencing token of a grant. It is larger than the tokens of all earlier grants
/// of the same key.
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

/// The duration is not a valid TTL.
#[derive(Debug, Error, PartialEq, Eq)]
#[error("a TTL is at least 1s and at most 30d")]
pub struct TtlError;

impl Ttl {
    /// Shortest TTL. A shorter one has no room for a renewal, for stopping the job
    /// and for the safety margin.
    pub const MIN: Duration = Duration::from_secs(1);
    /// Longest TTL.
    pub const MAX: Duration = Duration::from_secs(30 * 24 * 3600);

    /// Returns the TTL of this length, cut to whole milliseconds.
    ///
    /// # Errors
    ///
    /// Returns an error outside of [`Ttl::MIN`] to [`Ttl::MAX`].
    pub fn new(length: Duration) -> Result<Self, TtlError> {
        if length < Self::MIN || length > Self::MAX {
            return Err(TtlError);
        }
        Ok(Self(Duration::from_millis(to_millis(length))))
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

/// Returns a duration in whole milliseconds, the unit of the tables and the JSON
/// output.
#[must_use]
pub fn to_millis(length: Duration) -> u64 {
    u64::try_from(length.as_millis()).unwrap_or(u64::MAX)
}

/// A grant: the right to a slot of a key, with everything that a renewal or a release
/// needs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Grant {
    /// The key.
    pub key: Key,
    /// The slot under the key; 0 if there is only one.
    pub slot: u16,
    /// The identity of the grant.
    pub owner: Owner,
    /// The fencing token.
    pub token: Token,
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
