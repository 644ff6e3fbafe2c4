//! Advice about a command line and its environment. As in `lints.rs`, the input keeps its meaning.

use clap::ArgMatches;

use super::defaults::RUN;
use super::environment::{Environment, cron_tz};
use super::key_lints::{invisible, lookalike, pattern};
use super::lints::duration;
use crate::cli::{Invocation, StoreArgs};
use crate::lock::Key;
use crate::schedule::named_zone;
use crate::store::Field;

/// The variables that dblock takes settings from, without their prefix.
const SETTING_VARIABLES: [&str; 6] = [
    "URL",
    "PASSWORD_FILE",
    "PASSWORD_COMMAND",
    "PASSWORD",
    "CONFIG",
    "PREFER",
];

/// Returns advice about a command line and its environment.
pub(crate) fn command_line_lints(invocation: &Invocation, matches: &ArgMatches) -> Vec<String> {
    let (Some(store), Some((_, options))) = (invocation.store(), matches.subcommand()) else {
        return Vec::new();
    };
    let mut advice = variables(store);
    advice.extend(key_or_pattern(invocation));
    advice.extend(unknown_zone(invocation));
    advice.extend(durations(options));
    advice
}

/// Returns a warning about an invisible character in the key. Nobody puts one there on purpose,
/// and a host without it would hold the same lock, so even cron is told.
pub(crate) fn invisible_character(invocation: &Invocation) -> Option<String> {
    invisible(claimed_key(invocation)?.as_str())
}

/// Returns the key that a command is going to hold or block.
fn claimed_key(invocation: &Invocation) -> Option<&Key> {
    match invocation {
        Invocation::Run(_) | Invocation::Acquire(_) | Invocation::Block(_) => invocation.key(),
        _ => None,
    }
}

fn key_or_pattern(invocation: &Invocation) -> Option<String> {
    match invocation.pattern() {
        Some(text) => pattern(text),
        None => lookalike(claimed_key(invocation)?.as_str()),
    }
}

fn unknown_zone(invocation: &Invocation) -> Option<String> {
    let name = cron_tz().filter(|name| named_zone(name).is_none())?;
    let is_scheduled = matches!(invocation, Invocation::Run(args) if args.every.is_some());
    is_scheduled.then(|| format!("the variable CRON_TZ is ignored: unknown time zone {name}"))
}

/// Checks the units of the options' values, as they were typed.
fn durations(options: &ArgMatches) -> impl Iterator<Item = String> {
    options.ids().filter_map(|id| {
        let text = options.get_raw(id.as_str())?.next()?.to_str()?;
        let name = id.as_str().replace('_', "-");
        let advice = duration(&name, text)?;
        Some(format!("--{name} {advice}"))
    })
}

fn variables(store: &StoreArgs) -> Vec<String> {
    let names_store = store.local || store.url.is_some();
    let variables = Environment::of_process().variables.into_iter();
    variables
        .filter_map(|(name, value)| {
            let lacks_value = value.is_empty() && !names_store;
            variable(name.to_str()?, lacks_value)
        })
        .collect()
}

/// Checks a variable with dblock's prefix. Names that resemble no setting, such as
/// `DBLOCK_BIN`, belong to the user's scripts, or to jobs and hooks.
fn variable(name: &str, lacks_value: bool) -> Option<String> {
    let uppercase = name.to_ascii_uppercase();
    let suffix = uppercase.strip_prefix("DBLOCK_")?;
    let advice = match meant_variable(suffix) {
        Some(meant) if name != format!("DBLOCK_{meant}") => format!("did you mean DBLOCK_{meant}?"),
        Some("URL" | "CONFIG") if lacks_value => {
            "it is empty; give it a value, or unset it".to_owned()
        }
        Some(_) => return None,
        None => proper_place(&suffix.to_ascii_lowercase().replace('_', "-"))?,
    };
    Some(format!("the variable {name} is ignored: {advice}"))
}

/// Returns the variable that has this name or a similar one. Both are without the prefix.
fn meant_variable(suffix: &str) -> Option<&'static str> {
    let is_similar =
        |known: &&str| strsim::damerau_levenshtein(known, suffix) <= 1 + known.len() / 8;
    match suffix {
        "DSN" | "DB_URL" | "DATABASE_URL" => Some("URL"),
        "PREFERRED" | "PREFERRED_HOST" | "PREFER_HOST" => Some("PREFER"),
        "PASS" | "PWD" => Some("PASSWORD"),
        "PASSWORD_CMD" => Some("PASSWORD_COMMAND"),
        "CONF" | "CONFIG_FILE" | "CONFIG_PATH" => Some("CONFIG"),
        _ => SETTING_VARIABLES.into_iter().find(is_similar),
    }
}

/// Says where a setting belongs that has no variable.
fn proper_place(setting: &str) -> Option<String> {
    if Field::named(setting).is_some_and(|field| field != Field::Path) {
        return Some(format!("put the {setting} in the URL"));
    }
    // Jobs find their key in DBLOCK_KEY.
    if setting == "key" {
        return None;
    }
    let mut options = RUN.get_arguments();
    let is_option = options.any(|option| option.get_long() == Some(setting));
    is_option.then(|| format!("use --{setting}"))
}
