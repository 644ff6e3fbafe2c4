//! Rules 2 and 6 for `dblock block -- COMMAND`: no job runs while its pause is in force, each pause ends,
//! and a short one causes no message.
//!
//! docs/reference/block.md#a-pause-during-a-command has the limits.

use std::ops::Range;

use super::truth::Truth;
use super::violations::Violations;
use crate::simulation::fleet::log::{DeploymentRun, Severity, Starter, overlap};
use crate::simulation::fleet::scheduler::{HOUR, MINUTE, SECOND};

/// How long a pause lasts without a renewal, at most and at least.
const LAPSES_WITHIN: i64 = 5 * MINUTE;
const LASTS_AT_LEAST: i64 = 4 * MINUTE;

/// How long a runner may take to pause a job again, and how much of a person's block it may replace.
const MOMENT: i64 = 15 * SECOND;

pub(super) fn check(truth: &Truth<'_>, violations: &mut Violations) {
    for (id, deployment) in truth.log.deployments.iter().enumerate() {
        check_no_job_runs(truth, deployment, violations);

        let must_end_by = latest_end(truth, deployment);
        let mut pauses = truth.blocks.iter().filter(|it| it.deployment == Some(id));
        if pauses.any(|pause| pause.life.end > must_end_by) {
            violations.add((6, "a pause does not end"), must_end_by, &truth.job.key);
        }
    }
    check_silence(truth, violations);
}

/// Returns when the command ends, or `--for` does, or else when the wait does.
fn end_of_need(deployment: &DeploymentRun) -> i64 {
    let limit = deployment.spec.limit.unwrap_or(2 * HOUR);
    match &deployment.command {
        Some(command) => command.end.min(command.start + limit),
        None => deployment
            .life
            .end
            .min(deployment.life.start + deployment.spec.wait + MOMENT),
    }
}

/// The pause of a dead runner goes on for a while, unless something else has a hand in it.
fn earliest_end(truth: &Truth<'_>, deployment: &DeploymentRun) -> i64 {
    let end = end_of_need(deployment);
    let is_left_alone = truth.log.deployments.len() == 1
        && truth.log.outages.is_empty()
        && truth.blocks.iter().all(|it| it.deployment.is_some());
    if has_died_in_pause(deployment) && is_left_alone {
        end + LASTS_AT_LEAST
    } else {
        end
    }
}

fn has_died_in_pause(deployment: &DeploymentRun) -> bool {
    deployment.has_died && deployment.life.end <= end_of_need(deployment)
}

fn latest_end(truth: &Truth<'_>, deployment: &DeploymentRun) -> i64 {
    let end = end_of_need(deployment);
    if has_died_in_pause(deployment) || truth.has_outage_in(end - MOMENT..end) {
        end + LAPSES_WITHIN
    } else {
        end + MOMENT
    }
}

fn check_no_job_runs(truth: &Truth<'_>, deployment: &DeploymentRun, violations: &mut Violations) {
    let Some(command) = &deployment.command else {
        return;
    };
    if !is_selected(truth, deployment) {
        return;
    }

    let in_force = command.start..earliest_end(truth, deployment);
    for run in &truth.runs {
        if run.life.start < command.start && run.life.end > command.start {
            violations.add(
                (2, "a deployment begins beside a run"),
                command.start,
                &truth.job.key,
            );
        }
        if in_force.contains(&run.life.start)
            && !may_be_unpaused(truth, deployment.life.start..run.life.start)
        {
            violations.add(
                (2, "a job starts during a deployment"),
                run.life.start,
                &truth.job.key,
            );
        }
    }
}

/// A pattern selects only the jobs that the store knows.
fn is_selected(truth: &Truth<'_>, deployment: &DeploymentRun) -> bool {
    let began = deployment.life.start;
    match deployment.spec.job {
        Some(job) => job == truth.number,
        None => {
            let mut runs = truth.runs.iter();
            runs.any(|run| run.by == Starter::Cron && run.life.start < began)
                && truth.removed_at() > began
        }
    }
}

/// Returns whether the job may be free at the end of a span that begins with the deployment.
fn may_be_unpaused(truth: &Truth<'_>, span: Range<i64>) -> bool {
    let was_unblocked = truth
        .commands("unblock")
        .any(|it| (span.start..=span.end).contains(&it.at));

    // A pause lapses in a long outage, and cannot follow a person's block that ends in any.
    let outages = truth.log.outages.iter().filter(|it| overlap(it, &span));
    let is_long = outages.map(|it| it.end - it.start).sum::<i64>() >= LASTS_AT_LEAST;
    let had_block = truth
        .blocks
        .iter()
        .any(|it| it.deployment.is_none() && overlap(&it.life, &span));
    let has_just_recovered = truth.has_outage_in(span.end - MOMENT..span.end);

    // A command that has taken over a stale pause ends it.
    let was_taken_over = truth.has_outage_in(span.clone())
        && truth.log.deployments.iter().any(|other| {
            other.life.start != span.start
                && (span.end - MOMENT..=span.end).contains(&end_of_need(other))
        });
    was_unblocked || was_taken_over || (has_just_recovered && (is_long || had_block))
}

fn check_silence(truth: &Truth<'_>, violations: &mut Violations) {
    const WORDS: &str = "until a command ends";
    for (mail, _) in truth
        .mails
        .iter()
        .filter(|(mail, _)| mail.text.contains(WORDS))
    {
        violations.add((6, "cron mails a pause"), mail.at, &mail.text);
    }

    let Some(first) = truth.log.deployments.first() else {
        return;
    };
    for sent in truth
        .notifications
        .iter()
        .filter(|it| it.summary.contains(WORDS))
    {
        if sent.severity == Severity::Info && sent.at < first.life.start + 15 * MINUTE {
            violations.add((6, "a short pause is announced"), sent.at, &sent.summary);
        }
    }
}
