//! Input that is valid, but probably a mistake. It keeps its meaning, because other hosts
//! and earlier versions read it the same way, and gets advice.

use std::collections::HashMap;
use std::path::Path;

use clap::ArgMatches;

use super::defaults::RUN;
use super::environment::{Environment, cron_tz};
use super::file::{ConfigFile, FileEntry};
use super::settings::is_ambiguous;
use crate::cli::{self, Command};
use crate::lock::Key;
use crate::schedule::named_zone;
use crate::store::{Address, Field, Login, Secret};

/// Returns advice about a command line and its environment.
pub(crate) fn lints(command: &Command, matches: &ArgMatches) -> Vec<String> {
    let (Some(store), Some((_, options))) = (command.common().0, matches.subcommand()) else {
        return Vec::new();
    };
    let has_store = store.local || store.url.is_some();
    let variables = Environment::of_process().variables.into_iter();
    let mut lints: Vec<_> = variables
        .filter_map(|(name, value)| variable(name.to_str()?, value.is_empty() && !has_store))
        .collect();
    lints.extend(match command {
        Command::Status(args) => args.r#match.as_deref().and_then(pattern),
        _ => claimed_key(command).and_then(|key| lookalike(key.as_str())),
    });
    if let Some(name) = cron_tz().filter(|name| named_zone(name).is_none())
        && matches!(command, Command::Run(args) if args.every.is_some())
    {
        lints.push(format!(
            "the variable CRON_TZ is ignored: unknown time zone {name}"
        ));
    }
    for id in options.ids() {
        let text = options.get_raw(id.as_str()).and_then(|mut all| all.next());
        let name = id.as_str().replace('_', "-");
        let advice = text.and_then(|text| duration(&name, text.to_str()?));
        lints.extend(advice.map(|advice| format!("--{name} {advice}")));
    }
    lints
}

/// Returns advice about the whole configuration file, whichever keys it concerns.
pub(crate) fn file_lints(file: &ConfigFile) -> Vec<String> {
    let sections = || file.sections.iter();
    let patterns = sections().filter_map(|section| pattern(section.pattern.as_deref()?));
    let entries = sections().flat_map(|section| &section.entries);
    patterns.chain(entries.filter_map(entry)).collect()
}

pub(super) fn entry(
    FileEntry {
        name, text, origin, ..
    }: &FileEntry,
) -> Option<String> {
    duration(name, text).map(|advice| format!("{origin}: {name} = {advice}"))
}

/// Checks the value of an option or setting. The advice begins with the value.
fn duration(name: &str, text: &str) -> Option<String> {
    let text = text.trim();
    match name {
        "every" | "once-per" | "timeout" | "wait" if cli::has_months(text) => Some(format!(
            "{text} counts in months: write m for minutes, or mo for months"
        )),
        "history-keep" if is_ambiguous(text) => Some(format!(
            "{text} has no unit, so neither runs nor gc delete any history: write {text}d for days, or {text}s for seconds"
        )),
        "history-keep" if cli::lacks_unit(text) => Some(format!(
            "{text} counts in seconds for gc, and runs delete no history: write {text}d for days, or {text}s for seconds"
        )),
        "keep" if cli::lacks_unit(text) => Some(format!(
            "{text} counts in seconds: write {text}d for days, or {text}s for seconds"
        )),
        _ => None,
    }
}

/// Returns the key that a command is going to hold or block.
fn claimed_key(command: &Command) -> Option<&Key> {
    let claims = matches!(
        command,
        Command::Run(_) | Command::Acquire(_) | Command::Block(_)
    );
    command.common().1.filter(|_| claims)
}

/// Returns a warning about an invisible character in the key. Nobody puts one there on purpose,
/// and a host without it would hold the same lock, so even cron is told.
pub(crate) fn invisible_character(command: &Command) -> Option<String> {
    invisible(claimed_key(command)?.as_str())
}

