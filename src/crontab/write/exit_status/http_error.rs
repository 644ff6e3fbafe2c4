//! Finds the requests that do the job's work, but exit with 0 after an HTTP error. Only curl does that.

use super::unclear::may_be_job;
use crate::crontab::judge::roles::{Role, role_of_step, value_of_option};
use crate::crontab::read::steps::ShellStep;

/// With these options, curl fails by itself, may be told to in a file, or prints the code for a test.
const SETTLING_OPTIONS: &str = "-f --fail --fail-with-body -K --config -w --write-out";

pub(super) fn ignores_http_errors(step: &ShellStep) -> bool {
    let words = Vec::from_iter(step.arguments());
    let Some((_, earlier)) = words.split_last() else {
        return false;
    };
    let may_be_options = |word: &&str| word.starts_with('$');
    let settles = |word: &&str| value_of_option(SETTLING_OPTIONS, word, "").is_some();
    step.is_one_of("curl")
        && !words.iter().any(settles)
        && !words.iter().copied().any(is_url_of_other_protocol)
        && !earlier.iter().any(may_be_options)
}

fn is_url_of_other_protocol(word: &str) -> bool {
    word.split_once("://").is_some_and(|(scheme, _)| {
        scheme.chars().all(|it| it.is_ascii_alphabetic()) && !scheme.starts_with("http")
    })
}

/// Returns whether a request is the job because its `script` has no other. Any later one may be a ping.
pub(super) fn is_only_work(request: &ShellStep, script: &[ShellStep]) -> bool {
    let first = script
        .iter()
        .find(|step| role_of_step(step, false) == Role::Ping);
    !script.iter().any(may_be_job)
        && first.is_some_and(|it| it.words[0].span == request.words[0].span)
}
