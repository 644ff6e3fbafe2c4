//! The spare: the guard's parent, which inherits the job if the guard is killed.

use std::io;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

use crate::job::child::{GUARD_NAME, JobSpec};
use crate::job::guard::watch;
use crate::system::clock;
use crate::system::fork::{self, Channel};
use crate::system::processes::{self, Exceptions, Roster, TreeKiller};

/// Forks the guard, and waits for it to end. If the guard was killed, this process inherits the
/// job's processes, and kills them. This covers dblock and the guard being killed in quick
/// succession.
pub(super) fn run(
    channel: Channel,
    dblock: Pid,
    spec: &JobSpec,
    roster: &Roster,
) -> io::Result<()> {
    fork::become_group_leader_and_subreaper()?;
    let (guard, ()) = fork::spawn(GUARD_NAME, (), |_| {
        watch::run(channel, dblock, spec, roster)
    })?;
    fork::redirect_streams_to_null();
    loop {
        match waitpid(guard, Some(WaitPidFlag::WUNTRACED)) {
            Ok(WaitStatus::Exited(_, 0)) => return Ok(()),
            // A stopped guard is useless.
            Ok(WaitStatus::Stopped(..)) => {
                kill(guard, Signal::SIGCONT).ok();
            }
            Err(Errno::EINTR) => {}
            _ => break,
        }
    }

    roster.stop_or_kill_job();
    let mut killer = TreeKiller::default();
    loop {
        killer.kill_round(Exceptions::default());
        if !processes::has_living_child(None) {
            return Ok(());
        }
        clock::pause(Duration::from_millis(1));
    }
}
