//! The guard process: starts the job, reports on it, and kills it.

use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, OwnedFd};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::{Pid, getpgid, getppid, setpgid, setsid};

use crate::job::child::{Change, Job, JobSpec};
use crate::job::guard::messages::{Order, Report, receive, transmit};
use crate::job::guard::spare::{let_go_of_streams, settle};
use crate::system::clock::{self, Tick, Timer};
use crate::system::origin;
use crate::system::processes::{self, Entry, Scope};
use crate::system::signals::Sig;

/// Pause between kills: short, because the guard itself may be killed next.
const KILL_AGAIN: Duration = Duration::from_millis(1);
/// Pause between checks of a group whose first process has ended, and between kills
/// of processes that do not die at once.
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// How long before the deadline to count the processes of the job, and how much
/// earlier to begin the killing for each of them: thousands take longer to die than a
/// few.
const COUNT_BEFORE: Duration = Duration::from_millis(500);
const TIME_TO_DIE: Duration = Duration::from_micros(100);

/// The state of the guard.
pub(super) struct Watch {
    /// The socket to dblock; closed once dblock is gone.
    socket: Option<OwnedFd>,
    dblock: Pid,
    children: SignalFd,
    timer: Timer,
    spec: JobSpec,
    job: Option<Job>,
    deadline: Option<Tick>,
    /// Whether the deadline accounts for the number of processes.
    counted: bool,
    /// What to kill until nothing is left, and since when.
    killing: Option<(Scope, Tick)>,
    ended: bool,
    /// Whether the job's process group has to be orphaned.
    orphans: bool,
}

impl Watch {
    pub(super) fn begin(socket: OwnedFd, dblock: Pid, spec: JobSpec) -> io::Result<Self> {
        settle()?;
        origin::rename(c"lock-guard");
        let mut only = SigSet::empty();
        only.add(Signal::SIGCHLD);
        Ok(Self {
            socket: Some(socket),
            dblock,
            children: SignalFd::with_flags(&only, SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC)?,
            timer: Timer::new()?,
            spec,
            job: None,
            deadline: None,
            counted: false,
            killing: None,
            ended: false,
            orphans: false,
        })
    }

    /// Runs until there is nothing left to guard.
    pub(super) fn serve(mut self) -> io::Result<()> {
        self.report(&Report::Ready);
        loop {
            self.wait()?;
            while let Ok(Some(_)) = self.children.read_signal() {}
            if !self.hear() {
                return Ok(());
            }
            self.count();
            if self.job.is_some() && self.deadline.is_some_and(|moment| clock::now() >= moment) {
                self.deadline = None;
                self.kill(Scope::Tree);
                self.report(&Report::Expired);
            }
            if self.look() {
                return Ok(());
            }
        }
    }

