//! The five shapes of a command whose exit status is not that of its job.
//!
//! The list is closed. These cover what real crontabs have, and any other form gets no remark.

use crate::script::nesting::{Script, commands, has_work, starts_one_of};
use crate::script::requests::values_of_option;
use crate::script::roles::{Role, does_work, is_test, requests_host_role, role_of_step};
use crate::script::shell::{ShellToken, redirects_as_in_bash};
use crate::script::steps::{ShellStep, is_among, parse_shell_call, parse_steps};
use crate::script::syntax::{AndOr, CommandKind, Pipeline, span_of};

/// An entry that breaks several rules gets the remark on the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Rule {
    Background,
    Pipe,
    LaterCommand,
    Ping,
    CurlWithoutFail,
}

/// Commands that do work, and whose status does not become that of their script.
pub(crate) struct HiddenPart<'a> {
    pub rule: Rule,
    pub tokens: &'a [ShellToken],
}

/// Returns what the first three rules find in a script, in the order of the rules.
pub(crate) fn hidden_parts(script: Script<'_>, is_dash: bool) -> Vec<HiddenPart<'_>> {
    let found = [
        (Rule::Background, work_in_background(script, is_dash)),
        (Rule::Pipe, work_before_pipe(script)),
        (Rule::LaterCommand, work_before_later_command(script)),
    ];
    found
        .into_iter()
        .flat_map(|(rule, parts)| {
            parts
                .into_iter()
                .map(move |tokens| HiddenPart { rule, tokens })
        })
        .collect()
}

/// Returns the first of the other two rules that applies to a script.
pub(crate) fn broken_rule_on_requests(script: Script<'_>) -> Option<Rule> {
    if ends_in_ping(script) {
        Some(Rule::Ping)
    } else if is_curl_without_fail(script) {
        Some(Rule::CurlWithoutFail)
    } else {
        None
    }
}

/// `job &`, or `job &>file`, which means the same to dash.
fn work_in_background(script: Script<'_>, is_dash: bool) -> Vec<&[ShellToken]> {
    if script.steps().any(|step| step.is_one_of("wait")) {
        return Vec::new();
    }

    let is_detached = |and_or: &AndOr<'_>| {
        and_or.is_in_background || (is_dash && and_or.tokens.iter().any(redirects_as_in_bash))
    };
    script
        .list
        .iter()
        .filter(|and_or| is_detached(and_or) && has_work(and_or.tokens))
        .map(|and_or| and_or.tokens)
        .collect()
}

/// `job | gzip`, but not a test such as `ps | grep name || job`.
fn work_before_pipe(script: Script<'_>) -> Vec<&[ShellToken]> {
    if script.has_pipefail || has_exit_containing(script, "PIPESTATUS") {
        return Vec::new();
    }

    parts_whose_failure_counts(script)
        .flat_map(|and_or| {
            let pipelines = and_or.pipelines.iter();
            pipelines.filter(|pipeline| !is_condition(pipeline, and_or))
        })
        .flat_map(|pipeline| pipeline.commands.iter().rev().skip(1))
        .map(|command| command.tokens)
        .filter(|tokens| has_work(tokens))
        .collect()
}

/// Returns whether a pipeline ends in a test that decides what runs next.
pub(crate) fn is_condition(pipeline: &Pipeline<'_>, and_or: &AndOr<'_>) -> bool {
    let is_last = span_of(pipeline.tokens).end == span_of(and_or.tokens).end;
    !is_last && ends_in_test(pipeline)
}

/// `job; date`, `job || echo failed`, or a loop.
fn work_before_later_command(script: Script<'_>) -> Vec<&[ShellToken]> {
    let Some(last) = script.list.last() else {
        return Vec::new();
    };
    if has_exit_containing(script, "$") {
        return Vec::new();
    }

    let rank_of_last = likeliest_role(last);
    let unguarded = parts_whose_failure_counts(script)
        .filter(|part| !part.is_in_background && !starts_one_of(part.tokens, "exit false"));

    let mut parts = Vec::new();
    for and_or in unguarded {
        parts.extend(work_before_failure_handler(and_or));
        if script.has_errexit {
            continue;
        }

        // In `rm -f old; /opt/job`, the job is the last command.
        let is_followed = !std::ptr::eq(and_or, last)
            && has_work(and_or.tokens)
            && likeliest_role(and_or) >= rank_of_last;
        if is_followed {
            parts.push(and_or.tokens);
        }
        parts.extend(loops_ignoring_failure(and_or));
    }
    parts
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

/// Returns the pipelines between the first work and the last `||`.
fn work_before_failure_handler<'a>(and_or: &AndOr<'a>) -> impl Iterator<Item = &'a [ShellToken]> {
    let last_handler = and_or
        .pipelines
        .iter()
        .rposition(|pipeline| pipeline.runs_on_failure);
    and_or.pipelines[..last_handler.unwrap_or(0)]
        .iter()
        .skip_while(|pipeline| !has_work(pipeline.tokens) || ends_in_test(pipeline))
        .map(|pipeline| pipeline.tokens)
}

/// Returns the loops that go on after their work has failed, without an `|| true` that says so.
fn loops_ignoring_failure<'a>(and_or: &'a AndOr<'a>) -> impl Iterator<Item = &'a [ShellToken]> {
    commands(and_or)
        .map(|command| command.tokens)
        .filter(|tokens| is_loop(tokens) && has_work(tokens) && !starts_one_of(tokens, "true :"))
}

pub(crate) fn is_loop(command: &[ShellToken]) -> bool {
    is_among("for until while", &command[0].text)
}
