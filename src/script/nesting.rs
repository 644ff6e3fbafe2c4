//! The scripts and groups around a job, from the outermost one inwards.

use super::roles::does_work;
use super::shell::{self, ShellToken};
use super::steps::{ShellStep, parse_shell_call, parse_steps};
use super::syntax::{self, AndOr, Command, CommandKind};

/// How many scripts and groups may enclose a command that is looked at.
const DEPTH_MAX: usize = 3;

/// A list of commands.
#[derive(Clone, Copy, Default)]
pub(crate) struct Script<'a> {
    pub list: &'a [AndOr<'a>],
    /// The number of scripts and groups around its commands.
    depth: usize,
    /// Whether an `|| true` follows it.
    pub is_failure_ignored: bool,
}

/// Returns the first thing that `look` finds in a command, or in a script or group around its job.
pub(crate) fn find_in_scripts<T>(
    command: &[ShellToken],
    look: &impl Fn(Script<'_>) -> Option<T>,
) -> Option<T> {
    let list = &syntax::parse(command)?;
    Script {
        list,
        ..Script::default()
    }
    .find(look)
}

impl<'a> Script<'a> {
    fn find<T>(self, look: &impl Fn(Script<'_>) -> Option<T>) -> Option<T> {
        look(self).or_else(|| self.find_inside(look))
    }

    /// Returns the script of a list within one of this script's parts.
    fn enter<'b>(self, and_or: &AndOr<'_>, list: &'b [AndOr<'b>]) -> Script<'b> {
        Script {
            list,
            depth: self.depth + 1,
            is_failure_ignored: !self.failure_is_not_ignored(and_or),
        }
    }

    /// Enters only one command of each list, so the time is linear at any nesting.
    fn find_inside<T>(self, look: &impl Fn(Script<'_>) -> Option<T>) -> Option<T> {
        let (and_or, command) = self.first_working_command()?;
        if self.depth >= DEPTH_MAX {
            return None;
        }

        match &command.kind {
            CommandKind::Group(list) => self.enter(and_or, list).find(look),
            CommandKind::Simple => {
                let call = parse_shell_call(command.tokens)?;
                let tokens = shell::tokenize(&call.script.text)?;
                let list = syntax::parse(&tokens)?;
                self.enter(and_or, &list).find(look)
            }
            CommandKind::Compound(_) => None,
        }
    }

    /// Returns the first command that does more than prepare, and the part of the list that has it.
    pub(crate) fn first_working_command(self) -> Option<(&'a AndOr<'a>, &'a Command<'a>)> {
        let and_or = self.list.iter().find(|part| has_work(part.tokens))?;
        let command = and_or.commands().find(|command| has_work(command.tokens))?;
        Some((and_or, command))
    }

    /// Returns whether a failure counts, which it does unless the user ignores it with `|| true`.
    pub(crate) fn failure_is_not_ignored(self, and_or: &AndOr<'_>) -> bool {
        let ends_in_true = and_or.pipelines.last().is_some_and(|last| {
            last.runs_on_failure && ["true", ":"].contains(&last.tokens[0].file_name())
        });
        !self.is_failure_ignored && !ends_in_true
    }

    pub(crate) fn steps(self) -> impl Iterator<Item = ShellStep> {
        self.list
            .iter()
            .flat_map(|and_or| parse_steps(and_or.tokens))
    }
}

pub(crate) fn has_work(tokens: &[ShellToken]) -> bool {
    parse_steps(tokens).iter().any(does_work)
}

/// Returns whether a command starts one of these programs.
pub(crate) fn starts_one_of(tokens: &[ShellToken], programs: &str) -> bool {
    parse_steps(tokens)
        .iter()
        .any(|step| step.is_one_of(programs))
}
