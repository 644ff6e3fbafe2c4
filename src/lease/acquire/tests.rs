//! Fixtures for the tests of the acquisition.

use super::*;
use crate::lock::{Claimant, Due, Key, Kind, Terms, Token, Ttl};
use crate::store::{Turn, Waited};

const SECOND: Duration = Duration::from_secs(1);

fn wanted(patience: Patience) -> Wanted {
    Wanted {
        key: Key::new("k").expect("a key"),
        ttl: Ttl::new(30 * SECOND).expect("a TTL"),
        terms: Terms::default(),
        due: None,
        slot: None,
        kind: Kind::Run,
        claimant: Claimant::default(),
        patience,
        contact: 5 * SECOND,
    }
}

fn at(millis: u64) -> Tick {
    Tick::from_boot(Duration::from_millis(millis))
}

fn begin(patience: Patience) -> (Acquisition, Request) {
    let (machine, step) = Acquisition::begin(wanted(patience), Chance::with_seed(7), at(0));
    (machine, request(step))
}

fn request(step: Step) -> Request {
    match step {
        Step::Ask(Call::Acquire(request)) => request,
        other => panic!("not an attempt to acquire: {other:?}"),
    }
}

fn row(owner: &Owner, remaining: Duration) -> Holder {
    Holder {
        grant: Grant {
            key: Key::new("k").expect("a key"),
            slot: 0,
            owner: owner.clone(),
            token: Token(1),
        },
        state: if remaining.is_zero() {
            State::Expired
        } else {
            State::Held
        },
        kind: Kind::Run,
        slots: 1,
        claimant: Claimant::default(),
        acquired_at: None,
        held: Duration::ZERO,
        remaining,
        ttl: 30 * SECOND,
        renewals: 0,
        revocation: None,
    }
}

fn busy(remaining: Duration) -> Reply {
    Reply::Acquired(Ok(Acquired::Busy(vec![row(&Owner::generate(), remaining)])))
}

fn looked_busy(remaining: Duration) -> Reply {
    Reply::Looked(Ok(vec![row(&Owner::generate(), remaining)]))
}

fn lost_reply() -> Reply {
    Reply::Acquired(Err(StoreError::Unavailable("gone".into())))
}

fn granted(request: &Request) -> Reply {
    Reply::Acquired(Ok(Acquired::Granted(Grant {
        key: request.key.clone(),
        slot: 0,
        owner: request.owner.clone(),
        token: Token(9),
    })))
}

/// Answers a wait request like a store without a queue.
fn queueless(machine: &mut Acquisition, step: Step, now: Tick) -> Step {
    assert!(matches!(step, Step::Ask(Call::Wait(..))), "{step:?}");
    machine.answer(now, waited(Turn::NoQueue, 0), now)
}

fn waited(turn: Turn, ahead: u64) -> Reply {
    let place = Some(Place {
        ahead,
        waiting: ahead + 1,
    });
    Reply::Waited(Ok(Waited { turn, place }))
}

fn beside(state: State, slot: u16, slots: u16) -> Holder {
    let mut row = row(&Owner::generate(), SECOND);
    row.state = state;
    row.grant.slot = slot;
    row.slots = slots;
    row
}

fn with_terms(patience: Patience, terms: Terms) -> (Acquisition, Request) {
    let mut wanted = wanted(patience);
    wanted.terms = terms;
    let random = Chance::with_seed(7);
    let (machine, step) = Acquisition::begin(wanted, random, at(0));
    (machine, request(step))
}

fn slots(slots: u16) -> Terms {
    Terms {
        slots,
        ..Terms::default()
    }
}

#[test]
fn a_waiter_sleeps_no_longer_than_the_lease_or_its_time() {
    for (patience, left, expected) in [
        (Patience::Forever, 9, 9),
        (Patience::Forever, 900, 60),
        (Patience::For(4 * SECOND), 9, 4),
    ] {
        let (mut machine, _) = begin(patience);
        let step = machine.answer(at(0), busy(left * SECOND), at(0));
        assert!(
            matches!(&step, Step::Ask(Call::Wait(_, limit)) if *limit == expected * SECOND),
            "{step:?}"
        );
        // Only the first waiter has to notice the expiry.
        let step = machine.answer(at(0), waited(Turn::Look, 3), at(0));
        assert!(matches!(step, Step::Ask(Call::Look(_))));
        let step = machine.answer(at(0), looked_busy(left * SECOND), at(0));
        let longest = if patience == Patience::Forever { 60 } else { 4 };
        assert!(
            matches!(&step, Step::Ask(Call::Wait(_, limit)) if *limit == longest * SECOND),
            "{step:?}"
        );
        // After a wake-up, it polls before it tries.
        let step = machine.answer(at(0), waited(Turn::Look, 0), at(3));
        assert!(matches!(step, Step::Ask(Call::Look(_))));
    }
}

