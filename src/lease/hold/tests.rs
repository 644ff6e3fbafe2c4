//! Hand-written and random event sequences.

use super::*;
use crate::lease::Timeline;
use crate::lock::Ttl;
use proptest::prelude::*;

const SUCCESS: End = End::Finished { succeeded: true };

fn at(millis: u64) -> Tick {
    Tick::from_boot(Duration::from_millis(millis))
}

/// Renew at 10 s, lost at 21 s, the last moment at 28.5 s.
fn plan() -> LeasePlan {
    let ttl = Ttl::new(Duration::from_secs(30)).expect("a TTL");
    LeasePlan {
        timeline: Timeline::new(ttl, None).expect("fits"),
        delays_after_loss: false,
    }
}

fn extended() -> Reply {
    Reply::Renewed(Ok(Renewed::Extended))
}

fn failed() -> Reply {
    Reply::Renewed(Err(StoreError::Unavailable("cut".into())))
}

fn held() -> HeldLease {
    HeldLease::begin(plan(), at(0), at(5))
}

#[test]
fn renews_after_a_third_and_counts_from_the_request() {
    let mut lease = held();
    assert_eq!(lease.wake_at(), Some(at(10_000)));
    assert_eq!(lease.next_step(at(9_999)), None);
    assert_eq!(lease.next_step(at(10_000)), Some(StoreRequest::Renew));
    assert_eq!(lease.next_step(at(10_001)), None, "one at a time");
    assert_eq!(lease.wake_at(), Some(at(21_000)));
    lease.on_reply(at(10_000), extended(), at(12_000));
    assert_eq!(lease.wake_at(), Some(at(20_000)));
    assert_eq!(lease.time_left(at(12_000)), Duration::from_millis(26_500));
}

fn held_for(seconds: u64) -> HeldLease {
    let ttl = Ttl::new(Duration::from_secs(seconds)).expect("a TTL");
    let timeline = Timeline::new_or_default(ttl, None);
    HeldLease::begin(LeasePlan { timeline, ..plan() }, at(0), at(5))
}

#[test]
fn a_call_that_hangs_is_given_up_within_19_seconds_of_the_last_answer_whatever_the_ttl() {
    for seconds in (1..400).chain([3600, 86_400]) {
        let mut lease = held_for(seconds);
        let renew_at = at(0) + Duration::from_secs(seconds) / 3;
        let kill_at = lease.kill_at();
        let mut last = at(0);
        while last < renew_at {
            let now = lease.wake_at().expect("a moment");
            let given_up = match lease.next_step(now) {
                Some(StoreRequest::Peek(deadline)) => {
                    assert!(seconds > 30 && deadline < renew_at, "{seconds}");
                    lease.on_reply(now, Reply::Peeked { is_intact: true }, deadline);
                    deadline
                }
                other => {
                    assert_eq!((other, now), (Some(StoreRequest::Renew), renew_at));
                    now + lease.plan.timeline.call_timeout()
                }
            };
            assert!(now - last <= Duration::from_secs(10), "{seconds}");
            assert!(given_up - last <= Duration::from_secs(19), "{seconds}");
            last = now;
        }
        assert_eq!(lease.kill_at(), kill_at);
    }
}

/// Returns a lease of five minutes whose first read, after 10 s, has not shown its row.
fn held_in_doubt() -> HeldLease {
    let mut lease = held_for(300);
    assert_eq!(
        lease.next_step(at(10_000)),
        Some(StoreRequest::Peek(at(15_000)))
    );
    assert_eq!(lease.wake_at(), Some(at(100_000)), "a read may never end");
    lease.on_reply(at(10_000), Reply::Peeked { is_intact: false }, at(10_000));
    lease
}

#[test]
fn a_read_that_does_not_show_the_lease_only_brings_the_renewal_forward() {
    let mut lease = held_in_doubt();
    assert_eq!(lease.next_step(at(10_000)), Some(StoreRequest::Renew));
    lease.on_reply(at(10_000), extended(), at(10_002));
    assert_eq!(lease.check_for_loss(at(10_002)), None);
    assert_eq!(
        lease.next_step(at(20_000)),
        Some(StoreRequest::Peek(at(25_000)))
    );
}

