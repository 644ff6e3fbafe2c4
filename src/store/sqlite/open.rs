//! Opening and creating a lock file.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::{
    Connection, DEFAULT_NAME, FileControl, MAIN_DB, OpenFlags, Transaction, TransactionBehavior,
};

use super::error::{classify, open_error};
use super::file::{self, WriteAheadLog};
use super::schema;
use crate::problem::problem;
use crate::store::{Initialized, StoreError};
use crate::system::errors::describe;

/// Number of pages at which the write-ahead log is emptied.
const LOG_PAGES: i64 = 100;
/// File size limit (`ulimit -f`), in bytes, below which the log is emptied each time.
const LOG_ROOM: u64 = 1 << 20;

/// Size of the empty pages that are added when few are left, in bytes. They have room
/// for some 1000 history entries.
pub(super) const SPARE_BYTES: u64 = 256 << 10;

/// Empty pages are added when fewer than this many are left.
const FEW_PAGES: i64 = 16;

/// Largest file of an earlier version, in bytes, that is indexed without `dblock init`.
/// No lease can be renewed meanwhile, so it must take only a moment.
const QUICK_TO_INDEX: u64 = 16 << 20;

/// The file with the id of the current boot.
const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

#[derive(Debug)]
pub(super) struct OpenFile {
    pub(super) connection: Connection,
    pub(super) log: WriteAheadLog,
    /// Without symbolic links.
    pub(super) path: PathBuf,
    identity: (u64, u64),
    pub(super) boot_id: String,
    /// See [`file::time_namespace_offset_ms`].
    pub(super) clock_shift: i64,
    /// See [`schema::trusts_schedule_copies`].
    pub(super) trusts_copies: bool,
    /// See [`schema::is_indexed`].
    pub(super) is_indexed: bool,
}

impl OpenFile {
    /// Returns whether the open file is no longer the one that others find, because
    /// it was removed or replaced.
    pub(super) fn is_replaced(&self, path: &Path) -> bool {
        match file::device_and_inode(path) {
            Ok(found) => found != self.identity,
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        }
    }
}

/// Opens the file, and creates it and its tables if they are missing. Refuses a file
/// whose locks do not exclude all of its users.
pub(super) fn open(path: &Path, timeout: Duration) -> Result<(OpenFile, Initialized), StoreError> {
    let boot_id = fs::read_to_string(BOOT_ID).map_err(|_| {
        StoreError::Denied(problem!(
            "cannot read {BOOT_ID}, which dblock needs to recognise leases from before a reboot",
            "mount /proc (in a systemd service, set ProcSubset=all)"
        ))
    })?;

    if !path.exists() {
        create_directory(path)?;
        file::create(path);
    }

    let in_file = |error| classify(path, &error);
    let mut connection = connect(path, timeout).map_err(in_file)?;
    let real = connection.path().map_or_else(|| path.into(), PathBuf::from);
    let identity = identify(path, &real, &connection)?;
    let is_complete = schema::is_complete(&connection).map_err(in_file)?;
    if let Some(why) = schema::unfit_reason(&connection, is_complete).map_err(in_file)? {
        return Err(StoreError::Schema(problem!("{} {why}", path.display())));
    }

    // SQLite falls back to reading, which is enough for a monitoring account.
    let writable = !connection.is_readonly(MAIN_DB).map_err(in_file)?;
    let mut state = Initialized::Unchanged;
    if writable {
        set_up(&connection).map_err(in_file)?;
        if !is_complete {
            state = schema::create_missing(&mut connection).map_err(in_file)?;
        }
    }

    let log = WriteAheadLog::open(&real, writable)
        .map_err(|error| open_error(&file::sibling_path(&real, "-wal"), &error))?;
    let mut is_indexed = schema::is_indexed(&connection).map_err(in_file)?;
    if writable {
        if !is_indexed && can_index_quickly(&real, &log) {
            // Ignore a failure: locks work without the index.
            is_indexed = schema::create_indexes(&mut connection).is_ok();
        }
        reserve_empty_pages(&connection, &log).map_err(in_file)?;
    }

    let open = OpenFile {
        trusts_copies: schema::trusts_schedule_copies(&connection).map_err(in_file)?,
        connection,
        log,
        path: real,
        identity,
        boot_id: boot_id.trim().to_owned(),
        clock_shift: file::time_namespace_offset_ms(),
        is_indexed,
    };
    Ok((open, state))
}

/// Returns whether a file is small enough to index while it is opened, and the disk has room.
fn can_index_quickly(path: &Path, log: &WriteAheadLog) -> bool {
    let Ok(file) = fs::metadata(path) else {
        return false;
    };
    file.len() <= QUICK_TO_INDEX && log.has_room(file.len() + 8 * SPARE_BYTES)
}

fn create_directory(path: &Path) -> Result<(), StoreError> {
    let folder = match path.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => folder,
        _ => return Ok(()),
    };

    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(folder)
        .map_err(|error| {
            StoreError::Denied(describe(&error).prefixed(format!(
                "cannot create the directory {} for the lock file: ",
                folder.display()
            )))
        })
}

