//! The phrases that all commands share: who holds a key, who is next, why a job did not run.

use std::time::Duration;

use super::suggester::command_for_key;
use super::text::{format_duration, format_time_from_now, format_time_with_zone, sanitize};
use crate::lock::{Claimant, Holder, HolderDisplay, Key, Kind, State, Waiter, foremost};
use crate::masking::shown_command;
use crate::problem::{Problem, problem};
use crate::records::{Job, Mark, MarkKind, Missed, Restart};
use crate::schedule::{Every, MISSED_MAX, ScheduledStart, SkipReason};
use crate::store::{Place, StoreError};
use crate::system::clock;
use crate::system::moment::HostTime;

/// Explains why this host does not run a scheduled job.
pub(crate) fn explain_skip(
    key: &Key,
    start: &ScheduledStart,
    skip_reason: &SkipReason,
    holders: &[Holder],
) -> Problem {
    match skip_reason {
        SkipReason::Done {
            host,
            ago,
            next_in,
            skipped_for,
        } => {
            let now = clock::host_time();
            let ended = format_time_with_zone(now - *ago, now);
            let next = match start.every {
                Every::Calendar(_) => format_time_with_zone(start.next, now),
                Every::Interval(_) => format!(
                    "{} (but will run if started after {})",
                    format_time_from_now(*next_in),
                    format_time_from_now(*skipped_for)
                ),
            };
            let advice = advice_on_second_run(start);
            problem!(
                "\"{key}\" was already done by {host} at {ended}, and is due again at {next}",
                "{advice}"
            )
        }
        SkipReason::Running => explain_busy(key, holders).into(),
        SkipReason::Started { host } => {
            let at = format_time_with_zone(start.due_at, clock::host_time());
            problem!("\"{key}\" was due at {at}, and has already been started on {host}")
        }
        SkipReason::Overrun => explain_not_run(key, start, explain_busy(key, holders)),
        SkipReason::OutOfTries(count) => {
            let why = problem!(
                "it has reached the --tries limit (attempts so far: {count})",
                "add --trigger manual to run it now"
            );
            explain_not_run(key, start, why)
        }
        SkipReason::AlreadyStarted { host } if start.trigger.rerun().is_some() => {
            let why = problem!(
                "it was already started on {host}, and must not start twice for one due time",
                "check how far it got, and add --despite-at-most-once if it is safe to repeat"
            );
            explain_not_run(key, start, why)
        }
        SkipReason::AlreadyStarted { host } => {
            let status = command_for_key("status", key);
            let why = problem!(
                "it was already started on {host}, and --at-most-once does not allow a second run",
                "see '{status}'"
            );
            explain_not_run(key, start, why)
        }
        SkipReason::TooLate => {
            let why = problem!(
                "the run would start later than --wait allows",
                "add --trigger manual to run it now"
            );
            explain_not_run(key, start, why)
        }
        SkipReason::OutsidePeriod
            if start.trigger.rerun().is_some() && start.time_until_period().is_some() =>
        {
            let at = format_time_with_zone(start.due_at, clock::host_time());
            problem!("it is too late to rerun \"{key}\", because it is due again at {at}")
        }
        SkipReason::OutsidePeriod => explain_held_up(key, start),
        SkipReason::BeforeDeclaration => {
            let why = problem!(
                "the job was declared after that time, so it may already have run without dblock",
                "if it has not, add --trigger manual to run it now"
            );
            explain_not_run(key, start, why)
        }
        SkipReason::HeldBack(why) => {
            let status = command_for_key("status", key);
            explain_not_run(key, start, problem!("{why}", "see '{status}'"))
        }
        SkipReason::Retired => {
            problem!("this run was skipped because \"{key}\" was retired while it was waiting")
        }
        SkipReason::Resolved { by } => {
            let advice = advice_on_second_run(start);
            problem!(
                "this run was skipped because {by} marked \"{key}\" as resolved",
                "{advice}"
            )
        }
    }
}

/// Says how to run a job whose due time has been dealt with, unless a second run could do harm.
pub(crate) fn advice_on_second_run(start: &ScheduledStart) -> &'static str {
    if start.may_overlap() {
        "each due time starts only once"
    } else if start.is_for_at_most_once_job() {
        "the job has --at-most-once, so it must not run again for this due time"
    } else if start.trigger.rerun().is_some() {
        "add --force to run it again"
    } else {
        "leave out --every to run it now"
    }
}

/// Reports that an overlapping run could not begin in its own period.
pub(crate) fn explain_held_up(key: &Key, start: &ScheduledStart) -> Problem {
    let why = problem!("it was held up until too close to the next due time");
    explain_not_run(key, start, why)
}

/// Reports that this host has given up on a due time.
pub(crate) fn explain_not_run(
    key: &Key,
    start: &ScheduledStart,
    why: impl Into<Problem>,
) -> Problem {
    let at = format_time_with_zone(start.due_at, clock::host_time());
    problem!("\"{key}\" was due at {at} and did not run here: ").then(why)
}

