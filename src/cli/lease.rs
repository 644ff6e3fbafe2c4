//! Arguments of the commands that acquire, keep and check a lease.

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};

use super::every::every;
use super::values::{
    duration, exit_status, key, positive_duration, slots, ttl, up_to_a_month, up_to_a_year,
};
use super::{KeyArgs, StoreArgs};
use crate::exit::Status;
use crate::lock::{Key, Owner, Ttl};
use crate::schedule::Every;

#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Lock")]
pub struct LockArgs {
    /// Lock key: 1 to 255 bytes of UTF-8
    #[arg(short, long, value_name = "KEY", value_parser = key)]
    pub key: Key,
    /// Length of the lease, 1s to 30d; a bare number is seconds
    #[arg(short, long, value_name = "D", default_value = "30s", value_parser = ttl)]
    pub ttl: Ttl,
    /// Give up at once if the key is busy (the default)
    #[arg(short, long, conflicts_with = "wait")]
    pub no_wait: bool,
    /// Wait up to D for a busy key; without D, wait forever
    #[arg(short, long, value_name = "D", num_args = 0..=1, value_parser = duration)]
    pub wait: Option<Option<Duration>>,
    /// Exit status if the key is busy
    #[arg(short = 'E', long, value_name = "N", default_value_t = Status::Busy.code(), value_parser = exit_status)]
    pub busy_exit: u8,
    /// Allow N holders at once; all users of the key must pass the same N
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = slots)]
    pub slots: u16,
    /// With --slots, use only the slot that VALUE hashes to
    #[arg(long, value_name = "VALUE", requires = "slots")]
    pub slot_by: Option<String>,
    /// Keep the key closed for at least D after acquiring it, even if the job ends sooner
    #[arg(long, value_name = "D", default_value = "0s", value_parser = up_to_a_month)]
    pub at_least: Duration,
    /// Skip the run if a successful run with this option acquired the lock less than D ago
    #[arg(long, value_name = "D", value_parser = up_to_a_year)]
    pub once_per: Option<Duration>,
    /// If the lease is lost, keep the key closed for a further D
    #[arg(long, value_name = "D", default_value = "0s", value_parser = up_to_a_month)]
    pub lock_delay: Duration,
    /// How to wait for a busy key
    #[arg(long, value_name = "HOW", value_enum, default_value_t = WakeArg::Auto)]
    pub wake: WakeArg,
    /// Text to show in 'dblock status', such as the URL of a CI job
    #[arg(long, value_name = "TEXT")]
    pub note: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum WakeArg {
    /// Sleep in a queue on the server, if it has one
    Auto,
    /// Check periodically whether the key is free
    Poll,
}

