//! Plays a rewritten script through before it is offered. Each of its changes is right for one construct, but
//! knows nothing of the commands around that.

use std::ops::Range;

use super::cause::Obstacle;
use super::dry_run::{Effect, commands_after_failure, effect_of_failure};
use super::main_program::innermost_pipelines;
use super::names::main_program;
use super::pipefail::ping_that_would_count;
use super::work::is_own_program;
use crate::crontab::judge::roles::Role;
use crate::crontab::read::syntax::{AndOr, Pipeline, span_of};

/// Each program takes dry runs of its own, so a script with more is not tried, and gets no new entry.
const PROGRAMS_MAX: usize = 32;

/// A script before and after its changes.
pub(super) struct Rewrite<'a, 't> {
    pub old: &'a [AndOr<'t>],
    pub new: &'a [AndOr<'t>],
    /// Where the commands stand in the old script that the warning takes for mere reports.
    pub reports: &'a [Range<usize>],
    /// Whether a failure begins to count that a `||` has handled so far.
    pub changes_handler: bool,
    pub adds_pipefail: bool,
}

/// One program, as it stands in either script.
struct Program<'a, 't> {
    old: &'a Pipeline<'t>,
    new: &'a Pipeline<'t>,
}

impl<'a, 't> Rewrite<'a, 't> {
    /// Returns why the new script must not be offered.
    pub(super) fn obstacle(&self) -> Option<Obstacle> {
        // No change adds a program, and only pings at the end move to a hook. So the others form pairs.
        let pairs = programs_of(self.old).zip(programs_of(self.new));
        let mut programs = Vec::from_iter(pairs.map(|(old, new)| Program { old, new }));
        if programs.len() > PROGRAMS_MAX {
            return Some(Obstacle::TooIntricate);
        }
        if self.adds_pipefail
            && let Some(program) = ping_that_would_count(self.new)
        {
            return Some(Obstacle::FailsUnderPipefail {
                program,
                last_counts: true,
            });
        }
        programs.retain(|it| !self.only_reports(it));
        // The handler in `set -e; (JOB || logger failed); JOB2` is there so that JOB2 runs after a failure too.
        if self.changes_handler && programs.iter().any(|it| self.failure_skips_more(it)) {
            return Some(Obstacle::TooIntricate);
        }
        // In `JOB; s=$?; /opt/clean; exit $s`, the author has chosen the job, and what follows only cleans up.
        let is_chosen =
            |it: &Program<'_, '_>| effect_of_failure(self.old, it.old.tokens) == Effect::FailsAtEnd;
        let mut candidates = programs.iter().take_while(|it| !is_chosen(it));
        let hidden = candidates.find(|it| self.is_hidden_job(it))?;
        let job = main_program(&hidden.old.commands[0]);
        Some(Obstacle::StillHidden { job })
    }

    fn only_reports(&self, program: &Program<'_, '_>) -> bool {
        let start = span_of(program.old.tokens).start;
        self.reports.iter().any(|report| report.contains(&start))
    }

    fn failure_skips_more(&self, program: &Program<'_, '_>) -> bool {
        commands_after_failure(self.new, program.new.tokens)
            < commands_after_failure(self.old, program.old.tokens)
    }

    fn is_hidden_job(&self, program: &Program<'_, '_>) -> bool {
        (program.old.role() == Role::Job || is_own_program(program.old))
            && effect_of_failure(self.new, program.new.tokens) == Effect::Hidden
    }
}

fn programs_of<'a, 't>(script: &'a [AndOr<'t>]) -> impl Iterator<Item = &'a Pipeline<'t>> {
    let is_program = |it: &&Pipeline<'_>| it.role() > Role::Incidental || is_own_program(it);
    innermost_pipelines(script).into_iter().filter(is_program)
}
