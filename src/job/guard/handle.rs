//! dblock's end of the guard.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::time::Duration;

use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpid};

use crate::job::child::{JobSpec, SPARE_NAME};
use crate::job::guard::messages::{GuardMessage, Order, Report};
use crate::job::guard::spare;
use crate::job::outcome::{StartFault, Unstarted};
use crate::system::clock::{self, Tick};
use crate::system::fork::{self, Channel};
use crate::system::processes::{
    self, Ended, Exceptions, Fate, Question, Roster, Scope, TreeKiller,
};
use crate::system::signals::{Inherited, Sig};

/// The maximum number of consecutive kill rounds, and the time after which no new round starts.
/// They are limited because the lease needs attention too.
const KILL_ROUNDS: u32 = 20;
const KILL_ROUNDS_TIME: Duration = Duration::from_millis(100);
/// The bounds of the time that the guard may take to start. Signals wait meanwhile.
const START_TIMEOUT_MIN: Duration = Duration::from_secs(5);
const START_TIMEOUT_MAX: Duration = Duration::from_secs(60);

/// The guard of a job. Dropping it kills the job, if there is one.
#[derive(Debug)]
pub(crate) struct Guard {
    /// dblock's child and the guard's parent.
    spare: Pid,
    /// Closed once the guard is gone.
    channel: Option<Channel>,
    duty: Duty,
    leader: Option<Pid>,
    ended: bool,
    /// The processes of the job that the guard knows.
    roster: Roster,
    /// Whether the job has been told to stop, so that an order to kill may follow at any moment.
    is_stopping: bool,
    /// Children of this process that do not belong to the job. If another program has called exec
    /// to become dblock, these are that program's children and their orphans.
    strangers: Vec<Pid>,
    /// When the first kill order was sent that has no answer yet.
    unanswered: Option<Tick>,
    /// Kills the job in place of the guard.
    killer: TreeKiller,
    /// Whether the caller waits for [`Report::Survivors`].
    has_asked_for_survivors: bool,
}

/// The process that is responsible for the job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Duty {
    /// Nobody: there is no job yet, or no longer.
    None,
    /// The guard.
    Guard,
    /// This process: the guard has died.
    Own,
}

impl Guard {
    /// The problem and the remedy in the only error of [`Self::start`].
    pub(crate) const DIED_EARLY: &str = "the job was not started, because its guard process \
                                         (lock-guard) died while dblock waited for the lock";
    pub(crate) const RUN_AGAIN: &str = "run it again";

    /// Forks the guard of a job. Call it while there is one thread, and before signal
    /// handlers are installed. `spec` runs in the child, still in the caller's process group.
    ///
    /// # Errors
    ///
    /// Returns an error if the system has no free process or socket.
    pub(crate) fn fork(spec: impl FnOnce(Inherited) -> JobSpec) -> io::Result<Self> {
        let dblock = getpid();
        let strangers = processes::children(dblock);
        nix::sys::prctl::set_child_subreaper(true)?;

        let (own, theirs) = Channel::pair()?;
        let roster = Roster::new();
        let (spare, own) = fork::spawn(SPARE_NAME, own, |mask| {
            spare::run(theirs, dblock, &spec(Inherited::now(mask)), &roster)
        })?;

        Ok(Self {
            spare,
            channel: Some(own),
            duty: Duty::None,
            leader: None,
            ended: false,
            roster,
            is_stopping: false,
            strangers,
            unanswered: None,
            killer: TreeKiller::default(),
            has_asked_for_survivors: false,
        })
    }

    /// Waits until the guard is ready, with a timeout based on the lease's `ttl`.
    /// A host that takes longer than the
    /// TTL to start a process could not renew the lease either.
    pub(crate) fn confirm_ready_within(&mut self, ttl: Duration) -> io::Result<()> {
        let limit = ttl.clamp(START_TIMEOUT_MIN, START_TIMEOUT_MAX);
        if let Some(channel) = &self.channel {
            clock::await_readable(&[channel.as_fd()], limit).ok();
            if let Ok(Some(GuardMessage::Report(Report::Ready))) = channel.receive() {
                return Ok(());
            }
        }
        Err(io::Error::other("timed out waiting for it to become ready"))
    }

    /// Starts the job. The guard kills it at `deadline`, unless it receives a later
    /// one in time.
    ///
    /// # Errors
    ///
    /// Returns an error if the guard has died. No other can be forked, because there are
    /// threads by now.
    pub(crate) fn start(
        &mut self,
        set: Vec<(String, String)>,
        deadline: Tick,
    ) -> Result<(), StartFault> {
        self.start_with_scope(set, None, deadline, Scope::Group)
    }

