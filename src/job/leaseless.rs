//! Runs a command that holds no lease, so that only the user ends it. The guard has no deadline,
//! but still kills the command's tree if dblock is killed.

use std::ffi::OsString;
use std::io;
use std::os::fd::AsFd as _;
use std::time::Duration;

use crate::job::child::JobSpec;
use crate::job::guard::{Guard, Report};
use crate::job::job_control::JobControl;
use crate::job::outcome::Outcome;
use crate::job::shell_signals::ShellSignals;
use crate::system::clock;
use crate::system::signals::{self, Relay, Sig};
use crate::system::terminal::Terminal;

/// The guard's deadline.
const TEN_YEARS: Duration = Duration::from_secs(10 * 365 * 86_400);

/// How long the guard may take to start.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// How often to check the processes of a command whose guard has died.
const POLL: Duration = Duration::from_millis(20);

/// What the user has to know while the command runs.
pub(crate) enum Remark {
    /// The first process has ended after a request to stop, but others have not.
    AwaitsRemainingProcesses,
    /// The guard has died, so the command is being killed.
    GuardDied,
}

pub(crate) struct LeaselessJob {
    guard: Guard,
    terminal: Option<Terminal>,
    shell: ShellSignals,
    is_stopping: bool,
    outcome: Outcome,
}

impl LeaselessJob {
    /// Forks the guard, under the conditions of [`Guard::fork`]. `path` is where to search for the program.
    pub(crate) fn prepare(command: &[OsString], path: Option<OsString>) -> io::Result<Self> {
        let mut guard = Guard::fork(|inherited| JobSpec::new(command, path, inherited))?;
        guard.confirm_ready_within(START_TIMEOUT)?;
        Ok(Self {
            guard,
            terminal: Terminal::open(),
            shell: ShellSignals::default(),
            is_stopping: false,
            outcome: Outcome::Unseen,
        })
    }

    /// Runs the command until its first process has ended or, after a request to stop, all of them.
    pub(crate) fn run(
        &mut self,
        variables: Vec<(String, String)>,
        relay: &mut Relay,
        say: impl Fn(Remark),
    ) -> io::Result<()> {
        self.job_control().orphan_job_group_if_ours_is_orphaned();
        if let Err(fault) = self.guard.start(variables, clock::now() + TEN_YEARS) {
            self.outcome = Outcome::NotStarted(fault);
            return Ok(());
        }

        loop {
            let limit = if self.guard.must_look() {
                POLL
            } else {
                Duration::MAX
            };
            let sources = Vec::from_iter(self.guard.socket().into_iter().chain([relay.as_fd()]));
            clock::await_readable(&sources, limit)?;

            // The signals come first, because the command may have ended for one of them.
            for sig in relay.pending() {
                self.on_signal(sig);
            }
            let mut is_over = false;
            for report in self.guard.reports() {
                is_over |= self.on_report(report, &say);
            }
            if is_over {
                return Ok(());
            }
        }
    }

    /// Leaves running what the command has left behind, and returns how it has ended.
    pub(crate) fn finish(self) -> Outcome {
        self.guard.dismiss();
        if let Some(number) = self.shell.missed_by_group(&self.outcome) {
            signals::send_to_group(number);
        }
        self.outcome
    }

    fn job_control(&mut self) -> JobControl<'_> {
        JobControl {
            guard: &mut self.guard,
            terminal: self.terminal.as_ref(),
        }
    }

    fn on_signal(&mut self, sig: Sig) {
        match sig {
            Sig::Child => {}
            Sig::Cont => self.job_control().continue_job(),
            _ => {
                self.is_stopping |= sig.asks_to_stop();
                self.shell.note_forwarded(sig, clock::now());
                self.guard.forward(sig);
            }
        }
    }

    /// Returns whether the command is over.
    fn on_report(&mut self, report: Report, say: impl Fn(Remark)) -> bool {
        let Some(report) = self.job_control().follow(report) else {
            return false;
        };

        match report {
            Report::NotStarted(fault) => {
                self.outcome = Outcome::NotStarted(fault);
                return true;
            }
            Report::Stopped(by_terminal) => {
                if self.shell.begin_suspension(by_terminal, clock::now()) {
                    self.job_control().suspend_with_job(by_terminal);
                    self.job_control().continue_job();
                }
            }
            // Somebody may have continued the command alone, which leaves dblock's group stopped.
            Report::Continued => {
                if self.shell.end_suspension() {
                    signals::continue_group();
                }
            }
            Report::Interrupted(number) => {
                self.shell.interrupted = Some(number);
                self.is_stopping = true;
            }
            Report::Ended(ended) => self.outcome = Outcome::Ended(ended),
            Report::Left if self.is_stopping => say(Remark::AwaitsRemainingProcesses),
            Report::Left | Report::Gone => return true,
            Report::Dead => say(Remark::GuardDied),
            Report::Ready
            | Report::Started(_)
            | Report::Detached { .. }
            | Report::Expired
            | Report::Survivors(_) => {}
        }
        false
    }
}
