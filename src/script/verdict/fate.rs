//! Where the status of a failed command goes: to the script's end, to a branch that deals with it,
//! or nowhere.

use super::branches::{
    ends_in, ends_in_waiver, fails, guards_work, is_judgement, is_remedy, only_asks_for_success,
    split_at_branch, waives_failure, works_only_after_success,
};
use super::loops::Condition;
use super::outline::{Outline, Step};
use super::work::{GREPS, Kind, writes_file};
use crate::script::shell::{ShellToken, mentions_any, reads_status};
use crate::script::syntax::{self, AndOr, CommandKind, Pipeline, is_reserved, span_of};

/// How a script hides a failure, from the gravest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Gap {
    Background,
    Pipe,
    LaterCommand,
    /// In `job || /opt/notify`, the second program may be no fallback at all.
    Fallback,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    /// It is the script's status.
    End,
    /// `-e`, `pipefail`, `exit` or `wait` should make the script fail. That is enough to spare the
    /// user a warning, but a run does not rely on it.
    ProbablyEnd,
    /// It decides an `if`, a loop, a `!` or an `&& exit`.
    Condition,
    /// The script looks at it, or does other work in its place.
    Handled,
    /// Like `Handled`, by a script of several lines that only asks whether it is 0. That suits a
    /// question such as `exists NAME`, but not `dump >FILE`.
    Asked,
    /// Like `Handled`, by a program that the script does not follow with a failure of its own.
    Fallback,
    /// The user has said that no failure matters here, even one within a pipe or a group.
    Waived,
    Lost(Gap),
}

impl Fate {
    pub(super) fn is_dealt_with(self) -> bool {
        matches!(
            self,
            Self::Condition | Self::Handled | Self::Asked | Self::Fallback | Self::Waived
        )
    }

    /// Returns the fate of a status that gets here only if the shell passes it on.
    pub(super) fn by_way_of_shell(self) -> Self {
        match self {
            Self::End => Self::ProbablyEnd,
            other => other,
        }
    }

    /// Returns the fate of a status that is lost before it gets here.
    pub(super) fn behind(self, gap: Gap) -> Self {
        match self {
            Self::Lost(outer) => Self::Lost(outer.min(gap)),
            _ => Self::Lost(gap),
        }
    }
}

/// What becomes of the statuses around a part of a script.
#[derive(Clone, Copy)]
pub(super) struct Flow<'t> {
    /// The fate of the part's own status.
    pub fate: Fate,
    /// The fate of the status with which the part's shell or subshell exits.
    pub on_exit: Fate,
    /// Whether `-e` is on, and not suspended as in a condition.
    pub has_errexit: bool,
    pub has_pipefail: bool,
    /// Whether any `||` or `$?` deals with a failure, as in a script of several lines.
    pub is_lenient: bool,
    /// Whether the script leaves out work unless the part's status is 0.
    pub skips_work: bool,
    /// The last part of the script, if it can see a variable that is set here.
    pub ending: Option<&'t [ShellToken]>,
    /// The one failure after which the next part tries again, such as 75 before `while [ $? -eq 75 ]`.
    pub retried_status: Option<u8>,
}

impl<'t> Flow<'t> {
    pub(super) fn in_subshell(self) -> Self {
        Self {
            on_exit: self.fate,
            ending: None,
            ..self
        }
    }

