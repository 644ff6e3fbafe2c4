//! Learns the status of the steps that a job's script hides, such as `dump` in `dump | gzip`.
//!
//! The shell gets the script with each such step wrapped, so that a failure is appended to a file in
//! dblock's memory. The script must not be able to tell:
//!
//! - It opens the file through `/proc` for each note, so no descriptor is taken or inherited.
//! - A wrapper sets no variable, defines no function, and ends with the step's own status.
//! - A step stays in its shell process, and is never put before `||`, which would turn `set -e` off
//!   in a step that is a shell function.

use std::fs::File;
use std::io::Read as _;
use std::os::fd::AsRawFd as _;
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::unistd::getpid;

use super::spec::RunSpec;
use crate::config;
use crate::job::child::find_program;
use crate::job::outcome::{AcceptedStatuses, Outcome};
use crate::job::supervisor::Leftovers;
use crate::script::verdict::observed::{Observation, ObservedStep, StepShell};
use crate::system::processes::Ended;
use crate::system::shell;

const MINUTE: Duration = Duration::from_secs(60);

pub(super) struct Observer {
    /// The job's arguments, with the wrapped script.
    arguments: Vec<String>,
    steps: Vec<ObservedStep>,
    accepted: AcceptedStatuses,
    /// Gets a line for each failure: the step's number and its status.
    file: File,
    /// What has been read from the file.
    notes: String,
}

pub(super) struct FailedStep {
    pub name: String,
    pub status: u8,
}

impl Observer {
    /// Returns `None` if the job has to run unchanged. `period` is the time between its runs.
    pub(super) fn new(spec: &RunSpec, period: Duration) -> Option<Self> {
        // Otherwise a step in the background is killed, or ends after the run.
        if !matches!(spec.plan.leftovers, Leftovers::Wait) {
            return None;
        }

        let words = spec.command.iter().map(|word| word.to_str());
        let words: Vec<_> = words.collect::<Option<_>>()?;
        let Observation {
            position, steps, ..
        } = Observation::plan(&words, period <= MINUTE, &is_dash)?;
        if steps.is_empty() {
            return None;
        }

        let file = File::from(memfd_create("dblock-steps", MFdFlags::MFD_CLOEXEC).ok()?);
        let path = format!("/proc/{}/fd/{}", getpid(), file.as_raw_fd());
        let mut arguments: Vec<_> = words[1..].iter().map(|&word| word.to_owned()).collect();
        arguments[position - 1] = wrap_steps(words[position], &steps, &path);

        Some(Self {
            arguments,
            steps,
            accepted: spec.plan.accepted,
            file,
            notes: String::new(),
        })
    }

    pub(super) fn arguments(&self) -> Vec<String> {
        self.arguments.clone()
    }

    /// Returns the first failure that counts. Call this when the job's last process has ended.
    pub(super) fn first_failure(&mut self) -> Option<FailedStep> {
        self.file.read_to_string(&mut self.notes).ok();
        self.notes.lines().find_map(|note| self.failure_in(note))
    }

    fn failure_in(&self, note: &str) -> Option<FailedStep> {
        let (number, status) = note.split_once(' ')?;
        let step = self.steps.get(number.parse::<usize>().ok()?)?;
        let status: u8 = status.parse().ok()?;

        let is_accepted = self
            .accepted
            .is_success(&Outcome::Ended(Ended::Exited(status)));
        if is_accepted || step.harmless_statuses.contains(&status.into()) {
            return None;
        }
        Some(FailedStep {
            name: step.name.clone(),
            status,
        })
    }
}

fn is_dash(name: &str) -> bool {
    find_program(name.as_ref(), config::search_path().as_deref())
        .is_some_and(|file| shell::is_dash(&file))
}

fn wrap_steps(script: &str, steps: &[ObservedStep], path: &str) -> String {
    let mut wrapped = script.to_owned();
    for (number, step) in steps.iter().enumerate().rev() {
        let wrapper = wrap_step(&script[step.span.clone()], number, step.shell, path);
        wrapped.replace_range(step.span.clone(), &wrapper);
    }
    wrapped
}

fn wrap_step(step: &str, number: usize, shell: StepShell, path: &str) -> String {
    // The shell expands each `$?` before `eval` runs anything. `2>/dev/null` hides the wrapper from
    // `set -x`, and `&& :` keeps it clear of `set -e`.
    let note_after = |preparation: &str| {
        format!(
            "{{ eval \"{preparation}case $? in 0) ;; *) echo {number} $? >>{path} || :; \
             (exit $?) && :;; esac\"; }} 2>/dev/null"
        )
    };
    let note = note_after("");
    let trap = format!("{{ trap '{note}' EXIT; }} 2>/dev/null");

    match shell {
        StepShell::Continues => format!("{{ {step}; {note}; }}"),
        StepShell::Own => format!("{{ {trap}; {step}; }}"),
        StepShell::SharedWithErrexit => {
            format!("{{ {trap}; {step}; {}; }}", note_after("trap - EXIT; "))
        }
    }
}
