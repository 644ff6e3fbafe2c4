//! The guard's main thread: starts the job, reports on it, and does whatever needs a listing of its
//! processes.

use std::collections::HashSet;
use std::io::{self, ErrorKind};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;

use nix::libc;
use nix::sys::eventfd::{EfdFlags, EventFd};
use nix::sys::signal::Signal;
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::unistd::{Pid, getpgid, getppid, setpgid, setsid};

use crate::job::child::{Change, Job, JobSpec};
use crate::job::guard::messages::{GuardMessage, Order, Report};
use crate::job::guard::sentry::{Sentry, Work};
use crate::system::clock::{self, Tick, Timer};
use crate::system::fork::{self, Channel};
use crate::system::processes::{self, Entry, Roster, Scope};

/// Pause between kills: short, because the guard itself may be killed next.
const KILL_INTERVAL: Duration = Duration::from_millis(2);
/// Pause between checks of a group whose first process has ended, and between kills
/// of processes that do not die at once.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The most survivors to name, so that they fit in one message and stay readable.
const NAMED_MAX: usize = 100;

/// Runs until there is nothing left to guard.
pub(super) fn run(
    channel: Channel,
    dblock: Pid,
    spec: &JobSpec,
    roster: &Roster,
) -> io::Result<()> {
    fork::become_group_leader_and_subreaper()?;
    let flags = SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC;
    let children = SignalFd::with_flags(&Signal::SIGCHLD.into(), flags)?;
    let timer = Timer::new()?;
    let waker = EventFd::from_flags(EfdFlags::EFD_NONBLOCK | EfdFlags::EFD_CLOEXEC)?;
    channel.send(&GuardMessage::Report(Report::Ready));

    let Some(started) = start_on_order(&channel, spec, roster)? else {
        return Ok(());
    };
    fork::redirect_streams_to_null();

    // The sentry's thread starts only now, because the job must be started from a single-threaded
    // process.
    let targets = started.job.targets();
    let mut watch = GuardedJob {
        sentry: Sentry::start(channel, timer, waker, targets, started.deadline),
        job: started.job,
        dblock,
        has_ended: false,
        killing_since: None,
    };
    if started.must_be_orphaned {
        watch.leave_session();
    }

    loop {
        while let Ok(Some(_)) = children.read_signal() {}
        let work = watch.sentry.take_work()?;
        if work.leave || watch.work_and_report(&work)? {
            return Ok(());
        }
        watch
            .sentry
            .await_work(children.as_fd(), watch.idle_timeout())?;
    }
}

struct StartedJob {
    job: Job,
    deadline: Tick,
    must_be_orphaned: bool,
}

/// Waits for the order to start the job. Returns `None` if that will never come.
fn start_on_order(
    channel: &Channel,
    spec: &JobSpec,
    roster: &Roster,
) -> io::Result<Option<StartedJob>> {
    let mut must_be_orphaned = false;
    loop {
        clock::await_readable(&[channel.as_fd()], Duration::MAX)?;
        match channel.receive() {
            Ok(Some(Order::Start {
                set,
                arguments,
                deadline,
                scope,
            })) => {
                let mut spec = spec.clone();
                if let Some(arguments) = arguments {
                    spec.arguments = arguments.into_iter().map(Into::into).collect();
                }

                let deadline = Tick::from_boot(deadline);
                match Job::start_with_roster(roster.clone(), &spec, &set, deadline) {
                    Ok(job) => {
                        // A later order could come too late: the group may be empty by then.
                        if scope == Scope::Tree {
                            job.targets().include_whole_tree();
                        }

                        let report = Report::Started(job.leader().as_raw());
                        channel.send(&GuardMessage::Report(report));
                        return Ok(Some(StartedJob {
                            job,
                            deadline,
                            must_be_orphaned,
                        }));
                    }
                    Err(fault) => channel.send(&GuardMessage::Report(Report::NotStarted(fault))),
                };
            }
            Ok(Some(Order::Orphan)) => must_be_orphaned = true,
            Ok(Some(Order::Leave) | None) => return Ok(None),
            Ok(Some(_)) => {}
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Err(error) => return Err(error),
        }
    }
}

