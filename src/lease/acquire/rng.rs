//! The random choices of an acquisition, drawn from one generator so that a seed reproduces them.

use std::hash::{Hash, Hasher};
use std::time::Duration;

use super::AcquireParams;
use crate::lock::{Holder, Owner};

/// The least number of free slots among which a shared holder chooses.
const SHARED_CHOICES: usize = 16;

/// The random source of one acquisition.
#[derive(Clone, Debug)]
pub(crate) struct AcquireRng {
    random: fastrand::Rng,
    /// Mixed into each owner id: the generator's 64 bits are too few to make ids unique.
    seed: u128,
}

impl AcquireRng {
    /// Returns a source that the operating system has seeded.
    pub(crate) fn from_system() -> Self {
        Self::with_seed(uuid::Uuid::new_v4().as_u128())
    }

    pub(crate) fn with_seed(seed: u128) -> Self {
        let random = fastrand::Rng::with_seed(seed as u64);
        Self { random, seed }
    }

    /// Returns a new owner id. The bits that are fixed in a UUID seed are fixed in an id anyway.
    pub(super) fn new_owner(&mut self) -> Owner {
        Owner::from_random((self.seed ^ self.random.u128(..)).to_be_bytes())
    }

    /// Varies a pause by up to a quarter, so that waiters do not retry in lockstep.
    pub(super) fn jitter(&mut self, pause: Duration) -> Duration {
        pause.mul_f64(0.75 + self.random.f64() / 2.0)
    }

    /// Picks a slot without knowing the rows, at random so that concurrent hosts spread out.
    pub(super) fn pick_any_slot(&mut self, wanted: &AcquireParams, reserved: &[u16]) -> u16 {
        self.pick_free_slot(wanted, &[], reserved).unwrap_or(0)
    }

    /// Returns one of the wanted slots that are not taken. It is a `reserved` one only if no other
    /// is free.
    pub(super) fn pick_free_slot(
        &mut self,
        wanted: &AcquireParams,
        taken: &[Holder],
        reserved: &[u16],
    ) -> Option<u16> {
        let all = match wanted.slot {
            Some(slot) => slot..slot + 1,
            None => wanted.terms.slot_range(),
        };
        let free = all.filter(|slot| !taken.iter().any(|row| row.grant.slot == *slot));

        // PostgreSQL keeps a row for each slot that was ever used, so shared holders use few.
        let choices = if wanted.terms.is_shared() {
            taken.len().max(SHARED_CHOICES)
        } else {
            usize::MAX
        };
        let (for_others, for_us): (Vec<_>, Vec<_>) =
            free.take(choices).partition(|slot| reserved.contains(slot));
        self.random
            .choice(for_us)
            .or_else(|| self.random.choice(for_others))
    }
}

impl Hash for AcquireRng {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.random.get_seed(), self.seed).hash(state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn owner_ids_depend_on_more_than_the_generator() {
        let first = |seed| AcquireRng::with_seed(seed).new_owner();
        assert_eq!(first(7), first(7));
        assert_ne!(first(7), first(7 | 1 << 127));
        assert_ne!(
            AcquireRng::from_system().new_owner(),
            AcquireRng::from_system().new_owner()
        );
    }
}
