//! A command line in which the shell has yet to replace some variables, as in a crontab.
//!
//! clap stops at the first value that it refuses, and it refuses the `$TTL` of `--ttl $TTL`. This
//! looks for the slips in the rest of such a line.

use std::ffi::{OsStr, OsString};

use clap::builder::ValueParser;
use clap::{Arg, ArgMatches, Command};

use super::command::command_for;
use super::run;
use super::stray_word::StrayWord;
use super::units::advice_on_units;
use crate::durations::advice_on_months;

pub(crate) struct UnexpandedLine<'a> {
    words: Vec<&'a str>,
    /// As much as clap makes of the words if it accepts any value.
    matches: ArgMatches,
}

impl<'a> UnexpandedLine<'a> {
    /// Reads a line that begins with the program. Returns `None` if it has no command, or asks for help.
    pub(crate) fn parse(words: Vec<&'a str>) -> Option<Self> {
        let dblock = definition_accepting_any_value(words.get(1)?, |_| true).ignore_errors(true);
        let matches = dblock.try_get_matches_from(&words).ok()?;
        Some(Self { words, matches })
    }

    /// Returns the words at the end of the line that `run` takes for its job.
    pub(crate) fn job_words(&self) -> &[&'a str] {
        let length = self
            .matches
            .subcommand_matches("run")
            .and_then(|run| run.get_raw("command"))
            .map_or(0, Iterator::count);
        &self.words[self.words.len() - length..]
    }

    pub(crate) fn stray_word(&self) -> Option<StrayWord> {
        let job: Vec<_> = self.job_words().iter().map(OsString::from).collect();
        StrayWord::find(&self.words, &job, run::definition)
    }

    pub(crate) fn advice_on_month_units(&self) -> Vec<String> {
        advice_on_units(&self.matches, |_, text| advice_on_months(text))
    }

    /// Returns the error that clap gives even if each value that `is_unknown` turns out to be right.
    pub(crate) fn error_ignoring_values(
        &self,
        is_unknown: fn(&str) -> bool,
    ) -> Option<clap::Error> {
        let (name, given) = self.matches.subcommand()?;
        let dblock = definition_accepting_any_value(name, |option| {
            let Ok(Some(values)) = given.try_get_raw(option.get_id().as_str()) else {
                return false;
            };
            values.filter_map(OsStr::to_str).any(is_unknown)
        });
        dblock.try_get_matches_from(&self.words).err()
    }
}

/// Returns the definition for the command of this name, in which the chosen options accept any value.
fn definition_accepting_any_value(name: &str, is_chosen: impl Fn(&Arg) -> bool) -> Command {
    let relax = |option: Arg| {
        if option.get_action().takes_values() && is_chosen(&option) {
            option.value_parser(ValueParser::os_string())
        } else {
            option
        }
    };
    command_for(name).mut_subcommands(|command| command.mut_args(relax))
}
