//! Readable messages for system errors.

use std::io;

use nix::errno::Errno;

/// Describes an error, with a remedy if the error code implies one.
#[must_use]
pub(crate) fn describe(error: &io::Error) -> String {
    let Some(number) = error.raw_os_error().map(Errno::from_raw) else {
        return error.to_string();
    };
    match number {
        Errno::ENOENT => "it does not exist; check the path",
        Errno::EISDIR => "it is a directory; specify a file",
        Errno::ENOTDIR | Errno::EEXIST => "a part of the path is not a directory; check the path",
        Errno::ENAMETOOLONG => "the path is too long; choose a shorter one",
        Errno::EACCES | Errno::EPERM => {
            "permission denied; give this user access to it and to the directories above it"
        }
        Errno::EROFS => "the file system is read-only; choose another directory",
        Errno::ENOSPC | Errno::EDQUOT => {
            "the disk is full or the quota is exceeded; free some \
            space"
        }
        Errno::EMFILE => "too many files are open; raise the limit (ulimit -n, LimitNOFILE=)",
        Errno::EIO => "the disk reports an error; see the kernel log (dmesg)",
        other => return other.desc().to_lowercase(),
    }
    .to_owned()
}
