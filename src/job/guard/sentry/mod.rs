//! The part of the guard that never lists processes: it takes dblock's orders, watches the
//! deadline, and sends the signals that cannot wait. Whatever needs a listing becomes [`Work`] for
//! the guard's main thread.
//!
//! It has a thread of its own. The main thread does the same steps whenever it wakes, so the guard
//! still works on a host that has no thread to spare.
//!
//! A signal may end a process whose children are in another pid namespace, and these are then lost to
//! every later listing. So a signal for the whole tree is deferred for a survey, within limits:
//!
//! | signal | waits for the survey | if the job seems to span namespaces, or dblock is gone |
//! |---|---|---|
//! | SIGTERM and its kind | up to [`STOP_SIGNAL_DELAY`] | until SIGKILL is sent |
//! | SIGKILL, while the job is stopped | up to [`KILL_DELAY`], and for a large tree not at all | up to the deadline |

use std::io::{self, ErrorKind};
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::Duration;

use nix::libc;
use nix::sys::eventfd::EventFd;

use crate::job::child::Targets;
use crate::job::guard::messages::{GuardMessage, Order, Report};
use crate::system::clock::{self, Tick, Timer};
use crate::system::fork::Channel;
use crate::system::processes::Scope;
use crate::system::signals::Sig;

const STOP_SIGNAL_DELAY: Duration = Duration::from_millis(250);
/// A quarter of the shortest safety margin.
const KILL_DELAY: Duration = Duration::from_millis(25);
/// How much earlier to kill for each process, because thousands take longer to die than a few.
const TIME_TO_DIE: Duration = Duration::from_micros(100);
/// The maximum time by which a kill is brought forward. No further survey is scheduled this close
/// to the deadline.
const HEAD_START_MAX: Duration = Duration::from_millis(500);

/// What the main thread has to do. Orders that have piled up count once.
#[derive(Debug, Default)]
pub(super) struct Work {
    /// List the tree, and call [`Sentry::on_survey_done`].
    pub(super) survey: bool,
    /// The signals for the processes of that survey that are outside the job's group.
    pub(super) stop_signals: Vec<Sig>,
    /// Whether the job has been asked to stop, so that its stopped processes have to continue.
    pub(super) is_stop_requested: bool,
    pub(super) name_survivors: bool,
    pub(super) orphan: bool,
    pub(super) leave: bool,
}

#[derive(Debug)]
pub(super) struct Sentry {
    channel: Channel,
    timer: Timer,
    /// Wakes the main thread.
    waker: EventFd,
    state: Mutex<SentryState>,
}

#[derive(Debug)]
struct SentryState {
    targets: Arc<Targets>,
    is_dblock_gone: bool,
    /// `None` once it has passed.
    deadline: Option<Tick>,
    survey_at: Option<Tick>,
    /// The number of processes in the last survey.
    processes: usize,
    may_span_namespaces: bool,
    /// The signals that are waiting for a survey, followed by any later signals, and when the wait
    /// began.
    deferred: Vec<(Sig, Reach)>,
    deferred_since: Option<Tick>,
    kill: KillProgress,
    work: Work,
}

/// Which processes a signal is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reach {
    /// The usual recipients of this kind of signal: for a request to stop, the whole tree.
    Usual,
    FirstProcess,
}

/// The progress of the kill. It only moves forward.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum KillProgress {
    Nothing,
    Group,
    /// SIGKILL for the tree has been due since this time, and is sent after the held-back signals.
    TreeAfterSurvey(Tick),
    Tree,
}

impl Sentry {
    /// Begins to watch over a job that has just started.
    pub(super) fn start(
        channel: Channel,
        timer: Timer,
        waker: EventFd,
        targets: Arc<Targets>,
        deadline: Tick,
    ) -> Arc<Self> {
        let sentry = Arc::new(Self::new(channel, timer, waker, targets, deadline));

        let for_thread = Arc::clone(&sentry);
        thread::Builder::new()
            .name("lock-sentry".into())
            .spawn(move || for_thread.run_loop())
            .ok();
        sentry
    }

    fn new(
        channel: Channel,
        timer: Timer,
        waker: EventFd,
        targets: Arc<Targets>,
        deadline: Tick,
    ) -> Self {
        let state = SentryState {
            targets,
            is_dblock_gone: false,
            deadline: Some(deadline),
            survey_at: next_survey_at(deadline),
            processes: 0,
            may_span_namespaces: false,
            deferred: Vec::new(),
            deferred_since: None,
            kill: KillProgress::Nothing,
            work: Work::default(),
        };
        Self {
            channel,
            timer,
            waker,
            state: Mutex::new(state),
        }
    }

    fn run_loop(&self) -> io::Result<()> {
        loop {
            self.await_events(&[], Duration::MAX)?;
            let has_to_leave = self.step()?.work.leave;
            self.waker.write(1).ok();
            if has_to_leave {
                return Ok(());
            }
        }
    }

