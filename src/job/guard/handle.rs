//! dblock's end of the guard.

use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, SigmaskHow, Signal, kill, sigprocmask};
use nix::sys::socket::{AddressFamily, SockFlag, SockType, socketpair};
use nix::unistd::{ForkResult, Pid, fork, getpid};

use crate::job::child::JobSpec;
use crate::job::guard::messages::{Order, Report, receive, transmit};
use crate::job::guard::spare;
use crate::job::outcome::{StartFault, Unstarted};
use crate::system::clock::{self, Tick};
use crate::system::processes::{self, Ended, Entry, Fate, Question, Scope};
use crate::system::signals::{Inherited, Sig};

/// Number of kills in a row before the first pause.
const KILL_ROUNDS: u32 = 20;
/// How long the guard may take to start, in milliseconds.
const READY: u16 = 5000;
/// How long dblock waits for the guard to end at the end of a run.
const FAREWELL: Duration = Duration::from_millis(200);

/// The guard of a job. Dropping it kills the job, if there is one.
#[derive(Debug)]
pub struct Guard {
    /// dblock's child and the guard's parent.
    spare: Pid,
    /// Closed once the guard is gone.
    socket: Option<OwnedFd>,
    duty: Duty,
    leader: Option<Pid>,
    ended: bool,
    /// Children of this process that do not belong to the job: if another program
    /// has replaced itself by dblock, the children of that program, and what these
    /// have left behind.
    strangers: Vec<Pid>,
    /// When the first kill order was sent that has no answer yet.
    unanswered: Option<Tick>,
}

