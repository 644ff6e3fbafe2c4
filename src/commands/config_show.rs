//! `dblock config show`: the settings in force and their sources.

use std::io::{self, IsTerminal as _};

use anyhow::Error;

use super::local::destination::stdout_screen;
use super::session::Session;
use super::shared::settings_check::derived_ttl;
use crate::cli::{ConfigArgs, ConfigCommand};
use crate::config::{self, Settings};
use crate::durations::{FOREVER, HistoryKeep};
use crate::exit::Exit;
use crate::output;
use crate::store::Feature;
use crate::views;

pub(super) fn show_config(session: Session, args: &ConfigArgs) -> Result<Exit, Error> {
    let ConfigCommand::Show(args) = &args.command;
    let file = session.sources.file()?;
    let settings = session.sources.settings()?;
    let lints = config::file_lints(file);

    if let Some(settings) = &settings {
        for advice in settings.warnings.iter().chain(&settings.advice) {
            session.console.advise(advice);
        }
    }
    for lint in lints {
        session.console.advise(&lint);
    }

    let key = args.key.as_ref();
    let ttl = key.and_then(|key| derived_ttl(&session.sources, settings.as_ref(), key));
    let rows = config::effective_settings(file, settings.as_ref(), key, ttl)?;
    let text = if args.json {
        output::pretty_json(&rows)?
    } else {
        views::config_table(&rows, stdout_screen())
    };
    output::print(&text)?;

    // Whether runs trim the history is recorded in the store, and this command does not connect.
    if settings.as_ref().is_some_and(has_history_retention_limit) && io::stderr().is_terminal() {
        session.console.notice(
            &"if the store was created before version 0.2.1, history-keep is ignored until you \
                run 'dblock init --trim-history'; run 'dblock doctor' to find out whether your \
                store is affected",
        );
    }
    Ok(Exit::SUCCESS)
}

fn has_history_retention_limit(settings: &Settings) -> bool {
    let has_history = !settings.endpoint.offers().lacks.contains(&Feature::History);
    has_history && matches!(settings.history_keep, HistoryKeep::For(keep) if keep != FOREVER)
}
