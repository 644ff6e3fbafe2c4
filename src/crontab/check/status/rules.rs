//! Why the status of an entry may be wrong. The verdict knows what a script hides, and this adds two
//! mistakes with HTTP requests.

use crate::script::nesting::Script;
use crate::script::requests::values_of_option;
use crate::script::roles::{Role, does_work, requests_host_role, role_of_step};
use crate::script::steps::{ShellStep, parse_shell_call, parse_steps};
use crate::script::syntax::CommandKind;
use crate::script::verdict::Gap;

/// Why an entry's status may be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Rule {
    /// A failure is neither observed nor waived.
    Hidden(Gap),
    Ping,
    CurlWithoutFail,
}

pub(super) fn broken_rule_on_requests(script: Script<'_>) -> Option<Rule> {
    if ends_in_ping(script) {
        Some(Rule::Ping)
    } else if is_curl_without_fail(script) {
        Some(Rule::CurlWithoutFail)
    } else {
        None
    }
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
