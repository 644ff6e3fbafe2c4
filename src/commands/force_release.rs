//! `dblock force-release`: takes locks away from their holders.
//!
//! A lease that is renewed is revoked, and its row stays until its holder has
//! stopped or the lease has run out: so that nobody is granted the key while
//! the old job runs.

use std::io::{self, IsTerminal};
use std::time::Duration;

use anyhow::Error;

use super::session::Session;
use crate::cli::ForceReleaseArgs;
use crate::config::{self, ConfigError};
use crate::exit::{Exit, Status};
use crate::lock::Who;
use crate::lock::{Ending, Entry, Holder, Key, Kind, Revocation, State, Waiter};
use crate::output::{self, Progress, rough};
use crate::store::{End, Released};
use crate::system::clock::{self, Tick};
use crate::system::shell::quote;
use crate::system::signals::{Interrupt, Sig};

/// Pause between two looks at one key, and at many.
const PAUSE: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(1));

/// A lease that is worth a word on what to do if its holder is dead.
const LONG: Duration = Duration::from_secs(60);

pub(super) fn force_release(mut session: Session, args: &ForceReleaseArgs) -> Result<Exit, Error> {
    if !args.yes && !output::can_ask() {
        let why = "there is no terminal to ask for confirmation: use --yes";
        return Err(ConfigError::Usage(why.to_owned()).into());
    }
    let wanted = |row: &Holder| row.state == State::Blocked || is_meant(args, row);
    let found = find(&mut session, args.key(), wanted)?;
    // A block is no lease: 'dblock unblock' ends it.
    let (blocks, rows): (Vec<_>, Vec<_>) = found
        .into_iter()
        .partition(|row| row.state == State::Blocked);
    if rows.is_empty() {
        let why = match (&blocks[..], args.key()) {
            ([block], Some(key)) => blocked(key, block),
            _ => format!("{}: nothing to release", nothing(args)),
        };
        session.console.say(&why);
        return Ok(Status::NotHeld.into());
    }
    if !args.yes {
        let waiters = session.see(|store| store.waiters(args.key()))?;
        if !confirmed(&rows, waiters, &blocks, args.now)? {
            session
                .console
                .say(&"nothing was released: the answer was not yes");
            return Ok(Status::Usage.into());
        }
    }
    let mut work = Work {
        session,
        now: args.now,
        was_asked: !args.yes,
        revocation: Revocation {
            by: operator(),
            reason: args.reason.clone(),
        }
        .fitted(),
        results: 0,
        is_about_one: rows.len() == 1 && args.key().is_some(),
    };
    if !work.take(rows)? {
        return Ok(Exit::Signal(Sig::Int.number()));
    }
    Ok(if work.results == 0 {
        Status::NotHeld.into()
    } else {
        Exit::SUCCESS
    })
}

/// Returns the rows of a key, or of all, that are wanted.
fn find(
    session: &mut Session,
    key: Option<&Key>,
    wanted: impl Fn(&Holder) -> bool,
) -> Result<Vec<Holder>, Error> {
    let mut found = Vec::new();
    let mut keep = |rows: Vec<Holder>| found.extend(rows.into_iter().filter(&wanted));
    match key {
        Some(key) => keep(session.rows(key)?),
        None => session.each_page(|rows| {
            keep(rows);
            Ok(())
        })?,
    }
    Ok(found)
}

fn is_meant(args: &ForceReleaseArgs, row: &Holder) -> bool {
    args.slot.is_none_or(|slot| row.grant.slot == slot)
        && args.owner.as_ref().is_none_or(|id| row.grant.owner == *id)
        && args
            .host
            .as_ref()
            .is_none_or(|host| row.claimant.host == *host)
}

fn operator() -> String {
    let who = config::claimant(&[], None);
    format!("{}@{}", who.user, who.host)
}

/// Says what it is that nobody holds.
fn nothing(args: &ForceReleaseArgs) -> String {
    let Some(key) = args.key() else {
        let host = args.host.as_deref().unwrap_or_default();
        return format!("no lock is held by {host}");
    };
    match (&args.owner, &args.host, args.slot) {
        (Some(_), ..) => format!("\"{key}\" is not held by that owner"),
        (None, Some(host), _) => format!("\"{key}\" is not held by {host}"),
        (None, None, Some(slot)) => format!("\"{key}\" is free in slot {slot}"),
        (None, None, None) => format!("\"{key}\" is free"),
    }
}

