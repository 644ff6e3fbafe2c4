//! A copy that is due at half past each hour, and follows an hourly dump. Times are minutes since 1970.

use std::convert::Infallible;

use super::fixtures::{TestKey, exited, hourly, interval, lease, now, start_of_line};
use super::{Leaders, ScheduledStart, SkipReason, Stage, Trigger};
use crate::lock::{Holder, Key, State, Token};
use crate::records::{Job, StartId};

fn key(name: &str) -> Key {
    Key::from_store(name.into())
}

/// Returns a key's job under another name, as the leader of the job "k".
fn named(name: &str, leader: &TestKey, minute: u32) -> Job {
    let mut job = leader.state(minute);
    job.key = key(name);
    job
}

fn leaders(jobs: &[Job], rows_of_dump: &[Holder]) -> Leaders {
    let keys = jobs.iter().map(|job| job.key.clone());
    let find = |key: &Key| Ok::<_, Infallible>(jobs.iter().find(|job| job.key == *key).cloned());
    let Ok(mut leaders) = Leaders::read(keys, find);
    leaders.add_rows(&key("dump"), rows_of_dump.to_vec());
    leaders
}

fn copy(host: &str, minute: u32, leaders: Leaders) -> ScheduledStart {
    let mut start = start_of_line(host, "30 * * * *", minute);
    start.identity.host = host.into();
    start.policy.after = vec![key("dump")];
    start.admission.leaders = leaders;
    start
}

/// Returns why the copy does not start once it has the lock, or nothing.
fn obstacle(start: &ScheduledStart, minute: u32) -> String {
    let answer = TestKey::default().check_in(start, Stage::Granted(Token(1)), minute);
    match answer.skip_reason {
        Some(SkipReason::HeldBack(why)) => why,
        None => String::new(),
        Some(other) => panic!("{other:?}"),
    }
}

#[track_caller]
fn assert_held_back(dump: &TestKey, rows: &[Holder], minute: u32, state: &str) {
    let leaders = leaders(&[named("dump", dump, minute)], rows);
    let why = obstacle(&copy("web-1", minute, leaders), minute);
    assert_eq!(why, format!("it runs after \"dump\", which {state}"));
}

#[test]
fn a_follower_starts_only_on_the_host_of_its_leaders_success() {
    let leaders = leaders(&[named("dump", &TestKey::with_successes(&[60]), 90)], &[]);
    assert_eq!(obstacle(&copy("WEB-1", 90, leaders.clone()), 90), "");
    assert_eq!(
        obstacle(&copy("web-2", 90, leaders), 90),
        "it runs on the same host as \"dump\", which ran on web-1"
    );
}

#[test]
fn a_success_does_not_count_once_the_leader_is_due_has_begun_has_failed_or_was_resolved() {
    let mut dump = TestKey::with_successes(&[60]);
    assert_held_back(&dump, &[], 150, "is due and has not run yet");
    // A run without --every has only its lease.
    assert_held_back(&dump, &[lease(2, 1)], 90, "has not finished on web-1");

    dump.run(&hourly(120), 3);
    assert_held_back(&dump, &[], 125, "has failed");
    dump.resolve("ops", "later", now(130)).expect("a free key");
    assert_held_back(&dump, &[], 150, "was resolved without a success");

    // This run is for a later due time than the copy's, and its lease is gone.
    let mut dump = TestKey::with_successes(&[60]);
    dump.arrive(&hourly(120));
    dump.check_in(&hourly(120), Stage::Granted(Token(2)), 120);
    assert_held_back(&dump, &[], 125, "has not finished on web-1");
}

#[test]
fn a_failure_of_the_leaders_own_command_without_every_counts_until_the_next_success() {
    let mut dump = TestKey::with_successes(&[60]);
    let obstacle_at = |dump: &TestKey, minute| {
        let leaders = leaders(&[named("dump", dump, minute)], &[]);
        obstacle(&copy("web-1", minute, leaders), minute)
    };

    let mut cleanup = lease(2, 1);
    cleanup.claimant.command = "cleanup".into();
    dump.record_unscheduled_run_end(&exited(&cleanup, 3), now(70));
    assert_eq!(obstacle_at(&dump, 90), "");

    dump.record_unscheduled_run_end(&exited(&lease(3, 1), 3), now(75));
    assert_held_back(&dump, &[], 90, "has failed in a run without --every");

    dump.record_unscheduled_run_end(&exited(&lease(4, 1), 0), now(80));
    assert_eq!(obstacle_at(&dump, 90), "");
}

#[test]
fn a_later_due_time_or_another_command_of_the_leader_holds_nothing_back() {
    let dump = TestKey::with_successes(&[60]);
    let mut cleanup = lease(2, 1);
    cleanup.claimant.command = "cleanup".into();
    let leaders = leaders(&[named("dump", &dump, 125)], &[lease(1, 0), cleanup]);
    assert_eq!(obstacle(&copy("web-1", 125, leaders), 125), "");
}

#[test]
fn a_leader_that_cannot_be_followed_holds_the_job_back() {
    let unknown = obstacle(&copy("web-1", 90, Leaders::default()), 90);
    assert!(unknown.ends_with("is not a scheduled job in this store"));

    let mut overlapping = hourly(60);
    overlapping.identity.id = StartId::new(1, true);
    for start in [interval(60), overlapping] {
        let mut dump = TestKey::default();
        dump.run(&start, 0);
        assert_held_back(&dump, &[], 90, "has an interval or --shared");
    }
}

