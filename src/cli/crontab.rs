//! Arguments of `crontab`.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::StoreArgs;

#[derive(Debug, Args)]
pub(crate) struct CrontabArgs {
    /// The crontab; default: your own with --install, otherwise standard input
    pub file: Option<PathBuf>,
    /// Convert the crontab in place: ask about each job, save a backup, and make the store expect the jobs
    #[arg(long, conflicts_with = "check")]
    pub install: bool,
    /// With --install, accept the suggestion for each job without asking; adds no alerts or other extras
    #[arg(short, long, requires = "install", conflicts_with = "check")]
    pub yes: bool,
    /// Print the mistakes, and exit with 1 if there are any; also warn about suspicious lines
    #[arg(long, conflicts_with_all = ["undo", "declare", "prefix"])]
    pub check: bool,
    /// With --check, treat warnings as mistakes
    #[arg(long, requires = "check", conflicts_with_all = ["install", "undo", "declare", "prefix"])]
    pub strict: bool,
    /// Remove dblock from the converted lines
    #[arg(long, conflicts_with = "declare")]
    pub undo: bool,
    /// Also tell the store to expect the jobs, so that a job that never starts is reported
    #[arg(long)]
    pub declare: bool,
    /// Begin each new key with this, so that two groups of hosts can share a store
    #[arg(long, value_name = "TEXT", value_parser = parse_prefix)]
    pub prefix: Option<String>,
    /// Kind of crontab; default: detected from its location and contents
    #[arg(long, value_name = "KIND", value_enum)]
    pub format: Option<CrontabFormat>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum CrontabFormat {
    /// A user's crontab, for Debian's cron or cronie
    User,
    /// With a user before each command, as in /etc/cron.d
    System,
    /// A user's crontab, for the crond of busybox, as on Alpine
    Busybox,
}

/// Returns the prefix with a separator at its end.
fn parse_prefix(text: &str) -> Result<String, &'static str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:".contains(c);
    let begins_well = text.starts_with(|c: char| c.is_ascii_alphanumeric());
    if !begins_well || !text.chars().all(is_plain) || text.len() > 100 {
        return Err(
            "must begin with a letter or digit, contain only letters, digits and the characters \
             '-_./:', and be at most 100 characters long",
        );
    }

    let lacks_separator = text.ends_with(|c: char| c.is_ascii_alphanumeric());
    let separator = if lacks_separator { "-" } else { "" };
    Ok(format!("{text}{separator}"))
}
