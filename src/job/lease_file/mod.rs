//! The lease file: a small file in memory through which a job can check its lease.
//! The job reads it as `/proc/PID/fd/N`.
//!
//! It is in no directory, so nothing can be left behind: it disappears with dblock, however
//! dblock ends, and the job inherits no descriptor of it. Each change is a new, sealed file that
//! replaces the previous one atomically (dup3(2)): readers never see a partial update, and cannot
//! write to it.
//!
//! The file contains the lease's expiry on the boot-time clock, which readers compare with the
//! current time. If dblock is stopped or stuck, the lease in the file expires by itself. A reader
//! may get a "no" too early, but never a "yes" too late.
//!
//! This module must not depend on processes or stores.

use std::fs::{self, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::PathBuf;
use std::time::Duration;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, SealFlag, fcntl};
use nix::libc;
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::resource::{Resource, getrlimit};
use nix::sys::signal::kill;
use nix::unistd::{Pid, dup3, getpid};

use crate::job::outcome::JobLease;
use crate::lock::{Grant, Key, Owner, Token, to_millis};
use crate::system::clock::{self, Tick};
use crate::system::processes::Entry;

/// The file's name, which is visible only in `/proc`.
const NAME: &str = "dblock-lease";
/// The first line: the type of the file, and the version of its format.
const HEAD: &str = "dblock-lease 1";
/// Size limit in bytes, more than any record needs.
const SIZE_MAX: u64 = 8 << 10;

/// The constant data of a lease.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LeaseFacts {
    pub grant: Grant,
    /// Number of equal slots under the key.
    pub slots: u16,
    pub ttl: Duration,
    /// Whether the run has `--every`, and lasts as long as the runs inside it. With `--leftovers leave`, it does not.
    pub is_scheduled: bool,
    /// The statement that proves the lease in a transaction of the job's own, if
    /// there is one.
    pub fence: Option<String>,
    /// The lock table, quoted for SQL, if the job can reach it.
    pub table: Option<String>,
}

impl LeaseFacts {
    /// Returns the text of the file: a name and a value on each line. No key contains a newline.
    fn text(&self, standing: JobLease) -> String {
        let (state, expires) = match standing {
            JobLease::Held(expires) => ("held", expires),
            JobLease::Lost => ("lost", Tick::default()),
            JobLease::Over => ("over", Tick::default()),
        };

        let grant = &self.grant;
        let mut text = format!(
            "{HEAD}\nkey {}\nslot {}\nslots {}\nowner {}\ntoken {}\nttl_ms {}\nstate {state}\n\
             expires_ms {}\n",
            grant.key,
            grant.slot,
            self.slots,
            grant.owner,
            grant.token,
            to_millis(self.ttl),
            to_millis(expires.since_boot()),
        );

        if self.is_scheduled {
            text += "scheduled yes\n";
        }
        for (name, value) in [("table", &self.table), ("fence", &self.fence)] {
            if let Some(value) = value
                && !value.contains(char::is_control)
            {
                text += &format!("{name} {value}\n");
            }
        }
        text
    }

    fn parse(text: &str) -> Option<(Self, JobLease)> {
        if text.lines().next() != Some(HEAD) {
            return None;
        }

        let facts = Self {
            grant: Grant {
                key: Key::new(field(text, "key")?).ok()?,
                slot: field(text, "slot")?.parse().ok()?,
                owner: field(text, "owner")?.parse().ok()?,
                token: Token(field(text, "token")?.parse().ok()?),
            },
            slots: field(text, "slots")?.parse().ok()?,
            ttl: duration_field(text, "ttl_ms")?,
            is_scheduled: field(text, "scheduled") == Some("yes"),
            fence: field(text, "fence").map(str::to_owned),
            table: field(text, "table").map(str::to_owned),
        };

        let standing = match field(text, "state")? {
            "held" => JobLease::Held(Tick::from_boot(duration_field(text, "expires_ms")?)),
            "lost" => JobLease::Lost,
            "over" => JobLease::Over,
            _ => return None,
        };
        Some((facts, standing))
    }
}

/// Returns the value on the first line with this name: `3` for `slot 3`.
fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))
}

fn duration_field(text: &str, name: &str) -> Option<Duration> {
    let millis = field(text, name)?.parse().ok()?;
    Some(Duration::from_millis(millis))
}

/// The file, on dblock's side.
#[derive(Debug)]
pub(crate) struct LeaseFile {
    /// Closed if an update could not be published, so that the stale state cannot be read.
    file: Option<OwnedFd>,
    place: LeaseFileLocation,
    published: Option<JobLease>,
}

