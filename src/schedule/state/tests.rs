//! An hourly job. Times are minutes since 1970.

use super::*;
use crate::lock::Claimant;
use crate::lock::Ending;
use crate::lock::Entry;
use crate::lock::Grant;
use crate::lock::Holder;
use crate::lock::Key;
use crate::lock::Kind;
use crate::lock::Owner;
use crate::lock::State;
use crate::lock::Token;
use crate::schedule::SkipReason;
use crate::schedule::due::HOUR;
use crate::schedule::last_success;

fn now(minute: u32) -> Now {
    let day = i64::from(minute) * 60_000;
    Now { clock: day, day }
}

fn due(minute: u32) -> Due {
    let hourly = "CRON_TZ=UTC 0 * * * *".parse().expect("a calendar");
    Due::new(Every::Calendar(hourly), now(minute).day)
}

fn run(token: u64, minutes: u32) -> Holder {
    Holder {
        grant: Grant {
            key: Key::from_store("k".into()),
            slot: 0,
            owner: Owner::generate(),
            token: Token(token),
        },
        state: State::Held,
        kind: Kind::Run,
        slots: 1,
        claimant: Claimant {
            host: "web-1".into(),
            ..Claimant::default()
        },
        acquired_at: None,
        held: minutes * MINUTE,
        remaining: MINUTE,
        ttl: MINUTE,
        renewals: 0,
        revocation: None,
    }
}

fn ended(run: &Holder, status: u8) -> Entry {
    Entry {
        status: Some(status),
        ..Entry::reported_by_others(run, Ending::Exited, None)
    }
}

fn schedule(rows: &Rows, minute: u32) -> ScheduleState {
    ScheduleState::of(rows, now(minute)).expect("a schedule")
}

fn empty() -> ScheduleState {
    let row = last_success::first_row(&Key::from_store("k".into()), &due(0), now(0));
    ScheduleState::read(&row, Journal::default(), now(0))
}

#[test]
fn long_run_of_usual_length_is_healthy() {
    let mut rows = Rows::new();
    note_run(&mut rows, &ended(&run(1, 100), 0), &due(60), now(160));
    for (minute, skip_reason) in [
        (180, Some(SkipReason::Running)),
        (240, Some(SkipReason::Overrun)),
        (480, None),
    ] {
        let running = run(2, minute + 30 - 180);
        let mut schedule = schedule(&rows, minute + 30);
        assert!(schedule.is_overdue(), "without the run");
        schedule.running = Some(running.held);
        assert_eq!(schedule.is_overdue(), skip_reason.is_none());
        assert_eq!(
            schedule.skip_reason(&due(minute), &[running], 30 * MINUTE),
            skip_reason
        );
    }
}

#[test]
fn silent_holder_does_not_serve_a_due_time() {
    let mut dying = run(1, 30);
    dying.remaining = MINUTE / 10;
    assert_eq!(empty().skip_reason(&due(60), &[dying], 30 * MINUTE), None);
}

#[test]
fn a_repeated_or_late_note_takes_nothing_back() {
    let mut rows = Rows::new();
    let failure = ended(&run(1, 1), 3);
    for _ in 0..2 {
        note_run(&mut rows, &failure, &due(60), now(61));
    }
    assert_eq!(schedule(&rows, 61).notes.failures, 1);
    note_run(&mut rows, &ended(&run(2, 1), 0), &due(120), now(121));
    let before = rows.clone();
    note_run(&mut rows, &failure, &due(60), now(122));
    assert_eq!(rows, before);
}

#[test]
fn a_clock_that_is_ahead_raises_no_alarm_and_a_broken_one_cancels_no_run() {
    let mut rows = Rows::new();
    note_run(&mut rows, &ended(&run(1, 1), 0), &due(60), now(56));
    assert!(!schedule(&rows, 119).is_overdue());
    note_run(&mut rows, &ended(&run(2, 1), 0), &due(600_000), now(119));
    assert_eq!(
        schedule(&rows, 120).skip_reason(&due(120), &[], Duration::ZERO),
        None
    );
}

#[test]
fn the_notes_fit_in_their_column() {
    let notes = LastRun {
        token: u64::MAX,
        due: Some(due(u32::MAX / 2).stamp()),
        failures: u16::MAX,
        took: Some(u64::MAX),
        failed_at: Some(i64::MIN),
        ..LastRun::default()
    };
    let text = serde_json::to_string(&notes).expect("JSON");
    assert!(text.len() <= crate::lock::TEXT_MAX_CHARS, "{text}");
}

#[test]
fn the_host_of_a_failure_is_noted_if_it_fits() {
    for (host, noted) in [("web-1".to_owned(), Some("web-1")), ("x".repeat(200), None)] {
        let (mut rows, mut entry) = (Rows::new(), ended(&run(1, 1), 3));
        entry.claimant.host = host;
        note_run(&mut rows, &entry, &due(60), now(61));
        let schedule = ScheduleState::of(&rows, now(62)).expect("a schedule");
        assert_eq!(schedule.failure(), (noted, Some(3)));
    }
}

#[test]
fn a_late_run_for_the_last_due_time_does_not_serve_this_one() {
    let skip_reason = empty().skip_reason(&due(120), &[run(1, 45)], 30 * MINUTE);
    assert_eq!(skip_reason, Some(SkipReason::Overrun));
}

#[test]
fn a_shorter_interval_takes_effect_at_once() {
    let mut success = run(1, 60);
    (success.state, success.remaining) = (State::Done, 23 * HOUR);
    let hourly = Due::new(Every::Interval(HOUR), 0);
    assert_eq!(
        empty().skip_reason(&hourly, &[success], Duration::ZERO),
        None
    );
}

#[test]
fn a_repair_settles_a_due_time_and_a_trial_does_not() {
    let mut rows = Rows::new();
    let is_open = |rows: &Rows, minute| {
        schedule(rows, minute)
            .skip_reason(&due(minute), &[], Duration::ZERO)
            .is_none()
    };
    note_run(&mut rows, &ended(&run(1, 1), 3), &due(60), now(61));
    assert!(is_open(&rows, 62));
    last_success::note_end(&mut rows, &ended(&run(2, 1), 0), now(70));
    assert!(!is_open(&rows, 71));
    let mut trial = Due::new(Every::Interval(HOUR), now(100).day);
    trial.attended = true;
    note_run(&mut rows, &ended(&run(3, 1), 0), &trial, now(101));
    assert!(is_open(&rows, 120));
}
