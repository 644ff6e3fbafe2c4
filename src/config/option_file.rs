//! Option files of MySQL's clients, such as `~/.my.cnf`, read by the same rules
//! (MySQL manual, "Using Option Files"; MariaDB has the same).
//!
//! A test compares this module with `my_print_defaults` on generated files.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use crate::problem::{Problem, problem};
use crate::system::files::{expand_home, read_text};

/// How deeply includes may be nested.
const MAX_DEPTH: usize = 10;

/// How many options all files together may have.
const MAX_SETTINGS: usize = 100_000;

/// How large all files together may be. A file counts each time that it is included.
const MAX_BYTES: usize = 8 << 20;

/// An option in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Its group. All of its options share the name, which may be megabytes long.
    pub group: Arc<[u8]>,
    /// Its name, as written.
    pub name: Vec<u8>,
    /// Its value, or `None` without a `=`.
    pub value: Option<Vec<u8>>,
    /// The file.
    pub file: PathBuf,
    /// The line number, from 1.
    pub line: usize,
}

/// The contents of the files, in order: later settings override earlier ones.
#[derive(Clone, Debug, Default)]
pub struct Found {
    /// The settings of all groups.
    pub settings: Vec<Setting>,
    /// The files that were read.
    pub files: Vec<PathBuf>,
    /// Messages about ignored files.
    pub left_out: Vec<String>,
    /// Messages about includes that are circular, or have a mistake in settings for other programs. Nothing
    /// is lost, so they are not worth a mail at each start.
    pub advice: Vec<String>,
    bytes_read: usize,
    /// The names of the groups whose settings the caller will use.
    used_groups: Vec<String>,
    /// How many times such a group has begun.
    used_groups_seen: usize,
}

/// What is wrong with a line.
enum Fault {
    /// In an included file, MySQL's clients complain about it, skip the rest of that file, and go on.
    Mistake(Problem),
    Fatal(Problem),
}

impl Found {
    /// Prepares to read files for these groups. A mistake in an included file that has none of
    /// them is only a warning.
    pub(super) fn for_groups(used_groups: Vec<String>) -> Self {
        Self {
            used_groups,
            ..Self::default()
        }
    }

    /// Reads a file that the user named, which must exist.
    pub fn read_named(&mut self, file: &Path) -> Result<(), Problem> {
        let path = expand_home(file);
        let text = read_unless_world_writable(&path).map_err(unreadable_error(file))?;
        self.parse(&path, text, 0)
    }

    /// Reads a default file. Like MySQL's clients, ignores one that is missing or unreadable.
    pub fn read_usual(&mut self, file: &Path) -> Result<(), Problem> {
        self.read_optional(file, 0)
    }

    fn read_optional(&mut self, file: &Path, depth: usize) -> ParseResult {
        let path = expand_home(file);
        match read_unless_world_writable(&path) {
            Ok(text) => self.parse(&path, text, depth),
            // An error without an errno comes from dblock's own limits: MySQL's clients would read
            // the file.
            Err(error) if error.raw_os_error().is_none() => Err(unreadable_error(file)(error)),
            Err(_) => Ok(()),
        }
    }

    /// Adds the [`read_unless_world_writable`] of a file, with its includes in place.
    fn parse(&mut self, path: &Path, text: Option<Vec<u8>>, depth: usize) -> ParseResult {
        let Some(text) = text else {
            let path = path.display();
            let why = format!("the option file {path} is ignored, because it is world-writable");
            self.left_out.push(why);
            return Ok(());
        };
        self.files.push(path.to_owned());

        self.bytes_read += text.len();
        if self.bytes_read > MAX_BYTES {
            let why = problem!(
                "the option files are larger than {} MiB in total",
                "check their includes",
                MAX_BYTES >> 20
            );
            return Err(unreadable_error(path)(io::Error::other(why)));
        }

        let used_groups_before = self.used_groups_seen;
        let mut first_mistake = None;
        let mut group = None;
        for (line, text) in (1..).zip(text.split(|&byte| byte == b'\n')) {
            match self.parse_line(trim(text), Place { path, line, depth }, &mut group) {
                Ok(()) => {}
                // Read on, because the rest of the file may have a group that is used.
                Err(Fault::Mistake(why)) if depth > 0 => _ = first_mistake.get_or_insert(why),
                Err(Fault::Mistake(why) | Fault::Fatal(why)) => return Err(why),
            }
        }

        match first_mistake {
            None => {}
            // Without the file, a setting such as `ssl-mode` might be dropped.
            Some(why) if self.used_groups_seen > used_groups_before => return Err(why),
            Some(why) => {
                let warning = format!("an included option file is ignored: {why}");
                if !self.advice.contains(&warning) {
                    self.advice.push(warning);
                }
            }
        }
        Ok(())
    }

