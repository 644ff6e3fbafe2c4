//! What the configuration file contributes to the connection and the login.

use std::path::Path;

use super::contents::{ConfigFile, FileEntry, ValueType};
use crate::config::layer::Layer;
use crate::config::sourced::{ConfigError, Sourced};
use crate::problem::{Problem, problem};
use crate::store::{Address, Field, Places};

impl ConfigFile {
    /// Returns the layer of all values but the URL, `password-file` and `password-command`.
    pub(in crate::config) fn layer(&self, has_login: bool) -> Result<Layer, ConfigError> {
        let mut layer = Layer {
            password_file: Some(self.path.clone()),
            ..Layer::default()
        };
        if let Some(origin) = self.origin {
            layer.files.push(Sourced::new(self.path.clone(), origin));
        }

        if has_login {
            self.add_fields(&mut layer);
        }
        if let Some(entry) = self.get("connect-timeout") {
            layer.connect_timeout = Some(Sourced::new(entry.duration()?, &entry.origin));
        }
        Ok(layer)
    }

    fn add_fields(&self, layer: &mut Layer) {
        for field in Field::allowed_in(Places::CONFIG_FILE) {
            let Some(entry) = self.get(field.name()) else {
                continue;
            };
            let text = match entry.kind {
                ValueType::Flag if entry.is_true() => "1",
                ValueType::Flag => "0",
                _ => &entry.text,
            };
            layer.fields.set(field, text, &entry.origin);
        }
    }

    /// Returns whether the file's password may be sent to a store. It belongs to the kind of store
    /// in the file's own URL.
    pub(in crate::config) fn shares_password_with(&self, address: &Address) -> bool {
        self.get("url")
            .is_none_or(|url| url.text.trim().is_empty() || address.is_same_kind_as(&url.text))
    }

    /// Returns the advice for a refused login, if the file's password was not sent to this store.
    pub(in crate::config) fn withheld_password_advice(&self, address: &Address) -> Option<Problem> {
        let entry = self.password_source().ok()??;
        if self.shares_password_with(address) {
            return None;
        }
        Some(problem!(
            "'{}' ({}) is only for the kind of store in that file's url, so set \
             DBLOCK_PASSWORD_FILE, or choose another file with --config",
            entry.name,
            entry.origin
        ))
    }

    /// Returns the setting that gives the password. Fails if there are several.
    pub(in crate::config) fn password_source(&self) -> Result<Option<&FileEntry>, ConfigError> {
        let given: Vec<_> = ["password", "password-file", "password-command"]
            .into_iter()
            .filter_map(|name| self.get(name))
            .collect();

        match given[..] {
            [first, second, ..] => Err(ConfigError::Config(problem!(
                "{} has both '{}' and '{}'",
                "keep one",
                self.path.display(),
                first.name,
                second.name
            ))),
            [entry] => Ok(Some(entry)),
            [] => Ok(None),
        }
    }
}

impl FileEntry {
    /// Applies `password-file` or `password-command`. A plain `password` is a field like any other.
    pub(in crate::config) fn apply_as_password_source(
        &self,
        layer: &mut Layer,
    ) -> Result<(), ConfigError> {
        match &*self.name {
            "password-file" => layer.load_password(Path::new(&self.text), &self.origin)?,
            "password-command" => layer.set_password_command(&self.text, &self.origin),
            _ => {}
        }
        Ok(())
    }
}
