//! The configuration file: its names, and the line of each value. Errors name the
//! line, and never contain a value that may be secret.

mod access;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::ConfigError;
use crate::system::files::{expand_home, read_string};

pub(super) use access::why_unreadable;

/// A configuration file.
#[derive(Debug)]
pub(super) struct ConfigFile {
    pub(super) path: PathBuf,
    /// The values before the first section.
    pub(super) entries: Vec<FileEntry>,
    /// The sections with defaults for options. Later ones override earlier ones.
    pub(super) sections: Vec<Section>,
}

/// A value in the file.
#[derive(Clone, Debug)]
pub(super) struct FileEntry {
    pub(super) name: String,
    pub(super) value: Scalar,
    /// The line number, from 1.
    pub(super) line: usize,
}

/// A value as text. Its `Debug` form hides it, because it may be a password.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Scalar {
    Text(String),
    Number(String),
    Flag(bool),
}

impl std::fmt::Debug for Scalar {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("***")
    }
}

impl Scalar {
    /// Returns the value as it is in the file.
    pub(super) fn shown(&self) -> String {
        match self {
            Self::Text(text) | Self::Number(text) => text.clone(),
            Self::Flag(flag) => flag.to_string(),
        }
    }
}

/// Defaults for options.
#[derive(Clone, Debug)]
pub(super) struct Section {
    /// The keys that they are for; without a pattern, all keys.
    pub(super) pattern: Option<String>,
    pub(super) entries: Vec<FileEntry>,
}

/// The type that a value must have.
#[derive(Clone, Copy)]
enum ValueKind {
    Text,
    Length,
    Flag,
}

/// The names before the first section.
const NAMES: &[(&str, ValueKind)] = &[
    ("url", ValueKind::Text),
    ("user", ValueKind::Text),
    ("password", ValueKind::Text),
    ("password-file", ValueKind::Text),
    ("ssl-mode", ValueKind::Text),
    ("ssl-ca", ValueKind::Text),
    ("ssl-cert", ValueKind::Text),
    ("ssl-key", ValueKind::Text),
    ("server-public-key-path", ValueKind::Text),
    ("get-server-public-key", ValueKind::Flag),
    ("connect-timeout", ValueKind::Length),
    ("history", ValueKind::Flag),
    ("history-keep", ValueKind::Length),
];

/// The sections.
const RUN: &str = "run";
const KEY: &str = "key";
const MATCH: &str = "match";

impl ConfigFile {
    /// Reads a file that the user named, which must exist.
    pub(super) fn read_named(path: &Path) -> Result<Self, ConfigError> {
        let path = &expand_home(path);
        let text = read_string(path).map_err(|error| unreadable(path, &error))?;
        Self::parse(path, &text)
    }

    /// Reads the first default file that exists. If it cannot be read, that is an
    /// error, because the next one may have other contents. If a closed directory
    /// hides whether there is one, that is an error only if the file `decides` where
    /// the lock lives.
    pub(super) fn read_usual(
        paths: &[PathBuf],
        decides: bool,
    ) -> Result<Option<Self>, ConfigError> {
        for path in paths {
            match read_string(path) {
                Ok(text) => return Self::parse(path, &text).map(Some),
                Err(error)
                    if matches!(
                        error.kind(),
                        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
                    ) => {}
                Err(error)
                    if !decides
                        && error.kind() == io::ErrorKind::PermissionDenied
                        && fs::metadata(path).is_err() => {}
                Err(error) => return Err(unreadable(path, &error)),
            }
        }
        Ok(None)
    }

