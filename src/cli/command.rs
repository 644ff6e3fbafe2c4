//! The command `dblock` and its subcommands.

use clap::{CommandFactory, Parser, Subcommand};

use super::{
    AcquireOptions, AlertArgs, BlockOptions, CheckArgs, CompletionsArgs, ConfigArgs, ConfigCommand,
    CrontabArgs, DoctorArgs, ForceReleaseArgs, GcArgs, HistoryArgs, HostsArgs, InitOptions,
    KeyOnlyArgs, MetricsArgs, PatternArgs, ReleaseArgs, RenewArgs, RerunArgs, ResolveArgs,
    RetireArgs, RunOptions, StatusArgs, StoreArgs, WithPattern,
};
use crate::lock::Key;

/// Run a job on one host at a time.
///
/// Give several hosts the same crontab: dblock runs each job once, on whichever host
/// is up, and notifies you when a job fails or is missed. It holds a lock while the
/// job runs, and kills the job before anybody else can get that lock.
///
/// Choose the store with --local, --url, DBLOCK_URL or a
/// configuration file; see 'dblock help connection'.
#[derive(Debug, Parser)]
#[command(
    name = "dblock",
    version,
    max_term_width = 100,
    subcommand_required = true,
    arg_required_else_help = false
)]
struct CommandLine {
    #[command(subcommand)]
    invocation: Invocation,
}

