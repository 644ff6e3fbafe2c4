//! What the conversion and the check need to know about the machine.

use super::read::job_line::{DEFAULT_PATH, DEFAULT_SHELL, JobLine};
use super::read::launch::Launch;
use super::read::table::NameLookup;
use crate::cli::CrontabFormat as Format;

pub(crate) trait CronHost: NameLookup {
    fn name(&self) -> &str;

    /// Returns whether the machine's cron is Debian's, or would be once it is installed.
    fn has_debian_cron(&self) -> bool;

    /// Returns whether the machine has the program through which cron sends mail.
    fn can_send_mail(&self) -> bool;

    /// Returns how BusyBox's crond would behave on this machine.
    fn busybox(&self) -> &BusyBoxCron;

    /// Returns whether a shell is dash, as /bin/sh is on Debian.
    fn is_dash(&self, shell: &str, path: &str) -> bool;

    /// Returns the beginning of a text file that a line names, given the line's user and `PATH`. A
    /// `user` of `None` means the current user.
    fn read_script(&self, file: &str, user: Option<&str>, path: &str) -> Option<String>;

    /// Returns why a line's user cannot read the password file that the line needs, given the
    /// password file and the configuration file that it names.
    fn why_password_is_unreadable(
        &self,
        launch: &Launch<'_>,
        password_file: Option<&str>,
        config_file: Option<&str>,
    ) -> Option<String>;

    /// Returns the configuration file to advise for a line's user: one that the line will read, and
    /// if possible one that the current user can write.
    fn file_for_settings(&self, user: Option<&str>) -> &'static str;

    /// Returns what a run would make of its settings. It connects to nothing.
    fn store_setting(&self, launch: &Launch<'_>) -> StoreSetting;

    /// Returns why the configuration file makes a run with these options fail, if the file can be read.
    fn why_settings_fail(&self, launch: &Launch<'_>, options: &[String]) -> Option<String>;

    /// Returns whether the configuration file gives a key any of these options.
    fn has_any_default(&self, launch: &Launch<'_>, key: &str, options: &[&str]) -> bool;
}

pub(crate) struct BusyBoxCron {
    /// Whether it obeys a `PATH=` line in a crontab. `None` if its version is unknown.
    pub obeys_path_line: Option<bool>,
    /// Its own `PATH`, which the jobs get otherwise.
    pub inherited_path: String,
}

impl BusyBoxCron {
    /// Returns the `PATH` of a job, given the value that its crontab sets.
    pub(crate) fn path_of_job<'a>(&'a self, path_line: Option<&'a str>) -> &'a str {
        path_line
            .filter(|_| self.obeys_path_line != Some(false))
            .unwrap_or(&self.inherited_path)
    }
}

/// Returns the `PATH` with which cron starts a job.
pub(super) fn path_of_job<'a>(job: &'a JobLine<'_>, host: &'a dyn CronHost) -> &'a str {
    match job.format {
        Format::Busybox => host.busybox().path_of_job(job.variable("PATH")),
        Format::User | Format::System => job.path(),
    }
}

/// Returns whether cron is certain to find a program by its name. BusyBox's own `PATH` does not
/// count, because crond may get a different one the next time it is started.
pub(super) fn always_finds_program(job: &JobLine<'_>, name: &str, host: &dyn CronHost) -> bool {
    let is_in_path_line = host.finds_program(name, job.path());
    if job.format != Format::Busybox {
        return is_in_path_line;
    }

    match host.busybox().obeys_path_line {
        Some(true) => is_in_path_line,
        Some(false) | None => is_in_path_line && host.finds_program(name, DEFAULT_PATH),
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StoreSetting {
    /// No source names a store.
    Missing,
    /// The run would end with this usage error.
    Refused(String),
    /// The settings cannot be read from here.
    Unknown,
    /// There is a store, and the job would not get these variables.
    Found {
        hidden: &'static [&'static str],
        has_password_command: bool,
    },
}

/// Returns the crontab's password variable that dblock would use itself and withhold from the job.
/// If the store's settings are unknown, every password variable counts as withheld.
pub(super) fn withheld_password<'a>(launch: &Launch<'a>, host: &dyn CronHost) -> Option<&'a str> {
    launch
        .password_variables()
        .into_iter()
        .find(|name| is_withheld_from_job(name, launch, host))
}

fn is_withheld_from_job(variable: &str, launch: &Launch<'_>, host: &dyn CronHost) -> bool {
    match host.store_setting(launch) {
        StoreSetting::Found { hidden, .. } => hidden.contains(&variable),
        StoreSetting::Missing | StoreSetting::Refused(_) | StoreSetting::Unknown => true,
    }
}

/// Why a command of plain words needs its shell all the same.
#[derive(Clone, Copy)]
pub(super) struct ShellRequirement {
    /// What the program is.
    pub what: &'static str,
    /// Whether the command is known to go wrong without the shell.
    pub is_certain: bool,
}

/// Parts of a script that /bin/sh need not understand.
const BASHISMS: [&str; 16] = [
    "[[",
    "<<<",
    "<(",
    "&>",
    "=(",
    " == ",
    "$'",
    "BASH",
    "RANDOM",
    "declare ",
    "echo -e",
    "function ",
    "let ",
    "pipefail",
    "shopt ",
    "source ",
];

/// Returns why a program of a job needs the job's shell, if it does.
pub(super) fn shell_requirement(
    job: &JobLine<'_>,
    program: &str,
    host: &dyn CronHost,
) -> Option<ShellRequirement> {
    // A shell interprets a script without a `#!` line itself. Without the shell, glibc falls back
    // on /bin/sh, and musl has no fallback.
    let has_fallback = cfg!(target_env = "gnu");
    let falls_back_on_same_shell = has_fallback && job.shell() == DEFAULT_SHELL;
    if !falls_back_on_same_shell
        && let Some(text) = host.read_script(program, job.user, job.path())
        && !text.starts_with("#!")
    {
        return Some(ShellRequirement {
            what: "a script without a '#!' line",
            is_certain: !has_fallback || BASHISMS.iter().any(|form| text.contains(form)),
        });
    }

    let bash_env = host.read_script(job.variable("BASH_ENV")?, job.user, job.path())?;
    if bash_env.lines().any(|line| defines_function(line, program)) {
        return Some(ShellRequirement {
            what: "a function defined in BASH_ENV",
            is_certain: true,
        });
    }
    None
}

fn defines_function(line: &str, name: &str) -> bool {
    line.trim_start()
        .trim_start_matches("function ")
        .strip_prefix(name)
        .is_some_and(|rest| rest.trim_start().starts_with(['(', '{']))
}
