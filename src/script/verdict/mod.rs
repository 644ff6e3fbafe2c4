//! Whether a script has worked. There is one rule: a working step that fails, fails the run, unless
//! the script has dealt with that failure.
//!
//! Nothing here guesses from a program's directory or from a word in its name. `roles.rs` does, but
//! only for advice.
//!
//! **These rules are frozen.** A script's text cannot show what its author meant, so a rule that spares one
//! healthy script tends to hide the failure of another, and any change turns some jobs red or green at an upgrade.
//! A script that is misjudged can say what it means, with `|| true` or `|| exit`.
//!
//! | file | contents |
//! |---|---|
//! | `work.rs` | what is a working step |
//! | `outline.rs` | the steps of one script |
//! | `fate.rs` | whether a status reaches the script's end, a branch that deals with it, or nothing |
//! | `branches.rs` | what a script does after `||`, or after a test of the status |
//! | `loops.rs` | what makes a loop go on, and whether it is a retry |
//! | `search/` | follows each step's status, and wraps the step if that is lost |
//! | `wrapper.rs` | the shell code that takes notes |
//! | `notes.rs` | the verdict that follows from those notes |

mod branches;
mod fate;
mod loops;
mod notes;
mod outline;
mod search;
#[cfg(test)]
mod tests;
mod work;
mod wrapper;

use self::notes::ObservedStep;
use self::search::Search;
use super::obstacle::Obstacle;
use super::shell::ShellToken;
use super::steps::is_among;
use super::words::FILTERS;

pub(crate) use self::fate::Gap;
pub(crate) use self::notes::{FailedStep, Failure, HiddenFailure};
pub(crate) use self::search::{BlindSpot, Setting};
pub(super) use self::work::{Kind, kind_of_command};

/// Linux refuses an argument of 128 KiB. The rest is room for the path of the notes.
const WRAPPED_BYTES_MAX: usize = 100 << 10;

/// How a run learns of the failures that its job's script hides.
pub(crate) struct Observation {
    /// The script's position among the job's words.
    pub position: usize,
    script: String,
    steps: Vec<ObservedStep>,
}

impl Observation {
    /// Returns `None` if the job has to run unchanged, or may as well.
    pub(crate) fn plan(words: &[&str], setting: &Setting<'_>) -> Option<Self> {
        let mut search = Search::new(setting);
        let (position, script) = search.visit_job(&as_tokens(words), true)?;
        if script.len() > WRAPPED_BYTES_MAX {
            return None;
        }

        Some(Self {
            position,
            script,
            steps: search.steps,
        })
    }

    /// Returns the script with its wrappers, which append their notes to the file at `path`.
    pub(crate) fn wrapped_script(&self, path: &str) -> String {
        self.script.replace(wrapper::PATH, path)
    }

    /// Returns the first failure that counts, or else the first that only warns, given all that the
    /// wrappers have written.
    pub(crate) fn first_failure(&self, notes: &str) -> Option<HiddenFailure> {
        notes::first_failure(&self.steps, notes)
    }
}

/// Returns the parts of a job's script that [`Observation::plan`] leaves out, and why.
pub(crate) fn find_blind_spots(words: &[&str], setting: &Setting<'_>) -> Vec<BlindSpot> {
    let mut search = Search::new(setting);
    match search.visit_job(&as_tokens(words), true) {
        Some((_, script)) if script.len() > WRAPPED_BYTES_MAX => {
            vec![BlindSpot::Script(Obstacle::TooLong)]
        }
        _ => search.blind_spots,
    }
}

/// Returns the gravest way in which a failure of a job can go unnoticed, although its script has
/// not waived it. `is_observed` says whether the run's options let dblock observe anything.
pub(crate) fn find_gap(words: &[&str], setting: &Setting<'_>, is_observed: bool) -> Option<Gap> {
    let mut search = Search::new(setting);
    search.visit_job(&as_tokens(words), is_observed);
    search.gaps.into_iter().min()
}

/// Returns whether `--success-exit STATUS` is sure to excuse a failed step of this command.
pub(crate) fn can_be_accepted(step: &str, status: u8, command: &str) -> bool {
    let may_end_in_filter = FILTERS.iter().any(|filter| command.contains(filter));
    let is_meant_for_filter = status == 1 && may_end_in_filter;
    !is_among(work::PREREQUISITES, step) && !is_meant_for_filter
}

/// Returns whether a step's status counts only because it has made the script skip work.
pub(crate) fn has_only_skipped_work(step: &str, status: u8) -> bool {
    status == 1 && is_among(work::TARS, step)
}

fn as_tokens(words: &[&str]) -> Vec<ShellToken> {
    words.iter().copied().map(ShellToken::from_word).collect()
}
