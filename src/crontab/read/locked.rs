//! A line that starts `dblock run`.

use std::time::Duration;

use super::arguments::{RunOption, are_for_dblock, parse_run_options, position_of_dblock};
use super::command::{random_delay, simple_commands};
use super::directives::NamedKeys;
use super::job_line::JobLine;
use super::naming::looks_generated;
use super::tested_days::TestedDays;
use super::times::Times;
use crate::cli;
use crate::crontab::note::LineNote;
use crate::lock::Key;
use crate::schedule::Every;
use crate::script::redirections::is_harmless_on_every_host;
use crate::script::roles::is_preparation;
use crate::script::shell::ShellToken;
use crate::script::steps::{ShellStep, parse_steps};

/// Returns whether a command starts dblock, if only within a script.
pub(in crate::crontab) fn mentions_dblock(job: &JobLine<'_>) -> bool {
    position_of_dblock(&job.tokens).is_some() || job.command.contains("dblock run ")
}

/// Returns whether a command starts `dblock run`, if only within a script.
pub(in crate::crontab) fn calls_dblock_run(job: &JobLine<'_>) -> bool {
    LockedCommand::parse(job).is_some() || job.command.contains("dblock run ")
}

/// Returns the steps of a line that start dblock, with whichever command.
pub(in crate::crontab) fn calls_of_dblock(job: &JobLine<'_>, named: &NamedKeys) -> Vec<ShellStep> {
    let locked = LockedCommand::parse(job);
    let dblock = match &locked {
        // A conversion may have named dblock by a path with another name.
        Some(locked) if locked.is_converted(job, named) => locked.program.file_name(),
        _ => "dblock",
    };

    let mut calls = parse_steps(&job.tokens);
    if let Some(locked) = &locked {
        // The job may be a second dblock.
        calls.extend(parse_steps(locked.command));
    }
    calls.retain(|step| step.program() == dblock && are_for_dblock(&step.words[1..]));
    calls
}

/// The parts of a command that starts `dblock run`.
#[derive(Debug)]
pub(in crate::crontab) struct LockedCommand<'a> {
    /// Commands and launchers before dblock.
    pub before: &'a [ShellToken],
    /// The word that names dblock.
    pub program: &'a ShellToken,
    pub options: Vec<RunOption>,
    /// The words that dblock runs.
    pub command: &'a [ShellToken],
    /// Redirections and further commands.
    pub after: &'a [ShellToken],
}

impl<'a> LockedCommand<'a> {
    pub(in crate::crontab) fn parse(job: &'a JobLine<'_>) -> Option<Self> {
        let (before, rest) = job.tokens.split_at(position_of_dblock(&job.tokens)?);
        let [program, run, rest @ ..] = rest else {
            return None;
        };
        if run.text != "run" {
            return None;
        }

        let (options, mut rest) = parse_run_options(rest).ok()?;
        if rest.first().is_some_and(|token| token.text == "--") {
            rest = &rest[1..];
        }

        let word_count = rest.iter().take_while(|token| token.is_word()).count();
        let (command, after) = rest.split_at(word_count);
        if command.is_empty() {
            return None;
        }

        Some(Self {
            before,
            program,
            options,
            command,
            after,
        })
    }

    pub(in crate::crontab) fn option(&self, name: &str) -> Option<&RunOption> {
        self.options.iter().find(|option| option.name == name)
    }

    pub(in crate::crontab) fn value(&self, name: &str) -> Option<&str> {
        self.option(name)?.value.as_deref()
    }

    /// Returns the keys of its `--after`, or `None` if only the shell can tell what one of them is.
    pub(in crate::crontab) fn leaders(&self) -> Option<Vec<Key>> {
        let options = self.options.iter().filter(|it| it.name == "after");
        options
            .map(|option| {
                let key = option
                    .value
                    .as_ref()
                    .filter(|it| !it.contains(['$', '`']))?;
                Key::new(key).ok()
            })
            .collect()
    }

    /// Returns the shortest time between two due times of its `--every`.
    pub(in crate::crontab) fn period(&self) -> Option<Duration> {
        Some(match cli::parse_every(self.value("every")?).ok()? {
            Every::Calendar(calendar) => calendar.min_period(),
            Every::Interval(interval) => interval,
        })
    }

