//! The configuration file's defaults for the options of `run` and `acquire`.
//!
//! They become arguments in front of the user's own, so that clap parses both the same way.

use std::error::Error as _;
use std::ffi::OsString;
use std::sync::LazyLock;

use clap::error::{ContextKind, ContextValue};
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};

use super::file::{ConfigFile, FileEntry, ValueType, top_level_names};
use super::sourced::{ConfigError, invalid_value, most_similar_name, unknown_name_message};
use crate::cli;
use crate::cli::values::takes_duration;
use crate::durations::advice_on_months;
use crate::lock::{Key, Ttl};
use crate::problem::{Problem, problem};

/// The definition of `run`, which has every option that can have a default.
pub(super) static RUN: LazyLock<Command> = LazyLock::new(|| subcommand_definition("run"));
static ACQUIRE: LazyLock<Command> = LazyLock::new(|| subcommand_definition("acquire"));

/// Settings that are meant for jobs which end. Those that conflict with `--service`, such as
/// `timeout`, are left out like any other conflicting default.
const NOT_FOR_SERVICES: [&str; 4] = ["wait", "no-wait", "leftovers", "at-most-once"];

/// Settings that a job with `--every` and `--shared` would refuse. They may be meant for all keys.
const NOT_FOR_OVERLAPPING_RUNS: [&str; 3] = ["tries", "at-least", "lock-delay"];

fn subcommand_definition(name: &str) -> Command {
    let mut command = cli::command_for(name)
        .find_subcommand(name)
        .cloned()
        .unwrap_or_default();
    command.build();
    command
}

/// A default that the file sets.
pub(super) struct OptionDefault<'a> {
    pub(super) entry: &'a FileEntry,
    option: &'a Arg,
    /// Its form on the command line; `None` for a flag that is off.
    argument: Option<String>,
}

/// Returns the command line of `run` or `acquire` with those defaults that the user has not
/// overridden, or `None` if there are none. `given` is clap's result for `args`.
pub(crate) fn with_defaults(
    args: &[OsString],
    given: &ArgMatches,
    file: &ConfigFile,
    key: Option<&Key>,
) -> Result<Option<Vec<OsString>>, ConfigError> {
    if !file.has_sections() {
        return Ok(None);
    }
    let (command, given) = match given.subcommand() {
        Some(("run", given)) => (&*RUN, given),
        Some(("acquire", given)) => (&*ACQUIRE, given),
        _ => return Ok(None),
    };

    let mut defaults = defaults_for(file, command, key)?;
    if command.get_name() == "acquire" {
        // In `acquire`, `--on-lost` replaces a signal, which a hook written for `run` must not do.
        defaults.retain(|default| default.entry.name != "on-lost");
    }

    if command.get_name() == "run" && given.get_flag("service") {
        defaults.retain(|default| !NOT_FOR_SERVICES.contains(&default.entry.name.as_str()));
    }

    if command.get_name() == "run" && given.get_flag("shared") && given.contains_id("every") {
        defaults.retain(|default| !NOT_FOR_OVERLAPPING_RUNS.contains(&default.entry.name.as_str()));
    }

    // A default `at-most-once` for all keys must not cause an error for jobs without `--every`.
    if sets_option(&defaults, "at-most-once")
        && !sets_option(&defaults, "every")
        && !given.contains_id("every")
    {
        defaults.retain(|default| default.entry.name != "at-most-once");
    }

    for option in command.get_arguments() {
        if given.value_source(option.get_id().as_str()) == Some(ValueSource::CommandLine) {
            defaults.retain(|default| {
                default.option != option && !are_in_conflict(command, default.option, option)
            });
        }
    }

    let arguments: Vec<OsString> = defaults
        .into_iter()
        .filter_map(|default| default.argument)
        .map(OsString::from)
        .collect();
    if arguments.is_empty() {
        return Ok(None);
    }

    let mut all = args.to_vec();
    // The names of the program and the command come first.
    all.splice(2..2, arguments);
    Ok(Some(all))
}

impl ConfigFile {
    /// Checks each name and value in the sections, as every run does whatever its key.
    pub(crate) fn check_sections(&self) -> Result<(), ConfigError> {
        let check_all = || {
            self.sections
                .iter()
                .flat_map(|section| &section.entries)
                .try_for_each(|entry| {
                    check_section_entry(entry).map_err(|why| invalid_value(&entry.origin, why))
                })
        };
        self.section_check.get_or_init(check_all).clone()
    }

