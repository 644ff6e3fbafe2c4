//! The due times of a scenario, and the moments at which each host's cron starts them.

use super::scenario::{Event, Scenario, zone};
use super::scheduler::{CronDialect, HOUR, MINUTE, ticks};

/// A moment at which people want a job to run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct DueTime {
    pub job: usize,
    pub at: i64,
    pub next: i64,
    pub grace: i64,
    /// Whether it is the first after an edit of the times or the zone.
    pub follows_edit: bool,
}

pub(super) fn due_times(scenario: &Scenario, number: usize) -> Vec<DueTime> {
    let job = &scenario.jobs[number];
    let (mut fields, mut zone_name) = (&job.fields, &scenario.zone);
    let (mut from, mut end) = (scenario.begin, scenario.end);
    let mut times = Vec::new();
    let mut edits = Vec::new();
    for (at, event) in &scenario.events {
        let before = ticks(fields, CronDialect::Vixie, &zone(zone_name), from..*at);
        match event {
            Event::NewZone { zone } => zone_name = zone,
            Event::Move { job, fields: new } if *job == number => fields = new,
            Event::Retire { job } if *job == number => {
                end = end.min(*at);
                continue;
            }
            _ => continue,
        }
        times.extend(before);
        edits.push(*at);
        from = *at;
    }
    let rest = from..scenario.end + 2 * job.period;
    times.extend(ticks(fields, CronDialect::Vixie, &zone(zone_name), rest));

    let default_grace = if job.is_interval {
        job.period / 4
    } else {
        (job.period / 4).clamp(MINUTE, HOUR)
    };
    let mut dues = Vec::new();
    let mut previous = scenario.begin;
    for pair in times.windows(2).filter(|pair| pair[0] < end) {
        dues.push(DueTime {
            job: number,
            at: pair[0],
            next: pair[1],
            grace: job.grace.unwrap_or(default_grace),
            follows_edit: edits.iter().any(|at| (previous..=pair[0]).contains(at)),
        });
        previous = pair[0];
    }
    dues
}

/// Returns the times at which the first host starts a job while its crontab is stale.
pub(super) fn stale_times(scenario: &Scenario, job: usize) -> Vec<i64> {
    let (fields, zone) = (&scenario.jobs[job].fields, zone(&scenario.zone));
    let times_in = |span| ticks(fields, CronDialect::Vixie, &zone, span);
    scenario.stale_span().map(times_in).unwrap_or_default()
}

/// Returns the true time at which a host's cron starts a job, unless its clock has jumped over that. Nor
/// does a wrong clock make cron use times that the entry does not have yet, or no longer has.
pub(super) fn start_time(scenario: &Scenario, host: usize, job: usize, due: i64) -> Option<i64> {
    let mut random = fastrand::Rng::with_seed(scenario.seed ^ (due as u64 * 8 + host as u64));
    let start = due + random.i64(1..1500);
    for (at, event) in &scenario.events {
        if let Event::WrongClock { host: own, by } = event
            && *own == host
            && start >= *at
        {
            let shifted = start - by;
            let between = shifted.min(start)..shifted.max(start);
            let is_edited = scenario.edits(job).any(|at| between.contains(&at));
            return (shifted > *at && !is_edited).then_some(shifted);
        }
    }
    Some(start)
}
