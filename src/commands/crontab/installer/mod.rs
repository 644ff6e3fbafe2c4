//! The steps by which `--install` gets from the old crontab to the new one.

mod key_doubts;
mod offers;

use std::collections::HashMap;
use std::rc::Rc;

use anyhow::Error;

use super::declare;
use super::dialogue::Dialogue;
use super::input::Input;
use super::inspection::{Inspection, Stores};
use super::machine::Machine;
use super::options::{convert_options, program_path};
use super::plain_jobs;
use crate::cli::CrontabArgs;
use crate::config::ConfigError;
use crate::crontab::{
    self, Addition, Answers, ConvertOptions, CronHost as _, Draft, ExpectedJob, LineNote, Mode,
};
use crate::crontab::{Placement, Proposal, Table};
use crate::output::text::list_first_names;
use crate::records::Conversion;

pub(super) struct Installer<'a> {
    pub args: &'a CrontabArgs,
    pub input: &'a Input<'a>,
    pub table: Table<'a>,
    /// What identifies the crontab on every host.
    pub name: &'a str,
    pub machine: &'a Machine,
    pub stores: Stores<'a>,
    pub dialogue: Dialogue,
}

/// The crontab to install.
#[derive(Default)]
pub(super) struct InstallPlan {
    pub text: String,
    /// The messages to print once the crontab is installed.
    pub remarks: Vec<String>,
    /// The jobs that stay unconverted, each with the comment that it needs.
    pub postponed: Vec<String>,
    /// The answers to store for the other hosts.
    pub answers: Option<Conversion>,
    /// The messages of the declaration that the user has seen in advance.
    shown_moves: Vec<String>,
    pub is_confirmed: bool,
}

/// The converted crontab for the answers so far, and what the stores show about its jobs.
struct Candidate {
    draft: Draft,
    inspection: Rc<Inspection>,
}

/// The answers of one pass through the questions.
struct Replies<'a> {
    /// Stored answers, which are reused without asking.
    adopted: Option<&'a Conversion>,
    given: Conversion,
}

impl Replies<'_> {
    /// Returns the adopted answer to a question, or else asks it.
    fn adopt_or_ask<T: Clone>(
        &mut self,
        field: fn(&mut Conversion) -> &mut Option<T>,
        ask: impl FnOnce() -> Result<T, Error>,
    ) -> Result<T, Error> {
        if let Some(adopted) = self.adopted
            && let Some(answer) = field(&mut adopted.clone()).take()
        {
            return Ok(answer);
        }

        let answer = ask()?;
        *field(&mut self.given) = Some(answer.clone());
        Ok(answer)
    }
}

