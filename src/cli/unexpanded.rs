//! A command line as a crontab has it, before the shell replaces its variables.
//!
//! clap stops at the first value that it refuses, and it refuses the `$TTL` of `--ttl $TTL`. To find
//! the slips in the rest of such a line, this accepts any value.

use std::ffi::OsString;

use clap::builder::ValueParser;
use clap::{Arg, ArgMatches};

use super::command::command_for;
use super::run;
use super::stray_word::StrayWord;
use super::units::advice_on_units;
use crate::durations::advice_on_months;

pub(crate) struct UnexpandedLine {
    matches: ArgMatches,
    stray_word: Option<StrayWord>,
}

impl UnexpandedLine {
    /// Reads a line that begins with the program. Returns `None` if it is wrong whatever its values are.
    pub(crate) fn parse(line: &[&str]) -> Option<Self> {
        let dblock = command_for(line.get(1)?);
        let dblock = dblock.mut_subcommands(|command| command.mut_args(with_any_value));
        let matches = dblock.try_get_matches_from(line).ok()?;
        let stray_word = matches.subcommand_matches("run").and_then(|run| {
            let job = Vec::from_iter(run.get_raw("command")?.map(OsString::from));
            StrayWord::find(line, &job, run::definition)
        });
        Some(Self {
            matches,
            stray_word,
        })
    }

    /// Returns the usage error for `true` or `false` behind a switch.
    pub(crate) fn mistake(&self) -> Option<clap::Error> {
        self.stray_word.as_ref()?.mistake()
    }

    /// Returns the advice about what is probably not meant as it is written.
    pub(crate) fn advice(&self) -> Vec<String> {
        let mut advice = advice_on_units(&self.matches, |_, text| advice_on_months(text));
        advice.extend(self.stray_word.as_ref().and_then(StrayWord::advice));
        advice
    }
}

fn with_any_value(option: Arg) -> Arg {
    if option.get_action().takes_values() {
        option.value_parser(ValueParser::os_string())
    } else {
        option
    }
}
