//! Finds the durations in a command line as they were typed, because parsing drops their units.

use clap::ArgMatches;

use super::command::command_for;
use super::values::takes_duration;

/// Returns what `advise` says about each duration, after the name of its option. `advise` gets the
/// option's id and its value.
pub(crate) fn advice_on_units(
    matches: &ArgMatches,
    advise: fn(&str, &str) -> Option<String>,
) -> Vec<String> {
    let (mut path, mut options) = (Vec::new(), matches);
    while let Some((name, inner)) = options.subcommand() {
        path.push(name);
        options = inner;
    }
    let check = |id: &str| {
        let text = options.get_raw(id)?.next()?.to_str()?;
        let advice = advise(id, text)?;
        // Only now, because it takes time to define a command.
        let name = duration_option(&path, id)?;
        Some(format!("--{name} {advice}"))
    };
    options.ids().filter_map(|id| check(id.as_str())).collect()
}

/// Returns the long name of an option, if it takes a duration. `path` has the names of its command.
fn duration_option(path: &[&str], id: &str) -> Option<String> {
    let dblock = command_for(path.first()?);
    let command = path
        .iter()
        .try_fold(&dblock, |outer, name| outer.find_subcommand(name))?;
    let mut options = command.get_arguments();
    let option = options.find(|option| option.get_id() == id && takes_duration(option))?;
    option.get_long().map(str::to_owned)
}
