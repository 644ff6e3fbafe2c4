//! Whether a waiter may try for a slot. Pure.
//!
//! A waiter's *rivals* are those ahead of it who could take a free slot now. It may try if there is
//! room for all of them and for itself. So it never waits for somebody whose own slot is taken, and
//! a reader waits only for writers.
//!
//! A rival that is alive soon does one of two things: it takes its slot, or it defers to a rival of
//! its own and renews its entry at each look. One that does neither in time is presumed dead. The
//! time runs for all rivals at once, so a row of dead waiters costs no more than one.

use std::collections::{HashMap, HashSet};
use std::time::Duration;

use super::timers::Patience;
use super::vacancy::Vacancy;
use super::view::WaiterAhead;
use crate::lock::{Demand, Owner};
use crate::system::clock::Tick;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// Nothing that the waiter wants is free.
    Sleep,
    /// Leave a free slot to the rivals. The first of them runs out of time after this long.
    Defer(Duration),
    /// Try for a slot. The `overtaken` waiters are presumed dead.
    Try { overtaken: Vec<WaiterAhead> },
}

/// A waiter's rivals, as of its last look.
#[derive(Debug, Default)]
pub(super) struct Rivals {
    vacancy: Vacancy,
    by_id: HashMap<Owner, Rival>,
}

#[derive(Clone, Copy, Debug)]
struct Rival {
    version: u64,
    /// When it has to have taken its slot, or renewed its entry.
    deadline: Tick,
    is_overdue: bool,
}

impl Rivals {
    /// Takes in a look, and decides for a waiter with this `demand`.
    pub(super) fn decide(
        &mut self,
        demand: Demand,
        ahead: &[WaiterAhead],
        vacancy: Vacancy,
        patience: Patience,
        now: Tick,
    ) -> Verdict {
        let earlier = std::mem::take(self);
        if !vacancy.admits(demand) {
            return Verdict::Sleep;
        }

        let vacant_throughout = earlier.vacant_throughout(&vacancy, ahead);
        let mut living = Vec::new();
        let mut overtaken = Vec::new();
        for waiter in ahead.iter().filter(|it| vacancy.admits(it.demand())) {
            let rival = match earlier.by_id.get(&waiter.id) {
                Some(rival) if vacant_throughout.admits(waiter.demand()) => {
                    rival.updated(waiter, patience, now)
                }
                _ => Rival::new(waiter, now + patience.for_first_sign),
            };
            self.by_id.insert(waiter.id.clone(), rival);

            if !rival.is_overdue {
                living.push(waiter.demand());
            } else if waiter.id.demand().is_some() || demand.slot().is_none() {
                // Where `--slot-by` is in use, an id without a demand most likely wants another slot.
                overtaken.push(waiter.clone());
            }
        }

        let has_room = vacancy.has_room_behind(&living, demand);
        self.vacancy = vacancy;
        if has_room {
            return Verdict::Try { overtaken };
        }

        let pending = self.by_id.values().filter(|rival| !rival.is_overdue);
        Verdict::Defer(pending.map(|rival| rival.deadline).min().unwrap_or(now) - now)
    }

    /// Returns what has been vacant all the time since this look. A rival that has left the queue
    /// may have run a short job meanwhile, and then the others had no reason to respond.
    fn vacant_throughout(&self, vacancy: &Vacancy, ahead: &[WaiterAhead]) -> Vacancy {
        let still_waiting: HashSet<_> = ahead.iter().map(|waiter| &waiter.id).collect();
        let mut vacant = vacancy.intersection(&self.vacancy);

        for id in self.by_id.keys().filter(|id| !still_waiting.contains(id)) {
            match id.demand().and_then(Demand::slot) {
                Some(slot) => vacant.take(slot),
                None => return Vacancy::default(),
            }
        }
        vacant
    }
}

impl Rival {
    fn new(waiter: &WaiterAhead, deadline: Tick) -> Self {
        Self {
            version: waiter.version,
            deadline,
            is_overdue: false,
        }
    }

    fn updated(self, waiter: &WaiterAhead, patience: Patience, now: Tick) -> Self {
        // An id without a demand may want a slot that is taken. Its heartbeats must not keep this
        // waiter out, and in a long queue there is always a recent one. Before 0.2.8, waiters even
        // renewed at each look.
        let renewal_counts = waiter.id.demand().is_some()
            || !(self.is_overdue || waiter.id.predates_ordered_queue());

        if waiter.version != self.version && renewal_counts {
            return Self::new(waiter, self.deadline.max(now + patience.for_next_sign));
        }
        Self {
            is_overdue: now >= self.deadline,
            ..self
        }
    }
}
