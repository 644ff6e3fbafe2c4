//! `dblock force-release`: takes locks away from their holders.
//!
//! The lease of a running job is revoked, not deleted: its row stays until the holder has
//! stopped or the lease has expired, so that nobody gets the key while the old job runs.

mod effects;

use std::io::{self, IsTerminal};
use std::time::Duration;

use anyhow::Error;

use self::effects::{
    advice_on_dead_holder, confirmation_prompt, has_job, must_wait_for_holder, running_job_warning,
    still_locked_warning,
};
use super::listing::{RowFilter, did_you_mean, for_each_row};
use super::session::Session;
use crate::cli::ForceReleaseArgs;
use crate::config::{self, ConfigError};
use crate::exit::{Exit, Status};
use crate::lock::{Ending, Entry, Holder, HolderDisplay, Key, Revocation, State};
use crate::output::sentences::{
    describe_removed_lease, describe_successor, note_suffix, user_at_host,
};
use crate::output::{self, ProgressLine, command_for_key, format_duration, sanitize};
use crate::store::{End, LockingSession, Released};
use crate::system::clock::{self, Tick};
use crate::system::signals::{Interrupt, Sig};

/// How often to poll one key, and the whole table.
const POLL_KEY: Duration = Duration::from_millis(100);
const POLL_TABLE: Duration = Duration::from_secs(1);

pub(super) fn force_release(mut session: Session, args: &ForceReleaseArgs) -> Result<Exit, Error> {
    let console = session.console;
    if !args.yes && !output::can_ask() {
        let why = "there is no terminal to ask for confirmation: use --yes";
        return Err(ConfigError::Usage(why.into()).into());
    }

    let mut blocks = Vec::new();
    let mut rows = Vec::new();
    for_each_row(&mut session, &row_filter(args.key()), |row| {
        match row.state {
            // A block is not a lease: 'dblock unblock' ends it.
            State::Blocked => blocks.push(row),
            _ if is_target(args, &row) => rows.push(row),
            _ => {}
        }
    })?;
    if rows.is_empty() {
        let hint = match args.key() {
            Some(key) => did_you_mean(&mut session, key),
            None => String::new(),
        };
        console.warn(&(nothing_to_release_message(args, &blocks) + &hint));
        return Ok(Status::NotHeld.into());
    }

    if !args.yes {
        let waiters = session.ask_if_permitted(|store| store.waiters(args.key()))?;
        let started_once = keys_without_second_start(&mut session, args.key());
        let prompt = confirmation_prompt(&rows, waiters, &blocks, &started_once, args.now);
        if !output::confirm(&prompt)? {
            console.warn(&"nothing was released, because you did not confirm");
            return Ok(Status::Usage.into());
        }
    }

    let by = user_at_host(&config::person(&[], None));
    let reason = args.reason.clone();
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

/// Returns the jobs that have had the only start that `--at-most-once` allows. This is only for a remark, so
/// errors are ignored.
fn keys_without_second_start(session: &mut Session, key: Option<&Key>) -> Vec<Key> {
    let jobs = session
        .ask(|store| store.schedules(key))
        .unwrap_or_default();
    jobs.into_iter()
        .filter(|job| job.host_of_at_most_once_run().is_some())
        .map(|job| job.key)
        .collect()
}

fn row_filter(key: Option<&Key>) -> RowFilter {
    RowFilter::for_keys(key.into_iter().cloned().collect())
}

fn is_target(args: &ForceReleaseArgs, row: &Holder) -> bool {
    let owner = args.owner.as_ref();
    let host = args.host.as_ref();
    args.slot.is_none_or(|slot| row.grant.slot == slot)
        && owner.is_none_or(|owner| row.grant.owner == *owner)
        && host.is_none_or(|host| row.claimant.host == *host)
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

/// A holder that was asked to stop.
struct Awaited<'a> {
    /// The row as it was when the command first read it.
    row: &'a Holder,
    /// Set once the row shows as revoked. It is at most one TTL away, because a revoked lease
    /// cannot be renewed.
    deadline: Option<Tick>,
}

impl Awaited<'_> {
    fn time_left(&self) -> Duration {
        match self.deadline {
            Some(deadline) => deadline - clock::now(),
            None => self.row.remaining,
        }
    }
}

