//! Rule 3: a job that stays failed, hung or unstarted is critical by the first alert round after the
//! manual's limit. Nothing else is.

use super::truth::{TTL, Truth};
use super::verdict::Verdict;
use crate::simulation::fleet::cron::DueTime;
use crate::simulation::fleet::log::{Notification, Run, RunEnd, Severity, Starter};
use crate::simulation::fleet::scheduler::{DAY, HOUR, MINUTE, SECOND};

pub(super) fn check(truth: &Truth<'_>, verdict: &mut Verdict) {
    let mut rounds = Vec::from_iter(truth.log.rounds.iter().map(|round| round.at));
    rounds.dedup();
    for at in rounds.into_iter().filter(|at| *at < truth.removed_at()) {
        if truth.open_incident(at) != Some(Severity::Critical)
            && let Some(kind) = need_for_a_person(truth, at)
        {
            verdict.add(
                (3, kind),
                at,
                format!("{} is not critical after this round", truth.job.key),
            );
        }
    }
    for page in truth
        .notifications
        .iter()
        .filter(|it| it.severity == Severity::Critical)
    {
        if let Some(kind) = lack_of_grounds(truth, page) {
            verdict.add((3, kind), page.at, &page.summary);
        }
    }
}

/// Returns why the job has to be critical at a moment.
fn need_for_a_person(truth: &Truth<'_>, now: i64) -> Option<&'static str> {
    let period = truth.job.period;
    // dblock-run(1): "until any run of the key succeeds". An interval counts from the end of that run.
    let is_open = |due: &&&DueTime| {
        let from = if truth.job.is_interval || due.follows_edit {
            due.at - period
        } else {
            due.at - MINUTE
        };
        !truth.is_settled_in(from - truth.clock_error(now)..now)
    };
    let mut overdue = truth
        .dues
        .iter()
        .filter(|due| due.at + due.grace + MINUTE < now)
        .filter(is_open);
    let is_excused = |due: &DueTime| {
        // dblock-alert(1): "The due times that the job misses because of the block do not count as trouble."
        truth.has_maintenance_in(due.at - if truth.job.is_interval { period } else { 0 }..now)
            // dblock-alert(1): after an outage, a job "gets time to recover: until its next due time and
            // grace, if that is within an hour, or else an hour if its hosts may still be waiting".
            || truth.has_outage_in(now - HOUR - due.grace.min(HOUR) - 10 * MINUTE..now)
            // Not in the manual: a host that was off takes the outage to have lasted until its `store-up`.
            || truth.log.notifications.iter().any(|it| it.event == "store-up" && (now - HOUR - due.grace.min(HOUR)..=now).contains(&it.at))
            // dblock-alert(1): after a restore, it "becomes critical if the job then fails, or misses its
            // next due time".
            || truth.has_restore_in(due.at - MINUTE..now)
            // jobs.md: a declaration "records the new schedule in the store, so the job does not become
            // overdue at its old time".
            || truth.dues.iter().any(|it| it.follows_edit && it.at > due.at && it.at - 2 * period < now)
    };
    overdue.find(|due| !is_excused(due))?;
    match truth.run_at(now) {
        Some(run) if now - run.life.start <= truth.time_limit(run, |_, _| true) + MINUTE => None,
        Some(_) => Some("a job that hangs is not critical"),
        // A host that has died looks alive until its lease has expired.
        None if truth
            .last_run_ended_by(now)
            .is_some_and(|run| now - run.life.end <= TTL) =>
        {
            None
        }
        None => Some("an overdue job is not critical"),
    }
}

/// Returns what is wrong with a critical notification, if it has no grounds.
fn lack_of_grounds(truth: &Truth<'_>, page: &Notification) -> Option<&'static str> {
    let now = page.at;
    // dblock-alert(1): a job that fails on and off still gets its "daily reminder".
    let has_failed_lately = || {
        truth
            .runs
            .iter()
            .any(|run| !is_known_success(run) && (now - 13 * HOUR..now).contains(&run.life.end))
    };
    let is_reminder = page.event == "reminder" && has_failed_lately();
    // jobs.md: a job that is removed and not retired "is reported as NOT TRIED".
    let is_unretired = truth.removed_at() < now
        && !truth
            .commands("retire")
            .any(|it| it.at < now && !truth.is_forgotten(it.at, now));
    // dblock-retire(1): "A run in progress keeps its lease, and still records how it ends."
    let is_unretired = is_unretired
        || truth
            .last_run_ended_by(now)
            .is_some_and(|run| run.life.end > truth.removed_at());
    if is_reminder
        || is_unretired
        || has_failed(truth, now)
        || is_stuck(truth, page)
        || is_overdue(truth, page)
    {
        return None;
    }
    // alerts.md: "A host without the file, such as a new one, reports each job as it finds it."
    if let Some(restore) = truth
        .log
        .restores
        .iter()
        .rfind(|it| it.end <= now && !truth.is_settled_in(it.end..now))
    {
        let mut lost = truth
            .successes()
            .filter(|run| truth.is_forgotten(run.life.end, now));
        let has_seen_it = lost
            .next_back()
            .is_some_and(|run| truth.remembers(page.host, run.life.end..restore.end, now));
        return has_seen_it.then_some("a success that a restore has lost is critical");
    }
    Some(match truth.run_at(now) {
        Some(_) => "a healthy run is critical",
        None if truth.has_maintenance_in(now - truth.job.period..now) => "maintenance is critical",
        None => "a healthy job is critical",
    })
}

/// jobs.md: a run is interrupted although it "has succeeded, if the store was unreachable from then until
/// its lease expired".
fn is_known_success(run: &Run) -> bool {
    run.end == RunEnd::Succeeded && run.is_recorded
}

fn has_failed(truth: &Truth<'_>, now: i64) -> bool {
    let is_resolved = |run: &Run| {
        truth
            .commands("resolve")
            .any(|it| (run.life.end..now).contains(&it.at) && !truth.is_forgotten(it.at, now))
    };
    truth
        .last_run_ended_by(now)
        .is_some_and(|run| !is_known_success(run) && !is_resolved(run))
}

fn is_stuck(truth: &Truth<'_>, page: &Notification) -> bool {
    let Some(run) = truth.run_at(page.at) else {
        return false;
    };
    // alerts.md: STUCK is only a warning "while the run is within its grace". upgrading.md: 0.2.2 "still
    // sends STUCK and FAILING as critical".
    let is_past_grace = |due: &&DueTime| due.at <= run.life.start && page.at > due.at + due.grace;
    let mut dues = truth
        .dues
        .iter()
        .filter(|due| due.next > run.life.start || !truth.is_settled_in(due.at..page.at));
    let is_late =
        dues.any(is_past_grace) || run.by != Starter::Cron || truth.clock_error(page.at) > 0;
    is_slow(truth, run, page.at) && (is_late || truth.is_oldest_version(page.host))
}

fn is_slow(truth: &Truth<'_>, run: &Run, now: i64) -> bool {
    // dblock-status(1): "The last 20 successes count as recent, and so do all those of the last eight days."
    let is_recent = |age: usize, it: &Run| {
        it.is_recorded
            && !truth.is_forgotten(it.life.end, now)
            && (age < 20 || now - it.life.end < 8 * DAY)
    };
    now - run.life.start + SECOND > truth.time_limit(run, is_recent)
}

fn is_overdue(truth: &Truth<'_>, page: &Notification) -> bool {
    let (now, period) = (page.at, truth.job.period);
    let is_open = |due: &&&DueTime| {
        let has_success = truth.successes().any(|run| {
            run.is_recorded && run.life.end <= now && (run.due == due.at || run.life.end >= due.at)
        });
        !has_success
            && truth
                .resolved_at(due)
                .is_none_or(|at| at > now || truth.is_forgotten(at, now))
    };
    // An interval counts from the last success, which a person or a wrong clock may have brought forward.
    let last_end = truth
        .successes()
        .rfind(|run| run.life.end <= now)
        .map_or(now, |run| run.life.end);
    let has_interval_passed = truth.job.is_interval
        && truth.run_at(now).is_none()
        && now - last_end > period + truth.job.grace.unwrap_or(period / 4);
    let mut overdue = truth
        .dues
        .iter()
        .filter(|due| due.at + due.grace < now)
        .filter(is_open);
    let is_excused = |due: &DueTime| {
        // alerts.md: a block with --for gives "info at the beginning and at the end".
        let is_maintenance = truth.runs_for(due.at).next().is_none()
            && truth.blocks.iter().any(|it| {
                it.is_announced
                    && it.life.contains(&due.at)
                    && !truth.is_forgotten(it.life.start, now)
                    && it.life.end > now.min(due.at + period / 2)
            });
        // dblock-status(1): a job is LATE "because its run began late".
        let is_under_way = truth
            .run_at(now)
            .is_some_and(|run| run.life.start < due.at + due.grace.min(period / 2));
        is_maintenance || is_under_way
    };
    overdue.any(|due| !is_excused(due))
        || (has_interval_passed
            && !truth.has_maintenance_in(now - period..now)
            && !truth.is_settled_in(last_end + 1..now))
}
