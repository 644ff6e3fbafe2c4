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
        // Prefer the schema of the configured store, if it has tables.
        let own = session.settings_if_any()?;
        let own = own.and_then(|settings| settings.endpoint.schema());
        let any = || store::offers().into_iter().find_map(|store| store.schema);
        let schema = own.or_else(|| any().map(str::to_owned)).ok_or_else(|| {
            let needs = Feature::Sql.needs_one_of(&store::offers());
            ConfigError::Usage(format!("--print-sql {needs}"))
        })?;
        output::print(&schema)?;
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
