//! Finds jobs that keep out of each other's way with flock(1). Under dblock they may run on two hosts,
//! each of which has its own file.

use std::collections::BTreeMap;

use super::settings::option_arguments;
use crate::crontab::host::CronHost;
use crate::crontab::note::LineNote;
use crate::crontab::read::job_line::JobLine;
use crate::crontab::read::launch::Launch;
use crate::crontab::read::locked::LockedCommand;
use crate::crontab::read::table::Table;
use crate::durations;
use crate::lock::Ttl;
use crate::script::steps::flocked_files;
use crate::system::shell::quote;

/// Returns a note for each file that several jobs of a converted crontab lock. It is about the first
/// of their lines, and `number` gives the numbers by which the user knows the others.
pub(crate) fn check_shared_flocks(
    table: &Table<'_>,
    host: &dyn CronHost,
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

        // With the default TTL, the inner lease would be lost in an outage that the outer one survives.
        let ttl = match longest_ttl(&jobs, host) {
            Some(ttl) => format!(" --ttl {}", quote(&ttl)),
            None => String::new(),
        };
        notes.push(LineNote::new(
            number(jobs[0].line),
            format!(
                "this job and {others} use flock on {file}, but flock cannot stop them from \
                 overlapping if they run on different hosts; after converting the crontab, edit \
                 {all} on each host and replace flock and its file argument with 'dblock run \
                 --key {}{ttl} --wait --' (if the line uses flock -n, use '--quiet --busy-exit 0' \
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

/// Returns the longest TTL of these entries, unless the inner lease has that one anyway.
fn longest_ttl(jobs: &[&JobLine<'_>], host: &dyn CronHost) -> Option<String> {
    jobs.iter()
        .filter_map(|job| ttl_of(job, host))
        .max_by_key(|ttl| durations::duration(ttl).ok())
}

/// Returns an entry's `--ttl` as it is written, or else a default other than 30 seconds.
fn ttl_of(job: &JobLine<'_>, host: &dyn CronHost) -> Option<String> {
    let locked = LockedCommand::parse(job)?;
    if let Some(written) = locked.value("ttl") {
        return Some(written.to_owned());
    }

    let launch =
        Launch::from_locked(job, &locked).or_else(|| Launch::from_store_options(job, &[]))?;
    let ttl = host.effective_ttl(&launch, &option_arguments(&locked))?;
    if ttl == Ttl::DEFAULT {
        return None;
    }
    Some(humantime::format_duration(ttl).to_string().replace(' ', ""))
}
