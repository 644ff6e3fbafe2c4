//! The lock file: whether its locks exclude all of its users, who may open it, and
//! which of its leases have a living holder.
//!
//! SQLite keeps its locks and its latest pages in two files next to the lock file, `-shm` and
//! `-wal`. Processes that see different `-shm` and `-wal` files do not exclude each other. So a
//! lock file that can be reached without them, as through a hard link, is refused.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, FcntlArg, OFlag, fallocate, fcntl};
use nix::libc;
use nix::sys::resource::{Resource, getrlimit};
use nix::sys::stat::{Mode, SFlag, mknod};
use nix::sys::statfs::fstatfs;
use nix::sys::statvfs::fstatvfs;
use nix::unistd::Pid;
use rustix::fs::{AtFlags, StatxFlags, statx};

use crate::problem::{Problem, problem};
use crate::system::processes::Entry;

/// Space for the write-ahead log, in bytes: more than it needs before its pages move
/// to the main file.
const LOG_SPACE: u64 = 1 << 20;

/// Creates a file that only its owner can open, unless it exists: a reader could block
/// everybody with a lock. Whoever opens the file next reports any error.
pub(super) fn create(path: &Path) {
    // Use mknod(2) instead of open(2): closing the descriptor would release the locks that other
    // threads of this process hold on the file (fcntl_locking(2)).
    mknod(path, SFlag::S_IFREG, Mode::S_IRUSR | Mode::S_IWUSR, 0).ok();
}

/// Returns the device and inode numbers, which identify a file under any of its names.
pub(super) fn device_and_inode(path: &Path) -> io::Result<(u64, u64)> {
    fs::metadata(path).map(|found| (found.dev(), found.ino()))
}

/// Returns the name of a file that SQLite keeps next to the database.
pub(super) fn sibling_path(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Returns a stopped process that has one of SQLite's write locks (proc_locks(5)).
pub(super) fn paused_writer(path: &Path) -> Option<Pid> {
    let index = sibling_path(&fs::canonicalize(path).ok()?, "-shm");
    // Match only the inode: on some file systems, stat(2) and `/proc/locks` report different device
    // numbers.
    let inode = format!(":{}", device_and_inode(&index).ok()?.1);

    let locks = fs::read_to_string("/proc/locks").ok()?;
    locks
        .lines()
        .filter_map(|line| writer_of(line, &inode))
        .find(|&pid| Entry::of(pid).is_some_and(|process| process.is_stopped()))
}

/// Returns the process in a line of `/proc/locks`, if that is a write lock on this inode:
/// `1: POSIX ADVISORY WRITE 5433 08:01:7864448 120 120`.
fn writer_of(line: &str, inode: &str) -> Option<Pid> {
    let (_, rest) = line.split_once(" WRITE ")?;
    let mut words = rest.split_whitespace();
    let pid = Pid::from_raw(words.next()?.parse().ok()?);
    let file = words.next()?;
    file.ends_with(inode).then_some(pid)
}

/// Returns why the locks of a file would not exclude all of its users, if so. `path`
/// must not contain symbolic links.
pub(super) fn unsafe_reason(path: &Path) -> io::Result<Option<Problem>> {
    let file = open_path(path)?;
    let folder = open_path(path.parent().unwrap_or(Path::new("/")))?;
    if let (Some(own), Some(around)) = (mount_id(&file), mount_id(&folder))
        && own != around
    {
        let why = problem!(
            "is mounted as a single file, but the locks are kept in other files in the same \
             directory",
            "mount the directory instead"
        );
        return Ok(Some(why));
    }

    if file.metadata()?.nlink() > 1 {
        let why = problem!(
            "has a second name (a hard link), and locks taken under one name do not apply under \
             the other",
            "remove one of the names"
        );
        return Ok(Some(why));
    }

    // The width and sign of this type depend on the architecture.
    let kind = fstatfs(&file)?.filesystem_type().0 as u32;
    let shared = match kind {
        FUSE => {
            let mounts = fs::read("/proc/self/mountinfo").unwrap_or_default();
            mount_id(&file).and_then(|id| shared_fuse_name(&String::from_utf8_lossy(&mounts), &id))
        }
        kind => shared_file_system_name(kind),
    };
    Ok(shared.map(|name| {
        problem!(
            "is on a file system that other hosts may share ({name}), but a lock file only works \
             on a single host",
            "choose a local directory"
        )
    }))
}

/// Opens a file or directory only to examine it. This needs no permission to read it,
/// and leaves its locks alone (open(2), `O_PATH`).
fn open_path(path: &Path) -> io::Result<File> {
    // With musl, `OpenOptions` takes `O_PATH` for an access mode and drops it.
    let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    Ok(nix::fcntl::open(path, flags, Mode::empty())?.into())
}

/// Returns the id of the mount in which a file was found, if the kernel reports it.
fn mount_id(file: &File) -> Option<String> {
    if let Ok(facts) = statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::MNT_ID)
        && facts.stx_mask & StatxFlags::MNT_ID.bits() != 0
    {
        return Some(facts.stx_mnt_id.to_string());
    }

    // Slower, but the only way before Linux 5.8 (proc_pid_fdinfo(5)).
    let facts = fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd())).ok()?;
    let number = facts
        .lines()
        .find_map(|line| line.strip_prefix("mnt_id:"))?;
    Some(number.trim().to_owned())
}

