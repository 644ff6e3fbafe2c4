//! A key and its waiters on a fake clock. Unless a test says otherwise, nobody is woken, which is
//! the hardest case.

use crate::lock::State;
use std::fmt;
use std::time::Duration;

use super::super::*;
use crate::lock::{
    Claimant, Grant, INTENT_SLOT, Key, Kind, SHARED_SLOT_COUNT, SHARED_SLOTS, Token,
};

pub(super) const SECOND: Duration = Duration::from_secs(1);
pub(super) const TICK: Duration = Duration::from_millis(10);
const NEVER: Duration = Duration::from_secs(9999);

pub(super) fn held(slot: u16, slots: u16) -> Holder {
    Holder {
        grant: Grant {
            key: Key::new("k").expect("a key"),
            slot,
            owner: Owner::generate(),
            token: Token(u64::MAX - u64::from(slot)),
        },
        state: State::Held,
        kind: Kind::Run,
        slots,
        claimant: Claimant::default(),
        acquired_at: None,
        held: Duration::ZERO,
        remaining: SECOND,
        ttl: SECOND,
        renewals: 0,
        revocation: None,
    }
}

pub(super) struct FakeWaiter {
    pub number: usize,
    pub entry: WaiterAhead,
    /// What it really wants, whether or not its id says so.
    pub demand: Demand,
    pub queue: Queue,
    /// When the waiter last wrote its entry.
    pub renewed_at: Tick,
    pub is_stopped: bool,
    wakes_at: Tick,
    /// The look that ends the sleep, and when that began. `None` during a pause.
    look: Option<(LookPlan, Tick)>,
    /// While it has an intent, the slots that it should not pick.
    intent: Option<Vec<u16>>,
}

/// A waiter that has got a slot or declared its intent, and what the key looked like just before.
pub(super) struct Start {
    pub demand: Demand,
    /// `None` for a reader or an intent.
    pub slot: Option<u16>,
    pub rows: Vec<Holder>,
    pub living_ahead: Vec<Demand>,
}

pub(super) struct FakeKey {
    pub now: Tick,
    pub slots: u16,
    pub pace: Pace,
    /// From this place on, waiters keep no connection.
    pub far_from: usize,
    pub wakes_the_first: bool,
    pub job_takes: Duration,
    /// Each lease with its end.
    pub leases: Vec<(Holder, Tick)>,
    pub waiters: Vec<FakeWaiter>,
    pub looks: usize,
    /// The number of each waiter that has run, and when it started.
    pub runs: Vec<(usize, Tick)>,
    pub starts: Vec<Start>,
    /// The numbers of the living waiters that were removed as dead.
    pub removed_alive: Vec<usize>,
    arrivals: usize,
    random: fastrand::Rng,
}

impl fmt::Display for FakeKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let taken = Vec::from_iter(self.leases.iter().map(|(row, _)| row.grant.slot));
        writeln!(
            f,
            "at {:?}, {taken:?} of {} slots are taken",
            self.now, self.slots
        )?;
        writeln!(
            f,
            "{:?}, far from {}, runs: {:?}",
            self.pace, self.far_from, self.runs
        )?;
        for waiter in &self.waiters {
            let state = if waiter.is_stopped { "dead" } else { "alive" };
            writeln!(f, "{}: {:?}, {state}", waiter.number, waiter.demand)?;
        }
        Ok(())
    }
}

impl FakeKey {
    pub(super) fn with_all_held(slots: u16, pace: Pace, seed: u64) -> Self {
        let never = Tick::from_boot(NEVER);
        Self {
            now: Tick::default(),
            slots,
            pace,
            far_from: usize::MAX,
            wakes_the_first: false,
            job_takes: SECOND,
            leases: (0..slots).map(|slot| (held(slot, slots), never)).collect(),
            waiters: Vec::new(),
            looks: 0,
            runs: Vec::new(),
            starts: Vec::new(),
            removed_alive: Vec::new(),
            arrivals: 0,
            random: fastrand::Rng::with_seed(seed),
        }
    }

    pub(super) fn arrive(&mut self, demand: Demand) {
        let id = Owner::generate().with_demand(demand);
        let mut queue = Queue::default();
        queue.terms.slots = match demand {
            Demand::Shared => SHARED_SLOT_COUNT,
            Demand::AnySlot | Demand::Slot(_) => self.slots,
        };

        self.arrivals += 1;
        self.waiters.push(FakeWaiter {
            number: self.arrivals,
            entry: WaiterAhead {
                id,
                version: 0,
                waiting: Duration::ZERO,
                is_disconnected: false,
            },
            demand,
            queue,
            renewed_at: self.now,
            is_stopped: false,
            wakes_at: self.now,
            look: None,
            intent: None,
        });
    }

    /// Lets waiters arrive at random times, so that their timers fire in any order.
    pub(super) fn line_up(&mut self, demands: &[Demand]) {
        for demand in demands {
            self.arrive(*demand);
            let gap = TICK * self.random.u32(1..400);
            self.pass(gap);
        }
    }

    pub(super) fn release(&mut self, slot: u16) -> Tick {
        self.leases.retain(|(row, _)| row.grant.slot != slot);
        self.now
    }

