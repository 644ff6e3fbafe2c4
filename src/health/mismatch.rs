//! The messages that describe a mismatch between `--every`, the scheduler and the hosts.

use std::time::Duration;

use crate::lock::{Holder, Key, millis};
use crate::masking::shown_command;
use crate::output::text::{format_duration, format_time_with_zone};
use crate::records::JobIdentity;
use crate::records::variants::Suspicion;
use crate::schedule::{Mismatch, Remarks, ScheduledStart, SkipReason, Warning};
use crate::system::moment::HostTime;

/// What to do about a mismatch.
struct MismatchStep {
    text: String,
    suggests_grace: bool,
}

impl MismatchStep {
    fn without_grace(text: impl Into<String>) -> Self {
        Self {
            text: text.into(),
            suggests_grace: false,
        }
    }
}

/// Returns the problem and the next step. `old_host` is a host whose dblock is too old for `--grace`.
pub(super) fn describe(
    mismatch: &Mismatch,
    old_host: Option<&str>,
    now: HostTime,
) -> (String, String) {
    let (problem, step) = problem_and_step(mismatch, now);
    if step.suggests_grace {
        (problem, with_upgrade_note(step.text, old_host))
    } else {
        (problem, step.text)
    }
}

/// Adds "upgrade dblock first" to the advice to use `--grace`. An old dblock rejects that option,
/// so the job would stop running on `old_host`.
pub(super) fn with_upgrade_note(advice: String, old_host: Option<&str>) -> String {
    match old_host {
        Some(host) => {
            format!(
                "{advice} (upgrade dblock on {host} first, because the version there does not \
                support --grace)"
            )
        }
        None => advice,
    }
}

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

fn problem_and_step(mismatch: &Mismatch, now: HostTime) -> (String, MismatchStep) {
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
            (problem, MismatchStep::without_grace(step))
        }
        Mismatch::Clock { host, skew } => {
            let difference = format_duration(millis(skew.saturating_abs()));
            let side = if *skew > 0 { "ahead of" } else { "behind" };
            let problem = format!("the clock on {host} is {difference} {side} the store's clock");
            let step = format!(
                "synchronize the clock on {host}; to compare it with the store's clock, run \
                 'dblock doctor' on that host"
            );
            (problem, MismatchStep::without_grace(step))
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
            let (what, step) = if *have_same_fields {
                let step = MismatchStep::without_grace(
                    "set the same time zone on all hosts, or in all of their crontabs",
                );
                ("time zone", step)
            } else {
                let step = MismatchStep::without_grace(
                    "update the crontab on the host that has the old time; to run the job at both \
                     times, list both schedules in --every, separated by ';'",
                );
                ("schedule", step)
            };
            let problem = format!(
                "the hosts disagree about the {what}, so each of them runs the job: \
                 {hosts_and_times}"
            );
            (problem, step)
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

fn advice_for_start_times(
    delay: Option<Duration>,
    are_late: bool,
    offset: Option<i32>,
) -> MismatchStep {
    let Some(delay) = delay else {
        return MismatchStep::without_grace(
            "either make --every match the scheduler, or start the job at the same times on all \
             hosts and put those times in --every as a cron expression",
        );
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

    MismatchStep {
        text: steps.join("; or "),
        suggests_grace: may_be_late,
    }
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
        Warning::Mismatch(mismatch) => describe(mismatch, remarks.old_host.as_deref(), now),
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
        (_, Some(row)) => format!("{} is running it", row.claimant.host),
        (_, None) => "another host is running it".to_owned(),
    };
    if start.calendar().is_some() {
        let due_at = format_time_with_zone(start.due_at, now);
        served = format!("it was due at {due_at}, and {served}");
    }

    Some(format!(
        "\"{key}\" did not run here: {served}; leave out --every to run it now. MISMATCH: \
         {problem}; do now: {step}"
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_step_with_grace_asks_for_an_upgrade() {
        let late_by = |seconds: Option<u64>| Mismatch::Starts {
            starts: Vec::new(),
            delay: seconds.map(Duration::from_secs),
            are_late: true,
            offset: None,
        };
        let hosts = |have_same_fields| Mismatch::Hosts {
            runs: Vec::new(),
            have_same_fields,
        };

        for (mismatch, suggests_grace) in [
            (late_by(None), false),
            (late_by(Some(10)), false),
            (late_by(Some(600)), true),
            (hosts(true), false),
            (hosts(false), false),
        ] {
            let (_, step) = describe(&mismatch, Some("web1"), HostTime::from_unix_millis(0));
            assert_eq!(step.contains("add --grace"), suggests_grace, "{step}");
            assert_eq!(step.contains("on web1 first"), suggests_grace, "{step}");
        }
    }
}
