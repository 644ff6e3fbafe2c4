//! The messages between dblock and the guard.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::job::outcome::StartFault;
use crate::system::processes::{Ended, Scope};

/// A message from dblock to the guard.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Order {
    /// Start the job with these variables, under this deadline. It lasts until no process is left
    /// in `scope`.
    Start {
        set: Vec<(String, String)>,
        /// These replace the arguments that the guard was forked with.
        arguments: Option<Vec<String>>,
        deadline: Duration,
        scope: Scope,
    },
    /// The lease was renewed, and the deadline is later.
    Deadline(Duration),
    /// Forward a signal.
    Forward(i32),
    /// Send a request to stop to the first process alone.
    StopFirst(i32),
    /// Terminate the group or the whole tree.
    Terminate(Scope),
    /// Kill the group or the whole tree, until nothing is left of it.
    Kill(Scope),
    /// Report the job's remaining processes.
    ReportSurvivors,
    /// Orphan the job's process group.
    Orphan,
    /// There is nothing left to guard.
    Leave,
}

/// A message from the guard to dblock.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum GuardMessage {
    Report(Report),
    /// The answer to [`Order::Kill`], which shows that the guard is alive.
    Killing,
}

/// What the guard has seen or done.
#[derive(Debug, Serialize, Deserialize, PartialEq, Eq)]
pub(crate) enum Report {
    /// The guard is ready.
    Ready,
    /// The job was started. Contains the pid of its first process.
    Started(i32),
    /// The job's first process was setsid(1), and its child has taken its place.
    Detached {
        /// The pid of the process that has exited.
        former: i32,
        /// The pid of the new first process.
        leader: i32,
    },
    /// The job could not be started.
    NotStarted(StartFault),
    /// The job was stopped, by the terminal with this signal or by somebody else.
    Stopped(Option<i32>),
    /// The job was continued.
    Continued,
    /// The job was killed by this signal from the keyboard.
    Interrupted(i32),
    /// The job's first process ended.
    Ended(Ended),
    /// Other processes that belong to the job still run.
    Left,
    /// The deadline has passed, and the job is being killed.
    Expired,
    /// The remaining processes of the job.
    Survivors(Vec<i32>),
    /// No process of the job is left. The guard exits.
    Gone,
    /// The guard itself is gone.
    Dead,
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsFd as _;

    use super::*;
    use crate::system::clock;
    use crate::system::fork::Channel;

    #[test]
    fn the_last_reports_arrive_even_if_the_guard_left_orders_unread() {
        let (dblock, guard) = Channel::pair().expect("a pair of sockets");
        assert!(guard.send(&Report::Left));
        assert!(guard.send(&Report::Gone));
        assert!(dblock.send(&Order::ReportSurvivors));
        drop(guard);

        let received = std::iter::from_fn(|| {
            // The child of another test keeps a copy of the socket until it calls exec.
            clock::await_readable(&[dblock.as_fd()], Duration::from_secs(20)).ok();
            dblock.receive::<Report>().expect("a report or the end")
        });
        assert_eq!(Vec::from_iter(received), [Report::Left, Report::Gone]);
    }
}
