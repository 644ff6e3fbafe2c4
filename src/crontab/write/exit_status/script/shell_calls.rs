//! The shells that an entry starts: their options, their quoting, and the scripts that they get.

use super::super::cause::{Cause, Obstacle};
use super::super::conditions::{report_within, reports_on_job};
use super::super::context::Context;
use super::super::counted_ping::{CountedPing, counted_ping};
use super::super::dry_run::{failure_fails_script, is_lost_in_trap};
use super::super::hidden_failure::{job_with_hidden_failure, pipe_with_hidden_failure};
use super::super::main_program::innermost_pipelines;
use super::super::names::{first_program, main_program, name_of};
use super::super::pipefail::{differs_in_bash, sets_pipefail, shell_with_pipefail};
use super::super::settled::ignores_failure_at;
use super::super::sourced::position_of_sourced_job;
use super::super::substituted::{assigned_program_with_hidden_failure, may_have_substituted_job};
use super::super::verification::{Caveats, Rewrite};
use super::{Position, Script, tokens_of_script};
use crate::crontab::read::errexit::mark_errexit;
use crate::crontab::read::shell::{self, ShellToken, TokenKind, quoted, unquoted};
use crate::crontab::read::steps::{DEPTH_MAX, ShellCall, all_steps, captured, shell_call};
use crate::crontab::read::syntax;

/// Each captured command takes dry runs of its own, so a script with very many must not be tried to its end.
const CAPTURES_MAX: usize = 8;

impl<'s, 'a> Script<'s, 'a> {
    /// Returns the words to write in place of those that dblock runs. They are a script only if
    /// they start a shell.
    pub(in super::super) fn rewrite_outermost(
        words: &'s str,
        context: &'s mut Context<'a>,
    ) -> String {
        let mut script = Self::new(words, context, 0);
        let tokens = shell::tokens(words).unwrap_or_default();
        if let Some(call) = shell_call(&tokens) {
            // A hook would run without a launcher such as sudo, and without a login shell's variables.
            let is_bare_shell = call.program.span.start == 0 && call.is_shell();
            let position = if is_bare_shell && !call.has_flag('l') {
                Position::EndOfJob
            } else {
                Position::EndOfShell
            };
            script.shell_call(&call, position);
        } else {
            script.indirect_job(&tokens);
        }
        script.rewritten()
    }

    /// Rewrites the script of `SHELL -c SCRIPT`.
    pub(super) fn shell_call(&mut self, call: &ShellCall, position: Position) {
        let text = &call.script.text;
        let mut tokens = tokens_of_script(text);
        if let Some(at) = position_of_sourced_job(&tokens) {
            // The file then counts like a program. But it may call `exit`, or change the shell's state.
            tokens.remove(at);
            self.give_up(Obstacle::TooIntricate);
        }
        if may_have_substituted_job(&tokens) {
            self.give_up(Obstacle::TooIntricate);
        }
        let Some(mut list) = syntax::parse(&tokens).filter(|_| self.depth < DEPTH_MAX) else {
            return;
        };
        let has_errexit = mark_errexit(&mut list, call.has_errexit());
        self.context.assumptions.has_errexit |= has_errexit;
        let written = &self.text[call.script.span.clone()];
        let is_replaced_early = shell::with_variable_for_status(written, self.variable) != written;
        // In `JOB; sh -c "notify $?"`, that is intended.
        let follows_own_command = text
            .split("$?")
            .next()
            .is_some_and(|it| it.contains([';', '|', '&']));
        if is_replaced_early && follows_own_command {
            return self.leave_to_user(Cause::StatusInDoubleQuotes);
        }
        // Whoever reads these statuses knows of pipes, and any further command would reset them.
        let reads_pipestatus = text.to_lowercase().contains("pipestatus");
        if reads_pipestatus && all_steps(&tokens).iter().any(|step| step.is_one_of("exit")) {
            return;
        }
        if reads_pipestatus {
            self.give_up(Obstacle::TooIntricate);
        }
        let job = self.context.job;
        let is_dash = self.context.is_on_this_host
            && self.context.host.is_dash(&call.program.text, job.path());
        let earlier_reports = self.context.assumptions.only_report.len();
        let mut inner = Script::new(text, self.context, self.depth + 1);
        inner.commands = &list;
        inner.shell = call.program.file_name().to_owned();
        inner.has_pipefail = call.has_option("pipefail") || sets_pipefail(&tokens);
        inner.has_errexit = has_errexit;
        if is_dash {
            inner.redirections_of_bash(&tokens);
        }
        let ends_in_report = list.last().is_some_and(|last| reports_on_job(last.tokens));
        if !ends_in_report && let Some(report) = report_within(&tokens, &list) {
            // An `exit` in its place would skip what follows, or the further rounds of a loop.
            inner.job_in_condition(report, Obstacle::TooIntricate);
        }
        inner.walk(position);
        inner.verify_changes(call);
        let (script, needs_pipefail) = (inner.rewritten(), inner.needs_pipefail);
        if needs_pipefail && is_dash && differs_in_bash(text, has_errexit) {
            self.give_up(Obstacle::TooIntricate);
        }
        if self.context.assumptions.only_report.len() > earlier_reports {
            self.scripts_with_reports.push(call.script.span.start);
        }
        self.replace_script(call, &script, needs_pipefail);
    }

