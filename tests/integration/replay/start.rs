//! One start of dblock in a replay, with its job or its notifications.

use std::fs;
use std::path::PathBuf;

use jiff::Timestamp;
use nix::sys::signal::Signal;
use serde_json::{Deserializer, Value};

use super::script::{Call, Fact, JobBehaviour, JobEnd, Script};
use crate::support::process::Process;
use crate::support::running::Running;

/// The status of a `dblock run` that has not found its command.
const NOT_FOUND: u8 = 127;

pub(super) struct Start {
    pub(super) host: usize,
    pub(super) dblock: Running,
    called_at: i64,
    /// Only a `dblock run` has one.
    key: Option<String>,
    record: PathBuf,
    job: Option<RunningJob>,
}

struct RunningJob {
    process: Process,
    began: i64,
    /// Its `DBLOCK_DUE`.
    due: Option<i64>,
    behaviour: JobBehaviour,
    end: JobEnd,
}

impl Start {
    pub(super) fn new(call: &Call, now: i64, dblock: Running, record: PathBuf) -> Self {
        let key = call.words.iter().skip_while(|word| *word != "--key").nth(1);
        Self {
            host: call.host,
            dblock,
            called_at: now,
            key: key.cloned(),
            record,
            job: None,
        }
    }

    /// Notices that the job has begun or was stopped, and returns whether either is new.
    pub(super) fn watch_job(
        &mut self,
        now: i64,
        next_fate: impl FnOnce(&str) -> JobBehaviour,
    ) -> bool {
        if let Some(job) = &mut self.job {
            let was_stopped = job.end == JobEnd::Running && !job.process.is_alive();
            if was_stopped {
                job.end = JobEnd::Stopped;
            }
            return was_stopped;
        }
        let (Some(key), Ok(line)) = (&self.key, fs::read_to_string(&self.record)) else {
            return false;
        };
        let (pid, due) = line.split_once(' ').expect("a pid and a due time");
        self.job = Some(RunningJob {
            process: Process::printed(pid),
            began: now,
            due: due.trim().parse().ok().map(Timestamp::as_millisecond),
            behaviour: next_fate(key),
            end: JobEnd::Running,
        });
        true
    }

    fn running_job(&self) -> Option<&RunningJob> {
        self.job.as_ref().filter(|job| job.end == JobEnd::Running)
    }

    pub(super) fn job_began_at(&self) -> Option<i64> {
        Some(self.running_job()?.began)
    }

    pub(super) fn job_ends_at(&self) -> Option<i64> {
        let job = self.running_job()?;
        match job.behaviour {
            JobBehaviour::Succeeds { after } | JobBehaviour::Fails { after } => {
                Some(job.began + after)
            }
            JobBehaviour::Lasts => None,
        }
    }

    /// Makes the job exit as its behaviour says.
    pub(super) fn end_job(&mut self) {
        let job = self.job.as_mut().expect("a job");
        let (signal, end) = match job.behaviour {
            JobBehaviour::Succeeds { .. } => (Signal::SIGUSR1, JobEnd::Succeeded),
            JobBehaviour::Fails { .. } | JobBehaviour::Lasts => (Signal::SIGUSR2, JobEnd::Failed),
        };
        job.process.signal(signal);
        job.end = end;
    }

    /// Ends the start as a crash of its host does.
    pub(super) fn crash(mut self, script: &Script) -> Vec<(i64, Fact)> {
        if let Some(job) = self.job.as_mut().filter(|job| job.end == JobEnd::Running) {
            job.end = JobEnd::Stopped;
        }
        self.finish(script)
    }

    /// Returns what the start has done. If dblock is still running, it is killed.
    pub(super) fn finish(self, script: &Script) -> Vec<(i64, Fact)> {
        let status = if self.dblock.process().is_alive() {
            drop(self.dblock);
            None
        } else {
            self.dblock.wait().exit_status().code()
        };
        let status = status.map(|code| u8::try_from(code).expect("a status"));
        let latest_due = script.due_at(self.called_at);
        let Some(key) = self.key else {
            let messages = fs::read(&self.record).unwrap_or_default();
            return Vec::from_iter(notifications(&messages).map(|fact| (latest_due, fact)));
        };
        let (stated_due, end) = match self.job {
            Some(job) => (job.due.filter(|_| script.jobs[&key].has_calendar), job.end),
            None if status == Some(NOT_FOUND) => (None, JobEnd::NotExecuted),
            None => return Vec::new(),
        };
        let due = stated_due.unwrap_or(latest_due);
        vec![(due, Fact::Run { key, end, status })]
    }
}

fn notifications(messages: &[u8]) -> impl Iterator<Item = Fact> {
    let changes = Deserializer::from_slice(messages)
        .into_iter()
        .flat_map(|message| {
            let message: Value = message.expect("JSON");
            message["changes"].as_array().expect("changes").clone()
        });
    changes.map(|change| {
        let text = |name| change[name].as_str().map(str::to_owned);
        Fact::Notification {
            event: text("event").expect("an event"),
            key: text("key"),
            severity: text("severity").expect("a severity"),
        }
    })
}