#[test]
fn everybody_waits_once_for_a_server_that_settles() {
    let settling = || {
        let mut row = beside(State::Blocked, u16::MAX, 0);
        (row.grant.token, row.remaining) = (Token(0), 60 * SECOND);
        Reply::Acquired(Ok(Acquired::Busy(vec![row])))
    };
    for patience in [Patience::None, Patience::For(SECOND)] {
        // A holder has restored its lease, or the server has lost data again.
        for (now, reply) in [(at(9000), busy(SECOND)), (at(61_000), settling())] {
            let (mut machine, _) = begin(patience);
            let step = machine.answer(at(0), settling(), at(0));
            assert!(matches!(step, Step::Ask(Call::Wait(..))), "{step:?}");
            assert!(machine.wake_at() > Some(at(60_000)));
            let step = machine.answer(now, reply, now);
            assert!(matches!(step, Step::Ask(Call::Forget(..))), "{step:?}");
        }
    }
}

#[test]
fn who_comes_to_wait_does_not_overtake() {
    let queued = |rows| Reply::Acquired(Ok(Acquired::Queued(rows)));
    let (mut machine, first) = begin(Patience::Forever);
    assert!(first.yields);
    // A free key goes to earlier waiters, though they may have left.
    let step = machine.answer(at(0), queued(Vec::new()), at(1));
    assert!(
        matches!(&step, Step::Ask(Call::Wait(_, limit)) if *limit == SECOND),
        "{step:?}"
    );
    let step = machine.answer(at(1), waited(Turn::Look, 0), at(2));
    assert!(matches!(step, Step::Ask(Call::Look(_))));
    let next = request(machine.answer(at(2), Reply::Looked(Ok(Vec::new())), at(3)));
    assert!(!next.yields, "it has queued");

    let (mut machine, _) = begin(Patience::Forever);
    let rows = vec![row(&Owner::generate(), 9 * SECOND)];
    let step = machine.answer(at(0), queued(rows), at(1));
    assert!(matches!(&step, Step::Ask(Call::Wait(_, limit)) if *limit == 9 * SECOND));

    // With no time left to wait, it tries anyway.
    let (mut machine, _) = begin(Patience::For(Duration::ZERO));
    let step = machine.answer(at(0), queued(Vec::new()), at(1));
    assert!(!request(step).yields);
    let (_, first) = begin(Patience::None);
    assert!(!first.yields, "who does not wait has no place to lose");
}

#[test]
fn the_first_in_the_queue_looks_often_and_the_last_seldom() {
    let (mut machine, _) = begin(Patience::Forever);
    machine.answer(at(0), busy(900 * SECOND), at(0));
    machine.answer(at(0), waited(Turn::First, 0), at(0));
    assert!(machine.wake_at().expect("a moment") <= at(100));
    assert!(matches!(machine.timer(at(100)), Step::Ask(Call::Look(_))));
    machine.answer(at(100), looked_busy(900 * SECOND), at(100));
    machine.answer(at(100), waited(Turn::Far, 70), at(100));
    let wake = machine.wake_at().expect("a moment");
    assert!(wake >= at(15_000) && wake <= at(26_000), "{wake:?}");
    // It asks for its place again, and does not try before those ahead.
    assert!(matches!(machine.timer(wake), Step::Ask(Call::Wait(..))));
}

#[test]
fn a_far_waiter_that_is_called_asks_for_its_place_at_once() {
    // The second one would pause until its final poll.
    for patience in [Patience::Forever, Patience::For(10 * SECOND)] {
        let (mut machine, _) = begin(patience);
        machine.answer(at(0), busy(900 * SECOND), at(0));
        assert!(machine.far_waiter().is_none());
        machine.answer(at(0), waited(Turn::Far, 70), at(0));
        machine.move_up(at(5));
        assert!(matches!(machine.timer(at(5)), Step::Ask(Call::Wait(..))));
        machine.answer(at(5), waited(Turn::First, 0), at(5));
        assert!(machine.far_waiter().is_none());
    }
}

