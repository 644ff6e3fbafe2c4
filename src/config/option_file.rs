//! Option files of MySQL's clients, such as `~/.my.cnf`, read by the same rules
//! (MySQL manual, "Using Option Files"; MariaDB has the same).
//!
//! A test compares this module with `my_print_defaults` on generated files.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::ffi::OsStringExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::system::files::{as_text, expand_home};

/// How deep includes may be nested.
const DEEPEST: usize = 10;

/// An option in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// Its group.
    pub group: Vec<u8>,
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
}

/// An error that stops MySQL's clients, too.
#[derive(Debug, Error)]
pub enum OptionFileError {
    /// A file that the user named cannot be read.
    #[error("cannot read the option file {}: {cause}", file.display())]
    Unreadable {
        /// The file.
        file: PathBuf,
        /// The cause.
        cause: io::Error,
    },
    /// A line is invalid. The text does not quote it, because it may contain a
    /// password.
    #[error("{}, line {line}: {wrong}", file.display())]
    Syntax {
        /// The file.
        file: PathBuf,
        /// The line number, from 1.
        line: usize,
        /// What is wrong with it.
        wrong: &'static str,
    },
}

impl Found {
    /// Reads a file that the user named, which must exist.
    ///
    /// # Errors
    ///
    /// See [`OptionFileError`].
    pub fn read_named(&mut self, file: &Path) -> Result<(), OptionFileError> {
        self.read(file, 0)?
            .map_err(|cause| OptionFileError::Unreadable {
                file: file.to_owned(),
                cause,
            })
    }

    /// Reads one of the default files. Like MySQL's clients, ignores one that does
    /// not exist or may not be read.
    ///
    /// # Errors
    ///
    /// See [`OptionFileError`].
    pub fn read_usual(&mut self, file: &Path) -> Result<(), OptionFileError> {
        self.read(file, 0).map(drop)
    }

    /// Reads a file, with its includes in place.
    fn read(&mut self, path: &Path, depth: usize) -> Result<io::Result<()>, OptionFileError> {
        let path = &expand_home(path);
        let bytes = match contents(path) {
            Ok(Some(bytes)) => bytes,
            Ok(None) => {
                self.left_out.push(format!(
                    "the option file {} is ignored, because everybody can write to it",
                    path.display()
                ));
                return Ok(Ok(()));
            }
            Err(error) => return Ok(Err(error)),
        };
        self.files.push(path.to_owned());
        let mut group: Option<Vec<u8>> = None;
        for (number, line) in bytes.split(|&byte| byte == b'\n').enumerate() {
            let line = trim_start(line);
            let wrong = |wrong| OptionFileError::Syntax {
                file: path.to_owned(),
                line: number + 1,
                wrong,
            };
            match line.first() {
                None | Some(b'#' | b';') => {}
                Some(b'!') => self.include(trim_start(&line[1..]), depth, &wrong)?,
                Some(b'[') => {
                    let end = line.iter().position(|&byte| byte == b']');
                    let end =
                        end.ok_or_else(|| wrong("']' is missing after the name of the group"))?;
                    group = Some(trim_end(&line[1..end]).to_owned());
                }
                Some(_) => {
                    let group = group
                        .as_ref()
                        .ok_or_else(|| wrong("an option precedes the first [group]"))?;
                    let (name, value) = option(line);
                    self.settings.push(Setting {
                        group: group.clone(),
                        name,
                        value,
                        file: path.to_owned(),
                        line: number + 1,
                    });
                }
            }
        }
        Ok(Ok(()))
    }

