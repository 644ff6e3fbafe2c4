//! The state machine of a run, from the grant to the end. Pure.
//!
//! It receives events, timestamped on the boot-time clock, and returns the actions to carry out.
//! It does no I/O, starts nothing and reads no clock; `commands/run/runner/mod.rs` executes the
//! actions. Whatever the events and their order:
//!
//! - The job starts only on a lease with more than half of its TTL left.
//! - The job is terminated, and then killed, at the deadlines of
//!   [`Timeline`](crate::lease::Timeline), whether the store answers or not.
//! - The lease is released only after the last process of the job is gone.
//! - Nothing is sent to the job after that.
//! - It finishes exactly once.

mod release;
mod vocabulary;

use std::time::Duration;

pub(crate) use self::vocabulary::{Action, Event, KillMode, Leftovers, Note, RunPlan, Survivors};
use crate::job::outcome::{JobLease, Outcome, Unstarted};
use crate::job::shell_signals::ShellSignals;
use crate::lease::Loss;
use crate::lease::call::Reply;
use crate::lease::hold::{HeldLease, Renewal, StoreRequest};
use crate::system::clock::Tick;
use crate::system::processes::{Ended, Scope};
use crate::system::signals::Sig;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum StopReason {
    Signal,
    Leftovers,
    Timeout,
    Lost(Loss),
}

#[derive(Clone, Debug, Hash)]
struct Stopping {
    why: StopReason,
    /// When the next SIGKILL is due.
    kill_at: Tick,
    /// When the first SIGKILL was ordered.
    killing_since: Option<Tick>,
    has_reported_survivors: bool,
}

/// The interval between kills while processes remain.
const KILL_INTERVAL: Duration = Duration::from_millis(50);
/// The same interval after [`ABANDON_AFTER`].
const KILL_INTERVAL_WHEN_STUCK: Duration = Duration::from_secs(1);
/// How long after the first SIGKILL to report the survivors.
const REPORT_SURVIVORS_AFTER: Duration = Duration::from_secs(1);
/// How long after the first SIGKILL a lost run ends, even with survivors, because
/// there is no lease left to keep for them.
const ABANDON_AFTER: Duration = Duration::from_secs(5);
/// The guard's deadline for processes that are left running.
const A_DAY: Duration = Duration::from_secs(86_400);
/// How long after the job's first process exits to report leftovers that still hold the lock.
const REPORT_LEFTOVERS_AFTER: Duration = Duration::from_secs(5);
/// How many attempts to record a success fail before the user is told that dblock keeps trying.
const FAILURES_BEFORE_NOTE: u32 = 2;

#[derive(Clone, Debug, Hash)]
enum RunPhase {
    /// The lease must be confirmed before the job may start.
    Waiting,
    /// The job is starting or running.
    Running,
    Stopping(Stopping),
    /// The job has ended or never started, and the lease is being released.
    Over(Outcome),
    Done,
}

/// The state of a run.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Supervisor {
    plan: RunPlan,
    lease: HeldLease,
    phase: RunPhase,
    timeout_at: Option<Tick>,
    ended: Option<Ended>,
    /// When to report the processes that hold the lock.
    report_at: Option<Tick>,
    shell: ShellSignals,
    /// The signal that asked dblock to stop before the job was over.
    stopped_by: Option<Sig>,
    /// Whether a signal has asked dblock to stop, so that somebody waits for its exit.
    was_asked_to_stop: bool,
    /// The request to stop that only the first process has received so far.
    signal_for_the_rest: Option<Sig>,
    /// Until when other hosts are ready to restart a scheduled job.
    standbys_wait_until: Option<Tick>,
    /// How often the success of such a job could not be recorded.
    failures_to_record: u32,
    /// Whether one of those failures came after the lease had expired.
    has_outlived_lease: bool,
    is_enclosing_lease_at_risk: bool,
}