impl LeaseFile {
    /// Creates an empty lease file. Call this before requesting the lock, so that dblock holds no
    /// lease yet if the file cannot be created.
    ///
    /// # Errors
    ///
    /// Returns the system's error, and [`io::ErrorKind::FileTooLarge`] if the file
    /// size limit (`ulimit -f`), which also applies in memory, leaves no room for a
    /// record.
    pub(crate) fn new() -> io::Result<Self> {
        let (soft_limit, _) = getrlimit(Resource::RLIMIT_FSIZE)?;
        if soft_limit < SIZE_MAX {
            return Err(io::ErrorKind::FileTooLarge.into());
        }

        let file = create_sealed_memfd("")?;
        let place = LeaseFileLocation {
            pid: getpid(),
            descriptor: file.as_raw_fd(),
            namespaces: Namespaces::own(),
        };
        Ok(Self {
            file: Some(file),
            place,
            published: None,
        })
    }

    #[must_use]
    pub(crate) fn location(&self) -> &LeaseFileLocation {
        &self.place
    }

    /// Publishes the state of the lease for the job.
    pub(crate) fn publish(&mut self, facts: &LeaseFacts, standing: JobLease) {
        if self.published == Some(standing) {
            return;
        }
        let Some(file) = &mut self.file else {
            return;
        };

        let new = create_sealed_memfd(&facts.text(standing));
        if new.is_ok_and(|new| dup3(&new, file, OFlag::O_CLOEXEC).is_ok()) {
            self.published = Some(standing);
        } else if !matches!(standing, JobLease::Held(_)) {
            // Withdraw the old file, which would show the lease as held until it expires.
            self.file = None;
        }
    }
}

/// Creates a sealed, read-only memfd containing `text`.
fn create_sealed_memfd(text: &str) -> io::Result<OwnedFd> {
    let flags = MFdFlags::MFD_CLOEXEC | MFdFlags::MFD_ALLOW_SEALING;
    let mut file = fs::File::from(memfd_create(NAME, flags)?);
    file.write_all(text.as_bytes())?;

    let seals = SealFlag::F_SEAL_WRITE
        | SealFlag::F_SEAL_GROW
        | SealFlag::F_SEAL_SHRINK
        | SealFlag::F_SEAL_SEAL;
    fcntl(&file, FcntlArg::F_ADD_SEALS(seals))?;
    Ok(file.into())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LeaseFileLocation {
    /// The dblock that holds the lease.
    pub pid: Pid,
    /// Its descriptor of the file.
    pub descriptor: i32,
    /// The namespaces in which the pid and the file's timestamps are valid.
    pub namespaces: Namespaces,
}

/// The namespaces of pids and of the boot-time clock (namespaces(7)), by their inode
/// numbers; 0 if the kernel has none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Namespaces {
    pub pid: u64,
    pub time: u64,
}

impl Namespaces {
    fn own() -> Self {
        Self {
            pid: Self::own_inode("pid"),
            time: Self::own_inode("time"),
        }
    }

    fn own_inode(kind: &str) -> u64 {
        fs::metadata(format!("/proc/self/ns/{kind}")).map_or(0, |metadata| metadata.ino())
    }
}

/// The result of reading a lease file.
#[derive(Debug)]
pub(crate) enum LeaseReading {
    /// The lease is held, for this long at least.
    Held(LeaseFacts, Duration),
    /// The lease is not held.
    Not(NotHeld),
    /// The file could not be read, for this reason.
    Unreadable(String),
}

/// Why a lease is not held.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotHeld {
    /// The dblock that held it is gone.
    Gone,
    /// Its dblock has not renewed it in time.
    Expired,
    /// Its dblock knows that it is lost.
    Lost,
    /// Its dblock has released it, or is about to.
    Over,
}

impl LeaseFileLocation {
    /// Returns the path for the job.
    #[must_use]
    pub(crate) fn path(&self) -> PathBuf {
        format!("/proc/{}/fd/{}", self.pid, self.descriptor).into()
    }

    /// Reads the file of the lease with this owner id.
    #[must_use]
    pub(crate) fn read(&self, owner: &Owner) -> LeaseReading {
        if Namespaces::own() != self.namespaces {
            let why = "the file belongs to a process in another pid or time namespace, or /proc \
                is not mounted";
            return LeaseReading::Unreadable(why.to_owned());
        }

        let text = match self.read_text() {
            Ok(text) => text,
            Err(error) => return self.classify_error(&error),
        };

        // The pid may now belong to another dblock.
        match LeaseFacts::parse(&text).filter(|(facts, _)| facts.grant.owner == *owner) {
            None => LeaseReading::Not(NotHeld::Gone),
            Some((_, JobLease::Lost)) => LeaseReading::Not(NotHeld::Lost),
            Some((_, JobLease::Over)) => LeaseReading::Not(NotHeld::Over),
            Some((facts, JobLease::Held(expires))) => match expires - clock::now() {
                Duration::ZERO => LeaseReading::Not(NotHeld::Expired),
                left => LeaseReading::Held(facts, left),
            },
        }
    }