#[test]
fn an_early_renewal_is_retried_but_counts_as_a_failure_only_once_it_is_due() {
    let mut lease = held_in_doubt();
    let lost_at = lease.lost_at();

    let mut last = at(10_000);
    while last < at(100_000) {
        let now = lease.wake_at().expect("a moment");
        assert!(now - last <= Duration::from_secs(2));
        assert_eq!(lease.next_step(now), Some(StoreRequest::Renew));

        let expected = Renewal::Failed {
            error: "cut".into(),
            failures: u32::from(now >= at(100_000)),
        };
        assert_eq!(lease.on_reply(now, failed(), now), Some(expected));
        last = now;
    }
    assert_eq!(lease.lost_at(), lost_at);
    assert_eq!(lease.check_for_loss(last), None);
}

/// Refuses each release, and returns when the lease gives up.
fn refuse_each_release(mut lease: HeldLease, mut now: Tick) -> Tick {
    loop {
        if lease.next_step(now).is_some() {
            let refused = Reply::Released(Err(StoreError::Denied("1045".into())));
            lease.on_reply(now, refused, now);
        }
        if let Some(end) = lease.take_outcome() {
            assert!(matches!(end, LeaseEnd::NotReleased(StoreError::Denied(_))));
            return now;
        }
        now = lease.wake_at().expect("a moment");
    }
}

#[test]
fn a_refused_release_is_retried_for_a_minute_within_the_lease() {
    for (seconds, is_hurried, end) in [(30, false, 30_000), (600, false, 61_000), (600, true, 1000)]
    {
        let ttl = Ttl::new(Duration::from_secs(seconds)).expect("a TTL");
        let timeline = Timeline::new(ttl, None).expect("fits");
        let mut lease = HeldLease::begin(LeasePlan { timeline, ..plan() }, at(0), at(5));
        lease.release(SUCCESS, at(1000));
        if is_hurried {
            lease.hurry_release();
        }
        assert_eq!(refuse_each_release(lease, at(1000)), at(end));
    }
}

/// What a lease does after a call has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reaction {
    Retries,
    /// It retries, and takes a row that is then missing for the work of the failed call.
    RetriesInDoubt,
    GivesUp,
}

/// Makes the next call of a lease fail, and returns the time and the request that follow.
fn fail_next_call(lease: &mut HeldLease, error: &StoreError) -> (Tick, Option<StoreRequest>) {
    let sent = lease.wake_at().expect("a call is due");
    let reply = match lease.next_step(sent) {
        Some(StoreRequest::Renew) => Reply::Renewed(Err(error.clone())),
        Some(StoreRequest::Release(_)) => Reply::Released(Err(error.clone())),
        other => panic!("neither a renewal nor a release: {other:?}"),
    };
    lease.on_reply(sent, reply, sent);

    let next = lease.wake_at().unwrap_or(sent);
    (next, lease.next_step(next))
}

/// Returns what a failed renewal leads to. If it is retried, the retry saves the lease.
fn reaction_at_a_renewal(mut lease: HeldLease, error: &StoreError) -> Reaction {
    let (now, request) = fail_next_call(&mut lease, error);
    if request != Some(StoreRequest::Renew) {
        assert!(lease.has_begun_release(), "{error:?}");
        return Reaction::GivesUp;
    }

    lease.on_reply(now, extended(), now);
    assert_eq!(lease.reject_if_unconfirmed(now), None, "{error:?}");
    assert_eq!(
        lease.check_for_loss(now + Duration::from_secs(20)),
        None,
        "{error:?}"
    );
    Reaction::Retries
}

/// Returns what a failed release leads to, if its retry finds no row.
fn reaction_at_a_release(error: &StoreError) -> Reaction {
    let mut lease = held();
    lease.release(SUCCESS, at(1000));
    let (now, request) = fail_next_call(&mut lease, error);
    if request == Some(StoreRequest::Release(SUCCESS)) {
        lease.on_reply(now, Reply::Released(Ok(Released::NotHeld)), now);
    }

    match lease.take_outcome() {
        Some(LeaseEnd::Lost(Loss::Taken(_))) => Reaction::Retries,
        Some(LeaseEnd::Released) => Reaction::RetriesInDoubt,
        Some(LeaseEnd::NotReleased(_)) => Reaction::GivesUp,
        other => panic!("{error:?}: {other:?}"),
    }
}

