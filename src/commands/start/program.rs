//! The way from a command line to an exit status: parse it, add the defaults of the configuration
//! file, and run the command.

use std::ffi::OsString;
use std::panic;

use super::dispatch::{dispatch, report_error};
use super::parsing::{ParseError, Parsed};
use super::usage;
use crate::cli::StoreArgs;
use crate::config::{self, Sources};
use crate::exit::{Exit, Status};
use crate::output::Console;
use crate::system::signals;

/// Runs a command line, and returns how the process should exit.
///
/// **Call it only while the process has a single thread.** Commands such as `run` fork, and the new
/// process goes on without `exec`. If another thread holds a lock at that moment, that process can
/// hang. A program with threads uses [`client`](crate::client), or starts `dblock` as a child process.
pub fn run(args: impl IntoIterator<Item = OsString>) -> Exit {
    signals::ignore_file_size_signal();
    panic::set_hook(Box::new(|fault| {
        Console::default().warn(&format_args!("internal error: {fault}"));
    }));

    let outcome = panic::catch_unwind(panic::AssertUnwindSafe(|| {
        let args: Vec<OsString> = args.into_iter().collect();
        config::hide_passwords_of_process(&args);
        parse_and_run(&args).unwrap_or_else(|error| usage::print_help_or_error(error, &args))
    }));
    outcome.unwrap_or(Status::Internal.into())
}

fn parse_and_run(args: &[OsString]) -> Result<Exit, clap::Error> {
    let typed = Parsed::as_typed(args)?;
    let sources = Sources::new(typed.invocation.store().unwrap_or(&StoreArgs::default()));

    match typed.with_defaults(args, &sources) {
        Ok(parsed) => Ok(dispatch(&parsed.invocation, &parsed.matches, sources)),
        Err(ParseError::Usage(error)) => Err(error),
        Err(ParseError::Settings(error)) => {
            let invocation = Parsed::as_typed(args)?.invocation;
            let store_choice = sources.store_choice();
            Ok(report_error(&error.into(), &invocation, &store_choice))
        }
    }
}
