//! `dblock alert`: tells a receiver what has changed, once for all hosts.
//!
//! Every host compares the keys with the receiver's ledger. One that finds news takes the
//! ledger's lock, delivers the message, and only then writes the ledger. So a host that dies
//! or fails in between causes a second message at worst, and never the loss of one.

mod outage;
mod receiver;
mod turn;

use std::time::Duration;

use anyhow::Error;

use self::outage::OutageMark;
use self::receiver::{Receiver, Undelivered};
use self::turn::Turn;
use super::listing::{RowFilter, survey_with_output};
use super::session::{Session, TOLERATED_OUTAGE};
use crate::cli::AlertArgs;
use crate::exit::{Exit, Status};
use crate::lock::Key;
use crate::output;
use crate::records::Ledger;
use crate::schedule::state;
use crate::store::{self, Store, StoreError};
use crate::system::clock::{self, Tick};
use crate::views::Overview;
use crate::views::alert::{Message, News};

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
    let told = alert.tell_or_wait_for_store(&outage);
    let Some(why) = told
        .as_ref()
        .err()
        .and_then(Error::downcast_ref::<Undelivered>)
    else {
        return told;
    };
    alert.session.console.warn(why);
    Ok(Status::Unavailable.into())
}

struct Alert {
    session: Session,
    receiver: Receiver,
    filter: RowFilter,
    /// The beginning of an outage that the receiver has been told of.
    away_since: Option<i64>,
    started: Tick,
}

impl Alert {
    fn tell_or_wait_for_store(&mut self, outage: &OutageMark) -> Result<Exit, Error> {
        let (was_away, mut first_error) = (self.away_since.is_some(), None);
        let (since, error) = loop {
            let error = match self.tell() {
                Ok(Some(exit)) => {
                    if was_away && self.away_since.is_none() {
                        outage.clear();
                    }
                    return Ok(exit);
                }
                Ok(None) => continue,
                Err(error) => error.downcast::<StoreError>()?,
            };
            if was_away {
                self.session
                    .console
                    .info(&format_args!("the store is still down: {error}"));
                return Ok(Exit::SUCCESS);
            }
            let (began, since) = *first_error.get_or_insert((clock::now(), output::now()));
            let may_pass = error.may_pass() || matches!(error, StoreError::ReadOnly(_));
            if !may_pass || clock::now() - began >= TOLERATED_OUTAGE {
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

    /// Tells the news, if there is any. Returns `None` if another host has told some meanwhile.
    fn tell(&mut self) -> Result<Option<Exit>, Error> {
        let key = self.receiver.key.clone();
        let (mut ledger, now) = self.session.ask(|store| read_ledger(store, &key))?;
        let (known, seen) = (ledger.entries(), self.survey()?);
        let news = News::of(&seen, &known, now);
        // The lease of a host that has died would stay in `status`.
        if news.known == known && self.session.rows(&key)?.is_empty() {
            self.deliver(&news, || {})?;
            return Ok(Some(Exit::SUCCESS));
        }
        let settings = self.session.settings()?;
        let mut turn = match Turn::take(&key, settings, self.started + TIMEOUT)? {
            Ok(turn) => turn,
            Err(holders) => return Ok(Some(turn::gave_up(&key, &holders, self.session.console))),
        };
        if self.session.ask(|store| read_ledger(store, &key))?.0 != ledger {
            return Ok(None);
        }
        self.deliver(&news, || turn.keep())?;
        let changed = ledger.replace(news.known);
        let marked = changed.chunks(PAGES_PER_CALL).try_for_each(|slots| {
            turn.keep();
            let write = |rows: &mut _, now| ledger.write(&key, slots, rows, now);
            self.session.ask(|store| store.amend(&key, &write))
        });
        drop(turn);
        if let Err(error) = marked.and_then(|()| self.mark_misses(&news.misses)) {
            let warning = "warning: the message was delivered, but may be repeated";
            self.session
                .console
                .warn(&format_args!("{warning}: {error:#}"));
        }
        Ok(Some(Exit::SUCCESS))
    }

    fn survey(&mut self) -> Result<Overview, Error> {
        let mut seen = survey_with_output(&mut self.session, &self.filter)?;
        if let Some(gap) = &seen.gap {
            // Keys in trouble would seem to have recovered.
            return Err(StoreError::Unavailable(format!("cannot read {gap}")).into());
        }
        seen.diagnoses.retain(|key, _| !Receiver::owns(key));
        Ok(seen)
    }

    fn deliver(&mut self, news: &News, meanwhile: impl FnMut()) -> Result<(), Error> {
        match Message::of(&self.receiver.host, news, self.away_since) {
            Some(message) => self.receiver.deliver(&message, meanwhile)?,
            None => self.session.console.info(&"nothing has changed"),
        }
        self.away_since = None;
        Ok(())
    }

    /// Takes misses that have been told off the list of `status`.
    fn mark_misses(&mut self, misses: &[(Key, i64)]) -> Result<(), Error> {
        misses.iter().try_for_each(|(key, last)| {
            let mark = |rows: &mut _, now| state::note_told(rows, *last, now);
            self.session.ask(|store| store.amend(key, &mark))
        })
    }
}

/// Returns a ledger, and the store's time.
fn read_ledger(store: &mut dyn Store, key: &Key) -> Result<(Ledger, i64), StoreError> {
    let copies = store::amend(store, key, |rows, now| (rows.clone(), now))?;
    let mut ledger = Ledger::default();
    for (rows, _) in &copies {
        ledger.merge(rows);
    }
    let now = copies.last().map_or(0, |(_, now)| now.day);
    Ok((ledger, now))
}