    fn replace_script(&mut self, call: &ShellCall, script: &str, needs_pipefail: bool) {
        let job = self.context.job;
        let written = &self.text[call.script.span.clone()];
        let mut word = written.to_owned();
        if script != call.script.text {
            // Within double quotes, the outer shell has a say in what the script is.
            if call.script.kind != TokenKind::Literal && unquoted(written).is_none() {
                self.give_up(Obstacle::TooIntricate);
            }
            word = quoted(script);
        }
        if needs_pipefail && call.is_shell() {
            let name = &self.text[call.program.span.clone()];
            let shell = shell_with_pipefail(name, job, self.context.host);
            self.edits.replace(call.program.span.clone(), shell);
        } else if needs_pipefail {
            // flock and su choose the shell themselves.
            let shell = shell_with_pipefail("sh", job, self.context.host);
            match unquoted(&word) {
                Some(_) => word = quoted(&format!("{shell} -c {word}")),
                None => self.give_up(Obstacle::TooIntricate),
            }
        }
        self.edits.replace(call.script.span.clone(), word);
    }

    fn walk(&mut self, position: Position) {
        self.list(self.commands, position);
        self.look_into_captures();
        self.look_for_other_pipe();
        self.look_for_other_hidden_failure();
        self.look_for_other_counted_ping();
        self.note_assigned_program();
    }

    /// Looks for a wrong status within each `NAME=$(COMMAND 2>&1)`, which the other rules take for one program.
    fn look_into_captures(&mut self) {
        let pipelines = innermost_pipelines(self.commands).into_iter();
        let captures = pipelines.filter_map(|it| Some((it, captured(it.commands[0].tokens)?)));
        for (pipeline, text) in captures.take(CAPTURES_MAX) {
            // A new entry may make the status of the assignment count.
            let may_count = self.context.cause.is_some()
                || failure_fails_script(self.commands, pipeline.tokens);
            if may_count && !ignores_failure_at(self.commands, pipeline.tokens[0].span.start) {
                self.without_entry(|script| script.captured_script(text));
            }
        }
    }

    fn captured_script(&mut self, text: &str) {
        let tokens = tokens_of_script(text);
        let Some(mut list) = syntax::parse(&tokens).filter(|_| self.depth < DEPTH_MAX) else {
            return;
        };
        // Bash does not pass `set -e` on to a substitution.
        let has_errexit = mark_errexit(&mut list, false);
        let mut inner = Script::new(text, self.context, self.depth + 1);
        inner.commands = &list;
        inner.has_pipefail = self.has_pipefail || sets_pipefail(&tokens);
        inner.has_errexit = has_errexit;
        inner.walk(Position::EndOfShell);
    }

