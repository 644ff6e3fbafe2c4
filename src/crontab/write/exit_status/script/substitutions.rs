//! Checks a new entry for programs within `$(…)` whose failures it does not notice.
//!
//! The other rules take a substitution for a mere value. But in `JOB; out=$(JOB2) || echo "$out"` it is a second
//! job, and an entry that keeps only the status of the first would look like a cure.

use super::super::cause::Obstacle;
use super::super::dry_run::{Effect, effect_of_failure};
use super::super::main_program::{innermost_pipelines, is_before_pipe};
use super::super::names::name_of;
use super::super::substituted::precedes_work;
use super::super::work::{does_work, is_own};
use super::Script;
use super::shell_calls::{DEPTH_MAX, sets_pipefail, tokens_of_script};
use crate::crontab::read::errexit::mark_errexit;
use crate::crontab::read::shell::{ShellToken, substitutions};
use crate::crontab::read::steps::{ShellStep, shell_call, steps};
use crate::crontab::read::syntax::{self, AndOr, Command, CommandKind, Pipeline};

/// Each of them takes dry runs of its own, so an entry with more is not tried, and is not offered.
const COMMANDS_MAX: usize = 32;

impl Script<'_, '_> {
    /// Withholds a new command if it hides a job in a substitution. The warning names any other such program.
    pub(super) fn verify_substitutions(&mut self, command: &str) {
        if self.context.cause.is_none() || self.context.obstacle.is_some() {
            return;
        }
        let mut search = Search {
            hidden: &mut self.context.assumptions.stay_hidden,
            commands_left: COMMANDS_MAX,
        };
        if let Err(obstacle) = search.script(&tokens_of_script(command), Scope::OF_ENTRY) {
            self.give_up(obstacle);
        }
    }
}

/// What a substitution is there for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    /// It is a part of another command, as `$(hostname)` usually is.
    Argument,
    /// It sets a variable, which later work may need.
    Variable,
    /// It sets a variable, and no work follows that could need it. So it is probably run for its own sake.
    Job,
}

/// What surrounds a script.
#[derive(Clone, Copy)]
struct Scope {
    /// That of the substitution which the script stands in, if any.
    purpose: Option<Purpose>,
    /// Whether the entry notices if the script fails.
    status_counts: bool,
    has_errexit: bool,
    has_pipefail: bool,
    depth: usize,
}

impl Scope {
    const OF_ENTRY: Self = Self {
        purpose: None,
        status_counts: true,
        has_errexit: false,
        has_pipefail: false,
        depth: 0,
    };

    /// Returns whether the user has to hear of a program here whose failure is lost.
    fn has_to_name(self, program: &ShellStep) -> bool {
        match self.purpose {
            None => false,
            Some(Purpose::Argument) => is_own(program),
            Some(Purpose::Variable | Purpose::Job) => does_work(program),
        }
    }
}

struct Search<'a> {
    /// The names of the programs whose failures do not count.
    hidden: &'a mut Vec<String>,
    commands_left: usize,
}

impl Search<'_> {
    fn script(&mut self, tokens: &[ShellToken], mut scope: Scope) -> Result<(), Obstacle> {
        let list = syntax::parse(tokens).filter(|_| scope.depth <= DEPTH_MAX);
        let Some(mut list) = list else {
            return self.note_hidden(&steps(tokens), scope);
        };
        mark_errexit(&mut list, scope.has_errexit);
        scope.has_pipefail |= sets_pipefail(tokens);
        let pipelines = innermost_pipelines(&list);
        for pipeline in &pipelines {
            for command in (pipeline.commands.iter()).filter(|it| needs_look(it, scope)) {
                self.commands_left =
                    (self.commands_left.checked_sub(1)).ok_or(Obstacle::TooIntricate)?;
                let is_hidden_by_pipe = !scope.has_pipefail && is_before_pipe(command, &pipelines);
                let status_counts = scope.status_counts
                    && !is_hidden_by_pipe
                    && effect_of_failure(&list, pipeline.tokens) >= Effect::Meant;
                let scope = Scope {
                    status_counts,
                    depth: scope.depth + 1,
                    ..scope
                };
                self.command(
                    command.tokens,
                    purpose_of_assignment(pipeline, &list),
                    scope,
                )?;
            }
        }
        Ok(())
    }

    /// Looks at a simple command, and at the scripts within it. `scope` says whether its own status counts.
    fn command(
        &mut self,
        command: &[ShellToken],
        of_assignment: Purpose,
        scope: Scope,
    ) -> Result<(), Obstacle> {
        let call = shell_call(command);
        let programs = steps(command);
        if let Some(call) = &call {
            let of_shell = Scope {
                has_errexit: call.has_errexit(),
                has_pipefail: call.has_option("pipefail"),
                ..scope
            };
            self.script(&tokens_of_script(&call.script.text), of_shell)?;
        } else if !scope.status_counts {
            self.note_hidden(&programs, scope)?;
        }

        let is_script = |word: &ShellToken| call.as_ref().is_some_and(|it| it.script == *word);
        let words = (command.iter()).filter(|it| it.has_substitution() && !is_script(it));
        let scripts = Vec::from_iter(words.flat_map(|it| substitutions(&it.text)));
        let only_assigns = programs.is_empty() && command[0].is_assignment();
        for (at, script) in scripts.iter().enumerate() {
            let of_substitution = Scope {
                purpose: Some(if only_assigns {
                    of_assignment
                } else {
                    Purpose::Argument
                }),
                // A command without a program has the status of its last substitution: dash(1).
                status_counts: scope.status_counts && only_assigns && at + 1 == scripts.len(),
                // Bash does not pass `set -e` on to a substitution.
                has_errexit: false,
                ..scope
            };
            self.script(script, of_substitution)?;
        }
        Ok(())
    }

    fn note_hidden(&mut self, programs: &[ShellStep], scope: Scope) -> Result<(), Obstacle> {
        for program in programs.iter().filter(|it| scope.has_to_name(it)) {
            let name = name_of(Some(program));
            if scope.purpose == Some(Purpose::Job) && is_own(program) {
                return Err(Obstacle::StillHidden { job: name });
            }
            if !self.hidden.contains(&name) {
                self.hidden.push(name);
            }
        }
        Ok(())
    }
}

/// Returns whether a command stands in a substitution, or may have one.
fn needs_look(command: &Command<'_>, scope: Scope) -> bool {
    let may_have_one = |word: &ShellToken| word.text.contains("$(") || word.text.contains('`');
    matches!(command.kind, CommandKind::Simple)
        && (scope.purpose.is_some() || command.tokens.iter().any(may_have_one))
}

fn purpose_of_assignment(pipeline: &Pipeline<'_>, script: &[AndOr<'_>]) -> Purpose {
    if precedes_work(pipeline, script) {
        Purpose::Variable
    } else {
        Purpose::Job
    }
}
