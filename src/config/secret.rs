//! Protection of passwords in files, on the command line and in memory.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use super::ConfigError;
use super::file::why_unreadable;
use crate::store::Secret;
use crate::system::origin;

/// Variables that may contain credentials. The last one is also for other programs.
static CREDENTIALS: [&str; 4] = [
    "DBLOCK_URL",
    "DBLOCK_PASSWORD",
    "DBLOCK_PASSWORD_FILE",
    MYSQL_PWD,
];

/// The password variable of MySQL's clients.
pub(super) const MYSQL_PWD: &str = "MYSQL_PWD";

/// Whether this process logs in with the password in `MYSQL_PWD`.
static USES_MYSQL_PWD: AtomicBool = AtomicBool::new(false);

/// Returns the variables that may contain dblock's credentials, which the job must
/// not get. `MYSQL_PWD` is one of them only if dblock uses its password. Otherwise it
/// is meant for the job.
#[must_use]
pub(crate) fn credentials() -> &'static [&'static str] {
    match USES_MYSQL_PWD.load(Ordering::Relaxed) {
        true => &CREDENTIALS,
        false => &CREDENTIALS[..3],
    }
}

/// Notes the source of the password in use.
pub(super) fn set_password_origin(origin: Option<&str>) {
    USES_MYSQL_PWD.store(origin == Some(MYSQL_PWD), Ordering::Relaxed);
}

/// Hides the password of a URL on the command line from ps(1), as MySQL's clients do,
/// and keeps all passwords out of core files.
pub(crate) fn protect(args: &[OsString]) {
    if args.iter().any(|arg| password(arg.as_bytes()).is_some()) {
        origin::change_command_line(mask);
    }
    origin::prevent_cores();
}

/// Overwrites the passwords in the command line that ps(1) shows.
fn mask(line: &mut [u8]) {
    for word in line.split_mut(|&byte| byte == 0) {
        if let Some((place, length)) = password(word) {
            word[place..place + length].fill(b'*');
        }
    }
}

/// Returns the position and length of the password of a URL in an argument.
fn password(argument: &[u8]) -> Option<(usize, usize)> {
    let scheme = argument.windows(3).position(|part| part == b"://")?;
    // In an argument of the job such a text may be anything.
    let named = argument[..scheme].strip_prefix(b"--url=");
    if !named
        .unwrap_or(&argument[..scheme])
        .iter()
        .all(|&byte| is_of_scheme(byte.into()))
    {
        return None;
    }
    let login = scheme + 3;
    let end = login + argument[login..].iter().rposition(|&byte| byte == b'@')?;
    let colon = login + argument[login..end].iter().position(|&byte| byte == b':')?;
    let length = end - colon - 1;
    (length > 0).then_some((colon + 1, length))
}

/// Returns whether a URL's scheme may contain the character (RFC 3986, 3.1).
fn is_of_scheme(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "+-.".contains(letter)
}

/// Reads a password from a file, without the line end that editors and `echo` add.
pub(super) fn read_password(path: &Path, source: &str) -> Result<Secret, ConfigError> {
    let failed = |why: &dyn std::fmt::Display| {
        ConfigError::Config(format!(
            "cannot read the password from {} ({source}): {why}",
            path.display()
        ))
    };
    let bytes = fs::read(path).map_err(|error| failed(&why_unreadable(path, &error)))?;
    let mut text = String::from_utf8(bytes).map_err(|_| failed(&"it is not UTF-8"))?;
    if text.ends_with('\n') {
        text.pop();
        if text.ends_with('\r') {
            text.pop();
        }
    }
    Ok(Secret::new(text))
}

/// Returns a warning if every user of this host may read the file, which contains a
/// password.
pub(super) fn warning(path: &Path) -> Option<String> {
    is_open_to_all(path).then(|| {
        format!(
            "every user of this host can read the password in {}; chmod o-r it",
            path.display()
        )
    })
}

/// Returns whether everybody may read a file. This also requires access to all of its
/// directories.
fn is_open_to_all(path: &Path) -> bool {
    let Ok(path) = fs::canonicalize(path) else {
        return false;
    };
    let allows = |path: &Path, bit: u32| {
        fs::metadata(path).is_ok_and(|facts| facts.permissions().mode() & bit != 0)
    };
    allows(&path, 0o004) && path.ancestors().skip(1).all(|folder| allows(folder, 0o001))
}

/// Returns whether an argument is a URL with a password.
pub(super) fn has_password(url: &OsStr) -> bool {
    password(url.as_bytes()).is_some()
}

