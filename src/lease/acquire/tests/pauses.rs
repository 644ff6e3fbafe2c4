//! What the caller does around a pause: report an outage, and take a turn at the store.

use super::*;
use crate::schedule::Every;

fn length_of_outage(machine: &Acquisition, now: Tick) -> Option<Duration> {
    machine.current_outage(now).map(|(_, length)| length)
}

fn deadlock() -> StoreError {
    StoreError::Transient("1205".into())
}

/// Returns a scheduled job's acquisition whose first check-in is in flight.
fn scheduled_start() -> Acquisition {
    let wanted = AcquireParams {
        scheduled_start: Some(ScheduledStart::new(Every::Interval(60 * SECOND), 0)),
        ..wanted(WaitLimit::For(30 * SECOND))
    };
    Acquisition::begin(wanted, AcquireRng::with_seed(7), at(0)).0
}

#[test]
fn an_outage_counts_from_its_first_error_and_is_reported_between_calls() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    assert_eq!(length_of_outage(&machine, at(0)), None);
    machine.on_reply(at(0), Reply::Acquired(Err(deadlock())), at(1000));
    assert_eq!(length_of_outage(&machine, at(1000)), Some(Duration::ZERO));

    request(machine.on_timer(at(3000)));
    assert_eq!(length_of_outage(&machine, at(3000)), None, "in a call");

    machine.on_reply(at(3000), lost_reply(), at(4000));
    let (error, length) = machine.current_outage(at(4000)).expect("an outage");
    assert!(matches!(error, StoreError::Unavailable(_)), "{error}");
    assert_eq!(length, 3 * SECOND);
}

#[test]
fn a_success_ends_an_outage() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    machine.on_reply(at(0), Reply::Acquired(Err(deadlock())), at(0));
    request(machine.on_timer(at(2000)));
    let step = machine.on_reply(at(2000), busy(20 * SECOND), at(2000));
    queueless(&mut machine, step, at(2000));
    assert!(machine.is_pausing());
    assert_eq!(length_of_outage(&machine, at(2000)), None);

    let now = machine.wake_at().expect("a moment");
    machine.on_timer(now);
    machine.on_reply(now, Reply::Looked(Err(deadlock())), now);
    assert_eq!(length_of_outage(&machine, now + SECOND), Some(SECOND));
}

#[test]
fn a_scheduled_job_needs_a_turn_at_the_store_when_only_its_pause_has_ended() {
    let mut machine = scheduled_start();
    let timer = [AcquireEvent::Timer];
    let timeout = machine.wake_at().expect("a moment");
    assert!(machine.needs_turn_before(&timer, timeout).is_none());

    machine.on_reply(at(0), Reply::CheckedIn(Err(deadlock())), at(0));
    let end = machine.wake_at().expect("a moment");
    assert!(machine.needs_turn_before(&timer, at(0)).is_none());
    assert!(machine.needs_turn_before(&timer, end).is_some());

    let with_signal = [AcquireEvent::Signal(Sig::Term), AcquireEvent::Timer];
    assert!(machine.needs_turn_before(&with_signal, end).is_none());
    assert!(machine.needs_turn_before(&[], end).is_none());
}

#[test]
fn an_unscheduled_job_needs_no_turn_at_the_store() {
    let (mut machine, _) = begin(WaitLimit::Forever);
    machine.on_reply(at(0), Reply::Acquired(Err(deadlock())), at(0));
    let end = machine.wake_at().expect("a moment");
    let timer = [AcquireEvent::Timer];
    assert!(machine.needs_turn_before(&timer, end).is_none());
}
