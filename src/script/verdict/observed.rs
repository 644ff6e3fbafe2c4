//! Picks the steps of a script that `dblock run` wraps, to learn the status that the script hides.
//!
//! `rules.rs` finds parts of a script, which may be groups or loops. Only the simple commands in
//! them are wrapped, because each has its own name and its own harmless statuses.

use std::ops::Range;

use super::exemptions::{self, mentions_any, reads_status};
use super::rules::{Rule, hidden_parts};
use crate::script::dispatchers::has_dispatcher;
use crate::script::inline_script::InlineScript;
use crate::script::nesting::{Script, has_work, starts_one_of};
use crate::script::roles::does_work;
use crate::script::shell::{ShellToken, TokenKind};
use crate::script::steps::{ShellStep, parse_steps};
use crate::script::syntax::{self, AndOr, Command, CommandKind, is_reserved, span_of};

/// A simple command that begins with one of these is part of syntax that has been misread.
const MISPLACED_WORDS: &str = "! coproc do done elif else esac fi function select then";

/// The steps to wrap in a job of the form `sh -c SCRIPT`.
pub(crate) struct Observation {
    /// The script's position among the job's words.
    pub position: usize,
    /// In the order of the script.
    pub steps: Vec<ObservedStep>,
    /// The first rule that hides a step which is not among them.
    pub(crate) unobserved: Option<Rule>,
}

pub(crate) struct ObservedStep {
    /// Where it stands in the script, with its redirections.
    pub span: Range<usize>,
    /// Its program, or the script of an interpreter. It has no arguments, which may be secret.
    pub name: String,
    pub shell: StepShell,
    pub harmless_statuses: Vec<i32>,
}

/// The shell process that runs a step.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StepShell {
    /// It goes on after the step, or else the failure is not hidden.
    Continues,
    /// A subshell that runs nothing else, as for `job | gzip` and `job &`.
    Own,
    /// A subshell that runs other steps too, and that `set -e` may end unnoticed.
    SharedWithErrexit,
}

impl Observation {
    /// Returns `None` if the job has to run unchanged. `is_dash` gets the word that names the shell.
    pub(crate) fn plan(
        words: &[&str],
        is_minutely: bool,
        is_dash: &dyn Fn(&str) -> bool,
    ) -> Option<Self> {
        let inline = InlineScript::find(words)?;
        let tokens = inline.tokens(is_dash)?;
        let list = syntax::parse(&tokens)?;

        let steps = parse_steps(&tokens);
        if has_dispatcher(&steps, is_minutely) || could_notice_wrappers(&tokens, &steps) {
            return None;
        }

        let mut search = Search {
            tokens: &tokens,
            is_dash: &|| is_dash(inline.shell),
            found: Self {
                position: inline.position,
                steps: Vec::new(),
                unobserved: None,
            },
        };
        search.visit_script(Script::from_inline(&inline, &list), Context::default())?;
        Some(search.found)
    }
}

/// Returns whether a script uses something that a wrapper changes: the pid of a background job,
/// the number of its shells, or the shell's record of the last command.
fn could_notice_wrappers(tokens: &[ShellToken], steps: &[ShellStep]) -> bool {
    let has_background = tokens.iter().any(|token| token.is_operator_in(&["&"]));
    let notices = |step: &ShellStep| {
        let traps_commands = step.is_one_of("trap")
            && step
                .arguments()
                .any(|name| ["DEBUG", "ERR"].contains(&name));
        // Matomo does nothing if ps shows its command line too often.
        let counts_processes = step.arguments().any(|word| word == "core:archive");
        let addresses_jobs = has_background && step.is_one_of("jobs kill");
        let runs_pipes_in_place = step.arguments().any(|word| word == "lastpipe");
        traps_commands || counts_processes || addresses_jobs || runs_pipes_in_place
    };
    steps.iter().any(notices) || mentions_any(tokens, &["$!", "${!}", "$_", "${_}"])
}

/// Returns whether a command's failure keeps work from running, as in `cd /srv && report`.
fn precedes_work(command: &[ShellToken], and_or: &AndOr<'_>) -> bool {
    let end = span_of(command).end;
    let pipelines = and_or.pipelines.iter();
    pipelines
        .skip_while(|pipeline| span_of(pipeline.tokens).start < end)
        .take_while(|pipeline| !pipeline.runs_on_failure)
        .any(|pipeline| has_work(pipeline.tokens))
}

/// What the commands around a command mean for it.
#[derive(Clone, Copy, Default)]
struct Context {
    hidden_by: Option<Rule>,
    is_exempt: bool,
    is_in_background: bool,
    /// Whether it is within a pipeline of several commands, or in the background.
    is_in_subshell: bool,
    /// Whether that subshell runs only this command.
    has_own_shell: bool,
}

/// Each `visit_` method returns `None` if the script turns out to be misread.
struct Search<'a> {
    /// The whole script.
    tokens: &'a [ShellToken],
    is_dash: &'a dyn Fn() -> bool,
    found: Observation,
}

