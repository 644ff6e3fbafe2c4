//! The shell's rules for which command runs next, and for whose status counts.

mod simple_commands;

use std::collections::BTreeSet;
use std::ops::ControlFlow::{self, Break, Continue};

use super::super::trap::Trap;
use super::comparison::matches_pattern;
use super::values::Variables;
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::syntax::{AndOr, Branch, Command, CommandKind, Pipeline, span_of};

/// Two are enough to show whether a round undoes what the one before it has noted.
const ROUNDS: usize = 2;

/// A `while` or `until` that counts the tries of the job needs more. They are for all loops together, or nested
/// ones would multiply them.
const SPARE_ROUNDS: usize = 20;

/// How far a script is played.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    /// Through the command that ends at this offset, in a list that has the job.
    Command(usize),
    /// To the end of the script, or of the parentheses or the part of a pipe that the job stands in.
    ShellOfJob,
    Script,
}

#[derive(Clone, Copy)]
pub(super) struct Premises {
    /// Where the job's pipeline begins in the script.
    pub job_start: usize,
    pub end: End,
    /// The status of the job in its first `failing_calls` calls. Later ones succeed.
    pub failure: i64,
    pub failing_calls: usize,
    pub unknown_tests_pass: bool,
}

impl Premises {
    pub(super) fn failing(self, failure: i64, failing_calls: usize) -> Self {
        Self {
            failure,
            failing_calls,
            ..self
        }
    }
}

#[derive(Default)]
pub(super) struct Outcome {
    pub status: i64,
    /// Where the `exit` stands that has ended the play, unless it has returned 0 without naming it.
    pub chosen_exit: Option<usize>,
    /// Where it stands, if its status comes from a variable.
    pub exit_with_variable: Option<usize>,
    /// Whether a trap for EXIT has turned a failure into a success.
    pub has_lost_failure_in_trap: bool,
    /// How often the job was called.
    pub calls: usize,
    /// Where the commands stand that have printed or sent a message.
    pub messages: Vec<usize>,
    /// How often `true` was called, with which an author ignores a failure.
    pub calls_of_true: usize,
    /// Where the pipelines begin that the play has reached, even a `case` in which it has taken no branch.
    pub reached: BTreeSet<usize>,
    /// Where each command stands that has run, and its program. The job and assignments are left out.
    pub commands: Vec<(usize, String)>,
    /// The words of each command that has done work, as far as they are known. The job has none.
    pub work: Vec<Vec<Option<String>>>,
}

/// A jump out of the commands that are being played.
#[derive(Clone, Copy)]
enum Leave {
    Round,
    Loop,
    Shell,
    /// The play has reached its [`End`].
    Script,
}

type Flow = ControlFlow<Leave>;

struct Shell {
    premises: Premises,
    variables: Variables,
    outcome: Outcome,
    spare_rounds: usize,
    is_in_condition: bool,
    /// The status of each command that was started with `&`, until `wait` takes it. Its position is its pid.
    background: Vec<i64>,
    /// Whether the script uses `$!` anywhere.
    keeps_pids: bool,
    trap: Option<Trap>,
    /// The status with which the shell was about to end, while its trap runs.
    status_before_trap: Option<i64>,
    /// Whether `set -e` is on at present.
    has_errexit: bool,
}

