//! A job under its lease: executes the actions of [`crate::job::supervisor`].

use std::collections::VecDeque;
use std::io;
use std::time::Duration;

use anyhow::Error;
use nix::unistd::getpgrp;

use super::delivery::Delivery;
use super::epilogue::{Hook, HookCall};
use super::mail::RunMail;
use super::result::RunResult;
use super::setup::Setup;
use super::spec::RunSpec;
use crate::exit::Exit;
use crate::job::guard::Report;
use crate::job::lease_file::{LeaseFacts, LeaseFileLocation};
use crate::job::nesting::{self, Outer};
use crate::job::outcome::{Outcome, StartFault};
use crate::job::supervisor::{Action, Event, Note, Supervisor, Survivors};
use crate::lease::acquire::Granted;
use crate::lease::call::{Call, Reply};
use crate::lease::events::{Events, Incoming};
use crate::lock::{End, Entry, Grant, Owner, to_millis};
use crate::output;
use crate::store::{Endpoint, Released, RunContext};
use crate::system::clock::Tick;
use crate::system::processes::Ended;
use crate::system::signals::Sig;
use crate::system::{clock, signals, terminal};
use crate::views::{DueTimes, RunReport};

/// How often to check the processes of a job whose guard has died.
const POLL: Duration = Duration::from_millis(20);

/// A grant that takes no longer than this counts as immediate.
const NO_WAIT: Duration = Duration::from_millis(20);

/// How long a service manager may take to signal all processes of a unit.
const SHUTDOWN_SPREAD: Duration = Duration::from_millis(100);

pub(super) struct Runner<'a> {
    spec: &'a RunSpec,
    setup: Setup,
    record: LeaseFacts,
    /// When the granted request was sent.
    sent: Tick,
    /// Earlier attempts that may have left a row.
    former: Vec<Owner>,
    waited: Duration,
    granted_at: Tick,
    gone_at: Option<Tick>,
    renewals: u64,
    /// Why the guard was asked to name the survivors.
    survivors_to_report: Option<Survivors>,
    delivery: Delivery,
    /// What the history gets for a scheduled, a failed or a stopped run.
    context: RunContext,
    is_history_full: bool,
}

impl<'a> Runner<'a> {
    pub(super) fn new(
        spec: &'a RunSpec,
        mut setup: Setup,
        granted: Granted,
        waited: Duration,
        store: &dyn Endpoint,
    ) -> Self {
        let (grant, took) = (granted.grant, output::exactly(waited));
        setup.console.info(&format_args!(
            "\"{}\" granted with token {} to owner {} in {took}",
            grant.key, grant.token, grant.owner
        ));
        Self {
            context: spec.context(setup.scheduled_start.as_ref()),
            delivery: Delivery::new(setup.capture.take(), spec.plan.runs_once),
            spec,
            setup,
            record: LeaseFacts {
                slots: spec.claim.terms.slots,
                ttl: spec.claim.ttl.get(),
                fence: store.fence(&grant),
                table: store.table(),
                grant,
            },
            sent: granted.sent,
            former: granted.former,
            waited,
            granted_at: clock::now(),
            gone_at: None,
            renewals: 0,
            survivors_to_report: None,
            is_history_full: false,
        }
    }

