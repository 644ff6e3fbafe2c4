//! Follows the status of each step through a script, and through the shells that it starts. A
//! working step whose status is lost gets a wrapper, or else is recorded as a gap.

use std::ops::Range;

use super::fate::{self, Fate, Flow, Gap};
use super::notes::{ObservedStep, Retry};
use super::outline::{Outline, Step};
use super::work::{self, Kind, PREREQUISITES};
use super::wrapper::{self, LOOP_BEGINS, StepShell};
use crate::script::dispatchers::has_dispatcher;
use crate::script::inline_script::InlineScript;
use crate::script::shell::{self, ShellToken, TokenKind, mentions_any, reads_status};
use crate::script::steps::{parse_shell_call, parse_steps, without_redirections};
use crate::script::syntax::{
    self, AndOr, Command, CommandKind, Pipeline, Section, SectionKind, is_reserved, span_of,
};

/// How many shells may enclose a step that is looked at.
const SHELLS_MAX: usize = 3;

/// What the verdict has to know about a run.
pub(crate) struct Setting<'a> {
    pub is_minutely: bool,
    /// The statuses of `--success-exit`.
    pub accepted: &'a [u8],
    /// The value of `SHELL`, which `flock -c` starts.
    pub login_shell: &'a str,
    /// Gets the word that names a shell.
    pub is_dash: &'a dyn Fn(&str) -> bool,
}

pub(super) struct Search<'a> {
    setting: &'a Setting<'a>,
    /// A step's position is the number in its notes.
    pub steps: Vec<ObservedStep>,
    pub gaps: Vec<Gap>,
    loops: usize,
}

/// Where a command stands. This much also holds within a shell that it starts.
#[derive(Clone, Copy, Default)]
struct Scope {
    shells: usize,
    is_observed: bool,
    is_beside_real_work: bool,
    /// Whether the script could end a process in the background, which a wrapper would shield.
    has_job_control: bool,
    /// Whether a final `grep` or the like explains why `--success-exit` has a 1.
    ends_in_filter: bool,
    may_set_login_shell: bool,
    is_in_background: bool,
    is_in_loop: bool,
    /// Whether a loop starts it in the background.
    is_concurrent: bool,
    retry: Option<Retry>,
}

/// Where a command stands within its own script.
#[derive(Clone, Copy)]
struct Place<'t> {
    scope: Scope,
    flow: Flow<'t>,
    /// Whether nothing can run after it, so that the shell may replace itself with it.
    is_last: bool,
    /// The innermost subshell that has it.
    subshell: Option<&'t [ShellToken]>,
    /// Whether that subshell runs only this command.
    has_own_shell: bool,
    guards_work: bool,
}

impl<'a> Search<'a> {
    pub(super) fn new(setting: &'a Setting<'a>) -> Self {
        Self {
            setting,
            steps: Vec::new(),
            gaps: Vec::new(),
            loops: 0,
        }
    }

    /// Returns the position of the job's script among its words, and the script with its wrappers.
    pub(super) fn visit_job(
        &mut self,
        words: &[ShellToken],
        is_observed: bool,
    ) -> Option<(usize, String)> {
        let scope = Scope {
            is_observed,
            may_set_login_shell: words.iter().any(|word| word.text.contains("SHELL=")),
            ..Scope::default()
        };
        self.visit_shell(words, scope, &|_| true)
    }

    /// Looks into the script that a command gives to a shell, if it does. `is_exact` says whether a
    /// word reaches the shell as it has been read.
    fn visit_shell(
        &mut self,
        words: &[ShellToken],
        mut scope: Scope,
        is_exact: &dyn Fn(&ShellToken) -> bool,
    ) -> Option<(usize, String)> {
        scope.shells += 1;
        if scope.shells > SHELLS_MAX {
            return None;
        }

        let login_shell = Some(self.setting.login_shell).filter(|_| !scope.may_set_login_shell);
        if let Some(inline) = InlineScript::find_behind_launchers(words, login_shell) {
            scope.is_observed &= is_exact(&words[inline.position]);
            return Some((inline.position, self.visit_script(&inline, scope)?));
        }

        // Behind sudo or in zsh, for example, a script is read only for the sake of the warnings.
        let call = parse_shell_call(words)?;
        scope.is_observed = false;
        self.visit_script(&InlineScript::from_call(&call), scope);
        None
    }

