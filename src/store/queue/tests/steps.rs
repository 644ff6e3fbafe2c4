//! What one waiter asks of its store, and how long it sleeps and pauses.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

use super::super::*;
use super::fake::{FakeKey, SECOND, held};
use crate::lock::Demand::{AnySlot, Slot};
use crate::lock::Key;
use crate::store::StoreError;
use crate::system::simulated::{self, SimulatedHost};

const MINUTE: Duration = Duration::from_secs(60);

fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Returns the view of a waiter for a held key.
fn behind(ahead: usize) -> QueueView {
    let mut key = FakeKey::with_all_held(1, Pace::ByPlace, 0);
    for _ in 0..=ahead {
        key.arrive(AnySlot);
    }
    key.view(ahead)
}

fn free(view: QueueView) -> QueueView {
    QueueView {
        rows: Vec::new(),
        ..view
    }
}

fn polling(view: QueueView) -> QueueView {
    QueueView {
        wake: Wake::Polls(10 * SECOND),
        ..view
    }
}

/// A store on a fake clock that shows the same view until the test changes it.
struct ScriptedStore {
    queue: Queue,
    waiter: Waiter,
    view: QueueView,
    /// The answers that come first.
    script: VecDeque<Result<QueueView>>,
    /// Whether each sleep ends at once.
    wakes_early: bool,
    looks: Vec<LookPlan>,
    is_connected: bool,
}

impl ScriptedStore {
    fn showing(view: QueueView) -> Self {
        simulated::set_host_of_thread(Some(Rc::new(RefCell::new(
            SimulatedHost::with_only_a_clock(),
        ))));
        Self {
            queue: Queue::default(),
            waiter: Waiter {
                id: Owner::generate().with_demand(AnySlot),
                key: Key::new("k").expect("a key"),
                host: String::new(),
                pid: 1,
                user: String::new(),
                waiting: Duration::ZERO,
            },
            view,
            script: VecDeque::new(),
            wakes_early: false,
            looks: Vec::new(),
            is_connected: false,
        }
    }

    /// Takes some steps, and describes them. A star marks a renewal of the waiter's entry.
    fn steps(&mut self, count: usize) -> String {
        let waiter = self.waiter.clone();
        let mut told = Vec::new();
        for _ in 0..count {
            let taken = step(self, &waiter, MINUTE);
            for look in self.looks.drain(..) {
                let star = if look.renews { "*" } else { "" };
                told.push(format!("{star}{}", look.sleep.as_millis()));
            }
            match taken {
                Ok(QueueStep::Pause(length)) => {
                    clock::pause(length);
                    told.push(format!("pause {}", length.as_millis()));
                }
                Ok(QueueStep::Looked { may_try: true, .. }) => told.push("try".into()),
                Ok(QueueStep::Looked { .. } | QueueStep::Unordered { .. }) => {}
                Err(_) => told.push("error".into()),
            }
        }
        told.join(", ")
    }
}

impl QueueStore for ScriptedStore {
    fn queue(&mut self) -> &mut Queue {
        &mut self.queue
    }

    fn look(&mut self, _: &Waiter, plan: LookPlan) -> Result<QueueView> {
        assert!(self.looks.len() < 100, "a busy loop");
        self.is_connected = true;
        self.looks.push(plan);
        if !self.wakes_early {
            clock::pause(plan.sleep);
        }
        self.script.pop_front().unwrap_or(Ok(self.view.clone()))
    }

    fn disconnect(&mut self) {
        self.is_connected = false;
    }
}

#[test]
fn a_waiter_renews_its_entry_only_when_a_heartbeat_is_due() {
    let mut store = ScriptedStore::showing(behind(400));
    assert_eq!(store.steps(7), "*0, 8000, 8000, 8000, 8000, *8000, 8000");
}

#[test]
fn a_waiter_whose_entry_is_gone_writes_it_again_before_it_decides() {
    let mut store = ScriptedStore::showing(behind(3600));
    assert_eq!(store.steps(2), "*0, 24000");

    store.script.push_back(Ok(QueueView {
        needs_renewal: true,
        ..free(behind(0))
    }));
    assert_eq!(store.steps(2), "24000, *0, 24000");
}

#[test]
fn after_an_error_a_waiter_joins_again_and_gives_its_rivals_new_time() {
    let mut store = ScriptedStore::showing(free(behind(1)));
    assert_eq!(store.steps(3), "*0, *1000, *1000");

    let error = StoreError::Unavailable("cut".into());
    store.script.push_back(Err(error));
    assert_eq!(store.steps(1), "*250, error");
    assert_eq!(store.steps(6), "*0, *1000, *1000, *1000, *1000, *1000, try");
}

#[test]
fn a_new_wait_keeps_nothing_but_the_terms() {
    let mut store = ScriptedStore::showing(behind(1));
    store.queue.terms.slots = 2;
    store.view.rows.push(held(1, 2));
    assert_eq!(store.steps(2), "*0, 1000");

    store.waiter.id = Owner::generate().with_demand(AnySlot);
    assert_eq!(store.steps(1), "*0");
    assert_eq!(store.queue.terms.slots, 2);
}

#[test]
fn a_new_wait_gives_the_rivals_their_full_time_again() {
    let mut store = ScriptedStore::showing(free(behind(1)));
    for _ in 0..2 {
        store.waiter.id = Owner::generate().with_demand(AnySlot);
        assert_eq!(store.steps(4), "*0, *1000, *1000, *250, try");
    }
}

#[test]
fn a_waiter_that_defers_cuts_its_long_sleep_short() {
    let pace = Pace::Back;
    let mut store = ScriptedStore::showing(QueueView {
        pace,
        ..free(behind(9))
    });
    assert_eq!(store.steps(3), "*0, *4000, *1250, try");
}