    pub(super) fn parse(path: &Path, text: &str) -> Result<Self, ConfigError> {
        let reader = Reader { path, text };
        let table = DeTable::parse(text).map_err(|error| {
            let line = error.span().map_or(1, |span| reader.line(span.start));
            // Only the first line of the error, because the others quote the file.
            let said = error.message().lines().next();
            let said = said.filter(|said| !said.contains("invalid "));
            let is_pasted = text
                .lines()
                .nth(line - 1)
                .is_some_and(|it| it.contains('\u{a0}'));
            let said = is_pasted
                .then_some("replace the no-break space with a blank")
                .or(said);
            reader.wrong(
                line,
                said.unwrap_or("this is not TOML: strings need quotes"),
            )
        })?;
        let mut file = Self {
            path: path.to_owned(),
            entries: Vec::new(),
            sections: Vec::new(),
        };
        let mut for_keys = Vec::new();
        for (name, value) in table.get_ref() {
            let line = reader.line(name.span().start);
            match (&**name.get_ref(), value.get_ref()) {
                (RUN, DeValue::Table(options)) => file.sections.push(Section {
                    pattern: None,
                    entries: reader.scalars(options)?,
                }),
                (KEY, DeValue::Array(sections)) => {
                    for section in sections {
                        for_keys.push(reader.section(section)?);
                    }
                }
                (RUN, _) => return Err(reader.wrong(line, "run must be a section: [run]")),
                (KEY, _) => {
                    return Err(reader.wrong(line, "key must be a list of sections: [[key]]"));
                }
                (name, _) => {
                    let entry = reader.scalar(name, value, line)?;
                    reader.check(&entry)?;
                    file.entries.push(entry);
                }
            }
        }
        // Settings for some keys override those for all keys.
        file.sections.extend(for_keys);
        Ok(file)
    }

    /// Returns a value before the first section.
    pub(super) fn get(&self, name: &str) -> Option<&FileEntry> {
        self.entries.iter().find(|entry| entry.name == name)
    }

    /// Returns a text before the first section.
    pub(super) fn text(&self, name: &str) -> Option<&str> {
        match &self.get(name)?.value {
            Scalar::Text(text) | Scalar::Number(text) => Some(text),
            Scalar::Flag(_) => None,
        }
    }

    /// Returns the file and line of a value, for people.
    pub(super) fn place(&self, entry: &FileEntry) -> String {
        format!("{}, line {}", self.path.display(), entry.line)
    }
}

fn unreadable(path: &Path, error: &io::Error) -> ConfigError {
    ConfigError::Config(format!(
        "cannot read the configuration file {}: {}",
        path.display(),
        why_unreadable(path, error)
    ))
}

struct Reader<'text> {
    path: &'text Path,
    text: &'text str,
}

impl Reader<'_> {
    fn line(&self, offset: usize) -> usize {
        let before = self.text.bytes().take(offset);
        before.filter(|&byte| byte == b'\n').count() + 1
    }

    fn wrong(&self, line: usize, why: &str) -> ConfigError {
        ConfigError::Config(format!("{}, line {line}: {why}", self.path.display()))
    }

    fn scalar(
        &self,
        name: &str,
        value: &Spanned<DeValue<'_>>,
        line: usize,
    ) -> Result<FileEntry, ConfigError> {
        let value = match value.get_ref() {
            DeValue::String(text) => Scalar::Text(text.clone().into_owned()),
            DeValue::Integer(number) => Scalar::Number(number.to_string()),
            DeValue::Float(number) => Scalar::Number(number.to_string()),
            DeValue::Boolean(flag) => Scalar::Flag(*flag),
            DeValue::Datetime(_) | DeValue::Array(_) | DeValue::Table(_) => {
                let why = format!("{name} must be a string, a number, true or false");
                return Err(self.wrong(line, &why));
            }
        };
        Ok(FileEntry {
            name: name.to_owned(),
            value,
            line,
        })
    }

    fn scalars(&self, table: &DeTable<'_>) -> Result<Vec<FileEntry>, ConfigError> {
        let entries = table.iter().map(|(name, value)| {
            let line = self.line(name.span().start);
            self.scalar(name.get_ref(), value, line)
        });
        let mut entries: Vec<_> = entries.collect::<Result<_, _>>()?;
        entries.sort_by_key(|entry| entry.line);
        Ok(entries)
    }

    fn section(&self, section: &Spanned<DeValue<'_>>) -> Result<Section, ConfigError> {
        let line = self.line(section.span().start);
        let DeValue::Table(table) = section.get_ref() else {
            return Err(self.wrong(line, "key must be a list of sections: [[key]]"));
        };
        let mut entries = self.scalars(table)?;
        let place = entries.iter().position(|entry| entry.name == MATCH);
        let Some(place) = place else {
            let why = "a section [[key]] needs 'match', such as match = \"backup-*\"";
            return Err(self.wrong(line, why));
        };
        let found = entries.remove(place);
        match found.value {
            Scalar::Text(pattern) => Ok(Section {
                pattern: Some(pattern),
                entries,
            }),
            _ => Err(self.wrong(found.line, "match must be a string in quotes")),
        }
    }

    fn check(&self, entry: &FileEntry) -> Result<(), ConfigError> {
        let name = entry.name.as_str();
        let Some((_, kind)) = NAMES.iter().find(|(known, _)| *known == name) else {
            let known = NAMES.iter().map(|(known, _)| *known);
            let why = unknown(name, known.chain([RUN, KEY]));
            return Err(self.wrong(entry.line, &why));
        };
        let expected = match (kind, &entry.value) {
            (ValueKind::Text | ValueKind::Length, Scalar::Text(_))
            | (ValueKind::Length, Scalar::Number(_))
            | (ValueKind::Flag, Scalar::Flag(_)) => return Ok(()),
            (ValueKind::Text, _) => "a string in quotes",
            (ValueKind::Length, _) => "a string such as \"10s\", or a number of seconds",
            (ValueKind::Flag, _) => "true or false",
        };
        Err(self.wrong(entry.line, &format!("{name} must be {expected}")))
    }
}

