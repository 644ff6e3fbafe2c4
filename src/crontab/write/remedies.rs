//! What to do about each doubt.

use super::keys::KEY_PLACEHOLDER;
use super::wrapper::Wrapper;
use crate::crontab::judge::doubts::Doubt;
use crate::crontab::read::job_line::JobLine;

const ACCEPT_FILTER: &str = "--success-exit 1";
const ALLOW_OVERLAP: &str = "--shared --timeout 1h";
/// Magento's queue consumers outlast the run that has started them.
const ALLOW_OVERLAP_AND_CONSUMERS: &str = "--leftovers leave --shared --timeout 1h";
const PRICE_OF_OVERLAP: &str =
    "a task is stopped after that timeout, so raise it if one takes longer";
/// `--install` puts `# dblock: skip` above an entry that it leaves unchanged. If the user edited
/// the entry but kept the comment, the job would run on every host.
const CONVERT_AFTER_EDIT: &str = "remove any '# dblock: skip' comment above the line, and convert \
    the crontab again";
const TAKE_OUT_OF_LOCK: &str = "put '# dblock: skip' above the line, and convert the crontab again";
pub(in crate::crontab) const CORRECT_TIMES_FIRST: &str = "before you remove dblock from this \
    line, correct its time fields; otherwise the job will run every time cron starts it, which \
    may be more often than it runs now";

/// Where a job should run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Placement {
    OneHost,
    EveryHost,
    /// It stays as it is, until a person has rewritten it.
    Unchanged,
    /// dblock proposes nothing. It stays as it is, and gets no comment.
    Undecided,
}

pub(in crate::crontab) fn placement_for_doubt(doubt: Doubt) -> Placement {
    match doubt {
        Doubt::ProbablyHostLocal(_) => Placement::EveryHost,
        Doubt::NamesHost
        | Doubt::OwnTest
        | Doubt::TestOfResult
        | Doubt::Dispatcher { .. }
        | Doubt::WrittenBy(_)
        | Doubt::DatedRelease => Placement::Unchanged,
        Doubt::EndsIn(_) | Doubt::LooksForItself(_) => Placement::OneHost,
    }
}

/// Returns whether nothing but a word in a name speaks against putting a job under the lock.
pub(in crate::crontab) fn is_only_a_word_against_lock(doubts: &[Doubt]) -> bool {
    let [Doubt::ProbablyHostLocal(upkeep), others @ ..] = doubts else {
        return false;
    };
    upkeep.is_only_a_word
        && others
            .iter()
            .all(|doubt| placement_for_doubt(*doubt) == Placement::OneHost)
}

/// Returns the options that a job with these doubts needs under the lock, each after a space.
pub(in crate::crontab) fn required_options(doubts: &[Doubt]) -> String {
    doubts
        .iter()
        .filter_map(|doubt| match doubt {
            Doubt::Dispatcher { is_magento: false } => Some(ALLOW_OVERLAP),
            Doubt::Dispatcher { is_magento: true } => Some(ALLOW_OVERLAP_AND_CONSUMERS),
            Doubt::EndsIn(_) => Some(ACCEPT_FILTER),
            _ => None,
        })
        .map(|option| format!(" {option}"))
        .collect()
}

