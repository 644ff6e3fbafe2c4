//! `dblock acquire`, `renew` and `release`: leases that a script holds.

use anyhow::{Context, Error};

use super::nested;
use super::obtain::obtain;
use super::refusal::Refused;
use super::session::Session;
use crate::cli::{AcquireArgs, LeaseArgs, ReleaseArgs, RenewArgs, WakeArg};
use crate::config;
use crate::exit::{Exit, Status};
use crate::lease::events::Events;
use crate::lease::obtain::give_back_unused;
use crate::lock::{Entry, Grant, Holder, Key, Kind, Owner, State, Ttl, to_millis};
use crate::output::{self, AcquiredReport, Console, HeldBy, rough};
use crate::store::{Call, End, Limits, Released, Renewed, Revive};
use crate::system::clock::{self, Tick};
use crate::system::signals::Relay;

/// A script that gives its lease back has done what it took it for.
const FINISHED: End = End::Finished { succeeded: true };

/// Takes a lock and prints its owner id. If the id cannot be written, nobody
/// could ever release the lock, so the lease is given back.
pub(super) fn acquire(mut session: Session, args: &AcquireArgs) -> Result<Exit, Error> {
    let (console, lock) = (session.console, &args.lock);
    let settings = session.settings()?;
    if let Some(exit) = nested::refuse_by_hand(lock, settings, console)? {
        return Ok(exit);
    }
    // From here on no signal is lost.
    let relay = Relay::install().context("cannot install signal handlers")?;
    let store = settings.open(Limits {
        idle: lock.ttl.get(),
        queue: lock.wake == WakeArg::Auto,
        history: settings.history,
        ..Limits::for_command(settings.connect_timeout)
    });
    let mut events = Events::new(Some(relay), store).context("cannot wait for events")?;
    let claimant = config::claimant(&[], lock.note.clone());
    let granted = match obtain(
        lock,
        Kind::Acquire,
        None,
        claimant,
        settings,
        &mut events,
        console,
    )? {
        Ok(granted) => granted,
        Err(refusal) => return Ok(Refused::of(refusal, lock).tell(console)),
    };
    if !granted.former.is_empty() {
        let former = granted.former;
        events.ask(Call::Forget(lock.key.clone(), former));
    }
    let (grant, sent) = (granted.grant, granted.sent);
    let Err((status, why)) = hand_over(args, &grant, sent)? else {
        events.dismiss_store();
        console.tell(&format_args!(
            "\"{}\" granted with token {}",
            lock.key, grant.token
        ));
        return Ok(Exit::SUCCESS);
    };
    if give_back_unused(&grant, &mut events, settings.connect_timeout) {
        console.say(&format_args!("{why}; \"{}\" was released", lock.key));
    } else {
        let left = lock.ttl.get().saturating_sub(clock::now() - sent);
        console.say(&format_args!(
            "{why}; \"{}\" could not be released and expires in {}, owner {}",
            lock.key,
            rough(left),
            grant.owner
        ));
    }
    events.dismiss_store();
    Ok(status.into())
}

/// Prints the owner id, or returns why nobody can use the lease.
fn hand_over(
    args: &AcquireArgs,
    grant: &Grant,
    sent: Tick,
) -> Result<Result<(), (Status, String)>, Error> {
    let ttl = args.lock.ttl;
    let left = ttl.get().saturating_sub(clock::now() - sent);
    // Whoever gets the id must have time to use it.
    if left <= ttl.get() / 2 {
        let why = "the database took too long to answer for this TTL".to_owned();
        return Ok(Err((Status::Unavailable, why)));
    }
    let text = if args.json {
        output::json(&AcquiredReport {
            key: &grant.key,
            slot: grant.slot,
            owner: &grant.owner,
            token: grant.token,
            ttl_ms: ttl.as_millis(),
            remaining_ms: to_millis(left),
        })?
    } else {
        format!("{}\n", grant.owner)
    };
    Ok(output::deliver(&text).map_err(|error| {
        let why = format!("cannot write the owner id: {error}");
        (Status::Internal, why)
    }))
}

