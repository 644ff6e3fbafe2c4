//! What to tell a user who may not read a file of the configuration.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use nix::unistd::{Group, User, geteuid};

/// Returns why a file cannot be read and, if it is somebody else's, who can read it.
pub(in crate::config) fn why_unreadable(path: &Path, error: &io::Error) -> String {
    let is_denied = error.kind() == io::ErrorKind::PermissionDenied;
    let advice = is_denied.then(|| readers(path)).flatten();
    advice.unwrap_or_else(|| error.to_string())
}

fn readers(path: &Path) -> Option<String> {
    // A closed directory hides the file, and is the obstacle then.
    let (obstacle, facts) = path
        .ancestors()
        .find_map(|path| Some((path, fs::metadata(path).ok()?)))?;
    let (act, bit) = match obstacle == path {
        true => ("read it".to_owned(), 0o4),
        false => (format!("enter {}", obstacle.display()), 0o1),
    };
    // Something else forbids it, such as a security module.
    if facts.mode() & bit != 0 || facts.uid() == geteuid().as_raw() {
        return None;
    }
    let user = User::from_uid(facts.uid().into()).ok().flatten();
    let user = user.map_or_else(|| format!("'#{}'", facts.uid()), |user| user.name);
    let mut who = user.clone();
    if facts.mode() & (bit << 3) != 0 {
        let group = Group::from_gid(facts.gid().into()).ok().flatten();
        who += " and the group ";
        who += &group.map_or_else(|| facts.gid().to_string(), |group| group.name);
    }
    Some(format!(
        "only {who} may {act}; run dblock as that user, as in: sudo -u {user} dblock status"
    ))
}
