//! The command `dblock` and its subcommands.

use clap::{CommandFactory, Parser, Subcommand};

use super::{
    AcquireArgs, BlockArgs, CheckArgs, CompletionsArgs, ConfigArgs, ConfigCommand, DoctorArgs,
    ForceReleaseArgs, GcArgs, HistoryArgs, InitArgs, KeyOnlyArgs, MetricsArgs, ReleaseArgs,
    RenewArgs, RetireArgs, RunArgs, StatusArgs, StoreArgs,
};
use crate::lock::Key;

/// Run a job on one host at a time.
///
/// dblock acquires a lock in a database, runs a command, renews the lease while
/// the command runs, stops the command if the lease is lost, and releases the
/// lock when the last process of the command has ended.
///
/// The database is set with --local, --url, the variable DBLOCK_URL or a
/// configuration file; see 'dblock help connection'.
#[derive(Debug, Parser)]
#[command(
    name = "dblock",
    version,
    max_term_width = 100,
    subcommand_required = true,
    arg_required_else_help = false
)]
pub struct Cli {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
#[expect(clippy::large_enum_variant, reason = "a process has one")]
pub enum Command {
    /// Run a command while holding a lock
    Run(RunArgs),
    /// Acquire a lock and print its owner id
    ///
    /// The lease ends after its TTL, unless 'dblock renew' extends it or
    /// 'dblock release' ends it earlier. Nothing renews it automatically.
    /// Standard output contains the owner id and nothing else.
    Acquire(AcquireArgs),
    /// Extend a lease
    ///
    /// An expired lease cannot be renewed, even if nobody else has acquired the
    /// lock.
    Renew(RenewArgs),
    /// Release a lease
    Release(ReleaseArgs),
    /// Check whether a lease is still held
    ///
    /// Without --key and --owner it checks the lease of the enclosing 'dblock
    /// run', in the record that this dblock keeps, without using the network.
    /// With them, or with --url or --local, it asks the store.
    Check(CheckArgs),
    /// Show locks and their holders
    ///
    /// With keys, the exit status is 0 if all of them are held, and 77 if one is
    /// free.
    Status(StatusArgs),
    /// Show past leases and how they ended
    ///
    /// Lists runs and leases taken with 'dblock acquire' in the order in which
    /// they ended: who held the key, for how long, and how it ended.
    History(HistoryArgs),
    /// Print metrics for Prometheus
    ///
    /// Prints the number of locks in each state and the number of waiting
    /// processes, for all keys together. For each KEY it also prints the leases,
    /// and the times when the last lease and the last successful run ended.
    Metrics(MetricsArgs),
    /// Take a lock away from its holder
    ///
    /// Shows the holder and asks for confirmation. A lease that a running dblock
    /// renews is revoked: that dblock notices at its next renewal, stops the job,
    /// and releases the lock. dblock force-release waits for this, at most until
    /// the lease expires, so that nobody else is granted the lock while the old
    /// job runs. A lease that nobody renews is removed at once.
    ForceRelease(ForceReleaseArgs),
    /// Refuse new grants of a key, for maintenance
    ///
    /// The current holder keeps the key. Everybody else finds it busy, with the
    /// reason, until 'dblock unblock' or the end of --for. Run it again to change
    /// the reason and the end.
    Block(BlockArgs),
    /// Allow grants of a blocked key again
    Unblock(KeyOnlyArgs),
    /// Stop expecting runs of a job
    ///
    /// The first run with --every makes dblock expect a success whenever one is due:
    /// without one, the key is overdue in 'dblock status', its --check, and
    /// 'dblock metrics'. Retire a key when its job is gone. The next run with --every
    /// starts anew. In a terminal, dblock asks for confirmation.
    Retire(RetireArgs),
    /// Delete expired leases and old history
    ///
    /// Deletes and lists the leases of holders that never came back. Also deletes
    /// what --at-least and --once-per no longer keep closed, and history older than
    /// --keep. It is safe to run at any time, on any number of hosts at once.
    Gc(GcArgs),
    /// Create the tables, or check existing ones
    ///
    /// It is safe to repeat, also on several hosts at once.
    Init(InitArgs),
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

/// Returns the definition of the command line, for man pages, completions and
/// errors.
#[must_use]
pub fn command() -> clap::Command {
    Cli::command()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_sound() {
        command().debug_assert();
    }

    #[test]
    fn what_follows_the_command_is_the_jobs() {
        let parse = |line: &str| {
            Cli::try_parse_from(line.split(' ')).map(|cli| match cli.command {
                Command::Run(run) => (run.lock.key.to_string(), run.command),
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
