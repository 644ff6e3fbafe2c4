//! What the search does with one step: if it is work and its status is lost, it gets a wrapper, or
//! else is recorded as a gap.

use super::{Place, ScriptVisit};
use crate::script::lines::starts_here_document;
use crate::script::shell::{self, ShellToken, TokenKind, reads_status};
use crate::script::steps::without_redirections;
use crate::script::syntax::{AndOr, is_reserved, span_of};
use crate::script::verdict::fate::{Fate, Gap};
use crate::script::verdict::notes::ObservedStep;
use crate::script::verdict::outline::Step;
use crate::script::verdict::work::{self, Kind, PREREQUISITES};
use crate::script::verdict::wrapper::{self, StepShell};

impl<'t> ScriptVisit<'_, '_, 't> {
    pub(super) fn visit_step(&mut self, step: &Step<'t>, place: Place<'t>) {
        let source = self.inline.text;
        let words = without_redirections(step.tokens);
        let is_exact = |word: &ShellToken| {
            let written = &source[word.span.clone()];
            // Quoting the word again would drop a backslash-newline, and so renumber the later lines.
            shell::is_constant(written) && written.matches('\n').eq(word.text.matches('\n'))
        };
        let inner = self.search.visit_shell(&words, place.scope, &is_exact);
        let inner = inner.map(|(at, script)| (words[at].span.clone(), shell::quoted(&script)));

        let span = self.span_to_wrap(step.tokens);
        let mut text = source[span.clone()].to_owned();
        if let Some((script, new)) = &inner {
            text.replace_range(script.start - span.start..script.end - span.start, new);
        }

        let number = self.search.steps.len();
        let observed = self.observed_step(step, place);
        let status_shell = self.shell_for_note_of_status(step, place);
        let notes_redirections =
            self.notes_redirections(step, place, &observed, status_shell.is_some());
        if notes_redirections {
            let texts = step.tokens.iter().map(|token| match &inner {
                Some((script, new)) if *script == token.span => &**new,
                _ => &source[token.span.clone()],
            });
            let texts: Vec<_> = texts.collect();
            text = wrapper::with_notes_of_redirections(step.tokens, &texts, number);
        }
        if let Some(shell) = status_shell {
            text = wrapper::with_note_of_status(&text, number, shell, observed.retry.is_some());
        }

        if notes_redirections || status_shell.is_some() {
            self.search.steps.push(observed);
        }
        if text != source[span.clone()] {
            self.edits.push((span, text));
        }
    }

    fn observed_step(&self, step: &Step<'_>, place: Place<'_>) -> ObservedStep {
        let last = step.programs.last();
        let skips_work = place.flow.skips_work || self.errexit_skips_work(step, place);
        let is_excused = |&status: &u8| {
            let is_accepted = self.search.setting.accepted.contains(&status);
            last.is_some_and(|program| work::is_harmless(program, status, skips_work))
                || place.flow.retried_status == Some(status)
                || (is_accepted && may_be_accepted(step, place, status))
        };

        // If `createdb app` failed the run because the database exists, each caller would repeat the
        // import after it, and the job would never be done.
        let scope = place.scope;
        ObservedStep {
            name: step.name(),
            excused: (0..=u8::MAX).filter(is_excused).collect(),
            retry: scope.retry,
            only_warns: self.search.setting.runs_once
                && scope.has_several_lines
                && !scope.is_detached,
        }
    }

    /// Returns whether `-e` ends a step's subshell before further work. Outside a subshell, the script
    /// itself would fail.
    fn errexit_skips_work(&self, step: &Step<'_>, place: Place<'_>) -> bool {
        let Some(subshell) = place.subshell.filter(|_| place.flow.has_errexit) else {
            return false;
        };

        let end = span_of(subshell).end;
        (self.outline.steps_after(step.tokens).iter())
            .take_while(|later| later.tokens[0].span.start < end)
            .any(|later| self.outline.is_working(later))
    }

