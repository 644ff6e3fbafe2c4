//! The sources of settings and their precedence, as dblock(1) lists it under "WHERE THE LOCK
//! LIVES" and "LOGIN".

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use clap::ValueEnum as _;

use super::environment::Environment;
use super::file::{ConfigFile, FileCache, FoundFile, SharedFile, writable_file_for_caller};
use super::layer::Layer;
use super::mysql_options::MysqlOptions;
use super::settings::{Settings, history_keep};
use super::sourced::{ConfigError, Sourced, invalid_value, not_utf8};
use super::store_choice::StoreChoice;
use super::{lints, postgres_options, rotation, secret};
use crate::cli::StoreArgs;
use crate::problem::{Problem, problem};
use crate::store::{self, Address, Field, Login, LoginSource, PasswordCommand, RefusalAdvice};
use crate::system::files::{expand_home, is_stream, read_string};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the settings for a program that uses dblock as a library, and so has no dblock command
/// line. Fails if no store is configured.
pub(crate) fn settings() -> Result<Settings, ConfigError> {
    let settings = Sources::new(&StoreArgs::default()).settings()?;
    settings.ok_or_else(no_store_error)
}

pub(crate) const NO_STORE: &str = "no store is configured";

/// Returns the error for a command that needs a store.
pub(crate) fn no_store_error() -> ConfigError {
    let file = writable_file_for_caller(&Environment::from_process());
    if super::outer_leases().is_ok_and(|outers| !outers.is_empty()) {
        return ConfigError::Config(problem!(
            "no store is configured inside this job: a job does not inherit DBLOCK_URL, --url or \
             --local",
            "either set DBLOCK_URL and add --pass-credentials to the outer 'dblock run', or put \
             the URL in {file}"
        ));
    }

    let stores = store::offers();
    let names: Vec<_> = stores.iter().map(|store| store.names.join(", ")).collect();
    ConfigError::Config(Problem::from(NO_STORE).with_hint(
        ": ",
        format!(
            "put url = \"mysql://USER@HOST/DATABASE\" in {file} (or set DBLOCK_URL or --url), or \
             use --local to lock on this host only; see 'dblock help connection' for the URL \
             formats for {}",
            names.join(", ")
        ),
    ))
}

/// The command line, the environment and the configuration file of one command.
#[derive(Clone)]
pub(crate) struct Sources {
    pub(super) args: StoreArgs,
    pub(super) environment: Environment,
    /// Read on first use: `dblock check` in a job must work without access to it.
    file: OnceLock<SharedFile>,
    reads_password: bool,
}

impl Sources {
    pub(crate) fn new(args: &StoreArgs) -> Self {
        Self {
            args: args.clone(),
            environment: Environment::from_process(),
            file: OnceLock::new(),
            reads_password: true,
        }
    }

    /// Leaves the password's file alone, for a command that does not log in. Its user may not be
    /// allowed to read that file.
    pub(crate) fn skip_password(&mut self) {
        self.reads_password = false;
    }

    /// Returns the sources of a process that has only these variables.
    pub(crate) fn with_variables(args: &StoreArgs, variables: Vec<(&str, OsString)>) -> Self {
        let mut sources = Self::new(args);
        sources.environment.variables = variables
            .into_iter()
            .map(|(name, value)| (name.into(), value))
            .collect();
        sources
    }

    /// Reads the configuration file now, and shares it with other sources that have the same one.
    pub(crate) fn with_file_from(mut self, cache: &FileCache) -> Self {
        self.file = cache.find(&self.args, &self.environment).into();
        self
    }

    pub(crate) fn file(&self) -> Result<&ConfigFile, ConfigError> {
        self.file
            .get_or_init(|| ConfigFile::find(&self.args, &self.environment))
            .as_deref()
            .map_err(Clone::clone)
    }

    /// Returns whether there is a configuration file that this user can read, valid or not.
    pub(crate) fn has_readable_file(&self) -> bool {
        match self.file() {
            Ok(file) => !file.path().as_os_str().is_empty(),
            Err(_) => matches!(
                FoundFile::find(&self.args, &self.environment, read_string),
                Ok(Some(_))
            ),
        }
    }

    /// Returns the password file that the configuration file names.
    pub(crate) fn password_file(&self) -> Option<PathBuf> {
        let entry = self.file().ok()?.get("password-file")?;
        Some(PathBuf::from(&entry.text))
    }

