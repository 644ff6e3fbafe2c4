//! A job under its lease: executes the actions of [`crate::job::supervisor`].

mod finish;

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use super::delivery::Delivery;
use super::held_run::HeldRun;
use super::observer::{Observer, describe_blind_spots};
use super::result::RunResult;
use super::service::ServiceReporter;
use super::setup::Setup;
use super::variables::job_variables;
use crate::config::{self, Settings};
use crate::job::guard::Report;
use crate::job::lease_file::{LeaseFacts, LeaseReading};
use crate::job::nesting::{self, OuterLease};
use crate::job::outcome::{Outcome, StartFault};
use crate::job::supervisor::{Action, Event, Leftovers, Supervisor, Survivors};
use crate::lease::call::{Call, Reply};
use crate::lease::events::Incoming;
use crate::output;
use crate::records::Job;
use crate::schedule::ScheduledStart;
use crate::store::Released;
use crate::system::clock::Tick;
use crate::system::processes::Ended;
use crate::system::signals::Sig;
use crate::system::{clock, signals};
use crate::views::DueTimes;

/// How often to check the processes of a job whose guard has died.
const POLL: Duration = Duration::from_millis(20);

/// A grant that takes no longer than this counts as immediate.
const IMMEDIATE_GRANT: Duration = Duration::from_millis(20);

/// How long a service manager may take to signal all processes of a unit.
const SHUTDOWN_SPREAD: Duration = Duration::from_millis(100);

pub(super) struct Runner {
    run: HeldRun,
    setup: Setup,
    record: LeaseFacts,
    /// Why the guard was asked to name the survivors.
    survivors_to_report: Option<Survivors>,
    delivery: Delivery,
    /// Exists if the job is a script that hides the status of a step.
    observer: Option<Observer>,
    /// The events that arrived before the supervisor began.
    deferred: Vec<Incoming>,
    is_history_full: bool,
    service: Option<ServiceReporter>,
}

impl Runner {
    pub(super) fn new(run: HeldRun, mut setup: Setup, settings: &Settings) -> Self {
        let (spec, grant) = (&run.spec, run.granted.grant.clone());
        let took = output::format_exact_duration(run.waited);
        setup.console.info(&format_args!(
            "\"{}\" granted with token {} to owner {} in {took}",
            grant.key, grant.token, grant.owner
        ));

        let service = if spec.claim.is_service {
            let host = setup.claimant.host.clone();
            Some(ServiceReporter::new(
                settings,
                spec.plan,
                grant.clone(),
                host,
                setup.console,
            ))
        } else {
            None
        };

        Self {
            service,
            observer: None,
            deferred: Vec::new(),
            delivery: Delivery::new(setup.capture.take(), spec.plan.runs_once),
            setup,
            record: LeaseFacts {
                slots: spec.claim.terms.slots,
                ttl: spec.claim.ttl.get(),
                is_scheduled: spec.is_scheduled()
                    && !matches!(spec.plan.leftovers, Leftovers::Leave),
                fence: settings.endpoint.fence(&grant),
                table: settings.endpoint.table(),
                grant,
            },
            run,
            survivors_to_report: None,
            is_history_full: false,
        }
    }

    fn choose_observer(&mut self) -> io::Result<Option<Observer>> {
        let Some(period) = self.period_if_observed()? else {
            return Ok(None);
        };

        if self.setup.console.verbose {
            for line in describe_blind_spots(&self.run.spec, period) {
                self.setup.console.info(&line);
            }
        }
        Ok(Observer::new(&self.run.spec, period))
    }

