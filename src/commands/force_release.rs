//! `dblock force-release`: takes locks away from their holders.
//!
//! The lease of a running job is revoked, not deleted: its row stays until the holder has
//! stopped or the lease has expired, so that nobody gets the key while the old job runs.

use std::io::{self, IsTerminal};
use std::time::Duration;

use anyhow::Error;

use super::listing::{RowFilter, did_you_mean, each_row};
use super::session::Session;
use crate::cli::ForceReleaseArgs;
use crate::config::{self, ConfigError};
use crate::exit::{Exit, Status};
use crate::health::diagnosis::on_key;
use crate::lock::{Ending, Entry, Holder, Key, Kind, Revocation, State, Waiter, Who};
use crate::output::sentences::{at_host, identify, note, successor};
use crate::output::{self, ProgressLine, plain, rough};
use crate::store::{End, Released};
use crate::system::clock::{self, Tick};
use crate::system::signals::{Interrupt, Sig};

/// How often to poll one key, and the whole table.
const POLL_KEY: Duration = Duration::from_millis(100);
const POLL_TABLE: Duration = Duration::from_secs(1);

/// A wait that is long enough to suggest `--now`.
const LONG: Duration = Duration::from_secs(60);

pub(super) fn force_release(mut session: Session, args: &ForceReleaseArgs) -> Result<Exit, Error> {
    let console = session.console;
    if !args.yes && !output::can_ask() {
        let why = "there is no terminal to ask for confirmation: use --yes";
        return Err(ConfigError::Usage(why.to_owned()).into());
    }
    let (mut blocks, mut rows) = (Vec::new(), Vec::new());
    each_row(&mut session, &filter(args.key()), |row| match row.state {
        // A block is not a lease: 'dblock unblock' ends it.
        State::Blocked => blocks.push(row),
        _ if is_target(args, &row) => rows.push(row),
        _ => {}
    })?;
    if rows.is_empty() {
        let hint = args.key().map(|key| did_you_mean(&mut session, key));
        console.warn(&(nothing_to_release(args, &blocks) + &hint.unwrap_or_default()));
        return Ok(Status::NotHeld.into());
    }
    if !args.yes {
        let waiters = session.optional(|store| store.waiters(args.key()))?;
        if !confirm(&question(&rows, waiters, &blocks, args.now))? {
            console.warn(&"nothing was released: not confirmed");
            return Ok(Status::Usage.into());
        }
    }
    let (by, reason) = (at_host(&config::claimant(&[], None)), args.reason.clone());
    let eviction = Eviction {
        session,
        args,
        revocation: Revocation { by, reason }.fitted(),
        progress: ProgressLine::new(console),
        is_single: rows.len() == 1 && args.key().is_some(),
        exit: Status::NotHeld.into(),
    };
    eviction.run(&rows)
}

fn confirm(question: &str) -> io::Result<bool> {
    let answer = output::ask(&format!("{question} Type yes to confirm: "))?;
    Ok(["y", "yes"].contains(&answer.unwrap_or_default().to_lowercase().as_str()))
}

fn filter(key: Option<&Key>) -> RowFilter {
    RowFilter::of_keys(key.into_iter().cloned().collect())
}

fn is_target(args: &ForceReleaseArgs, row: &Holder) -> bool {
    let (owner, host) = (args.owner.as_ref(), args.host.as_ref());
    args.slot.is_none_or(|slot| row.grant.slot == slot)
        && owner.is_none_or(|owner| row.grant.owner == *owner)
        && host.is_none_or(|host| row.claimant.host == *host)
}

fn has_job(row: &Holder) -> bool {
    row.state.is_live() && row.kind == Kind::Run
}

/// Returns whether to wait for a row's holder to stop. Any other row is deleted at once.
fn must_wait(row: &Holder, now: bool) -> bool {
    !now && (has_job(row) || row.state == State::Revoked)
}

/// A forced release in progress.
struct Eviction<'a> {
    session: Session,
    args: &'a ForceReleaseArgs,
    revocation: Revocation,
    progress: ProgressLine,
    /// Whether the result is clear without naming the lock.
    is_single: bool,
    /// Success once any lock has been freed.
    exit: Exit,
}

/// A holder that was asked to stop, and its deadline once the row was seen revoked. Whatever
/// the row says, no holder keeps a lease for more than a TTL without a renewal.
type Awaited<'a> = (&'a Holder, Option<Tick>);

