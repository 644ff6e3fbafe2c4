//! The steps by which `--install` gets from the old crontab to the new one.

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
use crate::commands::local::programs::can_send_mail;
use crate::config::ConfigError;
use crate::crontab::{
    self, Addition, AlertOffer, Answers, ConvertOptions, CronHost as _, Draft, ExpectedJob,
    KeyDoubt, LineNote, Mode,
};
use crate::crontab::{Placement, Proposal, Table};
use crate::output::text::list_first_names;
use crate::records::Conversion;

/// The stored answer of a user who wants no preferred host.
const DECLINED: &str = "";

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

        let new_lines: Vec<usize> = proposals
            .iter()
            .filter(|proposal| proposal.request_for_comment().is_none())
            .filter(|proposal| proposal.is_new && proposal.placement == Placement::OneHost)
            .map(|proposal| proposal.line)
            .collect();
        if !new_lines.is_empty() {
            self.dialogue.explain_restarts();
        }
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
        let requests = proposals.iter().filter_map(Proposal::request_for_comment);
        requests
            .zip(&draft.postponed_lines)
            .map(|(request, line)| {
                let line = Addition::shifted_line(*line, additions);
                self.input
                    .describe(&LineNote::new(line, request.to_owned()))
            })
            .collect()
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
        for proposal in proposals.iter_mut().filter(|proposal| !proposal.is_routine) {
            let job = proposal.checksum;
            if proposal.is_open
                && let Some(adopted) = replies.adopted
            {
                if adopted.one_host.contains(&job) {
                    proposal.apply_answer(true);
                    continue;
                }
                if adopted.every_host.contains(&job) {
                    proposal.apply_answer(false);
                    left_by_adoption.push(proposal.line);
                    continue;
                }
            }

            if !proposal.is_answered {
                self.dialogue.review_proposal(proposal)?;
            }
            if proposal.is_open {
                let given = &mut replies.given;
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

    /// Returns the lines of the draft that get `--keep-output`.
    fn choose_lines_for_keep_output(
        &self,
        Candidate { draft, inspection }: &Candidate,
        new_lines: &[usize],
        replies: &mut Replies<'_>,
    ) -> Result<Vec<usize>, Error> {
        let lines = self.lines_eligible_for_option(draft, new_lines, |index, job| {
            // A dispatcher only starts other jobs, so its exit status does not show whether they failed.
            let has_output = !job.is_dispatcher && !job.redirects_output;
            inspection.may_keep_output.contains(&index) && !job.keeps_output && has_output
        })?;

        let is_wanted = match replies.adopted {
            // Version 0.2.3 stored no answer. Treat that as "no", so that both hosts get the same
            // crontab.
            Some(adopted) => adopted.keep_output == Some(true),
            None if lines.is_empty() => false,
            None => {
                let ask = || self.dialogue.wants_to_keep_output();
                replies.adopt_or_ask(|conversion| &mut conversion.keep_output, ask)?
            }
        };
        Ok(if is_wanted { lines } else { Vec::new() })
    }

    /// Returns the draft's lines for which to offer an option: the lines of new jobs that `suits`
    /// accepts. `suits` gets each job's index. `new_lines` are numbered as in the old crontab.
    fn lines_eligible_for_option(
        &self,
        draft: &Draft,
        new_lines: &[usize],
        suits: impl Fn(usize, &ExpectedJob<'_>) -> bool,
    ) -> Result<Vec<usize>, Error> {
        if !self.dialogue.asks {
            return Ok(Vec::new());
        }

        let is_new = |line: &usize| new_lines.contains(&draft.original_line(*line));
        self.with_jobs(&draft.text, |jobs| {
            let mut lines = Vec::new();
            for (index, job) in jobs.iter().enumerate() {
                if job.lines.iter().all(is_new) && suits(index, job) {
                    lines.extend(&job.lines);
                }
            }
            Ok(lines)
        })
    }

    /// Returns this host's earlier conversion, or else the latest conversion that shares a job with
    /// this crontab.
    fn related_earlier_conversion(
        &self,
        inspection: &Inspection,
        proposals: &[Proposal],
    ) -> Conversion {
        if let Some(own) = inspection.conversions.get(self.machine.name())
            && self.table.has_locked_job()
        {
            return own.clone();
        }

        inspection
            .conversions
            .values()
            .filter(|other| {
                proposals
                    .iter()
                    .any(|job| other.one_host.contains(&job.checksum))
            })
            .max_by_key(|other| other.at)
            .cloned()
            .unwrap_or_default()
    }

    /// Offers the lines for a preferred host and for alerts. A user who has declined one is not
    /// asked again when adding more jobs.
    fn offer_additions(
        &self,
        converted: &Table<'_>,
        inspection: &Inspection,
        earlier: &Conversion,
        replies: &mut Replies<'_>,
    ) -> Result<Vec<Addition>, Error> {
        let mut additions = Vec::new();
        let own_name = self.machine.name();
        let is_further_job = self.table.has_locked_job();

        let has_declined = is_further_job && earlier.prefer.as_deref() == Some(DECLINED);
        if !has_declined
            && !inspection.has_preference
            && converted.preference_line(own_name).is_some()
        {
            let suggested = match earlier.prefer.as_deref() {
                None | Some(DECLINED) => own_name,
                Some(host) => host,
            };
            let host = replies.adopt_or_ask(
                |conversion| &mut conversion.prefer,
                || self.ask_for_preferred_host(suggested),
            )?;
            if host != DECLINED
                && let Some(line) = converted.preference_line(&host)
            {
                additions.push(line);
            }
        }

        let has_declined_alerts = is_further_job && earlier.alert == Some(false);
        if has_declined_alerts {
            return Ok(additions);
        }
        match converted.alert_offer() {
            Some(AlertOffer::Line {
                addition,
                sole_recipient,
            }) => {
                if let Some(recipient) = sole_recipient {
                    self.dialogue.explain_sole_recipient(&recipient);
                }
                let ask = || self.dialogue.wants_alerts(can_send_mail());
                if replies.adopt_or_ask(|conversion| &mut conversion.alert, ask)? {
                    additions.push(addition);
                }
            }
            Some(AlertOffer::WouldReachNobody { why }) => self.dialogue.explain_missing_alert(why),
            None => {}
        }
        Ok(additions)
    }

    /// Returns the answer as it is stored: the host, or [`DECLINED`].
    fn ask_for_preferred_host(&self, host: &str) -> Result<String, Error> {
        if self.dialogue.wants_preferred_host(host)? {
            Ok(host.to_owned())
        } else {
            Ok(DECLINED.to_owned())
        }
    }

    /// Asks about the keys that are in doubt. Returns the answers, and the crontab that has them.
    fn resolve_key_doubts(
        &self,
        proposals: &[Proposal],
        options: &ConvertOptions<'_>,
        proposed: &Candidate,
    ) -> Result<(Answers, Candidate), Error> {
        let mut answers = Answers::from_proposals(proposals);
        let placed = self.build_candidate(&answers, options, Some(proposed))?;

        let Candidate { draft, inspection } = &placed;
        self.with_jobs(&draft.text, |jobs| {
            for (index, key_doubt) in &inspection.key_doubts {
                let job = &jobs[*index];
                let lines: Vec<_> = job
                    .lines
                    .iter()
                    .map(|line| draft.original_line(*line))
                    .collect();
                let job_proposals: Vec<_> = proposals
                    .iter()
                    .filter(|proposal| lines.contains(&proposal.line))
                    .collect();
                if let Some(key) = self.resolve_key_doubt(key_doubt, job, &job_proposals)? {
                    for line in lines {
                        answers.set_key(line, &key);
                    }
                }
            }
            Ok(())
        })?;

        // Inspect again: after a change of key, the old key may have no line left.
        let with_final_keys = self.build_candidate(&answers, options, Some(&placed))?;
        Ok((answers, with_final_keys))
    }

    /// Returns the key to write in the job's `# dblock:` comments, if there is an answer to record.
    fn resolve_key_doubt(
        &self,
        key_doubt: &KeyDoubt,
        job: &ExpectedJob<'_>,
        lines: &[&Proposal],
    ) -> Result<Option<String>, Error> {
        let is_clash = *key_doubt == KeyDoubt::Taken;
        // If a comment names the key, the user has already decided whether a twin is the same job.
        let is_answered = lines.iter().any(|line| line.has_named_key);
        if is_answered && !is_clash {
            return Ok(None);
        }

        let own_key = job.key.to_string();
        let other_key = declare::replacement_key(key_doubt, &job.key, self.name);
        // With separate keys no run is skipped, whether or not the jobs are the same. But keep a key
        // that is already in use, because the other hosts use it too.
        let proposes_other_key = is_clash && lines.iter().all(|line| line.is_new);
        let can_change_key = !is_answered && job.is_converted;
        let is_open = can_change_key && (self.dialogue.asks || proposes_other_key);

        let mut clauses = vec![declare::describe_doubt(key_doubt, &job.key)];
        if !is_open {
            clauses.push(declare::remedy_for_doubt(key_doubt, job, self.name));
        } else if is_clash {
            clauses.push(format!(
                "answering 'another' gives this job the key {other_key}, so both entries will \
                 run; if they are really the same job, answer 'same', or it will run twice"
            ));
        } else {
            clauses.push(
                "if they are the same job, this line will use the existing key, and the two \
                 commands must match"
                    .into(),
            );
            clauses.push(
                "if they are different jobs, this line keeps its own key, and both run".into(),
            );
        }
        self.dialogue
            .ignoring_quiet_option()
            .show_line_with_clauses(lines[0].line, &lines[0].text, &clauses);
        if !is_open {
            return Ok(None);
        }

        let same_first = "  Is it the same job, or another one?";
        let key = match key_doubt {
            // No default: a user who presses Enter out of habit would get a job that runs twice.
            KeyDoubt::Twin(_) => Dialogue::choose_without_default(
                same_first,
                [("same", &other_key), ("another", &own_key)],
                &[],
            ),
            KeyDoubt::Taken if proposes_other_key => self.dialogue.choose(
                "  Is it another job, or the same one?",
                [("another", &other_key), ("same", &own_key)],
            ),
            KeyDoubt::Taken => self
                .dialogue
                .choose(same_first, [("same", &own_key), ("another", &other_key)]),
        };
        Ok(Some(key?.clone()))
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

    pub(super) fn declare(&self, plan: &InstallPlan) -> Result<usize, Error> {
        self.with_jobs(&plan.text, |jobs| {
            self.stores.declare(jobs, plan.answers.as_ref())
        })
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
