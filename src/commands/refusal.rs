//! The end of a command that was not granted its lock: message, report, exit status
//! and `--on-busy`.

use std::fs::OpenOptions;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::time::Duration;

use nix::libc;
use nix::unistd::getpgrp;

use crate::cli::{LockArgs, RunArgs};
use crate::commands::hook::Hook;
use crate::commands::listing::{RowFilter, survey};
use crate::commands::session::Session;
use crate::config;
use crate::exit::{Exit, Status};
use crate::job::child::JobSpec;
use crate::lease::acquire::Refusal;
use crate::lease::events::Events;
use crate::lock::{Due, Excuse, Holder, Key, State, Who, foremost, to_millis};
use crate::output::diagnosis::{on_key, run_line};
use crate::output::{self, Console, Diagnosis, HeldBy, RunReport, StatusRow};
use crate::system::files::expand_home;
use crate::system::shell::quote;
use crate::system::signals::Inherited;
use crate::system::terminal;

/// Why somebody who asked for a lock ends without a lease of his own.
pub(super) struct Refused {
    /// The report's word for it.
    word: Word,
    /// How dblock ends.
    exit: Exit,
    /// Why, for people.
    reason: Option<String>,
    /// Who stands in the way.
    holder: Option<Box<Holder>>,
    /// What the user can do, for a message on a busy key.
    advice: String,
}

/// The outcomes of a run without a job.
#[derive(Clone, Copy)]
enum Word {
    Busy,
    Served,
    /// Busy, but no cause for a mail.
    Overrun,
    OutOfTries,
    Interrupted,
    Error,
}

impl Word {
    fn as_str(self) -> &'static str {
        match self {
            Self::Busy | Self::Overrun => "busy",
            Self::Served => "served",
            Self::OutOfTries => "out-of-tries",
            Self::Interrupted => "interrupted",
            Self::Error => "error",
        }
    }
}

impl Refused {
    /// Returns what a refusal means.
    pub(super) fn of(refusal: Refusal, lock: &LockArgs) -> Self {
        match refusal {
            Refusal::Busy(holders) | Refusal::Excused(_, holders) => {
                let holders = &holders;
                let key = &lock.key;
                let reason = HeldBy { key, holders }.to_string();
                Self {
                    advice: advice(lock, holders),
                    ..Self::busy(lock, reason, holders.first())
                }
            }
            Refusal::SlotsDiffer(holders) => {
                Self::error(Status::Config.into(), slots_differ(lock, &holders))
            }
            Refusal::Interrupted(sig) => Self {
                word: Word::Interrupted,
                exit: Exit::Signal(sig.number()),
                reason: None,
                holder: None,
                advice: String::new(),
            },
            Refusal::Failed(error) => Self::error(Exit::of_store(&error), error.to_string()),
            Refusal::ThreadDied => {
                let why = "internal error: the store thread has died";
                Self::error(Status::Internal.into(), why.to_owned())
            }
        }
    }

    /// Returns what a refusal means for a scheduled job.
    pub(super) fn of_scheduled(
        refusal: Refusal,
        args: &RunArgs,
        due: &Due,
        session: Session,
    ) -> Self {
        let lock = &args.lock;
        match refusal {
            Refusal::Excused(excuse, rows) => {
                let reason = output::excused(&lock.key, due, &excuse, &rows);
                let busy = Self::busy(lock, reason, rows.first());
                let (word, exit) = match excuse {
                    Excuse::Done { .. } | Excuse::Running => (Word::Served, Exit::SUCCESS),
                    Excuse::Overrun => (Word::Overrun, busy.exit),
                    Excuse::OutOfTries(_) => (Word::OutOfTries, busy.exit),
                };
                Self { word, exit, ..busy }
            }
            refusal => {
                let mut refused = Self::of(refusal, lock);
                refused.reason = refused
                    .reason
                    .map(|why| output::not_run(&lock.key, due, &why));
                let key = &lock.key;
                refused.advice = match refused.word {
                    Word::Busy => match diagnosis(session, key) {
                        Some(found) => format!(". {found}; do now: {}", found.advice()),
                        None => format!("; see '{}'", on_key("status", key)),
                    },
                    _ => match own_line(args) {
                        Some(command) => format!("; once that is mended: {command}"),
                        None => "; once that is mended, run its crontab line by hand".to_owned(),
                    },
                };
                refused
            }
        }
    }

    pub(super) fn busy(lock: &LockArgs, reason: String, holder: Option<&Holder>) -> Self {
        Self {
            word: Word::Busy,
            exit: Exit::Code(lock.busy_exit),
            reason: Some(reason),
            holder: holder.cloned().map(Box::new),
            advice: String::new(),
        }
    }

    pub(super) fn error(exit: Exit, reason: String) -> Self {
        Self {
            word: Word::Error,
            exit,
            reason: Some(reason),
            holder: None,
            advice: String::new(),
        }
    }

    /// Says why, and returns how dblock ends.
    pub(super) fn tell(&self, console: Console) -> Exit {
        if let Some(reason) = &self.reason {
            let line = format!("{reason}{}", self.advice);
            match self.word {
                Word::Served | Word::Overrun | Word::OutOfTries => console.waiting(&line),
                Word::Busy => console.busy(&line),
                Word::Interrupted | Word::Error => console.say(&line),
            }
        }
        self.exit
    }