    /// Names the first setting of the login that stands in a section, where it has no effect. Only
    /// the commands that read the sections refuse such a file.
    pub(super) fn misplaced_login_setting(&self) -> Option<Problem> {
        let is_about_login = |name: &str| {
            top_level_names().any(|known| known == name)
                && !["connect-timeout", "history", "history-keep"].contains(&name)
        };
        let entry = self
            .sections
            .iter()
            .flat_map(|section| &section.entries)
            .find(|entry| is_about_login(&entry.name))?;

        let why = unknown_in_section_message(&entry.name);
        Some(invalid_value(&entry.origin, why).problem().clone())
    }

    /// Returns the shortest valid `ttl` of any section, with its file and line.
    pub(crate) fn shortest_ttl(&self) -> Option<(Ttl, String)> {
        self.sections
            .iter()
            .flat_map(|section| &section.entries)
            .filter(|entry| entry.name == "ttl")
            .filter_map(|entry| Some((Ttl::new(entry.duration().ok()?).ok()?, &*entry.origin)))
            .min_by_key(|(ttl, _)| *ttl)
            .map(|(ttl, origin)| (ttl, origin.to_owned()))
    }
}

/// Returns whether the file has a default for an option of `run` under this key.
pub(crate) fn has_default(file: &ConfigFile, key: &Key, name: &str) -> Result<bool, ConfigError> {
    let defaults = defaults_for(file, &RUN, Some(key))?;
    Ok(sets_option(&defaults, name))
}

/// Returns whether the file turns on a flag of `run` for this key.
pub(crate) fn turns_on(file: &ConfigFile, key: &Key, flag: &str) -> Result<bool, ConfigError> {
    let mut defaults = defaults_for(file, &RUN, Some(key))?;
    defaults.retain(|default| default.argument.is_some());
    Ok(sets_option(&defaults, flag))
}

fn sets_option(defaults: &[OptionDefault<'_>], name: &str) -> bool {
    defaults.iter().any(|default| default.entry.name == name)
}

/// Returns the options that can have a default, by name. The others name the lock, the store
/// or the file, or belong before the sections. `service` would turn a one-off command into a service,
/// and `after` belongs on the line, where `--declare` and `--check` see it.
pub(super) fn configurable_options(command: &Command) -> impl Iterator<Item = (&str, &Arg)> {
    command
        .get_arguments()
        .filter_map(|option| Some((option.get_long()?, option)))
        .filter(|(name, option)| {
            !["after", "help", "key", "service"].contains(name)
                && !cli::is_connection_option(option)
        })
}

/// Returns the defaults for a command and a key. Of two values for one option, and of two
/// conflicting options, the later one wins. The sections of other keys are checked too, so
/// that mistakes show up early.
pub(super) fn defaults_for<'a>(
    file: &'a ConfigFile,
    command: &'a Command,
    key: Option<&Key>,
) -> Result<Vec<OptionDefault<'a>>, ConfigError> {
    file.check_sections()?;
    let entries = file.sections_for(key).flat_map(|section| &section.entries);

    let mut defaults: Vec<OptionDefault<'_>> = Vec::new();
    for entry in entries {
        let Some((_, option)) = configurable_options(command).find(|(name, _)| *name == entry.name)
        else {
            continue;
        };

        let argument = argument_for_entry(entry);
        defaults.retain(|earlier| earlier.option != option);
        // A flag that is off displaces no other option.
        if argument.is_some() {
            defaults.retain(|earlier| !are_in_conflict(command, earlier.option, option));
        }
        defaults.push(OptionDefault {
            entry,
            option,
            argument,
        });
    }
    Ok(defaults)
}

/// Returns whether two options exclude each other. Only one of them declares it.
fn are_in_conflict(command: &Command, a: &Arg, b: &Arg) -> bool {
    // With `--every`, `--wait` limits how late the job may start. A default `wait` is not meant as
    // such a limit. Nor is a default `shared` meant to let the runs of a scheduled job overlap.
    let names = [a, b].map(|option| option.get_id().as_str());
    matches!(
        names,
        ["every", "wait" | "shared"] | ["wait" | "shared", "every"]
    ) || command.get_arg_conflicts_with(a).contains(&b)
        || command.get_arg_conflicts_with(b).contains(&a)
}

