//! The caller: the identity of this process, and its enclosing jobs.

use std::ffi::OsString;
use std::fmt::Display;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use nix::unistd::{Uid, User};

use super::environment::{secret_values, variable};
use super::sourced::{ConfigError, not_utf8};
use crate::job::lease_file::LeaseReading;
use crate::job::nesting::{self, OuterLease};
use crate::lock::{Claimant, Key, Owner, fit_to_column};
use crate::masking::{line_for_job_id, mask_with_values};
use crate::problem::problem;
use crate::system::shell;
use crate::url::{UrlParts, longest_login, split_scheme};

/// Describes this process for people who read the lock table. `command` is the job's,
/// or empty without a job. In CI, the note defaults to the build's URL.
pub(crate) fn claimant(command: &[OsString], note: Option<String>) -> Claimant {
    let command = masked_command_line(command);

    #[cfg(test)]
    crate::system::simulated::answer!(|host| Claimant {
        host: host.name.clone(),
        pid: 4242,
        user: "deploy".to_owned(),
        command: command.clone(),
        note: note.clone(),
    }
    .fitted());

    let user = name_or_number(nix::unistd::geteuid());
    let host = nix::unistd::gethostname().unwrap_or_default();

    Claimant {
        host: host.to_string_lossy().into_owned(),
        pid: std::process::id(),
        user,
        command,
        note: note.or_else(|| ci_build_url(|name| variable(name)?.into_string().ok())),
    }
    .fitted()
}

/// Like [`claimant`], but the user is the person at the keyboard: whoever has run sudo, or else whoever has logged in.
pub(crate) fn person(command: &[OsString], note: Option<String>) -> Claimant {
    let caller = claimant(command, note);
    #[cfg(test)]
    crate::system::simulated::answer!(|_| caller.clone());

    let user = sudo_user().or_else(login_name).unwrap_or(caller.user);
    Claimant { user, ..caller }.fitted()
}

/// After `sudo -i` and then `sudo -u jobs`, the variable has `root`, which says less than the login.
fn sudo_user() -> Option<String> {
    let name = variable("SUDO_USER")?.to_string_lossy().into_owned();
    Some(name).filter(|name| name != "root")
}

/// Returns the name of the login uid, which su and sudo leave unchanged: see pam_loginuid(8).
fn login_name() -> Option<String> {
    let text = std::fs::read_to_string("/proc/self/loginuid").ok()?;
    // The highest number stands for a process without a login.
    let uid = text.trim().parse().ok().filter(|uid| *uid != u32::MAX)?;
    Some(name_or_number(Uid::from_raw(uid)))
}

/// The packaged program finds names only in /etc/passwd, so an account from LDAP has none.
fn name_or_number(uid: Uid) -> String {
    match User::from_uid(uid) {
        Ok(Some(user)) => user.name,
        _ => uid.to_string(),
    }
}

/// Returns the page of the CI build that these variables describe.
fn ci_build_url(get: impl Fn(&str) -> Option<String>) -> Option<String> {
    let url = github_url(&get)
        .or_else(|| get("CI_JOB_URL"))
        .or_else(|| get("BUILDKITE_BUILD_URL"))
        .or_else(|| get("CIRCLE_BUILD_URL"))
        .or_else(|| jenkins_url(&get))?;
    without_credentials(&url)
}

fn github_url(get: impl Fn(&str) -> Option<String>) -> Option<String> {
    let server = get("GITHUB_SERVER_URL")?;
    let repository = get("GITHUB_REPOSITORY")?;
    let run = get("GITHUB_RUN_ID")?;
    Some(format!("{server}/{repository}/actions/runs/{run}"))
}

fn jenkins_url(get: impl Fn(&str) -> Option<String>) -> Option<String> {
    // Other programs use the name BUILD_URL too, so it counts only beside JENKINS_URL.
    get("JENKINS_URL")?;
    get("BUILD_URL")
}

/// Returns a web address without its login, query and fragment, any of which may hold a secret.
fn without_credentials(url: &str) -> Option<String> {
    let (scheme, rest) = split_scheme(url)?;
    let before_fragment = rest.split('#').next()?;
    let UrlParts {
        authority,
        hosts,
        path,
        ..
    } = UrlParts::parse(before_fragment);

    // An `@` further on may end a password that contains a `/`, `?` or `#`.
    let may_leak =
        longest_login(rest.as_bytes()).is_some_and(|longest| longest.len() >= authority.len());
    if !["http", "https"].contains(&scheme) || may_leak {
        return None;
    }
    Some(format!("{scheme}://{hosts}{path}"))
}

