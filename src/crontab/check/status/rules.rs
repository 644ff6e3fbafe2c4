//! The five shapes of a command whose exit status is not that of its job.
//!
//! The list is closed. These cover what real crontabs have, and any other form gets no remark.

use crate::crontab::check::scripts::{Script, commands, has_work, starts};
use crate::crontab::judge::requests::values_of_option;
use crate::crontab::judge::roles::{Role, asks_for_role, does_work, is_test, role_of_step};
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::steps::{ShellStep, is_among, shell_call, steps};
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
    } else if has_later_command(script) {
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
    if script.has_pipefail || exits_with(script, "PIPESTATUS") {
        return false;
    }

    counted(script).any(|and_or| {
        let Some((last, earlier)) = and_or.pipelines.split_last() else {
            return false;
        };
        hides_work(last) || earlier.iter().any(|it| hides_work(it) && !ends_in_test(it))
    })
}

/// Returns whether a pipeline does work before its last command, whose status alone counts.
fn hides_work(pipeline: &Pipeline<'_>) -> bool {
    pipeline
        .commands
        .iter()
        .rev()
        .skip(1)
        .any(|command| has_work(command.tokens))
}

/// `job; date`, `job || echo failed`, or a loop.
fn has_later_command(script: Script<'_>) -> bool {
    let Some(last) = script.list.last() else {
        return false;
    };
    if exits_with(script, "$") {
        return false;
    }

    let rank_of_last = rank(last);
    let mut unguarded =
        counted(script).filter(|it| !it.is_in_background && !starts(it.tokens, "exit false"));
    unguarded.any(|and_or| {
        // In `rm -f old; /opt/job`, the job is the last command.
        let is_followed =
            !std::ptr::eq(and_or, last) && has_work(and_or.tokens) && rank(and_or) >= rank_of_last;
        has_handler(and_or) || (!script.has_errexit && (is_followed || has_loop(and_or)))
    })
}

/// `job && curl URL`
fn ends_in_ping(script: Script<'_>) -> bool {
    let Some([earlier @ .., last]) = script.list.last().map(|it| &it.pipelines[..]) else {
        return false;
    };

    let is_ping = matches!(&steps(last.tokens)[..], [only] if role_of_step(only) == Role::Ping);
    let mut earlier_steps = earlier.iter().flat_map(|it| steps(it.tokens));
    let follows_job = !last.runs_on_failure
        && earlier_steps.any(|step| does_work(&step) && !asks_for_role(&step));
    is_ping && follows_job && !script.is_failure_ignored
}

/// `curl URL`, which exits with 0 after an HTTP error.
fn is_curl_without_fail(script: Script<'_>) -> bool {
    let Some((and_or, command)) = script.first_work() else {
        return false;
    };

    let is_program =
        matches!(command.kind, CommandKind::Simple) && shell_call(command.tokens).is_none();
    is_program
        && script.counts_failure_of(and_or)
        && steps(command.tokens)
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
fn counted(script: Script<'_>) -> impl Iterator<Item = &AndOr<'_>> {
    script
        .list
        .iter()
        .filter(move |it| script.counts_failure_of(it))
}

/// Returns whether a script has an `exit` with this text in its argument.
fn exits_with(script: Script<'_>, text: &str) -> bool {
    script
        .steps()
        .filter(|step| step.is_one_of("exit"))
        .any(|exit| exit.arguments().any(|word| word.contains(text)))
}

/// Returns how likely a part of a script is to have the job.
fn rank(and_or: &AndOr<'_>) -> Option<Role> {
    steps(and_or.tokens).iter().map(role_of_step).max()
}

fn ends_in_test(pipeline: &Pipeline<'_>) -> bool {
    steps(pipeline.tokens).last().is_some_and(is_test)
}

/// Returns whether an `||` follows some work.
fn has_handler(and_or: &AndOr<'_>) -> bool {
    let from_work = and_or
        .pipelines
        .iter()
        .skip_while(|it| !has_work(it.tokens) || ends_in_test(it));
    from_work.skip(1).any(|it| it.runs_on_failure)
}

/// Returns whether a loop goes on after its work has failed, without an `|| true` that says so.
fn has_loop(and_or: &AndOr<'_>) -> bool {
    commands(and_or).any(|command| {
        let is_loop = is_among("for until while", &command.tokens[0].text);
        is_loop && has_work(command.tokens) && !starts(command.tokens, "true :")
    })
}