    /// Waits up to `limit` until there may be work, or until `other` is readable.
    pub(super) fn await_work(&self, other: BorrowedFd<'_>, limit: Duration) -> io::Result<()> {
        self.await_events(&[other, self.waker.as_fd()], limit)
    }

    pub(super) fn take_work(&self) -> io::Result<Work> {
        // Reset first, so that work which is added meanwhile wakes the guard again.
        self.waker.read().ok();
        let mut state = self.step()?;

        let mut work = std::mem::take(&mut state.work);
        // `leave` stays set, because the sentry's thread has to see it too.
        state.work.leave = work.leave;
        // Killing the tree takes precedence over a survey.
        if state.kill == KillProgress::Tree {
            work.survey = false;
        }
        Ok(work)
    }

    /// Notes what is known of the job's pid namespaces, which decides how long signals wait.
    pub(super) fn set_may_span_namespaces(&self, may_span_namespaces: bool) -> io::Result<()> {
        let mut state = self.state();
        let is_new = may_span_namespaces && !state.may_span_namespaces;
        state.may_span_namespaces = may_span_namespaces;
        if is_new && matches!(state.kill, KillProgress::TreeAfterSurvey(_)) {
            state.stop_tree();
        }

        Ok(self.timer.set(state.wake_at())?)
    }

    /// Records how many processes a survey found, and sends the signals that were deferred for the
    /// survey. Returns whether any signals were deferred.
    pub(super) fn on_survey_done(&self, processes: usize) -> io::Result<bool> {
        let mut state = self.state();
        state.processes = processes;
        let have_signals_waited = state.deferred_since.is_some();
        // An order that has come since the survey began waits for the next one.
        let is_outdated = state.work.survey;

        match state.kill {
            // The processes that have just become known must not run on during another listing.
            KillProgress::Tree => state.targets.signal_all(libc::SIGKILL),
            KillProgress::TreeAfterSurvey(_) if is_outdated => state.stop_tree(),
            _ if is_outdated => {}
            _ => state.send_deferred_signals(),
        }

        self.timer.set(state.wake_at())?;
        Ok(have_signals_waited)
    }

    /// Returns whether the whole tree is being killed, or is about to be.
    pub(super) fn is_tree_kill_ordered(&self) -> bool {
        self.state().is_tree_kill_ordered()
    }

    /// Returns which processes have to be killed until none is left.
    pub(super) fn kill_scope(&self) -> Option<Scope> {
        match self.state().kill {
            KillProgress::Nothing | KillProgress::TreeAfterSurvey(_) => None,
            KillProgress::Group => Some(Scope::Group),
            KillProgress::Tree => Some(Scope::Tree),
        }
    }

    pub(super) fn report(&self, report: Report) {
        // Taking the mutex ensures that `Report::Expired` is sent before the report that the
        // expired job has ended.
        let _state = self.state();
        self.channel.send(&GuardMessage::Report(report));
    }

