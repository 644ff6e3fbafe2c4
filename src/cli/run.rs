//! Arguments of `run`.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;
use std::time::Duration;

use clap::error::ErrorKind;
use clap::{Args, Command, ValueEnum};

use super::RerunArgs;
use super::every::parse_every;
use super::values::{parse_exit_status, parse_key, parse_slots, parse_up_to_a_year};
use super::{LockArgs, StoreArgs, StrayWord};
use crate::durations::{duration, positive_duration};
use crate::lock::{Key, Ttl};
use crate::records::can_store_leaders;
use crate::schedule::{Every, RerunOptions};

/// The options that are accepted without `--every`, and then do nothing.
pub(crate) const OPTIONS_OF_EVERY: [&str; 4] = ["tries", "grace", "prefer", "trigger"];

/// Returns the advice for a command line without `--every` that has some of [`OPTIONS_OF_EVERY`].
pub(crate) fn advice_on_missing_every(given: &[&str]) -> Option<String> {
    let (last, others) = given.split_last()?;
    Some(if others.is_empty() {
        format!("--{last} does nothing without --every; add --every or remove --{last}")
    } else {
        let others = others.join(", --");
        format!("--{others} and --{last} do nothing without --every; add --every or remove them")
    })
}

// Each option names its heading. Otherwise it would take that of the last flattened struct.
#[derive(Debug, Args)]
pub(crate) struct RunOptions {
    #[command(flatten)]
    pub lock: LockArgs,
    /// Run the job once per due time, on whichever host is first; WHEN is five crontab fields in quotes, or an interval
    ///
    /// SUN#1 is the first Sunday of a month, and L is its last day. Most calendar events of
    /// systemd work too.
    #[arg(long, value_name = "WHEN", value_parser = parse_every, help_heading = "Lock",
        conflicts_with_all = ["once_per", "no_wait", "slots", "slot_by", "reentrant"])]
    pub every: Option<Every>,
    /// With --every, give up after N failed runs per due time; default: 1, so a failed job is not retried
    #[arg(long, value_name = "N", value_parser = parse_slots, help_heading = "Lock")]
    pub tries: Option<u16>,
    /// Exit statuses that count as a success besides 0, such as 1,24
    #[arg(long, value_name = "N,...", value_delimiter = ',', value_parser = parse_exit_status, help_heading = "Job")]
    pub success_exit: Vec<u8>,
    /// Time the job gets to exit before it is killed, unless the lease is lost sooner; default: a quarter of the TTL, at most 10s
    #[arg(long, value_name = "D", value_parser = duration, help_heading = "Job")]
    pub kill_after: Option<Duration>,
    /// Which of the job's processes are asked to stop; SIGKILL always goes to all
    #[arg(long, value_name = "HOW", value_enum, default_value_t = KillModeArg::All, help_heading = "Job")]
    pub kill_mode: KillModeArg,
    /// Stop the job if it takes longer than D, and exit with status 124
    #[arg(long, value_name = "D", value_parser = positive_duration, help_heading = "Job")]
    pub timeout: Option<Duration>,
    /// What to do with processes left in the job's process group when its first process ends
    #[arg(long, value_name = "HOW", value_enum, default_value_t = LeftoversArg::Wait,
        default_value_if("service", "true", "kill"), help_heading = "Job")]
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
    /// Run CMD with /bin/sh after the job has succeeded on this host, for at most 10s
    #[arg(long, value_name = "CMD", help_heading = "Job")]
    pub on_success: Option<OsString>,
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
    /// Run the job only if it has never succeeded under this key; other callers wait, and exit with 0 once it has
    #[arg(long, help_heading = "Lock", conflicts_with_all = [
        "every", "once_per", "order", "shared", "slots", "slot_by", "busy_exit", "reentrant"])]
    pub once: bool,
    /// Do not run if a higher N has already started under this key, and exit with status 79
    #[arg(long, value_name = "N", value_parser = parse_order, help_heading = "Lock",
        conflicts_with_all = ["every", "shared", "slots", "slot_by", "reentrant"])]
    pub order: Option<u64>,
    /// Take a shared lock: other holders with --shared may run at the same time, but no others
    ///
    /// With --every, each due time starts once, even if earlier runs are still going. That needs
    /// crontab fields and --timeout.
    #[arg(long, help_heading = "Lock", conflicts_with_all = ["once_per", "slots", "slot_by"])]
    pub shared: bool,
    /// With --every, how late the job may be before dblock reports it; default: a quarter of the period, for crontab fields from 1m to 1h
    #[arg(long, value_name = "D", value_parser = parse_up_to_a_year, help_heading = "Lock")]
    pub grace: Option<Duration>,
    /// With --every, whether a person or a scheduler has started this run
    ///
    /// Without this option, dblock treats a run in a terminal as manual, but still applies --tries,
    /// --at-most-once and --wait. 'docker exec -t' and 'ssh -t' also allocate a terminal.
    #[arg(long, value_name = "HOW", value_enum, help_heading = "Lock")]
    pub trigger: Option<TriggerArg>,
    /// With --every and crontab fields, never start the job a second time for one due time, even after a crash
    #[arg(long, help_heading = "Lock")]
    pub at_most_once: bool,
    /// With --every and crontab fields, start only once the job KEY has succeeded, and on the same host; can be repeated
    #[arg(long, value_name = "KEY", value_parser = parse_key, help_heading = "Lock")]
    pub after: Vec<Key>,
    /// With --every, let these hosts ask for the lock first, in this order; also DBLOCK_PREFER
    ///
    /// By default, the job's hosts go in the order of their names. An empty list turns that off.
    #[arg(long, value_name = "HOST,...", help_heading = "Lock")]
    pub prefer: Option<String>,
    /// The job should always be running, and is reported if it is down; implies --wait and --leftovers kill
    #[arg(long, help_heading = "Lock", conflicts_with_all = [
        "every", "once", "once_per", "at_least", "shared", "reentrant", "timeout"])]
    pub service: bool,
    /// Whether `timeout` is only a default from the settings.
    #[arg(skip)]
    pub has_default_timeout: bool,
    /// Whether the TTL comes from [`Self::derive_ttl`], because neither an option nor a setting gives one.
    #[arg(skip)]
    pub has_derived_ttl: bool,
    /// Those of [`OPTIONS_OF_EVERY`] that the command line has. The settings may have them for all keys.
    #[arg(skip)]
    pub own_options_of_every: Vec<&'static str>,
    /// Set by [`Self::check`].
    #[arg(skip)]
    pub stray_word: Option<StrayWord>,
}