impl Supervisor {
    /// Returns the machine for a lease whose request was sent at `sent`, and
    /// its first actions.
    #[must_use]
    pub(crate) fn begin(plan: RunPlan, sent: Tick, now: Tick) -> (Self, Vec<Action>) {
        let mut machine = Self {
            plan,
            lease: HeldLease::begin(plan.lease, sent, now),
            phase: RunPhase::Waiting,
            timeout_at: None,
            ended: None,
            report_at: None,
            shell: ShellSignals::default(),
            stopped_by: None,
            was_asked_to_stop: false,
            signal_for_the_rest: None,
            standbys_wait_until: None,
            failures_to_record: 0,
            has_outlived_lease: false,
            is_enclosing_lease_at_risk: false,
        };
        let first = machine.handle_all(Vec::new(), now);
        (machine, first)
    }

    /// Makes the run try to record a success until then, even after its lease has expired.
    pub(crate) fn set_standby_deadline(&mut self, deadline: Option<Tick>) {
        self.standbys_wait_until = deadline;
    }

    /// Notes whether a run that encloses this one has failed to renew its lease.
    pub(crate) fn set_enclosing_lease_at_risk(&mut self, is_at_risk: bool) {
        self.is_enclosing_lease_at_risk = is_at_risk;
    }

    /// Returns the outcome, while the lease is being released.
    #[must_use]
    pub(crate) fn outcome(&self) -> Option<&Outcome> {
        match &self.phase {
            RunPhase::Over(outcome) => Some(outcome),
            _ => None,
        }
    }

    /// Returns whether a job that has to run once was told to stop. Whatever its status, it may
    /// have left its work half done.
    pub(crate) fn was_cut_short(&self) -> bool {
        self.plan.runs_once && self.stopped_by.is_some()
    }

    /// Returns the number of the signal with which somebody has stopped the run, through dblock or
    /// from the keyboard.
    pub(crate) fn stop_signal(&self) -> Option<i32> {
        self.stopped_by.map(Sig::number).or(self.shell.interrupted)
    }

    /// Returns whether the job is running, and nothing has asked it to stop.
    pub(crate) fn runs_without_stop_request(&self) -> bool {
        matches!(self.phase, RunPhase::Running)
    }

    /// Returns what the job may assume about its lease. Publish it before the actions
    /// of a step, because a job that is terminated or continued must not find an old
    /// state.
    #[must_use]
    pub(crate) fn job_lease(&self) -> JobLease {
        match &self.phase {
            RunPhase::Over(Outcome::Lost(..)) => JobLease::Lost,
            RunPhase::Over(_) | RunPhase::Done => JobLease::Over,
            _ if self.is_stopping_for_loss() => JobLease::Lost,
            _ => JobLease::Held(self.lease.expires_at()),
        }
    }

    fn is_stopping_for_loss(&self) -> bool {
        match &self.phase {
            RunPhase::Stopping(stopping) => matches!(stopping.why, StopReason::Lost(_)),
            _ => false,
        }
    }

    /// Returns when [`Event::Timer`] is due at the latest.
    #[must_use]
    pub(crate) fn wake_at(&self) -> Option<Tick> {
        let phase_deadline = match &self.phase {
            RunPhase::Stopping(stopping) => Some(stopping.kill_at),
            RunPhase::Running => self.timeout_at,
            _ => return self.lease.wake_at(),
        };
        let moments = [phase_deadline, self.report_at, self.lease.wake_at()];
        moments.into_iter().flatten().min()
    }

    /// Returns how long the guard may take to answer a kill order before it is killed
    /// itself: long, because the machine may be busy, unless the lease is about to
    /// expire.
    #[must_use]
    pub(crate) fn guard_timeout(&self) -> Duration {
        if self.is_stopping_for_loss() {
            Duration::from_millis(100)
        } else {
            Duration::from_secs(3)
        }
    }

