//! The settings of each source.

use std::ffi::OsStr;
use std::path::Path;
use std::time::Duration;

use clap::ValueEnum as _;

use super::ConfigError;
use super::client::{ClientOptions, client};
use super::environment::{Environment, not_utf8};
use super::file::{ConfigFile, FileEntry, Scalar};
use super::secret::read_password;
use super::settings::{DEFAULT, Settings, Sourced};
use crate::cli::{self, StoreArgs};
use crate::store::{Address, Field, Fields, Limits, Login, Store};

/// The setting `history-keep`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum HistoryKeep {
    Unset,
    For(Duration),
    /// A number that lacks its unit, with the message about it. That is no reason to fail
    /// a job, and none to delete anything.
    Unclear(String),
}

impl HistoryKeep {
    /// Returns the age from which runs delete entries. The default is long because a host
    /// cannot know what `dblock gc` is told to keep on another.
    pub(crate) fn for_runs(&self) -> Duration {
        match self {
            Self::Unset => Duration::from_secs(731 * 86_400),
            Self::For(keep) => *keep,
            Self::Unclear(_) => cli::FOREVER,
        }
    }

    /// Returns the age from which `dblock gc` deletes entries.
    pub(crate) fn for_gc(&self) -> Result<Duration, ConfigError> {
        match self {
            Self::Unset => Ok(Duration::from_secs(90 * 86_400)),
            Self::For(keep) => Ok(*keep),
            Self::Unclear(why) => Err(ConfigError::Config(why.clone())),
        }
    }
}

impl Settings {
    /// Returns a store that keeps its history within `history-keep`.
    pub(crate) fn open(&self, limits: Limits) -> Box<dyn Store> {
        let mut store = self.endpoint.open(limits);
        store.set_retention(self.history_keep.for_runs());
        store
    }
}

/// All sources, read once.
#[derive(Debug)]
pub(super) struct Sources<'a> {
    args: &'a StoreArgs,
    environment: &'a Environment,
    /// The configuration file, and the source of its path.
    pub(super) file: Option<(ConfigFile, &'static str)>,
    /// The settings of MySQL's clients. Empty if the lock lives elsewhere.
    pub(super) client: ClientOptions,
}

impl<'a> Sources<'a> {
    /// Reads the sources. Returns them with the address from the strongest one and
    /// its name, or with `None` if no source says where the lock lives.
    pub(super) fn read(
        args: &'a StoreArgs,
        environment: &'a Environment,
    ) -> Result<Option<(Self, Address, String)>, ConfigError> {
        let file = config_file(args, environment)?;
        let found = place(args, environment, file.as_ref().map(|(file, _)| file))?;
        let has_options = |(address, _): &(Address, _)| address.login() == Login::OptionFiles;
        let uses_options = found.as_ref().is_none_or(has_options);
        // A file that the user named must exist in any case.
        let names_options = args.defaults_file.is_some() || args.defaults_extra_file.is_some();
        let mut known = ClientOptions::default();
        if uses_options || names_options {
            let read = client(args, environment)?;
            if uses_options {
                known = read;
            }
        }
        let found = found.or_else(|| {
            let server = Address::of_option_files().filter(|_| known.is_place);
            server.map(|address| (address, "option files".to_owned()))
        });
        Ok(found.map(|(address, source)| {
            let sources = Self {
                args,
                environment,
                file,
                client: known,
            };
            (sources, address, source)
        }))
    }

    /// Fills the gaps of an address that needs a login.
    pub(super) fn complete(&self, address: &mut Address) -> Result<(), ConfigError> {
        let fields = &mut address.fields;
        fields.overrule(&given(self.args)?);
        if let Some((password, by)) = self.environment.password()? {
            let mut known = Fields::default();
            known.set(Field::Password, password.reveal(), by);
            fields.fill(&known);
        }
        if let Some((file, _)) = &self.file {
            fields.fill(&from_file(file)?);
        }
        fields.fill(&self.client.fields);
        Ok(())
    }

    /// Returns a value of the configuration file, and its place there.
    pub(super) fn entry(&self, name: &str) -> Option<(&FileEntry, String)> {
        let (file, _) = self.file.as_ref()?;
        let entry = file.get(name)?;
        Some((entry, file.place(entry)))
    }

    /// Returns a duration from the configuration file.
    pub(super) fn length(&self, name: &str) -> Result<Option<Sourced<Duration>>, ConfigError> {
        let Some((entry, place)) = self.entry(name) else {
            return Ok(None);
        };
        let length = cli::positive_duration(&entry.value.shown())
            .map_err(|why| ConfigError::Config(format!("{place}: {name}: {why}")))?;
        Ok(Some(Sourced::new(length, place)))
    }

    pub(super) fn history_keep(&self) -> Result<Sourced<HistoryKeep>, ConfigError> {
        const NAME: &str = "history-keep";
        let Some((entry, place)) = self.entry(NAME) else {
            return Ok(Sourced::new(HistoryKeep::Unset, DEFAULT));
        };
        let keep = match cli::retention(&entry.value.shown()) {
            Ok(keep) => HistoryKeep::For(keep),
            Err(why) => {
                // What is no duration at all is an error for every command.
                self.length(NAME)?;
                HistoryKeep::Unclear(format!("{place}: {NAME}: {why}"))
            }
        };
        Ok(Sourced::new(keep, place))
    }

