//! The state in which this process was started, recorded before Rust's runtime
//! changes it.
//!
//! The runtime ignores SIGPIPE, and opens `/dev/null` for each standard descriptor
//! that is closed. The job would inherit both, but it must find everything as it
//! would without dblock. And a command whose purpose is its output must know that
//! nobody can read it. So a function in `.init_array`, which the loader calls before
//! `main`, records the state.

use std::ffi::CStr;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use std::{env, io, slice};

use nix::libc;
use nix::sys::resource::{Resource, getrlimit, rlim_t, setrlimit};

use crate::system::disposition::{is_ignored, set_ignored};

static CLOSED_STREAMS: AtomicU8 = AtomicU8::new(0);
static PIPE_IGNORED: AtomicBool = AtomicBool::new(false);
static FILE_SIZE_IGNORED: AtomicBool = AtomicBool::new(false);

#[used]
#[expect(unsafe_code, reason = "there is no safe way to run before the runtime")]
// SAFETY: the section holds pointers to functions of this type (System V ABI,
// "Initialization and Termination Functions"); the function only makes system
// calls and stores to atomics, and needs nothing that is set up later.
#[unsafe(link_section = ".init_array")]
static RECORD: extern "C" fn() = record;

#[expect(unsafe_code, reason = "the descriptors may be closed")]
extern "C" fn record() {
    for descriptor in 0..3 {
        // SAFETY: F_GETFD takes no argument and changes nothing.
        if unsafe { libc::fcntl(descriptor, libc::F_GETFD) } == -1 {
            CLOSED_STREAMS.fetch_or(1 << descriptor, Ordering::Relaxed);
        }
    }
    PIPE_IGNORED.store(is_ignored(libc::SIGPIPE), Ordering::Relaxed);
    FILE_SIZE_IGNORED.store(is_ignored(libc::SIGXFSZ), Ordering::Relaxed);
}

/// Returns whether a standard descriptor (0, 1 or 2) was closed at the start.
#[must_use]
pub(crate) fn was_closed(descriptor: u8) -> bool {
    CLOSED_STREAMS.load(Ordering::Relaxed) & (1 << descriptor) != 0
}

/// Returns whether SIGPIPE was ignored at the start.
#[must_use]
pub(crate) fn pipe_was_ignored() -> bool {
    PIPE_IGNORED.load(Ordering::Relaxed)
}

/// Returns whether SIGXFSZ was ignored at the start.
#[must_use]
pub(crate) fn file_size_was_ignored() -> bool {
    FILE_SIZE_IGNORED.load(Ordering::Relaxed)
}

/// The soft and the hard limit for core files at the start, which dblock changes for
/// itself.
static CORE_LIMITS: OnceLock<(rlim_t, rlim_t)> = OnceLock::new();

/// Keeps this process's memory out of core files, because it contains passwords. With
/// a limit of one byte the kernel writes none, neither to a file nor to a program in
/// `core_pattern`, which a limit of zero does not prevent (core(5)). If the hard
/// limit is zero, only root can set this limit; such a program receives the zero and
/// should respect it. `PR_SET_DUMPABLE` would protect more, but then the job could
/// not read the state of its lease.
pub(crate) fn prevent_core_dumps() {
    if let Ok((soft, hard)) = getrlimit(Resource::RLIMIT_CORE)
        && soft != 1
        && setrlimit(Resource::RLIMIT_CORE, 1, hard.max(1)).is_ok()
    {
        // This function runs once, at the start.
        CORE_LIMITS.set((soft, hard)).ok();
    }
}

/// Restores the original SIGPIPE and SIGXFSZ dispositions and core file limits, in a child
/// between fork and exec. Async-signal-safe.
pub(crate) fn restore_signals_and_core_limit() -> io::Result<()> {
    set_ignored(libc::SIGPIPE, pipe_was_ignored())?;
    set_ignored(libc::SIGXFSZ, file_size_was_ignored())?;
    if let Some((soft, hard)) = CORE_LIMITS.get() {
        setrlimit(Resource::RLIMIT_CORE, *soft, *hard)?;
    }
    Ok(())
}

/// Changes the command line that ps(1) and pkill(1) show for this process. Its length
/// stays the same.
#[expect(unsafe_code, reason = "the kernel shows the memory where it is")]
pub(crate) fn change_command_line(change: impl FnOnce(&mut [u8])) {
    unsafe extern "C" {
        /// The first argument, in the C libraries of Linux.
        static program_invocation_name: *mut u8;
    }
    static LENGTH: OnceLock<usize> = OnceLock::new();
    // Measured once, because a changed line may have its zeros elsewhere.
    let length = LENGTH.get_or_init(|| env::args_os().map(|arg| arg.len() + 1).sum());
    if *length > 0 {
        // SAFETY: the kernel puts the arguments there, one after the other, each ended by a
        // zero (execve(2)). They may be changed, and nobody else reads them now.
        change(unsafe { slice::from_raw_parts_mut(program_invocation_name, *length) });
    }
}

/// Sets this process's name and command line, truncated to the original length.
pub(crate) fn rename_process(name: &CStr) {
    nix::sys::prctl::set_name(name).ok();
    change_command_line(|line| {
        line.fill(0);
        for (place, byte) in line.iter_mut().zip(name.to_bytes()) {
            *place = *byte;
        }
        // Marks that the line ends with the name, as setproctitle(3) does.
        if let Some(last) = line.last_mut() {
            *last = b'.';
        }
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_found() {
        let shown = std::fs::read("/proc/self/cmdline").expect("the kernel shows it");
        change_command_line(|line| assert_eq!(line, shown));
    }
}
