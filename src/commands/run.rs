//! `dblock run`: carries out what [`crate::job::supervisor`] decides.

mod delivery;

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::time::Duration;

use anyhow::{Context, Error};
use nix::unistd::getpgrp;

use self::delivery::Delivery;
use super::hook::Hook;
use super::nested::{self, Nested};
use super::obtain::obtain;
use super::refusal::{Refused, credentials, job_spec, write_report};
use super::session::Session;
use crate::cli::{LeftoversArg, RunArgs, WakeArg};
use crate::config::{self, ConfigError};
use crate::exit::{Exit, Status};
use crate::job::capture::Capture;
use crate::job::guard::{Guard, Report};
use crate::job::lease_file::{LeaseFile, Record};
use crate::job::nesting::{self, Outer};
use crate::job::outcome::{Accepted, Outcome};
use crate::job::supervisor::{Action, Event, Leftovers, Naming, Note, RunPlan, Supervisor};
use crate::lease::Timeline;
use crate::lease::acquire::Granted;
use crate::lease::events::{Events, Incoming};
use crate::lease::hold::LeasePlan;
use crate::lock::{Claimant, Due, Entry, Every, Kind, Owner, fit, to_millis};
use crate::output::{self, Console, RunReport};
use crate::store::{Call, Limits, Released, Reply};
use crate::system::clock::{self, Tick};
use crate::system::processes::{self, Ended};
use crate::system::signals::{self, Relay, Sig};
use crate::system::terminal::{self, Terminal};

/// Pause between looks at the processes of a job whose guard has died.
const LOOK_AGAIN: Duration = Duration::from_millis(20);

pub(super) fn run(mut session: Session, args: &RunArgs) -> Result<Exit, Error> {
    let console = session.console;
    let line = Timeline::new(args.lock.ttl, args.kill_after)?;
    let outers = config::outer_leases()?;
    let candidates = nesting::candidates(&outers, &args.lock.key);
    let settings = session.settings_if_any()?;
    // Before there is a second thread, which a connection may leave behind.
    let helpers = settings.map(|_| fork_helpers(args)).transpose()?;
    match nested::look(args, settings, &candidates) {
        Nested::Apart => {}
        Nested::Refused(refused) => {
            return Ok(refused.end_run(args, console, Duration::ZERO, None));
        }
        Nested::Under(record, place) => {
            drop(helpers);
            return nested::run_under(args, console, record, place);
        }
    }
    let helpers = helpers.ok_or_else(config::nothing_configured)?;
    run_locked(args, session, line, outers, helpers)
}

/// Starts the guard process, if it will be able to see the job's processes, and the
/// process for the job's output if an option needs it.
fn fork_helpers(args: &RunArgs) -> Result<(Guard, Option<Capture>), Error> {
    processes::check_view().map_err(|why| {
        ConfigError::Config(format!(
            "cannot see the processes of a job, so it could outlive its lock: {why}"
        ))
    })?;
    let (capture, pipes) = (args.keep_output || args.output_on_failure)
        .then(|| Capture::fork(args.output_on_failure))
        .transpose()
        .context("cannot start the process for the job's output")?
        .unzip();
    let guard = Guard::fork(|inherited| {
        // First, or the pipes would pass for a pipeline of the user's.
        let spec = job_spec(args, inherited);
        if let Some(pipes) = pipes {
            pipes.install();
        }
        spec
    });
    Ok((guard.context("cannot start the guard process")?, capture))
}

