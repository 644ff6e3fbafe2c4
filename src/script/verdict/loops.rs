//! What makes a loop go on, and so whether a later round makes up for a failure.

use super::branches::is_variable;
use super::outline::{Outline, Step};
use super::work::Kind;
use crate::script::shell::{ShellToken, reads_status};
use crate::script::steps::is_among;
use crate::script::syntax::{self, AndOr, CommandKind, Section, SectionKind, is_reserved};

pub(super) fn is_loop(sections: &[Section<'_>]) -> bool {
    sections.iter().any(|it| it.kind == SectionKind::LoopBody)
}

/// Returns whether each round of a loop is another try at the same work.
pub(super) fn is_retry(
    script: &Outline<'_>,
    tokens: &[ShellToken],
    sections: &[Section<'_>],
) -> bool {
    if sections.iter().any(has_own_break) {
        return true;
    }
    let Some(condition) = Condition::of_loop(script, tokens) else {
        return false;
    };

    // A body that reads `$?` may go on to other work.
    let waits_for_status = reads_status(condition.tokens) && !condition.ends_at_first_failure();
    waits_for_status
        || sections
            .last()
            .is_some_and(|body| condition.waits_for_file_of(body))
}

/// The condition of a `while` or an `until`.
pub(super) struct Condition<'a> {
    script: &'a Outline<'a>,
    is_until: bool,
    tokens: &'a [ShellToken],
}

/// A `[`, `[[` or `test` in a condition.
struct Test<'a> {
    /// Without the closing bracket.
    words: Vec<&'a str>,
    /// The result with which the loop goes on.
    goes_on_if: bool,
}

impl<'a> Condition<'a> {
    /// Returns `None` unless the part begins with such a loop.
    pub(super) fn of_loop(script: &'a Outline<'a>, part: &'a [ShellToken]) -> Option<Self> {
        if !is_reserved(&part[0], "until while") {
            return None;
        }

        let list = syntax::parse(part)?;
        let CommandKind::Compound(sections) = &list.first()?.commands().next()?.kind else {
            return None;
        };
        Some(Self {
            script,
            is_until: is_reserved(&part[0], "until"),
            tokens: sections.first()?.tokens,
        })
    }

    /// Returns the only value of `$?` with which the loop goes on, as in `while [ $? -eq 75 ]`.
    pub(super) fn repeating_status(&self) -> Option<u8> {
        let step = self.steps().iter().find(|it| reads_status(it.tokens))?;
        let test = self.as_test(step)?;
        let (is_negated, words) = match &test.words[..] {
            ["!", rest @ ..] => (true, rest),
            all => (false, all),
        };

        let (operator, status) = match *words {
            [left, "-gt", "0", ..] if is_variable(left, "?") => ("-ne", "0"),
            [left, operator, right, ..] if is_variable(left, "?") => (operator, right),
            [left, operator, right, ..] if is_variable(right, "?") => (operator, left),
            _ => return None,
        };
        let operators = if test.goes_on_if == is_negated {
            "-ne !="
        } else {
            "-eq = =="
        };
        if !is_among(operators, operator) {
            return None;
        }
        status.parse().ok()
    }

    /// Returns whether a failure is how the loop ends, as in `while next; [ $? -eq 0 ]`.
    pub(super) fn ends_at_first_failure(&self) -> bool {
        self.repeating_status() == Some(0)
    }

    /// Returns whether a test has `$?` itself, and not a variable that the script may look at again.
    pub(super) fn tests_status(&self) -> bool {
        self.steps()
            .iter()
            .any(|step| step.kind == Kind::Test && reads_status(step.tokens))
    }

    /// Returns whether the loop goes on until the condition's command succeeds: `until`, or
    /// `while [ … ] && ! job`.
    pub(super) fn waits_for_success(&self) -> bool {
        let list = syntax::parse(self.tokens).unwrap_or_default();
        let mut pipelines = list.iter().flat_map(|and_or| &and_or.pipelines);
        self.is_until
            || is_reserved(&self.tokens[0], "!")
            || pipelines.next_back().is_some_and(|last| last.is_negated())
    }

    /// Returns whether the loop goes on until a file exists that its work names, as in
    /// `until [ -s feed ]; do get >feed; done`.
    fn waits_for_file_of(&self, body: &Section<'_>) -> bool {
        // `touch done` only ends the loop, whose rounds may each do other work.
        let named: Vec<_> = (self.script.steps_in(body.tokens).iter())
            .filter(|step| self.script.is_working(step) && !step.is_one_of("touch"))
            .flat_map(|step| step.tokens)
            .map(|token| &*token.text)
            .collect();

        self.steps()
            .iter()
            .filter_map(|step| self.as_test(step))
            .any(|test| test.awaited_files().any(|file| named.contains(&file)))
    }

    fn steps(&self) -> &'a [Step<'a>] {
        self.script.steps_in(self.tokens)
    }

    fn as_test(&self, step: &'a Step<'a>) -> Option<Test<'a>> {
        if !step.is_one_of("[ [[ test") {
            return None;
        }

        let start = step.tokens[0].span.start;
        let previous = self.tokens.iter().rfind(|it| it.span.start < start);
        let is_negated = previous.is_some_and(|token| is_reserved(token, "!"));
        Some(Test {
            words: Vec::from_iter(step.arguments().filter(|it| !is_among("] ]]", it))),
            goes_on_if: is_negated == self.is_until,
        })
    }
}

impl Test<'_> {
    /// Returns the files whose absence keeps the loop going.
    fn awaited_files(&self) -> impl Iterator<Item = &str> {
        self.words.windows(2).enumerate().filter_map(|(at, pair)| {
            let is_negated = self.words[..at].last() == Some(&"!");
            let is_awaited = is_among("-e -f -s", pair[0]) && is_negated == self.goes_on_if;
            is_awaited.then_some(pair[1])
        })
    }
}

/// Returns whether a section has a `break` that does not belong to a loop within it.
fn has_own_break(section: &Section<'_>) -> bool {
    fn has_break(list: &[AndOr<'_>]) -> bool {
        let mut commands = list.iter().flat_map(AndOr::commands);
        commands.any(|command| match &command.kind {
            CommandKind::Simple => is_reserved(&command.tokens[0], "break"),
            CommandKind::Group(list) => has_break(list),
            CommandKind::Compound(inner) => !is_loop(inner) && inner.iter().any(has_own_break),
        })
    }
    has_break(&syntax::parse(section.tokens).unwrap_or_default())
}