    /// Waits for the end of a child, an order, or the next moment to act.
    fn wait(&mut self) -> io::Result<()> {
        self.timer.set(self.wake_at())?;
        let descriptors = [self.children.as_fd(), self.timer.as_fd()];
        let socket = self.socket.as_ref().map(AsFd::as_fd);
        let mut fds: Vec<_> = (descriptors.into_iter().chain(socket))
            .map(|descriptor| PollFd::new(descriptor, PollFlags::POLLIN))
            .collect();
        match poll(&mut fds, PollTimeout::NONE) {
            Ok(_) | Err(Errno::EINTR) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }

    fn wake_at(&self) -> Option<Tick> {
        self.job.as_ref()?;
        let now = clock::now();
        let look = match self.killing {
            Some((_, since)) if now - since < LOOK_AGAIN => Some(now + KILL_AGAIN),
            Some(_) => Some(now + LOOK_AGAIN),
            None => self.ended.then_some(now + LOOK_AGAIN),
        };
        let early = if self.counted {
            Duration::ZERO
        } else {
            COUNT_BEFORE
        };
        let deadline = self.deadline.map(|moment| moment - early);
        look.into_iter().chain(deadline).min()
    }

    /// Carries out the orders of dblock, and returns whether to stay.
    fn hear(&mut self) -> bool {
        while let Some(socket) = &self.socket {
            match receive(socket) {
                Ok(Some(Order::Leave)) => return false,
                Ok(Some(order)) => self.obey(order),
                Ok(None) => {
                    self.socket = None;
                    // Near the deadline it has been done, and there is no time for it.
                    if let Some(job) = self.job.as_mut().filter(|_| !self.counted) {
                        job.survey();
                    }
                    self.kill(Scope::Tree);
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                // An invalid message means that dblock is not as it should be.
                Err(_) => {
                    self.kill(Scope::Tree);
                    break;
                }
            }
        }
        true
    }

    fn obey(&mut self, order: Order) {
        match (order, &mut self.job) {
            (Order::Start { set, deadline }, None) => self.start(&set, Tick::from_boot(deadline)),
            (Order::Deadline(moment), _) => {
                self.deadline = Some(Tick::from_boot(moment));
                self.counted = false;
            }
            (Order::Forward(number), Some(job)) => {
                if let Some(sig) = Sig::from_number(number) {
                    job.forward(sig);
                }
            }
            (Order::Terminate(Scope::Group), Some(job)) => job.terminate_group(),
            (Order::Terminate(Scope::Tree), Some(job)) => job.terminate(),
            (Order::Kill(scope), Some(_)) => {
                self.kill(scope);
                self.name();
            }
            (Order::Name, Some(_)) => self.name(),
            (Order::Orphan, _) => {
                self.orphans = true;
                self.leave_session();
            }
            _ => {}
        }
    }

    fn start(&mut self, set: &[(String, String)], deadline: Tick) {
        match Job::start(&self.spec, set, deadline) {
            Ok(job) => {
                self.report(&Report::Started(job.leader().as_raw()));
                self.job = Some(job);
                self.leave_session();
                self.deadline = Some(deadline);
                let_go_of_streams();
            }
            Err(fault) => self.report(&Report::NotStarted(fault)),
        }
    }

    /// Leaves the session of dblock and its job, if the job's group has to be
    /// orphaned. A group is orphaned if no member has a parent in another group of
    /// the session.
    fn leave_session(&self) {
        let Some(job) = self.job.as_ref().filter(|_| self.orphans) else {
            return;
        };
        // The leader of a group cannot leave its session. This works, or has already
        // been done.
        if let Ok(other) = getpgid(Some(getppid())) {
            setpgid(Pid::from_raw(0), other).ok();
        }
        setsid().ok();
        // The kernel may have stopped somebody until now.
        job.wake(Scope::Group);
    }

    /// Begins to kill. The scope can grow, but never shrink.
    fn kill(&mut self, scope: Scope) {
        match &mut self.killing {
            Some((before, _)) if scope == Scope::Tree => *before = scope,
            Some(_) => {}
            None => self.killing = Some((scope, clock::now())),
        }
    }

    fn name(&self) {
        if let Some(job) = &self.job {
            let survivors = job.survivors();
            // As many as fit in a message, and as a reader can take in.
            let named = survivors.iter().take(100).map(|pid| pid.as_raw()).collect();
            self.report(&Report::Survivors(named));
        }
    }

    /// Brings the deadline forward for a large tree, shortly before it passes. This
    /// does not happen if the lease is renewed in time.
    fn count(&mut self) {
        if let Some(deadline) = self.deadline.filter(|_| !self.counted)
            && let Some(job) = &mut self.job
            && clock::now() >= deadline - COUNT_BEFORE
        {
            let count = u32::try_from(job.survey().len()).unwrap_or(u32::MAX);
            self.deadline = Some(deadline - (TIME_TO_DIE * count).min(COUNT_BEFORE));
            self.counted = true;
        }
    }

    /// Checks the job, kills it if that is due, and returns whether it is gone or
    /// will never start.
    fn look(&mut self) -> bool {
        let Some(job) = &mut self.job else {
            return self.socket.is_none();
        };
        if let Some((scope, _)) = self.killing {
            job.kill(scope);
        }
        // An error of the system is no reason to lose track of the job.
        let changes = job.changes().unwrap_or_default();
        let gone = changes.contains(&Change::Gone);
        for change in changes {
            self.report(&match change {
                Change::Stopped(number) => Report::Stopped(number),
                Change::Continued => Report::Continued,
                Change::Interrupted(number) => Report::Interrupted(number),
                Change::Ended(ended) => Report::Ended(ended),
                Change::Gone => Report::Gone,
            });
            // It was stopped because of the job, and cannot receive this.
            if change == Change::Continued
                && let Some(dblock) = Entry::of(self.dblock).filter(Entry::is_stopped)
            {
                processes::signal(&dblock, libc::SIGCONT).ok();
            }
            if let Change::Ended(_) = change {
                self.ended = true;
                if !gone {
                    self.report(&Report::Left);
                }
            }
        }
        gone
    }

    fn report(&self, report: &Report) {
        // If dblock is gone, its end of the socket shows it.
        (self.socket.as_ref()).map(|socket| transmit(socket, report).ok());
    }
}