/// Takes the lock, runs the job, and gives the lock back.
fn run_locked(
    args: &RunArgs,
    mut session: Session,
    line: Timeline,
    outers: Vec<Outer>,
    (mut guard, capture): (Guard, Option<Capture>),
) -> Result<Exit, Error> {
    let lock = &args.lock;
    let due = due(args);
    let console = Console {
        mailed: due.as_ref().is_some_and(|due| !due.attended),
        ..session.console
    };
    let settings = session.settings()?;
    // Before any thread, connection or job: from here on no signal is lost.
    let relay = Relay::install().context("cannot install signal handlers")?;
    let store = settings.open(Limits {
        connect: settings.connect_timeout,
        call: line.call_limit(),
        idle: lock.ttl.get(),
        queue: lock.wake == WakeArg::Auto,
        history: settings.history,
    });
    guard.confirm().context("cannot start the guard process")?;
    let lease_file = lease_file()?;
    let mut events = Events::new(Some(relay), store).context("cannot wait for events")?;
    let claimant = config::claimant(&args.command, lock.note.clone());
    let started = clock::now();
    console.tell(&format_args!(
        "asking {:?} for \"{}\"",
        settings.endpoint, lock.key
    ));
    let kind = Kind::Run;
    let answer = obtain(
        lock,
        kind,
        due.as_ref(),
        claimant.clone(),
        settings,
        &mut events,
        console,
    )?;
    let waited = clock::now() - started;
    let granted = match answer {
        Ok(granted) => granted,
        Err(refusal) => {
            guard.dismiss();
            let refused = match &due {
                Some(due) => Refused::of_scheduled(refusal, args, due, session),
                None => Refused::of(refusal, lock),
            };
            return Ok(refused.end_run(args, console, waited, Some(&mut events)));
        }
    };
    console.tell(&format_args!(
        "\"{}\" granted with token {} to owner {} in {}",
        lock.key,
        granted.grant.token,
        granted.grant.owner,
        output::exactly(waited)
    ));
    let runner = Runner {
        args,
        console,
        record: Record {
            grant: granted.grant.clone(),
            slots: lock.slots,
            ttl: lock.ttl.get(),
            fence: settings.endpoint.fence(&granted.grant),
            table: settings.endpoint.table(),
        },
        due,
        lease_file,
        outers,
        granted,
        claimant,
        waited,
        granted_at: clock::now(),
        acquired_at: output::time_of_day(),
        renewals: 0,
        events,
        guard,
        terminal: Terminal::open(),
        naming: None,
        patience: Duration::ZERO,
        gone_at: None,
    };
    runner.run(plan(args, line), capture)
}

/// Returns the due time that this start belongs to, if the job is a scheduled one.
fn due(args: &RunArgs) -> Option<Due> {
    let now = output::now();
    let every = match args.every.clone()? {
        Every::Calendar(calendar) => Every::Calendar(calendar.or_in(&config::cron_zones(), now)),
        interval => interval,
    };
    let mut due = Due::new(every, now);
    due.attended = output::is_attended();
    due.tries = args.tries;
    Some(due)
}

fn lease_file() -> Result<LeaseFile, Error> {
    LeaseFile::new().map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => {
            let text = "the file size limit is too small for the lease file; raise it to at least \
                        8 KiB (ulimit -f, LimitFSIZE=)";
            ConfigError::Config(text.to_owned()).into()
        }
        _ => Error::new(error).context("cannot create the lease file in memory"),
    })
}

fn plan(args: &RunArgs, line: Timeline) -> RunPlan {
    RunPlan {
        lease: LeasePlan {
            line,
            delays_after_loss: !args.lock.lock_delay.is_zero(),
        },
        timeout: args.timeout,
        runs_once: args.every.is_some() || args.lock.once_per.is_some(),
        accepted: Accepted::new(&args.success_exit),
        leftovers: match args.leftovers {
            LeftoversArg::Wait => Leftovers::Wait,
            LeftoversArg::Kill => Leftovers::Kill,
            LeftoversArg::Leave => Leftovers::Leave,
        },
    }
}

/// What the actions are carried out with.
struct Runner<'a> {
    args: &'a RunArgs,
    console: Console,
    record: Record,
    due: Option<Due>,
    lease_file: LeaseFile,
    /// The leases of the jobs around this run.
    outers: Vec<Outer>,
    granted: Granted,
    claimant: Claimant,
    /// Time from the start to the grant.
    waited: Duration,
    granted_at: Tick,
    acquired_at: String,
    renewals: u64,
    events: Events,
    guard: Guard,
    terminal: Option<Terminal>,
    naming: Option<Naming>,
    /// How long the guard may take to answer an order to kill.
    patience: Duration,
    gone_at: Option<Tick>,
}