    fn read_text(&self) -> io::Result<String> {
        let path = self.path();
        let found = fs::read_link(&path)?;
        // Reading somebody else's file, such as a pipe, would take data from its
        // owner.
        if !found.to_string_lossy().contains(NAME) {
            return Ok(String::new());
        }

        let file = OpenOptions::new()
            .read(true)
            .custom_flags(libc::O_NONBLOCK)
            .open(&path)?;
        io::read_to_string(file.take(SIZE_MAX))
    }

    /// Distinguishes a dblock that is gone from one that may not be examined.
    fn classify_error(&self, error: &io::Error) -> LeaseReading {
        let probe = kill(self.pid, None);
        let is_dead = Entry::of(self.pid).is_some_and(|entry| entry.is_dead());
        let lacks_file = probe.is_ok() && error.kind() == io::ErrorKind::NotFound;

        if is_dead || probe == Err(Errno::ESRCH) || lacks_file {
            LeaseReading::Not(NotHeld::Gone)
        } else {
            LeaseReading::Unreadable(error.to_string())
        }
    }
}

#[cfg(test)]
mod fuzz;

#[cfg(test)]
mod tests {
    use super::*;

    fn facts() -> LeaseFacts {
        LeaseFacts {
            grant: Grant {
                key: Key::new("nightly report äöü").expect("a key"),
                slot: 2,
                owner: Owner::generate(),
                token: Token(u64::MAX),
            },
            slots: 3,
            ttl: Duration::from_secs(30),
            is_scheduled: true,
            fence: Some("SELECT 1 FROM `a b`.dblock_lock".to_owned()),
            table: Some("`a b`.dblock_lock".to_owned()),
        }
    }

    fn soon() -> JobLease {
        // In whole milliseconds, as the file has it.
        let now = to_millis(clock::now().since_boot());
        JobLease::Held(Tick::from_boot(Duration::from_millis(now + 60_000)))
    }

    #[test]
    fn record_survives_a_round_trip() {
        for standing in [soon(), JobLease::Lost, JobLease::Over] {
            let facts = facts();
            let read = LeaseFacts::parse(&facts.text(standing));
            assert_eq!(read, Some((facts, standing)));
        }
        let whole = facts().text(soon());
        for end in 0..whole.len() - 1 {
            let read = LeaseFacts::parse(
                &whole[..end
                    - (0..4)
                        .find(|n| whole.is_char_boundary(end - n))
                        .expect("a boundary")],
            );
            // The last line alone may be missing: it changes nothing about the lease.
            if let Some((read, standing)) = read {
                assert_eq!(read.grant.owner.as_str().len(), 36);
                assert!(matches!(standing, JobLease::Held(_)));
            }
        }
    }

    #[test]
    fn each_update_replaces_the_last() {
        let facts = facts();
        let owner = &facts.grant.owner;
        let mut file = LeaseFile::new().expect("a file");
        let place = *file.location();
        assert!(matches!(
            place.read(owner),
            LeaseReading::Not(NotHeld::Gone)
        ));
        file.publish(&facts, soon());
        let LeaseReading::Held(read, left) = place.read(owner) else {
            panic!("not held");
        };
        assert_eq!(read, facts);
        assert!(left <= Duration::from_secs(60));
        let other = Owner::generate();
        assert!(matches!(
            place.read(&other),
            LeaseReading::Not(NotHeld::Gone)
        ));
        file.publish(&facts, JobLease::Held(clock::now()));
        assert!(matches!(
            place.read(owner),
            LeaseReading::Not(NotHeld::Expired)
        ));
        file.publish(&facts, JobLease::Lost);
        assert!(matches!(
            place.read(owner),
            LeaseReading::Not(NotHeld::Lost)
        ));
        file.publish(&facts, JobLease::Over);
        assert!(matches!(
            place.read(owner),
            LeaseReading::Not(NotHeld::Over)
        ));
        assert!(
            OpenOptions::new()
                .write(true)
                .truncate(true)
                .open(place.path())
                .is_err()
        );
        drop(file);
        assert!(matches!(
            place.read(owner),
            LeaseReading::Not(NotHeld::Gone)
        ));
    }

    #[test]
    fn foreign_file_is_not_trusted() {
        let facts = facts();
        let mut file = LeaseFile::new().expect("a file");
        file.publish(&facts, soon());
        let mut place = *file.location();
        place.namespaces.time += 1;
        let owner = &facts.grant.owner;
        assert!(matches!(place.read(owner), LeaseReading::Unreadable(_)));
    }
}
