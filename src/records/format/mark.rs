//! What a key remembers for `--once` and `--order`. A run checks this before it asks for the key,
//! after a grant, and before it gives up, to learn whether another run has made it needless.
//!
//! A mark is a hidden row with the claimant of the run that set it. The number of `--order` stands
//! in place of the command.

use std::time::Duration;

use crate::lock::rules::Rows;
use crate::lock::{
    Claimant, Grant, Key, Now, ONCE_SLOT, ORDER_SLOT, Owner, Phase, Row, Token, millis,
};
use crate::system::moment::StoreTime;

/// When a run is still needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Condition {
    /// No run with this condition has succeeded.
    Once,
    /// No run with a higher number has started.
    Order(u64),
}

impl Condition {
    fn slot(self) -> u16 {
        match self {
            Self::Once => ONCE_SLOT,
            Self::Order(_) => ORDER_SLOT,
        }
    }

    /// Returns whether a run with this condition is needless after a mark.
    fn is_made_needless_by(self, mark: MarkKind) -> bool {
        match (self, mark) {
            (Self::Once, MarkKind::Done) => true,
            (Self::Order(own), MarkKind::Started(other)) => other > own,
            (Self::Once, MarkKind::Started(_)) | (Self::Order(_), MarkKind::Done) => false,
        }
    }
}

/// What a mark says. Of two marks of one kind, the greater is the later.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum MarkKind {
    /// A run with `--once` has succeeded.
    Done,
    /// A run with this `--order` has started.
    Started(u64),
}

/// What a run with `--once` or `--order` has left for later runs.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Mark {
    pub(crate) key: Key,
    pub(crate) kind: MarkKind,
    /// The run that has set it.
    pub(crate) setter: Claimant,
    /// When it was set; `None` if the stored value is invalid.
    pub(crate) set_at: Option<StoreTime>,
    pub(crate) age: Duration,
}

impl Mark {
    /// Reads a row. Returns `None` if it holds no mark.
    pub(crate) fn read(row: Row, now: Now) -> Option<Self> {
        let kind = match row.grant.slot {
            ONCE_SLOT => MarkKind::Done,
            ORDER_SLOT => MarkKind::Started(row.claimant.command.parse().ok()?),
            _ => return None,
        };
        Some(Self {
            set_at: row.grant_time(),
            key: row.grant.key,
            kind,
            setter: row.claimant,
            age: millis(now.clock.saturating_sub(row.granted_at)),
        })
    }

    /// Returns the latest mark of each kind, that of `--order` first. A server of a quorum may
    /// have missed the highest number.
    pub(crate) fn latest_of_each_kind(mut marks: Vec<Self>) -> Vec<Self> {
        marks.sort_by_key(|mark| std::cmp::Reverse(mark.kind));
        marks.dedup_by_key(|mark| std::mem::discriminant(&mark.kind));
        marks
    }
}

/// A check of whether a mark makes a run needless. It may also set the mark.
#[derive(Clone, Debug, Hash)]
pub(crate) struct MarkCheck {
    pub key: Key,
    pub condition: Condition,
    /// The claimant to record in the mark, unless the run is turned away. With `None`, the check is
    /// read-only.
    pub setter: Option<Claimant>,
}

impl MarkCheck {
    /// Returns the mark that turns the run away, if there is one.
    pub(crate) fn apply(&self, rows: &mut Rows, now: Now) -> Option<Mark> {
        let slot = self.condition.slot();
        if let Some(row) = rows.get(&slot)
            && let Some(mark) = Mark::read(row.clone(), now)
            && self.condition.is_made_needless_by(mark.kind)
        {
            return Some(mark);
        }

        if let Some(setter) = &self.setter {
            rows.insert(slot, self.row(setter.clone(), now));
        }
        None
    }

    fn row(&self, setter: Claimant, now: Now) -> Row {
        let grant = Grant {
            key: self.key.clone(),
            slot: self.condition.slot(),
            owner: Owner::generate(),
            token: Token(1),
        };

        let mut row = Row::released(grant, setter, now);
        match self.condition {
            Condition::Once => {
                // The `gc` of an earlier version knows no marks, but keeps a success that counts.
                row.phase = Phase::Done;
                row.done_until = i64::MAX;
            }
            Condition::Order(number) => row.claimant.command = number.to_string(),
        }
        row
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::rules;
    use crate::records;

    fn check(rows: &mut Rows, condition: Condition, sets: bool) -> Option<MarkKind> {
        let check = MarkCheck {
            key: Key::from_store("k".into()),
            condition,
            setter: sets.then(Claimant::default),
        };
        check.apply(rows, Now::default()).map(|mark| mark.kind)
    }

    #[test]
    fn only_a_higher_order_number_makes_a_run_needless() {
        let rows = &mut Rows::new();
        assert_eq!(check(rows, Condition::Order(50), false), None);
        assert_eq!(check(rows, Condition::Order(10), true), None);
        assert_eq!(check(rows, Condition::Order(10), true), None);
        let overtaken = check(rows, Condition::Order(9), true);
        assert_eq!(overtaken, Some(MarkKind::Started(10)));
        assert_eq!(check(rows, Condition::Order(u64::MAX), true), None);
        assert_eq!(check(rows, Condition::Once, false), None);
    }

    #[test]
    fn success_is_hidden_from_holders_and_lasts_until_retired() {
        let rows = &mut Rows::new();
        assert_eq!(check(rows, Condition::Once, true), None);
        assert_eq!(check(rows, Condition::Once, false), Some(MarkKind::Done));
        assert_eq!(rules::holders(rows, Now::default()), []);
        assert!(records::retire(rows) && rows.is_empty());
    }
}