/// Describes the block of a key that nobody holds.
fn blocked(key: &Key, block: &Holder) -> String {
    let until = match output::has_no_end(block) {
        true => String::new(),
        false => format!(" until {}", output::after(block.remaining)),
    };
    let note = block.claimant.note.as_ref();
    let note = note.map_or_else(String::new, |note| format!(" ({note})"));
    let command = format!("dblock unblock {}", quote(key.as_str()));
    format!("\"{key}\" is not held but blocked{until}{note}: '{command}' ends that")
}

/// Shows what a yes does, and asks. `waiters` are in order of arrival.
fn confirmed(
    rows: &[Holder],
    mut waiters: Vec<Waiter>,
    blocks: &[Holder],
    now: bool,
) -> Result<bool, Error> {
    let mut question = String::new();
    for row in rows {
        let key = &row.grant.key;
        let next = waiters.iter().position(|waiter| waiter.key == *key);
        let next = next.map(|place| waiters.remove(place).host);
        let next = match next {
            _ if blocks.iter().any(|block| block.grant.key == *key) => {
                "the key stays blocked".to_owned()
            }
            Some(host) => format!("{host} starts next"),
            None => "nobody waits for it".to_owned(),
        };
        let advice = if now { danger(row) } else { advice(row) };
        let [what, when] = effect(row, now, &next);
        for line in [describe(row), what, when, advice] {
            if !line.is_empty() {
                question += &(output::plain(&line) + "\n");
            }
        }
    }
    question += &match rows {
        [row] => format!("Release \"{}\"? Type yes to confirm: ", row.grant.key),
        rows => format!("Release these {} locks? Type yes to confirm: ", rows.len()),
    };
    let answer = output::ask(&question)?.to_lowercase();
    Ok(["y", "yes"].contains(&answer.as_str()))
}

/// What is to be done with a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Measure {
    /// Its holder is asked to stop.
    Revoke,
    /// Its holder has been asked to.
    Wait,
    /// Nobody would answer, or nobody is waited for.
    Remove,
}

fn step(row: &Holder, now: bool) -> Measure {
    match row.state {
        State::Held if row.kind == Kind::Run && !now => Measure::Revoke,
        State::Revoked if !now => Measure::Wait,
        _ => Measure::Remove,
    }
}

struct Work {
    session: Session,
    now: bool,
    /// Whether somebody was asked, and told what would happen.
    was_asked: bool,
    revocation: Revocation,
    /// Number of locks that are free by this.
    results: u32,
    /// Whether the answer is clear without naming the lock.
    is_about_one: bool,
}

/// A row whose holder is asked to stop.
struct Asked {
    row: Holder,
    /// When its lease is over, whatever the row says: a lease that is not
    /// extended any more outlives its TTL at no holder. `None` until the row
    /// was seen to be revoked.
    over_at: Option<Tick>,
}

impl Work {
    /// Takes these away, and waits until none of them is there any more. Returns false if
    /// Ctrl-C has ended the wait.
    fn take(&mut self, rows: Vec<Holder>) -> Result<bool, Error> {
        let first = rows[0].grant.key.clone();
        let one_key = rows.iter().all(|row| row.grant.key == first);
        let key = one_key.then_some(first);
        let mut asked = Vec::new();
        for row in rows {
            if self.begin(&row)? {
                asked.push(Asked { row, over_at: None });
            }
        }
        if !self.was_asked {
            for one in &asked {
                let advice = advice(&one.row);
                if !advice.is_empty() {
                    self.session.console.busy(&advice);
                }
            }
        }
        let pause = if one_key { PAUSE.0 } else { PAUSE.1 };
        let interrupt = Interrupt::install().ok();
        let mut progress = Progress::new(self.session.console);
        loop {
            self.look(key.as_ref(), &mut asked, &mut progress)?;
            if asked.is_empty() {
                return Ok(true);
            }
            progress.tell(&waiting(&asked));
            match &interrupt {
                Some(interrupt) if interrupt.wait(pause) => {
                    progress.clear();
                    self.session.console.say(&format_args!(
                        "the revocation stands: {} will stop within {}",
                        whom(&asked),
                        rough(left(&asked))
                    ));
                    return Ok(false);
                }
                Some(_) => {}
                None => clock::pause(pause),
            }
        }
    }

