//! What to do about each doubt.

use super::wrapper::Wrapper;
use crate::crontab::judge::doubts::Doubt;

const ACCEPT_FILTER: &str = "--success-exit 1";
const ALLOW_OVERLAP: &str = "--leftovers leave";
const UNSEEN_FAILURES: &str = "dblock then no longer sees its failures";
/// `--install` puts `# dblock: skip` above an entry that it leaves unchanged. If the user edited
/// the entry but kept the comment, the job would run on every host.
const CONVERT_AFTER_EDIT: &str = "remove any '# dblock: skip' above it, and convert again";
const TAKE_OUT_OF_LOCK: &str = "put '# dblock: skip' above it, and convert again";
pub(in crate::crontab) const CORRECT_TIMES_FIRST: &str =
    "without dblock it would run every time cron starts it, so correct its time fields first";

/// Where a job should run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placement {
    OneHost,
    EveryHost,
    /// It stays as it is, until a person has rewritten it.
    Unchanged,
}

pub(in crate::crontab) fn placement_for_doubt(doubt: Doubt) -> Placement {
    match doubt {
        Doubt::ProbablyHostLocal(_) => Placement::EveryHost,
        Doubt::NamesHost
        | Doubt::OwnTest
        | Doubt::TestOfResult
        | Doubt::Dispatcher
        | Doubt::WrittenBy(_)
        | Doubt::DatedRelease => Placement::Unchanged,
        Doubt::EndsIn(_) | Doubt::LooksForItself(_) => Placement::OneHost,
    }
}

/// Returns the options that a job with these doubts needs under the lock, each after a space.
pub(in crate::crontab) fn required_options(doubts: &[Doubt]) -> String {
    doubts
        .iter()
        .filter_map(|doubt| match doubt {
            Doubt::Dispatcher => Some(ALLOW_OVERLAP),
            Doubt::EndsIn(_) => Some(ACCEPT_FILTER),
            _ => None,
        })
        .map(|option| format!(" {option}"))
        .collect()
}

/// Returns what the user can do about a doubt. If [`replacement_line`] has a line, this introduces it.
pub(in crate::crontab) fn remedy(doubt: Doubt) -> String {
    match doubt {
        Doubt::ProbablyHostLocal(_) => "a '# dblock: skip' comment above it lets it run on every host".to_owned(),
        Doubt::NamesHost => format!("to run it on one host, remove the host name, {CONVERT_AFTER_EDIT}; other hosts may not recognize the name, so give the same answer on each of them"),
        Doubt::OwnTest => format!("if any host can do the job, let dblock choose the host: remove the host check, {CONVERT_AFTER_EDIT}"),
        Doubt::TestOfResult => "if that program is the job, lock it by putting '# dblock: --key NAME' above the line, in place of any skip".to_owned(),
        Doubt::Dispatcher => format!("the line below starts it once a minute on one host, and \
            lets its runs overlap; {UNSEEN_FAILURES}"),
        Doubt::WrittenBy(marker) => format!("let {} write the line below", marker.program),
        Doubt::DatedRelease => "have your deployment write the line below".to_owned(),
        Doubt::EndsIn(_) => format!("use {ACCEPT_FILTER} to treat that as success; dblock still won't see failures earlier in the pipeline"),
        Doubt::LooksForItself(_) => {
            "remove that search from the script, since the lock replaces it".to_owned()
        }
    }
}

/// Returns the line to write in place of a job's, if its gravest doubt calls for one.
pub(in crate::crontab) fn replacement_line(
    doubts: &[Doubt],
    wrapper: &Wrapper<'_>,
) -> Option<String> {
    let needs_line = matches!(
        doubts.first()?,
        Doubt::Dispatcher | Doubt::WrittenBy(_) | Doubt::DatedRelease
    );
    if !needs_line {
        return None;
    }

    let in_background = doubts.contains(&Doubt::Dispatcher);
    Some(wrapper.line_with_fixed_key(&required_options(doubts), in_background))
}

/// Returns the filter's warning about a job that it has converted in spite of these doubts.
pub(super) fn conversion_warning(doubts: &[Doubt], wrapper: &Wrapper<'_>) -> Option<String> {
    let gravest = *doubts.first()?;
    Some(match replacement_line(doubts, wrapper) {
        Some(line) if gravest == Doubt::Dispatcher => {
            format!(
                "{gravest}; if you don't need dblock to see its failures, on every host write instead: {line}"
            )
        }
        Some(line) => format!("{gravest}; write instead: {line}"),
        None => format!("{gravest}; {}", remedy_for_converted_job(gravest)),
    })
}

/// Returns whether the remedy for a converted job is to take it out of the lock.
pub(in crate::crontab) fn may_need_no_lock(doubt: Doubt) -> bool {
    matches!(
        doubt,
        Doubt::ProbablyHostLocal(_) | Doubt::NamesHost | Doubt::OwnTest | Doubt::TestOfResult
    )
}

/// Returns what to do about a doubt once the job is under the lock.
pub(in crate::crontab) fn remedy_for_converted_job(doubt: Doubt) -> String {
    match doubt {
        Doubt::EndsIn(_) => {
            format!(
                "unless that status can also mean a failure, put '# dblock: {ACCEPT_FILTER}' \
                 above it, and convert again"
            )
        }
        Doubt::LooksForItself(_) => remedy(doubt),
        Doubt::Dispatcher => {
            format!(
                "add {ALLOW_OVERLAP}, and start the job in the background: sh -c '… &'; {UNSEEN_FAILURES}"
            )
        }
        Doubt::WrittenBy(_) | Doubt::DatedRelease => {
            "have the tool that writes this line add dblock, with a key that you choose".to_owned()
        }
        Doubt::ProbablyHostLocal(_) => format!("if each host has to run it, {TAKE_OUT_OF_LOCK}"),
        Doubt::NamesHost | Doubt::OwnTest | Doubt::TestOfResult => {
            format!(
                "if it already picks one host, or if each host has to run it, {TAKE_OUT_OF_LOCK}"
            )
        }
    }
}

/// The warning for a job whose key has changed. It cannot name the old key, which is the secret.
pub(in crate::crontab) const CHANGED_KEY_WARNING: &str = "an older dblock, such as 0.2.1, gave this job another key, which shows its password; if \
     'dblock status' lists that key, the job also runs on each host that still has it; once no host \
     uses it, run: dblock retire KEY";
