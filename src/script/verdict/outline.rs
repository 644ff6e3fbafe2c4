//! The simple commands of one script, in the order of its text.

use std::ops::Range;

use super::work::{self, Kind};
use crate::script::obstacle::Obstacle;
use crate::script::shell::{ShellToken, TokenKind, reads_status};
use crate::script::steps::{ShellStep, parse_shell_call, parse_steps};
use crate::script::syntax::{self, AndOr, CommandKind, is_reserved, span_of};

/// A simple command that begins with one of these is part of syntax that has been misread.
const MISPLACED_WORDS: &str = "! coproc do done elif else esac fi function select then";

pub(super) struct Step<'t> {
    /// With its redirections.
    pub tokens: &'t [ShellToken],
    pub kind: Kind,
    /// Only `sh -c` has more than one.
    pub programs: Vec<ShellStep>,
    /// The innermost part before a `&` that has it.
    pub background: Option<Range<usize>>,
}

impl Step<'_> {
    /// Returns its program, or the script of an interpreter, but no argument, which may be secret.
    pub(super) fn name(&self) -> String {
        let shell = parse_shell_call(self.tokens).map(|call| call.program.text);
        match (&self.programs[..], shell) {
            ([only], Some(shell)) if only.words[0].text == shell => shell,
            // After `python -c`, the script is not a file's name.
            ([only], _) if only.script().contains([' ', '\n']) => only.program().to_owned(),
            ([only], _) => only.script().to_owned(),
            (_, Some(shell)) => shell,
            // It has no program, as in `flock 9 >log`.
            (_, None) => "flock".to_owned(),
        }
    }

    pub(super) fn is_one_of(&self, names: &str) -> bool {
        matches!(&self.programs[..], [only] if only.is_one_of(names))
    }

    pub(super) fn arguments(&self) -> impl Iterator<Item = &str> {
        self.programs.iter().flat_map(ShellStep::arguments)
    }
}

pub(super) struct Outline<'t> {
    pub steps: Vec<Step<'t>>,
    /// Whether this script, or one around it, does more than tidy up and ping.
    pub has_real_work: bool,
}

impl<'t> Outline<'t> {
    /// Fails if the script turns out to be misread.
    pub(super) fn new(list: &[AndOr<'t>], is_beside_real_work: bool) -> Result<Self, Obstacle> {
        let mut steps = Vec::new();
        collect_steps(list, None, &mut steps)?;
        let has_real_work = is_beside_real_work || steps.iter().any(|it| it.kind == Kind::Work);
        Ok(Self {
            steps,
            has_real_work,
        })
    }

    /// Returns the steps within a part of the script.
    pub(super) fn steps_in(&self, part: &[ShellToken]) -> &[Step<'t>] {
        let span = span_of(part);
        &self.steps[self.count_before(span.start)..self.count_before(span.end)]
    }

    pub(super) fn steps_after(&self, part: &[ShellToken]) -> &[Step<'t>] {
        &self.steps[self.count_before(span_of(part).end)..]
    }

    /// Returns whether a part reads `$?` before any step of its own has changed it.
    pub(super) fn begins_by_reading_status(&self, part: &[ShellToken]) -> bool {
        let first_step = self.steps_in(part).first();
        let end = span_of(first_step.map_or(part, |step| step.tokens)).end;
        reads_status(&part[..part.partition_point(|it| it.span.start < end)])
    }

    fn count_before(&self, offset: usize) -> usize {
        self.steps
            .partition_point(|step| step.tokens[0].span.start < offset)
    }

    pub(super) fn is_working(&self, step: &Step<'_>) -> bool {
        match step.kind {
            Kind::Incidental | Kind::Test | Kind::Message => false,
            Kind::Tidying | Kind::Ping => !self.has_real_work,
            Kind::Source | Kind::Work => true,
        }
    }

    pub(super) fn has_work(&self, steps: &[Step<'_>]) -> bool {
        steps.iter().any(|step| self.is_working(step))
    }

    /// Returns whether the script starts one of these programs, perhaps through another shell.
    pub(super) fn starts_one_of(&self, names: &str) -> bool {
        self.programs().any(|program| program.is_one_of(names))
    }

    pub(super) fn programs(&self) -> impl Iterator<Item = &ShellStep> {
        self.steps.iter().flat_map(|step| &step.programs)
    }

    /// Returns whether a `set` has one of these letters, or one of these names after `-o`.
    pub(super) fn sets_option(&self, letters: &[char], names: &[&str]) -> bool {
        self.steps
            .iter()
            .filter(|step| step.is_one_of("set"))
            .flat_map(Step::arguments)
            .any(|word| names.contains(&word) || (word.starts_with('-') && word.contains(letters)))
    }

    /// Returns whether the part before a `&` serves what the foreground does next, like a tunnel.
    pub(super) fn serves_foreground(&self, part: &[ShellToken]) -> bool {
        let start = span_of(part).start;
        let is_bare_wait =
            |step: &Step<'_>| step.is_one_of("wait") && step.arguments().next().is_none();

        self.steps_after(part)
            .iter()
            .filter(|step| (step.background.as_ref()).is_none_or(|it| it.contains(&start)))
            .take_while(|step| !is_bare_wait(step))
            .any(|step| self.is_working(step) || step.is_one_of(". source eval"))
    }
}

fn collect_steps<'t>(
    list: &[AndOr<'t>],
    outer_background: Option<&Range<usize>>,
    steps: &mut Vec<Step<'t>>,
) -> Result<(), Obstacle> {
    for and_or in list {
        let span = span_of(and_or.tokens);
        let background = if and_or.is_in_background {
            Some(&span)
        } else {
            outer_background
        };

        for pipeline in &and_or.pipelines {
            for (position, command) in pipeline.commands.iter().enumerate() {
                match &command.kind {
                    CommandKind::Simple if is_misread(command.tokens) => {
                        return Err(syntax::name_unknown_syntax(and_or.tokens));
                    }
                    CommandKind::Simple => steps.push(Step {
                        tokens: command.tokens,
                        kind: work::kind_of_command(
                            command.tokens,
                            position == 0,
                            pipeline.tokens_after(position),
                        ),
                        programs: parse_steps(command.tokens),
                        background: background.cloned(),
                    }),
                    CommandKind::Group(list) => collect_steps(list, background, steps)?,
                    CommandKind::Compound(sections) => {
                        for section in sections {
                            let list = syntax::parse_or_explain(section.tokens)?;
                            collect_steps(&list, background, steps)?;
                        }
                    }
                }
            }
        }
    }
    Ok(())
}

fn is_misread(command: &[ShellToken]) -> bool {
    // As in `[[ a && b ]]`.
    let is_split_test =
        is_reserved(&command[0], "[[") && !command.iter().any(|word| is_reserved(word, "]]"));
    let lacks_file = command[command.len() - 1].kind == TokenKind::Redirection;
    is_split_test || lacks_file || is_reserved(&command[0], MISPLACED_WORDS)
}
