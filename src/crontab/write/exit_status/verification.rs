//! Plays a rewritten script through before it is offered. Each of its changes is right for one construct, but
//! knows nothing of the commands around that.

mod checks;

use std::ops::Range;

use super::cause::Obstacle;
use super::counted_ping::{counted_ping, ping_that_pipefail_would_count};
use super::dry_run::{
    Effect, Rounds, commands_that_run, effect_of_failure, failure_fails_script,
    reactions_to_failure,
};
use super::main_program::{innermost_pipelines, is_before_pipe};
use super::names::main_program;
use super::work::{does_work, is_likely_job, is_own_program};
use crate::crontab::judge::roles::Role;
use crate::crontab::read::steps::all_steps;
use crate::crontab::read::syntax::{AndOr, Command, CommandKind, Pipeline, span_of};

/// Each program takes dry runs of its own, so a script with more is not tried, and gets no new entry.
const PROGRAMS_MAX: usize = 16;

/// A script before and after its changes.
pub(super) struct Rewrite<'a, 't> {
    pub old: &'a [AndOr<'t>],
    pub new: &'a [AndOr<'t>],
    /// Where the commands stand in the old script that the warning takes for mere reports.
    pub reports: Vec<Range<usize>>,
    /// Where its inner scripts begin that have such a report.
    pub scripts_with_reports: Vec<usize>,
    pub had_pipefail: bool,
    pub adds_pipefail: bool,
    /// Whether the old script has a `&>`, with which dash has put all before it into the background.
    pub rewrites_redirections: bool,
}

pub(super) struct Caveats<'a, 't> {
    /// The programs whose failures it still hides.
    pub hidden: Vec<&'a Pipeline<'t>>,
    /// Whether a failure begins to skip commands, as that of `JOB | gzip && COMMAND` does with `pipefail`.
    pub skips_commands: bool,
    /// Whether the failure of a ping no longer starts a command, as it does in `JOB && curl URL || curl OTHER`.
    pub drops_fallback: bool,
    /// The requests that send or save a file, and whose failures count. Each may still be a mere report.
    pub counted_requests: Vec<&'a Command<'t>>,
    /// The requests that look like pings, but whose failures skip work.
    pub possible_checks: Vec<&'a Pipeline<'t>>,
}

/// One program, as it stands in either script.
struct Program<'a, 't> {
    old: &'a Pipeline<'t>,
    new: &'a Pipeline<'t>,
}

impl<'a, 't> Rewrite<'a, 't> {
    /// Returns what the user has to know about the new script, or why it must not be offered.
    pub(super) fn verify(&self) -> Result<Caveats<'a, 't>, Obstacle> {
        // No change adds a program, and only pings at the end move to a hook. So the others form pairs.
        let pairs = programs_of(self.old).zip(programs_of(self.new));
        let mut programs = Vec::from_iter(pairs.map(|(old, new)| Program { old, new }));
        if programs.len() > PROGRAMS_MAX {
            return Err(Obstacle::TooIntricate);
        }
        if self.may_change_check(&programs) {
            return Err(Obstacle::MayBeCheck);
        }
        let is_report = |it: &Program<'_, '_>| self.is_in_report(span_of(it.old.tokens).start);
        let drops_fallback = (programs.iter()).any(|it| is_report(it) && self.drops_fallback(it));
        programs.retain(|it| !is_report(it));
        // The handler in `set -e; (JOB || logger failed); JOB2` is there so that JOB2 runs after a failure too.
        if programs
            .iter()
            .any(|it| self.skips_more(it, Some(Rounds::All), Rounds::All))
        {
            return Err(Obstacle::TooIntricate);
        }
        let skips_commands = programs.iter().any(|it| self.hidden_failure_skips_more(it));
        let counted_requests = self.requests_that_count(&programs);
        let possible_checks = self.possible_checks(&programs);
        programs.retain(|it| all_steps(it.old.tokens).iter().any(does_work));
        let hidden = self.hidden_programs(&programs)?;
        match self.ping_that_counts() {
            Some(ping) => Err(Obstacle::PingWouldCount { ping }),
            None => Ok(Caveats {
                hidden,
                skips_commands,
                drops_fallback,
                counted_requests,
                possible_checks,
            }),
        }
    }

    fn is_in_report(&self, offset: usize) -> bool {
        self.reports.iter().any(|report| report.contains(&offset))
    }

    /// Returns whether the failure of a program newly keeps a command from running, if a pipe, a loop or another
    /// shell has hidden it so far.
    fn hidden_failure_skips_more(&self, program: &Program<'_, '_>) -> bool {
        let has_failed = !self.reveals_failure_within(program);
        self.skips_more(program, has_failed.then_some(Rounds::First), Rounds::First)
    }