    /// Returns the file that contains the current password, if there is one.
    pub(super) fn password_file(&self, address: &Address) -> Option<&Path> {
        let origin = address.fields.origin(Field::Password)?;
        if origin == "DBLOCK_PASSWORD_FILE" {
            return self.environment.password_file.as_ref().map(Path::new);
        }
        if Some(origin) == self.client.fields.origin(Field::Password) {
            return self.client.password_file.as_deref();
        }
        let (file, _) = self.file.as_ref()?;
        // The password is part of the URL there, or on a line of its own.
        let is_source = |entry: &&FileEntry| {
            let place = file.place(entry);
            origin == place || origin == format!("{place}: url")
        };
        let entry = file.entries.iter().find(is_source)?;
        match &entry.value {
            Scalar::Text(path) if entry.name == PASSWORD_FILE => Some(Path::new(path)),
            _ => Some(&file.path),
        }
    }
}

/// Finds the configuration file to use, and the source of its path.
pub(super) fn config_file(
    args: &StoreArgs,
    environment: &Environment,
) -> Result<Option<(ConfigFile, &'static str)>, ConfigError> {
    let named = match (&args.config, &environment.config) {
        (Some(path), _) => Some((path.as_path(), "--config")),
        (None, Some(path)) => Some((Path::new(path), "DBLOCK_CONFIG")),
        (None, None) => None,
    };
    if let Some((path, by)) = named {
        return ConfigFile::read_named(path).map(|file| Some((file, by)));
    }
    let decides = !args.local && args.url.is_none() && environment.url.is_none();
    let file = ConfigFile::read_usual(&environment.usual_files(), decides)?;
    Ok(file.map(|file| (file, "usual place")))
}

/// Returns the address from the strongest source, without the values of weaker ones,
/// and the name of that source.
fn place(
    args: &StoreArgs,
    environment: &Environment,
    file: Option<&ConfigFile>,
) -> Result<Option<(Address, String)>, ConfigError> {
    if args.local {
        let path = environment.local_file()?;
        let source = "--local";
        return match Address::embedded(&path, source) {
            Some(address) => Ok(Some((address, source.to_owned()))),
            None => Err(not_utf8(&path.display().to_string())),
        };
    }
    let (url, source) = if let Some(url) = &args.url {
        (url.as_os_str(), URL_OPTION.to_owned())
    } else if let Some(url) = &environment.url {
        (url.as_os_str(), "DBLOCK_URL".to_owned())
    } else if let Some(file) = file
        && let Some((url, entry)) = file.text("url").zip(file.get("url"))
    {
        (OsStr::new(url), format!("{}: url", file.place(entry)))
    } else {
        return Ok(None);
    };
    let url = url
        .to_str()
        .ok_or_else(|| wrong_url(&source, &"it is not UTF-8"))?;
    match Address::read(url, &source) {
        Ok(address) => Ok(Some((address, source))),
        Err(error) => Err(wrong_url(&source, &error)),
    }
}

const URL_OPTION: &str = "--url";

/// Returns the error for an invalid URL.
pub(super) fn wrong_url(source: &str, why: &dyn std::fmt::Display) -> ConfigError {
    let text = format!("{source}: {why}");
    if source == URL_OPTION {
        ConfigError::Usage(text)
    } else {
        ConfigError::Config(text)
    }
}

/// Returns the connection settings on the command line.
fn given(args: &StoreArgs) -> Result<Fields, ConfigError> {
    let mut fields = Fields::default();
    if let Some(mode) = args.ssl_mode.and_then(|mode| mode.to_possible_value()) {
        fields.set(Field::SslMode, mode.get_name(), "--ssl-mode");
    }
    for (field, path, option) in [
        (Field::SslCa, &args.ssl_ca, "--ssl-ca"),
        (Field::SslCert, &args.ssl_cert, "--ssl-cert"),
        (Field::SslKey, &args.ssl_key, "--ssl-key"),
        (
            Field::ServerPublicKeyPath,
            &args.server_public_key_path,
            "--server-public-key-path",
        ),
    ] {
        if let Some(path) = path {
            let text = path
                .to_str()
                .ok_or_else(|| ConfigError::Usage(format!("{option} is not UTF-8")))?;
            fields.set(field, text, option);
        }
    }
    Ok(fields)
}

/// Returns the connection settings of a configuration file, except the URL.
fn from_file(file: &ConfigFile) -> Result<Fields, ConfigError> {
    let mut fields = Fields::default();
    for entry in &file.entries {
        let place = file.place(entry);
        match (Field::named(&entry.name), &entry.value) {
            (Some(field), Scalar::Text(text)) => fields.set(field, text, &place),
            (Some(field), Scalar::Flag(on)) => {
                fields.set(field, if *on { "1" } else { "0" }, &place)
            }
            (None, Scalar::Text(path)) if entry.name == PASSWORD_FILE => {
                if file.get(Field::Password.name()).is_some() {
                    return Err(ConfigError::Config(format!(
                        "{} has both 'password' and '{PASSWORD_FILE}'; keep one",
                        file.path.display()
                    )));
                }
                let password = read_password(Path::new(path), &place)?;
                fields.set(Field::Password, password.reveal(), &place);
            }
            _ => {}
        }
    }
    Ok(fields)
}

const PASSWORD_FILE: &str = "password-file";
