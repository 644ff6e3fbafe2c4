//! Signal dispositions (sigaction(2)). All functions are async-signal-safe.

#![expect(
    unsafe_code,
    reason = "nix knows no real-time signals or plain queries"
)]

use std::{io, mem, ptr};

use nix::errno::Errno;
use nix::libc::{self, sigaction};

pub(super) fn is_ignored(number: i32) -> bool {
    swap_action(number, None).is_ok_and(|action| action.sa_sigaction == libc::SIG_IGN)
}

/// Ignores a signal or gives it its default action, and returns the previous action.
pub(super) fn set_ignored(number: i32, ignored: bool) -> io::Result<sigaction> {
    // SAFETY: all zeroes is a valid `sigaction`: the default one.
    let mut action: sigaction = unsafe { mem::zeroed() };
    if ignored {
        action.sa_sigaction = libc::SIG_IGN;
    }
    swap_action(number, Some(&action))
}

/// Calls `send` with the signal temporarily reset to its default action.
pub(super) fn send_with_default_action(number: i32, send: fn(i32)) {
    let previous = set_ignored(number, false).ok();
    send(number);
    swap_action(number, previous.as_ref()).ok();
}

fn swap_action(number: i32, new: Option<&sigaction>) -> io::Result<sigaction> {
    let new = new.map_or(ptr::null(), ptr::from_ref);
    // SAFETY: all zeroes is a valid `sigaction`. `new` is null, has no handler, or is what
    // an earlier call returned.
    unsafe {
        let mut old = mem::zeroed();
        Errno::result(libc::sigaction(number, new, &raw mut old))?;
        Ok(old)
    }
}
