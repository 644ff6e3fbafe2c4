//! What the caller does around a pause: report an outage, and take a turn at the store.

use super::*;
use crate::records::StartId;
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

#[test]
fn the_time_before_the_first_call_does_not_shorten_the_wait_for_an_overlapping_runs_period() {
    let every = crate::cli::parse_every("* * * * *").expect("a schedule");
    let mut start = ScheduledStart::new(every, 58_000);
    start.identity.id = StartId::new(1, true);
    let wanted = wanted(WaitLimit::None).with_scheduled_start(start);

    let rng = AcquireRng::with_seed(7);
    let (machine, _) = Acquisition::begin_already_waiting(wanted, rng, at(0), at(100));
    assert_eq!(machine.wake_at(), Some(at(2100)));
}
