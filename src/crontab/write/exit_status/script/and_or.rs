//! Pipelines that are joined by `&&` and `||`: the work, the pings after it, and the handlers of its failure.

use super::super::cause::{Cause, Obstacle};
use super::super::dry_run::Rounds;
use super::super::exit::{TESTS, is_exit, is_exit_with_chosen_status};
use super::super::hook;
use super::super::names::{first_program, name_of_last_status, name_of_work};
use super::super::unclear::{logs_ping, may_do_work, may_handle_check, single_out_status};
use super::super::variables::{assigned_name, uses_variable};
use super::{Position, Script};
use crate::crontab::judge::roles::{Parts, asks_for_role, role_of_step};
use crate::crontab::read::shell;
use crate::crontab::read::steps::{ShellStep, all_steps};
use crate::crontab::read::syntax::{AndOr, span_of};

impl Script<'_, '_> {
    /// Rewrites pipelines that are joined by `&&` and `||`, and follow the commands `before`.
    pub(super) fn and_or(&mut self, and_or: &AndOr<'_>, before: &[AndOr<'_>], position: Position) {
        let parts = and_or.parts();
        self.work(&parts, position);
        let job = name_of_work(and_or);
        self.handlers(&parts, job.clone(), position);
        // As in `JOB || exit && JOB2`.
        for more in parts.handlers.iter().filter(|it| !it.runs_on_failure) {
            self.without_entry(|script| script.pipeline(more, Position::Within));
        }
        self.pings(and_or, job, before, position);
    }

    pub(super) fn work(&mut self, parts: &Parts<'_, '_>, position: Position) {
        let ends_with_work = parts.pings.is_empty() && parts.handlers.is_empty();
        for (at, pipeline) in parts.work.iter().enumerate() {
            let is_last = ends_with_work && at + 1 == parts.work.len();
            // The pipe in `JOB && curl URL | logger` hides only the status of a ping, as it should.
            if at == 0 || !logs_ping(pipeline) {
                self.pipeline(pipeline, position.of_part(is_last));
            }
        }
    }

    /// Moves the pings of `JOB && curl URL` into a hook, or else ignores their status.
    fn pings(&mut self, and_or: &AndOr<'_>, job: String, before: &[AndOr<'_>], position: Position) {
        let parts = &and_or.parts();
        let (Some(work), Some(first), Some(last)) =
            (parts.work.last(), parts.pings.first(), parts.pings.last())
        else {
            return;
        };
        let by = first_program(first.tokens);
        let cause = Cause::Ping { job, by };
        self.found(cause.clone());
        let span = span_of(first.tokens).start..span_of(last.tokens).end;
        let mut tokens = and_or.tokens.to_vec();
        tokens.retain(|it| span.contains(&it.span.start));
        self.stop_counting(&tokens);
        // In `curl URL/start && curl URL/run && curl URL/done`, the job is in the middle.
        let may_be_start =
            work.is_ping() && parts.pings.iter().filter(|it| it.is_ping()).count() > 1;
        let follows_check = work.is_ping() && all_steps(work.tokens).iter().any(asks_for_role);
        if may_be_start || follows_check || may_do_work(parts.pings) {
            self.leave_to_user(cause);
        }
        if position == Position::EndOfJob
            && self.context.may_add_hook
            && hook::can_replace_pings(parts, before, &self.shell)
            && let Some(hook) = self.edits.cut(self.text, span.clone())
        {
            self.context.hook = Some(hook);
            self.edits.replace(span_of(work.tokens).end..span.start, "");
        } else {
            self.edits.insert(span.start, "{ ");
            self.edits.insert(span.end, " || true; }");
        }
    }

    /// Turns `JOB || HANDLER` into `JOB || { s=$?; HANDLER; exit $s; }`.
    fn handlers(&mut self, parts: &Parts<'_, '_>, job: String, position: Position) {
        let (Some(first), Some(last)) = (parts.handlers.first(), parts.handlers.last()) else {
            return;
        };
        let work = Vec::from_iter(parts.work.iter().flat_map(|it| all_steps(it.tokens)));
        let words = |step: &ShellStep| Vec::from_iter(step.words.iter().map(|it| it.text.clone()));
        // Of equal ones, `max_by_key` takes the last.
        let main = work.iter().rev().max_by_key(|it| role_of_step(it, false));
        let main_words = main.map(words);
        let handling = Vec::from_iter(parts.handlers.iter().flat_map(|it| all_steps(it.tokens)));
        let fails = |step: &ShellStep| step.is_one_of("false") || is_exit_with_chosen_status(step);
        let is_retry = |step: &ShellStep| Some(words(step)) == main_words;
        // As in `rsync … || [ $? = 24 ]`.
        let accepts_some_statuses = last.is_only(TESTS);
        // As in `{ JOB || failed=1; }; exit $failed`.
        let tokens = parts.handlers.iter().flat_map(|it| it.tokens);
        let variables = Vec::from_iter(tokens.filter_map(assigned_name));
        let is_kept = !variables.is_empty() && self.failure_counts(parts.work.last(), Rounds::All);
        if accepts_some_statuses
            || is_kept
            || handling.first().is_some_and(is_exit)
            || handling.iter().any(fails)
            || all_steps(last.tokens).iter().any(is_retry)
        {
            return;
        }
        let by = name_of_last_status(&handling);
        let cause = Cause::Handled { job, by };
        self.found(cause.clone());
        if single_out_status(parts.handlers.iter().map(|it| it.tokens)) {
            self.give_up(Obstacle::SpecialStatus);
        }
        // In `JOB || HANDLER && MORE`, MORE also follows a success.
        let has_more = !parts.handlers.iter().all(|it| it.runs_on_failure);
        // In `{ JOB || failed=1; } | logger; exit $failed`, the variable is lost, but may still set the status.
        let after_shell = shell::tokens(&self.text[self.end_of_shell..]).unwrap_or_default();
        let is_used_later = |name: &&str| after_shell.iter().any(|it| uses_variable(it, name));
        if has_more || variables.iter().any(is_used_later) {
            self.give_up(Obstacle::TooIntricate);
        }
        if may_handle_check(parts) || handling.iter().any(is_exit) {
            self.leave_to_user(cause);
        }
        let opening = format!("{{ {}=$?; ", self.variable);
        self.edits.insert(span_of(first.tokens).start, opening);
        self.read_kept_status(first.tokens);
        let closing = format!("; {}; }}", self.exit(position));
        self.edits.insert(span_of(last.tokens).end, closing);
    }
}