    /// Does what can be done with a row now, and tells whether its holder must
    /// be waited for.
    fn begin(&mut self, row: &Holder) -> Result<bool, Error> {
        match step(row, self.now) {
            Measure::Wait => Ok(true),
            Measure::Revoke => {
                // One that is not there any more is seen to at the next look.
                let revocation = &self.revocation;
                self.session
                    .ask(|store| store.revoke(&row.grant, revocation))?;
                Ok(true)
            }
            Measure::Remove => {
                if self.remove("removed", row)? == Released::NotHeld {
                    self.session.console.say(&format_args!(
                        "{} has released it in the meantime",
                        Who(row)
                    ));
                }
                Ok(false)
            }
        }
    }

    /// Looks how those stand that are waited for, and keeps who is left.
    fn look(
        &mut self,
        key: Option<&Key>,
        asked: &mut Vec<Asked>,
        progress: &mut Progress,
    ) -> Result<(), Error> {
        if asked.is_empty() {
            return Ok(());
        }
        let is_asked = |row: &Holder| asked.iter().any(|one| one.row.grant == row.grant);
        let rows = find(&mut self.session, key, is_asked)?;
        let now = clock::now();
        for mut one in std::mem::take(asked) {
            let Some(row) = rows.iter().find(|row| row.grant == one.row.grant) else {
                progress.clear();
                self.result("stopped", &one.row);
                continue;
            };
            if row.state == State::Revoked && one.over_at.is_none() {
                one.over_at = Some(now + row.remaining.min(row.ttl));
            }
            let over = one.over_at.is_some_and(|moment| now >= moment);
            if over || step(row, self.now) == Measure::Remove {
                progress.clear();
                // Its holder may have given it back since the look.
                if self.remove("expired", &one.row)? == Released::NotHeld {
                    self.result("stopped", &one.row);
                }
            } else if self.begin(row)? {
                asked.push(one);
            }
        }
        Ok(())
    }

    /// Deletes a row, and tells whether it was there. The grant is checked again
    /// by the statement itself, so a holder who came later cannot be hit.
    fn remove(&mut self, word: &str, row: &Holder) -> Result<Released, Error> {
        let entry = self.entry(row);
        let removed = self
            .session
            .give_back(&row.grant, End::Dropped, entry.as_ref())?;
        if removed == Released::Released {
            self.result(word, row);
            if self.now && !self.was_asked {
                let danger = danger(row);
                if !danger.is_empty() {
                    self.session.console.say(&danger);
                }
            }
        }
        Ok(removed)
    }

    /// Returns what is to be told of a lease that ends by this.
    fn entry(&self, row: &Holder) -> Option<Entry> {
        let (ending, reason) = match row.state {
            State::Held | State::Revoked => {
                let revocation = row.revocation.as_ref().unwrap_or(&self.revocation);
                (Ending::Revoked, Some(revocation.to_string()))
            }
            State::Expired => (Ending::Expired, None),
            // It ended before, and was told of then.
            State::Closing | State::Done | State::Blocked => return None,
        };
        Some(Entry::reported_by_others(row, ending, reason))
    }

    /// Returns the answer for a person.
    fn in_short(&mut self, word: &str, row: &Holder) -> String {
        let key = &row.grant.key;
        let mut line = match self.is_about_one {
            true => word.to_owned(),
            false => format!("{word}: \"{key}\" on {}", row.claimant.host),
        };
        // In this order, so that a waiter that is granted the key in between is not missed.
        if let Ok(waiters) = self.session.see(|store| store.waiters(Some(key)))
            && let Ok(rows) = self.session.rows(key)
        {
            line = format!("{line}; {}", sequel(row, &rows, &waiters));
        }
        output::plain(&line)
    }

    fn result(&mut self, word: &str, row: &Holder) {
        self.results += 1;
        let line = match io::stdout().is_terminal() && !self.session.console.verbose {
            true => self.in_short(word, row),
            false => format!("{word}: {}", output::identify(row, "")),
        };
        // What was done is done, whether anybody reads of it or not.
        if let Err(error) = output::print(&(line + "\n")) {
            self.session.console.say(&format_args!(
                "warning: cannot write what was released: {error}"
            ));
        }
    }
}

