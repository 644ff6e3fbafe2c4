//! Advice on mistakes in the command line that clap cannot give.

use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::values::DURATION_NAMES;
use crate::durations::advice_on_months;

/// Command names from other programs, and dblock's equivalents.
const MEANT: &[(&[&str], &str)] = &[
    (
        &["unlock", "free", "kill", "steal"],
        "'force-release KEY' takes a lock from its holder, 'unblock KEY' lifts a block",
    ),
    (
        &["lock", "exec", "start", "with"],
        "'run --key KEY -- COMMAND' runs a command while holding a lock",
    ),
    (
        &["list", "ls", "ps", "show", "who", "locks", "info"],
        "'status' shows locks and their holders",
    ),
    (&["log", "logs"], "'history' shows past runs"),
];

/// Suggests a correction, if the user's intent can be guessed. `command` is
/// the subcommand, if one was given.
#[must_use]
pub fn advice(error: &clap::Error, command: &str) -> Option<String> {
    let text = |kind| match error.get(kind) {
        Some(ContextValue::String(text)) => text.as_str(),
        _ => "",
    };
    let lacks = |name: &str| match error.get(ContextKind::InvalidArg) {
        Some(ContextValue::Strings(names)) => names.iter().any(|missing| missing.starts_with(name)),
        _ => false,
    };
    let argument = text(ContextKind::InvalidArg);
    let value = text(ContextKind::InvalidValue);
    let takes_duration = DURATION_NAMES
        .iter()
        .any(|name| argument.contains(&format!("<{name}>")));
    let advice = match (error.kind(), command) {
        (ErrorKind::InvalidSubcommand, _) => {
            let word = text(ContextKind::InvalidSubcommand);
            let (_, advice) = MEANT.iter().find(|(words, _)| words.contains(&word))?;
            (*advice).to_owned()
        }
        (ErrorKind::ValueValidation, _)
            if argument.starts_with("--wait")
                && !value.starts_with(|c: char| c.is_ascii_digit()) =>
        {
            format!("put -- before the command: --wait -- {value}")
        }
        (ErrorKind::ValueValidation, _) if takes_duration => advice_on_months(value)?,
        (ErrorKind::UnknownArgument, "acquire") if !argument.starts_with('-') => {
            "the key goes after --key: dblock acquire --key KEY".to_owned()
        }
        (ErrorKind::MissingRequiredArgument, "run") if lacks("--key") => {
            "the key goes after --key: dblock run --key KEY -- COMMAND".to_owned()
        }
        (ErrorKind::MissingRequiredArgument, "check") if lacks("--owner") => {
            "'dblock status KEY' shows who holds a key".to_owned()
        }
        (ErrorKind::MissingRequiredArgument, "release" | "renew") if lacks("--owner") => {
            "'dblock acquire' prints it; 'dblock force-release KEY' does not need it".to_owned()
        }
        _ => return None,
    };
    Some(advice)
}
