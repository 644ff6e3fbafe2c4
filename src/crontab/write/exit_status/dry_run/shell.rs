//! The shell's rules for which command runs next, and for whose status counts.

use std::ops::ControlFlow::{self, Break, Continue};

use super::comparison::{matches_pattern, result_of_comparison};
use super::values::{Variables, expression_in};
use crate::crontab::judge::doubts::is_test;
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::steps::{ShellStep, steps};
use crate::crontab::read::syntax::{AndOr, Branch, Command, CommandKind, Pipeline, span_of};

/// Two are enough to show whether a round undoes what the one before it has noted.
const ROUNDS: usize = 2;

#[derive(Clone, Copy)]
pub(super) struct Premises {
    /// Where the job's pipeline begins in the script.
    pub job_start: usize,
    /// The status of the job in its first `failing_calls` calls. Later ones succeed.
    pub failure: i64,
    pub failing_calls: usize,
    pub initial_value: Option<&'static str>,
    pub unknown_tests_pass: bool,
}

pub(super) struct Outcome {
    /// That of the job's own shell.
    pub status: i64,
    /// Where the `exit` stands that has ended that shell, unless it has returned 0 without naming it.
    pub chosen_exit: Option<usize>,
    /// How often the job was called.
    pub calls: usize,
}

/// A jump out of the commands that are being played.
#[derive(Clone, Copy)]
enum Leave {
    Round,
    Loop,
    Shell,
    /// The job's own shell has ended, so nothing else matters.
    Script,
}

type Flow = ControlFlow<Leave>;

struct Shell {
    premises: Premises,
    variables: Variables,
    calls: usize,
    chosen_exit: Option<usize>,
    is_in_condition: bool,
}

pub(super) fn play(script: &[AndOr<'_>], premises: Premises) -> Outcome {
    let mut shell = Shell {
        premises,
        variables: Variables::of(script, premises.initial_value),
        chosen_exit: None,
        calls: 0,
        is_in_condition: false,
    };
    // Whichever way a shell ends, it has the status of its last command.
    _ = shell.list(script);
    Outcome {
        status: shell.variables.last_status,
        chosen_exit: shell.chosen_exit,
        calls: shell.calls,
    }
}

impl Shell {
    /// The play goes straight to the job, whatever would have to be true for it to run. It only makes the
    /// assignments on its way.
    fn is_before_job(&self) -> bool {
        self.calls == 0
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
        for and_or in list {
            if and_or.ampersand.is_some() && !self.has_job(and_or.tokens) {
                self.end_with(0)?;
                continue;
            }
            for (at, pipeline) in and_or.pipelines.iter().enumerate() {
                let runs = if self.is_before_job() {
                    self.has_job(pipeline.tokens) || (at == 0 && is_only_assignment(pipeline))
                } else {
                    at == 0 || pipeline.runs_on_failure != self.has_succeeded()
                };
                if runs {
                    self.pipeline(pipeline)?;
                }
            }
        }
        Continue(())
    }

    fn pipeline(&mut self, pipeline: &Pipeline<'_>) -> Flow {
        if pipeline.tokens[0].span.start == self.premises.job_start {
            self.calls += 1;
            // As in `output=$(JOB)`.
            self.variables.assign(&pipeline.tokens[..1]);
            let fails = self.calls <= self.premises.failing_calls;
            self.end_with(if fails { self.premises.failure } else { 0 })?;
        } else if let [only] = &pipeline.commands[..] {
            self.command(only)?;
        } else {
            let mut commands = pipeline.commands.iter();
            let with_job = commands.find(|command| self.has_job(command.tokens));
            if let Some(command) = with_job.or(pipeline.commands.last()) {
                self.subshell(command.tokens, |shell| shell.command(command))?;
            }
        }
        if pipeline.is_negated {
            self.end_with(self.has_succeeded().into())?;
        }
        Continue(())
    }

    fn subshell(&mut self, tokens: &[ShellToken], play: impl FnOnce(&mut Self) -> Flow) -> Flow {
        let outer = self.variables.clone();
        _ = play(self);
        if self.has_job(tokens) {
            return Break(Leave::Script);
        }
        self.chosen_exit = None;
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
                Some(only) => self.repeat(only, keyword == "until"),
                None => self.end_with(0),
            },
        }
    }

    fn choose(&mut self, command: &Command<'_>, branches: &[Branch<'_>]) -> Flow {
        for branch in branches {
            let is_chosen = if self.is_before_job() && !self.has_job(branch.header) {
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

    fn repeat(&mut self, only: &Branch<'_>, is_until: bool) -> Flow {
        let mut status_of_body = 0;
        for round in 0..ROUNDS {
            self.set_variable_of_loop(only.header, round + 1 == ROUNDS);
            let is_job_in_body = self.is_before_job() && !self.has_job(only.header);
            if !is_job_in_body && !only.condition.is_empty() {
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
        let step = match &steps(tokens)[..] {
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
            "exit" => (self.exit(&step), Break(Leave::Shell)),
            "break" => (0, Break(Leave::Loop)),
            "continue" => (0, Break(Leave::Round)),
            "let" => return self.arithmetic_command(&String::from_iter(step.arguments())),
            "true" | ":" => {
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
        self.chosen_exit = is_chosen.then_some(step.words[0].span.start);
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

fn is_only_assignment(pipeline: &Pipeline<'_>) -> bool {
    pipeline.tokens.iter().all(ShellToken::is_assignment)
}

/// The parser takes `(( … ))` for a subshell within a subshell.
fn is_arithmetic(subshell: &[ShellToken]) -> bool {
    matches!(subshell, [first, second, .., _, last]
        if second.is(&["("]) && first.span.end == second.span.start && last.is(&[")"]))
}