    /// Returns how to wrap a step whose failure counts and would not show. If that cannot be done,
    /// it records the gap.
    fn shell_for_note_of_status(&mut self, step: &Step<'_>, place: Place<'_>) -> Option<StepShell> {
        let is_prerequisite = step.is_one_of(PREREQUISITES) && place.guards_work;
        if !self.outline.is_working(step) && !is_prerequisite {
            return None;
        }

        let fate = if replaces_shell(step) {
            place.flow.on_exit
        } else {
            place.flow.fate
        };
        let accepted = self.search.setting.accepted;
        let needs_note = match fate {
            Fate::Lost(_) | Fate::ProbablyEnd => true,
            Fate::End => {
                !place.is_last && accepted.iter().any(|&it| !may_be_accepted(step, place, it))
            }
            Fate::Fallback => {
                self.search.gaps.push(Gap::Fallback);
                false
            }
            Fate::Condition | Fate::Handled | Fate::Asked | Fate::Waived => false,
        };
        if !needs_note {
            return None;
        }

        // Setting a trap resets `$?`.
        let allows_trap = !reads_status(step.tokens);
        let may_end_unnoticed = place.subshell.is_some() && self.has_errexit;
        let has_own_trap = place.subshell.is_some_and(|tokens| {
            let steps = self.outline.steps_in(tokens);
            steps.iter().any(|step| step.is_one_of("trap"))
        });
        let (shell, is_certain) = if place.has_own_shell && allows_trap {
            (StepShell::Own, true)
        } else if may_end_unnoticed && allows_trap && !has_own_trap {
            (StepShell::SharedWithErrexit, true)
        } else {
            (StepShell::Continues, !may_end_unnoticed)
        };

        let can_wrap = self.can_wrap(step, place);
        if let Fate::Lost(gap) = fate
            && !(can_wrap && is_certain)
        {
            self.search.gaps.push(gap);
        }
        can_wrap.then_some(shell)
    }

    /// Returns whether to tell a failed redirection from a status of the step that is no failure.
    fn notes_redirections(
        &self,
        step: &Step<'_>,
        place: Place<'_>,
        observed: &ObservedStep,
        notes_status: bool,
    ) -> bool {
        // A failed redirection gives 1, or 2 in dash.
        let excused = if notes_status {
            &observed.excused
        } else {
            self.search.setting.accepted
        };
        let is_ambiguous = excused.contains(&1) || excused.contains(&2);
        let is_end = place.flow.fate == Fate::End;
        let is_program = step.kind != Kind::Incidental || step.is_one_of("date echo printf");
        let counts = (notes_status || is_end) && is_program && observed.retry.is_none();

        // With these options, a group would fail in another way, or print to another stream. A
        // sourced file may turn on `-e`.
        let has_options = self.has_errexit
            || self.inline.has_nounset_or_xtrace
            || (self.outline).sets_option(&['u', 'x'], &["nounset", "xtrace"])
            || (!is_end && self.outline.starts_one_of(". source"));
        // Only bash is sure not to replace itself with a last command that has a redirection.
        let may_replace_shell = place.is_last && !self.inline.is_bash();

        is_ambiguous
            && counts
            && !has_options
            && !may_replace_shell
            && !is_reserved(&step.tokens[0], "time [[")
            && self.has_self_contained_line(step)
            && wrapper::has_movable_redirections(step.tokens)
            && self.can_wrap(step, place)
    }

    /// Returns whether all that is on a step's line begins and ends there. Only then can its
    /// redirections move to a group: if one of those fails, bash names the last line that it has read.
    fn has_self_contained_line(&self, step: &Step<'_>) -> bool {
        let text = self.inline.text;
        let at = step.tokens[0].span.start;
        let start = text[..at].rfind('\n').map_or(0, |newline| newline + 1);
        let end = text[at..]
            .find('\n')
            .map_or(text.len(), |length| at + length);

        let is_self_contained = |part: &AndOr<'_>| {
            let span = span_of(part.tokens);
            let is_elsewhere = span.end <= start || end <= span.start;
            let is_within = start <= span.start && span.end <= end;
            is_elsewhere || (is_within && !part.tokens.iter().any(starts_here_document))
        };
        !text[..end].ends_with('\\') && self.list.iter().all(is_self_contained)
    }

    fn can_wrap(&self, step: &Step<'_>, place: Place<'_>) -> bool {
        let command = step.tokens;
        // The wrapper would stay in the job's process group, and so keep the lock for a daemon.
        let is_daemon =
            place.scope.is_in_background && command.iter().any(|it| it.file_name() == "setsid");
        // In bash, `time` measures the whole pipeline.
        let times_pipeline = place.has_own_shell
            && is_reserved(&command[0], "time")
            && !(self.search.setting.is_dash)(self.inline.shell);
        // `|&` takes effect after the step's own redirections, but before them in a wrapper.
        let reorders_redirections = self.tokens.iter().any(|it| it.is_operator_in(&["|&"]))
            && command.iter().any(|it| it.kind == TokenKind::Redirection);

        place.scope.is_observed
            && !(replaces_shell(step) || is_daemon || times_pipeline || reorders_redirections)
    }
}

/// Returns whether `--success-exit` applies if a step exits with this status.
fn may_be_accepted(step: &Step<'_>, place: Place<'_>, status: u8) -> bool {
    let has_filter = step.programs.last().is_some_and(work::is_filter);
    let is_meant_for_filter = status == 1 && place.scope.ends_in_filter && !has_filter;
    !step.is_one_of(PREREQUISITES) && !is_meant_for_filter
}

fn replaces_shell(step: &Step<'_>) -> bool {
    let words = without_redirections(step.tokens);
    let program = words.iter().find(|word| !word.is_assignment());
    program.is_some_and(|word| word.text == "exec")
}
