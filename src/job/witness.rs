//! The witness: a small process in the job's group that distinguishes signals from
//! the keyboard from all others.
//!
//! Keyboard signals go to the terminal's foreground process group. That is the job's group, so
//! dblock forwards them to the processes in its own. It must not forward other signals: pausing
//! the job or running `kill -INT` on it should affect only the job. A wait status does not
//! identify the sender, which the kernel reveals only to the receiver (sigaction(2), `si_code`).
//! The witness therefore joins the job's group and records the signals that it receives.
//!
//! This module must not decide anything.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, AsRawFd, RawFd};
use std::sync::Arc;
use std::time::Duration;

use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::sys::signalfd::{SfdFlags, SignalFd, siginfo};
use nix::sys::wait::waitpid;
use nix::unistd::{Pid, getpgid, getpgrp, getpid, setpgid};

use crate::system::clock;
use crate::system::fork::{self, Channel};
use crate::system::processes::Entry;

/// The terminal's stop signals and interrupt signals.
const STOP_SIGNALS: [Signal; 3] = [Signal::SIGTSTP, Signal::SIGTTIN, Signal::SIGTTOU];
const INTERRUPT_SIGNALS: [Signal; 2] = [Signal::SIGINT, Signal::SIGQUIT];

/// The interval and number of polls for a reply. The witness is otherwise idle, so these matter
/// only on an overloaded machine.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const POLLS_MAX: u32 = 60;

/// The guard's end of the witness.
#[derive(Debug)]
pub(super) struct Witness {
    pub(super) pid: Pid,
    channel: Arc<Channel>,
    /// Recorded signals that have not been consumed yet.
    seen: BTreeSet<i32>,
}

impl Witness {
    /// Forks the witness. Call it while there is one thread.
    pub(super) fn fork() -> io::Result<Self> {
        let (own, theirs) = Channel::pair()?;
        let (pid, channel) = fork::spawn(c"lock-witness", Arc::new(own), |_| listen(&theirs))?;
        let seen = BTreeSet::new();
        Ok(Self { pid, channel, seen })
    }

    /// Returns a function that moves the witness into the caller's process group. The job calls
    /// it before exec, so that no signal is missed.
    pub(super) fn join_group_callback(&self) -> impl Fn() + use<> {
        let channel = Arc::clone(&self.channel);
        move || drop(request_signals(&channel, Some(getpid()), || false))
    }

    /// Returns the signal that stopped the job's whole group since the last call, if
    /// it came from the terminal, or from the job itself in the terminal's place.
    /// Editors use SIGSTOP for that, which nobody can catch.
    pub(super) fn take_stop_signal(&mut self) -> Option<i32> {
        if !self.fetch_signals() {
            return Some(libc::SIGSTOP);
        }
        let stops = STOP_SIGNALS.map(|stop| self.seen.take(&(stop as i32)));
        stops.into_iter().flatten().next()
    }

    /// Returns whether the keyboard has ever sent the job this signal.
    pub(super) fn has_keyboard_sent(&mut self, number: i32) -> bool {
        if !INTERRUPT_SIGNALS
            .iter()
            .any(|signal| *signal as i32 == number)
        {
            return false;
        }

        // A stopped witness could not answer. `update` has continued it, so ask again.
        if !self.fetch_signals() {
            self.fetch_signals();
        }
        self.seen.contains(&number)
    }

    /// Fetches the new signals. Returns false if the witness was stopped with its group.
    fn fetch_signals(&mut self) -> bool {
        let stopped = || Entry::of(self.pid).is_some_and(|witness| witness.is_stopped());
        if let Some(seen) = request_signals(&self.channel, None, stopped) {
            self.seen.extend(seen);
        } else if stopped() {
            // The witness must receive the next signals. SIGCONT must not be sent to
            // a witness that is not stopped, because it would discard a stop signal
            // that has not been received yet.
            kill(self.pid, Signal::SIGCONT).ok();
            return false;
        }
        true
    }
}

impl Drop for Witness {
    fn drop(&mut self) {
        // Only this process waits for it, so its pid is still reserved.
        kill(self.pid, Signal::SIGKILL).ok();
        waitpid(self.pid, None).ok();
    }
}

/// Sends the witness its group, if that is new, and returns the signals since the
/// last call, or `None` if no answer can be expected.
fn request_signals(
    channel: &Channel,
    group: Option<Pid>,
    give_up: impl Fn() -> bool,
) -> Option<Vec<i32>> {
    // Late replies to earlier requests.
    let mut seen = Vec::new();
    while let Ok(Some(reply)) = channel.receive::<Vec<i32>>() {
        seen.extend(reply);
    }

    if !channel.send(&group.map(Pid::as_raw)) {
        return None;
    }

    for _ in 0..POLLS_MAX {
        if clock::await_readable(&[channel.as_fd()], POLL_INTERVAL).ok()? {
            let reply: Vec<i32> = channel.receive().ok()??;
            seen.extend(reply);
            return Some(seen);
        }
        if give_up() {
            break;
        }
    }
    None
}

/// The witness's main loop: replies to requests until the channel closes.
fn listen(channel: &Channel) -> io::Result<()> {
    // The inherited descriptors belong to the job or the guard, and somebody may wait
    // until the last copy is closed.
    close_all_but(channel.as_fd().as_raw_fd());

    let mask = STOP_SIGNALS.into_iter().chain(INTERRUPT_SIGNALS).collect();
    let signals = SignalFd::with_flags(&mask, SfdFlags::SFD_NONBLOCK)?;
    let mut seen = BTreeSet::new();
    loop {
        clock::await_readable(&[signals.as_fd(), channel.as_fd()], Duration::MAX)?;

        // Read the request first, so that the reply includes every signal that preceded it.
        let request = channel.receive::<Option<i32>>();
        while let Some(info) = signals.read_signal()? {
            if is_from_terminal(&info) {
                seen.insert(info.ssi_signo);
            }
        }

        match request {
            Ok(Some(Some(group))) => setpgid(Pid::from_raw(0), Pid::from_raw(group))?,
            Ok(Some(None)) => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => continue,
            Ok(None) | Err(_) => return Ok(()),
        }
        channel.send(&std::mem::take(&mut seen));
    }
}

/// Returns whether a signal to the whole group is from the terminal. An editor that
/// reads each key itself stops its own group after Ctrl-Z.
fn is_from_terminal(info: &siginfo) -> bool {
    let sender = i32::try_from(info.ssi_pid).unwrap_or(0);
    match info.ssi_code {
        libc::SI_KERNEL => true,
        libc::SI_USER => {
            STOP_SIGNALS
                .iter()
                .any(|stop| *stop as u32 == info.ssi_signo)
                && sender != 0
                && getpgid(Some(Pid::from_raw(sender))) == Ok(getpgrp())
        }
        _ => false,
    }
}

#[expect(unsafe_code, reason = "the descriptors have other owners")]
fn close_all_but(kept: RawFd) {
    for (first, last) in [(0, kept - 1), (kept + 1, RawFd::MAX)] {
        // SAFETY: this process ends by _exit, so that no owner closes them again.
        unsafe {
            // Kernels before 5.9 do not have close_range(2).
            if libc::syscall(libc::SYS_close_range, first, last, 0) != 0 {
                for descriptor in first..=last.min(1023) {
                    libc::close(descriptor);
                }
            }
        }
    }
}