    /// Handles all events of one wake-up, and returns the actions to carry out.
    ///
    /// The clock comes last: if dblock was stopped, it reads the guard's reports long after the
    /// events, and a late report of the job's exit must not count as a loss.
    #[must_use]
    pub(crate) fn handle_all(&mut self, events: Vec<Event>, now: Tick) -> Vec<Action> {
        let mut actions = Vec::new();
        if let RunPhase::Done = self.phase {
            return actions;
        }

        // A service manager signals dblock first, and the job right after it. If dblock finds both
        // the signal and the job's end, the job may have ended because it was told to.
        let has_job_ended = events
            .iter()
            .any(|event| matches!(event, Event::JobEnded(_)));
        if has_job_ended && self.stopped_by.is_none() {
            self.stopped_by = events.iter().find_map(|event| match event {
                Event::Signal(sig) if sig.asks_to_stop() => Some(*sig),
                _ => None,
            });
        }

        for event in events {
            self.handle(event, now, &mut actions);
        }
        self.check_deadlines(now, &mut actions);
        actions
    }

    fn handle(&mut self, event: Event, now: Tick, actions: &mut Vec<Action>) {
        match event {
            Event::Signal(sig) => self.on_signal(sig, now, actions),
            Event::Answer(sent, reply) => {
                let release_error = match &reply {
                    Reply::Released(Err(error)) | Reply::Unconfirmed(_, error) => {
                        Some(error.to_string())
                    }
                    _ => None,
                };
                if let Some(attempt) = self.lease.on_reply(sent, reply, now) {
                    self.on_renewal(attempt, now, actions);
                }
                if let Some(error) = release_error {
                    self.on_failed_release(error, now, actions);
                }
            }
            Event::Started => self.timeout_at = self.plan.timeout.map(|timeout| now + timeout),
            Event::NotStarted(fault) => match fault.kind {
                Unstarted::TooLate => self.begin_release(Outcome::Unproven(fault.text), now),
                _ => self.begin_release(Outcome::NotStarted(fault), now),
            },
            Event::JobStopped(by_terminal) => self.on_job_stopped(by_terminal, now, actions),
            // Somebody continued the job without dblock, which is stopped only
            // because the job was.
            Event::JobContinued => {
                if self.shell.end_suspension() {
                    actions.push(Action::ContinueGroup);
                }
            }
            Event::JobInterrupted(number) => self.shell.interrupted = Some(number),
            Event::JobEnded(ended) => self.ended = Some(ended),
            Event::JobLeft => self.on_leftover_processes(now, actions),
            Event::GuardExpired => {
                self.lease.mark_lost(Loss::Late(self.lease.last_error()));
                // Handle it now, or an exit in the same batch would look like a normal one.
                if let Some(loss) = self.lease.check_for_loss(now).cloned() {
                    self.on_lease_lost(loss, now, actions);
                }
            }
            Event::GuardDied => self.on_guard_died(now, actions),
            Event::JobGone => self.on_job_gone(now),
            Event::Timer => {}
        }
    }

    fn on_job_stopped(&mut self, by_terminal: Option<i32>, now: Tick, actions: &mut Vec<Action>) {
        if matches!(self.phase, RunPhase::Running) && self.shell.begin_suspension(by_terminal, now)
        {
            // A stop sent only to dblock must not stop the rest of its group.
            actions.push(by_terminal.map_or(Action::StopSelf, Action::StopGroup));
        }
    }

