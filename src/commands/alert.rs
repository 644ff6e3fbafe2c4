//! `dblock alert`: tells a receiver what has changed, once for all hosts.
//!
//! Every host compares the keys with the receiver's ledger. One that finds a change takes the
//! ledger's lock, delivers a batch of changes, and only then records that batch. So a host that dies
//! or fails in between causes a second message at worst, and never the loss of one.
//!
//! A store that is read-only or full still answers. So an outage ends only when this host has been
//! granted that lock, and has written the ledger.

mod files;
mod ledger_lock;
mod ledgers;
mod receiver;

use std::time::Duration;

use anyhow::Error;

use self::files::{MemoryFile, OutageMark};
use self::ledger_lock::LedgerLock;
use self::ledgers::StoredLedger;
use self::receiver::{Receiver, Undelivered};
use super::listing::{FormerKeys, RowFilter, keys_in_use, read_overview_with_output, read_runs};
use super::session::{Session, TOLERATED_OUTAGE};
use crate::alert::{HostMemory, KeyUpdate, updates_for};
use crate::cli::AlertArgs;
use crate::config::ConfigError;
use crate::exit::{Exit, Status};
use crate::health::Overview;
use crate::lock::{Holder, Key, State};
use crate::output;
use crate::records::Ledger;
use crate::schedule;
use crate::store::StoreError;
use crate::system::clock::{self, Tick};
use crate::system::moment::{HostTime, StoreTime};
use crate::views::alert::{Message, Return};

const RETRY: Duration = Duration::from_secs(2);

/// How long to wait while other hosts tell the same receiver.
const TIMEOUT: Duration = Duration::from_secs(90);

