//! `history --summary`: a line for each job, compared with the period before. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::Serialize;

use super::durations::Durations;
use super::timeline::Glyph;
use crate::lock::{Entry, Key, to_millis};
use crate::output::format_duration;
use crate::output::screen::{Screen, Tone, max_width, wrapped};
use crate::output::table::{KEEP_WHOLE, column, table};
use crate::output::text::{format_time_with_zone, rfc3339};
use crate::system::moment::StoreTime;

/// The runs of two periods of equal length, the second of which ends now.
pub(crate) struct Summary {
    from: StoreTime,
    now: StoreTime,
    jobs: BTreeMap<Key, Job>,
}

#[derive(Default)]
struct Job {
    current: Runs,
    previous: Runs,
}

#[derive(Default)]
struct Runs {
    count: u64,
    failures: u64,
    /// Only completed runs show how long a job takes.
    completed: Durations,
}

/// Scripts rely on the JSON fields of these two types.
#[derive(Serialize)]
pub(crate) struct JobJson<'a> {
    key: &'a Key,
    #[serde(flatten)]
    current: RunsJson,
    previous: RunsJson,
    median_change_percent: Option<i64>,
}

#[derive(Serialize)]
struct RunsJson {
    since: Option<String>,
    runs: u64,
    failures: u64,
    median_ms: Option<u64>,
    longest_ms: Option<u64>,
}

impl Summary {
    pub(crate) fn new(from: StoreTime, now: StoreTime) -> Self {
        Self {
            from,
            now,
            jobs: BTreeMap::new(),
        }
    }

    fn period(&self) -> Duration {
        self.now.since(self.from)
    }

    /// Returns when the period before begins.
    pub(crate) fn previous_from(&self) -> StoreTime {
        self.from - self.period()
    }

    /// Gives a job a line even if it has not run.
    pub(crate) fn add_job(&mut self, key: &Key) {
        self.jobs.entry(key.clone()).or_default();
    }

    pub(crate) fn add_runs(&mut self, entries: &[Entry]) {
        for entry in entries.iter().filter(|entry| !entry.is_by_operator()) {
            let job = self.jobs.entry(entry.grant.key.clone()).or_default();
            let runs = if entry.end_time() >= Some(self.from) {
                &mut job.current
            } else {
                &mut job.previous
            };

            runs.count += 1;
            runs.failures += u64::from(entry.is_failure());
            if Glyph::from_entry(entry).is_completed() {
                runs.completed.add(entry.held);
            }
        }
    }

    pub(crate) fn json(&self) -> Vec<JobJson<'_>> {
        self.jobs
            .iter()
            .map(|(key, job)| JobJson {
                key,
                current: job.current.json(self.from),
                previous: job.previous.json(self.previous_from()),
                median_change_percent: job.median_change_percent(),
            })
            .collect()
    }

    pub(crate) fn text(&self, screen: Option<Screen>) -> String {
        let since = format_time_with_zone(self.from, self.now);
        if self.jobs.is_empty() {
            return format!("No runs since {since}.\n");
        }

        let title = format!(
            "Runs since {since}, and the change against the {} before:",
            format_duration(self.period())
        );
        let columns = ["KEY", "RUNS", "FAILED", "MEDIAN", "CHANGE", "LONGEST"]
            .map(|header| column(header, KEEP_WHOLE, 0));
        let rows = self.jobs.iter().map(|(key, job)| {
            let tone = if job.current.failures > 0 {
                Tone::Odd
            } else {
                Tone::Good
            };
            (job.cells(key), tone)
        });

        let title = wrapped(&title, max_width(screen), 0).join("\n");
        format!("{title}\n\n{}", table(&columns, rows, screen))
    }
}

impl Job {
    fn cells(&self, key: &Key) -> [String; 6] {
        let Self { current, previous } = self;
        let with_change = |now: u64, before: u64| {
            // A job that is new has nothing to be compared with.
            if now == before || previous.count == 0 {
                now.to_string()
            } else {
                format!("{now} ({:+})", i128::from(now) - i128::from(before))
            }
        };
        let duration = |figure: Option<Duration>| figure.map_or("-".to_owned(), format_duration);

        [
            key.to_string(),
            with_change(current.count, previous.count),
            with_change(current.failures, previous.failures),
            duration(current.completed.median()),
            self.median_change_percent()
                .map_or("-".to_owned(), |percent| format!("{percent:+}%")),
            duration(current.completed.longest()),
        ]
    }

    fn median_change_percent(&self) -> Option<i64> {
        let now = i128::from(to_millis(self.current.completed.median()?));
        let before = i128::from(to_millis(self.previous.completed.median()?));
        ((now - before) * 100).checked_div(before)?.try_into().ok()
    }
}

impl Runs {
    fn json(&self, since: StoreTime) -> RunsJson {
        RunsJson {
            since: rfc3339(since),
            runs: self.count,
            failures: self.failures,
            median_ms: self.completed.median().map(to_millis),
            longest_ms: self.completed.longest().map(to_millis),
        }
    }
}