    /// Follows `!include FILE` or `!includedir DIR`. A missing file is ignored, but a
    /// missing directory is an error.
    fn include(
        &mut self,
        order: &[u8],
        depth: usize,
        wrong: &dyn Fn(&'static str) -> OptionFileError,
    ) -> Result<(), OptionFileError> {
        let (is_folder, path) = match (argument(order, b"includedir"), argument(order, b"include"))
        {
            (Some(folder), _) => (true, folder),
            (None, Some(file)) => (false, file),
            // MySQL's clients ignore unknown directives.
            (None, None) => return Ok(()),
        };
        if path.as_os_str().is_empty() {
            return Err(wrong(
                "the path after '!include' or '!includedir' is missing",
            ));
        }
        if self.files.len() > 1000 || self.settings.len() > 10_000 {
            return Err(wrong("too much is included; remove the circular include"));
        }
        if depth + 1 >= DEEPEST {
            return Ok(());
        }
        if !is_folder {
            self.read(&path, depth + 1)?.ok();
            return Ok(());
        }
        let unreadable = |cause| OptionFileError::Unreadable {
            file: path.clone(),
            cause,
        };
        let mut files: Vec<_> = fs::read_dir(expand_home(&path))
            .map_err(unreadable)?
            .filter_map(|entry| Some(entry.ok()?.path()))
            .filter(|path| path.extension().is_some_and(|end| end == "cnf"))
            .collect();
        files.sort();
        for file in files {
            self.read(&file, depth + 1)?.ok();
        }
        Ok(())
    }
}

/// Returns the contents of a file, or `None` if everybody may write to it.
fn contents(path: &Path) -> io::Result<Option<Vec<u8>>> {
    let mut file = File::open(path)?;
    let facts = file.metadata()?;
    if facts.is_dir() {
        return Err(io::ErrorKind::IsADirectory.into());
    }
    if facts.is_file() && facts.permissions().mode() & 0o002 != 0 {
        return Ok(None);
    }
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Ok(Some(as_text(&bytes)))
}

/// Returns the path of a directive, if it begins with this word.
fn argument(order: &[u8], word: &[u8]) -> Option<PathBuf> {
    let rest = order.strip_prefix(word)?;
    if !rest.first().is_none_or(|byte| is_blank(*byte)) {
        return None;
    }
    let path = trim_end(trim_start(rest));
    Some(PathBuf::from(OsString::from_vec(path.to_owned())))
}

/// Splits a line into the name and value of an option.
fn option(line: &[u8]) -> (Vec<u8>, Option<Vec<u8>>) {
    let line = without_comment(line);
    let Some(equals) = line.iter().position(|&byte| byte == b'=') else {
        return (trim_end(line).to_owned(), None);
    };
    let (name, value) = (trim_end(&line[..equals]), &line[equals + 1..]);
    let mut value = trim_end(trim_start(value));
    if let [first @ (b'"' | b'\''), inside @ .., last] = value
        && first == last
    {
        value = inside;
    }
    (name.to_owned(), Some(unescaped(value)))
}

/// Removes a comment, from a `#` outside of quotes on. A backslash escapes a quote
/// only inside of quotes, and never a `#`.
fn without_comment(line: &[u8]) -> &[u8] {
    let mut quote = None;
    let mut escaped = false;
    for (place, &byte) in line.iter().enumerate() {
        match (byte, quote) {
            (b'#', None) => return &line[..place],
            (b'\'' | b'"', None) if !escaped => quote = Some(byte),
            (byte, Some(open)) if byte == open && !escaped => quote = None,
            _ => {}
        }
        escaped = quote.is_some() && byte == b'\\' && !escaped;
    }
    line
}

/// Replaces the known escapes. Any other backslash stands for itself.
fn unescaped(text: &[u8]) -> Vec<u8> {
    let mut plain = Vec::with_capacity(text.len());
    let mut rest = text;
    while let [first, behind @ ..] = rest {
        rest = behind;
        if *first == b'\\'
            && let [escape, behind @ ..] = rest
        {
            let stands_for = match escape {
                b'b' => Some(0x08),
                b't' => Some(b'\t'),
                b'n' => Some(b'\n'),
                b'r' => Some(b'\r'),
                b's' => Some(b' '),
                b'\\' | b'"' | b'\'' => Some(*escape),
                _ => None,
            };
            if let Some(byte) = stands_for {
                plain.push(byte);
            } else {
                plain.extend([b'\\', *escape]);
            }
            rest = behind;
        } else {
            plain.push(*first);
        }
    }
    plain
}

/// Returns whether C's `isspace` accepts the byte.
fn is_blank(byte: u8) -> bool {
    byte.is_ascii_whitespace() || byte == 0x0b
}

fn trim_start(text: &[u8]) -> &[u8] {
    let start = text.iter().position(|&byte| !is_blank(byte));
    &text[start.unwrap_or(text.len())..]
}

fn trim_end(text: &[u8]) -> &[u8] {
    let end = text.iter().rposition(|&byte| !is_blank(byte));
    &text[..end.map_or(0, |last| last + 1)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<Vec<String>, OptionFileError> {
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
            format!("{}.{}{value}", text(setting.group), text(setting.name))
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

    #[test]
    fn what_everybody_may_write_is_left_out() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("a.cnf");
        fs::write(&file, "[client]\nuser=me\n").expect("a file");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o666)).expect("chmod");
        let mut found = Found::default();
        found.read_named(&file).expect("no fault");
        assert!(found.settings.is_empty());
        assert_eq!(found.left_out.len(), 1);
    }
}
