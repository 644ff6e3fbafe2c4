//! `dblock alert`: tells a receiver what has changed, once for all hosts.
//!
//! Every host compares the keys with the receiver's ledger. One that finds a change takes the
//! ledger's lock, delivers the message, and only then writes the ledger. So a host that dies
//! or fails in between causes a second message at worst, and never the loss of one.

mod ledger_lock;
mod outage;
mod receiver;

use std::time::Duration;

use anyhow::Error;

use self::ledger_lock::LedgerLock;
use self::outage::OutageMark;
use self::receiver::{Receiver, Undelivered};
use super::listing::{RowFilter, survey_with_output};
use super::session::{Session, TOLERATED_OUTAGE};
use crate::cli::AlertArgs;
use crate::exit::{Exit, Status};
use crate::health::{Overview, PendingAlerts};
use crate::lock::Key;
use crate::records::Ledger;
use crate::schedule::{self, ScheduleState};
use crate::store::{self, Store, StoreError};
use crate::system::clock::{self, Tick};
use crate::system::moment::{HostTime, StoreTime};
use crate::views::alert::Message;

const RETRY: Duration = Duration::from_secs(2);

/// How long to wait while other hosts tell the same receiver.
const TIMEOUT: Duration = Duration::from_secs(90);

/// How many pages of a ledger one call writes. etcd limits a transaction to 128 operations.
const PAGES_PER_CALL: usize = 32;