    fn await_events(&self, others: &[BorrowedFd<'_>], limit: Duration) -> io::Result<()> {
        let mut fds = vec![self.timer.as_fd()];
        if !self.state().is_dblock_gone {
            fds.push(self.channel.as_fd());
        }
        fds.extend(others);
        clock::await_readable(&fds, limit)?;
        Ok(())
    }

    /// Obeys the pending orders and then the clock, because an order may move the deadline.
    fn step(&self) -> io::Result<MutexGuard<'_, SentryState>> {
        let mut state = self.state();
        while !state.is_dblock_gone && !state.work.leave {
            match self.channel.receive() {
                Ok(Some(order)) => self.obey(order, &mut state),
                Ok(None) => {
                    state.is_dblock_gone = true;
                    state.kill_tree();
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                // An invalid message means that dblock is broken.
                Err(_) => {
                    state.kill_tree();
                    break;
                }
            }
        }

        if !state.work.leave {
            self.check_clock(&mut state);
            self.timer.set(state.wake_at())?;
        }
        Ok(state)
    }

    fn obey(&self, order: Order, state: &mut SentryState) {
        match order {
            Order::Deadline(moment) => {
                let deadline = Tick::from_boot(moment);
                state.deadline = Some(deadline);
                state.survey_at = next_survey_at(deadline);
            }
            Order::Forward(number) => {
                if let Some(sig) = Sig::from_number(number) {
                    state.forward(sig, Reach::Usual);
                }
            }
            Order::StopFirst(number) => {
                if let Some(sig) = Sig::from_number(number) {
                    state.forward(sig, Reach::FirstProcess);
                }
            }
            Order::Terminate(Scope::Group) => state.targets.terminate_group(),
            Order::Terminate(Scope::Tree) => state.forward(Sig::Term, Reach::Usual),
            Order::Kill(scope) => {
                // Acknowledge first, because signalling thousands of processes takes longer than
                // dblock waits for the answer.
                self.channel.send(&GuardMessage::Killing);
                match scope {
                    Scope::Group => state.kill_group(),
                    Scope::Tree => state.kill_tree(),
                }
            }
            Order::ReportSurvivors => state.work.name_survivors = true,
            Order::Orphan => state.work.orphan = true,
            Order::Leave => state.work.leave = true,
            Order::Start { .. } => {}
        }
    }

    fn check_clock(&self, state: &mut SentryState) {
        let now = clock::now();

        if state.kill_at().is_some_and(|at| now >= at) {
            state.deadline = None;
            state.kill_tree();
            self.channel.send(&GuardMessage::Report(Report::Expired));
        }

        if state
            .deferred_signals_deadline()
            .is_some_and(|at| now >= at)
        {
            state.send_deferred_signals();
            state.targets.continue_if_stopped();
        }

        if state.survey_at.is_some_and(|at| now >= at) {
            state.work.survey = true;
            state.survey_at = state.deadline.and_then(next_survey_at);
        }
    }

    fn state(&self) -> MutexGuard<'_, SentryState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns when to list the tree next: after half of the remaining time, so that the tree is known
/// at the deadline however slow a listing is. A lease that is renewed on time never reaches this
/// point.
fn next_survey_at(deadline: Tick) -> Option<Tick> {
    let left = deadline - clock::now();
    if left <= HEAD_START_MAX {
        return None;
    }
    Some(deadline - left / 2)
}

impl SentryState {
    /// Returns how long the tree may take to die. Listing the tree takes about as long.
    fn estimated_kill_duration(&self) -> Duration {
        TIME_TO_DIE * u32::try_from(self.processes).unwrap_or(u32::MAX)
    }

    /// Returns the deadline, brought forward for a large tree.
    fn kill_at(&self) -> Option<Tick> {
        let deadline = self.deadline?;
        let head_start = self.estimated_kill_duration().min(HEAD_START_MAX);
        Some(deadline - head_start)
    }

    /// Returns whether the survey is worth waiting for, for as long as the lease allows. If dblock is
    /// gone, nobody waits for the job's end.
    fn must_wait_for_survey(&self) -> bool {
        self.may_span_namespaces || self.is_dblock_gone
    }

    /// Returns when the signals that are deferred are sent without a survey: see the table at the
    /// top of this file.
    fn deferred_signals_deadline(&self) -> Option<Tick> {
        match self.kill {
            KillProgress::TreeAfterSurvey(since) if self.must_wait_for_survey() => {
                self.kill_at().max(Some(since + KILL_DELAY))
            }
            KillProgress::TreeAfterSurvey(since) => Some(since + KILL_DELAY),
            _ if self.must_wait_for_survey() => None,
            _ => self.deferred_since.map(|since| since + STOP_SIGNAL_DELAY),
        }
    }

    fn wake_at(&self) -> Option<Tick> {
        let moments = [
            self.kill_at(),
            self.survey_at,
            self.deferred_signals_deadline(),
        ];
        moments.into_iter().flatten().min()
    }

    fn is_tree_kill_ordered(&self) -> bool {
        self.kill > KillProgress::Group
    }

    fn forward(&mut self, sig: Sig, reach: Reach) {
        if self.is_tree_kill_ordered() {
            return;
        }

        if sig.asks_to_stop() {
            self.targets.include_whole_tree();
            self.work.is_stop_requested = true;
            if reach == Reach::Usual && !self.work.stop_signals.contains(&sig) {
                self.work.stop_signals.push(sig);
            }
            self.work.survey = true;
            self.deferred_since.get_or_insert_with(clock::now);
        }

        self.deferred.push((sig, reach));
        if self.deferred_since.is_none() {
            self.send_deferred_signals();
        }
    }

    fn kill_group(&mut self) {
        self.kill = self.kill.max(KillProgress::Group);
        self.targets.signal_group(libc::SIGKILL);
    }

    fn kill_tree(&mut self) {
        if self.is_tree_kill_ordered() {
            return;
        }

        self.kill = KillProgress::TreeAfterSurvey(clock::now());
        self.targets.include_whole_tree();

        let is_survey_quick = self.estimated_kill_duration() < KILL_DELAY;
        if self.must_wait_for_survey() || is_survey_quick {
            self.work.survey = true;
            self.stop_tree();
        } else {
            self.send_deferred_signals();
        }
    }

    fn stop_tree(&self) {
        // After SIGSTOP the job would die of SIGKILL instead of the earlier, held-back signal,
        // which would change its exit status. So it is left running, but only if SIGKILL follows
        // shortly.
        if self.deferred.is_empty() || self.must_wait_for_survey() {
            self.targets.signal_all(libc::SIGSTOP);
        }
    }

    fn send_deferred_signals(&mut self) {
        self.deferred_since = None;
        for (sig, reach) in std::mem::take(&mut self.deferred) {
            match reach {
                Reach::Usual => self.targets.forward(sig),
                Reach::FirstProcess => self.targets.signal_leader(sig),
            }
        }

        if let KillProgress::TreeAfterSurvey(_) = self.kill {
            self.kill = KillProgress::Tree;
            self.targets.signal_all(libc::SIGKILL);
        }
    }
}

#[cfg(test)]
mod tests;
