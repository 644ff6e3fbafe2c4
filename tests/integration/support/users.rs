//! Calls as another user: an ordinary one, and programs that become root.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU32, Ordering};

use nix::unistd::geteuid;

use super::dblock::Dblock;
use super::store::TestStore;

static USERS: AtomicU32 = AtomicU32::new(0);

/// Returns the prefix of a call by an ordinary user that has no other processes; the command
/// follows.
///
/// The user has root's file access, so that it finds the program and the store, and no other
/// privilege. Fails unless the tests run as root.
pub(crate) fn as_a_user(store: &TestStore<'_>) -> Result<Dblock, String> {
    if !geteuid().is_root() {
        return Err("only root can be somebody else".to_owned());
    }
    // Unassigned ids, which differ between concurrent runs.
    let number = std::process::id() % 1000 * 10 + USERS.fetch_add(1, Ordering::Relaxed) % 10;
    let user = (45_000 + number).to_string();
    let call = store.shell("exec \"$@\"");
    Ok(call
        .args(["sh", "setpriv", "--reuid", &user, "--regid", &user])
        .args(["--clear-groups", "--inh-caps", "-all,+dac_override"])
        .args(["--ambient-caps", "-all,+dac_override"]))
}

/// Returns a copy of a program that runs as root, whoever starts it.
pub(crate) fn set_user_id_root(store: &TestStore<'_>, program: &str) -> Result<PathBuf, String> {
    if !geteuid().is_root() {
        return Err("only root can make a program that runs as root".to_owned());
    }
    let copy = store.file("runs-as-root");
    fs::copy(program, &copy).map_err(|error| format!("{program}: {error}"))?;
    let mode = fs::Permissions::from_mode(0o4755);
    fs::set_permissions(&copy, mode).map_err(|error| error.to_string())?;
    Ok(copy)
}
