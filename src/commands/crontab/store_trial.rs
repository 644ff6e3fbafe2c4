//! Tests one store for `--install`, in the process that has cron's user and environment.

use super::declare;
use super::machine::Account;
use crate::commands::session::Session;
use crate::commands::shared::exits::problem_of;
use crate::commands::shared::trial;
use crate::config::{self, ConfigError, NO_STORE};
use crate::crontab::{Launch, StoredJob};
use crate::job::child;
use crate::lock::{Grant, Key, Owner, Token};
use crate::problem::{Advice, problem};
use crate::records::Conversion;
use crate::schedule::Declarer;
use crate::store::{self, Backend, Feature, retry};
use crate::system::files::expand_home;
use crate::system::guides::guide;
use anyhow::Error;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::Path;

/// The first version that has all options of a converted line, and understands a declaration.
const OLDEST_USABLE_VERSION: [u8; 3] = [0, 2, 1];

/// The end of each message that says that cron does not pass variables on. dblock cannot tell which
/// program will run a crontab.
pub(super) const NOT_ONLY_CRON: &str = concat!(
    "if you use supercronic instead of cron, see ",
    guide!("deploying")
);

/// The settings that cron finds name no store. [`with_advice_for_cron`] adds the remedy.
#[derive(Debug, thiserror::Error)]
#[error("{NO_STORE}")]
struct NoStore;

/// The results of inspecting one store.
#[derive(Serialize, Deserialize)]
pub(super) struct Findings {
    pub store: String,
    pub is_lock_file: bool,
    pub known: Vec<StoredJob>,
    /// The keys with no `keep-output` in the settings. Empty unless the store can keep output.
    pub open_to_kept_output: BTreeSet<String>,
    pub has_preference: bool,
    /// The stored conversions, oldest first. A quorum store returns several copies of each.
    pub conversions: Vec<Conversion>,
}

/// Tests a store as a job would use it, and reads its jobs. Runs in the process of `run_as_cron`.
pub(super) fn examine_store(
    session: &mut Session,
    launch: &Launch<'_>,
    keys: &[&Key],
    declarer: &Declarer,
) -> Result<Findings, Error> {
    check_dblock_found_by_cron(&launch.program)?;
    // This fails for a mistake in the defaults of `run`, as each run would.
    config::effective_settings(session.sources.file()?, None, None, None)?;
    let mut needs_durable_record = launch.needs_durable_record;
    for key in keys {
        needs_durable_record |= config::turns_on(session.sources.file()?, key, "at-most-once")?;
    }
    let Some(settings) = session.settings_if_any()? else {
        return Err(NoStore.into());
    };

    let mut limits = trial::store_limits(settings);
    if needs_durable_record {
        limits.reliance = store::Reliance::DurableRecord;
    }
    let mut store = settings.endpoint.open(limits);
    retry::retry_until(settings.connect_timeout, |_| trial::run_trial(&mut *store))?;

    let has_history =
        settings.history && !settings.endpoint.offers().lacks.contains(&Feature::History);
    let store_identity = settings.endpoint.identity();
    let is_lock_file = settings.is_lock_file();

    // Use the session's store, because the trial's store writes no history.
    let keeps_output = match keys.first() {
        Some(key) if has_history => session.ask(|store| Ok(can_store_output(store, key)))?,
        _ => false,
    };

    let file = session.sources.file()?;
    let mut open_to_kept_output = BTreeSet::new();
    let mut has_preference = false;
    for key in keys {
        if keeps_output && !config::has_default(file, key, "keep-output")? {
            open_to_kept_output.insert(key.to_string());
        }
        has_preference |= config::has_default(file, key, "prefer")?;
    }

    let conversions = stored_conversions(session, declarer)?;
    Ok(Findings {
        store: store_identity,
        is_lock_file,
        known: declare::stored_jobs(session, declarer)?,
        open_to_kept_output,
        has_preference,
        conversions,
    })
}

/// Returns the answers that were given for this crontab, oldest first.
pub(super) fn stored_conversions(
    session: &mut Session,
    declarer: &Declarer,
) -> Result<Vec<Conversion>, Error> {
    let key = Conversion::key(declarer.crontab);
    let copies = session.ask(|store| store.amend(&key, |rows, _| Conversion::read_all(rows)))?;

    let mut conversions = copies.concat();
    conversions.sort_by_key(|conversion| conversion.at);
    Ok(conversions)
}

/// Returns whether a job could save its output. The tables of an earlier version lack the column,
/// and an account may lack the privilege. The test write changes nothing, because no run has its
/// owner id.
fn can_store_output(store: &mut dyn Backend, key: &Key) -> bool {
    let of_no_run = Grant {
        key: key.clone(),
        slot: 0,
        owner: Owner::generate(),
        token: Token(1),
    };

    // Without a table for the history, a store drops the output and reports no error.
    let has_table = store.known_keys(None, 1).is_ok();
    has_table && store.keep_output(&of_no_run, "").is_ok()
}

/// Replaces advice that is meant for a person at a shell. Cron sees no exported variable, and runs
/// the jobs as `account` whoever can read the settings. `file` is the configuration file to advise.
pub(super) fn with_advice_for_cron(error: Error, account: &Account, file: &str) -> Error {
    let problem = problem_of(&error);
    let no_variables = "cron does not pass your environment variables to jobs";

    let name = &account.name;
    let advised = if let Some(start) = problem.before(Advice::SetPassword) {
        start
            .then(format!(
                "put the password in a file that only user {name} can read, and add the line \
                 password-file = \"PATH\" at the top of {file}, because {no_variables}"
            ))
            .advise(NOT_ONLY_CRON)
    } else if let Some(start) = problem.before(Advice::SwitchUser) {
        start.then(format!("grant access to user {name}"))
    } else if error.is::<NoStore>() {
        problem.advise(format!(
            "{no_variables}, so put url = \"mysql://USER@HOST/DATABASE\" into {file}; \
             {NOT_ONLY_CRON}"
        ))
    } else {
        return error;
    };
    ConfigError::Config(advised).into()
}

/// Fails unless the dblock that cron finds can run a converted line. Cron may find a different binary
/// from the one running now.
fn check_dblock_found_by_cron(program: &str) -> Result<(), ConfigError> {
    let path = expand_home(Path::new(program));
    let printed = child::output_of(&path.to_string_lossy(), &["--version"]);
    let version = printed
        .as_deref()
        .and_then(|text| text.trim().strip_prefix("dblock "));

    let why = match version {
        Some(version) if is_recent_enough(version) => return Ok(()),
        Some(version) => format!("cron would run {program} version {version}, which is too old"),
        None => format!("cron cannot start {program}"),
    };
    Err(ConfigError::Config(problem!(
        "{why}",
        "copy the dblock binary that you are running now to /usr/bin/dblock"
    )))
}

fn is_recent_enough(version: &str) -> bool {
    let numbers: Vec<u8> = version
        .split('.')
        .map_while(|number| number.parse().ok())
        .collect();
    numbers >= OLDEST_USABLE_VERSION.to_vec()
}
