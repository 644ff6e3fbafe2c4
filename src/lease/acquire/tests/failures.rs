//! Store errors, unknown outcomes and signals.

use super::*;
use crate::records::Condition;

#[test]
fn a_waiter_retries_transient_errors() {
    let (mut machine, _) = begin(WaitLimit::For(30 * SECOND));
    let mut now = at(0);
    let deadlock = || Reply::Acquired(Err(StoreError::Transient("1205".into())));
    while now < at(20_000) {
        assert!(matches!(machine.on_reply(now, deadlock(), now), Step::Wait));
        now = machine.wake_at().expect("a moment");
        request(machine.on_timer(now));
    }
}

#[test]
fn read_only_is_retried_within_the_connect_timeout() {
    let read_only = || StoreError::ReadOnly("a replica".into());
    let (mut machine, _) = begin(WaitLimit::None);
    let step = machine.on_reply(at(0), Reply::Acquired(Err(read_only())), at(1));
    assert!(matches!(step, Step::End(Refusal::Failed(_))), "at once");

    let (mut machine, _) = begin(WaitLimit::Forever);
    let first = Reply::Acquired(Err(StoreError::Transient("the first host".into())));
    assert!(matches!(machine.on_reply(at(0), first, at(1)), Step::Wait));
    let mut now = at(1);
    loop {
        now = machine.wake_at().unwrap_or(now);
        request(machine.on_timer(now));
        match machine.on_reply(now, Reply::Acquired(Err(read_only())), now) {
            Step::Wait => {}
            Step::End(Refusal::Failed(StoreError::ReadOnly(_))) => break,
            other => panic!("{other:?}"),
        }
    }
    assert!(now >= at(5000) && now < at(10_000), "{now:?}");

    let (mut machine, _) = begin(WaitLimit::Forever);
    let step = machine.on_reply(at(0), busy(SECOND), at(0));
    queueless(&mut machine, step, at(0));
    let now = machine.wake_at().expect("a moment");
    machine.on_timer(now);
    let step = machine.on_reply(now, Reply::Looked(Err(read_only())), now);
    assert!(matches!(step, Step::Wait), "a failover passes");
}

#[test]
fn errors_are_retried_until_the_connect_timeout() {
    let (mut machine, _) = begin(WaitLimit::None);
    let mut now = at(0);
    loop {
        let deadlock = Reply::Acquired(Err(StoreError::Transient("1213".into())));
        match machine.on_reply(now, deadlock, now) {
            Step::Wait => now = machine.wake_at().expect("a moment"),
            Step::End(Refusal::Failed(StoreError::Transient(_))) => break,
            other => panic!("{other:?}"),
        }
        request(machine.on_timer(now));
    }
    assert!(now >= at(5000) && now < at(6000), "{now:?}");
}

#[test]
fn a_permanent_error_is_final() {
    for error in [StoreError::Denied("".into()), StoreError::Schema("".into())] {
        let (mut machine, _) = begin(WaitLimit::Forever);
        let step = machine.on_reply(at(0), Reply::Acquired(Err(error)), at(1));
        assert!(matches!(step, Step::End(Refusal::Failed(_))));
    }
}

#[test]
fn a_server_that_does_not_answer_is_given_up() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    assert_eq!(machine.wake_at(), Some(at(5000)));
    assert!(matches!(machine.on_timer(at(5000)), Step::Cancel));
    assert_eq!(machine.wake_at(), Some(at(6000)));
    let step = machine.on_timer(at(6000));
    assert!(matches!(
        step,
        Step::End(Refusal::Failed(StoreError::Unreachable(_)))
    ));

    // Any row left by the cancelled call is removed.
    let (mut machine, dropped) = begin(WaitLimit::None);
    assert!(matches!(machine.on_timer(at(5000)), Step::Cancel));
    let step = machine.on_reply(at(0), lost_reply(), at(5100));
    assert!(matches!(step, Step::Ask(Call::Forget(_, owners)) if owners == [dropped.owner]));

    // A grant that comes too late is released.
    let (mut machine, request) = begin(WaitLimit::None);
    assert!(matches!(machine.on_timer(at(5000)), Step::Cancel));
    let step = machine.on_reply(at(0), granted(&request), at(5100));
    assert!(matches!(step, Step::Ask(Call::Release(..))));
}

