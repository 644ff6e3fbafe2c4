//! The supervisor's inputs and outputs, as plain data.

use std::time::Duration;

use crate::job::outcome::{AcceptedStatuses, Outcome, StartFault};
use crate::lease::Loss;
use crate::lease::call::Reply;
use crate::lease::hold::LeasePlan;
use crate::store::End;
use crate::system::clock::Tick;
use crate::system::processes::{Ended, Scope};
use crate::system::signals::Sig;

/// An input to the supervisor.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Event {
    /// A signal reached dblock.
    Signal(Sig),
    /// A store call's send time and its response.
    Answer(Tick, Reply),
    /// The job was started.
    Started,
    /// The job could not be started.
    NotStarted(StartFault),
    /// The job was stopped, by the terminal with this signal or by somebody else.
    JobStopped(Option<i32>),
    /// The job was continued.
    JobContinued,
    /// The job was killed by this signal from the keyboard.
    JobInterrupted(i32),
    /// The job's first process ended.
    JobEnded(Ended),
    /// Other processes that belong to the job still run.
    JobLeft,
    /// The guard kills the job, because it received no later deadline in time.
    GuardExpired,
    /// The guard died, and the rest of the job is being killed.
    GuardDied,
    /// No process of the job is left.
    JobGone,
    /// The time given by `Supervisor::wake_at` has been reached.
    Timer,
}

/// An action to carry out.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Start the job under this deadline, and report [`Event::Started`] or
    /// [`Event::NotStarted`].
    Start(Tick),
    /// Send the guard a later deadline.
    Extend(Tick),
    /// Ask the store thread to renew.
    Renew,
    /// Ask the store thread to read the lease's row by this deadline.
    Peek(Tick),
    /// Ask the store thread to release.
    Release(End),
    /// Let the store's next call retry a password that was refused.
    ForgetRefusals,
    /// Record the outcome in the history without a release, because there is nothing
    /// to release, or the row has to stay.
    Record(Outcome),
    /// Forward a signal to the job.
    Forward(Sig),
    /// Ask only the job's first process to stop, with this signal.
    StopFirst(Sig),
    /// Terminate processes of the job.
    Terminate(Scope),
    /// Kill the rest of the job.
    Kill(Scope),
    /// Report the remaining processes.
    ReportSurvivors(Survivors),
    /// Stop dblock itself.
    StopSelf,
    /// Stop dblock and the others in its process group, as the terminal would have
    /// done.
    StopGroup(i32),
    /// Continue the rest of dblock's process group.
    ContinueGroup,
    /// Forward the job's keyboard signal to dblock's process group.
    SignalGroup(i32),
    /// Continue the stopped job.
    Resume,
    /// Print a message.
    Say(Note),
    /// The run is over.
    Finish(Outcome),
}

/// Why processes of the job are still alive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Survivors {
    /// The job's first process has ended, and these hold the lock.
    Leftovers,
    /// These could not be killed.
    Unkillable,
}

/// The policy for the processes that remain after the job's first process exits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Leftovers {
    /// Hold the lock until those in the job's group end.
    Wait,
    /// Terminate those in the job's group or, for a service, in its whole tree.
    Kill(Scope),
    /// Release the lock, and leave them running.
    Leave,
}

/// Which processes get a request to stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum KillMode {
    All,
    /// The first process, and the others after it has exited.
    Mixed,
}

/// The fixed parameters of a run.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct RunPlan {
    /// The time between TERM and KILL, as long as the lease lasts.
    pub(crate) kill_after: Duration,
    pub(crate) kill_mode: KillMode,
    /// The lease's timeline, and what to do with its row after a loss.
    pub(crate) lease: LeasePlan,
    /// Time limit of the job.
    pub(crate) timeout: Option<Duration>,
    /// What to do with the processes that the job leaves behind.
    pub(crate) leftovers: Leftovers,
    /// The non-zero exit statuses that count as a success.
    pub(crate) accepted: AcceptedStatuses,
    /// Whether another host repeats a success that the store has not recorded.
    pub(crate) runs_once: bool,
}

impl RunPlan {
    /// Returns which processes have to be gone before the job is over, if nothing has stopped it.
    pub(crate) fn scope(&self) -> Scope {
        match self.leftovers {
            Leftovers::Kill(scope) => scope,
            Leftovers::Wait | Leftovers::Leave => Scope::Group,
        }
    }
}

/// A message for the user.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Note {
    /// The lease was renewed; the answer took this long.
    Renewed(Duration),
    /// A renewal failed, once.
    RenewalFailed(String),
    /// Renewals keep failing; the job will be stopped after this time.
    RenewalsFailing(String, Duration),
    /// Renewals work again.
    Recovered,
    /// The job is being stopped because the lease is lost.
    Stopping(Loss),
    /// The job did not end in time after this signal, and is killed.
    Killing(Sig),
    /// The lease was already lost when the job had ended.
    LostBefore,
    /// The success of a scheduled job cannot be recorded; dblock keeps trying for this long.
    StillRecording(String, Duration),
    /// The same, and the lease has expired, so only this process can keep the job from being repeated.
    RecordingAfterExpiry(String, Duration),
    /// The lease could not be released; it expires after this time.
    NotReleased(String, Duration),
    /// The lease is released, but the replicas have not confirmed how the job has ended.
    Unconfirmed(String),
}
