//! Signals as typed events. The only user of signal-hook and ctrlc.
//!
//! A command that holds or is about to hold a lease installs a [`Relay`] before any request.
//! The two crates must not both be installed in one process: whichever comes second may take
//! signals away from the first.
//!
//! This module must not decide anything.

use std::io;
use std::mem::ManuallyDrop;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::{AtomicBool, Ordering};

use nix::libc;
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::signal::{SigSet, SigmaskHow, Signal, kill, sigprocmask};
use nix::unistd::Pid;
use signal_hook::iterator::backend::SignalDelivery;
use signal_hook::iterator::exfiltrator::SignalOnly;

use crate::system::disposition::{is_ignored, send_with_default_action, set_ignored};
use crate::system::origin;

/// A signal that dblock forwards or handles.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Sig {
    /// SIGTERM.
    Term,
    /// SIGINT.
    Int,
    /// SIGHUP.
    Hup,
    /// SIGQUIT.
    Quit,
    /// SIGUSR1.
    Usr1,
    /// SIGUSR2.
    Usr2,
    /// SIGALRM.
    Alrm,
    /// SIGWINCH.
    Winch,
    /// SIGTSTP.
    Tstp,
    /// SIGCONT.
    Cont,
    /// SIGCHLD.
    Child,
}

impl Sig {
    /// In the order of the variants.
    const NUMBERS: [(Self, i32); 11] = [
        (Self::Term, libc::SIGTERM),
        (Self::Int, libc::SIGINT),
        (Self::Hup, libc::SIGHUP),
        (Self::Quit, libc::SIGQUIT),
        (Self::Usr1, libc::SIGUSR1),
        (Self::Usr2, libc::SIGUSR2),
        (Self::Alrm, libc::SIGALRM),
        (Self::Winch, libc::SIGWINCH),
        (Self::Tstp, libc::SIGTSTP),
        (Self::Cont, libc::SIGCONT),
        (Self::Child, libc::SIGCHLD),
    ];

    /// Returns the signal's number on this system.
    #[must_use]
    pub fn number(self) -> i32 {
        Self::NUMBERS[self as usize].1
    }

    /// Returns the signal with this number, if it is one of these.
    #[must_use]
    pub fn from_number(number: i32) -> Option<Self> {
        let (sig, _) = Self::NUMBERS.iter().find(|(_, known)| *known == number)?;
        Some(*sig)
    }

    /// Returns whether the signal asks a program to end.
    #[must_use]
    pub fn asks_to_stop(self) -> bool {
        matches!(self, Self::Term | Self::Int | Self::Hup | Self::Quit)
    }

    /// Returns whether the signal is meant for one program, and not for its process group.
    pub(crate) fn is_for_one_process(self) -> bool {
        matches!(self, Self::Usr1 | Self::Usr2 | Self::Alrm)
    }

    /// Returns whether the signal ends a program that does not handle it.
    #[must_use]
    pub fn ends_by_default(self) -> bool {
        self.asks_to_stop() || self.is_for_one_process()
    }
}

/// Returns a signal's name, such as `SIGTERM`, or its number.
#[must_use]
pub(crate) fn name(number: i32) -> String {
    match signal_hook::low_level::signal_name(number) {
        Some(name) => name.to_owned(),
        None => format!("signal {number}"),
    }
}

/// Returns whether a stop by this signal means that the process needs the terminal's
/// foreground.
#[must_use]
pub(crate) fn lacks_terminal(number: i32) -> bool {
    matches!(number, libc::SIGTTIN | libc::SIGTTOU)
}

/// Set by the first handler in this process.
static INSTALLED: AtomicBool = AtomicBool::new(false);

fn install_once() -> io::Result<()> {
    if INSTALLED.swap(true, Ordering::SeqCst) {
        return Err(io::Error::other("signal handlers are already installed"));
    }
    Ok(())
}

/// Collects the signals to this process until the caller reads them.
#[derive(Debug)]
pub(crate) struct Relay {
    /// Never dropped: a process keeps its one relay until it exits. Unregistering the handlers
    /// would not restore the default actions.
    delivery: ManuallyDrop<SignalDelivery<UnixStream, SignalOnly>>,
}

