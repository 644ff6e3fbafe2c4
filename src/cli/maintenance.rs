//! Arguments of the operators' commands, from `force-release` to `completions`.

use std::ffi::OsString;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};

use super::values::{parse_key, parse_ttl, parse_up_to_a_month, parse_up_to_a_year};
use super::{PatternArgs, StoreArgs};
use crate::durations::HistoryKeep;
use crate::lock::{Key, Owner, Ttl};
use crate::schedule::RerunOptions;

#[derive(Debug, Args)]
pub(crate) struct ForceReleaseArgs {
    /// Lock key; optional with --host
    #[arg(value_name = "KEY", value_parser = parse_key, required_unless_present_any = ["key_option", "host"])]
    pub key: Option<Key>,
    /// Same as the KEY argument
    #[arg(short, long = "key", id = "key_option", value_name = "KEY", value_parser = parse_key, conflicts_with = "key")]
    pub key_option: Option<Key>,
    /// Release only this slot
    #[arg(long, value_name = "N", conflicts_with = "host")]
    pub slot: Option<u16>,
    /// Release only the lease of this owner, never a newer one; 'dblock status --json' shows the id
    #[arg(short, long, value_name = "ID")]
    pub owner: Option<Owner>,
    /// Release only locks held by HOST, as named in 'dblock status'; without KEY, all of them
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
    /// Reason, shown to the holder and to anyone who requests the key
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    /// Free the lock at once, even though the old job may still be running
    #[arg(long)]
    pub now: bool,
    /// Do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

impl ForceReleaseArgs {
    /// Returns the key, if one is given.
    #[must_use]
    pub(crate) fn key(&self) -> Option<&Key> {
        self.key.as_ref().or(self.key_option.as_ref())
    }
}

#[derive(Debug, Args)]
pub(crate) struct BlockArgs {
    #[command(flatten)]
    pub key: KeyArgs,
    /// End the block after D; default: when 'dblock unblock' is run, or 2h into a command
    #[arg(long = "for", value_name = "D", value_parser = parse_up_to_a_year)]
    pub length: Option<Duration>,
    /// Reason, shown to anyone who requests the key
    #[arg(long, value_name = "TEXT")]
    pub reason: Option<String>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct BlockOptions {
    /// Then wait until no job holds the keys any more; after D, exit with 75, and keep the block unless there is a command
    #[arg(long, value_name = "D", value_parser = parse_up_to_a_month, display_order = 4)]
    pub wait: Option<Duration>,
    #[command(flatten)]
    pub block: BlockArgs,
    /// Run this command after the wait, and unblock the keys when it ends
    #[arg(last = true, index = 2, value_name = "COMMAND", requires = "wait", help_heading = None)]
    pub command: Vec<OsString>,
}

// The arguments of a command that takes patterns in place of its key. A doc comment would replace
// the help text of that command.
#[derive(Debug, Args)]
#[command(mut_arg("key", |key| key.index(1).required_unless_present_any(["match", "except"])))]
#[command(mut_arg("match", |patterns| patterns
    .help("Instead of KEY, all known keys that match; * matches any text, and ? any character; may be repeated")
    .conflicts_with_all(["key", "key_option"])))]
#[command(mut_arg("except", |patterns| patterns.requires("match").conflicts_with_all(["key", "key_option"])))]
pub(crate) struct WithPattern<A: Args> {
    #[command(flatten)]
    pub patterns: PatternArgs,
    #[command(flatten)]
    pub rest: A,
}

#[derive(Debug, Args)]
#[command(mut_arg("key", |key| key.required_unless_present("host")))]
pub(crate) struct RetireArgs {
    #[command(flatten)]
    pub key: KeyArgs,
    /// Forget this host instead of a job; with KEY, only as a host of that job
    #[arg(long, value_name = "NAME")]
    pub host: Option<String>,
    /// Has no effect: this command never prompts
    #[arg(short, long, hide = true)]
    pub yes: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ResolveArgs {
    #[command(flatten)]
    pub key: KeyArgs,
    /// What you have done about it, for the history
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    pub reason: String,
    /// With --match, do not ask for confirmation
    #[arg(short, long)]
    pub yes: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct RerunArgs {
    #[command(flatten)]
    pub key: KeyArgs,
    /// Show the crontab entry, but don't run it
    #[arg(long)]
    pub dry_run: bool,
    /// Run the job even if it has already succeeded for its due time, unless it has --at-most-once
    #[arg(long)]
    pub force: bool,
    /// Start a job with --at-most-once again after a run that has failed or was interrupted
    #[arg(long)]
    pub despite_at_most_once: bool,
    /// Don't ask before a run for an earlier day, or one that may repeat a new --at-most-once job
    #[arg(short, long)]
    pub yes: bool,
}

impl RerunArgs {
    pub(crate) fn options(&self) -> RerunOptions {
        RerunOptions {
            force: self.force,
            despite_at_most_once: self.despite_at_most_once,
        }
    }
}

#[derive(Debug, Args)]
pub(crate) struct KeyOnlyArgs {
    #[command(flatten)]
    pub key: KeyArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Clone, Debug, Args)]
pub(crate) struct KeyArgs {
    /// Lock key
    #[arg(value_name = "KEY", value_parser = parse_key, required_unless_present = "key_option")]
    pub key: Option<Key>,
    /// Same as the KEY argument
    #[arg(short, long = "key", id = "key_option", value_name = "KEY", value_parser = parse_key, conflicts_with = "key")]
    pub key_option: Option<Key>,
}

impl KeyArgs {
    /// Returns the key. clap ensures that there is one.
    #[must_use]
    pub(crate) fn get(&self) -> Option<&Key> {
        self.key.as_ref().or(self.key_option.as_ref())
    }
}

#[derive(Debug, Args)]
pub(crate) struct GcArgs {
    /// How long to keep the history, such as 30d or forever; default: history-keep, or two years
    #[arg(long, value_name = "D", value_parser = HistoryKeep::parse)]
    pub(crate) keep: Option<HistoryKeep>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct InitOptions {
    /// Print the SQL statements and the minimal grants instead of running them
    #[arg(long)]
    pub print_sql: bool,
    #[command(flatten)]
    pub store: StoreArgs,
    /// Let runs delete history older than history-keep, as they do in a new store
    #[arg(long, conflicts_with = "print_sql", help_heading = None, display_order = 1)]
    pub trim_history: bool,
}

#[derive(Debug, Args)]
pub(crate) struct DoctorArgs {
    /// TTL of your jobs, to check whether the server is fast enough for it
    #[arg(short, long, value_name = "D", default_value = "30s", value_parser = parse_ttl)]
    pub ttl: Ttl,
    /// Print a JSON array
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
#[command(arg_required_else_help = false)]
pub(crate) struct ConfigArgs {
    #[command(subcommand)]
    pub command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ConfigCommand {
    /// Show the effective settings and their sources
    ///
    /// Connects to no server, and never prints the store's password. In a hook it masks the
    /// secrets that it recognises.
    Show(ConfigShowArgs),
}

#[derive(Debug, Args)]
pub(crate) struct ConfigShowArgs {
    /// Show the settings for this key
    #[arg(short, long, value_name = "KEY", value_parser = parse_key)]
    pub key: Option<Key>,
    /// Print a JSON array
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct CompletionsArgs {
    /// Shell to generate the script for
    #[arg(value_name = "SHELL")]
    pub shell: clap_complete::Shell,
}
