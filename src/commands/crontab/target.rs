//! The crontab that `--install` replaces: the caller's own, or a file.
//!
//! Cron must see either the old crontab or the new one, even if dblock is interrupted.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Seek as _, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, fchown};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use nix::fcntl::AT_FDCWD;
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::stat::{UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use nix::unistd::{AccessFlags, access, geteuid};

use super::machine::belongs_to_caller;
use crate::config::{self, ConfigError};
use crate::job::child;
use crate::problem::problem;
use crate::system::attributes::copy_attributes;
use crate::system::clock;
use crate::system::replacement::{PRIVATE, write_and_rename, write_new};

#[derive(Clone, Copy)]
pub(in crate::commands) enum Target<'a> {
    /// The caller's crontab, managed by crontab(1).
    Own,
    File(&'a Path),
}

impl Target<'_> {
    pub(in crate::commands) fn read(self) -> Result<Vec<u8>, ConfigError> {
        match self {
            Self::Own => run_crontab_program("-l", Stdio::null()),
            Self::File(path) => read_file(path).map_err(|error| {
                ConfigError::Config(problem!("cannot read {}: {error}", path.display()))
            }),
        }
    }

    /// Fails if the caller may not replace the crontab.
    pub(super) fn check_rights(self) -> Result<(), ConfigError> {
        let Self::File(path) = self else {
            return Ok(());
        };
        if fs::canonicalize(path).is_ok_and(|real| may_replace(&real)) {
            return Ok(());
        }

        Err(ConfigError::Config(problem!(
            "you do not have permission to replace {}",
            "you must be its owner or root, and have write access to its directory",
            path.display()
        )))
    }

    /// Returns the message to print once the crontab is replaced.
    pub(super) fn success_message(self) -> String {
        match self {
            Self::Own => "the crontab is installed".to_owned(),
            Self::File(path) => format!("{} has been updated", path.display()),
        }
    }

    /// Returns whether the crontab now has this text. On a full disk, BusyBox's crontab(1) installs
    /// only a part of it, or nothing, and still exits with 0.
    pub(super) fn holds(self, text: &[u8]) -> bool {
        // With CRONTAB_NOHEADER=N, Debian's crontab(1) lists a header of its own first.
        self.read().is_ok_and(|installed| installed.ends_with(text))
    }

    /// Replaces the crontab atomically. After an error, the crontab is unchanged.
    pub(super) fn replace(self, text: &[u8]) -> Result<(), ConfigError> {
        match self {
            Self::Own => {
                // Not a pipe: if dblock died while it wrote to one, half a crontab would be installed.
                let file = memory_file_with(text).map_err(|error| {
                    ConfigError::Config(problem!(
                        "cannot create a temporary file in memory: {error}"
                    ))
                })?;
                run_crontab_program("-", file.into()).map(drop)
            }
            Self::File(path) => replace_file(path, text).map_err(|error| {
                ConfigError::Config(problem!("cannot replace {}: {error}", path.display()))
            }),
        }
    }
}

fn may_replace(path: &Path) -> bool {
    let may_keep_owner = belongs_to_caller(path) || geteuid().is_root();
    let directory = path.parent().unwrap_or(path);
    may_keep_owner && access(directory, AccessFlags::W_OK).is_ok()
}

fn run_crontab_program(argument: &str, input: Stdio) -> Result<Vec<u8>, ConfigError> {
    let output = child::run_to_completion("crontab", &[argument], input).map_err(|error| {
        ConfigError::Config(problem!(
            "cannot start crontab: {error}",
            "install cron, or specify the file to convert"
        ))
    })?;
    if output.status.success() {
        return Ok(output.stdout);
    }

    let stderr = String::from_utf8_lossy(&output.stderr);
    let message = stderr.split_whitespace().collect::<Vec<_>>().join(" ");
    let why = if message.is_empty() {
        output.status.to_string()
    } else {
        message
    };
    let failed = problem!("'crontab {argument}' failed: {why}");
    Err(ConfigError::Config(if why == "no crontab for root" {
        failed.advise("run the command without sudo, as the user who owns the jobs")
    } else if why.starts_with("no crontab") {
        failed.advise("to convert a file, such as one in /etc/cron.d, use --install FILE")
    } else {
        failed
    }))
}

fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    if !fs::metadata(path)?.is_file() {
        return Err(io::Error::other("it is not a regular file"));
    }
    crate::system::files::read(path)
}

fn memory_file_with(text: &[u8]) -> io::Result<File> {
    let mut file = File::from(memfd_create("crontab", MFdFlags::MFD_CLOEXEC)?);
    file.write_all(text)?;
    file.rewind()?;
    Ok(file)
}

/// Replaces a file, and keeps its owner, mode and extended attributes. A symbolic link stays one.
fn replace_file(given: &Path, text: &[u8]) -> io::Result<()> {
    let path = fs::canonicalize(given)?;
    let old = fs::metadata(&path)?;

    write_and_rename(&path, text, PRIVATE, |new| {
        fchown(new, Some(old.uid()), Some(old.gid()))?;
        copy_attributes(&File::open(&path)?, new)?;
        // Set the mode last, because extended attributes cannot be set on a read-only file.
        new.set_permissions(old.permissions())?;
        new.sync_all()
    })?;

    if given.is_symlink() {
        // Cron watches the link's directory, which the rename did not change. So touch both.
        let link = std::path::absolute(given)?;
        touch(&link, UtimensatFlags::NoFollowSymlink);
        if let Some(directory) = link.parent() {
            touch(directory, UtimensatFlags::FollowSymlink);
        }
    }
    Ok(())
}

fn touch(path: &Path, flags: UtimensatFlags) {
    utimensat(
        AT_FDCWD,
        path,
        &TimeSpec::UTIME_NOW,
        &TimeSpec::UTIME_NOW,
        flags,
    )
    .ok();
}

/// Saves a crontab where cron does not read it, and returns the path. No earlier backup is replaced.
pub(super) fn back_up(name: &str, text: &[u8]) -> Result<PathBuf, ConfigError> {
    let time = clock::local_time().strftime("%Y%m%d-%H%M%S").to_string();
    let name = name.trim_start_matches('/');
    let file_name = format!("crontab-{name}-{time}");

    let mut failures = Vec::new();
    for directory in config::state_directories() {
        match save_under_unused_name(&directory, &file_name, text) {
            Ok(path) => return Ok(path),
            Err(error) => failures.push(format!("{}: {error}", directory.display())),
        }
    }

    let failures = failures.join(", ");
    Err(ConfigError::Config(problem!(
        "cannot save a backup in any of these directories: {failures}"
    )))
}

/// Backs up the caller's crontab, unless an identical backup exists. Returns the new backup's path.
pub(super) fn back_up_own_crontab() -> Option<PathBuf> {
    let text = Target::Own.read().ok().filter(|text| !text.is_empty())?;
    let name = config::claimant(&[], None).user;
    if has_backup(&name, &text) {
        return None;
    }
    back_up(&name, &text).ok()
}

/// Returns whether the caller owns a backup of the crontab `name` with exactly this text.
fn has_backup(name: &str, text: &[u8]) -> bool {
    let prefix = format!("crontab-{name}-");
    for directory in config::state_directories() {
        let Ok(files) = fs::read_dir(directory) else {
            continue;
        };
        for file in files.flatten() {
            if file.file_name().to_string_lossy().starts_with(&prefix)
                && belongs_to_caller(&file.path())
                && read_file(&file.path()).is_ok_and(|copy| copy == text)
            {
                return true;
            }
        }
    }
    false
}

/// Saves a text in a new file. Appends a number to the name if that name is taken.
fn save_under_unused_name(directory: &Path, name: &str, text: &[u8]) -> io::Result<PathBuf> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;

    let mut path = directory.join(name);
    let mut number = 1;
    loop {
        // A crontab may have passwords in it.
        match write_new(&path, text, PRIVATE, File::sync_all) {
            Ok(()) => return Ok(path),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
        number += 1;
        path = directory.join(format!("{name}-{number}"));
    }
}
