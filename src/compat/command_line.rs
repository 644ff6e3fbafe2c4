//! The public types of the command line that dblock has outgrown. `cli` exports them.
//!
//! Programs build and match these types, so they can get no new field or variant. They parse what
//! they have always parsed, and borrow most of their help texts from the current definition.
//! dblock itself parses into [`cli::Invocation`].

#![expect(missing_docs, reason = "clap would turn the comments into help texts")]

use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::LazyLock;
use std::time::Duration;

use clap::builder::{Resettable, StyledStr};
use clap::{Arg, Args, Parser, Subcommand};

use crate::cli::values::{parse_exit_status, parse_slots};
use crate::cli::{
    self, BlockArgs, CheckArgs, CompletionsArgs, ConfigArgs, ConfigCommand, DoctorArgs,
    ForceReleaseArgs, GcArgs, HistoryArgs, KeyOnlyArgs, LeftoversArg, LockArgs, MetricsArgs,
    ReleaseArgs, RenewArgs, RetireArgs, StatusArgs, StoreArgs, parse_every,
};
use crate::durations::{duration, positive_duration};
use crate::lock::Key;
use crate::schedule::Every;

#[derive(Debug, Parser)]
#[command(
    name = "dblock",
    version,
    about = to_resettable(CURRENT.get_about()),
    long_about = to_resettable(CURRENT.get_long_about()),
    max_term_width = 100,
    subcommand_required = true,
    arg_required_else_help = false
)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
#[command(mut_subcommands = with_description)]
#[expect(clippy::large_enum_variant, reason = "a process has one")]
pub enum Command {
    Run(RunArgs),
    Acquire(AcquireArgs),
    Renew(RenewArgs),
    Release(ReleaseArgs),
    Check(CheckArgs),
    Status(StatusArgs),
    History(HistoryArgs),
    Metrics(MetricsArgs),
    ForceRelease(ForceReleaseArgs),
    Block(BlockArgs),
    Unblock(KeyOnlyArgs),
    Retire(RetireArgs),
    Gc(GcArgs),
    Init(InitArgs),
    Doctor(DoctorArgs),
    Config(ConfigArgs),
    Completions(CompletionsArgs),
}

impl Command {
    /// Returns the command's store options, if it uses a store, and its key, if it
    /// has exactly one.
    #[must_use]
    pub fn common(&self) -> (Option<&StoreArgs>, Option<&Key>) {
        match self {
            Self::Run(args) => (Some(&args.store), Some(&args.lock.key)),
            Self::Acquire(args) => (Some(&args.store), Some(&args.lock.key)),
            Self::Renew(args) => (Some(&args.store), args.lease.key.get()),
            Self::Release(args) => (Some(&args.store), args.lease.key.get()),
            Self::Check(args) => (Some(&args.store), args.key()),
            Self::Status(args) => (Some(&args.store), None),
            Self::History(args) => (Some(&args.store), None),
            Self::Metrics(args) => (Some(&args.store), None),
            Self::ForceRelease(args) => (Some(&args.store), args.key()),
            Self::Block(args) => (Some(&args.store), args.key.get()),
            Self::Unblock(args) => (Some(&args.store), args.key.get()),
            Self::Retire(args) => (Some(&args.store), args.key.get()),
            Self::Gc(args) => (Some(&args.store), None),
            Self::Init(args) => (Some(&args.store), None),
            Self::Doctor(args) => (Some(&args.store), None),
            Self::Config(args) => {
                let ConfigCommand::Show(args) = &args.command;
                (Some(&args.store), args.key.as_ref())
            }
            Self::Completions(_) => (None, None),
        }
    }
}

