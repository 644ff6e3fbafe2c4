//! The kinds of trouble, and the one table that says how grave each is and when it is notified.
//!
//! Behaviour that several kinds share is a column of [`DiagnosisKind::policy`], so a new kind must
//! choose each value explicitly. Other files name a kind only in a rule specific to that kind.

use std::fmt;

use serde::Serialize;

/// The kinds of trouble, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DiagnosisKind {
    /// A service has not been up for some minutes.
    Down,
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
    /// A job is overdue, or a service is down, because a person holds or blocks its key.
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

/// How a kind of trouble shows in the job's runs. The symptom decides which causes can inhibit the alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Symptom {
    /// A run has ended without a success.
    FailedRun,
    /// No run has ended although one is due.
    NoRun,
    Other,
}

/// How urgently the recipient of `dblock alert` has to act. Scripts rely on these words.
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

impl AlertSeverity {
    /// People filter their mail by this word.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Info => "INFO",
            Self::Warning => "WARNING",
            Self::Critical => "CRITICAL",
        }
    }
}

/// When `dblock alert` notifies its recipient of a kind of trouble.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Alerting {
    Always,
    /// Only while the job is overdue, because one late renewal is not worth a message. A change
    /// from other trouble to LATE is not notified either: a job in trouble is late during each
    /// retry.
    IfOverdue,
    /// Only if the mismatch is current or has recurred, and not for one extra start.
    IfConfirmed,
    /// Once for each gap of missed due times, without reminders and without a recovery.
    OncePerGap,
}

/// How all commands treat one kind of trouble.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Policy {
    name: &'static str,
    pub gravity: Gravity,
    pub symptom: Symptom,
    pub alerting: Alerting,
    pub severity: AlertSeverity,
    /// Whether a diagnosis of this critical kind may be only a warning. The other kinds are sent with
    /// a lower severity only during maintenance, and after a restore.
    pub may_be_warning: bool,
    /// Whether to show the job's last lines of output with the diagnosis, because they explain it.
    pub quotes_output: bool,
}

impl DiagnosisKind {
    /// Every kind. The array's length comes from `Missed`, the last variant, so a new kind that is
    /// not listed here fails to compile.
    pub(crate) const ALL: [Self; Self::Missed as usize + 1] = [
        Self::Down,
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
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.name() == name)
    }

    /// Scripts match this word and the ledger of `dblock alert` stores it, so it must not change.
    pub(crate) fn name(self) -> &'static str {
        self.policy().name
    }

    pub(crate) fn policy(self) -> Policy {
        use AlertSeverity::{Critical, Warning};
        use Alerting::{Always, IfConfirmed, IfOverdue, OncePerGap};
        use Gravity::{Deliberate, Fault, Over};
        use Symptom::{FailedRun, NoRun, Other};
        #[rustfmt::skip]
        let (name, gravity, symptom, alerting, severity, may_be_warning, quotes_output) = match self {
            Self::Down     => ("DOWN",      Fault,      Other,     Always,      Critical, false, true),
            Self::Stuck    => ("STUCK",     Fault,      Other,     Always,      Critical, true,  false),
            Self::HostDied => ("HOST DIED", Fault,      FailedRun, Always,      Critical, true,  false),
            Self::Mismatch => ("MISMATCH",  Fault,      Other,     IfConfirmed, Warning,  false, false),
            Self::NotTried => ("NOT TRIED", Fault,      NoRun,     Always,      Critical, false, false),
            Self::Failing  => ("FAILING",   Fault,      FailedRun, Always,      Critical, true,  true),
            Self::Blocked  => ("BLOCKED",   Deliberate, Other,     Always,      Critical, false, false),
            Self::Late     => ("LATE",      Fault,      NoRun,     IfOverdue,   Critical, false, false),
            Self::Missed   => ("MISSED",    Over,       Other,     OncePerGap,  Warning,  false, false),
        };
        Policy {
            name,
            gravity,
            symptom,
            alerting,
            severity,
            may_be_warning,
            quotes_output,
        }
    }
}

impl fmt::Display for DiagnosisKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.policy().name)
    }
}
