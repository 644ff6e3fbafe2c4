//! A dblock process, its guard and its job: stand-ins for `lease/obtain.rs`,
//! `commands/run/runner/mod.rs` and `job/guard/`.

use std::collections::VecDeque;
use std::mem::take;
use std::time::Duration;

use super::run::{FakeJob, Run, StateMachine, Truth};
use super::world::{Happening, MILLI, World, key};
use crate::exit::Exit;
use crate::job::supervisor::{Action, Event, Leftovers, Note, Supervisor};
use crate::lease::acquire::{AcquireEvent, AcquireParams, AcquireRng, Acquisition, Step};
use crate::lease::call::Call;
use crate::lock::{End, Ending, Entry, Grant, Kind};
use crate::store::RunContext;
use crate::system::clock::Tick;
use crate::system::processes::Ended;
use crate::system::signals::Sig;

#[derive(Clone, Copy, Debug)]
enum ProcessFault {
    Pause,
    Crash,
    Sigterm,
}

impl Run {
    pub(super) fn new(wanted: AcquireParams, start: Duration, drift: i32) -> Self {
        Self {
            wanted,
            start,
            round: 0,
            pace: 1000_u32.saturating_add_signed(drift),
            machine: None,
            calls: VecDeque::new(),
            is_calling: false,
            is_paused: false,
            cut_off_until: Duration::ZERO,
            inbox: Vec::new(),
            granted: None,
            job: None,
            truth: Truth::default(),
        }
    }

    pub(super) fn clock(&self, now: Duration) -> Tick {
        Tick::from_boot(now * self.pace / 1000)
    }

    /// Returns the true time by which the host's clock has reached `tick`.
    pub(super) fn when(&self, tick: Tick) -> Duration {
        tick.since_boot() * 1000 / self.pace + Duration::from_nanos(1)
    }

    /// Returns the next timer of dblock or its guard.
    pub(super) fn timer(&self) -> Option<(Duration, Happening)> {
        let own = match self.machine.as_ref()? {
            _ if self.is_paused => None,
            StateMachine::Acquiring(machine) => machine.wake_at(),
            StateMachine::Supervising(machine) => machine.wake_at(),
        };
        let guard = self
            .job
            .filter(|job| job.is_alive)
            .and_then(|job| job.deadline);
        match guard.filter(|guard| own.is_none_or(|own| *guard <= own)) {
            Some(tick) => Some((self.when(tick), Happening::GuardExpires)),
            None => Some((self.when(own?), Happening::Wake(Event::Timer))),
        }
    }

    pub(super) fn grant(&self) -> &Grant {
        &self.granted.as_ref().expect("a grant").grant
    }

    fn live_job(&mut self) -> Option<&mut FakeJob> {
        self.job.as_mut().filter(|job| job.is_alive)
    }

    fn exit(&mut self) {
        self.machine = None;
        self.calls.clear();
    }

    fn release(&mut self, end: End, now: Duration) {
        let former = take(&mut self.granted.as_mut().expect("a grant").former);
        if !former.is_empty() {
            self.calls.push_back(Call::Forget(key(), former));
        }
        let grant = self.grant().clone();
        let (Some(start), Some(StateMachine::Supervising(machine))) =
            (&self.wanted.scheduled_start, &self.machine)
        else {
            return self.calls.push_back(Call::Release(grant, end, None));
        };
        let outcome = machine.outcome().expect("the job is over");
        let claimant = self.wanted.claimant.clone();
        let ending = if machine.was_cut_short() {
            Ending::Interrupted
        } else {
            outcome.ending()
        };
        let entry = Entry {
            status: Exit::after(outcome).status(),
            held: now - self.job.map_or(now, |job| job.started),
            ..Entry::new(grant, Kind::Run, claimant, ending)
        };
        let call = Call::FinishScheduled(
            Box::new(start.clone()),
            end,
            Box::new(entry),
            RunContext::default(),
        );
        self.calls.push_back(call);
    }
}

impl World {
    pub(super) fn launch(&mut self, id: usize) {
        let run = &mut self.runs[id];
        let rng = AcquireRng::with_seed(run.start.as_nanos() << 8 | id as u128);
        let (machine, step) = Acquisition::begin(run.wanted.clone(), rng, run.clock(self.now));
        run.machine = Some(StateMachine::Acquiring(Box::new(machine)));
        self.follow(id, step);
        self.send(id);
    }

    /// Delivers events. Faults are injected just before dblock handles them, the worst moment.
    pub(super) fn wake(&mut self, id: usize, events: Vec<Event>) {
        let run = &mut self.runs[id];
        if run.machine.is_none() {
            return;
        }
        run.inbox.extend(events);
        if run.is_paused {
            return;
        }
        let Some(fault) = self.dice.fault(
            4.0,
            &[
                ProcessFault::Pause,
                ProcessFault::Crash,
                ProcessFault::Sigterm,
            ],
        ) else {
            return self.resume(id);
        };
        self.trace(id, &fault);
        let run = &mut self.runs[id];
        run.truth.troubled = true;
        match fault {
            ProcessFault::Crash => self.crash(id),
            ProcessFault::Pause => {
                run.is_paused = true;
                let length = self.dice.span(self.options.ttl.get() * 3 / 2);
                self.after(length, id, Happening::Resume);
            }
            ProcessFault::Sigterm => {
                run.truth.signalled = true;
                run.inbox.push(Event::Signal(Sig::Term));
                self.resume(id);
            }
        }
    }

