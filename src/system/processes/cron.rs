//! Finds cron's daemon among the processes.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::sync::LazyLock;

use nix::unistd::Pid;

use super::tree::{Entry, all_processes, ancestry};

/// Returns whether cron started this process for an `@reboot` line, which it runs as soon as it
/// has started itself.
pub(crate) fn is_reboot_job() -> bool {
    #[cfg(test)]
    crate::system::simulated::answer!(|_| false);
    /// Five seconds, in the clock ticks of `/proc`.
    const REBOOT_WINDOW_TICKS: u64 = 500;

    let ancestry: Vec<Entry> = ancestry().collect();
    // Cron forks for each job, so the daemon is the topmost process of that name.
    let Some([child, daemon]) = ancestry.windows(2).rfind(|pair| is_cron(&pair[1])) else {
        return false;
    };
    child.started.saturating_sub(daemon.started) <= REBOOT_WINDOW_TICKS
}

/// Returns whether any terminal on this process's streams comes from cron, so that nobody is sitting
/// at it. BusyBox's `crond -f` hands its own streams on to the jobs.
pub(crate) fn has_terminal_from_cron() -> bool {
    static ANSWER: LazyLock<bool> = LazyLock::new(|| {
        let mut ancestry = ancestry();
        let (Some(own), Some(daemon)) = (ancestry.next(), ancestry.find(is_cron)) else {
            return false;
        };
        // A job may open a terminal for a person, as a web console that `@reboot` starts does.
        let is_opened_by_job = own.has_terminal && !daemon.has_terminal;
        !is_opened_by_job
    });
    *ANSWER
}

/// Returns the cron daemon, if one is running. Those of containers on this host do not count.
pub(crate) fn running_crond() -> Option<Pid> {
    let mounts_of = |process: &str| fs::read_link(format!("/proc/{process}/ns/mnt")).ok();
    let own_mounts = mounts_of("self");
    let is_elsewhere = |entry: &Entry| {
        mounts_of(&entry.pid.to_string()).is_some_and(|mounts| Some(mounts) != own_mounts)
    };

    all_processes()
        .find(|entry| is_cron(entry) && !entry.is_dead() && !is_elsewhere(entry))
        .map(|entry| entry.pid)
}

fn is_cron(entry: &Entry) -> bool {
    entry.has_name(c"cron")
        || entry.has_name(c"crond")
        || (entry.has_name(c"busybox") && runs_crond_applet(entry.pid))
}

/// Returns whether a process was started as `busybox crond`.
fn runs_crond_applet(pid: Pid) -> bool {
    let arguments = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let applet = arguments.split(|byte| *byte == 0).nth(1);
    applet.is_some_and(|name| Path::new(OsStr::from_bytes(name)).ends_with("crond"))
}
