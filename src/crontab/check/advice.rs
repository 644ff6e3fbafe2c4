//! Finds what makes a crontab look better than it is: a failure that counts as a success, an alert
//! that nobody gets, a preference, a time zone or an option without effect, or a slip in dblock's arguments.
//!
//! Releases have passed such crontabs even with `--strict`, and deployments depend on that. So
//! nothing here changes an exit status.

use std::net::IpAddr;

use super::calls::advice_on_calls;
use crate::cli::{OPTIONS_OF_EVERY, advice_on_missing_every};
use crate::crontab::host::CronHost;
use crate::crontab::note::LineNote;
use crate::crontab::read::alert::{Discarded, discarded_alerts};
use crate::crontab::read::directives::named_keys;
use crate::crontab::read::locked::{Locked, runs_job};
use crate::crontab::read::scheduled::scheduled;
use crate::crontab::read::table::Table;
use crate::crontab::read::variables::PREFER;
use crate::crontab::write::exit_status::{Cause, Obstacle, WrongStatus, wrong_status};
use crate::schedule::Preference;

const SCRIPT_FOR_LOOP: &str =
    "keep the key, and move the command into a script that fails if any round has failed";
const IGNORED_REQUEST: &str = "{ REQUEST || true; }";
/// Braces around such a request alone would keep the other command from ever running. And only the user knows
/// whether a `||` is there for the request or for the job.
const HAS_FALLBACK: &str = "something runs only after a ping has failed, as a second try does";
const SCRIPT: &str = "move the command into a script that exits with the status of the job";
const COUNT_LATER_FAILURES: &str = "with || s=$? after each later command whose failure is to count too, but not after \
     [ … ] && COMMAND";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Advice {
    pub note: LineNote,
    /// The entry to write instead, with its secrets masked.
    pub entry: Option<String>,
}

impl Advice {
    /// Returns it as one line, which ends in the entry so that this can be copied.
    pub(crate) fn in_one_line(&self) -> LineNote {
        match &self.entry {
            Some(entry) => LineNote::new(self.note.line, format!("{} {entry}", self.note.text)),
            None => self.note.clone(),
        }
    }
}

/// Returns the advice, in the order of its lines.
pub(crate) fn advice(table: &Table<'_>, host: &dyn CronHost) -> Vec<Advice> {
    let named = named_keys(table);
    let on_calls = |job| advice_on_calls(job, &named, host);
    let notes = unheard_alerts(table)
        .chain(useless_preferences(table))
        .chain(ignored_zones(table))
        .chain(options_without_every(table))
        .chain(table.jobs.iter().flat_map(on_calls));
    let mut advice = Vec::from_iter(notes.map(|note| Advice { note, entry: None }));
    for job in &table.jobs {
        if let Some(locked) = Locked::of(job)
            && let Some(wrong) = wrong_status(job, &locked, host)
        {
            advice.push(Advice {
                note: job.note(describe(&wrong)),
                entry: wrong.entry.ok(),
            });
        }
    }
    advice.sort_by_key(|advice| advice.note.line);
    advice
}

fn describe(wrong: &WrongStatus) -> String {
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
             {IGNORED_REQUEST})"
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
             fails it uses up the run, so run such an entry without dblock",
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

fn unheard_alerts<'a>(table: &'a Table<'_>) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        let (why, remedy) = match discarded_alerts(job)? {
            Discarded::Mailto(why) => (why, "put MAILTO=ADDRESS above it"),
            Discarded::DevNull => ("its output goes to /dev/null", "let cron mail the output"),
            Discarded::MailOnlyOnFailure => ("with -n cron does not mail them", "remove the -n"),
        };
        Some(job.note(format!(
            "these alerts reach nobody, because {why}; {remedy}, or send them with --command"
        )))
    })
}

fn ignored_zones(table: &Table<'_>) -> Vec<LineNote> {
    let mut notes = Vec::new();
    let jobs = scheduled(table).unwrap_or_default();
    for lines in &jobs {
        for line in lines {
            if let Some(every) = line.every_without_ignored_zone(lines) {
                notes.push(line.job.note(format!(
                    "BusyBox's crond ignores CRON_TZ, so on a host in another zone this --every \
                     loses runs; on all hosts between two runs, write --every '{every}'"
                )));
            }
        }
    }
    // Otherwise each entry is right, but may not start when its author thinks. Once is enough for that.
    let mut lines = jobs.iter().flatten();
    if notes.is_empty()
        && let Some(line) = lines.find(|line| line.job.ignored_cron_tz().is_some())
    {
        notes.push(line.job.note(
            "BusyBox's crond ignores CRON_TZ, and starts the entries by the host's time zone; \
             write their times in that zone, and remove CRON_TZ",
        ));
    }
    notes
}

fn options_without_every<'a>(table: &'a Table<'_>) -> impl Iterator<Item = LineNote> + 'a {
    table.jobs.iter().filter_map(|job| {
        let locked = Locked::of(job).filter(|locked| locked.option("every").is_none())?;
        let mut given = OPTIONS_OF_EVERY.to_vec();
        given.retain(|name| locked.option(name).is_some());
        let advice = advice_on_missing_every(&given)?;
        Some(job.note(format!(
            "{advice}, unless the settings have 'every' for this key"
        )))
    })
}

fn useless_preferences(table: &Table<'_>) -> Vec<LineNote> {
    let mut notes = Vec::new();
    let assignments = table.variables.all_values(PREFER);
    let first_run = table.jobs.iter().find(|job| runs_job(job));
    for (at, &(line, list)) in assignments.iter().enumerate() {
        let next_line = assignments.get(at + 1).map_or(usize::MAX, |next| next.0);
        let start = table.jobs.partition_point(|job| job.line < line);
        let end = table.jobs.partition_point(|job| job.line < next_line);
        let below = &table.jobs[start..end];
        // Any job may be a script that calls dblock. But if the calls are above, they were meant.
        let has_run_above = first_run.is_some_and(|job| job.line < line);
        let is_misplaced = below.is_empty() || (has_run_above && !below.iter().any(runs_job));
        if is_misplaced && !list.is_empty() {
            let text = format!(
                "{PREFER} applies only to the jobs below it, and none of them is under the lock; \
                 move it above the jobs"
            );
            notes.push(LineNote::new(line, text));
        }
        notes.extend(unmatched_host(PREFER, list).map(|text| LineNote::new(line, text)));
    }
    for job in &table.jobs {
        // In an option, the shell expands what cron leaves as it is in a variable.
        if let Some(locked) = Locked::of(job)
            && let Some(list) = locked.value("prefer")
            && !list.contains(['$', '`'])
        {
            notes.extend(unmatched_host("--prefer", list).map(|text| job.note(text)));
        }
    }
    notes
}

/// Returns what to say about the first name in a list of preferred hosts that no host can have.
fn unmatched_host(setting: &str, list: &str) -> Option<String> {
    let is_of_host_name = |letter: char| letter.is_alphanumeric() || "-_.".contains(letter);
    let name = Preference::names(list)
        .find(|name| name.parse::<IpAddr>().is_ok() || !name.chars().all(is_of_host_name))?;
    let why = if name.contains(['$', '`']) {
        "cron does not expand it"
    } else if name.parse::<IpAddr>().is_ok() {
        "it is an address"
    } else {
        "it is no host name"
    };
    Some(format!(
        "{name} in {setting} matches no host, because {why}; write the names that hostname(1) prints, \
         with commas between them"
    ))
}