pub(super) fn renew(mut session: Session, args: &RenewArgs) -> Result<Exit, Error> {
    let console = session.console;
    let (key, owner) = lease(&args.lease)?;
    let held = match find(&mut session, key, owner)? {
        Answer::Held(held) => held,
        Answer::Not(why) => return Ok(not_held(console, &why)),
    };
    // A row from before an update of dblock may hold any number.
    let ttl = match args.ttl {
        Some(ttl) => ttl,
        None => Ttl::new(held.ttl).context("cannot keep the lease's current TTL")?,
    };
    let renewed = session.ask(|store| store.renew(&held.grant, ttl, Revive::Refused))?;
    match renewed {
        Renewed::Extended => {
            console.tell(&format_args!("\"{key}\" renewed for {ttl}"));
            Ok(Exit::SUCCESS)
        }
        Renewed::Revoked(revocation) => {
            Ok(not_held(console, &format!("\"{key}\" was {revocation}")))
        }
        Renewed::Lost(rows) => Ok(not_held(console, &why_not(key, owner, &rows))),
    }
}

pub(super) fn release(mut session: Session, args: &ReleaseArgs) -> Result<Exit, Error> {
    let console = session.console;
    let (key, owner) = lease(&args.lease)?;
    let rows = session.rows(key)?;
    // An expired lease that nobody has taken is still there to be given back,
    // but the caller must learn that it was not protected to the end.
    let Some(row) = rows.iter().find(|row| row.grant.owner == *owner) else {
        return Ok(not_held(console, &why_not(key, owner, &rows)));
    };
    let entry = Entry::given_back(row);
    match session.give_back(&row.grant, FINISHED, entry.as_ref())? {
        Released::Released if row.state == State::Expired => {
            Ok(not_held(console, &why_not(key, owner, &rows)))
        }
        Released::Released => Ok(Exit::SUCCESS),
        Released::NotHeld => {
            let rows = session.rows(key)?;
            Ok(not_held(console, &why_not(key, owner, &rows)))
        }
    }
}

fn lease(args: &LeaseArgs) -> Result<(&Key, &Owner), Error> {
    Ok((args.key.get().context("a key is required")?, &args.owner))
}

/// What the store says of a lease.
pub(super) enum Answer {
    Held(Box<Holder>),
    Not(String),
}

/// Asks the store for a lease.
pub(super) fn find(session: &mut Session, key: &Key, owner: &Owner) -> Result<Answer, Error> {
    let rows = session.rows(key)?;
    let own = |row: &&Holder| row.grant.owner == *owner && row.state == State::Held;
    Ok(match rows.iter().find(own) {
        Some(row) => Answer::Held(Box::new(row.clone())),
        None => Answer::Not(why_not(key, owner, &rows)),
    })
}

/// Tells free, expired and held by another apart.
fn why_not(key: &Key, owner: &Owner, rows: &[Holder]) -> String {
    let own = rows.iter().find(|row| row.grant.owner == *owner);
    if let Some(revocation) = own.and_then(|row| row.revocation.as_ref()) {
        return format!("\"{key}\" was {revocation}");
    }
    if own.is_some() {
        return format!("\"{key}\" is not held: the lease has expired");
    }
    let held: Vec<Holder> = rows
        .iter()
        .filter(|row| row.state.is_live())
        .cloned()
        .collect();
    if held.is_empty() {
        return format!("\"{key}\" is free");
    }
    format!(
        "not held by that owner: {}",
        HeldBy {
            key,
            holders: &held
        }
    )
}

/// Says why a lease is not held.
pub(super) fn not_held(console: Console, why: &str) -> Exit {
    console.say(&why);
    Status::NotHeld.into()
}
