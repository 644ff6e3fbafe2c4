//! What a simple command does in a dry run. Those of the shell itself are played, and others only noted.

use std::ops::ControlFlow::{Break, Continue};

use super::super::super::trap::Trap;
use super::super::super::work::does_work;
use super::super::comparison::result_of_comparison;
use super::super::values::expression_in;
use super::{Flow, Leave, Shell};
use crate::crontab::judge::roles::{is_test, sends_message};
use crate::crontab::read::shell::{ShellToken, TokenKind};
use crate::crontab::read::steps::{ShellStep, all_steps, shell_call, steps};

impl Shell {
    /// As in `(( s == 0 ))` and `let n++`.
    pub(super) fn arithmetic_command(&mut self, expression: &str) -> Flow {
        let value = self.variables.calculate(expression);
        let holds = value.map_or(self.premises.unknown_tests_pass, |it| it != 0);
        self.end_with((!holds).into())
    }

    fn note_call(&mut self, tokens: &[ShellToken]) {
        let steps = all_steps(tokens);
        let program = match shell_call(tokens) {
            // All shells have one name, because a new entry may choose another.
            Some(_) => Some("sh".to_owned()),
            None => steps.first().map(|it| it.program().to_owned()),
        };
        (self.outcome.commands).extend(program.map(|it| (tokens[0].span.start, it)));
        if steps.iter().any(does_work) {
            let words = tokens.iter().map(|word| self.variables.value_of(word));
            self.outcome.work.push(Vec::from_iter(words));
        } else if steps.iter().any(sends_message) {
            self.outcome.messages.push(tokens[0].span.start);
        }
    }

    pub(super) fn simple_command(&mut self, tokens: &[ShellToken]) -> Flow {
        self.note_call(tokens);
        // To this shell, a captured command is only an assignment.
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
            "exit" | "break" | "continue" if self.is_before_job() => (0, Continue(())),
            "exit" => (self.exit(&step), Break(Leave::Shell)),
            "break" => (0, Break(Leave::Loop)),
            "continue" => (0, Break(Leave::Round)),
            "wait" => (self.wait(&step), Continue(())),
            "trap" => {
                self.trap = Trap::set_by(&step).or(self.trap.take());
                (0, Continue(()))
            }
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
        self.end_if_replaced(tokens)?;
        flow
    }

    /// After `exec PROGRAM`, there is no shell left to run a later command or a trap.
    pub(super) fn end_if_replaced(&mut self, command: &[ShellToken]) -> Flow {
        let starts_program = command.get(1).is_some_and(ShellToken::is_word);
        if command[0].text == "exec" && starts_program && !self.is_before_job() {
            self.trap = None;
            return Break(Leave::Shell);
        }
        Continue(())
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

    /// Notes an `exit`, and returns its status.
    fn exit(&mut self, step: &ShellStep) -> i64 {
        let status = match step.words.get(1).map(|word| self.variables.value_of(word)) {
            Some(None) => 1,
            Some(Some(text)) if !text.is_empty() => text.parse().unwrap_or(1),
            _ => (self.status_before_trap).unwrap_or(self.variables.last_status),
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
