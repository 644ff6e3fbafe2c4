//! The settings and sections of the configuration file. Pure.

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::OnceLock;
use std::time::Duration;

use wildmatch::WildMatch;

use crate::config::sourced::{ConfigError, invalid_value};
use crate::durations;
use crate::lock::Key;
use crate::problem::Problem;
use crate::store::{Field, Places};

/// Returns the settings before the first section. A number is a duration, and may also be a string.
pub(super) fn top_level_settings() -> Vec<(&'static str, ValueType)> {
    use ValueType::{Flag, Number, Text};

    let mut all = vec![("url", Text)];
    for field in Field::allowed_in(Places::CONFIG_FILE) {
        all.push((field.name(), if field.is_switch() { Flag } else { Text }));
        if field == Field::Password {
            all.extend([("password-file", Text), ("password-command", Text)]);
        }
    }
    all.extend([
        ("connect-timeout", Number),
        ("history", Flag),
        ("history-keep", Number),
    ]);
    all
}

/// The contents of the file; empty if there is none.
#[derive(Default)]
pub(crate) struct ConfigFile {
    pub(in crate::config) path: PathBuf,
    /// The source of the path.
    pub(super) origin: Option<&'static str>,
    /// The values before the first section.
    pub(super) entries: Vec<FileEntry>,
    /// Later sections override earlier ones.
    pub(in crate::config) sections: Vec<Section>,
    /// The positions in `sections` for each [`Section::prefix`], so that a key need not try them all.
    pub(super) by_prefix: HashMap<String, Vec<usize>>,
    /// The result of [`Self::check_sections`], which `dblock doctor` needs again for each section.
    pub(in crate::config) section_check: OnceLock<Result<(), ConfigError>>,
}

/// Defaults for options: `[run]`, or `[[key]]` with its pattern.
pub(in crate::config) struct Section {
    pub(in crate::config) pattern: Option<String>,
    pub(in crate::config) entries: Vec<FileEntry>,
}

impl Section {
    /// Returns the text with which all of its keys begin: `backup-` for `backup-*`.
    pub(super) fn prefix(&self) -> &str {
        let pattern = self.pattern.as_deref().unwrap_or_default();
        pattern.split(['*', '?']).next().unwrap_or_default()
    }

    fn applies_to(&self, key: Option<&Key>) -> bool {
        match &self.pattern {
            Some(pattern) => key.is_some_and(|key| WildMatch::new(pattern).matches(key.as_str())),
            None => true,
        }
    }
}

pub(in crate::config) struct FileEntry {
    pub(in crate::config) name: String,
    pub(in crate::config) text: String,
    pub(in crate::config) kind: ValueType,
    /// The file and the line.
    pub(in crate::config) origin: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::config) enum ValueType {
    Text,
    Number,
    Flag,
}

impl FileEntry {
    pub(in crate::config) fn is_true(&self) -> bool {
        self.text == "true"
    }

    pub(in crate::config) fn duration(&self) -> Result<Duration, ConfigError> {
        durations::positive_duration(&self.text).map_err(|why| self.invalid_value_error(why))
    }

    pub(in crate::config) fn invalid_value_error(&self, why: Problem) -> ConfigError {
        invalid_value(&self.origin, why.prefixed(format!("{}: ", self.name)))
    }
}

/// Returns the names of the settings that belong before the first section.
pub(in crate::config) fn top_level_names<'a>() -> impl Iterator<Item = &'a str> {
    top_level_settings().into_iter().map(|(name, _)| name)
}

impl ConfigFile {
    /// Returns the file's path, which is empty if there is none.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn has_sections(&self) -> bool {
        !self.sections.is_empty()
    }

    /// Returns the pattern of each `[[key]]`.
    pub(crate) fn patterns(&self) -> impl Iterator<Item = &str> {
        self.sections
            .iter()
            .filter_map(|section| section.pattern.as_deref())
    }

    /// Returns the sections that apply to a key, in their order.
    pub(in crate::config) fn sections_for(
        &self,
        key: Option<&Key>,
    ) -> impl Iterator<Item = &Section> {
        let text = key.map_or("", Key::as_str);
        let candidates: BTreeSet<_> = (0..=text.len())
            .filter_map(|length| self.by_prefix.get(text.get(..length)?))
            .flatten()
            .collect();

        candidates
            .into_iter()
            .map(|&position| &self.sections[position])
            .filter(move |section| section.applies_to(key))
    }

    /// Returns the durations before the first section.
    pub(in crate::config) fn top_level_durations(&self) -> impl Iterator<Item = &FileEntry> {
        top_level_settings()
            .into_iter()
            .filter(|(_, kind)| *kind == ValueType::Number)
            .filter_map(|(name, _)| self.get(name))
    }

    /// Returns a value before the first section.
    pub(in crate::config) fn get(&self, name: &str) -> Option<&FileEntry> {
        self.entries.iter().find(|entry| entry.name == name)
    }
}
