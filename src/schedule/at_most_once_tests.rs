//! `--at-most-once` as an option of the job. The job is hourly, and times are minutes.

use super::fixtures::{TestKey, at, exited, hourly, interval, key_name, lease, now, start_of_line};
use super::{
    CheckIn, CheckedIn, DeclarationNotice, DeclaredJob, Declarer, ScheduledStart, SkipReason,
    Stage, Trigger,
};
use crate::records::StartId;

const HOURLY: &str = "0 * * * *";

fn with_option(mut start: ScheduledStart) -> ScheduledStart {
    start.policy.at_most_once = true;
    start
}

fn declare_line(
    key: &mut TestKey,
    fields: &str,
    at_most_once: bool,
    minute: u32,
) -> Vec<DeclarationNotice> {
    let job = DeclaredJob {
        every: start_of_line("web-1", fields, 0).every,
        in_other_zones: Vec::new(),
        names_zone: false,
        grace: None,
        latest_start: None,
        after: None,
        command: None,
        at_most_once,
    };
    let declarer = Declarer::new("", "root", "web-1".into());
    key.declare(&[job], &declarer, now(minute))
}

/// Lets a line without the option fail, and returns whether `--at-most-once` then stops another.
fn forbids_retry(key: &mut TestKey, mut start: impl FnMut(u32) -> ScheduledStart) -> bool {
    key.run(&start(120), 1);
    let mut retry = start(121);
    retry.identity.id = StartId::new(1, false);
    matches!(
        key.arrive(&retry).skip_reason,
        Some(SkipReason::AlreadyStarted { .. })
    )
}

#[test]
fn only_a_scheduler_stores_the_option() {
    for (trigger, is_stored) in [
        (Trigger::Scheduler, true),
        (Trigger::Reboot, true),
        (Trigger::Terminal, false),
        (Trigger::Forced, false),
    ] {
        let (mut key, mut first) = (TestKey::default(), with_option(hourly(60)));
        first.trigger = trigger;
        key.run(&first, 0);
        assert_eq!(forbids_retry(&mut key, hourly), is_stored, "{trigger:?}");
    }
}

#[test]
fn a_declaration_without_the_option_does_not_remove_it() {
    let mut key = TestKey::default();
    assert_eq!(declare_line(&mut key, HOURLY, true, 10), []);
    let notices = declare_line(&mut key, HOURLY, false, 20);
    assert_eq!(notices, [DeclarationNotice::OptionStillApplies]);
    assert!(forbids_retry(&mut key, hourly));
}

#[test]
fn an_interval_does_not_inherit_the_option() {
    let mut key = TestKey::default();
    declare_line(&mut key, HOURLY, true, 10);
    assert!(!forbids_retry(&mut key, interval));
}

#[test]
fn new_times_are_announced_once_and_only_for_such_a_job_that_has_run() {
    let moved = DeclarationNotice::Moved {
        last: at(60).taken_as_host_time(),
        next: at(90).taken_as_host_time(),
    };
    for (at_most_once, has_run) in [(true, true), (true, false), (false, true)] {
        let mut key = TestKey::default();
        declare_line(&mut key, HOURLY, at_most_once, 10);
        if has_run {
            key.run(&hourly(60), 0);
        }

        let notices = declare_line(&mut key, "30 * * * *", at_most_once, 70);
        let expected = Vec::from_iter((at_most_once && has_run).then_some(moved));
        assert_eq!(notices, expected);
        assert_eq!(declare_line(&mut key, "30 * * * *", at_most_once, 71), []);
    }
}

#[test]
fn after_a_rollback_the_announced_due_time_is_the_next_that_gets_a_run() {
    let mut key = TestKey::default();
    declare_line(&mut key, "20 * * * *", true, 10);
    declare_line(&mut key, HOURLY, true, 30);
    key.run(&hourly(60), 0);

    let moved = DeclarationNotice::Moved {
        last: at(60).taken_as_host_time(),
        next: at(140).taken_as_host_time(),
    };
    assert_eq!(declare_line(&mut key, "20 * * * *", true, 70), [moved]);
    let shared = key.arrive(&start_of_line("web-2", "20 * * * *", 80));
    assert!(shared.skip_reason.is_some());
}

#[test]
fn the_option_counts_if_the_newest_server_of_a_quorum_lacks_it() {
    let mut lacking = TestKey::with_successes(&[60]);
    let mut declared = TestKey::default();
    declare_line(&mut declared, HOURLY, true, 10);

    let call = CheckIn {
        key: key_name(),
        start: hourly(120),
        waited: std::time::Duration::ZERO,
        stage: Stage::Arriving,
    };
    let copies = [&mut lacking, &mut declared].map(|key| key.call(&call, now(120)));
    let chosen = CheckedIn::choose_quorum_answer(copies.into()).expect("a copy");
    assert!(!chosen.job.is_at_most_once());
    assert!(chosen.start.obeys_at_most_once());
}

/// Returns a job that was declared at 01:20, and has twice skipped its due time 01:00.
fn with_skipped_first_run() -> TestKey {
    let mut key = TestKey::default();
    declare_line(&mut key, HOURLY, true, 80);
    for minute in [85, 88] {
        let reason = key.arrive(&hourly(minute)).skip_reason;
        assert_eq!(reason, Some(SkipReason::BeforeDeclaration));
    }
    key
}

#[test]
fn a_skipped_first_run_is_one_gap_which_outlasts_the_next_run() {
    let mut key = with_skipped_first_run();
    key.run(&hourly(120), 0);

    let job = key.state(121);
    let gap = job.gaps.last.expect("a gap");
    assert_eq!((gap.first, gap.last, gap.total), (at(60), at(60), 1));
    assert!(job.is_skipped_first_run(gap));
}

#[test]
fn a_skipped_first_run_is_no_gap_once_a_run_for_it_begins() {
    let (mut key, mut by_hand) = (with_skipped_first_run(), hourly(89));
    by_hand.trigger = Trigger::Forced;
    key.run(&by_hand, 3);
    assert_eq!(key.state(90).gaps.last, None);
}

#[test]
fn a_success_without_a_schedule_makes_up_a_skipped_first_run() {
    let mut key = with_skipped_first_run();
    key.record_unscheduled_run_end(&exited(&lease(1, 0), 0), now(89));
    assert_eq!(key.state(90).gaps.last, None);
}

#[test]
fn a_gap_before_an_edit_is_not_taken_for_a_skipped_first_run() {
    let mut key = TestKey::default();
    declare_line(&mut key, HOURLY, true, 10);
    key.run(&hourly(120), 0);
    declare_line(&mut key, "30 * * * *", true, 125);

    let job = key.state(126);
    assert!(!job.is_skipped_first_run(job.gaps.last.expect("a gap")));
}
