//! The advice on a check under the lock that may choose the host.
//!
//! Earlier versions lock such an entry and pass it with `--strict`, so this is no `Doubt`.

use crate::crontab::judge::doubts::runs_only_after_test;
use crate::crontab::note::LineNote;
use crate::crontab::read::directives::{NamedKeys, named_key};
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::naming::looks_generated;
use crate::script::nesting::{self, Script, has_work};
use crate::script::roles::{does_work, is_test, requests_host_role};
use crate::script::shell::ShellToken;
use crate::script::steps::parse_steps;
use crate::script::syntax::AndOr;

/// The condition under which the job runs only once without the lock.
pub(in crate::crontab) const IF_IT_PICKS_ONE_HOST: &str =
    "if that check passes on exactly one host";

const SEE_MANUAL: &str = "see HOST CHECKS in 'man dblock-crontab'";

pub(super) fn advice_on_host_check(job: &JobLine<'_>, named: &NamedKeys) -> Option<LineNote> {
    let locked = LockedCommand::parse(job)?;
    // Without these options, the success of one host keeps no other from running the job.
    let can_use_up_run = locked.value("every").is_some() || locked.has_once_option();
    if !can_use_up_run || is_covered_by_own_test_doubt(job, &locked, named) {
        return None;
    }

    let finding = describe_host_check(&find_host_check(locked.command)?);
    if locked.may_skip_starts(job) {
        return Some(job.note(format!("{finding}; {SEE_MANUAL}")));
    }
    Some(job.note(format!(
        "{finding}; {IF_IT_PICKS_ONE_HOST}, the job needs no lock: remove dblock from the entry, \
         put '# dblock: skip' above it in place of any other '# dblock:' comment, and retire any \
         key the job has used; for other checks, or to keep dblock's alerts and options, \
         {SEE_MANUAL}"
    )))
}

/// Returns the name of what seems to check the host before a job. Only two patterns are known.
pub(in crate::crontab) fn find_host_check(command: &[ShellToken]) -> Option<String> {
    nesting::find_in_scripts(command, &|script| {
        find_host_check_with_exit(script).or_else(|| find_host_check_by_request(script))
    })
}

/// `CHECK || exit 0; JOB`
fn find_host_check_with_exit(script: Script<'_>) -> Option<String> {
    let last_work = script.list.iter().rposition(|part| has_work(part.tokens))?;
    script.list[..last_work].iter().find_map(name_of_host_check)
}

/// Returns what a message calls the `CHECK`, if `and_or` ends in `CHECK || exit 0`.
fn name_of_host_check(and_or: &AndOr<'_>) -> Option<String> {
    let [.., check, exit] = &and_or.pipelines[..] else {
        return None;
    };
    let skips_job = exit.runs_on_failure
        && exit
            .tokens
            .iter()
            .map(|token| &token.text)
            .eq(["exit", "0"]);

    // The date is the same on each host.
    let asks_date = check
        .tokens
        .iter()
        .any(|token| token.has_substitution() && token.text.contains("date "));
    let step = parse_steps(check.tokens).into_iter().next()?;
    let is_check = (does_work(&step) || is_test(&step)) && !asks_date;
    if !skips_job || !is_check {
        return None;
    }

    if step.is_one_of("[ [[ test") {
        Some("a test in the command".to_owned())
    } else {
        Some(step.program().to_owned())
    }
}

/// `curl URL/primary && JOB`
fn find_host_check_by_request(script: Script<'_>) -> Option<String> {
    let mut steps = script.steps();
    let request = steps.find(requests_host_role)?;
    let precedes_work = steps.any(|step| does_work(&step));
    precedes_work.then(|| request.program().to_owned())
}

pub(in crate::crontab) fn describe_host_check(program: &str) -> String {
    format!(
        "{program} seems to decide whether the job runs; if a host that fails this check gets the \
         lock first, the other hosts may skip the job too"
    )
}

/// Returns whether the user gets the doubt about a test of its own, or has answered that in `--install`.
fn is_covered_by_own_test_doubt(
    job: &JobLine<'_>,
    locked: &LockedCommand<'_>,
    named: &NamedKeys,
) -> bool {
    // The answer "one" puts the generated key into a comment. Any other comment may be about something else.
    let is_answered = named_key(job).is_some_and(|key| looks_generated(&key));
    runs_only_after_test(locked.command)
        && locked.is_converted(job, named)
        && (job.directive.is_none() || is_answered)
}