#[test]
fn each_kind_of_error_has_its_effect_on_a_renewal_and_on_a_release() {
    use Reaction::{GivesUp, Retries, RetriesInDoubt};
    use StoreError::{Denied, ReadOnly, Schema, Transient, Unavailable, Unreachable};

    for kind in [
        Transient,
        Unreachable,
        Unavailable,
        ReadOnly,
        Denied,
        Schema,
    ] {
        let error = kind("why".into());
        // At a renewal while the job runs, at the one that confirms a late grant, and at the release.
        let expected = match error {
            Transient(_) | Unreachable(_) | ReadOnly(_) => (Retries, GivesUp, Retries),
            Unavailable(_) => (Retries, GivesUp, RetriesInDoubt),
            Denied(_) => (Retries, Retries, Retries),
            Schema(_) => (Retries, GivesUp, GivesUp),
        };

        let granted_late = HeldLease::begin(plan(), at(0), at(16_000));
        let found = (
            reaction_at_a_renewal(held(), &error),
            reaction_at_a_renewal(granted_late, &error),
            reaction_at_a_release(&error),
        );
        assert_eq!(found, expected, "{error:?}");
    }
}

#[test]
fn a_late_grant_is_confirmed_after_a_refused_login() {
    let mut lease = HeldLease::begin(plan(), at(0), at(16_000));
    assert_eq!(lease.next_step(at(16_000)), Some(StoreRequest::Renew));
    let refused = Reply::Renewed(Err(StoreError::Denied("1045".into())));
    lease.on_reply(at(16_000), refused, at(16_010));
    assert_eq!(lease.next_step(at(16_010)), Some(StoreRequest::Renew));
    lease.on_reply(at(16_010), extended(), at(16_020));
    assert_eq!(lease.reject_if_unconfirmed(at(16_020)), None);
    assert!(!lease.needs_confirming_renewal());
}

#[test]
fn it_is_lost_in_time_without_any_answer_and_stays_lost() {
    let mut lease = held();
    assert_eq!(lease.next_step(at(10_000)), Some(StoreRequest::Renew));
    lease.on_reply(at(10_000), failed(), at(10_100));
    assert_eq!(
        lease.next_step(at(10_100)),
        Some(StoreRequest::Renew),
        "at once"
    );
    lease.on_reply(at(10_100), failed(), at(10_200));
    assert_eq!(lease.wake_at(), Some(at(11_200)), "after a pause");
    assert_eq!(lease.check_for_loss(at(20_999)), None);
    let late = Loss::Late(Some("cut".into()));
    assert_eq!(lease.check_for_loss(at(21_000)), Some(&late));
    assert_eq!(lease.time_left(at(21_000)), Duration::from_millis(7_500));
    // The row is kept for as long as the program needs to stop.
    assert_eq!(
        lease.next_step(at(21_100)),
        Some(StoreRequest::ForgetRefusals)
    );
    assert_eq!(lease.next_step(at(21_100)), Some(StoreRequest::Renew));
    lease.on_reply(at(21_100), extended(), at(21_200));
    assert_eq!(lease.check_for_loss(at(21_200)), Some(&late));
    lease.release(SUCCESS, at(22_000));
    assert_eq!(
        lease.next_step(at(22_000)),
        Some(StoreRequest::Release(SUCCESS))
    );
    lease.on_reply(
        at(22_000),
        Reply::Released(Ok(Released::Released)),
        at(22_010),
    );
    assert!(matches!(lease.take_outcome(), Some(LeaseEnd::Lost(loss)) if loss == late));
}

#[test]
fn taken_lease_has_no_time_left_and_is_not_released() {
    let mut lease = held();
    assert_eq!(lease.next_step(at(10_000)), Some(StoreRequest::Renew));
    lease.on_reply(
        at(10_000),
        Reply::Renewed(Ok(Renewed::Lost(vec![]))),
        at(10_001),
    );
    assert_eq!(lease.check_for_loss(at(10_001)), Some(&Loss::Taken(vec![])));
    assert_eq!(lease.time_left(at(10_001)), Duration::ZERO);
    assert_eq!(lease.wake_at(), None);
    lease.release(SUCCESS, at(11_000));
    assert_eq!(lease.next_step(at(11_000)), Some(StoreRequest::Record));
    assert_eq!(lease.next_step(at(11_000)), None);
    assert!(matches!(lease.take_outcome(), Some(LeaseEnd::Lost(_))));
}

