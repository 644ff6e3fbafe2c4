//! The messages that describe a mismatch between `--every`, the scheduler and the hosts.

use std::time::Duration;

use crate::lock::{Holder, Key, millis};
use crate::masking::shown_command;
use crate::output::sentences::advice_on_second_run;
use crate::output::text::{format_duration, format_time_with_zone};
use crate::records::JobIdentity;
use crate::records::variants::Suspicion;
use crate::schedule::{Mismatch, Remarks, ScheduledStart, SkipReason, Warning};
use crate::system::moment::HostTime;

/// Describes two commands that may be one job or two, and says what to do in each case.
pub(crate) fn describe_suspicion(suspicion: &Suspicion) -> (String, String) {
    let [one, other] = describe_jobs(&suspicion.jobs);
    let mut problem = format!(
        "{one} and {other} may be two jobs that share a key, in which case only one of \
            them runs each time"
    );
    if suspicion.count > 2 {
        problem += &format!(
            " (the hosts use at least {} different commands for this key)",
            suspicion.count
        );
    }

    let step = "if they are the same job, do nothing; if both have to run, give each one its own \
        --key";
    (problem, step.to_owned())
}

/// Returns the problem and the next step.
pub(super) fn describe(mismatch: &Mismatch, now: HostTime) -> (String, String) {
    match mismatch {
        Mismatch::Starts {
            starts,
            delay,
            are_late,
            offset,
        } => {
            let times = list_times(starts, now);
            let step = advice_for_start_times(*delay, *are_late, *offset);
            (
                format!("the start times do not match --every: {times}"),
                step,
            )
        }
        Mismatch::Jobs(jobs) => {
            let [ran, dropped] = describe_jobs(jobs);
            let mut step = "if both have to run, give each job its own --key".to_owned();
            if jobs[0].schema != jobs[1].schema {
                step += " or its own database (jobs that use different schemas still share the \
                    same locks)";
            }
            let problem = format!(
                "two different jobs use this key: {ran} ran, but {dropped} did \
                not"
            );
            (problem, step)
        }
        Mismatch::Clock { host, skew } => {
            let difference = format_duration(millis(skew.saturating_abs()));
            let side = if *skew > 0 { "ahead of" } else { "behind" };
            let problem = format!("the clock on {host} is {difference} {side} the store's clock");
            let step = format!(
                "synchronize the clock on {host}; to compare it with the store's clock, run \
                 'dblock doctor' on that host"
            );
            (problem, step)
        }
        Mismatch::Hosts {
            runs,
            have_same_fields,
        } => {
            let hosts_and_times = runs
                .iter()
                .map(|(host, due)| format!("{host} at {}", format_time_with_zone(*due, now)))
                .collect::<Vec<_>>()
                .join(", ");
            let are_minutes_apart = runs.windows(2).all(|pair| {
                let (one, other) = (pair[0].1, pair[1].1);
                one.since(other).max(other.since(one)) < Duration::from_secs(3600)
            });
            let (what, step) = if *have_same_fields {
                let step = "set the same time zone on all hosts, or in all of their crontabs";
                ("time zone", step)
            } else if are_minutes_apart {
                let step = "update the crontab on the host that has the old time; if each host has \
                     its own minute on purpose, add --grace 1h; to run the job at both times, list \
                     both schedules in --every, separated by ';'";
                ("schedule", step)
            } else {
                let step = "update the crontab on the host that has the old time; to run the job at both \
                     times, list both schedules in --every, separated by ';'";
                ("schedule", step)
            };
            let problem = format!(
                "the hosts disagree about the {what}, so each of them runs the job: \
                 {hosts_and_times}"
            );
            (problem, step.to_owned())
        }
    }
}

fn list_times(moments: &[HostTime], now: HostTime) -> String {
    moments
        .iter()
        .map(|moment| format_time_with_zone(*moment, now))
        .collect::<Vec<_>>()
        .join(", ")
}

fn advice_for_start_times(delay: Option<Duration>, are_late: bool, offset: Option<i32>) -> String {
    let Some(delay) = delay else {
        return "either make --every match the scheduler, or start the job at the same times on all \
             hosts and put those times in --every as a cron expression".to_owned();
    };

    let mut steps = Vec::new();
    if let Some(offset) = offset.map(format_utc_offset) {
        steps.push(format!(
            "the times would match in time zone {offset}, so put CRON_TZ=ZONE at the start of \
             --every, where ZONE is the scheduler's time zone"
        ));
    }

    // A start that looks nearly a day late is more likely an early start or an extra one.
    let may_be_late = (60..20 * 3600).contains(&delay.as_secs());
    let is_only_late = are_late && may_be_late;
    if !is_only_late {
        steps.push("make --every match the scheduler".to_owned());
    }
    if may_be_late {
        let grace = suggested_grace(delay);
        steps.push(format!(
            "if it is OK for the job to start this late, add --grace {grace}"
        ));
    }

    steps.join("; or ")
}

/// Returns the message for a start that did not run the job, if `remarks` has a warning.
pub(crate) fn dropped_start_warning(
    key: &Key,
    start: &ScheduledStart,
    skip_reason: &SkipReason,
    rows: &[Holder],
    remarks: &Remarks,
    now: HostTime,
) -> Option<String> {
    let (problem, step) = match remarks.warning.as_ref()? {
        Warning::Mismatch(mismatch) => describe(mismatch, now),
        Warning::Suspicion(suspected) => {
            let (problem, step) = describe_suspicion(suspected);
            return Some(format!(
                "\"{key}\" did not run here: {problem}; {step}. This is reported only once"
            ));
        }
    };

    let mut served = match (skip_reason, rows.first()) {
        (SkipReason::Done { host, ago, .. }, _) => {
            let ended = format_time_with_zone(now - *ago, now);
            format!("{host} finished it at {ended}")
        }
        (SkipReason::Started { host }, _) => format!("{host} has started it"),
        (_, Some(row)) => format!("{} is running it", row.claimant.host),
        (_, None) => "another host is running it".to_owned(),
    };
    if start.calendar().is_some() {
        let due_at = format_time_with_zone(start.due_at, now);
        served = format!("it was due at {due_at}, and {served}");
    }

    let advice = advice_on_second_run(start);
    Some(format!(
        "\"{key}\" did not run here: {served}; {advice}. MISMATCH: {problem}; do now: {step}"
    ))
}

fn describe_jobs([first, second]: &[JobIdentity; 2]) -> [String; 2] {
    let look_alike = shown_command(&first.command) == shown_command(&second.command);
    let other = if look_alike && first.schema == second.schema {
        format!(
            "a similar command with a different ending (on {})",
            second.host
        )
    } else {
        describe_job(second)
    };
    [describe_job(first), other]
}

fn describe_job(job: &JobIdentity) -> String {
    let command = shown_command(&job.command);
    match &job.schema {
        Some(schema) => format!("{command} (on {}, schema {schema})", job.host),
        None => format!("{command} (on {})", job.host),
    }
}

fn format_utc_offset(seconds: i32) -> String {
    let sign = if seconds < 0 { '-' } else { '+' };
    let minutes = seconds.abs() / 60;
    format!("UTC{sign}{:02}:{:02}", minutes / 60, minutes % 60)
}

/// Returns a value for `--grace` that leaves some room beyond a delay.
fn suggested_grace(delay: Duration) -> String {
    match delay.as_secs() * 11 / 10 {
        seconds @ ..3600 => format!("{}m", seconds.div_ceil(60)),
        seconds => format!("{}h", seconds.div_ceil(3600)),
    }
}
