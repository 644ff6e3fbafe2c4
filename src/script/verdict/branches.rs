//! What a script does about a failure: in the branch after `||`, at its end, or after a test of the
//! status.

use super::outline::{Outline, Step};
use super::work::Kind;
use crate::script::requests::is_file;
use crate::script::shell::ShellToken;
use crate::script::steps::is_among;
use crate::script::syntax::{self, AndOr, CommandKind, Pipeline, Section, is_reserved, span_of};

/// Returns whether `&&` or `|| exit` makes work depend on a step, given the pipelines after it.
pub(super) fn guards_work(script: &Outline<'_>, later: &[Pipeline<'_>]) -> bool {
    let (on_success, on_failure) = split_at_branch(later);
    let precedes_work = on_success
        .iter()
        .any(|pipeline| script.has_work(script.steps_in(pipeline.tokens)));
    let exits_before_work = on_failure.first().is_some_and(|branch| {
        ends_in(script, branch, "exit") && script.has_work(script.steps_after(branch.tokens))
    });
    precedes_work || exits_before_work
}

/// Returns whether a part does work only if the status before it is 0.
pub(super) fn works_only_after_success(script: &Outline<'_>, part: &AndOr<'_>) -> bool {
    steps_after_failure(script, part, "?").is_some_and(|on_failure| {
        let steps = script.steps_in(part.tokens);
        script.has_work(&steps[..steps.len() - on_failure.len()])
    })
}

/// Returns whether a part begins with an `if` or a test that asks whether `$?` is 0, and does no more
/// about another status than send a message. If a success exits or sets a variable, the rest of the script
/// may be the retry or the fallback.
pub(super) fn only_asks_for_success(script: &Outline<'_>, part: &AndOr<'_>) -> bool {
    let steers_script = |end: usize| {
        let mut on_success = part.tokens.iter().take_while(|it| it.span.end <= end);
        on_success.any(|word| {
            is_reserved(word, "exit") || (word.is_assignment() && !word.text.starts_with('='))
        })
    };
    let first = script.steps_in(part.tokens).first();
    first.is_some_and(|step| compares_with_0(step, "?"))
        && skipped_by_failure(script, part, "?").is_some_and(|end| !steers_script(end))
        && !is_judgement(script, part, "?")
}

/// Returns the pipelines that a failure skips, and the rest, which begins with the one that it starts.
pub(super) fn split_at_branch<'a, 't>(
    later: &'a [Pipeline<'t>],
) -> (&'a [Pipeline<'t>], &'a [Pipeline<'t>]) {
    later.split_at(later.iter().take_while(|it| !it.runs_on_failure).count())
}

pub(super) fn ends_in(script: &Outline<'_>, pipeline: &Pipeline<'_>, name: &str) -> bool {
    // In `if …; then exit; fi`, the last step may not run.
    let is_certain = !is_reserved(&pipeline.tokens[0], "case for if until while");
    let last = script.steps_in(pipeline.tokens).last();
    is_certain && last.is_some_and(|last| last.is_one_of(name))
}

/// Returns whether the pipelines from a `||` on say that the failure doesn't matter. They may print a
/// message first, as in `|| echo nothing new || true`.
pub(super) fn waives_failure(script: &Outline<'_>, on_failure: &[Pipeline<'_>]) -> bool {
    let only_prints = |pipeline: &&Pipeline<'_>| {
        let steps = script.steps_in(pipeline.tokens);
        steps.iter().all(|step| step.is_one_of("echo printf"))
    };
    on_failure
        .iter()
        .find(|it| !only_prints(it))
        .is_some_and(|it| {
            (it.runs_on_failure && is_waiver(script.steps_in(it.tokens)))
                || ends_in_exit_0(script, it)
        })
}

/// In `{ [ -e x ] && exit 0; }`, the exit depends on a test, and so doesn't count.
fn ends_in_exit_0(script: &Outline<'_>, pipeline: &Pipeline<'_>) -> bool {
    let [command] = &pipeline.commands[..] else {
        return false;
    };

    match &command.kind {
        CommandKind::Simple => script.steps_in(command.tokens).iter().all(is_exit_0),
        CommandKind::Group(list) => list.last().is_some_and(|part| {
            let is_conditional = part.pipelines.iter().any(|it| it.runs_on_failure)
                || (script.steps_in(part.tokens).iter()).any(|step| step.kind == Kind::Test);
            let last = part.pipelines.last();
            !is_conditional && last.is_some_and(|last| ends_in_exit_0(script, last))
        }),
        CommandKind::Compound(_) => false,
    }
}

