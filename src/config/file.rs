//! The configuration file. Errors name the line, but never a value, which may be a password.
//! For the same reason the types have no `Debug`.

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use nix::unistd::geteuid;
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};
use wildmatch::WildMatch;

use super::access::why_settings_are_unreadable;
use super::environment::Environment;
use super::layer::Layer;
use super::sourced::{ConfigError, Sourced, invalid_value, unknown_name_message};
use crate::cli::StoreArgs;
use crate::durations;
use crate::lock::Key;
use crate::problem::{Problem, problem};
use crate::store::{Address, Field, Places};
use crate::system::files::{expand_home, read_string};

/// The configuration file for all users of a host.
pub(crate) const SYSTEM_FILE: &str = "/etc/dblock/config.toml";

/// The user's own configuration file, within the directory of the first variable that is set.
const USER_FILES: [(&str, &str); 2] = [
    ("XDG_CONFIG_HOME", "dblock/config.toml"),
    ("HOME", ".config/dblock/config.toml"),
];

/// Returns the configuration file that the current user can write, and that cron's jobs will read.
pub(crate) fn writable_file_for_cron() -> &'static str {
    if geteuid().is_root() {
        SYSTEM_FILE
    } else {
        "~/.config/dblock/config.toml"
    }
}

/// Returns the configuration file that the current user can write, and that this process would read.
pub(super) fn writable_file_for_caller(environment: &Environment) -> &'static str {
    if geteuid().is_root() {
        SYSTEM_FILE
    } else if environment.file_path("XDG_CONFIG_HOME").is_some() {
        "$XDG_CONFIG_HOME/dblock/config.toml"
    } else if environment.file_path("HOME").is_some() {
        writable_file_for_cron()
    } else {
        SYSTEM_FILE
    }
}

