//! Tells a test of a job's result from a test that decides whether the job runs.

use super::roles::{Role, is_test, reports, role_of_step};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::steps::{ShellStep, steps};

/// Returns whether a job only tests its own result, to decide about a message, as in `JOB; [ $? = 0 ] || mail ops`.
pub(super) fn tests_only_for_messages(job: &JobLine<'_>) -> bool {
    let steps = steps(&job.tokens);
    let is_deciding_test = |step: &&ShellStep| step.decides() && is_test(step);
    let is_status = |word: &str| {
        let name = word.strip_prefix('$');
        name.is_some_and(|name| name == "?" || job.command.contains(&format!("{name}=$?")))
    };
    let tests_result = |step: &ShellStep| {
        step.arguments().any(is_status)
            || role_of_step(&step.without_condition(), false) == Role::Job
    };
    // A request may be the job, unless the command exits with the failure of the program that it has tested.
    let passes_failure_on =
        |step: &ShellStep| step.is_one_of("exit") && step.arguments().any(|status| status != "0");
    let may_have_pings = steps.iter().any(passes_failure_on);
    let is_message = |step: &ShellStep| {
        reports(step) && (may_have_pings || role_of_step(step, false) != Role::Ping)
    };
    let mut from_first_test = steps.iter().skip_while(|it| !is_deciding_test(it));
    steps.iter().filter(is_deciding_test).all(tests_result)
        && from_first_test.next().is_some()
        && from_first_test.all(is_message)
}