#[test]
fn any_free_slot_is_taken_and_no_other() {
    let (mut machine, first) = with_terms(Patience::None, slots(3));
    assert!(first.slot < 3 && first.terms.slots == 3);
    let taken = [0, 2].map(|slot| beside(State::Held, slot, 3));
    let step = machine.answer(
        at(0),
        Reply::Acquired(Ok(Acquired::Busy(taken.into()))),
        at(1),
    );
    assert_eq!(request(step).slot, 1);
    let taken = [0, 1, 2].map(|slot| beside(State::Held, slot, 3));
    let step = machine.answer(
        at(1),
        Reply::Acquired(Ok(Acquired::Busy(taken.into()))),
        at(2),
    );
    assert!(matches!(step, Step::End(Refusal::Busy(rows)) if rows.len() == 3));
}

#[test]
fn a_fixed_slot_is_waited_for_though_others_are_free() {
    let mut wanted = wanted(Patience::Forever);
    wanted.terms = slots(3);
    wanted.slot = Some(2);
    let (mut machine, step) = Acquisition::begin(wanted, Chance::with_seed(7), at(0));
    assert_eq!(request(step).slot, 2);
    let taken = vec![beside(State::Held, 2, 3)];
    let step = machine.answer(at(0), Reply::Acquired(Ok(Acquired::Busy(taken))), at(1));
    assert!(matches!(step, Step::Ask(Call::Wait(..))));
}

#[test]
fn another_number_of_slots_is_refused_whether_busy_or_granted() {
    for patience in [Patience::None, Patience::Forever] {
        let (mut machine, _) = with_terms(patience, slots(3));
        let rows = vec![beside(State::Held, 0, 5)];
        let step = machine.answer(at(0), Reply::Acquired(Ok(Acquired::Busy(rows))), at(1));
        assert!(matches!(step, Step::End(Refusal::SlotsDiffer(_))));

        let (mut machine, request) = with_terms(patience, slots(3));
        let rows = vec![beside(State::Held, 4, 5)];
        let step = contested(&mut machine, &request, rows);
        assert!(matches!(step, Step::End(Refusal::SlotsDiffer(_))));
    }
}

/// Answers with a grant that must not be used, and gives it back.
fn contested(machine: &mut Acquisition, request: &Request, rows: Vec<Holder>) -> Step {
    let Reply::Acquired(Ok(Acquired::Granted(grant))) = granted(request) else {
        panic!("granted");
    };
    let reply = Reply::Acquired(Ok(Acquired::Contested(grant.clone(), rows)));
    let step = machine.answer(at(0), reply, at(1));
    assert!(
        matches!(&step, Step::Ask(Call::Release(back, End::Dropped, None)) if *back == grant),
        "{step:?}"
    );
    machine.answer(
        at(1),
        Reply::Released(Ok(crate::store::Released::Released)),
        at(2),
    )
}

#[test]
fn a_block_beside_a_grant_is_busy_or_waited_for() {
    let rows = || vec![beside(State::Blocked, crate::lock::BLOCK_SLOT, 0)];
    let (mut machine, request) = begin(Patience::None);
    let step = contested(&mut machine, &request, rows());
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
    let (mut machine, request) = begin(Patience::Forever);
    let step = contested(&mut machine, &request, rows());
    assert!(matches!(step, Step::Ask(Call::Wait(..))));
}

#[test]
fn what_has_been_done_is_not_waited_for() {
    let once = Terms {
        once_per: Some(SECOND),
        ..Terms::default()
    };
    let (mut machine, _) = with_terms(Patience::Forever, once);
    let rows = vec![beside(State::Done, 0, 1)];
    let step = machine.answer(at(0), Reply::Acquired(Ok(Acquired::Busy(rows))), at(1));
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
    // The row does not affect other requests.
    let (mut machine, _) = begin(Patience::None);
    let rows = vec![beside(State::Done, 0, 1)];
    request(machine.answer(at(0), Reply::Acquired(Ok(Acquired::Busy(rows))), at(1)));
}

