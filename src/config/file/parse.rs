//! Parses the TOML of the configuration file. Pure.

use std::path::Path;

use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use super::contents::{
    ConfigFile, FileEntry, Section, ValueType, top_level_names, top_level_settings,
};
use crate::config::sourced::{ConfigError, invalid_value, unknown_name_message};
use crate::problem::{Problem, problem};

const NOT_SECTIONS: &str = "'key' must be a list of sections, each starting with [[key]]";

impl ConfigFile {
    pub(in crate::config) fn parse(path: &Path, text: &str) -> Result<Self, ConfigError> {
        let line_ends = text.match_indices('\n').map(|(at, _)| at).collect();
        let source = TomlSource {
            path,
            text,
            line_ends,
        };
        let table = DeTable::parse(text).map_err(|error| source.syntax_error(&error))?;

        let mut file = Self {
            path: path.to_owned(),
            ..Self::default()
        };
        for (name, value) in table.get_ref() {
            let offset = name.span().start;
            match (&**name.get_ref(), value.get_ref()) {
                ("run", DeValue::Table(table)) => {
                    let section = Section {
                        pattern: None,
                        entries: source.parse_entries(table)?,
                    };
                    // First, so that settings for some keys override those for all keys.
                    file.sections.insert(0, section);
                }
                ("run", _) => {
                    return Err(source.error(
                        offset,
                        "'run' must be a section, starting \
                    with [run]",
                    ));
                }
                ("key", DeValue::Array(sections)) => {
                    for section in sections {
                        file.sections.push(source.parse_key_section(section)?);
                    }
                }
                ("key", _) => return Err(source.error(offset, NOT_SECTIONS)),
                (name, value) if is_section(value) => {
                    let why = problem!(
                        "unknown section [{name}]",
                        "put job options under [run] or [[key]], and put all other settings above \
                         the first section"
                    );
                    return Err(source.error(offset, why));
                }
                _ => file
                    .entries
                    .push(source.parse_entry((name, value))?.validate_top_level()?),
            }
        }

        for (position, section) in file.sections.iter().enumerate() {
            let prefix = section.prefix().to_owned();
            file.by_prefix.entry(prefix).or_default().push(position);
        }
        Ok(file)
    }
}

impl FileEntry {
    /// Checks the name and type of a value before the first section.
    fn validate_top_level(self) -> Result<Self, ConfigError> {
        let name = &self.name;
        let why = match top_level_settings().iter().find(|(known, _)| known == name) {
            Some((_, kind)) if *kind == self.kind => return Ok(self),
            Some((_, ValueType::Number)) if self.kind == ValueType::Text => return Ok(self),
            Some((_, ValueType::Number)) => {
                problem!("{name} must be a string such as \"10s\", or a number of seconds")
            }
            Some((_, ValueType::Text)) => problem!("{name} must be a string in quotes"),
            Some((_, ValueType::Flag)) => problem!("{name} must be true or false"),
            None => {
                let known: Vec<_> = top_level_names().chain(["run", "key"]).collect();
                unknown_name_message(name, &known)
            }
        };
        Err(invalid_value(&self.origin, why))
    }
}

/// Returns whether a value was written as `[name]` or `[[name]]`.
fn is_section(value: &DeValue<'_>) -> bool {
    match value {
        DeValue::Array(items) => items.iter().any(|item| is_section(item.get_ref())),
        other => other.is_table(),
    }
}

/// The text of a file, for converting the parser's byte offsets to line numbers.
struct TomlSource<'a> {
    path: &'a Path,
    text: &'a str,
    line_ends: Vec<usize>,
}

type NameAndValue<'a> = (&'a Spanned<DeString<'a>>, &'a Spanned<DeValue<'a>>);

impl TomlSource<'_> {
    fn lines_before(&self, offset: usize) -> usize {
        self.line_ends.partition_point(|&end| end < offset)
    }

    fn origin(&self, offset: usize) -> String {
        let line = self.lines_before(offset) + 1;
        format!("{}, line {line}", self.path.display())
    }

    fn error(&self, offset: usize, why: impl Into<Problem>) -> ConfigError {
        invalid_value(&self.origin(offset), why)
    }

    fn syntax_error(&self, error: &toml::de::Error) -> ConfigError {
        let offset = error.span().map_or(0, |span| span.start);
        let line = self.text.lines().nth(self.lines_before(offset));
        // Only the first line of the message, because the others quote the file.
        let why = match (line, error.message().lines().next()) {
            (Some(line), _) if line.contains('\u{a0}') => {
                problem!(
                    "this line contains a no-break space (U+00A0)",
                    "replace it with an ordinary space"
                )
            }
            (_, Some(message)) if !message.contains("invalid ") => message.into(),
            _ => "invalid TOML: strings need quotes".into(),
        };
        self.error(offset, why)
    }

    fn parse_entry(&self, (name, value): NameAndValue<'_>) -> Result<FileEntry, ConfigError> {
        let origin = self.origin(name.span().start);
        let name = name.get_ref().to_string();
        let (kind, text) = match value.get_ref() {
            DeValue::String(text) => (ValueType::Text, text.to_string()),
            DeValue::Integer(number) => (ValueType::Number, number.to_string()),
            DeValue::Float(number) => (ValueType::Number, number.to_string()),
            DeValue::Boolean(flag) => (ValueType::Flag, flag.to_string()),
            DeValue::Datetime(_) | DeValue::Array(_) | DeValue::Table(_) => {
                let why = format!("{name} must be a string, a number, true or false");
                return Err(invalid_value(&origin, why));
            }
        };

        Ok(FileEntry {
            name,
            text,
            kind,
            origin,
        })
    }

    fn parse_entries(&self, table: &DeTable<'_>) -> Result<Vec<FileEntry>, ConfigError> {
        let mut pairs: Vec<_> = table.iter().collect();
        pairs.sort_by_cached_key(|(name, _)| self.lines_before(name.span().start));
        pairs
            .into_iter()
            .map(|pair| self.parse_entry(pair))
            .collect()
    }

    fn parse_key_section(&self, section: &Spanned<DeValue<'_>>) -> Result<Section, ConfigError> {
        let offset = section.span().start;
        let DeValue::Table(table) = section.get_ref() else {
            return Err(self.error(offset, NOT_SECTIONS));
        };

        let mut entries = self.parse_entries(table)?;
        let pattern = match entries.extract_if(.., |entry| entry.name == "match").next() {
            Some(entry) if entry.kind == ValueType::Text => Some(entry.text),
            Some(entry) => {
                return Err(invalid_value(
                    &entry.origin,
                    "the value of 'match' must be a string in quotes",
                ));
            }
            None => {
                let why = "a [[key]] section needs 'match', such as match = \"backup-*\"";
                return Err(self.error(offset, why));
            }
        };
        Ok(Section { pattern, entries })
    }
}
