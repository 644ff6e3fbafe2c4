//! dblock runs a job on one host at a time: it takes a lock in a database,
//! starts the job, renews the lease, stops the job if the lease is lost, and
//! frees the lock when the last process of the job is gone.
//!
//! Rust programs that want a lock without a job around it use [`client`]:
//!
//! ```
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let folder = tempfile::tempdir()?;
//! # let url = format!("sqlite:{}", folder.path().join("locks.db").display());
//! let locks = dblock::client::Client::open(&url)?;
//! if let Some(lease) = locks.lock("nightly-report")?.acquire()?.held() {
//!     lease.check()?; // before each step: fails if the lease is lost
//!     lease.release()?;
//! }
//! # Ok(())
//! # }
//! ```
//!
//! [`lock`] and [`store`] have the types that [`client`] uses. dblock runs only on Linux.

#[cfg(not(target_os = "linux"))]
compile_error!("dblock runs only on Linux, whose kernel lets it find and kill a whole job");

// Modules that only implement the command are hidden. What a release has offered in them stays,
// and `tests/compat` shows them with `--cfg whole_api` to check that.
#[cfg_attr(not(whole_api), doc(hidden))]
pub mod cli;
pub mod client;
mod commands;
mod compat;
mod config;
mod crontab;
#[cfg_attr(not(whole_api), doc(hidden))]
pub mod exit;
#[cfg(test)]
mod fuzz;
mod health;
#[cfg_attr(not(whole_api), doc(hidden))]
pub mod job;
mod lease;
pub mod lock;
mod output;
mod records;
mod schedule;
#[cfg(test)]
mod simulation;
pub mod store;
#[cfg_attr(not(whole_api), doc(hidden))]
pub mod system;
mod views;

#[doc(hidden)] // The tests compare it with my_print_defaults(1).
pub use config::option_file;
#[doc(hidden)] // The paths of the first release.
pub use {
    compat::first_release::{acquisition, inbox, keeper},
    lock as ledger,
    system::{clock, signals},
};

use std::ffi::OsString;
use std::panic;

use clap::FromArgMatches as _;
use clap::error::{ContextKind, ContextValue, ErrorKind};

use cli::{Cli, Command, StoreArgs};
use exit::{Exit, Status};
use output::Console;

/// Runs a command line, and returns how the process should exit.
pub fn run(args: impl IntoIterator<Item = OsString>) -> Exit {
    signals::ignore_file_size_signal();
    panic::set_hook(Box::new(|fault| {
        Console::default().warn(&format_args!("internal error: {fault}"));
    }));
    let outcome = panic::catch_unwind(panic::AssertUnwindSafe(|| {
        let args: Vec<OsString> = args.into_iter().collect();
        config::protect(&args);
        parse_and_run(&args).unwrap_or_else(|error| usage(error, &args))
    }));
    outcome.unwrap_or(Status::Internal.into())
}

fn parse_and_run(args: &[OsString]) -> Result<Exit, clap::Error> {
    let name = args.get(1).and_then(|name| name.to_str());
    let mut definition = cli::command_for(name.unwrap_or_default());
    let mut matches = definition.try_get_matches_from_mut(args)?;
    if let Some(exit) = commands::dispatch_extra(&matches)? {
        return Ok(exit);
    }
    let mut cli = Cli::from_arg_matches(&matches)?;
    let (store, key) = cli.command.common();
    let sources = config::Sources::new(store.unwrap_or(&StoreArgs::default()));
    if let Command::Run(_) | Command::Acquire(_) = cli.command {
        let with_defaults = |file| config::with_defaults(args, &matches, file, key);
        match sources.file().and_then(with_defaults) {
            Ok(Some(args)) => {
                matches = definition.try_get_matches_from_mut(args)?;
                cli = Cli::from_arg_matches(&matches)?;
            }
            Ok(None) => {}
            Err(error) => return Ok(commands::failed(&error.into())),
        }
    }
    commands::dispatch(&cli, &matches, sources)
}

/// Prints the requested help, or one line about what is wrong with the command line.
fn usage(error: clap::Error, args: &[OsString]) -> Exit {
    let print = |text: &str| output::print(text).map_or(Status::Internal, |()| Status::Success);
    if args.iter().skip(1).eq(["help", "connection"]) {
        return print(&cli::connection()).into();
    }
    if !error.use_stderr() {
        // Only now, because adding the examples defines every command.
        let help = cli::with_help(cli::command()).try_get_matches_from(args);
        return print(&help.err().unwrap_or(error).to_string()).into();
    }
    let command = subcommand(args);
    if command.is_empty() && error.kind() == ErrorKind::MissingSubcommand {
        output::explain(&cli::first_steps());
        return Status::Usage.into();
    }
    if command == "crontab " {
        commands::pass_through(args);
    }
    let text = error.to_string();
    let first = text.split("\n\n").next().unwrap_or_default();
    let wrong = Vec::from_iter(first.trim_start_matches("error: ").split_whitespace()).join(" ");
    let tip = cli::advice(&error, command.trim_end()).or_else(|| suggestion(&error));
    let tip = tip.map_or(String::new(), |tip| format!(" ({tip})"));
    let line = format!("{wrong}{tip}; see 'dblock {command}--help'");
    Console::default().warn(&redacted(&config::without_passwords(&line)));
    Status::Usage.into()
}

/// Returns clap's likeliest guess at what was meant.
fn suggestion(error: &clap::Error) -> Option<String> {
    let kinds = [
        (ContextKind::SuggestedSubcommand, "subcommand"),
        (ContextKind::SuggestedArg, "argument"),
        (ContextKind::SuggestedValue, "value"),
    ];
    let similar = kinds.into_iter().find_map(|(kind, noun)| {
        Some(match error.get(kind)? {
            ContextValue::Strings(names) if names.len() > 1 => {
                format!("some similar {noun}s exist: '{}'", names.join("', '"))
            }
            name => format!("a similar {noun} exists: '{name}'"),
        })
    });
    similar.or_else(|| match error.get(ContextKind::Suggested)? {
        // The tip about passing an option as a value would mislead: values are commands to run.
        ContextValue::StyledStrs(tips) => {
            let mut tips = tips.iter().map(ToString::to_string);
            tips.find(|tip| !tip.contains("as a value"))
        }
        _ => None,
    })
}

/// Returns the subcommand of a command line with a trailing space, or an empty string.
fn subcommand(args: &[OsString]) -> String {
    let mut words = args.iter().skip(1).filter_map(|word| word.to_str());
    let name = words.find(|word| !word.starts_with('-'));
    let name = name.filter(|name| cli::command().find_subcommand(name).is_some());
    name.map_or(String::new(), |name| format!("{name} "))
}

/// Masks the text between `://` and `@`: clap quotes unexpected arguments, and a misplaced
/// URL may contain a password.
fn redacted(line: &str) -> String {
    if let Some((before, url)) = line.split_once("://")
        && let Some(end @ 1..) = url.rfind('@')
    {
        return format!("{before}://***{}", &url[end..]);
    }
    line.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_in_the_wrong_place_lose_their_login() {
        let line = "unexpected argument 'mysql://u:p w@x@h/d' found";
        assert_eq!(
            redacted(line),
            "unexpected argument 'mysql://***@h/d' found"
        );
        assert_eq!(redacted("a sqlite:x"), "a sqlite:x");
        assert_eq!(redacted("mysql://h/d"), "mysql://h/d");
    }
}