#[test]
fn only_the_waiter_itself_takes_the_overtaken_out_of_the_queue() {
    let mut store = ScriptedStore::showing(free(behind(1)));
    assert_eq!(store.steps(4), "*0, *1000, *1000, *250, try");

    assert_eq!(store.queue.forget(&[Owner::generate()]), []);
    let own = [store.waiter.id.clone()];
    assert_eq!(store.queue.forget(&own), store.view.ahead);
    assert_eq!(store.queue.forget(&own), []);
}

#[test]
fn polls_are_quick_after_a_move_and_then_slow_down() {
    let mut store = ScriptedStore::showing(polling(behind(400)));
    assert_eq!(store.steps(3), "*0, pause 8000, 0");

    store.view = polling(behind(1));
    store.steps(2);
    assert_eq!(
        store.steps(8),
        "pause 160, 0, pause 160, 0, pause 320, 0, pause 640, 0"
    );
    assert_eq!(store.steps(2), "pause 1000, 0");

    store.view.rows.clear();
    store.steps(2);
    assert_eq!(
        store.steps(6),
        "pause 160, *0, pause 160, *0, pause 320, *0"
    );
}

#[test]
fn the_first_waiter_polls_quickly_from_the_start() {
    let mut store = ScriptedStore::showing(polling(behind(0)));
    assert_eq!(store.steps(2), "*0, pause 80");
}

#[test]
fn quick_polls_slow_down_while_the_queue_stands_still() {
    let quick = |view| QueueView {
        wake: Wake::Polls(millis(70)),
        ..view
    };
    let mut store = ScriptedStore::showing(quick(behind(1)));
    store.steps(1);
    store.view = quick(behind(0));
    store.steps(6);
    assert_eq!(store.steps(2), "pause 70, 0");

    clock::pause(30 * SECOND);
    assert_eq!(store.steps(3), "pause 500, *0, pause 500");
}

#[test]
fn a_waiter_pauses_instead_of_sleeping_while_its_sleeps_end_for_no_reason() {
    let mut store = ScriptedStore::showing(behind(1));
    store.wakes_early = true;
    assert_eq!(
        store.steps(7),
        "*0, 1000, 1000, pause 500, 0, 1000, pause 500"
    );

    store.wakes_early = false;
    store.steps(2);
    store.wakes_early = true;
    assert_eq!(store.steps(3), "1000, 1000, pause 500");
}

#[test]
fn a_wakeup_with_a_change_is_not_spurious() {
    let mut store = ScriptedStore::showing(behind(5));
    store.wakes_early = true;
    store.steps(1);

    for round in 0..8 {
        match round {
            0..4 => store.view.rows = vec![held(0, 1)],
            _ => store.view.place = behind(round).place,
        }
        assert_eq!(store.steps(1), "1000");
    }
}

#[test]
fn only_a_waiter_far_back_gives_up_its_connection_for_a_pause() {
    for is_far in [false, true] {
        let view = polling(behind(30));
        let mut store = ScriptedStore::showing(QueueView { is_far, ..view });
        store.steps(2);
        assert_eq!(store.is_connected, !is_far);
    }
}

#[test]
fn how_long_a_waiter_sleeps_and_defers() {
    for (pace, ahead, demand, asleep, deferring) in [
        (Pace::ByPlace, 0, AnySlot, 2000, 2000),
        (Pace::ByPlace, 1, AnySlot, 1000, 1000),
        (Pace::ByPlace, 25, AnySlot, 2000, 2000),
        (Pace::ByPlace, 400, AnySlot, 8000, 8000),
        (Pace::ByPlace, 4900, AnySlot, 25_000, 25_000),
        (Pace::ByPlace, 400, Slot(0), 2000, 8000),
        (Pace::Front, 0, Slot(0), 3000, 3000),
        (Pace::Front, 1, AnySlot, 4000, 4000),
        (Pace::Front, 1, Slot(0), 1000, 4000),
        (Pace::Back, 25, AnySlot, 60_000, 4000),
    ] {
        let view = QueueView {
            pace,
            ..behind(ahead)
        };
        let found = [
            timers::look_interval(&view, demand),
            timers::interval_while_yielding(&view),
        ];
        assert_eq!(found, [asleep, deferring].map(millis), "{pace:?} {ahead}");
    }
}

#[test]
fn how_long_a_waiter_without_a_connection_pauses_and_waits_for_others() {
    let pauses = [1, 10, 100].map(poll_interval_for_place);
    assert_eq!(pauses, [1, 5, 20].map(Duration::from_secs));

    let view = QueueView {
        is_far: true,
        ..polling(behind(400))
    };
    assert_eq!(timers::look_interval(&view, AnySlot), MINUTE);
    assert_eq!(timers::poll_interval(&view, Some(SECOND)), 5 * SECOND);
    for (demand, for_first_sign) in [(AnySlot, 5250), (Slot(0), 18_750)] {
        let patience = timers::patience(&view, demand);
        assert_eq!(patience.for_first_sign, millis(for_first_sign));
        assert_eq!(patience.for_next_sign, millis(5250));
    }
}

#[test]
fn a_waiter_that_has_moved_up_allows_for_the_longer_sleep_of_those_ahead() {
    let far_back = behind(400);
    let mut store = ScriptedStore::showing(far_back.clone());
    store.steps(1);

    store.view = free(far_back);
    store.view.ahead.drain(..399);
    store.steps(1);
    let freed = clock::now();
    assert!(store.steps(10).ends_with("*250, try"));
    assert_eq!(clock::now() - freed, 8 * SECOND + timers::MARGIN);
}
