//! Finds a check that decides whether this host runs the job, as in `CHECK || exit 0; JOB`.
//!
//! Under the lock, a host that skips the job records a success, and the others then skip it too.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::dry_run::{PROGRAMS_MAX, Skip, failure_fails_script, skips};
use super::exit::TESTS;
use super::main_program::{and_ors_at_any_depth, innermost_pipelines};
use super::names::likeliest_job;
use super::script::tokens_of_script;
use super::variables::{assigned_name, is_of_name};
use super::work::{does_work, role_without_condition, words};
use crate::crontab::judge::roles::{Role, asks_for_role};
use crate::crontab::read::errexit::mark_errexit;
use crate::crontab::read::shell::ShellToken;
use crate::crontab::read::steps::{
    DEPTH_MAX, ShellStep, all_steps, assigned_command, indirect_shell_call, is_among, shell_call,
};
use crate::crontab::read::syntax::{self, AndOr, Command, CommandKind, Pipeline, span_of};

/// Returns the name of what seems to be such a check in a command.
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
        return Some(name(check));
    }
    if search.has_case_before_work() {
        return Some("a 'case'".to_owned());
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
        let candidates = self.pipelines.iter().copied().filter(|it| may_be_check(it));
        candidates
            .take(PROGRAMS_MAX)
            .filter(|it| !self.is_same_on_each_host(it) && !self.is_in_loop(it))
            .find(|check| {
                let skips = skips(self.script, check.tokens);
                skips.iter().any(|skip| self.uses_up_run(check, skip))
            })
    }

    /// As in `case $(hostname) in db1) JOB;; esac`, which has no program that a dry run could let fail.
    fn has_case_before_work(&self) -> bool {
        let mut outermost = self.script.iter().flat_map(|it| &it.pipelines);
        outermost
            .find(|it| it.tokens[0].text == "case")
            .is_some_and(|case| {
                let mut later = self.pipelines.iter().filter(|it| start(it) > start(case));
                let subject = case.tokens.get(1..2).unwrap_or_default();
                !self.have_same_values_on_each_host(subject)
                    && later.any(|it| rank(it) > Role::Incidental)
            })
    }

    fn is_same_on_each_host(&self, check: &Pipeline<'_>) -> bool {
        if is_comparison(check) {
            self.have_same_values_on_each_host(check.tokens)
        } else {
            is_status_or_date(&check.tokens[0])
        }
    }

    /// Returns whether these words only look at the date, or at a status or a flag that the script has set.
    fn have_same_values_on_each_host(&self, words: &[ShellToken]) -> bool {
        // A path is the same on each host, but its file is not.
        let is_flag = |word: &ShellToken| !word.has_substitution() && !word.text.contains('/');
        let own_values = self
            .tokens
            .iter()
            .filter(|it| is_flag(it) || is_status_or_date(it));
        let names = BTreeSet::from_iter(own_values.filter_map(assigned_name));
        let is_own_variable =
            |word: &ShellToken| names.contains(word.text.trim_matches(['$', '{', '}']));
        let values = Vec::from_iter(words.iter().filter(|it| it.has_substitution()));
        !values.is_empty()
            && values
                .iter()
                .all(|it| is_status_or_date(it) || is_own_variable(it))
    }

    /// There a check picks the items to work on, or waits for something.
    fn is_in_loop(&self, check: &Pipeline<'_>) -> bool {
        (self.commands_around(check)).any(|it| is_among("for until while", &it.tokens[0].text))
    }

    fn is_condition(&self, check: &Pipeline<'_>) -> bool {
        self.commands_around(check).any(|command| {
            matches!(&command.kind, CommandKind::Compound(branches)
                if branches.iter().any(|it| span_of(it.header).contains(&start(check))))
        })
    }

    fn commands_around(&self, check: &Pipeline<'_>) -> impl Iterator<Item = &'a Command<'t>> {
        let lists = and_ors_at_any_depth(self.script).into_iter();
        let commands = lists
            .flat_map(|it| &it.pipelines)
            .flat_map(|it| &it.commands);
        commands.filter(|it| span_of(it.tokens).contains(&start(check)))
    }

    fn uses_up_run(&self, check: &Pipeline<'_>, skip: &Skip) -> bool {
        let Some(job) = self.main_work(&skip.left_out, check) else {
            return false;
        };
        // Even if a standby records a failure, that takes one of the job's tries.
        if all_steps(check.tokens).iter().any(asks_for_role) {
            return true;
        }
        let is_incidental = rank(check) == Role::Incidental;
        // As in `JOB || exit; [ -f FILE ] || exit 0; rm FILE`.
        let only_skips_clean_up = is_incidental
            && (self.main_work(&skip.common, check)).is_some_and(|it| rank(it) > rank(job));
        if !skip.succeeds || only_skips_clean_up {
            return false;
        }
        let exits_before_job =
            (self.starting_at(&skip.added)).any(|it| it.is_only("exit") && start(it) < start(job));
        if exits_before_job || check.has_test() {
            return true;
        }
        if self.is_condition(check) {
            // In `if JOB; then PING; fi`, the condition is the job.
            return all_steps(job.tokens).iter().any(does_work);
        }
        // As in `! CHECK || JOB`, but not in `cd DIR && JOB`, `JOB || HANDLER` or `JOB && JOB2 || true`.
        !is_incidental && skip.is_after_failure && failure_fails_script(self.script, job.tokens)
    }

    /// Returns the first of the likeliest jobs among some pipelines, other than the check itself.
    fn main_work(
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

fn name(check: &Pipeline<'_>) -> String {
    if is_comparison(check) {
        "a test".to_owned()
    } else {
        likeliest_job(check.tokens)
    }
}

fn may_be_check(pipeline: &Pipeline<'_>) -> bool {
    match &all_steps(pipeline.tokens)[..] {
        // As in `role=$(CHECK) || exit 0`, but not in `flock -n 9 || exit 0`.
        [] => pipeline
            .tokens
            .iter()
            .any(|it| assigned_command(it).is_some()),
        [step] => !step.is_one_of(": echo exit export printf set sleep trap true umask"),
        _ => true,
    }
}

fn is_comparison(pipeline: &Pipeline<'_>) -> bool {
    // An `&&` splits `[[ … ]]`, and its second part looks like a program.
    pipeline.is_only(TESTS)
        || pipeline.is_only("expr")
        || pipeline.tokens.iter().any(|word| word.text == "]]")
}

/// Returns the highest role among the steps of a pipeline that may be a job. A test has none of those.
fn rank(pipeline: &Pipeline<'_>) -> Role {
    if is_comparison(pipeline) {
        return Role::Incidental;
    }
    let may_be_job = |it: &ShellStep| does_work(it) || role_without_condition(it) == Role::Ping;
    let steps = all_steps(pipeline.tokens).into_iter().filter(may_be_job);
    (steps.map(|it| role_without_condition(&it)).max()).unwrap_or(Role::Incidental)
}

fn is_status_or_date(word: &ShellToken) -> bool {
    // In `/data/$(date +%F)`, the date only names a file.
    let asks_date = word
        .text
        .split_once(['(', '`'])
        .is_some_and(|(before, command)| {
            !before.contains('/')
                && command
                    .split(|letter| !is_of_name(letter))
                    .any(|it| it == "date")
        });
    asks_date || word.file_name() == "date" || word.text.contains("$?")
}
