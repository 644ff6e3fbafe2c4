//! What a crontab has added to a run's environment, which a rerun by hand would lack.
//!
//! Cron does not mark its jobs, but it starts them with little else than the crontab's variables.

use std::ffi::OsStr;
use std::path::Path;
use std::{env, fs};

use super::environment::Environment;
use crate::crontab::DEFAULT_PATH;
use crate::records::CronEnvironment;

/// The variables that cron, its shell and the usual PAM modules set, and cron's own settings.
const SYSTEM_NAMES: &str = "HOME HOSTNAME LOGNAME PATH SHELL USER \
    CONTENT_TRANSFER_ENCODING CONTENT_TYPE CRON_TZ MAILFROM MAILTO RANDOM_DELAY \
    _ OLDPWD PWD SHLVL \
    DBUS_SESSION_BUS_ADDRESS KRB5CCNAME LANG LANGUAGE MAIL MOTD_SHOWN TEMP TEMPDIR TMP TMPDIR \
    XDG_RUNTIME_DIR XDG_SEAT XDG_VTNR";
const SYSTEM_PREFIXES: [&str; 4] = ["DBLOCK_", "LC_", "SELINUX_", "XDG_SESSION_"];

/// PAM gives the variables of this file to cron's jobs and to each login (pam_env(8)).
const PAM_FILE: &str = "/etc/environment";

/// Returns `None` unless this process seems to be started by cron. The job does not get the
/// `hidden` variables.
pub(crate) fn cron_environment(hidden: &[&str]) -> Option<CronEnvironment> {
    #[cfg(test)]
    crate::system::simulated::answer!(|_| None);

    let environment = Environment::from_process();
    if !looks_like_cron(&environment) {
        return None;
    }

    let path = environment.get("PATH").filter(|path| *path != DEFAULT_PATH);
    let pam_file = fs::read_to_string(PAM_FILE).unwrap_or_default();
    Some(CronEnvironment {
        path: path.map(|path| path.to_string_lossy().into_owned()),
        program: path.and_then(own_program_outside),
        names: added_names(&environment, hidden, &pam_file),
        directory: None,
    })
}

/// A login has `TERM`, systemd sets `INVOCATION_ID`, and a script has a shell within a shell.
fn looks_like_cron(environment: &Environment) -> bool {
    let shell_level = environment.get("SHLVL").and_then(OsStr::to_str);
    environment.get("TERM").is_none()
        && environment.get("INVOCATION_ID").is_none()
        && matches!(shell_level, None | Some("0" | "1"))
}

fn added_names(environment: &Environment, hidden: &[&str], pam_file: &str) -> Vec<String> {
    let mut names: Vec<_> = environment
        .variables
        .iter()
        .map(|(name, value)| (name.to_string_lossy(), value.to_string_lossy()))
        .filter(|(name, _)| !is_system_name(name) && !hidden.contains(&&**name))
        .filter(|(name, value)| !is_assigned_in(pam_file, name, value))
        .map(|(name, _)| name.into_owned())
        .collect();

    names.sort();
    // One more shows that there are too many.
    names.truncate(CronEnvironment::NAMES_MAX + 1);
    names
}

fn is_system_name(name: &str) -> bool {
    SYSTEM_NAMES.split(' ').any(|known| known == name)
        || SYSTEM_PREFIXES.iter().any(|start| name.starts_with(start))
}

fn is_assigned_in(file: &str, name: &str, value: &str) -> bool {
    file.lines()
        .filter_map(|line| line.trim().trim_start_matches("export ").split_once('='))
        .any(|(known, text)| known == name && text.trim_matches(['"', '\'']) == value)
}

/// Returns the full path by which dblock was started, unless a shell finds it in `path`.
fn own_program_outside(path: &OsStr) -> Option<String> {
    if env::split_paths(path).any(|directory| directory.join("dblock").is_file()) {
        return None;
    }

    let program = match env::args_os().next() {
        Some(name) if Path::new(&name).is_absolute() => name.into(),
        _ => env::current_exe().ok()?,
    };
    program.into_os_string().into_string().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn environment(variables: &str) -> Environment {
        let pairs = variables.split(' ').filter_map(|word| word.split_once('='));
        pairs.fold(Environment::default(), |all, (name, value)| {
            all.with(name, value)
        })
    }

    #[test]
    fn logins_services_and_scripts_do_not_look_like_cron() {
        for variables in ["HOME=/root", "SHLVL=0", "SHLVL=1"] {
            assert!(looks_like_cron(&environment(variables)), "{variables}");
        }
        for variables in ["TERM=xterm", "INVOCATION_ID=7", "SHLVL=2"] {
            assert!(!looks_like_cron(&environment(variables)), "{variables}");
        }
    }

    #[test]
    fn only_the_crontabs_names_are_recorded() {
        let all = environment(
            "HOME=/root LANG=C LC_ALL=C MAILTO= XDG_SESSION_ID=7 DBLOCK_URL=x PGPASSWORD=x \
             PROXY=a STAGE=production EMPTY=",
        );
        let pam_file = "export PROXY=\"a\"\nSTAGE=test\n";
        let names = added_names(&all, &["PGPASSWORD"], pam_file);
        assert_eq!(names, ["EMPTY", "STAGE"]);
    }
}
