//! A lock request, its claimant and its terms.

use std::ops::Range;
use std::time::Duration;

use serde::Serialize;

use crate::lock::{Key, Owner, SHARED_SLOT_COUNT, SHARED_SLOTS, Ttl};

/// The kind of holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// `dblock run` or a program, which renews the lease and stops its work if it is lost.
    Run,
    /// Held by hand, through `dblock acquire` or by a program.
    Acquire,
    /// An operator's block, through `dblock block`.
    Block,
}

impl Kind {
    /// Returns the name that stores use.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Run => "run",
            Self::Acquire => "acquire",
            Self::Block => "block",
        }
    }

    /// Parses a stored name. Unknown names count as held by hand: no `dblock run` renews them.
    #[must_use]
    pub(crate) fn from_store(word: &str) -> Self {
        match word {
            "run" => Self::Run,
            "block" => Self::Block,
            _ => Self::Acquire,
        }
    }
}

/// The process behind a request. Informational: it never affects a grant.
#[derive(Clone, Debug, PartialEq, Eq, Default, Hash)]
pub struct Claimant {
    /// Name of the host.
    pub host: String,
    /// Process id of dblock.
    pub pid: u32,
    /// Name of the user, or the uid if there is none.
    pub user: String,
    /// The job's command line, quoted for a shell; empty for `acquire`.
    pub command: String,
    /// The text given with `--note`.
    pub note: Option<String>,
}

/// Maximum length of an informational column, in characters.
pub(crate) const TEXT_MAX_CHARS: usize = 255;

impl Claimant {
    /// Truncates each string to the size of its column ([`TEXT_MAX_CHARS`] characters), marks the
    /// cut with `…`, and replaces control characters, so that a command line cannot manipulate a
    /// terminal.
    #[must_use]
    #[doc(hidden)] // For the contract suite.
    pub fn fitted(self) -> Self {
        Self {
            host: fit_to_column(&self.host),
            pid: self.pid,
            user: fit_to_column(&self.user),
            command: fit_to_column(&self.command),
            note: self.note.map(|note| fit_to_column(&note)),
        }
    }
}

/// Truncates a string to the column size and replaces control characters.
pub(crate) fn fit_to_column(text: &str) -> String {
    let shown = text.chars().map(|c| if c.is_control() { ' ' } else { c });
    if text.chars().count() <= TEXT_MAX_CHARS {
        return shown.collect();
    }
    shown.take(TEXT_MAX_CHARS - 1).chain(['…']).collect()
}

/// The terms of a request, besides its key and TTL.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Terms {
    /// Number of slots under the key, 1 to [`SLOTS_MAX`](crate::lock::SLOTS_MAX). All users of the key must
    /// request the same number.
    pub slots: u16,
    /// The slot stays closed for at least this long after the grant.
    pub at_least: Duration,
    /// Refuses the grant if a successful run with this option was granted within this period.
    pub once_per: Option<Duration>,
    /// How long the slot stays closed after the lease has expired.
    pub lock_delay: Duration,
}

impl Default for Terms {
    fn default() -> Self {
        Self {
            slots: 1,
            at_least: Duration::ZERO,
            once_per: None,
            lock_delay: Duration::ZERO,
        }
    }
}

impl Terms {
    /// Returns the same terms for a shared lock.
    pub(crate) fn shared(self) -> Self {
        Self {
            slots: SHARED_SLOT_COUNT,
            ..self
        }
    }

    pub(crate) fn is_shared(&self) -> bool {
        self.slots == SHARED_SLOT_COUNT
    }

    /// Returns the slots in which a job may run on these terms.
    pub(crate) fn slot_range(&self) -> Range<u16> {
        if self.is_shared() {
            SHARED_SLOTS
        } else {
            0..self.slots
        }
    }
}

/// Returns the slot for a value: the CRC-32 of its bytes (IEEE 802.3, as in zlib,
/// gzip and MySQL's `CRC32()`) modulo the number of slots, so that every language can
/// compute it.
#[must_use]
pub fn slot_of(value: &str, slots: u16) -> u16 {
    let slot = crc32fast::hash(value.as_bytes()) % u32::from(slots.max(1));
    u16::try_from(slot).unwrap_or(0)
}

/// One attempt to acquire a key.
#[derive(Clone, Debug, Hash)]
pub struct Request {
    /// The key.
    pub key: Key,
    /// The requested slot.
    pub slot: u16,
    /// The requested length of the lease.
    pub ttl: Ttl,
    /// The other terms.
    pub terms: Terms,
    /// The owner id, unique to this attempt.
    pub owner: Owner,
    /// Owner ids whose rows the store removes first: those of this process's earlier
    /// attempts with an unknown outcome, and that of a success that no longer counts.
    pub former: Vec<Owner>,
    /// Whether to yield to earlier waiters, if the store has a queue.
    pub yields: bool,
    /// The kind of holder.
    pub kind: Kind,
    /// The requesting process.
    pub claimant: Claimant,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_of_values_are_those_of_crc_32() {
        // SELECT CRC32('123456789') is 3421780262.
        assert_eq!(u64::from(slot_of("123456789", 1000)), 3_421_780_262 % 1000);
        assert_eq!(slot_of("", 7), 0);
        assert_eq!(slot_of("anything", 1), 0);
    }

    #[test]
    fn texts_are_truncated_and_have_no_control_characters() {
        let long = Claimant {
            command: "é".repeat(300),
            note: Some("a\u{1b}[2Jb".into()),
            ..Claimant::default()
        }
        .fitted();
        assert_eq!(long.command.chars().count(), TEXT_MAX_CHARS);
        assert!(long.command.ends_with('…'));
        assert_eq!(long.note.as_deref(), Some("a [2Jb"));
    }
}
