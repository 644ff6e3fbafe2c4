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

/// What the script's variables may hold before it assigns them. `None` is any other text.
const INITIAL_VALUES: [Option<&str>; 4] = [Some("0"), Some(""), Some("1"), None];

/// The statuses with which the job fails. The second is for `[ $? -le 1 ]`, and has no meaning that a script
/// might single out.
const FAILURES: [i64; 2] = [1, 113];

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
    let mut words = script.iter().flat_map(|command| command.tokens);
    let has_variables = words.any(ShellToken::is_assignment);
    let initial_values: &[_] = if has_variables {
        &INITIAL_VALUES
    } else {
        &[None]
    };
    initial_values.iter().any(|&initial_value| {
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

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::crontab::read::{shell::tokens, syntax::parse};

    const BEGINNINGS: &str = "
        job; e=$?
        job || e=1
        { job || e=$((e + 2)); } 2>&1
        if ! job; then e=1; fi
        for d in a b; do job || e=$?; done";

    const LATER_COMMANDS: &str = "
        other
        e=$?
        exit $e
        (exit $e)
        (exit $e) || other
        [ $e = 0 ] && other
        [ $e -eq 0 ] || exit 1
        [ $e = 0 ] || (other; exit 1)
        { other; exit $e; } | other
        case $e in 0) ;; *) false;; esac
        if [ $e != 0 ]; then other; exit $?; fi";

    /// Returns the status that each script has in a real shell.
    fn real_statuses(scripts: &[String], status_of_job: u8) -> Vec<String> {
        let mut all = vec![format!(
            "job() {{ return {status_of_job}; }}; other() {{ :; }}"
        )];
        all.extend(scripts.iter().map(|it| format!("(e=0; {it}); echo $?")));
        #[expect(clippy::disallowed_methods, reason = "the test needs a shell")]
        let output = Command::new("sh").arg("-c").arg(all.join("\n")).output();
        let text = String::from_utf8(output.expect("a shell").stdout).expect("numbers");
        Vec::from_iter(text.lines().map(str::to_owned))
    }

    #[test]
    fn a_dry_run_agrees_with_a_real_shell() {
        let lines = |text: &'static str| text.trim().lines().map(str::trim);
        let mut beginnings = lines(BEGINNINGS).cycle();
        let mut scripts = Vec::new();
        for second in lines(LATER_COMMANDS) {
            for (third, first) in lines(LATER_COMMANDS).zip(&mut beginnings) {
                scripts.push(format!("{first}; {second}; {third}"));
            }
        }
        assert_eq!(real_statuses(&scripts, 0), vec!["0"; scripts.len()]);
        let after_failure = real_statuses(&scripts, 1);
        for (at, script) in scripts.iter().enumerate() {
            let tokens = tokens(script).expect("tokens");
            let commands = parse(&tokens).expect("a list");
            let is_job = |word: &ShellToken| ["!", "job"].contains(&&*word.text);
            let job = &tokens[tokens.iter().position(is_job).expect("a job")..];
            let counts = failure_counts(&commands, job, Rounds::All);
            assert_eq!(counts, after_failure[at] != "0", "{script}");
        }
    }
}