    fn on_signal(&mut self, sig: Sig, now: Tick, actions: &mut Vec<Action>) {
        self.was_asked_to_stop |= sig.asks_to_stop();

        match &mut self.phase {
            RunPhase::Waiting if sig.ends_by_default() => {
                self.begin_release(Outcome::Interrupted(sig), now)
            }
            // Confirm the lease before the job continues.
            RunPhase::Running | RunPhase::Stopping(_)
                if sig == Sig::Cont && self.shell.is_suspended() =>
            {
                self.lease.require_confirming_renewal(now)
            }
            RunPhase::Running if sig.asks_to_stop() => {
                actions.push(self.forward_stop_signal(sig));
                self.stopped_by = self.stopped_by.or(Some(sig));
                self.begin_stop(StopReason::Signal, now + self.plan.kill_after);
            }
            RunPhase::Stopping(Stopping { kill_at, .. }) if sig.asks_to_stop() => {
                // Each further request halves the time that is left until SIGKILL.
                if now < *kill_at {
                    *kill_at = now + (*kill_at - now) / 2;
                }
                actions.push(self.forward_stop_signal(sig));
            }
            RunPhase::Running | RunPhase::Stopping(_) => {
                actions.push(Action::Forward(sig));
                self.shell.note_forwarded(sig, now);
            }
            // The user has been told that Ctrl-C gives up.
            RunPhase::Over(_)
                if sig == Sig::Int && self.failures_to_record >= FAILURES_BEFORE_NOTE =>
            {
                self.lease.give_up_release(now)
            }
            // Let the signal cut the retries short, because a lease may last for days.
            RunPhase::Over(_) if sig.asks_to_stop() => self.lease.hurry_release(),
            RunPhase::Waiting | RunPhase::Over(_) | RunPhase::Done => {}
        }
    }

    /// Returns whether a request to stop goes to the first process alone. If the lease was taken
    /// away, a successor may be running, so no process may go on with its work.
    fn stops_only_first_process(&self) -> bool {
        self.plan.kill_mode == KillMode::Mixed
            && self.ended.is_none()
            && !self.lease.is_gone_or_taken_over()
    }

    fn forward_stop_signal(&mut self, sig: Sig) -> Action {
        self.action_to_stop_first_process(sig)
            .unwrap_or(Action::Forward(sig))
    }

    fn terminate(&mut self) -> Action {
        self.action_to_stop_first_process(Sig::Term)
            .unwrap_or(Action::Terminate(Scope::Tree))
    }

    /// Returns the request for the first process, or `None` if all processes have to get it.
    fn action_to_stop_first_process(&mut self, sig: Sig) -> Option<Action> {
        if self.stops_only_first_process() {
            self.signal_for_the_rest = Some(sig);
            Some(Action::StopFirst(sig))
        } else {
            self.signal_for_the_rest = None;
            None
        }
    }

    fn on_renewal(&mut self, attempt: Renewal, now: Tick, actions: &mut Vec<Action>) {
        match attempt {
            Renewal::Renewed { took, failures } => {
                if failures > 1 {
                    actions.push(Action::Say(Note::Recovered));
                }
                actions.push(Action::Say(Note::Renewed(took)));

                if let RunPhase::Running | RunPhase::Stopping(_) = self.phase {
                    actions.push(Action::Extend(self.lease.kill_at()));
                }
                if let RunPhase::Running = self.phase
                    && self.shell.is_suspended()
                    && self.lease.is_confirmed_by_renewal()
                {
                    self.shell.end_suspension();
                    actions.push(Action::Resume);
                }
            }
            Renewal::Failed { error, failures } => {
                actions.push(Action::Say(Note::RenewalFailed(error.clone())));
                if failures == 2 && matches!(self.phase, RunPhase::Running) {
                    let left = self.lease.lost_at() - now;
                    actions.push(Action::Say(Note::RenewalsFailing(error, left)));
                }
            }
        }
    }

    /// A job without a guard must not continue.
    fn on_guard_died(&mut self, now: Tick, actions: &mut Vec<Action>) {
        // A job that is already being killed keeps the known reason: dblock itself
        // kills a guard that is too slow.
        if let RunPhase::Stopping(stopping) = &self.phase
            && stopping.killing_since.is_some()
        {
            return;
        }

        // The lease's row is still ours, and is deleted at the end.
        self.lease.mark_lost(Loss::GuardDied);
        self.stop_for_loss(Loss::GuardDied, now, now, actions);
    }

