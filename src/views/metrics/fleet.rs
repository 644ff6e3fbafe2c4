//! The metrics of every scheduled job and every host, whether or not the user has named it.

use std::collections::HashMap;

use super::format::{Metric, Sample, format_seconds, format_timestamp, sample};
use crate::health::{Facts, Fleet, Overview};
use crate::lock::Key;
use crate::output::text::format_version;
use crate::store::RunCounts;

/// The most jobs and hosts that become labels. Those that sort last are left out.
pub(crate) const JOBS_MAX: usize = 10_000;
const HOSTS_MAX: usize = 500;

/// `last_day` is `None` if there is no history to count in.
pub(super) fn fleet_metrics(
    overview: &Overview,
    last_day: Option<&HashMap<Key, RunCounts>>,
) -> Vec<Metric> {
    let fleet = Fleet::from_overview(overview);
    let schedules = overview.schedules.iter().take(JOBS_MAX);
    let jobs: Vec<_> = schedules.map(|state| overview.facts(&state.key)).collect();

    let mut metrics = job_metrics(&jobs, &fleet);
    if let Some(last_day) = last_day {
        metrics.extend(history_metrics(&jobs, last_day));
    }
    metrics.extend(host_metrics(&fleet));
    metrics
}

fn job_metrics(jobs: &[Facts<'_>], fleet: &Fleet<'_>) -> Vec<Metric> {
    let mut host_counts: HashMap<&Key, usize> = HashMap::new();
    for key in fleet.all_hosts().flat_map(|host| host.current_keys()) {
        *host_counts.entry(key).or_default() += 1;
    }

    vec![
        (
            "dblock_job_last_success_timestamp_seconds",
            "Time when this scheduled job last succeeded.",
            samples_per_job(jobs, |job| Some(format_timestamp(job.last_success()?.at))),
        ),
        (
            "dblock_job_next_due_timestamp_seconds",
            "Time when this scheduled job is next due.",
            samples_per_job(jobs, |job| job.next_due().map(format_timestamp)),
        ),
        (
            "dblock_key_hosts",
            "Number of hosts that start this scheduled job, as far as it remembers them.",
            samples_per_job(jobs, |job| {
                Some(host_counts.get(job.key).unwrap_or(&0).to_string())
            }),
        ),
    ]
}

fn history_metrics(jobs: &[Facts<'_>], last_day: &HashMap<Key, RunCounts>) -> Vec<Metric> {
    let counts = |job: &Facts<'_>| last_day.get(job.key).copied().unwrap_or_default();
    vec![
        (
            "dblock_job_last_duration_seconds",
            "How long this scheduled job's last successful run took.",
            samples_per_job(jobs, |job| job.last_success()?.took.map(format_seconds)),
        ),
        (
            "dblock_job_runs_24h",
            "Number of this scheduled job's runs that ended in the last 24 hours.",
            samples_per_job(jobs, |job| Some(counts(job).runs.to_string())),
        ),
        (
            "dblock_job_failures_24h",
            "Number of this scheduled job's runs that failed in the last 24 hours.",
            samples_per_job(jobs, |job| Some(counts(job).failures.to_string())),
        ),
    ]
}

/// Short-lived names are left out, because each would be a new time series.
fn host_metrics(fleet: &Fleet<'_>) -> Vec<Metric> {
    let mut sightings = Vec::new();
    let mut absences = Vec::new();
    for host in fleet.hosts.iter().take(HOSTS_MAX) {
        let version = host.version.map(format_version).unwrap_or_default();
        let seen = format_timestamp(host.last_seen);
        sightings.push(sample(&[("host", &host.name), ("version", &version)], seen));
        absences.push(sample(&[("host", &host.name)], host.missing_keys().len()));
    }

    vec![
        (
            "dblock_host_last_seen_timestamp_seconds",
            "Time when this host was last seen, with its version of dblock.",
            sightings,
        ),
        (
            "dblock_host_missing_jobs",
            "Number of scheduled jobs that this host has stopped starting.",
            absences,
        ),
    ]
}

fn samples_per_job(
    jobs: &[Facts<'_>],
    value_of: impl Fn(&Facts<'_>) -> Option<String>,
) -> Vec<Sample> {
    jobs.iter()
        .filter_map(|job| Some(sample(&[("key", job.key)], value_of(job)?)))
        .collect()
}