impl Relay {
    /// Installs the handlers. A signal that was ignored at the start stays ignored, here and in
    /// the job (`nohup`, `&`). SIGCHLD is the exception, because it is needed to wait for
    /// children.
    ///
    /// # Errors
    ///
    /// Returns an error if handlers are already installed or the system refuses one.
    pub(crate) fn install() -> io::Result<Self> {
        install_once()?;

        // If a terminal has `tostop` set, SIGTTOU stops a background process that
        // writes to it. SIGTTIN stops its whole group if another member reads. A
        // stopped dblock renews nothing.
        set_ignored(libc::SIGTTOU, true)?;
        set_ignored(libc::SIGTTIN, true)?;

        let wanted = Sig::NUMBERS
            .into_iter()
            .map(|(_, number)| number)
            .filter(|&number| number == libc::SIGCHLD || !is_ignored(number));
        let (read, write) = UnixStream::pair()?;
        let delivery = SignalDelivery::with_pipe(read, write, SignalOnly, wanted)?;
        Ok(Self {
            delivery: ManuallyDrop::new(delivery),
        })
    }

    /// Installs the handlers after `first`, and holds signals back until then. A thread that
    /// `first` starts never receives one.
    pub(crate) fn install_after<T>(first: impl FnOnce() -> T) -> io::Result<(T, Self)> {
        let mask = SigSet::all().thread_swap_mask(SigmaskHow::SIG_SETMASK)?;
        let value = first();
        let relay = Self::install();
        mask.thread_set_mask()?;
        Ok((value, relay?))
    }

    /// Returns the signals since the last call, each once.
    pub(crate) fn pending(&mut self) -> Vec<Sig> {
        self.delivery
            .pending()
            .filter_map(Sig::from_number)
            .collect()
    }
}

impl AsFd for Relay {
    /// Readable when [`Relay::pending`] has something to return.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.delivery.get_read().as_fd()
    }
}

/// The signal mask and dispositions that a job must get back, because dblock, its
/// guard or Rust's runtime change them. All other dispositions are unchanged.
#[derive(Clone, Copy, Debug)]
pub struct Inherited {
    child_ignored: bool,
    mask: SigSet,
}

impl Inherited {
    /// Returns the current state with this mask. Call it before any handler is
    /// installed.
    #[must_use]
    pub fn now(mask: SigSet) -> Self {
        Self {
            child_ignored: is_ignored(libc::SIGCHLD),
            mask,
        }
    }

    /// Restores this state in a child between fork and exec, with the limit for core
    /// files. Async-signal-safe.
    ///
    /// # Errors
    ///
    /// Returns the errors of sigaction(2), sigprocmask(2) and setrlimit(2).
    pub fn restore(self) -> io::Result<()> {
        set_ignored(libc::SIGCHLD, self.child_ignored)?;
        sigprocmask(SigmaskHow::SIG_SETMASK, Some(&self.mask), None)?;
        origin::restore_signals_and_core_limit()
    }
}

/// Keeps the kernel from killing this process for a write to a file at the size limit
/// (`ulimit -f`): the write fails instead. A log may have reached the limit before
/// dblock's first message.
pub(crate) fn ignore_file_size_signal() {
    set_ignored(libc::SIGXFSZ, true).ok();
}

/// Blocks all signals in this thread and in those that it starts. The signal handlers
/// of a program that uses the library then run on its own threads, and interrupt no
/// call here.
pub(crate) fn leave_to_other_threads() {
    // This cannot fail with valid arguments (pthread_sigmask(3)).
    SigSet::all().thread_block().ok();
}

/// Unblocks all signals, and stops ignoring any that the caller or dblock has ignored. Async-signal-safe.
pub(crate) fn reset_all() -> io::Result<()> {
    for signal in Signal::iterator().filter(|signal| is_ignored(*signal as i32)) {
        set_ignored(signal as i32, false)?;
    }
    Ok(sigprocmask(
        SigmaskHow::SIG_SETMASK,
        Some(&SigSet::empty()),
        None,
    )?)
}

/// Makes it possible to wait for children, even if SIGCHLD was ignored.
///
/// # Errors
///
/// Returns the error of sigaction(2).
pub(crate) fn heed_children() -> io::Result<()> {
    set_ignored(libc::SIGCHLD, false).map(drop)
}

