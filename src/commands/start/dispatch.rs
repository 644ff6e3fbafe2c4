//! Runs a parsed command, and turns its error into a message and an exit status.

use anyhow::Error;
use clap::ArgMatches;

use crate::cli::{self, Invocation, LogFormat, StoreArgs};
use crate::commands::local::daily_mail::{MailRole, REMARK};
use crate::commands::session::{Session, console_for};
use crate::commands::shared::exits::problem_of;
use crate::commands::{
    alert, block, by_hand, check, config_show, crontab, doctor, force_release, gc, history, hosts,
    init, metrics, rerun, resolve, retire, run, status,
};
use crate::config::{self, Sources, StoreChoice};
use crate::exit::{Exit, Status};
use crate::lock::{Key, Owner};
use crate::output::{self, Console, ErrorMessage, JsonLog};

/// Runs a command. An error becomes a message of one line. `matches` has the values of the
/// options as they were typed.
pub(in crate::commands) fn dispatch(
    invocation: &Invocation,
    matches: &ArgMatches,
    sources: Sources,
) -> Exit {
    if let Some(store) = invocation.store() {
        set_up_output(store, invocation.key());
    }
    let store_choice = sources.store_choice();
    let session = Session::new(invocation, sources);
    let console = session.console;

    if let Some(warning) = config::check_invisible_character(invocation) {
        console.warn(&format_args!("warning: {warning}"));
    }
    for advice in config::command_line_lints(invocation, matches) {
        console.advise(&advice);
    }

    match execute(invocation, session) {
        Ok(exit) => exit_after_advice(exit, console),
        Err(error) => report_error(&error, invocation, &store_choice),
    }
}

pub(in crate::commands) fn execute(
    invocation: &Invocation,
    session: Session,
) -> Result<Exit, Error> {
    match invocation {
        Invocation::Run(args) => run::run(session, args),
        Invocation::Acquire(args) => by_hand::acquire(session, args),
        Invocation::Renew(args) => by_hand::renew(session, args),
        Invocation::Release(args) => by_hand::release(session, args),
        Invocation::Check(args) => check::check(session, args),
        Invocation::Status(args) => status::status(session, args),
        Invocation::History(args) => history::history(session, args),
        Invocation::Hosts(args) => hosts::hosts(session, args),
        Invocation::Metrics(args) => metrics::metrics(session, args),
        Invocation::ForceRelease(args) => force_release::force_release(session, args),
        Invocation::Block(args) => block::block(session, args),
        Invocation::Unblock(args) => block::unblock(session, args),
        Invocation::Rerun(args) => rerun::rerun(session, args),
        Invocation::Resolve(args) => resolve::resolve(session, args),
        Invocation::Retire(args) => retire::retire(session, args),
        Invocation::Gc(args) => gc::gc(session, args),
        Invocation::Init(args) => init::init(session, args),
        Invocation::Doctor(args) => doctor::doctor(session, args),
        Invocation::Config(args) => config_show::show_config(session, args),
        Invocation::Completions(args) => print_and_succeed(&cli::completions(args.shell)),
        Invocation::Crontab(args) => crontab::crontab(session, args),
        Invocation::Alert(args) => alert::alert(session, args),
    }
}

fn set_up_output(store: &StoreArgs, key: Option<&Key>) {
    output::set_store_options(store);
    if store.log_format == LogFormat::Json {
        output::log_as_json(JsonLog {
            run: Owner::generate().to_string(),
            key: key.cloned(),
        });
    }
}

fn print_and_succeed(text: &str) -> Result<Exit, Error> {
    output::print(text)?;
    Ok(Exit::SUCCESS)
}

/// Prints an error, and returns its exit status. Cron gets a run's broken settings only once a day.
pub(in crate::commands) fn report_error(
    error: &Error,
    invocation: &Invocation,
    store_choice: &StoreChoice,
) -> Exit {
    let console = console_for(invocation.store());
    let exit = Exit::of(error);
    let role = match invocation {
        Invocation::Run(args) if exit == Status::Config.into() => {
            run::role_for_broken_settings(args, store_choice, console)
        }
        _ => None,
    };
    let problem = match role {
        None => problem_of(error),
        Some(MailRole::Reports) => problem_of(error).advise(REMARK),
        Some(MailRole::StaysSilent) => return exit,
    };

    console.error(&ErrorMessage::new(problem));
    exit_after_advice(exit, console)
}

/// Prints the advice that was withheld, if it may explain this exit status.
fn exit_after_advice(exit: Exit, console: Console) -> Exit {
    if exit == Status::Config.into() {
        console.print_withheld_advice();
    }
    exit
}
