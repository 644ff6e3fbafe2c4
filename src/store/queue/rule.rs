//! Whether a waiter may try for a slot. Pure.
//!
//! A waiter's *rivals* are those ahead of it who could take a free slot now. It may try if there is
//! room for all of them and for itself. So it never waits for somebody whose own slot is taken, and
//! a reader waits only for writers. The one exception keeps writers with `--slots` from starving a
//! reader: see [`Vacancy::is_draining_for`].
//!
//! A rival that is alive soon does one of two things: it takes its slot, or it defers to a rival of
//! its own and renews its entry at each look. One that does neither in time is presumed dead. The
//! time runs for all rivals at once, so a row of dead waiters costs no more than one.

use std::collections::HashMap;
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
    place: usize,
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
        let mut earlier = std::mem::take(self);
        if !vacancy.admits(demand) {
            return Verdict::Sleep;
        }
        if ahead.iter().any(|waiter| vacancy.is_draining_for(waiter)) {
            return Verdict::Defer(Duration::MAX);
        }

        let mut seen = Vec::new();
        for waiter in ahead
            .iter()
            .filter(|waiter| vacancy.admits(waiter.demand()))
        {
            seen.push((waiter, earlier.by_id.remove(&waiter.id)));
        }

        let mut living = Vec::new();
        let mut overtaken = Vec::new();
        for (place, (waiter, before)) in seen.into_iter().enumerate() {
            let rival = match before
                .filter(|rival| earlier.had_free_slot_since_last_look(rival, waiter, &vacancy))
            {
                Some(rival) => rival.updated(waiter, patience, now),
                None => Rival::new(waiter, now + patience.for_first_sign),
            };
            self.by_id
                .insert(waiter.id.clone(), Rival { place, ..rival });

            if rival.is_overdue {
                overtaken.push(waiter.clone());
            } else {
                living.push(waiter.demand());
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

    /// Returns whether a slot has been free for `rival` all the time from the previous look to the
    /// current one, which found `vacancy`. Only then does its deadline keep running. A slot that is
    /// free at both looks is no proof: a waiter ahead may have taken it and finished in between.
    ///
    /// `self` must be the previous look's state, *after* [`Self::decide`] has removed from `by_id`
    /// everyone who is still a rival. This method takes all who remain there for waiters that have
    /// left. Called before that removal, it would count those who still wait as having used a slot.
    fn had_free_slot_since_last_look(
        &self,
        rival: &Rival,
        waiter: &WaiterAhead,
        vacancy: &Vacancy,
    ) -> bool {
        let gone = self
            .by_id
            .iter()
            .filter(|(_, other)| other.place < rival.place);
        let wanted: Vec<_> = gone.map(|(id, _)| id.demand().slot()).collect();
        let mut untouched = vacancy.common_slots(&self.vacancy);
        for slot in wanted.iter().flatten() {
            untouched.take(*slot);
        }

        // A waiter for any slot may have used any of them.
        wanted.is_empty() || (!wanted.contains(&None) && untouched.admits(waiter.demand()))
    }
}

impl Rival {
    fn new(waiter: &WaiterAhead, deadline: Tick) -> Self {
        Self {
            place: 0,
            version: waiter.version,
            deadline,
            is_overdue: false,
        }
    }

    fn updated(self, waiter: &WaiterAhead, patience: Patience, now: Tick) -> Self {
        if waiter.version != self.version {
            return Self::new(waiter, self.deadline.max(now + patience.for_next_sign));
        }
        Self {
            is_overdue: now >= self.deadline,
            ..self
        }
    }
}
