//! The words for an entry whose exit status is not its job's: what is wrong, and what to do.

use super::host_checks::SEE_MANUAL;
use crate::crontab::write::exit_status::{Cause, Obstacle, WrongStatus};

const SCRIPT_FOR_LOOP: &str =
    "keep the key, and move the command into a script that fails if any round has failed";
const IGNORED_REQUEST: &str = "{ REQUEST || true; }";
/// Braces around such a request alone would keep the other command from ever running. And only the user knows
/// whether a `||` is there for the request or for the job.
const HAS_FALLBACK: &str = "something runs only after a ping has failed, as a second try does";
const SCRIPT: &str = "move the command into a script that exits with the status of the job";
const COUNT_LATER_FAILURES: &str = "with || s=$? after each later command whose failure is to count too, but not after \
     [ … ] && COMMAND";

pub(super) fn describe(wrong: &WrongStatus) -> String {
    const HIDDEN: &str = "so a failure counts as a success";
    let finding = match &wrong.cause {
        Cause::Replaced { job, by } if job == by => {
            format!("dblock sees the exit status of the last {by}, not of the first, {HIDDEN}")
        }
        Cause::Replaced { job, by } => {
            format!("dblock sees the exit status of {by}, not of {job}, {HIDDEN}")
        }
        Cause::Handled { job, by } => {
            format!("if {job} fails, dblock sees the exit status of {by}, {HIDDEN}")
        }
        Cause::Hidden { job } | Cause::Assigned { job } => {
            format!("the exit status of the command is 0 even if {job} fails, {HIDDEN}")
        }
        Cause::Trap { job } => {
            format!("dblock sees the exit status of the trap for EXIT, not of {job}, {HIDDEN}")
        }
        Cause::Loop { job } => {
            format!("dblock sees the exit status of {job} only in the loop's last round, {HIDDEN}")
        }
        Cause::LostVariable { job } => format!(
            "the loop keeps the exit status of {job} in a variable, but its own shell does not exit \
             with that, {HIDDEN}"
        ),
        Cause::ListOfLoop { job } => {
            format!("the loop ignores the exit status of {job}, which makes its list, {HIDDEN}")
        }
        Cause::HttpError => {
            format!("the exit status of curl is 0 after an HTTP error such as 500, {HIDDEN}")
        }
        Cause::SeveralUrls => format!("the exit status of curl is that of its last URL, {HIDDEN}"),
        Cause::StatusInDoubleQuotes => {
            format!(
                "between double quotes, the outer shell replaces $? before the job runs, {HIDDEN}"
            )
        }
        Cause::Background { job } => format!(
            "dblock sees the exit status of the shell, not of {job} in the background, {HIDDEN}"
        ),
        Cause::RedirectionOfBash { job } => format!(
            "dash takes &> for & and >, and dblock sees the exit status of dash, not of {job} in \
             the background, {HIDDEN}"
        ),
        Cause::Ping { job, by } if job == by => format!(
            "dblock sees the exit status of each {by}, so if a later one fails, the job counts as \
             failed after its success, and may run again"
        ),
        Cause::Ping { job, by } => format!(
            "dblock sees the exit status of {by} too, so if that fails, {job} counts as failed \
             after its success, and may run again"
        ),
    };
    let remedy = match &wrong.entry {
        Ok(entry) => introduction_of_entry(wrong, entry),
        Err(Obstacle::FailsUnderPipefail {
            program,
            last_counts,
        }) => {
            let rest = if *last_counts {
                " && …"
            } else {
                "; s=$?; …; exit $s, or JOB >FILE && … if a failure of the rest is to count too"
            };
            format!(
                "with pipefail, {program} could make a good run fail, so keep the key, remove any \
                 --success-exit that was meant for {program}, also from a '# dblock:' comment, and \
                 use a file in place of the pipe: JOB >FILE{rest}"
            )
        }
        // An outline mends one cause, and the entry may have another.
        Err(Obstacle::UnclearIntent) => remedy_in_outline(wrong) + "; then check again",
        Err(Obstacle::SpecialStatus) => {
            "keep the key, and exit with the status of the job, or with 0 for each status N that is \
             no failure: JOB; s=$?; [ $s = N ] && s=0; …; exit $s"
                .to_owned()
        }
        Err(Obstacle::Parallel) => {
            let mut text = "if that is a job, and not a helper such as a tunnel, give each program an \
                 entry of its own, or keep the key and, in place of any other wait, wait for each job \
                 by its pid: JOB & p=$!; JOB2 & q=$!; s=0; wait $p || s=$?; wait $q || s=$?; …; exit $s"
                .to_owned();
            if !wrong.assumptions.has_errexit {
                text += &format!(", {COUNT_LATER_FAILURES}");
            }
            text
        }
        Err(Obstacle::OtherShell { program, has_pipe }) => {
            let mut text = format!(
                "that happens in the shell that {program} starts, so keep the key, and make that \
                 shell exit with the status of the job"
            );
            if *has_pipe {
                text += "; if no part of a pipe fails in a good run, bash -o pipefail -c does so";
            }
            text
        }
        Err(Obstacle::StillHidden { job }) => format!(
            "keep the key, and move the command into a script that fails if any of its jobs has \
             failed; {job} may be one of them"
        ),
        Err(Obstacle::PingWouldCount { ping }) => format!(
            "a failure of {ping} must not fail the job, so keep the key; if a request is a check or \
             does work, or if {HAS_FALLBACK}, {SCRIPT}; otherwise write each mere ping as \
             {IGNORED_REQUEST}, and check again"
        ),
        Err(Obstacle::MayBeCheck) if matches!(wrong.cause, Cause::Ping { .. }) => {
            remedy_in_outline(wrong) + "; then check again"
        }
        Err(Obstacle::TooIntricate | Obstacle::MayBeCheck)
            if matches!(wrong.cause, Cause::Loop { .. } | Cause::LostVariable { .. }) =>
        {
            SCRIPT_FOR_LOOP.to_owned()
        }
        Err(Obstacle::TooIntricate | Obstacle::MayBeCheck) => format!("keep the key, and {SCRIPT}"),
    };
    format!("{finding}; {remedy}")
}

