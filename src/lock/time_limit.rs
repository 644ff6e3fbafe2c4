//! A run's `--timeout` in one byte of its owner id, from which other hosts read it in every store.
//! The byte is a stored format.

use std::time::Duration;

/// How many values there are for each doubling of the length.
const STEPS_PER_DOUBLING: f64 = 4.0;
const FROM_SETTINGS: u8 = 0x80;

/// The time after which dblock has stopped a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct TimeLimit {
    /// The limit. Storing it rounds it up by at most a fifth.
    pub duration: Duration,
    /// Whether the limit was given on the run's command line, and so was chosen for this specific
    /// job.
    pub is_own: bool,
}

impl TimeLimit {
    /// The limit of a run directly inside a scheduled job, which is never too long. It is stored as the
    /// highest value, about 96 years.
    pub(crate) const UNLIMITED: Self = Self {
        duration: Duration::MAX,
        is_own: true,
    };

    /// Returns whether this is [`Self::UNLIMITED`], also after it has been stored.
    pub(crate) fn is_unlimited(self) -> bool {
        self.to_byte() == Self::UNLIMITED.to_byte()
    }

    /// Returns the byte. It is neither 0 nor 0x80, which stand for no limit.
    pub(super) fn to_byte(self) -> u8 {
        let steps = (self.duration.as_secs_f64().max(1.0).log2() * STEPS_PER_DOUBLING).ceil();
        let encoded = (steps as u8).saturating_add(1).min(!FROM_SETTINGS);
        if self.is_own {
            encoded
        } else {
            encoded | FROM_SETTINGS
        }
    }

    pub(super) fn from_byte(byte: u8) -> Option<Self> {
        let steps = (byte & !FROM_SETTINGS).checked_sub(1)?;
        Some(Self {
            duration: Duration::from_secs_f64((f64::from(steps) / STEPS_PER_DOUBLING).exp2()),
            is_own: byte & FROM_SETTINGS == 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Owner;

    #[test]
    fn a_limit_comes_back_no_shorter_and_at_most_a_fifth_longer() {
        for seconds in [1, 2, 59, 3600, 21_600, 86_400, 366 * 86_400] {
            for is_own in [true, false] {
                let length = Duration::from_secs(seconds);
                let owner = Owner::generate().with_time_limit(TimeLimit {
                    duration: length,
                    is_own,
                });
                let read = owner.time_limit().expect("a limit");
                assert_eq!(read.is_own, is_own);
                assert!(
                    (length..length * 6 / 5).contains(&read.duration),
                    "{read:?}"
                );
            }
        }
    }

    #[test]
    fn an_unlimited_run_is_stored_with_a_limit_of_decades() {
        let owner = Owner::generate().with_time_limit(TimeLimit::UNLIMITED);
        let read = owner.time_limit().expect("a limit");
        assert!(read.is_own);
        assert_eq!(read.duration.as_secs() / (365 * 86_400), 96);
    }

    #[test]
    fn only_the_ids_of_0_2_3_and_later_have_one() {
        let limit = |id: &str| Owner::from_store(id.into()).time_limit();
        let read = limit("7ea5e000-0000-8000-8000-000031000203").expect("a limit");
        assert_eq!((read.duration.as_secs(), read.is_own), (4096, true));
        assert_eq!(limit("7ea5e000-0000-8000-8000-000031000202"), None);
        assert_eq!(Owner::generate().time_limit(), None);
    }
}
