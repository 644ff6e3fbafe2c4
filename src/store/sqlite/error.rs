//! The meaning of SQLite's errors.

use std::io;
use std::path::Path;

use nix::errno::Errno;
use nix::unistd::{AccessFlags, eaccess};
use rusqlite::{Error, ErrorCode, ffi};

use super::file;
use crate::problem::{Problem, problem};
use crate::store::StoreError;
use crate::system::errors::describe;

pub(super) fn unavailable_error(path: &Path, why: Problem) -> StoreError {
    StoreError::Unavailable(why.prefixed(format!("cannot use the lock file {}: ", path.display())))
}

/// Classifies a system error from opening the file.
pub(super) fn open_error(path: &Path, error: &io::Error) -> StoreError {
    let text = describe(error).prefixed(format!("cannot open {}: ", path.display()));
    match error.kind() {
        io::ErrorKind::PermissionDenied => StoreError::Denied(text),
        io::ErrorKind::ReadOnlyFilesystem => StoreError::ReadOnly(text),
        _ => StoreError::Unavailable(text),
    }
}

const REPLACE_FILE: &str = "when no job is running, move the file aside, together with its -wal \
    and -shm files. dblock will then create a new file without the old blocks, schedules and \
    history, so you will need to declare your jobs again";

pub(super) fn broken_file_error(path: &Path, what: &str) -> StoreError {
    StoreError::Schema(problem!(
        "the lock file {} {what}",
        "{REPLACE_FILE}",
        path.display()
    ))
}

/// Returns SQLite's error for a full disk.
pub(super) fn disk_full_error() -> Error {
    Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_FULL), None)
}

/// Returns the meaning of an SQLite error. The next process that opens the file rolls
/// back an uncommitted transaction, so only a failed commit could leave a doubt.
pub(super) fn classify(path: &Path, error: &Error) -> StoreError {
    let file = path.display();
    let text = error.to_string();
    if let Some(missing) = missing_object(&text) {
        // Somebody's trigger may name a table or a function that `dblock init` does not know.
        let is_own = missing.contains("dblock_") || missing.starts_with("column ");
        let mut problem = problem!("the lock file {file} has no {missing}");
        if is_own {
            problem = problem.advise("'dblock init' creates missing tables");
        }
        return StoreError::Schema(problem);
    }

    match error.sqlite_error_code() {
        Some(
            ErrorCode::DatabaseBusy
            | ErrorCode::DatabaseLocked
            | ErrorCode::FileLockingProtocolFailed,
        ) => {
            let why = match file::paused_writer(path) {
                Some(pid) => {
                    problem!(
                        "process {pid} was paused while it was using the file",
                        "resume or kill it"
                    )
                }
                None => problem!(
                    "another process is keeping it locked",
                    "run lslocks to see which process"
                ),
            };
            StoreError::Transient(why.prefixed(format!("the lock file {file} is busy: ")))
        }
        Some(ErrorCode::DiskFull) => StoreError::Transient(problem!(
            "the disk that holds the lock file {file} is full",
            "free some space"
        )),
        Some(ErrorCode::ReadOnly) => StoreError::ReadOnly(problem!(
            "the lock file {file} is read-only",
            "give this user write access to {file}* and to the directory it is in"
        )),
        Some(ErrorCode::CannotOpen) if path.is_dir() => StoreError::Denied(problem!(
            "cannot open the lock file {file}: it is a directory",
            "specify a file inside it"
        )),
        Some(ErrorCode::CannotOpen) if eaccess(path, AccessFlags::R_OK) == Err(Errno::EACCES) => {
            StoreError::Denied(problem!(
                "cannot open the lock file {file}: this user is not allowed to read it",
                "the file is kept private because anyone who can read it can block all locks. To \
                 share it with a trusted group, run chgrp on {file}*, set the mode to 640 (or 660 \
                 to let the group run jobs), and give the group access to the directory"
            ))
        }
        Some(ErrorCode::CannotOpen | ErrorCode::PermissionDenied) => StoreError::Denied(problem!(
            "cannot open the lock file {file}",
            "check that the path is correct, and that this user can write to {file}* and to the \
             directory it is in"
        )),
        Some(ErrorCode::NotADatabase) => StoreError::Schema(problem!(
            "{file} is not a dblock lock file",
            "check the path. If the path is correct, the file is damaged: {REPLACE_FILE}"
        )),
        Some(ErrorCode::DatabaseCorrupt) => broken_file_error(path, "is damaged"),
        Some(ErrorCode::ConstraintViolation | ErrorCode::TypeMismatch) => {
            broken_file_error(path, "has tables that reject dblock's rows")
        }
        Some(ErrorCode::SystemIoFailure) => unavailable_error(
            path,
            problem!(
                "a read or write failed",
                "check the free space, the file size limit (ulimit -f) and the kernel's log \
                 (dmesg)"
            ),
        ),
        Some(ErrorCode::OutOfMemory) => {
            unavailable_error(path, problem!("out of memory", "check ulimit -v"))
        }
        _ if text.contains("unsupported file format") => broken_file_error(path, "is damaged"),
        // Nothing but SQLite's own words can help with an unforeseen error.
        _ => unavailable_error(
            path,
            problem!("SQLite reports \"{text}\"", "run 'dblock doctor'"),
        ),
    }
}

/// Returns what a message says is missing: `table dblock_lock` for `no such table: dblock_lock`.
fn missing_object(message: &str) -> Option<String> {
    let (_, rest) = message
        .split_once("no such ")
        .or_else(|| message.split_once(" has no "))?;
    // SQLite may append " in " and the statement to the name.
    let name = rest.split(" in ").next().unwrap_or(rest);
    Some(name.replace(':', ""))
}
