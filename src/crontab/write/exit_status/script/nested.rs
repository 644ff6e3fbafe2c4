//! The parts of a script in which dblock finds a wrong status, but rewrites nothing.

use super::super::cause::{Cause, Obstacle};
use super::super::context::Context;
use super::super::main_program::position_of_work;
use super::super::names::first_program;
use super::super::unclear::job_of_find;
use super::loops::is_loop;
use super::{Position, Script};
use crate::crontab::read::shell::{self, ShellToken};
use crate::crontab::read::steps::indirect_shell_call;
use crate::crontab::read::syntax::{Branch, Command, span_of};

impl Script<'_, '_> {
    /// Looks for a wrong status in a job that another program starts. Nothing is known of the shell
    /// that it gets, which may be in a container or on another host, so nothing is rewritten.
    pub(super) fn indirect_job(&mut self, command: &[ShellToken]) {
        if let Some(step) = job_of_find(command) {
            let (job, by) = (first_program(&step.words), first_program(command));
            self.found(Cause::Replaced { job, by });
            self.give_up(Obstacle::TooIntricate);
        }
        let Some(call) = indirect_shell_call(command) else {
            return;
        };
        let cause = self.cause_within(|script| {
            script.context.is_on_this_host = false;
            script.shell_call(&call, Position::EndOfShell);
        });
        if let Some(cause) = cause {
            self.give_up(match cause {
                Cause::StatusInDoubleQuotes => Obstacle::UnclearIntent,
                _ => Obstacle::OtherShell {
                    program: first_program(command),
                    has_pipe: call.script.text.replace("||", "").contains('|'),
                },
            });
            self.found(cause);
        }
    }

    /// Looks into `if`, `case` and loops. A status can get lost in too many ways there to rewrite any
    /// but the simplest loop.
    pub(super) fn compound(&mut self, command: &Command<'_>, branches: &[Branch<'_>]) {
        if is_loop(command)
            && let [only] = branches
        {
            return self.walk_loop(command, &only.body);
        }
        let bodies = branches.iter().map(|branch| &branch.body);
        for body in bodies.filter(|body| position_of_work(body).is_some()) {
            self.without_entry(|script| script.list(body, Position::Within));
        }
    }

    /// Keeps what a `walk` through a part of the script finds, but none of its changes.
    pub(super) fn without_entry(&mut self, walk: impl FnOnce(&mut Script<'_, '_>)) {
        if let Some(cause) = self.cause_within(walk) {
            self.found(cause);
            self.give_up(Obstacle::TooIntricate);
        }
    }

    /// Returns the tokens after a command that the same shell runs, so that they see its variables.
    pub(super) fn rest_of_shell(&self, command: &[ShellToken]) -> Vec<ShellToken> {
        let rest = &self.text[span_of(command).end..self.end_of_shell];
        shell::tokens(rest).unwrap_or_default()
    }

    /// Returns what a `walk` through a part of the script finds first, and drops its changes.
    fn cause_within(&mut self, walk: impl FnOnce(&mut Script<'_, '_>)) -> Option<Cause> {
        let mut context = Context::new(self.context.job, self.context.host, false);
        context.is_on_this_host = self.context.is_on_this_host;
        let mut script = Script::new(self.text, &mut context, self.depth);
        (script.has_pipefail, script.has_errexit) = (self.has_pipefail, self.has_errexit);
        (script.commands, script.end_of_shell) = (self.commands, self.end_of_shell);
        walk(&mut script);
        self.context.program_behind_list = self
            .context
            .program_behind_list
            .take()
            .or(context.program_behind_list);
        context.cause
    }
}