    /// The lease is lost: stops the job before anybody else can be granted the key.
    fn on_lease_lost(&mut self, loss: Loss, now: Tick, actions: &mut Vec<Action>) {
        let lease_deadline = self.lease.kill_at();
        // A stopped job must not execute another instruction.
        let kill_at = if self.shell.is_suspended() || lease_deadline <= now {
            now
        } else {
            lease_deadline.min(now + self.plan.kill_after)
        };
        self.stop_for_loss(loss, kill_at, now, actions);
    }

    fn stop_for_loss(&mut self, loss: Loss, kill_at: Tick, now: Tick, actions: &mut Vec<Action>) {
        let kill_at = match &self.phase {
            RunPhase::Running => kill_at,
            RunPhase::Stopping(stop) if !self.is_stopping_for_loss() => kill_at.min(stop.kill_at),
            _ => return,
        };

        actions.push(Action::Say(Note::Stopping(loss.clone())));
        if kill_at > now {
            actions.push(self.terminate());
        }
        self.begin_stop(StopReason::Lost(loss), kill_at);
    }

    fn begin_stop(&mut self, why: StopReason, kill_at: Tick) {
        self.phase = RunPhase::Stopping(Stopping {
            why,
            kill_at,
            killing_since: None,
            has_reported_survivors: false,
        });
    }

    /// The first process has ended, and other processes of the job still run.
    fn on_leftover_processes(&mut self, now: Tick, actions: &mut Vec<Action>) {
        if !matches!(self.phase, RunPhase::Running) {
            return;
        }

        match self.plan.leftovers {
            Leftovers::Wait => self.report_at = Some(now + REPORT_LEFTOVERS_AFTER),
            Leftovers::Kill(scope) => {
                actions.push(Action::Terminate(scope));
                self.begin_stop(StopReason::Leftovers, now + self.plan.kill_after);
            }
            Leftovers::Leave => {
                // The guard must not kill the leftover processes, however long the release takes.
                actions.push(Action::Extend(now + A_DAY));
                self.on_job_gone(now);
            }
        }
    }

    /// No process of the job is left.
    fn on_job_gone(&mut self, now: Tick) {
        let why = match &self.phase {
            RunPhase::Running => None,
            RunPhase::Stopping(stopping) => Some(stopping.why.clone()),
            _ => return,
        };

        let outcome = match (why, self.ended) {
            (Some(StopReason::Lost(loss)), ended) => Outcome::Lost(loss, ended),
            (_, None) => Outcome::Unseen,
            (None | Some(StopReason::Signal | StopReason::Leftovers), Some(ended)) => {
                Outcome::Ended(ended)
            }
            (Some(StopReason::Timeout), Some(ended)) => Outcome::Timeout(ended),
        };
        self.begin_release(outcome, now);
    }

    /// Appends the actions whose deadlines have passed.
    fn check_deadlines(&mut self, now: Tick, actions: &mut Vec<Action>) {
        match &self.phase {
            RunPhase::Waiting => self.start_if_lease_proven(now, actions),
            RunPhase::Running | RunPhase::Stopping(_) => self.check_job_deadlines(now, actions),
            RunPhase::Over(_) | RunPhase::Done => {}
        }

        self.make_store_requests(now, actions);
        self.finish(now, actions);
    }

    fn start_if_lease_proven(&mut self, now: Tick, actions: &mut Vec<Action>) {
        if let Some(why) = self.lease.reject_if_unconfirmed(now) {
            self.phase = RunPhase::Over(Outcome::Unproven(why.to_owned()));
        } else if !self.lease.needs_confirming_renewal() {
            self.phase = RunPhase::Running;
            actions.push(Action::Start(self.lease.kill_at()));
        }
    }

