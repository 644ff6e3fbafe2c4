//! Messages about locks and runs: who holds a key, and why a run ended.

use std::fmt::{self, Display};
use std::time::Duration;

use super::text::{after, moment_in_zone, now, plain, rough};
use crate::job::outcome::Outcome;
use crate::lease::Loss;
use crate::lock::{Due, Every, Excuse, Holder, Key, Kind, State, Who, foremost, to_millis};
use crate::store::Place;
use crate::system::processes::Ended;

/// Returns why a run under `key` ended, if its exit status does not say it. `timeout`
/// is the time limit of the job.
#[must_use]
pub(crate) fn why_ended(key: &Key, timeout: Duration, outcome: &Outcome) -> Option<String> {
    let stopped = |ended: &Option<Ended>| match ended {
        Some(ended) => format!("was stopped: {ended}"),
        None => "could not be killed completely".to_owned(),
    };
    Some(match outcome {
        Outcome::Ended(_) | Outcome::Interrupted(_) => return None,
        Outcome::Lost(Loss::Revoked(revocation), ended) => {
            format!("\"{key}\" was {revocation}; the job {}", stopped(ended))
        }
        Outcome::Lost(loss, ended) => {
            format!("\"{key}\" was lost: {loss}; the job {}", stopped(ended))
        }
        Outcome::Timeout(ended) => format!(
            "the job under \"{key}\" took longer than {} and was stopped: {ended}",
            humantime::format_duration(timeout)
        ),
        Outcome::NotStarted(fault) => fault.text.clone(),
        Outcome::Unseen => format!("the job under \"{key}\" ended, but its exit status is unknown"),
        Outcome::Unproven(why) => {
            format!("the lease on \"{key}\" could not be confirmed, no job was started: {why}")
        }
    })
}

/// Explains why this host does not run a scheduled job.
pub(crate) fn excused(key: &Key, due: &Due, excuse: &Excuse, holders: &[Holder]) -> String {
    let held_by = HeldBy { key, holders };
    match excuse {
        Excuse::Done { host, ago, next_in } => {
            let ended = moment_in_zone(now().saturating_sub_unsigned(to_millis(*ago)), now());
            let next = match due.every {
                Every::Calendar(_) => moment_in_zone(due.next, now()),
                Every::Interval(length) => format!(
                    "{} (a start after {} runs it)",
                    after(*next_in),
                    after(next_in.saturating_sub(length / 2))
                ),
            };
            format!(
                "\"{key}\" was already done by {host} at {ended}, due again at {next}; leave out \
                 --every to run it now"
            )
        }
        Excuse::Running => held_by.to_string(),
        Excuse::Overrun => not_run(key, due, &held_by.to_string()),
        Excuse::OutOfTries(count) => not_run(
            key,
            due,
            &format!("its tries have failed ({count}); leave out --tries to run it now"),
        ),
    }
}

/// Says that this host has given up on a due time, and why.
pub(crate) fn not_run(key: &Key, due: &Due, why: &str) -> String {
    format!(
        "\"{key}\" was due at {} and did not run here: {why}",
        moment_in_zone(due.at, now())
    )
}

/// Says why a key is not available: who holds it and for how long, or what keeps it
/// closed.
pub(crate) struct HeldBy<'a> {
    /// The key.
    pub key: &'a Key,
    /// The rows that prevent a grant.
    pub holders: &'a [Holder],
}

impl Display for HeldBy<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = self.key;
        let Some(row) = foremost(self.holders) else {
            return write!(f, "\"{key}\" was held until a moment ago");
        };
        let who = Who(row);
        let (held, left) = (rough(row.held), rough(row.remaining));
        match row.state {
            _ if row.is_settling() => write!(f, "\"{key}\" cannot be granted for another {left}")?,
            State::Held | State::Expired if self.holders.len() > 1 => write!(
                f,
                "all {} slots of \"{key}\" are held, one for {held} by {who}{}",
                row.slots,
                Alive(row)
            )?,
            State::Held | State::Expired => write!(
                f,
                "\"{key}\" has been held for {held} by {who}{}",
                Alive(row)
            )?,
            State::Revoked => write!(
                f,
                "\"{key}\" has been held for {held} by {who}, {left} left at most, {}",
                Taken(row)
            )?,
            State::Closing => write!(
                f,
                "\"{key}\" is closed for another {left}, last granted {held} ago to {who}"
            )?,
            State::Done => write!(
                f,
                "\"{key}\" was already done by {who}, granted {held} ago, and is closed for \
                 another {left}"
            )?,
            State::Blocked if has_no_end(row) => {
                write!(f, "\"{key}\" has been blocked for {held} by {who}")?;
            }
            State::Blocked => write!(
                f,
                "\"{key}\" has been blocked for {held} by {who}, for another {left}"
            )?,
        }
        if let Some(note) = &row.claimant.note {
            write!(f, " ({note})")?;
        }
        Ok(())
    }
}

/// Shows whether a holder is alive, and its job. Nobody renews a lease that is held by
/// hand, so that only its end matters.
struct Alive<'a>(&'a Holder);

impl Display for Alive<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let row = self.0;
        match (row.state, row.kind) {
            (State::Expired, _) => f.write_str(", but the lease has expired"),
            (_, Kind::Run) => {
                let (seen, command) = (rough(row.silent()), &row.claimant.command);
                write!(f, ", alive {seen} ago, running {command}")
            }
            (_, Kind::Acquire | Kind::Block) => write!(f, ", {} left", rough(row.remaining)),
        }
    }
}

/// Says who revoked a lease.
struct Taken<'a>(&'a Holder);

impl Display for Taken<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0.revocation {
            Some(revocation) => revocation.fmt(f),
            None => f.write_str("revoked"),
        }
    }
}

/// Returns whether a block lasts until somebody removes it.
pub(crate) fn has_no_end(row: &Holder) -> bool {
    row.state == State::Blocked && row.remaining > Duration::from_secs(100 * 366 * 86_400)
}

/// Says what a waiter waits for.
pub(crate) struct Waiting<'a> {
    /// The key.
    pub key: &'a Key,
    /// The rows that prevent a grant.
    pub holders: &'a [Holder],
    /// The waiter's position.
    pub place: Option<Place>,
}

impl Display for Waiting<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            key,
            holders,
            place,
        } = *self;
        write!(f, "{}; waiting", HeldBy { key, holders })?;
        match place {
            Some(place) if place.waiting > 1 => {
                write!(f, " at position {} of {}", place.ahead + 1, place.waiting)
            }
            _ => Ok(()),
        }
    }
}

/// Describes a lease that is being revoked or released, so that it can be identified
/// later. `state` follows its age.
#[must_use]
pub(crate) fn identify(row: &Holder, state: &str) -> String {
    let what = match row.claimant.command.as_str() {
        "" => String::new(),
        command => format!(", running {command}"),
    };
    let note = row.claimant.note.as_ref();
    plain(&format!(
        "\"{}\" of {}, granted {} ago{state}{what}{}, owner {}, token {}",
        row.grant.key,
        Who(row),
        rough(row.held),
        note.map_or(String::new(), |note| format!(" ({note})")),
        row.grant.owner,
        row.grant.token
    ))
}
