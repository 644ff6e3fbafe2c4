//! Tells a test of a job's result from a test that decides whether the job runs.

use crate::crontab::read::job_line::JobLine;
use crate::script::roles::{Role, at_most_sends_message, may_be_test, role_of_step};
use crate::script::shell::ShellToken;
use crate::script::steps::{ShellStep, parse_steps};

/// Returns whether a job only tests the result of its own program, so that a failed test skips no
/// work silently. Either only a message depends on the test, as in `JOB; [ $? = 0 ] || mail ops`,
/// or the job exits with the program's status.
pub(super) fn tests_only_its_result(job: &JobLine<'_>) -> bool {
    let steps = parse_steps(&job.tokens);
    let tests: Vec<_> = steps.iter().filter(|step| is_deciding_test(step)).collect();
    let Some(first_test) = tests.first() else {
        return false;
    };
    let variables = status_variables(&job.tokens);

    let all_test_a_result = tests
        .iter()
        .all(|test| reads_status(test, &variables) || condition_is_the_job(test));
    let mut from_first_test = steps.iter().skip_while(|step| !is_deciding_test(step));
    if all_test_a_result && from_first_test.all(is_message) {
        return true;
    }

    tests.iter().all(|test| reads_status(test, &variables))
        && exits_with_saved_status(first_test, job, &steps)
}

fn is_deciding_test(step: &ShellStep) -> bool {
    step.decides_next_command() && may_be_test(step)
}

fn reads_status(test: &ShellStep, status_variables: &[&str]) -> bool {
    test.arguments()
        .filter_map(variable_name)
        .any(|name| status_variables.contains(&name))
}

fn condition_is_the_job(test: &ShellStep) -> bool {
    role_of_step(&test.as_non_condition()) == Role::Job
}

fn is_message(step: &ShellStep) -> bool {
    // A request may be the job.
    at_most_sends_message(step) && role_of_step(step) != Role::Ping
}

/// As in `JOB; s=$?; [ $s = 0 ] && …; exit $s`.
fn exits_with_saved_status(test: &ShellStep, job: &JobLine<'_>, steps: &[ShellStep]) -> bool {
    let test_start = test.words[0].span.start;
    let test_position = job
        .tokens
        .partition_point(|token| token.span.start < test_start);
    let (before, after) = job.tokens.split_at(test_position);

    let [.., separator, exit, status] = after else {
        return false;
    };
    let exits_only_at_end = separator.is_operator_in(&[";"])
        && exit.text == "exit"
        && steps.iter().filter(|step| step.is_one_of("exit")).count() == 1;
    if !exits_only_at_end {
        return false;
    }

    let Some(name) = variable_name(&status.text) else {
        return false;
    };
    name != "?" && status_variables(before).contains(&name) && !may_clear_failure(after, name)
}

/// Returns whether the tokens assign to `variable` in a way that may lose the failure saved in it.
fn may_clear_failure(tokens: &[ShellToken], variable: &str) -> bool {
    tokens.windows(2).any(|pair| {
        let Some((name, value)) = parse_assignment(&pair[1]) else {
            return false;
        };
        // `|| s=$?` only adds another failure.
        let adds_failure = pair[0].is_operator_in(&["||"]) && value == "$?";
        name == variable && !adds_failure
    })
}

/// Returns the names of `$?` and of its copies.
fn status_variables(tokens: &[ShellToken]) -> Vec<&str> {
    let mut names = vec!["?"];
    for (name, value) in tokens.iter().filter_map(parse_assignment) {
        if variable_name(value).is_some_and(|source| names.contains(&source)) {
            names.push(name);
        }
    }
    names
}

fn parse_assignment(word: &ShellToken) -> Option<(&str, &str)> {
    if !word.is_assignment() {
        return None;
    }
    word.text.split_once('=')
}

fn variable_name(word: &str) -> Option<&str> {
    Some(word.strip_prefix('$')?.trim_matches(['{', '}']))
}
