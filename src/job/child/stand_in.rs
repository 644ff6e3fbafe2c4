//! The stand-in: a process that leads the job's group in place of setsid(1).
//!
//! A group leader cannot start a session, so setsid(1) would fork and exit with 0, and the lock
//! would be released while the job runs. As the child of the stand-in it needs no fork. The
//! stand-in passes signals on to it, and stops and ends as it does.

use std::io;

use nix::libc;
use nix::sys::signal::SigSet;
use nix::sys::signalfd::SignalFd;
use nix::unistd::{self, ForkResult, Pid, getpgid, getpid, getppid};

use crate::system::processes::{self, Ended, Fate, Question};
use crate::system::signals::{self, Sig};
use crate::system::{fork, origin};

/// Forks, and returns only in the child. The parent becomes the stand-in. Call it while there is
/// one thread and all signals are blocked.
#[expect(unsafe_code, reason = "fork is unsafe if there are several threads")]
pub(super) fn fork_job() -> io::Result<()> {
    let stand_in = getpid();
    // SAFETY: there is no other thread that could hold a lock at the fork.
    let ForkResult::Parent { child } = unsafe { unistd::fork() }? else {
        fork::die_with(stand_in);
        return Ok(());
    };

    origin::rename_process(c"lock-stand-in");
    // The guard waits for a pipe to close, which tells it that the job has started.
    // SAFETY: this function does not return, so the owners of the descriptors never run again.
    unsafe { fork::close_all_descriptors() };

    let status = match follow(child) {
        Ok(Ended::Exited(status)) => i32::from(status),
        Ok(Ended::Signaled(number)) => {
            signals::die_of(number);
            128 + number
        }
        // The job dies with this process.
        Err(_) => libc::EXIT_FAILURE,
    };
    // SAFETY: ends the process without running the caller's clean-up.
    unsafe { libc::_exit(status) }
}

/// Relays signals to the job until it ends.
fn follow(job: Pid) -> io::Result<Ended> {
    let received = SignalFd::new(&SigSet::all())?;
    loop {
        if let Some(Fate::Ended(ended)) = processes::ask(job, Question::Reap)? {
            return Ok(ended);
        }
        if let Some(Fate::Stopped(number)) = processes::ask(job, Question::Stopped)? {
            signals::stop_self(number);
        }

        if let Some(info) = received.read_signal()?
            && let Some(sig) = Sig::from_number(info.ssi_signo.cast_signed())
        {
            relay(sig, Pid::from_raw(info.ssi_pid.cast_signed()), job);
        }
    }
}

/// Sends a signal on, unless the job gets it anyway.
fn relay(sig: Sig, sender: Pid, job: Pid) {
    let has_own_group = getpgid(Some(job)) == Ok(job);
    let reaches_whole_tree = sig.asks_to_stop() && sender == getppid();

    if sig.is_for_one_process() {
        signals::send(job, sig.number()).ok();
    } else if has_own_group && !reaches_whole_tree && sig != Sig::Child {
        signals::send(Pid::from_raw(-job.as_raw()), sig.number()).ok();
    }
}
