//! Grants, slots, blocks and earlier successes.

use super::*;
use crate::records::Job;
use crate::system::moment::StoreTime;

#[test]
fn a_free_key_is_granted_and_the_lease_counts_from_the_request() {
    let (mut machine, request) = begin(WaitLimit::None);
    let Step::Granted(won) = machine.on_reply(at(3), granted(&request), at(900)) else {
        panic!("not won");
    };
    assert_eq!(won.sent, at(3));
    assert_eq!(won.grant.token, Token(9));
}

#[test]
fn a_grant_that_has_run_out_is_replaced_once() {
    let (mut machine, first) = begin(WaitLimit::None);
    let second = request(machine.on_reply(at(0), granted(&first), at(30_000)));
    assert_eq!(second.former, [first.owner]);
    let step = machine.on_reply(at(30_000), granted(&second), at(60_000));
    assert!(matches!(step, Step::Granted(_)), "{step:?}");
}

#[test]
fn any_free_slot_is_taken_and_no_other() {
    let (mut machine, first) = with_terms(WaitLimit::None, slots(3));
    assert!(first.slot < 3 && first.terms.slots == 3);
    let taken = [0, 2].map(|slot| beside(State::Held, slot, 3));
    let step = machine.on_reply(
        at(0),
        Reply::Acquired(Ok(Acquired::Busy(taken.into()))),
        at(1),
    );
    assert_eq!(request(step).slot, 1);
    let taken = [0, 1, 2].map(|slot| beside(State::Held, slot, 3));
    let step = machine.on_reply(
        at(1),
        Reply::Acquired(Ok(Acquired::Busy(taken.into()))),
        at(2),
    );
    assert!(matches!(step, Step::End(Refusal::Busy(rows)) if rows.len() == 3));
}

#[test]
fn a_fixed_slot_is_waited_for_though_others_are_free() {
    let mut wanted = wanted(WaitLimit::Forever);
    wanted.terms = slots(3);
    wanted.slot = Some(2);
    let (mut machine, step) = Acquisition::begin(wanted, AcquireRng::with_seed(7), at(0));
    assert_eq!(request(step).slot, 2);
    let taken = vec![beside(State::Held, 2, 3)];
    let step = machine.on_reply(at(0), Reply::Acquired(Ok(Acquired::Busy(taken))), at(1));
    assert!(matches!(step, Step::Ask(Call::Wait(..))));
}

#[test]
fn a_reader_does_not_run_in_the_slot_of_an_expired_writer_that_it_has_cleared() {
    let (mut machine, first) = with_terms(WaitLimit::None, Terms::default().shared());
    let expired = vec![beside(State::Expired, 0, 1)];
    let takeover = request(contested(&mut machine, &first, expired));
    assert_eq!(takeover.slot, 0);

    let step = machine.on_reply(at(2), granted(&takeover), at(3));
    assert!(
        matches!(step, Step::Ask(Call::Release(_, End::Dropped, _))),
        "{step:?}"
    );
}

#[test]
fn a_takeover_that_has_yielded_to_the_queue_is_repeated() {
    let (mut machine, first) = with_terms(WaitLimit::None, Terms::default().shared());
    let expired = vec![beside(State::Expired, 0, 1)];
    request(contested(&mut machine, &first, expired.clone()));

    let yielded = Reply::Acquired(Ok(Acquired::Queued(expired)));
    assert_eq!(request(machine.on_reply(at(2), yielded, at(3))).slot, 0);
}

#[test]
fn a_writer_makes_the_key_busy_for_a_reader_whose_slot_is_free() {
    let (mut machine, _) = with_terms(WaitLimit::None, Terms::default().shared());
    let step = machine.on_reply(at(0), busy(SECOND), at(1));
    assert!(matches!(step, Step::End(Refusal::Busy(_))), "{step:?}");
}