/// Reports that a scheduled job is still waiting for the store.
pub(crate) fn explain_not_run_yet(key: &Key, start: &ScheduledStart, error: &StoreError) -> String {
    let at = format_time_with_zone(start.due_at, clock::host_time());
    format!("\"{key}\" was due at {at} and is still waiting for the store: {error}")
}

/// Describes a due time whose job was started again.
pub(crate) fn describe_restart(restart: &Restart, now: HostTime) -> String {
    let due = format_time_with_zone(restart.due, now);
    let from = on_host_phrase(restart.from.as_deref());
    let to = on_host_phrase(restart.to.as_deref());
    format!("the run due at {due} was interrupted{from}, and started again{to}")
}

fn on_host_phrase(host: Option<&str>) -> String {
    match host {
        Some(host) => format!(" on {host}"),
        None => String::new(),
    }
}

/// Explains why `--once` or `--order` does not run a job.
pub(crate) fn explain_once_or_order_skip(mark: &Mark) -> String {
    let key = &mark.key;
    let who = mark.setter.describe_process();
    let ago = format_duration(mark.age);
    let note = note_suffix(&mark.setter);

    match mark.kind {
        MarkKind::Done => format!(
            "this run was skipped because \"{key}\" was done {ago} ago by \
            {who}{note}"
        ),
        MarkKind::Started(number) => format!(
            "this run was skipped because a newer run of \"{key}\" (--order {number}) was started \
             {ago} ago by {who}{note}"
        ),
    }
}

/// Explains why a key is busy. `holders` are the rows that prevent a grant.
pub(crate) fn explain_busy(key: &Key, holders: &[Holder]) -> String {
    let Some(row) = foremost(holders) else {
        return format!("\"{key}\" was held until a moment ago");
    };

    let who = HolderDisplay(row);
    let note = note_suffix(&row.claimant);
    let slots = row.slots;
    let held = format_duration(row.held);
    let left = format_duration(row.remaining);
    let by = format!("for {held} by {who}");
    let health = describe_lease_health(row);
    let closed = format!("is closed for another {left}");

    let state = match row.state {
        _ if row.is_settling() => format!("cannot be granted for another {left}"),
        State::Held if row.is_intent() => {
            format!("will go to {who} once the shared holders have finished")
        }
        State::Held if row.is_shared() => {
            match holders.iter().filter(|row| row.is_shared()).count() {
                1 => format!("has been held in shared mode {by}, {health}"),
                count => format!(
                    "has {count} shared holders, and one of their leases has been \
                    held {by}, {health}"
                ),
            }
        }
        State::Held | State::Expired if slots > 1 && holders.len() > 1 => {
            return format!(
                "all {slots} slots of \"{key}\" are in use, and one of them has been \
                held {by}, {health}{note}"
            );
        }
        State::Held | State::Expired => format!("has been held {by}, {health}"),
        State::Revoked => match &row.revocation {
            Some(revoked) => format!(
                "has been held {by}, but the lease will end within {left} \
                because it was {revoked}"
            ),
            None => format!(
                "has been held {by}, but the lease will end within {left} because it \
                was revoked"
            ),
        },
        State::Closing => format!(
            "{closed} because it was recently held by {who}, which acquired \
            it {held} ago"
        ),
        State::Done => {
            format!(
                "{closed} because the job was already done by {who}, which acquired the lock \
                {held} ago"
            )
        }
        State::Blocked if row.has_no_end() => format!("has been blocked {by}"),
        State::Blocked if row.is_pause() => format!("has been paused {by}, until a command ends"),
        State::Blocked => {
            format!("has been blocked {by}, and will stay blocked for another {left}")
        }
    };

    format!("\"{key}\" {state}{note}")
}

/// Says why `dblock rerun` does not wait for the pause of a command.
pub(crate) fn explain_rerun_in_pause(pause: &Holder) -> String {
    let obstacle = explain_busy(&pause.grant.key, std::slice::from_ref(pause));
    format!("{obstacle}; try again after that")
}

fn describe_lease_health(row: &Holder) -> String {
    match (row.state, row.kind) {
        (State::Expired, _) => "but the lease has expired".to_owned(),
        (_, Kind::Run) => {
            let silent = format_duration(row.time_since_renewal());
            let command = shown_command(&row.claimant.command);
            format!("which was alive {silent} ago and is running {command}")
        }
        // Nothing renews a lease that is held by hand, so only its end matters.
        (_, Kind::Acquire | Kind::Block) => format!("with {} left", format_duration(row.remaining)),
    }
}

/// The short form of [`explain_busy`], for a sentence that already names the key.
pub(crate) fn describe_obstacle(row: &Holder) -> String {
    let host = &row.claimant.host;
    let held = format_duration(row.held);
    match row.state {
        State::Held | State::Revoked => format!("held by {host}, which acquired it {held} ago"),
        State::Expired => format!("the lease held by {host} has expired"),
        State::Closing | State::Done => format!("closed after a run on {host}"),
        State::Blocked => format!("blocked by a user on {host}, who set the block {held} ago"),
    }
}