// A command with its arguments. A doc comment here would become a help text.
#[derive(Debug, Subcommand)]
#[expect(clippy::large_enum_variant, reason = "a process has one")]
pub(crate) enum Invocation {
    /// Run a command while holding a lock
    Run(RunOptions),
    /// Acquire a lock and print its owner id
    ///
    /// Without --while-pid, the lease is not renewed: it expires after its TTL, unless you extend it
    /// with 'dblock renew' or end it with 'dblock release'.
    Acquire(AcquireOptions),
    /// Extend a lease
    ///
    /// An expired lease cannot be renewed, even if the lock is still free.
    Renew(RenewArgs),
    /// Release a lease
    Release(ReleaseArgs),
    /// Check whether a lease is still held
    ///
    /// Without --key and --owner it checks the lease of the enclosing 'dblock run' locally.
    /// With them, or with --url or --local, it asks the store.
    Check(CheckArgs),
    /// Show jobs, their problems, and who holds which lock
    ///
    /// With keys, the exit status is 0 if all are held, and 77 if any is free.
    Status(StatusArgs),
    /// Show past runs of jobs and how they ended
    ///
    /// Lists the runs, and the leases taken with 'dblock acquire', in the order in which
    /// they ended: who held the key, for how long, and how it ended.
    History(HistoryArgs),
    /// Show the hosts that start your jobs, and how they differ
    ///
    /// Lists each host with when it was last seen, its version of dblock and its number of jobs. It
    /// points out an old crontab, a job that lacks a standby, and other differences. With NAME, it
    /// lists that host's jobs.
    #[command(display_order = 6)] // It is listed after `history`.
    Hosts(HostsArgs),
    /// Print metrics for Prometheus
    ///
    /// Prints the number of locks in each state and the number of waiting
    /// processes, for all keys together. For each KEY it also prints the leases,
    /// and when the last lease and the last successful run ended.
    Metrics(MetricsArgs),
    /// Stop a job and take its lock away
    ///
    /// Shows the holder and asks for confirmation. If a job is running, revokes its lease and
    /// waits until the job has stopped or the lease has expired, so that two jobs never overlap.
    /// A lease that is not being renewed is removed at once.
    ForceRelease(ForceReleaseArgs),
    /// Keep a job from starting, for maintenance
    ///
    /// The current holder keeps the key. Everyone else finds it busy, with the
    /// reason, until 'dblock unblock' or the end of --for. Run it again to change
    /// the reason or the duration. A block with --for is planned maintenance, for which
    /// 'dblock alert' doesn't page anyone.
    ///
    /// With a command, it pauses the jobs, waits for their runs to end, runs the command, and
    /// resumes them however it ends. If its host dies, the pause ends within five minutes.
    /// It exits with the command's status, or with 75 if the wait runs out.
    Block(WithPattern<BlockOptions>),
    /// Let a blocked job start again
    Unblock(WithPattern<KeyOnlyArgs>),
    /// Stop expecting runs of a job
    ///
    /// After a run with --every, 'dblock status' and 'dblock metrics' report the key as overdue
    /// whenever its job misses a due time. Retire the key when you remove the job. The next run with
    /// --every starts over. It also clears the alarm of a job that has failed or of a service that is
    /// down, and forgets the success of --once and the number of --order.
    ///
    /// With --host, it forgets a host that you have removed, and leaves its jobs as they are.
    Retire(RetireArgs),
    /// Delete expired leases and old history
    ///
    /// Deletes and lists the leases of holders that never came back. Also deletes
    /// obsolete records of --at-least and --once-per, and history older than --keep.
    /// It is safe to run at any time, on any number of hosts at once.
    Gc(GcArgs),
    /// Create the tables, or check existing ones
    ///
    /// It is safe to repeat, even on several hosts at once.
    Init(InitOptions),
    /// Check the server and its configuration for problems
    ///
    /// Checks each host of the URL: version, durability, replication, tables,
    /// privileges, clock, connections. Acquires, renews and releases a lease of its
    /// own, and changes nothing else. Exits with 78 if it finds a failure, and with
    /// 0 if there are only warnings.
    Doctor(DoctorArgs),
    /// Show the configuration
    Config(ConfigArgs),
    /// Print a completion script for a shell
    ///
    /// The scripts for bash, zsh and fish also complete keys: those that 'dblock status --keys --all'
    /// prints within a second.
    Completions(CompletionsArgs),
    /// Put each job of a crontab under a lock, or check a crontab
    ///
    /// With --install it asks which jobs should run on only one of the hosts that have them, and
    /// replaces the crontab. Without it, it prints the converted crontab. Cron remains the scheduler.
    #[command(display_order = 0)] // It is listed beside `run`.
    Crontab(CrontabArgs),
    /// Report what has gone wrong or recovered since the last message
    ///
    /// Add the same line to every host's crontab: one of them prints each change, and cron
    /// mails it. It prints nothing while nothing changes, and a reminder after a day.
    #[command(display_order = 7)] // It is listed before `metrics`.
    Alert(AlertArgs),
    /// Say that you have dealt with a job's problem
    ///
    /// Clears the current problem of a job that has failed, died or been missed, or is held back by a
    /// block. The job is not run, even by hosts still waiting for that due time. The next due
    /// time is expected as before.
    #[command(display_order = 10)] // It is listed before `retire`.
    Resolve(WithPattern<ResolveArgs>),
    /// Run a job of this host's crontab now
    ///
    /// Finds the entry that has KEY, and runs it as cron would: as its user, with its variables, and
    /// under its lock. After a success for the current due time, nothing runs.
    #[command(display_order = 6)] // It is listed after `hosts`.
    Rerun(RerunArgs),
}

impl Invocation {
    /// Returns the command's store options, if it uses a store.
    pub(crate) fn store(&self) -> Option<&StoreArgs> {
        match self {
            Self::Run(args) => Some(&args.store),
            Self::Acquire(args) => Some(&args.store),
            Self::Renew(args) => Some(&args.store),
            Self::Release(args) => Some(&args.store),
            Self::Check(args) => Some(&args.store),
            Self::Status(args) => Some(&args.store),
            Self::History(args) => Some(&args.store),
            Self::Hosts(args) => Some(&args.store),
            Self::Metrics(args) => Some(&args.store),
            Self::ForceRelease(args) => Some(&args.store),
            Self::Block(args) => Some(&args.rest.block.store),
            Self::Unblock(args) => Some(&args.rest.store),
            Self::Resolve(args) => Some(&args.rest.store),
            Self::Retire(args) => Some(&args.store),
            Self::Gc(args) => Some(&args.store),
            Self::Init(args) => Some(&args.store),
            Self::Doctor(args) => Some(&args.store),
            Self::Crontab(args) => Some(&args.store),
            Self::Alert(args) => Some(&args.store),
            Self::Config(args) => {
                let ConfigCommand::Show(args) = &args.command;
                Some(&args.store)
            }
            Self::Completions(_) | Self::Rerun(_) => None,
        }
    }