    fn check_job_deadlines(&mut self, now: Tick, actions: &mut Vec<Action>) {
        let timed_out = self.timeout_at.is_some_and(|at| now >= at);
        if !self.is_stopping_for_loss()
            && let Some(loss) = self.lease.check_for_loss(now).cloned()
        {
            self.on_lease_lost(loss, now, actions);
        } else if timed_out && matches!(self.phase, RunPhase::Running) {
            actions.push(self.terminate());
            self.begin_stop(StopReason::Timeout, now + self.plan.kill_after);
        }

        // With `KillMode::Mixed`, the other processes get the request to stop once the first one
        // has exited, or the lease was taken away.
        if !self.stops_only_first_process()
            && let Some(sig) = self.signal_for_the_rest.take()
        {
            actions.push(Action::Forward(sig));
        }

        self.kill_if_due(now, actions);

        if self.report_at.is_some_and(|at| now >= at) {
            self.report_at = None;
            actions.push(Action::ReportSurvivors(Survivors::Leftovers));
        }
    }

    fn make_store_requests(&mut self, now: Tick, actions: &mut Vec<Action>) {
        while let Some(request) = self.lease.next_step(now) {
            match request {
                StoreRequest::Renew => actions.push(Action::Renew),
                StoreRequest::Peek(deadline) => actions.push(Action::Peek(deadline)),
                StoreRequest::Release(end) => actions.push(Action::Release(end)),
                StoreRequest::ForgetRefusals => actions.push(Action::ForgetRefusals),
                StoreRequest::Record => {
                    if let Some(outcome) = self.outcome() {
                        actions.push(Action::Record(outcome.clone()));
                    }
                }
            }
        }
    }

    /// Keeps killing whatever has survived SIGTERM.
    fn kill_if_due(&mut self, now: Tick, actions: &mut Vec<Action>) {
        let RunPhase::Stopping(stopping) = &mut self.phase else {
            return;
        };
        if now < stopping.kill_at {
            return;
        }

        let killing_since = *stopping.killing_since.get_or_insert(now);
        let is_first_kill = killing_since == now;
        let is_stuck = now - killing_since >= ABANDON_AFTER;
        let interval = if is_stuck {
            KILL_INTERVAL_WHEN_STUCK
        } else {
            KILL_INTERVAL
        };
        stopping.kill_at = now + interval;

        if is_first_kill {
            match stopping.why {
                StopReason::Signal => {
                    let first_signal = self.stopped_by.unwrap_or(Sig::Term);
                    actions.push(Action::Say(Note::Killing(first_signal)));
                }
                StopReason::Leftovers => actions.push(Action::Say(Note::Killing(Sig::Term))),
                StopReason::Timeout | StopReason::Lost(_) => {}
            }
        }

        let scope = match stopping.why {
            StopReason::Leftovers => self.plan.scope(),
            StopReason::Signal | StopReason::Timeout | StopReason::Lost(_) => Scope::Tree,
        };
        actions.push(Action::Kill(scope));

        if now - killing_since >= REPORT_SURVIVORS_AFTER && !stopping.has_reported_survivors {
            stopping.has_reported_survivors = true;
            actions.push(Action::ReportSurvivors(Survivors::Unkillable));
        }

        // The lease is kept as long as it is ours, even with survivors.
        if is_stuck && self.is_stopping_for_loss() && self.lease.may_be_taken(now) {
            self.lease.abandon();
            self.ended = None;
            self.on_job_gone(now);
        }
    }

    /// Ends the run when the lease has been released, or cannot be.
    fn finish(&mut self, now: Tick, actions: &mut Vec<Action>) {
        if !self.lease.is_over() {
            return;
        }
        let Some(outcome) = self.outcome().cloned() else {
            return;
        };
        self.phase = RunPhase::Done;

        // The loss of a lease has already been reported.
        if !matches!(outcome, Outcome::Lost(..) | Outcome::Unproven(_)) {
            self.warn_about_release(&outcome, now, actions);
        }

        if let Some(number) = self.shell.missed_by_group(&outcome) {
            actions.push(Action::SignalGroup(number));
        }
        actions.push(Action::Finish(outcome));
    }
}

#[cfg(test)]
mod tests;
