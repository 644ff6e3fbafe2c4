//! Advice for a user who may not read a configuration or password file.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use nix::unistd::{Group, User, geteuid};

use crate::problem::{Advice, Problem, problem};
use crate::system::shell::quote;

/// Who has access to a file that this user may not read.
struct Readers {
    /// Such as "only root may read it".
    clause: Problem,
    owner: String,
    /// The file itself, or the directory that hides it.
    obstacle: PathBuf,
}

impl Readers {
    /// A file that was written with sudo belongs to root, whoever runs the jobs.
    fn advice_for_secret(&self, path: &Path) -> Problem {
        if self.owner != "root" {
            return self.clause.clone().advise(self.advice_to_switch_user());
        }

        // The directory may be /root, which nobody should give away.
        let for_user = if self.obstacle == path {
            let path = path.to_string_lossy();
            format!(
                "give that user the file with 'sudo chown USER {}'",
                quote(&path)
            )
        } else {
            "give that user the file, in a directory that they can enter".to_owned()
        };
        self.clause
            .clone()
            .advise(Advice::SwitchUser.worded("if the jobs run as another user"))
            .then(format!(
                ", {for_user}; if they run as root, run dblock with sudo"
            ))
    }

    /// Settings are usually private by accident, as under umask 027. That is no reason to run jobs as root.
    fn advice_for_settings(&self, path: &Path) -> Problem {
        if self.obstacle != path && self.owner == "root" {
            return self
                .clause
                .clone()
                .advise("open that directory to the user who runs the jobs");
        }

        let for_password = if self.owner == "root" {
            "make it readable only by the user who runs the jobs".into()
        } else {
            self.advice_to_switch_user()
        };
        self.clause
            .clone()
            .advise("if the file contains no password, make it readable by all users; otherwise, ")
            .then(for_password)
    }

    fn advice_to_switch_user(&self) -> Problem {
        Problem::from(Advice::SwitchUser)
            .then(format!(", as in: sudo -u {} dblock status", self.owner))
    }
}

/// Returns why a password file cannot be read and, if it belongs to someone else, who can read it.
pub(super) fn why_unreadable(path: &Path, error: &io::Error) -> Problem {
    readers_of_file(path, error).map_or_else(
        || Problem::from_error(error),
        |readers| readers.advice_for_secret(path),
    )
}

/// Like [`why_unreadable`], for the configuration file, which need not have a secret.
pub(super) fn why_settings_are_unreadable(path: &Path, error: &io::Error) -> Problem {
    readers_of_file(path, error).map_or_else(
        || Problem::from_error(error),
        |readers| readers.advice_for_settings(path),
    )
}

fn readers_of_file(path: &Path, error: &io::Error) -> Option<Readers> {
    if error.kind() != io::ErrorKind::PermissionDenied {
        return None;
    }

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
    Some(Readers {
        clause: problem!("only {who} may {action}"),
        owner: user,
        obstacle: obstacle.to_owned(),
    })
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