pub(super) fn alert(mut session: Session, args: &AlertArgs) -> Result<Exit, Error> {
    let sources = session.sources.clone();
    let settings = match session.settings() {
        Ok(settings) => settings,
        Err(error) => {
            if let Err(why) = report_broken_settings(&session, args, &error) {
                session.console.warn(&why);
            }
            return Err(error.into());
        }
    };
    let receiver = Receiver::new(args, Some(settings))?;
    let outage = OutageMark::of(&receiver, Some(&*settings.endpoint), &sources);
    let memory_file = MemoryFile::of(&receiver, &*settings.endpoint);
    let mut alert = Alert {
        memory: memory_file.read(),
        memory_file,
        filter: RowFilter::matching(args.r#match.as_deref()),
        away_since: outage.since(),
        first_failure: None,
        started: clock::now(),
        has_seen_progress: false,
        outage,
        receiver,
        session,
    };
    let result = alert.report_or_wait_for_store();
    alert.memory_file.write(&alert.memory);
    if let Err(error) = &result
        && let Some(why) = error.downcast_ref::<Undelivered>()
    {
        alert.session.console.warn(why);
        return Ok(Status::Unavailable.into());
    }
    result
}

/// A missing password file stops this host's jobs as surely as a store that is down.
fn report_broken_settings(
    session: &Session,
    args: &AlertArgs,
    error: &ConfigError,
) -> Result<(), Error> {
    let receiver = Receiver::new(args, None)?;
    if matches!(error, ConfigError::Usage(_)) || receiver.is_terminal() {
        return Ok(());
    }
    let outage = OutageMark::of(&receiver, None, &session.sources);
    if outage.since().is_none() {
        let since = clock::host_time();
        let message = Message::store_down(&receiver.host, since, &error.to_string(), None);
        receiver.deliver(&message, || {})?;
        outage.set(since, session.console);
    }
    Ok(())
}

struct Alert {
    session: Session,
    receiver: Receiver,
    filter: RowFilter,
    memory: HostMemory,
    memory_file: MemoryFile,
    outage: OutageMark,
    /// The beginning of an outage that the receiver has been told of.
    away_since: Option<HostTime>,
    /// When the store first failed during this start.
    first_failure: Option<(Tick, HostTime)>,
    started: Tick,
    /// Whether another host has told the receiver something since this one started.
    has_seen_progress: bool,
}

/// The outcome of comparing the keys with the ledger once.
enum Round {
    Finished(Exit),
    /// Another host has written the ledger meanwhile, so the comparison is out of date.
    Outdated,
}

impl Alert {
    fn report_or_wait_for_store(&mut self) -> Result<Exit, Error> {
        let memory_at_start = self.memory.clone();
        loop {
            let error = match self.report() {
                Ok(Round::Finished(exit)) => return Ok(exit),
                Ok(Round::Outdated) => continue,
                Err(error) => error.downcast::<StoreError>()?,
            };
            if self.away_since.is_some() {
                // If only a write has failed, the memory has the outage as over.
                self.memory.clone_from(&memory_at_start);
            }
            let now = (clock::now(), clock::host_time());
            let (began, since) = *self.first_failure.get_or_insert(now);
            let may_pass = error.is_outage() && clock::now() - began < TOLERATED_OUTAGE;
            if self.away_since.is_some() || !may_pass {
                self.report_outage(self.away_since.unwrap_or(since), &error)?;
                return Ok(Exit::SUCCESS);
            }
            clock::pause(RETRY);
        }
    }

    /// Returns whether an outage has begun, even one that is too short to have been reported.
    fn is_outage_pending(&self) -> bool {
        self.away_since.is_some() || self.first_failure.is_some()
    }

    /// Tells of an outage when it begins, and again if it outlasts the maintenance that has excused it.
    fn report_outage(&mut self, since: HostTime, error: &StoreError) -> Result<(), Error> {
        let console = self.session.console;
        let maintenance_end = self.memory.maintenance_end;
        let is_planned = maintenance_end.is_some_and(|end| clock::host_time() < end);
        let has_outlasted_plan = self.memory.is_outage_planned && !is_planned;
        if self.away_since.is_some() && !has_outlasted_plan {
            console.info(&format_args!("the store is still down: {error}"));
            return Ok(());
        }
        let why = error.to_string();
        let message = if is_planned || (has_outlasted_plan && self.away_since.is_some()) {
            Message::store_down(&self.receiver.host, since, &why, maintenance_end)
        } else {
            Message::store_down(&self.receiver.host, since, &why, None)
        };
        self.receiver.deliver(&message, || {})?;
        // Without its memory, the next start would never raise the alarm. So it gets no mark either.
        self.memory.is_outage_planned = is_planned;
        if self.memory_file.write(&self.memory) || !is_planned {
            self.outage.set(since, console);
        }
        Ok(())
    }

    /// Reports what has changed, if anything has.
    fn report(&mut self) -> Result<Round, Error> {
        let key = self.receiver.key.clone();
        let stored = ledgers::read(&mut self.session, &key)?;
        let known = stored.ledger.entries();
        let now = stored.now;
        let overview = self.survey(known.keys(), now)?;
        self.memory.maintenance_end = self.announced_end(&overview)?;
        self.memory.observe(&overview, &known, self.away_since, now);
        let updates = updates_for(&key, &known, &overview, &self.memory, now);
        let is_up_to_date = updates.is_empty() && stored.outdated.is_empty();
        // If a host has died with the lock, it is taken over, or its lease would stay in `status`.
        if is_up_to_date && !self.is_outage_pending() && self.session.rows(&key)?.is_empty() {
            return self.finish_without_updates(now);
        }

        let settings = self.session.settings()?;
        let lock = LedgerLock::take(&key, settings, self.started + TIMEOUT)?;
        let mut current = ledgers::read(&mut self.session, &key)?;
        let is_overtaken = self.has_told_any(&updates, &stored.ledger, &current.ledger)?;
        self.has_seen_progress |= is_overtaken;
        match lock {
            Err(holders) => Ok(Round::Finished(self.give_up(&updates, &holders))),
            Ok(_) if is_overtaken || current.ledger != stored.ledger => Ok(Round::Outdated),
            Ok(mut lock) => {
                if self.is_outage_pending() {
                    ledgers::try_writing(&mut self.session, &key, &mut current.ledger)?;
                    lock.keep();
                }
                if is_up_to_date {
                    // Each host tells of the store's return, and they need not wait for each other.
                    drop(lock);
                    return self.finish_without_updates(now);
                }
                if self.tell(&updates, current, lock)? {
                    self.memory.last_report = Some(now);
                }
                Ok(Round::Finished(Exit::SUCCESS))
            }
        }
    }

    /// Ends a round in which only the store's return may be news.
    fn finish_without_updates(&mut self, now: StoreTime) -> Result<Round, Error> {
        self.deliver(&[], || {})?;
        self.memory.last_report = Some(now);
        Ok(Round::Finished(Exit::SUCCESS))
    }

    /// Reads the keys that may be in trouble, and those that the receiver knows of.
    fn survey<'a>(
        &mut self,
        known: impl Iterator<Item = &'a Key>,
        now: StoreTime,
    ) -> Result<Overview, Error> {
        self.filter.former_keys = FormerKeys::FailedWithin(self.memory.unreported_time(now));
        self.filter.watched_keys = known.cloned().chain(self.memory.forgotten_keys()).collect();
        let mut overview = read_overview_with_output(&mut self.session, &self.filter)?;
        if let Some(unread) = &overview.unread {
            // Keys in trouble would seem to have recovered.
            return Err(StoreError::Unavailable(format!("cannot read {unread}")).into());
        }
        if self.away_since.is_some() {
            // The survey stops at a key's last success, which may follow a run that the outage has stopped.
            let mut unscheduled = Vec::from_iter(overview.pasts.keys().cloned());
            unscheduled.retain(|key| overview.schedule_of(key).is_none());
            read_runs(&mut self.session, &unscheduled, &mut overview)?;
        }
        Ok(overview)
    }

    /// Returns when the first block ends, if all jobs that this line watches are blocked.
    fn announced_end(&mut self, overview: &Overview) -> Result<Option<HostTime>, Error> {
        let Some(end) = overview.end_of_general_block() else {
            return Ok(None);
        };
        // A job without a schedule is not in the overview while it is well.
        let mut in_use = keys_in_use(&mut self.session)?;
        in_use.retain(|key| self.filter.shows_key(key));
        Ok(in_use
            .iter()
            .all(|key| overview.is_blocked(key))
            .then_some(end))
    }

    /// Returns whether another host has told the receiver about one of these keys since `before`.
    fn has_told_any(
        &mut self,
        updates: &[KeyUpdate],
        before: &Ledger,
        now: &Ledger,
    ) -> Result<bool, Error> {
        let (before, now) = (before.entries(), now.entries());
        for update in updates.iter().filter(|update| !update.notices.is_empty()) {
            let key = &update.key;
            let [before, now] =
                [&before, &now].map(|all| all.get(key).cloned().unwrap_or_default());
            if !now.has_told_the_same_as(&before) {
                return Ok(true);
            }
            // The ledger shows neither suspicions nor restarts.
            if update.tells_of_suspicion() || update.last_restart.is_some() {
                let schedules = self.session.ask(|store| store.logbooks(Some(key)))?;
                let is_news = |state| update.is_still_news(state, &self.receiver.key);
                if !schedules.first().is_some_and(is_news) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Returns the status of a host that has waited for the lock in vain. A watchdog relies on it.
    fn give_up(&self, updates: &[KeyUpdate], holders: &[Holder]) -> Exit {
        let console = self.session.console;
        let why = output::held_by(&self.receiver.key, holders);
        let has_news = updates.iter().any(|update| !update.notices.is_empty());
        if !has_news || self.has_seen_progress {
            console.info(&format_args!("another host is sending the alerts: {why}"));
            return Exit::SUCCESS;
        }
        if holders.iter().any(|row| row.state == State::Blocked) {
            console.warn(&format_args!("cannot send the alerts: {why}"));
            return Status::Busy.into();
        }
        console.warn(&format_args!(
            "no host has sent the pending alerts within {}s, so the next run will try again: {why}",
            TIMEOUT.as_secs()
        ));
        Status::Unavailable.into()
    }

    /// Delivers and records one batch after another. If the store fails in between, the receiver
    /// still gets the rest. Returns whether all were recorded.
    fn tell(
        &mut self,
        updates: &[KeyUpdate],
        mut stored: StoredLedger,
        mut lock: LedgerLock,
    ) -> Result<bool, Error> {
        let mut is_recording = true;
        let has_outage_to_end = self.away_since.is_some();
        for batch in self.receiver.batches(updates, has_outage_to_end.into()) {
            if is_recording {
                let recorded = self.record_attempt(batch, &mut stored.ledger, &mut lock);
                // If this fails, the message is still worth delivering, unless it calls the store back.
                if self.away_since.is_some() {
                    recorded?;
                }
            }
            let was_delivered = self.deliver(batch, || lock.keep())?;
            if is_recording && let Err(error) = self.record(batch, &mut stored, &mut lock) {
                is_recording = false;
                if was_delivered {
                    self.session.console.warn(&format_args!(
                        "warning: the message was delivered, but may be repeated: {error:#}"
                    ));
                }
            }
        }
        Ok(is_recording)
    }

    /// Returns whether there was anything to deliver.
    fn deliver(&mut self, batch: &[KeyUpdate], meanwhile: impl FnMut()) -> Result<bool, Error> {
        let store_is_back = self.away_since.map(|away_since| Return {
            away_since,
            jobs: self.memory.jobs_of_outage(),
            unscheduled: self.memory.unscheduled_jobs_of_outage(),
        });
        let Some(message) = Message::of(&self.receiver.host, batch, store_is_back) else {
            self.session.console.info(&"nothing has changed");
            return Ok(false);
        };
        self.receiver.deliver(&message, meanwhile)?;
        if self.away_since.take().is_some() {
            self.outage.clear();
            self.memory.is_outage_planned = false;
        }
        Ok(true)
    }

    fn record_attempt(
        &mut self,
        batch: &[KeyUpdate],
        ledger: &mut Ledger,
        lock: &mut LedgerLock,
    ) -> Result<(), Error> {
        let entries = batch
            .iter()
            .filter_map(|update| Some((&update.key, update.entry_meanwhile.as_ref()?)));
        let slots = ledger.update(entries);
        ledgers::write(&mut self.session, &self.receiver.key, ledger, slots, || {
            lock.keep()
        })
    }

    fn record(
        &mut self,
        batch: &[KeyUpdate],
        stored: &mut StoredLedger,
        lock: &mut LedgerLock,
    ) -> Result<(), Error> {
        let (session, receiver) = (&mut self.session, &self.receiver.key);
        let ledger = &mut stored.ledger;
        let mut slots = std::mem::take(&mut stored.outdated);
        slots.extend(ledger.update(batch.iter().map(|update| (&update.key, &update.entry))));
        ledgers::write(session, receiver, ledger, slots, || lock.keep())?;

        for update in batch {
            self.memory.note_told(update);
            lock.keep();
            if update.tells_of_suspicion() {
                let mark = |rows: &mut _, now| schedule::note_suspicion_told(rows, receiver, now);
                session.ask(|store| store.amend(&update.key, &mark))?;
            }
            if let Some(last) = update.last_restart {
                let mark =
                    |rows: &mut _, now| schedule::note_restarts_told(rows, receiver, last, now);
                session.ask(|store| store.amend(&update.key, &mark))?;
            }
            if update.has_unnoted_block {
                session.ask(|store| store.amend(&update.key, &schedule::note_block))?;
            }
            // This takes the miss off the list of `status`.
            if let Some(last) = update.last_miss {
                let mark = |rows: &mut _, now| schedule::note_told(rows, last, now);
                session.ask(|store| store.amend(&update.key, &mark))?;
            }
        }
        Ok(())
    }
}