#[test]
fn another_number_of_slots_is_refused_whether_busy_or_granted() {
    for wait_limit in [WaitLimit::None, WaitLimit::Forever] {
        let (mut machine, _) = with_terms(wait_limit, slots(3));
        let rows = vec![beside(State::Held, 0, 5)];
        let step = machine.on_reply(at(0), Reply::Acquired(Ok(Acquired::Busy(rows))), at(1));
        assert!(matches!(step, Step::End(Refusal::SlotsDiffer(_))));

        let (mut machine, request) = with_terms(wait_limit, slots(3));
        let rows = vec![beside(State::Held, 4, 5)];
        let step = contested(&mut machine, &request, rows);
        assert!(matches!(step, Step::End(Refusal::SlotsDiffer(_))));
    }
}

#[test]
fn a_grant_on_a_blocked_key_ends_as_busy_or_leads_to_a_wait() {
    let rows = || vec![beside(State::Blocked, crate::lock::BLOCK_SLOT, 0)];
    let (mut machine, request) = begin(WaitLimit::None);
    let step = contested(&mut machine, &request, rows());
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
    let (mut machine, request) = begin(WaitLimit::Forever);
    let step = contested(&mut machine, &request, rows());
    assert!(matches!(step, Step::Ask(Call::Wait(..))));
}

#[test]
fn an_earlier_success_is_not_waited_out() {
    let once = Terms {
        once_per: Some(SECOND),
        ..Terms::default()
    };
    let (mut machine, _) = with_terms(WaitLimit::Forever, once);
    let rows = vec![beside(State::Done, 0, 1)];
    let step = machine.on_reply(at(0), Reply::Acquired(Ok(Acquired::Busy(rows))), at(1));
    assert!(matches!(step, Step::End(Refusal::Busy(_))));
    // The row does not affect other requests.
    let (mut machine, _) = begin(WaitLimit::None);
    let rows = vec![beside(State::Done, 0, 1)];
    request(machine.on_reply(at(0), Reply::Acquired(Ok(Acquired::Busy(rows))), at(1)));
}

/// Answers a check-in like a store that knows nothing of the job.
fn checked_in(step: Step) -> Reply {
    let Step::Ask(Call::CheckIn(start)) = step else {
        panic!("not a check-in: {step:?}");
    };
    let mut job = Job::unknown(start.key.clone(), StoreTime::EPOCH);
    Reply::CheckedIn(Ok(Box::new(job.check_in(&start, &[]))))
}

#[test]
fn a_success_that_counted_when_the_wait_began_still_counts() {
    let start = ScheduledStart::new(crate::schedule::Every::Interval(60 * SECOND), 0);
    let wanted = wanted(WaitLimit::None).with_scheduled_start(start);
    let (mut machine, first) = Acquisition::begin(wanted, AcquireRng::with_seed(7), at(0));
    request(machine.on_reply(at(0), checked_in(first), at(0)));
    machine.on_reply(at(0), busy(30 * SECOND), at(0));
    machine.on_reply(at(0), woken(0), at(20_000));
    let mut done = beside(State::Done, 0, 1);
    done.remaining = 11 * SECOND;
    let step = machine.on_reply(at(20_000), Reply::Looked(Ok(vec![done])), at(20_000));
    let step = machine.on_reply(at(20_000), checked_in(step), at(20_000));
    // It takes itself out of the queue, and ends.
    assert!(matches!(step, Step::Ask(Call::Forget(..))), "{step:?}");
    let step = machine.on_reply(at(20_000), Reply::Forgot(Ok(())), at(20_000));
    let Step::End(Refusal::Skipped(reason, _)) = step else {
        panic!("not skipped: {step:?}");
    };
    assert!(reason.is_served());
}

#[test]
fn a_pause_does_not_make_an_old_success_count() {
    let start = ScheduledStart::new(crate::schedule::Every::Interval(60 * SECOND), 0);
    let wanted = wanted(WaitLimit::None).with_scheduled_start(start);
    let (mut machine, first) = Acquisition::begin(wanted, AcquireRng::with_seed(7), at(0));
    request(machine.on_reply(at(0), checked_in(first), at(0)));
    let mut done = beside(State::Done, 0, 1);
    done.remaining = 15 * SECOND;
    let rows = Reply::Acquired(Ok(Acquired::Busy(vec![done.clone()])));
    let step = machine.on_reply(at(0), rows, at(20_000));
    let step = machine.on_reply(at(20_000), checked_in(step), at(20_000));
    assert_eq!(request(step).former, [done.grant.owner]);
}
