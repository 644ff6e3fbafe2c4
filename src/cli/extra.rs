//! Options that are newer than the public structs of arguments. Programs build those structs
//! as literals, so they cannot get another field.

use clap::{ArgMatches, Args, Command, FromArgMatches};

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
        "init" => InitExtras::augment_args(command),
        _ => command,
    }
}

/// Returns the extra options of the subcommand in a parsed command line.
pub(crate) fn extras<T: FromArgMatches>(matches: &ArgMatches) -> Result<T, clap::Error> {
    T::from_arg_matches(matches.subcommand().map_or(matches, |(_, own)| own))
}
