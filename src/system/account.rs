//! Turns this process into one of another user, with another environment.

use std::ffi::{CString, OsString};
use std::io;

use nix::libc;
use nix::unistd::{User, initgroups, setgid, setuid};

/// Takes on a user's id and groups for good. Only root can do that.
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
