//! What a key remembers for `--once` and `--order`. Like a due time, each is a question that a run
//! asks before it competes, under the lock, and before it gives up: has the key served this start?
//!
//! A mark is a state row with the claimant of the run that set it. It is a stored format: the
//! number of `--order` stands in place of the command.

use std::time::Duration;

use crate::lock::rules::Rows;
use crate::lock::{
    Claimant, Grant, Holder, Key, Now, ONCE_SLOT, ORDER_SLOT, Owner, Phase, Row, State, Token,
};

/// When a run is still needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Condition {
    /// No run with this condition has succeeded.
    Once,
    /// No run with a higher number has started.
    Order(u64),
}

/// Why a run is not needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Mark {
    Done,
    Started(u64),
}

impl Mark {
    /// Reads a row that [`MarkCheck::apply`] has returned. Returns `None` for a lease.
    pub(crate) fn of(row: &Holder) -> Option<Self> {
        match row.grant.slot {
            ONCE_SLOT => Some(Self::Done),
            ORDER_SLOT => row.claimant.command.parse().ok().map(Self::Started),
            _ => None,
        }
    }
}

impl Row {
    /// Returns the public view of a mark, or `None` for any other row.
    pub(crate) fn into_mark(self, now: Now) -> Option<Holder> {
        let is_mark = [ONCE_SLOT, ORDER_SLOT].contains(&self.grant.slot);
        is_mark.then(|| self.view(State::Done, Duration::ZERO, now))
    }
}

/// A run's question to its key.
#[derive(Clone, Debug, Hash)]
pub(crate) struct MarkCheck {
    pub key: Key,
    pub condition: Condition,
    /// Who sets the mark, unless it is turned away.
    pub setter: Option<Claimant>,
}

impl MarkCheck {
    /// Returns the mark that turns the run away, if there is one.
    pub(crate) fn apply(&self, rows: &mut Rows, now: Now) -> Option<Holder> {
        let (slot, own) = match self.condition {
            Condition::Once => (ONCE_SLOT, None),
            Condition::Order(number) => (ORDER_SLOT, Some(Mark::Started(number))),
        };
        let found = rows.get(&slot).and_then(|row| row.clone().into_mark(now));
        if found.as_ref().and_then(Mark::of) > own {
            return found;
        }
        let grant = Grant {
            key: self.key.clone(),
            slot,
            owner: Owner::generate(),
            token: Token(1),
        };
        let mut row = Row::released(grant, self.setter.clone()?, now);
        match self.condition {
            // The `gc` of an earlier version knows no marks, but keeps a success that counts.
            Condition::Once => (row.phase, row.done_until) = (Phase::Done, i64::MAX),
            Condition::Order(number) => row.claimant.command = number.to_string(),
        }
        rows.insert(slot, row);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::rules;
    use crate::schedule::last_success;

    fn check(rows: &mut Rows, condition: Condition, sets: bool) -> Option<Mark> {
        let check = MarkCheck {
            key: Key::from_store("k".into()),
            condition,
            setter: sets.then(Claimant::default),
        };
        Mark::of(&check.apply(rows, Now::default())?)
    }

    #[test]
    fn only_a_higher_number_overtakes() {
        let rows = &mut Rows::new();
        assert_eq!(check(rows, Condition::Order(50), false), None);
        assert_eq!(check(rows, Condition::Order(10), true), None);
        assert_eq!(check(rows, Condition::Order(10), true), None);
        let overtaken = check(rows, Condition::Order(9), true);
        assert_eq!(overtaken, Some(Mark::Started(10)));
        assert_eq!(check(rows, Condition::Order(u64::MAX), true), None);
        assert_eq!(check(rows, Condition::Once, false), None);
    }

    #[test]
    fn success_is_hidden_from_holders_and_lasts_until_retired() {
        let rows = &mut Rows::new();
        assert_eq!(check(rows, Condition::Once, true), None);
        assert_eq!(check(rows, Condition::Once, false), Some(Mark::Done));
        assert_eq!(rules::holders(rows, Now::default()), []);
        assert!(last_success::retire(rows) && rows.is_empty());
    }
}
