//! The jobs of a crontab that run with `--every`, each with all of its lines.

use std::collections::HashMap;
use std::time::Duration;

use super::command::random_delay;
use super::launch::Launch;
use super::locked::{Locked, named_key, named_keys};
use super::table::{Job, Note, Table};
use super::times::{self, Times};
use crate::cli;
use crate::lock::Key;
use crate::schedule::Every;

pub(super) fn times_of(job: &Job<'_>) -> Result<Option<Times>, Note> {
    Times::of(job).map_err(|why| job.note(format!("in '{}': {why}", job.fields)))
}

/// A line with `--every`, and its own times.
pub(super) struct Scheduled<'a> {
    pub job: &'a Job<'a>,
    pub locked: Locked<'a>,
    pub times: Times,
}

/// Returns the lines of each job that has `--every`.
pub(super) fn scheduled<'a>(table: &'a Table<'a>) -> Result<Vec<Vec<Scheduled<'a>>>, Note> {
    let (mut jobs, mut places) = (Vec::<Vec<_>>::new(), HashMap::new());
    for job in &table.jobs {
        let locked = Locked::of(job).filter(|it| it.option("every").is_some());
        let Some(locked) = locked else { continue };
        let Some(mut times) = times_of(job)? else {
            continue;
        };
        if let Some(delay) = random_delay(&job.tokens) {
            times = times.delayed(delay.longest.min(cli::FOREVER));
        }
        let key = named_key(job).or(locked.value("key").map(str::to_owned));
        let place = *places.entry((key, locked.identity())).or_insert(jobs.len());
        jobs.resize_with(jobs.len().max(place + 1), Vec::new);
        jobs[place].push(Scheduled { job, locked, times });
    }
    Ok(jobs)
}

impl Scheduled<'_> {
    /// Returns the `--every` that the lines of its job call for, if it has another.
    pub(super) fn drift(&self, lines: &[Self]) -> Option<String> {
        let right = times::every(self.job, lines.iter().map(|line| &line.times));
        let (given, grace) = (self.locked.value("every")?, self.locked.value("grace"));
        let is_chosen = self
            .job
            .directive
            .is_some_and(|text| text.contains("--every"));
        // A variable has a value only when cron runs the line.
        let is_known = !given.contains('$') && self.locked.is_unconditional();
        (is_known && !is_chosen && given != right && !times::fits(&right, given, grace))
            .then_some(right)
    }
}

/// A job that the store is to expect.
pub(crate) struct Expected<'a> {
    pub key: Key,
    pub every: Every,
    pub grace: Option<Duration>,
    /// Its lines. There is at least one.
    pub lines: Vec<usize>,
    /// Whether a conversion has written it, so that a comment can give it another key.
    pub is_converted: bool,
    /// Whether a comment names its key.
    pub is_named: bool,
    pub launch: Option<Launch<'a>>,
}

/// Returns the scheduled jobs of a crontab.
pub(crate) fn expected<'a>(table: &'a Table<'a>) -> Result<Vec<Expected<'a>>, Note> {
    let named = named_keys(table);
    let of = |lines: &Vec<Scheduled<'a>>| {
        let Scheduled { job, locked, .. } = lines.first()?;
        let mut every = locked.value("every")?.to_owned();
        if let Some(zone) = job
            .variable("CRON_TZ")
            .filter(|_| every.contains(['*', '@']) && !every.contains('='))
        {
            every = format!("CRON_TZ={zone} {every}");
        }
        Some(Expected {
            key: Key::new(
                locked
                    .value("key")
                    .filter(|key| !key.contains(['$', '`']))?,
            )
            .ok()?,
            every: cli::every(&every).ok()?,
            grace: locked.value("grace").and_then(|it| cli::duration(it).ok()),
            lines: lines.iter().map(|line| line.job.line).collect(),
            is_converted: locked.is_converted(job, &named),
            is_named: lines.iter().any(|line| named_key(line.job).is_some()),
            launch: Launch::of(job, locked),
        })
    };
    Ok(scheduled(table)?.iter().filter_map(of).collect())
}
