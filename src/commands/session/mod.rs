//! One invocation of dblock: its console, its settings and its store.

mod needs;
mod reads;

use std::sync::Arc;
use std::time::Duration;

use anyhow::Error;

use self::needs::{replica_reads, required_capabilities};
pub(super) use self::reads::{FEW_KEYS, last_grant_token, skip_counter_lookback};
use crate::cli::{Invocation, KeyArgs, StoreArgs};
use crate::config::{self, ConfigError, Settings, Sources};
use crate::lock::{Entry, Grant, Key};
use crate::output::{Console, ProgressLine};
use crate::store::{
    self, Backend, End, Limits, Released, ReplicaReads, Requirement, StoreError, retry,
};

/// State shared by all commands. Settings are read, and the store is opened, when a
/// command first asks for them.
pub(super) struct Session {
    pub(super) console: Console,
    pub(super) sources: Sources,
    /// The capabilities that the store must have, each with the option that requires it.
    needs: Vec<(&'static str, Requirement)>,
    /// Whether the command takes a lock, which has to be in the store of the enclosing job.
    takes_lock: bool,
    replica_reads: ReplicaReads,
    /// The warning that the last answer came from a replica.
    pub(super) replica_warning: Option<String>,
    /// Whether the command redraws the screen, and so has to show `replica_warning` itself.
    pub(super) redraws: bool,
    /// Whether the user has been warned of a write that the replicas have not confirmed.
    has_unconfirmed_write: bool,
    /// Set while a read that may take long is under way.
    progress: Option<ProgressLine>,
    settings: Option<Arc<Settings>>,
    store: Option<OpenStore>,
}

struct OpenStore {
    store: Box<dyn Backend>,
    /// How long to retry a call.
    retry_limit: Duration,
}

impl Session {
    pub(super) fn new(invocation: &Invocation, sources: Sources) -> Self {
        let mut session = Self::from_store_args(invocation.store(), sources);
        session.console.reviews_input = is_config_or_doctor(invocation);
        session.needs = required_capabilities(invocation);
        session.takes_lock = matches!(invocation, Invocation::Run(_) | Invocation::Acquire(_));
        session.replica_reads = replica_reads(invocation);
        session
    }

    /// Returns a session for a command that requires no particular store capability.
    pub(super) fn from_store_args(args: Option<&StoreArgs>, sources: Sources) -> Self {
        Self {
            console: console_for(args),
            sources,
            needs: Vec::new(),
            takes_lock: false,
            replica_reads: ReplicaReads::Never,
            replica_warning: None,
            redraws: false,
            has_unconfirmed_write: false,
            progress: None,
            settings: None,
            store: None,
        }
    }

    /// Returns a session whose settings have been read already.
    #[cfg(test)]
    pub(super) fn with_settings(mut self, settings: Arc<Settings>) -> Self {
        self.settings = Some(settings);
        self
    }

    /// Returns a session that does not log in, and so needs no password.
    pub(super) fn without_password(mut self) -> Self {
        self.sources.skip_password();
        self
    }

    /// Returns the settings, and prints their warnings once.
    pub(super) fn settings(&mut self) -> Result<&Settings, ConfigError> {
        if self.settings_if_any()?.is_none() {
            // The URL may have been appended to the file, and so stand in a section.
            self.sources.file()?.check_sections()?;
        }
        self.settings.as_deref().ok_or_else(config::no_store_error)
    }

    /// Returns the settings if a store is configured.
    pub(super) fn settings_if_any(&mut self) -> Result<Option<&Settings>, ConfigError> {
        if self.settings.is_none()
            && let Some(settings) = self.sources.settings()?
        {
            if self.takes_lock {
                self.sources.check_fallback_store(&settings)?;
            }
            self.print_settings_warnings(&settings)?;
            if let Some(why) = store::refusal(&*settings.endpoint, &self.needs) {
                return Err(ConfigError::Usage(why));
            }
            self.settings = Some(Arc::new(settings));
        }
        Ok(self.settings.as_deref())
    }

    /// Returns the variable that a job gets in place of `DBLOCK_URL`, if that is set.
    pub(super) fn withheld_url_variable(
        &mut self,
    ) -> Result<Option<(&'static str, String)>, ConfigError> {
        self.settings_if_any()?;
        let settings = self.settings.as_deref();
        Ok(settings.and_then(|settings| self.sources.withheld_url_variable(settings)))
    }

    fn print_settings_warnings(&self, settings: &Settings) -> Result<(), ConfigError> {
        for warning in &settings.warnings {
            self.console.warn(&format_args!("warning: {warning}"));
        }
        for advice in &settings.advice {
            self.console.advise(advice);
        }
        if self.console.reviews_input {
            for advice in config::file_lints(self.sources.file()?) {
                self.console.advise(&advice);
            }
        }
        Ok(())
    }

    /// Returns the store, for calls that must not be retried.
    pub(super) fn store(&mut self) -> Result<&mut dyn Backend, Error> {
        Ok(&mut *self.ensure_open()?.store)
    }

    fn ensure_open(&mut self) -> Result<&mut OpenStore, Error> {
        let opened = match self.store.take() {
            Some(opened) => opened,
            None => self.open()?,
        };
        Ok(self.store.insert(opened))
    }

