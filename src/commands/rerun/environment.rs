//! The variables that cron gives to a job.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt as _;

use anyhow::Error;

use super::crontabs::account_of;
use super::search::Found;
use crate::crontab::{Cron, SYSTEM_PATH};
use crate::system::processes;

/// Cron reads these through pam_env(8).
const PAM_FILES: [&str; 2] = ["/etc/environment", "/etc/default/locale"];

/// systemd gives these variables to cronie, which passes them on.
const LOCALE_FILE: &str = "/etc/locale.conf";

/// That of cronie 1.7. Older versions have only the first two directories.
const CRONIE_PATH: &str = "/usr/bin:/bin:/usr/sbin:/sbin";

/// Returns the whole environment of an entry. Of two values for one name, the later counts.
pub(super) fn variables_of(found: &Found) -> Result<Vec<(String, OsString)>, Error> {
    #[cfg(test)]
    crate::system::simulated::answer!(|_| Ok(Vec::new()));

    let mut variables: Vec<_> = PAM_FILES.into_iter().flat_map(read_variables).collect();
    if found.cron == Cron::Cronie {
        variables.extend(read_variables(LOCALE_FILE));
    }

    let path_from_pam = variables.iter().rfind(|(name, _)| name == "PATH");
    let path = match (found.cron, inherits_path()) {
        (Cron::Debian, false) => None,
        (Cron::Debian, true) => path_from_pam.map(|(_, path)| path.clone()),
        (Cron::Cronie, false) => Some(CRONIE_PATH.into()),
        (Cron::Cronie, true) => Some(SYSTEM_PATH.into()),
    };
    let mut own = Vec::from_iter(path.map(|path| ("PATH", path)));
    for (name, value) in &found.entry.variables {
        // Debian's cron removes trailing blanks even from a value in quotes.
        let value = match found.cron {
            Cron::Debian => value.trim_end_matches([' ', '\t']),
            Cron::Cronie => value,
        };
        own.push((name, OsString::from_vec(found.crontab.input.encode(value)?)));
    }
    // A crontab cannot change these.
    own.push(("LOGNAME", found.user.name.clone().into()));
    if found.cron == Cron::Cronie {
        own.push(("USER", found.user.name.clone().into()));
    }

    let of_cron = account_of(&found.user).variables(own);
    variables.extend(of_cron.into_iter().map(|(name, it)| (name.to_owned(), it)));
    Ok(variables)
}

/// Returns whether cron has the option `-P`. Ubuntu's then leaves `PATH` to `/etc/environment`, and cronie passes
/// on its own.
fn inherits_path() -> bool {
    let Some(daemon) = processes::running_crond() else {
        return false;
    };
    let arguments = fs::read(format!("/proc/{daemon}/cmdline")).unwrap_or_default();
    arguments.split(|byte| *byte == 0).any(|word| word == b"-P")
}

fn read_variables(file: &str) -> Vec<(String, OsString)> {
    let bytes = fs::read(file).unwrap_or_default();
    let mut variables = Vec::new();
    for line in String::from_utf8_lossy(&bytes).lines() {
        let line = line.split('#').next().unwrap_or_default().trim_start();
        let line = line.strip_prefix("export ").unwrap_or(line);
        if let Some((name, value)) = line.split_once('=')
            && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
        {
            let value = match value.strip_prefix(['"', '\'']) {
                Some(quoted) => quoted.strip_suffix(['"', '\'']).unwrap_or(quoted),
                None => value,
            };
            variables.push((name.to_owned(), value.into()));
        }
    }
    variables
}
