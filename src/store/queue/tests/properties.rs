//! Drawn demands, arrivals and deaths, judged by an oracle that shares no code with the rule.

use std::collections::HashMap;
use std::time::Duration;

use super::super::Pace;
use super::fake::{FakeKey, SECOND, Start, TICK};
use crate::lock::{Demand, Holder};
use crate::system::clock::Tick;

const STEP: Duration = Duration::from_millis(100);

/// Returns the slots in which a waiter could start, if each living waiter ahead had first taken
/// what it can. A reader needs the whole key, and gets all of them or none.
fn left_for(demand: Demand, ahead: &[Demand], rows: &[Holder], slots: u16) -> Vec<u16> {
    if rows.iter().any(Holder::is_intent) {
        return Vec::new();
    }
    let mut free = Vec::from_iter(0..slots);
    free.retain(|slot| rows.iter().all(|row| row.grant.slot != *slot));
    let has_no_writer = free.len() == usize::from(slots);

    let is_reader = |demand: &Demand| *demand == Demand::Shared;
    if is_reader(&demand) {
        let may_enter = has_no_writer && ahead.iter().all(is_reader);
        return if may_enter { free } else { Vec::new() };
    }

    free.retain(|slot| !ahead.contains(&Demand::Slot(*slot)));
    let any_ahead = ahead.iter().filter(|it| **it == Demand::AnySlot).count();
    if any_ahead >= free.len() || (has_no_writer && ahead.iter().any(is_reader)) {
        return Vec::new();
    }
    free.retain(|slot| demand.slot().is_none_or(|wanted| wanted == *slot));
    free
}

struct Story {
    key: FakeKey,
    random: fastrand::Rng,
    demands: Vec<Demand>,
    /// For each waiter that could start, when it has to have started.
    deadlines: HashMap<usize, Tick>,
}

impl Story {
    fn new(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let slots = random.u16(1..5);
        let pace = [Pace::ByPlace, Pace::Front][random.usize(..2)];
        let mut key = FakeKey::with_all_held(slots, pace, seed);
        key.far_from = [usize::MAX, usize::MAX, 4][random.usize(..3)];

        let mut demands = Vec::from_iter((0..slots).map(Demand::Slot));
        demands.extend(vec![Demand::AnySlot; random.usize(..3)]);
        demands.extend(vec![Demand::Shared; random.usize(..3)]);

        // The usual queue, in which all want the same.
        if seed.is_multiple_of(3) {
            demands = vec![Demand::AnySlot];
        }

        for (_, end) in &mut key.leases {
            *end = key.now + SECOND * random.u32(..60);
        }
        Self {
            key,
            random,
            demands,
            deadlines: HashMap::new(),
        }
    }

    /// Lets a moment pass, in which a waiter may arrive or die.
    fn step(&mut self, is_eventful: bool) {
        let key = &mut self.key;
        if is_eventful && self.random.f64() < 0.04 {
            key.arrive(self.demands[self.random.usize(..self.demands.len())]);
        }
        let mut has_changed = false;
        if is_eventful && !key.waiters.is_empty() && self.random.f64() < 0.005 {
            let victim = self.random.usize(..key.waiters.len());
            // A host that crashes may take the whole front of the queue with it.
            let first = if self.random.f64() < 0.25 { 0 } else { victim };
            for waiter in &mut key.waiters[first..=victim] {
                waiter.is_stopped = true;
            }
            has_changed = true;
        }

        key.job_takes = TICK * [1, 30, 200, 900][self.random.usize(..4)];
        key.pass(STEP);
        has_changed |= !key.starts.is_empty();

        self.check_order();
        self.check_idleness(has_changed);
        self.key.starts.clear();
    }

    fn check_order(&self) {
        for start in &self.key.starts {
            let left = left_for(
                start.demand,
                &start.living_ahead,
                &start.rows,
                self.key.slots,
            );
            let is_fair = start.slot.map_or(!left.is_empty(), |it| left.contains(&it));
            assert!(
                is_fair,
                "{:?} has overtaken {:?}: {}",
                start.demand, start.living_ahead, self.key
            );
        }
        assert_eq!(
            self.key.removed_alive, [0; 0],
            "taken for dead: {}",
            self.key
        );
    }

    fn check_idleness(&mut self, has_changed: bool) {
        let key = &self.key;
        let rows = key.rows();
        let earlier = std::mem::take(&mut self.deadlines);
        let mut living = Vec::new();
        let mut is_behind_the_dead = false;
        let mut is_draining = false;

        for waiter in &key.waiters {
            // Dead or alive, a reader holds later writers back once it has outwaited the earlier ones.
            let mut writers = rows
                .iter()
                .filter(|row| row.grant.slot < key.slots)
                .peekable();
            is_draining |= waiter.demand == Demand::Shared
                && writers.peek().is_some()
                && writers.all(|row| row.held < waiter.entry.waiting);
            if waiter.is_stopped {
                is_behind_the_dead = true;
                continue;
            }
            let is_held_back = is_draining && waiter.demand != Demand::Shared;
            let could_start =
                !is_held_back && !left_for(waiter.demand, &living, &rows, key.slots).is_empty();
            living.push(waiter.demand);
            // A job may have come and gone within this step.
            let is_for_another_slot = |start: &Start| match (start.demand, waiter.demand) {
                (Demand::Slot(taken), Demand::Slot(wanted)) => taken != wanted,
                _ => false,
            };
            let was_free = key.starts.iter().all(is_for_another_slot);
            // Whoever runs or dies can cost the others their patience with the dead once more.
            if !could_start || !was_free || (is_behind_the_dead && has_changed) {
                continue;
            }

            let limit = match (key.far_from == usize::MAX, is_behind_the_dead) {
                (true, false) => 5 * SECOND,
                (true, true) => 10 * SECOND,
                (false, false) => 25 * SECOND,
                (false, true) => 60 * SECOND,
            };
            let deadline = earlier
                .get(&waiter.number)
                .copied()
                .unwrap_or(key.now + limit);
            assert!(
                key.now <= deadline,
                "waiter {} is idle: {key}",
                waiter.number
            );
            self.deadlines.insert(waiter.number, deadline);
        }
    }
}

fn play(seed: u64) {
    let mut story = Story::new(seed);
    for _ in 0..600 {
        story.step(true);
    }
    while story.key.waiters.iter().any(|waiter| !waiter.is_stopped) {
        story.step(false);
        assert!(
            story.key.now.since_boot() < 900 * SECOND,
            "somebody starves"
        );
    }
}

#[test]
fn no_living_rival_is_overtaken_and_no_wanted_slot_stays_free() {
    for seed in 0..100 {
        let outcome = std::panic::catch_unwind(|| play(seed));
        assert!(outcome.is_ok(), "seed {seed}");
    }
}