/// Returns the name of a file system type (statfs(2), `f_type`) that several hosts may use at once.
/// The hosts do not share the memory that holds SQLite's WAL index, and often do not share file
/// locks either.
fn shared_file_system_name(kind: u32) -> Option<&'static str> {
    Some(match kind {
        0x6969 => "NFS",
        0x517b | 0xfe53_4d42 | 0xff53_4d42 => "SMB",
        0x0102_1997 => "9p",
        0x00c3_6400 => "Ceph",
        0x5346_414f | 0x6b41_4653 => "AFS",
        0x7375_7245 => "Coda",
        0x0116_1970 => "GFS2",
        0x7461_636f => "OCFS2",
        0x0bd0_0bd0 => "Lustre",
        0x4750_4653 => "GPFS",
        0x1983_0326 => "BeeGFS",
        0x786f_4256 => "vboxsf",
        0xbacb_acbc => "vmhgfs",
        _ => return None,
    })
}

/// The type of all file systems in user space, local and remote alike.
const FUSE: u32 = 0x6573_5546;

/// The FUSE drivers that reach the files of other hosts.
const SHARED_FUSE: &[&str] = &[
    "blobfuse",
    "blobfuse2",
    "ceph-fuse",
    "curlftpfs",
    "gcsfuse",
    "glusterfs",
    "goofys",
    "grpcfuse",
    "gvfsd-fuse",
    "juicefs",
    "lizardfs",
    "mfs",
    "mountpoint-s3",
    "osxfs",
    "rclone",
    "s3fs",
    "seaweedfs",
    "smbnetfs",
    "sshfs",
    "virtiofs",
    "vmhgfs-fuse",
];

/// Returns the name of the FUSE mount with this id, if hosts share it. A driver gives its
/// name as the subtype or as the source (proc_pid_mountinfo(5)).
fn shared_fuse_name(mounts: &str, id: &str) -> Option<&'static str> {
    let line = mounts
        .lines()
        .find(|line| line.split(' ').next() == Some(id))?;
    let mut fields = line.split_once(" - ")?.1.split(' ');
    let name = match fields.next()? {
        "fuse" => fields.next()?.split('#').next()?,
        kind => kind.trim_start_matches("fuse."),
    };
    SHARED_FUSE.iter().copied().find(|known| *known == name)
}

/// The write-ahead log, for dblock's own use besides SQLite's.
#[derive(Debug)]
pub(super) struct WriteAheadLog(File);

impl WriteAheadLog {
    /// Opens the log of a database that has been read from.
    pub(super) fn open(path: &Path, writable: bool) -> io::Result<Self> {
        // SQLite has no locks on this file that a close could release.
        OpenOptions::new()
            .read(true)
            .write(writable)
            .open(sibling_path(path, "-wal"))
            .map(Self)
    }

    /// Reserves the space that renewals need, so that none fails on a full disk.
    pub(super) fn reserve(&self) -> io::Result<()> {
        if self.0.metadata()?.len() >= LOG_SPACE {
            return Ok(());
        }

        let length = libc::off_t::try_from(LOG_SPACE).unwrap_or(libc::off_t::MAX);
        match fallocate(&self.0, FallocateFlags::empty(), 0, length) {
            Err(full @ (Errno::ENOSPC | Errno::EDQUOT)) => Err(full.into()),
            // Not every file system supports this.
            _ => Ok(()),
        }
    }

