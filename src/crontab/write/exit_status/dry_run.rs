//! Finds out whether a script acts on its job's failure, by playing it through from the job on.
//!
//! A script can keep a status in too many ways to recognize each of them. So this compares a run in which
//! the job fails with one in which it succeeds. It starts no program: all others are taken to succeed.
//! For what it cannot know, it tries several answers, and gives the script the benefit of the doubt.

mod comparison;
mod shell;
mod values;

use self::shell::{Premises, play};
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::syntax::AndOr;

/// What the script's variables may hold before the job. `None` is any other text.
const INITIAL_VALUES: [Option<&str>; 3] = [Some("0"), Some(""), None];

/// How many of a script's own numbers are tried as the status of its job.
const NUMBERS_MAX: usize = 6;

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
    let failures = statuses_to_try(script);
    let counts = |initial_value, unknown_tests_pass| {
        let without_failure = Premises {
            job_start: job[0].span.start,
            failure: 0,
            failing_calls: 0,
            initial_value,
            unknown_tests_pass,
        };
        let good_run = play(script, without_failure);
        let is_retry = good_run.calls == 1;
        let failing_calls = match rounds {
            Rounds::First if !is_retry => 1,
            _ => usize::MAX,
        };
        failures.iter().any(|&failure| {
            let premises = Premises {
                failure,
                failing_calls,
                ..without_failure
            };
            let bad_run = play(script, premises);
            let has_own_exit =
                bad_run.chosen_exit.is_some() && bad_run.chosen_exit != good_run.chosen_exit;
            has_own_exit || (good_run.status == 0 && bad_run.status != 0)
        })
    };
    (INITIAL_VALUES.into_iter()).any(|value| counts(value, true) || counts(value, false))
}

/// A script may single out some statuses, as in `[ $? -le 1 ]` and `[ $? = 3 ] && exit 0`.
fn statuses_to_try(script: &[AndOr<'_>]) -> Vec<i64> {
    let words = script.iter().flat_map(|command| command.tokens);
    let numbers = words.filter_map(|word| word.text.parse().ok());
    let own = numbers.filter(|number| (2..=255).contains(number));
    Vec::from_iter([1, 127].into_iter().chain(own.take(NUMBERS_MAX)))
}
