//! What has become of the job. The line's own status may say nothing about that, as after `|| true`.

use std::fs::{self, DirBuilder, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::cli::RerunArgs;
use crate::crontab::KeyedEntry;
use crate::exit::{Exit, Status};
use crate::lock::{Ending, Key};
use crate::output::text::sanitize;
use crate::system::processes::Ended;
use crate::system::signals::Sig;
use crate::views::RunOutcome;

/// The name of the report. `dblock run` creates a file of this name before it asks for the lock.
pub(in crate::commands) const RERUN_REPORT: &str = "dblock-rerun.json";

/// The place for `--report`, in a directory that only the entry's user can enter.
pub(super) struct ReportFile {
    directory: PathBuf,
}

/// The fields of `--report` that are needed here.
#[derive(Deserialize)]
struct Report {
    outcome: RunOutcome,
    status: Option<u8>,
    signal: Option<i32>,
    /// `None` if the run has not got the lock.
    token: Option<u64>,
    reason: Option<String>,
}

impl ReportFile {
    pub(super) fn create() -> io::Result<Self> {
        // The caller's TMPDIR may be closed to the entry's user.
        let directory = Path::new("/tmp").join(format!("dblock-{}", uuid::Uuid::new_v4()));
        DirBuilder::new().mode(0o700).create(&directory)?;
        // The umask may have taken away the owner's rights.
        fs::set_permissions(&directory, Permissions::from_mode(0o700))?;
        Ok(Self { directory })
    }

    pub(super) fn path(&self) -> PathBuf {
        self.directory.join(RERUN_REPORT)
    }

    pub(super) fn is_complete(&self) -> bool {
        self.read().is_some()
    }

    fn read(&self) -> Option<Report> {
        serde_json::from_slice(&fs::read(self.path()).ok()?).ok()
    }
}

impl Drop for ReportFile {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.directory).ok();
    }
}

/// How a line has ended.
pub(super) struct LineEnd {
    pub shell: Ended,
    /// The signal that was passed on to it, if any.
    pub signal: Option<Sig>,
    pub last_output: String,
}

/// The last line of `dblock rerun`, and its exit status.
pub(super) struct RerunResult {
    pub message: String,
    pub exit: Exit,
}

pub(super) fn judge(
    key: &Key,
    args: &RerunArgs,
    entry: &KeyedEntry,
    end: &LineEnd,
    file: Option<&ReportFile>,
) -> RerunResult {
    let shell = end.shell;
    let (message, exit) = match (file, file.and_then(ReportFile::read)) {
        (_, Some(report)) => judge_report(key, args, &report, &end.last_output),
        (None, None) => (
            format!(
                "the entry of \"{key}\" has ended ({shell}); the job's own result is not known"
            ),
            exit_like(shell),
        ),
        (Some(file), None) if file.path().exists() => (
            format!(
                "dblock ended without a result for \"{key}\" ({shell}), so the job may have run"
            ),
            never_zero(exit_like(shell), Status::Internal),
        ),
        // The job may have emptied /tmp, or a launcher may have put dblock out of the directory's reach.
        (Some(file), None) if entry.has_unknown_launcher || !file.directory.exists() => (
            format!(
                "the entry of \"{key}\" has ended ({shell}) without a result from dblock, so the job may \
                 or may not have run"
            ),
            never_zero(exit_like(shell), Status::Busy),
        ),
        (Some(_), None) => (
            format!(
                "\"{key}\" did not run: its entry ended before dblock asked for the lock ({shell})"
            ),
            never_zero(exit_like(shell), Status::Busy),
        ),
    };

    // A caller that was interrupted has to learn of that, unless the job has succeeded all the same.
    let exit = match end.signal {
        Some(sig) if exit.status() != Some(0) || file.is_none() => Exit::Signal(sig.number()),
        _ => exit,
    };
    RerunResult { message, exit }
}

fn judge_report(key: &Key, args: &RerunArgs, report: &Report, output: &str) -> (String, Exit) {
    let ended = match (report.status, report.signal) {
        (None, Some(signal)) => Ended::Signaled(signal),
        (status, _) => Ended::Exited(status.unwrap_or_default()),
    };
    let exit = exit_like(ended);
    // The reason is on the screen already, unless the entry redirects its output.
    let reason = match &report.reason {
        Some(reason) if !output.contains(reason) => format!(": {}", sanitize(reason)),
        _ => String::new(),
    };

    match (report.outcome, report.token) {
        (RunOutcome::Served, _) if !args.force => (format!("nothing ran{reason}"), Exit::SUCCESS),
        (RunOutcome::Ended(ending), Some(_)) => match ending {
            Ending::Exited if ended == Ended::Exited(0) => (format!("\"{key}\" succeeded"), exit),
            Ending::Exited | Ending::Signaled => {
                (format!("\"{key}\" has run, and {ended}{reason}"), exit)
            }
            _ => (
                format!("\"{key}\" did not succeed ({}){reason}", ending.as_str()),
                never_zero(exit, Status::Internal),
            ),
        },
        // The entry may have `--busy-exit 0`.
        _ => (
            format!("\"{key}\" did not run{reason}"),
            never_zero(exit, Status::Busy),
        ),
    }
}

fn exit_like(ended: Ended) -> Exit {
    match ended {
        Ended::Exited(status) => Exit::Code(status),
        Ended::Signaled(signal) => Exit::Signal(signal),
    }
}

fn never_zero(exit: Exit, instead: Status) -> Exit {
    if exit.status() == Some(0) {
        instead.into()
    } else {
        exit
    }
}
