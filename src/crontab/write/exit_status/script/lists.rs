//! Commands that are separated by `;` or `&`. A list has the status of its last command.

use super::super::cause::{Cause, Obstacle};
use super::super::conditions::{keeps_failure_of_condition, reports_on_job};
use super::super::dry_run::{Effect, Rounds, effect_of_failure, failure_counts};
use super::super::later::{Fate, can_add_status, counts_test, fate_of_status};
use super::super::main_program::{main_pipeline, position_of_reported_job};
use super::super::names::{first_program, name_of_last_status, name_of_work};
use super::super::settled::{
    errexit_stops_at, exits, has_assignment_for_failure, ignores_all_failures, sections,
    sets_status_itself, uses_any_variable,
};
use super::super::substituted::keeps_status_of_assigned_program;
use super::super::unclear::{
    is_clearly_the_job, is_conditional, single_out_status, tests_before_program,
};
use super::{Position, Script};
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{ShellStep, all_steps};
use crate::crontab::read::syntax::{AndOr, Pipeline, span_of};

impl Script<'_, '_> {
    /// Rewrites commands that are separated by `;` or `&`.
    pub(super) fn list(&mut self, list: &[AndOr<'_>], position: Position) {
        if let Some(last) = list.last().filter(|it| reports_on_job(it.tokens))
            && !failure_counts(self.commands, &last.tokens[1..], Rounds::All)
        {
            self.job_in_condition(last.tokens, Obstacle::UnclearIntent);
        }
        for section in sections(list, self.commands) {
            let Some(main) = position_of_reported_job(&list[section.clone()]) else {
                continue;
            };
            let (main, is_last) = (section.start + main, section.end == list.len());
            // The pipe in `ps ax | grep -q x && exit; JOB` belongs to a check.
            if is_last || !is_conditional(&list[main]) {
                self.around_job(&list[..section.end], main, position.of_part(is_last));
            }
        }
    }

    pub(super) fn job_in_condition(&mut self, command: &[ShellToken], obstacle: Obstacle) {
        self.found(Cause::Handled {
            job: first_program(command),
            by: format!("the '{}'", command[0].text),
        });
        self.give_up(obstacle);
    }

    /// Rewrites a list from its main program on.
    fn around_job(&mut self, list: &[AndOr<'_>], main: usize, position: Position) {
        let (before, job, later) = (&list[..main], &list[main], &list[main + 1..]);
        let Some(last) = later.last() else {
            self.background(job);
            return self.and_or(job, before, position);
        };
        if ignores_all_failures(last) {
            return;
        }
        if job.ampersand.is_some() {
            if !self.is_awaited(job) {
                let job = name_of_work(job);
                self.found(Cause::Background { job });
                self.give_up(Obstacle::Parallel);
            }
            return;
        }
        let needs_dry_run = uses_any_variable(later) || self.has_errexit;
        let is_settled = sets_status_itself(&list[main..], self.commands)
            // As in `{ JOB; s=$?; } >LOG; exit $s`.
            || (needs_dry_run && self.failure_counts(main_pipeline(job), Rounds::All))
            || keeps_status_of_assigned_program(before, self.commands)
            // In `if ! JOB; then failed=1; fi; mail ops; exit $failed`, the main program was a wrong guess.
            || (list[..=main].iter()).any(|it| keeps_failure_of_condition(it, self.commands));
        if is_settled && has_assignment_for_failure(job) {
            return self.work(&job.parts(), Position::Within);
        }
        self.and_or(job, before, Position::Within);
        let name = name_of_work(job);
        let cause = if !errexit_stops_at(job) && !is_settled {
            let steps = Vec::from_iter(list.iter().flat_map(|it| all_steps(it.tokens)));
            let by = match last.ampersand {
                Some(_) => "the shell".to_owned(),
                None if all_steps(last.tokens).is_empty() => "the last assignment".to_owned(),
                None => name_of_last_status(&steps),
            };
            Cause::Replaced { job: name, by }
        } else if let Some(ping) = ping_after_test(last) {
            let by = first_program(ping.tokens);
            Cause::Ping { job: name, by }
        } else {
            return;
        };
        self.found(cause.clone());
        if single_out_status(later.iter().map(|it| it.tokens)) {
            self.give_up(Obstacle::SpecialStatus);
        }
        // A `|| s=$?` after a later command would turn `set -e` off for it, and for all within it.
        if self.has_errexit {
            self.give_up(Obstacle::TooIntricate);
        }
        // An `exit` would come before the one that returns the job's status.
        if list[main..].iter().any(exits)
            || job.parts().is_guarded()
            || tests_before_program(later)
            || counts_test(later)
            || !is_clearly_the_job(job, later)
        {
            self.leave_to_user(cause);
        }
        self.keep_status_until_end(job, later, position);
    }

    /// Turns `JOB; LATER` into `JOB; s=$?; LATER; exit $s`.
    fn keep_status_until_end(&mut self, job: &AndOr<'_>, later: &[AndOr<'_>], position: Position) {
        let variable = self.variable;
        let mut end = span_of(job.tokens).end;
        self.edits.insert(end, format!("; {variable}=$?"));
        self.read_kept_status(later[0].tokens);
        let mut separator = ";";
        for (at, command) in later.iter().enumerate() {
            end = span_of(command.tokens).end;
            match fate_of_status(later, at) {
                Fate::Ignored => {}
                Fate::OnlyReports => self.stop_counting(command.tokens),
                Fate::Counts => {
                    if !can_add_status(command, &later[at + 1..]) {
                        self.give_up(Obstacle::TooIntricate);
                    }
                    self.and_or(command, &[], Position::Within);
                    self.edits.insert(end, format!(" || {variable}=$?"));
                }
            }
            (end, separator) = match command.ampersand {
                Some(ampersand) => (ampersand.span.end, ""),
                None => (end, ";"),
            };
        }
        let exit = self.exit(position);
        self.edits.insert(end, format!("{separator} {exit}"));
    }

    /// Returns whether the script waits for a job in the background, and then acts on its failure.
    fn is_awaited(&self, job: &AndOr<'_>) -> bool {
        let waits_for_pid = |step: ShellStep| step.is_one_of("wait") && step.words.len() > 1;
        let is_hidden =
            |it: &Pipeline<'_>| effect_of_failure(self.commands, it.tokens) == Effect::Hidden;
        (self.commands.iter().flat_map(|it| all_steps(it.tokens))).any(waits_for_pid)
            && !main_pipeline(job).is_some_and(is_hidden)
    }

    /// Removes the `&` after the last command of a list.
    fn background(&mut self, job: &AndOr<'_>) {
        let Some(ampersand) = job.ampersand.filter(|_| !self.is_awaited(job)) else {
            return;
        };
        self.found(Cause::Background {
            job: name_of_work(job),
        });
        let precedes_brace = self.text[ampersand.span.end..]
            .trim_start()
            .starts_with('}');
        let span = span_of(job.tokens).end..ampersand.span.end;
        self.edits
            .replace(span, if precedes_brace { ";" } else { "" });
    }
}

/// As in `JOB; [ $? = 0 ] && curl URL`, which means the same as `JOB && curl URL`.
fn ping_after_test<'a, 't>(last: &'a AndOr<'t>) -> Option<&'a Pipeline<'t>> {
    match &last.pipelines[..] {
        [test, ping] if test.has_test() && ping.is_ping() && !ping.runs_on_failure => Some(ping),
        _ => None,
    }
}
