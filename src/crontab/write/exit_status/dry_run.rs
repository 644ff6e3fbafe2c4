//! Finds out whether a script acts on its job's failure, by playing it through from the job on.
//!
//! A script can keep a status in too many ways to recognize each of them. So this compares a run in which
//! the job fails with one in which it succeeds. It starts no program: all others are taken to succeed.
//! For what it cannot know, it tries several answers.

mod arithmetic;
mod comparison;
mod shell;
mod values;

use self::shell::{Premises, play};
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::syntax::AndOr;

/// What the script's variables may hold before the job. `None` is any other text.
const INITIAL_VALUES: [Option<&str>; 4] = [Some("0"), Some(""), Some("1"), None];

/// The statuses with which the job fails. There are two because of tests such as `[ $? -le 1 ]`.
const FAILURES: [i64; 2] = [1, 127];

/// The rounds of a loop in which the job fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Rounds {
    All,
    /// In a loop that repeats the job only until it succeeds, this is the same as `All`.
    First,
}

/// Returns whether the failure of the pipeline at the beginning of `job` decides the status of its shell. That
/// is the shell of the whole `script`, unless the job stands in parentheses or in a pipe.
pub(super) fn failure_counts(script: &[AndOr<'_>], job: &[ShellToken], rounds: Rounds) -> bool {
    INITIAL_VALUES.into_iter().any(|initial_value| {
        let results = [true, false].map(|unknown_tests_pass| {
            let premises = Premises {
                job_start: job[0].span.start,
                failure: 0,
                failing_calls: 0,
                initial_value,
                unknown_tests_pass,
            };
            compare_runs(script, premises, rounds)
        });
        // It must not depend on luck, as in `if [ $? != 0 ]; then [ -s LOG ] && mail ops <LOG; fi`.
        results.contains(&Some(true)) && !results.contains(&Some(false))
    })
}

/// Returns whether a failure counts, or `None` if these premises make even a good run fail.
fn compare_runs(script: &[AndOr<'_>], without_failure: Premises, rounds: Rounds) -> Option<bool> {
    let good_run = play(script, without_failure);
    let is_retry = good_run.calls == 1;
    let failing_calls = match rounds {
        Rounds::First if !is_retry => 1,
        _ => usize::MAX,
    };
    let counts = FAILURES.into_iter().any(|failure| {
        let premises = Premises {
            failure,
            failing_calls,
            ..without_failure
        };
        let bad_run = play(script, premises);
        let has_own_exit =
            bad_run.chosen_exit.is_some() && bad_run.chosen_exit != good_run.chosen_exit;
        has_own_exit || (good_run.status == 0 && bad_run.status != 0)
    });
    (counts || good_run.status == 0).then_some(counts)
}