    pub(super) fn pass(&mut self, length: Duration) {
        let end = self.now + length;
        while self.now < end {
            self.now = self.now + TICK;
            self.leases.retain(|(_, end)| self.now < *end);
            for (row, _) in &mut self.leases {
                row.held += TICK;
            }
            for waiter in &mut self.waiters {
                waiter.entry.waiting += TICK;
            }
            self.follow_up_intent();
            if self.wakes_the_first
                && let Some(first) = self.waiters.first_mut()
            {
                first.wakes_at = self.now;
            }

            // Of those who wake together, the last goes first.
            while let Some(index) = self.waiters.iter().rposition(|waiter| {
                !waiter.is_stopped && waiter.intent.is_none() && waiter.wakes_at <= self.now
            }) {
                self.wake(index);
            }
        }
    }

    pub(super) fn rows(&self) -> Vec<Holder> {
        self.leases.iter().map(|(row, _)| row.clone()).collect()
    }

    pub(super) fn view(&self, index: usize) -> QueueView {
        let ahead = self.waiters[..index].iter();
        let is_far = index >= self.far_from;
        QueueView {
            rows: self.rows(),
            place: Some(Place {
                ahead: index as u64,
                waiting: self.waiters.len() as u64,
            }),
            ahead: ahead.map(|waiter| waiter.entry.clone()).collect(),
            needs_renewal: false,
            pace: match self.pace {
                Pace::Back if index < FRONT_WAITERS => Pace::Front,
                pace => pace,
            },
            wake: if is_far {
                Wake::Polls(poll_interval_for_place(index as u64))
            } else {
                Wake::BY_SERVER
            },
            is_far,
        }
    }

    pub(super) fn order(&self) -> Vec<usize> {
        self.runs.iter().map(|(number, _)| *number).collect()
    }

    /// Ends a waiter's sleep or pause, and begins its next one.
    fn wake(&mut self, index: usize) {
        if let Some((plan, begun)) = self.waiters[index].look.take() {
            self.looks += 1;
            let view = self.view(index);
            let waiter = &mut self.waiters[index];
            let step = waiter
                .queue
                .note_look(view, waiter.demand, plan, begun, self.now);
            if let QueueStep::Looked {
                may_try: true,
                reserved,
                ..
            } = step
            {
                return self.start(index, reserved);
            }
        }

        let waiter = &mut self.waiters[index];
        match waiter
            .queue
            .next_action(waiter.demand, Duration::MAX, self.now)
        {
            NextAction::Look(plan) => {
                if plan.renews {
                    waiter.entry.version += 1;
                    waiter.renewed_at = self.now;
                }
                waiter.look = Some((plan, self.now));
                waiter.wakes_at = self.now + plan.sleep;
            }
            NextAction::Pause(length) => {
                waiter.wakes_at = self.now + length.mul_f64(0.75 + self.random.f64() / 2.0);
            }
        }
    }

    fn start(&mut self, index: usize, reserved: Vec<u16>) {
        let rows = self.rows();
        let demand = self.waiters[index].demand;
        let living = self.waiters[..index].iter().filter(|it| !it.is_stopped);
        let living_ahead = living.map(|waiter| waiter.demand).collect();

        let mut slot = None;
        if demand == Demand::Shared {
            self.run(index, held(SHARED_SLOTS.start, SHARED_SLOT_COUNT));
        } else if rows.iter().any(Holder::is_shared) {
            let intent = held(INTENT_SLOT, self.slots);
            self.leases.push((intent, Tick::from_boot(NEVER)));
            self.waiters[index].intent = Some(reserved);
        } else {
            let chosen = self.choose_slot(demand, &reserved);
            self.run(index, held(chosen, self.slots));
            slot = Some(chosen);
        }

        self.starts.push(Start {
            demand,
            slot,
            rows,
            living_ahead,
        });
    }

    fn follow_up_intent(&mut self) {
        if let Some(index) = self.waiters.iter().position(|it| it.intent.is_some())
            && !self.leases.iter().any(|(row, _)| row.is_shared())
        {
            self.release(INTENT_SLOT);
            let reserved = self.waiters[index].intent.take().unwrap_or_default();
            let slot = self.choose_slot(self.waiters[index].demand, &reserved);
            self.run(index, held(slot, self.slots));
        }
    }

    fn choose_slot(&mut self, demand: Demand, reserved: &[u16]) -> u16 {
        let is_taken = |slot| self.leases.iter().any(|(row, _)| row.grant.slot == slot);
        let free = (0..self.slots).filter(|slot| !is_taken(*slot) && !reserved.contains(slot));
        let any = self.random.choice(Vec::from_iter(free));
        demand
            .slot()
            .or(any)
            .expect("a slot that nobody ahead wants")
    }

    fn run(&mut self, index: usize, mut lease: Holder) {
        lease.grant.token = Token(2 + self.runs.len() as u64);
        let mut waiter = self.waiters.remove(index);
        let overtaken = waiter.queue.leave();
        let removed = self
            .waiters
            .extract_if(.., |other| overtaken.contains(&other.entry));
        self.removed_alive
            .extend(removed.filter(|it| !it.is_stopped).map(|it| it.number));

        self.leases.push((lease, self.now + self.job_takes));
        self.runs.push((waiter.number, self.now));
    }
}
