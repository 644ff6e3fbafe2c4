//! Whether a status that a script keeps in a variable becomes the status of its shell.

use super::exit::{decides_status, is_exit};
use crate::crontab::judge::doubts::is_test;
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{ShellStep, steps};

/// The variables whose values show whether the job has failed.
pub(super) struct StatusVariables(Vec<String>);

impl StatusVariables {
    /// Returns those that these commands assign, as in `|| failed=1` and `s=$?`.
    pub(super) fn assigned_in<'t>(commands: impl IntoIterator<Item = &'t ShellToken>) -> Self {
        let names = commands.into_iter().filter_map(assigned_name);
        Self(Vec::from_iter(names.map(str::to_owned)))
    }

    /// Adds `$?`, for a script that tests the job's status without assigning it.
    pub(super) fn add_last_status(&mut self) {
        self.0.push("?".to_owned());
    }

    /// Returns whether the `later` commands exit with one of them, or with the result of a test of one.
    pub(super) fn decide_status_of(&self, later: &[&[ShellToken]]) -> bool {
        let mut with_copies = Self(self.0.clone());
        for word in later.iter().copied().flatten() {
            // As in `sum=$((sum + s))`.
            let copy = assigned_name(word).filter(|_| with_copies.are_used_in(word));
            with_copies.0.extend(copy.map(str::to_owned));
        }
        with_copies.decide(&Vec::from_iter(later.iter().flat_map(|it| steps(it))))
    }

    fn decide(&self, steps: &[ShellStep]) -> bool {
        let exits_with_one = |step: &ShellStep| is_exit(step) && self.are_used_by(step);
        let first_test = steps.iter().position(|step| self.are_tested_by(step));
        steps.iter().any(exits_with_one)
            || first_test.is_some_and(|at| self.is_decided_by_test(&steps[at..]))
    }

    /// Returns whether steps that begin with a test of one of them fail because of that test. The `exit`
    /// in `cd DIR || exit 1` has another cause.
    fn is_decided_by_test(&self, steps: &[ShellStep]) -> bool {
        let fails_because_of_test = |pair: &[ShellStep]| {
            let (before, step) = (&pair[0], &pair[1]);
            let may_fail = step.is_one_of("exit false") && !step.arguments().eq(["0"]);
            may_fail && (before.operator_after != "||" || self.are_tested_by(before))
        };
        let mut last_decisions = steps.iter().rev().take_while(|step| decides_status(step));
        let ends_in_test = last_decisions.any(|step| self.are_used_by(step));
        ends_in_test || steps.windows(2).any(fails_because_of_test)
    }

    fn are_tested_by(&self, step: &ShellStep) -> bool {
        is_test(step) && self.are_used_by(step)
    }

    fn are_used_by(&self, step: &ShellStep) -> bool {
        step.words.iter().any(|word| self.are_used_in(word))
    }

    fn are_used_in(&self, word: &ShellToken) -> bool {
        self.0.iter().any(|name| uses_variable(word, name))
    }
}

pub(super) fn assigned_name(word: &ShellToken) -> Option<&str> {
    let (name, _) = word.text.split_once('=')?;
    word.is_assignment().then_some(name)
}

pub(super) fn uses_variable(word: &ShellToken, name: &str) -> bool {
    let ends_name = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
    word.text.split('$').skip(1).any(|rest| {
        let rest = rest.trim_start_matches('{');
        // In arithmetic, a name needs no `$` of its own.
        let is_in_arithmetic =
            word.text.contains("$((") && rest.split(ends_name).any(|it| it == name);
        let after_name = rest.strip_prefix(name);
        is_in_arithmetic || after_name.is_some_and(|it| it.chars().next().is_none_or(ends_name))
    })
}
