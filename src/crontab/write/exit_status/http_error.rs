//! Finds a request that does the job's work, but exits with 0 after an HTTP error. Only curl does that.

use super::conditions::{has_only_requests, may_be_job, role_without_condition};
use crate::crontab::judge::roles::{Role, names_file, value_of_option};
use crate::crontab::read::shell::{self, ShellToken, substitutions};
use crate::crontab::read::steps::{ShellStep, is_among, shell_call, steps};

/// With these options, curl fails by itself, may be told to in a file, or prints the code for a test.
const SETTLING_OPTIONS: &str = "-f --fail --fail-with-body -K --config -w --write-out";

/// After other work, any request but an upload may be a ping, even if it sends a log or saves the answer. A ping
/// must not get `--fail`, or the finished job would run again.
pub(super) fn hides_http_error(command: &[ShellToken]) -> bool {
    let script = shell_call(command).and_then(|call| shell::tokens(&call.script.text));
    let tokens = script.as_deref().unwrap_or(command);
    // As in `output=$(JOB); curl -d "$output" URL`.
    let mut substituted = tokens.iter().flat_map(|word| substitutions(&word.text));
    let may_follow_job = substituted.any(|inner| steps(&inner).iter().any(may_be_job));
    let steps = steps(tokens);
    (0..steps.len()).any(|at| {
        let is_declared = steps
            .get(at + 1)
            .is_some_and(|next| next.is_one_of("true :"));
        ignores_http_errors(&steps[at])
            && !is_declared
            && (uploads_result(&steps, at) || (!may_follow_job && is_first_work(&steps, at)))
    })
}

/// As in `JOB && curl -T FILE URL` and `JOB | curl -T - URL`.
fn uploads_result(command: &[ShellStep], at: usize) -> bool {
    let before = command[..at].last();
    has_option(&command[at], "-T --upload-file")
        && before.is_some_and(|step| is_among("&& |", &step.operator_after))
}

fn ignores_http_errors(step: &ShellStep) -> bool {
    let words = Vec::from_iter(step.arguments());
    // As in `curl $OPTIONS URL`.
    let has_unknown_options = matches!(&words[..], [first, _, ..] if first.starts_with('$'));
    step.is_one_of("curl")
        && !has_option(step, SETTLING_OPTIONS)
        && !has_unknown_options
        && !words.into_iter().any(is_url_of_other_protocol)
}

fn is_first_work(command: &[ShellStep], at: usize) -> bool {
    let request = &command[at];
    let is_first = (command[..at].iter())
        .all(|step| !may_be_job(step) && role_without_condition(step) != Role::Ping);
    let feeds_work = request.operator_after == "|" && command[at + 1..].iter().any(may_be_job);
    let is_more_than_a_ping = has_only_requests(command)
        || feeds_work
        || may_be_job(request)
        || request.arguments().any(names_file);
    is_first && is_more_than_a_ping
}

fn has_option(request: &ShellStep, options: &str) -> bool {
    let mut words = request.arguments();
    words.any(|word| value_of_option(options, word, "").is_some())
}

fn is_url_of_other_protocol(word: &str) -> bool {
    word.split_once("://").is_some_and(|(scheme, _)| {
        scheme.chars().all(|it| it.is_ascii_alphabetic()) && !scheme.starts_with("http")
    })
}