/// Returns a command in the form from which all versions compute the checksums that identify a job.
/// It may contain secrets that [`claimant`] masks.
pub(crate) fn command_for_job_id(command: &[OsString]) -> String {
    line_for_job_id(&to_lossy_strings(command))
}

/// Returns a text that tells this machine from its clones, until it is restarted. A clone often
/// keeps the machine id, and containers share the boot id.
pub(crate) fn machine_fingerprint() -> String {
    #[cfg(test)]
    crate::system::simulated::answer!(|host| host.machine.clone());

    let files = ["/proc/sys/kernel/random/boot_id", "/etc/machine-id"];
    let ids = files.map(|file| std::fs::read_to_string(file).unwrap_or_default());
    ids.concat()
}

/// Returns the working directory, if it still exists and its path is UTF-8. Prefers the shell's
/// `PWD`, so that a symbolic link such as `/srv/current` is not resolved.
pub(crate) fn working_directory() -> Option<String> {
    #[cfg(test)]
    crate::system::simulated::answer!(|_| Some("/srv".to_owned()));

    if let Some(pwd) = variable("PWD")
        && let Ok(name) = pwd.into_string()
        && names_working_directory(&name)
    {
        return Some(name);
    }
    let resolved = std::env::current_dir().ok()?;
    resolved.into_os_string().into_string().ok()
}

/// Returns whether `cd` with this name leads here, also in another process. `PWD` may say anything:
/// most programs that change the directory leave it as it was.
fn names_working_directory(name: &str) -> bool {
    let path = Path::new(name);
    // The shell and the kernel disagree about `..` after a link.
    let has_dots = name.split('/').any(|part| [".", ".."].contains(&part));
    let is_of_one_process = path.starts_with("/proc") || path.starts_with("/dev/fd");
    if !path.is_absolute() || has_dots || is_of_one_process {
        return false;
    }

    match (path.metadata(), Path::new(".").metadata()) {
        (Ok(named), Ok(own)) => (named.dev(), named.ino()) == (own.dev(), own.ino()),
        _ => false,
    }
}

/// Returns whether [`claimant`] records a command unchanged: not truncated, not masked, and with
/// its newlines.
pub(crate) fn is_command_recorded_unchanged(command: &[OsString]) -> bool {
    let mut words = Vec::new();
    for word in command {
        let Some(text) = word.to_str() else {
            return false;
        };
        words.push(shell::quote(text));
    }
    words.join(" ") == fit_to_column(&masked_command_line(command))
}

/// Returns a command line that a shell splits into these words, without their passwords.
fn masked_command_line(words: &[OsString]) -> String {
    let masked = mask_with_values(&to_lossy_strings(words), &secret_values());
    let quoted: Vec<_> = masked.iter().map(|word| shell::quote(word)).collect();
    quoted.join(" ")
}

fn to_lossy_strings(words: &[OsString]) -> Vec<String> {
    words
        .iter()
        .map(|word| word.to_string_lossy().into_owned())
        .collect()
}

/// Returns the key and owner of the job that this process runs in.
pub(crate) fn surrounding_lease() -> Result<(Key, Owner), ConfigError> {
    let key = parse_job_variable("DBLOCK_KEY", |text| Key::new(text))?;
    let owner = parse_job_variable("DBLOCK_OWNER", str::parse)?;
    Ok((key, owner))
}

fn parse_job_variable<T, E: Display>(
    name: &str,
    parse: fn(&str) -> Result<T, E>,
) -> Result<T, ConfigError> {
    let missing = "not inside a job started by 'dblock run' (DBLOCK_KEY and DBLOCK_OWNER are not \
        set): pass --key and --owner";
    let value = variable(name).ok_or_else(|| ConfigError::Usage(missing.into()))?;
    let text = value.to_str().ok_or_else(|| not_utf8(name))?;
    parse(text).map_err(|why| ConfigError::Config(problem!("{name} is invalid: {why}")))
}

