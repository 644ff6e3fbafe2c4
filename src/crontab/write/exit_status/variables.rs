//! Follows a job's status through the variables of a script.

use std::collections::BTreeSet;

use super::exit::is_exit;
use crate::crontab::judge::doubts::is_test;
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{ShellStep, is_among, split_reserved, steps};

/// The variables whose values show whether the job has failed.
#[derive(Clone, Default)]
pub(super) struct StatusVariables {
    names: BTreeSet<String>,
    /// Whether `$?` is one of them.
    has_last_status: bool,
}

/// A step after the job, and what it has to do with the job's status.
pub(super) struct TracedStep {
    pub step: ShellStep,
    pub uses_status: bool,
    /// Whether it has a shell of its own, so that an `exit` does not end the script.
    pub is_in_subshell: bool,
    /// Whether it follows `&&`, by itself or in a group.
    pub needs_success: bool,
}

impl TracedStep {
    /// Returns whether its own status follows from the job's, as that of `[ $s = 0 ]` and `(exit $s)`.
    pub(super) fn tests_status(&self) -> bool {
        self.uses_status && (is_test(&self.step) || is_exit(&self.step))
    }

    pub(super) fn may_fail_on_purpose(&self) -> bool {
        self.step.is_one_of("exit false") && !self.step.arguments().eq(["0"])
    }
}

impl StatusVariables {
    /// Returns those that these commands assign, as in `|| failed=1` and `s=$?`.
    pub(super) fn assigned_in<'t>(commands: impl IntoIterator<Item = &'t ShellToken>) -> Self {
        let names = commands.into_iter().filter_map(assigned_name);
        Self {
            names: BTreeSet::from_iter(names.map(str::to_owned)),
            has_last_status: false,
        }
    }

    /// Adds `$?`, for the command right after the job.
    pub(super) fn with_last_status(mut self) -> Self {
        self.has_last_status = true;
        self
    }

    /// Returns the steps of the `later` commands. On the way, a variable gains the status if that is copied
    /// into it, and loses it if it is certainly overwritten.
    pub(super) fn trace(mut self, later: &[&[ShellToken]]) -> Vec<TracedStep> {
        let (mut traced, mut follows_test) = (Vec::new(), false);
        for commands in later {
            // Only the whole shows which operator follows a group.
            let mut all_steps = steps(commands).into_iter();
            let mut nesting = Nesting::default();
            for command in commands.split_inclusive(ShellToken::is_control) {
                nesting.enter(command);
                let first_step = traced.len();
                for step in all_steps.by_ref().take(steps(command).len()) {
                    traced.push(TracedStep {
                        uses_status: step.words.iter().any(|word| self.are_used_in(word)),
                        is_in_subshell: nesting.is_in_subshell(&step),
                        needs_success: nesting.needs_success,
                        step,
                    });
                }
                follows_test |= traced[first_step..].iter().any(TracedStep::tests_status);
                let has_assigned = self.assign(command, nesting.is_certain(), follows_test);
                if let Some(last) = traced[first_step..].last() {
                    self.has_last_status =
                        last.tests_status() || (follows_test && last.may_fail_on_purpose());
                } else if has_assigned {
                    self.has_last_status = false;
                }
                nesting.leave(command);
            }
        }
        traced
    }

    /// Follows the assignments of a command, and returns whether it has any.
    fn assign(&mut self, command: &[ShellToken], is_certain: bool, follows_test: bool) -> bool {
        let has_program = !steps(command).is_empty();
        let mut has_assigned = false;
        for word in command {
            let Some(name) = assigned_name(word) else {
                continue;
            };
            has_assigned = true;
            // As in `sum=$((sum + s))` and `[ $s = 0 ] || failed=1`.
            if self.are_used_in(word) || (follows_test && !is_certain) {
                self.names.insert(name.to_owned());
            } else if is_certain && !has_program {
                self.names.remove(name);
            }
        }
        has_assigned
    }

    fn are_used_in(&self, word: &ShellToken) -> bool {
        (self.has_last_status && uses_variable(word, "?"))
            || self.names.iter().any(|name| uses_variable(word, name))
    }
}

/// The constructs that have begun after the job, and are still open at a command.
#[derive(Default)]
struct Nesting {
    /// Branches, loops and braces.
    blocks: usize,
    parentheses: usize,
    follows_and_or: bool,
    /// Whether the outermost of them follows `&&`.
    needs_success: bool,
}

impl Nesting {
    fn enter(&mut self, command: &[ShellToken]) {
        for word in split_reserved(command).0 {
            if is_among("case do if {", &word.text) {
                self.blocks += 1;
            } else if is_among("done esac fi }", &word.text) {
                self.blocks = self.blocks.saturating_sub(1);
            } else if is_among("elif else", &word.text) {
                // The job itself may stand in an earlier branch.
                self.blocks = self.blocks.max(1);
            }
        }
    }

    fn leave(&mut self, command: &[ShellToken]) {
        let Some(operator) = command.last() else {
            return;
        };
        self.follows_and_or = operator.is(&["&&", "||"]);
        if self.is_outermost() && operator.is(&[";", "&", "&&", "||"]) {
            self.needs_success = operator.is(&["&&"]);
        }
        if operator.is(&["("]) {
            self.parentheses += 1;
        } else if operator.is(&[")"]) {
            self.parentheses = self.parentheses.saturating_sub(1);
        } else if operator.is(&[";;"]) {
            self.blocks = self.blocks.max(1);
        }
    }

    fn is_outermost(&self) -> bool {
        self.blocks == 0 && self.parentheses == 0
    }

    /// Returns whether the command runs whatever has happened before it, and in the script's own shell.
    fn is_certain(&self) -> bool {
        self.is_outermost() && !self.follows_and_or
    }

    fn is_in_subshell(&self, step: &ShellStep) -> bool {
        self.parentheses > 0 || (self.blocks > 0 && step.operator_after == "|")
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