fn is_waiver(steps: &[Step<'_>]) -> bool {
    matches!(steps, [only] if only.is_one_of("true :") || is_exit_0(only))
}

pub(super) fn ends_in_waiver(script: &Outline<'_>, list: &[AndOr<'_>]) -> bool {
    let [.., before, last] = list else {
        return false;
    };

    // `: >FILE` is there to empty the file.
    let empties_file = (last.tokens.windows(2)).any(|it| it[0].text == ">" && is_file(&it[1].text));
    let is_simple = !last.tokens.iter().any(ShellToken::is_control);
    is_simple
        && is_waiver(script.steps_in(last.tokens))
        && !empties_file
        && !before.is_in_background
        && !last.is_in_background
}

fn is_exit_0(step: &Step<'_>) -> bool {
    step.is_one_of("exit") && step.arguments().eq(["0"])
}

pub(super) fn fails(step: &Step<'_>) -> bool {
    step.is_one_of("exit false") && !is_exit_0(step)
}

pub(super) fn is_remedy(step: &Step<'_>) -> bool {
    step.kind == Kind::Work && !fails(step)
}

/// Returns whether a part begins with a test, and does more about a failure than send a message. The
/// status is in `variable`, which may be `?`.
pub(super) fn is_judgement(script: &Outline<'_>, part: &AndOr<'_>, variable: &str) -> bool {
    let all_steps = script.steps_in(part.tokens);
    let begins_with_test = is_reserved(&part.tokens[0], "case")
        || all_steps.first().is_some_and(|it| it.kind == Kind::Test);

    // In `if [ $? -eq 0 ]; then upload; fi`, the upload is no remedy: it is what the failure skips.
    let steps = match steps_after_failure(script, part, variable) {
        Some(on_failure) if all_steps.len() > 1 => on_failure,
        _ => all_steps,
    };
    let ends_in_test = steps
        .last()
        .is_some_and(|last| last.kind == Kind::Test || last.is_one_of("exit false true :"));
    begins_with_test && (ends_in_test || steps.iter().any(is_remedy))
}

/// If a part begins by testing whether `variable` is 0, returns the steps from its `else` or `||` on.
fn steps_after_failure<'s, 't>(
    script: &'s Outline<'t>,
    part: &AndOr<'_>,
    variable: &str,
) -> Option<&'s [Step<'t>]> {
    let skipped = skipped_by_failure(script, part, variable)?;
    let steps = script.steps_in(part.tokens);
    Some(&steps[steps.partition_point(|step| step.tokens[0].span.start < skipped)..])
}

/// Returns the offset at which the test for 0 ends, together with all that depends on its success.
fn skipped_by_failure(script: &Outline<'_>, part: &AndOr<'_>, variable: &str) -> Option<usize> {
    let (first, later) = part.pipelines.split_first()?;
    let [command] = &first.commands[..] else {
        return None;
    };
    if first.is_negated() {
        return None;
    }

    match &command.kind {
        CommandKind::Simple => {
            let (on_success, _) = split_at_branch(later);
            let end = span_of(on_success.last().unwrap_or(first).tokens).end;
            compares_with_0(&script.steps_in(command.tokens)[0], variable).then_some(end)
        }
        CommandKind::Group(list) => skipped_by_failure(script, &list[0], variable),
        CommandKind::Compound(sections) => skipped_in_compound(script, part, sections, variable),
    }
}

fn skipped_in_compound(
    script: &Outline<'_>,
    part: &AndOr<'_>,
    sections: &[Section<'_>],
    variable: &str,
) -> Option<usize> {
    let mut words = part.tokens.iter().filter(|token| token.is_word());
    let keyword = words.next()?;
    let first = sections.first()?.tokens;

    if is_reserved(keyword, "case") {
        let start = span_of(first).start;
        let head: Vec<_> = words.take_while(|word| word.span.start < start).collect();
        let is_0 = matches!(&head[..], [subject, _, pattern]
            if is_variable(&subject.text, variable) && pattern.text == "0");
        return is_0.then_some(span_of(first).end);
    }

    // In `if [ $s = 0 ] || [ $s = 3 ]`, a failure may lead to the first branch too.
    let [condition] = &syntax::parse(first)?[..] else {
        return None;
    };
    let needs_0 = skipped_by_failure(script, condition, variable)? == span_of(condition.tokens).end;
    (is_reserved(keyword, "if") && needs_0).then_some(span_of(sections.get(1)?.tokens).end)
}

fn compares_with_0(step: &Step<'_>, variable: &str) -> bool {
    let words: Vec<_> = step
        .arguments()
        .filter(|it| !is_among("] ]]", it))
        .collect();
    let ([operand, operator, "0"] | ["0", operator, operand]) = words[..] else {
        return false;
    };
    step.is_one_of("[ [[ test") && is_among("-eq = ==", operator) && is_variable(operand, variable)
}

pub(super) fn is_variable(word: &str, name: &str) -> bool {
    (word.strip_prefix('$')).is_some_and(|rest| rest.trim_matches(['{', '}']) == name)
}
