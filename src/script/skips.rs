//! What the rest of a line does on a host whose `dblock run` skips the job and exits with 0.

use super::inline_script::InlineScript;
use super::redirections::is_harmless_on_every_host;
use super::shell::{ShellToken, TokenKind};
use super::syntax::{self, AndOr, Command, CommandKind};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SkipHazard {
    /// The shell goes on after `&&`, as if the job had worked.
    NextCommand,
    /// The shell has emptied this file, which is named as in the line.
    EmptiedFile(String),
}

/// What the line does with the status and the output of a command.
#[derive(Clone, Default)]
struct Surroundings {
    precedes_and: bool,
    precedes_or: bool,
    emptied_file: Option<String>,
    /// With `2>&1`, the file is a log, and a message would end up in it.
    has_merged_streams: bool,
}

/// A `dblock run` in the line, which may have several.
struct Call {
    names_key: bool,
    has_variable: bool,
    hazard: Option<SkipHazard>,
}

/// Looks at the arguments of dblock's parent, which may be `sh -c LINE`.
pub(crate) fn find_skip_hazard(parent: &[&str], key: &str) -> Option<SkipHazard> {
    let tokens = InlineScript::find(parent)?.tokens(&|_| false)?;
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
    let hazard = calls.pop()?.hazard;
    if calls.iter().any(|call| call.hazard != hazard) {
        return None;
    }
    hazard
}

fn collect_calls(list: &[AndOr<'_>], outer: &Surroundings, key: &str, calls: &mut Vec<Call>) {
    for (part, and_or) in list.iter().enumerate() {
        let ends_list = part + 1 == list.len() && !and_or.is_in_background;
        for (position, pipeline) in and_or.pipelines.iter().enumerate() {
            let later = &and_or.pipelines[position + 1..];
            let precedes_and =
                later.iter().any(|it| !it.runs_on_failure) || (ends_list && outer.precedes_and);
            let precedes_or =
                later.iter().any(|it| it.runs_on_failure) || (ends_list && outer.precedes_or);

            for (position, command) in pipeline.commands.iter().enumerate() {
                let with_readers = &pipeline.commands[position..];
                let has_status_of_pipeline = with_readers.len() == 1 && !pipeline.is_negated();
                let mut around = Surroundings {
                    precedes_and: precedes_and && has_status_of_pipeline,
                    precedes_or,
                    ..outer.clone()
                };
                for command in with_readers {
                    around.add_redirections(command);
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
        CommandKind::Compound(bodies) => {
            for list in bodies.iter().filter_map(|body| syntax::parse(body)) {
                collect_calls(&list, around, key, calls);
            }
        }
        CommandKind::Simple => {
            if let Some(options) = options_of_run(command.tokens) {
                calls.push(Call {
                    names_key: options.iter().any(|word| is_key(&word.text, key)),
                    has_variable: options.iter().any(ShellToken::has_substitution),
                    hazard: around.hazard(),
                });
            }
        }
    }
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

    fn hazard(&self) -> Option<SkipHazard> {
        // With `||`, a status of 75 would start the branch for a failure.
        if self.precedes_and && !self.precedes_or {
            Some(SkipHazard::NextCommand)
        } else if self.has_merged_streams {
            None
        } else {
            self.emptied_file.clone().map(SkipHazard::EmptiedFile)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hazard(line: &str) -> Option<SkipHazard> {
        let line = line.replace("RUN", "dblock run --every 1h --key k -- job");
        find_skip_hazard(&["/bin/sh", "-c", &line], "k")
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
        ] {
            assert_eq!(hazard(line), Some(SkipHazard::NextCommand), "{line}");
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
            let expected = SkipHazard::EmptiedFile("dump".to_owned());
            assert_eq!(hazard(line), Some(expected), "{line}");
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
            assert_eq!(hazard(line), None, "{line}");
        }
    }
}
