use std::collections::HashMap;

use super::*;
use crate::health::{Overview, Past};
use crate::lock::rules::Rows;
use crate::lock::{Grant, Key, Now, Owner, TimeLimit, Token, Waiter};
use crate::output::text::format_time_with_zone;
use crate::records::{StartedByCron, change_job};
use crate::schedule::{CheckIn, DeclaredJob, Declarer, Every, JobEndCause, ScheduledStart, Stage};
use crate::store::RunContext;
use crate::store::check_out;
use crate::system::moment::{HostTime, StoreTime};

/// 08:00 UTC.
const NOW: i64 = 1_800_000_000_000;

fn seconds(number: u64) -> Duration {
    Duration::from_secs(number)
}

fn ago(length: Duration) -> i64 {
    NOW - i64::try_from(length.as_millis()).expect("a short time")
}

fn row(key: &str, state: State, held: u64, remaining: u64) -> Holder {
    Holder {
        grant: Grant {
            key: Key::from_store(key.into()),
            slot: 0,
            owner: Owner::from_store("o".into()),
            token: Token(1),
        },
        state,
        kind: if state == State::Blocked {
            Kind::Block
        } else {
            Kind::Run
        },
        slots: 1,
        claimant: Claimant {
            host: "web-2".into(),
            pid: 27891,
            user: "deploy".into(),
            command: "./job.sh".into(),
            note: None,
        },
        acquired_at: None,
        held: seconds(held),
        remaining: seconds(remaining),
        ttl: seconds(if state == State::Blocked { 0 } else { 30 }),
        renewals: 1,
        revocation: None,
    }
}

fn waiter(key: &str) -> Waiter {
    Waiter {
        id: Owner::from_store("w".into()),
        key: Key::from_store(key.into()),
        host: "db-1".into(),
        pid: 1,
        user: "deploy".into(),
        waiting: seconds(70),
    }
}

/// Returns the judged overview of keys, each with its scenario: events such as `ok 5h`, the oldest
/// first. Runs take 50 minutes, and a `long` one five times that. A signal ends one that is `stopped`
/// with a failure, and one that is `restarted` with 0. A `frozen` one began before all others.
/// `daily`, `every`, `cron` and `monthly` give the later ones a schedule, `unnoted`
/// keeps them out of the schedule state as earlier versions do, and `no-history` forgets the earlier ones.
/// `grace` and `at-most-once` are options of the later ones, and `skewed` is two starts, one by a fast clock.
pub(crate) fn overview_of(scenarios: &[(&str, &str)]) -> Overview {
    let mut overview = Overview {
        now: HostTime::from_unix_millis(NOW),
        ..Overview::default()
    };
    let mut scenarios = scenarios.to_vec();
    scenarios.sort_unstable();
    for (name, scenario) in scenarios {
        add_scenario(&mut overview, name, scenario);
    }
    overview.diagnose_all();
    overview
}