pub(super) fn definition() -> Command {
    RunOptions::augment_args(Command::new("run"))
}

impl RunOptions {
    /// Looks for the usage errors that clap cannot find. It needs the command line as it was typed,
    /// because clap does not tell whether `--` stood before the job.
    pub(crate) fn check(&mut self, line: &[impl AsRef<OsStr>]) -> Result<(), clap::Error> {
        self.stray_word = StrayWord::find(line, &self.command, definition);
        // This comes first, because the options behind such a word have not been read.
        if let Some(error) = self.stray_word.as_ref().and_then(StrayWord::usage_error) {
            return Err(error);
        }

        match self.conflict() {
            Some(why) => Err(clap::Error::raw(ErrorKind::ArgumentConflict, why)),
            None => Ok(()),
        }
    }

    /// Replaces the TTL with the default of a scheduled run, of `--once`, or of a run inside another
    /// whose TTL is `enclosing`. Where two apply, the shorter one counts.
    pub(crate) fn derive_ttl(&mut self, enclosing: Option<Duration>) {
        let wait = self.lock.wait.flatten();
        let own = match &self.every {
            // Nobody takes over from such a run, so its lease may as well outlast a short outage.
            Some(_) if self.shared => Some(Ttl::default_within([])),
            Some(every) => Some(every.default_ttl(wait.into_iter().chain(self.grace))),
            None if self.once => Some(Ttl::default_within(wait.map(|wait| wait / 2))),
            None => None,
        };
        // A dead host's enclosing lease has at least two thirds of its TTL left. The inner one has to
        // expire before that, or the restarted job would find it held.
        let nested = enclosing.map(|ttl| Ttl::default_within([ttl / 2]));

        if let Some(ttl) = own.into_iter().chain(nested).min() {
            self.lock.ttl = ttl;
            self.has_derived_ttl = true;
        }
    }

