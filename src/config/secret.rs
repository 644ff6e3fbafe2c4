//! Protection of passwords in files, on the command line and in memory.

use std::ffi::OsString;
use std::fs;
use std::ops::Range;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use nix::sys::statvfs::FsFlags;

use super::access::why_unreadable;
use super::sourced::{ConfigError, invalid};
use crate::store::{Address, Secret};
use crate::system::files::{expand_home, read_string};
use crate::system::origin;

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
        if let Some(place) = password(word) {
            word[place].fill(b'*');
        }
    }
}

/// Returns where the password is in an argument that is a URL.
fn password(argument: &[u8]) -> Option<Range<usize>> {
    let scheme = argument.windows(3).position(|part| part == b"://")?;
    let (front, rest) = argument.split_at(scheme + 3);
    // In an argument of the job such text could be anything.
    let front = str::from_utf8(front).ok().filter(|front| is_url(front))?;
    let place = password_after(front, rest)?;
    Some(front.len() + place.start..front.len() + place.end)
}

/// Returns whether an argument is a URL and nothing else, judging by the part up to `://`.
fn is_url(front: &str) -> bool {
    let front = front
        .trim_end_matches("://")
        .trim_end_matches(|c| is_scheme_char(c) || c == ':');
    ["", "--url=", "DBLOCK_URL="].contains(&front.trim_end_matches(Address::is_padding))
}

/// Returns where a password may be in the `rest` of a URL, whose `front` ends with `://`.
fn password_after(front: &str, rest: &[u8]) -> Option<Range<usize>> {
    let scheme = front
        .trim_end_matches("://")
        .rsplit(|c| !is_scheme_char(c))
        .next()?;
    let login = rest.iter().rposition(|&byte| byte == b'@').and_then(|end| {
        let colon = rest[..end].iter().position(|&byte| byte == b':');
        let alone = Address::takes_password_alone(scheme).then_some(0);
        Some(colon.map(|colon| colon + 1).or(alone)?..end)
    });
    // There is no telling where an unencoded password ends.
    let parameter = Secret::in_parameter(rest).map(|start| start..rest.len());
    let places = login
        .into_iter()
        .chain(parameter)
        .filter(|place| !place.is_empty());
    places.reduce(|login, parameter| login.start.min(parameter.start)..parameter.end)
}

/// Returns whether a URL's scheme may contain the character (RFC 3986, 3.1).
fn is_scheme_char(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "+-.".contains(letter)
}

/// Reads a password from a file, without the newline that editors and `echo` add.
pub(super) fn read_password(path: &Path, source: &str) -> Result<Secret, ConfigError> {
    let path = &expand_home(path);
    let text = read_string(path).map_err(|error| {
        let what = format!(
            "cannot read the password from {} ({source})",
            path.display()
        );
        invalid(&what, why_unreadable(path, &error))
    })?;
    Ok(Secret::new(text.strip_suffix('\n').unwrap_or(&text).into()))
}

/// Returns a warning if a file that contains a password is world-readable.
pub(super) fn warning(path: &Path) -> Option<String> {
    let (shown, path) = (path.display(), expand_home(path));
    (is_world_readable(&path) && !is_container_secret(&path))
        .then(|| format!("every user of this host can read the password in {shown}; chmod o-r it"))
}

/// Kubernetes and Docker Swarm give a secret to one container only, as a file that everyone in
/// there may read, on a read-only tmpfs.
fn is_container_secret(path: &Path) -> bool {
    statfs(path).is_ok_and(|disk| {
        disk.filesystem_type() == TMPFS_MAGIC && disk.flags().contains(FsFlags::ST_RDONLY)
    })
}

/// Returns whether everyone may read a file and enter all of its directories.
fn is_world_readable(path: &Path) -> bool {
    let Ok(path) = fs::canonicalize(path) else {
        return false;
    };
    let allows = |path: &Path, bit: u32| {
        fs::metadata(path).is_ok_and(|facts| facts.permissions().mode() & bit != 0)
    };
    allows(&path, 0o004) && path.ancestors().skip(1).all(|folder| allows(folder, 0o001))
}

/// Hides passwords in an argument of a command, which may be a shell script: those in
/// URLs, and dblock's own.
pub(crate) fn without_passwords(argument: &str) -> String {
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
        // A password may contain spaces if the URL is the whole argument.
        let is_whole = shown.is_empty() && is_url(before);
        shown.push_str(before);
        let ends = |c: char| !is_whole && (c.is_whitespace() || "'\"".contains(c));
        let (url, behind) = url.split_at(url.find(ends).unwrap_or(url.len()));
        match password_after(before, url.as_bytes()) {
            Some(place) => shown.extend([&url[..place.start], "***", &url[place.end..]]),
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
        let found = |text: &str| password(text.as_bytes()).map(|place| text[place].to_owned());
        assert_eq!(found("mysql://u:p@h/d").as_deref(), Some("p"));
        assert_eq!(found("--url=mysql://u:p@w:x@h/d").as_deref(), Some("p@w:x"));
        assert_eq!(found("redis://:p@h").as_deref(), Some("p"));
        assert_eq!(found("--url= Valkeys://p@h").as_deref(), Some("p"));
        assert_eq!(
            found("jdbc:mysql://h/d?Password=p&w").as_deref(),
            Some("p&w")
        );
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
            assert_eq!(is_world_readable(&file), open && reachable);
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
            (
                "redis-cli -u redis://p@h ping",
                "redis-cli -u redis://***@h ping",
            ),
            ("mysql://u@h/d?pwd=p@w", "mysql://u@h/d?pwd=***"),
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
