//! A process group that may outlive its first process.
//!
//! Once that process is reaped, the group id can be reused as soon as the last member exits, so
//! kill(2) may hit an unrelated group. But the kernel remembers the owner of a descriptor as the
//! group itself, not as a number, and sends it a signal of our choice when the descriptor becomes
//! readable (fcntl(2), `F_SETOWN` and `F_SETSIG`). A pidfd can do the same only since Linux 6.9.

use std::io::{self, Read as _, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::net::UnixStream;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::Pid;

/// The libc crate lacks this constant.
const F_SETSIG: i32 = 10;

/// Signals one group, and never a later one with the same number. If this process is killed, so is
/// the group: whichever end of the socket pair is closed first makes the other one readable.
#[derive(Debug)]
pub(crate) struct PinnedGroup([UnixStream; 2]);

impl PinnedGroup {
    /// Pins the group of a child that has not been reaped.
    pub(crate) fn new(leader: Pid) -> io::Result<Self> {
        let group = Self(UnixStream::pair()?.into());
        group.fcntl_both_ends(libc::F_SETOWN, -leader.as_raw())?;
        group.fcntl_both_ends(F_SETSIG, libc::SIGKILL)?;
        group.fcntl_both_ends(libc::F_SETFL, libc::O_ASYNC)?;
        Ok(group)
    }

    /// Sends a signal to all members.
    pub(crate) fn signal(&self, number: i32) -> io::Result<()> {
        self.fcntl_both_ends(F_SETSIG, number)?;
        (&self.0[0]).write_all(&[0])?;
        (&self.0[1]).read_exact(&mut [0])?;
        self.fcntl_both_ends(F_SETSIG, libc::SIGKILL)
    }

    #[expect(unsafe_code, reason = "the nix crate lacks these commands")]
    fn fcntl_both_ends(&self, command: i32, value: i32) -> io::Result<()> {
        for end in &self.0 {
            // SAFETY: the descriptor is open, and each of the commands takes a number.
            Errno::result(unsafe { libc::fcntl(end.as_raw_fd(), command, value) })?;
        }
        Ok(())
    }
}

impl Drop for PinnedGroup {
    /// Leaves the group running.
    fn drop(&mut self) {
        self.fcntl_both_ends(libc::F_SETFL, 0).ok();
    }
}
