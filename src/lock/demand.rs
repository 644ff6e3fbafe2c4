//! What a waiter is waiting for. Its id carries this, so every store shows it to the other waiters
//! without another column. The numbers are a stored format.

use crate::lock::SLOTS_MAX;

/// The numbers below these two are slots.
const ANY_SLOT: u16 = SLOTS_MAX;
const SHARED: u16 = SLOTS_MAX + 1;

/// What a waiter is waiting for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Demand {
    /// An exclusive lease in whichever slot is free.
    #[default]
    AnySlot,
    /// An exclusive lease in the slot that `--slot-by` has selected.
    Slot(u16),
    /// A shared lease.
    Shared,
}

impl Demand {
    /// The bits that a demand's number occupies.
    pub(super) const MASK: u16 = 0x3ff;

    pub(super) fn to_number(self) -> u16 {
        match self {
            Self::Slot(slot) => slot,
            Self::AnySlot => ANY_SLOT,
            Self::Shared => SHARED,
        }
    }

    pub(super) fn from_number(number: u16) -> Self {
        match number {
            SHARED => Self::Shared,
            slot if slot < SLOTS_MAX => Self::Slot(slot),
            _ => Self::AnySlot,
        }
    }

    /// Returns the slot, if only one will do.
    pub(crate) fn slot(self) -> Option<u16> {
        match self {
            Self::Slot(slot) => Some(slot),
            Self::AnySlot | Self::Shared => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Owner;

    #[test]
    fn an_id_keeps_its_version_and_its_links_beside_a_demand() {
        let outer = Owner::generate();
        let slots = (0..SLOTS_MAX).map(Demand::Slot);

        for demand in slots.chain([Demand::AnySlot, Demand::Shared]) {
            let id = Owner::generate()
                .with_enclosing_leases(std::slice::from_ref(&outer))
                .with_demand(demand);

            assert_eq!(id.demand(), demand);
            assert_eq!(id.dblock_version(), outer.dblock_version());
            assert!(id.is_nested_in_lease_of(&outer));
            // A waiting writer holds its intent under this id.
            assert_eq!(id.time_limit(), None);
        }
    }

    #[test]
    fn stored_ids_keep_their_meaning() {
        for (id, demand) in [
            ("7ea5e000-0000-8000-8000-fc0780000209", Demand::Slot(7)),
            ("7ea5e000-0000-8000-8000-03e880000209", Demand::AnySlot),
            ("7ea5e000-0000-8000-8000-03e980000209", Demand::Shared),
            // A demand of a later version.
            ("7ea5e000-0000-8000-8000-03ea80000300", Demand::AnySlot),
            // From `Owner::generate`, and written by hand.
            ("7ea5e000-0000-8000-8000-000700000209", Demand::AnySlot),
            ("me", Demand::AnySlot),
        ] {
            assert_eq!(Owner::from_store(id.into()).demand(), demand, "{id}");
        }
    }
}
