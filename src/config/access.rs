//! Advice for a user who may not read a configuration or password file.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::unistd::{Group, User, geteuid};

use crate::store::phrases::SWITCH_USER;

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
    let (action, others_bit) = if obstacle == path {
        ("read it".to_owned(), 0o4)
    } else {
        (format!("enter {}", obstacle.display()), 0o1)
    };
    let group_bit = others_bit << 3;

    // The file mode is not the cause: something else denies access, such as a security module.
    if metadata.mode() & others_bit != 0 || metadata.uid() == geteuid().as_raw() {
        return None;
    }

    let user = user_name(metadata.uid());
    let who = if metadata.mode() & group_bit != 0 {
        format!("{user} and the group {}", group_name(metadata.gid()))
    } else {
        user.clone()
    };
    Some(format!(
        "only {who} may {action}; {SWITCH_USER}, as in: sudo -u {user} dblock status"
    ))
}

/// Returns a user as `sudo -u` takes it: the name, or `'#1000'` if there is none.
fn user_name(uid: u32) -> String {
    match User::from_uid(uid.into()) {
        Ok(Some(user)) => user.name,
        _ => format!("'#{uid}'"),
    }
}

fn group_name(gid: u32) -> String {
    match Group::from_gid(gid.into()) {
        Ok(Some(group)) => group.name,
        _ => gid.to_string(),
    }
}