/// Returns the words before the entry to write instead: the conditions without which it would do harm.
fn introduction_of_entry(wrong: &WrongStatus, entry: &str) -> String {
    let mut conditions = Vec::new();
    if wrong.assumptions.has_no_check {
        conditions.push("no part of the command fails in a good run".to_owned());
        if wrong.assumptions.has_errexit {
            conditions.push(
                "no command has to run after a failure, which set -e would prevent".to_owned(),
            );
        } else if wrong.assumptions.skips_commands {
            conditions.push("no later command has to run after a failure".to_owned());
        }
    }
    match &wrong.assumptions.only_report[..] {
        [] => {}
        [one] => conditions.push(format!("{one} is only a ping or a message")),
        [others @ .., last] => conditions.push(format!(
            "{} and {last} are only pings or messages",
            others.join(", ")
        )),
    }
    if wrong.assumptions.drops_fallback {
        conditions.push(
            "a failed ping needs no second try or other reaction (otherwise use a script)"
                .to_owned(),
        );
    }
    if !wrong.assumptions.stay_hidden.is_empty() {
        let programs = wrong.assumptions.stay_hidden.join(" or ");
        conditions.push(format!(
            "a failure of {programs} may still count as a success (if not, use a script)"
        ));
    }
    if !wrong.assumptions.counted_requests.is_empty() {
        let requests = wrong.assumptions.counted_requests.join(" or ");
        conditions.push(format!(
            "a failure of {requests} is to fail the job (if not, use a script)"
        ));
    }
    if !wrong.assumptions.possible_checks.is_empty() {
        let requests = wrong.assumptions.possible_checks.join(" or ");
        conditions.push(format!(
            "a failure of {requests} is to skip the job (if that is only a ping, write it as \
             {IGNORED_REQUEST}; if it already picks one host, {SEE_MANUAL})"
        ));
    }
    let mut text = format!("if {}, ", conditions.join(", and "));
    if wrong.needs_on_success {
        text += "move the ping that follows the job into a hook, which ends after 10 s, even during \
                 a retry; once every host has dblock 0.2.4 or newer, ";
    }
    if entry.contains("***") {
        text += "with each *** replaced by all that it hides, quotes too, ";
    }
    text + "write instead:"
}