#[test]
fn the_last_call_of_a_wait_has_time_for_a_login() {
    let (mut machine, _) = begin(WaitLimit::For(10 * SECOND));
    let step = machine.on_reply(at(0), busy(30 * SECOND), at(0));
    assert!(matches!(step, Step::Ask(Call::Wait(..))));
    assert_eq!(machine.wake_at(), Some(at(16_000)), "after its sleep");
    let step = machine.on_reply(at(0), woken(0), at(10_000));
    assert!(matches!(step, Step::Ask(Call::Look(_))));
    assert_eq!(machine.wake_at(), Some(at(16_000)));

    // So has the call that leaves the queue, unless a signal cuts it short.
    let step = machine.on_reply(at(10_000), looked_busy(SECOND), at(13_000));
    assert!(matches!(step, Step::Ask(Call::Forget(..))));
    assert_eq!(machine.wake_at(), Some(at(19_000)));
    machine.on_signal(Sig::Term, at(13_500));
    assert_eq!(machine.wake_at(), Some(at(14_500)));
}

#[test]
fn a_store_that_comes_up_at_the_last_moment_has_time_for_a_login() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    let mut now = at(0);
    while now < at(2500) {
        let unavailable = Reply::Acquired(Err(StoreError::Unreachable("refused".into())));
        assert!(matches!(
            machine.on_reply(now, unavailable, now),
            Step::Wait
        ));
        now = machine.wake_at().expect("a moment");
        request(machine.on_timer(now));
    }
    assert_eq!(machine.wake_at(), Some(now + 5 * SECOND));
}

#[test]
fn a_waiter_rides_out_an_outage() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    let step = machine.on_reply(at(0), busy(SECOND), at(0));
    assert!(matches!(queueless(&mut machine, step, at(0)), Step::Wait));
    let mut now = machine.wake_at().expect("a moment");
    assert!(matches!(machine.on_timer(now), Step::Ask(Call::Look(_))));
    let mut reply = Reply::Looked(Err(StoreError::Unreachable("down".into())));
    for _ in 0..100 {
        assert!(matches!(machine.on_reply(now, reply, now), Step::Wait));
        now = machine.wake_at().expect("a moment");
        request(machine.on_timer(now));
        reply = Reply::Acquired(Err(StoreError::Unreachable("down".into())));
    }
    assert!(now > at(30_000));
}

#[test]
fn unknown_outcome_is_retried_and_cleaned_up() {
    let (mut machine, first) = begin(WaitLimit::None);
    assert!(matches!(
        machine.on_reply(at(0), lost_reply(), at(5)),
        Step::Wait
    ));
    let now = machine.wake_at().expect("a moment");
    let second = request(machine.on_timer(now));
    assert_eq!(second.former, std::slice::from_ref(&first.owner));
    assert_ne!(second.owner, first.owner);
    // Its own leftover is not "busy".
    let own = Reply::Acquired(Ok(Acquired::Busy(vec![row(&first.owner, SECOND)])));
    let third = request(machine.on_reply(now, own, now));
    assert_eq!(third.former, std::slice::from_ref(&first.owner));
    // Before it gives up it removes what it may have left.
    let step = machine.on_reply(now, busy(SECOND), now);
    assert!(matches!(step, Step::Ask(Call::Forget(_, owners)) if owners == [first.owner]));
    let step = machine.on_reply(now, Reply::Forgot(Ok(())), now);
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
}

#[test]
fn a_row_of_an_own_earlier_attempt_does_not_count_as_busy() {
    let (mut machine, first) = begin(WaitLimit::None);
    let own = Reply::Acquired(Ok(Acquired::Busy(vec![row(&first.owner, SECOND)])));
    let second = request(machine.on_reply(at(0), own, at(5)));
    assert_eq!(second.former, [first.owner]);
}

