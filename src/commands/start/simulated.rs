//! How the fleet simulation starts a command on a simulated host. It exists only in tests.

use std::cell::RefCell;
use std::collections::HashMap;
use std::ffi::OsString;
use std::sync::Arc;

use super::dispatch;
use super::parsing::Parsed;
use crate::cli::{Invocation, StoreArgs};
pub(crate) use crate::commands::block::pause::{Pause, Readiness};
pub(crate) use crate::commands::rerun::simulated::WaitingRerun;
pub(crate) use crate::commands::run::simulated::{GrantedRun, WaitingRun};
use crate::commands::session::Session;
use crate::config::{Settings, Sources};
use crate::exit::Exit;
use crate::lease::acquire::AcquireParams;
use crate::system::simulated::with_host;

thread_local! {
    /// Caches parsed command lines. Cron repeats its lines, and parsing one takes longer than running it.
    static PARSED: RefCell<HashMap<Vec<String>, Arc<Invocation>>> = RefCell::default();
    /// Caches the settings by URL, because reading them is slow too.
    static SETTINGS: RefCell<HashMap<String, Arc<Settings>>> = RefCell::default();
}

/// Runs a command that needs no process and waits for no other. `words` begin with `dblock`.
pub(crate) fn execute(words: &[String]) -> Exit {
    let invocation = &*parse(words);
    dispatch::execute(invocation, session(invocation))
        .unwrap_or_else(|error| dispatch::report_error(&error, invocation, &Default::default()))
}

/// Begins a `dblock run`, and returns what it asks the store for.
pub(crate) fn start_run(words: &[String]) -> (WaitingRun, AcquireParams) {
    let invocation = &*parse(words);
    let Invocation::Run(args) = invocation else {
        panic!("{words:?} is no run");
    };
    WaitingRun::new(session(invocation), args)
}

/// Runs a `dblock rerun` until it starts its line, or else returns its status.
pub(crate) fn start_rerun(words: &[String]) -> Result<WaitingRerun, Exit> {
    let invocation = &*parse(words);
    let Invocation::Rerun(args) = invocation else {
        panic!("{words:?} is no rerun");
    };
    WaitingRerun::new(session(invocation), args).unwrap_or_else(|error| {
        Err(dispatch::report_error(
            &error,
            invocation,
            &Default::default(),
        ))
    })
}

/// Runs a `dblock block -- COMMAND` until it has selected its keys, or else returns its status.
pub(crate) fn start_pause(words: &[String]) -> Result<Pause, Exit> {
    let invocation = &*parse(words);
    let Invocation::Block(args) = invocation else {
        panic!("{words:?} is no block");
    };
    Pause::new(session(invocation), args)
        .map_err(|error| dispatch::report_error(&error, invocation, &Default::default()))
}

/// No file of this machine is read.
fn without_files() -> StoreArgs {
    StoreArgs {
        config: Some("/dev/null".into()),
        no_defaults: true,
        ..StoreArgs::default()
    }
}

fn session(invocation: &Invocation) -> Session {
    let url = with_host(|host| host.url.clone()).expect("a simulated host");
    let read = |url: &String| {
        let args = StoreArgs {
            url: Some(url.into()),
            ..without_files()
        };
        Arc::new(
            Sources::new(&args)
                .settings()
                .expect("settings")
                .expect("a store"),
        )
    };
    let settings =
        SETTINGS.with_borrow_mut(|known| known.entry(url).or_insert_with_key(read).clone());
    Session::new(invocation, Sources::new(&without_files())).with_settings(settings)
}

fn parse(words: &[String]) -> Arc<Invocation> {
    const REMEMBERED: usize = 1000;
    PARSED.with_borrow_mut(|known| {
        if let Some(parsed) = known.get(words) {
            return parsed.clone();
        }
        let args = Vec::from_iter(words.iter().map(OsString::from));
        let typed = Parsed::as_typed(&args).unwrap_or_else(|error| panic!("{words:?}: {error}"));
        let completed = typed.with_defaults(&args, &Sources::new(&without_files()));
        let invocation = completed
            .unwrap_or_else(|error| panic!("{words:?}: {error}"))
            .invocation;

        if known.len() == REMEMBERED {
            known.clear();
        }
        let parsed = Arc::new(invocation);
        known.insert(words.to_vec(), parsed.clone());
        parsed
    })
}
