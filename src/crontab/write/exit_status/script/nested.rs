//! The parts of a script in which dblock finds a wrong status, but rewrites nothing.

use super::super::cause::{Cause, Obstacle};
use super::super::loop_list::{ShellOptions, unchecked_program};
use super::super::main_program::position_of_work;
use super::super::names::{first_program, name_of, name_of_work};
use super::super::settled::{
    decides_status, has_assignment_for_failure, ignores_all_failures, leaves_after_success,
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
        self.without_entry(|script| {
            script.context.is_on_this_host = false;
            script.shell_call(&call, Position::EndOfShell);
        });
    }

    /// Looks into `if`, `case` and loops. A status can get lost in too many ways there to rewrite them.
    pub(super) fn compound(&mut self, command: &Command<'_>, bodies: &[Vec<AndOr<'_>>]) {
        let is_loop = is_among("for until while", &command.tokens[0].text);
        let rest = shell::tokens(&self.text[span_of(command.tokens).end..]).unwrap_or_default();
        // As in `…; done; exit 1` and `…; done; [ -z "$failed" ]`.
        let is_decided_later = steps(&rest)
            .iter()
            .any(|step| decides_status(step) || !reports(step));
        self.without_entry(|script| {
            for body in bodies {
                let Some(main) = position_of_work(body) else {
                    continue;
                };
                let job = &body[main];
                let is_retried = is_loop && leaves_after_success(job);
                if is_decided_later && (is_retried || has_assignment_for_failure(job)) {
                    script.work(&job.parts(), Position::Within);
                    continue;
                }
                script.list(body, Position::Within);
                let is_declared = script.stops_at_failure_of(job)
                    || sets_status_itself(&body[main..])
                    || body.last().is_some_and(ignores_all_failures);
                if is_loop && !is_retried && !is_declared {
                    let job = name_of_work(job);
                    script.found(Cause::Loop { job });
                }
            }
        });
        if is_loop && bodies.iter().any(|body| position_of_work(body).is_some()) {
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
            self.give_up(Obstacle::UnclearJob);
        }
    }

    /// Keeps what a `walk` through a part of the script finds, but none of its changes.
    fn without_entry(&mut self, walk: impl FnOnce(&mut Script<'_, '_>)) {
        let mut context = Context::new(self.context.job, self.context.host, false);
        context.is_on_this_host = self.context.is_on_this_host;
        let mut script = Script::new(self.text, &mut context, self.depth);
        (script.has_pipefail, script.has_errexit) = (self.has_pipefail, self.has_errexit);
        walk(&mut script);
        if let Some(cause) = context.cause {
            self.give_up(match cause {
                Cause::Loop { .. } | Cause::ListOfLoop { .. } => Obstacle::UnclearJob,
                _ => Obstacle::TooIntricate,
            });
            self.found(cause);
        }
    }
}
