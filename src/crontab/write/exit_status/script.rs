//! Walks through one shell script, and makes each construct around its main program keep the status.

mod loops;
mod nested;

use std::ops::Range;

use super::cause::{Assumptions, Cause, Obstacle};
use super::conditions::{report_within, reports_on_job};
use super::exit::{TESTS, is_exit, is_exit_with_chosen_status};
use super::hook;
use super::later::{Fate, can_add_status, fate_of_status};
use super::main_program::position_of_reported_job;
use super::names::{first_program, main_program, name_of_last_status, name_of_work, names_of_work};
use super::pipefail::{differs_in_bash, program_that_would_fail, shell_with_pipefail};
use super::settled::{
    exits, has_assignment_for_failure, ignores_all_failures, sections, sets_status_itself,
};
use super::sourced::position_of_sourced_job;
use super::unclear::{
    is_clearly_the_job, is_conditional, logs_ping, may_do_work, may_handle_check,
    tests_before_program,
};
use super::variables::StatusVariables;
use crate::crontab::host::CronHost;
use crate::crontab::judge::roles::{Parts, Role, reports, role_of_step, value_of_option};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::shell::{self, ShellToken, TokenKind, quoted, unquoted};
use crate::crontab::read::steps::{ShellCall, ShellStep, shell_call, steps};
use crate::crontab::read::syntax::{self, AndOr, Command, CommandKind, Pipeline, span_of};
use crate::crontab::write::edits::Edits;
use crate::masking::without_likely_passwords;

/// How deeply scripts within scripts are followed.
const DEPTH_MAX: usize = 4;

/// What all scripts of one entry share, and what has been found in them.
pub(super) struct Context<'a> {
    job: &'a JobLine<'a>,
    host: &'a dyn CronHost,
    may_add_hook: bool,
    /// Whether `host` knows the shells of its scripts.
    is_on_this_host: bool,
    pub cause: Option<Cause>,
    pub obstacle: Option<Obstacle>,
    pub assumptions: Assumptions,
    /// The program whose failure leaves a loop without its list.
    pub program_behind_list: Option<String>,
    /// The command for `--on-success`.
    pub hook: Option<String>,
}