/// Returns the argument for an entry, or `None` for a flag that is off.
fn argument_for_entry(entry: &FileEntry) -> Option<String> {
    let FileEntry { name, text, .. } = entry;
    match entry.kind {
        ValueType::Flag if entry.is_true() => Some(format!("--{name}")),
        ValueType::Flag => None,
        ValueType::Text | ValueType::Number => Some(format!("--{name}={text}")),
    }
}

/// Checks that an entry names an option of `run`, and has a valid value for it.
fn check_section_entry(entry: &FileEntry) -> Result<(), Problem> {
    let FileEntry { name, text, .. } = entry;
    let Some((_, option)) = configurable_options(&RUN).find(|(known, _)| known == name) else {
        return Err(unknown_in_section_message(name));
    };

    let values = option.get_num_args().unwrap_or_default();
    if entry.kind == ValueType::Flag {
        if values.min_values() > 0 {
            return Err(problem!("{name} needs a value"));
        }
        return Ok(());
    }
    if !values.takes_values() {
        return Err(problem!("{name} must be true or false"));
    }

    if let Some(why) = why_invalid(option, text) {
        let why = why.prefixed(format!("{name}: "));
        return match advice_on_months(text) {
            Some(advice) if takes_duration(option) => Err(why.then(format!(" ({advice})"))),
            _ => Err(why),
        };
    }
    Ok(())
}

/// A setting that is appended to the file lands in its last section. It must not be taken for a
/// misspelt option: `timeout` in place of `connect-timeout` would kill jobs.
fn unknown_in_section_message(name: &str) -> Problem {
    let in_section: Vec<_> = configurable_options(&RUN).map(|(known, _)| known).collect();
    let all: Vec<_> = top_level_names()
        .chain(in_section.iter().copied())
        .collect();

    match most_similar_name(name, &all).filter(|nearest| !in_section.contains(nearest)) {
        Some(setting) if setting == name => {
            problem!(
                "'{name}' does not belong in a section",
                "move it above the first section"
            )
        }
        Some(setting) => {
            problem!(
                "unknown name '{name}'",
                "if you meant '{setting}', move it above the first section"
            )
        }
        None => unknown_name_message(name, &in_section),
    }
}

