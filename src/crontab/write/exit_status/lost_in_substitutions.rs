//! Lists the programs within `$(…)` whose failures a new entry does not notice, so that its warning can name them.
//!
//! The search takes in every substitution, wherever it stands, and leaves out only those whose failures are known to count.

use std::ops::Range;

use super::cause::Obstacle;
use super::dry_run::failure_of_any_round_fails_script;
use super::main_program::{innermost_pipelines, is_before_pipe, pipelines_with_work};
use super::names::name_of;
use super::pipefail::sets_pipefail;
use super::script::tokens_of_script;
use super::settled::ignores_failure_at;
use super::substituted::precedes_work;
use super::work::{does_work, is_own};
use crate::crontab::read::errexit::mark_errexit;
use crate::crontab::read::shell::{ShellToken, substitutions_as_written};
use crate::crontab::read::steps::{indirect_shell_call, shell_call, steps};
use crate::crontab::read::syntax::{self, AndOr, Command, CommandKind, Pipeline, span_of};

/// Each command may take dry runs of its own, so an entry with more scripts and commands to look at is not offered.
const LOOKS_MAX: usize = 64;

/// Returns the names of those programs in the command of an entry, and in its hook.
pub(super) fn lost_in_substitutions(
    command: &str,
    hook: Option<&str>,
) -> Result<Vec<String>, Obstacle> {
    let mut search = Search {
        names: Vec::new(),
        looks_left: LOOKS_MAX,
    };
    search.script(command, Scope::ENTRY)?;
    search.script(hook.unwrap_or_default(), Scope::ENTRY)?;
    Ok(search.names)
}

/// Which programs of a script are named if their failures are lost.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Named {
    /// The script stands in no substitution, so the other rules have judged it.
    None,
    /// It computes a value. A system program there, such as hostname, is not worth a word.
    OwnPrograms,
    /// It sets a variable, but not ahead of the work. So it may be a job, such as an upload.
    AllWork,
}

/// What surrounds a script.
#[derive(Clone, Copy)]
struct Scope {
    named: Named,
    /// Whether the entry notices if the script fails.
    status_counts: bool,
    has_errexit: bool,
    has_pipefail: bool,
}

impl Scope {
    const ENTRY: Self = Self {
        named: Named::None,
        status_counts: true,
        has_errexit: false,
        has_pipefail: false,
    };

    /// That of a substitution in an argument, a redirection or the list of a loop. The shell discards its status.
    const VALUE: Self = Self {
        named: Named::OwnPrograms,
        status_counts: false,
        ..Self::ENTRY
    };
}

struct Search {
    names: Vec<String>,
    looks_left: usize,
}

impl Search {
    fn script(&mut self, text: &str, mut scope: Scope) -> Result<(), Obstacle> {
        self.count_look()?;
        let tokens = tokens_of_script(text);
        scope.has_pipefail |= sets_pipefail(&tokens);
        let mut list = syntax::parse(&tokens).unwrap_or_default();
        mark_errexit(&mut list, scope.has_errexit);
        if list.is_empty() {
            // Without its structure, no status is known to count.
            self.name_programs(&tokens, scope.named);
        }
        self.follow_statuses(text, &list, scope)?;
        // That has dealt with the substitutions whose status a command takes. The others only supply values.
        let assignments = spans_of_assignments(&list);
        for word in tokens.iter().filter(|it| it.has_substitution()) {
            if !assignments.iter().any(|it| it.contains(&word.span.start)) {
                for script in substitutions_as_written(&text[word.span.clone()]) {
                    self.script(script, Scope::VALUE)?;
                }
            }
        }
        Ok(())
    }

    fn follow_statuses(
        &mut self,
        text: &str,
        list: &[AndOr<'_>],
        scope: Scope,
    ) -> Result<(), Obstacle> {
        let pipelines = innermost_pipelines(list);
        for (pipeline, command) in simple_commands(list) {
            let span = span_of(command.tokens);
            let written = &text[span.clone()];
            if scope.named == Named::None && !written.contains("$(") && !written.contains('`') {
                continue;
            }
            self.count_look()?;
            if ignores_failure_at(list, span.start) {
                continue;
            }
            let status_counts = scope.status_counts
                && (scope.has_pipefail || !is_before_pipe(command, &pipelines))
                && failure_of_any_round_fails_script(list, pipeline.tokens);
            let of_command = Scope {
                status_counts,
                ..scope
            };
            if only_assigns(command.tokens) {
                self.assignment(written, precedes_all_work(pipeline, list), of_command)?;
            } else {
                self.program(command.tokens, of_command)?;
            }
        }
        Ok(())
    }

    /// A command that only sets variables has the status of its last substitution: dash(1).
    fn assignment(&mut self, written: &str, is_value: bool, scope: Scope) -> Result<(), Obstacle> {
        let scripts = substitutions_as_written(written);
        let named = if is_value {
            Named::OwnPrograms
        } else {
            Named::AllWork
        };
        for (at, script) in scripts.iter().enumerate() {
            let of_script = Scope {
                named,
                status_counts: scope.status_counts && at + 1 == scripts.len(),
                // Bash does not pass `set -e` on to a substitution.
                has_errexit: false,
                ..scope
            };
            self.script(script, of_script)?;
        }
        Ok(())
    }

    fn program(&mut self, command: &[ShellToken], scope: Scope) -> Result<(), Obstacle> {
        if !scope.status_counts {
            self.name_programs(command, scope.named);
        }
        let Some(call) = shell_call(command).or_else(|| indirect_shell_call(command)) else {
            return Ok(());
        };
        let of_shell = Scope {
            has_errexit: call.has_errexit(),
            has_pipefail: call.has_option("pipefail"),
            ..scope
        };
        self.script(&call.script.text, of_shell)
    }

    fn name_programs(&mut self, tokens: &[ShellToken], named: Named) {
        let mut programs = steps(tokens);
        programs.retain(|program| match named {
            Named::None => false,
            Named::OwnPrograms => is_own(program),
            Named::AllWork => does_work(program),
        });
        (self.names).extend(programs.iter().map(|program| name_of(Some(program))));
    }

    fn count_look(&mut self) -> Result<(), Obstacle> {
        self.looks_left = (self.looks_left.checked_sub(1)).ok_or(Obstacle::TooIntricate)?;
        Ok(())
    }
}

fn precedes_all_work(assignment: &Pipeline<'_>, script: &[AndOr<'_>]) -> bool {
    let start = span_of(assignment.tokens).start;
    let follows_work =
        (pipelines_with_work(script).iter()).any(|it| span_of(it.tokens).start < start);
    !follows_work && precedes_work(assignment, script)
}

/// Returns the simple commands of a list at any depth, each with its pipeline.
fn simple_commands<'a, 't>(
    list: &'a [AndOr<'t>],
) -> impl Iterator<Item = (&'a Pipeline<'t>, &'a Command<'t>)> {
    (innermost_pipelines(list).into_iter())
        .flat_map(|pipeline| pipeline.commands.iter().map(move |it| (pipeline, it)))
        .filter(|(_, command)| matches!(command.kind, CommandKind::Simple))
}

fn spans_of_assignments(list: &[AndOr<'_>]) -> Vec<Range<usize>> {
    let commands = simple_commands(list).map(|(_, command)| command.tokens);
    Vec::from_iter(commands.filter(|it| only_assigns(it)).map(span_of))
}

fn only_assigns(command: &[ShellToken]) -> bool {
    command[0].is_assignment() && steps(command).is_empty() && shell_call(command).is_none()
}
