//! What can be wrong with the status of a command, what a change assumes, and why there may be none.

/// One reason why the status of a command is not its job's. The names are those of programs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::crontab) enum Cause {
    /// The status of a later command replaces it, after a pipe or `;`.
    Replaced { job: String, by: String },
    /// The same after `||`. That is right if the first command is only a check.
    Handled { job: String, by: String },
    /// A dry run succeeds although the job fails, and none of the other causes explains that.
    Hidden { job: String },
    /// The same for the program in `NAME=$(PROGRAM)`, which may only compute a value.
    Assigned { job: String },
    /// A trap for EXIT exits with the status of one of its own commands.
    Trap { job: String },
    /// A loop has the status of its last round.
    Loop { job: String },
    /// A loop keeps the status in a variable, but its shell ends without using that.
    LostVariable { job: String },
    /// A loop succeeds without a round if the program that makes its list fails.
    ListOfLoop { job: String },
    /// Without `--fail`, curl succeeds if the server answers at all.
    HttpError,
    /// Without `--fail-early`, curl has the status of its last URL.
    SeveralUrls,
    /// The shell does not wait for the job.
    Background { job: String },
    /// The same, because dash reads `&>` as `&` and `>`.
    RedirectionOfBash { job: String },
    /// The outer shell replaces a `$?` between double quotes, before the job has run.
    StatusInDoubleQuotes,
    /// A finished job counts as failed if the request after it fails.
    Ping { job: String, by: String },
}

impl Cause {
    pub(super) fn is_ping(&self) -> bool {
        matches!(self, Self::Ping { .. })
    }
}

/// What keeps dblock from writing a better command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::crontab) enum Obstacle {
    /// With `pipefail`, this program would make a good run fail.
    FailsUnderPipefail {
        program: String,
        /// Whether the status of the pipe's last command is certain to matter too.
        last_counts: bool,
    },
    /// Only the user knows what to write, for example because another program may be the job, or a test
    /// decides whether the job runs.
    UnclearIntent,
    /// The command tests for a certain status, which may be a good one, as 24 is for rsync.
    SpecialStatus,
    /// Several commands run at the same time.
    Parallel,
    /// The status gets lost in a shell that this program starts, in a container or on another host.
    OtherShell { program: String, has_pipe: bool },
    /// The changes would leave the failure of this program hidden.
    StillHidden { job: String },
    /// With the changes, the failure of this request would fail the job.
    PingWouldCount { ping: String },
    /// The changes would alter the effect of a command that decides whether other work runs.
    MayBeCheck,
    /// The quoting or the operators allow no change that is certain to keep the meaning.
    TooIntricate,
}

/// What the better command takes for granted, although only the user can know it.
#[derive(Debug, Default)]
pub(in crate::crontab) struct Assumptions {
    /// Failures that were hidden begin to count. So none of them may be normal, like that of a check.
    pub has_no_check: bool,
    /// Whether a script has `set -e`, so that a failure which begins to count also skips what follows it.
    pub has_errexit: bool,
    /// Whether it skips commands for another reason, such as an `&&` after a pipe.
    pub skips_commands: bool,
    /// Whether a command that follows the failure of a ping no longer does.
    pub drops_fallback: bool,
    /// The programs whose failures stop counting. They must do no work of their own.
    pub only_report: Vec<String>,
    /// The programs whose failures still do not count.
    pub stay_hidden: Vec<String>,
    /// The requests whose failures count. They must be a part of the work.
    pub counted_requests: Vec<String>,
    /// The requests whose failures still skip work, as in `curl URL && JOB`. That is right for a check, but
    /// not for a ping.
    pub possible_checks: Vec<String>,
}
