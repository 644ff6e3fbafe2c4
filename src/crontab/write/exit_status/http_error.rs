//! Finds a request that does the job's work, but exits with 0 after an HTTP error. Only curl does that.

use super::cause::Cause;
use super::conditions::{has_only_requests, may_be_job, role_without_condition};
use super::unclear::is_url;
use crate::crontab::judge::roles::{Role, names_file, value_of_option};
use crate::crontab::read::shell::{self, ShellToken, substitutions};
use crate::crontab::read::steps::{ShellStep, is_among, shell_call, steps};

const FAIL_OPTIONS: &str = "-f --fail --fail-with-body";

/// With these options, curl may be told to fail in a file, or prints the code for a test.
const SETTLING_OPTIONS: &str = "-K --config -w --write-out";

/// The value of these options may be a URL that curl does not request.
const OPTIONS_WITH_URL: &str =
    "-d --data --data-binary --data-raw --doh-url -e --referer -x --proxy --preproxy";

/// After other work, any request but an upload may be a ping, even if it sends a log or saves the answer. A ping
/// must not get `--fail`, or the finished job would run again.
pub(super) fn hidden_http_error(command: &[ShellToken]) -> Option<Cause> {
    let script = shell_call(command).and_then(|call| shell::tokens(&call.script.text));
    let tokens = script.as_deref().unwrap_or(command);
    // As in `output=$(JOB); curl -d "$output" URL`.
    let mut substituted = tokens.iter().flat_map(|word| substitutions(&word.text));
    let may_follow_job = substituted.any(|inner| steps(&inner).iter().any(may_be_job));
    let steps = steps(tokens);
    (0..steps.len()).find_map(|at| {
        let is_declared = steps
            .get(at + 1)
            .is_some_and(|next| next.is_one_of("true :"));
        let is_work = uploads_result(&steps, at) || (!may_follow_job && is_first_work(&steps, at));
        ignored_errors(&steps[at]).filter(|_| is_work && !is_declared)
    })
}

/// As in `JOB && curl -T FILE URL` and `JOB | curl -T - URL`.
fn uploads_result(command: &[ShellStep], at: usize) -> bool {
    let before = command[..at].last();
    has_option(&command[at], "-T --upload-file")
        && before.is_some_and(|step| is_among("&& |", &step.operator_after))
}

fn ignored_errors(step: &ShellStep) -> Option<Cause> {
    let words = Vec::from_iter(step.arguments());
    // As in `curl $OPTIONS URL`.
    let has_unknown_options = matches!(&words[..], [first, _, ..] if first.starts_with('$'));
    if !step.is_one_of("curl") || has_option(step, SETTLING_OPTIONS) || has_unknown_options {
        return None;
    }
    let urls = requested_urls(&words);
    let has_several_urls = urls.len() > 1
        || (urls.iter().any(|url| is_pattern(url)) && !has_option(step, "-g --globoff"));
    if !has_option(step, FAIL_OPTIONS) && !words.into_iter().any(is_url_of_other_protocol) {
        Some(Cause::HttpError)
    } else {
        (has_several_urls && !has_option(step, "--fail-early")).then_some(Cause::SeveralUrls)
    }
}

fn requested_urls<'a>(arguments: &[&'a str]) -> Vec<&'a str> {
    let is_value = |at: usize| {
        let option = arguments[..at].last();
        option.is_some_and(|it| value_of_option(OPTIONS_WITH_URL, it, "") == Some(""))
    };
    let urls = (0..arguments.len()).filter(|at| is_url(arguments[*at]) && !is_value(*at));
    Vec::from_iter(urls.map(|at| arguments[at]))
}

/// Returns whether curl makes several URLs of one, as it does with `{a,b}` and `[1-9]`.
fn is_pattern(url: &str) -> bool {
    let has_group = |opening, closing, separator| {
        let mut groups = url
            .split(opening)
            .skip(1)
            .filter_map(|it| it.split_once(closing));
        groups.any(|(group, _)| group.contains(separator))
    };
    has_group('{', '}', ',') || has_group('[', ']', '-')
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
