//! Options that are newer than the public structs of arguments. Programs build those structs
//! as literals, so they cannot get another field.

use std::time::Duration;

use clap::{ArgMatches, Args, Command, FromArgMatches, ValueEnum};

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
