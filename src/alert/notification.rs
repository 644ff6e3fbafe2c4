//! What is sent to a recipient. `views/alert/mod.rs` has the words.

use super::cause::Background;
use crate::health::{AlertSeverity, Diagnosis, DiagnosisKind, HostProblem, Success};
use crate::lock::Key;
use crate::records::{Job, LedgerEntry, Missed};
use crate::system::moment::{HostTime, StoreTime};

/// The contents of one message.
pub(crate) enum AlertReport<'a> {
    StoreDown(&'a StoreDown),
    Changes {
        store_up: Option<StoreUp<'a>>,
        batch: &'a [KeyUpdate],
        /// The updates in all messages of the round.
        round: &'a [KeyUpdate],
    },
}

impl AlertReport<'_> {
    /// Returns whether the report could be split into reports about fewer keys.
    pub(crate) fn has_several_keys(&self) -> bool {
        matches!(self, Self::Changes { batch, .. } if count_notified_keys(batch) > 1)
    }
}

pub(super) fn count_notified_keys(updates: &[KeyUpdate]) -> usize {
    updates
        .iter()
        .filter(|update| !update.notifications.is_empty())
        .count()
}

/// This host cannot use the store.
pub(crate) struct StoreDown {
    pub since: HostTime,
    pub why: String,
    pub maintenance: Option<Maintenance>,
}

/// The block of all watched jobs within which an outage began.
#[derive(Clone, Copy)]
pub(crate) enum Maintenance {
    Until(HostTime),
    Ended(HostTime),
}

impl StoreDown {
    pub(crate) fn severity(&self) -> AlertSeverity {
        match self.maintenance {
            Some(Maintenance::Until(_)) => AlertSeverity::Info,
            Some(Maintenance::Ended(_)) | None => AlertSeverity::Critical,
        }
    }
}

/// The end of an outage, which is only information.
pub(crate) struct StoreUp<'a> {
    pub down_since: HostTime,
    /// The keys without a schedule whose runs the outage has stopped. This may be the only message
    /// about those runs.
    pub unscheduled: Vec<&'a str>,
}

/// Something about one key that the recipient does not know yet.
#[derive(Debug)]
pub(crate) enum Notification {
    /// The key is in trouble, or in another kind of trouble than before.
    Trouble(Alert),
    /// Trouble has lasted for a day since it was last reported.
    Reminder(Alert),
    Recovered {
        /// The name of the trouble that was last reported.
        from: String,
        /// The last success, if it came after that report.
        success: Option<Success>,
        /// Who has resolved the trouble and why, if that has ended it.
        resolution: Option<String>,
        is_service_up: bool,
        /// Whether the store shows that the job was retired. A job that it has lost is gone too.
        is_retired: bool,
        background: Background,
    },
    /// The job has had new gaps of due times without a success.
    Missed(Alert),
    /// A scheduled job was started again after an interruption. A restart is independent
    /// of the key's state, so the ledger does not record it.
    Restarted {
        problem: String,
        background: Background,
    },
    /// The key may have two jobs. This is sent once, and has no end.
    Suspected { problem: String, step: String },
    /// A host of this key, and perhaps of others, has a problem. This has no end either.
    Host(HostNotice),
}

#[derive(Debug)]
pub(crate) struct HostNotice {
    pub problem: HostProblem,
    /// Identifies the recipient, the host and the kind of problem in a roster.
    pub(super) id: u32,
    pub(super) last_sent: Option<StoreTime>,
}

/// A diagnosis as the recipient gets it.
#[derive(Debug)]
pub(crate) struct Alert {
    pub diagnosis: Diagnosis,
    pub severity: AlertSeverity,
    /// The last lines of the job, if they show the cause.
    pub output: Option<String>,
    /// Where those lines are instead, if the job writes them to a file.
    pub log: Option<String>,
    /// The job's masked command, and when it is next due. Whoever is woken needs both to decide what to do.
    pub command: Option<String>,
    pub next_due: Option<StoreTime>,
    pub background: Background,
    /// The gap, for a MISSED that nothing explains yet.
    pub(super) lost_due_times: Option<Missed>,
    /// When the store was found to have lost a success, if that is all the trouble.
    pub(super) restore_noticed: Option<StoreTime>,
}

impl Alert {
    pub(super) fn new(diagnosis: Diagnosis) -> Self {
        Self {
            severity: if diagnosis.is_warning {
                AlertSeverity::Warning
            } else {
                diagnosis.kind.policy().severity
            },
            diagnosis,
            output: None,
            log: None,
            command: None,
            next_due: None,
            background: Background::default(),
            lost_due_times: None,
            restore_noticed: None,
        }
    }

