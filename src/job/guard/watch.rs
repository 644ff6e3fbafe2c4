//! The guard process: starts the job, reports on it, and kills it.

use std::io::{self, ErrorKind};
use std::os::fd::AsFd;
use std::time::Duration;

use nix::libc;
use nix::sys::signal::Signal;
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::{Pid, getpgid, getppid, setpgid, setsid};

use crate::job::child::{Change, Job, JobSpec};
use crate::job::guard::messages::{Order, Report};
use crate::system::clock::{self, Tick, Timer};
use crate::system::fork::{self, Channel};
use crate::system::processes::{self, Entry, Scope};
use crate::system::signals::Sig;

/// Pause between kills: short, because the guard itself may be killed next.
const KILL_AGAIN: Duration = Duration::from_millis(1);
/// Pause between checks of a group whose first process has ended, and between kills
/// of processes that do not die at once.
const CHECK_AGAIN: Duration = Duration::from_millis(500);
/// How long before the deadline to count the processes of the job, and how much
/// earlier to begin the killing for each of them: thousands take longer to die than a
/// few.
const COUNT_BEFORE: Duration = Duration::from_millis(500);
const TIME_TO_DIE: Duration = Duration::from_micros(100);

#[derive(Default)]
struct GuardState {
    /// The channel to dblock; closed once dblock is gone.
    channel: Option<Channel>,
    job: Option<Job>,
    deadline: Option<Tick>,
    /// Whether the deadline accounts for the number of processes.
    counted: bool,
    /// The scope and start time of a kill in progress.
    killing: Option<(Scope, Tick)>,
    ended: bool,
    /// Whether the job's process group has to be orphaned.
    orphans: bool,
}

/// Runs until there is nothing left to guard.
pub(super) fn run(channel: Channel, dblock: Pid, spec: JobSpec) -> io::Result<()> {
    fork::detach()?;
    let flags = SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC;
    let children = SignalFd::with_flags(&Signal::SIGCHLD.into(), flags)?;
    let timer = Timer::new()?;
    let mut guard = GuardState {
        channel: Some(channel),
        ..GuardState::default()
    };
    guard.report(&Report::Ready);
    loop {
        timer.set(guard.wake_at())?;
        let mut fds = vec![children.as_fd(), timer.as_fd()];
        fds.extend(guard.channel.as_ref().map(AsFd::as_fd));
        clock::await_readable(&fds, Duration::MAX)?;
        while let Ok(Some(_)) = children.read_signal() {}
        if !guard.take_orders(&spec) {
            return Ok(());
        }
        guard.check_deadline();
        if guard.check_job(dblock) {
            return Ok(());
        }
    }
}

impl GuardState {
    fn wake_at(&self) -> Option<Tick> {
        self.job.as_ref()?;
        let now = clock::now();
        let check = match self.killing {
            Some((_, since)) if now - since < CHECK_AGAIN => Some(now + KILL_AGAIN),
            Some(_) => Some(now + CHECK_AGAIN),
            None => self.ended.then_some(now + CHECK_AGAIN),
        };
        let deadline = if self.counted {
            self.deadline
        } else {
            self.deadline.map(|moment| moment - COUNT_BEFORE)
        };
        check.into_iter().chain(deadline).min()
    }

    /// Executes dblock's pending orders, and returns whether to keep running.
    fn take_orders(&mut self, spec: &JobSpec) -> bool {
        while let Some(channel) = &self.channel {
            match channel.receive() {
                Ok(Some(Order::Leave)) => return false,
                Ok(Some(order)) => self.execute(order, spec),
                Ok(None) => {
                    self.channel = None;
                    // Near the deadline, the tree is already scanned, and time is short.
                    if let Some(job) = self.job.as_mut().filter(|_| !self.counted) {
                        job.survey();
                    }
                    self.kill(Scope::Tree);
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                // An invalid message means that dblock is broken.
                Err(_) => {
                    self.kill(Scope::Tree);
                    break;
                }
            }
        }
        true
    }

    fn execute(&mut self, order: Order, spec: &JobSpec) {
        match (order, &mut self.job) {
            (Order::Start { set, deadline }, None) => self.start(spec, &set, deadline),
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
                self.report_survivors();
            }
            (Order::Name, Some(_)) => self.report_survivors(),
            (Order::Orphan, _) => {
                self.orphans = true;
                self.leave_session();
            }
            _ => {}
        }
    }

    fn start(&mut self, spec: &JobSpec, set: &[(String, String)], deadline: Duration) {
        let deadline = Tick::from_boot(deadline);
        match Job::start(spec, set, deadline) {
            Ok(job) => {
                self.report(&Report::Started(job.leader().as_raw()));
                self.job = Some(job);
                self.leave_session();
                self.deadline = Some(deadline);
                fork::release_streams();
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
        // A group leader cannot call setsid(2), so join another group first. These calls fail
        // only if the session has already been left.
        if let Ok(other) = getpgid(Some(getppid())) {
            setpgid(Pid::from_raw(0), other).ok();
        }
        setsid().ok();
        // The kernel may already have stopped some members.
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

    fn report_survivors(&self) {
        if let Some(job) = &self.job {
            let survivors = job.survivors();
            // Limit the list, to fit in one message and stay readable.
            let named = survivors.iter().take(100).map(|pid| pid.as_raw()).collect();
            self.report(&Report::Survivors(named));
        }
    }

    /// Kills the job at its deadline. Shortly before, it brings the deadline forward for a
    /// large tree. Neither happens if the lease is renewed in time.
    fn check_deadline(&mut self) {
        let (Some(job), Some(deadline)) = (&mut self.job, &mut self.deadline) else {
            return;
        };
        if !self.counted && clock::now() >= *deadline - COUNT_BEFORE {
            let count = u32::try_from(job.survey().len()).unwrap_or(u32::MAX);
            *deadline = *deadline - (TIME_TO_DIE * count).min(COUNT_BEFORE);
            self.counted = true;
        }
        if clock::now() >= *deadline {
            self.deadline = None;
            self.kill(Scope::Tree);
            self.report(&Report::Expired);
        }
    }

    /// Checks the job, kills it if that is due, and returns whether it is gone or
    /// will never start.
    fn check_job(&mut self, dblock: Pid) -> bool {
        let Some(job) = &mut self.job else {
            return self.channel.is_none();
        };
        if let Some((scope, _)) = self.killing {
            job.kill(scope);
        }
        // Keep watching the job even if a system call fails.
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
            // dblock was stopped because of the job, and cannot receive this.
            if change == Change::Continued
                && let Some(dblock) = Entry::of(dblock).filter(Entry::is_stopped)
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
        if let Some(channel) = &self.channel {
            channel.send(report);
        }
    }
}
