//! A real process for unit tests, which shows the signals that it has been sent.

use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command};

use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::wait::{Id, WaitPidFlag, waitid};
use nix::unistd::Pid;

use super::{Entry, SignalAccess};

/// It blocks every signal, so each one is visible as soon as it has been sent.
pub(crate) struct Probe(Child);

impl Probe {
    /// Starts a probe in the group of `leader`, or else in a new one.
    #[expect(clippy::disallowed_methods, reason = "only tests start it")]
    pub(crate) fn start(leader: Option<&Self>) -> Self {
        SigSet::all().thread_block().expect("a mask to inherit");
        let group = leader.map_or(0, |leader| leader.pid().as_raw());
        let child = Command::new("sleep")
            .arg("120")
            .process_group(group)
            .spawn();
        Self(child.expect("sleep starts"))
    }

    pub(crate) fn pid(&self) -> Pid {
        Pid::from_raw(self.0.id().cast_signed())
    }

    pub(crate) fn entry(&self) -> Entry {
        Entry::of(self.pid()).expect("it has not been reaped")
    }

    /// Stops it, and waits until that has happened.
    pub(crate) fn stop(&self) {
        kill(self.pid(), Signal::SIGSTOP).expect("it can be signalled");
        let flags = WaitPidFlag::WSTOPPED | WaitPidFlag::WNOWAIT;
        waitid(Id::Pid(self.pid()), flags).expect("it is a child");
    }

    /// Returns the signals so far, as in `TERM KILL`. Their order is fixed, and CONT or KILL hides STOP.
    pub(crate) fn signals(&self) -> String {
        use Signal::{SIGCONT, SIGINT, SIGKILL, SIGSTOP, SIGTERM, SIGUSR1};

        // In this order, because a signal is pending before it takes effect.
        let access = SignalAccess::for_pid(self.pid()).expect("it has not been reaped");
        let entry = self.entry();

        let is_pending = |signal: Signal| access.has_pending(signal as i32);
        let is_killed = is_pending(SIGKILL) || entry.is_dead();
        let has_arrived = |signal: &Signal| match signal {
            SIGKILL => is_killed,
            SIGSTOP => !is_killed && (is_pending(SIGSTOP) || entry.is_stopped()),
            other => is_pending(*other),
        };

        let all = [SIGINT, SIGTERM, SIGUSR1, SIGCONT, SIGSTOP, SIGKILL];
        let arrived = all.into_iter().filter(has_arrived);
        Vec::from_iter(arrived.map(|signal| &signal.as_str()["SIG".len()..])).join(" ")
    }
}

impl Drop for Probe {
    fn drop(&mut self) {
        self.0.kill().ok();
        self.0.wait().ok();
    }
}