    /// Returns the flow around the part at this position of a list.
    pub(super) fn of_part(mut self, script: &Outline<'_>, list: &[AndOr<'t>], at: usize) -> Self {
        if self.fate == Fate::End {
            self.ending = list.last().map(|last| last.tokens);
        }
        for earlier in &list[..at] {
            self.has_pipefail = pipefail_after(script, earlier).unwrap_or(self.has_pipefail);
        }

        if ends_in_waiver(script, list) {
            self.fate = Fate::Waived;
        } else if list[at].is_in_background {
            self.fate = match script.steps.last() {
                Some(last) if last.is_one_of("wait") && last.arguments().next().is_some() => {
                    Fate::ProbablyEnd
                }
                _ => Fate::Lost(Gap::Background),
            };
            self.skips_work = false;
            self.retried_status = None;
            return self.in_subshell();
        } else if let Some(next) = list.get(at + 1) {
            self.has_pipefail |= mentions_any(next.tokens, &["PIPESTATUS"]);
            self.retried_status = status_retried_by(script, next);
            self.fate = match self.retried_status {
                Some(_) => self.fate.behind(Gap::LaterCommand),
                None => self.fate_before(script, next),
            };
            self.skips_work = works_only_after_success(script, next);
        }
        self
    }

    fn fate_before(self, script: &Outline<'_>, next: &AndOr<'_>) -> Fate {
        if self.is_lenient && only_asks_for_success(script, next) {
            return Fate::Asked;
        }
        let is_loop = is_reserved(&next.tokens[0], "until while");
        if (self.is_lenient || is_loop) && script.begins_by_reading_status(next.tokens) {
            return Fate::Handled;
        }

        let is_ending = self.ending.map(span_of) == Some(span_of(next.tokens));
        let begins_with_status = next
            .tokens
            .split(ShellToken::is_control)
            .find(|words| !words.is_empty())
            .is_some_and(reads_status);
        let is_tested = is_ending && begins_with_status && is_judgement(script, next, "?");
        if is_tested || self.is_saved_for_ending(script, next.tokens) {
            return Fate::Handled;
        }

        match script.steps_in(next.tokens) {
            [exit] if exit.is_one_of("exit") && (begins_with_status || exit.tokens.len() == 1) => {
                self.on_exit.by_way_of_shell()
            }
            _ => self.fate.behind(Gap::LaterCommand),
        }
    }

    /// Returns whether a part begins with `s=$?`, and the script ends in a test or in `exit $s`.
    fn is_saved_for_ending(self, script: &Outline<'_>, part: &[ShellToken]) -> bool {
        let saved = match script.steps_in(part) {
            [first, ..] if first.programs.is_empty() && reads_status(first.tokens) => {
                first.tokens[0].text.split_once('=')
            }
            _ => None,
        };
        let (Some((variable, _)), Some(ending)) = (saved, self.ending) else {
            return false;
        };

        let steps = script.steps_in(ending);
        let only_tests = steps.iter().all(|step| step.kind == Kind::Test);
        let uses_variable = ending.iter().any(|word| {
            let mut names = word.text.split(|c: char| !c.is_alphanumeric() && c != '_');
            word.has_substitution() && names.any(|name| name == variable)
        });
        let is_exit = matches!(steps, [only] if only.is_one_of("exit"));
        let judges = syntax::parse(ending).is_some_and(|it| is_judgement(script, &it[0], variable));
        only_tests || (uses_variable && (is_exit || judges))
    }

    /// Returns the flow around the pipeline at this position.
    pub(super) fn of_pipeline(self, script: &Outline<'_>, and_or: &AndOr<'_>, at: usize) -> Self {
        let pipeline = &and_or.pipelines[at];
        let later = &and_or.pipelines[at + 1..];
        let mut fate = self.fate_of_pipeline(script, pipeline, later);
        if ends_in_question(script, pipeline) && (!later.is_empty() || fate.is_dealt_with()) {
            fate = Fate::Waived;
        } else if fate == Fate::Asked && ends_by_replacing_file(pipeline) {
            fate = Fate::Lost(Gap::LaterCommand);
        }

        let has_errexit = self.has_errexit && later.is_empty() && !fate.is_dealt_with();
        let ends_script = matches!(self.on_exit, Fate::End | Fate::ProbablyEnd);
        if has_errexit && ends_script && matches!(fate, Fate::Lost(_)) {
            fate = Fate::ProbablyEnd;
        }

        let passes_status_on = later.iter().all(|it| !it.runs_on_failure);
        Self {
            fate,
            has_errexit,
            skips_work: guards_work(script, later) || (self.skips_work && passes_status_on),
            ..self
        }
    }

    fn fate_of_pipeline(
        self,
        script: &Outline<'_>,
        pipeline: &Pipeline<'_>,
        later: &[Pipeline<'_>],
    ) -> Fate {
        let (on_success, on_failure) = split_at_branch(later);
        let decides_exit = on_success.iter().any(|it| ends_in(script, it, "exit"));
        let is_condition = pipeline.is_negated() || self.fate == Fate::Condition;
        match on_failure.first() {
            _ if self.fate == Fate::Waived || waives_failure(script, on_failure) => Fate::Waived,
            _ if is_condition => Fate::Condition,
            None if self.fate == Fate::End => Fate::End,
            _ if decides_exit => Fate::Condition,
            None => self.fate,
            Some(_) if self.is_lenient => Fate::Handled,
            Some(branch) => self.fate_in_branch(script, pipeline, branch),
        }
    }

    fn fate_in_branch(
        self,
        script: &Outline<'_>,
        failed: &Pipeline<'_>,
        branch: &Pipeline<'_>,
    ) -> Fate {
        let steps = script.steps_in(branch.tokens);
        let has_test =
            is_reserved(&branch.tokens[0], "case") || steps.iter().any(|it| it.kind == Kind::Test);
        if (has_test && reads_status(branch.tokens))
            || self.is_saved_for_ending(script, branch.tokens)
        {
            return Fate::Handled;
        }

        // `curl A || curl B` tries again, but in `rm file || curl URL` the request only reports.
        let failed_steps = script.steps_in(failed.tokens);
        let repeats_kind = |step: &Step<'_>| {
            step.kind != Kind::Source && failed_steps.iter().any(|it| it.kind == step.kind)
        };
        let has_other_work = steps.iter().any(|step| {
            is_remedy(step) || (script.is_working(step) && !fails(step) && repeats_kind(step))
        });

        match (has_other_work, steps.last().filter(|last| fails(last))) {
            (true, Some(_)) => Fate::Handled,
            (true, None) => Fate::Fallback,
            (false, Some(last)) if last.is_one_of("exit") => self.on_exit.by_way_of_shell(),
            (false, Some(_)) => self.fate.by_way_of_shell(),
            (false, None) => self.fate.behind(Gap::LaterCommand),
        }
    }

    /// Returns the flow around a command that a pipe follows.
    pub(super) fn before_pipe(self) -> Self {
        let fate = if self.has_pipefail {
            self.fate.by_way_of_shell()
        } else {
            self.fate.behind(Gap::Pipe)
        };
        Self {
            fate,
            skips_work: self.skips_work && self.has_pipefail,
            retried_status: self.retried_status.filter(|_| self.has_pipefail),
            ..self
        }
    }
}