#[test]
fn what_counted_as_done_when_the_waiting_began_still_does() {
    let due = Due::new(crate::lock::Every::Interval(60 * SECOND), 0);
    let wanted = wanted(Patience::None).scheduled(due);
    let (mut machine, _) = Acquisition::begin(wanted, Chance::with_seed(7), at(0));
    machine.answer(at(0), busy(30 * SECOND), at(0));
    machine.answer(at(0), waited(Turn::Look, 0), at(20_000));
    let mut done = beside(State::Done, 0, 1);
    done.remaining = 11 * SECOND;
    machine.answer(at(20_000), Reply::Looked(Ok(vec![done])), at(20_000));
    let step = machine.answer(at(20_000), Reply::Logbook(Ok(None)), at(20_000));
    // It takes itself out of the queue, and ends.
    assert!(matches!(step, Step::Ask(Call::Forget(..))), "{step:?}");
}

#[test]
fn a_grant_that_cannot_be_given_back_is_removed_by_the_next_attempt() {
    let (mut machine, first) = begin(Patience::Forever);
    let Reply::Acquired(Ok(Acquired::Granted(grant))) = granted(&first) else {
        panic!("granted");
    };
    let rows = vec![beside(State::Blocked, crate::lock::BLOCK_SLOT, 0)];
    machine.answer(
        at(0),
        Reply::Acquired(Ok(Acquired::Contested(grant, rows))),
        at(1),
    );
    let cut = Reply::Released(Err(StoreError::Unavailable("cut".into())));
    let step = machine.answer(at(1), cut, at(2));
    assert!(matches!(step, Step::Ask(Call::Wait(..))));
    machine.answer(at(2), waited(Turn::Look, 0), at(3));
    let next = request(machine.answer(at(3), Reply::Looked(Ok(Vec::new())), at(4)));
    assert_eq!(next.former, [first.owner]);
}

#[test]
fn a_free_key_is_won_and_counts_from_the_question() {
    let (mut machine, request) = begin(Patience::None);
    let Step::Granted(won) = machine.answer(at(3), granted(&request), at(900)) else {
        panic!("not won");
    };
    assert_eq!(won.sent, at(3));
    assert_eq!(won.grant.token, Token(9));
}

#[test]
fn without_patience_busy_is_final() {
    let (mut machine, _) = begin(Patience::None);
    let step = machine.answer(at(0), busy(9 * SECOND), at(5));
    assert!(matches!(step, Step::End(Refusal::Busy(rows)) if rows.len() == 1));
}

#[test]
fn a_row_that_just_went_is_tried_again_at_once() {
    let (mut machine, first) = begin(Patience::None);
    let second = request(machine.answer(at(0), busy(Duration::ZERO), at(5)));
    assert_ne!(first.owner, second.owner, "an owner id is for one attempt");
    assert!(second.former.is_empty(), "busy is an answer");
}

#[test]
fn holders_who_are_never_seen_do_not_make_it_spin() {
    let (mut machine, _) = begin(Patience::None);
    let mut now = at(0);
    let mut attempts = 1;
    let mut step = machine.answer(now, busy(Duration::ZERO), now);
    while !matches!(step, Step::End(_)) {
        if let Step::Wait = step {
            now = machine.wake_at().expect("a moment");
            step = machine.timer(now);
        }
        request(step);
        attempts += 1;
        step = machine.answer(now, busy(Duration::ZERO), now);
    }
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
    assert!(attempts < 30 && now < at(6000), "{attempts} by {now:?}");
}

#[test]
fn a_waiter_that_hears_not_now_is_patient() {
    let (mut machine, _) = begin(Patience::For(30 * SECOND));
    let mut now = at(0);
    let deadlock = || Reply::Acquired(Err(StoreError::Transient("1205".into())));
    while now < at(20_000) {
        assert!(matches!(machine.answer(now, deadlock(), now), Step::Wait));
        now = machine.wake_at().expect("a moment");
        request(machine.timer(now));
    }
}

