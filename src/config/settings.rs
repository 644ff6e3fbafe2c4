//! The settings, merged from all sources.

use std::path::PathBuf;
use std::time::Duration;

use thiserror::Error;

use super::environment::Environment;
use super::file::Scalar;
use super::secret::{self, set_password_origin};
use super::slips;
use super::sources::{HistoryKeep, Sources, wrong_url};
use crate::cli::StoreArgs;
use crate::store::{Address, Endpoint, Field, Login};

/// Default time limit for a connection while no lease is held.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The settings in force.
#[derive(Debug)]
pub(crate) struct Settings {
    /// The store.
    pub endpoint: Box<dyn Endpoint>,
    /// Time limit to connect and log in.
    pub connect_timeout: Duration,
    /// Whether the ends of leases are recorded in the history.
    pub history: bool,
    /// How long history entries are kept.
    pub history_keep: HistoryKeep,
    /// Warnings about the configuration.
    pub warnings: Vec<String>,
}

/// Why there are no settings. The texts contain no secret.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// A URL on the command line is invalid.
    #[error("{0}")]
    Usage(String),
    /// No store is configured, or a variable or file is invalid.
    #[error("{0}")]
    Config(String),
}

/// Returns the settings from these arguments, this process's environment and the
/// configuration files.
pub(crate) fn settings(args: &StoreArgs) -> Result<Settings, ConfigError> {
    settings_if_any(args)?.ok_or_else(nothing_configured)
}

/// Returns the settings like [`settings`], or `None` if no source says where the lock
/// lives.
pub(crate) fn settings_if_any(args: &StoreArgs) -> Result<Option<Settings>, ConfigError> {
    match find(args, &Environment::of_process())? {
        Some(found) => found.settings().map(Some),
        None => Ok(None),
    }
}

/// Returns the error for a command that needs a store.
#[must_use]
pub(crate) fn nothing_configured() -> ConfigError {
    ConfigError::Config(
        "no store is configured: write url = \"mysql://USER@HOST/DATABASE\" into \
         /etc/dblock/config.toml (or set DBLOCK_URL or --url), or use --local for locks on this \
         host alone"
            .to_owned(),
    )
}

pub(super) const DEFAULT: &str = "default";

/// A value and its source.
#[derive(Debug)]
pub(super) struct Sourced<T> {
    pub(super) value: T,
    pub(super) origin: String,
}

impl<T> Sourced<T> {
    pub(super) fn new(value: T, origin: impl Into<String>) -> Self {
        let origin = origin.into();
        Self { value, origin }
    }
}

/// The merged values of all sources.
#[derive(Debug)]
pub(super) struct Resolved {
    pub(super) address: Address,
    /// The source that says where the lock lives.
    pub(super) source: String,
    pub(super) connect_timeout: Sourced<Duration>,
    pub(super) history: Sourced<bool>,
    pub(super) history_keep: Sourced<HistoryKeep>,
    /// The files that were read, with the sources of their paths.
    pub(super) files: Vec<Sourced<PathBuf>>,
    pub(super) warnings: Vec<String>,
}

impl Resolved {
    pub(super) fn settings(&self) -> Result<Settings, ConfigError> {
        set_password_origin(self.address.fields.origin(Field::Password));
        Ok(Settings {
            endpoint: self.address.endpoint().map_err(|error| {
                if error.is_located() {
                    ConfigError::Config(error.to_string())
                } else {
                    wrong_url(&self.source, &error)
                }
            })?,
            connect_timeout: self.connect_timeout.value,
            history: self.history.value,
            history_keep: self.history_keep.value.clone(),
            warnings: self.warnings.clone(),
        })
    }
}