    /// Returns the script with its wrappers, if it needs any.
    fn visit_script(&mut self, inline: &InlineScript<'_>, mut scope: Scope) -> Option<String> {
        let rough_tokens = shell::tokenize(inline.text)?;
        if has_dispatcher(&parse_steps(&rough_tokens), self.setting.is_minutely) {
            return None;
        }

        let tokens = inline.tokens(self.setting.is_dash).unwrap_or_default();
        let list = syntax::parse(&tokens).unwrap_or_default();
        let outline = Outline::new(&list, scope.is_beside_real_work);
        let Some(outline) = outline.filter(|_| !list.is_empty()) else {
            self.gaps.extend(rough_tokens.iter().filter_map(gap_after));
            return None;
        };

        scope.is_observed &= !could_notice_wrappers(&tokens, &outline);
        scope.is_beside_real_work = outline.has_real_work;
        scope.has_job_control |= has_job_control(&tokens, &outline);
        scope.ends_in_filter |= outline.programs().last().is_some_and(work::is_filter);
        let has_errexit = inline.has_errexit || outline.sets_option(&['e'], &["errexit"]);

        let mut visit = ScriptVisit {
            search: self,
            inline,
            tokens: &tokens,
            outline: &outline,
            has_errexit,
            edits: Vec::new(),
        };
        let flow = Flow {
            fate: Fate::End,
            on_exit: Fate::End,
            has_errexit,
            has_pipefail: inline.has_pipefail,
            ending: None,
        };
        let place = Place {
            scope,
            flow,
            is_last: true,
            subshell: None,
            has_own_shell: false,
            guards_work: false,
        };
        visit.visit_list(&list, place);
        visit.edited_script()
    }
}

/// Returns how an operator may hide a failure, for a script of which no more is known.
fn gap_after(token: &ShellToken) -> Option<Gap> {
    match &*token.text {
        _ if !token.is_control() => None,
        "&" => Some(Gap::Background),
        "|" | "|&" => Some(Gap::Pipe),
        ";" | "||" => Some(Gap::LaterCommand),
        _ => None,
    }
}

/// Returns whether a script uses something that a wrapper changes: the number of its shells, its
/// children, or the shell's record of the last command.
fn could_notice_wrappers(tokens: &[ShellToken], script: &Outline<'_>) -> bool {
    let notices = |step: &Step<'_>| {
        let has = |words: &[&str]| step.arguments().any(|word| words.contains(&word));
        let traps_commands = step.is_one_of("trap") && has(&["DEBUG", "ERR"]);
        let is_watchdog =
            step.background.is_some() && step.is_one_of("pkill") && has(&["$$", "-P$$"]);
        // Matomo does nothing if ps shows its command line too often.
        let counts_processes = has(&["core:archive"]);
        let runs_pipes_in_place = has(&["lastpipe"]);
        traps_commands || is_watchdog || counts_processes || runs_pipes_in_place
    };
    script.steps.iter().any(notices) || mentions_any(tokens, &["$_", "${_}"])
}

fn has_job_control(tokens: &[ShellToken], script: &Outline<'_>) -> bool {
    let kills_with_xargs = script
        .programs()
        .any(|it| it.is_one_of("xargs") && it.words.iter().any(|word| word.file_name() == "kill"));
    script.starts_one_of("trap jobs kill pkill killall")
        || kills_with_xargs
        || mentions_any(tokens, &["$!", "${!}", "(jobs", "`jobs"])
}

/// The search within one script.
struct ScriptVisit<'v, 'a, 't> {
    search: &'v mut Search<'a>,
    inline: &'v InlineScript<'v>,
    tokens: &'t [ShellToken],
    outline: &'v Outline<'t>,
    /// Whether `-e` may be on anywhere in it.
    has_errexit: bool,
    /// The new texts of some spans, in the order of the script.
    edits: Vec<(Range<usize>, String)>,
}

impl<'t> ScriptVisit<'_, '_, 't> {
    fn edited_script(self) -> Option<String> {
        if self.edits.is_empty() {
            return None;
        }

        let mut script = self.inline.text.to_owned();
        for (span, text) in self.edits.into_iter().rev() {
            script.replace_range(span, &text);
        }
        Some(script)
    }

