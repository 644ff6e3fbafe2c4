//! The shell's rules for which command runs next, and for whose status counts.

use std::ops::ControlFlow::{self, Break, Continue};

use super::super::work::does_work;
use super::comparison::{matches_pattern, result_of_comparison};
use super::values::{Variables, expression_in};
use crate::crontab::judge::roles::{is_test, sends_message};
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::steps::{ShellStep, steps};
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
    /// How often the job was called.
    pub calls: usize,
    /// Where the commands stand that have printed or sent a message.
    pub messages: Vec<usize>,
    /// How often `true` was called, with which an author ignores a failure.
    pub calls_of_true: usize,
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
    };
    // Whichever way a shell ends, it has the status of its last command.
    _ = shell.list(script);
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
        let mut status = 0;
        if self.has_job(and_or.tokens) {
            let outer = self.variables.clone();
            if let Break(Leave::Script) = self.and_or(and_or) {
                return Break(Leave::Script);
            }
            status = std::mem::replace(&mut self.variables, outer).last_status;
            self.outcome.chosen_exit = None;
        }
        let pid = self.background.len();
        self.background.push(status);
        self.variables.set("!", Some(pid.to_string()));
        self.end_with(0)
    }

    /// `wait` has the status of its last operand, and succeeds without one.
    fn wait(&mut self, step: &ShellStep) -> i64 {
        let Some(operand) = step.words[1..].last() else {
            return 0;
        };
        let pids = self.variables.value_of(operand).unwrap_or_default();
        let last_pid = pids.split(' ').next_back().and_then(|it| it.parse().ok());
        // An operand such as `%1`, or the variable of a loop, may well be the job. `$(jobs -p)` is empty in dash.
        let may_be_job = operand.kind == TokenKind::Literal || self.keeps_pids;
        let failed = self.background.iter().position(|status| *status != 0);
        let pid: Option<usize> = last_pid.or(failed.filter(|_| may_be_job));
        pid.and_then(|it| self.background.get_mut(it))
            .map_or(0, std::mem::take)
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
        let is_job = pipeline.tokens[0].span.start == self.premises.job_start;
        if is_job {
            self.outcome.calls += 1;
            self.outcome.work.push(Vec::new());
            // As in `output=$(JOB)`.
            self.variables.assign(&pipeline.tokens[..1]);
            let fails = self.outcome.calls <= self.premises.failing_calls;
            self.end_with(if fails { self.premises.failure } else { 0 })?;
        } else if let [only] = &pipeline.commands[..] {
            self.command(only)?;
        } else {
            // As under `pipefail`, because a pipe that hides the status gets a remark of its own.
            let mut commands = pipeline.commands.iter();
            let with_job = commands.find(|command| self.has_job(command.tokens));
            if let Some(command) = with_job.or(pipeline.commands.last()) {
                self.subshell(command.tokens, |shell| shell.command(command))?;
            }
        }
        if pipeline.is_negated {
            self.end_with(self.has_succeeded().into())?;
        }
        let is_fatal = pipeline.is_under_errexit && (is_job || !is_group_in_same_shell(pipeline));
        if is_fatal && !self.has_succeeded() && !self.is_before_job() {
            return Break(Leave::Shell);
        }
        Continue(())
    }

    fn subshell(&mut self, tokens: &[ShellToken], play: impl FnOnce(&mut Self) -> Flow) -> Flow {
        let outer = self.variables.clone();
        _ = play(self);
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

    /// As in `(( s == 0 ))` and `let n++`.
    fn arithmetic_command(&mut self, expression: &str) -> Flow {
        let value = self.variables.calculate(expression);
        let holds = value.map_or(self.premises.unknown_tests_pass, |it| it != 0);
        self.end_with((!holds).into())
    }

    fn simple_command(&mut self, tokens: &[ShellToken]) -> Flow {
        let steps = steps(tokens);
        if steps.iter().any(does_work) {
            let words = tokens.iter().map(|word| self.variables.value_of(word));
            self.outcome.work.push(Vec::from_iter(words));
        } else if steps.iter().any(sends_message) {
            self.outcome.messages.push(tokens[0].span.start);
        }
        let step = match &steps[..] {
            [step] if !step.is_one_of("declare export readonly typeset") => step.clone(),
            [] | [_] => {
                self.variables.assign(tokens);
                return self.end_with(0);
            }
            // It starts another shell, which is judged by itself.
            _ => return self.end_with(0),
        };
        // As in `ok=false; …; $ok`.
        let program = self.variables.value_of(&step.words[0]);
        let (status, flow) = match program.as_deref().unwrap_or_default() {
            "exit" | "break" | "continue" if self.is_before_job() => (0, Continue(())),
            "exit" => (self.exit(&step), Break(Leave::Shell)),
            "break" => (0, Break(Leave::Loop)),
            "continue" => (0, Break(Leave::Round)),
            "wait" => (self.wait(&step), Continue(())),
            "unset" => {
                for name in step.operands() {
                    self.variables.set(name, Some(String::new()));
                }
                (0, Continue(()))
            }
            "let" => return self.arithmetic_command(&String::from_iter(step.arguments())),
            "true" | ":" => {
                self.outcome.calls_of_true += usize::from(step.words.len() == 1);
                // As in `: $((n += 1))`.
                for expression in step.arguments().filter_map(expression_in) {
                    self.variables.calculate(expression);
                }
                (0, Continue(()))
            }
            "false" | "/bin/false" | "/usr/bin/false" => (1, Continue(())),
            _ => ((!self.succeeds(tokens, &step)).into(), Continue(())),
        };
        self.end_with(status)?;
        if tokens[0].text == "exec" && !self.is_before_job() {
            return Break(Leave::Shell);
        }
        flow
    }

    /// Notes an `exit`, and returns its status.
    fn exit(&mut self, step: &ShellStep) -> i64 {
        let status = match step.words.get(1).map(|word| self.variables.value_of(word)) {
            Some(None) => 1,
            Some(Some(text)) if !text.is_empty() => text.parse().unwrap_or(1),
            _ => self.variables.last_status,
        };
        let is_chosen = status != 0 || step.arguments().eq(["0"]);
        let has_variable = step.words.iter().any(ShellToken::has_substitution);
        let start = step.words[0].span.start;
        self.outcome.chosen_exit = is_chosen.then_some(start);
        self.outcome.exit_with_variable = has_variable.then_some(start);
        status
    }

    fn succeeds(&self, command: &[ShellToken], step: &ShellStep) -> bool {
        let unknown = self.premises.unknown_tests_pass;
        result_of_comparison(command, step, &self.variables, unknown).unwrap_or_else(|| {
            let is_variable = step.words[0].text.starts_with('$') && step.words.len() == 1;
            unknown || !(is_test(step) || is_variable || self.is_in_condition)
        })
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
