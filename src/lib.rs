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
//!     lease.check()?; // before each step: ends here if the lease is lost
//!     lease.release()?;
//! }
//! # Ok(())
//! # }
//! ```
//!
//! The other modules are what the command is made of. They are public so that
//! programs and tests can use them, and may change with each version, except
//! for the words of [`lock`] and the contract of [`store`] as far as [`client`]
//! uses them. ARCHITECTURE.md tells the way of a run through the modules.

pub mod cli;
pub mod client;
mod commands;
mod config;
pub mod exit;
#[cfg(test)]
mod fuzz;
pub mod job;
mod lease;
pub mod lock;
mod output;
#[cfg(test)]
mod simulation;
pub mod store;
pub mod system;

#[doc(hidden)] // The tests compare it with my_print_defaults(1).
pub use config::option_file;
#[doc(hidden)] // The paths of the first release.
pub use {
    client::legacy::{acquisition, inbox, keeper},
    lock as ledger,
    system::{clock, signals},
};

use std::ffi::OsString;
use std::panic;

use clap::error::ErrorKind;
use clap::{ArgMatches, FromArgMatches as _, Parser as _};

use cli::Cli;
use exit::{Exit, Status};
use output::Console;

/// Does what the command line says and returns how the process is to end.
pub fn run(args: impl IntoIterator<Item = OsString>) -> Exit {
    signals::outlive_full_files();
    let console = Console::default();
    panic::set_hook(Box::new(move |fault| {
        console.say(&format_args!("internal error: {fault}"));
    }));
    let outcome = panic::catch_unwind(panic::AssertUnwindSafe(|| {
        let args: Vec<OsString> = args.into_iter().collect();
        config::protect(&args);
        if args
            .get(1..)
            .is_some_and(|words| words == ["help", "connection"])
        {
            return shown(&cli::connection());
        }
        match cli::with_help(cli::command()).try_get_matches_from(&args) {
            Ok(given) => understood(&args, &given),
            Err(error) => usage(&error, &args),
        }
    }));
    outcome.unwrap_or(Status::Internal.into())
}

/// Carries out a command line that makes sense, with the defaults of the
/// configuration file.
fn understood(args: &[OsString], given: &ArgMatches) -> Exit {
    let cli = match Cli::from_arg_matches(given) {
        Ok(cli) => cli,
        Err(error) => return usage(&error, args),
    };
    match config::with_defaults(args, &cli, given) {
        Ok(None) => commands::carry_out(&cli),
        Ok(Some(args)) => match Cli::try_parse_from(&args) {
            Ok(cli) => commands::carry_out(&cli),
            Err(error) => usage(&error, &args),
        },
        Err(error) => commands::failed(&error.into()),
    }
}

/// Shows help that was asked for.
fn shown(text: &str) -> Exit {
    match output::print(text) {
        Ok(()) => Exit::SUCCESS,
        Err(_) => Status::Internal.into(),
    }
}

/// Shows help that was asked for, or says in one line what is wrong with the
/// command line.
fn usage(error: &clap::Error, args: &[OsString]) -> Exit {
    let text = error.render().to_string();
    if !error.use_stderr() {
        return shown(&text);
    }
    let command = subcommand(args);
    if command.is_empty() && error.kind() == ErrorKind::MissingSubcommand {
        output::explain(&cli::first_steps());
        return Status::Usage.into();
    }
    let paragraphs: Vec<String> = text
        .split("\n\n")
        .map(|part| part.split_whitespace().collect::<Vec<_>>().join(" "))
        .collect();
    let wrong = paragraphs[0].trim_start_matches("error: ");
    // Of several tips the first is the likeliest; how to pass an option as a
    // value is none for a program whose values are commands to run.
    let tip = paragraphs
        .iter()
        .filter_map(|part| part.strip_prefix("tip: "))
        .filter_map(|tips| tips.split(" tip: ").next())
        .find(|tip| !tip.contains("as a value"))
        .map(str::to_owned);
    let tip = cli::advice(error, command.trim_end()).or(tip);
    let tip = tip.map_or(String::new(), |tip| format!(" ({tip})"));
    let line = format!("{wrong}{tip}; see 'dblock {command}--help'");
    Console::default().say(&redacted(&config::without_passwords(&line)));
    Status::Usage.into()
}

/// Returns the subcommand of a command line, with a blank, or nothing if it has none.
fn subcommand(args: &[OsString]) -> String {
    let mut words = args.iter().skip(1).filter_map(|word| word.to_str());
    let name = words.find(|word| !word.starts_with('-'));
    let name = name.filter(|name| cli::command().find_subcommand(name).is_some());
    name.map_or(String::new(), |name| format!("{name} "))
}

/// Hides what stands between `://` and `@`: a URL in the wrong place may have
/// a password in it, and errors repeat what they did not understand.
fn redacted(line: &str) -> String {
    let mut shown = String::new();
    let mut rest = line;
    while let Some(at) = rest.find("://") {
        let (before, behind) = rest.split_at(at + 3);
        shown.push_str(before);
        let end = behind.rfind('@').unwrap_or(0);
        if end > 0 {
            shown.push_str("***");
        }
        rest = &behind[end..];
    }
    shown + rest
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
