//! Finds jobs that keep out of each other's way with flock(1). Under dblock they may run on two hosts,
//! each of which has its own file.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::crontab::note::LineNote;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::scheduled::times_of;
use crate::crontab::read::table::Table;
use crate::script::steps::flock_calls;
use crate::system::shell::quote;

const HOUR: Duration = Duration::from_secs(3600);

/// Returns a note for each file that several jobs of a converted crontab lock. It is about the first
/// of their lines, and `number` gives the numbers by which the user knows the others.
pub(crate) fn check_shared_flocks(
    table: &Table<'_>,
    number: impl Fn(usize) -> usize,
) -> Vec<LineNote> {
    let mut jobs_by_file: BTreeMap<String, Vec<&JobLine<'_>>> = BTreeMap::new();
    for job in &table.jobs {
        for call in flock_calls(&job.tokens) {
            jobs_by_file.entry(call.file).or_default().push(job);
        }
    }

    let mut notes = Vec::new();
    for (file, jobs) in jobs_by_file {
        // The lines of one key exclude each other, and those without a key run where they always have.
        let first_key = key_of(jobs[0]);
        if jobs.iter().all(|job| key_of(job) == first_key) {
            continue;
        }

        let lines = line_numbers(jobs.iter().copied(), &number);
        let (others, all) = match &lines[1..] {
            [one] => (format!("the job on line {one}"), "both lines"),
            several => (
                format!("the jobs on lines {}", several.join(", ")),
                "all these lines",
            ),
        };
        let mut text = format!(
            "this job and {others} use flock on {file}, but flock cannot stop them from \
             overlapping if they run on different hosts; after converting the crontab, edit {all} \
             on each host and replace flock and its file argument with 'dblock run --key {} \
             --quiet --wait --'",
            quote(&file)
        );

        // A skipped run counts as a success, so a nightly dump that skips would go unnoticed.
        let may_skip = |job: &&JobLine<'_>| has_nonblocking_flock(job, &file) && is_frequent(job);
        let skipping = line_numbers(jobs.iter().copied().filter(may_skip), &number);
        text += &advice_on_skipping(&skipping);

        notes.push(LineNote::new(number(jobs[0].line), text));
    }
    notes
}

fn line_numbers<'a>(
    jobs: impl Iterator<Item = &'a JobLine<'a>>,
    number: impl Fn(usize) -> usize,
) -> Vec<String> {
    let mut lines: Vec<_> = jobs.map(|job| number(job.line).to_string()).collect();
    lines.dedup();
    lines
}

/// Returns the end of the note, about the lines that should give up if the lock is busy.
fn advice_on_skipping(lines: &[String]) -> String {
    let which = match lines {
        [] => return String::new(),
        [one] => format!("line {one}, which uses flock -n and is"),
        several => format!("lines {}, which use flock -n and are", several.join(", ")),
    };
    format!(
        "; on {which} due more often than hourly, write '--busy-exit 0' instead of --wait \
         (a skipped run then counts as a success)"
    )
}

/// Returns whether a job is due more often than hourly.
fn is_frequent(job: &JobLine<'_>) -> bool {
    let of_every = LockedCommand::parse(job).and_then(|locked| locked.period());
    let period = of_every.or_else(|| Some(times_of(job).ok()??.period));
    period.is_some_and(|period| period < HOUR)
}

fn has_nonblocking_flock(job: &JobLine<'_>, file: &str) -> bool {
    flock_calls(&job.tokens)
        .iter()
        .any(|call| call.file == file && call.is_nonblocking)
}

fn key_of(job: &JobLine<'_>) -> Option<String> {
    LockedCommand::parse(job)?.value("key").map(str::to_owned)
}
