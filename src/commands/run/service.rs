//! Tells the store whether a service is up.
//!
//! The reports have a thread and a connection of their own, so a write that hangs cannot delay a
//! renewal or a kill.

use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::thread;
use std::time::Duration;

use crate::config::Settings;
use crate::job::outcome::{JobLease, Outcome};
use crate::job::supervisor::Supervisor;
use crate::lock::Grant;
use crate::output::Console;
use crate::records::{PROVEN, ServiceReport};
use crate::store::{Endpoint, Limits, Store, StoreError};
use crate::system::clock::{self, Tick};
use crate::system::processes::Ended;
use crate::system::signals;

/// How long dblock delays its exit for the last report. A service that crashes at once has to be
/// declared all the same.
const LAST_REPORT: Duration = Duration::from_secs(5);

/// The main thread's side. It never waits until the lease has ended.
pub(super) struct ServiceReporter {
    /// The writer, until the service's first process has started.
    writer: Option<Writer>,
    ends: Sender<End>,
    /// Disconnects when the writer is done.
    done: Receiver<()>,
}

/// The end of the service's first process.
struct End {
    at: Tick,
    how: String,
    has_lost_lease: bool,
}

impl ServiceReporter {
    pub(super) fn new(settings: &Settings, grant: Grant, host: String, console: Console) -> Self {
        let (ends, end) = mpsc::channel();
        let (done_sender, done) = mpsc::channel();
        let writer = Writer {
            endpoint: Arc::clone(&settings.endpoint),
            limits: Limits {
                idle: PROVEN,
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
            end,
            _done: done_sender,
        };

        Self {
            writer: Some(writer),
            ends,
            done,
        }
    }

    /// Begins the reports, unless they have begun.
    pub(super) fn started(&mut self) {
        let Some(writer) = self.writer.take() else {
            return;
        };

        let console = writer.console;
        let started_at = clock::now();
        let spawned = thread::Builder::new()
            .name("service".into())
            .spawn(move || writer.run(started_at));
        if let Err(error) = spawned {
            warn(console, &error);
        }
    }

    /// Reports the end of the first process. Its children may hold the lease for much longer.
    pub(super) fn ended(&self, ended: Ended, machine: &Supervisor) {
        let has_lost_lease = matches!(machine.standing(), JobLease::Lost);
        let how = match (machine.stop_signal(), ended) {
            _ if has_lost_lease => "its lease was lost or revoked".to_owned(),
            (Some(number), _) => format!("stopped by {}", signals::name(number)),
            (None, Ended::Exited(status)) => format!("exit {status}"),
            (None, Ended::Signaled(number)) => signals::name(number),
        };
        self.send_end(how, has_lost_lease);
    }

    /// Waits for the last report. The `outcome` counts only if no end of a process was reported.
    pub(super) fn finish(mut self, outcome: &Outcome) {
        self.started();
        self.send_end(outcome.ending().as_str().to_owned(), true);
        self.done.recv_timeout(LAST_REPORT).ok();
    }

    fn send_end(&self, how: String, has_lost_lease: bool) {
        let end = End {
            at: clock::now(),
            how,
            has_lost_lease,
        };
        self.ends.send(end).ok();
    }
}

/// The side of the reporting thread.
struct Writer {
    endpoint: Arc<dyn Endpoint>,
    limits: Limits,
    store: Option<Box<dyn Store>>,
    report: ServiceReport,
    console: Console,
    end: Receiver<End>,
    _done: Sender<()>,
}

impl Writer {
    fn run(mut self, started_at: Tick) {
        // Later failures are silent. If they last, the service is reported as down.
        if let Err(error) = self.write() {
            warn(self.console, &error);
        }

        let mut next_at = started_at + PROVEN;
        let end = loop {
            match self.end.recv_timeout(next_at - clock::now()) {
                Ok(end) => break end,
                Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) => {
                    next_at = clock::now() + PROVEN;
                    self.report.is_proven = true;
                    self.write().ok();
                }
            }
        };

        self.report.is_proven = end.at - started_at >= PROVEN && !end.has_lost_lease;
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
        store.amend(&report.grant.key, &|rows, now| report.apply(rows, now))?;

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