/// Returns what the user can do about a doubt. If [`replacement_line`] has a line, this introduces it.
pub(in crate::crontab) fn remedy(doubt: Doubt) -> String {
    match doubt {
        Doubt::ProbablyHostLocal(_) => "to let the job run on every host, put a '# dblock: skip' \
            comment above the line"
            .to_owned(),
        Doubt::NamesHost => format!(
            "to run the job on one host, remove the host name from the command, \
             {CONVERT_AFTER_EDIT}; make the same choice for this job on every host, because \
             dblock may not recognize the host name when you convert the crontab there"
        ),
        Doubt::OwnTest => format!(
            "if any host can do the job, let dblock choose the host: remove the host check, \
             {CONVERT_AFTER_EDIT}"
        ),
        Doubt::TestOfResult => "if that program is the job itself, lock it by putting '# dblock: \
            --key NAME' above the line, replacing any '# dblock: skip' comment"
            .to_owned(),
        Doubt::Dispatcher { .. } => format!(
            "the line below starts the dispatcher on one host and lets its runs overlap, but \
             has a timeout; {PRICE_OF_OVERLAP}"
        ),
        Doubt::WrittenBy(marker) => format!(
            "configure {} to write the line below instead",
            marker.program
        ),
        Doubt::DatedRelease => {
            "change your deployment process to install the line below instead".to_owned()
        }
        Doubt::EndsIn(_) => format!(
            "use {ACCEPT_FILTER} to treat exit status 1 as success; \
            a failure earlier in the pipeline still fails the run"
        ),
        Doubt::LooksForItself(_) => {
            "remove that check from the script, because the lock makes it unnecessary".to_owned()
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
        Doubt::Dispatcher { .. } | Doubt::WrittenBy(_) | Doubt::DatedRelease
    );
    if !needs_line {
        return None;
    }

    Some(wrapper.line_with_fixed_key(&required_options(doubts)))
}

/// Returns the filter's warning about a job that it has converted in spite of these doubts.
pub(super) fn conversion_warning(doubts: &[Doubt], wrapper: &Wrapper<'_>) -> Option<String> {
    let gravest = *doubts.first()?;
    Some(match replacement_line(doubts, wrapper) {
        Some(line) if gravest.is_dispatcher() => {
            format!(
                "{gravest}; to let its runs overlap, with a timeout that has to cover your longest \
                 task, replace the line on every host with: {line}"
            )
        }
        Some(line) => format!("{gravest}; use this line instead: {line}"),
        None => format!("{gravest}; {}", remedy_for_converted_job(gravest)),
    })
}

/// Returns the question about a job that may belong on every host, if it has such a doubt.
pub(in crate::crontab) fn request_for_decision(
    doubts: &[Doubt],
    job: &JobLine<'_>,
    key: &str,
) -> Option<String> {
    let doubt = doubts.iter().find(|doubt| {
        matches!(
            doubt,
            Doubt::ProbablyHostLocal(_) | Doubt::NamesHost | Doubt::OwnTest
        )
    })?;
    let place = place_below_comment(job);
    Some(format!(
        "{doubt}; above {place}, put '# dblock: skip' to leave the job unlocked on every host, or \
         '# dblock: --key {key}' to run it on only one"
    ))
}

/// Returns what each answer means for a dispatcher with these doubts.
pub(in crate::crontab) fn choices_for_dispatcher(doubts: &[Doubt]) -> [String; 2] {
    [
        "on every host, each task runs once per host, unless the application prevents that, as \
         Laravel's onOneServer does"
            .to_owned(),
        format!(
            "on one host, the entry gets{}, so its runs may overlap; {PRICE_OF_OVERLAP}",
            required_options(doubts)
        ),
    ]
}

/// Returns the request for a comment above a dispatcher about which nobody has been asked.
pub(in crate::crontab) fn request_about_dispatcher(doubts: &[Doubt], key: &str) -> String {
    format!(
        "this job is a task dispatcher; above the line, put '# dblock: skip' to let every host run \
         its tasks, or '# dblock: --key {key}{}' to run them on only one; {PRICE_OF_OVERLAP}",
        required_options(doubts)
    )
}

/// Says what the lock does to a line that the crontab has `count` times.
pub(in crate::crontab) fn describe_equal_lines(count: usize) -> String {
    format!(
        "this is one of {count} equal lines, which count as one job under the lock, so only one of \
         them runs each time"
    )
}

/// Says how all of the equal lines can keep running.
pub(in crate::crontab) const KEEP_EQUAL_LINES_APART: &str = "to keep a pool of workers, give \
    each line its own key, with a comment such as '# dblock: --key worker-1' above it";

/// Returns the request for a comment above one of `count` equal lines.
pub(in crate::crontab) fn request_about_equal_lines(count: usize) -> String {
    format!(
        "{}; {KEEP_EQUAL_LINES_APART}; use the same key to make them one job, or '# dblock: skip' \
         to leave them on every host",
        describe_equal_lines(count)
    )
}

/// Says why a job needs a key of the user's choice.
pub(in crate::crontab) const SECRET_IN_KEY: &str =
    "a generated key would reveal a secret from this command";

/// Returns the request to name a job whose generated key has a secret.
pub(in crate::crontab) fn request_for_key(job: &JobLine<'_>) -> String {
    let how = match job.directive {
        Some(_) => format!("add '--key {KEY_PLACEHOLDER}' to its '# dblock:' comment"),
        None => format!(
            "put '# dblock: --key {KEY_PLACEHOLDER}' above {}",
            place_below_comment(job)
        ),
    };
    format!("{SECRET_IN_KEY}; choose a name for the job, and {how} on every host")
}

fn place_below_comment(job: &JobLine<'_>) -> String {
    match job.marker {
        Some(marker) if marker.covers_only_next_job() => format!("{}'s comment", marker.program),
        _ => "the line".to_owned(),
    }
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
                "if exit status 1 is always harmless for this job, put '# dblock: \
                 {ACCEPT_FILTER}' above the line, and convert the crontab again"
            )
        }
        Doubt::LooksForItself(_) => remedy(doubt),
        Doubt::Dispatcher { .. } => format!(
            "to let its runs overlap, add{} on every host; {PRICE_OF_OVERLAP}",
            required_options(&[doubt])
        ),
        Doubt::WrittenBy(_) | Doubt::DatedRelease => {
            "configure the tool that writes this line to run the job through dblock, and choose \
             the key yourself"
                .to_owned()
        }
        Doubt::ProbablyHostLocal(_) => format!(
            "if every host has to run the job, \
            {TAKE_OUT_OF_LOCK}"
        ),
        Doubt::NamesHost | Doubt::OwnTest | Doubt::TestOfResult => {
            format!(
                "if the command already restricts the job to one host, or if every host has to \
                 run the job, {TAKE_OUT_OF_LOCK}"
            )
        }
    }
}

/// The warning for a job whose key has changed. It cannot name the old key, which is the secret.
pub(in crate::crontab) const CHANGED_KEY_WARNING: &str = "older versions of dblock, such as \
    0.2.1, gave this job a different key, which reveals the job's password. The job will run twice \
    while any host still uses that key. If 'dblock status' lists the old key, convert the crontab on \
    every host, and then retire the old key with: dblock retire KEY";
