//! Keeps a nested run from taking its lock in the wrong store.
//!
//! A job does not inherit `DBLOCK_URL`, so a dblock inside it falls back on the configuration file.
//! If that names another store, the inner lock excludes nobody. The job therefore gets checksums
//! that identify the withheld store and the outer run's configuration file, and reveal neither.

use std::path::{Path, PathBuf};

use super::settings::Settings;
use super::sourced::ConfigError;
use super::sources::Sources;
use crate::problem::problem;
use crate::store::Field;

/// Contains `STORE:FILE`.
const VARIABLE: &str = "DBLOCK_WITHHELD";

impl Sources {
    /// Returns the variable to set in place of a withheld `DBLOCK_URL`, if there is such a URL.
    pub(crate) fn withheld_url_variable(
        &self,
        settings: &Settings,
    ) -> Option<(&'static str, String)> {
        self.environment.get("DBLOCK_URL")?;

        let store = if self.args.url.is_none() && !self.args.local {
            store_checksum(settings)
        } else {
            // An invalid URL gets an empty checksum, which matches no store.
            self.without_store_options()
                .store_checksum()
                .unwrap_or_default()
        };
        Some((VARIABLE, format!("{store}:{}", self.file_checksum())))
    }

    /// Fails if this process names no store, and `settings` are for a different one than the URL
    /// that an enclosing run has withheld.
    pub(crate) fn check_fallback_store(&self, settings: &Settings) -> Result<(), ConfigError> {
        let withheld = self.environment.text(VARIABLE)?;
        let Some((store, outer_file)) = withheld.and_then(|text| text.split_once(':')) else {
            return Ok(());
        };

        let names_file =
            self.args.config.is_some() || self.environment.get("DBLOCK_CONFIG").is_some();
        let names_own_file =
            names_file && self.file_checksum() != outer_file && self.file()?.get("url").is_some();
        if self.names_store() || names_own_file || store_checksum(settings) == store {
            return Ok(());
        }

        Err(ConfigError::Config(problem!(
            "this job does not inherit DBLOCK_URL, so the lock would be taken in a different \
             store ({})",
            "add --pass-credentials to the outer 'dblock run', or choose this command's store \
             with --url",
            settings.endpoint.identity()
        )))
    }

    /// Returns the store that a nested run would fall back on, if it is not that of `DBLOCK_URL`.
    pub(crate) fn conflicting_fallback_store(&self) -> Option<String> {
        self.environment.get("DBLOCK_URL")?;
        let mut sources = self.without_store_options();
        let withheld = sources.store_checksum()?;

        sources
            .environment
            .variables
            .retain(|(name, _)| name != "DBLOCK_URL");
        let fallback = sources.settings().ok()??;
        (store_checksum(&fallback) != withheld).then(|| fallback.endpoint.identity())
    }

    fn names_store(&self) -> bool {
        self.args.local || self.args.url.is_some() || self.environment.get("DBLOCK_URL").is_some()
    }

    /// Returns the same sources without `--url` and `--local`. They read no password.
    fn without_store_options(&self) -> Self {
        let mut sources = self.clone();
        sources.args.url = None;
        sources.args.local = false;
        sources.skip_password();
        sources
    }

    fn store_checksum(&self) -> Option<String> {
        Some(store_checksum(&self.settings().ok()??))
    }

    fn file_checksum(&self) -> String {
        let path = self
            .file()
            .map(|file| real_path(file.path()))
            .unwrap_or_default();
        checksum(&path.to_string_lossy())
    }
}

/// Returns a checksum of where the locks are. It ignores the login, the other parameters and the
/// order of the hosts.
fn store_checksum(settings: &Settings) -> String {
    if let Some(path) = settings.address.fields.get(Field::Path) {
        return checksum(&real_path(Path::new(path)).to_string_lossy());
    }

    let mut hosts: Vec<_> = settings
        .endpoint
        .hosts()
        .into_iter()
        .map(|(name, _)| name.to_lowercase())
        .collect();
    if hosts.is_empty() {
        // A quorum names its servers only there.
        let identity = settings.endpoint.identity();
        hosts.extend(identity.split([' ', ',']).map(str::to_owned));
    }
    hosts.sort();

    let scheme = settings.address.scheme();
    let database = match (scheme, settings.database().trim_matches('/')) {
        ("redis", "0") => "",
        (_, database) => database,
    };
    checksum(&format!("{scheme} {hosts:?} {database}"))
}

/// Resolves relative paths and symbolic links, even if the file and its directory do not exist yet.
fn real_path(path: &Path) -> PathBuf {
    let absolute = std::path::absolute(path).unwrap_or_default();
    absolute
        .ancestors()
        .find_map(|known| {
            let mut real = known.canonicalize().ok()?;
            real.extend(absolute.strip_prefix(known).ok()?);
            Some(real)
        })
        .unwrap_or_default()
}

fn checksum(text: &str) -> String {
    format!("{:08x}", crc32fast::hash(text.as_bytes()))
}