    /// Fails if the configuration file names a password file that this user cannot read, even if
    /// the login does not need it.
    pub(crate) fn check_password_file(&self) -> Result<(), ConfigError> {
        let Some(entry) = self.file()?.get("password-file") else {
            return Ok(());
        };

        let path = Path::new(&entry.text);
        // A pipe can be read only once.
        if is_stream(&expand_home(path)) {
            return Ok(());
        }
        secret::read_password(path, &entry.origin).map(drop)
    }

    /// Returns whether no password file is read: the URL or a variable gives the password, or the
    /// only such file is for another kind of store.
    pub(crate) fn overrides_password_files(&self) -> bool {
        let is_set = |name| self.environment.get(name).is_some();
        let (is_in_url, is_other_kind) =
            match (self.resolve_address(&mut Layer::default()), self.file()) {
                (Ok(Some(url)), Ok(file)) => (
                    url.value.fields.has(Field::Password),
                    !file.shares_password_with(&url.value),
                ),
                _ => (false, false),
            };
        let skips_configured_file = is_other_kind || is_set("DBLOCK_PASSWORD_COMMAND");

        is_in_url
            || is_set("DBLOCK_PASSWORD")
            || (skips_configured_file && !is_set("DBLOCK_PASSWORD_FILE"))
    }

    /// Returns how the command line and the environment choose a store. It reads no file.
    pub(crate) fn store_choice(&self) -> StoreChoice {
        let args = &self.args;
        let url = args.url.as_deref().or(self.environment.get("DBLOCK_URL"));
        let config = match &args.config {
            Some(path) => Some(path.as_os_str()),
            None => self.environment.get("DBLOCK_CONFIG"),
        };

        StoreChoice {
            is_local: args.local,
            url: url.unwrap_or_default().to_owned(),
            config: config.unwrap_or_default().to_owned(),
        }
    }

    /// Merges all sources. Returns `None` if none of them names a store.
    fn merge(&self) -> Result<Option<(Sourced<Address>, Layer)>, ConfigError> {
        let Self {
            args, environment, ..
        } = self;
        let file = self.file()?;

        let mut url_layer = Layer::default();
        let named = self.resolve_address(&mut url_layer)?;
        let named_address = named.as_ref().map(|named| &named.value);
        let mysql = MysqlOptions::read(args, environment, named_address)?;
        let Some(mut address) = named.or(mysql.address.clone()) else {
            return Ok(None);
        };

        let has_login = address.value.login() != Login::None;
        let reads_password = has_login && self.reads_password;
        let mut own = command_line_layer(args, has_login)?.or(url_layer);

        // A password file that a stronger source overrides is not opened: it may be another user's.
        if reads_password && !own.fields.has(Field::Password) {
            own = own.or(environment.password_layer()?);
        }
        let mut from_file = file.layer(has_login)?;
        if !file.shares_password_with(&address.value) {
            from_file.fields.unset(Field::Password);
        } else if reads_password
            && let Some(source) = file.password_source()?
            && !own.fields.has(Field::Password)
        {
            source.apply_as_password_source(&mut from_file)?;
        }

        let mut merged = mysql.merge_under(own.or(from_file));
        if address.value.scheme() == "postgres" {
            merged = postgres_options::add_libpq_settings(merged, environment)?;
            let is_url_from_file = args.url.is_none() && environment.get("DBLOCK_URL").is_none();
            if is_url_from_file {
                let warning = postgres_options::store_chosen_by_variable_warning(&merged.fields);
                merged.warnings.extend(warning);
            }
        }

        address.value.fields = merged.fields.clone();
        Ok(Some((address, merged)))
    }

