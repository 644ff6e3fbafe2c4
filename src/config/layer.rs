//! The common form of all sources of connection settings.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::secret::read_password;
use super::sourced::{ConfigError, Sourced, invalid_value};
use crate::durations;
use crate::store::{Field, Fields};

/// The connection settings of one source, or of several merged ones.
#[derive(Debug, Default)]
pub(super) struct Layer {
    pub(super) fields: Fields,
    pub(super) connect_timeout: Option<Sourced<Duration>>,
    /// The file that contains the password, if `fields` has one from a file.
    pub(super) password_file: Option<PathBuf>,
    /// The command that prints the password. If it is set, `fields` has an empty password as a
    /// placeholder, so that the usual precedence of the sources applies.
    pub(super) password_command: Option<Sourced<String>>,
    /// The files that were read.
    pub(super) files: Vec<Sourced<PathBuf>>,
    pub(super) warnings: Vec<String>,
    pub(super) advice: Vec<String>,
    /// See [`Settings::schema`](super::Settings::schema).
    pub(super) schema: Option<String>,
}

impl Layer {
    /// Fills the unset values from a source with lower precedence.
    pub(super) fn or(mut self, weaker: Self) -> Self {
        if self.fields.get(Field::Password).is_none() {
            self.password_file = match weaker.fields.get(Field::Password) {
                Some(_) => weaker.password_file,
                None => None,
            };
            self.password_command = weaker.password_command;
        }

        self.fields.fill(&weaker.fields);
        self.connect_timeout = self.connect_timeout.or(weaker.connect_timeout);
        self.files.extend(weaker.files);
        self.warnings.extend(weaker.warnings);
        self.advice.extend(weaker.advice);
        self.schema = self.schema.or(weaker.schema);
        self
    }

    /// Moves the user and the password into a layer of their own.
    pub(super) fn take_login(&mut self) -> Self {
        let mut login = Self {
            password_file: self.password_file.take(),
            ..Self::default()
        };
        for field in [Field::User, Field::Password] {
            if let Some((text, origin)) = self.fields.text_and_origin(field) {
                login.fields.set(field, text, origin);
            }
            self.fields.unset(field);
        }
        login
    }

    /// Takes the time limit from libpq's `connect_timeout`. The value 0, which libpq reads as no
    /// limit, selects dblock's default.
    pub(super) fn apply_connect_timeout(&mut self) -> Result<(), ConfigError> {
        if let Some((text, origin)) = self.fields.text_and_origin(Field::ConnectTimeout)
            && text != "0"
        {
            let why = "connect_timeout must be a number of seconds";
            let limit =
                durations::positive_duration(text).map_err(|_| invalid_value(origin, why))?;
            self.connect_timeout = Some(Sourced::new(limit, origin));
        }
        Ok(())
    }

    pub(super) fn set_password_command(&mut self, command: &str, origin: &str) {
        self.fields.set(Field::Password, "", origin);
        self.password_command = Some(Sourced::new(command.to_owned(), origin));
        self.password_file = None;
    }

    pub(super) fn load_password(&mut self, path: &Path, origin: &str) -> Result<(), ConfigError> {
        let password = read_password(path, origin)?;
        self.fields.set(Field::Password, password.reveal(), origin);
        self.password_file = Some(path.to_owned());
        Ok(())
    }
}
