//! `dblock config show`: the settings in force and their sources.

use anyhow::Error;

use super::destination::screen;
use crate::cli::{ConfigArgs, ConfigCommand};
use crate::config;
use crate::exit::Exit;
use crate::output;

pub(super) fn config(args: &ConfigArgs) -> Result<Exit, Error> {
    let ConfigCommand::Show(args) = &args.command;
    let settings = config::in_force(&args.store, args.key.as_ref())?;
    let text = if args.json {
        output::json(&settings)?
    } else {
        output::config_table(&settings, screen())
    };
    output::print(&text)?;
    Ok(Exit::SUCCESS)
}
