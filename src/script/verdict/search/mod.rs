//! Follows the status of each step through a script, and through the shells that it starts.

mod step;

use std::ops::Range;

use super::branches;
use super::fate::{self, Fate, Flow, Gap};
use super::loops::{self, Condition, is_loop};
use super::notes::{ObservedStep, Retry};
use super::outline::{Outline, Step};
use super::work;
use super::wrapper::{self, LOOP_BEGINS};
use crate::script::dispatchers::has_dispatcher;
use crate::script::inline_script::InlineScript;
use crate::script::lines::skip_continuations;
use crate::script::obstacle::Obstacle;
use crate::script::shell::{self, ShellToken, mentions_any};
use crate::script::steps::{parse_shell_call, parse_steps};
use crate::script::syntax::{
    self, AndOr, Command, CommandKind, Pipeline, Section, SectionKind, span_of,
};

/// How many shells may enclose a step that is looked at.
const SHELLS_MAX: usize = 3;

/// What the verdict has to know about a run.
pub(crate) struct Setting<'a> {
    pub is_minutely: bool,
    /// Whether the job has `--shared` and `--every`, so that a dispatcher is a step like any other.
    pub may_overlap: bool,
    /// Whether a step in the background may outlive dblock. Its wrapper would then write to whichever
    /// process has dblock's id by that time.
    pub leaves_leftovers: bool,
    /// Whether the job has `--once` or `--once-per`, so that each caller repeats it until it succeeds.
    pub runs_once: bool,
    /// The statuses of `--success-exit`.
    pub accepted: &'a [u8],
    /// The value of `SHELL`, which `flock -c` starts.
    pub login_shell: &'a str,
    /// Gets the word that names a shell.
    pub is_dash: &'a dyn Fn(&str) -> bool,
}

/// A part of a job in which a failure may go unnoticed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum BlindSpot {
    Script(Obstacle),
    /// A script that the job's script gives to another shell.
    InnerScript(Obstacle),
    AfterSetPlusE,
    /// Work in the background, under `--leftovers leave`.
    Leftover,
}

pub(super) struct Search<'a> {
    setting: &'a Setting<'a>,
    /// A step's position is the number in its notes.
    pub steps: Vec<ObservedStep>,
    pub gaps: Vec<Gap>,
    pub blind_spots: Vec<BlindSpot>,
    loops: usize,
}

/// Where a command stands. This much also holds within a shell that it starts.
#[derive(Clone, Copy, Default)]
struct Scope {
    shells: usize,
    is_observed: bool,
    is_beside_real_work: bool,
    /// People write such scripts with more deliberate tolerance than a line of a crontab.
    has_several_lines: bool,
    /// Whether the script could end a process in the background, which a wrapper would shield.
    has_job_control: bool,
    /// Whether a final `grep` or the like explains why `--success-exit` has a 1.
    ends_in_filter: bool,
    may_set_login_shell: bool,
    /// Whether a pipe or `&` hides its status, and no later command does so first.
    is_detached: bool,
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
            blind_spots: Vec::new(),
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
        let login_shell = Some(self.setting.login_shell).filter(|_| !scope.may_set_login_shell);
        if let Some(inline) = InlineScript::find_behind_launchers(words, login_shell) {
            if !is_exact(&words[inline.position]) {
                self.stop_observing(&mut scope, Obstacle::ExpandedByOuterShell);
            }
            return Some((inline.position, self.visit_script(&inline, scope)?));
        }