/// The form of [`explain_busy`] for rows that were read some time `ago`. It gives times of day instead
/// of ages, because the ages have grown since, or the key has another holder.
pub(crate) fn explain_busy_as_last_seen(key: &Key, holders: &[Holder], ago: Duration) -> String {
    let Some(row) = foremost(holders) else {
        return explain_busy(key, holders);
    };

    let who = HolderDisplay(row);
    let now = clock::host_time();
    let since = format_time_with_zone(now - ago - row.held, now);
    let end = format_time_with_zone(now - ago + row.remaining, now);

    let state = match row.state {
        _ if row.is_settling() => format!("unavailable until {end}"),
        State::Held if row.is_intent() => format!("about to go to {who}"),
        State::Held | State::Revoked | State::Expired if row.kind == Kind::Run => {
            let command = shown_command(&row.claimant.command);
            format!("held by {who} since {since}, running {command}")
        }
        State::Held | State::Revoked | State::Expired => format!("held by {who} since {since}"),
        State::Closing | State::Done => format!("closed until {end} after a run by {who}"),
        State::Blocked if row.has_no_end() => format!("blocked by {who} since {since}"),
        State::Blocked => format!("blocked by {who} until {end}"),
    };

    let ago = format_duration(ago);
    let note = note_suffix(&row.claimant);
    format!("when last seen {ago} ago, \"{key}\" was {state}{note}")
}

/// Adds a waiter's position in the queue to the `obstacle` that it is waiting for.
pub(crate) fn with_queue_position(obstacle: &str, place: Option<Place>) -> String {
    match place {
        Some(Place { ahead, waiting }) => {
            let position = ahead + 1;
            let length = waiting.max(position);
            format!("{obstacle}; waiting at position {position} of {length}")
        }
        None => format!("{obstacle}; waiting"),
    }
}

/// Names the next holder of a key, given the first waiter. `has_had_only_start` says whether a job with
/// `--at-most-once` has begun its run for the current due time.
pub(crate) fn describe_successor(
    key: &Key,
    rows: &[Holder],
    next: Option<&Waiter>,
    has_had_only_start: bool,
) -> String {
    let is_blocked = rows
        .iter()
        .any(|row| row.state == State::Blocked && row.grant.key == *key);
    if is_blocked {
        return "the key stays blocked".to_owned();
    }

    match next {
        Some(_) if has_had_only_start => {
            "--at-most-once allows no second start for this due time".to_owned()
        }
        Some(waiter) => format!("{} is next in line", waiter.host),
        None => "nobody is waiting".to_owned(),
    }
}

/// Describes a lease that is being removed, in enough detail to identify it later.
pub(crate) fn describe_removed_lease(row: &Holder) -> String {
    let grant = &row.grant;
    let held = format_duration(row.held);
    let note = note_suffix(&row.claimant);

    let mut text = format!(
        "\"{}\" held by {}, granted {held} ago",
        grant.key,
        HolderDisplay(row)
    );
    if !row.claimant.command.is_empty() {
        text += &format!(", running {}", shown_command(&row.claimant.command));
    }
    text += &format!("{note}, owner {}, token {}", grant.owner, grant.token);
    sanitize(&text)
}

pub(crate) fn user_at_host(who: &Claimant) -> String {
    format!("{}@{}", who.user, who.host)
}

/// Returns ` (the holder's note)`, or nothing.
pub(crate) fn note_suffix(who: &Claimant) -> String {
    match &who.note {
        Some(note) => format!(" ({note})"),
        None => String::new(),
    }
}

/// Returns the time of day at which a row's state ends. A pause has none, because it is renewed.
pub(crate) fn format_end_time(row: &Holder, now: HostTime) -> String {
    if row.is_pause() {
        return "a command ends".to_owned();
    }
    format_time_with_zone(now + row.remaining, now)
}

/// Returns `at TIME`, or `at 3 due times from TIME to TIME`.
pub(crate) fn format_missed_times(missed: Missed, now: HostTime) -> String {
    let first = format_time_with_zone(missed.first, now);
    let last = format_time_with_zone(missed.last, now);
    match missed.count {
        1 => format!("at {first}"),
        count if count == MISSED_MAX as u64 => {
            format!("at {count} or more due times from {first} to {last}")
        }
        count => format!("at {count} due times from {first} to {last}"),
    }
}

/// Returns how often a job is due: `every 1d`, or `every '0 2 * * *'`.
pub(crate) fn format_frequency(schedule: &Job) -> String {
    match &schedule.times.calendar {
        Some(calendar) => format!("every '{}'", calendar.fields()),
        None => format!("every {}", format_duration(schedule.interval())),
    }
}