impl Eviction<'_> {
    /// Revokes or deletes the rows, and waits until all are gone or the user presses Ctrl-C.
    fn run(mut self, rows: &[Holder]) -> Result<Exit, Error> {
        let console = self.session.console;
        let mut stopping = Vec::new();
        let mut progress = ProgressLine::shown_if_slow(console);
        for (done, row) in rows.iter().enumerate() {
            if must_wait_for_holder(row, self.args.now) {
                progress.update(&format!("revoking lease {} of {}", done + 1, rows.len()));
                self.revoke(row)?;
                stopping.push(Awaited {
                    row,
                    deadline: None,
                });
                continue;
            }
            progress.clear();
            let was_there = self.remove("removed", row)?;
            if !was_there {
                console.warn(&format!(
                    "{} had already released the lock",
                    HolderDisplay(row)
                ));
            }
        }
        progress.clear();

        if self.args.yes {
            for advice in stopping
                .iter()
                .filter_map(|holder| advice_on_dead_holder(holder.row))
            {
                console.notice(&advice);
            }
        }

        let first = &rows[0].grant.key;
        let is_one_key = rows.iter().all(|row| row.grant.key == *first);
        self.wait_for(stopping, is_one_key.then_some(first))
    }

    /// Polls `key`, or the whole table if there is none, until the holders have stopped.
    fn wait_for(
        &mut self,
        mut stopping: Vec<Awaited<'_>>,
        key: Option<&Key>,
    ) -> Result<Exit, Error> {
        let pause = if key.is_some() { POLL_KEY } else { POLL_TABLE };
        let interrupt = Interrupt::install().ok();

        while !stopping.is_empty() {
            self.poll(key, &mut stopping)?;

            let who = match &stopping[..] {
                [] => break,
                [holder] => holder.row.claimant.host.clone(),
                several => format!("{} holders", several.len()),
            };
            let longest_wait = stopping.iter().map(Awaited::time_left).max();
            let left = format_duration(longest_wait.unwrap_or_default());
            let line = format!("waiting up to {left} for {who} to notice and stop the job");
            self.progress.update(&line);

            let is_interrupted = match &interrupt {
                Some(interrupt) => interrupt.wait(pause),
                None => {
                    clock::pause(pause);
                    false
                }
            };
            if is_interrupted {
                self.progress.clear();
                let line = format!(
                    "stopped waiting, but the lease stays revoked: {who} will stop the \
                        job within {left}"
                );
                self.session.console.warn(&line);
                return Ok(Exit::Signal(Sig::Int.number()));
            }
        }
        Ok(self.exit)
    }

    /// Asks a holder to stop. If its row is already gone, the next poll finds that out.
    fn revoke(&mut self, row: &Holder) -> Result<(), Error> {
        if row.state == State::Held {
            self.session
                .write_and_confirm(|store, _| store.revoke(&row.grant, &self.revocation))?;
        }
        Ok(())
    }

    /// Reads the rows again, and keeps the holders that have yet to stop.
    fn poll(&mut self, key: Option<&Key>, stopping: &mut Vec<Awaited<'_>>) -> Result<(), Error> {
        let mut rows = Vec::new();
        for_each_row(&mut self.session, &row_filter(key), |row| {
            if stopping.iter().any(|holder| holder.row.grant == row.grant) {
                rows.push(row);
            }
        })?;

        let now = clock::now();
        for mut holder in std::mem::take(stopping) {
            let original = holder.row;
            let Some(row) = rows.iter().find(|row| row.grant == original.grant) else {
                self.report_freed("stopped", original, None);
                continue;
            };

            if row.state == State::Revoked && holder.deadline.is_none() {
                holder.deadline = Some(now + row.remaining.min(row.ttl));
            }
            let has_time_left = holder.deadline.is_none_or(|deadline| now < deadline);
            if must_wait_for_holder(row, self.args.now) && has_time_left {
                self.revoke(row)?;
                stopping.push(holder);
                continue;
            }

            let was_there = self.remove("expired", original)?;
            if !was_there {
                // Its holder has released it since the poll.
                self.report_freed("stopped", original, None);
            }
        }
        Ok(())
    }

    /// Deletes a row, and returns whether it was still there. The store checks the grant again, so
    /// this cannot delete a later holder's row.
    fn remove(&mut self, word: &str, row: &Holder) -> Result<bool, Error> {
        self.progress.clear();

        let entry = match row.state {
            State::Held | State::Revoked => {
                let revocation = row.revocation.as_ref().unwrap_or(&self.revocation);
                let reason = Some(revocation.to_string());
                Some(Entry::reported_by_others(row, Ending::Revoked, reason))
            }
            State::Expired => Some(Entry::reported_by_others(row, Ending::Expired, None)),
            // The lease ended earlier, and is already in the history.
            State::Closing | State::Done | State::Blocked => None,
        };
        // Afterwards, such a session could be that of the next holder.
        let locking_session = self.locking_session(row);
        let released = self
            .session
            .release_lease(&row.grant, End::Dropped, entry.as_ref())?;
        if released == Released::NotHeld {
            return Ok(false);
        }
        if entry.is_some() {
            self.session.ask(|store| store.note_removed_lease(row))?;
        }

        self.report_freed(word, row, locking_session.as_ref());
        if self.args.now
            && self.args.yes
            && let Some(danger) = running_job_warning(row)
        {
            self.session.console.warn(&danger);
        }
        Ok(true)
    }

    /// Returns the session that keeps a running job's slot locked even without its row.
    fn locking_session(&mut self, row: &Holder) -> Option<LockingSession> {
        if !self.args.now || !has_job(row) {
            return None;
        }
        // This only adds a warning, so an error must not prevent the release.
        let store = self.session.store().ok()?;
        store.locking_session(&row.grant).ok()?
    }

    /// Prints that a lock is free: briefly for a person, in full for a log.
    fn report_freed(&mut self, word: &str, row: &Holder, locked_by: Option<&LockingSession>) {
        self.progress.clear();
        self.exit = Exit::SUCCESS;

        let key = &row.grant.key;
        let console = self.session.console;
        let is_brief = io::stdout().is_terminal() && !console.verbose;
        let mut line = match (is_brief, self.is_single) {
            (true, true) => word.to_owned(),
            (true, false) => format!("{word}: \"{key}\" on {}", row.claimant.host),
            (false, _) => format!("{word}: {}", describe_removed_lease(row)),
        };
        if is_brief
            && locked_by.is_none()
            && let Ok(next) = self.describe_next_holder(row)
        {
            line += &format!("; {next}");
        }

        // The lock is free whether or not anybody reads this.
        if let Err(error) = output::print(&(sanitize(&line) + "\n")) {
            console.warn(&format!(
                "warning: the lock was released, but the result could not be printed: {error}"
            ));
        }
        if let Some(session) = locked_by {
            console.warn(&still_locked_warning(row, session));
        }
    }

    /// Describes what has become of a freed slot, such as "web-2 is running it now".
    fn describe_next_holder(&mut self, freed: &Holder) -> Result<String, Error> {
        let key = &freed.grant.key;
        // Read the waiters before the rows, so that a waiter that gets the key in between is not missed.
        let waiters = self
            .session
            .ask_if_permitted(|store| store.waiters(Some(key)))?;
        let rows = self.session.rows(key)?;

        let new_holder = rows
            .iter()
            .find(|row| row.state == State::Held && row.grant.slot == freed.grant.slot);
        Ok(match new_holder {
            Some(new) if has_job(new) => format!("{} is now running the job", new.claimant.host),
            Some(new) => format!("{} now holds the lock", new.claimant.host),
            // A waiter named in the confirmation prompt may have run its job and exited by now.
            None if waiters.is_empty() && rows.is_empty() => "the lock is free".to_owned(),
            None => {
                let started_once = keys_without_second_start(&mut self.session, Some(key));
                describe_successor(key, &rows, waiters.first(), started_once.contains(key))
            }
        })
    }
}

fn nothing_to_release_message(args: &ForceReleaseArgs, blocks: &[Holder]) -> String {
    let Some(key) = args.key() else {
        let host = args.host.as_deref().unwrap_or_default();
        return format!("no lock is held by {host}: nothing to release");
    };

    if let [block] = blocks {
        let until = if block.has_no_end() {
            String::new()
        } else {
            format!(" until {}", output::format_time_from_now(block.remaining))
        };
        let note = note_suffix(&block.claimant);
        let command = command_for_key("unblock", key);
        return format!(
            "\"{key}\" is not held, but it is blocked{until}{note}; to lift the block, run \
             '{command}'"
        );
    }

    let state = match (&args.owner, &args.host, args.slot) {
        (Some(_), ..) => "not held by that owner".to_owned(),
        (None, Some(host), _) => format!("not held by {host}"),
        (None, None, Some(slot)) => format!("not held in slot {slot}"),
        (None, None, None) => "free".to_owned(),
    };
    format!("\"{key}\" is {state}: nothing to release")
}
