//! Finds the program that makes the list for a loop. If it fails, the loop has no rounds for it, and succeeds.

use super::exit::is_exit;
use super::variables::{assigned_name, uses_variable};
use crate::crontab::judge::roles::{Role, is_test, role_of_step};
use crate::crontab::read::shell::{ShellToken, TokenKind, substitutions};
use crate::crontab::read::steps::{ShellStep, all_steps};

/// The options of a shell that decide whether a failure ends its script.
#[derive(Clone, Copy)]
pub(super) struct ShellOptions {
    pub has_errexit: bool,
    pub has_pipefail: bool,
}

/// Returns the program whose failure a loop hides. The tokens `before` it may assign its list to a variable.
pub(super) fn unchecked_program(
    of_loop: &[ShellToken],
    before: &[ShellToken],
    options: ShellOptions,
) -> Option<ShellStep> {
    let list = list_of(of_loop);
    let assignments = before.iter().enumerate().filter_map(|(at, word)| {
        let name = assigned_name(word)?;
        let is_list = list.iter().any(|it| uses_variable(it, name));
        let is_required = list
            .iter()
            .any(|it| it.text.contains(&format!("${{{name}:?")));
        let is_checked = is_required
            || stops_at_failure(word, &before[at + 1..], options)
            || is_tested_in(before, name);
        (is_list && !is_checked).then_some(word)
    });
    let mut commands = list.iter().chain(assignments).map(substituted_steps);
    commands.find_map(|steps| {
        let is_ignored = steps.last().is_some_and(|last| last.is_one_of("true :"));
        let is_work = |step: &ShellStep| role_of_step(step, false) > Role::Incidental;
        steps.into_iter().find(is_work).filter(|_| !is_ignored)
    })
}

/// Returns the words after `for NAME in`, or else the one after `done <<<`.
fn list_of(of_loop: &[ShellToken]) -> &[ShellToken] {
    let list = if of_loop[0].text == "for" {
        of_loop.split(ShellToken::is_control).next()
    } else {
        let operator = of_loop.iter().rposition(|it| it.text == "<<<");
        operator.and_then(|at| of_loop.get(at + 1..at + 2))
    };
    list.unwrap_or_default()
}

fn substituted_steps(word: &ShellToken) -> Vec<ShellStep> {
    match word.kind {
        TokenKind::Expanded => Vec::from_iter(
            substitutions(&word.text)
                .iter()
                .flat_map(|it| all_steps(it)),
        ),
        _ => Vec::new(),
    }
}

/// Returns whether the loop is left out if the program in an assignment fails.
fn stops_at_failure(assignment: &ShellToken, rest: &[ShellToken], options: ShellOptions) -> bool {
    let inner = substituted_steps(assignment);
    let has_pipe = inner.iter().any(|step| step.operator_after == "|");
    // At the end of a pipe, grep fails if it gets nothing.
    let has_status = !has_pipe || options.has_pipefail || inner.last().is_some_and(is_test);
    let stops = match rest.first() {
        Some(next) if next.is(&["||"]) => all_steps(rest).iter().any(is_exit),
        Some(next) if next.is(&["&&"]) => true,
        _ => options.has_errexit,
    };
    has_status && stops
}

/// Returns whether a script tests a variable, or reads a status that may be that of its assignment.
fn is_tested_in(script: &[ShellToken], name: &str) -> bool {
    let tests_it =
        |step: &ShellStep| is_test(step) && step.words.iter().any(|it| uses_variable(it, name));
    all_steps(script).iter().any(tests_it) || script.iter().any(|it| it.text.contains("$?"))
}
