//! The options that select the store, as this command was given them. A suggested command has to
//! repeat them, or it would act on another store.

use std::ffi::OsStr;
use std::path::{self, Path};
use std::sync::OnceLock;

use clap::ValueEnum as _;

use super::text::shell_word;
use crate::cli::StoreArgs;
use crate::masking::has_password;

/// Set at startup.
static STORE_OPTIONS: OnceLock<String> = OnceLock::new();

/// Makes all suggestions repeat the connection options of this command.
pub(crate) fn set_store_options(args: &StoreArgs) {
    STORE_OPTIONS.get_or_init(|| format_options(args));
}

/// Returns the options that select the store, each after a space.
pub(crate) fn store_options() -> &'static str {
    STORE_OPTIONS.get().map_or("", String::as_str)
}

fn format_options(args: &StoreArgs) -> String {
    let files = [
        ("config", &args.config),
        ("defaults-file", &args.defaults_file),
        ("defaults-extra-file", &args.defaults_extra_file),
        ("ssl-ca", &args.ssl_ca),
        ("ssl-cert", &args.ssl_cert),
        ("ssl-key", &args.ssl_key),
        ("server-public-key-path", &args.server_public_key_path),
    ]
    .map(|(name, path)| (name, path.as_deref().map(absolute_path)));
    let mode = args.ssl_mode.and_then(|mode| mode.to_possible_value());
    let values = [
        ("url", args.url.as_deref().map(url_for_suggestion)),
        ("defaults-group-suffix", args.defaults_group_suffix.clone()),
        ("ssl-mode", mode.map(|mode| mode.get_name().to_owned())),
    ];

    let mut options = String::new();
    if args.local {
        options += " --local";
    }
    if args.no_defaults {
        options += " --no-defaults";
    }
    for (name, value) in values.into_iter().chain(files) {
        if let Some(value) = value {
            options += &format!(" --{name}={}", shell_word(&value));
        }
    }
    options
}

/// Returns a URL that is valid in any directory. One with a password becomes a placeholder.
fn url_for_suggestion(given: &OsStr) -> String {
    let given = given.to_string_lossy();
    match given.strip_prefix("sqlite:") {
        Some(path) => format!("sqlite:{}", absolute_path(Path::new(path))),
        None if has_password(&given) => "URL".to_owned(),
        None => given.into_owned(),
    }
}

/// Returns a path that is valid in any directory.
fn absolute_path(path: &Path) -> String {
    let is_in_home = path.starts_with("~") || path.starts_with("$HOME");
    if path.is_relative()
        && !is_in_home
        && let Ok(whole) = path::absolute(path)
    {
        return whole.display().to_string();
    }
    path.display().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_is_repeated_only_without_a_password() {
        assert_eq!(
            url_for_suggestion("mysql://jobs@db/ops".as_ref()),
            "mysql://jobs@db/ops"
        );
        assert_eq!(
            url_for_suggestion("mysql://jobs:s3cret@db/ops".as_ref()),
            "URL"
        );
    }
}
