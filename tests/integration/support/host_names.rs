//! Commands that run under a host name of their own. That takes a user namespace, which some
//! systems deny to ordinary users.

use std::cell::Cell;
use std::process::Command;
use std::sync::LazyLock;
use std::thread;

use super::skip::skipped;

thread_local! {
    /// Whether the test on this thread has called [`may_name_hosts`].
    static HAS_ASKED: Cell<bool> = const { Cell::new(false) };
}

/// Returns whether this machine allows `unshare --map-root-user`, and reports a skip if it does not.
pub(crate) fn may_name_hosts() -> bool {
    static IS_ALLOWED: LazyLock<bool> = LazyLock::new(|| {
        let tried = Command::new("unshare")
            .args(["--map-root-user", "--uts", "hostname", "web-1"])
            .output();
        tried.expect("unshare can be started").status.success()
    });

    HAS_ASKED.set(true);
    if !*IS_ALLOWED {
        skipped("no user namespaces");
    }
    *IS_ALLOWED
}

/// Returns the words that run the command after them on a host of this name.
#[track_caller]
pub(crate) fn on_host(name: &str) -> String {
    // Otherwise the test would fail only on other people's machines.
    let is_thread_of_a_test = thread::current().name().is_some();
    assert!(
        HAS_ASKED.get() || !is_thread_of_a_test,
        "a test that names a host has to call may_name_hosts first"
    );

    format!("unshare --map-root-user --uts sh -c 'hostname {name} && exec \"$@\"' -")
}

/// Returns the words that run the command after them as root, on a host with or without `sendmail`.
#[track_caller]
pub(crate) fn on_host_with_mail(name: &str, has_sendmail: bool) -> String {
    let install = if has_sendmail {
        "cp /bin/true /usr/sbin/sendmail"
    } else {
        "true"
    };
    let script = format!("mount -t tmpfs none /usr/sbin && {install} && exec \"$@\"");
    format!("{} unshare --mount sh -c '{script}' -", on_host(name))
}