    fn visit_list(&mut self, list: &[AndOr<'t>], outer: Place<'t>) {
        for (at, and_or) in list.iter().enumerate() {
            let mut place = Place {
                flow: outer.flow.of_part(self.outline, list, at),
                is_last: outer.is_last && at + 1 == list.len(),
                has_own_shell: false,
                ..outer
            };

            if and_or.is_in_background {
                let is_helper =
                    place.scope.has_job_control || self.outline.serves_foreground(and_or.tokens);
                place.scope.is_observed &= !is_helper;
                place.scope.is_in_background = true;
                place.scope.is_concurrent |= place.scope.is_in_loop;
                place.is_last = false;
                place.subshell = Some(and_or.tokens);
                place.has_own_shell = and_or.pipelines.len() == 1;
            }
            self.visit_and_or(and_or, place);
        }
    }

    fn visit_and_or(&mut self, and_or: &AndOr<'t>, outer: Place<'t>) {
        for (at, pipeline) in and_or.pipelines.iter().enumerate() {
            let later = &and_or.pipelines[at + 1..];
            let place = Place {
                flow: outer.flow.of_pipeline(self.outline, and_or, at),
                is_last: outer.is_last && later.is_empty(),
                guards_work: fate::guards_work(self.outline, later),
                ..outer
            };
            if place.flow.fate != Fate::Waived {
                self.visit_pipeline(pipeline, place);
            }
        }
    }

    fn visit_pipeline(&mut self, pipeline: &Pipeline<'t>, outer: Place<'t>) {
        if let [only] = &pipeline.commands[..] {
            return self.visit_command(only, outer);
        }

        for (at, command) in pipeline.commands.iter().enumerate() {
            let readers = &pipeline.commands[at + 1..];
            let flow = match readers {
                [] => outer.flow,
                _ => outer.flow.before_pipe(),
            };
            let mut place = Place {
                flow: flow.in_subshell(),
                is_last: false,
                subshell: Some(command.tokens),
                has_own_shell: true,
                ..outer
            };
            place.scope.is_observed &= !readers.iter().any(|it| self.may_stop_reading(it));
            self.visit_command(command, place);
        }
    }

    fn may_stop_reading(&self, reader: &Command<'_>) -> bool {
        let steps = self.outline.steps_in(reader.tokens);
        let first = steps.iter().flat_map(|step| &step.programs).next();
        first.is_some_and(work::may_stop_reading)
    }

    fn visit_command(&mut self, command: &Command<'t>, mut place: Place<'t>) {
        match &command.kind {
            CommandKind::Simple => {
                let outline = self.outline;
                self.visit_step(&outline.steps_in(command.tokens)[0], place);
            }
            CommandKind::Group(list) => {
                if command.tokens[0].is_control() {
                    place.flow = place.flow.in_subshell();
                    place.subshell = Some(command.tokens);
                }
                self.visit_list(list, place);
            }
            CommandKind::Compound(sections) if is_loop(sections) => {
                self.visit_loop(command.tokens, sections, place);
            }
            CommandKind::Compound(sections) => self.visit_sections(sections, place),
        }
    }

    fn visit_loop(&mut self, tokens: &[ShellToken], sections: &[Section<'t>], outer: Place<'t>) {
        let loop_number = self.search.loops;
        self.search.loops += 1;
        let is_retry = sections.iter().any(has_own_break);

        let mut place = outer;
        place.is_last = false;
        place.scope.is_in_loop = true;
        place.scope.retry = is_retry.then_some(Retry {
            loop_number,
            is_concurrent: outer.scope.is_concurrent,
        });
        // Only the status of the last round gets out.
        if !is_retry || !outer.flow.fate.is_dealt_with() {
            place.flow.fate = outer.flow.fate.behind(Gap::LaterCommand);
        }

        let first_edit = self.edits.len();
        self.visit_sections(sections, place);

        // Without a note, the success of a later run of the loop would pass for another try.
        let is_repeated = is_retry && outer.scope.is_in_loop && self.edits.len() > first_edit;
        let first_step = self.outline.steps_in(tokens).first();
        let first_step_end = first_step.map_or(0, |step| span_of(step.tokens).end);
        let beginning = &tokens[..tokens.partition_point(|it| it.span.start < first_step_end)];
        if is_repeated && !reads_status(beginning) {
            let Range { start, end } = span_of(tokens);
            let before = format!("{{ {}; ", wrapper::note(loop_number, LOOP_BEGINS));
            self.edits.insert(first_edit, (start..start, before));
            self.edits.push((end..end, "; }".to_owned()));
        }
    }

    fn visit_sections(&mut self, sections: &[Section<'t>], outer: Place<'t>) {
        for section in sections {
            let mut place = outer;
            if section.kind == SectionKind::Condition {
                place.flow.fate = Fate::Condition;
                place.flow.has_errexit = false;
                place.is_last = false;
            }
            self.visit_list(&syntax::parse(section.tokens).unwrap_or_default(), place);
        }
    }

    fn visit_step(&mut self, step: &Step<'t>, place: Place<'t>) {
        let source = self.inline.text;
        let words = without_redirections(step.tokens);
        let is_exact = |word: &ShellToken| shell::is_constant(&source[word.span.clone()]);
        let inner = self.search.visit_shell(&words, place.scope, &is_exact);
        let inner = inner.map(|(at, script)| (words[at].span.clone(), shell::quoted(&script)));

        let span = span_of(step.tokens);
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
        let is_excused = |&status: &u8| {
            let is_accepted = self.search.setting.accepted.contains(&status);
            last.is_some_and(|program| work::is_harmless(program, status))
                || (is_accepted && may_be_accepted(step, place, status))
        };

        ObservedStep {
            name: step.name(),
            excused: (0..=u8::MAX).filter(is_excused).collect(),
            retry: place.scope.retry,
        }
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
            Fate::Condition | Fate::Handled | Fate::Waived => false,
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
            && wrapper::has_movable_redirections(step.tokens)
            && self.can_wrap(step, place)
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

fn is_loop(sections: &[Section<'_>]) -> bool {
    sections.iter().any(|it| it.kind == SectionKind::LoopBody)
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