#[test]
fn revoked_lease_is_kept_until_the_program_stops() {
    let plan = LeasePlan {
        delays_after_loss: true,
        ..plan()
    };
    let mut lease = HeldLease::begin(plan, at(0), at(5));
    assert_eq!(lease.next_step(at(10_000)), Some(StoreRequest::Renew));
    let revocation = Revocation {
        by: "ops@web-1".into(),
        reason: Some("maintenance".into()),
    };
    let answer = Reply::Renewed(Ok(Renewed::Revoked(revocation.clone())));
    lease.on_reply(at(10_000), answer, at(10_001));
    let loss = Loss::Revoked(revocation);
    assert_eq!(lease.check_for_loss(at(10_001)), Some(&loss));
    assert_eq!(lease.time_left(at(10_500)), Duration::from_millis(18_000));
    assert_eq!(lease.wake_at(), None, "it is renewed no more");
    assert_eq!(
        lease.check_for_loss(at(22_000)),
        Some(&loss),
        "also when it is late"
    );
    lease.release(SUCCESS, at(22_000));
    assert_eq!(
        lease.next_step(at(22_000)),
        Some(StoreRequest::Release(End::Dropped))
    );
    lease.on_reply(
        at(22_000),
        Reply::Released(Ok(Released::Released)),
        at(22_010),
    );
    assert!(matches!(lease.take_outcome(), Some(LeaseEnd::Lost(lost)) if lost == loss));
}

#[test]
fn is_not_returned_before_it_is_confirmed() {
    let mut lease = HeldLease::begin(plan(), at(0), at(15_000));
    assert!(lease.needs_confirming_renewal());
    assert_eq!(lease.next_step(at(15_000)), Some(StoreRequest::Renew));
    lease.on_reply(at(15_000), extended(), at(15_100));
    assert!(!lease.needs_confirming_renewal() && !lease.has_begun_release());

    let mut lease = HeldLease::begin(plan(), at(0), at(15_000));
    assert_eq!(lease.next_step(at(15_000)), Some(StoreRequest::Renew));
    assert_eq!(
        lease.next_step(at(24_000)),
        Some(StoreRequest::Release(End::Dropped))
    );
    assert!(lease.reject_if_unconfirmed(at(24_000)).is_some());
    lease.on_reply(
        at(24_000),
        Reply::Released(Ok(Released::Released)),
        at(24_001),
    );
    assert!(matches!(lease.take_outcome(), Some(LeaseEnd::Unproven(_))));
}

/// Returns whether a grant that came after 15 s is rejected, if its renewal gets this answer.
fn rejects_late_grant(sent: Tick, answer: Renewed, now: Tick) -> bool {
    let mut lease = HeldLease::begin(plan(), at(0), at(15_000));
    assert_eq!(lease.next_step(at(15_000)), Some(StoreRequest::Renew));
    lease.on_reply(sent, Reply::Renewed(Ok(answer)), now);
    lease.reject_if_unconfirmed(now).is_some()
}

#[test]
fn a_late_grant_that_was_taken_over_is_rejected_at_once() {
    let is_rejected_after = |answer| rejects_late_grant(at(15_000), answer, at(15_100));

    assert!(!is_rejected_after(Renewed::Extended));
    assert!(is_rejected_after(Renewed::Lost(vec![])));
}

#[test]
fn a_renewal_that_took_half_of_the_ttl_confirms_no_late_grant() {
    let is_rejected_if_sent = |sent| rejects_late_grant(sent, Renewed::Extended, at(16_000));

    assert!(!is_rejected_if_sent(at(1_001)));
    assert!(is_rejected_if_sent(at(1_000)));
}

#[test]
fn another_may_hold_the_key_as_soon_as_the_row_is_gone() {
    let mut lease = held();
    assert!(!lease.may_be_taken(at(10_001)));

    lease.on_reply(
        at(10_000),
        Reply::Renewed(Ok(Renewed::Lost(vec![]))),
        at(10_001),
    );
    assert!(lease.may_be_taken(at(10_001)));
}

#[test]
fn a_revoked_holder_that_stops_too_late_leaves_its_row_for_the_lock_delay() {
    let step_after_stop = |now| {
        let plan = LeasePlan {
            delays_after_loss: true,
            ..plan()
        };
        let mut lease = HeldLease::begin(plan, at(0), at(5));
        lease.mark_lost(Loss::Revoked(Revocation {
            by: "ops@web-1".into(),
            reason: None,
        }));
        lease.release(SUCCESS, now);
        lease.next_step(now)
    };

    assert_eq!(
        step_after_stop(at(28_499)),
        Some(StoreRequest::Release(End::Dropped))
    );
    assert_eq!(step_after_stop(at(28_500)), Some(StoreRequest::Record));
}