impl Installer<'_> {
    pub(super) fn wrap_jobs(&self) -> Result<InstallPlan, Error> {
        // Warnings are fatal here. For example, a misspelt comment was probably meant to keep a job
        // from being converted.
        if let Some(warning) = self.table.warnings.first() {
            return Err(self.input.error_for(warning).into());
        }

        let program = program_path()?;
        let options = convert_options(self.args, &program, Mode::Install)?;
        let proposals = crontab::propose(&self.table, &options, self.machine)
            .map_err(|note| self.input.error_for(&note))?;

        // Inspect the stores first, so that nobody answers questions for a crontab that cannot be
        // installed.
        let proposed =
            self.build_candidate(&Answers::from_proposals(&proposals), &options, None)?;
        for store in &proposed.inspection.stores {
            self.dialogue.say(store);
        }

        let earlier = self.conversion_to_adopt(&proposed.inspection);
        if let Some(earlier) = earlier
            && self.dialogue.asks
        {
            let host = &earlier.host;
            self.dialogue.say(&format!(
                "this crontab was already converted on {host}, so dblock proposes the same changes"
            ));
            let plan = self.ask_and_plan(proposals.clone(), options, &proposed, Some(earlier))?;

            let question = format!("Install it the same way as on {host}?");
            let unlocks_a_job = self.table.has_job_to_unlock();
            if self.dialogue.wants_to_install(&question, unlocks_a_job)? {
                return Ok(InstallPlan {
                    is_confirmed: true,
                    ..plan
                });
            }
        }

        if proposals.iter().any(|proposal| proposal.is_new) {
            self.dialogue.print_introduction();
        }

        match earlier {
            Some(earlier) if !self.dialogue.asks => {
                self.plan_with_placements_of(earlier, proposals, options, &proposed)
            }
            _ => self.ask_and_plan(proposals, options, &proposed, None),
        }
    }

    /// Returns the plan for `--yes` if a person has already said where each of these jobs runs. A job
    /// that is locked on one host and not on another would run twice. The other answers add options
    /// and entries, which `--yes` has never done.
    fn plan_with_placements_of(
        &self,
        earlier: &Conversion,
        proposals: Vec<Proposal>,
        options: ConvertOptions<'_>,
        proposed: &Candidate,
    ) -> Result<InstallPlan, Error> {
        self.dialogue.blank_line();
        self.dialogue.say(&format!(
            "dblock is reusing the answers given on {} about which jobs run on only one host; to \
             answer the questions again, leave out --yes",
            earlier.host
        ));

        let placements = Conversion {
            one_host: earlier.one_host.clone(),
            every_host: earlier.every_host.clone(),
            ..Conversion::default()
        };
        let mut plan = self.ask_and_plan(proposals, options, proposed, Some(&placements))?;

        // The result may lack options that this host had before, but its answers still hold.
        if earlier.host == self.machine.name()
            && let Some(outdated) = &mut plan.answers
        {
            *outdated = Conversion {
                after: outdated.after,
                ..earlier.clone()
            };
        }
        Ok(plan)
    }

    /// Returns the latest answers for exactly these jobs. For different jobs, an answer such as
    /// "keep the output" might be wrong. A person who converts the same jobs again on one host
    /// wants to be asked again.
    fn conversion_to_adopt<'s>(&self, inspection: &'s Inspection) -> Option<&'s Conversion> {
        let jobs = Some(self.table.checksum_of_jobs());
        inspection
            .conversions
            .values()
            .filter(|conversion| {
                let is_asked_again = self.dialogue.asks && conversion.host == self.machine.name();
                conversion.before == jobs && !is_asked_again
            })
            .max_by_key(|conversion| conversion.at)
    }

    /// Returns what to store about this host's conversion, if there is anything new.
    fn conversion_to_store(
        &self,
        replies: Replies<'_>,
        text: &str,
        inspection: &Inspection,
    ) -> Result<Option<Conversion>, Error> {
        let host = self.machine.name().to_owned();
        let after = self.parse_table(text)?.checksum_of_jobs();

        let has_own_answers = self.dialogue.asks
            && replies.adopted.is_none()
            && replies.given != Conversion::default();
        if has_own_answers {
            let before = Some(self.table.checksum_of_jobs());
            return Ok(Some(Conversion {
                host,
                before,
                after,
                ..replies.given
            }));
        }

        let is_outdated = inspection
            .conversions
            .get(&host)
            .is_some_and(|stored| stored.after != after);
        if !is_outdated {
            return Ok(None);
        }
        Ok(Some(Conversion {
            host,
            after,
            ..Conversion::default()
        }))
    }

    /// Goes through the questions, and shows the result.
    fn ask_and_plan(
        &self,
        mut proposals: Vec<Proposal>,
        options: ConvertOptions<'_>,
        proposed: &Candidate,
        adopted: Option<&Conversion>,
    ) -> Result<InstallPlan, Error> {
        let mut replies = Replies {
            adopted,
            given: Conversion::default(),
        };
        self.decide_placements(&mut proposals, &mut replies)?;
        let (answers, with_final_keys) = self.resolve_key_doubts(&proposals, &options, proposed)?;
        let inspection = &with_final_keys.inspection;

        let newly_locked: Vec<_> = proposals
            .iter()
            .filter(|proposal| proposal.request_for_comment().is_none())
            .filter(|proposal| proposal.is_new && proposal.placement == Placement::OneHost)
            .collect();
        if newly_locked.iter().any(|proposal| !proposal.is_dispatcher) {
            self.dialogue.explain_restarts();
        }
        if newly_locked.len() > 1 {
            self.dialogue.explain_that_jobs_may_part();
        }
        let new_lines: Vec<usize> = newly_locked.iter().map(|proposal| proposal.line).collect();
        let keep_output_lines =
            &self.choose_lines_for_keep_output(&with_final_keys, &new_lines, &mut replies)?;
        let options = ConvertOptions {
            keep_output_lines,
            ..options
        };

        let draft = self.draft(&answers, &options)?;
        let converted = self.parse_table(&draft.text)?;
        let additions = if self.dialogue.asks && !new_lines.is_empty() {
            let earlier = self.related_earlier_conversion(inspection, &proposals);
            self.offer_additions(&converted, inspection, &earlier, &mut replies)?
        } else {
            Vec::new()
        };

        self.show_changes(&draft, &converted, &additions);
        self.warn_of_mistakes(&draft, &proposals)?;

        let text = converted.text_with_additions(&additions);
        let shown_moves = self.show_moves(&text)?;

        let mut remarks: Vec<_> = inspection.remarks.iter().cloned().collect();
        let mut named_keys = inspection.removed_keys.clone();
        for key in crontab::abandoned_keys(&self.table, &converted) {
            if named_keys.insert(key.clone()) {
                remarks.push(declare::describe_abandoned_key(&key));
            }
        }
        let undeclarable = crontab::notes_on_undeclarable_jobs(&self.parse_table(&text)?);
        remarks.extend(undeclarable.iter().map(|note| self.input.describe(note)));

        Ok(InstallPlan {
            answers: self.conversion_to_store(replies, &text, inspection)?,
            text,
            remarks,
            postponed: self.describe_postponed_jobs(&proposals, &draft, &additions),
            shown_moves,
            is_confirmed: false,
        })
    }

    /// The user will edit the new crontab, so the messages have its line numbers.
    fn describe_postponed_jobs(
        &self,
        proposals: &[Proposal],
        draft: &Draft,
        additions: &[Addition],
    ) -> Vec<String> {
        let describe = |proposal: &Proposal| {
            let request = proposal.request_for_comment()?;
            let mut lines = draft.postponed_lines.iter().copied();
            let line = lines.find(|line| draft.original_line(*line) == proposal.line)?;
            let note = LineNote::new(Addition::shifted_line(line, additions), request.to_owned());
            Some(self.input.describe(&note))
        };
        proposals.iter().filter_map(describe).collect()
    }

    fn show_changes(&self, draft: &Draft, converted: &Table<'_>, additions: &[Addition]) {
        for change in crontab::changed_lines(&self.table, converted) {
            self.dialogue.show_change(&change);
        }

        for line in &draft.annotated_skips {
            self.dialogue.blank_line();
            self.dialogue.say(&format!(
                "if you removed the entry below the '# dblock: skip' on line {line}, the skip \
                 would apply to the next job; to prevent that, dblock will add a comment that \
                 ties the skip to its entry"
            ));
        }

        for addition in additions {
            self.dialogue.show_addition(addition);
        }
    }

    /// Shows the last and the next due time of each `--at-most-once` job that gets new times, while
    /// the user can still decline. Returns those messages.
    fn show_moves(&self, text: &str) -> Result<Vec<String>, Error> {
        if self.args.yes {
            return Ok(Vec::new());
        }

        let moves = self.with_jobs(text, |jobs| self.stores.preview_moves(jobs))?;
        for message in &moves {
            self.dialogue.blank_line();
            self.dialogue.say(message);
        }
        Ok(moves)
    }

    /// Shows the jobs that are not routine, and lets the user decide about them.
    fn decide_placements(
        &self,
        proposals: &mut [Proposal],
        replies: &mut Replies<'_>,
    ) -> Result<(), Error> {
        if self.dialogue.asks && replies.adopted.is_none() {
            plain_jobs::ask_about_all_at_once(self.dialogue, proposals)?;
        }

        let mut left_by_adoption = Vec::new();
        let mut placements = HashMap::new();
        for proposal in proposals.iter_mut().filter(|proposal| !proposal.is_routine) {
            if proposal.is_open
                && let Some(adopted) = replies.adopted
                && let Some(runs_on_one_host) =
                    proposal.stored_answer(&adopted.one_host, &adopted.every_host)
            {
                proposal.apply_answer(runs_on_one_host);
                if !runs_on_one_host {
                    left_by_adoption.push(proposal.line);
                }
                continue;
            }

            if let Some(line) = proposal.repeats_line
                && let Some(&placement) = placements.get(&line)
            {
                proposal.placement = placement;
            } else if !proposal.is_answered {
                self.dialogue.review_proposal(proposal)?;
            }
            placements.insert(proposal.line, proposal.placement);

            if proposal.is_open {
                let given = &mut replies.given;
                let job = proposal.checksum;
                match proposal.placement {
                    Placement::OneHost => given.one_host.push(job),
                    Placement::EveryHost | Placement::Unchanged => given.every_host.push(job),
                    Placement::Undecided => {}
                }
            }
        }

        match &left_by_adoption[..] {
            [] => {}
            [line] => self.dialogue.say(&format!(
                "the job on line {line} keeps running on every host"
            )),
            lines => self.dialogue.say(&format!(
                "the jobs on lines {} keep running on every host",
                list_first_names(lines)
            )),
        }
        Ok(())
    }

    /// Shows the errors and advice of `--check`, and which jobs no longer exclude each other. These
    /// warnings do not stop the installation.
    fn warn_of_mistakes(&self, draft: &Draft, proposals: &[Proposal]) -> Result<(), Error> {
        let table = self.parse_table(&draft.text)?;
        let mut notes = crontab::find_mistakes(&table, self.machine);
        notes.extend(crontab::check_refused_lines(&table, self.machine));
        for note in &mut notes {
            note.line = draft.original_line(note.line);
        }
        if draft.text != self.input.text {
            notes.extend(crontab::check_shared_flocks(&table, |line| {
                draft.original_line(line)
            }));
        }

        if !notes.is_empty() {
            self.dialogue.blank_line();
        }
        for note in &notes {
            self.dialogue
                .say(&format!("warning: {}", self.input.describe(note)));
        }

        let mut all_advice = crontab::collect_advice(&table, self.machine);
        for advice in &mut all_advice {
            advice.note.line = draft.original_line(advice.note.line);
        }
        all_advice.extend(crontab::remarks_on_proposed_lines(
            &self.table,
            proposals,
            self.machine,
        ));
        for advice in all_advice {
            let warning = format!("warning: {}", self.input.describe(&advice.note));
            self.dialogue.advise(&warning, advice.entry.as_deref());
        }
        Ok(())
    }

    /// Returns the crontab without dblock.
    pub(super) fn unwrap_jobs(&self) -> Result<InstallPlan, Error> {
        let edit = crontab::undo(&self.table).map_err(|note| self.input.error_for(&note))?;
        for note in &edit.notes {
            self.dialogue.say(&self.input.describe(note));
        }

        let mut remarks = Vec::new();
        if edit.text != self.input.text {
            let remark = "the store still expects these jobs to run; run 'dblock retire KEY' for \
                each key that is no longer used on any host";
            remarks.push(remark.to_owned());
        }
        Ok(InstallPlan {
            text: edit.text,
            remarks,
            ..InstallPlan::default()
        })
    }

    /// Declares the jobs, and returns the messages for the user.
    pub(super) fn declare(&self, plan: &InstallPlan) -> Result<Vec<String>, Error> {
        let mut messages = self.with_jobs(&plan.text, |jobs| {
            self.stores.declare(jobs, plan.answers.as_ref())
        })?;
        messages.retain(|message| !plan.shown_moves.contains(message));
        Ok(messages)
    }

    /// Converts the crontab and inspects its stores. Reuses the `earlier` inspection if the text is
    /// equal.
    fn build_candidate(
        &self,
        answers: &Answers,
        options: &ConvertOptions<'_>,
        earlier: Option<&Candidate>,
    ) -> Result<Candidate, Error> {
        let draft = self.draft(answers, options)?;
        let inspection = match earlier {
            Some(earlier) if earlier.draft.text == draft.text => Rc::clone(&earlier.inspection),
            _ => Rc::new(self.with_jobs(&draft.text, |jobs| self.stores.inspect(jobs))?),
        };
        Ok(Candidate { draft, inspection })
    }

    fn draft(&self, answers: &Answers, options: &ConvertOptions<'_>) -> Result<Draft, Error> {
        let draft = answers
            .apply(&self.table, options, self.machine)
            .map_err(|note| self.input.error_for(&note))?;

        let converted = self.parse_table(&draft.text)?;
        self.input.check_generated_keys(&self.table, &converted)?;
        Ok(draft)
    }

    fn parse_table<'text>(&self, text: &'text str) -> Result<Table<'text>, ConfigError> {
        Table::read(text, Some(self.table.format), self.machine)
            .map_err(|note| self.input.error_for(&note))
    }

    /// Calls `task` with the scheduled jobs of a converted text.
    fn with_jobs<T>(
        &self,
        text: &str,
        task: impl FnOnce(&[ExpectedJob<'_>]) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let table = self.parse_table(text)?;
        let jobs = crontab::expected_jobs(&table).map_err(|note| self.input.error_for(&note))?;
        task(&jobs)
    }
}
