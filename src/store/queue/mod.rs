//! The queue of a key, on all stores that have a server.
//!
//! A waiter takes one step after another: it sleeps, looks at the key and its queue, and asks the
//! rule whether it may try for a slot. Being woken is only a hint to look. Nothing here grants or
//! excludes: a waiter that may try still has to acquire the key.
//!
//! | file | contents |
//! |---|---|
//! | this one | a waiter's step, and what it needs of a store |
//! | `view.rs` | what a waiter sees |
//! | `vacancy.rs` | what the key has room for |
//! | `rule.rs` | whether a waiter may try for a slot |
//! | `timers.rs` | how often a waiter looks, and how long the others wait for it |

mod rule;
#[cfg(test)]
mod tests;
mod timers;
mod vacancy;
mod view;

use std::time::Duration;

use self::rule::{Rivals, Verdict};
use self::vacancy::Vacancy;
use crate::lock::{Demand, Holder, Owner, Terms, Waiter};
use crate::store::{Place, Result};
use crate::system::clock::{self, Tick};

pub(crate) use timers::{POLL, POLL_OUTSIDE_QUEUE, poll_interval_for_place};
pub(super) use {
    timers::{FRONT_WAITERS, HEARTBEAT, SHORT_SLEEP},
    view::{Pace, QueueView, WaiterAhead, Wake},
};

/// A store's part in the queue. It also wakes the next waiter when one leaves, or a lease ends.
pub(super) trait QueueStore {
    fn queue(&mut self) -> &mut Queue;

    /// Does what the plan says, and then reads the key and its queue.
    fn look(&mut self, waiter: &Waiter, plan: LookPlan) -> Result<QueueView>;

    /// Closes the connection until the next call.
    fn disconnect(&mut self);
}

/// What precedes a look, in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct LookPlan {
    /// Whether to write the waiter's entry. An entry that exists keeps its place.
    pub renews: bool,
    /// How long to sleep unless the waiter is woken.
    pub sleep: Duration,
}

impl LookPlan {
    pub(super) const JOIN: Self = Self {
        renews: true,
        sleep: Duration::ZERO,
    };
}

/// The result of one step in the queue.
#[derive(Clone, Debug, Hash)]
pub enum QueueStep {
    /// The waiter has looked.
    Looked {
        /// The key's rows.
        rows: Vec<Holder>,
        /// `None` if the account may not see the queue.
        place: Option<Place>,
        /// Whether the waiter may try for a free slot.
        may_try: bool,
        /// The slots that it should not pick, because somebody ahead is waiting for them.
        reserved: Vec<u16>,
    },
    /// The store cannot wake the waiter, which has to come back after this time.
    Pause(Duration),
    /// The store keeps no order among its waiters, so the waiter looks at the key by itself.
    Unordered {
        /// `None` if the store has not looked it up.
        place: Option<Place>,
        /// Whether the store cannot wake the waiter, which then pauses before it looks.
        must_poll: bool,
    },
}

impl QueueStep {
    /// Returns the waiter's place, if this step has found it out.
    #[must_use]
    pub fn place(&self) -> Option<Place> {
        match self {
            Self::Looked { place, .. } | Self::Unordered { place, .. } => *place,
            Self::Pause(_) => None,
        }
    }
}

/// A client's state in the queue for its key.
#[derive(Debug, Default)]
pub(super) struct Queue {
    /// The terms of the latest attempt. A waiter's id does not say how many slots there are.
    pub terms: Terms,
    waiter: Option<Owner>,
    renewed_at: Option<Tick>,
    last_look: Option<LastLook>,
    rivals: Rivals,
    /// When the waiter last moved up or found a slot free. Polls are frequent soon after that.
    moved_at: Option<Tick>,
    /// The number of sleeps in a row that ended early, although nothing had changed.
    spurious_wakeups: u32,
    has_paused: bool,
    has_failed: bool,
    /// When the store first answered again after an error.
    recovered_at: Option<Tick>,
}

#[derive(Debug)]
struct LastLook {
    view: QueueView,
    verdict: Verdict,
}

/// What a waiter does next.
#[derive(Debug, PartialEq, Eq)]
enum NextAction {
    Look(LookPlan),
    Pause(Duration),
}

impl Queue {
    /// Ends the wait. Returns the waiters ahead that are presumed dead. The store takes them out
    /// of the queue, so that the next waiter does not wait for them again.
    pub(super) fn leave(&mut self) -> Vec<WaiterAhead> {
        let last_look = self.last_look.take();
        *self = Self {
            terms: self.terms,
            ..Self::default()
        };

        match last_look.map(|look| look.verdict) {
            Some(Verdict::Try { overtaken }) => overtaken,
            _ => Vec::new(),
        }
    }

    /// Like [`Self::leave`], if this client's waiter is among `owners`.
    pub(super) fn forget(&mut self, owners: &[Owner]) -> Vec<WaiterAhead> {
        match &self.waiter {
            Some(waiter) if owners.contains(waiter) => self.leave(),
            _ => Vec::new(),
        }
    }