    /// `group` is the one that the line is in, and changes if the line begins another.
    fn parse_line(
        &mut self,
        text: &[u8],
        place: Place<'_>,
        group: &mut Option<Arc<[u8]>>,
    ) -> Result<(), Fault> {
        match text {
            [] | [b'#' | b';', ..] => Ok(()),
            [b'!', directive @ ..] => self.include(trim(directive), place),
            // From MariaDB 11.4.10 on. It skips what cannot be read.
            [b'?', directive @ ..] if trim(directive).starts_with(b"includedir") => {
                match self.include(trim(directive), place) {
                    Err(Fault::Mistake(_)) => Ok(()),
                    result => result,
                }
            }
            [b'[', rest @ ..] => {
                if let (name, Some(_)) = split_once(rest, |byte| byte == b']') {
                    *group = Some(self.begin_group(trim_end(name)));
                    return Ok(());
                }

                // `[client` and `[client}` are still meant as that group.
                let (name, _) = split_once(rest, |byte| is_space(byte) || b"[})#;".contains(&byte));
                *group = Some(self.begin_group(name));
                let why = place.error("missing ']' after the group name");
                Err(Fault::Mistake(why))
            }
            option => self.add_setting(option, place, group.as_ref()),
        }
    }

    fn begin_group(&mut self, name: &[u8]) -> Arc<[u8]> {
        let mut used_groups = self.used_groups.iter();
        if used_groups.any(|used| name.eq_ignore_ascii_case(used.as_bytes())) {
            self.used_groups_seen += 1;
        }
        Arc::from(name)
    }

    fn add_setting(
        &mut self,
        option: &[u8],
        place: Place<'_>,
        group: Option<&Arc<[u8]>>,
    ) -> Result<(), Fault> {
        if self.settings.len() >= MAX_SETTINGS {
            let why = place.error("the option files have more than 100000 options");
            return Err(Fault::Fatal(why));
        }

        let (name, value) = split_once(without_comment(option), |byte| byte == b'=');
        let Some(group) = group else {
            let why = place.error("an option precedes the first [group]");
            if sets_tls_of_clients(trim(name)) {
                return Err(Fault::Fatal(why));
            }
            return Err(Fault::Mistake(why));
        };

        self.settings.push(Setting {
            group: Arc::clone(group),
            name: trim(name).to_owned(),
            value: value.map(unquoted),
            file: place.path.to_owned(),
            line: place.line,
        });
        Ok(())
    }

    /// Follows `!include FILE` or `!includedir DIR`. A missing file is ignored, but a
    /// missing directory is a mistake.
    fn include(&mut self, directive: &[u8], place: Place<'_>) -> Result<(), Fault> {
        let (word, path) = split_once(directive, is_space);
        // MySQL's clients ignore unknown directives.
        if !matches!(word, b"include" | b"includedir") {
            return Ok(());
        }
        let Some(path) = path else {
            let why = place.error("'!include' and '!includedir' need a path");
            return Err(Fault::Mistake(why));
        };
        let path = Path::new(OsStr::from_bytes(trim(path)));

        if self.files.len() > 1000 || self.settings.len() > 10_000 {
            return Err(Fault::Fatal(place.error(problem!(
                "too many includes",
                "check for a file that includes itself, directly or indirectly"
            ))));
        }
        let depth = place.depth + 1;
        if depth >= MAX_DEPTH {
            self.note_include_too_deep(path);
            return Ok(());
        }

        let files = if word == b"include" {
            BTreeSet::from([path.to_owned()])
        } else {
            option_files_in(path).map_err(|why| Fault::Mistake(place.error(why)))?
        };
        for file in &files {
            self.read_optional(file, depth).map_err(Fault::Fatal)?;
        }
        Ok(())
    }

    /// Adds a message about an include that is nested too deeply to be followed.
    fn note_include_too_deep(&mut self, path: &Path) {
        let was_read = self
            .files
            .iter()
            .any(|file| file.starts_with(expand_home(path)));
        let (how, messages) = if was_read {
            ("is not read again", &mut self.advice)
        } else {
            ("is ignored", &mut self.left_out)
        };
        let why = format!(
            "{} {how}, because includes are nested ten levels deep",
            path.display()
        );

        if expand_home(path).exists() && !messages.contains(&why) {
            messages.push(why);
        }
    }
}

type ParseResult = Result<(), Problem>;

