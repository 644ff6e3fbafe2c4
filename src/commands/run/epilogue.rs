//! What follows a run, with or without a job: `--report` and the hooks. Their failures are
//! warnings, and never change the exit status.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::libc::O_NONBLOCK;

use crate::commands::claim::refusal::{RefusalKind, Refused};
use crate::commands::rerun::RERUN_REPORT;
use crate::exit::Exit;
use crate::job::hook::{HookError, RunningHook};
use crate::lease::events::{Events, Incoming};
use crate::lock::{Ending, Holder, Key, to_millis};
use crate::masking::shown_command;
use crate::output::{self, Console};
use crate::schedule::ScheduledStart;
use crate::system::clock;
use crate::system::files::expand_home;
use crate::system::signals::Sig;
use crate::views::{DueTimes, RunOutcome, RunReport, StatusRow};

pub(super) struct Epilogue {
    pub key: Key,
    pub report: Option<PathBuf>,
    pub on_busy: Option<OsString>,
    pub on_lost: Option<OsString>,
    pub on_failure: Option<OsString>,
    pub on_success: Option<OsString>,
    /// The variables that neither the job nor a hook may see.
    pub hidden: &'static [&'static str],
    /// The variable that the job and the hooks get in place of a hidden `DBLOCK_URL`.
    pub withheld_url: Option<(&'static str, String)>,
}

pub(super) enum Hook {
    Busy,
    Lost,
    Failure,
    Success,
}

/// What a hook gets in its environment.
pub(super) struct HookCall<'a> {
    pub outcome: &'a str,
    pub reason: Option<&'a str>,
    pub variables: Vec<(&'static str, String)>,
}

impl Epilogue {
    /// Ends a run that did not get its lock: message, report, hook.
    pub(super) fn finish_refused(
        &self,
        refused: Refused,
        start: Option<&ScheduledStart>,
        waited: Duration,
        console: Console,
        events: Option<&mut Events>,
    ) -> Exit {
        let exit = refused.print(console);

        let (outcome, hook) = match refused.kind {
            RefusalKind::Busy | RefusalKind::Excused => (RunOutcome::Busy, Some(Hook::Busy)),
            RefusalKind::Served | RefusalKind::Dropped => (RunOutcome::Served, None),
            RefusalKind::OutOfTries { .. } => (RunOutcome::OutOfTries, None),
            RefusalKind::Overtaken => (RunOutcome::Overtaken, None),
            RefusalKind::Interrupted => (RunOutcome::Ended(Ending::Interrupted), None),
            RefusalKind::Error => (RunOutcome::Ended(Ending::Error), Some(Hook::Failure)),
            RefusalKind::ErrorAfterHook => (RunOutcome::Ended(Ending::Error), None),
        };
        let holder = refused.holder.as_deref();
        let report = RunReport {
            outcome,
            status: exit.status(),
            signal: exit.signal(),
            key: &self.key,
            slot: None,
            owner: None,
            token: None,
            acquired_at: None,
            waited_ms: to_millis(waited),
            held_ms: None,
            renewals: 0,
            reason: refused.reason.as_ref().map(ToString::to_string),
            interrupted: matches!(refused.kind, RefusalKind::Interrupted),
            due: DueTimes::from_start(start),
            holder: holder.map(|row| StatusRow::new(row, &[])),
        };
        self.write_report(&report, console);

        let Some(hook) = hook else { return exit };
        let mut variables = vec![("DBLOCK_WAITED_MS", report.waited_ms.to_string())];
        variables.extend(report.due.env_variables());
        if let Some(row) = holder {
            variables.extend(holder_variables(row));
        }

        let call = HookCall {
            outcome: outcome.into(),
            reason: report.reason.as_deref(),
            variables,
        };
        self.run_hook(hook, call, console, events);
        exit
    }

    pub(super) fn write_report(&self, report: &RunReport<'_>, console: Console) {
        let Some(path) = &self.report else { return };
        if let Err(error) = write_json(path, report) {
            let path = path.display();
            console.warn(&format!("warning: cannot write the report {path}: {error}"));
        }
    }

    /// If an empty report is all that `dblock rerun` finds, it knows that dblock was killed, and that the job
    /// may have run.
    pub(super) fn begin_report_for_rerun(&self) {
        if let Some(path) = &self.report
            && path.ends_with(RERUN_REPORT)
        {
            write_text(path, "").ok();
        }
    }

    /// Runs the hook, if one was given. The hook prints to standard error, because standard output
    /// is the job's. Returns the signal that interrupted the hook, if any.
    pub(super) fn run_hook(
        &self,
        hook: Hook,
        call: HookCall<'_>,
        console: Console,
        events: Option<&mut Events>,
    ) -> Option<Sig> {
        let (option, command) = match hook {
            Hook::Busy => ("--on-busy", &self.on_busy),
            Hook::Lost => ("--on-lost", &self.on_lost),
            Hook::Failure => ("--on-failure", &self.on_failure),
            Hook::Success => ("--on-success", &self.on_success),
        };
        let command = command.as_ref()?;

        let mut variables = call.variables;
        variables.extend([
            ("DBLOCK_KEY", self.key.to_string()),
            ("DBLOCK_OUTCOME", call.outcome.to_owned()),
            ("DBLOCK_REASON", call.reason.unwrap_or_default().to_owned()),
        ]);
        variables.extend(self.withheld_url.clone());

        let result = RunningHook::start(command, self.hidden, &variables)
            .and_then(|hook| await_hook(hook, events));
        let Err(error) = result else {
            return None;
        };

        console.warn(&format_args!("warning: the {option} command {error}"));
        match error {
            HookError::Interrupted(sig) => Some(sig),
            HookError::Io(_) | HookError::Failed(_) | HookError::TimedOut(_) => None,
        }
    }
}

fn holder_variables(row: &Holder) -> Vec<(&'static str, String)> {
    let who = &row.claimant;
    vec![
        ("DBLOCK_HOLDER_HOST", who.host.clone()),
        ("DBLOCK_HOLDER_PID", who.pid.to_string()),
        ("DBLOCK_HOLDER_USER", who.user.clone()),
        ("DBLOCK_HOLDER_COMMAND", shown_command(&who.command)),
        ("DBLOCK_HOLDER_NOTE", who.note.clone().unwrap_or_default()),
        ("DBLOCK_HOLDER_OWNER", row.grant.owner.to_string()),
        ("DBLOCK_HOLDER_HELD_MS", to_millis(row.held).to_string()),
    ]
}

fn write_json(path: &Path, report: &RunReport<'_>) -> io::Result<()> {
    write_text(path, &output::pretty_json(report)?)
}

fn write_text(path: &Path, text: &str) -> io::Result<()> {
    let mut file = File::options()
        .write(true)
        .create(true)
        .truncate(true)
        // A pipe without a reader must not block dblock.
        .custom_flags(O_NONBLOCK)
        .open(expand_home(path))?;
    file.write_all(text.as_bytes())
}

/// Waits until the hook has ended. With `events`, a signal that would end dblock interrupts the
/// hook.
fn await_hook(hook: RunningHook, events: Option<&mut Events>) -> Result<(), HookError> {
    let Some(events) = events else {
        return hook.wait(|| {});
    };
    hook.wait_with_pause(|timeout| {
        let incoming = events.wait(Some(clock::now() + timeout), None)?;
        Ok(incoming
            .iter()
            .filter_map(Incoming::signal)
            .find(|sig| sig.ends_by_default()))
    })
}