    /// Returns the TTL for a store that allows leases up to `limit`. Only a derived TTL is shortened.
    pub(crate) fn ttl_within(&self, limit: Duration) -> Ttl {
        if self.has_derived_ttl {
            self.lock.ttl.min(Ttl::nearest_to(limit))
        } else {
            self.lock.ttl
        }
    }

    /// Returns whether `dblock rerun` has started this run.
    pub(crate) fn is_rerun(&self) -> bool {
        self.trigger.and_then(TriggerArg::rerun).is_some()
    }

    /// Returns whether this is a scheduled job whose runs may overlap.
    pub(crate) fn may_overlap(&self) -> bool {
        self.every.is_some() && self.shared
    }

    /// Returns why the options do not fit together, where that depends on their values.
    fn conflict(&self) -> Option<&'static str> {
        if self.may_overlap()
            && let Some(why) = self.conflict_with_overlap()
        {
            return Some(why);
        }

        let has_calendar = matches!(self.every, Some(Every::Calendar(_)));
        if !self.after.is_empty()
            && let Some(why) = self.conflict_with_after(has_calendar)
        {
            return Some(why);
        }
        if self.at_most_once && !has_calendar {
            return Some(
                "--at-most-once needs --every with crontab fields, such as '0 2 * * *'; this also \
                 applies if at-most-once is set in the configuration",
            );
        }

        let lacks_latest_start = matches!(self.lock.wait, Some(None | Some(Duration::ZERO)));
        if self.every.is_some() && lacks_latest_start {
            return Some(
                "with --every, --wait needs a duration greater than 0; for example, --wait 2h \
                 lets the job start up to two hours after it is due",
            );
        }