    /// Returns the command's key, if it has exactly one.
    pub(crate) fn key(&self) -> Option<&Key> {
        match self {
            Self::Run(args) => Some(&args.lock.key),
            Self::Acquire(args) => Some(&args.lock.key),
            Self::Renew(args) => args.lease.key.get(),
            Self::Release(args) => args.lease.key.get(),
            Self::Check(args) => args.key(),
            Self::ForceRelease(args) => args.key(),
            Self::Block(args) => args.rest.block.key.get(),
            Self::Unblock(args) => args.rest.key.get(),
            Self::Resolve(args) => args.rest.key.get(),
            Self::Retire(args) => args.key.get(),
            Self::Rerun(args) => args.key.get(),
            Self::Config(args) => {
                let ConfigCommand::Show(args) = &args.command;
                args.key.as_ref()
            }
            Self::Status(_)
            | Self::History(_)
            | Self::Hosts(_)
            | Self::Metrics(_)
            | Self::Gc(_)
            | Self::Init(_)
            | Self::Doctor(_)
            | Self::Completions(_)
            | Self::Crontab(_)
            | Self::Alert(_) => None,
        }
    }

    /// Returns `--match` and `--except`, if the command has those options.
    pub(crate) fn patterns(&self) -> Option<&PatternArgs> {
        match self {
            Self::Status(args) => Some(&args.patterns),
            Self::Alert(args) => Some(&args.patterns),
            Self::Block(args) => Some(&args.patterns),
            Self::Unblock(args) => Some(&args.patterns),
            Self::Resolve(args) => Some(&args.patterns),
            _ => None,
        }
    }
}

/// Returns the definition of the command line.
#[must_use]
pub fn command() -> clap::Command {
    CommandLine::command()
}

/// Returns as much of the definition as the command of this name needs. Defining the other
/// commands would take a tenth of a local run.
pub(crate) fn command_for(name: &str) -> clap::Command {
    if name != "run" {
        return command();
    }
    clap::Command::new("dblock").subcommand(super::run::definition())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        command().debug_assert();
    }

    #[test]
    fn options_can_be_inspected_without_a_build() {
        let all = command();
        let run = all.find_subcommand("run").expect("a command");
        assert!(run.get_arguments().any(|option| option.get_id() == "ttl"));
    }

    #[test]
    fn run_alone_has_the_same_options() {
        let options = |all: clap::Command| {
            let run = all.find_subcommand("run").expect("a command");
            let (options, groups) = (run.get_arguments(), run.get_groups());
            format!("{:?} {:?}", Vec::from_iter(options), Vec::from_iter(groups))
        };
        let alone = command_for("run");
        assert_eq!(options(alone), options(command()));
    }

    #[test]
    fn arguments_after_the_command_belong_to_the_job() {
        let parse = |line: &str| {
            CommandLine::try_parse_from(line.split(' ')).map(|parsed| match parsed.invocation {
                Invocation::Run(run) => (run.lock.key.to_string(), run.command),
                other => panic!("{other:?}"),
            })
        };
        for line in [
            "dblock run --key k -- prog -v --key other --version",
            "dblock run --key k prog -v --key other --version",
        ] {
            let (key, command) = parse(line).expect(line);
            assert_eq!(key, "k");
            assert_eq!(command, ["prog", "-v", "--key", "other", "--version"]);
        }
        assert!(parse("dblock run --key k --").is_err());
        assert!(parse("dblock run --key -x -- true").is_err());
        assert!(parse("dblock run --key=-- -- true").is_ok());
        assert!(parse("dblock run -k k -w -- true").is_ok());
        assert!(parse("dblock run -k k -w true").is_err());
        assert!(parse("dblock run -k k -w 3 true").is_ok());
        assert!(parse("dblock run -k k -w -n -- true").is_err());
    }
}
