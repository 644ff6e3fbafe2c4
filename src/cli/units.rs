//! Finds the durations in a command line as they were typed, because parsing drops their units.

use clap::{ArgMatches, Id};

use super::command::command_for;
use super::values::takes_duration;

/// Returns what `advise` says about each duration, after the name of its option. `advise` gets the
/// option's id and its value.
pub(crate) fn advice_on_units(
    matches: &ArgMatches,
    advise: fn(&str, &str) -> Option<String>,
) -> Vec<String> {
    let mut path = Vec::new();
    let mut options = matches;
    while let Some((name, inner)) = options.subcommand() {
        path.push(name);
        options = inner;
    }

    let mut lines = Vec::new();
    for id in options.ids().map(Id::as_str) {
        // The name is looked up last, because it takes time to define a command.
        if let Some(text) = typed_value(options, id)
            && let Some(advice) = advise(id, text)
            && let Some(name) = duration_option_name(&path, id)
        {
            lines.push(format!("--{name} {advice}"));
        }
    }
    lines
}

fn typed_value<'a>(options: &'a ArgMatches, id: &str) -> Option<&'a str> {
    options.get_raw(id)?.next()?.to_str()
}

/// Returns the long name of an option, if it takes a duration. `path` has the names of its command.
fn duration_option_name(path: &[&str], id: &str) -> Option<String> {
    let dblock = command_for(path.first()?);
    let mut command = &dblock;
    for name in path {
        command = command.find_subcommand(name)?;
    }

    let option = command
        .get_arguments()
        .find(|option| option.get_id() == id && takes_duration(option))?;
    option.get_long().map(str::to_owned)
}
