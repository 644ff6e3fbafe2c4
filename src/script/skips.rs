//! What the rest of a line does on a host whose `dblock run` skips the job and exits with 0.

use super::inline_script::InlineScript;
use super::redirections::is_harmless_on_every_host;
use super::shell::{self, ShellToken, TokenKind};
use super::steps::{launched_command, parse_shell_call, parse_steps};
use super::syntax::{self, AndOr, Command, CommandKind, Pipeline, SectionKind};
use super::verdict::{Kind, kind_of_command};

/// How many shells within the line are looked into.
const SHELLS_MAX: usize = 3;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SkipHazards {
    /// What the shell runs after `&&`, as if the job had worked.
    pub next: Option<NextCommand>,
    pub output: Option<LostOutput>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NextCommand {
    Ping,
    Other,
}

/// What has taken the missing output for the job's result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum LostOutput {
    /// The shell has emptied this file, which is named as in the line.
    File(String),
    /// This program reads an empty pipe.
    Reader(String),
}

/// What the line does with the status and the output of a command.
#[derive(Clone, Default)]
struct Surroundings {
    after_and: Option<NextCommand>,
    precedes_or: bool,
    emptied_file: Option<String>,
    working_reader: Option<String>,
    /// With `2>&1`, the output is a log, and a message would end up in it.
    has_merged_streams: bool,
    shells: usize,
}

/// A `dblock run` in the line, which may have several.
struct Call {
    names_key: bool,
    has_variable: bool,
    hazards: SkipHazards,
}

/// Returns whether a process with these arguments only starts a command and waits for it, so that
/// the line may be further up.
pub(crate) fn is_launcher(arguments: &[&str]) -> bool {
    // The kernel shows a script such as chronic behind its interpreter.
    let program = match arguments {
        [first, rest @ ..] if first.ends_with("/perl") || first.ends_with("busybox") => rest,
        all => all,
    };
    let words: Vec<_> = program.iter().copied().map(ShellToken::from_word).collect();
    launched_command(&words).is_some() || InlineScript::find(arguments).is_some()
}

/// Looks at the arguments of a process above dblock, which may be `sh -c LINE`.
pub(crate) fn find_skip_hazards(arguments: &[&str], key: &str) -> Option<SkipHazards> {
    let line = InlineScript::find(arguments).filter(|script| !script.has_several_lines())?;
    let tokens = line.tokens(&|_| false).ok()?;
    let mut calls = Vec::new();
    collect_calls(
        &syntax::parse(&tokens)?,
        &Surroundings::default(),
        key,
        &mut calls,
    );

    let is_key_named = calls.iter().any(|call| call.names_key);
    calls.retain(|call| call.names_key || (call.has_variable && !is_key_named));

    // This process may be any of the remaining calls.
    let hazards = calls.pop()?.hazards;
    calls
        .iter()
        .all(|call| call.hazards == hazards)
        .then_some(hazards)
}

