//! `dblock init`: creates the tables, or checks existing ones.

use anyhow::Error;

use super::session::Session;
use crate::cli::InitOptions;
use crate::config::ConfigError;
use crate::exit::Exit;
use crate::output;
use crate::store::{self, Feature, Initialized, Requirement};

pub(super) fn init(mut session: Session, args: &InitOptions) -> Result<Exit, Error> {
    if args.print_sql {
        output::print(&schema(&mut session)?)?;
        return Ok(Exit::SUCCESS);
    }
    if args.trim_history {
        let needs = [("--trim-history", Requirement::Feature(Feature::History))];
        if let Some(why) = store::refusal(&*session.settings()?.endpoint, &needs) {
            return Err(ConfigError::Usage(why).into());
        }
    }
    // Concurrent calls may deadlock on the server; a retry is harmless.
    let state = session.ask(|store| store.init())?;
    session.console.warn(&match state {
        Initialized::Created => "the tables were created",
        Initialized::Upgraded => "the tables were upgraded",
        Initialized::Unchanged => "the tables are up to date",
        Initialized::Repaired => "the tables had run out of fencing tokens and were repaired",
    });
    if args.trim_history {
        session.ask(|store| store.enable_trimming())?;
        let text = "from now on, runs delete history older than their host's history-keep \
                    (default: two years)";
        session.console.warn(&text);
    }
    Ok(Exit::SUCCESS)
}

/// Returns the schema of the configured store if that has tables, or else of any store that has.
fn schema(session: &mut Session) -> Result<String, ConfigError> {
    let settings = session.settings_if_any()?;
    if let Some(schema) = settings.and_then(|settings| settings.endpoint.schema()) {
        return Ok(schema);
    }
    let offers = store::offers();
    match offers.iter().find_map(|offer| offer.schema) {
        Some(schema) => Ok(schema.to_owned()),
        None => {
            let needs = Feature::Sql.needs_one_of(&offers);
            Err(ConfigError::Usage(format!("--print-sql {needs}")))
        }
    }
}
