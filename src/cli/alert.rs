//! Arguments of `alert`.

use std::ffi::OsString;

use clap::Args;

use super::{PatternArgs, StoreArgs};

#[derive(Debug, Args)]
pub(crate) struct AlertArgs {
    /// Give the message to this shell command instead: as text on standard input, and as JSON in $DBLOCK_JSON_FILE
    #[arg(long, value_name = "CMD", value_parser = parse_nonempty_command)]
    pub command: Option<OsString>,
    #[command(flatten)]
    pub patterns: PatternArgs,
    /// Name of the recipient, which gets each message once; default: the command, or MAILTO, or the user
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// Refuses an empty command: it always succeeds, so every message would count as delivered.
fn parse_nonempty_command(text: &str) -> Result<OsString, &'static str> {
    if text.trim().is_empty() {
        return Err("must not be empty");
    }
    Ok(text.into())
}
