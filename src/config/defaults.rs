//! Defaults for the options of `run` and `acquire`, from the configuration file. The
//! command line overrides them.
//!
//! The defaults become arguments in front of the user's own, so that clap parses both
//! in the same way.

use std::error::Error as _;
use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue};
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Command};
use wildmatch::WildMatch;

use super::ConfigError;
use super::environment::Environment;
use super::file::{ConfigFile, FileEntry, Scalar, unknown};
use super::sources::config_file;
use crate::cli::{self, Cli};
use crate::lock::Key;

/// Options that cannot have a default, because they name the file, the store or the
/// lock. Connection settings belong before the sections.
const NOT_THESE: &[&str] = &[
    "help",
    "key",
    "url",
    "local",
    "config",
    "connect-timeout",
    "no-defaults",
    "defaults-file",
    "defaults-extra-file",
    "defaults-group-suffix",
    "ssl-mode",
    "ssl-ca",
    "ssl-cert",
    "ssl-key",
    "server-public-key-path",
];

/// An option that the file sets.
#[derive(Clone, Debug)]
pub(super) struct Chosen<'file> {
    pub(super) entry: &'file FileEntry,
    /// Its form on the command line.
    pub(super) argument: Option<String>,
}

/// An option that may have a default in the file.
#[derive(Debug)]
pub(super) struct Known {
    pub(super) name: String,
    /// Its value without a default in the file.
    pub(super) value: String,
}

/// Returns a command line with the defaults of the configuration file in front of the
/// user's options. `given` is clap's result without them.
pub(crate) fn with_defaults(
    args: &[OsString],
    cli: &Cli,
    given: &ArgMatches,
) -> Result<Option<Vec<OsString>>, ConfigError> {
    let (cli::Command::Run(_) | cli::Command::Acquire(_), (Some(store), key)) =
        (&cli.command, cli.command.common())
    else {
        return Ok(None);
    };
    let Some((command, given)) = given.subcommand() else {
        return Ok(None);
    };
    let Some((file, _)) = config_file(store, &Environment::of_process())? else {
        return Ok(None);
    };
    let chosen = chosen(&file, command, key)?;
    Ok((!chosen.is_empty()).then(|| inserted(args, command, given, &chosen)))
}

/// Returns the options of `run` that may have a default in the file.
pub(super) fn options() -> Vec<Known> {
    let run = subcommand("run");
    let options = run.get_arguments().filter_map(|option| {
        let name = option.get_long().filter(|name| !NOT_THESE.contains(name))?;
        let values: Vec<_> = option
            .get_default_values()
            .iter()
            .map(|value| value.to_string_lossy())
            .collect();
        Some(Known {
            name: name.to_owned(),
            value: values.join(" "),
        })
    });
    options.collect()
}

/// Returns whether `run` has this option, other than the key, which jobs find in a variable.
pub(super) fn is_option(name: &str) -> bool {
    static RUN: std::sync::LazyLock<Command> = std::sync::LazyLock::new(|| subcommand("run"));
    name != "key"
        && RUN
            .get_arguments()
            .any(|option| option.get_long() == Some(name))
}

/// Returns the file's settings for a command and a key. Of two values for one option,
/// and of two options that exclude each other, the later one counts.
///
/// # Errors
///
/// Returns an error if a name is unknown or a value invalid, even for another key, so
/// that mistakes show up early.
pub(super) fn chosen<'file>(
    file: &'file ConfigFile,
    command: &str,
    key: Option<&Key>,
) -> Result<Vec<Chosen<'file>>, ConfigError> {
    // `run` has all options of `acquire`.
    let run = subcommand("run");
    let this = subcommand(command);
    let mut chosen: Vec<Chosen<'_>> = Vec::new();
    for section in &file.sections {
        let applies = match (&section.pattern, key) {
            (None, _) => true,
            (Some(pattern), Some(key)) => WildMatch::new(pattern).matches(key.as_str()),
            (Some(_), None) => false,
        };
        for entry in &section.entries {
            let argument = argument(file, &run, entry)?;
            let Some(option) = option(&this, &entry.name).filter(|_| applies) else {
                continue;
            };
            chosen.retain(|other| {
                other.entry.name != entry.name
                    && (argument.is_none() || !excludes(&this, option, &other.entry.name))
            });
            chosen.push(Chosen { entry, argument });
        }
    }
    Ok(chosen)
}