fn add_scenario(overview: &mut Overview, name: &str, scenario: &str) {
    let key = Key::from_store(name.into());
    let mut every = None;
    let (mut grace, mut at_most_once) = (None, false);
    let mut noted = Rows::new();
    let mut entries = Vec::new();
    let mut contexts = HashMap::<_, RunContext>::new();
    let mut refused_at = None;
    let now = |day| Now { clock: day, day };
    for (token, event) in (1..).zip(scenario.split(", ")) {
        let (event, age) = event.split_once(' ').unwrap_or((event, "0s"));
        let age = humantime::parse_duration(age).expect(age);
        let new = |state, left| row(name, state, age.as_secs(), left);
        match event {
            "daily" => every = Some(Every::Interval(seconds(86_400))),
            "cron" => every = "CRON_TZ=UTC 0 2 * * *".parse().ok().map(Every::Calendar),
            "every" => every = Some(Every::Interval(age)),
            "monthly" => every = "CRON_TZ=UTC 0 2 1 * *".parse().ok().map(Every::Calendar),
            "unnoted" => every = None,
            "grace" => grace = Some(age),
            "at-most-once" => at_most_once = true,
            "skewed" => {
                for started in [ago(age), ago(age) + 3 * 3_600_000] {
                    let call = CheckIn {
                        key: key.clone(),
                        start: ScheduledStart::new(every.clone().expect("a schedule"), started),
                        waited: Duration::ZERO,
                        stage: Stage::Arriving,
                    };
                    change_job(&mut noted, &key, now(ago(age)), |job, holders| {
                        job.check_in(&call, holders)
                    });
                }
            }
            "resolved" => change_job(&mut noted, &key, now(ago(age)), |job, holders| {
                job.resolve(holders, "ann", "by hand")
            })
            .expect("no run"),
            "rescheduled" => {
                let job = DeclaredJob {
                    command: None,
                    every: Every::Calendar("CRON_TZ=UTC 30 * * * *".parse().expect("a calendar")),
                    in_other_zones: Vec::new(),
                    names_zone: false,
                    grace: None,
                    latest_start: None,
                    after: None,
                    at_most_once: false,
                };
                let crontab = Declarer::new("", "deploy", "web-2".into());
                change_job(&mut noted, &key, now(ago(age)), |stored, holders| {
                    stored.declare(holders, &[job], &crontab)
                });
            }
            "no-history" => entries.clear(),
            "refused" => refused_at = Some(StoreTime::from_unix_millis(ago(age))),
            "waiter" => overview.waiters.extend([(key.clone(), vec![waiter(name)])]),
            "held" => overview.rows.push(new(State::Held, 24)),
            "own-timeout" | "default-timeout" => {
                let run = overview.rows.last_mut().expect("a run");
                run.grant.owner = Owner::generate().with_time_limit(TimeLimit {
                    duration: age,
                    is_own: event == "own-timeout",
                });
                // The owner is now of this version, which records the beginning of a run.
                if let Some(every) = every.clone() {
                    let call = CheckIn {
                        key: key.clone(),
                        start: ScheduledStart::new(every, ago(run.held)),
                        waited: Duration::ZERO,
                        stage: Stage::Granted(run.grant.token),
                    };
                    change_job(&mut noted, &key, now(ago(run.held)), |job, holders| {
                        job.check_in(&call, holders)
                    });
                }
            }
            "slot" => overview.rows.push(Holder {
                slots: 3,
                ..new(State::Held, 24)
            }),
            "hand" => overview.rows.push(Holder {
                kind: Kind::Acquire,
                ..new(State::Held, 1)
            }),
            "silent" => overview.rows.push(new(State::Held, 9)),
            "revoked" => overview.rows.push(new(State::Revoked, 24)),
            "expired" => overview.rows.push(new(State::Expired, 0)),
            "closing" => overview.rows.push(new(State::Closing, 60)),
            "done" => overview.rows.push(new(State::Done, 60)),
            "blocked" => overview.rows.push(new(State::Blocked, 1 << 40)),
            "deploying" => overview.rows.push(Holder {
                ttl: crate::lock::PAUSE_TTL,
                ..new(State::Blocked, 290)
            }),
            "paused" => overview.rows.push(new(State::Blocked, 3600)),
            run => {
                let (ending, status) = match run {
                    "ok" | "long" | "restarted" => (Ending::Exited, Some(0)),
                    "failed" | "stopped" => (Ending::Exited, Some(3)),
                    "frozen" => (Ending::Lost, Some(76)),
                    "died" => (Ending::Expired, None),
                    "released" => (Ending::Released, None),
                    _ => panic!("unknown event {run}"),
                };
                let mut entry = Entry::reported_by_others(&new(State::Held, 0), ending, None);
                entry.status = status;
                entry.held = seconds(if run == "long" { 15_000 } else { 3000 });
                entry.grant.token = Token(if run == "frozen" { 0 } else { token });
                let context = contexts.entry(entry.grant.clone()).or_default();
                context.due = every
                    .as_ref()
                    .map(|_| "1970-01-01T02:00:00+00:00".to_owned());
                context.details.stopped_by =
                    matches!(run, "stopped" | "restarted").then(|| "SIGTERM".to_owned());
                entry.ended_at = Some(ago(age));
                if let Some(every) = every.clone() {
                    let mut start = ScheduledStart::new(every, ago(age));
                    (start.policy.grace, start.policy.at_most_once) = (grace, at_most_once);
                    if run == "stopped" || at_most_once {
                        let call = CheckIn {
                            key: key.clone(),
                            start: start.clone(),
                            waited: Duration::ZERO,
                            stage: Stage::Granted(entry.grant.token),
                        };
                        change_job(&mut noted, &key, now(ago(age)), |job, holders| {
                            job.check_in(&call, holders)
                        });
                    }
                    if run == "stopped" {
                        start.end_cause = JobEndCause::Interrupted;
                    }
                    check_out::record_run_end(&mut noted, &entry, &start, now(ago(age)));
                }
                entries.push(entry);
            }
        }
    }
    let schedule = Job::from_rows(&noted, now(NOW));
    let schedule = schedule.map(|state| state.with_holders(overview.rows_of(&key)));
    overview.schedules.extend(schedule);
    let successes: Vec<_> = entries
        .iter()
        .filter(|entry| entry.succeeded())
        .cloned()
        .collect();
    overview.pasts.insert(
        key,
        Past {
            refused_at,
            directory: Some("/srv".to_owned()),
            ..Past::with_contexts(&entries, &successes, &contexts)
        },
    );
}

