//! Tells a test of a job's result from a test that decides whether the job runs.

use super::roles::{Role, may_be_test, reports, role_of_step};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{ShellStep, steps};

/// Returns whether a job only tests the result of its own program, so that a failed test skips no
/// work silently. Either only a message depends on the test, as in `JOB; [ $? = 0 ] || mail ops`,
/// or the job exits with the program's status.
pub(super) fn tests_only_its_result(job: &JobLine<'_>) -> bool {
    let steps = steps(&job.tokens);
    let is_deciding_test = |step: &&ShellStep| step.decides() && may_be_test(step);
    let tests = Vec::from_iter(steps.iter().filter(is_deciding_test));
    let Some(first_test) = tests.first() else {
        return false;
    };
    let variables = status_variables(&job.tokens);
    let reads_status = |test: &&ShellStep| {
        let mut names = test.arguments().filter_map(variable_name);
        names.any(|name| variables.contains(&name))
    };
    let is_own_program = |test: &ShellStep| role_of_step(&test.without_condition()) == Role::Job;
    // A request may be the job.
    let is_message = |step: &ShellStep| reports(step) && role_of_step(step) != Role::Ping;
    let mut from_first_test = steps.iter().skip_while(|it| !is_deciding_test(it));
    let decides_about_messages = tests
        .iter()
        .all(|it| reads_status(it) || is_own_program(it))
        && from_first_test.all(is_message);
    decides_about_messages
        || (tests.iter().all(reads_status)
            && exits_with_status_from_before(first_test, job, &steps))
}

/// As in `JOB; s=$?; [ $s = 0 ] && …; exit $s`.
fn exits_with_status_from_before(test: &ShellStep, job: &JobLine<'_>, steps: &[ShellStep]) -> bool {
    let test_start = test.words[0].span.start;
    let (before, after) =
        (job.tokens).split_at(job.tokens.partition_point(|it| it.span.start < test_start));
    let [.., separator, exit, status] = after else {
        return false;
    };
    // `|| s=$?` only adds another failure.
    let may_clear = |name: &str, pair: &[ShellToken]| {
        assignment(&pair[1])
            .is_some_and(|(it, value)| it == name && !(pair[0].is(&["||"]) && value == "$?"))
    };
    let keeps_failure = |name: &str| {
        name != "?"
            && status_variables(before).contains(&name)
            && !after.windows(2).any(|pair| may_clear(name, pair))
    };
    separator.is(&[";"])
        && exit.text == "exit"
        && steps.iter().filter(|it| it.is_one_of("exit")).count() == 1
        && variable_name(&status.text).is_some_and(keeps_failure)
}

/// Returns the names of `$?` and of its copies.
fn status_variables(tokens: &[ShellToken]) -> Vec<&str> {
    let mut names = vec!["?"];
    for (name, value) in tokens.iter().filter_map(assignment) {
        if variable_name(value).is_some_and(|source| names.contains(&source)) {
            names.push(name);
        }
    }
    names
}

fn assignment(word: &ShellToken) -> Option<(&str, &str)> {
    word.text.split_once('=').filter(|_| word.is_assignment())
}

fn variable_name(word: &str) -> Option<&str> {
    Some(word.strip_prefix('$')?.trim_matches(['{', '}']))
}