/// If a part is a loop that begins only after one particular failure of the part before it, returns that status.
fn status_retried_by(script: &Outline<'_>, part: &AndOr<'_>) -> Option<u8> {
    let status = Condition::of_loop(script, part.tokens)?.repeating_status()?;
    let is_retried = status != 0 && script.begins_by_reading_status(part.tokens);
    is_retried.then_some(status)
}

/// Returns whether a pipeline ends in a test, which asks a question about the whole of it. But
/// `grep -v NOISE >FILE` is there for its output.
fn ends_in_question(script: &Outline<'_>, pipeline: &Pipeline<'_>) -> bool {
    pipeline.commands.last().is_some_and(|last| {
        matches!(script.steps_in(last.tokens), [only] if only.kind == Kind::Test
            && !(only.is_one_of(GREPS) && writes_file(last.tokens)))
    })
}

/// Returns whether a pipeline ends in a step with `>FILE`, and so is there for its output. A log has `>>`.
fn ends_by_replacing_file(pipeline: &Pipeline<'_>) -> bool {
    let replaces_file = |pair: &[ShellToken]| writes_file(pair) && !pair[0].text.ends_with(">>");
    pipeline.commands.last().is_some_and(|last| {
        matches!(last.kind, CommandKind::Simple) && last.tokens.windows(2).any(replaces_file)
    })
}

/// Returns whether `set +e` is in force for the last of these parts of a list.
pub(super) fn follows_set_plus_e(script: &Outline<'_>, parts: &[AndOr<'_>]) -> bool {
    let mut is_off = false;
    for (at, part) in parts.iter().enumerate() {
        let steps = script.steps_in(part.tokens);
        let is_subshell = part.pipelines.len() == 1 && part.tokens[0].is_control();
        if is_reserved(&part.tokens[0], "set") {
            is_off = errexit_after(&steps[0]).map_or(is_off, |is_on| !is_on);
        } else if at + 1 < parts.len() && !is_subshell {
            // A `set -e` within an `if` may not run, so it cannot end an earlier `set +e`.
            is_off |= steps.iter().rev().find_map(errexit_after) == Some(false);
        }
    }
    is_off
}

/// Returns whether `-e` is on after a step, if that sets it.
fn errexit_after(step: &Step<'_>) -> Option<bool> {
    if !step.is_one_of("set") {
        return None;
    }

    let mut is_on = None;
    let mut sign = None;
    for word in step.arguments().take_while(|word| *word != "--") {
        if word.starts_with(['-', '+']) {
            sign = Some(word.starts_with('-'));
        }
        if word == "errexit" || (word.starts_with(['-', '+']) && word.contains('e')) {
            is_on = sign;
        }
    }
    is_on
}

/// Returns whether `pipefail` is on after a part that begins with a `set` of that option.
fn pipefail_after(script: &Outline<'_>, part: &AndOr<'_>) -> Option<bool> {
    let set = script.steps_in(part.tokens).first()?;
    if !is_reserved(&part.tokens[0], "set") {
        return None;
    }
    let pair = set.tokens.windows(2).rfind(|it| it[1].text == "pipefail")?;
    Some(pair[0].text.starts_with('-'))
}