fn collect_calls(list: &[AndOr<'_>], outer: &Surroundings, key: &str, calls: &mut Vec<Call>) {
    for (part, and_or) in list.iter().enumerate() {
        let ends_list = part + 1 == list.len() && !and_or.is_in_background;
        for (position, pipeline) in and_or.pipelines.iter().enumerate() {
            let later = &and_or.pipelines[position + 1..];
            let after_and = later
                .iter()
                .filter(|it| !it.runs_on_failure)
                .map(NextCommand::from_pipeline)
                .chain(outer.after_and.filter(|_| ends_list))
                .max();
            let precedes_or =
                later.iter().any(|it| it.runs_on_failure) || (ends_list && outer.precedes_or);

            for (position, command) in pipeline.commands.iter().enumerate() {
                let with_readers = &pipeline.commands[position..];
                let has_status_of_pipeline = with_readers.len() == 1 && !pipeline.is_negated();
                let mut around = Surroundings {
                    after_and: after_and.filter(|_| has_status_of_pipeline),
                    precedes_or,
                    ..outer.clone()
                };
                for command in with_readers {
                    around.add_redirections(command);
                }
                if let Some(reader) = working_reader(pipeline, position) {
                    around.working_reader = Some(reader);
                }
                collect_calls_in_command(command, &around, key, calls);
            }
        }
    }
}

fn collect_calls_in_command(
    command: &Command<'_>,
    around: &Surroundings,
    key: &str,
    calls: &mut Vec<Call>,
) {
    match &command.kind {
        CommandKind::Group(list) => collect_calls(list, around, key, calls),
        CommandKind::Compound(sections) => {
            let bodies = sections
                .iter()
                .filter(|it| it.kind != SectionKind::Condition);
            for list in bodies.filter_map(|body| syntax::parse(body.tokens)) {
                collect_calls(&list, around, key, calls);
            }
        }
        CommandKind::Simple => {
            if let Some(options) = options_of_run(command.tokens) {
                calls.push(Call {
                    names_key: options.iter().any(|word| is_key(&word.text, key)),
                    has_variable: options.iter().any(ShellToken::has_substitution),
                    hazards: around.hazards(),
                });
            } else if around.shells < SHELLS_MAX
                && let Some(call) = parse_shell_call(command.tokens)
                && let Some(tokens) = shell::tokenize(&call.script.text)
                && let Some(list) = syntax::parse(&tokens)
            {
                let mut inner = around.clone();
                inner.shells += 1;
                collect_calls(&list, &inner, key, calls);
            }
        }
    }
}

impl NextCommand {
    fn from_pipeline(pipeline: &Pipeline<'_>) -> Self {
        match &pipeline.commands[..] {
            [only]
                if matches!(only.kind, CommandKind::Simple)
                    && kind_of_command(only.tokens, true, &[]) == Kind::Ping =>
            {
                Self::Ping
            }
            _ => Self::Other,
        }
    }
}

/// Returns the first working step in the pipe after the command at this position.
fn working_reader(pipeline: &Pipeline<'_>, position: usize) -> Option<String> {
    (position + 1..pipeline.commands.len()).find_map(|at| {
        let reader = pipeline.commands[at].tokens;
        let pipe = pipeline.tokens_after(at - 1).first()?;
        let kind = kind_of_command(reader, false, pipeline.tokens_after(at));
        if kind != Kind::Work || is_harmless_on_every_host(pipe, reader.first()) {
            return None;
        }

        let steps = parse_steps(reader);
        let program = steps
            .iter()
            .find(|step| kind_of_command(&step.words, false, &[]) >= Kind::Ping)?;
        Some(program.program().to_owned())
    })
}

/// Returns the words between `run` and `--`. The program may have any name, such as `$DBLOCK`.
fn options_of_run(command: &[ShellToken]) -> Option<&[ShellToken]> {
    let run = command.iter().position(|word| word.text == "run")?;
    command[run + 1..].split(|word| word.text == "--").next()
}

fn is_key(word: &str, key: &str) -> bool {
    word.strip_suffix(key)
        .is_some_and(|option| ["", "--key=", "-k", "-k="].contains(&option))
}

impl Surroundings {
    fn add_redirections(&mut self, command: &Command<'_>) {
        // The redirections of a group follow its last operator.
        let own = command.tokens.rsplit(ShellToken::is_control).next();
        for pair in own.unwrap_or_default().windows(2) {
            let (operator, target) = (&pair[0], &pair[1]);
            if operator.kind != TokenKind::Redirection {
                continue;
            }

            match (operator.descriptor, &*operator.text) {
                (None | Some(1), ">" | ">|")
                    if !is_harmless_on_every_host(operator, Some(target)) =>
                {
                    self.emptied_file = Some(target.text.clone());
                }
                (Some(2), _)
                    if target.text == "1" || self.emptied_file.as_ref() == Some(&target.text) =>
                {
                    self.has_merged_streams = true;
                }
                _ => {}
            }
        }
    }

    fn hazards(&self) -> SkipHazards {
        let file = self.emptied_file.clone().map(LostOutput::File);
        let reader = self.working_reader.clone().map(LostOutput::Reader);
        SkipHazards {
            // With `||`, a status of 75 would start the branch for a failure.
            next: self.after_and.filter(|_| !self.precedes_or),
            output: file.or(reader).filter(|_| !self.has_merged_streams),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hazards(line: &str) -> SkipHazards {
        let line = line.replace("RUN", "dblock run --every 1h --key k -- job");
        find_skip_hazards(&["/bin/sh", "-c", &line], "k").unwrap_or_default()
    }

    #[test]
    fn a_command_after_and_is_a_hazard() {
        for line in [
            "RUN && rm file",
            "cd /srv || exit; nice RUN >>log 2>&1 && rm a && rm b; c || d",
            "[ -f new ] && RUN >dump && rm file",
            "(cd /srv && RUN) && rm file",
            "if is-primary; then RUN && rm file; fi",
            "$DBLOCK run --key=k --every 1h job && rm file",
            "dblock run --key $KEY --every 1h -- job && rm file",
            "RUN && dblock run --key other --every 1h -- job",
            "RUN && dblock run --key other --every 1h -- curl URL",
            "flock -n lock -c 'RUN' && rm file",
            "RUN && curl URL && rm file",
            "RUN && curl -T file URL",
            "RUN && curl URL | sh",
        ] {
            assert_eq!(hazards(line).next, Some(NextCommand::Other), "{line}");
        }
    }

    #[test]
    fn a_ping_is_told_from_other_commands() {
        for line in [
            "RUN && curl -fsS https://ping.example >/dev/null",
            "(cd /srv && RUN) && wget -qO- URL && curl URL",
        ] {
            assert_eq!(hazards(line).next, Some(NextCommand::Ping), "{line}");
        }
    }

    #[test]
    fn a_pipe_into_a_working_step_is_a_hazard() {
        for line in [
            "RUN | mysql shop",
            "RUN | grep -v noise | nice mysql shop",
            "RUN | (cd /srv && mysql shop)",
        ] {
            let expected = LostOutput::Reader("mysql".to_owned());
            assert_eq!(hazards(line).output, Some(expected), "{line}");
        }
    }

    #[test]
    fn a_truncated_file_is_a_hazard() {
        for line in [
            "RUN > dump",
            "RUN 1>dump 2>>errors",
            "RUN | gzip >dump",
            "{ date; RUN; } >|dump",
            "RUN >dump && a || b",
        ] {
            let expected = LostOutput::File("dump".to_owned());
            assert_eq!(hazards(line).output, Some(expected), "{line}");
        }
    }

    #[test]
    fn other_lines_have_no_hazard() {
        for line in [
            "cd /srv && RUN",
            "RUN && ping || alert",
            "(RUN && ping) || alert",
            "RUN; a && b >file",
            "RUN | logger && rm file",
            "RUN | ts | mail ops",
            "RUN 2>&1 | /opt/collect",
            "! RUN && alert",
            "RUN >>log",
            "RUN 2>errors",
            "RUN >/dev/null",
            "RUN >log 2>&1",
            "RUN >log 2>log",
            "RUN &>log",
            "RUN 'a && b' '>' c # && d",
            "dblock run --key other --every 1h -- job && RUN",
            "RUN && a; RUN",
            "./wrapper && rm file",
        ] {
            assert_eq!(hazards(line), SkipHazards::default(), "{line}");
        }
    }
}