/// Replaces each `<5h>` by the moment so long ago, in the zone of this host.
pub(crate) fn dated(text: &str) -> String {
    let parts = text
        .split(['<', '>'])
        .map(|part| match humantime::parse_duration(part) {
            Ok(age) => format_time_with_zone(ago(age), NOW),
            Err(_) => part.to_owned(),
        });
    parts.collect()
}

fn diagnosis_of(scenario: &str) -> Option<Diagnosis> {
    overview_of(&[("k", scenario)])
        .diagnoses
        .into_values()
        .next()
}

/// A monthly job runs again only a month after its miss, when a week has long passed.
#[test]
fn a_miss_is_shown_for_a_week_or_two_intervals_whichever_is_longer() {
    for (scenario, is_shown) in [
        (
            "daily, ok 7d, ok 5d, ok 4d, ok 3d, ok 2d, ok 1d, ok 1h",
            true,
        ),
        (
            "daily, ok 9d, ok 7d, ok 6d, ok 5d, ok 4d, ok 3d, ok 2d, ok 1d, ok 1h",
            false,
        ),
        ("every 7d, ok 20d, ok 6d", true),
        ("every 7d, ok 22d, ok 8d, ok 1d", false),
        ("every 30d, ok 61d, ok 1d", true),
        ("every 30d, ok 89d, ok 29d", true),
        ("every 30d, ok 91d, ok 31d, ok 1d", false),
        // On the first of November and of January, but not of December.
        ("monthly, ok 75d 5h, ok 14d 5h", true),
        (
            "monthly, ok 167d 5h, ok 106d 5h, ok 75d 5h, ok 45d 5h, ok 14d 5h",
            false,
        ),
    ] {
        let kind = diagnosis_of(scenario).map(|diagnosis| diagnosis.kind);
        assert_eq!(
            kind,
            is_shown.then_some(DiagnosisKind::Missed),
            "{scenario}"
        );
    }
}