#[test]
fn a_release_that_finds_no_row_is_a_loss_even_if_no_replica_confirms_it() {
    for (answer, is_lost) in [(Released::Released, false), (Released::NotHeld, true)] {
        let mut lease = held();
        lease.release(SUCCESS, at(1_000));

        let error = StoreError::Unavailable("no replica".into());
        lease.on_reply(at(1_000), Reply::Unconfirmed(answer, error), at(1_100));
        assert_eq!(lease.check_for_loss(at(1_100)).is_some(), is_lost);
    }
}

#[test]
fn a_release_of_unknown_outcome_is_tried_again() {
    let mut lease = held();
    lease.release(SUCCESS, at(1_000));
    assert_eq!(
        lease.next_step(at(1_000)),
        Some(StoreRequest::Release(SUCCESS))
    );
    let cut = Reply::Released(Err(StoreError::Unavailable("cut".into())));
    lease.on_reply(at(1_000), cut, at(1_100));
    assert_eq!(
        lease.next_step(at(2_100)),
        Some(StoreRequest::Release(SUCCESS))
    );
    // The first one has worked.
    lease.on_reply(at(2_100), Reply::Released(Ok(Released::NotHeld)), at(2_200));
    assert!(matches!(lease.take_outcome(), Some(LeaseEnd::Released)));

    let mut lease = held();
    lease.release(SUCCESS, at(1_000));
    assert_eq!(
        lease.next_step(at(1_000)),
        Some(StoreRequest::Release(SUCCESS))
    );
    lease.on_reply(at(1_000), Reply::Released(Ok(Released::NotHeld)), at(1_100));
    assert!(matches!(lease.take_outcome(), Some(LeaseEnd::Lost(_))));
}

/// Refuses each call after `took`, until `end`. Returns when the last tries were made.
fn last_tries(lease: &mut HeldLease, mut now: Tick, took: Duration, end: Tick) -> Vec<Tick> {
    let refused = || StoreError::Denied("1045".into());
    let mut tries = Vec::new();
    while now < end && !lease.is_over() {
        let reply = match lease.next_step(now) {
            Some(StoreRequest::ForgetRefusals) => {
                tries.push(now);
                continue;
            }
            Some(StoreRequest::Renew) => Reply::Renewed(Err(refused())),
            Some(StoreRequest::Release(_)) => Reply::Released(Err(refused())),
            Some(StoreRequest::Record | StoreRequest::Peek(_)) | None => {
                now = lease.wake_at().unwrap_or(end);
                continue;
            }
        };
        lease.on_reply(now, reply, now + took);
        now = now + took;
    }
    tries
}

#[test]
fn a_refused_renewal_has_one_last_try_that_can_still_succeed() {
    let tries = last_tries(&mut held(), at(10_000), Duration::ZERO, at(21_000));
    assert_eq!(tries, [at(19_000)]);
}

#[test]
fn a_last_try_that_has_left_seconds_unused_is_followed_by_another() {
    let mut lease = held();
    let slow = Duration::from_secs(4);
    assert_eq!(last_tries(&mut lease, at(10_000), slow, at(14_000)), []);
    let tries = last_tries(&mut lease, at(14_000), Duration::ZERO, at(21_000));
    assert_eq!(tries, [at(14_000), at(19_000)]);
}

#[test]
fn a_refused_release_has_one_last_try_before_the_lease_ends() {
    let mut lease = held();
    lease.release(SUCCESS, at(1_000));
    let tries = last_tries(&mut lease, at(1_000), Duration::ZERO, at(60_000));
    assert_eq!(tries, [at(28_000)]);
}

#[test]
fn a_release_in_a_hurry_is_sent_although_the_renewals_were_refused() {
    let mut lease = held();
    assert_eq!(
        last_tries(&mut lease, at(10_000), Duration::ZERO, at(12_000)),
        []
    );
    lease.release(SUCCESS, at(12_000));
    lease.hurry_release();
    let tries = last_tries(&mut lease, at(12_000), Duration::ZERO, at(60_000));
    assert_eq!(tries, [at(12_000)]);
}

#[test]
fn a_release_without_an_answer_ends_by_itself() {
    let mut lease = held();
    lease.release(SUCCESS, at(1_000));
    assert_eq!(
        lease.next_step(at(1_000)),
        Some(StoreRequest::Release(SUCCESS))
    );
    assert_eq!(lease.wake_at(), Some(at(19_000)));
    assert_eq!(lease.next_step(at(19_000)), None);
    assert!(matches!(
        lease.take_outcome(),
        Some(LeaseEnd::NotReleased(_))
    ));
}

