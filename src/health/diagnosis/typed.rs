//! Commands that dblock suggests, ready to paste into a shell in any directory.

use std::ffi::OsStr;
use std::path::{self, Path};
use std::sync::OnceLock;

use clap::ValueEnum as _;

use crate::cli::StoreArgs;
use crate::config::without_passwords;
use crate::lock::{Key, Owner};
use crate::output::plain;
use crate::system::shell::{self, quote};

/// The options that select the store, each after a space. Without them a suggestion would act on
/// another one.
static STORE_OPTIONS: OnceLock<String> = OnceLock::new();

/// From this version on, a run records its directory only if its recorded command repeats it.
const VOUCHES_FOR_COMMANDS: [u8; 3] = [0, 2, 2];

/// Makes all suggestions repeat the connection options of this command.
pub(crate) fn suggest_with(args: &StoreArgs) {
    let files = [
        ("config", &args.config),
        ("defaults-file", &args.defaults_file),
        ("defaults-extra-file", &args.defaults_extra_file),
        ("ssl-ca", &args.ssl_ca),
        ("ssl-cert", &args.ssl_cert),
        ("ssl-key", &args.ssl_key),
        ("server-public-key-path", &args.server_public_key_path),
    ];
    let mode = args.ssl_mode.and_then(|mode| mode.to_possible_value());
    let values = [
        ("url", args.url.as_deref().map(url)),
        ("defaults-group-suffix", args.defaults_group_suffix.clone()),
        ("ssl-mode", mode.map(|mode| mode.get_name().to_owned())),
    ];
    let files = files.map(|(name, path)| (name, path.as_deref().map(absolute)));
    let values = values.into_iter().chain(files);
    let values = values.filter_map(|(name, value)| Some(format!(" --{name}={}", word(&value?))));
    let flags = [
        (" --local", args.local),
        (" --no-defaults", args.no_defaults),
    ];
    let flags = flags.into_iter().filter(|(_, is_set)| *is_set);
    STORE_OPTIONS.get_or_init(|| {
        flags
            .map(|(flag, _)| flag.to_owned())
            .chain(values)
            .collect()
    });
}

/// Returns a URL that is valid in any directory. One with a password becomes a placeholder.
fn url(given: &OsStr) -> String {
    let given = given.to_string_lossy();
    match given.strip_prefix("sqlite:") {
        Some(path) => format!("sqlite:{}", absolute(Path::new(path))),
        None if without_passwords(&given) != given => "URL".to_owned(),
        None => given.into_owned(),
    }
}

fn absolute(path: &Path) -> String {
    let is_relative = path.is_relative() && !path.starts_with("~") && !path.starts_with("$HOME");
    let whole = path::absolute(path).ok().filter(|_| is_relative);
    whole.as_deref().unwrap_or(path).display().to_string()
}

/// Quotes a text. One that cannot be printed as it is, is spelled out for printf(1).
fn word(text: &str) -> String {
    if plain(text) == text {
        return quote(text);
    }
    let bytes = text.bytes().map(|byte| match byte {
        b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' => char::from(byte).to_string(),
        _ => format!("\\{byte:03o}"),
    });
    format!("\"$(printf '{}')\"", String::from_iter(bytes))
}

/// Returns the options that select the store, each after a space.
pub(crate) fn store_options() -> &'static str {
    STORE_OPTIONS.get().map_or("", String::as_str)
}

/// Returns a command of dblock that takes a key.
pub(crate) fn on_key(command: &str, key: &Key) -> String {
    let option = if is_like_an_option(key) { "--key=" } else { "" };
    let (key, options) = (word(key.as_str()), store_options());
    format!("dblock {command} {option}{key}{options}")
}

/// Returns the command that runs a job under its key in a directory, if it can be printed as it is.
pub(crate) fn run_line(key: &Key, job: &str, directory: &str) -> Option<String> {
    let gap = if is_like_an_option(key) { '=' } else { ' ' };
    let (key, options, directory) = (word(key.as_str()), store_options(), word(directory));
    let line = format!("cd {directory} && dblock run --key{gap}{key}{options} -- {job}");
    (plain(job) == job).then_some(line)
}

/// The same for a recorded job, if the store has its exact words. `owner` is that of its run.
pub(super) fn run_again(key: &Key, job: &str, owner: &Owner, directory: &str) -> Option<String> {
    let vouches = owner
        .dblock_version()
        .is_some_and(|it| it >= VOUCHES_FOR_COMMANDS);
    let is_trusted = is_exact(job) || (vouches && is_quoted_by_dblock(job) && !reads_variable(job));
    run_line(key, job, directory).filter(|_| is_trusted)
}

/// Returns whether a script has a variable that its crontab may have set. In another environment,
/// `rm -r $DIRECTORY/*` would be another command.
fn reads_variable(job: &str) -> bool {
    job.split('$').skip(1).any(|rest| {
        let rest = rest.trim_start_matches('{');
        let name = rest
            .split(|it: char| !it.is_ascii_alphanumeric() && it != '_')
            .next();
        !["", "HOME", "RANDOM"].contains(&name.unwrap_or_default())
    })
}

/// Returns a short name for a job, for use in a sentence.
pub(super) fn name(job: &str) -> &str {
    let is_short = job.len() <= 30 && is_exact(job);
    if is_short { job } else { "the job" }
}

fn is_like_an_option(key: &Key) -> bool {
    key.as_str().starts_with('-')
}

/// Returns whether a recorded command is certainly the one that ran, to judge by its text. Recording
/// turns newlines into spaces, so no word with a space can be trusted.
fn is_exact(job: &str) -> bool {
    is_quoted_by_dblock(job) && shell::words(job).iter().all(|word| !word.contains(' '))
}

/// Returns whether a recorded command is whole. Recording truncates it, and drops passwords and
/// invalid UTF-8. A command that dblock would have quoted differently comes from another program.
fn is_quoted_by_dblock(job: &str) -> bool {
    let words = shell::words(job).into_iter().map(|word| quote(&word));
    !job.contains(['…', '\u{fffd}'])
        && !job.contains("***")
        && Vec::from_iter(words).join(" ") == job
}