    /// Returns the words of its job, for comparison.
    pub(in crate::crontab) fn job_words(&self) -> Vec<&'a str> {
        self.command.iter().map(|word| &*word.text).collect()
    }

    /// Returns whether each start of the line reaches dblock.
    pub(super) fn always_reaches_dblock(&self) -> bool {
        const TESTS: [&str; 5] = ["test", "[", "[[", "if", "!"];
        !simple_commands(self.before).any(|command| TESTS.contains(&command[0].file_name()))
    }

    /// Returns what stands before dblock, apart from a random delay.
    fn after_delay(&self) -> &'a [ShellToken] {
        let line_start = [self.before, std::slice::from_ref(self.program)].concat();
        let delay_tokens = random_delay(&line_start).map_or(0, |delay| delay.token_count);
        &self.before[delay_tokens..]
    }

    /// Returns the `TEST` of `TEST && dblock run`, if it is one of the usual date tests.
    pub(in crate::crontab) fn date_test(&self) -> Option<(&'a [ShellToken], TestedDays)> {
        let (operator, test) = self.after_delay().split_last()?;
        if !operator.is_operator_in(&["&&"]) {
            return None;
        }
        Some((test, TestedDays::from_test(test)?))
    }

    /// Returns the `starts` of the line at which its date test lets dblock run, if they are known.
    pub(in crate::crontab) fn times_behind_date_test(
        &self,
        job: &JobLine<'_>,
        starts: &Times,
    ) -> Option<Times> {
        let (_, days) = self.date_test()?;
        starts.on_tested_days(job, days)
    }

    pub(in crate::crontab) fn has_once_option(&self) -> bool {
        self.option("once").is_some() || self.option("once-per").is_some()
    }

    /// Returns whether a failed step of a script fails the run, and not only the script's own status.
    pub(in crate::crontab) fn observes_steps(&self) -> bool {
        self.option("every").is_some() || self.has_once_option()
    }

    /// Returns whether cron alone might run the job more often on one host than dblock does.
    pub(in crate::crontab) fn may_skip_starts(&self, job: &JobLine<'_>) -> bool {
        if self.has_once_option() {
            return true;
        }
        let Some(every) = self.value("every") else {
            return false;
        };

        match Times::from_job(job) {
            Ok(Some(starts)) => {
                let times = self.times_behind_date_test(job, &starts).unwrap_or(starts);
                !times.is_due_at_each_start(every)
            }
            Ok(None) | Err(_) => true,
        }
    }

    /// Returns whether a conversion has written the line.
    pub(in crate::crontab) fn is_converted(
        &self,
        job: &JobLine<'_>,
        named_keys: &NamedKeys,
    ) -> bool {
        let is_ours = |key| looks_generated(key) || named_keys.contains(key);
        let has_our_key = job.directive.is_some() || self.value("key").is_some_and(is_ours);

        // A conversion leaves nothing outside the lock, except for a random delay and a date test.
        let begins_with_dblock = self.after_delay().is_empty() || self.date_test().is_some();
        let locks_everything = begins_with_dblock && self.after.is_empty();

        has_our_key && self.option("every").is_some() && locks_everything
    }

    /// Returns whether a `# dblock: skip` makes the filter take the job out of the lock.
    pub(in crate::crontab) fn is_unwrapped_by_skip(&self, job: &JobLine<'_>) -> bool {
        job.is_skipped() && !job.is_directive_stray && self.is_converted(job, &NamedKeys::new())
    }

    /// Like `is_unwrapped_by_skip`, for `--install`. There a person has decided about each line, so a
    /// lock that may have been written by someone else is kept.
    pub(in crate::crontab) fn is_unwrapped_by_skip_in_install(&self, job: &JobLine<'_>) -> bool {
        let has_generated_key = self.value("key").is_some_and(looks_generated);
        self.is_unwrapped_by_skip(job) && has_generated_key && job.marker.is_none()
    }

    /// Returns a warning if a part of the command has an effect on hosts that do not run the job.
    pub(in crate::crontab) fn warning_of_unlocked_part(
        &self,
        job: &JobLine<'_>,
    ) -> Option<LineNote> {
        let token = self
            .unprotected_before()
            .or_else(|| self.unprotected_after())?;
        let operator = job.source_text(token);

        // A job that is not observed needs pipefail to keep its status.
        let has_pipe = job
            .tokens
            .iter()
            .any(|token| token.is_operator_in(&["|", "|&"]));
        let shell = if has_pipe && !self.observes_steps() {
            "bash -o pipefail"
        } else {
            "sh"
        };
        let mut text = format!(
            "the {operator} is outside the lock, so it takes effect on every host; wrap the whole \
             command in {shell} -c '…' and put that after the --"
        );

        // Under the lock, a host that fails the check would use up the run.
        let may_have_check = self
            .before
            .iter()
            .any(|word| word.is_operator_in(&["&&", "||"]) || word.text == "if");
        if may_have_check {
            text += ", unless part of the command checks which host it is on (see HOST \
                CHECKS in 'man dblock-crontab')";
        }
        Some(job.note(text))
    }

    /// Returns the first operator before dblock that is a pipe, or follows more than a preparation.
    fn unprotected_before(&self) -> Option<&'a ShellToken> {
        let mut start = 0;
        for (at, token) in self.before.iter().enumerate() {
            if token.is_control() {
                if token.is_operator_in(&["|", "|&"]) || !is_preparation(&self.before[start..at]) {
                    return Some(token);
                }
                start = at + 1;
            }
        }
        None
    }

    /// Returns the first operator after the job that is not harmless.
    fn unprotected_after(&self) -> Option<&'a ShellToken> {
        for (at, token) in self.after.iter().enumerate() {
            if !token.is_word() && !is_harmless_on_every_host(token, self.after.get(at + 1)) {
                return Some(token);
            }
        }
        None
    }
}