/// Returns what to do if only the user knows which program is the job.
fn remedy_in_outline(wrong: &WrongStatus) -> String {
    let (job, outline) = match &wrong.cause {
        Cause::Ping { .. } => {
            return format!(
                "a check or a request that does any work has to stay where it is, and curl must have \
                 --fail there; keep the key, and if {HAS_FALLBACK}, {SCRIPT}; otherwise ignore the \
                 status of each mere ping, even one before the job, with these braces: \
                 {IGNORED_REQUEST}"
            );
        }
        // The braces keep what is added within a guard or a pipe before it.
        Cause::ListOfLoop { job } => {
            // A script with `set -e` relies on that to stop it, which it does not before `&&`.
            let joint = if wrong.assumptions.has_errexit {
                "|| exit;"
            } else {
                "&&"
            };
            return format!(
                "if {job} succeeds and prints something in each good run, keep the key, and write \
                 the loop with these braces: {{ list=$(…) {joint} for … in ${{list:?}}; do …; done; }}"
            );
        }
        // Any other command may be the job, so none of them must stop counting.
        Cause::Assigned { job } => {
            return format!(
                "if a failure of {job} is to count, keep the key, and move the command into a script \
                 that also fails whenever {job} has failed"
            );
        }
        Cause::Trap { .. } => {
            return format!(
                "keep the key, and write the trap as 's=$?; …; exit $s', with $s in place of the \
                 next $?, and {COUNT_LATER_FAILURES}; other signals need a trap of their own, which \
                 ends with exit 1"
            );
        }
        Cause::HttpError => {
            return "unless that request is only a ping, keep the key, and give curl the option \
                    --fail, and --fail-early too if it has several URLs"
                .to_owned();
        }
        Cause::SeveralUrls => {
            return "unless one of them is only a ping, keep the key, and give curl the option \
                    --fail-early, which skips the URLs after a failure"
                .to_owned();
        }
        Cause::Loop { .. } | Cause::LostVariable { .. } => return SCRIPT_FOR_LOOP.to_owned(),
        Cause::StatusInDoubleQuotes => {
            return "keep the key, and write \\$ for each $ that the script itself is to replace"
                .to_owned();
        }
        Cause::Handled { job, by } if by == "the 'if'" => {
            return format!(
                "if {job} is the job, keep the key, and end the branch for its failure with exit 1; \
                 add an else if there is no such branch"
            );
        }
        Cause::Handled { job, .. } => (
            job,
            "JOB || { s=$?; …; exit $s; }, or use a script if a later command has to run after a \
             failure too, or if a request before the || only reports; a check goes before the job, \
             as CHECK || exit 0, but only if all hosts get the same answer: otherwise a host that \
             fails it uses up the run (see CHECKS OF THE HOST in 'man dblock-crontab')",
        ),
        Cause::Hidden { job } => (
            job,
            "JOB; s=$?; …; exit $s, with $s in each test of the job's status, and no other exit after the job",
        ),
        // In `docker stop app; tar …; docker start app`, the job is neither of the programs that the finding names.
        Cause::Replaced { .. } | Cause::Background { .. } | Cause::RedirectionOfBash { .. } => {
            return format!(
                "whichever program is the job, keep the key, and exit with its status: JOB; s=$?; \
                 …; exit $s, with $s in place of the next $?, and {COUNT_LATER_FAILURES}"
            );
        }
    };
    format!("if {job} is the job, keep the key, and exit with its status: {outline}")
}