/// Lets a [`Relay`] that is installed later receive SIGALRM, even if it was ignored or blocked.
pub(crate) fn enable_alarm_signal() -> io::Result<()> {
    set_ignored(libc::SIGALRM, false)?;
    Ok(SigSet::from(Signal::SIGALRM).thread_unblock()?)
}

/// Terminates this process with the given signal, without a core file, so that its parent sees
/// how the job died. Returns only if that is impossible, as for the first process of a container.
pub(crate) fn die_of(number: i32) {
    // The kernel writes no core of a process that is not dumpable, not even
    // through a pipe in core_pattern, which ignores the limit (core(5)).
    nix::sys::prctl::set_dumpable(false).ok();
    setrlimit(Resource::RLIMIT_CORE, 0, 0).ok();
    // This fails for SIGKILL, which has no other action.
    set_ignored(number, false).ok();
    unblock_and_raise(number);
}

/// Stops this process with a job control signal until it is continued. Returns immediately in an
/// orphaned process group, where the kernel discards these signals.
pub(crate) fn stop_self(number: i32) {
    send_with_default_action(number, unblock_and_raise);
}

/// Stops this process and the others in its process group, as the terminal would have
/// done without dblock between it and the job.
pub(crate) fn stop_group(number: i32) {
    send_with_default_action(number, send_to_group);
}

/// Continues the rest of this process's group, without invoking its own SIGCONT handler.
pub(crate) fn continue_group() {
    send_with_default_action(libc::SIGCONT, send_to_group);
}

/// Sends a signal to the process group of this process, including itself.
pub(crate) fn send_to_group(number: i32) {
    send(Pid::from_raw(0), number).ok();
}

/// Sends a signal as kill(2) does. A target that has exited is not an error. EPERM means that it
/// has changed its user.
pub(crate) fn send(target: Pid, number: i32) -> io::Result<()> {
    let Ok(signal) = Signal::try_from(number) else {
        return Ok(());
    };
    match kill(target, signal) {
        Ok(()) | Err(nix::Error::ESRCH) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

#[expect(
    unsafe_code,
    reason = "nix lacks real-time signals, which kill jobs too"
)]
fn unblock_and_raise(number: i32) {
    // SAFETY: the set is initialised by sigemptyset before it is used; the
    // other calls take numbers only.
    unsafe {
        let mut set: libc::sigset_t = std::mem::zeroed();
        libc::sigemptyset(&raw mut set);
        libc::sigaddset(&raw mut set, number);
        libc::pthread_sigmask(libc::SIG_UNBLOCK, &raw const set, std::ptr::null_mut());
        libc::raise(number);
    }
}

/// Catches Ctrl-C for a command that only displays something, so that it can restore the
/// terminal. SIGTERM keeps its default action.
#[derive(Debug)]
pub(crate) struct Interrupt {
    /// `None` if the caller has Ctrl-C ignored, as a script has for a command in the background.
    receiver: Option<std::sync::mpsc::Receiver<()>>,
}

impl Interrupt {
    /// Installs the handler.
    ///
    /// # Errors
    ///
    /// Returns an error if handlers are already installed.
    pub(crate) fn install() -> io::Result<Self> {
        install_once()?;
        if is_ignored(libc::SIGINT) {
            return Ok(Self { receiver: None });
        }

        let (sender, receiver) = std::sync::mpsc::channel();
        #[expect(clippy::disallowed_methods, reason = "this is the place for it")]
        ctrlc::try_set_handler(move || sender.send(()).unwrap_or_default())
            .map_err(io::Error::other)?;
        Ok(Self {
            receiver: Some(receiver),
        })
    }

    /// Waits up to `pause`, and returns whether Ctrl-C was pressed.
    pub(crate) fn wait(&self, pause: std::time::Duration) -> bool {
        let Some(receiver) = &self.receiver else {
            super::clock::pause(pause);
            return false;
        };
        receiver.recv_timeout(pause).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_names_agree() {
        for (sig, _) in Sig::NUMBERS {
            assert_eq!(Sig::from_number(sig.number()), Some(sig));
        }
        assert_eq!(name(Sig::Term.number()), "SIGTERM");
        assert_eq!(name(40), "signal 40");
        assert_eq!(Sig::from_number(libc::SIGKILL), None);
    }
}