    /// Returns the effective settings, or `None` if no source names a store.
    pub(crate) fn settings(&self) -> Result<Option<Settings>, ConfigError> {
        let Some((Sourced { value, origin }, merged)) = self.merge()? else {
            return Ok(None);
        };
        let mut address = value;
        let file = self.file()?;

        let connect_timeout = match &merged.connect_timeout {
            Some(limit) => limit.value,
            None => CONNECT_TIMEOUT,
        };
        let password_command = merged.password_command.as_ref().map(|command| {
            let source = rotation::command_login_source(command, &merged.fields, connect_timeout);
            PasswordCommand::new(source)
        });
        address.fields.login_source = match &password_command {
            Some(command) => Some(command.source()),
            None if address.login() != Login::None => self.login_source_if_rereadable(&merged),
            None => None,
        };
        let mut unused_setting = file.misplaced_login_setting();
        if unused_setting.is_none() && !address.fields.has(Field::Password) {
            unused_setting = file.withheld_password_advice(&address);
        }
        if let Some(message) = unused_setting {
            address.fields.refusal_advice = RefusalAdvice::UnusedSetting(message);
        }

        let mut warnings = merged.warnings.clone();
        let mut advice = merged.advice.clone();
        // If the password is really a path, it would not help to hide it.
        let mistaken_path = lints::check_path_as_password(&address);
        match merged
            .password_file
            .as_deref()
            .and_then(secret::world_readable_warning)
        {
            Some(exposure) => warnings.push(mistaken_path.unwrap_or(exposure)),
            None => advice.extend(mistaken_path),
        }
        if merged.password_command.is_none() {
            advice.extend(lints::check_password(&address));
        }
        advice.extend(
            file.top_level_durations()
                .filter_map(lints::check_duration_entry),
        );

        Ok(Some(Settings {
            warnings,
            advice,
            connect_timeout,
            history: file.get("history").is_none_or(|entry| entry.is_true()),
            history_keep: history_keep(file)?,
            schema: merged.schema.clone(),
            password_command,
            endpoint: address.endpoint().map(Into::into).map_err(|why| {
                if why.is_located() {
                    ConfigError::Config(why.into())
                } else {
                    invalid_value(&origin, why)
                }
            })?,
            address,
            merged,
        }))
    }

    /// Returns a login source that rereads all settings, or `None` if one of the files can be read
    /// only once, such as a pipe.
    fn login_source_if_rereadable(&self, merged: &Layer) -> Option<LoginSource> {
        let mut paths = Vec::new();
        if let Some(path) = self.environment.file_path("DBLOCK_PASSWORD_FILE") {
            paths.push(path.to_owned());
        }
        if let Some(path) = self.password_file() {
            paths.push(path);
        }
        paths.extend(merged.files.iter().map(|file| file.value.clone()));
        if paths.iter().any(|path| is_stream(&expand_home(path))) {
            return None;
        }

        let args = self.args.clone();
        let environment = self.environment.clone();
        Some(rotation::rereading_login_source(
            &merged.fields,
            move || {
                let sources = Self {
                    args: args.clone(),
                    environment: environment.clone(),
                    file: OnceLock::new(),
                    reads_password: true,
                };
                let (_, merged) = sources.merge()?.ok_or_else(no_store_error)?;
                Ok(merged.fields)
            },
        ))
    }

    /// Returns the store that `--local` or the highest-priority URL names, and fills in its layer.
    fn resolve_address(&self, layer: &mut Layer) -> Result<Option<Sourced<Address>>, ConfigError> {
        if self.args.local {
            let path = self.environment.local_lock_file()?;
            let address =
                Address::embedded(&path, "--local").ok_or_else(|| not_utf8(path.display()))?;
            layer.fields = address.fields.clone();
            return Ok(Some(Sourced::new(address, "--local")));
        }

        let file = self.file()?;
        let (url, origin, in_file) = if let Some(url) = self.args.url.as_deref() {
            (url, "--url".to_owned(), None)
        } else if let Some(url) = self.environment.get("DBLOCK_URL") {
            (url, "DBLOCK_URL".to_owned(), None)
        } else if let Some(entry) = file.get("url") {
            let origin = format!("{}: url", entry.origin);
            (OsStr::new(&entry.text), origin, Some(file.path.as_path()))
        } else {
            return Ok(None);
        };
        let url = url
            .to_str()
            .ok_or_else(|| invalid_value(&origin, "the value is not UTF-8"))?;
        let address = Address::read(url, &origin).map_err(|why| invalid_value(&origin, why))?;

        if let Some(path) = address.fields.get(Field::Path) {
            let advice = lints::check_lock_file_path(path, origin == "DBLOCK_URL", in_file)
                .map_err(|why| invalid_value(&origin, why))?;
            layer.advice.extend(advice);
        } else if let Some(why) = lints::check_url(url) {
            layer.advice.push(format!("{origin}: {why}"));
        }

        if address.scheme() == "postgres" {
            layer.schema = postgres_options::schema_in_url(url);
        }
        if layer.schema.is_some() {
            layer.advice.push(format!(
                "{origin}: URLs that differ only in their schema share the same locks, because \
                 locks are always stored in the schema 'dblock'; to keep them separate, use a \
                 different database or different keys"
            ));
        }

        let password = address.fields.get(Field::Password).unwrap_or_default();
        if self.args.url.is_some() && !password.is_empty() {
            let warning = "other users can see a password on the command line; use \
                           DBLOCK_PASSWORD_FILE or the configuration file";
            layer.warnings.push(warning.to_owned());
        }

        layer.fields = address.fields.clone();
        layer.apply_connect_timeout()?;
        layer.password_file = in_file.map(Into::into);
        Ok(Some(Sourced::new(address, origin)))
    }
}