impl Eviction<'_> {
    /// Revokes or deletes the rows, and waits until all are gone or the user presses Ctrl-C.
    fn run(mut self, rows: &[Holder]) -> Result<Exit, Error> {
        let console = self.session.console;
        let mut stopping = Vec::new();
        for row in rows {
            if must_wait(row, self.args.now) {
                self.revoke(row)?;
                stopping.push((row, None));
            } else if !self.remove("removed", row)? {
                console.warn(&format!("{} has released it in the meantime", Who(row)));
            }
        }
        for (row, _) in &stopping {
            if let Some(advice) = advice(row).filter(|_| self.args.yes) {
                console.notice(&advice);
            }
        }
        let first = &rows[0].grant.key;
        let key = Some(first).filter(|_| rows.iter().all(|row| row.grant.key == *first));
        let pause = if key.is_some() { POLL_KEY } else { POLL_TABLE };
        let interrupt = Interrupt::install().ok();
        while !stopping.is_empty() {
            self.poll(key, &mut stopping)?;
            let who = match &stopping[..] {
                [] => break,
                [(row, _)] => row.claimant.host.clone(),
                several => format!("{} holders", several.len()),
            };
            let left = |(row, end): &Awaited<'_>| end.map_or(row.remaining, |at| at - clock::now());
            let left = rough(stopping.iter().map(left).max().unwrap_or_default());
            let line = format!("free within {left}, waiting for {who} to stop");
            self.progress.update(&line);
            match &interrupt {
                Some(interrupt) if interrupt.wait(pause) => {
                    self.progress.clear();
                    let line = format!("the revocation stands: {who} will stop within {left}");
                    console.warn(&line);
                    return Ok(Exit::Signal(Sig::Int.number()));
                }
                Some(_) => {}
                None => clock::pause(pause),
            }
        }
        Ok(self.exit)
    }

    /// Asks a holder to stop. If its row is already gone, the next poll finds that out.
    fn revoke(&mut self, row: &Holder) -> Result<(), Error> {
        if row.state == State::Held {
            self.session
                .ask(|store| store.revoke(&row.grant, &self.revocation))?;
        }
        Ok(())
    }

    /// Reads the rows again, and keeps the holders that have yet to stop.
    fn poll(&mut self, key: Option<&Key>, stopping: &mut Vec<Awaited<'_>>) -> Result<(), Error> {
        let is_awaited = |row: &Holder| stopping.iter().any(|(own, _)| own.grant == row.grant);
        let mut rows = Vec::new();
        let keep = |row| rows.extend(Some(row).filter(is_awaited));
        each_row(&mut self.session, &filter(key), keep)?;
        let now = clock::now();
        for (original, mut deadline) in std::mem::take(stopping) {
            let Some(row) = rows.iter().find(|row| row.grant == original.grant) else {
                self.report("stopped", original);
                continue;
            };
            if row.state == State::Revoked {
                deadline.get_or_insert(now + row.remaining.min(row.ttl));
            }
            if must_wait(row, self.args.now) && deadline.is_none_or(|at| now < at) {
                self.revoke(row)?;
                stopping.push((original, deadline));
            } else if !self.remove("expired", original)? {
                // Its holder has released it since the poll.
                self.report("stopped", original);
            }
        }
        Ok(())
    }

    /// Deletes a row, and returns whether it was still there. The store checks the grant
    /// again, so a later holder cannot be hit.
    fn remove(&mut self, word: &str, row: &Holder) -> Result<bool, Error> {
        self.progress.clear();
        let revocation = row.revocation.as_ref().unwrap_or(&self.revocation);
        let entry = |ending, reason| Some(Entry::reported_by_others(row, ending, reason));
        let entry = match row.state {
            State::Held | State::Revoked => entry(Ending::Revoked, Some(revocation.to_string())),
            State::Expired => entry(Ending::Expired, None),
            // It ended earlier, and is already in the history.
            State::Closing | State::Done | State::Blocked => None,
        };
        let session = &mut self.session;
        if session.give_back(&row.grant, End::Dropped, entry.as_ref())? == Released::NotHeld {
            return Ok(false);
        }
        self.report(word, row);
        if let Some(danger) = danger(row).filter(|_| self.args.now && self.args.yes) {
            self.session.console.warn(&danger);
        }
        Ok(true)
    }

    /// Prints that a lock is free: briefly for a person, in full for a log.
    fn report(&mut self, word: &str, row: &Holder) {
        self.progress.clear();
        self.exit = Exit::SUCCESS;
        let (key, console) = (&row.grant.key, self.session.console);
        let is_brief = io::stdout().is_terminal() && !console.verbose;
        let mut line = match (is_brief, self.is_single) {
            (true, true) => word.to_owned(),
            (true, false) => format!("{word}: \"{key}\" on {}", row.claimant.host),
            (false, _) => format!("{word}: {}", identify(row)),
        };
        // In this order, so that a waiter that is granted the key in between is not missed.
        if is_brief
            && let Ok(waiters) = self.session.optional(|store| store.waiters(Some(key)))
            && let Ok(rows) = self.session.rows(key)
        {
            let follows =
                |new: &&Holder| new.state == State::Held && new.grant.slot == row.grant.slot;
            line += &match rows.iter().find(follows) {
                Some(new) if has_job(new) => format!("; {} is running it now", new.claimant.host),
                Some(new) => format!("; {} holds it now", new.claimant.host),
                None => format!("; {}", successor(key, &rows, waiters.first())),
            };
        }
        // The lock is free whether or not anybody reads this.
        if let Err(error) = output::print(&(plain(&line) + "\n")) {
            console.warn(&format!(
                "warning: released, but cannot print the result: {error}"
            ));
        }
    }
}