    /// Returns whether a pipe or an inner shell begins to fail with its parts. A dry run does not look into those.
    fn reveals_failure_within(&self, program: &Program<'_, '_>) -> bool {
        let words =
            |it: &Pipeline<'_>| Vec::from_iter(it.tokens.iter().map(|word| word.text.clone()));
        let gets_pipefail = self.adds_pipefail && program.old.commands.len() > 1;
        gets_pipefail || words(program.old) != words(program.new)
    }

    /// Returns whether the new script leaves out a command of the old one, if a program fails in these rounds of each.
    /// The ping in `(JOB; date) && curl URL` is meant to be left out.
    fn skips_more(&self, program: &Program<'_, '_>, old: Option<Rounds>, new: Rounds) -> bool {
        let new = commands_that_run(self.new, program.new.tokens, Some(new));
        let mut old = commands_that_run(self.old, program.old.tokens, old);
        old.retain(|(offset, _)| !self.is_in_report(*offset));
        lacks_any(new, &old)
    }

    fn drops_fallback(&self, report: &Program<'_, '_>) -> bool {
        let old = reactions_to_failure(self.old, report.old.tokens);
        lacks_any(reactions_to_failure(self.new, report.new.tokens), &old)
    }

    /// Returns the programs whose failures stay hidden, unless one of them is likely to be a job.
    fn hidden_programs(
        &self,
        programs: &[Program<'a, 't>],
    ) -> Result<Vec<&'a Pipeline<'t>>, Obstacle> {
        // In `JOB; s=$?; /opt/clean; exit $s`, the author has chosen the job, and what follows only cleans up.
        let is_chosen =
            |it: &Program<'_, '_>| effect_of_failure(self.old, it.old.tokens) == Effect::FailsAtEnd;
        let mut hidden = Vec::new();
        for program in programs.iter().take_while(|it| !is_chosen(it)) {
            let effect = effect_of_failure(self.new, program.new.tokens);
            if effect > Effect::LikeCheck {
                continue;
            }
            hidden.push(program.old);
            let hides_job = is_likely_job(program.old) && effect == Effect::Hidden;
            // If no failure counts at all, the changes have achieved nothing.
            if hides_job || hidden.len() == programs.len() {
                let job = main_program(&program.old.commands[0]);
                return Err(Obstacle::StillHidden { job });
            }
        }
        Ok(hidden)
    }

    fn requests_that_count(&self, programs: &[Program<'a, 't>]) -> Vec<&'a Command<'t>> {
        let pipelines = innermost_pipelines(self.old);
        let has_pipefail = self.had_pipefail || self.adds_pipefail;
        let counts = |program: &Program<'_, '_>, request: &Command<'_>| {
            (has_pipefail || !is_before_pipe(request, &pipelines))
                && failure_fails_script(self.new, program.new.tokens)
        };
        let mut commands = Vec::new();
        for program in programs {
            commands.extend(program.old.commands.iter().map(|it| (program, it)));
        }
        // The first command is the job, or keeps it from starting.
        let later = commands.into_iter().skip(1);
        let requests = later.filter(|(program, it)| is_request(it) && counts(program, it));
        Vec::from_iter(requests.map(|(_, request)| request))
    }

    fn ping_that_counts(&self) -> Option<String> {
        let after_job = counted_ping(self.new, self.had_pipefail || self.adds_pipefail);
        let in_pipe = || ping_that_pipefail_would_count(self.new).filter(|_| self.adds_pipefail);
        after_job.map(|it| it.ping).or_else(in_pipe)
    }
}

fn programs_of<'a, 't>(script: &'a [AndOr<'t>]) -> impl Iterator<Item = &'a Pipeline<'t>> {
    let is_program = |it: &&Pipeline<'_>| it.role() > Role::Incidental || is_own_program(it);
    innermost_pipelines(script).into_iter().filter(is_program)
}

/// Compares two results of [`commands_that_run`] by their names, because the changes move the offsets.
fn lacks_any(mut new: Vec<(usize, String)>, old: &[(usize, String)]) -> bool {
    old.iter().any(|(_, name)| {
        let counterpart = new.iter().position(|(_, other)| other == name);
        counterpart.map(|at| new.swap_remove(at)).is_none()
    })
}

fn is_request(command: &Command<'_>) -> bool {
    matches!(command.kind, CommandKind::Simple)
        && matches!(&all_steps(command.tokens)[..], [only] if only.is_one_of("curl wget"))
}
