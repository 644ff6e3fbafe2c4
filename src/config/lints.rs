//! Advice about settings that are valid, but probably a mistake. dblock does not reinterpret them,
//! because it has to agree with other hosts and earlier versions.

use std::collections::HashMap;
use std::path::Path;

use super::defaults::RUN;
use super::file::{ConfigFile, FileEntry};
use super::key_lints::check_key_pattern;
use crate::cli::values::takes_duration;
use crate::durations::{advice_on_months, is_ambiguous_retention, lacks_unit};
use crate::problem::{Problem, problem};
use crate::store::{Address, Field, Login, Secret};
use crate::system::files::expand_home;
use crate::url::{self, UrlParts};

/// Returns advice about the whole configuration file, whichever keys it concerns.
pub(crate) fn file_lints(file: &ConfigFile) -> Vec<String> {
    let about_patterns = file.patterns().filter_map(check_key_pattern);
    let about_durations = file
        .sections
        .iter()
        .flat_map(|section| &section.entries)
        .filter(|entry| is_duration_option(&entry.name))
        .filter_map(check_duration_entry);
    about_patterns.chain(about_durations).collect()
}

fn is_duration_option(name: &str) -> bool {
    RUN.get_arguments()
        .any(|option| option.get_long() == Some(name) && takes_duration(option))
}

/// Checks a duration in the configuration file.
pub(super) fn check_duration_entry(entry: &FileEntry) -> Option<String> {
    let FileEntry {
        name, text, origin, ..
    } = entry;
    check_duration(name, text).map(|advice| format!("{origin}: {name} = {advice}"))
}

/// Checks the value of an option or setting that takes a duration. The advice begins with the value.
pub(super) fn check_duration(name: &str, text: &str) -> Option<String> {
    let text = text.trim();
    match name {
        "history-keep" if is_ambiguous_retention(text) => Some(format!(
            "{text} has no unit, so neither 'dblock run' nor 'dblock gc' deletes any history; use \
             {text}d for days or {text}s for seconds"
        )),
        "history-keep" if lacks_unit(text) => Some(format!(
            "{text} has no unit, so 'dblock gc' reads it as seconds and 'dblock run' does not \
             delete any history; use {text}d for days or {text}s for seconds"
        )),
        "keep" if is_ambiguous_retention(text) => Some(format!(
            "{text} has no unit; use {text}d for days or {text}s for seconds"
        )),
        "keep" if lacks_unit(text) => Some(format!(
            "{text} has no unit, so it is read as seconds; use {text}d for days or {text}s for \
             seconds"
        )),
        _ => advice_on_months(text),
    }
}

/// Checks a password. MySQL's store does that itself when a login fails.
pub(super) fn check_password(address: &Address) -> Option<String> {
    if address.login() != Login::Password {
        return None;
    }

    let text = address.fields.get(Field::Password)?;
    let origin = address.fields.origin(Field::Password)?;
    let oddity = Secret::new(text.to_owned()).describe_oddity()?;
    Some(format!("the password ({origin}) {oddity}"))
}

/// Returns advice if the password is the path of a file. It does not quote the path, which may be a
/// password after all.
pub(super) fn check_path_as_password(address: &Address) -> Option<String> {
    let (text, origin) = address.fields.text_and_origin(Field::Password)?;
    let path = expand_home(Path::new(text));
    let remedy = match origin {
        "DBLOCK_PASSWORD" => "DBLOCK_PASSWORD_FILE",
        _ => "the password-file setting",
    };

    (path.is_absolute() && path.is_file()).then(|| {
        format!(
            "the password ({origin}) is the path of a file; to read the password from that file, \
             use {remedy} instead"
        )
    })
}

/// Checks the URL of a server. The advice quotes nothing, because any part may be a password.
pub(super) fn check_url(url: &str) -> Option<&'static str> {
    let (_, rest) = url.trim().split_once("//")?;
    let parts = UrlParts::parse(rest);

    let parameters: Vec<_> = url::query_parameters(parts.query)
        .map(|(name, value)| (url::normalise_parameter_name(name), value))
        .collect();
    let last_values: HashMap<&str, &str> = parameters
        .iter()
        .map(|(name, value)| (name.as_str(), *value))
        .collect();
    let has_two_values = parameters
        .iter()
        .any(|(name, value)| last_values[name.as_str()] != *value);
    let has_remote_host = !parts.hosts.is_empty() && !parts.hosts.split(',').all(is_loopback_host);

    if has_repeated_login(parts) {
        Some(
            "everything before the last '@' is treated as a single login; specify the login once, \
             as in //USER@HOST1,HOST2, and encode a ',' in the user name or password as %2C",
        )
    } else if parts.path.contains([',', ';', '@']) {
        Some(
            "everything after the first '/' is treated as a single path; specify the path once, \
             after the last host, and within the path encode ',' as %2C, ';' as %3B and '@' as %40",
        )
    } else if has_two_values && !last_values.contains_key("host") {
        Some(
            "a parameter is repeated with different values, and only the last one is used; \
            remove the duplicate",
        )
    } else if has_remote_host && last_values.contains_key("socket") {
        Some(
            "the URL specifies both a host and a socket, but only the socket is used: remove one \
            of them",
        )
    } else {
        None
    }
}

/// Returns whether the login seems to be written before each host, as in `me@a,me@b`.
fn has_repeated_login(parts: UrlParts<'_>) -> bool {
    let user = parts.user();
    let (_, after_first) = parts.login.split_once('@').unwrap_or_default();
    user.contains(',') || after_first.contains(&format!(",{user}:"))
}

fn is_loopback_host(host: &str) -> bool {
    let prefixes = ["localhost", "127.", "[::1]"];
    prefixes.iter().any(|prefix| host.starts_with(prefix))
}

/// Checks the path of a lock file. `config` is the configuration file, if the path comes from it.
///
/// # Errors
///
/// Refuses to create a lock file if each working directory would get its own. An existing file
/// stays in use, because it may hold the locks of an earlier version.
pub(super) fn check_lock_file_path(
    text: &str,
    is_variable: bool,
    config: Option<&Path>,
) -> Result<Option<String>, Problem> {
    let path = Path::new(text);
    let is_suspect = text.starts_with(['$', '~', ':', ' ', '"', '\''])
        || text.starts_with("file:")
        || config.is_some_and(|file| !belongs_to_working_directory(file));
    let why = problem!(
        "the lock file '{text}' is taken literally as a relative path, so each working directory \
         has its own locks",
        "use an absolute path, or use --local"
    );

    if path.is_relative() {
        let is_new = !path.exists();
        if is_suspect && is_new {
            return Err(why);
        }
        if is_suspect || (is_variable && is_new) {
            return Ok(Some(why.to_string()));
        }
    }

    if text.contains('?') || text.trim_end() != text {
        let advice = "a '?' or a trailing space in the URL is treated as part of the lock file's \
            name; if you remove it, do so for all jobs at the same time, because they will then \
            use a different file";
        return Ok(Some(advice.to_owned()));
    }
    Ok(None)
}

/// Returns whether a configuration file is in the working directory, or is named by a relative
/// path.
fn belongs_to_working_directory(file: &Path) -> bool {
    let folder = file.with_file_name(".").canonicalize();
    file.is_relative() || folder.ok() == std::env::current_dir().ok()
}
