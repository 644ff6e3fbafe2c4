//! The kinds of trouble, and the one table that says how grave each is and who is told of it.
//!
//! Other files ask [`Trouble::policy`] and never match on a kind, so a new kind cannot fall into
//! a default that nobody chose for it.

use std::fmt;

use serde::Serialize;

/// The kinds of trouble, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trouble {
    /// A job runs for much longer than usual, or is in a deadlock.
    Stuck,
    /// A lease has ended without a release.
    HostDied,
    /// The starts do not fit `--every`, or hosts disagree about the job or the time.
    Mismatch,
    /// A job is overdue, and no host has asked for its key.
    NotTried,
    /// The last runs have failed.
    Failing,
    /// A job is overdue because a person holds or blocks its key.
    Blocked,
    /// A run or a renewal is late, which may resolve itself.
    Late,
    /// A job has recovered, but some due times had no success.
    Missed,
}

/// How grave a kind of trouble is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Gravity {
    /// Something is going wrong now.
    Fault,
    /// A person has stopped the job on purpose.
    Deliberate,
    /// The job works again, so this will not turn into an alarm.
    Over,
}

/// How urgently the receiver of `dblock alert` has to act. Scripts rely on these words.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum AlertSeverity {
    /// There is nothing to do.
    Info,
    /// The job runs, but somebody should have a look.
    Warning,
    /// The job does not succeed.
    Critical,
}

/// When `dblock alert` tells its receiver of a kind of trouble.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Alerting {
    Always,
    /// Only while the job is overdue, because one late renewal is not worth a message. Nor does
    /// it count as a change from other trouble: a job in trouble is late during each retry.
    IfOverdue,
    /// Only if the mismatch is current or has recurred, and not for one extra start.
    IfConfirmed,
    /// Once for each gap of missed due times, without reminders and without a recovery.
    OncePerGap,
}

/// How all commands treat one kind of trouble.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Policy {
    /// Scripts match this word and the ledger of `dblock alert` stores it, so it must not change.
    name: &'static str,
    pub gravity: Gravity,
    pub(crate) alerting: Alerting,
    pub(crate) severity: AlertSeverity,
    /// Whether the last lines of the job explain the trouble, and are shown with it.
    pub quotes_output: bool,
}

impl Trouble {
    /// Every kind. `Missed` is the least urgent, so a new kind before it has to be listed here.
    pub(crate) const ALL: [Self; Self::Missed as usize + 1] = [
        Self::Stuck,
        Self::HostDied,
        Self::Mismatch,
        Self::NotTried,
        Self::Failing,
        Self::Blocked,
        Self::Late,
        Self::Missed,
    ];

    /// Returns the kind that has this name.
    pub(crate) fn named(name: &str) -> Option<Self> {
        let mut kinds = Self::ALL.into_iter();
        kinds.find(|kind| kind.policy().name == name)
    }

    /// Returns whether a diagnosis of this kind may be [mild](super::Diagnosis::is_warning). The others
    /// are told with a lower severity only during maintenance, and after a restore.
    pub(crate) fn can_be_mild(self) -> bool {
        matches!(self, Self::Stuck | Self::Failing)
    }

    pub(crate) fn policy(self) -> Policy {
        use AlertSeverity::{Critical, Warning};
        use Alerting::{Always, IfConfirmed, IfOverdue, OncePerGap};
        use Gravity::{Deliberate, Fault, Over};
        #[rustfmt::skip]
        let (name, gravity, alerting, severity, quotes_output) = match self {
            Self::Stuck    => ("STUCK",     Fault,      Always,      Critical, false),
            Self::HostDied => ("HOST DIED", Fault,      Always,      Critical, false),
            Self::Mismatch => ("MISMATCH",  Fault,      IfConfirmed, Warning,  false),
            Self::NotTried => ("NOT TRIED", Fault,      Always,      Critical, false),
            Self::Failing  => ("FAILING",   Fault,      Always,      Critical, true),
            Self::Blocked  => ("BLOCKED",   Deliberate, Always,      Critical, false),
            Self::Late     => ("LATE",      Fault,      IfOverdue,   Critical, false),
            Self::Missed   => ("MISSED",    Over,       OncePerGap,  Warning,  false),
        };
        Policy {
            name,
            gravity,
            alerting,
            severity,
            quotes_output,
        }
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.policy().name)
    }
}
