//! The five shapes of a command whose exit status is not that of its job.
//!
//! The list is closed. These cover what real crontabs have, and any other form gets no remark.

use crate::crontab::check::scripts::{Script, commands, has_work, starts_one_of};
use crate::crontab::judge::requests::values_of_option;
use crate::crontab::judge::roles::{Role, does_work, is_test, requests_host_role, role_of_step};
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::steps::{ShellStep, is_among, parse_shell_call, parse_steps};
use crate::crontab::read::syntax::{AndOr, CommandKind, Pipeline};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Rule {
    Background,
    Pipe,
    LaterCommand,
    Ping,
    CurlWithoutFail,
}

/// Returns the first rule that applies to a script.
pub(super) fn broken_rule(script: Script<'_>, is_dash: bool) -> Option<Rule> {
    if runs_in_background(script, is_dash) {
        Some(Rule::Background)
    } else if has_pipe_after_job(script) {
        Some(Rule::Pipe)
    } else if has_command_after_job(script) {
        Some(Rule::LaterCommand)
    } else if ends_in_ping(script) {
        Some(Rule::Ping)
    } else if is_curl_without_fail(script) {
        Some(Rule::CurlWithoutFail)
    } else {
        None
    }
}

/// `job &`, or `job &>file`, which means the same to dash.
fn runs_in_background(script: Script<'_>, is_dash: bool) -> bool {
    if script.steps().any(|step| step.is_one_of("wait")) {
        return false;
    }

    script.list.iter().any(|and_or| {
        let is_detached =
            and_or.is_in_background || (is_dash && and_or.tokens.iter().any(redirects_as_in_bash));
        is_detached && has_work(and_or.tokens)
    })
}

pub(super) fn redirects_as_in_bash(token: &ShellToken) -> bool {
    token.kind == TokenKind::Redirection && token.text.starts_with('&')
}

/// `job | gzip`, but not a test such as `ps | grep name || job`.
fn has_pipe_after_job(script: Script<'_>) -> bool {
    if script.has_pipefail || has_exit_containing(script, "PIPESTATUS") {
        return false;
    }

    parts_whose_failure_counts(script).any(|and_or| {
        let Some((last, earlier)) = and_or.pipelines.split_last() else {
            return false;
        };
        hides_status_of_work(last)
            || earlier
                .iter()
                .any(|pipeline| hides_status_of_work(pipeline) && !ends_in_test(pipeline))
    })
}

/// Returns whether a pipeline does work before its last command, whose status alone counts.
fn hides_status_of_work(pipeline: &Pipeline<'_>) -> bool {
    pipeline
        .commands
        .iter()
        .rev()
        .skip(1)
        .any(|command| has_work(command.tokens))
}

/// `job; date`, `job || echo failed`, or a loop.
fn has_command_after_job(script: Script<'_>) -> bool {
    let Some(last) = script.list.last() else {
        return false;
    };
    if has_exit_containing(script, "$") {
        return false;
    }

    let rank_of_last = likeliest_role(last);
    let mut unguarded = parts_whose_failure_counts(script)
        .filter(|part| !part.is_in_background && !starts_one_of(part.tokens, "exit false"));
    unguarded.any(|and_or| {
        // In `rm -f old; /opt/job`, the job is the last command.
        let is_followed = !std::ptr::eq(and_or, last)
            && has_work(and_or.tokens)
            && likeliest_role(and_or) >= rank_of_last;
        has_failure_handler(and_or)
            || (!script.has_errexit && (is_followed || has_loop_ignoring_failure(and_or)))
    })
}

/// `job && curl URL`
fn ends_in_ping(script: Script<'_>) -> bool {
    let Some([earlier @ .., last]) = script.list.last().map(|and_or| &and_or.pipelines[..]) else {
        return false;
    };

    let is_ping =
        matches!(&parse_steps(last.tokens)[..], [only] if role_of_step(only) == Role::Ping);
    let mut earlier_steps = earlier
        .iter()
        .flat_map(|pipeline| parse_steps(pipeline.tokens));
    let follows_job = !last.runs_on_failure
        && earlier_steps.any(|step| does_work(&step) && !requests_host_role(&step));
    is_ping && follows_job && !script.is_failure_ignored
}

/// `curl URL`, which exits with 0 after an HTTP error.
fn is_curl_without_fail(script: Script<'_>) -> bool {
    let Some((and_or, command)) = script.first_working_command() else {
        return false;
    };

    let is_program =
        matches!(command.kind, CommandKind::Simple) && parse_shell_call(command.tokens).is_none();
    is_program
        && script.failure_is_not_ignored(and_or)
        && parse_steps(command.tokens)
            .iter()
            .any(is_curl_ignoring_http_errors)
        && !has_job_besides_curl(script)
}

fn is_curl_ignoring_http_errors(step: &ShellStep) -> bool {
    let mut options = values_of_option(step, "-f --fail --fail-with-body -K --config");
    step.is_one_of("curl") && options.next().is_none()
}

/// In `curl URL/start; /opt/job`, curl is not the job.
fn has_job_besides_curl(script: Script<'_>) -> bool {
    script
        .steps()
        .any(|step| !step.is_one_of("curl") && role_of_step(&step) == Role::Job)
}

/// Returns the parts of a script whose failures are meant to count.
fn parts_whose_failure_counts(script: Script<'_>) -> impl Iterator<Item = &AndOr<'_>> {
    script
        .list
        .iter()
        .filter(move |and_or| script.failure_is_not_ignored(and_or))
}

/// Returns whether a script has an `exit` with this text in its argument.
fn has_exit_containing(script: Script<'_>, text: &str) -> bool {
    script
        .steps()
        .filter(|step| step.is_one_of("exit"))
        .any(|exit| exit.arguments().any(|word| word.contains(text)))
}

/// Returns how likely a part of a script is to have the job.
fn likeliest_role(and_or: &AndOr<'_>) -> Option<Role> {
    parse_steps(and_or.tokens).iter().map(role_of_step).max()
}

fn ends_in_test(pipeline: &Pipeline<'_>) -> bool {
    parse_steps(pipeline.tokens).last().is_some_and(is_test)
}

/// Returns whether an `||` follows some work.
fn has_failure_handler(and_or: &AndOr<'_>) -> bool {
    let from_work = and_or
        .pipelines
        .iter()
        .skip_while(|pipeline| !has_work(pipeline.tokens) || ends_in_test(pipeline));
    from_work.skip(1).any(|pipeline| pipeline.runs_on_failure)
}

/// Returns whether a loop goes on after its work has failed, without an `|| true` that says so.
fn has_loop_ignoring_failure(and_or: &AndOr<'_>) -> bool {
    commands(and_or).any(|command| {
        let is_loop = is_among("for until while", &command.tokens[0].text);
        is_loop && has_work(command.tokens) && !starts_one_of(command.tokens, "true :")
    })
}