impl<'a> Runner<'a> {
    /// Runs the job under the lease, and returns how dblock ends.
    fn run(mut self, plan: RunPlan, capture: Option<Capture>) -> Result<Exit, Error> {
        let outcome = self.supervise(plan)?;
        let delivery = capture.map(|capture| self.deliver(capture, &outcome));
        self.events.dismiss_store();
        let exit = self.conclude(&outcome);
        let hook = self.hook(&outcome);
        self.guard.dismiss();
        if let Some(hook) = hook {
            hook.run(self.console, Some(&mut self.events));
        }
        if let Some(mut delivery) = delivery {
            // Whoever has stopped the job wants an end, and the output arrives without dblock.
            if let Outcome::Ended(Ended::Exited(_)) = outcome {
                delivery.wait(&mut self.events);
            }
            // The job could not see that its writes failed.
            if delivery.finish() && outcome == Outcome::Ended(Ended::Exited(0)) {
                return Ok(Status::Internal.into());
            }
        }
        Ok(exit)
    }

    fn deliver(&mut self, capture: Capture, outcome: &Outcome) -> Delivery {
        let succeeded = *outcome == Outcome::Ended(Ended::Exited(0)) || self.is_accepted(outcome);
        let mut delivery = Delivery::begin(capture, succeeded, self.console, &mut self.events);
        if self.args.keep_output && !succeeded {
            delivery.keep(&self.granted.grant, &mut self.events);
        }
        delivery
    }

    fn supervise(&mut self, plan: RunPlan) -> io::Result<Outcome> {
        let (mut machine, first) = Supervisor::begin(plan, self.granted.sent, clock::now());
        self.lease_file.publish(&self.record, machine.standing());
        let mut actions = VecDeque::from(first);
        loop {
            while let Some(action) = actions.pop_front() {
                self.patience = machine.guard_patience();
                match self.carry_out(action, machine.outcome()) {
                    Done::Nothing => {}
                    Done::Event(event) => {
                        // If dblock was stopped, the job may have ended meanwhile.
                        let now = clock::now();
                        let mut events = vec![event];
                        events.extend(self.guard_events());
                        actions.extend(self.hear(&mut machine, events, now));
                    }
                    Done::Finished(outcome) => return Ok(outcome),
                }
            }
            let mut until = machine.wake_at();
            if self.guard.must_look() {
                let soon = clock::now() + LOOK_AGAIN;
                until = Some(until.map_or(soon, |moment| moment.min(soon)));
            }
            let incoming = self.events.wait(until, self.guard.socket())?;
            // Taken before the guard's reports are read: if dblock is stopped
            // behind this line, what the guard has seen until it goes on must
            // be heard before the clock is.
            let now = clock::now();
            let events = self.events(incoming);
            actions.extend(self.hear(&mut machine, events, now));
        }
    }

    /// Tells the machine what happened, and the job how its lease stands now.
    fn hear(&mut self, machine: &mut Supervisor, events: Vec<Event>, now: Tick) -> Vec<Action> {
        let actions = machine.hear(events, now);
        self.lease_file.publish(&self.record, machine.standing());
        actions
    }

    /// Makes the machine's events of what has come in. What the guard reports
    /// comes first: it happened before dblock could look.
    fn events(&mut self, incoming: Vec<Incoming>) -> Vec<Event> {
        let mut events = self.guard_events();
        for thing in incoming {
            match thing {
                Incoming::Signal(Sig::Child) | Incoming::Guard => {}
                Incoming::Signal(sig) => events.push(Event::Signal(sig)),
                Incoming::Answer(answer) => {
                    if let Reply::Released(Ok(Released::Released)) = answer.reply {
                        let key = &self.granted.grant.key;
                        self.console.tell(&format_args!("\"{key}\" released"));
                    }
                    self.console.connected(answer.connected.as_ref());
                    events.push(Event::Answer(answer.sent, answer.reply));
                }
                Incoming::Timer => events.push(Event::Timer),
            }
        }
        events
    }

    fn guard_events(&mut self) -> Vec<Event> {
        let mut events = Vec::new();
        for report in self.guard.reports() {
            match report {
                Report::Ready => {}
                Report::Started(_) => events.push(Event::Started),
                Report::NotStarted(fault) => {
                    self.take_terminal_back();
                    events.push(Event::NotStarted(fault));
                }
                // It lacked the terminal, and dblock has it: a shell gives its
                // foreground to a job in the background without a word.
                Report::Stopped(Some(number))
                    if signals::lacks_terminal(number) && self.hand_terminal_over() =>
                {
                    self.guard.forward(Sig::Cont);
                }
                Report::Stopped(by_terminal) => events.push(Event::JobStopped(by_terminal)),
                Report::Continued => events.push(Event::JobContinued),
                Report::Interrupted(number) => events.push(Event::JobInterrupted(number)),
                Report::Ended(ended) => events.push(Event::JobEnded(ended)),
                Report::Left => {
                    // The keyboard is for dblock again, and so for what is left.
                    self.take_terminal_back();
                    events.push(Event::JobLeft);
                }
                Report::Expired => events.push(Event::GuardExpired),
                Report::Survivors(pids) => {
                    if let Some(why) = self.naming.take() {
                        self.console.survivors(&self.granted.grant.key, why, &pids);
                    }
                }
                Report::Gone => {
                    self.gone_at = Some(clock::now());
                    self.take_terminal_back();
                    events.push(Event::JobGone);
                }
                Report::Dead => events.push(Event::GuardDied),
            }
        }
        events
    }

