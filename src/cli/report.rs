//! Arguments of the commands that only read: `status`, `history`, `metrics`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};

use super::values::parse_key;
use super::{PatternArgs, Since, StoreArgs};
use crate::durations::positive_duration;
use crate::lock::Key;

#[derive(Debug, Args)]
#[command(mut_arg("match", |patterns| patterns.conflicts_with("which")))]
#[command(mut_arg("except", |patterns| patterns.conflicts_with("which")))]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    pub keys: KeysArgs,
    #[command(flatten)]
    pub patterns: PatternArgs,
    /// Show only what HOST holds, waits for or ran last; its case and domain are optional
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
    /// Show only expired leases
    #[arg(long)]
    pub expired: bool,
    /// List every key and next due time, even if the list does not fit on the screen
    #[arg(long)]
    pub all: bool,
    /// Print a JSON array
    #[arg(long)]
    pub json: bool,
    /// Print only the keys, one per line; --all adds those that appear only in the history
    #[arg(long = "keys", conflicts_with_all = ["json", "watch", "check"])]
    pub only_keys: bool,
    /// Refresh continuously; on a terminal, Enter shows a key, / filters, q quits
    #[arg(long, conflicts_with = "json")]
    pub watch: bool,
    /// Print one line for a monitoring system; status 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN
    #[arg(long, conflicts_with_all = ["json", "watch"])]
    pub check: bool,
    /// CRITICAL unless a run of each KEY has succeeded in the last D; ignores schedules and later failures
    #[arg(long, value_name = "D", value_parser = positive_duration, requires = "check", requires = "which")]
    pub max_age: Option<Duration>,
    /// WARNING if the last N attempts to acquire a KEY gave up because it was busy
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..), requires = "check", requires = "which")]
    pub max_skips: Option<u64>,
    /// WARNING if a lease has been held for longer than D; STUCK alone then raises no alarm
    #[arg(long, value_name = "D", value_parser = positive_duration, requires = "check")]
    pub max_held: Option<Duration>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
#[group(id = "which")]
pub(crate) struct KeysArgs {
    /// Keys to show
    #[arg(value_name = "KEY", value_parser = parse_key)]
    keys: Vec<Key>,
    /// Key to show; may be repeated
    #[arg(short = 'k', long = "key", value_name = "KEY", value_parser = parse_key)]
    more_keys: Vec<Key>,
}

impl KeysArgs {
    /// Returns the keys, sorted and without duplicates.
    #[must_use]
    pub(crate) fn get(&self) -> Vec<Key> {
        let mut keys: Vec<Key> = self.keys.iter().chain(&self.more_keys).cloned().collect();
        keys.sort();
        keys.dedup();
        keys
    }
}

#[derive(Debug, Args)]
pub(crate) struct HistoryArgs {
    #[command(flatten)]
    pub keys: KeysArgs,
    /// Show only leases that ended since WHEN: 7d, monday, 02:00, 2026-12-24
    #[arg(long, value_name = "WHEN")]
    pub since: Option<Since>,
    /// Show only leases held by this host, with or without its domain
    #[arg(long, value_name = "HOST")]
    pub host: Option<String>,
    /// Show only leases that ended in failure
    #[arg(long)]
    pub failed: bool,
    /// Show how many attempts gave up because a key was busy, by hour
    #[arg(long, conflicts_with_all = ["host", "failed", "follow"])]
    pub skips: bool,
    /// Show a line for each job: runs, failures, durations, and the change against the period before;
    /// default period: 7d
    #[arg(long, conflicts_with_all = ["failed", "skips", "timeline", "html", "limit", "follow"])]
    pub summary: bool,
    /// Draw a timeline with a lane for each key or host
    #[arg(long, value_name = "LANES", value_enum, num_args = 0..=1, require_equals = true, default_missing_value = "key",
        conflicts_with_all = ["skips", "json", "follow", "failed"])]
    pub timeline: Option<LanesArg>,
    /// Write an HTML page to FILE, with the timeline, durations and failures
    #[arg(long, value_name = "FILE", conflicts_with_all = ["skips", "timeline", "json", "follow", "failed"])]
    pub html: Option<PathBuf>,
    /// Show only the last N; default: 100, 1000 with --timeline, all with --since, 5000 with --html
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub limit: Option<u32>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// Keep printing leases as they end, until Ctrl-C
    #[arg(short, long)]
    pub follow: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum LanesArg {
    /// A lane for each key
    Key,
    /// A lane for each host
    Host,
}

#[derive(Debug, Args)]
pub(crate) struct HostsArgs {
    /// Show the jobs of this host; its case and domain are optional
    #[arg(value_name = "NAME")]
    pub name: Option<String>,
    /// Print a JSON array
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct MetricsArgs {
    #[command(flatten)]
    pub keys: KeysArgs,
    /// Write to FILE, replaced atomically, for the node exporter's textfile collector
    #[arg(long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    #[command(flatten)]
    pub store: StoreArgs,
}
