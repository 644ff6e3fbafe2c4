//! Makes sure that a rewritten script leaves its checks alone: the commands that decide whether other work runs.

use super::super::dry_run::{
    Effect, effect_of_failure, fails_without_work, failure_chooses_other_work, skipped_by_failure,
};
use super::super::main_program::{innermost_pipelines, is_before_pipe};
use super::super::unclear::may_do_work;
use super::{PROGRAMS_MAX, Program, Rewrite};
use crate::crontab::read::steps::captured;
use crate::crontab::read::syntax::{AndOr, CommandKind, Pipeline, span_of};

impl<'a, 't> Rewrite<'a, 't> {
    pub(super) fn may_change_check(&self, programs: &[Program<'_, '_>]) -> bool {
        let (old, new) = (tests_and_pipes(self.old), tests_and_pipes(self.new));
        if old.len() > PROGRAMS_MAX {
            return true;
        }
        let pairs = old.into_iter().zip(new);
        let others = Vec::from_iter(pairs.map(|(old, new)| Program { old, new }));
        programs.iter().any(|it| self.disables_check(it.old))
            || programs
                .iter()
                .chain(&others)
                .any(|it| self.reverses_check(it))
            || others.iter().any(|it| self.turns_test_into_failure(it))
    }

    /// Returns whether a program's failure stops counting, although it keeps a command from running today. With
    /// `PREPARE && curl URL/primary || exit; JOB`, a standby would then run the job.
    fn disables_check(&self, program: &Pipeline<'_>) -> bool {
        let span = span_of(program.tokens);
        let has_report = self.scripts_with_reports.iter().any(|it| span.contains(it));
        let report = self.reports.iter().find(|it| it.contains(&span.start));
        // Within one report, such as `curl URL && echo sent`, the failure keeps its effect.
        report
            .or(has_report.then_some(&span))
            .is_some_and(|report| {
                (skipped_by_failure(self.old, program.tokens).iter()).any(|it| !report.contains(it))
            })
    }

    /// Returns whether a failure that is hidden today would start other work, as in `CHECK | tee FILE && exit; JOB`.
    fn reverses_check(&self, program: &Program<'_, '_>) -> bool {
        // The handler in `curl URL || logger down` and the test in `[ $? = 0 ] || mail ops` stay as they are.
        if self.is_in_report(span_of(program.old.tokens).start) {
            return false;
        }
        failure_chooses_other_work(self.new, program.new.tokens)
            && (self.reveals_failure_within(program)
                || !failure_chooses_other_work(self.old, program.old.tokens))
    }

    /// Returns whether a day without work would begin to count as a failure, as in `[ -f FILE ] && JOB &`.
    fn turns_test_into_failure(&self, test: &Program<'_, '_>) -> bool {
        let command = &test.old.commands[test.old.commands.len() - 1];
        // A dry run plays a script as bash would with `pipefail`.
        let was_hidden = self.rewrites_redirections
            || (self.adds_pipefail && is_before_pipe(command, &innermost_pipelines(self.old)));
        acts_as_test(test.old)
            && fails_without_work(self.new, test.new.tokens)
            && (was_hidden || !fails_without_work(self.old, test.old.tokens))
    }

    /// Returns the requests that look like pings, but whose failures skip work. Nothing tells
    /// `curl URL/start && JOB` from `curl URL/primary && JOB`, so they stay as they are.
    pub(super) fn possible_checks(&self, programs: &[Program<'a, 't>]) -> Vec<&'a Pipeline<'t>> {
        let checks = programs.iter().filter(|it| {
            // The job may need an answer that is kept in a variable.
            let may_be_ping = it.old.is_ping()
                && captured(it.old.tokens).is_none()
                && !may_do_work(std::slice::from_ref(it.old));
            may_be_ping && effect_of_failure(self.new, it.new.tokens) == Effect::FailsAtOnce
        });
        Vec::from_iter(checks.map(|it| it.old))
    }
}

/// No change adds or removes one of these, so those of the old and the new script form pairs.
fn tests_and_pipes<'a, 't>(script: &'a [AndOr<'t>]) -> Vec<&'a Pipeline<'t>> {
    let mut pipelines = innermost_pipelines(script);
    pipelines.retain(|it| acts_as_test(it) || it.commands.len() > 1);
    pipelines
}

/// In `if …; then JOB; fi | logger`, the test is only a part of the pipe's first command.
fn acts_as_test(pipeline: &Pipeline<'_>) -> bool {
    let has_group = (pipeline.commands.iter()).any(|it| !matches!(it.kind, CommandKind::Simple));
    pipeline.is_negated || (pipeline.has_test() && !has_group)
}
