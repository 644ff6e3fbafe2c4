//! The outcome of a run, as plain data.

use serde::{Deserialize, Serialize};

use crate::lease::Loss;
use crate::lock::Ending;
use crate::store::End;
use crate::system::clock::Tick;
use crate::system::processes::Ended;
use crate::system::signals::Sig;

/// A failure to start a job.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct StartFault {
    /// The cause.
    pub kind: Unstarted,
    /// The message, which names the command.
    pub text: String,
}

/// The cause of a failure to start a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Unstarted {
    /// The command does not exist.
    NotFound,
    /// The command cannot be executed.
    NotExecutable,
    /// The system is out of processes, or the guard has died.
    NoProcess,
    /// The deadline had passed, because the machine was suspended or stuck.
    TooLate,
    /// An overlapping run was held up until the end of its period.
    OutsidePeriod,
}

/// How a run ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Outcome {
    /// The job ended by itself, or by a signal that dblock forwarded.
    Ended(Ended),
    /// The lease was lost, and the job was stopped. The status is `None` if one of its processes
    /// could not be killed.
    Lost(Loss, Option<Ended>),
    /// The job exceeded its time limit, and was stopped.
    Timeout(Ended),
    /// The job could not be started.
    NotStarted(StartFault),
    /// A signal came before the job was started.
    Interrupted(Sig),
    /// The job is gone, but its exit status is unknown.
    Unseen,
    /// The lease could not be confirmed, so the job was not started.
    Unproven(String),
}

impl Outcome {
    /// Returns the outcome as an ending in the history.
    #[must_use]
    pub fn ending(&self) -> Ending {
        match self {
            Self::Ended(Ended::Exited(_)) => Ending::Exited,
            Self::Ended(Ended::Signaled(_)) => Ending::Signaled,
            Self::Lost(Loss::Revoked(_), _) => Ending::Revoked,
            Self::Lost(..) => Ending::Lost,
            Self::Timeout(_) => Ending::Timeout,
            Self::NotStarted(_) => Ending::NotStarted,
            Self::Interrupted(_) => Ending::Interrupted,
            Self::Unseen | Self::Unproven(_) => Ending::Error,
        }
    }

    /// Returns how to release the lease. A job that never ran keeps no slot closed,
    /// and neither does a revoked lease.
    #[must_use]
    pub fn end(&self) -> End {
        match self {
            Self::NotStarted(_)
            | Self::Interrupted(_)
            | Self::Unproven(_)
            | Self::Lost(Loss::Revoked(_), _) => End::Dropped,
            Self::Ended(Ended::Exited(0)) => End::Finished { succeeded: true },
            Self::Ended(_) | Self::Lost(..) | Self::Timeout(_) | Self::Unseen => {
                End::Finished { succeeded: false }
            }
        }
    }
}

/// The exit statuses that count as a success besides 0.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct AcceptedStatuses([u128; 2]);

impl AcceptedStatuses {
    pub(crate) fn new(statuses: &[u8]) -> Self {
        let mut bits = [0; 2];
        for status in statuses {
            bits[usize::from(status / 128)] |= 1 << (status % 128);
        }
        Self(bits)
    }

    /// Returns whether the job ended with 0 or with an accepted status.
    pub(crate) fn is_success(self, outcome: &Outcome) -> bool {
        *outcome == Outcome::Ended(Ended::Exited(0)) || self.contains(outcome)
    }

    /// Returns whether the job ended by itself with an accepted non-zero status.
    pub(crate) fn contains(self, outcome: &Outcome) -> bool {
        let Outcome::Ended(Ended::Exited(status @ 1..)) = *outcome else {
            return false;
        };
        let bits = self.0[usize::from(status / 128)];
        bits & (1 << (status % 128)) != 0
    }
}

/// The lease state that is published to the job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum JobLease {
    /// It is held at least until this moment, whatever happens to dblock.
    Held(Tick),
    /// It is lost, or must count as lost.
    Lost,
    /// The run is over, and the lease is being released.
    Over,
}