#[test]
fn a_lost_row_stays_if_others_are_to_wait_for_longer() {
    let plan = LeasePlan {
        delays_after_loss: true,
        ..plan()
    };
    let mut lease = HeldLease::begin(plan, at(0), at(0));
    lease.release(End::Finished { succeeded: false }, at(25_000));
    assert_eq!(lease.next_step(at(25_000)), Some(StoreRequest::Record));
    assert!(matches!(
        lease.take_outcome(),
        Some(LeaseEnd::Lost(Loss::Late(_)))
    ));
}

#[test]
fn a_thread_that_dies_is_a_loss() {
    let mut lease = held();
    lease.on_reply(at(100), Reply::Gone, at(100));
    assert_eq!(lease.check_for_loss(at(100)), Some(&Loss::Died));
    assert_eq!(lease.wake_at(), None, "there is nobody to ask");
    lease.end_without_store(at(101));
    assert!(matches!(lease.take_outcome(), Some(LeaseEnd::Lost(loss)) if loss == Loss::Died));
}

#[derive(Clone, Copy, Debug)]
enum LeaseEvent {
    Extended,
    Failed,
    Taken,
    Revoked,
    NotHeld,
    Released,
    Gone,
    Release,
    Nothing,
}

fn event() -> impl Strategy<Value = LeaseEvent> {
    use LeaseEvent::{Extended, Failed, Gone, NotHeld, Nothing, Release, Released, Revoked, Taken};
    proptest::sample::select(vec![
        Extended, Extended, Failed, Taken, Revoked, NotHeld, Released, Gone, Release, Nothing,
        Nothing,
    ])
}

proptest! {
    /// The invariants hold for any order of events.
    #[test]
    fn invariants_hold(
        begin in 0u64..40_000,
        events in proptest::collection::vec((0u64..8_000, event()), 0..40),
    ) {
        let mut now = at(begin);
        let mut lease = HeldLease::begin(plan(), at(0), now);
        let mut good = at(0);
        let mut was_lost = false;
        let mut taken = false;
        let mut revoked = false;
        for (pause, event) in events {
            let asked = now;
            now = now + Duration::from_millis(pause);
            match event {
                LeaseEvent::Extended => {
                    lease.on_reply(asked, extended(), now);
                    good = good.max(asked);
                }
                LeaseEvent::Failed => drop(lease.on_reply(asked, failed(), now)),
                LeaseEvent::Taken => {
                    taken |= !lease.is_over();
                    lease.on_reply(asked, Reply::Renewed(Ok(Renewed::Lost(vec![]))), now);
                }
                LeaseEvent::Revoked => {
                    revoked |= !lease.is_over();
                    let revocation = Revocation {
                        by: "ops".into(),
                        reason: None,
                    };
                    let answer = Ok(Renewed::Revoked(revocation));
                    lease.on_reply(asked, Reply::Renewed(answer), now);
                }
                LeaseEvent::NotHeld => {
                    lease.on_reply(asked, Reply::Released(Ok(Released::NotHeld)), now);
                }
                LeaseEvent::Released => {
                    lease.on_reply(asked, Reply::Released(Ok(Released::Released)), now);
                }
                LeaseEvent::Gone => drop(lease.on_reply(asked, Reply::Gone, now)),
                LeaseEvent::Release => lease.release(SUCCESS, now),
                LeaseEvent::Nothing => {}
            }
            let step = lease.next_step(now);
            let open = !lease.has_begun_release() && !lease.needs_confirming_renewal();
            let lost = lease.check_for_loss(now).is_some();
            prop_assert!(lost || !was_lost, "what is lost stays lost");
            prop_assert!(lost || !open || now < plan().timeline.sigterm_at(good));
            prop_assert!(!((taken || revoked) && open) || lost);
            prop_assert!(lease.time_left(now) <= plan().timeline.kill_at(good) - now);
            let over = lease.is_over();
            prop_assert!(matches!(step, None | Some(StoreRequest::Record)) || !over);
            prop_assert!(lease.wake_at().is_none_or(|moment| moment > now) || step.is_some());
            if let Some(StoreRequest::Release(_)) = step {
                prop_assert!(lease.has_begun_release());
            }
            was_lost = lost;
        }
    }
}