    /// Returns the time between the job's runs, if its steps are to be observed.
    ///
    /// A job is observed if its success keeps others from running it. So is a scheduled job's
    /// command without `--every`, whose success would clear the job's failure. Any other run keeps
    /// the status of its command, as under flock(1).
    fn period_if_observed(&mut self) -> io::Result<Option<Duration>> {
        if let Some(start) = &self.run.start {
            return Ok(Some(start.period()));
        }
        if self.run.spec.plan.runs_once {
            return Ok(Some(Duration::MAX));
        }

        // Most commands have nothing to observe, and so need no further call to the store.
        let has_something_to_say = self.setup.console.verbose
            && !describe_blind_spots(&self.run.spec, Duration::MAX).is_empty();
        if !has_something_to_say && Observer::new(&self.run.spec, Duration::MAX).is_none() {
            return Ok(None);
        }

        // A run for an earlier due time is recorded as another command, but its failures still count.
        let as_typed = config::claimant(&self.run.spec.command, None);
        Ok(match self.read_schedule()? {
            Some(job) if job.is_own_command(&as_typed) => {
                let start = ScheduledStart::starting_at(job.every(), clock::host_time());
                Some(start.period())
            }
            _ => None,
        })
    }

    /// Returns the key's schedule, if it has one and the store answers before the first renewal is due.
    fn read_schedule(&mut self) -> io::Result<Option<Box<Job>>> {
        let until = self.run.granted.sent + self.run.spec.plan.lease.timeline.call_timeout();
        let events = &mut self.setup.events;
        events.send_call(Call::ReadSchedule(self.record.grant.key.clone()));

        let mut answer = None;
        while answer.is_none() && clock::now() < until && !has_stop_signal(&self.deferred) {
            for incoming in events.wait(Some(until), None)? {
                match incoming.reply() {
                    Some(Reply::ScheduleRead(read)) => answer = Some(read.clone()),
                    _ => self.deferred.push(incoming),
                }
            }
        }
        Ok(answer.and_then(Result::ok).flatten())
    }

    /// Executes the supervisor's actions and passes it the events, until it finishes the run.
    fn supervise(&mut self) -> io::Result<(Outcome, RunResult)> {
        let (mut machine, first) = self.run.begin(clock::now());
        let mut actions = VecDeque::from(first);
        loop {
            self.setup
                .lease_file
                .publish(&self.record, machine.job_lease());

            // An action can cause an event at once, as a failed start does. The supervisor gets
            // that event before the next action is executed.
            let mut events = Vec::new();
            while let Some(action) = actions.pop_front() {
                if let Action::Finish(outcome) = action {
                    let result = RunResult::new(&self.run.spec, &outcome, &machine);
                    return Ok((outcome, self.add_failed_step(result)));
                }
                if let Some(event) = self.execute(action, &machine) {
                    events.push(event);
                    break;
                }
            }

            let mut incoming = if events.is_empty() {
                self.wait(&machine)?
            } else {
                Vec::new()
            };

            if machine.outcome().is_some() {
                machine.set_enclosing_lease_at_risk(self.setup.outers.iter().any(is_at_risk));
            }

            // Read the clock before the guard's reports. If dblock is suspended after this line,
            // the supervisor must get the reports from that pause before it sees the later time.
            let now = clock::now();
            // The reports come first: they happened before dblock woke up.
            for report in self.setup.guard.reports() {
                if let Some(event) = self.on_report(report) {
                    events.push(event);
                }
            }

            let ended = job_end(&events);
            if let Some(ended) = ended {
                // A signal may have arrived after the wait returned, but before the job ended.
                incoming.extend(self.setup.events.pending_signals());
                if machine.runs_without_stop_request() && was_ended_by_sigterm(ended) {
                    self.await_stop_signal(&mut incoming)?;
                }
            }
            events.extend(incoming.into_iter().filter_map(|one| self.on_incoming(one)));

            actions.extend(machine.handle_all(events, now));
            if let Some(call) = self.run.take_due_call(&machine, now) {
                self.setup.events.send_call(call);
            }
            if let Some(service) = &mut self.service {
                service.observe(ended, &machine);
            }
        }
    }