    /// Ends a run: says why, writes the report, and runs the command of `--on-busy` if
    /// the key was busy, or that of `--on-failure` after an error. `waited` is how long
    /// that took.
    pub(super) fn end_run(
        self,
        args: &RunArgs,
        console: Console,
        waited: Duration,
        events: Option<&mut Events>,
    ) -> Exit {
        self.tell(console);
        let report = RunReport {
            outcome: self.word.as_str(),
            status: self.exit.status(),
            signal: self.exit.signal(),
            key: &args.lock.key,
            slot: None,
            owner: None,
            token: None,
            acquired_at: None,
            waited_ms: to_millis(waited),
            held_ms: None,
            renewals: 0,
            reason: self.reason.clone(),
            holder: self.holder.as_deref().map(|row| StatusRow::new(row, &[])),
        };
        write_report(args, console, &report);
        let (option, command) = match self.word {
            Word::Busy | Word::Overrun => ("--on-busy", &args.on_busy),
            Word::Error => ("--on-failure", &args.on_failure),
            _ => return self.exit,
        };
        if let Some(command) = command {
            let hook = Hook {
                option,
                command,
                variables: self.variables(args, waited),
                remove: credentials(args),
            };
            hook.run(console, events);
        }
        self.exit
    }

    /// Returns what the command of `--on-busy` or `--on-failure` is told.
    fn variables(&self, args: &RunArgs, waited: Duration) -> Vec<(&'static str, String)> {
        let mut variables = vec![
            ("DBLOCK_KEY", args.lock.key.to_string()),
            ("DBLOCK_OUTCOME", self.word.as_str().to_owned()),
            ("DBLOCK_REASON", self.reason.clone().unwrap_or_default()),
            ("DBLOCK_WAITED_MS", to_millis(waited).to_string()),
        ];
        if let Some(row) = &self.holder {
            let who = &row.claimant;
            variables.extend([
                ("DBLOCK_HOLDER_HOST", who.host.clone()),
                ("DBLOCK_HOLDER_PID", who.pid.to_string()),
                ("DBLOCK_HOLDER_USER", who.user.clone()),
                ("DBLOCK_HOLDER_COMMAND", who.command.clone()),
                ("DBLOCK_HOLDER_NOTE", who.note.clone().unwrap_or_default()),
                ("DBLOCK_HOLDER_OWNER", row.grant.owner.to_string()),
                ("DBLOCK_HOLDER_HELD_MS", to_millis(row.held).to_string()),
            ]);
        }
        variables
    }
}

/// Returns what to do about a busy key, as the end of a sentence. A wait for the end
/// of `--once-per` would not be one.
fn advice(lock: &LockArgs, holders: &[Holder]) -> String {
    let is_done = foremost(holders).is_some_and(|row| row.state == State::Done);
    let wait = match lock.wait {
        None if !is_done => "use --wait to wait for it, or ",
        _ => "",
    };
    format!("; {wait}see '{}'", on_key("status", &lock.key))
}

/// Returns the command that repeats this run, unless it would be shown cut or masked.
fn own_line(args: &RunArgs) -> Option<String> {
    let words: Option<Vec<_>> = args
        .command
        .iter()
        .map(|word| word.to_str().map(quote))
        .collect();
    let job = words?.join(" ");
    let shown = config::claimant(&args.command, None).command;
    run_line(&args.lock.key, &job).filter(|_| shown == job)
}

/// Looks up what `dblock status` says of a key. That takes a connection, which only a
/// scheduled run can afford: it has waited for long, and its message becomes a mail.
fn diagnosis(session: Session, key: &Key) -> Option<Diagnosis> {
    let wanted = RowFilter::of_keys(vec![key.clone()]);
    let mut seen = survey(&mut session.without_retries().ok()?, &wanted).ok()?;
    seen.diagnoses.remove(key)
}

/// Returns what is wrong with a key that others use with another number of slots.
fn slots_differ(args: &LockArgs, holders: &[Holder]) -> String {
    let (key, slots) = (&args.key, args.slots);
    let other = holders.iter().find(|row| row.slots != slots);
    match other {
        Some(row) => format!(
            "\"{key}\" is in use with --slots {} by {}, but --slots {slots} was given: all users of \
             a key must give the same number",
            row.slots,
            Who(row)
        ),
        None => format!("\"{key}\" is in use with a number of slots other than {slots}"),
    }
}

/// Returns the variables that are not for the job, nor for other commands.
pub(super) fn credentials(args: &RunArgs) -> &'static [&'static str] {
    if args.pass_credentials {
        &[]
    } else {
        config::credentials()
    }
}

/// Writes the report. A report that cannot be written does not change what
/// happened to the job.
pub(super) fn write_report(args: &RunArgs, console: Console, report: &RunReport<'_>) {
    let Some(path) = &args.report else {
        return;
    };
    let written = output::json(report)
        .map_err(io::Error::from)
        .and_then(|text| {
            // A pipe that nobody reads must not keep dblock here.
            let mut file = OpenOptions::new()
                .write(true)
                .create(true)
                .truncate(true)
                .custom_flags(libc::O_NONBLOCK)
                .open(expand_home(path))?;
            file.write_all(text.as_bytes())
        });
    if let Err(error) = written {
        console.say(&format_args!(
            "warning: cannot write the report {}: {error}",
            path.display()
        ));
    }
}

/// Returns what is to be started.
pub(super) fn job_spec(args: &RunArgs, inherited: Inherited) -> JobSpec {
    let (command, arguments) = match args.command.split_first() {
        Some((command, arguments)) => (command.clone(), arguments.to_vec()),
        None => Default::default(),
    };
    JobSpec {
        command,
        arguments,
        remove: credentials(args).to_vec(),
        path: config::search_path(),
        inherited,
        heir_of: (!terminal::in_pipeline()).then(getpgrp),
    }
}