#[test]
fn next_attempt_removes_a_grant_whose_release_failed() {
    let (mut machine, first) = begin(WaitLimit::Forever);
    let Reply::Acquired(Ok(Acquired::Granted(grant))) = granted(&first) else {
        panic!("granted");
    };
    let rows = vec![beside(State::Blocked, crate::lock::BLOCK_SLOT, 0)];
    machine.on_reply(
        at(0),
        Reply::Acquired(Ok(Acquired::Contested(grant, rows))),
        at(1),
    );
    let cut = Reply::Released(Err(StoreError::Unavailable("cut".into())));
    let step = machine.on_reply(at(1), cut, at(2));
    assert!(matches!(step, Step::Ask(Call::Wait(..))));
    machine.on_reply(at(2), woken(0), at(3));
    let next = request(machine.on_reply(at(3), Reply::Looked(Ok(Vec::new())), at(4)));
    assert_eq!(next.former, [first.owner]);
}

#[test]
fn the_late_copy_of_a_refused_attempt_is_not_waited_for() {
    let (mut machine, first) = begin(WaitLimit::Forever);
    machine.on_reply(at(0), busy(SECOND), at(0));
    machine.on_reply(at(0), woken(0), at(1000));
    let own = Reply::Looked(Ok(vec![row(&first.owner, SECOND)]));
    let second = request(machine.on_reply(at(1000), own, at(1000)));
    assert_eq!(second.former, [first.owner]);
}

#[test]
fn the_row_of_a_lost_answer_is_removed_although_others_wait_for_it() {
    let (mut machine, lost) = begin(WaitLimit::Forever);
    machine.on_reply(at(0), lost_reply(), at(5));
    let now = machine.wake_at().expect("a moment");
    assert!(request(machine.on_timer(now)).yields);
    let own = Reply::Acquired(Ok(Acquired::Queued(vec![row(&lost.owner, SECOND)])));
    let next = request(machine.on_reply(now, own, now));
    assert_eq!((next.former, next.yields), (vec![lost.owner], false));
}

#[test]
fn the_row_of_a_lost_answer_is_not_busy_at_the_deadline() {
    let (mut machine, _) = begin(WaitLimit::For(SECOND));
    let lost = request(machine.on_reply(at(0), busy(Duration::ZERO), at(0)));
    machine.on_reply(at(0), lost_reply(), at(5));
    request(machine.on_timer(at(500)));
    let own = Reply::Acquired(Ok(Acquired::Queued(vec![row(&lost.owner, SECOND)])));
    let last = request(machine.on_reply(at(500), own, at(1000)));
    assert_eq!(last.former, [lost.owner]);
}

#[test]
fn signal_ends_the_wait_and_releases_a_late_grant() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    let step = machine.on_reply(at(0), busy(SECOND), at(0));
    assert!(matches!(queueless(&mut machine, step, at(0)), Step::Wait));
    let step = machine.on_signal(Sig::Term, at(1));
    assert!(matches!(step, Step::Ask(Call::Forget(_, ids)) if ids.len() == 1));
    let step = machine.on_reply(at(1), Reply::Forgot(Ok(())), at(2));
    assert!(matches!(step, Step::End(Refusal::Interrupted(Sig::Term))));

    let (mut machine, request) = begin(WaitLimit::Forever);
    assert!(matches!(machine.on_signal(Sig::Int, at(1)), Step::Cancel));
    assert_eq!(machine.wake_at(), Some(at(1001)));
    let step = machine.on_reply(at(0), granted(&request), at(500));
    assert!(matches!(step, Step::Ask(Call::Release(..))));
    let step = machine.on_reply(
        at(500),
        Reply::Released(Ok(crate::store::Released::Released)),
        at(501),
    );
    assert!(matches!(step, Step::End(Refusal::Interrupted(Sig::Int))));

    // The connection may be dropped just when the lease is released.
    let (mut machine, request) = begin(WaitLimit::Forever);
    assert!(matches!(machine.on_signal(Sig::Int, at(1)), Step::Cancel));
    let step = machine.on_reply(at(0), granted(&request), at(2));
    assert!(matches!(step, Step::Ask(Call::Release(..))));
    let cut = Reply::Released(Err(StoreError::Unavailable("killed".into())));
    let step = machine.on_reply(at(2), cut, at(3));
    assert!(matches!(step, Step::Ask(Call::Release(..))));

    let (mut machine, dropped) = begin(WaitLimit::Forever);
    assert!(matches!(machine.on_signal(Sig::Int, at(1)), Step::Cancel));
    let step = machine.on_reply(at(0), lost_reply(), at(300));
    assert!(matches!(step, Step::Ask(Call::Forget(_, owners)) if owners == [dropped.owner]));

    let (mut machine, _) = begin(WaitLimit::Forever);
    assert!(matches!(machine.on_signal(Sig::Int, at(1)), Step::Cancel));
    let step = machine.on_timer(at(1001));
    assert!(matches!(step, Step::End(Refusal::Interrupted(Sig::Int))));
}