/// Where a line is.
#[derive(Clone, Copy)]
struct Place<'a> {
    path: &'a Path,
    line: usize,
    /// How many includes lead to its file.
    depth: usize,
}

impl Place<'_> {
    fn error(self, why: impl Into<Problem>) -> Problem {
        let place = format!("{}, line {}: ", self.path.display(), self.line);
        why.into().prefixed(place)
    }
}

/// Returns the `.cnf` files of a directory, in the order of their names.
fn option_files_in(directory: &Path) -> Result<BTreeSet<PathBuf>, Problem> {
    let files = fs::read_dir(expand_home(directory))
        .map_err(unreadable_error(directory))?
        .filter_map(|entry| Some(entry.ok()?.path()))
        .filter(|file| file.extension().is_some_and(|end| end == "cnf"))
        .collect();
    Ok(files)
}

/// No server has these options, so a file that has one outside a group has lost its `[client]`.
fn sets_tls_of_clients(name: &[u8]) -> bool {
    let name = String::from_utf8_lossy(name).replace('_', "-");
    let name = name.trim_start_matches("loose-");
    ["ssl-mode", "ssl-verify-server-cert"].contains(&name)
}

fn unreadable_error(path: &Path) -> impl FnOnce(io::Error) -> Problem {
    move |cause| {
        Problem::from_error(&cause)
            .prefixed(format!("cannot read the option file {}: ", path.display()))
    }
}

/// Returns the contents of a file, or `None` if it is world-writable.
fn read_unless_world_writable(path: &Path) -> io::Result<Option<Vec<u8>>> {
    let metadata = fs::metadata(path)?;
    if metadata.is_file() && metadata.permissions().mode() & 0o002 != 0 {
        return Ok(None);
    }
    read_text(path).map(Some)
}

/// Cuts a line at the first `#` outside quotes. A backslash escapes a quote only inside
/// quotes, and never a `#`.
fn without_comment(line: &[u8]) -> &[u8] {
    let mut quote = None;
    let mut escaped = false;
    for (index, &byte) in line.iter().enumerate() {
        match (byte, quote) {
            (b'#', None) => return &line[..index],
            (b'\'' | b'"', None) if !escaped => quote = Some(byte),
            (byte, Some(open)) if byte == open && !escaped => quote = None,
            _ => {}
        }
        escaped = quote.is_some() && byte == b'\\' && !escaped;
    }
    line
}

/// Removes a value's quotes and replaces the known escapes. Any other backslash is literal.
fn unquoted(value: &[u8]) -> Vec<u8> {
    let mut rest = match trim(value) {
        [first @ (b'"' | b'\''), inside @ .., last] if first == last => inside,
        bare => bare,
    };

    let mut plain = Vec::new();
    loop {
        let (byte, length) = match rest {
            [] => return plain,
            [b'\\', b'b', ..] => (0x08, 2),
            [b'\\', b't', ..] => (b'\t', 2),
            [b'\\', b'n', ..] => (b'\n', 2),
            [b'\\', b'r', ..] => (b'\r', 2),
            [b'\\', b's', ..] => (b' ', 2),
            [b'\\', byte @ (b'\\' | b'"' | b'\''), ..] => (*byte, 2),
            [byte, ..] => (*byte, 1),
        };
        plain.push(byte);
        rest = &rest[length..];
    }
}

fn split_once(text: &[u8], is_separator: fn(u8) -> bool) -> (&[u8], Option<&[u8]>) {
    let mut parts = text.splitn(2, |&byte| is_separator(byte));
    (parts.next().unwrap_or_default(), parts.next())
}

/// C's `isspace`, which unlike Rust's includes the vertical tab.
fn is_space(byte: u8) -> bool {
    byte.is_ascii_whitespace() || byte == 0x0b
}

fn trim(text: &[u8]) -> &[u8] {
    let leading_spaces = text.iter().take_while(|&&byte| is_space(byte)).count();
    trim_end(&text[leading_spaces..])
}

