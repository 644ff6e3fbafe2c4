//! Options and commands that are newer than the public types of arguments. Programs build and
//! match those types, so they cannot get another field or variant.

use std::ffi::OsString;
use std::time::Duration;

use clap::{ArgMatches, Args, Command, FromArgMatches, ValueEnum};

use super::StoreArgs;
use super::values::up_to_a_year;

#[derive(Debug, Args)]
pub(crate) struct RunExtras {
    /// With --every, how late a start may be; default: a quarter of the period, for crontab fields from 1m to 1h
    #[arg(long, value_name = "D", value_parser = up_to_a_year, help_heading = "Lock")]
    pub grace: Option<Duration>,
    /// With --every, what has started this run; default: manual in a terminal, else scheduled
    #[arg(long, value_name = "HOW", value_enum, help_heading = "Lock")]
    pub trigger: Option<Trigger>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Trigger {
    /// A person, who is told at once why the job does not run
    Manual,
    /// A scheduler, which hears only of problems
    Scheduled,
}

#[derive(Debug, Args)]
pub(crate) struct InitExtras {
    /// Let runs delete history older than history-keep, as they do in a new store
    #[arg(long, conflicts_with = "print_sql", display_order = 1)]
    pub trim_history: bool,
}

/// Tell what has gone wrong or recovered since the last time
///
/// Put the same line into the crontab of every host: one of them prints each change, and cron
/// mails it. It prints nothing while nothing changes, and a reminder after a day.
#[derive(Debug, Args)]
pub(crate) struct AlertArgs {
    /// Give the message to this shell command instead: as text on standard input, and as JSON in $DBLOCK_JSON_FILE
    #[arg(long, value_name = "CMD", value_parser = command_line)]
    pub command: Option<OsString>,
    /// Watch only keys that match; * matches any text, and ? any character
    #[arg(long, value_name = "PATTERN")]
    pub r#match: Option<String>,
    /// Name of the receiver, which is told each change once; default: the command, or MAILTO, or the user
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// An empty command succeeds, so every message would count as told.
fn command_line(text: &str) -> Result<OsString, &'static str> {
    let command = Some(text).filter(|text| !text.trim().is_empty());
    command.map(OsString::from).ok_or("must not be empty")
}

/// Returns the command `alert`, which is listed before `metrics`.
pub(super) fn alert() -> Command {
    AlertArgs::augment_args(Command::new("alert")).display_order(7)
}

/// Adds its extra options to a subcommand.
pub(super) fn augment(command: Command) -> Command {
    // Otherwise they would be listed under the heading of the subcommand's last option.
    let command = command.next_help_heading(None);
    match command.get_name() {
        "run" => RunExtras::augment_args(command),
        "init" => InitExtras::augment_args(command),
        _ => command,
    }
}

/// Returns the extra options of the subcommand in a parsed command line.
pub(crate) fn extras<T: FromArgMatches>(matches: &ArgMatches) -> Result<T, clap::Error> {
    T::from_arg_matches(matches.subcommand().map_or(matches, |(_, own)| own))
}
