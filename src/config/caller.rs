//! The caller: the identity of this process, and its enclosing jobs.

use std::ffi::OsString;
use std::fmt::Display;

use super::environment::variable;
use super::masking::Masker;
use super::sourced::{ConfigError, not_utf8};
use crate::job::nesting::{self, Outer};
use crate::lock::{Claimant, Key, Owner};
use crate::system::shell;

/// Describes this process for people who read the lock table. `command` is the job's,
/// or empty without a job.
pub(crate) fn claimant(command: &[OsString], note: Option<String>) -> Claimant {
    let uid = nix::unistd::geteuid();
    let user = nix::unistd::User::from_uid(uid).ok().flatten();
    let host = nix::unistd::gethostname().unwrap_or_default();
    Claimant {
        host: host.to_string_lossy().into_owned(),
        pid: std::process::id(),
        user: user.map_or_else(|| uid.to_string(), |user| user.name),
        command: quote(command),
        note,
    }
    .fitted()
}

/// Returns the working directory, if it still exists and its name is text.
pub(crate) fn directory() -> Option<String> {
    std::env::current_dir()
        .ok()?
        .into_os_string()
        .into_string()
        .ok()
}

/// Returns a command line that a shell splits into these words, without their passwords.
fn quote(words: &[OsString]) -> String {
    let mut masker = Masker::default();
    let quote = |word: &OsString| shell::quote(&masker.mask(&word.to_string_lossy()));
    words.iter().map(quote).collect::<Vec<_>>().join(" ")
}

/// Returns the key and owner of the job that this process runs in.
pub(crate) fn surrounding_lease() -> Result<(Key, Owner), ConfigError> {
    let key = job_variable("DBLOCK_KEY", |text| Key::new(text))?;
    Ok((key, job_variable("DBLOCK_OWNER", str::parse)?))
}

fn job_variable<T, E: Display>(
    name: &str,
    parse: fn(&str) -> Result<T, E>,
) -> Result<T, ConfigError> {
    let missing = "not inside a job of 'dblock run' (DBLOCK_KEY and DBLOCK_OWNER are not set): \
                   pass --key and --owner";
    let value = variable(name).ok_or_else(|| ConfigError::Usage(missing.to_owned()))?;
    let parsed = parse(value.to_str().ok_or_else(|| not_utf8(name))?);
    parsed.map_err(|why| ConfigError::Config(format!("{name} is invalid: {why}")))
}

/// Returns the leases that the enclosing jobs hold or have held, the outermost first.
pub(crate) fn outer_leases() -> Result<Vec<Outer>, ConfigError> {
    let mut outers = match variable("DBLOCK_HELD") {
        None => Vec::new(),
        Some(text) if text.len() > HELD_MAX => {
            return Err(ConfigError::Config(format!(
                "jobs are nested too deeply: DBLOCK_HELD has more than {HELD_MAX} bytes"
            )));
        }
        Some(text) => text
            .to_str()
            .and_then(nesting::decode)
            .ok_or_else(|| ConfigError::Config("DBLOCK_HELD is invalid".to_owned()))?,
    };
    // Somebody may have passed on only these two variables.
    if let Ok((key, owner)) = surrounding_lease()
        && !outers.iter().any(|outer| outer.owner == owner)
    {
        let place = None;
        outers.push(Outer { key, owner, place });
    }
    Ok(outers)
}

/// Longest `DBLOCK_HELD`, in bytes: about seventy leases. It must fit in one message to the guard.
const HELD_MAX: usize = 8 << 10;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_quoted_as_one_would_type_them() {
        let words = ["sh", "-c", "echo it's", ""].map(OsString::from);
        assert_eq!(quote(&words), r"sh -c 'echo it'\''s' ''");
    }
}
