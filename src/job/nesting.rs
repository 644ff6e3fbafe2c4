//! The leases of enclosing jobs, and whether a nested run wants one of them.
//!
//! A run that waits for a key that an enclosing job holds would wait forever. `DBLOCK_HELD` lists
//! the enclosing leases, but is only a hint: the variable may have been copied, or have outlived a
//! lease. A listed lease counts as enclosing if the store has its row. The lease is also proven if
//! its lease file shows it as held, and this process is a descendant of the dblock that holds it.
//!
//! This module must not read the environment or ask a store.

use std::fmt;

use nix::unistd::Pid;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

use crate::job::lease_file::{LeaseFacts, LeaseFileLocation, LeaseReading, Namespaces};
use crate::lock::{Holder, Key, Kind, Owner};
use crate::system::processes;

/// A lease that an enclosing job holds, or has held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OuterLease {
    pub key: Key,
    pub owner: Owner,
    /// The location of its file; `None` if the environment does not contain it.
    pub place: Option<LeaseFileLocation>,
}

impl fmt::Display for OuterLease {
    /// Formats the lease as a word of `DBLOCK_HELD`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = utf8_percent_encode(self.key.as_str(), NON_ALPHANUMERIC);
        write!(f, "{key}:{}", self.owner)?;
        if let Some(place) = &self.place {
            let Namespaces { pid, time } = place.namespaces;
            write!(f, ":{}:{}:{pid}:{time}", place.pid, place.descriptor)?;
        }
        Ok(())
    }
}

/// Returns the value of `DBLOCK_HELD` for these leases, the outermost first.
#[must_use]
pub(crate) fn encode(outers: &[OuterLease]) -> String {
    let words: Vec<String> = outers.iter().map(ToString::to_string).collect();
    words.join(" ")
}

/// Parses a value of `DBLOCK_HELD`.
#[must_use]
pub(crate) fn decode(text: &str) -> Option<Vec<OuterLease>> {
    text.split_ascii_whitespace().map(decode_word).collect()
}

fn decode_word(word: &str) -> Option<OuterLease> {
    let fields: Vec<_> = word.split(':').collect();
    let place = match fields.get(2..)? {
        [] => None,
        [pid, descriptor, pid_namespace, time_namespace] => Some(LeaseFileLocation {
            // For kill(2), 0 and negative numbers are groups.
            pid: Pid::from_raw(pid.parse().ok().filter(|pid| *pid > 0)?),
            descriptor: descriptor.parse().ok()?,
            namespaces: Namespaces {
                pid: pid_namespace.parse().ok()?,
                time: time_namespace.parse().ok()?,
            },
        }),
        _ => return None,
    };

    let key = Key::new(percent_decode_str(fields[0]).decode_utf8().ok()?).ok()?;
    let owner = fields[1].parse().ok()?;
    Some(OuterLease { key, owner, place })
}

/// Returns whether the innermost run that encloses this process is known to have `--every`. A run
/// that is over does not count, although a daemon that it has started still has its variables.
#[must_use]
pub(crate) fn is_directly_inside_scheduled_job(outers: &[OuterLease]) -> bool {
    for outer in outers.iter().rev() {
        match outer.place.map(|place| place.read(&outer.owner)) {
            Some(LeaseReading::Held(facts, _)) => return facts.is_scheduled,
            Some(LeaseReading::Not(_)) => {}
            Some(LeaseReading::Unreadable(_)) | None => return false,
        }
    }
    false
}

/// An outer lease of the requested key, which may still be held.
#[derive(Debug)]
pub(crate) struct Candidate {
    pub outer: OuterLease,
    /// The record in its file, or why the file proves nothing.
    pub proof: Result<LeaseFacts, String>,
}

/// Returns the leases of the key that may still be held, the innermost first. Those
/// whose files say that they are over are left out.
#[must_use]
pub(crate) fn candidates_for_key(outers: &[OuterLease], key: &Key) -> Vec<Candidate> {
    let mut candidates = Vec::new();
    for outer in outers.iter().rev().filter(|outer| outer.key == *key) {
        let proof = match &outer.place {
            None => Err("the path of the lease file is missing from the environment".to_owned()),
            Some(place) => match place.read(&outer.owner) {
                LeaseReading::Not(_) => continue,
                LeaseReading::Unreadable(why) => Err(format!("cannot read its lease file: {why}")),
                LeaseReading::Held(..) if !processes::is_below(place.pid) => {
                    let why = "this process is not a descendant of the dblock process that holds \
                        the key";
                    Err(why.to_owned())
                }
                LeaseReading::Held(record, _) => Ok(record),
            },
        };
        candidates.push(Candidate {
            outer: outer.clone(),
            proof,
        });
    }
    candidates
}

/// Returns the candidate that holds the requested lock, and its row among the key's `rows`. A
/// candidate does not match if its lease is in another store, and so has no row here, or if it
/// holds a slot other than the requested one.
#[must_use]
pub(crate) fn find_enclosing_holder<'a, 'b>(
    candidates: &'a [Candidate],
    slot: Option<u16>,
    rows: &'b [Holder],
) -> Option<(&'a Candidate, &'b Holder)> {
    candidates.iter().find_map(|candidate| {
        let row = rows.iter().find(|row| {
            row.grant.owner == candidate.outer.owner
                && row.state.is_live()
                && row.kind == Kind::Run
                && slot.is_none_or(|slot| slot == row.grant.slot)
        })?;
        Some((candidate, row))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn outer(key: &str, place: bool) -> OuterLease {
        OuterLease {
            key: Key::new(key).expect("a key"),
            owner: Owner::generate(),
            place: place.then_some(LeaseFileLocation {
                pid: Pid::from_raw(4242),
                descriptor: 7,
                namespaces: Namespaces {
                    pid: 4_026_531_836,
                    time: 0,
                },
            }),
        }
    }

    #[test]
    fn invalid_values_are_refused() {
        let good = encode(&[outer("a", true)]);
        assert!(decode(&good).is_some());
        assert_eq!(decode(""), Some(Vec::new()));
        for bad in [
            "a",
            "a:b",
            ":00000000-0000-4000-8000-000000000000",
            &format!("{good}:1"),
            &good.replace(":4242:", ":-1:"),
            &good.replace(":4242:", ":0:"),
            &good.replace(":7:", ":"),
        ] {
            assert_eq!(decode(bad), None, "{bad}");
        }
    }

    proptest! {
        #[test]
        fn any_key_survives_a_round_trip(keys in proptest::collection::vec("[^\\p{C}\\s]{1,20}( [:%, ]{1,3}x)?", 0..5)) {
            let outers: Vec<OuterLease> = keys.iter().enumerate().map(|(n, key)| outer(key, n % 2 == 0)).collect();
            prop_assert_eq!(decode(&encode(&outers)), Some(outers));
        }
    }
}
