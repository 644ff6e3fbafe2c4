//! Queueing and backoff while a key is busy.

use super::*;
use crate::lock::Demand;
use crate::store::queue::QueueStep;

#[test]
fn without_a_wait_busy_is_final() {
    let (mut machine, _) = begin(WaitLimit::None);
    let step = machine.on_reply(at(0), busy(9 * SECOND), at(5));
    assert!(matches!(step, Step::End(Refusal::Busy(rows)) if rows.len() == 1));
}

#[test]
fn a_waiter_sleeps_no_longer_than_the_lease_or_its_wait_limit() {
    for (wait_limit, left, expected) in [
        (WaitLimit::Forever, 9, 9),
        (WaitLimit::Forever, 900, 60),
        (WaitLimit::For(4 * SECOND), 9, 4),
    ] {
        let (mut machine, _) = begin(wait_limit);
        let step = machine.on_reply(at(0), busy(left * SECOND), at(0));
        assert!(
            matches!(&step, Step::Ask(Call::Wait(.., limit)) if *limit == expected * SECOND),
            "{step:?}"
        );
        // Only the first waiter has to notice the expiry.
        let step = machine.on_reply(at(0), woken(3), at(0));
        assert!(matches!(step, Step::Ask(Call::Look(_))));
        let step = machine.on_reply(at(0), looked_busy(left * SECOND), at(0));
        let longest = if wait_limit == WaitLimit::Forever {
            60
        } else {
            4
        };
        assert!(
            matches!(&step, Step::Ask(Call::Wait(.., limit)) if *limit == longest * SECOND),
            "{step:?}"
        );
        // After a wake-up, it polls before it tries.
        let step = machine.on_reply(at(0), woken(0), at(3));
        assert!(matches!(step, Step::Ask(Call::Look(_))));
    }
}

fn settling() -> Reply {
    let mut row = beside(State::Blocked, u16::MAX, 0);
    row.grant.token = Token(0);
    row.remaining = 60 * SECOND;
    Reply::Acquired(Ok(Acquired::Busy(vec![row])))
}

#[test]
fn caller_without_a_limit_waits_once_for_a_settling_server() {
    // A holder has restored its lease, or the server has lost data again.
    for (now, reply) in [(at(9000), busy(SECOND)), (at(61_000), settling())] {
        let (mut machine, _) = begin(WaitLimit::None);
        let step = machine.on_reply(at(0), settling(), at(0));
        assert!(matches!(step, Step::Ask(Call::Wait(..))), "{step:?}");
        assert!(machine.wake_at() > Some(at(60_000)));
        let step = machine.on_reply(now, reply, now);
        assert!(matches!(step, Step::Ask(Call::Forget(..))), "{step:?}");
    }
}

#[test]
fn settling_server_does_not_extend_a_wait_limit() {
    let (mut machine, _) = begin(WaitLimit::For(3 * SECOND));
    let step = machine.on_reply(at(0), settling(), at(0));
    assert!(matches!(step, Step::Ask(Call::Wait(.., limit)) if limit <= 3 * SECOND));
    let step = machine.on_reply(at(3000), settling(), at(3000));
    assert!(matches!(step, Step::Ask(Call::Forget(..))), "{step:?}");
}

#[test]
fn a_new_waiter_does_not_jump_the_queue() {
    let queued = |rows| Reply::Acquired(Ok(Acquired::Queued(rows)));
    let (mut machine, first) = begin(WaitLimit::Forever);
    assert!(first.yields);
    // A free key goes to earlier waiters, though they may have left.
    let step = machine.on_reply(at(0), queued(Vec::new()), at(1));
    assert!(
        matches!(&step, Step::Ask(Call::Wait(.., limit)) if *limit == SECOND),
        "{step:?}"
    );
    let step = machine.on_reply(at(1), woken(0), at(2));
    assert!(matches!(step, Step::Ask(Call::Look(_))));
    let next = request(machine.on_reply(at(2), Reply::Looked(Ok(Vec::new())), at(3)));
    assert!(!next.yields, "it has queued");

    let (mut machine, _) = begin(WaitLimit::Forever);
    let rows = vec![row(&Owner::generate(), 9 * SECOND)];
    let step = machine.on_reply(at(0), queued(rows), at(1));
    assert!(matches!(&step, Step::Ask(Call::Wait(.., limit)) if *limit == 9 * SECOND));

    // With no time left to wait, it tries anyway.
    let (mut machine, _) = begin(WaitLimit::For(Duration::ZERO));
    let step = machine.on_reply(at(0), queued(Vec::new()), at(1));
    assert!(!request(step).yields);
    let (_, first) = begin(WaitLimit::None);
    assert!(!first.yields, "who does not wait has no place to lose");
}

#[test]
fn a_waiter_pauses_for_as_long_as_the_queue_says() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    machine.on_reply(at(0), busy(900 * SECOND), at(0));
    machine.on_reply(
        at(0),
        Reply::Queued(Ok(QueueStep::Pause(20 * SECOND))),
        at(100),
    );
    let wake = machine.wake_at().expect("a moment");
    assert!(wake >= at(15_000) && wake <= at(26_000), "{wake:?}");
    // It asks for its place again, and does not try before those ahead.
    assert!(matches!(machine.on_timer(wake), Step::Ask(Call::Wait(..))));
}

