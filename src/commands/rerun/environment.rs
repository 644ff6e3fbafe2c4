//! The variables that cron gives to a job.

use std::ffi::OsString;
use std::fs;
use std::os::unix::ffi::OsStringExt as _;

use anyhow::Error;

use super::crontabs::{Cron, account_of};
use super::search::Found;
use crate::system::processes;

/// Cron reads these through pam_env(8).
const PAM_FILES: [&str; 2] = ["/etc/environment", "/etc/default/locale"];

/// Returns the whole environment of an entry. Of two values for one name, the later counts.
pub(super) fn variables_of(found: &Found) -> Result<Vec<(String, OsString)>, Error> {
    let mut variables = Vec::new();
    for file in PAM_FILES {
        let bytes = fs::read(file).unwrap_or_default();
        variables.extend(parse_pam_file(&String::from_utf8_lossy(&bytes)));
    }

    let mut own = Vec::new();
    if inherits_path()
        && let Some((_, path)) = variables.iter().rfind(|(name, _)| name == "PATH")
    {
        own.push(("PATH", path.clone()));
    }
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

/// Returns whether cron leaves `PATH` to `/etc/environment`, as Ubuntu's does with its option `-P`.
fn inherits_path() -> bool {
    let Some(daemon) = processes::running_crond() else {
        return false;
    };
    let arguments = fs::read(format!("/proc/{daemon}/cmdline")).unwrap_or_default();
    arguments.split(|byte| *byte == 0).any(|word| word == b"-P")
}

fn parse_pam_file(text: &str) -> Vec<(String, OsString)> {
    let mut variables = Vec::new();
    for line in text.lines() {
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