    pub(super) fn kind(&self) -> DiagnosisKind {
        self.diagnosis.kind
    }

    pub(super) fn is_critical(&self) -> bool {
        self.severity == AlertSeverity::Critical
    }

    pub(super) fn for_maintenance(diagnosis: Diagnosis) -> Self {
        Self {
            severity: AlertSeverity::Info,
            ..Self::new(diagnosis)
        }
    }
}

impl Notification {
    /// What stands in place of a diagnosis for [`Self::Restarted`]. Scripts match it.
    pub(crate) const RESTARTED: &str = "RESTARTED";

    /// Returns the diagnosis of the incident that this notification opens or closes. The
    /// announcement of maintenance does not count.
    pub(super) fn kind_opened_or_closed(&self) -> Option<String> {
        match self {
            Self::Trouble(alert) if alert.severity > AlertSeverity::Info => {
                Some(alert.diagnosis.kind.to_string())
            }
            Self::Recovered { from, .. } => Some(from.clone()),
            Self::Trouble(_)
            | Self::Reminder(_)
            | Self::Missed(_)
            | Self::Restarted { .. }
            | Self::Suspected { .. }
            | Self::Host(_) => None,
        }
    }

    pub(crate) fn background(&self) -> Option<&Background> {
        match self {
            Self::Trouble(alert) | Self::Reminder(alert) | Self::Missed(alert) => {
                Some(&alert.background)
            }
            Self::Recovered { background, .. } | Self::Restarted { background, .. } => {
                Some(background)
            }
            Self::Suspected { .. } | Self::Host(_) => None,
        }
    }

    pub(crate) fn severity(&self) -> AlertSeverity {
        match self {
            Self::Trouble(alert) | Self::Reminder(alert) | Self::Missed(alert) => alert.severity,
            Self::Restarted { .. } => AlertSeverity::Warning,
            Self::Recovered { .. } | Self::Suspected { .. } | Self::Host(_) => AlertSeverity::Info,
        }
    }
}

/// What has to be reported about one key, and what to record once that has been delivered.
#[derive(Debug)]
pub(crate) struct KeyUpdate {
    pub key: Key,
    /// Empty if there is only something to record.
    pub notifications: Vec<Notification>,
    /// What the recipient will know afterwards.
    pub entry: LedgerEntry,
    /// The old entry, with a note that a beginning or an end is about to be sent. A command that fails
    /// may have passed on a part of its message: it pages for FAILING at 02:05, and then exits with 1.
    /// If the job is well at 02:10, only this note shows that the recipient needs a recovery.
    pub entry_before_delivery: Option<LedgerEntry>,
    /// The last missed due time, if this update deals with it.
    pub last_miss: Option<StoreTime>,
    /// The due time of the last restart that this update sends.
    pub last_restart: Option<HostTime>,
    /// Whether the job's records lack the state of its block.
    pub has_unnoted_block: bool,
}

impl KeyUpdate {
    /// Suspicions, restarts and notices about hosts are recorded as sent in the job's records, and not in the ledger.
    pub(super) fn is_tracked_in_job_records(&self) -> bool {
        self.has_suspicion() || self.last_restart.is_some() || self.host_notices().next().is_some()
    }

    /// Returns whether the job's records show that no other host has sent the
    /// suspicion, the restart or a notice in this update.
    pub(super) fn is_still_unsent(&self, state: &Job, recipient: &Key) -> bool {
        let suspicion = state.advice().suspicion();
        if self.has_suspicion()
            && !suspicion.is_some_and(|suspicion| suspicion.is_unsent_to(recipient))
        {
            return false;
        }

        let was_sent_since = |notice: &HostNotice| {
            let mut sent = state.roster.notices.iter();
            sent.any(|(id, at)| *id == notice.id && Some(*at) > notice.last_sent)
        };
        if self.host_notices().any(was_sent_since) {
            return false;
        }

        let Some(due) = self.last_restart else {
            return true;
        };
        let restarts = state.restarts();
        restarts
            .iter()
            .any(|restart| restart.due == due && restart.is_unsent_to(recipient))
    }

    pub(super) fn host_notices(&self) -> impl Iterator<Item = &HostNotice> {
        self.notifications
            .iter()
            .filter_map(|notification| match notification {
                Notification::Host(notice) => Some(notice),
                _ => None,
            })
    }

    pub(super) fn has_recovery(&self) -> bool {
        self.notifications
            .iter()
            .any(|notification| matches!(notification, Notification::Recovered { .. }))
    }

    pub(super) fn has_suspicion(&self) -> bool {
        self.notifications
            .iter()
            .any(|notification| matches!(notification, Notification::Suspected { .. }))
    }
}
