//! The meaning of SQLite's errors.

use std::path::Path;

use nix::errno::Errno;
use nix::unistd::{AccessFlags, eaccess};
use rusqlite::{Error, ErrorCode, ffi};

use crate::store::StoreError;

pub(super) fn unavailable(path: &Path, why: &str) -> StoreError {
    StoreError::Unavailable(format!(
        "cannot use the lock file {}: {why}",
        path.display()
    ))
}

/// Returns SQLite's error for a full disk.
pub(super) fn disk_full() -> Error {
    Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_FULL), None)
}

/// Returns the meaning of an SQLite error. The next process that opens the file rolls
/// back an uncommitted transaction, so only a failed commit could leave a doubt.
pub(super) fn fault(path: &Path, error: &Error) -> StoreError {
    let file = path.display();
    let code = match error {
        Error::SqliteFailure(failure, _) => Some(failure.code),
        _ => None,
    };
    match code {
        Some(ErrorCode::Unknown) if error.to_string().contains("no such ") => {
            StoreError::Schema(format!(
                "the tables in the lock file {file} are missing or wrong: {error}; 'dblock init' \
                 creates missing ones"
            ))
        }
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            StoreError::Transient(format!("the lock file {file} is busy: {error}"))
        }
        Some(ErrorCode::DiskFull) => {
            StoreError::Transient(format!("the disk with the lock file {file} is full"))
        }
        Some(ErrorCode::ReadOnly) => {
            StoreError::ReadOnly(format!("the lock file {file} is read-only: {error}"))
        }
        Some(ErrorCode::CannotOpen) if eaccess(path, AccessFlags::R_OK) == Err(Errno::EACCES) => {
            StoreError::Denied(format!(
                "cannot open the lock file {file}: it is closed to other users, because a reader \
                 can block all locks; to trust a group, give it {file}* with mode 640 (660 to run \
                 jobs) and access to the directory"
            ))
        }
        Some(ErrorCode::CannotOpen | ErrorCode::PermissionDenied) => {
            StoreError::Denied(format!("cannot open the lock file {file}: {error}"))
        }
        Some(ErrorCode::NotADatabase) => {
            StoreError::Schema(format!("{file} is not a dblock lock file: {error}"))
        }
        _ if matches!(
            error,
            Error::InvalidColumnType(..)
                | Error::FromSqlConversionFailure(..)
                | Error::IntegralValueOutOfRange(..)
        ) =>
        {
            StoreError::Schema(format!("the lock file {file} has an invalid row: {error}"))
        }
        _ => unavailable(path, &error.to_string()),
    }
}
