//! `dblock config show`: the settings in force and their sources.

use anyhow::Error;

use super::destination::screen;
use super::session::Session;
use crate::cli::{ConfigArgs, ConfigCommand};
use crate::config;
use crate::exit::Exit;
use crate::output;

pub(super) fn config(session: Session, args: &ConfigArgs) -> Result<Exit, Error> {
    let ConfigCommand::Show(args) = &args.command;
    let (file, settings) = (session.sources.file()?, session.sources.settings()?);
    let advice = settings.iter().flat_map(|settings| settings.advice.clone());
    for advice in advice.chain(config::file_lints(file)) {
        session.console.advise(&advice);
    }
    let rows = config::in_force(file, settings.as_ref(), args.key.as_ref())?;
    let text = if args.json {
        output::json(&rows)?
    } else {
        output::config_table(&rows, screen())
    };
    output::print(&text)?;
    Ok(Exit::SUCCESS)
}