impl<'a> Context<'a> {
    pub(super) fn new(job: &'a JobLine<'a>, host: &'a dyn CronHost, may_add_hook: bool) -> Self {
        Self {
            job,
            host,
            may_add_hook,
            is_on_this_host: true,
            cause: None,
            obstacle: None,
            assumptions: Assumptions::default(),
            program_behind_list: None,
            hook: None,
        }
    }
}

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
    has_errexit: bool,
    needs_pipefail: bool,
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
            context,
            depth,
            edits: Edits::default(),
            end_of_shell: text.len(),
            shell: String::new(),
            has_pipefail: false,
            has_errexit: false,
            needs_pipefail: false,
        }
    }

    /// Returns the words to write in place of those that dblock runs. They are a script only if
    /// they start a shell.
    pub(super) fn rewrite_outermost(words: &'s str, context: &'s mut Context<'a>) -> String {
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

    fn rewritten(&self) -> String {
        self.edits.applied_to(self.text, 0..self.text.len())
    }

    fn found(&mut self, cause: Cause) {
        let is_ping = |cause: &Cause| matches!(cause, Cause::Ping { .. });
        if !is_ping(&cause) {
            self.context.assumptions.has_no_check = true;
            // A hidden failure is mended first, or a ping in a hook would report it as a success.
            self.context.cause.take_if(|earlier| is_ping(earlier));
        }
        self.context.cause.get_or_insert(cause);
    }

    fn give_up(&mut self, obstacle: Obstacle) {
        self.context.obstacle.get_or_insert(obstacle);
    }

    /// Notes that the failure of these commands no longer counts.
    fn stop_counting(&mut self, commands: &[ShellToken]) {
        let script = shell::tokens(self.text).unwrap_or_default();
        let names = names_of_work(commands, &script);
        self.context.assumptions.only_report.extend(names);
    }

    /// Rewrites the script of `SHELL -c SCRIPT`.
    fn shell_call(&mut self, call: &ShellCall, position: Position) {
        let text = &call.script.text;
        let mut tokens = shell::tokens(text).unwrap_or_default();
        if let Some(at) = position_of_sourced_job(&tokens) {
            // The file then counts like a program. But it may call `exit`, or change the shell's state.
            tokens.remove(at);
            self.give_up(Obstacle::TooIntricate);
        }
        let Some(list) = syntax::parse(&tokens).filter(|_| self.depth < DEPTH_MAX) else {
            return;
        };
        let written = &self.text[call.script.span.clone()];
        let is_replaced_early = shell::with_variable_for_status(written, self.variable) != written;
        // In `JOB; sh -c "notify $?"`, that is intended.
        let follows_own_command = text
            .split("$?")
            .next()
            .is_some_and(|it| it.contains([';', '|', '&']));
        if is_replaced_early && follows_own_command {
            self.found(Cause::StatusInDoubleQuotes);
            return self.give_up(Obstacle::UnclearIntent);
        }
        // Whoever reads these statuses knows of pipes, and any further command would reset them.
        let reads_pipestatus = text.to_lowercase().contains("pipestatus");
        if reads_pipestatus && steps(&tokens).iter().any(|step| step.is_one_of("exit")) {
            return;
        }
        if reads_pipestatus {
            self.give_up(Obstacle::TooIntricate);
        }
        let job = self.context.job;
        let is_dash = self.context.is_on_this_host
            && self.context.host.is_dash(&call.program.text, job.path());
        let sets = |fits: fn(&str) -> bool| {
            let mut settings = steps(&tokens).into_iter();
            settings.any(|step| step.is_one_of("set") && step.arguments().any(fits))
        };
        let mut inner = Script::new(text, self.context, self.depth + 1);
        inner.shell = call.program.file_name().to_owned();
        inner.has_pipefail = call.has_option("pipefail") || sets(|word| word == "pipefail");
        inner.has_errexit = call.has_flag('e')
            || call.has_option("errexit")
            || sets(|word| word == "errexit" || (word.starts_with('-') && word.contains('e')));
        if is_dash {
            inner.redirections_of_bash(&tokens);
        }
        let ends_in_report = list.last().is_some_and(|last| reports_on_job(last.tokens));
        if !ends_in_report && let Some(report) = report_within(&tokens) {
            // An `exit` in its place would skip what follows, or the further rounds of a loop.
            inner.job_in_condition(report, Obstacle::TooIntricate);
        }
        inner.list(&list, position);
        let (script, needs_pipefail) = (inner.rewritten(), inner.needs_pipefail);
        if needs_pipefail && is_dash && differs_in_bash(text) {
            self.give_up(Obstacle::TooIntricate);
        }

        let mut word = written.to_owned();
        if script != *text {
            // Within double quotes, the outer shell has a say in what the script is.
            if call.script.kind != TokenKind::Literal && unquoted(written).is_none() {
                self.give_up(Obstacle::TooIntricate);
            }
            word = quoted(&script);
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
                    let job = first_program(command);
                    self.found(Cause::RedirectionOfBash { job });
                }
            }
        }
    }

    /// Rewrites commands that are separated by `;` or `&`.
    fn list(&mut self, list: &[AndOr<'_>], position: Position) {
        if let Some(last) = list.last().filter(|it| reports_on_job(it.tokens)) {
            self.job_in_condition(last.tokens, Obstacle::UnclearIntent);
        }
        for section in sections(list) {
            let Some(main) = position_of_reported_job(&list[section.clone()]) else {
                continue;
            };
            let (main, is_last) = (section.start + main, section.end == list.len());
            // The pipe in `ps ax | grep -q x && exit; JOB` belongs to a check.
            if is_last || !is_conditional(&list[main]) {
                self.around_job(&list[..section.end], main, position.of_part(is_last));
            }
        }
    }

    fn job_in_condition(&mut self, command: &[ShellToken], obstacle: Obstacle) {
        self.found(Cause::Handled {
            job: first_program(command),
            by: format!("the '{}'", command[0].text),
        });
        self.give_up(obstacle);
    }

    /// Rewrites a list from its main program on.
    fn around_job(&mut self, list: &[AndOr<'_>], main: usize, position: Position) {
        let (before, job, later) = (&list[..main], &list[main], &list[main + 1..]);
        let Some(last) = later.last() else {
            self.background(job);
            return self.and_or(job, before, position);
        };
        if ignores_all_failures(last) {
            return;
        }
        if job.ampersand.is_some() {
            let waits_for_job = |step: &ShellStep| step.is_one_of("wait") && step.words.len() > 1;
            if !later
                .iter()
                .any(|it| steps(it.tokens).iter().any(waits_for_job))
            {
                let job = name_of_work(job);
                self.found(Cause::Background { job });
                self.give_up(Obstacle::Parallel);
            }
            return;
        }
        let is_settled = sets_status_itself(&list[main..]);
        if is_settled && has_assignment_for_failure(job) {
            return self.work(&job.parts(), Position::Within);
        }
        self.and_or(job, before, Position::Within);
        if !self.stops_at_failure_of(job) && !is_settled {
            self.found(Cause::Replaced {
                job: name_of_work(job),
                by: name_of_last_status(&Vec::from_iter(
                    list.iter().flat_map(|it| steps(it.tokens)),
                )),
            });
            // An `exit` would come before the one that returns the job's status.
            if list[main..].iter().any(exits)
                || self.has_errexit
                || job.parts().is_guarded()
                || tests_before_program(later)
                || !is_clearly_the_job(job, later)
            {
                self.give_up(Obstacle::UnclearIntent);
            }
            self.keep_status_until_end(job, later, position);
        }
    }

    /// `set -e` does not apply to a command that `&&` follows.
    fn stops_at_failure_of(&self, job: &AndOr<'_>) -> bool {
        let parts = job.parts();
        self.has_errexit
            && (parts.work.len() + parts.pings.len() == 1 || !parts.handlers.is_empty())
    }

    /// Turns `JOB; LATER` into `JOB; s=$?; LATER; exit $s`.
    fn keep_status_until_end(&mut self, job: &AndOr<'_>, later: &[AndOr<'_>], position: Position) {
        let variable = self.variable;
        let mut end = span_of(job.tokens).end;
        self.edits.insert(end, format!("; {variable}=$?"));
        self.read_kept_status(later[0].tokens);
        let mut separator = ";";
        for (at, command) in later.iter().enumerate() {
            end = span_of(command.tokens).end;
            match fate_of_status(later, at) {
                Fate::Ignored => {}
                Fate::NoLongerCounts => self.stop_counting(command.tokens),
                Fate::Counts => {
                    if !can_add_status(command, &later[at + 1..]) {
                        self.give_up(Obstacle::TooIntricate);
                    }
                    self.and_or(command, &[], Position::Within);
                    self.edits.insert(end, format!(" || {variable}=$?"));
                }
            }
            (end, separator) = match command.ampersand {
                Some(ampersand) => (ampersand.span.end, ""),
                None => (end, ";"),
            };
        }
        let exit = self.exit(position);
        self.edits.insert(end, format!("{separator} {exit}"));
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
        let uses = |text: &str| text.matches("$?").count();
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

    /// Removes the `&` after the last command of a list.
    fn background(&mut self, job: &AndOr<'_>) {
        let Some(ampersand) = job.ampersand else {
            return;
        };
        self.found(Cause::Background {
            job: name_of_work(job),
        });
        let precedes_brace = self.text[ampersand.span.end..]
            .trim_start()
            .starts_with('}');
        let span = span_of(job.tokens).end..ampersand.span.end;
        self.edits
            .replace(span, if precedes_brace { ";" } else { "" });
    }

    /// Rewrites pipelines that are joined by `&&` and `||`, and follow the commands `before`.
    fn and_or(&mut self, and_or: &AndOr<'_>, before: &[AndOr<'_>], position: Position) {
        let parts = and_or.parts();
        self.work(&parts, position);
        self.ping_before_job(parts.work);
        let job = name_of_work(and_or);
        self.handlers(&parts, job.clone(), position);
        self.pings(&parts, job, before, position);
    }

    fn work(&mut self, parts: &Parts<'_, '_>, position: Position) {
        let ends_with_work = parts.pings.is_empty() && parts.handlers.is_empty();
        for (at, pipeline) in parts.work.iter().enumerate() {
            let is_last = ends_with_work && at + 1 == parts.work.len();
            // The pipe in `JOB && curl URL | logger` hides only the status of a ping, as it should.
            if at == 0 || !logs_ping(pipeline) {
                self.pipeline(pipeline, position.of_part(is_last));
            }
        }
    }

    /// Keeps the job from depending on the request in `curl URL/start && JOB`. That may also be a check,
    /// so it is taken for a ping only if another one follows the job.
    fn ping_before_job(&mut self, work: &[Pipeline<'_>]) {
        let [first, .., last] = work else { return };
        if !first.is_ping() || may_do_work(&work[..1]) {
            return;
        }
        let rest = shell::tokens(&self.text[span_of(last.tokens).end..]).unwrap_or_default();
        let is_ping = |step: &ShellStep| role_of_step(step, false) == Role::Ping;
        if last.role() > Role::Ping && steps(&rest).iter().any(is_ping) {
            self.stop_counting(first.tokens);
            self.ignore_failure(span_of(first.tokens));
        }
    }

    /// Moves the pings of `JOB && curl URL` into a hook, or else ignores their status.
    fn pings(
        &mut self,
        parts: &Parts<'_, '_>,
        job: String,
        before: &[AndOr<'_>],
        position: Position,
    ) {
        let (Some(work), Some(first), Some(last)) =
            (parts.work.last(), parts.pings.first(), parts.pings.last())
        else {
            return;
        };
        let by = first_program(first.tokens);
        self.found(Cause::Ping { job, by });
        for ping in parts.pings {
            self.stop_counting(ping.tokens);
        }
        // In `curl URL/start && curl URL/run && curl URL/done`, the job is in the middle.
        let may_be_start =
            work.is_ping() && parts.pings.iter().filter(|it| it.is_ping()).count() > 1;
        if may_be_start || may_do_work(parts.pings) {
            self.give_up(Obstacle::UnclearIntent);
        }
        let span = span_of(first.tokens).start..span_of(last.tokens).end;
        if position == Position::EndOfJob
            && self.context.may_add_hook
            && hook::can_replace_pings(parts, before, &self.shell)
        {
            self.context.hook = Some(self.edits.cut(self.text, span.clone()));
            self.edits.replace(span_of(work.tokens).end..span.start, "");
        } else {
            self.ignore_failure(span);
        }
    }

    fn ignore_failure(&mut self, span: Range<usize>) {
        self.edits.insert(span.start, "{ ");
        self.edits.insert(span.end, " || true; }");
    }

    /// Turns `JOB || HANDLER` into `JOB || { s=$?; HANDLER; exit $s; }`.
    fn handlers(&mut self, parts: &Parts<'_, '_>, job: String, position: Position) {
        let (Some(first), Some(last)) = (parts.handlers.first(), parts.handlers.last()) else {
            return;
        };
        let work = Vec::from_iter(parts.work.iter().flat_map(|it| steps(it.tokens)));
        let words = |step: &ShellStep| Vec::from_iter(step.words.iter().map(|it| it.text.clone()));
        // Of equal ones, `max_by_key` takes the last.
        let main = work.iter().rev().max_by_key(|it| role_of_step(it, false));
        let main_words = main.map(words);
        let handling = Vec::from_iter(parts.handlers.iter().flat_map(|it| steps(it.tokens)));
        let fails = |step: &ShellStep| step.is_one_of("false") || is_exit_with_chosen_status(step);
        let is_retry = |step: &ShellStep| Some(words(step)) == main_words;
        // As in `rsync … || [ $? = 24 ]`.
        let accepts_some_statuses = last.is_only(TESTS);
        // As in `{ JOB || failed=1; }; exit $failed`.
        let variables =
            StatusVariables::assigned_in(parts.handlers.iter().flat_map(|it| it.tokens));
        let is_kept = variables.decide_status_of(&[&self.rest_of_shell(last.tokens)]);
        if accepts_some_statuses
            || is_kept
            || handling.first().is_some_and(is_exit)
            || handling.iter().any(fails)
            || steps(last.tokens).iter().any(is_retry)
        {
            return;
        }
        let by = name_of_last_status(&handling);
        self.found(Cause::Handled { job, by });
        // In `JOB || HANDLER && MORE`, MORE also follows a success.
        let has_more = !parts.handlers.iter().all(|it| it.runs_on_failure);
        // In `{ JOB || failed=1; } | logger; exit $failed`, the variable is lost, but still sets the status.
        let after_shell = shell::tokens(&self.text[self.end_of_shell..]).unwrap_or_default();
        if has_more || variables.decide_status_of(&[&after_shell]) {
            self.give_up(Obstacle::TooIntricate);
        }
        if may_handle_check(parts) || handling.iter().any(is_exit) {
            self.give_up(Obstacle::UnclearIntent);
        }
        let opening = format!("{{ {}=$?; ", self.variable);
        self.edits.insert(span_of(first.tokens).start, opening);
        self.read_kept_status(first.tokens);
        let closing = format!("; {}; }}", self.exit(position));
        self.edits.insert(span_of(last.tokens).end, closing);
    }

    fn pipeline(&mut self, pipeline: &Pipeline<'_>, position: Position) {
        let Some((last, earlier)) = pipeline.commands.split_last() else {
            return;
        };
        let is_work = |command: &&Command<'_>| {
            // It writes until its reader has ended, and so always fails.
            command.role() > Role::Incidental && first_program(command.tokens) != "yes"
        };
        if !self.has_pipefail
            && let Some(hidden) = earlier.iter().find(is_work)
        {
            self.found(Cause::Replaced {
                job: main_program(hidden),
                by: name_of_last_status(&steps(last.tokens)),
            });
            if !self.needs_pipefail
                && let Some(program) = program_that_would_fail(self.text)
            {
                let is_silent_test = |step: &ShellStep| {
                    step.arguments()
                        .any(|word| value_of_option("-q --quiet", word, "").is_some())
                };
                let last_counts =
                    (steps(last.tokens).iter()).any(|step| !reports(step) || is_silent_test(step));
                self.give_up(Obstacle::FailsUnderPipefail {
                    program,
                    last_counts,
                });
            }
            self.needs_pipefail = true;
        }
        // Each command of a pipe has a shell of its own.
        let position = match position {
            Position::Within if earlier.is_empty() => Position::Within,
            _ => Position::EndOfShell,
        };
        let outer_end = self.end_of_shell;
        for command in &pipeline.commands {
            if !earlier.is_empty() || matches!(command.kind, CommandKind::Subshell(_)) {
                self.end_of_shell = span_of(command.tokens).end;
            }
            match &command.kind {
                CommandKind::Braces(list) => self.list(list, position),
                CommandKind::Subshell(list) => self.list(list, Position::EndOfShell),
                CommandKind::Simple => {
                    if let Some(call) = shell_call(command.tokens) {
                        self.shell_call(&call, Position::EndOfShell);
                    } else {
                        self.indirect_job(command.tokens);
                    }
                }
                CommandKind::Compound(bodies) => self.compound(command, bodies),
            }
        }
        self.end_of_shell = outer_end;
    }
}
