//! Input that is valid, but probably a mistake. It keeps its meaning, because other hosts
//! and earlier versions read it the same way, and gets a warning.

use std::path::Path;

use super::defaults::RUN;
use super::environment::Environment;
use crate::cli::Command;
use crate::store::{Address, Field, Login, Secret};

/// Returns warnings about a command line and its environment.
pub(crate) fn lints(command: &Command) -> Vec<String> {
    let (Some(store), key) = command.common() else {
        return Vec::new();
    };
    let has_store = store.local || store.url.is_some();
    let variables = Environment::of_process().variables.into_iter();
    let mut lints: Vec<_> = variables
        .filter_map(|(name, value)| variable(name.to_str()?, value.is_empty() && !has_store))
        .collect();
    let (name, limits) = (key.map(|key| key.as_str()), [None; 2]);
    let (name, limits) = match command {
        Command::Run(args) => (name, [args.lock.wait.flatten(), args.timeout]),
        Command::Acquire(args) => (name, [args.lock.wait.flatten(), None]),
        Command::Block(_) => (name, limits),
        Command::Status(args) => (args.r#match.as_deref(), limits),
        _ => (None, limits),
    };
    lints.extend(name.and_then(lookalike));
    // A month has 30.44 days, which nobody reaches with another unit.
    let mut seconds = limits.iter().flatten().map(|limit| limit.as_secs());
    if seconds.any(|seconds| seconds > 0 && seconds % 2_630_016 == 0) {
        lints.push("M in a time limit means months: write m for minutes, or d for days".to_owned());
    }
    lints
}

/// Checks a variable with dblock's prefix. Names that resemble no setting, such as
/// `DBLOCK_BIN`, belong to the user's scripts, or to jobs and hooks.
fn variable(name: &str, is_empty: bool) -> Option<String> {
    const READ: [&str; 4] = ["URL", "PASSWORD_FILE", "PASSWORD", "CONFIG"];
    let rest = name.to_ascii_uppercase();
    let rest = rest.strip_prefix("DBLOCK_")?;
    let resembles = |known: &&str| match rest {
        "DSN" | "DB_URL" | "DATABASE_URL" => *known == "URL",
        "PASS" | "PWD" => *known == "PASSWORD",
        "CONF" | "CONFIG_FILE" | "CONFIG_PATH" => *known == "CONFIG",
        _ => strsim::damerau_levenshtein(known, rest) <= 1 + known.len() / 8,
    };
    let setting = rest.to_ascii_lowercase().replace('_', "-");
    let is_option = || {
        RUN.get_arguments()
            .any(|it| it.get_long() == Some(&setting))
    };
    let advice = match READ.into_iter().find(resembles) {
        Some(known) if name != format!("DBLOCK_{known}") => format!("did you mean DBLOCK_{known}?"),
        Some("URL" | "CONFIG") if is_empty => {
            "it is empty; give it a value, or unset it".to_owned()
        }
        Some(_) => return None,
        None if Field::named(&setting).is_some_and(|field| field != Field::Path) => {
            format!("put the {setting} in the URL")
        }
        // Jobs find their key in DBLOCK_KEY.
        None if setting != "key" && is_option() => format!("use --{setting}"),
        None => return None,
    };
    Some(format!("the variable {name} is ignored: {advice}"))
}

/// Checks a key or a pattern for invisible or look-alike characters.
pub(super) fn lookalike(text: &str) -> Option<String> {
    // Emoji and some scripts need joiners.
    let is_joiner = |c| matches!(c, '\u{200c}' | '\u{200d}' | '\u{fe0f}');
    let is_plain = text.chars().all(|c| c.is_ascii() || is_joiner(c));
    let odd = text.chars().find_map(|c| {
        let kind = match u32::from(c) {
            0x300..=0x36f | 0x3099 | 0x309a => "combining accent",
            0x2010..=0x2013 | 0x2212 if text.contains(' ') => return None,
            0x2010..=0x2013 | 0x2212 => "typographic dash",
            0..0x20
            | 0xa0
            | 0xad
            | 0x2000..=0x200b
            | 0x200e
            | 0x200f
            | 0x2028..=0x202f
            | 0x205f..=0x206f
            | 0xfeff => "invisible character",
            _ if is_plain && is_joiner(c) => "invisible character",
            _ => return None,
        };
        Some(format!("the {kind} U+{:04X}", u32::from(c)))
    });
    let odd = odd.or_else(|| is_quoted(text).then(|| "its quotes".to_owned()))?;
    Some(format!(
        "'{text}' includes {odd}, so it differs from a key that looks the same; retype it on all \
         hosts at once"
    ))
}

fn is_quoted(text: &str) -> bool {
    const QUOTES: [char; 7] = ['"', '\'', '“', '”', '„', '‘', '’'];
    text.strip_prefix(QUOTES)
        .is_some_and(|rest| rest.ends_with(QUOTES))
}

/// Checks a password. MySQL's store does that itself when a login fails.
pub(super) fn password(address: &Address) -> Option<String> {
    let text = address.fields.get(Field::Password)?;
    let origin = address.fields.origin(Field::Password)?;
    let oddity = Secret::new(text.to_owned()).oddity();
    let oddity = oddity.or(text.is_empty().then_some("is empty"))?;
    (address.login() == Login::Password).then(|| format!("the password ({origin}) {oddity}"))
}

/// Checks the path of a lock file. `config` is the configuration file, if that names it.
///
/// # Errors
///
/// Refuses to create a new file where each directory would get its own. A file that exists
/// may hold the locks of an earlier version, and stays in use.
pub(super) fn lock_file(
    text: &str,
    is_variable: bool,
    config: Option<&Path>,
) -> Result<Option<String>, String> {
    let path = Path::new(text);
    let is_here = |file: &Path| {
        let folder = file.with_file_name(".").canonicalize();
        folder.ok() == std::env::current_dir().ok()
    };
    let is_suspect = text.starts_with(['$', '~', ':', ' ', '"', '\''])
        || text.starts_with("file:")
        || config.is_some_and(|file| !is_here(file));
    let why = format!(
        "the lock file '{text}' is taken literally, so each working directory has its own locks; \
         write an absolute path, or use --local"
    );
    match path.is_relative() {
        true if is_suspect && !path.exists() => Err(why),
        true if is_suspect || (is_variable && !path.exists()) => Ok(Some(why)),
        _ => Ok((text.contains('?') || text.trim_end() != text).then(|| {
            "a '?' or a trailing space is part of the lock file's name; remove it for all jobs at once".to_owned()
        })),
    }
}