/// Returns a command line with the file's defaults in front of the user's options,
/// except where the user has set something else.
pub(super) fn inserted(
    args: &[OsString],
    command: &str,
    given: &ArgMatches,
    chosen: &[Chosen<'_>],
) -> Vec<OsString> {
    let this = subcommand(command);
    let is_given = |option: &Arg| {
        given.value_source(option.get_id().as_str()) == Some(ValueSource::CommandLine)
    };
    let defaults = chosen.iter().filter(|default| {
        this.get_arguments()
            .filter(|option| is_given(option))
            .all(|option| {
                option.get_long() != Some(&default.entry.name)
                    && !excludes(&this, option, &default.entry.name)
            })
    });
    let defaults = defaults.filter_map(|default| default.argument.as_ref());
    // The names of the program and the command come first.
    let (front, behind) = args.split_at(2.min(args.len()));
    let front = front.iter().cloned();
    front
        .chain(defaults.map(OsString::from))
        .chain(behind.iter().cloned())
        .collect()
}

/// Returns whether two options exclude each other. Only one of them declares it.
fn excludes(command: &Command, option: &Arg, name: &str) -> bool {
    let conflicts = |of: &Arg, with: &str| {
        let others = command.get_arg_conflicts_with(of);
        others.iter().any(|other| other.get_long() == Some(with))
    };
    let long = option.get_long().unwrap_or_default();
    conflicts(option, name)
        || self::option(command, name).is_some_and(|other| conflicts(other, long))
}

/// Returns the argument for an entry, or `None` for a flag that is off.
fn argument(
    file: &ConfigFile,
    run: &Command,
    entry: &FileEntry,
) -> Result<Option<String>, ConfigError> {
    let wrong = |why: &str| {
        let why = format!("{}: {why}", file.place(entry));
        ConfigError::Config(why)
    };
    let name = &entry.name;
    let Some(option) = option(run, name) else {
        let known: Vec<_> = options().into_iter().map(|known| known.name).collect();
        return Err(wrong(&unknown(name, known.iter().map(String::as_str))));
    };
    let is_flag = matches!(option.get_action(), ArgAction::SetTrue);
    let may_be_bare = is_flag || option.get_num_args().is_some_and(|n| n.min_values() == 0);
    let argument = match &entry.value {
        Scalar::Flag(false) if may_be_bare => return Ok(None),
        Scalar::Flag(true) if may_be_bare => format!("--{name}"),
        Scalar::Flag(_) => return Err(wrong(&format!("{name} needs a value"))),
        Scalar::Text(_) | Scalar::Number(_) if is_flag => {
            return Err(wrong(&format!("{name} must be true or false")));
        }
        Scalar::Text(text) | Scalar::Number(text) => format!("--{name}={text}"),
    };
    if let Scalar::Text(text) | Scalar::Number(text) = &entry.value {
        value(option, text).map_err(|why| wrong(&format!("{name}: {why}")))?;
    }
    Ok(Some(argument))
}

/// Checks the value of an option, but not whether it fits the other options.
fn value(option: &Arg, text: &str) -> Result<(), String> {
    let alone = Arg::new("value")
        .long("value")
        .value_parser(option.get_value_parser().clone());
    let read = Command::new("dblock")
        .no_binary_name(true)
        .arg(alone)
        .try_get_matches_from([format!("--value={text}")]);
    let Err(error) = read else {
        return Ok(());
    };
    if let Some(ContextValue::Strings(known)) = error.get(ContextKind::ValidValue)
        && !known.is_empty()
    {
        return Err(format!("must be one of {}", known.join(", ")));
    }
    Err(match error.source() {
        Some(why) => why.to_string(),
        None => "invalid value".to_owned(),
    })
}

fn option<'command>(command: &'command Command, name: &str) -> Option<&'command Arg> {
    let mut options = command.get_arguments();
    options.find(|option| option.get_long() == Some(name) && !NOT_THESE.contains(&name))
}

fn subcommand(name: &str) -> Command {
    let mut command = cli::command();
    command.build();
    let found = command.find_subcommand(name);
    found.cloned().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    fn line(text: &str, args: &[&str], key: &str) -> Result<String, ConfigError> {
        let file = ConfigFile::parse(Path::new("c.toml"), text).expect("a file");
        let key = Key::new(key).expect("a key");
        let chosen = chosen(&file, args[1], Some(&key))?;
        let given = cli::command()
            .try_get_matches_from(args)
            .expect("the line makes sense");
        let given = given.subcommand_matches(args[1]).expect("a command");
        let args: Vec<_> = args.iter().map(OsString::from).collect();
        let all = inserted(&args, args[1].to_str().expect("UTF-8"), given, &chosen);
        let all: Vec<_> = all.iter().map(|arg| arg.to_string_lossy()).collect();
        assert!(cli::command().try_get_matches_from(&args).is_ok());
        Ok(all[2..].join(" "))
    }

    #[test]
    fn the_command_line_counts_for_more() {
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
        // It has no --on-busy.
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
            ("url = 'mysql://h/d'", "unknown name 'url'"),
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
    fn every_option_that_is_no_default_exists() {
        let run = subcommand("run");
        for name in NOT_THESE {
            let found = run.get_arguments().any(|arg| arg.get_long() == Some(name));
            assert!(found, "{name}");
        }
    }
}
