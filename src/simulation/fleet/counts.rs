//! How many messages a week costs. The rules allow any number of true ones, but a person does not.

use super::log::Notification;
use super::scenario::{AlertLine, Event, Hosts, Job, PowerOff, Scenario};
use super::scheduler::{DAY, HOUR, MINUTE, SECOND};
use super::{oracle, player};

/// 4 January 2027, UTC.
pub(super) const MONDAY: i64 = 1_799_020_800 * SECOND;
const WEEK: i64 = 7 * DAY;

pub(super) fn job(fields: &str, period: i64) -> Job {
    Job {
        key: "report".to_owned(),
        fields: fields.to_owned(),
        period,
        length: 5 * SECOND,
        ..Job::default()
    }
}

/// Returns the week from [`MONDAY`] and a quiet day, on one host.
pub(super) fn week(job: Job, events: Vec<(i64, Event)>) -> Scenario {
    Scenario {
        seed: 0,
        begin: MONDAY - job.period * 5 / 2,
        end: MONDAY + WEEK + DAY,
        zone: "UTC".to_owned(),
        hosts: 1,
        jobs: vec![job],
        is_script: false,
        has_entries: false,
        alert: AlertLine::AfterJobs,
        has_metrics_line: false,
        has_history: true,
        follows_advice: false,
        events,
    }
}

fn notifications(scenario: &Scenario) -> Vec<Notification> {
    let log = player::play(scenario);
    let broken = Vec::from_iter(oracle::judge(scenario, &log).iter().map(|it| it.kind));
    assert_eq!(broken, []);
    for sent in &log.notifications {
        println!("minute {}: {}", (sent.at - MONDAY) / MINUTE, sent.summary);
    }
    log.notifications
}

/// The notifications of one round are one message.
fn messages(job: Job, events: Vec<(i64, Event)>) -> usize {
    let sent = notifications(&week(job, events));
    sent.chunk_by(|a, b| a.at == b.at).count()
}

/// Returns all that two hosts with a nightly job send, after ten days together.
fn summaries_of_two_hosts(events: Vec<(i64, Event)>) -> Vec<String> {
    let scenario = Scenario {
        begin: MONDAY - 10 * DAY,
        hosts: 2,
        ..week(job("0 4 * * *", DAY), events)
    };
    Vec::from_iter(notifications(&scenario).into_iter().map(|it| it.summary))
}

/// Returns a week in which one run fails after each `pause`.
fn failures(pause: i64) -> Vec<(i64, Event)> {
    let length = MINUTE;
    let moments = (0..WEEK / pause).map(|number| MONDAY + number * pause - SECOND);
    Vec::from_iter(moments.map(|at| (at, Event::Fails { job: 0, length })))
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_week_of_flapping_is_one_incident_with_daily_reminders() {
    for pause in [30 * MINUTE, HOUR, 75 * MINUTE] {
        let count = messages(job("*/15 * * * *", 15 * MINUTE), failures(pause));
        assert!(
            (8..=12).contains(&count),
            "{count} for a failure each {pause} ms"
        );
    }
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_daily_failure_within_a_long_grace_is_never_reported() {
    let tolerant = Job {
        grace: Some(HOUR),
        ..job("*/15 * * * *", 15 * MINUTE)
    };
    assert_eq!(messages(tolerant, failures(DAY)), 0);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn days_of_maintenance_are_two_messages() {
    let block = Event::Block {
        job: Some(0),
        length: 62 * HOUR,
        is_announced: true,
    };
    let events = vec![(MONDAY - MINUTE, block)];
    assert_eq!(messages(job("0 0 * * *", DAY), events), 2);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_failing_job_that_is_retired_is_two_messages() {
    let length = 3 * HOUR;
    let events = vec![
        (MONDAY - MINUTE, Event::Fails { job: 0, length }),
        (MONDAY + length - 2 * MINUTE, Event::Retire { job: 0 }),
    ];
    assert_eq!(messages(job("0 * * * *", HOUR), events), 2);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_job_that_is_retired_during_a_run_is_never_reported() {
    let events = vec![(MONDAY + 3 * SECOND, Event::Retire { job: 0 })];
    assert_eq!(messages(job("0 * * * *", HOUR), events), 0);
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_host_that_keeps_the_old_time_for_three_nights_is_one_message() {
    let fields = "0 7 * * *".to_owned();
    let sent = summaries_of_two_hosts(vec![
        (MONDAY - 1, Event::StaleCrontab { length: 3 * DAY }),
        (MONDAY, Event::Move { job: 0, fields }),
    ]);
    assert_eq!(sent.len(), 1, "{sent:?}");
    assert!(sent[0].contains("web-1 still starts it at '0 4 * * *'"));
}

#[test]
#[ignore = "not quick: see tests/levels"]
fn a_host_that_is_lost_for_a_week_is_one_message() {
    let off = Event::HostsOff {
        which: Hosts::Busy,
        how: PowerOff::Crash,
        length: WEEK,
        loses_files: false,
    };
    let sent = summaries_of_two_hosts(vec![(MONDAY, off.clone())]);
    assert_eq!(sent.len(), 1, "{sent:?}");
    assert!(sent[0].contains("web-1 has not been seen"));
    assert!(sent[0].contains("In its place, web-2 has started report"));

    // The oracle requires the notice just as soon if the host dies during its run.
    let during_run = MONDAY + 4 * HOUR + 3 * SECOND;
    let sent = summaries_of_two_hosts(vec![(during_run, off)]);
    let notices = sent.iter().filter(|it| it.contains("has not been seen"));
    assert_eq!(notices.count(), 1, "{sent:?}");
}