    /// Passes all queued events to the state machine, in the order of the real event loop.
    pub(super) fn resume(&mut self, id: usize) {
        let run = &mut self.runs[id];
        let (mut events, now) = (take(&mut run.inbox), run.clock(self.now));
        events.sort_by_key(|event| match event {
            Event::Signal(_) => 1,
            Event::Answer(..) => 2,
            Event::Timer => 3,
            _ => 0,
        });
        run.is_paused = false;
        run.is_calling &= !events.iter().any(|one| matches!(one, Event::Answer(..)));
        match &mut run.machine {
            None => {}
            Some(StateMachine::Supervising(machine)) => {
                for action in machine.handle_all(events, now) {
                    self.execute(id, action);
                }
            }
            Some(StateMachine::Acquiring(machine)) => {
                let events = events.into_iter().map(|event| match event {
                    Event::Signal(sig) => AcquireEvent::Signal(sig),
                    Event::Answer(sent, reply) => AcquireEvent::Answer(sent, reply),
                    _ => AcquireEvent::Timer,
                });
                for step in machine.handle_all(events.collect(), now) {
                    self.follow(id, step);
                }
            }
        }
        self.send(id);
    }

    pub(super) fn crash(&mut self, id: usize) {
        self.runs[id].truth.troubled = true;
        self.runs[id].exit();
        self.end_job(id, Ended::Signaled(9), true);
    }

    fn follow(&mut self, id: usize, step: Step) {
        let run = &mut self.runs[id];
        match step {
            Step::Ask(call) => run.calls.push_back(call),
            Step::Cancel | Step::Wait => {}
            Step::Granted(mut granted) => {
                if let Some(waiter) = granted.waiter.take() {
                    run.calls.push_back(Call::Forget(key(), vec![waiter]));
                }
                if let Some(StateMachine::Acquiring(machine)) = &run.machine {
                    run.wanted.scheduled_start = machine.scheduled_start().cloned();
                }
                let now = run.clock(self.now);
                let (mut machine, actions) =
                    Supervisor::begin(self.options.plan, granted.sent, now);
                machine.set_standby_deadline(granted.standbys_wait_until);
                run.machine = Some(StateMachine::Supervising(Box::new(machine)));
                run.granted = Some(granted);
                for action in actions {
                    self.execute(id, action);
                }
            }
            Step::End(refusal) => {
                run.exit();
                self.trace(id, &refusal);
                self.check_refusal(id, &refusal);
            }
        }
    }

    fn execute(&mut self, id: usize, action: Action) {
        self.trace(id, &action);
        let run = &mut self.runs[id];
        match action {
            Action::Start(deadline) => self.start_job(id, deadline),
            Action::Extend(later) => {
                if let Some(job) = run.live_job() {
                    job.deadline = job.deadline.and(Some(later));
                }
            }
            Action::Renew => {
                let call = Call::Renew(run.grant().clone(), run.wanted.ttl);
                run.calls.push_back(call);
            }
            Action::Release(end) => run.release(end, self.now),
            Action::Terminate(_) | Action::StopFirst(_) | Action::Forward(_) => {
                let delay = self.dice.span(self.options.ttl.get() / 2);
                let ended = self.dice.pick(&[Ended::Signaled(15), Ended::Exited(0)]);
                self.stop_job(id, delay, ended);
            }
            Action::Kill(_) => self.kill_job(id),
            Action::Say(Note::LostBefore) => run.truth.warned_of_loss = true,
            Action::Say(Note::NotReleased(..)) => run.truth.gave_up = true,
            Action::Finish(outcome) => {
                run.exit();
                self.check_outcome(id, &outcome);
            }
            _ => {}
        }
    }

    fn start_job(&mut self, id: usize, deadline: Tick) {
        self.check_start(id);
        self.runs[id].job = Some(FakeJob {
            started: self.now,
            is_alive: true,
            deadline: Some(deadline),
            ..FakeJob::default()
        });
        let length = 10 * MILLI + self.dice.span(self.options.longest_job);
        let ended = Ended::Exited(self.dice.pick(self.options.statuses));
        if let Some(outage) = self.outage_at_first_job_end.take() {
            self.after(length, id, Happening::Outage(outage.length));
            self.after(length + MILLI, id, outage.holder_fate);
        }
        self.after(MILLI, id, Happening::Wake(Event::Started));
        if self.dice.pick(&[false, true]) {
            self.after(length / 2, id, Happening::JobEnds(ended));
        }
        self.after(length, id, Happening::GroupEnds(ended));
    }

    fn stop_job(&mut self, id: usize, delay: Duration, ended: Ended) {
        if let Some(job) = self.runs[id].live_job() {
            job.was_stopped = true;
            self.after(delay, id, Happening::GroupEnds(ended));
        }
    }

    /// SIGKILL takes 3% of the TTL, which is up to three fifths of the safety margin.
    fn kill_job(&mut self, id: usize) {
        self.stop_job(id, self.options.ttl.get() * 3 / 100, Ended::Signaled(9));
    }

    pub(super) fn expire(&mut self, id: usize) {
        self.runs[id].live_job().expect("a job").deadline = None;
        self.kill_job(id);
        self.wake(id, vec![Event::GuardExpired]);
    }

    pub(super) fn end_job(&mut self, id: usize, ended: Ended, is_last: bool) {
        let Some(job) = self.runs[id].live_job() else {
            return;
        };
        let mut reports = Vec::new();
        if job.ended.is_none() {
            job.ended = Some(ended);
            reports.push(Event::JobEnded(ended));
        }
        reports.push(if is_last {
            Event::JobGone
        } else {
            Event::JobLeft
        });
        // Processes that are left running need no lease.
        let are_left = self.options.plan.leftovers == Leftovers::Leave && !job.was_stopped;
        job.is_alive = !is_last && !are_left;
        self.wake(id, reports);
    }
}
