//! What a receiver is told about a key.

use crate::health::{AlertSeverity, Diagnosis, Success};
use crate::lock::Key;
use crate::records::LedgerEntry;
use crate::schedule::ScheduleState;
use crate::system::moment::{HostTime, StoreTime};

/// Something about one key that the receiver does not know yet.
#[derive(Debug)]
pub(crate) enum Notice {
    /// The key is in trouble, or in another kind of trouble than before.
    Trouble(Problem),
    /// Trouble has lasted for a day since it was last reported.
    Reminder(Problem),
    Recovered {
        /// The name of the trouble that was last reported.
        from: String,
        /// The last success, if it came after that report.
        success: Option<Success>,
        /// Who has resolved the trouble and why, if that has ended it.
        resolution: Option<String>,
    },
    /// The job has had new gaps of due times without a success.
    Missed(Problem),
    /// A job with limited tries was started again after an interruption. The key's state has no part
    /// in this, so the ledger does not have it.
    Restarted { problem: String },
    /// The key may have two jobs. This is said once, and has no end.
    Suspected { problem: String, step: String },
}

/// A diagnosis as the receiver gets it.
#[derive(Debug)]
pub(crate) struct Problem {
    pub diagnosis: Diagnosis,
    pub severity: AlertSeverity,
    /// The last lines of the job, if they explain the trouble.
    pub output: Option<String>,
    /// When the store was found to have lost a success, if that is all the trouble.
    pub(super) restore_noticed: Option<StoreTime>,
}

impl Problem {
    pub(super) fn new(diagnosis: Diagnosis) -> Self {
        Self {
            severity: if diagnosis.is_warning {
                AlertSeverity::Warning
            } else {
                diagnosis.kind.policy().severity
            },
            diagnosis,
            output: None,
            restore_noticed: None,
        }
    }

    pub(super) fn planned(diagnosis: Diagnosis) -> Self {
        Self {
            severity: AlertSeverity::Info,
            ..Self::new(diagnosis)
        }
    }
}

impl Notice {
    /// What stands in place of a diagnosis for [`Self::Restarted`]. Scripts match it.
    pub(crate) const RESTARTED: &str = "RESTARTED";

    /// Returns the diagnosis that this begins or ends, unless it is maintenance.
    pub(super) fn turning_point(&self) -> Option<String> {
        match self {
            Self::Trouble(problem) if problem.severity > AlertSeverity::Info => {
                Some(problem.diagnosis.kind.to_string())
            }
            Self::Recovered { from, .. } => Some(from.clone()),
            Self::Trouble(_)
            | Self::Reminder(_)
            | Self::Missed(_)
            | Self::Restarted { .. }
            | Self::Suspected { .. } => None,
        }
    }

    pub(crate) fn severity(&self) -> AlertSeverity {
        match self {
            Self::Trouble(problem) | Self::Reminder(problem) | Self::Missed(problem) => {
                problem.severity
            }
            Self::Restarted { .. } => AlertSeverity::Warning,
            Self::Recovered { .. } | Self::Suspected { .. } => AlertSeverity::Info,
        }
    }
}

/// What has to be reported about one key, and what to record once that has been delivered.
#[derive(Debug)]
pub(crate) struct KeyUpdate {
    pub key: Key,
    /// Empty if there is only something to record.
    pub notices: Vec<Notice>,
    /// What the receiver will know afterwards.
    pub entry: LedgerEntry,
    /// What to record before the delivery. A command that fails may have passed on a part of its
    /// message, such as the beginning of an incident that would then never be resolved.
    pub entry_meanwhile: Option<LedgerEntry>,
    /// The last missed due time, if this update deals with it.
    pub last_miss: Option<StoreTime>,
    /// The due time of the last restart that this update tells of.
    pub last_restart: Option<HostTime>,
    /// Whether the job's records lack the state of its block, as after `block` or `unblock` by an
    /// earlier version.
    pub has_unnoted_block: bool,
}

impl KeyUpdate {
    /// Returns whether the job's records show that no other host has told the receiver of the
    /// suspicion or the restart in this update.
    pub(crate) fn is_still_news(&self, state: &ScheduleState, receiver: &Key) -> bool {
        let suspicion = state.advice().suspicion();
        let is_untold_restart = |due| {
            let mut restarts = state.job.restarts().into_iter();
            restarts.any(|restart| restart.due == due && restart.is_news_to(receiver))
        };
        (!self.tells_of_suspicion() || suspicion.is_some_and(|it| it.is_news_to(receiver)))
            && self.last_restart.is_none_or(is_untold_restart)
    }

    pub(super) fn tells_of_recovery(&self) -> bool {
        let mut notices = self.notices.iter();
        notices.any(|notice| matches!(notice, Notice::Recovered { .. }))
    }

    pub(crate) fn tells_of_suspicion(&self) -> bool {
        let mut notices = self.notices.iter();
        notices.any(|notice| matches!(notice, Notice::Suspected { .. }))
    }
}
