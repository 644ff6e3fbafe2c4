//! Walks through one shell script, and makes each construct around its main program keep the status.

mod and_or;
mod lists;
mod loops;
mod nested;
mod pipelines;
mod shell_calls;

use std::ops::Range;

use super::cause::{Cause, Obstacle};
use super::context::Context;
use super::dry_run::{Rounds, failure_counts};
use super::names::names_of_work;
use crate::crontab::read::shell::{self, ShellToken, TokenKind};
use crate::crontab::read::syntax::{AndOr, Pipeline, span_of};
use crate::crontab::write::edits::Edits;
use crate::masking::without_likely_passwords;

/// What follows a command in its shell.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    /// Nothing, and the shell is the one that dblock starts.
    EndOfJob,
    /// Nothing, so it may call `exit`.
    EndOfShell,
    /// Other commands, which an `exit` would skip.
    Within,
}

impl Position {
    /// Returns the position of a part of a command that has this one.
    fn of_part(self, is_last_part: bool) -> Self {
        if is_last_part { self } else { Self::Within }
    }
}

pub(super) struct Script<'s, 'a> {
    text: &'s str,
    /// All commands of the text.
    commands: &'s [AndOr<'s>],
    context: &'s mut Context<'a>,
    depth: usize,
    edits: Edits,
    /// The name of the variable that keeps the status.
    variable: &'static str,
    /// Where the subshell ends that the walk is in, or else the script. Its variables end there too.
    end_of_shell: usize,
    /// The name of its shell.
    shell: String,
    has_pipefail: bool,
    /// Whether `set -e` is on anywhere in it.
    has_errexit: bool,
    needs_pipefail: bool,
    rewrites_redirections: bool,
    /// Where the commands stand whose failures stop counting.
    reports: Vec<Range<usize>>,
    /// Where the inner scripts begin in which the failure of a program stops counting.
    scripts_with_reports: Vec<usize>,
}

impl<'s, 'a> Script<'s, 'a> {
    fn new(text: &'s str, context: &'s mut Context<'a>, depth: usize) -> Self {
        let is_free = |name: &&str| {
            let uses = [format!("${name}"), format!("${{{name}")];
            let mut words = text.split([' ', '\t', ';', '&', '|', '(']);
            !uses.iter().any(|form| text.contains(form))
                && !words.any(|word| word.starts_with(&format!("{name}=")))
        };
        Self {
            variable: ["s", "rc"]
                .into_iter()
                .find(is_free)
                .unwrap_or("job_status"),
            text,
            commands: &[],
            context,
            depth,
            edits: Edits::default(),
            end_of_shell: text.len(),
            shell: String::new(),
            has_pipefail: false,
            has_errexit: false,
            needs_pipefail: false,
            rewrites_redirections: false,
            reports: Vec::new(),
            scripts_with_reports: Vec::new(),
        }
    }

    /// The rules know nothing of each other. If two change the same word, that must cost no more than the new entry.
    fn rewritten(&mut self) -> String {
        let text = self.edits.applied_to(self.text, 0..self.text.len());
        text.unwrap_or_else(|| {
            self.give_up(Obstacle::TooIntricate);
            self.text.to_owned()
        })
    }

    fn found(&mut self, cause: Cause) {
        if !cause.is_ping() {
            self.context.assumptions.has_no_check = true;
            // A hidden failure is mended first, or a ping in a hook would report it as a success.
            self.context.cause.take_if(|earlier| earlier.is_ping());
        }
        self.context.cause.get_or_insert(cause);
    }

    /// Returns whether the job's failure decides the status of its shell, by whatever way.
    fn failure_counts(&self, job: Option<&Pipeline<'_>>, rounds: Rounds) -> bool {
        job.is_some_and(|job| failure_counts(self.commands, job.tokens, rounds))
    }

    fn give_up(&mut self, obstacle: Obstacle) {
        self.context.obstacle.get_or_insert(obstacle);
    }

    /// Gives up because only the user knows what a construct means. The remark then outlines a remedy for its
    /// cause, so that takes the place of an earlier one, which the next check will find again.
    fn leave_to_user(&mut self, cause: Cause) {
        self.found(cause.clone());
        let hides_failure = self.context.cause.as_ref().is_some_and(|it| !it.is_ping());
        if cause.is_ping() && hides_failure {
            // A request that does work keeps its remark for good, and the other one would never come.
            self.give_up(Obstacle::TooIntricate);
        } else if self.context.obstacle.is_none() {
            // The outline for a `||` fits too, and has to come before that for the list around it.
            (self.context.cause).take_if(|earlier| !matches!(earlier, Cause::Handled { .. }));
            self.context.cause.get_or_insert(cause);
            self.give_up(Obstacle::UnclearIntent);
        }
    }

    /// Notes that the failure of these commands no longer counts.
    fn stop_counting(&mut self, commands: &[ShellToken]) {
        let names = self.names_of_work(commands);
        self.context.assumptions.only_report.extend(names);
        self.reports.push(span_of(commands));
    }

    fn names_of_work(&self, commands: &[ShellToken]) -> Vec<String> {
        names_of_work(commands, &shell::tokens(self.text).unwrap_or_default())
    }

    /// Returns the command that gives the kept status to what encloses it.
    fn exit(&self, position: Position) -> String {
        match position {
            Position::EndOfJob | Position::EndOfShell => format!("exit ${}", self.variable),
            Position::Within => format!("(exit ${})", self.variable),
        }
    }

    /// Makes the first command among these tokens read the kept status in place of `$?`, which is 0
    /// after the assignment.
    fn read_kept_status(&mut self, tokens: &[ShellToken]) {
        let length = tokens
            .iter()
            .take_while(|it| !it.is(&[";", "&&", "||"]))
            .count();
        let command = &tokens[..length];
        let written = &self.text[span_of(command)];
        // The user copies what is masked from the present entry, so that part has to work as it is.
        let uses = |text: &str| text.matches("$?").count() + text.matches("${?}").count();
        if uses(&without_likely_passwords(written)) < uses(written) {
            let restore = format!("(exit ${}); ", self.variable);
            self.edits.insert(span_of(command).start, restore);
            if self.has_errexit {
                self.give_up(Obstacle::TooIntricate);
            }
            return;
        }
        for word in command.iter().filter(|it| it.kind == TokenKind::Expanded) {
            let written = &self.text[word.span.clone()];
            let rewritten = shell::with_variable_for_status(written, self.variable);
            if rewritten != written {
                self.edits.replace(word.span.clone(), rewritten);
            }
        }
    }
}

/// Their texts have `$?` for `${?}` too, so that no rule has to know both spellings.
pub(super) fn tokens_of_script(script: &str) -> Vec<ShellToken> {
    let mut tokens = shell::tokens(script).unwrap_or_default();
    for word in tokens
        .iter_mut()
        .filter(|it| it.kind == TokenKind::Expanded)
    {
        word.text = word.text.replace("${?}", "$?");
    }
    tokens
}