#[derive(Debug, Clone, Args)]
pub struct RunArgs {
    #[command(flatten)]
    pub lock: LockArgs,
    #[arg(long, value_name = "WHEN", value_parser = parse_every, help_heading = "Lock", conflicts_with_all = ["once_per", "wait", "no_wait", "slots", "slot_by", "reentrant"],
        help = run_help("every"), long_help = run_long_help("every"))]
    pub every: Option<Every>,
    #[arg(long, value_name = "N", value_parser = parse_slots, help_heading = "Lock",
        help = run_help("tries"))]
    pub tries: Option<u16>,
    #[arg(long, value_name = "N,...", value_delimiter = ',', value_parser = parse_exit_status, help_heading = "Job",
        help = run_help("success_exit"))]
    pub success_exit: Vec<u8>,
    #[arg(long, value_name = "D", value_parser = duration, help_heading = "Job",
        help = run_help("kill_after"))]
    pub kill_after: Option<Duration>,
    #[arg(long, value_name = "D", value_parser = positive_duration, help_heading = "Job",
        help = run_help("timeout"))]
    pub timeout: Option<Duration>,
    #[arg(long, value_name = "HOW", value_enum, default_value_t = LeftoversArg::Wait, help_heading = "Job",
        help = run_help("leftovers"))]
    pub leftovers: LeftoversArg,
    #[arg(long, help_heading = "Job", help = run_help("reentrant"))]
    pub reentrant: bool,
    #[arg(long, value_name = "CMD", help_heading = "Job", help = run_help("on_busy"))]
    pub on_busy: Option<OsString>,
    #[arg(long, value_name = "CMD", help_heading = "Job", help = run_help("on_lost"))]
    pub on_lost: Option<OsString>,
    #[arg(long, value_name = "CMD", help_heading = "Job", help = run_help("on_failure"))]
    pub on_failure: Option<OsString>,
    #[arg(long, help_heading = "Job", help = run_help("keep_output"))]
    pub keep_output: bool,
    #[arg(long, help_heading = "Job", help = run_help("output_on_failure"))]
    pub output_on_failure: bool,
    #[arg(long, value_name = "FILE", help_heading = "Job", help = run_help("report"))]
    pub report: Option<PathBuf>,
    #[arg(long, help_heading = "Job", help = run_help("pass_credentials"))]
    pub pass_credentials: bool,
    #[command(flatten)]
    pub store: StoreArgs,
    #[arg(required = true, trailing_var_arg = true, value_name = "COMMAND", help_heading = "Job",
        help = run_help("command"))]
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
pub struct InitArgs {
    /// Print the SQL statements and the minimal grants instead of running them
    #[arg(long)]
    pub print_sql: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

/// The definition that dblock uses.
static CURRENT: LazyLock<clap::Command> = LazyLock::new(cli::command);

/// Describes a variant of [`Command`]. A program may have subcommands of its own beside those.
fn with_description(command: clap::Command) -> clap::Command {
    let name = command.get_name();
    match CURRENT.find_subcommand(name) {
        Some(current) if Command::has_subcommand(name) => command
            .about(to_resettable(current.get_about()))
            .long_about(to_resettable(current.get_long_about())),
        _ => command,
    }
}

fn run_help(id: &str) -> Resettable<StyledStr> {
    to_resettable(run_option(id).and_then(Arg::get_help))
}

fn run_long_help(id: &str) -> Resettable<StyledStr> {
    to_resettable(run_option(id).and_then(Arg::get_long_help))
}

fn run_option(id: &str) -> Option<&'static Arg> {
    let run = CURRENT.find_subcommand("run")?;
    run.get_arguments().find(|option| option.get_id() == id)
}

fn to_resettable(text: Option<&StyledStr>) -> Resettable<StyledStr> {
    text.cloned().into()
}

#[cfg(test)]
mod tests {
    use clap::{CommandFactory as _, FromArgMatches as _};

    use super::*;

    #[test]
    fn each_command_and_option_has_its_help() {
        Cli::command().debug_assert();
        for command in Cli::command().get_subcommands() {
            assert!(command.get_about().is_some(), "{command}");
            for option in command.get_arguments() {
                assert!(option.get_help().is_some(), "{command} {}", option.get_id());
            }
        }
    }

    #[test]
    fn what_the_types_cannot_hold_is_refused() {
        let parses = |line: &str| Cli::try_parse_from(line.split(' ')).is_ok();
        assert!(parses("dblock run -k k --every 1h true"));
        assert!(!parses("dblock run -k k --once true"));
        assert!(!parses("dblock acquire -k k --shared"));
        assert!(!parses("dblock init --trim-history"));
        assert!(!parses("dblock alert"));
    }

    #[test]
    fn the_types_can_be_filled_from_the_current_definition() {
        for line in ["dblock run -k k true", "dblock acquire -k k", "dblock init"] {
            let matches = cli::command().try_get_matches_from(line.split(' '));
            Cli::from_arg_matches(&matches.expect(line)).expect(line);
        }
    }
}