/// Hides passwords in an argument of a command, which may be a shell script: those in
/// URLs, and dblock's own.
pub(super) fn without_passwords(argument: &str) -> String {
    const VARIABLE: &str = "DBLOCK_PASSWORD=";
    let shown = without_logins(argument);
    let Some((before, value)) = shown.split_once(VARIABLE) else {
        return shown;
    };
    let end = match value.chars().next() {
        _ if before.is_empty() => None,
        Some(quote @ ('\'' | '"')) => value[1..].find(quote).map(|end| end + 2),
        _ => value.find(char::is_whitespace),
    };
    let behind = &value[end.unwrap_or(value.len())..];
    format!("{before}{VARIABLE}***{behind}")
}

/// Hides the passwords in URLs.
fn without_logins(argument: &str) -> String {
    let mut shown = String::new();
    let mut rest = argument;
    while let Some(scheme) = rest.find("://") {
        let (before, url) = rest.split_at(scheme + 3);
        // A password may contain blanks if the URL is the whole argument.
        let front = before[..scheme].trim_end_matches(is_of_scheme);
        let is_whole = shown.is_empty() && ["", "--url=", "DBLOCK_URL="].contains(&front);
        shown.push_str(before);
        let ends = |c: char| !is_whole && (c.is_whitespace() || "'\"".contains(c));
        let (url, behind) = url.split_at(url.find(ends).unwrap_or(url.len()));
        let login = url.rfind('@').and_then(|end| {
            let colon = url[..end].find(':')?;
            Some((&url[..=colon], &url[end..]))
        });
        match login {
            Some((user, host)) => shown.extend([user, "***", host]),
            None => shown.push_str(url),
        }
        rest = behind;
    }
    shown + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_of_a_url_is_found() {
        let found = |text: &str| {
            password(text.as_bytes()).map(|(place, length)| text[place..place + length].to_owned())
        };
        assert_eq!(found("mysql://u:p@h/d").as_deref(), Some("p"));
        assert_eq!(found("--url=mysql://u:p@w:x@h/d").as_deref(), Some("p@w:x"));
        assert_eq!(found("redis://:p@h").as_deref(), Some("p"));
        assert_eq!(found("mysql://u@h/d"), None);
        assert_eq!(found("mysql://u:@h/d"), None);
        assert_eq!(found("mysql://h:3306/d"), None);
        assert_eq!(found("echo mysql://u:p@h/d"), None);
    }

    #[test]
    fn one_line_end_is_not_part_of_a_password() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("p");
        for (bytes, secret) in [
            ("p\n", "p"),
            ("p\r\n", "p"),
            ("p\n\n", "p\n"),
            (" p ", " p "),
        ] {
            fs::write(&file, bytes).expect("a file");
            let read = read_password(&file, "test").expect("a password");
            assert_eq!(read.reveal(), secret);
        }
        fs::write(&file, b"\xff").expect("a file");
        assert!(read_password(&file, "test").is_err());
    }

    #[test]
    fn a_file_in_a_closed_folder_is_closed() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("p");
        fs::write(&file, "p").expect("a file");
        let set = |path: &Path, mode| {
            let mode = fs::Permissions::from_mode(mode);
            fs::set_permissions(path, mode).expect("chmod");
        };
        for (file_mode, folder_mode, open) in [
            (0o644, 0o755, true),
            (0o640, 0o755, false),
            (0o644, 0o700, false),
        ] {
            set(&file, file_mode);
            set(folder.path(), folder_mode);
            // A folder further up may be closed as well.
            let above = folder.path().parent().expect("a folder");
            let reachable = above.ancestors().all(|folder| {
                let facts = fs::metadata(folder).expect("a folder");
                facts.permissions().mode() & 0o001 != 0
            });
            assert_eq!(is_open_to_all(&file), open && reachable);
        }
    }

    #[test]
    fn stored_commands_have_no_passwords() {
        for (argument, stored) in [
            ("mysql://u:p w@x@h/d", "mysql://u:***@h/d"),
            ("--url=mysql://u:p@h/d", "--url=mysql://u:***@h/d"),
            (
                "dblock run --url 'mysql://u:p@h/d' -k k -- mail a@b",
                "dblock run --url 'mysql://u:***@h/d' -k k -- mail a@b",
            ),
            ("mysql://u@h:3306/d", "mysql://u@h:3306/d"),
            ("https://u:p@h/", "https://u:***@h/"),
            (
                "curl rediss://:p@h ftp://a:b@c",
                "curl rediss://:***@h ftp://a:***@c",
            ),
            ("DBLOCK_PASSWORD=a b", "DBLOCK_PASSWORD=***"),
            (
                "cd x; DBLOCK_PASSWORD='a b' dblock",
                "cd x; DBLOCK_PASSWORD=*** dblock",
            ),
        ] {
            assert_eq!(without_passwords(argument), stored);
        }
    }
}