    /// Waits for a signal, the store, the guard, or the supervisor's next deadline.
    fn wait(&mut self, machine: &Supervisor) -> io::Result<Vec<Incoming>> {
        if !self.deferred.is_empty() {
            return Ok(std::mem::take(&mut self.deferred));
        }

        let poll_at = self.setup.guard.must_look().then(|| clock::now() + POLL);
        let until = self.run.wake_at(machine).into_iter().chain(poll_at).min();
        self.setup.events.wait(until, self.setup.guard.socket())
    }

    /// Waits a moment for the signal of a shutdown, which may reach the job before dblock.
    fn await_stop_signal(&mut self, incoming: &mut Vec<Incoming>) -> io::Result<()> {
        let until = clock::now() + SHUTDOWN_SPREAD;
        while !has_stop_signal(incoming) && clock::now() < until {
            incoming.extend(self.setup.events.wait(Some(until), None)?);
        }
        Ok(())
    }

    fn on_incoming(&mut self, incoming: Incoming) -> Option<Event> {
        match incoming {
            Incoming::Signal(Sig::Child) | Incoming::Readable => None,
            Incoming::Signal(sig) => Some(Event::Signal(sig)),
            Incoming::Answer(answer) => {
                if let Reply::Released(Ok(Released::Released)) = answer.reply {
                    let key = &self.record.grant.key;
                    self.setup.console.info(&format_args!("\"{key}\" released"));
                }
                self.setup
                    .console
                    .report_connection(answer.connected.as_ref());
                self.is_history_full |= answer.is_history_full;
                self.run.on_reply(answer.sent, answer.reply, clock::now())
            }
            Incoming::Timer => Some(Event::Timer),
        }
    }

    fn on_report(&mut self, report: Report) -> Option<Event> {
        Some(match self.setup.job_control().follow(report)? {
            Report::Ready | Report::Detached { .. } => return None,
            Report::Started(_) => {
                if let Some(service) = &mut self.service {
                    service.start_reporting();
                }
                Event::Started
            }
            Report::NotStarted(fault) => Event::NotStarted(fault),
            Report::Stopped(by_terminal) => Event::JobStopped(by_terminal),
            Report::Continued => Event::JobContinued,
            Report::Interrupted(number) => Event::JobInterrupted(number),
            Report::Ended(ended) => Event::JobEnded(ended),
            Report::Left => {
                if let Some(service) = &mut self.service {
                    service.note_leftover_processes();
                }
                Event::JobLeft
            }
            Report::Expired => Event::GuardExpired,
            Report::Survivors(pids) => {
                let why = self.survivors_to_report.take()?;
                let key = &self.record.grant.key;
                self.setup.console.report_survivors(key, why, &pids);
                return None;
            }
            Report::Gone => self.run.on_job_gone(clock::now()),
            Report::Dead => Event::GuardDied,
        })
    }

    /// Returns the event that the action causes at once, if any.
    fn execute(&mut self, action: Action, machine: &Supervisor) -> Option<Event> {
        match action {
            Action::Start(deadline) => {
                if let Err(fault) = self.start_job(deadline) {
                    return Some(Event::NotStarted(fault));
                }
            }
            Action::Extend(deadline) => self.setup.guard.extend(deadline),
            Action::Renew
            | Action::Peek(_)
            | Action::Release(_)
            | Action::Record(_)
            | Action::ForgetRefusals => self.ask_store(&action, machine),
            Action::Forward(Sig::Cont) | Action::Resume => self.setup.job_control().continue_job(),
            Action::Forward(sig) => self.setup.guard.forward(sig),
            Action::StopFirst(sig) => self.setup.guard.stop_first_process(sig),
            Action::Terminate(scope) => self.setup.guard.terminate(scope),
            Action::Kill(scope) => self.setup.guard.kill(scope, machine.guard_timeout()),
            Action::ReportSurvivors(why) => {
                if self.run.reports_survivors(why) {
                    self.survivors_to_report = Some(why);
                    self.setup.guard.name_survivors();
                }
            }
            Action::StopSelf => return Some(self.suspend_with_job(None)),
            Action::StopGroup(number) => return Some(self.suspend_with_job(Some(number))),
            Action::ContinueGroup => signals::continue_group(),
            Action::SignalGroup(number) => signals::send_to_group(number),
            Action::Say(note) => {
                self.run.on_note(&note, clock::host_time());
                self.setup.console.print_note(&self.record.grant.key, &note);
            }
            // `supervise` returns when it sees this action.
            Action::Finish(_) => {}
        }
        None
    }

