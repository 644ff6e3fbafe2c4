//! Learns the status of the steps that a job's script hides, such as `dump` in `dump | gzip`.
//!
//! The shell gets the script as `script/verdict/` has wrapped it. The wrappers append their notes to
//! a file in dblock's memory, which they open through `/proc`.

use std::fs::File;
use std::io::Read as _;
use std::os::fd::AsRawFd as _;
use std::time::Duration;

use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::unistd::getpid;

use super::spec::RunSpec;
use crate::config;
use crate::job::child::find_program;
use crate::job::outcome::Outcome;
use crate::job::supervisor::Leftovers;
use crate::script::verdict::{self, BlindSpot, HiddenFailure, Observation, Setting};
use crate::system::processes::Ended;
use crate::system::shell;

const MINUTE: Duration = Duration::from_secs(60);

pub(super) struct Observer {
    /// The job's arguments, with the wrapped script.
    arguments: Vec<String>,
    observation: Observation,
    file: File,
    /// What has been read from the file.
    notes: String,
}

impl Observer {
    /// Returns `None` if the job has to run unchanged. `period` is the time between its runs.
    pub(super) fn new(spec: &RunSpec, period: Duration) -> Option<Self> {
        if obstacle_outside_script(spec).is_some() {
            return None;
        }
        let observation = analyse(spec, period, Observation::plan)?;

        let file = File::from(memfd_create("dblock-steps", MFdFlags::MFD_CLOEXEC).ok()?);
        let path = format!("/proc/{}/fd/{}", getpid(), file.as_raw_fd());
        let mut arguments: Vec<_> = spec.command[1..]
            .iter()
            .map(|word| word.to_string_lossy().into_owned())
            .collect();
        arguments[observation.position - 1] = observation.wrapped_script(&path);

        Some(Self {
            arguments,
            observation,
            file,
            notes: String::new(),
        })
    }

    pub(super) fn arguments(&self) -> Vec<String> {
        self.arguments.clone()
    }

    /// Returns the first failure that counts. Call this when the job's last process has ended.
    pub(super) fn first_failure(&mut self) -> Option<HiddenFailure> {
        self.file.read_to_string(&mut self.notes).ok();
        self.observation.first_failure(&self.notes)
    }
}

/// Returns a sentence for `--verbose` about each part of the job's script that is not observed.
pub(super) fn describe_blind_spots(spec: &RunSpec, period: Duration) -> Vec<String> {
    let explain = |script: &str, reason: &str| {
        format!("cannot observe {script}, because {reason}; only its own exit status counts")
    };
    if let Some(reason) = obstacle_outside_script(spec)
        && analyse(spec, period, Observation::plan).is_some()
    {
        return vec![explain("the script", reason)];
    }

    let spots = analyse(spec, period, verdict::find_blind_spots);
    let describe = |spot| match spot {
        BlindSpot::Script(obstacle) => explain("the script", obstacle.reason()),
        BlindSpot::InnerScript(obstacle) => explain("a nested script", obstacle.reason()),
        BlindSpot::AfterSetPlusE => "not observing the script's steps after 'set +e'".to_owned(),
        BlindSpot::Leftover => {
            "not observing the script's steps in the background, because --leftovers is 'leave'"
                .to_owned()
        }
    };
    spots.into_iter().map(describe).collect()
}

/// Returns why the job has to run unchanged, whatever its script does.
fn obstacle_outside_script(spec: &RunSpec) -> Option<&'static str> {
    let allows_observation = match spec.plan.leftovers {
        Leftovers::Wait => true,
        // A dispatcher such as Magento's leaves its queue consumers behind, but does its work in the foreground.
        Leftovers::Leave => may_overlap(spec),
        Leftovers::Kill(_) => false,
    };
    if !allows_observation {
        // A step in the background is killed, or ends after the run.
        Some("--leftovers is not 'wait'")
    } else if spec.command.iter().any(|word| word.to_str().is_none()) {
        Some("the command has a byte that is not UTF-8")
    } else {
        None
    }
}

/// Returns what `analysis` makes of the job's words.
fn analyse<T>(spec: &RunSpec, period: Duration, analysis: fn(&[&str], &Setting<'_>) -> T) -> T {
    let texts: Vec<_> = spec
        .command
        .iter()
        .map(|word| word.to_string_lossy())
        .collect();
    let words: Vec<_> = texts.iter().map(|text| &**text).collect();
    let accepted: Vec<_> = (1..=u8::MAX)
        .filter(|&status| (spec.plan.accepted).contains(&Outcome::Ended(Ended::Exited(status))))
        .collect();
    let setting = Setting {
        is_minutely: period <= MINUTE,
        may_overlap: may_overlap(spec),
        leaves_leftovers: matches!(spec.plan.leftovers, Leftovers::Leave),
        runs_once: spec.plan.runs_once && !spec.is_scheduled(),
        accepted: &accepted,
        login_shell: &config::login_shell(),
        is_dash: &is_dash,
    };

    analysis(&words, &setting)
}

fn may_overlap(spec: &RunSpec) -> bool {
    spec.is_scheduled() && spec.claim.terms.is_shared()
}

fn is_dash(name: &str) -> bool {
    find_program(name.as_ref(), config::search_path().as_deref())
        .is_some_and(|file| shell::is_dash(&file))
}
