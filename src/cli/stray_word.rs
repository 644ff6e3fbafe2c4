//! A word that is meant for an option of `run`, but is the first word of the job. That happens to a
//! value behind a switch, as in `--at-most-once true -- job`, which is how the configuration file
//! has it. It also happens to a text without its quotes, as in `--on-success sh ping.sh -- job`.

use std::ffi::{OsStr, OsString};

use clap::error::ErrorKind;
use clap::{Arg, Command};

use super::values::takes_text;

/// The first word of a job, if no `--` precedes it. It may well be the right program.
#[derive(Clone, Debug)]
pub(crate) enum StrayWord {
    /// It has further words behind it. Only a word for yes or no raises doubts.
    AfterSwitch { switch: String, word: String },
    /// It follows a text of one word, and a `--` comes later.
    AfterText { option: String },
}

impl StrayWord {
    /// Looks at a command line of `run`, which ends with the words of the `job`. It asks for the
    /// `definition` of `run` only if it has to, because that takes time.
    pub(super) fn find(
        line: &[impl AsRef<OsStr>],
        job: &[OsString],
        definition: fn() -> Command,
    ) -> Option<Self> {
        let [word, _, ..] = job else {
            return None;
        };

        let mut before_job = line.iter().rev().skip(job.len());
        let last = before_job.next()?.as_ref().to_str()?;
        if let Some(switch) = last_switch(last, definition) {
            return Some(Self::AfterSwitch {
                switch,
                word: word.to_str()?.to_owned(),
            });
        }

        let has_late_separator = last != "--" && job.iter().any(|word| word == "--");
        let was_quoted = last.contains(char::is_whitespace);
        if was_quoted || !has_late_separator {
            return None;
        }

        let option = match last.split_once('=') {
            Some((option, _)) if option.starts_with("--") => option,
            _ => before_job.next()?.as_ref().to_str()?,
        };
        if !is_option_with_text(option, definition) {
            return None;
        }
        Some(Self::AfterText {
            option: option.to_owned(),
        })
    }

    /// Returns the usage error for `true` and `false`, which ignore their arguments.
    pub(crate) fn usage_error(&self) -> Option<clap::Error> {
        let Self::AfterSwitch { switch, word } = self else {
            return None;
        };
        let remedy = match word.as_str() {
            "true" => "remove 'true'".to_owned(),
            "false" => format!("remove both {switch} and 'false'"),
            _ => return None,
        };
        let why = format!(
            "{switch} takes no value, so '{word}' would run in place of the job: {remedy}, or put \
             -- before '{word}' if it really is the job"
        );
        Some(clap::Error::raw(ErrorKind::InvalidValue, why))
    }

    /// Returns advice about a word that may exist as a program, so that no error would give it away.
    pub(crate) fn advice(&self) -> Option<String> {
        match self {
            Self::AfterSwitch { switch, word } if word == "yes" => Some(format!(
                "{switch} takes no value, so 'yes' runs in place of the job: remove 'yes', or put \
                 -- before 'yes' if it really is the job"
            )),
            Self::AfterSwitch { .. } => None,
            // The word itself may be a secret, such as the URL of a ping.
            Self::AfterText { option } => Some(format!(
                "{option} takes only one argument, so the next word is run as the job: put quotes \
                 around the whole value, or put -- before that word if it really is the job"
            )),
        }
    }

    /// Returns what to add to "command not found".
    pub(crate) fn hint_if_not_found(&self) -> Option<String> {
        match self {
            Self::AfterSwitch { switch, word } if is_yes_or_no(word) => Some(format!(
                "{switch} takes no value: remove the word after it to turn the option on, or remove \
                 both to leave it off"
            )),
            Self::AfterSwitch { .. } => None,
            Self::AfterText { option } => Some(format!(
                "if that word belongs to {option}, put quotes around the whole value"
            )),
        }
    }
}

fn is_yes_or_no(word: &str) -> bool {
    "true false yes no y n on off 1 0"
        .split(' ')
        .any(|value| value.eq_ignore_ascii_case(word))
}

/// Returns whether a word is a long option that takes free text, such as `--on-success`.
fn is_option_with_text(word: &str, definition: fn() -> Command) -> bool {
    let Some(name) = word.strip_prefix("--") else {
        return false;
    };
    definition()
        .get_arguments()
        .find(|option| option.get_long() == Some(name))
        .is_some_and(takes_text)
}

/// Returns the last option in a word such as `--quiet` or `-qn`, if the word has only switches.
fn last_switch(word: &str, definition: fn() -> Command) -> Option<String> {
    if word == "--" {
        return None;
    }
    let letters = word.strip_prefix('-')?;
    let run = definition();

    if let Some(name) = word.strip_prefix("--") {
        let is_switch = switches(&run).any(|switch| switch.get_long() == Some(name));
        return is_switch.then(|| word.to_owned());
    }

    let last = letters.chars().last()?;
    let has_only_switches = letters
        .chars()
        .all(|c| switches(&run).any(|switch| switch.get_short() == Some(c)));
    has_only_switches.then(|| format!("-{last}"))
}

fn switches(command: &Command) -> impl Iterator<Item = &Arg> {
    command
        .get_arguments()
        .filter(|option| !option.get_action().takes_values())
}
