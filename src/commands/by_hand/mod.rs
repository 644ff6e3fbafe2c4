//! `dblock acquire`, `renew` and `release`: leases that a script holds.

mod keeper;
mod kept_lease;

use std::time::Duration;

use anyhow::{Context, Error};

use self::keeper::Keeper;
use super::claim::Claim;
use super::claim::nested::enclosing_lease;
use super::claim::pause::refuse_if_paused;
use super::claim::refusal::Refused;
use super::session::Session;
use crate::cli::{AcquireOptions, ReleaseArgs, RenewArgs};
use crate::config;
use crate::exit::{Exit, Status};
use crate::lease::acquire::Granted;
use crate::lease::events::{ConnectMode, Events};
use crate::lease::unused::release_unused;
use crate::lock::{Entry, Grant, Holder, Key, Kind, Owner, State, Ttl, to_millis};
use crate::output::{self, Console, format_duration};
use crate::store::{End, Released, Renewed, Revive};
use crate::system::clock::{self, Tick};
use crate::views::AcquiredReport;

/// A manual release counts as a success.
const FINISHED: End = End::Finished { succeeded: true };

/// Takes a lock and prints its owner id. If the id cannot be written, nobody
/// could ever release the lock, so it is released at once.
pub(super) fn acquire(mut session: Session, args: &AcquireOptions) -> Result<Exit, Error> {
    let console = session.console;
    let mut claim = Claim::new(&args.lock, Kind::Acquire).shared_if(args.shared);
    let process = args
        .while_pid
        .map(keeper::find_watched_process)
        .transpose()?;
    let settings = session.settings()?;
    let mut claimant = config::claimant(&[], claim.note.clone());

    // Fork first: the check for an enclosing lease may leave a thread behind.
    let keeper = process
        .map(|process| Keeper::fork(process, &claim, &mut claimant, args, settings, console))
        .transpose()?;
    if let Err(refused) = enclosing_lease(&claim, false, Some(settings), &config::outer_leases()?) {
        return Ok(refused.print(console));
    }
    if let Err(refused) = refuse_if_paused(&claim, settings) {
        return Ok(refused.print(console));
    }

    let mut events = claim.open_store(settings, settings.connect_timeout, ConnectMode::AtOnce)?;
    if let Some(keeper) = &keeper {
        // The keeper acts on a revocation, so `force-release` has to wait, as it does for a job.
        claim.kind = Kind::Run;
        keeper.interrupt_when_process_ends()?;
    }

    let key = &claim.key;
    let started = clock::now();
    let obtained = claim.acquire_with_progress(claimant, None, settings, &mut events, console)?;
    let process_ended = keeper.as_ref().and_then(Keeper::process_end_message);
    let granted = match (obtained.answer, &process_ended) {
        (Ok(granted), _) => granted,
        (Err(_), Some(why)) => {
            console.warn(&format_args!("{why}; no longer waiting for \"{key}\""));
            return Ok(Status::Usage.into());
        }
        (Err(refusal), None) => return Ok(Refused::from_refusal(refusal, &claim).print(console)),
    };
    events.remove_stray_rows(key, granted.former.clone());

    let lease = NewLease {
        granted,
        ttl: claim.ttl.get(),
        started,
    };
    let delivered = match process_ended {
        Some(why) => Err((Status::Usage, why)),
        None => lease.hand_over_and_print_owner(keeper.as_ref(), args),
    };
    let Err((status, why)) = delivered else {
        events.close_store();
        let token = lease.granted.grant.token;
        console.info(&format!("\"{key}\" granted with token {token}"));
        return Ok(Exit::SUCCESS);
    };

    if let Some(keeper) = keeper {
        keeper.kill();
    }
    let fate = lease.try_release(&mut events, settings.connect_timeout);
    console.warn(&format_args!("{why}; the lock on \"{key}\" {fate}"));
    events.close_store();
    Ok(status.into())
}

/// A granted lease whose owner id has not been printed yet.
struct NewLease {
    granted: Granted,
    ttl: Duration,
    /// When the lock was first asked for.
    started: Tick,
}

impl NewLease {
    fn time_left(&self) -> Duration {
        self.ttl.saturating_sub(clock::now() - self.granted.sent)
    }

    /// Hands the lease to its keeper, if it has one, and prints the owner id. The error has the
    /// exit status and the reason.
    fn hand_over_and_print_owner(
        &self,
        keeper: Option<&Keeper>,
        args: &AcquireOptions,
    ) -> Result<(), (Status, String)> {
        // The script must have time to use the id.
        if self.time_left() <= self.ttl / 2 {
            let why = "the database took so long to respond that too little of the TTL was left";
            return Err((Status::Unavailable, why.to_owned()));
        }

        if let Some(keeper) = keeper {
            let handed_over = keeper.hand_over(&self.granted, self.started, self.time_left() / 4);
            if let Err(why) = handed_over {
                let why = format!("cannot renew the lease in the background: {why}");
                return Err((Status::Internal, why));
            }
        }

        if let Err(why) = print_owner(args, &self.granted.grant, self.time_left()) {
            let why = format!("cannot write the owner id: {why}");
            return Err((Status::Internal, why));
        }
        Ok(())
    }

