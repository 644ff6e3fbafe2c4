//! Readable messages for system errors.

use std::io;

use nix::errno::Errno;

use crate::problem::{Problem, problem};

/// Describes an error, with a remedy if the error code implies one.
#[must_use]
pub(crate) fn describe(error: &io::Error) -> Problem {
    let Some(number) = error.raw_os_error().map(Errno::from_raw) else {
        return Problem::from_error(error);
    };
    match number {
        Errno::ENOENT => problem!("it does not exist", "check the path"),
        Errno::EISDIR => problem!("it is a directory", "specify a file"),
        Errno::ENOTDIR | Errno::EEXIST => {
            problem!("a part of the path is not a directory", "check the path")
        }
        Errno::ENAMETOOLONG => problem!("the path is too long", "choose a shorter one"),
        Errno::EACCES | Errno::EPERM => {
            problem!(
                "permission denied",
                "give this user access to it and to the directories above it"
            )
        }
        Errno::EROFS => problem!("the file system is read-only", "choose another directory"),
        Errno::ENOSPC | Errno::EDQUOT => {
            problem!(
                "the disk is full or the quota is exceeded",
                "free some space"
            )
        }
        Errno::EMFILE => problem!(
            "too many files are open",
            "raise the limit (ulimit -n, LimitNOFILE=)"
        ),
        Errno::EIO => problem!("the disk reports an error", "see the kernel log (dmesg)"),
        other => other.desc().to_lowercase().into(),
    }
}