/// Returns the settings before the first section. A number is a duration, and may also be a string.
fn top_level_settings() -> Vec<(&'static str, ValueType)> {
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

const NOT_SECTIONS: &str = "'key' must be a list of sections, each starting with [[key]]";

/// The contents of the file; empty if there is none.
#[derive(Default)]
pub(crate) struct ConfigFile {
    pub(super) path: PathBuf,
    /// The source of the path.
    origin: Option<&'static str>,
    /// The values before the first section.
    entries: Vec<FileEntry>,
    /// Later sections override earlier ones.
    pub(super) sections: Vec<Section>,
    /// The positions in `sections` for each [`Section::prefix`], so that a key need not try them all.
    by_prefix: HashMap<String, Vec<usize>>,
    /// The result of [`Self::check_sections`], which `dblock doctor` needs again for each section.
    pub(super) section_check: OnceLock<Result<(), ConfigError>>,
}

/// Defaults for options: `[run]`, or `[[key]]` with its pattern.
pub(super) struct Section {
    pub(super) pattern: Option<String>,
    pub(super) entries: Vec<FileEntry>,
}

impl Section {
    /// Returns the text with which all of its keys begin: `backup-` for `backup-*`.
    fn prefix(&self) -> &str {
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

pub(super) struct FileEntry {
    pub(super) name: String,
    pub(super) text: String,
    pub(super) kind: ValueType,
    /// The file and the line.
    pub(super) origin: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ValueType {
    Text,
    Number,
    Flag,
}

impl FileEntry {
    pub(super) fn is_true(&self) -> bool {
        self.text == "true"
    }

    pub(super) fn duration(&self) -> Result<Duration, ConfigError> {
        durations::positive_duration(&self.text).map_err(|why| self.invalid_value_error(why))
    }

    pub(super) fn invalid_value_error(&self, why: Problem) -> ConfigError {
        invalid_value(&self.origin, why.prefixed(format!("{}: ", self.name)))
    }

    /// Applies `password-file` or `password-command`. A plain `password` is a field like any other.
    pub(super) fn apply_as_password_source(&self, layer: &mut Layer) -> Result<(), ConfigError> {
        match &*self.name {
            "password-file" => layer.load_password(Path::new(&self.text), &self.origin)?,
            "password-command" => layer.set_password_command(&self.text, &self.origin),
            _ => {}
        }
        Ok(())
    }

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

/// Returns the names of the settings that belong before the first section.
pub(super) fn top_level_names<'a>() -> impl Iterator<Item = &'a str> {
    top_level_settings().into_iter().map(|(name, _)| name)
}

/// A configuration file, and what has been read of it: its text, or only its [`Stamp`].
#[derive(PartialEq, Eq)]
pub(super) struct FoundFile<T> {
    path: PathBuf,
    content: T,
    /// The source of the path.
    origin: &'static str,
}

impl<T> FoundFile<T> {
    /// Reads the file that the user named, or else the first default file that exists. An
    /// unreadable one is an error, because the next one may have other contents.
    pub(super) fn find(
        args: &StoreArgs,
        environment: &Environment,
        read: fn(&Path) -> io::Result<T>,
    ) -> Result<Option<Self>, ConfigError> {
        let load_named = |path: &Path, origin| {
            let path = expand_home(path);
            Self::from_read_result(&path, read(&path), origin)
        };
        if let Some(path) = &args.config {
            return load_named(path, "--config");
        }
        if let Some(path) = environment.file_path("DBLOCK_CONFIG") {
            return load_named(path, "DBLOCK_CONFIG");
        }

        let has_store = args.local || args.url.is_some() || environment.get("DBLOCK_URL").is_some();
        let user_file = USER_FILES.into_iter().find_map(|(variable, name)| {
            Some((
                Some(variable),
                environment.path_under_variable(variable, name)?,
            ))
        });
        for (variable, path) in user_file.into_iter().chain([(None, SYSTEM_FILE.into())]) {
            let content = read(&path);
            match content.as_ref().map_err(io::Error::kind) {
                Err(ErrorKind::NotFound | ErrorKind::NotADirectory) => continue,
                // An inaccessible directory may hide a file. That matters only if the file
                // would choose the store.
                Err(ErrorKind::PermissionDenied) if has_store && !path.exists() => continue,
                _ => {}
            }

            if content.is_err()
                && let Some(variable) = variable
            {
                check_directory_access(variable, environment)?;
            }
            return Self::from_read_result(&path, content, "usual place");
        }
        Ok(None)
    }

    fn from_read_result(
        path: &Path,
        content: io::Result<T>,
        origin: &'static str,
    ) -> Result<Option<Self>, ConfigError> {
        let content = content.map_err(|error| {
            let what = format!("cannot read the configuration file {}", path.display());
            invalid_value(&what, why_settings_are_unreadable(path, &error))
        })?;

        let path = path.to_owned();
        Ok(Some(Self {
            path,
            content,
            origin,
        }))
    }
}

/// Fails if this user may not enter the directory in a variable. A service manager may leave another
/// user's `HOME` in place, or hide it, so the file in there need not even exist.
fn check_directory_access(variable: &str, environment: &Environment) -> Result<(), ConfigError> {
    let Some(directory) = environment.get(variable).map(Path::new) else {
        return Ok(());
    };

    match directory.join(".").metadata() {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            let what = format!(
                "cannot look for a configuration file in {}",
                directory.display()
            );
            let why = problem!(
                "{variable} points to a directory that this user cannot access",
                "correct {variable}, or set DBLOCK_CONFIG to the path of the configuration file, \
                 such as {SYSTEM_FILE}"
            );
            Err(invalid_value(&what, why))
        }
        _ => Ok(()),
    }
}

pub(super) type SharedFile = Result<Arc<ConfigFile>, ConfigError>;

/// A file's length and time of modification.
type Stamp = (u64, SystemTime);

fn read_stamp(path: &Path) -> io::Result<Stamp> {
    let metadata = path.metadata()?;
    Ok((metadata.len(), metadata.modified()?))
}

/// Saves reading the file again for each line of a crontab, unless it has changed.
#[derive(Default)]
pub(crate) struct FileCache(RefCell<Vec<(FoundFile<Stamp>, SharedFile)>>);

impl FileCache {
    pub(super) fn find(&self, args: &StoreArgs, environment: &Environment) -> SharedFile {
        let Ok(Some(found)) = FoundFile::find(args, environment, read_stamp) else {
            return ConfigFile::find(args, environment);
        };

        let mut files = self.0.borrow_mut();
        if let Some((_, file)) = files.iter().find(|(known, _)| *known == found) {
            return file.clone();
        }

        let file = ConfigFile::find(args, environment);
        files.push((found, file.clone()));
        file
    }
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
    pub(super) fn sections_for(&self, key: Option<&Key>) -> impl Iterator<Item = &Section> {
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
    pub(super) fn top_level_durations(&self) -> impl Iterator<Item = &FileEntry> {
        top_level_settings()
            .into_iter()
            .filter(|(_, kind)| *kind == ValueType::Number)
            .filter_map(|(name, _)| self.get(name))
    }

    pub(super) fn find(args: &StoreArgs, environment: &Environment) -> SharedFile {
        let Some(found) = FoundFile::find(args, environment, read_string)? else {
            return Ok(Arc::default());
        };

        let mut file = Self::parse(&found.path, &found.content)?;
        file.origin = Some(found.origin);
        Ok(Arc::new(file))
    }

    pub(super) fn parse(path: &Path, text: &str) -> Result<Self, ConfigError> {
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

    /// Returns a value before the first section.
    pub(super) fn get(&self, name: &str) -> Option<&FileEntry> {
        self.entries.iter().find(|entry| entry.name == name)
    }

    /// Returns the layer of all values but the URL, `password-file` and `password-command`.
    pub(super) fn layer(&self, has_login: bool) -> Result<Layer, ConfigError> {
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
    pub(super) fn shares_password_with(&self, address: &Address) -> bool {
        self.get("url")
            .is_none_or(|url| url.text.trim().is_empty() || address.is_same_kind_as(&url.text))
    }

    /// Returns the advice for a refused login, if the file's password was not sent to this store.
    pub(super) fn withheld_password_advice(&self, address: &Address) -> Option<Problem> {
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
    pub(super) fn password_source(&self) -> Result<Option<&FileEntry>, ConfigError> {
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

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(text: &str) -> String {
        ConfigFile::parse(Path::new("c.toml"), text)
            .err()
            .expect(text)
            .to_string()
    }

    #[test]
    fn sections_for_keys_come_last() {
        let text = "url = 'sqlite:x'\n[[key]]\nmatch = 'a*'\nttl = '1m'\n[run]\nttl = 5\n";
        let file = ConfigFile::parse(Path::new("c.toml"), text).expect("a file");
        assert_eq!(file.get("url").expect("a URL").text, "sqlite:x");
        let patterns: Vec<_> = file.sections.iter().map(|s| s.pattern.as_deref()).collect();
        assert_eq!(patterns, [None, Some("a*")]);
        let ttl = &file.sections[0].entries[0];
        assert_eq!(ttl.origin, "c.toml, line 6");
        assert!(ttl.kind == ValueType::Number && ttl.text == "5");
    }

    #[test]
    fn a_key_finds_every_section_that_matches_it_in_the_order_of_the_file() {
        let patterns = [
            "äbc", "*c", "ä?c", "äbcd", "", "äbc*", "b*", "*", "ä*d", "äbc",
        ];
        let text = patterns.map(|pattern| format!("[[key]]\nmatch = '{pattern}'\n"));
        let file =
            ConfigFile::parse(Path::new("c.toml"), &(text.concat() + "[run]")).expect("a file");
        let found = |key: Option<&Key>| {
            let sections = file.sections_for(key);
            Vec::from_iter(sections.map(|it| it.pattern.as_deref().unwrap_or("[run]").to_owned()))
        };

        let key = Key::new("äbc").expect("a key");
        assert_eq!(
            found(Some(&key)),
            ["[run]", "äbc", "*c", "ä?c", "äbc*", "*", "äbc"]
        );
        assert_eq!(found(None), ["[run]"]);
    }

    #[test]
    fn a_file_is_read_again_only_if_it_has_changed() {
        let on_disk = tempfile::NamedTempFile::new().expect("a file");
        let environment = Environment::default().with("DBLOCK_CONFIG", on_disk.path());
        let cache = FileCache::default();
        let find = || {
            cache
                .find(&StoreArgs::default(), &environment)
                .expect("a file")
        };

        let first = find();
        // The check of a crontab also asks for the same file by an option.
        let by_option = StoreArgs {
            config: Some(on_disk.path().into()),
            ..StoreArgs::default()
        };
        cache.find(&by_option, &environment).expect("a file");
        assert!(Arc::ptr_eq(&first, &find()));

        std::fs::write(&on_disk, "[run]").expect("a file");
        assert!(find().has_sections());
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
        assert!(refused("zzzzzzzz = 'x'\n").contains("supported names are url, "));
    }
}
