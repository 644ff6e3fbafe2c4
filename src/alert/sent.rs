//! What was last sent about a key: the state of its incident.

use crate::health::{AlertSeverity, DiagnosisKind};
use crate::records::{LedgerEntry, SentAs};

/// A kind is `None` if only a later version knows its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sent {
    /// No incident is open: nothing was ever sent, or a recovery was.
    Nothing,
    /// A block with an end has paused the job.
    Maintenance(Option<DiagnosisKind>),
    /// The store has lost a success of the job.
    Restore(Option<DiagnosisKind>),
    /// Trouble of a critical kind, which was only a warning in this case. To ask for any warning, such
    /// as a MISMATCH, use [`Self::severity`].
    Warning(Option<DiagnosisKind>),
    /// Trouble with the severity of its kind.
    Firing(Option<DiagnosisKind>),
}

impl Sent {
    pub(super) fn from_entry(entry: &LedgerEntry) -> Self {
        let Some((name, sent_as)) = entry.last_sent() else {
            return Self::Nothing;
        };
        let kind = DiagnosisKind::from_name(name);
        match sent_as {
            SentAs::Usual => Self::Firing(kind),
            SentAs::Restore(_) => Self::Restore(kind),
            SentAs::Downgraded if kind.is_some_and(|kind| kind.policy().may_be_warning) => {
                Self::Warning(kind)
            }
            SentAs::Downgraded => Self::Maintenance(kind),
        }
    }

    pub(super) fn kind(self) -> Option<DiagnosisKind> {
        match self {
            Self::Nothing => None,
            Self::Maintenance(kind)
            | Self::Restore(kind)
            | Self::Warning(kind)
            | Self::Firing(kind) => kind,
        }
    }

    pub(super) fn severity(self) -> Option<AlertSeverity> {
        self.kind().map(|kind| match self {
            Self::Nothing | Self::Maintenance(_) => AlertSeverity::Info,
            Self::Restore(_) | Self::Warning(_) => AlertSeverity::Warning,
            Self::Firing(_) => kind.policy().severity,
        })
    }

    pub(super) fn is_critical(self) -> bool {
        self.severity() == Some(AlertSeverity::Critical)
    }
}