struct GuardedJob {
    job: Job,
    sentry: Arc<Sentry>,
    dblock: Pid,
    /// Whether the job's first process has ended.
    has_ended: bool,
    killing_since: Option<Tick>,
}

impl GuardedJob {
    /// Returns how long the job may be left alone if nothing happens.
    fn idle_timeout(&self) -> Duration {
        match self.killing_since {
            Some(since) if clock::now() - since < CHECK_INTERVAL => KILL_INTERVAL,
            Some(_) => CHECK_INTERVAL,
            None if self.has_ended => CHECK_INTERVAL,
            None => Duration::MAX,
        }
    }

    /// Returns whether the job is gone.
    fn work_and_report(&mut self, work: &Work) -> io::Result<bool> {
        if work.survey {
            self.survey(work)?;
        }

        if let Some(scope) = self.sentry.kill_scope() {
            self.killing_since.get_or_insert_with(clock::now);
            self.job.kill(scope);
        } else if work.orphan {
            self.leave_session();
        }

        let is_gone = self.report_changes();
        if work.name_survivors && !is_gone {
            let survivors = self
                .job
                .survivors()
                .into_iter()
                .take(NAMED_MAX)
                .map(Pid::as_raw)
                .collect();
            self.sentry.report(Report::Survivors(survivors));
        }
        Ok(is_gone)
    }

    /// Lists the tree, and sends the requests to stop to its processes outside the job's group.
    fn survey(&mut self, work: &Work) -> io::Result<()> {
        self.sentry
            .set_may_span_namespaces(self.job.may_span_namespaces())?;

        let mut asked = HashSet::new();
        // A survey can miss a process whose parent exits meanwhile. So survey again if the group
        // was signalled before the first survey finished.
        for _ in 0..2 {
            let tree = self.job.list_and_remember_tree();
            let have_signals_waited = self.sentry.on_survey_done(tree.len())?;
            self.sentry
                .set_may_span_namespaces(self.job.spans_namespaces())?;
            if !work.is_stop_requested || self.sentry.is_tree_kill_ordered() {
                break;
            }

            self.job
                .ask_the_rest_to_stop(&tree, &work.stop_signals, &asked);
            asked.extend(tree.iter().map(|entry| entry.pid));
            if have_signals_waited {
                break;
            }
        }
        Ok(())
    }

    /// Leaves the session of dblock and its job, to orphan the job's group. A group is orphaned if
    /// no member has a parent in another group of the session.
    fn leave_session(&self) {
        // A group leader cannot call setsid(2), so join another group first. These calls fail
        // only if the session has already been left.
        if let Ok(other) = getpgid(Some(getppid())) {
            setpgid(Pid::from_raw(0), other).ok();
        }
        setsid().ok();
        // The kernel may already have stopped some members.
        self.job.wake(Scope::Group);
    }

    /// Returns whether the job is gone.
    fn report_changes(&mut self) -> bool {
        // Keep watching the job even if a system call fails.
        let changes = self.job.changes().unwrap_or_default();
        let is_gone = changes.contains(&Change::Gone);

        for change in changes {
            self.sentry.report(match change {
                Change::Stopped(number) => Report::Stopped(number),
                Change::Continued => Report::Continued,
                Change::Interrupted(number) => Report::Interrupted(number),
                Change::Detached { former, leader } => Report::Detached {
                    former: former.as_raw(),
                    leader: leader.as_raw(),
                },
                Change::Ended(ended) => Report::Ended(ended),
                Change::Gone => Report::Gone,
            });

            // dblock was stopped because of the job, and cannot receive the report until it is
            // continued.
            if change == Change::Continued
                && let Some(dblock) = Entry::of(self.dblock)
                && dblock.is_stopped()
            {
                processes::signal(&dblock, libc::SIGCONT).ok();
            }

            if let Change::Ended(_) = change {
                self.has_ended = true;
                if !is_gone {
                    self.sentry.report(Report::Left);
                }
            }
        }
        is_gone
    }
}