    fn suspend_with_job(&mut self, by_terminal: Option<i32>) -> Event {
        self.setup.job_control().suspend_with_job(by_terminal);
        Event::Signal(Sig::Cont)
    }

    fn ask_store(&mut self, action: &Action, machine: &Supervisor) {
        let of_job = self.run.result_for(action, machine);
        let result = of_job.map(|result| self.complete_result(result));
        for call in self.run.calls_for(action, result, clock::now()) {
            self.setup.events.send_call(call);
        }
    }

    fn start_job(&mut self, deadline: Tick) -> Result<(), StartFault> {
        // `Setup::prepare` handles an immediate start without a terminal. After a wait, check again,
        // because the shell may have exited.
        if self.setup.terminal.is_some() || self.run.waited > IMMEDIATE_GRANT {
            self.setup
                .job_control()
                .orphan_job_group_if_ours_is_orphaned();
        }

        let place = self.setup.lease_file.location();
        let mut held = self.setup.outers.clone();
        held.push(OuterLease {
            key: self.record.grant.key.clone(),
            owner: self.record.grant.owner.clone(),
            place: Some(*place),
        });

        let mut variables = job_variables(&self.run.spec, &self.record, place);
        variables.push(("DBLOCK_HELD".to_owned(), nesting::encode(&held)));
        for (name, value) in DueTimes::from_start(self.run.start.as_ref()).env_variables() {
            variables.push((name.to_owned(), value));
        }

        let scope = self.run.spec.plan.scope();
        let arguments = self.observer.as_ref().map(Observer::arguments);
        self.run.check_period(clock::now())?;
        self.setup
            .guard
            .start_with_scope(variables, arguments, deadline, scope)
    }

    fn add_failed_step(&mut self, result: RunResult) -> RunResult {
        match self.observer.as_mut().and_then(Observer::first_failure) {
            Some(step) if result.succeeded => {
                result.with_failed_step(&self.record.grant.key, &step)
            }
            _ => result,
        }
    }

    /// Adds what the job's steps and its output show, before the result is recorded.
    fn complete_result(&mut self, result: RunResult) -> RunResult {
        let result = self.add_failed_step(result);
        if result.succeeded {
            // Keep this wait short, because the release must still reach the store before the lease
            // expires.
            let limit = self.run.spec.plan.lease.timeline.call_timeout() / 4;
            self.delivery.await_confirmation(limit);
        }
        result.with_output_loss(self.delivery.describe_loss())
    }
}

fn job_end(events: &[Event]) -> Option<Ended> {
    events.iter().find_map(|event| match event {
        Event::JobEnded(ended) => Some(*ended),
        _ => None,
    })
}

fn has_stop_signal(incoming: &[Incoming]) -> bool {
    incoming
        .iter()
        .filter_map(Incoming::signal)
        .any(Sig::asks_to_stop)
}

/// Returns whether a job was killed by SIGTERM, or exited with 143, which is how a shell reports SIGTERM.
fn was_ended_by_sigterm(ended: Ended) -> bool {
    let number = Sig::Term.number();
    match ended {
        Ended::Signaled(signal) => signal == number,
        Ended::Exited(status) => i32::from(status) == 128 + number,
    }
}

/// Returns whether an enclosing lease has less than half of its TTL left, so its renewal has failed.
fn is_at_risk(outer: &OuterLease) -> bool {
    let reading = outer.place.as_ref().map(|place| place.read(&outer.owner));
    matches!(reading, Some(LeaseReading::Held(facts, left)) if left < facts.ttl / 2)
}
