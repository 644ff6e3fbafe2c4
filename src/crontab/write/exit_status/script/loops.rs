//! Loops, which have the status of their last round.

use super::super::cause::{Cause, Obstacle};
use super::super::conditions::has_only_requests;
use super::super::dry_run::Rounds;
use super::super::exit::decides_status;
use super::super::loop_list::{ShellOptions, unchecked_program};
use super::super::main_program::{
    main_pipeline, position_of_reported_job, position_of_work, reads_status,
};
use super::super::names::{name_of, name_of_work};
use super::super::settled::{
    errexit_stops_at, exits, has_assignment_for_failure, ignores_all_failures,
    leaves_after_success, sets_status_itself,
};
use super::super::variables::saves_status;
use super::{Position, Script};
use crate::crontab::judge::roles::{Role, reports};
use crate::crontab::read::shell::{self, ShellToken};
use crate::crontab::read::steps::{ShellStep, all_steps, is_among};
use crate::crontab::read::syntax::{AndOr, Command, span_of};

/// The variable that keeps the status of a failed round.
const VARIABLE: &str = "loop_status";

pub(super) fn is_loop(command: &Command<'_>) -> bool {
    is_among("for until while", &command.tokens[0].text)
}

impl Script<'_, '_> {
    pub(super) fn walk_loop(&mut self, command: &Command<'_>, body: &[AndOr<'_>]) {
        let script = all_steps(&shell::tokens(self.text).unwrap_or_default());
        let request = || {
            position_of_reported_job(body)
                .filter(|at| body[*at].role() == Role::Ping && has_only_requests(&script))
        };
        let Some(main) = position_of_work(body).or_else(request) else {
            return;
        };
        let (job, name) = (&body[main], name_of_work(&body[main]));
        let later = self.rest_of_shell(command.tokens);
        let round = &body[main..];
        if leaves_after_success(job) {
            // As in `…; done; exit 1`, or a loop that only waits for something before the job.
            let is_not_the_end = |step: &ShellStep| decides_status(step) || !reports(step);
            if all_steps(&later).iter().any(is_not_the_end) {
                return self.without_entry(|script| script.work(&job.parts(), Position::Within));
            }
            self.without_entry(|script| script.list(body, Position::Within));
        } else if notes_failure(round) && !round.iter().any(exits) {
            // As in `…; done; exit $failed` and `…; done; [ -z "$failed" ]`.
            if !self.failure_counts(main_pipeline(job), Rounds::All) {
                // The loop itself always succeeds, so advice to keep its status would hide the failure for good.
                self.context.cause = None;
                self.found(Cause::LostVariable { job: name });
                self.give_up(Obstacle::TooIntricate);
            } else if !self.failure_counts(main_pipeline(job), Rounds::First) {
                // As in `do failed=0; JOB || failed=1; done`.
                self.found(Cause::Loop { job: name });
                self.give_up(Obstacle::TooIntricate);
            }
            self.without_entry(|script| script.work(&job.parts(), Position::Within));
        } else if self.settles_each_round(round) {
            self.without_entry(|script| script.list(body, Position::Within));
        } else if self.failure_counts(main_pipeline(job), Rounds::First) {
            // As in `JOB; s=$?; [ $s = 0 ] && break; done; exit $s`.
            self.without_entry(|script| script.work(&job.parts(), Position::Within));
        } else if round.len() == 1 && self.can_keep_failed_round(job) {
            self.work(&job.parts(), Position::Within);
            self.found(Cause::Loop { job: name });
            self.keep_failed_round(command, job);
        } else {
            self.without_entry(|script| script.list(body, Position::Within));
            self.found(Cause::Loop { job: name });
            self.give_up(Obstacle::TooIntricate);
        }
        self.note_program_behind_list(command);
    }

    /// Returns whether a `round`, which begins with the job, says by itself what a failure is to mean.
    fn settles_each_round(&self, round: &[AndOr<'_>]) -> bool {
        errexit_stops_at(&round[0])
            // Without an `exit`, the next round replaces the status that this one has kept.
            || (round.iter().any(exits) && sets_status_itself(round, self.commands))
            || round.last().is_some_and(ignores_all_failures)
    }

    fn can_keep_failed_round(&self, job: &AndOr<'_>) -> bool {
        let parts = job.parts();
        let has_inner_loop = job.tokens.iter().any(|token| token.text == "done");
        parts.pings.is_empty()
            && parts.handlers.is_empty()
            && job.ampersand.is_none()
            && !has_inner_loop
            && !self.has_errexit
            && !self.text.contains(VARIABLE)
    }

    /// Turns `LOOP; do JOB; done` into `{ v=0; LOOP; do JOB || v=$?; done && (exit $v); }`. In braces, that is still
    /// one command for a pipe or an `&&` around it, and the loop keeps its variables.
    fn keep_failed_round(&mut self, command: &Command<'_>, job: &AndOr<'_>) {
        let parts = job.parts();
        let (whole, end) = (span_of(command.tokens), span_of(job.tokens).end);
        self.edits.insert(whole.start, format!("{{ {VARIABLE}=0; "));
        self.edits.insert(end, format!(" || {VARIABLE}=$?"));
        // A test before the job may fail in a good round.
        if parts.preparation.iter().any(|it| it.has_test()) {
            self.edits.insert(span_of(parts.work[0].tokens).start, "{ ");
            self.edits.insert(end, "; }");
        }
        // The loop itself fails if it cannot open its files.
        self.edits
            .insert(whole.end, format!(" && (exit ${VARIABLE}); }}"));
    }

    fn note_program_behind_list(&mut self, command: &Command<'_>) {
        let before = shell::tokens(&self.text[..span_of(command.tokens).start]).unwrap_or_default();
        let options = ShellOptions {
            has_errexit: self.has_errexit,
            has_pipefail: self.has_pipefail,
        };
        if let Some(step) = unchecked_program(command.tokens, &before, options) {
            let program = name_of(Some(&step));
            self.context.program_behind_list.get_or_insert(program);
        }
    }
}

/// Returns whether a list that begins with the job records its failure in a variable, in a way that a later
/// round does not undo. `JOB || failed=1` and `JOB; sum=$((sum + $?))` do, and `JOB; s=$?` does not.
fn notes_failure(list: &[AndOr<'_>]) -> bool {
    let is_lasting = |word: &ShellToken| word.is_assignment() && !saves_status(word);
    let notes_status = |next: &AndOr<'_>| reads_status(next) && next.tokens.iter().any(is_lasting);
    has_assignment_for_failure(&list[0]) || list.get(1).is_some_and(notes_status)
}