impl Search<'_> {
    fn visit_script(&mut self, script: Script<'_>, outer: Context) -> Option<()> {
        // The tokens already have the `&` that dash reads in `&>`.
        let parts = hidden_parts(script, false);
        let rule_hiding = |command: &Command<'_>| {
            let start = span_of(command.tokens).start;
            let part = parts.iter().find(|it| span_of(it.tokens).contains(&start));
            part.map(|part| part.rule)
        };

        for (part, and_or) in script.list.iter().enumerate() {
            let is_judged = exemptions::is_judged_by_final_test(script, part);
            for (position, pipeline) in and_or.pipelines.iter().enumerate() {
                let is_exempt = outer.is_exempt
                    || is_judged
                    || exemptions::is_pipeline_exempt(and_or, position);
                let has_own_shell = pipeline.commands.len() > 1
                    || (and_or.is_in_background && and_or.pipelines.len() == 1);

                for (position, command) in pipeline.commands.iter().enumerate() {
                    let context = Context {
                        hidden_by: outer.hidden_by.or_else(|| rule_hiding(command)),
                        is_exempt: is_exempt || exemptions::is_command_exempt(pipeline, position),
                        is_in_background: outer.is_in_background || and_or.is_in_background,
                        is_in_subshell: outer.is_in_subshell
                            || has_own_shell
                            || and_or.is_in_background,
                        has_own_shell,
                    };
                    self.visit_command(command, and_or, script, context)?;
                }
            }
        }
        Some(())
    }

    fn visit_command(
        &mut self,
        command: &Command<'_>,
        and_or: &AndOr<'_>,
        script: Script<'_>,
        context: Context,
    ) -> Option<()> {
        let is_hidden = context.hidden_by.is_some();
        match &command.kind {
            CommandKind::Simple if is_misread(command.tokens) => return None,
            CommandKind::Simple if is_hidden => {
                self.add_step(command.tokens, and_or, script, context);
            }
            CommandKind::Group(list) if is_hidden || is_first_work(command, script) => {
                self.visit_script(script.enter(and_or, list), context)?;
            }
            CommandKind::Compound(bodies) if is_hidden => {
                // The branches of a `case` are not read.
                if bodies.is_empty() && has_work(command.tokens) {
                    self.leave_unobserved(context);
                }
                for body in bodies {
                    let list = syntax::parse(body)?;
                    self.visit_script(script.enter(and_or, &list), context)?;
                }
            }
            _ => {}
        }
        Some(())
    }

    fn add_step(
        &mut self,
        command: &[ShellToken],
        and_or: &AndOr<'_>,
        script: Script<'_>,
        context: Context,
    ) {
        let steps = parse_steps(command);
        let work = match &steps[..] {
            [cd] if cd.is_one_of("cd") && precedes_work(command, and_or) => Some(cd),
            _ if exemptions::only_cleans_up(command, self.tokens) => None,
            _ => steps.iter().find(|step| does_work(step)),
        };
        let Some(work) = work else {
            return;
        };

        match self.shell_of(command, script.has_errexit, context) {
            Some(shell) if !context.is_exempt && self.can_wrap(command, context) => {
                self.found.steps.push(ObservedStep {
                    span: span_of(command),
                    name: work.script().to_owned(),
                    shell,
                    harmless_statuses: exemptions::harmless_statuses(&steps),
                });
            }
            _ => self.leave_unobserved(context),
        }
    }

    fn leave_unobserved(&mut self, context: Context) {
        let rules = [self.found.unobserved, context.hidden_by];
        self.found.unobserved = rules.into_iter().flatten().min();
    }

    /// Returns `None` if the step's wrapper would need a trap, and cannot have one.
    fn shell_of(
        &self,
        command: &[ShellToken],
        has_errexit: bool,
        context: Context,
    ) -> Option<StepShell> {
        // Setting a trap resets `$?`.
        let allows_trap = !reads_status(command);
        if context.has_own_shell && allows_trap {
            Some(StepShell::Own)
        } else if !context.is_in_subshell || !has_errexit {
            Some(StepShell::Continues)
        } else if allows_trap && !starts_one_of(self.tokens, "trap") {
            Some(StepShell::SharedWithErrexit)
        } else {
            None
        }
    }

    fn can_wrap(&self, command: &[ShellToken], context: Context) -> bool {
        let has_word = |name| command.iter().any(|word| word.file_name() == name);
        let replaces_shell = command
            .iter()
            .find(|word| !word.is_assignment())
            .is_some_and(|word| word.text == "exec");
        // The wrapper would stay in the job's process group, and so keep the lock for a daemon.
        let is_daemon = context.is_in_background && has_word("setsid");
        // In bash, `time` measures the whole pipeline.
        let times_pipeline =
            context.has_own_shell && is_reserved(&command[0], "time") && !(self.is_dash)();
        // `|&` takes effect after the step's own redirections, but before them in a wrapper.
        let reorders_redirections = self.tokens.iter().any(|it| it.is_operator_in(&["|&"]))
            && command.iter().any(|it| it.kind == TokenKind::Redirection);

        !(replaces_shell || is_daemon || times_pipeline || reorders_redirections)
    }
}

fn is_misread(command: &[ShellToken]) -> bool {
    // As in `[[ a && b ]]`.
    let is_split_test =
        is_reserved(&command[0], "[[") && !command.iter().any(|word| is_reserved(word, "]]"));
    is_split_test || is_reserved(&command[0], MISPLACED_WORDS)
}

/// Like `--check`, the search enters the group that has the job even if nothing hides that group.
fn is_first_work(command: &Command<'_>, script: Script<'_>) -> bool {
    script
        .first_working_command()
        .is_some_and(|(_, first)| span_of(first.tokens) == span_of(command.tokens))
}
