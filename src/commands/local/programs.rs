//! The programs that this host has.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Returns whether the host has `sendmail`, which cron needs to send mail.
pub(in crate::commands) fn can_send_mail() -> bool {
    find_in_path("sendmail", "/usr/sbin:/usr/lib:/usr/bin").is_some()
}

pub(in crate::commands) fn is_program(file: &Path) -> bool {
    fs::metadata(file).is_ok_and(|metadata| metadata.is_file() && metadata.mode() & 0o111 != 0)
}

pub(in crate::commands) fn find_in_path(program: &str, path: &str) -> Option<PathBuf> {
    path.split(':')
        .filter(|directory| directory.starts_with('/'))
        .map(|directory| Path::new(directory).join(program))
        .find(|file| is_program(file))
}
