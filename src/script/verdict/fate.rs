//! Where the status of a failed command goes: to the script's end, to a branch that deals with it,
//! or nowhere.

use super::outline::{Outline, Step};
use super::work::Kind;
use crate::script::requests::is_file;
use crate::script::shell::{ShellToken, mentions_any, reads_status};
use crate::script::syntax::{AndOr, Pipeline, is_reserved, span_of};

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
            Self::Condition | Self::Handled | Self::Fallback | Self::Waived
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
    /// The last part of the script, if it can see a variable that is set here.
    pub ending: Option<&'t [ShellToken]>,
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
            return self.in_subshell();
        } else if let Some(next) = list.get(at + 1) {
            self.has_pipefail |= mentions_any(next.tokens, &["PIPESTATUS"]);
            self.fate = self.fate_before(script, next);
        }
        self
    }

    fn fate_before(self, script: &Outline<'_>, next: &AndOr<'_>) -> Fate {
        let is_ending = self.ending.map(span_of) == Some(span_of(next.tokens));
        let begins_with_status = next
            .tokens
            .split(ShellToken::is_control)
            .find(|words| !words.is_empty())
            .is_some_and(reads_status);
        let is_tested = is_ending && begins_with_status && is_judgement(script, next.tokens);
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
        only_tests || (uses_variable && (is_exit || is_judgement(script, ending)))
    }

    /// Returns the flow around the pipeline at this position.
    pub(super) fn of_pipeline(self, script: &Outline<'_>, and_or: &AndOr<'_>, at: usize) -> Self {
        let pipeline = &and_or.pipelines[at];
        let later = &and_or.pipelines[at + 1..];
        let mut fate = self.fate_of_pipeline(script, pipeline, later);

        let last_command = pipeline.commands.last().map(|last| last.tokens);
        let ends_in_test = matches!(
            last_command.map(|tokens| script.steps_in(tokens)),
            Some([only]) if only.kind == Kind::Test
        );
        if ends_in_test && (!later.is_empty() || fate.is_dealt_with()) {
            fate = Fate::Waived;
        }

        let has_errexit = self.has_errexit && later.is_empty() && !fate.is_dealt_with();
        let ends_script = matches!(self.on_exit, Fate::End | Fate::ProbablyEnd);
        if has_errexit && ends_script && matches!(fate, Fate::Lost(_)) {
            fate = Fate::ProbablyEnd;
        }
        Self {
            fate,
            has_errexit,
            ..self
        }
    }

    fn fate_of_pipeline(
        self,
        script: &Outline<'_>,
        pipeline: &Pipeline<'_>,
        later: &[Pipeline<'_>],
    ) -> Fate {
        let (on_success, branch) = split_at_branch(later);
        let decides_exit = on_success.iter().any(|it| ends_in(script, it, "exit"));
        let is_condition = pipeline.is_negated() || self.fate == Fate::Condition;
        match branch {
            _ if self.fate == Fate::Waived => Fate::Waived,
            Some(branch) if is_waiver(script.steps_in(branch.tokens)) => Fate::Waived,
            _ if is_condition => Fate::Condition,
            None if self.fate == Fate::End => Fate::End,
            _ if decides_exit => Fate::Condition,
            None => self.fate,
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
        Self { fate, ..self }
    }
}

/// Returns whether `&&` or `|| exit` makes work depend on a step, given the pipelines after it.
pub(super) fn guards_work(script: &Outline<'_>, later: &[Pipeline<'_>]) -> bool {
    let (on_success, branch) = split_at_branch(later);
    let precedes_work = on_success
        .iter()
        .any(|pipeline| script.has_work(script.steps_in(pipeline.tokens)));
    let exits_before_work = branch.is_some_and(|branch| {
        ends_in(script, branch, "exit") && script.has_work(script.steps_after(branch.tokens))
    });
    precedes_work || exits_before_work
}

/// Returns the pipelines that a failure skips, and the one that it starts.
fn split_at_branch<'a, 't>(
    later: &'a [Pipeline<'t>],
) -> (&'a [Pipeline<'t>], Option<&'a Pipeline<'t>>) {
    let skipped = later.iter().take_while(|it| !it.runs_on_failure).count();
    (&later[..skipped], later.get(skipped))
}

fn ends_in(script: &Outline<'_>, pipeline: &Pipeline<'_>, name: &str) -> bool {
    // In `if …; then exit; fi`, the last step may not run.
    let is_certain = !is_reserved(&pipeline.tokens[0], "case for if until while");
    let last = script.steps_in(pipeline.tokens).last();
    is_certain && last.is_some_and(|last| last.is_one_of(name))
}

fn is_waiver(steps: &[Step<'_>]) -> bool {
    matches!(steps, [only] if only.is_one_of("true :") || is_exit_0(only))
}

fn ends_in_waiver(script: &Outline<'_>, list: &[AndOr<'_>]) -> bool {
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

fn fails(step: &Step<'_>) -> bool {
    step.is_one_of("exit false") && !is_exit_0(step)
}

fn is_remedy(step: &Step<'_>) -> bool {
    step.kind == Kind::Work && !fails(step)
}

/// Returns whether a part begins with a test, and does more with the answer than send a message.
fn is_judgement(script: &Outline<'_>, part: &[ShellToken]) -> bool {
    let steps = script.steps_in(part);
    let begins_with_test =
        is_reserved(&part[0], "case") || steps.first().is_some_and(|it| it.kind == Kind::Test);
    let ends_in_test = steps
        .last()
        .is_some_and(|last| last.kind == Kind::Test || last.is_one_of("exit false true :"));
    begins_with_test && (ends_in_test || steps.iter().any(is_remedy))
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