/// Checks the value of an option, but not whether it fits the other options.
fn why_invalid(option: &Arg, text: &str) -> Option<Problem> {
    let alone = Arg::new("value")
        .value_parser(option.get_value_parser().clone())
        .value_delimiter(option.get_value_delimiter());
    let command = Command::new("dblock").arg(alone);
    let error = command.try_get_matches_from(["dblock", "--", text]).err()?;

    Some(match (error.get(ContextKind::ValidValue), error.source()) {
        (Some(ContextValue::Strings(known)), _) if !known.is_empty() => {
            problem!("must be one of {}", known.join(", "))
        }
        (_, Some(why)) => Problem::from_error(why),
        _ => "invalid value".into(),
    })
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn line(text: &str, args: &[&str], key: &str) -> Result<String, ConfigError> {
        let file = ConfigFile::parse(Path::new("c.toml"), text).expect("a file");
        let key = Key::new(key).expect("a key");
        let given = cli::command()
            .try_get_matches_from(args)
            .expect("the line makes sense");
        let args: Vec<_> = args.iter().map(OsString::from).collect();
        let all = with_defaults(&args, &given, &file, Some(&key))?.expect("defaults");
        let all: Vec<_> = all.iter().map(|arg| arg.to_string_lossy()).collect();
        assert!(cli::command().try_get_matches_from(&args).is_ok());
        Ok(all[2..].join(" "))
    }

    #[test]
    fn command_line_overrides_defaults() {
        let file = "[run]\nttl = '1m'\nwait = true\nverbose = true\nslots = 2\n\
                    [[key]]\nmatch = 'a*'\nttl = 10\nno-wait = true\non-busy = 'x y'\n\
                    [[key]]\nmatch = 'ab'\nverbose = false\n";
        let line = |args: &[&str], key| line(file, args, key).expect("a line");
        assert_eq!(
            line(&["dblock", "run", "-k", "z", "--", "true"], "z"),
            "--ttl=1m --wait --verbose --slots=2 -k z -- true"
        );
        assert_eq!(
            line(&["dblock", "run", "-k", "a", "--", "true"], "a"),
            "--verbose --slots=2 --ttl=10 --no-wait --on-busy=x y -k a -- true"
        );
        assert_eq!(
            line(
                &[
                    "dblock", "run", "-k", "ab", "-w", "3", "-t", "5", "--", "true"
                ],
                "ab"
            ),
            "--slots=2 --on-busy=x y -k ab -w 3 -t 5 -- true"
        );
        assert_eq!(
            line(&["dblock", "run", "-q", "-k", "z", "--", "true"], "z"),
            "--ttl=1m --wait --slots=2 -q -k z -- true"
        );
        // `acquire` has no `--on-busy`.
        assert_eq!(
            line(&["dblock", "acquire", "-k", "a"], "a"),
            "--verbose --slots=2 --ttl=10 --no-wait -k a"
        );
    }

    #[test]
    fn mistakes_are_seen_whatever_the_key() {
        for (text, said) in [
            ("ttl = '1 minite'", "line 3"),
            ("tll = '1m'", "did you mean 'ttl'?"),
            ("key = 'x'", "unknown name 'key'"),
            ("connect_timeout = 5", "'connect-timeout', move it above"),
            ("ttl = '10M'", "is read as months"),
            ("ttl = true", "needs a value"),
            ("reentrant = 'yes'", "true or false"),
            ("leftovers = 'x'", "leftovers"),
            ("ttl = ''", "line 3"),
        ] {
            let file = format!("[[key]]\nmatch = 'never'\n{text}\n");
            let args = ["dblock", "run", "-k", "k", "--", "true"];
            let error = line(&file, &args, "k").expect_err(text).to_string();
            assert!(error.contains(said), "{text}: {error}");
        }
    }

    #[test]
    fn a_top_level_setting_in_a_section_is_told_to_move_and_keeps_its_name() {
        for name in top_level_names() {
            let args = ["dblock", "run", "-k", "k", "--", "true"];
            let error = line(&format!("[run]\n{name} = 'x'\n"), &args, "k").expect_err(name);
            assert_eq!(
                error.to_string(),
                format!(
                    "c.toml, line 2: '{name}' does not belong in a section; move it above the first section"
                )
            );
        }
    }

    #[test]
    fn a_service_ignores_the_defaults_for_jobs_that_end() {
        let args = ["dblock", "run", "-k", "k", "--service", "true"];
        for settings in [
            "wait = '1m'\nleftovers = 'leave'\ntimeout = '1h'\nat-least = '1m'",
            "no-wait = true\nreentrant = true",
            "every = '0 2 * * *'\nat-most-once = true",
        ] {
            let line = line(&format!("[run]\nttl = 5\n{settings}\n"), &args, "k");
            assert_eq!(line.expect("a line"), "--ttl=5 -k k --service true");
        }
    }

    #[test]
    fn acquire_takes_no_hook_from_the_file() {
        let args = ["dblock", "acquire", "-k", "k"];
        let line = line("[run]\nttl = 5\non-lost = 'x'\n", &args, "k");
        assert_eq!(line.expect("a line"), "--ttl=5 -k k");
    }

    #[test]
    fn the_shortest_ttl_may_be_in_any_section() {
        let text = "[run]\nttl = '1m'\ntimeout = 1\n[[key]]\nmatch = 'a'\nttl = 5\n\
                    [[key]]\nmatch = 'b'\nttl = '1ms'\n";
        let file = ConfigFile::parse(Path::new("c.toml"), text).expect("a file");
        let (ttl, origin) = file.shortest_ttl().expect("a TTL");
        assert_eq!((ttl.get().as_secs(), &*origin), (5, "c.toml, line 6"));
    }

    #[test]
    fn a_default_may_be_a_list() {
        let args = ["dblock", "run", "-k", "k", "true"];
        let line = line("[run]\nsuccess-exit = '1,24'\n", &args, "k");
        assert_eq!(line.expect("a line"), "--success-exit=1,24 -k k true");
    }

    #[test]
    fn the_lock_and_the_connection_have_no_defaults() {
        let all = RUN.get_arguments().filter_map(Arg::get_long);
        let without: Vec<_> = all
            .filter(|name| configurable_options(&RUN).all(|(other, _)| other != *name))
            .collect();
        assert_eq!(
            without.join(" "),
            "key url local config defaults-file defaults-extra-file defaults-group-suffix \
             no-defaults ssl-mode ssl-ca ssl-cert ssl-key server-public-key-path connect-timeout \
             after service help"
        );
    }
}
