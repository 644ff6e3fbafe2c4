//! Finds a request that does the job's work, but exits with 0 after an HTTP error. Only curl does that.

use super::cause::Cause;
use super::conditions::has_only_requests;
use super::curl::{has_option, ignored_errors};
use super::dry_run::{Rounds, failure_counts};
use super::main_program::innermost_pipelines;
use super::work::{may_be_job, role_without_condition};
use crate::crontab::judge::requests::names_file;
use crate::crontab::judge::roles::Role;
use crate::crontab::read::errexit::mark_errexit;
use crate::crontab::read::shell::{self, ShellToken, substitutions};
use crate::crontab::read::steps::{ShellStep, all_steps, is_among, shell_call};
use crate::crontab::read::syntax::{self, AndOr, Pipeline, span_of};

/// After other work, most requests may be pings, even if they send a log or save the answer. A ping
/// must not get `--fail`, or the finished job would run again.
pub(super) fn hidden_http_error(command: &[ShellToken]) -> Option<Cause> {
    let call = shell_call(command);
    let script = (call.as_ref()).and_then(|call| shell::tokens(&call.script.text));
    let tokens = script.as_deref().unwrap_or(command);
    // As in `output=$(JOB); curl -d "$output" URL`.
    let mut substituted = tokens.iter().flat_map(|word| substitutions(&word.text));
    let may_follow_job = substituted.any(|inner| all_steps(&inner).iter().any(may_be_job));
    let (mut list, steps) = (syntax::parse(tokens).unwrap_or_default(), all_steps(tokens));
    mark_errexit(&mut list, call.is_some_and(|it| it.has_errexit()));
    (0..steps.len()).find_map(|at| {
        let is_declared = steps
            .get(at + 1)
            .is_some_and(|next| next.is_one_of("true :"));
        let cause = ignored_errors(&steps[at]).filter(|_| !is_declared)?;
        let is_work = uploads_result(&list, &steps, at)
            || (!may_follow_job && is_first_work(&steps, at))
            || is_further_work(&list, &steps, at);
        is_work.then_some(cause)
    })
}

/// As in `JOB && curl -T FILE URL`, `set -e; JOB; curl -T FILE URL` and `JOB | curl -T - URL`.
fn uploads_result(script: &[AndOr<'_>], command: &[ShellStep], at: usize) -> bool {
    let (before, request) = (command[..at].last(), &command[at]);
    let start = request.words[0].span.start;
    let is_under_errexit =
        |it: &Pipeline<'_>| it.is_under_errexit && span_of(it.tokens).contains(&start);
    has_option(request.arguments(), "-T --upload-file")
        && (before.is_some_and(|step| is_among("&& |", &step.operator_after))
            || innermost_pipelines(script)
                .into_iter()
                .any(is_under_errexit))
}

/// As in `JOB; s=$?; curl URL/import.php || s=$?; exit $s`. Its author wants its failure to count.
fn is_further_work(script: &[AndOr<'_>], command: &[ShellStep], at: usize) -> bool {
    let request = &command[at];
    (request.arguments().any(names_file) || has_only_requests(command))
        && failure_counts(script, &request.words, Rounds::All)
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