#[test]
fn each_trouble_has_its_word_and_its_step() {
    let table = "\
        ok 5d, ok 4d, ok 3d, held 2d, waiter
            STUCK: held for 2d by deploy@web-2; it usually takes 50m
            look for progress in the log, or run 'pstree -ap 27891' on web-2 (if it hangs: dblock force-release k (stops ./job.sh on web-2; db-1 is next in line); if it is only slow: set a --timeout that allows for runs this long)
        daily, ok 3d, no-history, held 2d, blocked, waiter
            STUCK: held for 2d by deploy@web-2; it usually takes 50m
            look for progress in the log, or run 'pstree -ap 27891' on web-2 (if it hangs: dblock force-release k (stops ./job.sh on web-2; the key stays blocked); if it is only slow: set a --timeout and a --grace that allow for runs this long)
        ok 5d, ok 4d, ok 3d, slot 3h
            STUCK: held for 3h by deploy@web-2; it usually takes 50m
            look for progress in the log, or run 'pstree -ap 27891' on web-2 (if it hangs: dblock force-release k --slot 0 (stops ./job.sh on web-2; nobody is waiting); if it is only slow: set a --timeout that allows for runs this long)
        ok 5d, long 4d, ok 3d, ok 2d, held 13h
            STUCK: held for 13h by deploy@web-2; it usually takes 50m
            look for progress in the log, or run 'pstree -ap 27891' on web-2 (if it hangs: dblock force-release k (stops ./job.sh on web-2; nobody is waiting); if it is only slow: set a --timeout that allows for runs this long)
        expired 3h
            HOST DIED: started 3h ago by deploy@web-2, which then died or could not reach the store
            start the job again (as deploy on a host that is up; if it does not need to run again: dblock resolve k --reason TEXT)
        ok 1d, expired 3h
            HOST DIED: started 3h ago by deploy@web-2, which then died or could not reach the store
            cd /srv && dblock run --key k -- ./job.sh (as deploy on a host that is up; if it does not need to run again: dblock resolve k --reason TEXT)
        expired 3h, waiter
            HOST DIED: started 3h ago by deploy@web-2, which then died or could not reach the store
            wait: db-1 is next in line; if 'dblock status k' still shows this problem in five minutes, run the job
        cron, at-most-once, ok 53h, expired 29h, waiter
            HOST DIED: started 1d 5h ago by deploy@web-2, which then died or could not reach the store
            wait: db-1 is next in line
        daily, ok 2d, unnoted, died 5h
            HOST DIED: started at <5h> by deploy@web-2, which then died or could not reach the store
            cd /srv && dblock run --key k -- ./job.sh (as deploy on a host that is up; first export any variables that the job needs)
        cron, ok 29h
            NOT TRIED: no host has tried to run it since <29h>, or no attempt has reached the store
            check that cron is running on web-2, where the job last ran (if its schedule was changed: crontab -l | dblock crontab --declare; or, for a crontab file: dblock crontab --declare /etc/cron.d/FILE; if it was renamed or removed: dblock retire k)
        cron, ok 53h, failed 29h, no-history
            NOT TRIED: no host has tried to run it since <29h>, or no attempt has reached the store
            check that cron is running on web-2, where the job last ran (if its schedule was changed: crontab -l | dblock crontab --declare; or, for a crontab file: dblock crontab --declare /etc/cron.d/FILE; if it was renamed or removed: dblock retire k)
        ok 3h, failed 2h, failed 1h
            FAILING: failed 2 times since <2h>, most recently on web-2 (exit 3)
            cd /srv && dblock run --key k -- ./job.sh (as deploy on web-2, once the cause is fixed; if it does not need to run again: dblock resolve k --reason TEXT)
        cron, ok 29h, unnoted, failed 5h
            FAILING: the last run failed at <5h> on web-2 (exit 3)
            cd /srv && dblock run --key k -- ./job.sh (as deploy on web-2, once the cause is fixed; first export any variables that the job needs)
        cron, ok 29h, failed 5h, no-history
            FAILING: the last run failed at <5h> on web-2 (exit 3)
            run its crontab line with --trigger manual (once the cause is fixed; first export any variables that the crontab sets)
        failed 2h, failed 1h, held 1m
            FAILING: failed 2 times since <2h>, most recently on web-2 (exit 3)
            wait: web-2 is running it now
        stopped 2h, stopped 1h
            FAILING: since <2h>, 2 runs were stopped before they finished; the last run was on web-2
            if nobody meant to stop the job, check whether the program that starts it has a timeout (if it does not need to run again: dblock resolve k --reason TEXT)
        failed 2h, stopped 1h
            FAILING: since <2h>, 1 run was stopped before it finished, and 1 failed; the last run was on web-2
            if nobody meant to stop the job, check whether the program that starts it has a timeout (if it does not need to run again: dblock resolve k --reason TEXT)
        cron, ok 29h, stopped 5h
            FAILING: the last run was interrupted at <5h> on web-2 (exit 3)
            cd /srv && dblock run --key k --every 'CRON_TZ=UTC 0 2 * * *' --trigger manual -- ./job.sh (as deploy on web-2; first export any variables that the job needs)
        daily, ok 3d, blocked 60h
            BLOCKED: overdue for 2d; the key has been blocked for 2d 12h
            ask deploy@web-2 whether the job may run
        daily, ok 3d, hand 60h
            BLOCKED: overdue for 2d; the key has been held with 'dblock acquire' for 2d 12h
            ask deploy@web-2 whether the job may run
        daily, ok 3d, held 1m
            LATE: overdue for 2d; the key is held by web-2, which acquired it 1m ago
            wait: web-2 is running it now
        daily, ok 3d, revoked 2d
            LATE: overdue for 2d; the key is held by web-2, which acquired it 2d ago
            wait: the job on web-2 must stop within 24s
        daily, ok 3d, refused 2h
            LATE: overdue for 2d; the key was busy at <2h>
            cd /srv && dblock run --key k --every 1d --trigger manual -- ./job.sh (as deploy on web-2; first export any variables that the job needs)
        silent 1h
            LATE: the lease held by deploy@web-2 has not been renewed for 21s
            wait: the lease expires in 9s unless it is renewed";
    let lines: Vec<_> = table.lines().map(str::trim).collect();
    for case in lines.chunks(3) {
        let diagnosis = diagnosis_of(case[0]).expect(case[0]);
        assert_eq!(diagnosis.to_string(), dated(case[1]), "{}", case[0]);
        assert_eq!(diagnosis.advice(), case[2], "{}", case[0]);
    }
}