/// Returns the leases that the enclosing jobs hold or have held, the outermost first.
pub(crate) fn outer_leases() -> Result<Vec<OuterLease>, ConfigError> {
    let mut outers = match variable("DBLOCK_HELD") {
        None => Vec::new(),
        Some(text) if text.len() > HELD_MAX => {
            return Err(ConfigError::Config(problem!(
                "jobs are nested too deeply: DBLOCK_HELD is longer than {HELD_MAX} bytes"
            )));
        }
        Some(text) => text
            .to_str()
            .and_then(nesting::decode)
            .ok_or_else(|| ConfigError::Config("DBLOCK_HELD is invalid".into()))?,
    };

    // A caller may have passed on `DBLOCK_KEY` and `DBLOCK_OWNER` without `DBLOCK_HELD`.
    if let Ok((key, owner)) = surrounding_lease()
        && !outers.iter().any(|outer| outer.owner == owner)
    {
        outers.push(OuterLease {
            key,
            owner,
            place: None,
        });
    }
    Ok(outers)
}

/// The variable with the owner ids of the enclosing pauses, separated by spaces.
const PAUSES: &str = "DBLOCK_PAUSES";

/// Returns the owner id of each `dblock block` whose command this process is part of.
pub(crate) fn enclosing_pauses() -> Vec<Owner> {
    let text = variable(PAUSES).unwrap_or_default();
    text.to_string_lossy()
        .split(' ')
        .flat_map(str::parse)
        .collect()
}

/// Returns the variable for the command of a pause.
pub(crate) fn pause_variable(own: &Owner) -> (String, String) {
    let enclosing = enclosing_pauses();
    let ids: Vec<_> = enclosing.iter().chain([own]).map(Owner::as_str).collect();
    (PAUSES.to_owned(), ids.join(" "))
}

/// Returns the TTL of the innermost run that encloses this process. A run that is over does not
/// count, although a daemon that it has started still has its variables.
pub(crate) fn enclosing_ttl() -> Option<Duration> {
    for outer in outer_leases().ok()?.iter().rev() {
        match outer.place.map(|place| place.read(&outer.owner)) {
            Some(LeaseReading::Held(facts, _)) => return Some(facts.ttl),
            Some(LeaseReading::Not(_)) => {}
            // Another user, or a process in a container, cannot read the lease file.
            Some(LeaseReading::Unreadable(_)) | None => {
                let millis = variable("DBLOCK_TTL_MS")?.to_str()?.parse().ok()?;
                return Some(Duration::from_millis(millis));
            }
        }
    }
    None
}

/// Longest `DBLOCK_HELD`, in bytes: about seventy leases. It must fit in one message to the guard.
const HELD_MAX: usize = 8 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    fn url_in(variables: &str) -> Option<String> {
        ci_build_url(|wanted| {
            let mut pairs = variables.split(' ').filter_map(|word| word.split_once('='));
            Some(pairs.find(|(name, _)| *name == wanted)?.1.to_owned())
        })
    }

    #[test]
    fn each_ci_system_has_a_build_url() {
        let github = "GITHUB_SERVER_URL=https://ci.test GITHUB_REPOSITORY=a/b GITHUB_RUN_ID=7";
        let url = url_in(github);
        assert_eq!(url.as_deref(), Some("https://ci.test/a/b/actions/runs/7"));
        for name in [
            "CI_JOB_URL",
            "BUILDKITE_BUILD_URL",
            "CIRCLE_BUILD_URL",
            "JENKINS_URL=x BUILD_URL",
        ] {
            let url = url_in(&format!("{name}=http://ci.test:8080/7/"));
            assert_eq!(url.as_deref(), Some("http://ci.test:8080/7/"), "{name}");
        }
        for other in ["", "BUILD_URL=https://ci.test/7", "GITHUB_RUN_ID=7"] {
            assert_eq!(url_in(other), None, "{other}");
        }
    }

    #[test]
    fn a_build_url_has_no_credentials() {
        for (given, stored) in [
            ("https://me:p@ss@ci.test/7", Some("https://ci.test/7")),
            ("https://token@ci.test", Some("https://ci.test")),
            ("https://ci.test/7?token=x#y", Some("https://ci.test/7")),
            ("https://me:pa/ss@ci.test/7", None),
            ("https://me:pa?ss@ci.test/7", None),
            ("https://me:pa#ss@ci.test/7", None),
            ("https://@ci.test/", Some("https://ci.test/")),
            ("https:///@", None),
            ("me:pass@ci.test/7", None),
        ] {
            assert_eq!(without_credentials(given).as_deref(), stored, "{given}");
        }
    }

    #[test]
    fn commands_are_quoted_as_one_would_type_them() {
        let words = ["sh", "-c", "echo it's", ""].map(OsString::from);
        assert_eq!(masked_command_line(&words), r"sh -c 'echo it'\''s' ''");
    }
}
