//! The findings about the configuration file. They are at most warnings, because scripts rely on
//! the exit status, which has never depended on them.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::commands::shared::settings_check::settings_errors_for_all_keys;
use crate::config::{ConfigError, SYSTEM_FILE, Sources};
use crate::store::Finding;
use crate::system::shell::quote;

const SETTINGS: &str = "settings";

pub(super) fn findings(sources: &Sources, has_login: bool) -> Result<Vec<Finding>, ConfigError> {
    let file = sources.file()?;
    let mut findings: Vec<_> = config_file_finding(file.path()).into_iter().collect();
    findings.extend(check_file_permissions(file.path()));
    if has_login {
        findings.extend(check_overridden_password_file(sources));
    }
    findings.extend(check_fallback_store(sources));

    for why in settings_errors_for_all_keys(sources) {
        findings.push(Finding::warning(
            SETTINGS,
            why,
            "'dblock run' will reject these settings and will not start the job",
            "correct the file, and run 'dblock doctor' again",
        ));
    }
    Ok(findings)
}

fn config_file_finding(path: &Path) -> Option<Finding> {
    if path.as_os_str().is_empty() {
        return None;
    }

    let seen =
        hidden_system_file_note(path).unwrap_or_else(|| format!("read from {}", path.display()));
    Some(Finding::fine(SETTINGS, seen))
}

/// Says that a file was read in place of the one for all users, if that exists too.
pub(super) fn hidden_system_file_note(path: &Path) -> Option<String> {
    let system_file = fs::canonicalize(SYSTEM_FILE).ok()?;
    if fs::canonicalize(path).ok()? == system_file {
        return None;
    }

    let path = path.display();
    Some(format!("read from {path}, so {SYSTEM_FILE} is ignored"))
}

/// The settings have been read, so a `password-file` that cannot be read was overridden.
fn check_overridden_password_file(sources: &Sources) -> Option<Finding> {
    let problem = sources.check_password_file().err()?.problem().what();

    Some(Finding::warning(
        SETTINGS,
        problem,
        "you use another password, but cron's jobs may need this file",
        "make sure that the user who runs the jobs can read the file",
    ))
}

fn check_fallback_store(sources: &Sources) -> Option<Finding> {
    let fallback = sources.conflicting_fallback_store()?;
    Some(Finding::warning(
        SETTINGS,
        format!("DBLOCK_URL overrides a different store ({fallback})"),
        "a job does not inherit DBLOCK_URL, so a 'dblock run' inside a job exits with 78",
        "if you nest runs, add --pass-credentials to the outer one",
    ))
}

fn check_file_permissions(path: &Path) -> Option<Finding> {
    // `--config /dev/null` is a way to have no settings.
    let metadata = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
    if metadata.permissions().mode() & 0o002 == 0 {
        return None;
    }

    let path = path.to_string_lossy();
    Some(Finding::warning(
        SETTINGS,
        format!("every user can write to {path}"),
        "any user could add a command to the file, and dblock would run it as the user who runs \
         the jobs",
        format!("chmod o-w {}", quote(&path)),
    ))
}