#[derive(Debug, Clone, Args)]
pub struct RunArgs {
    #[command(flatten)]
    pub lock: LockArgs,
    /// Run the job once per due time, on whichever host is first; WHEN is five crontab fields in quotes, or an interval
    ///
    /// SUN#1 is the first Sunday of a month, and the day L its last. Most calendar events of
    /// systemd work too.
    #[arg(long, value_name = "WHEN", value_parser = every, help_heading = "Lock",
        conflicts_with_all = ["once_per", "wait", "no_wait", "slots", "slot_by", "reentrant"])]
    pub every: Option<Every>,
    /// With --every, give up after N failed runs per due time; default: every host tries
    #[arg(long, value_name = "N", value_parser = slots, help_heading = "Lock")]
    pub tries: Option<u16>,
    /// Exit statuses that count as a success besides 0, such as 1,24
    #[arg(long, value_name = "N,...", value_delimiter = ',', value_parser = exit_status, help_heading = "Job")]
    pub success_exit: Vec<u8>,
    /// Time the job gets to exit before it is killed, unless the lease is lost sooner; default: a quarter of the TTL, at most 10s
    #[arg(long, value_name = "D", value_parser = duration, help_heading = "Job")]
    pub kill_after: Option<Duration>,
    /// Stop the job if it takes longer than D, and exit with status 124
    #[arg(long, value_name = "D", value_parser = positive_duration, help_heading = "Job")]
    pub timeout: Option<Duration>,
    /// What to do with processes left in the job's process group when its first process ends
    #[arg(long, value_name = "HOW", value_enum, default_value_t = LeftoversArg::Wait, help_heading = "Job")]
    pub leftovers: LeftoversArg,
    /// If the enclosing job holds the key, run the command under that lease
    #[arg(long, help_heading = "Job")]
    pub reentrant: bool,
    /// Run CMD with /bin/sh if the key is busy, for at most 10s
    #[arg(long, value_name = "CMD", help_heading = "Job")]
    pub on_busy: Option<OsString>,
    /// Run CMD with /bin/sh after the lease was lost or revoked, for at most 10s
    #[arg(long, value_name = "CMD", help_heading = "Job")]
    pub on_lost: Option<OsString>,
    /// Run CMD with /bin/sh after the job has failed or could not be run, for at most 10s
    #[arg(long, value_name = "CMD", help_heading = "Job")]
    pub on_failure: Option<OsString>,
    /// If the job fails, keep the last 4 KiB of its output in the history, where other users can read it
    #[arg(long, help_heading = "Job")]
    pub keep_output: bool,
    /// Buffer the job's output and print it only if the job fails
    #[arg(long, help_heading = "Job")]
    pub output_on_failure: bool,
    /// Write a report about the run to FILE, as a JSON object
    #[arg(long, value_name = "FILE", help_heading = "Job")]
    pub report: Option<PathBuf>,
    /// Keep dblock's credentials in the job's environment
    #[arg(long, help_heading = "Job")]
    pub pass_credentials: bool,
    #[command(flatten)]
    pub store: StoreArgs,
    /// Command to run, and its arguments; dblock reads no options after it
    #[arg(
        required = true,
        trailing_var_arg = true,
        value_name = "COMMAND",
        help_heading = "Job"
    )]
    pub command: Vec<OsString>,
}

impl RunArgs {
    /// Returns the arguments with an interval of `--every` spelled out as `--once-per` and
    /// `--wait`. A cron expression has no such form.
    #[must_use]
    pub fn settled(&self) -> Self {
        let mut args = self.clone();
        if let Some(Every::Interval(every)) = self.every {
            args.lock.once_per = Some(every);
            args.lock.wait = Some(Some(every / 2));
        }
        args
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LeftoversArg {
    /// Keep the lock until they end
    Wait,
    /// Terminate them
    Kill,
    /// Release the lock and leave them running
    Leave,
}

#[derive(Debug, Args)]
pub struct AcquireArgs {
    #[command(flatten)]
    pub lock: LockArgs,
    /// Print a JSON object instead of the owner id
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct LeaseArgs {
    #[command(flatten)]
    pub key: KeyArgs,
    /// Owner id, as printed by 'dblock acquire'
    #[arg(short, long, value_name = "ID")]
    pub owner: Owner,
}

#[derive(Debug, Args)]
pub struct RenewArgs {
    #[command(flatten)]
    pub lease: LeaseArgs,
    /// New length of the lease, counted from now, 1s to 30d; default: its previous length
    #[arg(short, long, value_name = "D", value_parser = ttl)]
    pub ttl: Option<Ttl>,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct ReleaseArgs {
    #[command(flatten)]
    pub lease: LeaseArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

#[derive(Debug, Args)]
pub struct CheckArgs {
    /// Lock key; default: the enclosing job's key
    #[arg(value_name = "KEY", value_parser = key, requires = "owner", group = "any_key")]
    pub key: Option<Key>,
    /// Same as the KEY argument
    #[arg(short, long = "key", id = "key_option", value_name = "KEY", value_parser = key,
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
    pub fn key(&self) -> Option<&Key> {
        self.key.as_ref().or(self.key_option.as_ref())
    }
}