    fn open(&mut self) -> Result<OpenStore, Error> {
        let replica_reads = self.replica_reads;
        let settings = self.settings()?;
        let limits = Limits {
            history: settings.history,
            ..Limits::for_command(settings.connect_timeout)
        };
        Ok(OpenStore {
            store: settings.open_with(limits, replica_reads),
            retry_limit: settings.connect_timeout,
        })
    }

    /// Returns a session with the same settings, for another thread.
    pub(super) fn with_own_connection(&self) -> Self {
        Self {
            console: self.console,
            has_unconfirmed_write: self.has_unconfirmed_write,
            settings: self.settings.clone(),
            ..Self::from_store_args(None, self.sources.clone())
        }
    }

    /// Returns whether the store answers at the first attempt.
    pub(super) fn can_connect(&mut self) -> bool {
        self.store().is_ok_and(|store| store.time().is_ok())
    }

    /// Runs a read that prints nothing. If it is slow, a terminal shows what it passes to
    /// [`Self::show_progress`].
    pub(super) fn with_progress<T>(&mut self, read: impl FnOnce(&mut Self) -> T) -> T {
        if !self.redraws {
            self.progress = Some(ProgressLine::shown_if_slow(self.console));
        }
        let answer = read(self);
        self.progress = None;
        answer
    }

    pub(super) fn show_progress(&mut self, line: &str) {
        if let Some(progress) = &mut self.progress {
            progress.update(line);
        }
    }

    /// Returns a session that never retries, for callers that poll anyway.
    pub(super) fn without_retries(mut self) -> Result<Self, Error> {
        self.ensure_open()?.retry_limit = Duration::ZERO;
        Ok(self)
    }

    /// Calls the store, and retries until the connect timeout.
    pub(super) fn ask<T>(
        &mut self,
        mut call: impl FnMut(&mut dyn Backend) -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        self.ask_with_retry_flag(|store, _| call(store))
    }

    /// Like `ask`, but tells the call whether an earlier attempt may have taken effect.
    pub(super) fn ask_with_retry_flag<T>(
        &mut self,
        mut call: impl FnMut(&mut dyn Backend, bool) -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        let OpenStore { store, retry_limit } = self.ensure_open()?;
        let answer = retry::retry_until(*retry_limit, |doubtful| call(&mut **store, doubtful));
        self.warn_of_replica();
        Ok(answer?)
    }

    /// Like `ask_with_retry_flag`, for a write that later starts rely on, such as a block. It is repeated until
    /// the replicas confirm it. If they never do, the command goes on with a warning.
    pub(super) fn write_and_confirm<T>(
        &mut self,
        call: impl FnMut(&mut dyn Backend, bool) -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        // `block --match` must not wait for a missing replica once for each key.
        if self.has_unconfirmed_write {
            return self.ask_with_retry_flag(call);
        }

        let OpenStore { store, retry_limit } = self.ensure_open()?;
        let written = retry::write_durably(&mut **store, *retry_limit, call)?;
        if let Some(why) = written.unconfirmed {
            self.has_unconfirmed_write = true;
            self.console.warn(&format_args!(
                "warning: a failover may undo this command: {why}"
            ));
        }
        Ok(written.answer)
    }

    /// Tells a person when the answers begin to come from a replica.
    pub(super) fn warn_of_replica(&mut self) {
        if self.replica_reads == ReplicaReads::EvenInOutage
            && let Some(opened) = &mut self.store
            && let Some(connected) = opened.store.take_connected()
        {
            if let Some(warning) = &connected.advice
                && self.replica_warning.is_none()
                && !self.redraws
            {
                self.console.advise(warning);
            }
            self.replica_warning = connected.advice;
        }
    }

    /// Reads optional data. An account without the privilege for it sees only the locks.
    pub(super) fn ask_if_permitted<T: Default>(
        &mut self,
        mut call: impl FnMut(&mut dyn Backend) -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        self.ask(|store| match call(store) {
            Err(StoreError::Denied(_) | StoreError::Schema(_)) => Ok(T::default()),
            answer => answer,
        })
    }

    /// Releases a lease. If an attempt's outcome is unknown and the retry finds the row gone, the
    /// release counts as successful.
    pub(super) fn release_lease(
        &mut self,
        grant: &Grant,
        end: End,
        entry: Option<&Entry>,
    ) -> Result<Released, Error> {
        self.write_and_confirm(|store, doubtful| {
            retry::attempt_release(store, grant, end, entry, doubtful)
        })
    }
}

pub(super) fn console_for(args: Option<&StoreArgs>) -> Console {
    Console {
        quiet: args.is_some_and(|args| args.quiet),
        verbose: args.is_some_and(|args| args.verbose),
        ..Console::default()
    }
}

/// Returns the key of a command for which clap already requires one.
pub(super) fn required_key(args: &KeyArgs) -> Result<&Key, Error> {
    args.get()
        .ok_or_else(|| ConfigError::Usage("a key is required".into()).into())
}

fn is_config_or_doctor(invocation: &Invocation) -> bool {
    matches!(invocation, Invocation::Config(_) | Invocation::Doctor(_))
}