#[test]
fn a_first_run_is_stuck_after_twelve_periods_but_between_four_hours_and_a_day() {
    let stuck = Some(DiagnosisKind::Stuck);
    for (scenario, expected) in [
        ("every 1m, held 239m, own-timeout 1m", None),
        ("every 1m, held 241m, own-timeout 1m", stuck),
        ("every 1h, held 11h, own-timeout 1m", None),
        ("every 1h, held 13h, own-timeout 1m", stuck),
        ("every 7d, held 23h, own-timeout 1m", None),
        ("every 7d, held 25h, own-timeout 1m", stuck),
        ("every 1m, held 5h, own-timeout 6h", None),
        ("every 1m, held 30h, own-timeout 2d", None),
        ("every 1m, held 5h, default-timeout 6h", stuck),
    ] {
        let kind = diagnosis_of(scenario).map(|diagnosis| diagnosis.kind);
        assert_eq!(kind, expected, "{scenario}");
    }
}

#[test]
fn healthy_key_has_no_diagnosis() {
    for scenario in [
        "cron, ok 5h, done",
        "cron, ok 5h, blocked",
        "cron, failed 6h, ok 5h",
        "cron, ok 29h, failed 5h, held 1m",
        "ok 5d, ok 4d, ok 3d, held 2h",
        "ok 5d, long 4d, ok 3d, ok 2d, held 12h",
        "daily, long 3d, ok 2d, ok 32h, held 8h",
        "daily, unnoted, long 3d, daily, ok 2d, ok 32h, held 8h",
        "daily, ok 32h, held 8h, own-timeout 12h",
        "held 30d",
        "hand 30d",
        "ok 2h, failed 1h",
        "failed 9d, failed 8d",
        "failed 3d, failed 2d, held 1d",
        "released 2h, released 1h",
        "stopped 2h, stopped 1h, held 1m",
        "restarted 5d, restarted 4d, restarted 3d, held 2d",
        "ok 5d, ok 4d, ok 3d, held 5h, own-timeout 6h",
        "cron, ok 5h, frozen 4h",
    ] {
        assert_eq!(diagnosis_of(scenario), None, "{scenario}");
    }
}

#[test]
fn only_the_results_of_the_job_itself_are_critical() {
    for (scenario, is_warning) in [
        ("stopped 2h, stopped 1h", true),
        ("failed 3h, stopped 2h, failed 1h", false),
        ("cron, ok 29h, stopped 5h", false),
        ("ok 5d, ok 4d, ok 3d, held 5h, default-timeout 6h", true),
        ("ok 5d, ok 4d, ok 3d, held 9h, default-timeout 6h", false),
        // The job should be dead by now, so it cannot be killed.
        ("ok 5d, ok 4d, ok 3d, held 9h, own-timeout 6h", false),
        ("daily, ok 28h, held 4h", true),
        ("daily, ok 31h, held 7h", false),
        ("daily, ok 31h, held 7h, default-timeout 12h", false),
    ] {
        assert_eq!(
            diagnosis_of(scenario).expect(scenario).is_warning,
            is_warning,
            "{scenario}"
        );
    }
}

#[test]
fn a_mismatch_hides_no_failed_run() {
    let kind = |scenario| diagnosis_of(scenario).expect(scenario).kind;
    assert_eq!(kind("cron, ok 29h, skewed 6h"), DiagnosisKind::Mismatch);
    assert_eq!(
        kind("cron, ok 29h, skewed 6h, failed 5h"),
        DiagnosisKind::Failing
    );
}