#[test]
fn a_batch_of_events_loses_no_call_and_cancels_no_answered_call() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    let batch = vec![
        AcquireEvent::Answer(at(0), busy(SECOND)),
        AcquireEvent::Signal(Sig::Term),
    ];
    let steps = machine.handle_all(batch, at(5));
    assert!(matches!(
        steps[..],
        [Step::Ask(Call::Wait(..)), Step::Cancel]
    ));

    let (mut machine, first) = begin(WaitLimit::Forever);
    let batch = vec![
        AcquireEvent::Signal(Sig::Term),
        AcquireEvent::Answer(at(0), granted(&first)),
    ];
    let steps = machine.handle_all(batch, at(5));
    assert!(matches!(steps[..], [Step::Ask(Call::Release(..))]));
}

/// Refuses each attempt from `now` on, and returns when the machine gives up.
fn refuse_until_the_end(mut machine: Acquisition, mut now: Tick) -> Tick {
    loop {
        let refused = Reply::Acquired(Err(StoreError::Denied("1045".into())));
        match machine.on_reply(now, refused, now) {
            Step::Wait => {}
            Step::Ask(Call::Forget(..)) | Step::End(Refusal::Failed(StoreError::Denied(_))) => {
                return now;
            }
            other => panic!("{other:?}"),
        }
        let next = machine.wake_at().expect("a moment");
        assert!(next - now <= SECOND, "a changed password is tried soon");
        now = next;
        request(machine.on_timer(now));
    }
}

#[test]
fn a_waiter_retries_a_refused_login_for_a_minute_within_its_wait() {
    for (limit, end) in [
        (WaitLimit::Forever, 61_000),
        (WaitLimit::For(20 * SECOND), 20_000),
    ] {
        let (mut machine, _) = begin(limit);
        let step = machine.on_reply(at(0), busy(30 * SECOND), at(0));
        assert!(matches!(step, Step::Ask(Call::Wait(..))));
        let given_up = refuse_until_the_end(machine, at(1000));
        assert!(
            given_up >= at(end) && given_up <= at(end + 1000),
            "{given_up:?}"
        );
    }
}

#[test]
fn a_run_that_may_have_been_granted_the_key_retries_a_refused_login() {
    let (mut machine, _) = begin(WaitLimit::None);
    let cut = Reply::Acquired(Err(StoreError::Unavailable("cut".into())));
    assert!(matches!(machine.on_reply(at(0), cut, at(0)), Step::Wait));
    let now = machine.wake_at().expect("a moment");
    request(machine.on_timer(now));
    assert!(refuse_until_the_end(machine, now) >= at(5000));
}

#[test]
fn reading_the_mark_between_failed_attempts_does_not_end_the_outage() {
    let mut wanted = wanted(WaitLimit::Forever);
    wanted.condition = Some(Condition::Once);
    let (mut machine, mut step) = Acquisition::begin(wanted, AcquireRng::with_seed(7), at(0));
    let mut now = at(0);
    for _ in 0..10 {
        assert!(matches!(step, Step::Ask(Call::CheckMark(_))), "{step:?}");
        request(machine.on_reply(now, Reply::MarkChecked(Ok(None)), now));
        assert!(matches!(
            machine.on_reply(now, lost_reply(), now),
            Step::Wait
        ));
        let (_, length) = machine.current_outage(now).expect("an outage");
        assert_eq!(length, now - at(0));
        now = machine.wake_at().expect("a moment");
        step = machine.on_timer(now);
    }
}
