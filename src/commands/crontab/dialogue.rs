//! What `--install` shows and asks.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};

use anyhow::Error;

use crate::config::ConfigError;
use crate::crontab::{Addition, ChangedLine, Placement, Proposal};
use crate::masking;
use crate::output::{self, Console};

/// How far the text about a job is indented.
const INDENT: usize = 2;

#[derive(Clone, Copy)]
pub(super) struct Dialogue {
    pub console: Console,
    /// Whether a person answers. Otherwise every proposal is accepted.
    pub asks: bool,
}

/// An answer, which the user may abbreviate, and its value.
type Choice<T> = (&'static str, T);

impl Dialogue {
    /// Returns whether to print paragraphs for a person rather than lines for a log.
    fn is_on_screen(self) -> bool {
        self.asks || (io::stderr().is_terminal() && !self.console.quiet)
    }

    /// Returns the dialogue for something that `--quiet` must not hide.
    pub(super) fn ignoring_quiet_option(mut self) -> Self {
        self.console.quiet = false;
        self
    }

    /// Says something that is not about one job.
    pub(super) fn say(self, clause: &str) {
        if self.is_on_screen() {
            output::print_paragraph(&to_sentence(clause), 0);
        } else {
            self.console.notice(&clause);
        }
    }

    /// Begins a new subject.
    pub(super) fn blank_line(self) {
        if self.is_on_screen() {
            output::print_to_stderr("\n");
        }
    }

    /// Shows a line, and some clauses about it.
    pub(super) fn show_line_with_clauses(self, line: usize, text: &str, clauses: &[String]) {
        let heading = format!("line {line}: {}", masking::without_passwords(text));
        self.show(&heading, clauses);
    }

    /// Shows a heading, and the clauses below it.
    fn show(self, heading: &str, clauses: &[String]) {
        if self.is_on_screen() {
            self.blank_line();
            output::print_paragraph(heading, 0);
            if !clauses.is_empty() {
                let sentences: Vec<_> = clauses.iter().map(|clause| to_sentence(clause)).collect();
                output::print_paragraph(&sentences.join(" "), INDENT);
            }
        } else if clauses.is_empty() {
            self.console.notice(&heading);
        } else {
            self.console
                .notice(&format_args!("{heading}: {}", clauses.join("; ")));
        }
    }

    /// Shows a proposal, and changes it if the user wants the opposite.
    pub(super) fn review_proposal(self, proposal: &mut Proposal) -> Result<(), Error> {
        let verdict = match proposal.placement {
            Placement::OneHost => "one host",
            Placement::EveryHost => "every host",
            Placement::Unchanged => "leave it as it is",
            Placement::Undecided => "undecided",
        };
        let mut clauses = proposal.reasons.clone();
        clauses.insert(0, verdict.to_owned());
        self.show_line_with_clauses(proposal.line, &proposal.text, &clauses);
        if let Some(line) = &proposal.line_instead {
            self.show_suggested_line(proposal, &masking::without_passwords(line));
        }

        if proposal.is_open {
            proposal.placement = self.ask_placement(proposal)?;
            proposal.is_answered = self.asks;
        }
        Ok(())
    }

    fn ask_placement(self, proposal: &Proposal) -> Result<Placement, Error> {
        let one = ("one", Placement::OneHost);
        let every = ("every", Placement::EveryHost);
        let leave = ("leave", Placement::Unchanged);
        let (question, choices) = match proposal.placement {
            Placement::Undecided if !self.asks => return Ok(Placement::Undecided),
            Placement::Undecided => {
                return Self::choose_without_default(
                    "  Run it on one host, or on every host?",
                    [one, every],
                    &[("skip", Placement::EveryHost)],
                );
            }
            Placement::OneHost => ("Run it on one host, or on every host?", [one, every]),
            Placement::EveryHost => ("Run it on every host, or on one host?", [every, one]),
            Placement::Unchanged if proposal.line_instead.is_some() => (
                "Leave it unchanged, or run it on one host as shown above?",
                [leave, one],
            ),
            Placement::Unchanged => (
                "Leave it running on every host, or run it on one host?",
                [leave, one],
            ),
        };

        // The introduction uses both words, whichever question follows.
        let unlocked = match proposal.placement {
            Placement::Unchanged => Placement::Unchanged,
            _ => Placement::EveryHost,
        };
        let synonyms = [("every", unlocked), ("skip", unlocked)];
        self.choose_with_synonyms(&format!("  {question}"), choices, &synonyms)
    }

    /// Shows the suggested replacement for a job's line, unwrapped so that it can be copied.
    fn show_suggested_line(self, proposal: &Proposal, line: &str) {
        let mut reminders = Vec::new();
        if proposal.can_be_marked && proposal.placement == Placement::Unchanged {
            reminders.push(
                "if you leave the job unchanged, dblock marks it with the comment '# dblock: \
                 skip'; remove that comment if you later switch to the suggested line",
            );
        }
        if line.contains("***") {
            reminders.push("replace *** with the real password");
        }

        if self.is_on_screen() {
            output::print_to_stderr(&format!("    {}\n", output::sanitize(line)));
            for reminder in reminders {
                output::print_paragraph(&to_sentence(reminder), INDENT);
            }
        } else {
            let number = proposal.line;
            self.console
                .notice(&format_args!("line {number}: use this instead: {line}"));
            for reminder in reminders {
                self.console
                    .notice(&format_args!("line {number}: {reminder}"));
            }
        }
    }

    /// Shows a line as it will be installed.
    pub(super) fn show_change(self, change: &ChangedLine) {
        let text = masking::without_passwords(&change.text);
        let heading = format!("line {} becomes: {text}", change.line);

        if change.follows_comment {
            let remark = "the '# dblock:' comment above this line overrides the line's options; \
                to change an option that is set in the comment, edit the comment";
            self.show(&heading, &[remark.to_owned()]);
        } else {
            self.show(&heading, &[]);
        }
    }

    /// Says what dblock cannot know about a job, before the user decides.
    pub(super) fn print_introduction(self) {
        self.blank_line();
        self.say("a converted job runs on only one host, normally the first one by name");
        self.say("a job that backs up or cleans this host's own files has to run on every host");
        if self.asks {
            self.say("for such a job, answer 'every'; dblock then marks it with '# dblock: skip'");
        } else {
            self.say("put '# dblock: skip' above such a job, and run this command again");
        }
    }

    /// Returns whether all jobs shall prefer a host.
    pub(super) fn wants_preferred_host(self, host: &str) -> Result<bool, Error> {
        self.blank_line();
        self.say(
            "a new job's first runs may go to any host. To keep all jobs on one host from the \
             start, dblock can add a DBLOCK_PREFER line, which you also need on the other hosts",
        );
        self.choose(&format!("Prefer {host}?"), [("yes", true), ("no", false)])
    }

    /// Returns whether the store shall keep the output of jobs that fail.
    pub(super) fn wants_to_keep_output(self) -> Result<bool, Error> {
        self.blank_line();
        self.say(
            "with --keep-output, 'dblock status' shows why a job has failed: the store keeps the \
             last 4 KiB of its output. Everyone who can read the store's history or gets the \
             alerts can then read it. Only the secrets that dblock recognises are masked",
        );
        self.choose(
            "Keep the output of failed jobs?",
            [("yes", true), ("no", false)],
        )
    }

    /// Says which lines get no `--keep-output`, and why.
    pub(super) fn explain_missing_keep_output(self, lines: &BTreeSet<usize>, reason: &str) {
        let numbers: Vec<_> = lines.iter().map(usize::to_string).collect();
        let subject = match &numbers[..] {
            [one] => format!("line {one} gets"),
            several => format!("lines {} get", several.join(", ")),
        };

        self.blank_line();
        self.say(&format!("{subject} no --keep-output: {reason}"));
    }

    /// Returns whether the crontab shall get a line for `dblock alert`.
    pub(super) fn wants_alerts(self, can_send_mail: bool) -> Result<bool, Error> {
        self.blank_line();
        self.say("if you add a 'dblock alert' line, cron mails you when a job fails or is missed");
        if !can_send_mail {
            self.say(
                "but cron cannot send mail yet, because this host has no sendmail. Install a mail \
                 server, or add --command to that line to send the alerts another way; see 'man \
                 dblock-alert'",
            );
        }
        self.choose("Add that line?", [("yes", true), ("no", false)])
    }

    /// Says who would get all alerts, in a crontab whose jobs have several recipients.
    pub(super) fn explain_sole_recipient(self, recipient: &str) {
        self.blank_line();
        self.ignoring_quiet_option().say(&format!(
            "this crontab has several MAILTO settings, but a single 'dblock alert' line sends \
             the alerts for all jobs to {recipient}. To alert the others too, copy that line \
             below their MAILTO, and use --match to choose their jobs; see 'man dblock-alert'"
        ));
    }

    /// Says why the crontab gets no line for `dblock alert`.
    pub(super) fn explain_missing_alert(self, why: &str) {
        self.blank_line();
        self.say(&format!(
            "{why}, so cron sends no mail, and the messages from 'dblock alert' would reach nobody"
        ));
        self.say(
            "to be alerted when a job fails or is missed, add the line '*/5 * * * * dblock \
             alert'. Either put MAILTO=ADDRESS above that line, or use --command to send the \
             alerts another way; see 'man dblock-alert'",
        );
    }

    /// Shows a warning and the suggested crontab entry. The entry is not wrapped, so that it can be copied.
    pub(super) fn advise(self, warning: &str, entry: Option<&str>) {
        self.blank_line();
        match entry {
            None => self.say(warning),
            Some(entry) if self.is_on_screen() => {
                output::print_paragraph(to_sentence(warning).trim_end_matches('.'), 0);
                output::print_to_stderr(&format!("    {}\n", output::sanitize(entry)));
            }
            Some(entry) => self.say(&format!("{warning} {entry}")),
        }
    }

    /// Shows a line that will be added.
    pub(super) fn show_addition(self, addition: &Addition) {
        self.show(
            &format!("new line: {}", masking::without_passwords(&addition.text)),
            &[],
        );
    }

    /// Says when a converted job is started a second time, which never happens under cron.
    pub(super) fn explain_restarts(self) {
        self.blank_line();
        self.say("as under cron, a job that fails is not retried before its next due time");
        self.say(
            "if a job is interrupted, for example because its host dies, dblock restarts it, but \
             only once per due time. To prevent the restart, at the cost of failover, put \
             '# dblock: --at-most-once' above the job, and run --install again",
        );
    }

    /// dblock cannot tell from their lines which jobs depend on each other.
    pub(super) fn explain_that_jobs_may_part(self) {
        self.say(
            "after a failover, these jobs may run on different hosts. If one needs a file from \
             another, add --after with that job's key",
        );
    }

    /// Fails unless the user wants the crontab to be replaced.
    pub(super) fn confirm(self, unlocks_a_job: bool) -> Result<(), Error> {
        if !self.asks || self.wants_to_install("Install the new crontab?", unlocks_a_job)? {
            Ok(())
        } else {
            Err(not_confirmed_error())
        }
    }

    /// Asks for the final confirmation. If a job would lose its lock, the default is "no".
    pub(super) fn wants_to_install(
        self,
        question: &str,
        unlocks_a_job: bool,
    ) -> Result<bool, Error> {
        self.blank_line();
        let mut choices = [("yes", true), ("no", false)];
        if unlocks_a_job {
            self.say(
                "the new crontab removes the lock from at least one job, because that job has a \
                 '# dblock: skip' comment. The job will then run on every host",
            );
            choices.reverse();
        }
        self.choose(question, choices)
    }

    /// Asks until the answer is one of the choices. The first choice is the default, selected by
    /// Enter.
    pub(super) fn choose<T: Copy>(
        self,
        question: &str,
        choices: [Choice<T>; 2],
    ) -> Result<T, Error> {
        self.choose_with_synonyms(question, choices, &[])
    }

    /// Like [`Self::choose`], but also accepts some words that the prompt does not show.
    fn choose_with_synonyms<T: Copy>(
        self,
        question: &str,
        choices: [Choice<T>; 2],
        synonyms: &[Choice<T>],
    ) -> Result<T, Error> {
        let [(proposed, proposed_value), (other, _)] = choices;
        if !self.asks {
            return Ok(proposed_value);
        }

        let prompt = format!("{question} [{}/{other}] ", proposed.to_uppercase());
        let help = format!("  Type {proposed} or {other}, or press Enter for {proposed}: ");
        let accepted = [&choices, synonyms].concat();
        Self::read_choice(&prompt, &help, &accepted, Some(proposed_value))
    }

    /// Asks a question that has no default, so Enter alone is not accepted.
    pub(super) fn choose_without_default<T: Copy>(
        question: &str,
        choices: [Choice<T>; 2],
        synonyms: &[Choice<T>],
    ) -> Result<T, Error> {
        let [(first, _), (second, _)] = choices;
        let prompt = format!("{question} [{first}/{second}] ");
        let help = format!("  There is no default. Type {first} or {second}: ");
        Self::read_choice(&prompt, &help, &[&choices, synonyms].concat(), None)
    }

    fn read_choice<T: Copy>(
        question: &str,
        help: &str,
        choices: &[Choice<T>],
        default: Option<T>,
    ) -> Result<T, Error> {
        Self::read_answer(question, help, |answer| {
            if answer.is_empty() {
                return default;
            }
            choices
                .iter()
                .find(|(word, _)| word.starts_with(answer))
                .map(|(_, value)| *value)
        })
    }

    /// Asks until `understand` accepts the answer, which it gets in lower case.
    pub(super) fn read_answer<T>(
        question: &str,
        help: &str,
        understand: impl Fn(&str) -> Option<T>,
    ) -> Result<T, Error> {
        let mut prompt = question;
        loop {
            let Some(answer) = output::ask(prompt)? else {
                output::print_to_stderr("\n");
                return Err(not_confirmed_error());
            };
            if let Some(understood) = understand(&answer.to_lowercase()) {
                return Ok(understood);
            }
            prompt = help;
        }
    }
}

fn not_confirmed_error() -> Error {
    ConfigError::Usage("you did not confirm the change".into()).into()
}

/// Returns a clause as a sentence.
fn to_sentence(clause: &str) -> String {
    // A full stop would be copied with a command.
    let mut sentence = clause.to_owned();
    if !output::ends_in_command(clause) {
        sentence.push('.');
    }

    // The program's name is always written in lower case.
    let begins_with_name = clause.starts_with("dblock");
    if !begins_with_name && let Some(first_letter) = sentence.get_mut(..1) {
        first_letter.make_ascii_uppercase();
    }
    sentence
}
