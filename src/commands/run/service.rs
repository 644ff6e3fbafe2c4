//! Follows the run of a service, and tells the store whether it is up.
//!
//! The reports have a thread and a connection of their own, so a write that hangs cannot delay a
//! renewal or a kill.

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::Duration;

use crate::commands::local::daily_mail::{self, DailyMail};
use crate::config::Settings;
use crate::job::outcome::{JobLease, Outcome};
use crate::job::supervisor::{RunPlan, Supervisor};
use crate::lock::{Grant, Key};
use crate::output::Console;
use crate::records::{MIN_UPTIME, ServiceEnd, ServiceReport, Uptime, counts_as_up_while_running};
use crate::store::{Backend, Endpoint, Limits, StoreError};
use crate::system::clock::{self, Tick};
use crate::system::processes::{Ended, Scope};
use crate::system::signals;

/// How long dblock delays its exit for the last report. A service that crashes at once has to be
/// declared all the same.
const LAST_REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a program may take to send itself into the background.
const TIME_TO_DAEMONISE: Duration = Duration::from_secs(10);

/// The main thread's side. It never waits until the lease has ended.
pub(super) struct ServiceReporter {
    /// The writer, until the service's first process has started.
    writer: Option<Writer>,
    ends: Sender<LastReport>,
    /// Disconnects when the writer is done.
    done: Receiver<()>,
    key: Key,
    plan: RunPlan,
    console: Console,
    started_at: Tick,
    /// How long the service had run when dblock was asked to stop it.
    stopped_after: Arc<OnceLock<Duration>>,
    has_exited_at_once: bool,
    has_leftovers: bool,
}

/// What the store is told about the end of the service's first process.
struct LastReport {
    how: String,
    counts_as_up: bool,
}

impl ServiceReporter {
    pub(super) fn new(
        settings: &Settings,
        plan: RunPlan,
        grant: Grant,
        host: String,
        console: Console,
    ) -> Self {
        let key = grant.key.clone();
        let (ends, end) = mpsc::channel();
        let (done_sender, done) = mpsc::channel();
        let stopped_after = Arc::default();
        let writer = Writer {
            endpoint: Arc::clone(&settings.endpoint),
            limits: Limits {
                idle: MIN_UPTIME,
                ..Limits::for_command(settings.connect_timeout)
            },
            store: None,
            report: ServiceReport {
                grant,
                host,
                is_first: true,
                is_proven: false,
                end: None,
            },
            console,
            stopped_after: Arc::clone(&stopped_after),
            end,
            _done: done_sender,
        };

        Self {
            writer: Some(writer),
            ends,
            done,
            key,
            plan,
            console,
            started_at: clock::now(),
            stopped_after,
            has_exited_at_once: false,
            has_leftovers: false,
        }
    }

    /// Begins the reports, unless they have begun.
    pub(super) fn start_reporting(&mut self) {
        let Some(writer) = self.writer.take() else {
            return;
        };

        let started_at = clock::now();
        self.started_at = started_at;
        let spawned = thread::Builder::new()
            .name("service".into())
            .spawn(move || writer.run(started_at));
        if let Err(error) = spawned {
            warn(self.console, &error);
        }
    }

