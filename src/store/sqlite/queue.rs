//! When a waiter looks at its key in the lock file.
//!
//! Whoever looks first gets a free key, and any write may have freed it. If all waiters looked after
//! each write, they would keep the winner from the write lock. So only the first few do. The others
//! pause for the time that those ahead of them need at least, and stop watching the log meanwhile.
//!
//! No waiter depends on another. If the queue has not moved during its pause, it looks at the key.
//! And it moves up whenever the key changes hands, so stopped or dead waiters cannot keep it back.

use std::sync::Arc;
use std::time::Duration;

use nix::sys::eventfd::{EfdFlags, EventFd};

use super::log_watch::{LogWatch, WaitCanceller};
use super::transaction::{SQL, Transaction};
use crate::lock::{Demand, Owner, Row, Terms, Token, Waiter};
use crate::store::Canceller;
use crate::store::sql::Result;
use crate::system::clock::Tick;

/// How many waiters for each slot look after every write.
const EAGER_WAITERS: usize = 2;
/// About the time that a job which does nothing keeps the key from the next one.
const SHORTEST_TURN: Duration = Duration::from_millis(3);

/// A client's state in the queue for its key.
#[derive(Debug)]
pub(super) struct FileQueue {
    /// The terms of the latest attempt. A waiter's id does not say how many slots there are.
    pub(super) terms: Terms,
    pub(super) watch: Option<LogWatch>,
    /// Cancels a wait.
    pub(super) cancelled: Option<Arc<EventFd>>,
    /// When the waiter last updated its row.
    pub(super) shown_at: Option<Tick>,
    pub(super) rivals: Rivals,
}

impl FileQueue {
    pub(super) fn new() -> Self {
        Self {
            terms: Terms::default(),
            watch: None,
            cancelled: EventFd::from_flags(EfdFlags::EFD_CLOEXEC)
                .ok()
                .map(Arc::new),
            shown_at: None,
            rivals: Rivals::UNCOUNTED,
        }
    }

    pub(super) fn canceller(&self) -> Option<Box<dyn Canceller>> {
        Some(Box::new(WaitCanceller(self.cancelled.clone()?)))
    }
}

/// The earlier waiters that want the same as this one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rivals {
    /// How many turns the waiter still leaves to them.
    pub(super) count: usize,
    /// The token of the latest holder that it has seen.
    latest_grant: Option<Token>,
}

impl Rivals {
    const UNCOUNTED: Self = Self {
        count: usize::MAX,
        latest_grant: None,
    };

    pub(super) fn read(tx: &Transaction<'_>, waiter: &Waiter) -> Result<Self> {
        let which = SQL.is_waiting_sql(Some(&waiter.key));
        let query = format!("SELECT waiter_id FROM dblock_waiter WHERE {which} ORDER BY place");
        let queue = tx.scan(&query, "", usize::MAX, |row| {
            Ok(Some(Owner::from_store(row.text("waiter_id")?)))
        })?;
        let holders = tx.rows(Some(&waiter.key), Row::holder)?;
        Ok(Self {
            count: count_rivals(&waiter.id, &queue),
            latest_grant: holders.iter().map(|holder| holder.grant.token).max(),
        })
    }

    /// A grant uses up a turn even if no rival got it. Otherwise a waiter behind dead ones would
    /// lose each race against callers that don't pause.
    pub(super) fn update(&mut self, read: Self) {
        let has_changed_hands =
            self.latest_grant.is_some() && read.latest_grant > self.latest_grant;
        let turns_left = self.count.saturating_sub(has_changed_hands.into());
        self.count = read.count.min(turns_left);
        self.latest_grant = read.latest_grant.max(self.latest_grant);
    }
}

fn count_rivals(waiter: &Owner, queue: &[Owner]) -> usize {
    let demand = waiter.demand();
    let ahead = queue.iter().take_while(|other| *other != waiter);
    ahead.filter(|other| other.demand() == demand).count()
}

/// Returns how long a waiter leaves the key to its rivals after a write.
pub(super) fn pause_behind(rivals: usize, demand: Demand, terms: Terms) -> Duration {
    let turns_ahead = match demand {
        Demand::Shared => 0,
        Demand::Slot(_) => rivals,
        Demand::AnySlot => rivals / usize::from(terms.slots.max(1)),
    };
    let turns = (turns_ahead + 1).saturating_sub(EAGER_WAITERS);
    SHORTEST_TURN.saturating_mul(u32::try_from(turns).unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiter_pauses_only_for_the_turns_that_come_before_its_own() {
        for (rivals, demand, slots, turns) in [
            (0, Demand::AnySlot, 1, 0),
            (1, Demand::AnySlot, 1, 0),
            (2, Demand::AnySlot, 1, 1),
            (99, Demand::AnySlot, 1, 98),
            (7, Demand::AnySlot, 4, 0),
            (8, Demand::AnySlot, 4, 1),
            (8, Demand::Slot(3), 4, 7),
            (99, Demand::Shared, 1, 0),
        ] {
            let terms = Terms {
                slots,
                ..Terms::default()
            };
            let pause = pause_behind(rivals, demand, terms);
            assert_eq!(pause, SHORTEST_TURN * turns, "{rivals} for {demand:?}");
        }
    }

    #[test]
    fn a_waiter_moves_up_with_each_grant_although_its_rivals_stay() {
        let mut rivals = Rivals::UNCOUNTED;
        for (listed, token, turns_left, why) in [
            (5, Some(1), 5, "the first count"),
            (5, Some(1), 5, "a renewal"),
            (5, None, 5, "a release"),
            (5, Some(2), 4, "a grant, whose waiter is still listed"),
            (4, Some(2), 4, "that waiter has left"),
            (4, Some(3), 3, "a grant to somebody else"),
            (4, Some(7), 2, "another one"),
            (0, Some(7), 0, "all have given up"),
            (0, Some(8), 0, "a grant at the front"),
        ] {
            rivals.update(Rivals {
                count: listed,
                latest_grant: token.map(Token),
            });
            assert_eq!(rivals.count, turns_left, "{why}");
        }
    }

    #[test]
    fn only_earlier_waiters_for_the_same_slot_are_rivals() {
        let queue = [0, 1, 0, 0, 0].map(|slot| Owner::generate().with_demand(Demand::Slot(slot)));
        assert_eq!(count_rivals(&queue[1], &queue), 0);
        assert_eq!(count_rivals(&queue[3], &queue), 2);
    }
}
