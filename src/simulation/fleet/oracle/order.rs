//! Rule 7: a job runs on the first host in the order that starts it on time and can reach the store.
//!
//! The order is that of the hosts' numbers, with `--prefer` or without. No scenario has `--prefer ''`.

use super::truth::Truth;
use super::violations::Violations;
use crate::simulation::fleet::log::{Run, SimulatedRunState, Start, Starter, overlap};
use crate::simulation::fleet::scheduler::{HOUR, MINUTE, SECOND};

/// How far apart the hosts' crons start an entry.
const CRON_JITTER: i64 = 2 * SECOND;
/// How long a host may take to notice that the store is back.
const RETRY_TIME: i64 = 5 * SECOND;
/// The longest delay of a host.
const LONGEST_DELAY: i64 = 30 * SECOND;

pub(super) fn check(truth: &Truth<'_>, violations: &mut Violations) {
    for due in &truth.dues {
        // A takeover goes to whichever standby is next in the queue.
        let Some(run) = truth.runs_for(due.at).next() else {
            continue;
        };
        let winner = &truth.log.starts[run.start];
        if run.by != Starter::Cron || !has_order(truth, run, winner) {
            continue;
        }

        let mut rivals = truth.starts.iter();
        if let Some(rival) = rivals.find(|it| should_have_run(truth, it, run, winner)) {
            let kind = kind_of_breach(truth, rival, run);
            violations.add((7, kind), run.life.start, &truth.job.key);
        }
    }
}

fn kind_of_breach(truth: &Truth<'_>, rival: &Start, run: &Run) -> &'static str {
    if truth.has_outage_in(rival.life.start..run.life.start) {
        "a later host gets the job after an outage"
    } else if truth.job.preferred_hosts > 0 {
        "a later host gets the job despite a list"
    } else if missed_due_times(truth, rival) != Some(0) {
        "a later host gets the job after the first has missed a start"
    } else {
        "a later host gets the job"
    }
}

/// Returns whether the manual promises any order for a run.
fn has_order(truth: &Truth<'_>, run: &Run, winner: &Start) -> bool {
    let Some(due) = truth.dues.iter().find(|due| due.at == winner.due) else {
        return false;
    };
    let (started, now) = (winner.life.start, run.life.start);

    // docs/schedules.md#keep-jobs-on-one-host: there is no order in the last minutes of the grace or of the wait.
    let last_minutes = (due.grace / 2).min(5 * MINUTE) + LONGEST_DELAY;
    let is_grace_ending = (0..last_minutes).contains(&(due.at + due.grace - started));
    let end_of_wait = started
        .midpoint(due.next)
        .min(truth.job.wait.map_or(i64::MAX, |wait| due.at + wait));
    let is_wait_ending = end_of_wait - now < 10 * SECOND + LONGEST_DELAY;

    // Not in the manual: the queue of a real store keeps the order, but that of the simulated one does not.
    let waiting = started - CRON_JITTER..now;
    let was_blocked = truth.blocks.iter().any(|it| overlap(&it.life, &waiting));
    let was_busy = truth.runs.iter().any(|other| {
        let lease_left = if other.is_recorded {
            0
        } else {
            truth.job.effective_ttl()
        };
        other.start != run.start
            && overlap(&(other.life.start..other.life.end + lease_left), &waiting)
    });

    // docs/reference/retire.md#dblock-retire: the next run of a retired job starts afresh.
    let is_new_job = truth.removed_at() < now;
    // A host with a wrong clock does not start the job on time.
    let has_wrong_clock = truth.clock_error(now) > 0;
    !(is_grace_ending || is_wait_ending || was_blocked || was_busy || is_new_job || has_wrong_clock)
}

/// Returns whether `rival` came before the host that has got the run, and was ready for it.
fn should_have_run(truth: &Truth<'_>, rival: &Start, run: &Run, winner: &Start) -> bool {
    let now = run.life.start;
    // docs/reference/run-schedules.md#preferred-hosts: hosts after the third place start together.
    let comes_first = rival.host < winner.host && rival.host < 3;
    let is_on_time = rival.by == Starter::Cron
        && rival.due == winner.due
        && rival.life.start <= winner.life.start + CRON_JITTER;
    let is_waiting = rival.life.end >= now;
    let mut lockouts = truth.log.lockouts.iter();
    let is_locked_out = rival.host == 0 && lockouts.any(|it| overlap(it, &(now - RETRY_TIME..now)));
    if !comes_first || !is_on_time || !is_waiting || is_locked_out {
        return false;
    }

    // docs/schedules.md#keep-jobs-on-one-host: without a list, a new job or host joins the order after its first start.
    let is_listed = rival.host < truth.job.preferred_hosts;
    is_listed
        || (has_joined(truth, rival) && has_joined(truth, winner) && !shares_place(truth, rival))
}

/// docs/reference/run-schedules.md#when-hosts-come-and-go: missing hosts count as one, so a host that returns while an earlier
/// one is still missing starts together with the next.
fn shares_place(truth: &Truth<'_>, start: &Start) -> bool {
    let has_missed_start = |host| {
        let own = Start {
            host,
            ..start.clone()
        };
        missed_due_times(truth, &own) != Some(0)
    };
    has_missed_start(start.host) && (truth.job.preferred_hosts..start.host).any(has_missed_start)
}

/// docs/reference/run-schedules.md#when-hosts-come-and-go: a host that has missed eight due times is new again, and so is a
/// missing one that was seen only once. A job notes its hosts at most once an hour.
fn has_joined(truth: &Truth<'_>, start: &Start) -> bool {
    let mut seen = earlier_starts(truth, start).map(|it| it.life.start);
    let first = seen.next();
    let was_seen_twice = first.is_some_and(|first| seen.any(|at| at > first + HOUR + MINUTE));
    missed_due_times(truth, start).is_some_and(|count| count == 0 || (count < 8 && was_seen_twice))
}

/// Returns how many due times a host has missed since its previous start, if it had one.
fn missed_due_times(truth: &Truth<'_>, start: &Start) -> Option<usize> {
    let previous = earlier_starts(truth, start).last()?;
    let between = previous.due + 1..start.due;
    let missed = truth.dues.iter().filter(|due| between.contains(&due.at));
    Some(missed.count())
}

/// Returns a host's earlier starts that the store knows of. It learns of a start when that is over.
fn earlier_starts<'a>(truth: &'a Truth<'_>, start: &'a Start) -> impl Iterator<Item = &'a Start> {
    truth.starts.iter().copied().filter(|it| {
        let end = it.life.end;
        let was_interrupted = truth.runs.iter().any(|run| {
            (run.host, run.due) == (it.host, it.due) && run.end == SimulatedRunState::Interrupted
        });
        it.host == start.host
            && it.by == Starter::Cron
            && it.status.is_some()
            && end < start.life.start - CRON_JITTER
            && !was_interrupted
            && !truth.log.is_cut_off(it.host, &(end - RETRY_TIME..end))
            && !truth.is_forgotten(end, start.life.end)
    })
}