    /// The walk follows the main program, and so misses a pipe such as that in `set -e; { JOB; JOB2 | ts; }; date`.
    fn look_for_other_pipe(&mut self) {
        if !self.has_pipefail
            && !self.needs_pipefail
            && let Some(pipe) = pipe_with_hidden_failure(self.commands)
        {
            self.pipe(pipe);
        }
    }

    /// The constructs of a script may each look right, and together still lose the status.
    fn look_for_other_hidden_failure(&mut self) {
        let is_first = matches!(self.context.cause, None | Some(Cause::Ping { .. }));
        if is_first && let Some(job) = job_with_hidden_failure(self.commands) {
            let is_lost_in_trap = is_lost_in_trap(self.commands, job.tokens);
            let job = main_program(&job.commands[0]);
            self.leave_to_user(if is_lost_in_trap {
                Cause::Trap { job }
            } else {
                Cause::Hidden { job }
            });
        }
    }

    fn look_for_other_counted_ping(&mut self) {
        if self.context.cause.is_none()
            && let Some(CountedPing { job, ping }) = counted_ping(self.commands, self.has_pipefail)
        {
            self.leave_to_user(Cause::Ping { job, by: ping });
        }
    }

    fn note_assigned_program(&mut self) {
        let has_pipefail = self.has_pipefail || self.needs_pipefail;
        if let Some(step) = assigned_program_with_hidden_failure(self.commands, has_pipefail) {
            let program = name_of(Some(&step));
            self.context.assigned_program.get_or_insert(program);
        }
    }

    fn verify_changes(&mut self, call: &ShellCall) {
        // Even a script without changes is part of the new entry.
        if self.context.cause.is_none() || self.context.obstacle.is_some() {
            return;
        }
        let text = self.rewritten();
        let tokens = tokens_of_script(&text);
        let Some(mut new) = syntax::parse(&tokens) else {
            return self.give_up(Obstacle::TooIntricate);
        };
        mark_errexit(&mut new, call.has_errexit());
        let rewrite = Rewrite {
            old: self.commands,
            new: &new,
            reports: self.reports.clone(),
            scripts_with_reports: self.scripts_with_reports.clone(),
            had_pipefail: self.has_pipefail,
            adds_pipefail: self.needs_pipefail,
            rewrites_redirections: self.rewrites_redirections,
        };
        match rewrite.verify() {
            Ok(caveats) => self.assume(&caveats),
            Err(obstacle) => self.give_up(obstacle),
        }
    }

    /// Has the warning state these caveats as its conditions.
    fn assume(&mut self, caveats: &Caveats<'_, '_>) {
        let hidden = Vec::from_iter(
            caveats
                .hidden
                .iter()
                .flat_map(|it| self.names_of_work(it.tokens)),
        );
        let requests = caveats.counted_requests.iter();
        let requests = Vec::from_iter(requests.flat_map(|it| self.names_of_work(it.tokens)));
        let checks = caveats.possible_checks.iter();
        let checks = Vec::from_iter(checks.flat_map(|it| self.names_of_work(it.tokens)));
        let assumptions = &mut self.context.assumptions;
        assumptions.stay_hidden.extend(hidden);
        assumptions.counted_requests.extend(requests);
        assumptions.possible_checks.extend(checks);
        assumptions.skips_commands |= caveats.skips_commands;
        assumptions.drops_fallback |= caveats.drops_fallback;
    }

    /// Turns each `&>FILE` into `>FILE 2>&1`.
    fn redirections_of_bash(&mut self, tokens: &[ShellToken]) {
        for command in tokens.split(ShellToken::is_control) {
            for pair in command.windows(2) {
                let [operator, file] = pair else { continue };
                if operator.kind == TokenKind::Redirection
                    && let Some(portable) = operator.text.strip_prefix('&')
                {
                    self.edits.replace(operator.span.clone(), portable);
                    self.edits.insert(file.span.end, " 2>&1");
                    self.rewrites_redirections = true;
                    let job = first_program(command);
                    self.found(Cause::RedirectionOfBash { job });
                }
            }
        }
    }
}
