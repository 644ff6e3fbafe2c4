//! `dblock init`: creates the tables, or checks existing ones.

use std::time::Duration;

use anyhow::Error;

use super::session::Session;
use crate::cli::InitOptions;
use crate::config::ConfigError;
use crate::exit::Exit;
use crate::output;
use crate::problem::problem;
use crate::store::{self, Feature, Initialized, Requirement, Severity, StoreError};
use crate::system::clock;

/// The pause between two attempts to reach a server.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

pub(super) fn init(mut session: Session, args: &InitOptions) -> Result<Exit, Error> {
    if args.print_sql {
        output::print(&schema_sql(session)?)?;
        return Ok(Exit::SUCCESS);
    }

    if args.trim_history {
        let needs = [("--trim-history", Requirement::Feature(Feature::History))];
        if let Some(why) = store::refusal(&*session.settings()?.endpoint, &needs) {
            return Err(ConfigError::Usage(why).into());
        }
    }

    let state = create_tables(&mut session, args.store.connect_timeout.unwrap_or_default())?;
    report_result(&mut session, state)?;

    if args.trim_history {
        session.ask(|store| store.enable_trimming())?;
        let text = "from now on, 'dblock run' deletes history that is older than the history-keep \
            setting on its host (default: two years)";
        session.console.warn(&text);
    }
    Ok(Exit::SUCCESS)
}

/// Creates the tables. Waits up to `patience` for a server that is still starting, such as one in a
/// new container.
fn create_tables(session: &mut Session, patience: Duration) -> Result<Initialized, Error> {
    let give_up = clock::now() + patience;
    loop {
        // Concurrent calls may deadlock on the server; a retry is harmless.
        let error = match session.ask(|store| store.init()) {
            Ok(state) => return Ok(state),
            Err(error) => error,
        };

        let is_unreachable = matches!(error.downcast_ref(), Some(StoreError::Unreachable(_)));
        if !is_unreachable || clock::now() + RETRY_PAUSE >= give_up {
            return Err(error);
        }
        clock::pause(RETRY_PAUSE);
    }
}

/// Reports what was done and what is still missing. The exit status is unaffected, because locks work.
fn report_result(session: &mut Session, state: Initialized) -> Result<(), ConfigError> {
    let console = session.console;
    let settings = session.settings()?;
    if settings.endpoint.offers().schema.is_none() && !settings.is_lock_file() {
        console.warn(
            &"this store needs no tables, so it was not contacted; run 'dblock doctor' to \
                test it",
        );
        return Ok(());
    }

    let pending = session.ask(|store| store.pending_upgrade());
    match state {
        Initialized::Created => console.warn(&"the tables were created"),
        Initialized::Upgraded => console.warn(&"the tables were upgraded"),
        Initialized::Repaired => {
            console.warn(&"the tables had run out of fencing tokens and were repaired");
        }
        Initialized::Unchanged if matches!(pending, Ok(None)) => {
            console.warn(&"the tables are up to date");
        }
        Initialized::Unchanged => {}
    }

    match pending {
        Ok(None) => {}
        Ok(Some(finding)) if finding.severity == Severity::Ok => console.warn(&finding.seen),
        Ok(Some(finding)) => {
            console.warn(&format_args!("warning: {}; {}", finding.seen, finding.why));
            console.warn(&finding.remedy.replace('\n', " "));
        }
        Err(error) => console.warn(&format_args!(
            "warning: cannot check whether the tables are complete: {error:#}"
        )),
    }
    Ok(())
}

/// Returns the configured store's schema. If that store has no tables, falls back to any store with tables.
fn schema_sql(mut session: Session) -> Result<String, ConfigError> {
    // An administrator may not be allowed to read the jobs' password. It is left out only then, because
    // without it dblock turns to ~/.pgpass and the like, and would warn of files that no job uses.
    if session.settings_if_any().is_err() {
        session = session.without_password();
    }

    let settings = session.settings_if_any()?;
    if let Some(schema) = settings.and_then(|settings| settings.endpoint.schema()) {
        return Ok(schema);
    }

    let offers = store::offers();
    match offers.iter().find_map(|offer| offer.schema) {
        Some(schema) => Ok(schema.to_owned()),
        None => {
            let needs = Feature::Sql.needs_one_of(&offers);
            Err(ConfigError::Usage(problem!("--print-sql {needs}")))
        }
    }
}