/// Checks a variable with dblock's prefix. Names that resemble no setting, such as
/// `DBLOCK_BIN`, belong to the user's scripts, or to jobs and hooks.
fn variable(name: &str, is_empty: bool) -> Option<String> {
    const READ: [&str; 5] = [
        "URL",
        "PASSWORD_FILE",
        "PASSWORD_COMMAND",
        "PASSWORD",
        "CONFIG",
    ];
    let rest = name.to_ascii_uppercase();
    let rest = rest.strip_prefix("DBLOCK_")?;
    let resembles = |known: &&str| match rest {
        "DSN" | "DB_URL" | "DATABASE_URL" => *known == "URL",
        "PASS" | "PWD" => *known == "PASSWORD",
        "PASSWORD_CMD" => *known == "PASSWORD_COMMAND",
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

fn pattern(text: &str) -> Option<String> {
    invisible(text).or_else(|| lookalike(text))
}

fn invisible(text: &str) -> Option<String> {
    // Emoji and some scripts need joiners.
    let is_joiner = |c| matches!(c, '\u{200c}' | '\u{200d}' | '\u{fe0f}');
    let is_plain = text.chars().all(|c| c.is_ascii() || is_joiner(c));
    let found = text.chars().find(|&c| match u32::from(c) {
        0..0x20 | 0xa0 | 0xad | 0x2000..=0x200b | 0x200e | 0x200f => true,
        0x2028..=0x202f | 0x205f..=0x206f | 0xfeff => true,
        _ => is_plain && is_joiner(c),
    })?;
    Some(differs(
        text,
        &format!("the invisible character U+{:04X}", u32::from(found)),
    ))
}

/// Checks for visible characters that are easy to mistake for others.
fn lookalike(text: &str) -> Option<String> {
    let odd = text.chars().map(u32::from).find_map(|code| {
        let kind = match code {
            0x300..=0x36f | 0x3099 | 0x309a => "combining accent",
            0x2010..=0x2013 | 0x2212 if !text.contains(' ') => "typographic dash",
            _ => return None,
        };
        Some(format!("the {kind} U+{code:04X}"))
    });
    let odd = odd.or_else(|| is_quoted(text).then(|| "its quotes".to_owned()))?;
    Some(differs(text, &odd))
}

fn differs(key: &str, oddity: &str) -> String {
    format!(
        "'{key}' includes {oddity}, so it differs from a key that looks the same; retype it on \
         all hosts at once"
    )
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

/// Checks the URL of a server. The advice quotes nothing, because any part may be a password.
pub(super) fn url(url: &str) -> Option<&'static str> {
    let (_, rest) = url.trim().split_once("//")?;
    let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, path) = place.split_once('/').unwrap_or((place, ""));
    let (login, hosts) = authority.rsplit_once('@').unwrap_or(("", authority));
    let user = login.split(':').next().unwrap_or_default();
    let (_, after_first) = login.split_once('@').unwrap_or_default();
    let pairs = || query.split('&').filter_map(|pair| pair.split_once('='));
    let name = |written: &str| written.to_ascii_lowercase().replace(['-', '_'], "");
    let last: HashMap<_, _> = pairs().map(|(key, value)| (name(key), value)).collect();
    let is_local = |host: &str| {
        ["localhost", "127.", "[::1]"]
            .iter()
            .any(|it| host.starts_with(it))
    };
    Some(
        if user.contains(',') || after_first.contains(&format!(",{user}:")) {
            "everything before the last '@' is one login: write the login once, as in //USER@a,b; a \
         ',' that belongs to it is %2C"
        } else if path.contains([',', ';', '@']) {
            "everything after the first '/' is one path: write the path once, after the last host; \
         a ',', ';' or '@' that belongs to it is %2C, %3B or %40"
        } else if pairs().any(|(key, value)| last[&name(key)] != value)
            && !last.contains_key("host")
        {
            "a parameter has two values, and the last one counts: remove the other"
        } else if last.contains_key("socket")
            && !hosts.is_empty()
            && !hosts.split(',').all(is_local)
        {
            "it names both a host and a socket, and only the socket is used: remove one"
        } else {
            return None;
        },
    )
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
    // A configuration that is named by a relative path belongs to the working directory.
    let is_here = |file: &Path| {
        let folder = file.with_file_name(".").canonicalize();
        file.is_relative() || folder.ok() == std::env::current_dir().ok()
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