        // Behind sudo or in zsh, for example, a script is read only for the sake of the warnings.
        let call = parse_shell_call(words)?;
        self.stop_observing(&mut scope, Obstacle::UnknownShell);
        self.visit_script(&InlineScript::from_call(&call), scope);
        None
    }

    fn stop_observing(&mut self, scope: &mut Scope, obstacle: Obstacle) {
        let spot = match scope.shells {
            1 => BlindSpot::Script(obstacle),
            _ => BlindSpot::InnerScript(obstacle),
        };
        self.note_blind_spot(*scope, spot);
        scope.is_observed = false;
    }

    fn note_blind_spot(&mut self, scope: Scope, spot: BlindSpot) {
        if scope.is_observed && !self.blind_spots.contains(&spot) {
            self.blind_spots.push(spot);
        }
    }

    /// Returns the script with its wrappers, if it needs any.
    fn visit_script(&mut self, inline: &InlineScript<'_>, mut scope: Scope) -> Option<String> {
        if scope.shells > SHELLS_MAX {
            self.stop_observing(&mut scope, Obstacle::TooManyShells);
            return None;
        }

        let tokens = inline.tokens(self.setting.is_dash);
        let rough_tokens = match &tokens {
            Ok(tokens) if inline.has_several_lines() => tokens,
            _ => &shell::tokenize(inline.text).unwrap_or_default(),
        };
        if !self.setting.may_overlap
            && has_dispatcher(&parse_steps(rough_tokens), self.setting.is_minutely)
        {
            self.stop_observing(&mut scope, Obstacle::Dispatcher);
            return None;
        }

        let visited = match &tokens {
            Ok(tokens) => self.visit_tokens(inline, tokens, scope),
            Err(obstacle) => Err(*obstacle),
        };
        visited.unwrap_or_else(|obstacle| {
            self.gaps.extend(rough_tokens.iter().filter_map(gap_after));
            self.stop_observing(&mut scope, obstacle);
            None
        })
    }

    fn visit_tokens(
        &mut self,
        inline: &InlineScript<'_>,
        tokens: &[ShellToken],
        mut scope: Scope,
    ) -> Result<Option<String>, Obstacle> {
        if tokens.is_empty() {
            return Ok(None);
        }
        let list = syntax::parse_or_explain(tokens)?;
        let outline = Outline::new(&list, scope.is_beside_real_work)?;

        if let Some(obstacle) = find_way_to_notice_wrappers(inline, tokens, &outline) {
            self.stop_observing(&mut scope, obstacle);
        }
        scope.has_several_lines |= inline.has_several_lines();
        scope.is_beside_real_work = outline.has_real_work;
        scope.has_job_control |= has_job_control(tokens, &outline);
        scope.ends_in_filter |= outline.programs().last().is_some_and(work::is_filter);
        let has_errexit = inline.has_errexit || outline.sets_option(&['e'], &["errexit"]);

        let mut visit = ScriptVisit {
            search: self,
            inline,
            tokens,
            list: &list,
            outline: &outline,
            has_errexit,
            edits: Vec::new(),
        };
        let flow = Flow {
            fate: Fate::End,
            on_exit: Fate::End,
            has_errexit,
            has_pipefail: inline.has_pipefail,
            is_lenient: scope.has_several_lines,
            skips_work: false,
            ending: None,
            retried_status: None,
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
        Ok(visit.edited_script())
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

/// Finds something that a wrapper changes: the number of a script's shells, its children, or the
/// shell's record of the last command.
fn find_way_to_notice_wrappers(
    inline: &InlineScript<'_>,
    tokens: &[ShellToken],
    script: &Outline<'_>,
) -> Option<Obstacle> {
    if mentions_any(tokens, &["$_", "${_}"]) {
        return Some(Obstacle::LastArgument);
    }

    // These two affect only the lines that the shell has not read yet.
    if inline.has_several_lines() && script.starts_one_of("alias") {
        return Some(Obstacle::Alias);
    }
    if inline.has_several_lines() && script.sets_option(&['v'], &["verbose"]) {
        return Some(Obstacle::Verbose);
    }
    script.steps.iter().find_map(obstacle_in_step)
}

fn obstacle_in_step(step: &Step<'_>) -> Option<Obstacle> {
    let has = |words: &[&str]| step.arguments().any(|word| words.contains(&word));
    if step.is_one_of("trap") && has(&["DEBUG", "ERR"]) {
        Some(Obstacle::CommandTrap)
    } else if step.background.is_some() && step.is_one_of("pkill") && has(&["$$", "-P$$"]) {
        Some(Obstacle::KillsChildren)
    } else if has(&["core:archive"]) {
        // Matomo does nothing if ps shows its command line too often.
        Some(Obstacle::CountsProcesses)
    } else if has(&["lastpipe"]) {
        Some(Obstacle::LastPipe)
    } else {
        None
    }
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
    list: &'v [AndOr<'t>],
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
        for (span, mut text) in self.edits.into_iter().rev() {
            // A span includes the blanks after a backslash-newline, and `}#` begins no comment.
            if script[span.end..].starts_with('#') {
                text.push(' ');
            }
            script.replace_range(span, &text);
        }
        Some(script)
    }

    fn visit_list(&mut self, list: &[AndOr<'t>], outer: Place<'t>) {
        for (at, and_or) in list.iter().enumerate() {
            if outer.scope.has_several_lines && fate::follows_set_plus_e(self.outline, &list[..=at])
            {
                (self.search).note_blind_spot(outer.scope, BlindSpot::AfterSetPlusE);
                continue;
            }

            let mut place = Place {
                flow: outer.flow.of_part(self.outline, list, at),
                is_last: outer.is_last && at + 1 == list.len(),
                has_own_shell: false,
                ..outer
            };

            // In `{ createdb app; import; } | tee log`, the pipe hides only the status of the import.
            place.scope.is_detached &= at + 1 == list.len() || outer.flow.has_errexit;

            if and_or.is_in_background {
                let is_helper =
                    place.scope.has_job_control || self.outline.serves_foreground(and_or.tokens);
                place.scope.is_observed &= !is_helper;
                if self.search.setting.leaves_leftovers {
                    self.leave_unobserved(and_or, &mut place.scope);
                }
                place.scope.is_in_background = true;
                place.scope.is_detached = true;
                place.scope.is_concurrent |= place.scope.is_in_loop;
                place.is_last = false;
                place.subshell = Some(and_or.tokens);
                place.has_own_shell = and_or.pipelines.len() == 1;
            }
            let first_edit = self.edits.len();
            self.visit_and_or(and_or, place);

            // In `a | b &`, bash runs no EXIT trap of a wrapper, but in `{ a | b; } &` it does.
            let is_bare_pipe = matches!(&and_or.pipelines[..], [only] if only.commands.len() > 1);
            if and_or.is_in_background && is_bare_pipe {
                self.enclose_if_edited(and_or.tokens, first_edit, "");
            }
        }
    }

    /// Keeps all wrappers out of a part that may outlive dblock.
    fn leave_unobserved(&mut self, part: &AndOr<'_>, scope: &mut Scope) {
        if self.outline.has_work(self.outline.steps_in(part.tokens)) {
            self.search.note_blind_spot(*scope, BlindSpot::Leftover);
        }
        scope.is_observed = false;
    }

    /// Puts a part into braces, after an `opening` command, if it has any edits from `first_edit` on.
    fn enclose_if_edited(&mut self, part: &[ShellToken], first_edit: usize, opening: &str) {
        if self.edits.len() > first_edit {
            let Range { start, end } = self.span_to_wrap(part);
            self.edits
                .insert(first_edit, (start..start, format!("{{ {opening}")));
            self.edits.push((end..end, "; }".to_owned()));
        }
    }

    /// Returns the span of a part, with any backslash-newline after it. bash takes the line number of
    /// a lone word from the token that follows, so a wrapper's `;` has to be on that token's line.
    fn span_to_wrap(&self, part: &[ShellToken]) -> Range<usize> {
        let Range { start, end } = span_of(part);
        start..skip_continuations(self.inline.text, end)
    }

    fn visit_and_or(&mut self, and_or: &AndOr<'t>, outer: Place<'t>) {
        for (at, pipeline) in and_or.pipelines.iter().enumerate() {
            let later = &and_or.pipelines[at + 1..];
            let place = Place {
                flow: outer.flow.of_pipeline(self.outline, and_or, at),
                is_last: outer.is_last && later.is_empty(),
                guards_work: branches::guards_work(self.outline, later),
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
            place.scope.is_detached |= !readers.is_empty();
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
            CommandKind::Compound(sections) => {
                for section in sections {
                    self.visit_section(section, place);
                }
            }
        }
    }

    fn visit_loop(&mut self, tokens: &[ShellToken], sections: &[Section<'t>], outer: Place<'t>) {
        let loop_number = self.search.loops;
        self.search.loops += 1;
        let is_retry = loops::is_retry(self.outline, tokens, sections);
        let retry = Retry {
            loop_number,
            is_concurrent: outer.scope.is_concurrent,
        };

        let mut place = outer;
        place.is_last = false;
        place.scope.is_in_loop = true;
        // Only the status of the last round gets out.
        place.flow.retried_status = None;
        if !is_retry || !outer.flow.fate.is_dealt_with() {
            place.flow.fate = outer.flow.fate.behind(Gap::LaterCommand);
        }

        let first_edit = self.edits.len();
        let mut notes_tries = false;
        for section in sections {
            let mut place = place;
            let mut is_tried_again = is_retry;
            if section.kind == SectionKind::Condition
                && let Some(condition) = Condition::of_loop(self.outline, tokens)
            {
                if condition.ends_at_first_failure() {
                    continue;
                }
                // Even on several lines, the loop's own test of `$?` does not deal with the last failure.
                place.flow.is_lenient &= !condition.tests_status();
                is_tried_again |= condition.waits_for_success();
            }

            place.scope.retry = is_tried_again.then_some(retry);
            let edit_count = self.edits.len();
            self.visit_section(section, place);
            notes_tries |= is_tried_again && self.edits.len() > edit_count;
        }

        // Without a note, the success of a later run of the loop would pass for another try.
        let is_repeated = notes_tries && outer.scope.is_in_loop;
        if is_repeated && let Some(note) = self.note_of_beginning(tokens, retry) {
            self.enclose_if_edited(tokens, first_edit, &(note + "; "));
        }
    }

    /// Returns the command with which a loop notes that it begins, if it can have one.
    fn note_of_beginning(&self, tokens: &[ShellToken], retry: Retry) -> Option<String> {
        if !self.outline.begins_by_reading_status(tokens) {
            return Some(wrapper::note(retry.loop_number, LOOP_BEGINS));
        }

        // `while [ $? -ne 0 ]` may need no try, which among mixed notes looks as if it had given up.
        if retry.is_concurrent || mentions_any(tokens, &["PIPESTATUS"]) {
            return None;
        }
        Some(wrapper::note_keeping_status(retry.loop_number, LOOP_BEGINS))
    }

    fn visit_section(&mut self, section: &Section<'t>, mut place: Place<'t>) {
        if section.kind == SectionKind::Condition {
            place.flow.fate = Fate::Condition;
            place.flow.has_errexit = false;
            place.flow.skips_work = false;
            place.is_last = false;
        }
        self.visit_list(&syntax::parse(section.tokens).unwrap_or_default(), place);
    }
}