    /// Follows a step of the supervisor. If the first process has `ended`, that is reported at once,
    /// because its children may hold the lease for much longer.
    pub(super) fn observe(&mut self, ended: Option<Ended>, machine: &Supervisor) {
        let lasted = clock::now() - self.started_at;
        if machine.stop_signal().is_some() {
            self.stopped_after.get_or_init(|| lasted);
        }
        let Some(ended) = ended else {
            return;
        };

        let has_lost_lease = matches!(machine.job_lease(), JobLease::Lost);
        let end = match self.stopped_after.get() {
            _ if has_lost_lease => ServiceEnd::LostLease,
            Some(&after) => ServiceEnd::Stopped {
                after,
                was_killed: ended.is_by_sigkill(),
            },
            None if self.plan.accepted.is_success(&Outcome::Ended(ended)) => ServiceEnd::Succeeded,
            None => ServiceEnd::Failed,
        };
        self.has_exited_at_once =
            end == ServiceEnd::Succeeded && ended == Ended::Exited(0) && lasted < TIME_TO_DAEMONISE;

        let how = match (machine.stop_signal(), ended) {
            _ if has_lost_lease => "its lease was lost or revoked".to_owned(),
            (Some(number), _) if end.is_kill_after_early_stop() => {
                format!(
                    "stopped early by {}, and then killed",
                    signals::name(number)
                )
            }
            (Some(number), _) => format!("stopped by {}", signals::name(number)),
            (None, Ended::Exited(status)) => format!("exit {status}"),
            (None, Ended::Signaled(number)) => signals::name(number),
        };
        self.send_end(how, Uptime { lasted, end }.counts_as_up());
    }

    /// Notes that other processes have outlived the first one.
    pub(super) fn note_leftover_processes(&mut self) {
        self.has_leftovers = true;
    }

    /// Waits for the last report, and tells the user if the service seems to be a daemon. The
    /// `outcome` counts only if no end of a process was reported.
    pub(super) fn finish(mut self, outcome: &Outcome, mail: Option<&DailyMail>) {
        self.start_reporting();
        self.send_end(outcome.ending().as_str().to_owned(), false);
        self.done.recv_timeout(LAST_REPORT_TIMEOUT).ok();

        let has_stopped_leftovers = self.has_leftovers && self.plan.scope() == Scope::Tree;
        if self.has_exited_at_once && has_stopped_leftovers {
            let line = format!(
                "the service \"{}\" exited immediately and left processes behind, so dblock \
                 stopped them; a service must stay in the foreground",
                self.key
            );
            daily_mail::warn_once_a_day(mail, self.console, &line);
        }
    }

    fn send_end(&self, how: String, counts_as_up: bool) {
        self.ends.send(LastReport { how, counts_as_up }).ok();
    }
}

/// The side of the reporting thread.
struct Writer {
    endpoint: Arc<dyn Endpoint>,
    limits: Limits,
    store: Option<Box<dyn Backend>>,
    report: ServiceReport,
    console: Console,
    stopped_after: Arc<OnceLock<Duration>>,
    end: Receiver<LastReport>,
    _done: Sender<()>,
}

impl Writer {
    fn run(mut self, started_at: Tick) {
        // Later failures are silent. If they last, the service is reported as down.
        if let Err(error) = self.write() {
            warn(self.console, &error);
        }

        let mut next_at = started_at + MIN_UPTIME;
        let end = loop {
            match self.end.recv_timeout(next_at - clock::now()) {
                Ok(end) => break end,
                Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) => {
                    let now = clock::now();
                    next_at = now + MIN_UPTIME;
                    let stopped_after = self.stopped_after.get().copied();
                    self.report.is_proven =
                        counts_as_up_while_running(now - started_at, stopped_after);
                    self.write().ok();
                }
            }
        };

        self.report.is_proven = end.counts_as_up;
        self.report.end = Some(end.how);
        self.write().ok();
    }

    /// Tries twice, because a connection that has been idle may be broken.
    fn write(&mut self) -> Result<(), StoreError> {
        match self.write_once() {
            Err(error) if error.is_retryable() => self.write_once(),
            answer => answer,
        }
    }

    /// Keeps the connection only after a success. A new one follows a failover.
    fn write_once(&mut self) -> Result<(), StoreError> {
        let mut store = match self.store.take() {
            Some(store) => store,
            None => self.endpoint.open(self.limits),
        };
        let report = &self.report;
        store.amend(&report.grant.key, |rows, now| report.apply(rows, now))?;

        self.store = Some(store);
        self.report.is_first = false;
        Ok(())
    }
}

fn warn(console: Console, error: &dyn std::error::Error) {
    console.warn(&format_args!(
        "warning: cannot record that the service has started, so alerts about it may be wrong: {error}"
    ));
}
