//! Arguments of the commands that acquire, keep and check a lease.

use std::ffi::OsString;
use std::time::Duration;

use clap::{Arg, Args, ValueEnum};

use super::values::{
    parse_exit_status, parse_key, parse_slots, parse_ttl, parse_up_to_a_month, parse_up_to_a_year,
};
use super::{KeyArgs, StoreArgs};
use crate::durations::duration;
use crate::exit::Status;
use crate::lock::{Key, Owner, Ttl};

#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Lock")]
pub(crate) struct LockArgs {
    /// Lock key: 1 to 255 bytes of UTF-8
    #[arg(short, long, value_name = "KEY", value_parser = parse_key)]
    pub key: Key,
    /// Length of the lease, 1s to 30d; a bare number is seconds; with --every or --once, or inside another run, the default is 30s to 5m
    ///
    /// With --every, the default is a twelfth of the shortest time between two runs, and at most
    /// half of --wait or --grace. With --once, it is 5m, and at most half of --wait. Inside another
    /// run, it is at most half of that run's TTL. These defaults are at least 30s, unless the store
    /// allows only shorter leases.
    #[arg(short, long, value_name = "D", default_value = "30s", value_parser = parse_ttl)]
    pub ttl: Ttl,
    /// Give up at once if the key is busy; the default except with --once or --service; an error with --every
    #[arg(short, long, conflicts_with = "wait")]
    pub no_wait: bool,
    /// Wait up to D for a busy key; without D, wait forever
    ///
    /// A run with --every always waits, until halfway to its next due time. D can only shorten that: the job
    /// then begins at most D after its due time, or not at all.
    #[arg(short, long, value_name = "D", num_args = 0..=1, value_parser = duration)]
    pub wait: Option<Option<Duration>>,
    /// Exit status if the key is busy
    #[arg(short = 'E', long, value_name = "N", default_value_t = Status::Busy.code(), value_parser = parse_exit_status)]
    pub busy_exit: u8,
    /// Allow N holders at once; all users of the key must pass the same N
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = parse_slots)]
    pub slots: u16,
    /// With --slots, use only the slot that VALUE hashes to
    #[arg(long, value_name = "VALUE", requires = "slots")]
    pub slot_by: Option<String>,
    /// Keep the key unavailable for at least D after acquiring it, even if the job ends sooner
    #[arg(long, value_name = "D", default_value = "0s", value_parser = parse_up_to_a_month)]
    pub at_least: Duration,
    /// Skip the job if a run with this option began less than D ago and succeeded
    #[arg(long, value_name = "D", value_parser = parse_up_to_a_year)]
    pub once_per: Option<Duration>,
    /// If the lease is lost, keep the key unavailable for a further D
    #[arg(long, value_name = "D", default_value = "0s", value_parser = parse_up_to_a_month)]
    pub lock_delay: Duration,
    /// How to wait for a busy key
    #[arg(long, value_name = "HOW", value_enum, default_value_t = WakeArg::Auto)]
    pub wake: WakeArg,
    /// Text to show in 'dblock status', such as the URL of a CI job
    #[arg(long, value_name = "TEXT")]
    pub note: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum WakeArg {
    /// Sleep in a queue on the server, if it has one
    Auto,
    /// Check periodically whether the key is free
    Poll,
}

#[derive(Debug, Args)]
#[command(mut_args(with_help_for_acquire))]
pub(crate) struct AcquireOptions {
    #[command(flatten)]
    pub lock: LockArgs,
    /// Print a JSON object instead of the owner id
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub store: StoreArgs,
    /// Take a shared lock: other holders with --shared may run at the same time, but no others
    #[arg(long, help_heading = "Lock", conflicts_with_all = ["once_per", "slots", "slot_by"])]
    pub shared: bool,
    /// Renew the lease in the background until this process ends, and send it SIGTERM if the lease is lost; in a script, $$
    #[arg(long, value_name = "PID", value_parser = parse_pid, help_heading = "Lock")]
    pub while_pid: Option<i32>,
    /// With --while-pid, run CMD with /bin/sh instead of sending SIGTERM, for at most 10s
    #[arg(
        long,
        value_name = "CMD",
        requires = "while_pid",
        help_heading = "Lock"
    )]
    pub on_lost: Option<OsString>,
}

/// Replaces the parts of the help of [`LockArgs`] that hold only for `run`, which has more options
/// and other default TTLs.
fn with_help_for_acquire(option: Arg) -> Arg {
    match option.get_long() {
        Some("ttl") => option
            .help("Length of the lease, 1s to 30d; a bare number is seconds")
            .long_help(None),
        Some("no-wait") => option.help("Give up at once if the key is busy; the default"),
        Some("wait") => option.long_help(None),
        _ => option,
    }
}

/// To kill(2), zero and negative numbers mean groups of processes.
fn parse_pid(text: &str) -> Result<i32, &'static str> {
    match text.parse() {
        Ok(pid) if pid > 0 => Ok(pid),
        _ => Err("must be a process id, such as $$ in a shell script"),
    }
}

#[derive(Debug, Args)]
pub(crate) struct LeaseArgs {
    #[command(flatten)]
    pub key: KeyArgs,
    /// Owner id, as printed by 'dblock acquire' and 'dblock status --json'
    #[arg(short, long, value_name = "ID")]
    pub owner: Owner,
}

#[derive(Debug, Args)]
pub(crate) struct RenewArgs {
    #[command(flatten)]
    pub lease: LeaseArgs,
    /// New length of the lease, counted from now, 1s to 30d; default: its previous length
    #[arg(short, long, value_name = "D", value_parser = parse_ttl)]
    pub ttl: Option<Ttl>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct ReleaseArgs {
    #[command(flatten)]
    pub lease: LeaseArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub(crate) struct CheckArgs {
    /// Lock key; default: the enclosing job's key
    #[arg(value_name = "KEY", value_parser = parse_key, requires = "owner", group = "any_key")]
    pub key: Option<Key>,
    /// Same as the KEY argument
    #[arg(short, long = "key", id = "key_option", value_name = "KEY", value_parser = parse_key,
        requires = "owner", group = "any_key")]
    pub key_option: Option<Key>,
    /// Owner id; default: the enclosing job's owner id
    #[arg(short, long, value_name = "ID", requires = "any_key")]
    pub owner: Option<Owner>,
    /// Fail if less than D of the lease is left
    #[arg(long, value_name = "D", value_parser = duration)]
    pub min_left: Option<Duration>,
    /// If the lease is held, print a SQL statement that fails once the lease is lost
    #[arg(long)]
    pub print_sql: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

impl CheckArgs {
    /// Returns the key, if one is given.
    #[must_use]
    pub(crate) fn key(&self) -> Option<&Key> {
        self.key.as_ref().or(self.key_option.as_ref())
    }
}