        None
    }

    fn conflict_with_after(&self, has_calendar: bool) -> Option<&'static str> {
        Some(if !has_calendar {
            "--after needs --every with crontab fields, such as '0 3 * * *'"
        } else if self.shared {
            "--after cannot be used with --shared, because such a run cannot wait for another job"
        } else if self.after.contains(&self.lock.key) {
            "--after names the job's own key; give it the key of the job that has to run first"
        } else if !can_store_leaders(&self.after) {
            "the keys of --after are limited to about 1,000 characters in all"
        } else {
            return None;
        })
    }

    fn conflict_with_overlap(&self) -> Option<&'static str> {
        Some(if matches!(self.every, Some(Every::Interval(_))) {
            "with --shared, --every needs crontab fields, such as '* * * * *', because hosts cannot \
             agree on the due times of an interval"
        } else if self.tries.is_some() {
            "--every with --shared starts each due time only once, so it cannot be used with --tries"
        } else if !self.lock.at_least.is_zero() {
            "--every with --shared cannot be used with --at-least, because a key that stays closed \
             would cost later due times their runs"
        } else if !self.lock.lock_delay.is_zero() {
            "--every with --shared cannot be used with --lock-delay, because no host takes over from \
             a run that has lost its lease"
        } else if self.timeout.is_none() || self.has_default_timeout {
            "--every with --shared needs --timeout on the command line, or runs that hang would \
             pile up; choose more than your longest task takes"
        } else {
            return None;
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum LeftoversArg {
    /// Keep the lock until they end
    Wait,
    /// Terminate them
    Kill,
    /// Release the lock and leave them running
    Leave,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum KillModeArg {
    /// All at once, which is what a shell script needs
    All,
    /// The first process, and the others once that has ended: for a program that stops its own children
    Mixed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum TriggerArg {
    /// A person: say at once why the job does not run, and ignore --tries, --at-most-once and the start deadline set by --wait
    Manual,
    /// A scheduler, even in a terminal: print only problems, and obey all limits
    Scheduled,
    // `dblock rerun` gives its options to `run` in these.
    #[value(hide = true)]
    Rerun,
    #[value(hide = true)]
    RerunForce,
    #[value(hide = true)]
    RerunDespite,
    #[value(hide = true)]
    RerunForceDespite,
}

impl TriggerArg {
    pub(crate) fn from_rerun(args: &RerunArgs) -> Self {
        match (args.force, args.despite_at_most_once) {
            (false, false) => Self::Rerun,
            (true, false) => Self::RerunForce,
            (false, true) => Self::RerunDespite,
            (true, true) => Self::RerunForceDespite,
        }
    }

    /// Returns the options of the `dblock rerun` that has started this run, if one has.
    pub(crate) fn rerun(self) -> Option<RerunOptions> {
        let (force, despite_at_most_once) = match self {
            Self::Manual | Self::Scheduled => return None,
            Self::Rerun => (false, false),
            Self::RerunForce => (true, false),
            Self::RerunDespite => (false, true),
            Self::RerunForceDespite => (true, true),
        };
        Some(RerunOptions {
            force,
            despite_at_most_once,
        })
    }
}

fn parse_order(text: &str) -> Result<u64, &'static str> {
    text.parse().map_err(
        |_| "must be a whole number that increases with each build, such as the CI run number",
    )
}

#[cfg(test)]
mod tests {
    use clap::FromArgMatches as _;

    use super::*;

    fn mistake(words: &str) -> Option<String> {
        let line = Vec::from_iter(["run"].into_iter().chain(words.split(' ')));
        let matches = definition().try_get_matches_from(&line);
        let mut run = RunOptions::from_arg_matches(&matches.expect(words)).expect(words);
        Some(run.check(&line).err()?.to_string())
    }

    #[test]
    fn true_and_false_are_refused_behind_every_switch() {
        let mut run = definition().disable_help_flag(true);
        run.build();
        let switches = run
            .get_arguments()
            .filter(|option| option.get_num_args() == Some(0.into()));
        let names = switches.flat_map(|switch| {
            let long = switch.get_long().map(|name| format!("--{name}"));
            let short = switch.get_short().map(|c| format!("-{c}"));
            long.into_iter().chain(short)
        });
        let names = Vec::from_iter(names);
        assert!(names.len() > 10, "{names:?}");
        for name in names {
            for job in ["true -- job", "false job", "true --ttl 1m -- job"] {
                let why = mistake(&format!("-k k {name} {job}")).expect(&name);
                assert!(why.contains(&format!("{name} takes no value")), "{why}");
            }
        }
        let why = mistake("-k k -qn true -- job").expect("a mistake");
        assert!(why.contains(" -n takes no value"), "{why}");
    }

    #[test]
    fn what_does_not_fit_overlapping_runs_is_refused_with_its_reason() {
        let overlapping = |options| mistake(&format!("-k k --shared {options} -- job"));
        assert_eq!(overlapping("--every @hourly --timeout 1h"), None);
        for (options, reason) in [
            ("--every 1h --timeout 1h", "cannot agree"),
            ("--every @hourly --timeout 1h --tries 1", "only once"),
            ("--every @hourly --timeout 1h --at-least 1m", "stays closed"),
            ("--every @hourly --timeout 1h --lock-delay 1m", "takes over"),
            ("--every @hourly", "pile up"),
        ] {
            let why = overlapping(options).expect(options);
            assert!(why.contains(reason), "{why}");
        }
    }

    #[test]
    fn true_can_still_be_the_job() {
        for words in [
            "-k k --quiet true",
            "-k k --quiet -- true foo",
            "-q -k k true foo",
            "-q --key=k true foo",
            "-qkq true foo",
            "-q -k - true foo",
            "-k k --note=--quiet true foo",
            "-k k -q job -q true foo",
            "-k k -q /bin/true foo",
        ] {
            assert_eq!(mistake(words), None, "{words}");
        }
    }
}
