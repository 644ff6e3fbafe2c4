//! A call of dblock that is under way.

use std::fs;
use std::path::PathBuf;
use std::process::Child;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal;

use super::dblock::{Call, Output};
use super::process::Process;
use super::{TOO_SLOW, cleanup, wait};

/// A running dblock. It is killed when the test ends, together with the job's processes that the
/// test knows of.
#[derive(Debug)]
pub(crate) struct Running {
    child: Child,
    process: Process,
    call: Option<Call>,
    began: Instant,
    job: Vec<Process>,
}

impl Running {
    /// Takes charge of a child that was just started.
    #[track_caller]
    pub(crate) fn new(child: Child, call: Call) -> Self {
        let began = Instant::now();
        cleanup::watch(&child);
        let pid = i32::try_from(child.id()).expect("a pid fits");
        // An unreaped child keeps its pid.
        let process = Process::of(pid).expect("the child is there");
        Self {
            child,
            process,
            call: Some(call),
            began,
            job: Vec::new(),
        }
    }

    fn call(&self) -> &Call {
        self.call
            .as_ref()
            .expect("the call has not been waited for")
    }

    /// Returns dblock's own process.
    pub(crate) fn process(&self) -> Process {
        self.process
    }

    /// Returns dblock's pid as the lock table stores it.
    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Sends a signal to dblock alone.
    #[track_caller]
    pub(crate) fn signal(&self, signal: Signal) {
        self.process.signal(signal);
    }

    /// Waits until standard output has `count` whole lines, and returns them.
    #[track_caller]
    pub(crate) fn lines(&mut self, count: usize) -> Vec<String> {
        let lines = wait::poll(wait::LIMIT, || {
            let text = self.call().scratch.written("stdout");
            let text = String::from_utf8_lossy(&text);
            if text.matches('\n').count() >= count {
                return Ok(text.lines().take(count).map(str::to_owned).collect());
            }
            Err(self.facts())
        });
        match lines {
            Ok(lines) => lines,
            Err(facts) if self.process.is_alive() => {
                panic!("{TOO_SLOW}: waited for {count} lines on standard output: {facts}")
            }
            // That is a wrong outcome, not a slow one.
            Err(facts) => panic!("ended without {count} lines on standard output: {facts}"),
        }
    }

    /// Waits for the first line that the script of [`Dblock::hold`](super::dblock::Dblock::hold)
    /// prints, and returns it.
    #[track_caller]
    pub(crate) fn first_line_of_script(&mut self) -> String {
        self.lines(2).remove(1)
    }

    /// Waits until the job has printed `count` pids, a line each, and returns the processes. The
    /// first is the job's first process.
    #[track_caller]
    pub(crate) fn processes(&mut self, count: usize) -> Vec<Process> {
        self.job = self
            .lines(count)
            .iter()
            .map(|line| Process::printed(line))
            .collect();
        self.job.clone()
    }

    /// Waits until the job has printed its pid, and returns it.
    #[track_caller]
    pub(crate) fn job(&mut self) -> Process {
        self.processes(1)[0]
    }

    /// Returns the targets of dblock's file descriptors.
    pub(crate) fn descriptors(&self) -> Vec<PathBuf> {
        let descriptors = fs::read_dir(format!("/proc/{}/fd", self.pid()));
        let entries = descriptors.into_iter().flatten().flatten();
        entries
            .filter_map(|entry| fs::read_link(entry.path()).ok())
            .collect()
    }

    /// Fails if dblock has ended.
    #[track_caller]
    pub(crate) fn assert_running(&self) {
        assert!(self.process.is_alive(), "ended too early: {}", self.facts());
    }

    /// Returns the details for a failure message.
    pub(crate) fn facts(&self) -> String {
        let life = if self.process.is_alive() {
            "is running"
        } else {
            "has ended"
        };
        format!(
            "{life} after {:?}: {}",
            self.began.elapsed(),
            self.call().facts()
        )
    }

    /// Waits for the end.
    #[track_caller]
    pub(crate) fn wait(self) -> Output {
        self.wait_within(wait::LIMIT)
    }

    /// Does the same for a call that pauses on purpose.
    #[track_caller]
    pub(crate) fn wait_within(mut self, limit: Duration) -> Output {
        // Collecting the facts at each probe would take processor time from the other tests.
        let ended = wait::poll(limit, || {
            let status = self.child.try_wait().expect("the child can be waited for");
            status.ok_or_else(String::new)
        });
        let Ok(status) = ended else {
            let facts = self.facts();
            panic!("{TOO_SLOW}: waited {limit:?} for dblock to end; at last: {facts}")
        };
        let took = self.began.elapsed();
        cleanup::forget(&self.child);
        let call = self.call.take().expect("the call has not been waited for");
        call.ended(status, took)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        if self.call.is_some() {
            self.process.destroy();
            self.child.wait().ok();
            cleanup::forget(&self.child);
        }
        for process in &self.job {
            process.destroy();
        }
    }
}