    /// Tries for up to `limit` to release the lease. Returns what has become of it, for a message.
    fn try_release(&self, events: &mut Events, limit: Duration) -> String {
        let grant = &self.granted.grant;
        let is_released = release_unused(grant, events, limit);
        if is_released {
            return "was released".to_owned();
        }

        let left = format_duration(self.time_left());
        format!(
            "could not be released and will expire in {left} (owner id {})",
            grant.owner
        )
    }
}

fn print_owner(args: &AcquireOptions, grant: &Grant, left: Duration) -> Result<(), Error> {
    let text = if args.json {
        output::pretty_json(&AcquiredReport {
            key: &grant.key,
            slot: grant.slot,
            owner: &grant.owner,
            token: grant.token,
            ttl_ms: args.lock.ttl.as_millis(),
            remaining_ms: to_millis(left),
        })?
    } else {
        format!("{}\n", grant.owner)
    };
    Ok(output::print_or_fail(&text)?)
}

pub(super) fn renew(mut session: Session, args: &RenewArgs) -> Result<Exit, Error> {
    let console = session.console;
    let key = args.lease.key.get().context("a key is required")?;
    let owner = &args.lease.owner;
    let held = match find_held_row(&mut session, key, owner)? {
        Ok(held) => held,
        Err(why) => return Ok(report_not_held(console, &why)),
    };

    // A row that another version wrote may have any TTL.
    let ttl = match args.ttl {
        Some(ttl) => ttl,
        None => Ttl::new(held.ttl).context("cannot renew the lease with its current TTL")?,
    };

    let why = match session.ask(|store| store.renew(&held.grant, ttl, Revive::Refused))? {
        Renewed::Extended => {
            console.info(&format_args!("\"{key}\" renewed for {ttl}"));
            return Ok(Exit::SUCCESS);
        }
        Renewed::Revoked(revocation) => format!("\"{key}\" was {revocation}"),
        Renewed::Lost(rows) => why_not_held(key, owner, rows),
    };
    Ok(report_not_held(console, &why))
}

pub(super) fn release(mut session: Session, args: &ReleaseArgs) -> Result<Exit, Error> {
    let key = args.lease.key.get().context("a key is required")?;
    let owner = &args.lease.owner;
    // Dismiss the keeper first, or it could find the row gone and report a lost lease.
    keeper::tell_keeper_to_exit(key, owner);

    let mut rows = session.rows(key)?;
    if let Some(row) = rows.iter().find(|row| row.grant.owner == *owner) {
        match session.release_lease(&row.grant, FINISHED, Entry::given_back(row).as_ref())? {
            // The caller must learn that its work was not protected to the end.
            Released::Released if row.state == State::Expired => {}
            Released::Released => return Ok(Exit::SUCCESS),
            Released::NotHeld => rows = session.rows(key)?,
        }
    }
    Ok(report_not_held(
        session.console,
        &why_not_held(key, owner, rows),
    ))
}

/// Returns the row of a held lease, or the reason why it is not held.
pub(super) fn find_held_row(
    session: &mut Session,
    key: &Key,
    owner: &Owner,
) -> Result<Result<Holder, String>, Error> {
    let rows = session.rows(key)?;
    let own = rows
        .iter()
        .find(|row| row.grant.owner == *owner && row.state == State::Held);
    Ok(match own {
        Some(row) => Ok(row.clone()),
        None => Err(why_not_held(key, owner, rows)),
    })
}

fn why_not_held(key: &Key, owner: &Owner, mut rows: Vec<Holder>) -> String {
    if let Some(own) = rows.iter().find(|row| row.grant.owner == *owner) {
        return match &own.revocation {
            Some(revocation) => format!("\"{key}\" was {revocation}"),
            None => format!("\"{key}\" is not held: the lease has expired"),
        };
    }

    rows.retain(|row| row.state.is_live());
    let state = if rows.is_empty() {
        format!("\"{key}\" is free")
    } else {
        output::explain_busy(key, &rows)
    };
    format!(
        "that owner does not hold the lock: the lease has expired, has been released, or belongs \
         to a different key; {state}"
    )
}

pub(super) fn report_not_held(console: Console, why: &str) -> Exit {
    console.warn(&why);
    Status::NotHeld.into()
}