pub(super) fn play(script: &[AndOr<'_>], premises: Premises) -> Outcome {
    let mut shell = Shell {
        premises,
        variables: Variables::of(script),
        outcome: Outcome::default(),
        spare_rounds: SPARE_ROUNDS,
        is_in_condition: false,
        background: Vec::new(),
        keeps_pids: (script.iter().flat_map(|it| it.tokens)).any(|word| word.text.contains("$!")),
        trap: None,
        status_before_trap: None,
        has_errexit: false,
    };
    _ = shell.until_end_of_shell(|shell| shell.list(script));
    Outcome {
        status: shell.variables.last_status,
        ..shell.outcome
    }
}

impl Shell {
    /// The play gets to the job, whatever would have to be true for it to run: it takes no jump before that.
    fn is_before_job(&self) -> bool {
        self.outcome.calls == 0
    }

    fn has_job(&self, tokens: &[ShellToken]) -> bool {
        !tokens.is_empty() && span_of(tokens).contains(&self.premises.job_start)
    }

    fn has_succeeded(&self) -> bool {
        self.variables.last_status == 0
    }

    fn end_with(&mut self, status: i64) -> Flow {
        self.variables.last_status = status;
        Continue(())
    }

    /// Plays all that one shell runs, and then its trap for EXIT. It has the status of its last command, whichever
    /// way it ends, unless the trap exits with another.
    fn until_end_of_shell(&mut self, play: impl FnOnce(&mut Self) -> Flow) -> Flow {
        let outer_trap = self.trap.take();
        if let Break(Leave::Script) = play(self) {
            return Break(Leave::Script);
        }
        if let Some(trap) = self.trap.take() {
            let status = self.variables.last_status;
            let outer_status = self.status_before_trap.replace(status);
            if self
                .commands(&trap.commands(self.has_errexit))
                .is_continue()
            {
                self.variables.last_status = status;
            }
            self.outcome.has_lost_failure_in_trap |= status != 0 && self.has_succeeded();
            self.status_before_trap = outer_status;
        }
        self.trap = outer_trap;
        Continue(())
    }

    fn list(&mut self, list: &[AndOr<'_>]) -> Flow {
        let is_last = |it: &AndOr<'_>| End::Command(span_of(it.tokens).end) == self.premises.end;
        let Some(last) = list.iter().position(is_last) else {
            return self.commands(list);
        };
        _ = self.commands(&list[..=last]);
        Break(Leave::Script)
    }

    fn commands(&mut self, list: &[AndOr<'_>]) -> Flow {
        for and_or in list {
            match and_or.ampersand {
                Some(_) => self.start_in_background(and_or)?,
                None => self.and_or(and_or)?,
            }
        }
        Continue(())
    }

    fn start_in_background(&mut self, and_or: &AndOr<'_>) -> Flow {
        let outer = self.variables.clone();
        self.until_end_of_shell(|shell| shell.and_or(and_or))?;
        let status = std::mem::replace(&mut self.variables, outer).last_status;
        self.outcome.chosen_exit = None;
        let pid = self.background.len();
        self.background.push(status);
        self.variables.set("!", Some(pid.to_string()));
        self.end_with(0)
    }

    fn and_or(&mut self, and_or: &AndOr<'_>) -> Flow {
        for (at, pipeline) in and_or.pipelines.iter().enumerate() {
            let leads_to_job = self.is_before_job() && self.has_job(pipeline.tokens);
            if at == 0 || leads_to_job || pipeline.runs_on_failure != self.has_succeeded() {
                self.pipeline(pipeline)?;
            }
        }
        Continue(())
    }

    fn pipeline(&mut self, pipeline: &Pipeline<'_>) -> Flow {
        let start = pipeline.tokens[0].span.start;
        self.outcome.reached.insert(start);
        let is_job = start == self.premises.job_start;
        if is_job {
            self.outcome.calls += 1;
            self.outcome.work.push(Vec::new());
            // As in `output=$(JOB)`.
            self.variables.assign(&pipeline.tokens[..1]);
            let fails = self.outcome.calls <= self.premises.failing_calls;
            self.end_with(if fails { self.premises.failure } else { 0 })?;
            self.end_if_replaced(pipeline.tokens)?;
        } else if let [only] = &pipeline.commands[..] {
            self.command(only)?;
        } else {
            self.pipe(&pipeline.commands)?;
        }
        if pipeline.is_negated {
            self.end_with(self.has_succeeded().into())?;
        }
        self.has_errexit = pipeline.leaves_errexit_on;
        let is_fatal = pipeline.is_under_errexit && (is_job || !is_group_in_same_shell(pipeline));
        if is_fatal && !self.has_succeeded() && !self.is_before_job() {
            return Break(Leave::Shell);
        }
        Continue(())
    }

    /// The command with the job decides the status, as under `pipefail`. A pipe that hides it gets a remark of its own.
    fn pipe(&mut self, commands: &[Command<'_>]) -> Flow {
        let with_job = commands.iter().position(|it| self.has_job(it.tokens));
        let deciding = with_job.unwrap_or(commands.len() - 1);
        let others = (0..commands.len()).filter(|at| *at != deciding);
        let status_before = self.variables.last_status;
        for command in others.chain([deciding]).map(|at| &commands[at]) {
            self.variables.last_status = status_before;
            self.subshell(command.tokens, |shell| shell.command(command))?;
        }
        Continue(())
    }

    fn subshell(&mut self, tokens: &[ShellToken], play: impl FnOnce(&mut Self) -> Flow) -> Flow {
        let outer = self.variables.clone();
        self.until_end_of_shell(play)?;
        if self.has_job(tokens) && self.premises.end != End::Script {
            return Break(Leave::Script);
        }
        // The `exit 0` in `(CHECK || exit 0; JOB)` still says that the failure is meant to be ignored.
        if !(self.has_job(tokens) && self.has_succeeded()) {
            self.outcome.chosen_exit = None;
        }
        let status = std::mem::replace(&mut self.variables, outer).last_status;
        self.end_with(status)
    }

    fn command(&mut self, command: &Command<'_>) -> Flow {
        match (&command.kind, &*command.tokens[0].text) {
            (CommandKind::Simple, _) => self.simple_command(command.tokens),
            (CommandKind::Braces(list), _) => self.list(list),
            (CommandKind::Subshell(_), _) if is_arithmetic(command.tokens) => {
                let words = Vec::from_iter(command.tokens.iter().map(|it| &*it.text));
                self.arithmetic_command(&words[2..words.len() - 2].concat())
            }
            (CommandKind::Subshell(list), _) => self.subshell(command.tokens, |it| it.list(list)),
            (CommandKind::Compound(branches), "if" | "case") => self.choose(command, branches),
            (CommandKind::Compound(branches), keyword) => match branches.first() {
                Some(only) => self.repeat(command, only, keyword == "until"),
                None => self.end_with(0),
            },
        }
    }

    /// Returns whether the job is yet to come in a body of this command, so that the condition of `branch` has no say.
    fn is_on_way_to_job(&self, command: &Command<'_>, branch: &Branch<'_>) -> bool {
        self.is_before_job() && self.has_job(command.tokens) && !self.has_job(branch.header)
    }

    fn choose(&mut self, command: &Command<'_>, branches: &[Branch<'_>]) -> Flow {
        for branch in branches {
            let is_chosen = if self.is_on_way_to_job(command, branch) {
                branch.body.iter().any(|it| self.has_job(it.tokens))
            } else if command.tokens[0].text == "case" {
                let subject = self.variables.value_of(&command.tokens[1]);
                subject.map_or(self.premises.unknown_tests_pass, |it| {
                    matches_pattern(&it, branch.header)
                })
            } else {
                branch.condition.is_empty() || self.holds(&branch.condition)?
            };
            if is_chosen && !branch.body.is_empty() {
                return self.list(&branch.body);
            } else if is_chosen {
                break;
            }
        }
        self.end_with(0)
    }

    fn repeat(&mut self, command: &Command<'_>, only: &Branch<'_>, is_until: bool) -> Flow {
        let mut status_of_body = 0;
        let may_count_tries = !only.condition.is_empty() && self.has_job(command.tokens);
        for round in 0.. {
            if round >= ROUNDS {
                if !may_count_tries || self.spare_rounds == 0 {
                    break;
                }
                self.spare_rounds -= 1;
            }
            self.set_variable_of_loop(only.header, round + 1 == ROUNDS);
            if !self.is_on_way_to_job(command, only) && !only.condition.is_empty() {
                // A condition such as `read` has to let the loop go on, or there would be no later round.
                let usual = std::mem::replace(&mut self.premises.unknown_tests_pass, !is_until);
                let holds = self.holds(&only.condition)?;
                self.premises.unknown_tests_pass = usual;
                if holds == is_until {
                    break;
                }
            }
            let flow = self.list(&only.body);
            status_of_body = self.variables.last_status;
            match flow {
                Continue(()) | Break(Leave::Round) => {}
                Break(Leave::Loop) => break,
                Break(Leave::Shell | Leave::Script) => return flow,
            }
        }
        self.end_with(status_of_body)
    }

    /// Plays the first and the last word of `for NAME in WORDS; do`.
    fn set_variable_of_loop(&mut self, header: &[ShellToken], is_last_round: bool) {
        if let [keyword, name, _, words @ .., _, _] = header
            && keyword.text == "for"
        {
            let word = if is_last_round {
                words.last()
            } else {
                words.first()
            };
            let literal = word.filter(|it| it.kind == TokenKind::Literal);
            self.variables
                .set(&name.text, literal.map(|it| it.text.clone()));
        }
    }

    fn holds(&mut self, condition: &[AndOr<'_>]) -> ControlFlow<Leave, bool> {
        let outer = std::mem::replace(&mut self.is_in_condition, true);
        let flow = self.list(condition);
        self.is_in_condition = outer;
        flow.map_continue(|()| self.has_succeeded())
    }
}

/// `set -e` acts on the commands within such a group, and not on the status of the whole.
fn is_group_in_same_shell(pipeline: &Pipeline<'_>) -> bool {
    matches!(&pipeline.commands[..], [only]
        if matches!(only.kind, CommandKind::Braces(_) | CommandKind::Compound(_)))
}

/// The parser takes `(( … ))` for a subshell within a subshell.
fn is_arithmetic(subshell: &[ShellToken]) -> bool {
    matches!(subshell, [first, second, .., _, last]
        if second.is(&["("]) && first.span.end == second.span.start && last.is(&[")"]))
}
