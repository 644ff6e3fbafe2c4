//! What this machine's BusyBox does with `PATH`, if its crond is the machine's cron.

use std::fs;
use std::path::PathBuf;

use nix::unistd::Pid;

use crate::config;
use crate::crontab::{BusyBoxCron, DEFAULT_PATH, SYSTEM_PATH};
use crate::job::child;
use crate::system::processes;

/// The first version whose crond obeys a `PATH=` line.
const PATH_LINE_SINCE: (u32, u32) = (1, 36);

/// Returns whether the machine's cron is that of BusyBox.
pub(in crate::commands) fn has_busybox() -> bool {
    #[cfg(test)]
    crate::system::simulated::answer!(|_| false);
    program().is_some()
}

fn program() -> Option<PathBuf> {
    let path = fs::canonicalize("/usr/sbin/crond").ok()?;
    path.ends_with("busybox").then_some(path)
}

pub(super) fn inspect() -> BusyBoxCron {
    let program = program();
    let help = program
        .as_ref()
        .and_then(|path| child::output_of(path.to_str()?, &["--help"]));
    let version = help.as_deref().and_then(parse_version);

    let inherited_path = match program.and_then(|_| processes::running_crond()) {
        Some(daemon) => path_of(daemon),
        // In a container, the shell that runs the check goes on to start crond.
        None => config::search_path()
            .and_then(|path| path.into_string().ok())
            .unwrap_or_else(|| DEFAULT_PATH.to_owned()),
    };
    BusyBoxCron {
        obeys_path_line: version.map(|version| version >= PATH_LINE_SINCE),
        inherited_path,
    }
}

/// Reads the version from a text that begins like `BusyBox v1.35.0 (Debian …)`.
fn parse_version(help: &str) -> Option<(u32, u32)> {
    let mut numbers = help.strip_prefix("BusyBox v")?.split(['.', ' ']);
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

/// Returns the `PATH` of a running crond. Only root can read it, so others get the usual one.
fn path_of(daemon: Pid) -> String {
    let environment = fs::read(format!("/proc/{daemon}/environ")).unwrap_or_default();
    environment
        .split(|byte| *byte == 0)
        .find_map(|variable| str::from_utf8(variable.strip_prefix(b"PATH=")?).ok())
        .unwrap_or(SYSTEM_PATH)
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_version_is_read_from_the_first_line_of_the_help() {
        let debian = "BusyBox v1.35.0 (Debian 1:1.35.0-4) multi-call binary.\n";
        let snapshot = "BusyBox v1.37.0.git () multi-call binary.\n";
        assert!(parse_version(debian).is_some_and(|version| version < PATH_LINE_SINCE));
        assert!(parse_version(snapshot).is_some_and(|version| version >= PATH_LINE_SINCE));
        assert_eq!(parse_version(""), None);
    }
}