#[test]
fn pauses_double_and_never_outlast_the_holder() {
    let (mut machine, _) = begin(Patience::Forever);
    let mut now = at(0);
    let mut pauses = Vec::new();
    let mut reply = busy(1000 * SECOND);
    for _ in 0..8 {
        let step = machine.answer(now, reply, now);
        assert!(matches!(queueless(&mut machine, step, now), Step::Wait));
        let wake = machine.wake_at().expect("a moment");
        pauses.push((wake - now).as_millis());
        now = wake;
        assert!(matches!(machine.timer(now), Step::Ask(Call::Look(_))));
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
    let step = machine.answer(now, looked_busy(SECOND), now);
    assert!(matches!(queueless(&mut machine, step, now), Step::Wait));
    assert!(machine.wake_at().expect("a moment") <= now + SECOND + SECOND / 100);
}

#[test]
fn waiting_ends_in_time_with_a_last_look() {
    let (mut machine, _) = begin(Patience::For(SECOND));
    let mut now = at(0);
    let mut step = machine.answer(now, busy(1000 * SECOND), now);
    while !matches!(step, Step::Ask(Call::Forget(..))) {
        assert!(matches!(queueless(&mut machine, step, now), Step::Wait));
        now = machine.wake_at().expect("a moment");
        assert!(now <= at(1000));
        assert!(matches!(machine.timer(now), Step::Ask(Call::Look(_))));
        step = machine.answer(now, looked_busy(1000 * SECOND), now);
    }
    assert_eq!(now, at(1000));
    // The queue entry is removed.
    let step = machine.answer(now, Reply::Forgot(Ok(())), now);
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
}

#[test]
fn after_a_look_at_a_free_key_comes_an_attempt() {
    let (mut machine, _) = begin(Patience::Forever);
    let step = machine.answer(at(0), busy(SECOND), at(0));
    assert!(matches!(queueless(&mut machine, step, at(0)), Step::Wait));
    let now = machine.wake_at().expect("a moment");
    assert!(matches!(machine.timer(now), Step::Ask(Call::Look(_))));
    let step = machine.answer(now, Reply::Looked(Ok(Vec::new())), now);
    request(step);
}

#[test]
fn an_unknown_outcome_is_tried_anew_and_cleaned_up() {
    let (mut machine, first) = begin(Patience::None);
    assert!(matches!(
        machine.answer(at(0), lost_reply(), at(5)),
        Step::Wait
    ));
    let now = machine.wake_at().expect("a moment");
    let second = request(machine.timer(now));
    assert_eq!(second.former, std::slice::from_ref(&first.owner));
    assert_ne!(second.owner, first.owner);
    // Its own leftover is not "busy".
    let own = Reply::Acquired(Ok(Acquired::Busy(vec![row(&first.owner, SECOND)])));
    let third = request(machine.answer(now, own, now));
    assert_eq!(third.former, std::slice::from_ref(&first.owner));
    // Before it gives up it removes what it may have left.
    let step = machine.answer(now, busy(SECOND), now);
    assert!(matches!(step, Step::Ask(Call::Forget(_, owners)) if owners == [first.owner]));
    let step = machine.answer(now, Reply::Forgot(Ok(())), now);
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
}

#[test]
fn its_own_row_is_recognised() {
    let (mut machine, first) = begin(Patience::None);
    let own = Reply::Acquired(Ok(Acquired::Busy(vec![row(&first.owner, SECOND)])));
    let second = request(machine.answer(at(0), own, at(5)));
    assert_eq!(second.former, [first.owner]);
}

#[test]
fn read_only_is_waited_out_for_a_first_contact_unless_it_was_seen_to_be_otherwise() {
    let read_only = || StoreError::ReadOnly("a replica".into());
    let (mut machine, _) = begin(Patience::None);
    let step = machine.answer(at(0), Reply::Acquired(Err(read_only())), at(1));
    assert!(matches!(step, Step::End(Refusal::Failed(_))), "at once");

    let (mut machine, _) = begin(Patience::Forever);
    let first = Reply::Acquired(Err(StoreError::Transient("the first host".into())));
    assert!(matches!(machine.answer(at(0), first, at(1)), Step::Wait));
    let mut now = at(1);
    loop {
        now = machine.wake_at().unwrap_or(now);
        request(machine.timer(now));
        match machine.answer(now, Reply::Acquired(Err(read_only())), now) {
            Step::Wait => {}
            Step::End(Refusal::Failed(StoreError::ReadOnly(_))) => break,
            other => panic!("{other:?}"),
        }
    }
    assert!(now >= at(5000) && now < at(10_000), "{now:?}");

    let (mut machine, _) = begin(Patience::Forever);
    let step = machine.answer(at(0), busy(SECOND), at(0));
    queueless(&mut machine, step, at(0));
    let now = machine.wake_at().expect("a moment");
    machine.timer(now);
    let step = machine.answer(now, Reply::Looked(Err(read_only())), now);
    assert!(matches!(step, Step::Wait), "a failover passes");
}

#[test]
fn errors_end_by_the_time_of_a_first_contact() {
    let (mut machine, _) = begin(Patience::None);
    let mut now = at(0);
    loop {
        let deadlock = Reply::Acquired(Err(StoreError::Transient("1213".into())));
        match machine.answer(now, deadlock, now) {
            Step::Wait => now = machine.wake_at().expect("a moment"),
            Step::End(Refusal::Failed(StoreError::Transient(_))) => break,
            other => panic!("{other:?}"),
        }
        request(machine.timer(now));
    }
    assert!(now >= at(5000) && now < at(6000), "{now:?}");
}

#[test]
fn what_needs_somebody_to_act_is_final() {
    for error in [
        StoreError::Denied(String::new()),
        StoreError::Schema(String::new()),
    ] {
        let (mut machine, _) = begin(Patience::Forever);
        let step = machine.answer(at(0), Reply::Acquired(Err(error)), at(1));
        assert!(matches!(step, Step::End(Refusal::Failed(_))));
    }
}

#[test]
fn a_server_that_does_not_answer_is_given_up() {
    let (mut machine, _) = begin(Patience::Forever);
    assert_eq!(machine.wake_at(), Some(at(5000)));
    assert!(matches!(machine.timer(at(5000)), Step::Cancel));
    assert_eq!(machine.wake_at(), Some(at(6000)));
    let step = machine.timer(at(6000));
    assert!(matches!(
        step,
        Step::End(Refusal::Failed(StoreError::Unreachable(_)))
    ));

    // Any row left by the cancelled call is removed.
    let (mut machine, dropped) = begin(Patience::None);
    assert!(matches!(machine.timer(at(5000)), Step::Cancel));
    let step = machine.answer(at(0), lost_reply(), at(5100));
    assert!(matches!(step, Step::Ask(Call::Forget(_, owners)) if owners == [dropped.owner]));

    // A grant that comes too late is given back.
    let (mut machine, request) = begin(Patience::None);
    assert!(matches!(machine.timer(at(5000)), Step::Cancel));
    let step = machine.answer(at(0), granted(&request), at(5100));
    assert!(matches!(step, Step::Ask(Call::Release(..))));
}

#[test]
fn a_waiter_rides_out_an_outage() {
    let (mut machine, _) = begin(Patience::Forever);
    let step = machine.answer(at(0), busy(SECOND), at(0));
    assert!(matches!(queueless(&mut machine, step, at(0)), Step::Wait));
    let mut now = machine.wake_at().expect("a moment");
    assert!(matches!(machine.timer(now), Step::Ask(Call::Look(_))));
    let mut reply = Reply::Looked(Err(StoreError::Unreachable("down".into())));
    for _ in 0..100 {
        assert!(matches!(machine.answer(now, reply, now), Step::Wait));
        now = machine.wake_at().expect("a moment");
        request(machine.timer(now));
        reply = Reply::Acquired(Err(StoreError::Unreachable("down".into())));
    }
    assert!(now > at(30_000));
}

#[test]
fn a_signal_ends_the_waiting_and_gives_a_late_grant_back() {
    let (mut machine, _) = begin(Patience::Forever);
    let step = machine.answer(at(0), busy(SECOND), at(0));
    assert!(matches!(queueless(&mut machine, step, at(0)), Step::Wait));
    let step = machine.signal(Sig::Term, at(1));
    assert!(matches!(step, Step::Ask(Call::Forget(_, ids)) if ids.len() == 1));
    let step = machine.answer(at(1), Reply::Forgot(Ok(())), at(2));
    assert!(matches!(step, Step::End(Refusal::Interrupted(Sig::Term))));

    let (mut machine, request) = begin(Patience::Forever);
    assert!(matches!(machine.signal(Sig::Int, at(1)), Step::Cancel));
    assert_eq!(machine.wake_at(), Some(at(1001)));
    let step = machine.answer(at(0), granted(&request), at(500));
    assert!(matches!(step, Step::Ask(Call::Release(..))));
    let step = machine.answer(
        at(500),
        Reply::Released(Ok(crate::store::Released::Released)),
        at(501),
    );
    assert!(matches!(step, Step::End(Refusal::Interrupted(Sig::Int))));

    // The connection may be dropped just when the lease is given back.
    let (mut machine, request) = begin(Patience::Forever);
    assert!(matches!(machine.signal(Sig::Int, at(1)), Step::Cancel));
    let step = machine.answer(at(0), granted(&request), at(2));
    assert!(matches!(step, Step::Ask(Call::Release(..))));
    let cut = Reply::Released(Err(StoreError::Unavailable("killed".into())));
    let step = machine.answer(at(2), cut, at(3));
    assert!(matches!(step, Step::Ask(Call::Release(..))));

    let (mut machine, dropped) = begin(Patience::Forever);
    assert!(matches!(machine.signal(Sig::Int, at(1)), Step::Cancel));
    let step = machine.answer(at(0), lost_reply(), at(300));
    assert!(matches!(step, Step::Ask(Call::Forget(_, owners)) if owners == [dropped.owner]));

    let (mut machine, _) = begin(Patience::Forever);
    assert!(matches!(machine.signal(Sig::Int, at(1)), Step::Cancel));
    let step = machine.timer(at(1001));
    assert!(matches!(step, Step::End(Refusal::Interrupted(Sig::Int))));
}

#[test]
fn a_batch_loses_no_call_and_cancels_none_that_is_over() {
    let (mut machine, _) = begin(Patience::Forever);
    let batch = vec![
        AcquireEvent::Answer(at(0), busy(SECOND)),
        AcquireEvent::Signal(Sig::Term),
    ];
    let steps = machine.handle_all(batch, at(5));
    assert!(matches!(
        steps[..],
        [Step::Ask(Call::Wait(..)), Step::Cancel]
    ));

    let (mut machine, first) = begin(Patience::Forever);
    let batch = vec![
        AcquireEvent::Signal(Sig::Term),
        AcquireEvent::Answer(at(0), granted(&first)),
    ];
    let steps = machine.handle_all(batch, at(5));
    assert!(matches!(steps[..], [Step::Ask(Call::Release(..))]));
}

#[test]
fn a_grant_that_has_run_out_is_replaced_once() {
    let (mut machine, first) = begin(Patience::None);
    let second = request(machine.answer(at(0), granted(&first), at(30_000)));
    assert_eq!(second.former, [first.owner]);
    let step = machine.answer(at(30_000), granted(&second), at(60_000));
    assert!(matches!(step, Step::Granted(_)), "{step:?}");
}

#[test]
fn the_late_copy_of_a_refused_attempt_is_not_waited_for() {
    let (mut machine, first) = begin(Patience::Forever);
    machine.answer(at(0), busy(SECOND), at(0));
    machine.answer(at(0), waited(Turn::Look, 0), at(1000));
    let own = Reply::Looked(Ok(vec![row(&first.owner, SECOND)]));
    let second = request(machine.answer(at(1000), own, at(1000)));
    assert_eq!(second.former, [first.owner]);
}

#[test]
fn a_pause_does_not_make_an_old_success_count() {
    let due = Due::new(crate::lock::Every::Interval(60 * SECOND), 0);
    let wanted = wanted(Patience::None).scheduled(due);
    let (mut machine, _) = Acquisition::begin(wanted, Chance::with_seed(7), at(0));
    let mut done = beside(State::Done, 0, 1);
    done.remaining = 15 * SECOND;
    let rows = Reply::Acquired(Ok(Acquired::Busy(vec![done.clone()])));
    machine.answer(at(0), rows, at(20_000));
    let step = machine.answer(at(20_000), Reply::Logbook(Ok(None)), at(20_000));
    assert_eq!(request(step).former, [done.grant.owner]);
}

#[test]
fn the_row_of_a_lost_answer_is_not_busy_at_the_deadline() {
    let (mut machine, _) = begin(Patience::For(SECOND));
    let lost = request(machine.answer(at(0), busy(Duration::ZERO), at(0)));
    machine.answer(at(0), lost_reply(), at(5));
    request(machine.timer(at(500)));
    let own = Reply::Acquired(Ok(Acquired::Queued(vec![row(&lost.owner, SECOND)])));
    let last = request(machine.answer(at(500), own, at(1000)));
    assert_eq!(last.former, [lost.owner]);
}