fn nothing_to_release(args: &ForceReleaseArgs, blocks: &[Holder]) -> String {
    let Some(key) = args.key() else {
        let host = args.host.as_deref().unwrap_or_default();
        return format!("no lock is held by {host}: nothing to release");
    };
    if let [block] = blocks {
        let until = if block.has_no_end() {
            String::new()
        } else {
            format!(" until {}", output::after(block.remaining))
        };
        let (note, command) = (note(&block.claimant), on_key("unblock", key));
        return format!(
            "\"{key}\" is not held but blocked{until}{note}: '{command}' lifts the block"
        );
    }
    let state = match (&args.owner, &args.host, args.slot) {
        (Some(_), ..) => "not held by that owner".to_owned(),
        (None, Some(host), _) => format!("not held by {host}"),
        (None, None, Some(slot)) => format!("free in slot {slot}"),
        (None, None, None) => "free".to_owned(),
    };
    format!("\"{key}\" is {state}: nothing to release")
}

/// Returns the confirmation prompt, with the effect on each row. `waiters` are in order of arrival.
fn question(rows: &[Holder], mut waiters: Vec<Waiter>, blocks: &[Holder], now: bool) -> String {
    let mut lines = Vec::new();
    for row in rows {
        let (key, note) = (&row.grant.key, note(&row.claimant));
        let state = match row.state {
            State::Held | State::Revoked => format!("held for {}", rough(row.held)),
            State::Expired => "expired".to_owned(),
            _ => format!("ended, closed for another {}", rough(row.remaining)),
        };
        lines.push(format!("\"{key}\" of {}, {state}{note}", Who(row)));
        let next = waiters.extract_if(.., |waiter| waiter.key == *key).next();
        let next = successor(key, blocks, next.as_ref());
        let (host, command, ttl) = (&row.claimant.host, &row.claimant.command, rough(row.ttl));
        if must_wait(row, now) {
            lines.push(match &row.revocation {
                Some(revocation) => format!("  was already {revocation}"),
                None => format!("  stops {command} on {host} (SIGTERM, then SIGKILL)"),
            });
            // A full TTL, because the holder may renew before the user answers.
            lines.push(format!("  frees the key within {ttl}; {next}"));
        } else {
            if row.state.is_live() && row.kind == Kind::Acquire {
                lines.push(format!(
                    "  does not stop the script on {host} that holds it"
                ));
            }
            lines.push(format!("  frees the key at once; {next}"));
        }
        lines.extend(if now { danger(row) } else { advice(row) });
    }
    let text: String = lines.iter().map(|line| plain(line) + "\n").collect();
    match rows {
        [row] => format!("{text}Release \"{}\"?", row.grant.key),
        rows => format!("{text}Release these {} locks?", rows.len()),
    }
}

/// Returns the warning against deleting the row of a running job.
fn danger(row: &Holder) -> Option<String> {
    let (host, left) = (&row.claimant.host, rough(row.remaining));
    has_job(row).then_some(format!(
        "warning: the job on {host} may keep running for up to {left}, at the same time as the \
         next one"
    ))
}

/// Suggests `--now` if a holder may be dead, or if finding that out would take long.
fn advice(row: &Holder) -> Option<String> {
    let (host, silent) = (&row.claimant.host, rough(row.silent()));
    let condition = match row.state {
        // A lease is renewed when a third of it has passed.
        State::Held if row.silent() > row.ttl / 2 => {
            format!("{host} has not renewed for {silent}; if it is dead")
        }
        _ if row.remaining > LONG => format!("if {host} is dead"),
        _ => return None,
    };
    has_job(row).then(|| format!("{condition}, --now frees the key at once"))
}
