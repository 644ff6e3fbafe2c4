//! Options and commands that are newer than the public types of arguments. Programs build and
//! match those types, so they cannot get another field or variant.

mod run;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{ArgMatches, Args, Command, FromArgMatches, ValueEnum};

use super::StoreArgs;

pub(crate) use run::{RunExtras, Trigger};

#[derive(Debug, Args)]
pub(crate) struct AcquireExtras {
    /// Hold the key together with other shared holders, but with nobody else
    #[arg(long, help_heading = "Lock", conflicts_with_all = ["once_per", "slots", "slot_by"])]
    pub shared: bool,
    /// Renew the lease in the background until this process ends, and send it SIGTERM if the lease is lost; in a script, $$
    #[arg(long, value_name = "PID", value_parser = process_id, help_heading = "Lock")]
    pub while_pid: Option<i32>,
    /// With --while-pid, run CMD with /bin/sh in place of the SIGTERM, for at most 10s
    #[arg(
        long,
        value_name = "CMD",
        requires = "while_pid",
        help_heading = "Lock"
    )]
    pub on_lost: Option<OsString>,
}

/// To kill(2), zero and negative numbers mean groups of processes.
fn process_id(text: &str) -> Result<i32, &'static str> {
    let pid = text.parse().ok().filter(|pid| *pid > 0);
    pid.ok_or("must be the id of a process, such as $$ in a script")
}

#[derive(Debug, Args)]
pub(crate) struct InitExtras {
    /// Let runs delete history older than history-keep, as they do in a new store
    #[arg(long, conflicts_with = "print_sql", display_order = 1)]
    pub trim_history: bool,
}

/// Tell what has gone wrong or recovered since the last time
///
/// Put the same line into the crontab of every host: one of them prints each change, and cron
/// mails it. It prints nothing while nothing changes, and a reminder after a day.
#[derive(Debug, Args)]
pub(crate) struct AlertArgs {
    /// Give the message to this shell command instead: as text on standard input, and as JSON in $DBLOCK_JSON_FILE
    #[arg(long, value_name = "CMD", value_parser = command_line)]
    pub command: Option<OsString>,
    /// Watch only keys that match; * matches any text, and ? any character
    #[arg(long, value_name = "PATTERN")]
    pub r#match: Option<String>,
    /// Name of the receiver, which is told each change once; default: the command, or MAILTO, or the user
    #[arg(long, value_name = "NAME")]
    pub name: Option<String>,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// An empty command succeeds, so every message would count as told.
fn command_line(text: &str) -> Result<OsString, &'static str> {
    let command = Some(text).filter(|text| !text.trim().is_empty());
    command.map(OsString::from).ok_or("must not be empty")
}

/// Put each job of a crontab under a lock, or check a crontab
///
/// With --install it asks which jobs shall run on only one of the hosts that have them, and
/// replaces the crontab. Without it, it prints the converted crontab. Cron remains the scheduler.
#[derive(Debug, Args)]
pub(crate) struct CrontabArgs {
    /// The crontab; default: your own with --install, otherwise standard input
    pub file: Option<PathBuf>,
    /// Try the store, ask about each job, save a backup, replace the crontab and declare its jobs
    #[arg(long, conflicts_with = "check")]
    pub install: bool,
    /// With --install, take the proposals without asking
    #[arg(short, long, requires = "install", conflicts_with = "check")]
    pub yes: bool,
    /// Print the mistakes, and exit with 1 if there are any; mention what is doubtful
    #[arg(long, conflicts_with_all = ["undo", "declare", "prefix"])]
    pub check: bool,
    /// With --check, count what it mentions as mistakes
    #[arg(long, requires = "check", conflicts_with_all = ["install", "undo", "declare", "prefix"])]
    pub strict: bool,
    /// Take the jobs out again
    #[arg(long, conflicts_with = "declare")]
    pub undo: bool,
    /// Also tell the store to expect the jobs, so that one which never starts is reported
    #[arg(long)]
    pub declare: bool,
    /// Begin each new key with this, to keep two fleets on one store apart
    #[arg(long, value_name = "TEXT", value_parser = prefix)]
    pub prefix: Option<String>,
    /// Kind of crontab; default: by its place and its lines
    #[arg(long, value_name = "KIND", value_enum)]
    pub format: Option<CrontabFormat>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum CrontabFormat {
    /// A user's, for Debian's cron or cronie
    User,
    /// With a user before each command, as in /etc/cron.d
    System,
    /// A user's, for the crond of busybox, as on Alpine
    Busybox,
}

/// Returns the prefix with a separator at its end.
fn prefix(text: &str) -> Result<String, &'static str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:".contains(c);
    let begins_well = text.starts_with(|c: char| c.is_ascii_alphanumeric());
    if !begins_well || !text.chars().all(is_plain) || text.len() > 100 {
        return Err("must begin with a letter or digit, and have at most 100 of those and -_./:");
    }
    let is_open = text.ends_with(|c: char| c.is_ascii_alphanumeric());
    Ok(format!("{text}{}", if is_open { "-" } else { "" }))
}

/// Returns the command `crontab`, which is listed beside `run`.
pub(super) fn crontab() -> Command {
    CrontabArgs::augment_args(Command::new("crontab")).display_order(0)
}

/// Returns the command `alert`, which is listed before `metrics`.
pub(super) fn alert() -> Command {
    AlertArgs::augment_args(Command::new("alert")).display_order(7)
}

/// Adds its extra options to a subcommand.
pub(super) fn augment(command: Command) -> Command {
    // Otherwise they would be listed under the heading of the subcommand's last option.
    let command = command.next_help_heading(None);
    match command.get_name() {
        "run" => RunExtras::augment_args(command),
        "acquire" => AcquireExtras::augment_args(command),
        "init" => InitExtras::augment_args(command),
        _ => command,
    }
}

/// Returns the extra options of the subcommand in a parsed command line.
pub(crate) fn extras<T: FromArgMatches>(matches: &ArgMatches) -> Result<T, clap::Error> {
    T::from_arg_matches(matches.subcommand().map_or(matches, |(_, own)| own))
}
