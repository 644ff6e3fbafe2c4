//! What a forced release will do to each row, and how to tell the user beforehand. Pure.

use crate::lock::{Claimant, Holder, HolderDisplay, Key, Kind, State, Waiter};
use crate::output::sentences::{describe_successor, note_suffix};
use crate::output::{format_duration, sanitize};
use crate::store::LockingSession;

pub(super) fn has_job(row: &Holder) -> bool {
    row.state.is_live() && row.kind == Kind::Run
}

/// Returns whether to wait for a row's holder to stop. Any other row is deleted at once.
pub(super) fn must_wait_for_holder(row: &Holder, now: bool) -> bool {
    !now && (has_job(row) || row.state == State::Revoked)
}

/// Returns the confirmation prompt, with the effect on each row. `waiters` are in order of arrival.
pub(super) fn confirmation_prompt(
    rows: &[Holder],
    mut waiters: Vec<Waiter>,
    blocks: &[Holder],
    started_once: &[Key],
    now: bool,
) -> String {
    let mut lines = Vec::new();
    for row in rows {
        lines.push(heading(row));

        let key = &row.grant.key;
        let first_waiter = waiters.extract_if(.., |waiter| waiter.key == *key).next();
        let next = describe_successor(
            key,
            blocks,
            first_waiter.as_ref(),
            started_once.contains(key),
        );
        if must_wait_for_holder(row, now) {
            lines.extend(effects_of_revoking(row, &next));
        } else {
            lines.extend(effects_of_deleting(row, &next));
        }

        let remark = if now {
            running_job_warning(row)
        } else {
            advice_on_dead_holder(row)
        };
        if let Some(remark) = remark {
            lines.push(remark);
        }
    }

    let text: String = lines.iter().map(|line| sanitize(line) + "\n").collect();
    match rows {
        [row] => format!("{text}Release \"{}\"?", row.grant.key),
        rows => format!("{text}Release these {} locks?", rows.len()),
    }
}

fn heading(row: &Holder) -> String {
    let key = &row.grant.key;
    let note = note_suffix(&row.claimant);
    let state = match row.state {
        State::Held | State::Revoked => format!("held for {}", format_duration(row.held)),
        State::Expired => "expired".to_owned(),
        _ => format!(
            "ended, but the key is unavailable for another {}",
            format_duration(row.remaining)
        ),
    };
    format!("\"{key}\" on {}: {state}{note}", HolderDisplay(row))
}

fn effects_of_revoking(row: &Holder, next: &str) -> [String; 2] {
    let Claimant { host, command, .. } = &row.claimant;
    let on_job = match &row.revocation {
        Some(revocation) => format!("  the lease was already {revocation}"),
        None => format!("  this stops {command} on {host} (SIGTERM, then SIGKILL)"),
    };

    // At worst a full TTL, because the holder may renew before the user answers.
    let ttl = format_duration(row.ttl);
    let on_key = if has_missed_renewal(row) {
        format!("  this frees the key within {ttl}; {next}")
    } else {
        format!("  this frees the key within {ttl}, usually in seconds; {next}")
    };

    [on_job, on_key]
}

fn effects_of_deleting(row: &Holder, next: &str) -> Vec<String> {
    let mut lines = Vec::new();
    if row.state.is_live() && row.kind == Kind::Acquire {
        let host = &row.claimant.host;
        lines.push(format!(
            "  this does not stop the script on {host} that holds the lock"
        ));
    }
    lines.push(format!("  this frees the key at once; {next}"));
    lines
}

/// Returns the warning against deleting the row of a running job.
pub(super) fn running_job_warning(row: &Holder) -> Option<String> {
    if !has_job(row) {
        return None;
    }

    let host = &row.claimant.host;
    let left = format_duration(row.remaining);
    Some(format!(
        "warning: the job on {host} may keep running for up to {left}, and overlap with the next \
         run"
    ))
}

/// Returns the warning that deleting a row has not freed its slot.
pub(super) fn still_locked_warning(row: &Holder, session: &LockingSession) -> String {
    let LockingSession { id, show, end } = session;
    format!(
        "warning: session {id} on the database server still holds a lock on \"{}\", and may keep \
         it for up to {}; if {} is dead, find that session with '{show}' and end it with '{end}'",
        row.grant.key,
        format_duration(row.remaining),
        row.claimant.host
    )
}

/// A lease is renewed when a third of it has passed, so half of it is a sign of a dead holder.
fn has_missed_renewal(row: &Holder) -> bool {
    row.state == State::Held && row.time_since_renewal() > row.ttl / 2
}

/// Suggests `--now` if a holder may be dead.
pub(super) fn advice_on_dead_holder(row: &Holder) -> Option<String> {
    if !has_job(row) || !has_missed_renewal(row) {
        return None;
    }
    Some(format!(
        "{} has not renewed its lease for {}; if that host is dead, --now frees the key at once",
        row.claimant.host,
        format_duration(row.time_since_renewal())
    ))
}