fn connect(path: &Path, timeout: Duration) -> rusqlite::Result<Connection> {
    // SQLite does not treat names such as `:memory:` as files, and locks there would exclude
    // nobody. A name with a directory in front is always a file.
    let named = Path::new(".").join(path);
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE
        | OpenFlags::SQLITE_OPEN_CREATE
        | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(named, flags)?;
    connection.busy_timeout(timeout)?;
    Ok(connection)
}

/// Returns the identity of the open file. Refuses a file that others would not find,
/// or not lock.
fn identify(path: &Path, real: &Path, connection: &Connection) -> Result<(u64, u64), StoreError> {
    let failed = |error: io::Error| match error.kind() {
        io::ErrorKind::NotFound => just_replaced_error(path),
        _ => open_error(path, &error),
    };
    if let Some(why) = file::unsafe_reason(real).map_err(failed)? {
        let shown = path.display();
        return Err(StoreError::Denied(
            why.prefixed(format!("the lock file {shown} ")),
        ));
    }

    let identity = file::device_and_inode(path).map_err(failed)?;
    // `HasMoved` checks that the path still names the file that SQLite has open. If so, `identity`
    // belongs to the open file.
    let mut moved = 0;
    connection
        .file_control(DEFAULT_NAME, FileControl::HasMoved(&mut moved))
        .map_err(|error| classify(path, &error))?;
    if moved != 0 {
        return Err(just_replaced_error(path));
    }
    Ok(identity)
}

fn just_replaced_error(path: &Path) -> StoreError {
    StoreError::Transient(problem!(
        "the lock file {} was just replaced",
        path.display()
    ))
}

fn set_up(connection: &Connection) -> rusqlite::Result<()> {
    // Setting the same journal mode again costs no write.
    connection.pragma_update(None, "journal_mode", "WAL")?;
    // Only some commits must outlive a crash of the host: `Transaction::must_sync`.
    connection.pragma_update(None, "synchronous", "NORMAL")?;

    // By default the last connection checkpoints the log when it closes, and each dblock process
    // tends to be the last. That would take as long as all its other work. Instead, keep the log
    // short, so that the next process opens the file quickly.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    let pages = if file::size_limit() < LOG_ROOM {
        1
    } else {
        LOG_PAGES
    };
    connection.pragma_update(None, "wal_autocheckpoint", pages)
}

/// Keeps some empty pages in the file, so that it does not have to grow while the
/// disk is full. Pages that cannot move from the log to the file would make the log
/// grow with each renewal.
fn reserve_empty_pages(connection: &Connection, log: &WriteAheadLog) -> rusqlite::Result<()> {
    if count_empty_pages(connection)? >= FEW_PAGES || !log.has_room(8 * SPARE_BYTES) {
        return Ok(());
    }

    // Another process may be doing the same, or may have died doing it.
    let transaction = Transaction::new_unchecked(connection, TransactionBehavior::Immediate)?;
    transaction.execute_batch(&format!(
        "DROP TABLE IF EXISTS dblock_spare; \
         CREATE TABLE dblock_spare AS SELECT zeroblob({SPARE_BYTES}) AS pages"
    ))?;
    transaction.commit()?;

    connection.execute_batch("PRAGMA wal_checkpoint; DROP TABLE IF EXISTS dblock_spare")
}

pub(super) fn count_empty_pages(connection: &Connection) -> rusqlite::Result<i64> {
    connection.query_row("PRAGMA freelist_count", [], |row| row.get(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: Duration = Duration::from_secs(5);

    #[test]
    fn special_sqlite_names_are_plain_files() {
        let folder = tempfile::tempdir().expect("a folder");
        for name in [":memory:", "file:x?mode=memory"] {
            let path = folder.path().join(name);
            assert!(open(&path, LIMIT).is_ok());
            assert!(path.exists(), "{name}");
        }
        assert_eq!(Path::new(".").join(":memory:"), Path::new("./:memory:"));
    }

    #[test]
    fn the_database_of_another_program_is_left_alone() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("other.db");
        let other = Connection::open(&path).expect("a database");
        other.execute_batch("CREATE TABLE t (x)").expect("a table");
        for version in [0, 1, 2] {
            let set = other.pragma_update(None, "user_version", version);
            set.expect("a version");
            let refused = open(&path, LIMIT).map(|_| ());
            assert!(matches!(refused, Err(StoreError::Schema(_))), "{refused:?}");
        }
        let facts = "SELECT count(*) || (SELECT journal_mode FROM pragma_journal_mode) \
                     FROM sqlite_schema";
        let facts = other.query_row(facts, [], |row| row.get::<_, String>(0));
        assert_eq!(facts.as_deref(), Ok("1delete"));
    }

    /// As a path, it leads into a directory `file:`, which does not exist.
    #[test]
    fn a_relative_path_is_not_taken_for_a_database_in_memory() {
        assert!(connect(Path::new("file:/locks?mode=memory"), LIMIT).is_err());
    }

    #[test]
    fn a_file_that_is_replaced_while_it_is_opened_is_refused() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("locks.db");
        let connection = connect(&path, LIMIT).expect("a database");
        identify(&path, &path, &connection).expect("the same file");

        fs::remove_file(&path).expect("it is there");
        file::create(&path);
        let refused = identify(&path, &path, &connection);
        assert!(
            matches!(refused, Err(StoreError::Transient(_))),
            "{refused:?}"
        );
    }
}