/// Says what has become of the slot of a row that is `gone`.
fn sequel(gone: &Holder, rows: &[Holder], waiters: &[Waiter]) -> String {
    let follows = |row: &&Holder| row.state == State::Held && row.grant.slot == gone.grant.slot;
    match (rows.iter().find(follows), waiters.first()) {
        (Some(row), _) if row.kind == Kind::Run => format!("{} runs it now", row.claimant.host),
        (Some(row), _) => format!("{} holds it now", row.claimant.host),
        _ if rows.iter().any(|row| row.state == State::Blocked) => {
            "the key stays blocked".to_owned()
        }
        (None, Some(waiter)) => format!("{} starts next", waiter.host),
        (None, None) => "nobody waits for it".to_owned(),
    }
}

fn waiting(asked: &[Asked]) -> String {
    let left = rough(left(asked));
    format!("free within {left}, waiting for {} to stop", whom(asked))
}

fn whom(asked: &[Asked]) -> String {
    match asked {
        [one] => one.row.claimant.host.clone(),
        several => format!("{} holders", several.len()),
    }
}

/// Returns the time until the last of these leases is over.
fn left(asked: &[Asked]) -> Duration {
    let now = clock::now();
    let left = asked.iter().map(|one| match one.over_at {
        Some(moment) => moment - now,
        None => one.row.remaining,
    });
    left.max().unwrap_or_default()
}

/// Returns a line that says what else may happen if the row goes at once, if
/// anything.
fn danger(row: &Holder) -> String {
    if !row.state.is_live() || row.kind != Kind::Run {
        return String::new();
    }
    format!(
        "warning: the job on {} may keep running for up to {}, at the same time as the next one",
        row.claimant.host,
        rough(row.remaining)
    )
}

/// Returns a line that says what to do if the holder is dead, if it may be or if that
/// would take long.
fn advice(row: &Holder) -> String {
    let silent = row.ttl.saturating_sub(row.remaining);
    let host = &row.claimant.host;
    if !row.state.is_live() || row.kind != Kind::Run {
        String::new()
    } else if row.state == State::Held && silent > row.ttl / 2 {
        // A lease is renewed when a third of it has passed.
        let silent = rough(silent);
        format!("{host} has not renewed for {silent}; if it is dead, --now frees the key at once")
    } else if row.remaining > LONG {
        format!("if {host} is dead, --now frees the key at once")
    } else {
        String::new()
    }
}

/// Describes a row before something is done with it.
fn describe(row: &Holder) -> String {
    let note = row.claimant.note.as_ref();
    let note = note.map_or_else(String::new, |note| format!(" ({note})"));
    let (key, held) = (&row.grant.key, rough(row.held));
    match row.state {
        State::Held | State::Revoked => {
            format!("\"{key}\" of {}, held for {held}{note}", Who(row))
        }
        State::Expired => format!("\"{key}\" of {}, expired{note}", Who(row)),
        State::Closing | State::Done | State::Blocked => {
            let left = rough(row.remaining);
            format!(
                "\"{key}\" of {}, ended, closed for another {left}{note}",
                Who(row)
            )
        }
    }
}

/// Says in two lines what a yes does to a row. `next` says who gets the key.
fn effect(row: &Holder, now: bool, next: &str) -> [String; 2] {
    let (host, command) = (&row.claimant.host, &row.claimant.command);
    // Until the answer comes, the holder may renew the lease.
    let within = format!("  frees the key within {}; {next}", rough(row.ttl));
    let at_once = format!("  frees the key at once; {next}");
    match (step(row, now), &row.revocation) {
        (Measure::Revoke, _) => [
            format!("  stops {command} on {host} (SIGTERM, then SIGKILL)"),
            within,
        ],
        (Measure::Wait, Some(revocation)) => [format!("  was already {revocation}"), within],
        (Measure::Wait, None) => [String::new(), within],
        (Measure::Remove, _) if row.state.is_live() && row.kind == Kind::Acquire => [
            format!("  does not stop the script on {host} that holds it"),
            at_once,
        ],
        (Measure::Remove, _) => [String::new(), at_once],
    }
}
