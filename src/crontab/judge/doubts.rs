//! The reasons why a job may behave differently on one of several hosts than it did on a single
//! host.

use std::fmt;

use super::own_result::tests_only_its_result;
use super::probably_local::{Upkeep, find_upkeep};
use super::script::{ScriptFile, read_scripts};
use crate::crontab::host::CronHost;
use crate::crontab::read::command::date_test_operator_position;
use crate::crontab::read::command::random_delay;
use crate::crontab::read::comments::Marker;
use crate::crontab::read::dated_job::DatedJob;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::naming::has_date;
use crate::crontab::read::times::Times;
use crate::script::dispatchers::has_dispatcher;
use crate::script::roles::{FILTERS, may_be_test};
use crate::script::shell::ShellToken;
use crate::script::steps::{ShellStep, parse_steps};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::crontab) enum Doubt {
    /// It looks after a part of its host.
    ProbablyHostLocal(Upkeep),
    /// Its command has the name of its host in it.
    NamesHost,
    /// It runs only after a test, which some hosts may fail.
    OwnTest,
    /// It only tests the result of a program, which is most likely the job.
    TestOfResult,
    /// It starts the tasks that are due in this very minute, and catches up only briefly, if at all.
    Dispatcher { is_magento: bool },
    /// Another program manages the job's crontab line, and would undo a conversion.
    WrittenBy(Marker),
    /// Its path changes with each deployment.
    DatedRelease,
    /// Its status is that of this filter.
    EndsIn(&'static str),
    /// Its script looks for a copy of itself with this program.
    LooksForItself(&'static str),
}

impl Doubt {
    pub(in crate::crontab) fn is_dispatcher(self) -> bool {
        matches!(self, Self::Dispatcher { .. })
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ProbablyHostLocal(upkeep) if upkeep.is_only_a_word => write!(
                f,
                "a word in the command suggests that this job manages this host's {}, but it may \
                 just as well work on shared data",
                upkeep.subject
            ),
            Self::ProbablyHostLocal(upkeep) => write!(
                f,
                "this job seems to manage this host's {}, so the other hosts probably need to run \
                 it too",
                upkeep.subject
            ),
            Self::NamesHost => f.write_str(
                "the command uses the host's name, so the job may do \
                something different on each host",
            ),
            Self::OwnTest => f.write_str(
                "the command checks a condition before running the job; if a host that fails this \
                 check gets the lock first, the other hosts may skip the job too",
            ),
            Self::TestOfResult => f.write_str(
                "the command tests the result of a program, and dblock cannot tell whether that \
                 program is the job itself or a host check (a test that decides whether this host \
                 should run the job)",
            ),
            Self::Dispatcher { .. } => f.write_str(
                "this job is a task dispatcher, so an ordinary lock would make it skip any tasks \
                 that become due while a long task is running",
            ),
            Self::WrittenBy(Marker { program, .. }) => {
                write!(
                    f,
                    "this line is managed by {program}, which would overwrite it if dblock \
                    converted it"
                )
            }
            Self::DatedRelease => f.write_str(
                "a path in the command contains a release date, so the job's key would change \
                 with each deployment",
            ),
            Self::EndsIn(filter) => write!(
                f,
                "the command ends in {filter}, which can exit with status 1 even if the job \
                 succeeded"
            ),
            Self::LooksForItself(program) => write!(
                f,
                "the script uses {program} to check whether it is already running; dblock's \
                 command line also contains the script's name, so the script may mistake dblock \
                 for another copy of itself and do nothing"
            ),
        }
    }
}

/// Returns the doubts about a job that is not under the lock, the gravest first.
pub(in crate::crontab) fn find_doubts(job: &JobLine<'_>, host: &dyn CronHost) -> Vec<Doubt> {
    let steps = parse_steps(&job.tokens);
    let scripts = read_scripts(job, &steps, host);
    let upkeep_in_script = || {
        let subject = scripts.iter().find_map(ScriptFile::maintained_host_part);
        subject.map(Upkeep::known)
    };
    let upkeep = match find_upkeep(&steps) {
        Some(upkeep) if !upkeep.is_only_a_word => Some(upkeep),
        guess => upkeep_in_script().or(guess),
    };

    let mut doubts = Vec::new();
    if let Some(upkeep) = upkeep {
        doubts.push(Doubt::ProbablyHostLocal(upkeep));
    }
    if names_host(job, host) {
        doubts.push(Doubt::NamesHost);
    }
    doubts.extend(doubt_about_own_test(job));
    if has_dispatcher(&steps, is_minutely(job)) {
        let mut words = steps.iter().flat_map(|step| &step.words);
        let is_magento = words.any(|word| word.file_name() == "magento");
        doubts.push(Doubt::Dispatcher { is_magento });
    }
    if let Some(marker) = job.marker {
        doubts.push(Doubt::WrittenBy(marker));
    }
    if has_dated_release_path(job.command) {
        doubts.push(Doubt::DatedRelease);
    }
    if let Some(filter) = last_pipe_filter(&steps) {
        doubts.push(Doubt::EndsIn(filter));
    }
    if let Some(program) = scripts
        .iter()
        .find_map(ScriptFile::program_checking_for_own_copy)
    {
        doubts.push(Doubt::LooksForItself(program));
    }
    doubts
}

fn names_host(job: &JobLine<'_>, host: &dyn CronHost) -> bool {
    const FORMS: [&str; 8] = [
        "$(hostname",
        "`hostname",
        "/hostname",
        "uname -n",
        "$HOSTNAME",
        "${HOSTNAME",
        "${HOST}",
        "/etc/machine-id",
    ];

    if FORMS.iter().any(|form| job.command.contains(form)) {
        return true;
    }

    let own_name = host.name().split('.').next().unwrap_or_default();
    // Each host is its own localhost.
    if own_name.is_empty() || own_name == "localhost" {
        return false;
    }
    job.command
        .split(|c: char| !c.is_ascii_alphanumeric() && c != '-')
        .any(|word| word == own_name)
}

/// Returns whether a job runs only after a test whose result may differ from host to host.
pub(in crate::crontab) fn runs_only_after_test(command: &[ShellToken]) -> bool {
    let steps = parse_steps(command);
    let Some((_, before_last)) = steps.split_last() else {
        return false;
    };

    let has_usual_form = date_test_operator_position(command).is_some();
    before_last
        .iter()
        .filter(|step| step.decides_next_command() && may_be_test(step))
        .any(|test| {
            !is_harmless_date_test(test, has_usual_form) && !is_followed_only_by_true(test, &steps)
        })
}

fn doubt_about_own_test(job: &JobLine<'_>) -> Option<Doubt> {
    if !runs_only_after_test(&job.tokens) {
        return None;
    }

    // A date test that will stand in front of the lock cannot use up a run.
    let after_delay =
        random_delay(&job.tokens).map_or(0, |it| job.tokens[it.token_count].span.start);
    if let Some(dated) = DatedJob::parse(&job.command[after_delay..])
        && let Ok(Some(starts)) = Times::from_job(job)
        && starts.on_tested_days(job, dated.days).is_some()
    {
        return doubt_about_own_test(&job.with_command(&dated.job)?);
    }

    if tests_only_its_result(job) {
        Some(Doubt::TestOfResult)
    } else {
        Some(Doubt::OwnTest)
    }
}

/// A date test has the same result on each host. But a false test must not count as a failure of
/// the job, and the conversion ensures that only for the usual form, `[ $(date …) = … ] && JOB`.
fn is_harmless_date_test(test: &ShellStep, has_usual_form: bool) -> bool {
    let asks_date = test.arguments().any(|word| word.contains("date "));
    let cannot_fail_the_job = has_usual_form || test.is_condition || test.operator_after == "||";
    asks_date && cannot_fail_the_job
}

/// Returns whether a test is followed only by `true`, which hides the test's exit status, as in
/// `job | grep x || true`.
fn is_followed_only_by_true(test: &ShellStep, steps: &[ShellStep]) -> bool {
    // The entry that dblock suggests for `JOB; grep … || true` ends in `exit $s`.
    let steps = match steps {
        [rest @ .., last] if last.is_one_of("exit") => rest,
        all => all,
    };
    matches!(steps, [.., before, last] if std::ptr::eq(before, test) && last.is_one_of("true :"))
}

pub(in crate::crontab) fn is_minutely(job: &JobLine<'_>) -> bool {
    job.fields.starts_with("* ") || job.fields.starts_with("*/1 ")
}

pub(crate) fn has_dated_release_path(command: &str) -> bool {
    command.split([' ', '\t']).any(|word| {
        let mut parts = word.split('/');
        // The last part of a path is taken for a file, whose date does not matter. But a job may
        // change into the directory of a release.
        if !word.contains("releases/") {
            parts.next_back();
        }
        parts.any(has_date)
    })
}

fn last_pipe_filter(steps: &[ShellStep]) -> Option<&'static str> {
    let last = steps.last().filter(|last| last.operator_after != "&")?;
    FILTERS.into_iter().find(|name| *name == last.program())
}