    /// Like `start`, for a job that lasts until no process is left in `scope`. Any `arguments`
    /// replace those of its `JobSpec`.
    pub(crate) fn start_with_scope(
        &mut self,
        set: Vec<(String, String)>,
        arguments: Option<Vec<String>>,
        deadline: Tick,
        scope: Scope,
    ) -> Result<(), StartFault> {
        let order = Order::Start {
            set,
            arguments,
            deadline: deadline.since_boot(),
            scope,
        };
        if !self.send_order(&order) {
            return Err(StartFault {
                kind: Unstarted::NoProcess,
                text: format!("{}; {}", Self::DIED_EARLY, Self::RUN_AGAIN),
            });
        }

        self.duty = Duty::Guard;
        Ok(())
    }

    /// Sends the guard a later deadline.
    pub(crate) fn extend(&mut self, deadline: Tick) {
        self.send_order(&Order::Deadline(deadline.since_boot()));
    }

    /// Forwards a signal to the job.
    pub(crate) fn forward(&mut self, sig: Sig) {
        self.is_stopping |= sig.asks_to_stop();
        self.send_order(&Order::Forward(sig.number()));
    }

    /// Asks only the first process to stop. From then on, the job lasts until its whole tree is gone.
    pub(crate) fn stop_first_process(&mut self, sig: Sig) {
        self.is_stopping = true;
        self.send_order(&Order::StopFirst(sig.number()));
    }

    /// Terminates processes of the job.
    pub(crate) fn terminate(&mut self, scope: Scope) {
        self.is_stopping = true;
        self.send_order(&Order::Terminate(scope));
    }

    /// Makes the job's process group an orphaned one (setpgid(2)), which nobody in
    /// its session could continue, so that the kernel does not stop it when it uses
    /// the terminal. Call it if dblock's own group is orphaned, and before the job
    /// starts if that is known by then.
    pub(crate) fn orphan_job(&mut self) {
        self.send_order(&Order::Orphan);
    }

    /// Asks for [`Report::Survivors`].
    pub(crate) fn name_survivors(&mut self) {
        self.has_asked_for_survivors = true;
        self.send_order(&Order::ReportSurvivors);
    }

    /// Kills processes of the job until none is left. If the guard does not answer
    /// within `timeout`, it is killed too, and dblock kills the job's processes
    /// itself.
    pub(crate) fn kill(&mut self, scope: Scope, timeout: Duration) {
        self.is_stopping = true;
        match self.duty {
            Duty::None => {}
            Duty::Own => self.kill_adopted(),
            Duty::Guard => {
                self.send_order(&Order::Kill(scope));

                let now = clock::now();
                let unanswered_since = *self.unanswered.get_or_insert(now);
                if now - unanswered_since > timeout {
                    self.roster.stop_or_kill_job();
                    self.kill_adopted();
                }
            }
        }
    }

    /// Returns the job's first process.
    #[must_use]
    pub(crate) fn leader(&self) -> Option<Pid> {
        self.leader
    }

