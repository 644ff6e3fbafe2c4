//! The commands. This file dispatches to them, and turns errors into
//! a message and an exit status.

mod alert;
mod block;
mod by_hand;
mod check;
mod claim;
mod config_show;
mod crontab;
mod destination;
mod doctor;
mod exits;
mod force_release;
mod gc;
mod history;
mod init;
mod listing;
mod metrics;
mod nested;
mod probe;
mod refusal;
mod run;
mod session;
mod status;
mod trial;
mod watch;

use anyhow::Error;
use clap::ArgMatches;

pub(crate) use self::crontab::pass_through;
use self::session::Session;
use crate::cli::{self, AlertArgs, Cli, Command, CrontabArgs, LogFormat, StoreArgs};
use crate::config::{self, Sources};
use crate::exit::{Exit, Status};
use crate::health;
use crate::lock::{Key, Owner};
use crate::output::{self, Console, JsonLog};

/// Runs a command. An error becomes a message of one line.
pub(crate) fn dispatch(
    cli: &Cli,
    matches: &ArgMatches,
    sources: Sources,
) -> Result<Exit, clap::Error> {
    let (store, key) = cli.command.common();
    if let Some(store) = store {
        set_up_output(store, key);
    }
    let session = Session::new(&cli.command, sources);
    let console = session.console;
    if let Some(warning) = config::invisible_character(&cli.command) {
        console.warn(&format_args!("warning: {warning}"));
    }
    for advice in config::lints(&cli.command, matches) {
        console.advise(&advice);
    }
    let done = match &cli.command {
        Command::Run(args) => run::run(session, args, &cli::extras(matches)?),
        Command::Acquire(args) => by_hand::acquire(session, args, &cli::extras(matches)?),
        Command::Renew(args) => by_hand::renew(session, args),
        Command::Release(args) => by_hand::release(session, args),
        Command::Check(args) => check::check(session, args),
        Command::Status(args) => status::status(session, args),
        Command::History(args) => history::history(session, args),
        Command::Metrics(args) => metrics::metrics(session, args),
        Command::ForceRelease(args) => force_release::force_release(session, args),
        Command::Block(args) => block::block(session, args),
        Command::Unblock(args) => block::unblock(session, args),
        Command::Retire(args) => block::retire(session, args),
        Command::Gc(args) => gc::gc(session, args),
        Command::Init(args) => init::init(session, args, &cli::extras(matches)?),
        Command::Doctor(args) => doctor::doctor(session, args),
        Command::Config(args) => config_show::config(session, args),
        Command::Completions(args) => printed(&cli::completions(args.shell)),
    };
    Ok(conclude(done, console))
}

/// Runs a command that is no variant of [`Command`]. Returns `None` for the others.
pub(crate) fn dispatch_extra(matches: &ArgMatches) -> Result<Option<Exit>, clap::Error> {
    let run = |store: &StoreArgs, command: &dyn Fn(Session) -> Result<Exit, Error>| {
        set_up_output(store, None);
        let session = Session::with(Some(store), Sources::new(store));
        let console = session.console;
        Some(conclude(command(session), console))
    };
    Ok(match matches.subcommand_name() {
        Some("alert") => {
            let args: AlertArgs = cli::extras(matches)?;
            run(&args.store, &|session| alert::alert(session, &args))
        }
        Some("crontab") => {
            let args: CrontabArgs = cli::extras(matches)?;
            run(&args.store, &|session| crontab::crontab(session, &args))
        }
        _ => None,
    })
}

fn set_up_output(store: &StoreArgs, key: Option<&Key>) {
    health::diagnosis::suggest_with(store);
    if store.log_format == LogFormat::Json {
        output::log_as_json(JsonLog {
            run: Owner::generate().to_string(),
            key: key.cloned(),
        });
    }
}

fn conclude(done: Result<Exit, Error>, console: Console) -> Exit {
    let exit = done.unwrap_or_else(|error| failed(&error));
    if exit == Status::Config.into() {
        console.print_withheld_advice();
    }
    exit
}

fn printed(text: &str) -> Result<Exit, Error> {
    output::print(text)?;
    Ok(Exit::SUCCESS)
}

/// Prints an error, and returns its exit status.
pub(crate) fn failed(error: &Error) -> Exit {
    Console::default().warn(&format_args!("{error:#}"));
    Exit::of(error)
}