fn trim_end(text: &[u8]) -> &[u8] {
    match text.iter().rposition(|&byte| !is_space(byte)) {
        Some(last) => &text[..=last],
        None => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<String>, Problem> {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("a.cnf");
        fs::write(&file, text).expect("a file");
        let mut found = Found::default();
        found.read_named(&file)?;
        let shown = |setting: Setting| {
            let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("UTF-8");
            let value = setting
                .value
                .map_or("-".to_owned(), |value| format!("={}", text(value)));
            format!(
                "{}.{}{value}",
                text(setting.group.to_vec()),
                text(setting.name)
            )
        };
        Ok(found.settings.into_iter().map(shown).collect())
    }

    #[test]
    fn lines_are_read_as_the_clients_read_them() {
        let text = "# a comment\n; another\r\n\n  [client]  \nuser = me # you\npassword='p#w'\n\
                    a=a#b\nb=p\\#q\nc=\"x\"y\nd='it''s'\ne=\\q\\s\\\\\nflag\nempty=\n f = g h \r\n\
                    [other ]\nssl_ca=\"/a b\"\n";
        let expected = [
            "client.user=me",
            "client.password=p#w",
            "client.a=a",
            "client.b=p\\",
            "client.c=\"x\"y",
            "client.d=it''s",
            "client.e=\\q \\",
            "client.flag-",
            "client.empty=",
            "client.f=g h",
            "other.ssl_ca=/a b",
        ];
        assert_eq!(read(text).expect("settings"), expected);
    }

    #[test]
    fn faults_name_the_line_and_nothing_in_it() {
        for (text, line) in [("password=s3cret\n", 1), ("\n[client\n", 2)] {
            let error = read(text).expect_err("a fault").to_string();
            assert!(error.contains(&format!("a.cnf, line {line}: ")), "{error}");
            assert!(!error.contains("s3cret"), "{error}");
        }
    }

    /// Reads a file that has `directive` for a folder with this one file, and then a setting.
    fn read_with_included(directive: &str, included: &str) -> Result<Found, Problem> {
        let folder = tempfile::tempdir().expect("a folder");
        let place = folder.path().to_str().expect("UTF-8");
        let write = |name: &str, text: &str| {
            fs::write(folder.path().join(name), text.replace("DIR", place)).expect("a file");
        };
        write("main", &format!("{directive}\n[client]\nuser=me\n"));
        write("included.cnf", included);
        write("nested", "[client]\nssl-mode=required\n");

        let mut found = Found::for_groups(vec!["client".to_owned()]);
        found.read_named(&folder.path().join("main"))?;
        Ok(found)
    }

    #[test]
    fn a_mistake_in_an_included_file_for_the_server_is_one_warning() {
        for included in [
            "max_connections=500\nport=3307\n",
            "[mysqld\nssl-ca=/ca\n",
            "!include\n[mysqld]\n",
            "!includedir DIR/nowhere\n",
        ] {
            for directive in ["!includedir DIR", "!include DIR/included.cnf"] {
                let found = read_with_included(directive, included).expect(included);
                let [warning] = &found.advice[..] else {
                    panic!("{included}: {:?}", found.advice);
                };
                assert!(warning.contains("included.cnf, line 1: "), "{warning}");
                assert_eq!(found.settings.last().expect("a setting").name, b"user");
            }
        }
    }

    #[test]
    fn a_mistake_in_an_included_file_is_an_error_if_a_setting_could_be_dropped() {
        for included in [
            "max_connections=500\n[client]\nssl-mode=required\n",
            "[CLIENT]\nuser=a\n[mysqld\n",
            "[client\nssl-mode=required\n",
            "[client}\nssl-mode=required\n",
            "max_connections=500\nssl_mode = required\n",
            "max_connections=500\n!include DIR/nested\n",
        ] {
            for directive in ["!includedir DIR", "?includedir DIR"] {
                let error = read_with_included(directive, included).expect_err(included);
                assert!(error.to_string().contains("included.cnf, line "), "{error}");
            }
        }
    }

    #[test]
    fn mariadbs_optional_includedir_is_followed_and_may_be_missing() {
        for (directive, settings) in [("?includedir DIR", 2), ("?includedir DIR/nowhere", 1)] {
            let found = read_with_included(directive, "[client]\nport=1\n").expect(directive);
            assert_eq!((found.settings.len(), found.left_out.len()), (settings, 0));
        }
        assert!(read_with_included("!includedir DIR/nowhere", "").is_err());
    }

    #[test]
    fn world_writable_files_are_ignored() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("a.cnf");
        fs::write(&file, "[client]\nuser=me\n").expect("a file");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o666)).expect("chmod");
        let mut found = Found::default();
        found.read_named(&file).expect("no fault");
        assert!(found.settings.is_empty());
        assert_eq!(found.left_out.len(), 1);
        assert!(found.advice.is_empty());
    }

    #[test]
    fn a_circular_include_is_recognised_as_repeated() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("a.cnf");
        fs::write(&file, format!("!include {}\n", file.display())).expect("a file");
        let mut found = Found::default();
        found.read_named(&file).expect("no fault");
        assert_eq!((found.advice.len(), found.left_out.len()), (1, 0));
    }
}
