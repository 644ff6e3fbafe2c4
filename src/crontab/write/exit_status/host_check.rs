//! Finds a check that decides whether this host runs the job, as in `CHECK || exit 0; JOB`.
//!
//! Under the lock, a host that skips the job records a success, and the others then skip it too.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::dry_run::{PROGRAMS_MAX, Skip, failure_fails_script, skips};
use super::main_program::{and_ors_at_any_depth, innermost_pipelines};
use super::names::first_program;
use super::script::tokens_of_script;
use super::variables::{assigned_name, is_of_name, uses_variable};
use super::work::{does_work, role_without_condition, words};
use crate::crontab::judge::roles::{Role, asks_for_role};
use crate::crontab::read::errexit::mark_errexit;
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{
    DEPTH_MAX, ShellStep, all_steps, indirect_shell_call, is_among, shell_call,
};
use crate::crontab::read::syntax::{self, AndOr, CommandKind, Pipeline, span_of};

/// Returns the name of the program that seems to be such a check in a command.
pub(in crate::crontab) fn host_check(command: &[ShellToken]) -> Option<String> {
    find(command, false, 0)
}

fn find(tokens: &[ShellToken], has_errexit: bool, depth: usize) -> Option<String> {
    let mut script = syntax::parse(tokens).filter(|_| depth <= DEPTH_MAX)?;
    mark_errexit(&mut script, has_errexit);
    let search = Search {
        tokens,
        script: &script,
        pipelines: innermost_pipelines(&script),
    };
    if let Some(check) = search.first_check() {
        return Some(first_program(check.tokens));
    }
    let commands = search.pipelines.iter().flat_map(|it| &it.commands);
    commands
        .filter(|it| matches!(it.kind, CommandKind::Simple))
        .filter_map(|it| shell_call(it.tokens).or_else(|| indirect_shell_call(it.tokens)))
        .find_map(|call| {
            let inner = tokens_of_script(&call.script.text);
            find(&inner, call.has_errexit(), depth + 1)
        })
}

/// The search within one script, without those that it gives to other shells.
struct Search<'a, 't> {
    tokens: &'t [ShellToken],
    script: &'a [AndOr<'t>],
    pipelines: Vec<&'a Pipeline<'t>>,
}

impl<'a, 't> Search<'a, 't> {
    fn first_check(&self) -> Option<&'a Pipeline<'t>> {
        let candidates = self.pipelines.iter().copied().filter(|it| can_fail(it));
        candidates
            .take(PROGRAMS_MAX)
            .filter(|it| self.may_depend_on_host(it) && !self.is_in_loop(it))
            .find(|check| {
                let skips = skips(self.script, check.tokens);
                skips.iter().any(|skip| self.uses_up_run(check, skip))
            })
    }

    /// A test of the date does not, nor does one of a status or a flag that the script has set.
    fn may_depend_on_host(&self, check: &Pipeline<'_>) -> bool {
        let is_own_value = |word: &&ShellToken| !word.has_substitution() || is_status_or_date(word);
        let own_values = self.tokens.iter().filter(is_own_value);
        // A path is the same on each host, but its file is not.
        let mut names = (own_values.filter(|it| !it.text.contains('/'))).filter_map(assigned_name);
        rank(check) > Role::Incidental
            || !(check.tokens.iter().any(is_status_or_date)
                || names.any(|name| check.tokens.iter().any(|it| uses_variable(it, name))))
    }

    /// There a check picks the items to work on, or waits for something.
    fn is_in_loop(&self, check: &Pipeline<'_>) -> bool {
        let lists = and_ors_at_any_depth(self.script).into_iter();
        let mut commands = lists
            .flat_map(|it| &it.pipelines)
            .flat_map(|it| &it.commands);
        commands.any(|command| {
            is_among("for until while", &command.tokens[0].text)
                && span_of(command.tokens).contains(&start(check))
        })
    }

    fn uses_up_run(&self, check: &Pipeline<'_>, skip: &Skip) -> bool {
        let Some(job) = self.likeliest_job(&skip.left_out, check) else {
            return false;
        };
        // Even if a standby records a failure, that takes one of the job's tries.
        if all_steps(check.tokens).iter().any(asks_for_role) {
            return true;
        }
        // As in `JOB || exit; [ -f FILE ] || exit 0; rm FILE`.
        let job_runs_anyway =
            (self.likeliest_job(&skip.common, check)).is_some_and(|it| rank(it) > rank(job));
        if !skip.succeeds || job_runs_anyway {
            return false;
        }
        let exits_before_job =
            (self.starting_at(&skip.added)).any(|it| it.is_only("exit") && start(it) < start(job));
        // In `JOB || HANDLER` and `if JOB; then PING; fi`, the first program is the job.
        let is_reaction = rank(check) > Role::Incidental
            && !check.is_negated
            && (!skip.is_after_failure || rank(job) == Role::Ping);
        // With `A && B || true`, the user has declared that no failure counts.
        exits_before_job || (!is_reaction && failure_fails_script(self.script, job.tokens))
    }

    /// Returns the first of the likeliest jobs among some pipelines, other than the check itself.
    fn likeliest_job(
        &self,
        starts: &BTreeSet<usize>,
        check: &Pipeline<'_>,
    ) -> Option<&'a Pipeline<'t>> {
        let of_check = words(check);
        let is_other_work = |it: &&Pipeline<'_>| {
            !span_of(it.tokens).contains(&start(check))
                && rank(it) > Role::Incidental
                && words(it) != of_check
        };
        let work = self.starting_at(starts).filter(is_other_work);
        work.min_by_key(|it| Reverse(rank(it)))
    }

    fn starting_at(&self, starts: &BTreeSet<usize>) -> impl Iterator<Item = &'a Pipeline<'t>> {
        (self.pipelines.iter().copied()).filter(|it| starts.contains(&start(it)))
    }
}

fn start(pipeline: &Pipeline<'_>) -> usize {
    span_of(pipeline.tokens).start
}

fn can_fail(pipeline: &Pipeline<'_>) -> bool {
    let is_setting = |word: &ShellToken| word.is_assignment() && !word.has_substitution();
    !pipeline.tokens.iter().all(is_setting)
        && !pipeline.is_only(": echo exit export printf set sleep trap true umask")
}

/// Returns the highest role among the steps of a pipeline that may be a job. A test has none of those.
fn rank(pipeline: &Pipeline<'_>) -> Role {
    // An `&&` splits `[[ … ]]`, and its second part looks like a program.
    if pipeline.tokens.iter().any(|word| word.text == "]]") {
        return Role::Incidental;
    }
    let may_be_job = |it: &ShellStep| does_work(it) || role_without_condition(it) == Role::Ping;
    let steps = all_steps(pipeline.tokens).into_iter().filter(may_be_job);
    (steps.map(|it| role_without_condition(&it)).max()).unwrap_or(Role::Incidental)
}

fn is_status_or_date(word: &ShellToken) -> bool {
    let mut parts = word.text.split(|letter| !is_of_name(letter));
    // In `/data/$(date +%F)`, the date only names a file.
    let is_date = !word.text.starts_with('/') && parts.any(|part| part == "date");
    is_date || word.file_name() == "date" || word.text.contains("$?")
}
