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
use super::sourced::{ConfigError, invalid_value};
use crate::masking::{is_url, password_span_after_scheme, secrets_in_word};
use crate::store::{Address, Secret};
use crate::system::files::{expand_home, read_string};
use crate::system::origin;
use crate::url::{self, AFTER_SCHEME};

/// Hides the password of a URL on the command line from ps(1), as MySQL's clients do,
/// and keeps all passwords out of core files.
pub(crate) fn hide_passwords_of_process(args: &[OsString]) {
    if args
        .iter()
        .any(|arg| password_span_in_argument(arg.as_bytes()).is_some())
    {
        origin::change_command_line(mask_command_line);
    }
    origin::prevent_core_dumps();
}

/// Overwrites the passwords in the command line that ps(1) shows.
fn mask_command_line(line: &mut [u8]) {
    for word in line.split_mut(|&byte| byte == 0) {
        if let Some(place) = password_span_in_argument(word) {
            word[place].fill(b'*');
        }
    }
}

/// Returns where the password is in an argument that is a URL.
fn password_span_in_argument(argument: &[u8]) -> Option<Range<usize>> {
    let text = str::from_utf8(argument).unwrap_or_default();
    if Address::is_libpq_connection_string(text.trim_start_matches("--url=")) {
        let start = url::password_in_parameter(argument)?;
        return Some(start..argument.len());
    }

    // Only the part before the password has to be UTF-8.
    let (front, _) = url::split_scheme(argument.utf8_chunks().next()?.valid())?;
    // Other arguments with `://`, such as a job's `echo mysql://...`, could be anything.
    if !is_url(front) {
        return None;
    }

    let offset = front.len() + AFTER_SCHEME.len();
    let in_url = password_span_after_scheme(front, &argument[offset..])
        .map(|span| offset + span.start..offset + span.end);
    // If there are several secrets, one range covers them all.
    in_url
        .into_iter()
        .chain(secrets_in_word(text))
        .reduce(|one, other| one.start.min(other.start)..one.end.max(other.end))
}

/// Reads a password from a file, without the newline that editors and `echo` add.
pub(super) fn read_password(path: &Path, source: &str) -> Result<Secret, ConfigError> {
    let path = &expand_home(path);
    let text = read_string(path).map_err(|error| {
        let what = format!(
            "cannot read the password from {} ({source})",
            path.display()
        );
        invalid_value(&what, why_unreadable(path, &error))
    })?;

    Ok(Secret::new(text.strip_suffix('\n').unwrap_or(&text).into()))
}

/// Returns a warning if a file that contains a password is world-readable.
pub(super) fn world_readable_warning(path: &Path) -> Option<String> {
    let expanded = expand_home(path);
    if !is_world_readable(&expanded) || is_container_secret(&expanded) {
        return None;
    }
    let shown = path.display();
    Some(format!(
        "every user of this host can read the password in {shown}; run 'chmod o-r' on that file"
    ))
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
    has_mode_bit(&path, 0o004)
        && path
            .ancestors()
            .skip(1)
            .all(|folder| has_mode_bit(folder, 0o001))
}

fn has_mode_bit(path: &Path, bit: u32) -> bool {
    fs::metadata(path).is_ok_and(|metadata| metadata.permissions().mode() & bit != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_of_a_url_is_found() {
        let found = |text: &str| {
            password_span_in_argument(text.as_bytes()).map(|place| text[place].to_owned())
        };
        assert_eq!(found("mysql://u:p@h/d").as_deref(), Some("p"));
        assert_eq!(found("--url=mysql://u:p@w:x@h/d").as_deref(), Some("p@w:x"));
        assert_eq!(found("redis://:p@h").as_deref(), Some("p"));
        assert_eq!(found("--url= Valkeys://p@h").as_deref(), Some("p"));
        assert_eq!(
            found("jdbc:mysql://h/d?Password=p&w").as_deref(),
            Some("p&w")
        );
        assert_eq!(found("redis://h?token=p&db=1").as_deref(), Some("p"));
        assert_eq!(found("--url=host=h password=p").as_deref(), Some("p"));
        assert_eq!(
            password_span_in_argument(b"mysql://u:\xff@h/d"),
            Some(10..11)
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
    fn file_in_a_private_directory_is_private() {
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
}