/// Who watches the job.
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
    /// Forks the guard of a job. Call it while there is one thread, and before signal
    /// handlers are installed.
    ///
    /// # Errors
    ///
    /// Returns an error if the system has no free process or socket.
    #[expect(
        unsafe_code,
        reason = "fork is unsafe where there are several threads, and here is one"
    )]
    pub fn fork(spec: impl FnOnce(Inherited) -> JobSpec) -> io::Result<Self> {
        let strangers = processes::children(getpid());
        nix::sys::prctl::set_child_subreaper(true)?;
        let (own, theirs) = socketpair(
            AddressFamily::Unix,
            SockType::SeqPacket,
            None,
            SockFlag::SOCK_CLOEXEC,
        )?;
        let dblock = getpid();
        // No signal may reach the guard before it has blocked them itself.
        let mut mask = SigSet::empty();
        sigprocmask(
            SigmaskHow::SIG_SETMASK,
            Some(&SigSet::all()),
            Some(&mut mask),
        )?;
        // SAFETY: there is no other thread whose locks the child could miss.
        let forked = match unsafe { fork() } {
            Ok(ForkResult::Child) => {
                drop(own);
                spare::run(theirs, dblock, spec(Inherited::now(mask)))
            }
            Ok(ForkResult::Parent { child }) => Ok(child),
            Err(error) => Err(error),
        };
        sigprocmask(SigmaskHow::SIG_SETMASK, Some(&mask), None)?;
        Ok(Self {
            spare: forked?,
            socket: Some(own),
            duty: Duty::None,
            leader: None,
            ended: false,
            strangers,
            unanswered: None,
        })
    }

    /// Waits until the guard is ready.
    ///
    /// # Errors
    ///
    /// Returns an error if the system had no process for it.
    pub fn confirm(&mut self) -> io::Result<()> {
        let ready = self.socket.as_ref().and_then(|socket| {
            let mut fds = [PollFd::new(socket.as_fd(), PollFlags::POLLIN)];
            // A signal during this wait is handled later.
            while poll(&mut fds, PollTimeout::from(READY)) == Err(Errno::EINTR) {}
            receive(socket).ok()?
        });
        match ready {
            Some(Report::Ready) => Ok(()),
            _ => Err(io::Error::other("it did not start in time")),
        }
    }

    /// Starts the job. The guard kills it at `deadline`, unless it receives a later
    /// one in time.
    ///
    /// # Errors
    ///
    /// Returns an error if the guard has died. No other can be forked, because there are
    /// threads by now.
    pub fn start(&mut self, set: Vec<(String, String)>, deadline: Tick) -> Result<(), StartFault> {
        let deadline = deadline.since_boot();
        let order = Order::Start { set, deadline };
        if (self.socket.as_ref()).is_none_or(|socket| transmit(socket, &order).is_err()) {
            return Err(StartFault {
                kind: Unstarted::NoProcess,
                text: "the job was not started, because its guard process (lock-guard) died \
                       while dblock waited for the lock; run it again"
                    .to_owned(),
            });
        }
        self.duty = Duty::Guard;
        Ok(())
    }

    /// Sends the guard a later deadline.
    pub fn extend(&mut self, deadline: Tick) {
        self.order(&Order::Deadline(deadline.since_boot()));
    }

    /// Forwards a signal to the job.
    pub fn forward(&mut self, sig: Sig) {
        self.order(&Order::Forward(sig.number()));
    }

    /// Terminates processes of the job.
    pub fn terminate(&mut self, scope: Scope) {
        self.order(&Order::Terminate(scope));
    }

    /// Makes the job's process group an orphaned one (setpgid(2)), which nobody in
    /// its session could continue, so that the kernel does not stop it when it uses
    /// the terminal. Call it if dblock's own group is orphaned, and before the job
    /// starts if that is known by then.
    pub fn orphan_job(&mut self) {
        self.order(&Order::Orphan);
    }

    /// Asks for [`Report::Survivors`].
    pub fn name_survivors(&mut self) {
        self.order(&Order::Name);
    }

    /// Kills processes of the job until none is left. If the guard does not answer
    /// within `patience`, it is killed too, and dblock kills the job's processes
    /// itself.
    pub fn kill(&mut self, scope: Scope, patience: Duration) {
        match self.duty {
            Duty::None => {}
            Duty::Own => self.kill_adopted(),
            Duty::Guard => {
                self.order(&Order::Kill(scope));
                let now = clock::now();
                if now - *self.unanswered.get_or_insert(now) > patience {
                    self.kill_adopted();
                }
            }
        }
    }

    /// Returns the job's first process.
    #[must_use]
    pub fn leader(&self) -> Option<Pid> {
        self.leader
    }

    /// Returns the descriptor that is readable when [`Guard::reports`] has something
    /// to return.
    #[must_use]
    pub fn socket(&self) -> Option<BorrowedFd<'_>> {
        self.socket.as_ref().map(AsFd::as_fd)
    }

    /// Returns whether to check for the job's end now and then, because nobody else
    /// does.
    #[must_use]
    pub fn must_look(&self) -> bool {
        self.duty == Duty::Own
    }

    /// Returns the guard's reports since the last call or, if it is dead, the state
    /// of the job's processes. Call it when the socket is readable, and after
    /// SIGCHLD.
    pub fn reports(&mut self) -> Vec<Report> {
        let mut reports = Vec::new();
        self.wake();
        self.know_strangers();
        while let Some(socket) = &self.socket {
            match receive(socket) {
                Ok(Some(report)) => {
                    self.unanswered = None;
                    match &report {
                        Report::Started(leader) => self.leader = Some(Pid::from_raw(*leader)),
                        Report::Ended(_) => self.ended = true,
                        Report::Gone => self.duty = Duty::None,
                        _ => {}
                    }
                    reports.push(report);
                }
                Ok(None) => {
                    self.socket = None;
                    if self.duty == Duty::Guard {
                        self.duty = Duty::Own;
                        self.kill_adopted();
                        reports.push(Report::Dead);
                    }
                }
                // Nothing more for now.
                Err(_) => break,
            }
        }
        if self.duty == Duty::Own {
            self.look_at_adopted(&mut reports);
        }
        reports
    }

    /// Lets the guard end, and leaves running what the job has left behind.
    pub fn dismiss(mut self) {
        self.duty = Duty::None;
    }

    fn let_end(&mut self) {
        self.order(&Order::Leave);
        // The spare ends after the guard.
        processes::await_end(self.spare, FAREWELL);
        processes::ask(self.spare, Question::Reap).ok();
    }

    /// Continues a stopped spare, which is useless otherwise. The spare does the same
    /// for the guard.
    fn wake(&self) {
        if let Ok(Some(Fate::Stopped(_))) = processes::ask(self.spare, Question::Stopped) {
            kill(self.spare, Signal::SIGCONT).ok();
        }
    }

    /// Records new strangers, and reaps those that have ended, because in a container
    /// this may be process 1. While the spare lives, what the job leaves behind
    /// becomes its child or the guard's, and not ours.
    fn know_strangers(&mut self) {
        let is_guarded = || Entry::of(self.spare).is_some_and(|spare| !spare.is_dead());
        if (self.strangers.is_empty() && getpid().as_raw() != 1) || !is_guarded() {
            return;
        }
        let mut others = processes::children(getpid());
        others.retain(|child| *child != self.spare);
        if is_guarded() {
            others.retain(|child| !matches!(processes::ask(*child, Question::Reap), Ok(Some(_))));
            self.strangers = others;
        }
    }

    fn look_at_adopted(&mut self, reports: &mut Vec<Report>) {
        self.kill_adopted();
        // Reaps the killed processes, including the guard.
        for child in self.adopted_children() {
            if let Ok(Some(Fate::Ended(ended))) = processes::ask(child, Question::Reap)
                && Some(child) == self.leader
                && !self.ended
            {
                self.ended = true;
                reports.push(Report::Ended(ended));
            }
        }
        // Twice, because a list can lack a child if another one ends meanwhile.
        let is_over = !processes::has_living_child(None)
            || (!self.strangers.is_empty() && (0..2).all(|_| self.adopted_children().is_empty()));
        if is_over {
            self.duty = Duty::None;
            if !self.ended {
                reports.push(Report::Ended(Ended::Signaled(libc::SIGKILL)));
            }
            reports.push(Report::Gone);
        } else {
            let left = processes::descendants(&self.strangers);
            let left = left.iter().map(|entry| entry.pid.as_raw()).collect();
            reports.push(Report::Survivors(left));
        }
    }

    fn adopted_children(&self) -> Vec<Pid> {
        let mut children = processes::children(getpid());
        children.retain(|child| !self.strangers.contains(child));
        children
    }

    /// Kills every process below this one, including the guard if it lives. When the
    /// guard is dead, its descendants change their parent, and a search at that
    /// moment may miss them. So this repeats the search at once, because dblock
    /// itself may be killed next.
    fn kill_adopted(&self) {
        for _ in 0..KILL_ROUNDS {
            let settled = Entry::of(self.spare).is_none_or(|spare| spare.is_dead());
            let found = processes::descendants(&self.strangers);
            // The spare does the same, and continues if dblock is killed, too.
            for entry in found.iter().filter(|entry| entry.pid != self.spare) {
                processes::signal(entry, libc::SIGKILL).ok();
            }
            if settled && found.is_empty() {
                break;
            }
        }
    }

    fn order(&self, order: &Order) {
        // The end of its socket shows that a guard is gone. A stopped one gets the
        // order when it is continued. If its queue is full, the next order says the
        // same or more.
        (self.socket.as_ref()).map(|socket| transmit(socket, order).ok());
    }
}

impl Drop for Guard {
    /// Ends a guard that has nothing to guard. A guard with a job kills it when the
    /// socket is closed, because dblock cannot continue with it.
    fn drop(&mut self) {
        if self.duty == Duty::None {
            self.let_end();
        }
    }
}