#[test]
fn a_woken_waiter_far_back_in_the_queue_asks_for_its_place_at_once() {
    // The second one would pause until its final poll.
    for wait_limit in [WaitLimit::Forever, WaitLimit::For(10 * SECOND)] {
        let (mut machine, _) = begin(wait_limit);
        machine.on_reply(at(0), busy(900 * SECOND), at(0));
        assert!(machine.pausing_waiter().is_none());
        machine.on_reply(
            at(0),
            Reply::Queued(Ok(QueueStep::Pause(20 * SECOND))),
            at(0),
        );
        machine.wake_in_queue(at(5));
        assert!(matches!(machine.on_timer(at(5)), Step::Ask(Call::Wait(..))));
        machine.on_reply(at(5), woken(0), at(5));
        assert!(machine.pausing_waiter().is_none());
    }
}

#[test]
fn a_key_whose_holder_has_just_left_is_tried_again_at_once() {
    let (mut machine, first) = begin(WaitLimit::None);
    let second = request(machine.on_reply(at(0), busy(Duration::ZERO), at(5)));
    assert_ne!(first.owner, second.owner, "an owner id is for one attempt");
    assert!(second.former.is_empty(), "busy is an answer");
}

#[test]
fn refusals_without_a_visible_holder_cause_no_busy_loop() {
    let (mut machine, _) = begin(WaitLimit::None);
    let mut now = at(0);
    let mut attempts = 1;
    let mut step = machine.on_reply(now, busy(Duration::ZERO), now);
    while !matches!(step, Step::End(_)) {
        if let Step::Wait = step {
            now = machine.wake_at().expect("a moment");
            step = machine.on_timer(now);
        }
        request(step);
        attempts += 1;
        step = machine.on_reply(now, busy(Duration::ZERO), now);
    }
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
    assert!(attempts < 30 && now < at(6000), "{attempts} by {now:?}");
}

#[test]
fn pauses_double_and_never_outlast_the_holder() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    let mut now = at(0);
    let mut pauses = Vec::new();
    let mut reply = busy(1000 * SECOND);
    for _ in 0..8 {
        let step = machine.on_reply(now, reply, now);
        assert!(matches!(queueless(&mut machine, step, now), Step::Wait));
        let wake = machine.wake_at().expect("a moment");
        pauses.push((wake - now).as_millis());
        now = wake;
        assert!(matches!(machine.on_timer(now), Step::Ask(Call::Look(_))));
        reply = looked_busy(1000 * SECOND);
    }
    for (pause, whole) in pauses
        .iter()
        .zip([200, 400, 800, 1600, 3200, 3200, 3200, 3200])
    {
        assert!(
            (whole * 3 / 4..=whole * 5 / 4).contains(pause),
            "{pauses:?}"
        );
    }
    let step = machine.on_reply(now, looked_busy(SECOND), now);
    assert!(matches!(queueless(&mut machine, step, now), Step::Wait));
    assert!(machine.wake_at().expect("a moment") <= now + SECOND + SECOND / 100);
}

#[test]
fn waiting_ends_on_time_with_a_final_poll() {
    let (mut machine, _) = begin(WaitLimit::For(SECOND));
    let mut now = at(0);
    let mut step = machine.on_reply(now, busy(1000 * SECOND), now);
    while !matches!(step, Step::Ask(Call::Forget(..))) {
        assert!(matches!(queueless(&mut machine, step, now), Step::Wait));
        now = machine.wake_at().expect("a moment");
        assert!(now <= at(1000));
        assert!(matches!(machine.on_timer(now), Step::Ask(Call::Look(_))));
        step = machine.on_reply(now, looked_busy(1000 * SECOND), now);
    }
    assert_eq!(now, at(1000));
    // The queue entry is removed.
    let step = machine.on_reply(now, Reply::Forgot(Ok(())), now);
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
}

#[test]
fn a_poll_that_finds_the_key_free_leads_to_an_attempt() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    let step = machine.on_reply(at(0), busy(SECOND), at(0));
    assert!(matches!(queueless(&mut machine, step, at(0)), Step::Wait));
    let now = machine.wake_at().expect("a moment");
    assert!(matches!(machine.on_timer(now), Step::Ask(Call::Look(_))));
    let step = machine.on_reply(now, Reply::Looked(Ok(Vec::new())), now);
    request(step);
}

#[test]
fn a_waiter_for_any_slot_leaves_a_reserved_one_even_after_a_lost_race() {
    let taken = |taken: &[u16]| Vec::from_iter(taken.iter().map(|it| beside(State::Held, *it, 3)));

    for seed in 0..20 {
        let wanted = AcquireParams {
            terms: slots(3),
            ..wanted(WaitLimit::Forever)
        };
        let (mut machine, _) = Acquisition::begin(wanted, AcquireRng::with_seed(seed), at(0));
        let busy = |slots| Reply::Acquired(Ok(Acquired::Busy(taken(slots))));
        let Step::Ask(Call::Wait(waiter, _)) = machine.on_reply(at(0), busy(&[0, 1, 2]), at(0))
        else {
            panic!("it does not wait");
        };
        assert_eq!(waiter.id.demand(), Demand::AnySlot);

        let step = QueueStep::Looked {
            rows: taken(&[2]),
            place: None,
            may_try: true,
            reserved: vec![0],
        };
        let attempt = request(machine.on_reply(at(0), Reply::Queued(Ok(step)), at(1)));
        assert_eq!(attempt.slot, 1);
        assert_ne!(attempt.owner, waiter.id);

        let step = machine.on_reply(at(1), busy(&[1, 2]), at(2));
        assert!(matches!(step, Step::Ask(Call::Wait(..))), "{step:?}");
    }
}
