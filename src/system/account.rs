//! Switches this process to another user and another environment.

use std::ffi::{CString, OsString};
use std::io;

use nix::libc;
use nix::unistd::{User, initgroups, setgid, setuid};

/// Permanently switches to a user's id and groups. Requires root.
pub(crate) fn become_user(user: &User) -> io::Result<()> {
    initgroups(&CString::new(&*user.name)?, user.gid)?;
    setgid(user.gid)?;
    Ok(setuid(user.uid)?)
}

/// Replaces all variables. Call it while there is one thread.
#[expect(unsafe_code, reason = "another thread might read the environment")]
pub(crate) fn replace_environment(variables: &[(&str, OsString)]) {
    // SAFETY: there is no other thread.
    unsafe { libc::clearenv() };
    for (name, value) in variables.iter().filter(|(name, _)| !name.is_empty()) {
        // SAFETY: there is no other thread.
        unsafe { std::env::set_var(name, value) };
    }
}
