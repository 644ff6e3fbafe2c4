//! One call of dblock: its console, its settings and its store.

use std::time::Duration;

use anyhow::Error;

use crate::cli::StoreArgs;
use crate::config::{self, ConfigError, Settings};
use crate::lock::{self, Ends, Entry, Grant, Holder, Key, Kind, Logbook, Query, Token};
use crate::output::Console;
use crate::store::{self, End, Limits, Need, Page, Released, Store, StoreError, retry};

/// What the commands share. Settings are read, and the store is opened, when a
/// command first asks for them.
pub(super) struct Session {
    pub(super) console: Console,
    args: StoreArgs,
    /// What the store has to offer, each with the option or the command that
    /// asks for it.
    needs: Vec<(&'static str, Need)>,
    settings: Option<Settings>,
    /// With how long to repeat a call that is not answered.
    store: Option<(Box<dyn Store>, Duration)>,
}

/// Returns the token of a key's last grant, from its rows and what has ended. A block
/// is no grant.
pub(super) fn last_grant<'a>(
    rows: impl IntoIterator<Item = &'a Holder>,
    ended: &[Entry],
) -> Option<Token> {
    let held = rows.into_iter().filter(|row| row.kind != Kind::Block);
    let held = held.map(|row| row.grant.token);
    held.chain(ended.iter().map(|entry| entry.grant.token))
        .max()
}

/// How many rows are in memory at a time.
const PAGE: u32 = 1000;

/// How many counters of skips are looked at for one key: some months of it
/// being busy all the time.
const COUNTERS: u32 = 10_000;

impl Session {
    pub(super) fn new(args: &StoreArgs, needs: Vec<(&'static str, Need)>) -> Self {
        Self {
            console: Console {
                quiet: args.quiet,
                verbose: args.verbose,
                mailed: false,
            },
            args: args.clone(),
            needs,
            settings: None,
            store: None,
        }
    }

    /// Returns the settings, and says once what the user should know about them.
    pub(super) fn settings(&mut self) -> Result<&Settings, ConfigError> {
        self.settings_if_any()?
            .ok_or_else(config::nothing_configured)
    }

    /// Returns the settings if somebody has said where the lock lives.
    pub(super) fn settings_if_any(&mut self) -> Result<Option<&Settings>, ConfigError> {
        if self.settings.is_none()
            && let Some(settings) = config::settings_if_any(&self.args)?
        {
            for warning in &settings.warnings {
                self.console.say(&format_args!("warning: {warning}"));
            }
            if let Some(why) = store::refusal(&*settings.endpoint, &self.needs) {
                return Err(ConfigError::Usage(why));
            }
            self.settings = Some(settings);
        }
        Ok(self.settings.as_ref())
    }

    /// Returns the store, for calls that are not to be repeated.
    pub(super) fn store(&mut self) -> Result<&mut dyn Store, Error> {
        Ok(&mut *self.opened()?.0)
    }

    fn opened(&mut self) -> Result<&mut (Box<dyn Store>, Duration), Error> {
        if self.store.is_none() {
            let settings = self.settings()?;
            let limits = Limits {
                history: settings.history,
                ..Limits::for_command(settings.connect_timeout)
            };
            let store = settings.open(limits);
            self.store = Some((store, settings.connect_timeout));
        }
        self.store
            .as_mut()
            .ok_or_else(|| Error::msg("the store was not opened"))
    }

    /// Returns a session whose calls are made once: for those who ask again anyway.
    pub(super) fn without_retries(mut self) -> Result<Self, Error> {
        self.opened()?.1 = Duration::ZERO;
        Ok(self)
    }

    /// Makes a call to the store, repeated within the limit for a connection until
    /// it is answered.
    pub(super) fn ask<T>(
        &mut self,
        mut call: impl FnMut(&mut dyn Store) -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        self.ask_again(|store, _| call(store))
    }

    /// The same for a call that has to know whether an earlier attempt may have been
    /// carried out.
    pub(super) fn ask_again<T>(
        &mut self,
        mut call: impl FnMut(&mut dyn Store, bool) -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        let (store, limit) = self.opened()?;
        let answer = retry::retry_until(*limit, |doubtful| call(&mut **store, doubtful));
        Ok(answer?)
    }

    /// Returns the rows of a key.
    pub(super) fn rows(&mut self, key: &Key) -> Result<Vec<Holder>, Error> {
        self.ask(|store| store.holders(Some(key)))
    }

    /// Returns the logbook of a key, or of all keys. Those that would be overdue know of a
    /// run in progress.
    pub(super) fn logbooks(&mut self, key: Option<&Key>) -> Result<Vec<Logbook>, Error> {
        let mut books = self.ask(|store| store.logbooks(key))?;
        for book in books.iter_mut().filter(|book| book.is_overdue()) {
            let rows = self.rows(&book.schedule.key)?;
            book.running = rows.iter().find(|row| row.is_running()).map(|row| row.held);
        }
        Ok(books)
    }

    /// Gives the rows of all keys to `each`, a page at a time.
    pub(super) fn each_page(
        &mut self,
        mut each: impl FnMut(Vec<Holder>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut place = None;
        loop {
            let Page { rows, next } = self.ask(|store| store.page(place.as_ref(), PAGE))?;
            each(rows)?;
            if next.is_none() {
                return Ok(());
            }
            place = next;
        }
    }

    /// Asks for what people may see beside the locks. An account without the right to
    /// it sees the locks alone.
    pub(super) fn see<T: Default>(
        &mut self,
        mut call: impl FnMut(&mut dyn Store) -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        self.ask(|store| match call(store) {
            Err(StoreError::Denied(_) | StoreError::Schema(_)) => Ok(T::default()),
            answer => answer,
        })
    }

    /// Returns how many attempts at a key were given up since it was last granted.
    pub(super) fn skipped_in_a_row(&mut self, key: &Key) -> Result<u64, Error> {
        let keys = [key.clone()];
        let counters = self.ask(|store| store.skips(&keys, None, COUNTERS))?;
        if counters.is_empty() {
            return Ok(0);
        }
        let last = Query::last(key, Ends::All);
        let ended = self.ask(|store| store.history(&last))?;
        let held = self.rows(key)?;
        Ok(lock::skipped_in_a_row(&counters, last_grant(&held, &ended)))
    }

    /// Gives a lease back. A row that is gone after an attempt of unknown outcome was
    /// given back by that one.
    pub(super) fn give_back(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released, Error> {
        let (store, limit) = self.opened()?;
        Ok(retry::give_back(&mut **store, grant, end, entry, *limit)?)
    }
}
