//! The effective settings.

use std::sync::Arc;
use std::time::Duration;

use super::file::ConfigFile;
use super::layer::Layer;
use super::sourced::ConfigError;
use crate::durations::HistoryKeep;
use crate::store::{
    Address, Backend, Endpoint, Field, Limits, PasswordCommand, ReplicaReads, Retention,
};

/// The result of merging all sources.
#[derive(Debug)]
pub(crate) struct Settings {
    pub endpoint: Arc<dyn Endpoint>,
    /// Time limit to connect and log in while no lease is held.
    pub connect_timeout: Duration,
    /// Whether leases are recorded in the history.
    pub history: bool,
    pub history_keep: HistoryKeep,
    /// The schema that the URL names for an application. The locks are not in it.
    pub schema: Option<String>,
    pub password_command: Option<PasswordCommand>,
    /// `warnings` are about unsafe settings, and `advice` is about merely doubtful ones.
    pub warnings: Vec<String>,
    pub advice: Vec<String>,
    /// `address` and `merged` record where each value came from, for `dblock config show`.
    pub(super) address: Address,
    pub(super) merged: Layer,
}

impl Settings {
    /// Returns the database's name, which distinguishes this store from others on its server.
    pub(crate) fn database(&self) -> &str {
        self.address.fields.get(Field::Database).unwrap_or_default()
    }

    /// Returns whether the store is a file, which excludes only the jobs of one host.
    pub(crate) fn is_lock_file(&self) -> bool {
        self.address.fields.get(Field::Path).is_some()
    }

    /// Returns a store that keeps its history within `history-keep`, if trimming is enabled in it.
    pub(crate) fn open(&self, limits: Limits) -> Box<dyn Backend> {
        self.open_with(limits, ReplicaReads::Never)
    }

    /// Like `open`, for a command that may accept rows from a replica.
    pub(crate) fn open_with(
        &self,
        limits: Limits,
        replica_reads: ReplicaReads,
    ) -> Box<dyn Backend> {
        #[cfg(test)]
        if let Some(store) = crate::store::simulated::open(limits) {
            return store;
        }
        let mut store = self.endpoint.open_with(limits, replica_reads);
        store.set_retention(Retention::IfEnabled(self.history_keep.max_age_for_runs()));
        store
    }
}

/// Returns the variables that may contain dblock's credentials, which the job must not get.
/// `MYSQL_PWD` and `PGPASSWORD` count only if dblock uses them; otherwise they are for the job.
pub(crate) fn credential_variables(settings: Option<&Settings>) -> &'static [&'static str] {
    let all = &[
        "MYSQL_PWD",
        "DBLOCK_URL",
        "DBLOCK_PASSWORD",
        "DBLOCK_PASSWORD_FILE",
        "DBLOCK_PASSWORD_COMMAND",
        "PGPASSWORD",
    ];
    match settings.and_then(|settings| settings.merged.fields.origin(Field::Password)) {
        Some("MYSQL_PWD") => &all[..5],
        Some("PGPASSWORD") => &all[1..],
        _ => &all[1..5],
    }
}

/// Returns the setting `history-keep`.
pub(super) fn history_keep(file: &ConfigFile) -> Result<HistoryKeep, ConfigError> {
    let Some(entry) = file.get("history-keep") else {
        return Ok(HistoryKeep::Unset);
    };
    HistoryKeep::parse(&entry.text).map_err(|why| entry.invalid_value_error(why))
}
