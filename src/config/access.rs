//! Advice for a user who may not read a configuration or password file.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::unistd::{Group, User, geteuid};

/// The beginning of the advice to ask as a user who can read the file.
pub(crate) const RUN_AS_READER: &str = "run dblock as that user";

/// Returns why a file cannot be read and, if it belongs to someone else, who can read it.
pub(super) fn why_unreadable(path: &Path, error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::PermissionDenied
        && let Some(advice) = readers(path)
    {
        return advice;
    }
    error.to_string()
}

fn readers(path: &Path) -> Option<String> {
    // If a directory hides the file, that directory is the obstacle.
    let (obstacle, metadata) = path
        .ancestors()
        .find_map(|path| Some((path, fs::metadata(path).ok()?)))?;
    let (act, bit) = if obstacle == path {
        ("read it".to_owned(), 0o4)
    } else {
        (format!("enter {}", obstacle.display()), 0o1)
    };
    // The file mode is not the cause: something else denies access, such as a security module.
    if metadata.mode() & bit != 0 || metadata.uid() == geteuid().as_raw() {
        return None;
    }
    let user = User::from_uid(metadata.uid().into()).ok().flatten();
    let user = user.map_or_else(|| format!("'#{}'", metadata.uid()), |user| user.name);
    let mut who = user.clone();
    if metadata.mode() & (bit << 3) != 0 {
        let group = Group::from_gid(metadata.gid().into()).ok().flatten();
        who += " and the group ";
        who += &group.map_or_else(|| metadata.gid().to_string(), |group| group.name);
    }
    Some(format!(
        "only {who} may {act}; {RUN_AS_READER}, as in: sudo -u {user} dblock status"
    ))
}