    /// Returns the descriptor that is readable when [`Guard::reports`] has something
    /// to return.
    #[must_use]
    pub(crate) fn socket(&self) -> Option<BorrowedFd<'_>> {
        self.channel.as_ref().map(AsFd::as_fd)
    }

    /// Returns whether to check for the job's end now and then, because nobody else
    /// does.
    #[must_use]
    pub(crate) fn must_look(&self) -> bool {
        self.duty == Duty::Own
    }

    /// Returns the guard's reports since the last call or, if it is dead, the state
    /// of the job's processes. Call it when the socket is readable, and after
    /// SIGCHLD.
    pub(crate) fn reports(&mut self) -> Vec<Report> {
        // A stopped spare is useless. The spare likewise continues a stopped guard.
        if let Ok(Some(Fate::Stopped(_))) = processes::ask(self.spare, Question::Stopped) {
            kill(self.spare, Signal::SIGCONT).ok();
        }

        let mut reports = Vec::new();
        while let Some(channel) = &self.channel {
            match channel.receive() {
                Ok(Some(GuardMessage::Killing)) => self.unanswered = None,
                Ok(Some(GuardMessage::Report(report))) => {
                    self.unanswered = None;
                    match &report {
                        Report::Started(leader) | Report::Detached { leader, .. } => {
                            self.leader = Some(Pid::from_raw(*leader))
                        }
                        Report::Ended(_) => self.ended = true,
                        Report::Gone => self.duty = Duty::None,
                        _ => {}
                    }
                    reports.push(report);
                }
                Ok(None) => {
                    self.channel = None;
                    if self.duty == Duty::Guard {
                        self.duty = Duty::Own;
                        self.roster.stop_or_kill_job();
                        reports.push(Report::Dead);
                    }
                }
                // Nothing more for now.
                Err(_) => break,
            }
        }

        if self.duty == Duty::Own {
            self.kill_and_reap_adopted(&mut reports);
        } else {
            self.track_unrelated_children();
        }
        reports
    }

    /// Lets the guard end, and leaves running what the job has left behind.
    pub(crate) fn dismiss(mut self) {
        self.duty = Duty::None;
    }

    /// Records new strangers, and reaps those that have ended, because in a container
    /// this may be process 1. While the spare lives, what the job leaves behind
    /// becomes its child or the guard's, and not ours.
    fn track_unrelated_children(&mut self) {
        if self.strangers.is_empty() && getpid().as_raw() != 1 {
            return;
        }

        while let Some(dead) = processes::dead_child()
            && processes::is_alive(self.spare)
        {
            processes::reap(dead);
            self.strangers.retain(|stranger| *stranger != dead);
        }

        // The listing could hold up an order to kill.
        if self.is_stopping || !processes::is_alive(self.spare) {
            return;
        }
        let mut others = processes::children(getpid());
        others.retain(|child| *child != self.spare);
        if processes::is_alive(self.spare) {
            self.strangers = others;
        }
    }

    fn kill_and_reap_adopted(&mut self, reports: &mut Vec<Report>) {
        self.kill_adopted();
        // Reaps the killed processes, including the guard.
        for child in self.adopted_children() {
            if let Some(Fate::Ended(ended)) = processes::reap(child)
                && Some(child) == self.leader
                && !self.ended
            {
                self.ended = true;
                reports.push(Report::Ended(ended));
            }
        }

        if self.are_adopted_gone() {
            self.duty = Duty::None;
            if !self.ended {
                reports.push(Report::Ended(Ended::Signaled(libc::SIGKILL)));
            }
            reports.push(Report::Gone);
        } else if std::mem::take(&mut self.has_asked_for_survivors) {
            let survivors = processes::descendants(&self.strangers)
                .iter()
                .map(|entry| entry.pid.as_raw())
                .collect();
            reports.push(Report::Survivors(survivors));
        }
    }

    /// Returns whether this process has no living children, or only strangers.
    fn are_adopted_gone(&self) -> bool {
        if !processes::has_living_child(None) {
            return true;
        }
        // Twice, because a list can lack a child if another one ends meanwhile.
        !self.strangers.is_empty() && (0..2).all(|_| self.adopted_children().is_empty())
    }

    fn adopted_children(&self) -> Vec<Pid> {
        let mut children = processes::children(getpid());
        children.retain(|child| !self.strangers.contains(child));
        children
    }

    /// Kills every process below this one, including the guard if it lives. It does several rounds at
    /// once, because dblock itself may be killed next.
    fn kill_adopted(&mut self) {
        let began = clock::now();
        for _ in 0..KILL_ROUNDS {
            self.killer.kill_round(Exceptions {
                // `kill_and_reap_adopted` reaps the first process, and reports how it has ended.
                kept: self.leader.as_slice(),
                strangers: &self.strangers,
                // It is killing these processes too, and carries on if dblock is killed.
                ally: Some(self.spare),
            });

            if !processes::has_living_child(None) || clock::now() - began > KILL_ROUNDS_TIME {
                break;
            }
        }
    }

    fn send_order(&self, order: &Order) -> bool {
        // A failed send needs no retry. A dead guard is detected by EOF on its socket. A stopped
        // guard gets the order when it is continued. If its queue is full, the next order repeats
        // or supersedes this one.
        self.channel
            .as_ref()
            .is_some_and(|channel| channel.send(order))
    }
}

impl Drop for Guard {
    /// Ends a guard that has nothing to guard. A guard with a job kills it when the
    /// socket is closed, because dblock cannot continue with it.
    fn drop(&mut self) {
        if self.duty == Duty::None {
            self.send_order(&Order::Leave);
            // The spare ends after the guard.
            fork::join(self.spare);
        }
    }
}
