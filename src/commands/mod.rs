//! The commands, one file each. This file dispatches to them, and turns errors into
//! a message and an exit status.

mod block;
mod check;
mod config_show;
mod diagnosis;
mod doctor;
mod exits;
mod force_release;
mod gc;
mod history;
mod hook;
mod init;
mod lease;
mod listing;
mod metrics;
mod needs;
mod nested;
mod obtain;
mod pasts;
mod refusal;
mod retire;
mod run;
mod session;
mod status;
mod versions;
mod watch;

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::Path;

use anyhow::Error;

use self::session::Session;
use crate::cli::{self, Cli, Command, LogFormat, StoreArgs};
use crate::config::{self, ConfigError};
use crate::exit::Exit;
use crate::lock::Owner;
use crate::output::{self, Console, JsonLog, Screen};
use crate::system::files::expand_home;

/// Carries out a command and says in one line what went wrong, if anything.
pub(crate) fn carry_out(cli: &Cli) -> Exit {
    let (store, key) = cli.command.common();
    if store.is_some_and(|store| store.log_format == LogFormat::Json) {
        output::log_as_json(JsonLog {
            run: Owner::generate().to_string(),
            key: key.cloned(),
        });
    }
    let needs = needs::of(&cli.command);
    let session = Session::new(store.unwrap_or(&StoreArgs::default()), needs);
    for slip in config::slips(&cli.command) {
        session.console.say(&format_args!("warning: {slip}"));
    }
    let done = match &cli.command {
        Command::Run(args) => run::run(session, args),
        Command::Acquire(args) => lease::acquire(session, args),
        Command::Renew(args) => lease::renew(session, args),
        Command::Release(args) => lease::release(session, args),
        Command::Check(args) => check::check(session, args),
        Command::Status(args) => status::status(session, args),
        Command::History(args) => history::history(session, args),
        Command::Metrics(args) => metrics::metrics(session, args),
        Command::ForceRelease(args) => force_release::force_release(session, args),
        Command::Block(args) => block::block(session, args),
        Command::Unblock(args) => block::unblock(session, args),
        Command::Retire(args) => retire::retire(session, args),
        Command::Gc(args) => gc::gc(session, args),
        Command::Init(args) => init::init(session, args),
        Command::Doctor(args) => doctor::doctor(session, args),
        Command::Config(args) => config_show::config(args),
        Command::Completions(args) => printed(&cli::completions(args.shell)),
    };
    done.unwrap_or_else(|error| failed(&error))
}

fn printed(text: &str) -> Result<Exit, Error> {
    output::print(text)?;
    Ok(Exit::SUCCESS)
}

/// Says what went wrong.
pub(crate) fn failed(error: &Error) -> Exit {
    Console::default().say(&format_args!("{error:#}"));
    Exit::of(error)
}

/// Returns the terminal that a table is for, if it is for one.
fn screen() -> Option<Screen> {
    Screen::of_stdout(config::wants_colors())
}

/// Writes a file so that whoever reads it sees the old one or the new one. A
/// link stays a link, and a device or a pipe is written to: it must not become
/// a file.
fn replace(path: &Path, text: &str) -> Result<(), ConfigError> {
    let path = &expand_home(path);
    let written = match fs::metadata(path) {
        Ok(facts) if !facts.is_file() => fs::write(path, text),
        Ok(_) => fs::canonicalize(path).and_then(|path| exchange(&path, text)),
        Err(_) => exchange(path, text),
    };
    written
        .map_err(|error| ConfigError::Config(format!("cannot write {}: {error}", path.display())))
}

/// Puts a new file into the place of another, or of none.
fn exchange(path: &Path, text: &str) -> io::Result<()> {
    let mut beside = path.as_os_str().to_owned();
    beside.push(format!(".{}.tmp", std::process::id()));
    // In a folder that others may write to, the name may be a link of theirs, or
    // an earlier process with this number has left it: no such file is used.
    let mut file = File::create_new(&beside).or_else(|_| {
        fs::remove_file(&beside)?;
        File::create_new(&beside)
    })?;
    let done = file
        .write_all(text.as_bytes())
        .and_then(|()| fs::rename(&beside, path));
    done.inspect_err(|_| drop(fs::remove_file(&beside)))
}
