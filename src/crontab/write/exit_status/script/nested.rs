//! The parts of a script in which dblock finds a wrong status, but rewrites nothing.

use super::super::cause::{Cause, Obstacle};
use super::super::loop_list::{ShellOptions, unchecked_program};
use super::super::main_program::position_of_work;
use super::super::names::{first_program, name_of, name_of_work};
use super::super::settled::{
    decides_status, exits, has_assignment_for_failure, ignores_all_failures, leaves_after_success,
    sets_status_itself,
};
use super::super::unclear::job_of_find;
use super::{Context, Position, Script};
use crate::crontab::judge::roles::reports;
use crate::crontab::read::shell::{self, ShellToken};
use crate::crontab::read::steps::{indirect_shell_call, is_among, steps};
use crate::crontab::read::syntax::{AndOr, Command, span_of};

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
            self.found(cause);
            self.give_up(Obstacle::OtherShell(first_program(command)));
        }
    }

    /// Looks into `if`, `case` and loops. A status can get lost in too many ways there to rewrite them.
    pub(super) fn compound(
        &mut self,
        command: &Command<'_>,
        bodies: &[Vec<AndOr<'_>>],
        is_in_pipe: bool,
    ) {
        let cause = self.cause_within(|script| {
            for body in bodies {
                script.body(command, body, is_in_pipe);
            }
        });
        match cause {
            None => {}
            Some(
                cause
                @ (Cause::Loop { .. } | Cause::LostVariable { .. } | Cause::ListOfLoop { .. }),
            ) => {
                // What was found around the loop gets its advice once the loop is right.
                (self.context.cause, self.context.obstacle) = (None, None);
                self.found(cause);
                self.give_up(Obstacle::UnclearJob);
            }
            Some(cause) => {
                self.found(cause);
                self.give_up(Obstacle::TooIntricate);
            }
        }
    }

    /// Looks into a branch of a compound command, or the body of a loop.
    fn body(&mut self, command: &Command<'_>, body: &[AndOr<'_>], is_in_pipe: bool) {
        let Some(main) = position_of_work(body) else {
            return;
        };
        let job = &body[main];
        let is_loop = is_among("for until while", &command.tokens[0].text);
        let is_retried = is_loop && leaves_after_success(job);
        // As in `…; done; exit 1` and `…; done; [ -z "$failed" ]`.
        let later = steps(&self.rest_of_shell(command.tokens));
        let is_decided_later =
            !is_in_pipe && later.iter().any(|it| decides_status(it) || !reports(it));
        if is_loop
            && has_assignment_for_failure(job)
            && !is_decided_later
            && !body.iter().any(exits)
        {
            let job = name_of_work(job);
            self.found(Cause::LostVariable { job });
        } else if is_decided_later && (is_retried || has_assignment_for_failure(job)) {
            self.work(&job.parts(), Position::Within);
        } else {
            self.list(body, Position::Within);
            let is_declared = self.stops_at_failure_of(job)
                || sets_status_itself(&body[main..])
                || body.last().is_some_and(ignores_all_failures);
            if is_loop && !is_retried && !is_declared {
                let job = name_of_work(job);
                self.found(Cause::Loop { job });
            }
        }
        if is_loop && !(is_retried && is_decided_later) {
            self.list_of_loop(command);
        }
    }

    fn list_of_loop(&mut self, command: &Command<'_>) {
        let before = shell::tokens(&self.text[..span_of(command.tokens).start]).unwrap_or_default();
        let options = ShellOptions {
            has_errexit: self.has_errexit,
            has_pipefail: self.has_pipefail,
        };
        if let Some(step) = unchecked_program(command.tokens, &before, options) {
            let job = name_of(Some(&step));
            self.found(Cause::ListOfLoop { job });
        }
    }

    /// Returns the tokens after a command that the same shell runs, so that they see its variables.
    pub(super) fn rest_of_shell(&self, command: &[ShellToken]) -> Vec<ShellToken> {
        let rest = shell::tokens(&self.text[span_of(command).end..]).unwrap_or_default();
        let mut open = 1;
        let within = rest.into_iter().take_while(|token| {
            open += i32::from(token.is(&["("])) - i32::from(token.is(&[")"]));
            open > 0
        });
        within.collect()
    }

    /// Returns what a `walk` through a part of the script finds first, and drops its changes.
    fn cause_within(&self, walk: impl FnOnce(&mut Script<'_, '_>)) -> Option<Cause> {
        let mut context = Context::new(self.context.job, self.context.host, false);
        context.is_on_this_host = self.context.is_on_this_host;
        let mut script = Script::new(self.text, &mut context, self.depth);
        (script.has_pipefail, script.has_errexit) = (self.has_pipefail, self.has_errexit);
        walk(&mut script);
        context.cause
    }
}