    fn next_action(&mut self, demand: Demand, limit: Duration, now: Tick) -> NextAction {
        let has_paused = std::mem::take(&mut self.has_paused);
        let Some(last) = &self.last_look else {
            return NextAction::Look(LookPlan::JOIN);
        };
        let view = &last.view;

        // While a waiter defers, each renewal tells those behind it that it is alive.
        let defers = matches!(last.verdict, Verdict::Defer(_));
        let is_heartbeat_due = self.renewed_at.is_none_or(|at| now - at >= HEARTBEAT);
        let renews = defers || is_heartbeat_due || view.needs_renewal;

        let longest = timers::look_interval(view, demand).min(limit);
        let sleep = match last.verdict {
            _ if has_paused => Duration::ZERO,
            Verdict::Defer(time_left) => longest
                .min(timers::interval_while_yielding(view))
                .min(time_left),
            Verdict::Sleep | Verdict::Try { .. } => longest,
        };

        // A sleep that keeps ending at once would be a busy loop.
        let can_sleep = self.spurious_wakeups < 2
            && matches!(view.wake, Wake::ByServer { shortest } if sleep >= shortest);
        if can_sleep || sleep.is_zero() {
            return NextAction::Look(LookPlan { renews, sleep });
        }

        self.has_paused = true;
        self.spurious_wakeups = self.spurious_wakeups.min(1);
        let since_move = self.moved_at.map(|at| now - at);
        NextAction::Pause(timers::poll_interval(view, since_move).min(sleep))
    }

    /// Takes in the view of a look that began at `begun`, and applies the rule to it.
    fn note_look(
        &mut self,
        mut view: QueueView,
        demand: Demand,
        plan: LookPlan,
        begun: Tick,
        now: Tick,
    ) -> QueueStep {
        if plan.renews {
            self.renewed_at = Some(begun);
        }
        if std::mem::take(&mut self.has_failed) {
            self.recovered_at = Some(now);
        }

        // Whatever has cut this waiter off, such as a restart of the server, may have hit the others
        // too. They get time to come back.
        let time_to_reconnect = match self.recovered_at {
            Some(at) => (at + timers::RECONNECT_TIME) - now,
            None => Duration::ZERO,
        };
        if time_to_reconnect.is_zero() {
            view.ahead.retain(|waiter| !waiter.is_disconnected);
        }

        let had_free_slot = self.has_seen_free_slot();
        // The waiters ahead may have fallen asleep while they were further back.
        let before = self.last_look.take().map(|look| look.view);
        let earlier_patience = timers::patience(before.as_ref().unwrap_or(&view), demand);
        let mut patience = timers::patience(&view, demand);
        patience.for_first_sign = patience
            .for_first_sign
            .max(earlier_patience.for_first_sign)
            .max(time_to_reconnect);

        let vacancy = Vacancy::from_rows(&view.rows, self.terms.slots);
        let verdict = self
            .rivals
            .decide(demand, &view.ahead, vacancy, patience, now);

        let has_moved_up = match &before {
            Some(before) => view.ahead.len() < before.ahead.len(),
            None => view.ahead.is_empty(),
        };
        if has_moved_up || (matches!(verdict, Verdict::Defer(_)) && !had_free_slot) {
            self.moved_at = Some(now);
        }

        let has_changed = before.is_none_or(|before| view.differs_from(&before));
        if !has_changed && now - begun < plan.sleep / 2 {
            self.spurious_wakeups += 1;
        } else if has_changed || !plan.sleep.is_zero() {
            self.spurious_wakeups = 0;
        }

        let step = QueueStep::Looked {
            rows: view.rows.clone(),
            place: view.place,
            may_try: matches!(verdict, Verdict::Try { .. }),
            reserved: reserved_slots(&view.ahead, &verdict),
        };
        self.last_look = Some(LastLook { view, verdict });
        step
    }

    /// Forgets what the waiter has seen, because anything may happen until the store answers again.
    fn note_failure(&mut self) {
        self.has_failed = true;
        self.last_look = None;
        self.rivals = Rivals::default();
    }

    pub(super) fn has_seen_free_slot(&self) -> bool {
        self.last_look
            .as_ref()
            .is_some_and(|look| look.verdict != Verdict::Sleep)
    }

    fn is_far_from_front(&self) -> bool {
        self.last_look.as_ref().is_some_and(|look| look.view.is_far)
    }
}

/// Returns the slots that living waiters ahead have asked for by number.
fn reserved_slots(ahead: &[WaiterAhead], verdict: &Verdict) -> Vec<u16> {
    let overtaken = match verdict {
        Verdict::Try { overtaken } => overtaken.as_slice(),
        Verdict::Sleep | Verdict::Defer(_) => &[],
    };
    let living = ahead.iter().filter(|waiter| !overtaken.contains(waiter));
    living.filter_map(|waiter| waiter.demand().slot()).collect()
}

/// Takes one step in the queue, and sleeps for at most `limit`. The first step joins the queue, and
/// returns at once.
pub(super) fn step(
    store: &mut dyn QueueStore,
    waiter: &Waiter,
    limit: Duration,
) -> Result<QueueStep> {
    let demand = waiter.id.demand();
    let queue = store.queue();
    if queue.waiter.as_ref() != Some(&waiter.id) {
        queue.leave();
        queue.waiter = Some(waiter.id.clone());
    }

    let begun = clock::now();
    let mut plan = match queue.next_action(demand, limit, begun) {
        NextAction::Look(plan) => plan,
        NextAction::Pause(duration) => {
            if queue.is_far_from_front() {
                store.disconnect();
            }
            return Ok(QueueStep::Pause(duration));
        }
    };

    let mut view = store.look(waiter, plan);
    if view.as_ref().is_ok_and(|view| view.needs_renewal) {
        plan.renews = true;
        view = store.look(waiter, LookPlan::JOIN);
    }

    let queue = store.queue();
    let view = view.inspect_err(|_| queue.note_failure())?;
    Ok(queue.note_look(view, demand, plan, begun, clock::now()))
}