pub(super) fn alert(mut session: Session, args: &AlertArgs) -> Result<Exit, Error> {
    let settings = session.settings()?;
    let receiver = Receiver::new(args, settings)?;
    let outage = OutageMark::of(&receiver, &*settings.endpoint);
    let mut alert = Alert {
        filter: RowFilter::matching(args.r#match.as_deref()),
        away_since: outage.since(),
        started: clock::now(),
        receiver,
        session,
    };
    let result = alert.report_or_wait_for_store(&outage);
    if let Err(error) = &result
        && let Some(why) = error.downcast_ref::<Undelivered>()
    {
        alert.session.console.warn(why);
        return Ok(Status::Unavailable.into());
    }
    result
}

struct Alert {
    session: Session,
    receiver: Receiver,
    filter: RowFilter,
    /// The beginning of an outage that the receiver has been told of.
    away_since: Option<HostTime>,
    started: Tick,
}

/// The outcome of comparing the keys with the ledger once.
enum Round {
    Finished(Exit),
    /// Another host has reported something meanwhile, so the comparison is out of date.
    Outdated,
}

impl Alert {
    fn report_or_wait_for_store(&mut self, outage: &OutageMark) -> Result<Exit, Error> {
        let was_away = self.away_since.is_some();
        let mut first_failure = None;
        let (since, error) = loop {
            let error = match self.report() {
                Ok(Round::Finished(exit)) => {
                    if was_away && self.away_since.is_none() {
                        outage.clear();
                    }
                    return Ok(exit);
                }
                Ok(Round::Outdated) => continue,
                Err(error) => error.downcast::<StoreError>()?,
            };
            if was_away {
                let line = format!("the store is still down: {error}");
                self.session.console.info(&line);
                return Ok(Exit::SUCCESS);
            }
            let (began, since) = *first_failure.get_or_insert((clock::now(), clock::host_time()));
            let is_retryable = error.is_retryable() || matches!(error, StoreError::ReadOnly(_));
            if !is_retryable || clock::now() - began >= TOLERATED_OUTAGE {
                break (since, error);
            }
            clock::pause(RETRY);
        };
        // An earlier start may have waited through the same minute.
        if outage.since().is_none() {
            let message = Message::store_down(&self.receiver.host, since, &error.to_string());
            self.receiver.deliver(&message, || {})?;
            outage.set(since, self.session.console);
        }
        Ok(Exit::SUCCESS)
    }

    /// Reports what has changed, if anything has.
    fn report(&mut self) -> Result<Round, Error> {
        let key = self.receiver.key.clone();
        let (mut ledger, now) = self.session.ask(|store| read_ledger(store, &key))?;
        let known = ledger.entries();
        let overview = self.survey()?;
        let pending = PendingAlerts::of(&overview, &known, now).with_suspicions(&overview, &key);
        let has_nothing_to_record = pending.known == known && pending.suspected.is_empty();
        // If a host has died with the lock, it is taken over, or its lease would stay in `status`.
        if has_nothing_to_record && self.session.rows(&key)?.is_empty() {
            self.deliver(&pending, || {})?;
            return Ok(Round::Finished(Exit::SUCCESS));
        }
        let settings = self.session.settings()?;
        let mut lock = match LedgerLock::take(&key, settings, self.started + TIMEOUT)? {
            Ok(lock) => lock,
            Err(holders) => {
                let exit = ledger_lock::gave_up(&key, &holders, self.session.console);
                return Ok(Round::Finished(exit));
            }
        };
        let (current, _) = self.session.ask(|store| read_ledger(store, &key))?;
        if current != ledger || self.has_been_told_of_any(&pending.suspected)? {
            return Ok(Round::Outdated);
        }
        self.deliver(&pending, || lock.keep())?;
        let changed = ledger.replace(pending.known);
        let written = changed.chunks(PAGES_PER_CALL).try_for_each(|slots| {
            lock.keep();
            let write = |rows: &mut _, now| ledger.write(&key, slots, rows, now);
            self.session.ask(|store| store.amend(&key, &write))
        });
        let written = written.and_then(|()| self.mark_suspicions(&pending.suspected, &mut lock));
        drop(lock);
        if let Err(error) = written.and_then(|()| self.mark_misses(&pending.misses)) {
            let line =
                format!("warning: the message was delivered, but may be repeated: {error:#}");
            self.session.console.warn(&line);
        }
        Ok(Round::Finished(Exit::SUCCESS))
    }

    fn survey(&mut self) -> Result<Overview, Error> {
        let mut overview = survey_with_output(&mut self.session, &self.filter)?;
        if let Some(gap) = &overview.gap {
            // Keys in trouble would seem to have recovered.
            return Err(StoreError::Unavailable(format!("cannot read {gap}")).into());
        }
        overview.diagnoses.retain(|key, _| !Receiver::owns(key));
        Ok(overview)
    }

    fn deliver(&mut self, pending: &PendingAlerts, meanwhile: impl FnMut()) -> Result<(), Error> {
        match Message::of(&self.receiver.host, pending, self.away_since) {
            Some(message) => self.receiver.deliver(&message, meanwhile)?,
            None => self.session.console.info(&"nothing has changed"),
        }
        self.away_since = None;
        Ok(())
    }

    /// The ledger does not show whether another host has told of a suspicion meanwhile.
    fn has_been_told_of_any(&mut self, suspected: &[Key]) -> Result<bool, Error> {
        for key in suspected {
            let schedules = self.session.ask(|store| store.logbooks(Some(key)))?;
            let suspicion = schedules.first().and_then(ScheduleState::suspicion);
            if !suspicion.is_some_and(|suspicion| suspicion.is_news_to(&self.receiver.key)) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn mark_suspicions(&mut self, suspected: &[Key], lock: &mut LedgerLock) -> Result<(), Error> {
        suspected.iter().try_for_each(|key| {
            lock.keep();
            let receiver = &self.receiver.key;
            let mark = |rows: &mut _, now| schedule::note_suspicion_told(rows, receiver, now);
            self.session.ask(|store| store.amend(key, &mark))
        })
    }

    /// Takes misses that have been reported off the list of `status`.
    fn mark_misses(&mut self, misses: &[(Key, StoreTime)]) -> Result<(), Error> {
        misses.iter().try_for_each(|(key, last)| {
            let mark = |rows: &mut _, now| schedule::note_told(rows, *last, now);
            self.session.ask(|store| store.amend(key, &mark))
        })
    }
}

/// Returns a ledger, and the store's time.
fn read_ledger(store: &mut dyn Store, key: &Key) -> Result<(Ledger, StoreTime), StoreError> {
    let copies = store::amend(store, key, |rows, now| (rows.clone(), now))?;
    let mut ledger = Ledger::default();
    for (rows, _) in &copies {
        ledger.merge(rows);
    }
    let now = copies
        .last()
        .map_or(StoreTime::EPOCH, |(_, now)| now.store_time());
    Ok((ledger, now))
}
