//! Finds jobs that keep out of each other's way with flock(1). Under dblock they may run on two hosts,
//! each of which has its own file.

use std::collections::BTreeMap;

use crate::crontab::note::LineNote;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::table::Table;
use crate::script::steps::flocked_files;
use crate::system::shell::quote;

/// Returns a note for each file that several jobs of a converted crontab lock. It is about the first
/// of their lines, and `number` gives the numbers by which the user knows the others.
pub(crate) fn check_shared_flocks(
    table: &Table<'_>,
    number: impl Fn(usize) -> usize,
) -> Vec<LineNote> {
    let mut jobs_by_file: BTreeMap<String, Vec<&JobLine<'_>>> = BTreeMap::new();
    for job in &table.jobs {
        for file in flocked_files(&job.tokens) {
            jobs_by_file.entry(file).or_default().push(job);
        }
    }

    let mut notes = Vec::new();
    for (file, jobs) in jobs_by_file {
        // The lines of one key exclude each other, and those without a key run where they always have.
        let first_key = key_of(jobs[0]);
        if jobs.iter().all(|job| key_of(job) == first_key) {
            continue;
        }

        let mut lines: Vec<_> = jobs
            .iter()
            .map(|job| number(job.line).to_string())
            .collect();
        lines.dedup();
        let (others, all) = match &lines[1..] {
            [one] => (format!("the job on line {one}"), "both lines"),
            several => (
                format!("the jobs on lines {}", several.join(", ")),
                "all these lines",
            ),
        };

        notes.push(LineNote::new(
            number(jobs[0].line),
            format!(
                "this job and {others} use flock on {file}, but flock cannot stop them from \
                 overlapping if they run on different hosts; after converting the crontab, edit \
                 {all} on each host and replace flock and its file argument with 'dblock run \
                 --key {} --wait --' (if the line uses flock -n, use '--quiet --busy-exit 0' \
                 instead of --wait)",
                quote(&file)
            ),
        ));
    }
    notes
}

fn key_of(job: &JobLine<'_>) -> Option<String> {
    LockedCommand::parse(job)?.value("key").map(str::to_owned)
}