/// Returns the error for an unknown name.
pub(super) fn unknown<'names>(
    name: &str,
    known: impl Iterator<Item = &'names str> + Clone,
) -> String {
    let likeness = |known: &&str| strsim::normalized_damerau_levenshtein(known, name);
    let nearest = known
        .clone()
        .max_by(|a, b| likeness(a).total_cmp(&likeness(b)));
    match nearest.filter(|nearest| likeness(nearest) > 0.4) {
        Some(nearest) => format!("unknown name '{name}'; did you mean '{nearest}'?"),
        None => {
            let known: Vec<_> = known.collect();
            format!("unknown name '{name}'; supported are {}", known.join(", "))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(text: &str) -> String {
        ConfigFile::parse(Path::new("c.toml"), text)
            .expect_err(text)
            .to_string()
    }

    #[test]
    fn sections_for_keys_come_last() {
        let text = "url = 'sqlite:x'\n[[key]]\nmatch = 'a*'\nttl = '1m'\n[run]\nttl = 5\n";
        let file = ConfigFile::parse(Path::new("c.toml"), text).expect("a file");
        assert_eq!(file.text("url"), Some("sqlite:x"));
        let patterns: Vec<_> = file.sections.iter().map(|s| s.pattern.as_deref()).collect();
        assert_eq!(patterns, [None, Some("a*")]);
        assert_eq!(file.sections[0].entries[0].line, 6);
        assert!(file.sections[0].entries[0].value == Scalar::Number("5".into()));
    }

    #[test]
    fn errors_name_the_line_and_hide_the_secret() {
        for (text, line) in [
            ("url = 'mysql://h/d'\npassword = 's3cret\n", 2),
            ("\n\npasswrd = 's3cret'\n", 3),
            ("password = 48151623\n", 1),
            ("password = ['s3cret']\n", 1),
            ("connect-timeout = ['s3cret']\n", 1),
            ("history = 's3cret'\n", 1),
            ("[password]\na = 's3cret'\n", 1),
            ("run = 's3cret'\n", 1),
            ("key = 's3cret'\n", 1),
            ("[[key]]\nttl = 's3cret'\n", 1),
            ("[[key]]\nmatch = 48151623\n", 2),
            ("password = s3cret\n", 1),
        ] {
            let error = refused(text);
            assert!(
                error.starts_with(&format!("c.toml, line {line}: ")),
                "{error}"
            );
            assert!(
                !error.contains("s3cret") && !error.contains("48151623"),
                "{error}"
            );
        }
    }

    #[test]
    fn unknown_names_have_a_nearest_one() {
        assert!(refused("passwrd = 'x'\n").contains("did you mean 'password'?"));
        assert!(refused("sslca = 'x'\n").contains("did you mean 'ssl-ca'?"));
        assert!(refused("keys = 'x'\n").contains("did you mean 'key'?"));
        assert!(refused("zzzzzzzz = 'x'\n").contains("supported are url, "));
    }
}
