//! Pipelines, which have the status of their last command, and the groups within them.

use super::super::cause::{Cause, Obstacle};
use super::super::names::{first_program, main_program, name_of_last_status};
use super::super::pipefail::program_that_would_fail;
use super::{Position, Script};
use crate::crontab::judge::requests::values_of_option;
use crate::crontab::judge::roles::{Role, reports};
use crate::crontab::read::steps::{ShellStep, all_steps, shell_call};
use crate::crontab::read::syntax::{Command, CommandKind, Pipeline, span_of};

impl Script<'_, '_> {
    pub(super) fn pipeline(&mut self, pipeline: &Pipeline<'_>, position: Position) {
        self.pipe(pipeline);
        let is_pipe = pipeline.commands.len() > 1;
        // Each command of a pipe has a shell of its own.
        let position = match position {
            Position::Within if !is_pipe => Position::Within,
            _ => Position::EndOfShell,
        };
        let outer_end = self.end_of_shell;
        for command in &pipeline.commands {
            if is_pipe || matches!(command.kind, CommandKind::Subshell(_)) {
                self.end_of_shell = span_of(command.tokens).end;
            }
            match &command.kind {
                CommandKind::Braces(list) => self.list(list, position),
                CommandKind::Subshell(list) => self.list(list, Position::EndOfShell),
                CommandKind::Simple => {
                    if let Some(call) = shell_call(command.tokens) {
                        self.shell_call(&call, Position::EndOfShell);
                    } else {
                        self.indirect_job(command.tokens);
                    }
                }
                CommandKind::Compound(branches) => self.compound(command, branches),
            }
        }
        self.end_of_shell = outer_end;
    }

    /// Asks for `pipefail` if a pipe hides the status of any work.
    pub(super) fn pipe(&mut self, pipeline: &Pipeline<'_>) {
        let Some((last, earlier)) = pipeline.commands.split_last() else {
            return;
        };
        let is_work = |command: &&Command<'_>| {
            // It writes until its reader has ended, and so always fails.
            command.role() > Role::Incidental && first_program(command.tokens) != "yes"
        };
        if !self.has_pipefail
            && let Some(hidden) = earlier.iter().find(is_work)
        {
            self.found(Cause::Replaced {
                job: main_program(hidden),
                by: name_of_last_status(&all_steps(last.tokens)),
            });
            if !self.needs_pipefail
                && let Some(program) = program_that_would_fail(self.text)
            {
                let is_silent_test =
                    |step: &ShellStep| values_of_option(step, "-q --quiet").next().is_some();
                let last_counts = (all_steps(last.tokens).iter())
                    .any(|step| !reports(step) || is_silent_test(step));
                self.give_up(Obstacle::FailsUnderPipefail {
                    program,
                    last_counts,
                });
            }
            self.needs_pipefail = true;
        }
    }
}