    fn take_terminal_back(&self) {
        if let Some(terminal) = &self.terminal {
            terminal.take_back(self.guard.leader());
        }
    }

    /// Gives the job the terminal if a shell has put dblock into its
    /// foreground. Returns whether it had.
    fn hand_terminal_over(&mut self) -> bool {
        let handed_over = match (&self.terminal, self.guard.leader()) {
            (Some(terminal), Some(leader)) => terminal.hand_over(leader),
            _ => false,
        };
        if handed_over && terminal::is_orphaned() {
            self.guard.orphan_job();
        }
        handed_over
    }

    /// Has the kernel stop the job where it would stop dblock, and nowhere else.
    /// But a job in a pipeline may yet have to say by a stop that it needs the
    /// terminal.
    fn align_job(&mut self) {
        let waits = terminal::in_pipeline()
            && (self.terminal.as_ref()).is_some_and(|tty| tty.is_in_foreground(getpgrp()));
        if !waits && terminal::is_orphaned() {
            self.guard.orphan_job();
        }
    }

    fn carry_out(&mut self, action: Action, outcome: Option<&Outcome>) -> Done {
        match action {
            Action::Start(deadline) => {
                self.align_job();
                if let Err(fault) = self.guard.start(self.variables(), deadline) {
                    return Done::Event(Event::NotStarted(fault));
                }
            }
            Action::Extend(deadline) => self.guard.extend(deadline),
            Action::Renew => {
                self.events
                    .ask(Call::Renew(self.granted.grant.clone(), self.args.lock.ttl));
            }
            Action::Release(end) => {
                let former: Vec<Owner> = std::mem::take(&mut self.granted.former);
                if !former.is_empty() {
                    self.events
                        .ask(Call::Forget(self.granted.grant.key.clone(), former));
                }
                let entry = outcome.map(|outcome| Box::new(self.entry(outcome)));
                self.events.ask(match (&self.due, entry) {
                    (Some(due), Some(entry)) => Call::Conclude(Box::new(due.clone()), end, entry),
                    (_, entry) => Call::Release(self.granted.grant.clone(), end, entry),
                });
            }
            Action::Forward(Sig::Cont) | Action::Resume => {
                self.hand_terminal_over();
                self.guard.forward(Sig::Cont);
            }
            Action::Forward(sig) => self.guard.forward(sig),
            Action::Terminate(scope) => self.guard.terminate(scope),
            Action::Kill(scope) => self.guard.kill(scope, self.patience),
            Action::Name(why) => {
                self.naming = Some(why);
                self.guard.name_survivors();
            }
            Action::StopSelf => return self.stop(|| signals::stop_self(Sig::Tstp.number())),
            Action::StopGroup(number) => return self.stop(|| signals::stop_group(number)),
            Action::ContinueGroup => signals::continue_group(),
            Action::SignalGroup(number) => signals::send_to_group(number),
            Action::Say(note) => {
                if let Note::Renewed(_) = note {
                    self.renewals += 1;
                }
                self.console.note(&self.granted.grant.key, &note);
            }
            Action::Record(outcome) => {
                self.events
                    .ask(Call::Record(Box::new(self.entry(&outcome))));
            }
            Action::Finish(outcome) => return Done::Finished(outcome),
        }
        Done::Nothing
    }

    /// Stops with the job, until somebody lets both go on. Where nobody could,
    /// because a shell has ended meanwhile, dblock goes on at once, and the
    /// kernel is not to stop the job again.
    fn stop(&mut self, stop: impl FnOnce()) -> Done {
        self.take_terminal_back();
        if terminal::is_orphaned() {
            self.align_job();
        } else {
            stop();
        }
        Done::Event(Event::Signal(Sig::Cont))
    }