#[test]
fn a_cycle_holds_the_job_back_even_if_the_times_would_let_it_run() {
    let succeeded = TestKey::with_successes(&[60]);
    let [mut dump, mut prune] = ["dump", "prune"].map(|name| named(name, &succeeded, 90));
    dump.options.after = vec![key("prune")];
    prune.options.after = vec![key("k")];

    let why = obstacle(&copy("web-1", 90, leaders(&[dump, prune], &[])), 90);
    assert!(why.ends_with("in turn runs after this job"), "{why}");
}

#[test]
fn leaders_on_different_hosts_leave_no_host() {
    let dump = named("dump", &TestKey::with_successes(&[60]), 90);
    let mut files = dump.clone();
    files.key = key("files");
    files.done.success = Some(("web-2".into(), files.done.since));

    for host in ["web-1", "web-2"] {
        let mut start = copy(host, 90, leaders(&[dump.clone(), files.clone()], &[]));
        start.policy.after.push(key("files"));
        let why = obstacle(&start, 90);
        assert!(why.ends_with("ran on web-1, and as \"files\", which ran on web-2"));
    }
}

#[test]
fn a_held_back_host_polls_without_writing_unless_a_person_wants_an_answer() {
    let mut follower = TestKey::default();
    let mut start = copy("web-1", 90, Leaders::default());
    let first = follower.arrive(&start);
    assert!(first.polls && !first.lets_others_go_first);

    let rows = follower.rows.clone();
    for stage in [Stage::Polling, Stage::Granted(Token(1))] {
        assert!(follower.check_in(&first.start, stage, 95).polls);
        assert_eq!(follower.rows, rows);
    }

    start.trigger = Trigger::Forced;
    assert!(!follower.arrive(&start).polls);
}

#[test]
fn only_a_scheduled_start_without_the_option_removes_it() {
    let mut follower = TestKey::default();
    let mut start = copy("web-1", 90, Leaders::default());
    follower.arrive(&start);

    start.policy.after.clear();
    for (trigger, kept) in [(Trigger::Terminal, 1), (Trigger::Scheduler, 0)] {
        start.trigger = trigger;
        follower.arrive(&start);
        assert_eq!(follower.state(90).options.after.len(), kept);
    }
}

#[test]
fn a_follower_is_excused_while_its_hosts_wait_for_a_leader_that_is_on_its_way() {
    let mut follower = TestKey::default();
    follower.arrive(&copy("web-1", 150, Leaders::default()));
    let is_excused = |dump: &TestKey, rows: &[Holder], minute| {
        leaders(&[named("dump", dump, minute)], rows).excuse_delay_of(&follower.state(minute))
    };

    let mut dump = TestKey::default();
    assert!(dump.arrive(&hourly(120)).skip_reason.is_none());
    assert!(!is_excused(&dump, &[], 170));
    let pause = Holder {
        state: State::Blocked,
        ..lease(9, 1)
    };
    assert!(is_excused(&dump, &[pause], 170));

    dump.check_in(&hourly(120), Stage::Granted(Token(1)), 120);
    assert!(is_excused(&dump, &[lease(1, 50)], 170));
    // The hosts give up after half an hour.
    assert!(!is_excused(&dump, &[lease(1, 61)], 181));

    let mut failed = TestKey::default();
    failed.run(&hourly(120), 3);
    assert!(!is_excused(&failed, &[lease(2, 1)], 170));

    dump.check_out(&lease(1, 50), 0, &hourly(120), 170);
    assert!(is_excused(&dump, &[], 170));
    assert!(!is_excused(&dump, &[], 171));
}

#[test]
fn a_follower_is_excused_while_its_leader_runs_for_a_due_time_that_a_long_run_has_covered() {
    let mut follower = TestKey::default();
    follower.arrive(&copy("web-1", 150, Leaders::default()));
    let is_excused = |dump: &TestKey, run: Holder, minute| {
        leaders(&[named("dump", dump, minute)], &[run]).excuse_delay_of(&follower.state(minute))
    };

    let mut dump = TestKey::default();
    dump.check_in(&hourly(60), Stage::Granted(Token(1)), 60);
    dump.check_out(&lease(1, 80), 0, &hourly(60), 140);
    let answer = dump.check_in(&hourly(120), Stage::Granted(Token(2)), 140);
    assert_eq!(answer.skip_reason, None);
    assert!(is_excused(&dump, lease(2, 30), 170));

    // This run is for a later due time than the follower's.
    dump.check_out(&lease(2, 35), 0, &hourly(120), 175);
    dump.check_in(&hourly(180), Stage::Granted(Token(3)), 180);
    assert!(!is_excused(&dump, lease(3, 0), 180));
}

#[test]
fn a_chain_has_each_job_once_and_after_its_leaders() {
    let job = TestKey::with_successes(&[60]);
    let jobs = [("a", &[][..]), ("b", &["a"]), ("c", &["b", "a", "gone"])].map(|(name, after)| {
        let mut job = named(name, &job, 90);
        job.options.after = after.iter().map(|name| key(name)).collect();
        job
    });

    let leaders = leaders(&jobs, &[]);
    let chain = leaders.chain(&[key("c"), key("b")]);
    let names: Vec<_> = chain.iter().map(|job| job.key.as_str()).collect();
    assert_eq!(names, ["a", "b", "c"]);
}