/// The alarm goes by the diagnoses.
#[test]
fn an_overdue_job_has_a_diagnosis_whatever_else_is_true() {
    let events = "failed 1h, died 2d, refused 1h, no-history, waiter, held 1m, held 2d, hand, \
                  silent, revoked, expired, closing, done, blocked";
    for first in events.split(", ") {
        for second in events.split(", ") {
            let scenario = format!("daily, ok 9d, {first}, {second}");
            assert!(diagnosis_of(&scenario).is_some(), "{scenario}");
        }
    }
}

fn advice_after(scenario: &str, change: impl Fn(&mut Entry)) -> String {
    let mut overview = overview_of(&[("k", scenario)]);
    for past in overview.pasts.values_mut() {
        change(past.last.as_mut().expect("a run"));
    }
    overview.diagnose_all();
    overview.troubles()[0].1.advice()
}

#[test]
fn only_a_job_without_a_schedule_has_its_note_in_the_advice() {
    let in_ci = |run: &mut Entry| run.claimant.note = Some("https://ci.example/7".into());
    for scenario in [
        "failed 2h, failed 1h",
        "died 2h, died 1h",
        "stopped 2h, stopped 1h",
    ] {
        let advice = advice_after(scenario, in_ci);
        assert!(
            advice.ends_with("the run's note: https://ci.example/7)"),
            "{advice}"
        );
    }
    assert!(!advice_after("cron, ok 29h, failed 5h", in_ci).contains("note"));
}

#[test]
fn after_forced_releases_the_advice_names_the_operator() {
    for reason in [
        "revoked by ops@db-1",
        "revoked by ops@db-1: only a trial",
        "\"k\" was revoked by ops@db-1; the job was stopped: it died of SIGTERM",
    ] {
        let advice = advice_after("stopped 2h, stopped 1h", |run| {
            (run.ending, run.reason) = (Ending::Revoked, Some(reason.into()));
        });
        assert_eq!(
            advice,
            "ask ops@db-1 why they stopped the last run with force-release \
             (if it does not need to run again: dblock resolve k --reason TEXT)"
        );
    }
}

#[test]
fn a_late_job_names_the_run_that_was_cut_off_and_not_only_the_keys_holder() {
    let holder_only_asks = "cron, at-most-once, ok 53h, stopped 5h, held 1s";
    let late = diagnosis_of(holder_only_asks).expect("a diagnosis");
    assert!(late.headline.contains("was cut off on web-2"), "{late}");
    assert!(
        late.advice().starts_with("check how far the job got"),
        "{late:?}"
    );
}

#[test]
fn a_failure_during_a_block_with_an_end_gets_the_command_to_run_it_again() {
    let advice = |scenario| diagnosis_of(scenario).expect(scenario).advice();
    let paused = advice("failed 2h, failed 1h, paused 1m, waiter");
    assert!(paused.starts_with("cd /srv && dblock run"), "{paused}");
    assert!(paused.contains("after the block"), "{paused}");

    let blocked = advice("failed 2h, failed 1h, blocked 1m");
    assert!(blocked.starts_with("ask deploy@web-2 why"), "{blocked}");
}

#[test]
fn the_failure_of_an_inner_lock_suggests_no_rerun() {
    for is_inner in [false, true] {
        let mut overview = overview_of(&[("k", "failed 2h, failed 1h")]);
        for past in overview.pasts.values_mut() {
            (past.directory, past.details.cron) = (None, Some(StartedByCron {}));
            if is_inner {
                let run = past.last.as_mut().expect("a run");
                run.grant.owner = Owner::generate().with_time_limit(TimeLimit::UNLIMITED);
            }
        }
        overview.diagnose_all();
        let advice = overview.troubles()[0].1.advice();
        assert_eq!(advice.contains("dblock rerun"), !is_inner, "{advice}");
    }
}

#[test]
fn nobody_is_next_in_line_for_a_run_that_at_most_once_forbids() {
    let overview = overview_of(&[(
        "k",
        "cron, at-most-once, ok 53h, stopped 5h, held 1m, waiter",
    )]);
    let key = Key::from_store("k".into());
    let remedy = suggestions::remedy_for_key(overview.facts(&key)).expect("a lease");
    assert!(
        remedy
            .effect
            .ends_with("--at-most-once allows no second start for this due time")
    );
}
