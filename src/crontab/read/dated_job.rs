//! A command that consists of one of the usual date tests and a job, in any of its spellings.

use super::tested_days::{TestedDays, has_date_test, opposites};
use crate::script::shell::{self, ShellToken};
use crate::script::steps::is_among;
use crate::script::syntax::{self, span_of};

/// A way to make a job depend on a test.
struct Spelling {
    before_test: &'static str,
    before_job: &'static str,
    after_job: &'static str,
    /// Whether the job runs if the test is false.
    is_negated: bool,
}

const fn list(before_job: &'static str, is_negated: bool) -> Spelling {
    Spelling {
        before_test: "",
        before_job,
        after_job: "",
        is_negated,
    }
}

const SPELLINGS: [Spelling; 5] = [
    list(" && ", false),
    Spelling {
        before_test: "if ",
        before_job: "; then ",
        after_job: "; fi",
        is_negated: false,
    },
    list(" || exit 0; ", false),
    list(" || exit; ", false),
    list(" || ", true),
];

#[derive(Debug, PartialEq, Eq)]
pub(in crate::crontab) struct DatedJob {
    /// A test that is true on the days on which the job runs.
    pub test: String,
    pub days: TestedDays,
    pub job: String,
}

impl DatedJob {
    /// Returns `None` unless the test decides about the whole rest of the command.
    pub(in crate::crontab) fn parse(command: &str) -> Option<Self> {
        let tokens = shell::tokenize(command)?;
        SPELLINGS
            .iter()
            .find_map(|spelling| spelling.read(command, &tokens))
    }

    /// Returns the commands that mean this test and this job, the plainest first.
    pub(in crate::crontab) fn spellings(&self) -> Vec<String> {
        let mut commands = Vec::new();
        for spelling in &SPELLINGS {
            let tests = if spelling.is_negated {
                opposites(&self.test)
            } else {
                vec![self.test.clone()]
            };
            commands.extend(tests.iter().map(|test| spelling.write(test, &self.job)));
        }

        commands.retain(|command| Self::parse(command).is_some_and(|read| read.job == self.job));
        commands
    }

    /// Returns a spelling that suits any job.
    pub(in crate::crontab) fn with_if(&self) -> String {
        SPELLINGS[1].write(&self.test, &self.job)
    }
}

impl Spelling {
    fn write(&self, test: &str, job: &str) -> String {
        [self.before_test, test, self.before_job, job, self.after_job].concat()
    }

    fn read(&self, command: &str, tokens: &[ShellToken]) -> Option<DatedJob> {
        let rest = without_prefix(tokens, self.before_test)?;
        let (test, rest) = rest.split_at(rest.iter().position(ShellToken::is_control)?);
        let rest = without_prefix(rest, self.before_job)?;
        let job = without_suffix(rest, self.after_job)?;
        if test.is_empty() || !self.decides_all_of(job) {
            return None;
        }

        let mut test = command[span_of(test)].to_owned();
        if self.is_negated {
            test = opposites(&test).into_iter().next()?;
        }
        let days = TestedDays::from_test(&shell::tokenize(&test)?)?;

        // With a second test, the job would not be due on each of those days.
        let job = command[span_of(job)].to_owned();
        if has_date_test(&job) {
            return None;
        }
        Some(DatedJob { test, days, job })
    }

    /// Returns whether no part of the job runs on the other days, as `b` does in `TEST && a; b`.
    fn decides_all_of(&self, job: &[ShellToken]) -> bool {
        let Some(list) = syntax::parse(job) else {
            return false;
        };

        match (self.before_job.trim(), &list[..]) {
            ("&&" | "||", [only]) => only.pipelines[1..]
                .iter()
                .all(|pipeline| pipeline.runs_on_failure == self.is_negated),
            ("&&" | "||", _) => false,
            (_, parts) => !parts
                .iter()
                .any(|part| is_among("elif else fi", &part.tokens[0].text)),
        }
    }
}

fn without_prefix<'a>(tokens: &'a [ShellToken], prefix: &str) -> Option<&'a [ShellToken]> {
    let expected = shell::tokenize(prefix)?;
    let (start, rest) = tokens.split_at_checked(expected.len())?;
    are_alike(start, &expected).then_some(rest)
}

fn without_suffix<'a>(tokens: &'a [ShellToken], suffix: &str) -> Option<&'a [ShellToken]> {
    let expected = shell::tokenize(suffix)?;
    let (rest, end) = tokens.split_at(tokens.len().checked_sub(expected.len())?);
    are_alike(end, &expected).then_some(rest)
}

fn are_alike(tokens: &[ShellToken], others: &[ShellToken]) -> bool {
    let mut pairs = tokens.iter().zip(others);
    pairs.all(|(one, other)| one.text == other.text && one.kind == other.kind)
}