/// Merges the values of all sources. Returns `None` if no source says where the lock
/// lives.
pub(super) fn find(
    args: &StoreArgs,
    environment: &Environment,
) -> Result<Option<Resolved>, ConfigError> {
    let Some((sources, mut address, source)) = Sources::read(args, environment)? else {
        return Ok(None);
    };
    let mut warnings = Vec::new();
    let file = sources.file.as_ref().map(|(file, _)| file);
    let sections = file.iter().flat_map(|file| &file.sections);
    warnings.extend(sections.filter_map(|section| slips::lookalike(section.pattern.as_ref()?)));
    if let Some(path) = address.fields.get(Field::Path).filter(|_| !args.local) {
        let is_variable = args.url.is_none() && environment.url.is_some();
        let file = file.filter(|_| args.url.is_none() && !is_variable);
        let slip = slips::lock_file(path, is_variable, file.map(|file| &*file.path));
        warnings.extend(slip.map_err(|why| wrong_url(&source, &why))?);
    }
    let in_url = address.fields.get(Field::Password);
    if args.url.is_some() && in_url.is_some_and(|password| !password.is_empty()) {
        warnings.push(
            "other users can see a password on the command line; use DBLOCK_PASSWORD_FILE or an \
             option file"
                .to_owned(),
        );
    }
    if address.login() != Login::None {
        sources.complete(&mut address)?;
        warnings.extend(slips::password(&address));
        warnings.extend(sources.password_file(&address).and_then(secret::warning));
    }
    let history = match sources.entry("history") {
        Some((entry, place)) => Sourced::new(entry.value == Scalar::Flag(true), place),
        None => Sourced::new(true, DEFAULT),
    };
    let history_keep = sources.history_keep()?;
    let limit = match (args.connect_timeout, sources.length("connect-timeout")?) {
        (Some(given), _) => Some(Sourced::new(given, "--connect-timeout")),
        (None, set) => set,
    };
    let Sources { file, client, .. } = sources;
    let limit = limit.or(client.connect_timeout);
    warnings.extend(client.warnings);
    let file = file.map(|(file, by)| Sourced::new(file.path, by));
    let options = client.files.into_iter();
    let options = options.map(|path| Sourced::new(path, "option file"));
    Ok(Some(Resolved {
        address,
        source,
        connect_timeout: limit.unwrap_or_else(|| Sourced::new(CONNECT_TIMEOUT, DEFAULT)),
        history,
        history_keep,
        files: file.into_iter().chain(options).collect(),
        warnings,
    }))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn args() -> StoreArgs {
        StoreArgs {
            no_defaults: true,
            ..StoreArgs::default()
        }
    }

    fn resolve(args: &StoreArgs, environment: &Environment) -> Result<Settings, ConfigError> {
        find(args, environment)?
            .ok_or_else(nothing_configured)?
            .settings()
    }

    fn refused(args: &StoreArgs, environment: &Environment) -> ConfigError {
        resolve(args, environment).expect_err("no settings")
    }

    #[cfg(all(feature = "mysql", feature = "sqlite"))]
    #[test]
    fn the_first_that_is_given_wins() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("c.toml");
        fs::write(
            &file,
            "url = 'mysql://u@in-file/d'\nconnect-timeout = '2s'\n",
        )
        .expect("a file");
        let mut environment = Environment {
            url: Some("mysql://u@in-env/d".into()),
            config: Some(file.clone().into()),
            ..Environment::default()
        };
        let shown = |args: &StoreArgs, environment: &Environment| {
            let settings = resolve(args, environment).expect("settings");
            format!("{:?} {:?}", settings.endpoint, settings.connect_timeout)
        };
        let url = StoreArgs {
            url: Some("mysql://u@in-args/d".into()),
            connect_timeout: Some(Duration::from_secs(1)),
            ..args()
        };
        assert_eq!(shown(&url, &environment), "mysql at in-args:3306 1s");
        assert_eq!(shown(&args(), &environment), "mysql at in-env:3306 2s");
        environment.url = None;
        assert_eq!(shown(&args(), &environment), "mysql at in-file:3306 2s");
        environment.is_root = true;
        let local = StoreArgs {
            local: true,
            ..args()
        };
        assert!(shown(&local, &environment).contains("/var/lib/dblock/locks.db"));
    }

    #[test]
    fn the_history_is_set_in_a_file() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("c.toml");
        let read = |text: &str| {
            fs::write(&file, text).expect("a file");
            let environment = Environment {
                url: Some("mysql://u@in-env/d".into()),
                config: Some(file.clone().into()),
                ..Environment::default()
            };
            resolve(&args(), &environment)
        };
        let settings = |text| read(text).expect("settings");
        let kept = settings("");
        assert_eq!(
            (kept.history, kept.history_keep),
            (true, HistoryKeep::Unset)
        );
        let kept = settings("history = false\nhistory-keep = '2d'\n");
        let two_days = Duration::from_secs(2 * 86_400);
        assert_eq!(
            (kept.history, kept.history_keep),
            (false, HistoryKeep::For(two_days))
        );
        for text in ["history = 1\n", "history-keep = '0s'\n"] {
            let error = read(text).expect_err("nonsense").to_string();
            assert!(error.contains("c.toml"), "{error}");
        }
    }

    #[test]
    fn nothing_configured_says_both_ways() {
        let text = refused(&args(), &Environment::default()).to_string();
        assert!(
            text.contains("--local") && text.contains("DBLOCK_URL"),
            "{text}"
        );
    }

    #[test]
    fn a_file_that_was_named_must_be_there() {
        let environment = Environment {
            config: Some("/nonexistent/c.toml".into()),
            url: Some("sqlite:/tmp/x".into()),
            ..Environment::default()
        };
        let text = refused(&args(), &environment).to_string();
        assert!(text.contains("/nonexistent/c.toml"), "{text}");
    }
}