    fn variables(&self) -> Vec<(String, String)> {
        let place = self.lease_file.place();
        let mut variables = nested::variables(&self.record, place);
        let mut held = self.outers.clone();
        held.push(Outer {
            key: self.record.grant.key.clone(),
            owner: self.record.grant.owner.clone(),
            place: Some(*place),
        });
        variables.push(("DBLOCK_HELD".to_owned(), nesting::encode(&held)));
        variables
    }

    /// Returns why it ended so, where the end does not say it.
    fn why(&self, outcome: &Outcome) -> Option<String> {
        let timeout = self.args.timeout.unwrap_or_default();
        output::why_ended(&self.granted.grant.key, timeout, outcome)
    }

    fn is_accepted(&self, outcome: &Outcome) -> bool {
        Accepted::new(&self.args.success_exit).contains(outcome)
    }

    /// Returns what the history is to tell of it.
    fn entry(&self, outcome: &Outcome) -> Entry {
        let exit = Exit::after(outcome);
        Entry {
            grant: self.granted.grant.clone(),
            kind: Kind::Run,
            claimant: self.claimant.clone(),
            ending: outcome.ending(),
            status: exit.status(),
            signal: exit.signal(),
            reason: match self.is_accepted(outcome) {
                true => Some(Entry::ACCEPTED.to_owned()),
                false => self.why(outcome).map(|reason| fit(&reason)),
            },
            waited: Some(self.waited),
            held: self.held(),
            renewals: self.renewals,
            every: None,
            acquired_at: None,
            ended_at: None,
            reported_by_others: false,
        }
    }

    /// Returns the time from the grant to the end of the job, or until now.
    fn held(&self) -> Duration {
        self.gone_at.unwrap_or_else(clock::now) - self.granted_at
    }

    /// Returns the command that is to be run after this end, if any.
    fn hook(&self, outcome: &Outcome) -> Option<Hook<'a>> {
        let (option, command) = match outcome {
            Outcome::Ended(Ended::Exited(0)) | Outcome::Interrupted(_) => return None,
            _ if self.is_accepted(outcome) => return None,
            Outcome::Lost(..) => ("--on-lost", &self.args.on_lost),
            Outcome::Ended(_)
            | Outcome::Timeout(_)
            | Outcome::NotStarted(_)
            | Outcome::Unseen
            | Outcome::Unproven(_) => ("--on-failure", &self.args.on_failure),
        };
        let command = command.as_ref()?;
        let reason = match outcome {
            Outcome::Ended(ended) => {
                format!("the job under \"{}\" failed: {ended}", self.args.lock.key)
            }
            _ => self.why(outcome).unwrap_or_default(),
        };
        let grant = &self.granted.grant;
        Some(Hook {
            option,
            command,
            variables: vec![
                ("DBLOCK_KEY", grant.key.to_string()),
                ("DBLOCK_OUTCOME", outcome.ending().as_str().to_owned()),
                ("DBLOCK_REASON", reason),
                ("DBLOCK_SLOT", grant.slot.to_string()),
                ("DBLOCK_OWNER", grant.owner.to_string()),
                ("DBLOCK_TOKEN", grant.token.to_string()),
                ("DBLOCK_RAN_MS", to_millis(self.held()).to_string()),
            ],
            remove: credentials(self.args),
        })
    }

    /// Says how it ended, writes the report, and returns the status.
    fn conclude(&self, outcome: &Outcome) -> Exit {
        let reason = self.why(outcome);
        if let Some(reason) = &reason {
            self.console.say(reason);
        }
        let exit = Exit::after(outcome);
        let report = RunReport {
            outcome: outcome.ending().as_str(),
            status: exit.status(),
            signal: exit.signal(),
            key: &self.granted.grant.key,
            slot: Some(self.granted.grant.slot),
            owner: Some(&self.granted.grant.owner),
            token: Some(self.granted.grant.token),
            acquired_at: Some(self.acquired_at.clone()),
            waited_ms: to_millis(self.waited),
            held_ms: Some(to_millis(self.held())),
            renewals: self.renewals,
            reason,
            holder: None,
        };
        write_report(self.args, self.console, &report);
        exit
    }
}

/// What came of an action.
enum Done {
    Nothing,
    Event(Event),
    Finished(Outcome),
}