    /// Runs the job and releases the lock. Then handles its output, the report and the hook.
    pub(super) fn run_job(mut self, mail: Option<RunMail>) -> Result<Exit, Error> {
        let console = self.setup.console;
        let epilogue = &self.spec.epilogue;
        let acquired_at = epilogue.report.as_ref().map(|_| output::now_in_rfc3339());
        let (outcome, ended) = self.supervise()?;
        let grant = &self.record.grant;
        let held_ms = to_millis(self.held());
        let due_times = DueTimes::of(self.setup.scheduled_start.as_ref());

        let events = &mut self.setup.events;
        let mut delivery = self.delivery;
        delivery.begin(ended.succeeded, events);
        let result = ended.with_loss(delivery.loss());
        if self.setup.scheduled_start.is_some() || !result.succeeded || result.was_interrupted() {
            events.ask(Call::KeepContext(grant.clone(), self.context));
        }
        if self.spec.keep_output && !result.succeeded {
            delivery.keep(grant, console, events);
        }
        events.dismiss_store();
        self.setup.guard.dismiss();

        let role =
            mail.and_then(|mail| mail.role_after(&outcome, self.setup.scheduled_start.as_ref()));
        ended.print(&outcome, role, console);
        if self.setup.scheduled_start.is_none() {
            if !self.is_history_full {
                self.setup.full_history.reset();
            } else if !result.succeeded {
                self.setup.full_history.print(&grant.key, console);
            }
        }
        let report = |result: &RunResult| RunReport {
            outcome: result.ending.as_str(),
            status: result.exit.status(),
            signal: result.exit.signal(),
            key: &grant.key,
            slot: Some(grant.slot),
            owner: Some(&grant.owner),
            token: Some(grant.token),
            acquired_at: acquired_at.clone(),
            waited_ms: to_millis(self.waited),
            held_ms: Some(held_ms),
            renewals: self.renewals,
            reason: result.reason.clone(),
            interrupted: result.was_interrupted(),
            holder: None,
            due: due_times.clone(),
        };
        let mut written = report(&result);
        epilogue.write_report(&written, console);

        let run_hook = |hook, reason: Option<&str>, events: &mut Events| {
            let mut variables = grant_variables(grant);
            variables.push(("DBLOCK_RAN_MS", held_ms.to_string()));
            variables.extend(due_times.variables());
            let outcome = result.ending.as_str();
            let call = HookCall {
                outcome,
                reason,
                variables,
            };
            epilogue.run_hook(hook, call, console, Some(events));
        };
        if !result.succeeded && !matches!(outcome, Outcome::Interrupted(_)) {
            if let (Outcome::Ended(ended), None) = (&outcome, &result.reason) {
                written.reason = Some(format!("the job under \"{}\" failed: {ended}", grant.key));
            }
            let is_lost = matches!(outcome, Outcome::Lost(..));
            let hook = if is_lost { Hook::Lost } else { Hook::Failure };
            run_hook(hook, written.reason.as_deref(), events);
        }

        // If the job was stopped, dblock exits at once and the capture process delivers the output.
        if let Outcome::Ended(Ended::Exited(_)) = outcome {
            delivery.await_reader(events);
        }
        delivery.print_faults(console);
        // Behind a slow reader, output can be lost after the report was written.
        let result = ended.with_loss(delivery.loss());
        if result.exit.status() != written.status {
            epilogue.write_report(&report(&result), console);
        }
        // This hook comes last, because only now is it certain that the run has not failed.
        // A job that was told to stop may exit with 0, and have done only half of its work.
        if result.succeeded && !result.was_interrupted() {
            let reason = format!("the job under \"{}\" succeeded", grant.key);
            run_hook(Hook::Success, Some(&reason), events);
        }
        Ok(result.exit)
    }

    fn supervise(&mut self) -> io::Result<(Outcome, RunResult)> {
        let (mut machine, first) = Supervisor::begin(self.spec.plan, self.sent, clock::now());
        let mut actions = VecDeque::from(first);
        loop {
            self.setup
                .lease_file
                .publish(&self.record, machine.standing());
            let mut events = Vec::new();
            while events.is_empty()
                && let Some(action) = actions.pop_front()
            {
                if let Action::Finish(outcome) = action {
                    let result = RunResult::of(self.spec, &outcome, &machine);
                    return Ok((outcome, result));
                }
                events.extend(self.execute(action, &machine));
            }
            let mut incoming = Vec::new();
            if events.is_empty() {
                let soon = self.setup.guard.must_look().then(|| clock::now() + POLL);
                let until = machine.wake_at().into_iter().chain(soon).min();
                incoming = self.setup.events.wait(until, self.setup.guard.socket())?;
            }
            // Read the clock before the guard's reports. If dblock is suspended after this line,
            // the supervisor must get the reports from that pause before it sees the later time.
            let now = clock::now();
            // The reports come first: they happened before dblock woke up.
            for report in self.setup.guard.reports() {
                events.extend(self.on_report(report));
            }
            let job_end = events.iter().find_map(|event| match event {
                Event::JobEnded(ended) => Some(*ended),
                _ => None,
            });
            if let Some(ended) = job_end {
                // A signal may have arrived after the wait returned, but before the job ended.
                incoming.extend(self.setup.events.pending_signals());
                if machine.is_undisturbed() && may_be_shutdown(ended) {
                    self.await_stop_signal(&mut incoming)?;
                }
            }
            events.extend(incoming.into_iter().filter_map(|one| self.on_incoming(one)));
            actions.extend(machine.handle_all(events, now));
        }
    }