/// Returns the layer of all options but `--url`.
fn command_line_layer(args: &StoreArgs, has_login: bool) -> Result<Layer, ConfigError> {
    let mut layer = Layer::default();
    if let Some(limit) = args.connect_timeout {
        layer.connect_timeout = Some(Sourced::new(limit, "--connect-timeout"));
    }

    let mode = args.ssl_mode.and_then(|mode| mode.to_possible_value());
    for (field, value) in [
        (Field::SslMode, &mode.map(|mode| mode.get_name().into())),
        (Field::SslCa, &args.ssl_ca),
        (Field::SslCert, &args.ssl_cert),
        (Field::SslKey, &args.ssl_key),
        (Field::ServerPublicKeyPath, &args.server_public_key_path),
    ] {
        if has_login && let Some(value) = value {
            let option = format!("--{}", field.name());
            let Some(text) = value.to_str() else {
                return Err(ConfigError::Usage(problem!("{option} is not UTF-8")));
            };
            layer.fields.set(field, text, &option);
        }
    }
    Ok(layer)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::durations::HistoryKeep;

    fn args() -> StoreArgs {
        StoreArgs {
            no_defaults: true,
            ..StoreArgs::default()
        }
    }

    fn resolve(args: &StoreArgs, environment: &Environment) -> Result<Settings, ConfigError> {
        let sources = Sources {
            environment: environment.clone(),
            ..Sources::new(args)
        };
        sources.settings()?.ok_or_else(no_store_error)
    }

    fn refused(args: &StoreArgs, environment: &Environment) -> ConfigError {
        resolve(args, environment).expect_err("no settings")
    }

    #[cfg(all(feature = "mysql", feature = "sqlite"))]
    #[test]
    fn first_source_wins() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("c.toml");
        fs::write(
            &file,
            "url = 'mysql://u@in-file/d'\nconnect-timeout = '2s'\n",
        )
        .expect("a file");
        let mut environment = Environment::default()
            .with("DBLOCK_URL", "mysql://u@in-env/d")
            .with("DBLOCK_CONFIG", &file);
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
        environment = Environment::default().with("DBLOCK_CONFIG", &file);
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
            let environment = Environment::default()
                .with("DBLOCK_URL", "mysql://u@in-env/d")
                .with("DBLOCK_CONFIG", &file);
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
    fn missing_store_names_both_ways_to_set_one() {
        let text = refused(&args(), &Environment::default()).to_string();
        assert!(
            text.contains("--local") && text.contains("DBLOCK_URL"),
            "{text}"
        );
    }

    /// `cli` lies below `store`, so its help cannot read the table of stores.
    #[test]
    fn the_help_has_the_url_of_every_store() {
        let error = Address::read("", "").expect_err("no URL").to_string();
        let (_, forms) = error.split_once("expected ").expect("a list of URLs");
        let help = crate::cli::connection();
        for form in forms.split([' ', ',']) {
            assert!(help.contains(form), "{form}");
        }
    }

    #[test]
    fn the_file_is_read_once() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        fs::write(&file, "url = 'mysql://u@in-file/d'\nhistory = false\n").expect("a file");
        let environment = Environment::default().with("DBLOCK_CONFIG", file.path());
        let sources = Sources {
            environment,
            ..Sources::new(&args())
        };
        sources.file().expect("a file");
        file.close().expect("it is deleted");
        let settings = sources.settings().expect("settings").expect("a store");
        assert!(!settings.history);
    }

    #[test]
    fn a_file_that_was_named_must_be_there() {
        let environment = Environment::default()
            .with("DBLOCK_CONFIG", "/nonexistent/c.toml")
            .with("DBLOCK_URL", "sqlite:/tmp/x");
        let text = refused(&args(), &environment).to_string();
        assert!(text.contains("/nonexistent/c.toml"), "{text}");
    }
}