    /// Waits until everything in the log is on the disk.
    pub(super) fn sync(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    /// Returns whether the disk has this number of bytes left, and a file may be that
    /// long.
    pub(super) fn has_room(&self, bytes: u64) -> bool {
        self.free_space().min(size_limit()) >= bytes
    }

    /// Returns the bytes that are left on the disk. A file system without a size, such as ramfs,
    /// reports no blocks at all, and is not full.
    pub(super) fn free_space(&self) -> u64 {
        match fstatvfs(&self.0) {
            Ok(disk) if disk.blocks() > 0 => disk.blocks_available() * disk.fragment_size(),
            _ => u64::MAX,
        }
    }

    /// Marks a grant as that of a living process, until this process closes the log
    /// or ends. The mark is a lock in the kernel's memory, so it exists in no other
    /// kernel, and not after a reboot.
    pub(super) fn mark_grant_alive(&self, token: u64) {
        if let Some(lock) = byte_lock(libc::F_RDLCK, token) {
            // Without a mark, the grant is judged by its time.
            fcntl(&self.0, FcntlArg::F_OFD_SETLK(&lock)).ok();
        }
    }

    /// Returns whether another process has marked the grant.
    pub(super) fn is_grant_marked_alive(&self, token: u64) -> bool {
        let Some(mut lock) = byte_lock(libc::F_WRLCK, token) else {
            return false;
        };
        fcntl(&self.0, FcntlArg::F_OFD_GETLK(&mut lock)).is_ok()
            && i32::from(lock.l_type) != libc::F_UNLCK
    }
}

/// Returns the file size limit (`ulimit -f`), in bytes.
pub(super) fn size_limit() -> u64 {
    getrlimit(Resource::RLIMIT_FSIZE).map_or(u64::MAX, |(soft, _)| soft)
}

/// Returns a lock on the byte whose offset is the token (fcntl_locking(2)). The file
/// is never that long, and does not have to be.
fn byte_lock(kind: i32, token: u64) -> Option<libc::flock> {
    Some(libc::flock {
        l_type: i16::try_from(kind).ok()?,
        l_whence: i16::try_from(libc::SEEK_SET).ok()?,
        l_start: libc::off_t::try_from(token).ok()?,
        l_len: 1,
        l_pid: 0,
    })
}

/// Returns how far the boot-time clock of this process is ahead of the host's, in
/// milliseconds. A time namespace may shift it (time_namespaces(7)).
pub(super) fn time_namespace_offset_ms() -> i64 {
    let offsets = fs::read_to_string("/proc/self/timens_offsets").unwrap_or_default();
    offsets.lines().find_map(boot_time_offset).unwrap_or(0)
}

/// Parses a line such as `boottime 86400 0` into milliseconds. Returns `None` for another clock.
fn boot_time_offset(line: &str) -> Option<i64> {
    let mut words = line.split_whitespace();
    if !matches!(words.next(), Some("boottime" | "7")) {
        return None;
    }
    let seconds: i64 = words.next()?.parse().ok()?;
    let nanos: i64 = words.next()?.parse().ok()?;
    Some(seconds * 1000 + nanos / 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuse_is_judged_by_its_driver() {
        let mounts = "1 0 0:1 / / rw - fuse.fuse-overlayfs fuse-overlayfs rw\n\
                      12 1 0:2 / /a rw shared:1 - fuse.sshfs me@far:/ rw\n\
                      13 1 0:3 / /b rw - virtiofs home rw\n\
                      14 1 0:4 / /c rw - fuse mfs#master:9421 rw\n\
                      15 1 8:1 / /d rw - fuseblk /dev/sda1 rw";
        let found = ["1", "12", "13", "14", "15"].map(|id| shared_fuse_name(mounts, id));
        assert_eq!(
            found,
            [None, Some("sshfs"), Some("virtiofs"), Some("mfs"), None]
        );
    }

    #[test]
    fn file_systems_of_several_hosts_are_known() {
        assert_eq!(shared_file_system_name(0x6969), Some("NFS"));
        for local in [0xef53, 0x0102_1994, 0x794c_7630, 0x5846_5342] {
            assert_eq!(shared_file_system_name(local), None, "{local:x}");
        }
    }

    #[test]
    fn a_file_with_two_names_is_refused() {
        let folder = tempfile::tempdir().expect("a folder");
        let folder = fs::canonicalize(folder.path()).expect("it is there");
        let path = folder.join("locks.db");
        create(&path);
        assert_eq!(unsafe_reason(&path).expect("a file"), None);
        fs::hard_link(&path, folder.join("other.db")).expect("a link");
        let why = unsafe_reason(&path).expect("a file");
        assert!(why.is_some_and(|why| why.to_string().contains("hard link")));
    }

    #[test]
    fn a_mark_lasts_as_long_as_its_log_is_open() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("locks.db");
        fs::write(sibling_path(&path, "-wal"), "").expect("a file");
        let open = || WriteAheadLog::open(&path, true).expect("a log");
        let (holder, other) = (open(), open());
        let token = 1_700_000_000_000_000;
        holder.mark_grant_alive(token);
        assert!(other.is_grant_marked_alive(token));
        assert!(!other.is_grant_marked_alive(token + 1));
        drop(holder);
        assert!(!other.is_grant_marked_alive(token));
    }
}