    /// Waits a moment for the signal of a shutdown, which may reach the job before dblock.
    fn await_stop_signal(&mut self, incoming: &mut Vec<Incoming>) -> io::Result<()> {
        let until = clock::now() + SHUTDOWN_SPREAD;
        let asks_to_stop = |one: &Incoming| one.signal().is_some_and(Sig::asks_to_stop);
        while !incoming.iter().any(asks_to_stop) && clock::now() < until {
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
                self.setup.console.connected(answer.connected.as_ref());
                self.is_history_full |= answer.is_history_full;
                Some(Event::Answer(answer.sent, answer.reply))
            }
            Incoming::Timer => Some(Event::Timer),
        }
    }

    fn on_report(&mut self, report: Report) -> Option<Event> {
        if let Report::NotStarted(_) | Report::Left | Report::Gone = report {
            // Signals such as Ctrl-C now reach dblock, which forwards them to the job's remaining processes.
            self.take_terminal_back();
        }
        Some(match report {
            Report::Ready => return None,
            Report::Started(_) => Event::Started,
            Report::NotStarted(fault) => Event::NotStarted(fault),
            // The job stopped because it needs the terminal, which dblock now has. This happens
            // after `fg`, because a shell sends no signal to a background job that is running.
            Report::Stopped(Some(number))
                if signals::lacks_terminal(number) && self.hand_terminal_over() =>
            {
                self.setup.guard.forward(Sig::Cont);
                return None;
            }
            Report::Stopped(by_terminal) => Event::JobStopped(by_terminal),
            Report::Continued => Event::JobContinued,
            Report::Interrupted(number) => Event::JobInterrupted(number),
            Report::Ended(ended) => Event::JobEnded(ended),
            Report::Left => Event::JobLeft,
            Report::Expired => Event::GuardExpired,
            Report::Survivors(pids) => {
                let (key, why) = (&self.record.grant.key, self.survivors_to_report.take()?);
                self.setup.console.survivors(key, why, &pids);
                return None;
            }
            Report::Gone => {
                self.gone_at = Some(clock::now());
                Event::JobGone
            }
            Report::Dead => Event::GuardDied,
        })
    }

    fn take_terminal_back(&self) {
        if let Some(terminal) = &self.setup.terminal {
            terminal.take_back(self.setup.guard.leader());
        }
    }

    /// Gives the job the terminal if a shell has put dblock into its
    /// foreground. Returns whether the job got it.
    fn hand_terminal_over(&mut self) -> bool {
        let handed_over = match (&self.setup.terminal, self.setup.guard.leader()) {
            (Some(terminal), Some(leader)) => terminal.hand_over(leader),
            _ => false,
        };
        if handed_over && terminal::is_orphaned() {
            self.setup.guard.orphan_job();
        }
        handed_over
    }

    /// Orphans the job's process group if dblock's is orphaned, so that the kernel stops both or
    /// neither. The exception is a foreground pipeline, where a stop is the only sign that the job
    /// needs the terminal.
    fn align_job(&mut self) {
        let waits = terminal::in_pipeline()
            && (self.setup.terminal.as_ref()).is_some_and(|tty| tty.is_in_foreground(getpgrp()));
        if !waits && terminal::is_orphaned() {
            self.setup.guard.orphan_job();
        }
    }

    /// Returns the event that the action causes at once, if any.
    fn execute(&mut self, action: Action, machine: &Supervisor) -> Option<Event> {
        let (grant, events) = (&self.record.grant, &self.setup.events);
        match action {
            Action::Start(deadline) => return self.start(deadline).err().map(Event::NotStarted),
            Action::Extend(deadline) => self.setup.guard.extend(deadline),
            Action::Renew => events.ask(Call::Renew(grant.clone(), self.spec.claim.ttl)),
            Action::Peek(deadline) => events.ask(Call::Peek(grant.clone(), deadline)),
            Action::Release(end) => self.release(end, machine),
            Action::ForgetRefusals => events.ask(Call::ForgetRefusals),
            Action::Forward(Sig::Cont) | Action::Resume => {
                self.hand_terminal_over();
                self.setup.guard.forward(Sig::Cont);
            }
            Action::Forward(sig) => self.setup.guard.forward(sig),
            Action::StopFirst(sig) => self.setup.guard.stop_first(sig),
            Action::Terminate(scope) => self.setup.guard.terminate(scope),
            Action::Kill(scope) => self.setup.guard.kill(scope, machine.guard_timeout()),
            Action::ReportSurvivors(why) => {
                self.survivors_to_report = Some(why);
                self.setup.guard.name_survivors();
            }
            Action::StopSelf => return self.stop(|| signals::stop_self(Sig::Tstp.number())),
            Action::StopGroup(number) => return self.stop(|| signals::stop_group(number)),
            Action::ContinueGroup => signals::continue_group(),
            Action::SignalGroup(number) => signals::send_to_group(number),
            Action::Say(note) => {
                self.renewals += u64::from(matches!(note, Note::Renewed(_)));
                self.setup.console.note(&grant.key, &note);
            }
            Action::Record(outcome) => {
                let entry = self.entry(&outcome, machine);
                self.setup.events.ask(Call::Record(entry));
            }
            // `supervise` returns when it sees this action.
            Action::Finish(_) => {}
        }
        None
    }

    fn release(&mut self, end: End, machine: &Supervisor) {
        let entry = machine
            .outcome()
            .map(|outcome| self.entry(outcome, machine));
        let (grant, events) = (&self.record.grant, &self.setup.events);
        events.forget(&grant.key, std::mem::take(&mut self.former));
        let start = self.setup.scheduled_start.as_ref();
        events.ask(self.spec.release(grant, end, entry, start, &self.context));
    }

    fn start(&mut self, deadline: Tick) -> Result<(), StartFault> {
        // `Setup::prepare` handles an immediate start without a terminal. After a wait, check again,
        // because the shell may have exited.
        if self.setup.terminal.is_some() || self.waited > NO_WAIT {
            self.align_job();
        }
        let place = self.setup.lease_file.place();
        let mut held = self.setup.outers.clone();
        held.push(Outer {
            key: self.record.grant.key.clone(),
            owner: self.record.grant.owner.clone(),
            place: Some(*place),
        });
        let mut variables = job_variables(&self.record, place);
        variables.push(("DBLOCK_HELD".to_owned(), nesting::encode(&held)));
        let due_times = DueTimes::of(self.setup.scheduled_start.as_ref())
            .variables()
            .into_iter();
        variables.extend(due_times.map(|(name, value)| (name.to_owned(), value)));
        self.setup.guard.start(variables, deadline)
    }

    /// Suspends dblock along with the job, until both are continued. If the shell that could
    /// continue them has exited, dblock keeps running and orphans the job, so that the kernel does
    /// not stop the job again.
    fn stop(&mut self, stop: impl FnOnce()) -> Option<Event> {
        self.take_terminal_back();
        if terminal::is_orphaned() {
            self.align_job();
        } else {
            stop();
        }
        Some(Event::Signal(Sig::Cont))
    }

    /// Returns the run's entry for the history, and completes the records that go with it.
    fn entry(&mut self, outcome: &Outcome, machine: &Supervisor) -> Box<Entry> {
        let result = RunResult::of(self.spec, outcome, machine);
        if result.succeeded {
            // Keep this wait short, because the release must still reach the store before the lease
            // expires.
            let limit = self.spec.plan.lease.line.call_limit() / 4;
            self.delivery.confirm(limit);
        }
        let result = result.with_loss(self.delivery.loss());
        result.note_in(&mut self.context, self.setup.scheduled_start.as_mut());
        let (grant, claimant) = (self.record.grant.clone(), self.setup.claimant.clone());
        Box::new(Entry {
            waited: Some(self.waited),
            held: self.held(),
            renewals: self.renewals,
            ..result.entry(self.spec, outcome, grant, claimant)
        })
    }

    /// Returns the time from the grant to the end of the job, or until now.
    fn held(&self) -> Duration {
        self.gone_at.unwrap_or_else(clock::now) - self.granted_at
    }
}

/// Returns whether a job was killed by SIGTERM, or exited with 143, which is how a shell reports SIGTERM.
fn may_be_shutdown(ended: Ended) -> bool {
    let number = Sig::Term.number();
    match ended {
        Ended::Signaled(signal) => signal == number,
        Ended::Exited(status) => i32::from(status) == 128 + number,
    }
}

fn grant_variables(grant: &Grant) -> Vec<(&'static str, String)> {
    vec![
        ("DBLOCK_SLOT", grant.slot.to_string()),
        ("DBLOCK_OWNER", grant.owner.to_string()),
        ("DBLOCK_TOKEN", grant.token.to_string()),
    ]
}

/// Returns the variables that describe a job's lease.
pub(super) fn job_variables(
    record: &LeaseFacts,
    place: &LeaseFileLocation,
) -> Vec<(String, String)> {
    let all = grant_variables(&record.grant).into_iter().chain([
        ("DBLOCK_KEY", record.grant.key.to_string()),
        ("DBLOCK_TTL_MS", to_millis(record.ttl).to_string()),
        ("DBLOCK_LEASE", place.path().display().to_string()),
    ]);
    all.map(|(name, value)| (name.to_owned(), value)).collect()
}
