//! What `dblock hosts` shows: all hosts, or the jobs of one.

use std::collections::BTreeSet;
use std::slice;

use serde::Serialize;

use super::status::render_remark;
use crate::health::{Difference, Fleet, Host, HostJob, HostProblem, Role};
use crate::lock::Key;
use crate::output::screen::{Screen, Tone, max_width, wrapped};
use crate::output::table::{KEEP_WHOLE, column, table};
use crate::output::text::{
    format_time, format_time_with_zone, format_version, list_first_names, rfc3339, sanitize,
};
use crate::records::roster::{ROSTER_MAX, RunLimits};
use crate::system::moment::HostTime;

/// The hosts of a store, and their problems.
pub(crate) struct HostsView<'a> {
    pub fleet: &'a Fleet<'a>,
    pub problems: &'a [HostProblem],
    pub now: HostTime,
}

/// Scripts rely on the JSON fields of these three types.
#[derive(Serialize)]
pub(crate) struct HostJson<'a> {
    /// `None` for the short-lived names, which are in `names`.
    host: Option<&'a str>,
    names: Vec<&'a str>,
    last_seen: Option<String>,
    version: Option<String>,
    jobs: usize,
    /// Whether `jobs` is only a lower bound.
    may_have_more_jobs: bool,
    differences: Vec<String>,
    problems: Vec<ProblemJson<'a>>,
}

#[derive(Serialize)]
struct ProblemJson<'a> {
    kind: &'static str,
    keys: &'a [Key],
    summary: &'a str,
    next_step: &'a str,
}

#[derive(Serialize)]
pub(crate) struct JobJson<'a> {
    host: &'a str,
    key: &'a Key,
    state: &'static str,
    user: Option<&'a str>,
    every: &'a [&'a str],
    last_seen: Option<String>,
    version: Option<String>,
    differences: Vec<String>,
}

impl<'a> HostsView<'a> {
    pub(crate) fn list_text(&self, screen: Option<Screen>) -> String {
        let rows = self.list_json();
        if rows.is_empty() {
            return paragraph(
                "No hosts are known yet. A host appears once it has started a job with --every, or while it holds or waits for a service.",
                screen,
            );
        }

        let columns = [
            column("HOST", KEEP_WHOLE, 0),
            column("LAST SEEN", KEEP_WHOLE, 0).with_zone_in_header(self.now),
            column("VERSION", KEEP_WHOLE, 0),
            column("JOBS", KEEP_WHOLE, 0),
            column("DIFFERS", 12, 1),
        ];
        let cells = rows.iter().map(|row| {
            let name = match row.host {
                Some(name) => name.to_owned(),
                None => format!("({}+ names)", row.names.len()),
            };
            let hosts = self
                .fleet
                .all_hosts()
                .filter(|host| row.names.contains(&host.name));
            let last_seen = hosts.map(|host| host.last_seen).max();
            let cells = [
                name,
                last_seen
                    .map(|at| format_time(at, self.now))
                    .unwrap_or_default(),
                row.version.clone().unwrap_or_default(),
                format!(
                    "{}{}",
                    row.jobs,
                    if row.may_have_more_jobs { "+" } else { "" }
                ),
                row.differences.join("; "),
            ];
            let tone = if row.problems.is_empty() {
                Tone::Good
            } else {
                Tone::Bad
            };
            (cells, tone)
        });

        let mut text = self.verdict(screen) + &advice(self.problems.iter(), screen);
        text += &format!("\n{}", table(&columns, cells, screen));
        if self.fleet.is_sample() {
            let note = format!(
                "A job remembers up to {ROSTER_MAX} hosts, so there may be more hosts, and a number with a + may be higher."
            );
            text += &format!("\n{}", paragraph(&note, screen));
        }
        text
    }

    fn verdict(&self, screen: Option<Screen>) -> String {
        let current = self
            .fleet
            .hosts
            .iter()
            .filter(|host| !host.current_keys().is_empty());
        let hosts = counted_at_least(current.count(), "host", self.fleet.is_sample());
        let jobs: BTreeSet<_> = self
            .fleet
            .all_hosts()
            .flat_map(Host::current_keys)
            .collect();
        let jobs = counted(jobs.len(), "job");
        let size = match (
            self.fleet.hosts.is_empty(),
            self.fleet.short_lived.is_empty(),
        ) {
            (_, true) => format!("{jobs} on {hosts}"),
            (true, false) => format!("{jobs} on hosts whose names come and go"),
            (false, false) => format!("{jobs} on {hosts}, and on others whose names come and go"),
        };

        let troubled: BTreeSet<_> = self.problems.iter().map(|problem| &problem.host).collect();
        let differing = self
            .fleet
            .hosts
            .iter()
            .filter(|host| !self.differences(host).is_empty());
        let verdict = match (troubled.len(), differing.count()) {
            (0, 0) => {
                return Tone::Good.paint(
                    paragraph(&format!("No differences: {size}."), screen).trim_end(),
                    screen,
                ) + "\n";
            }
            (0, 1) => "1 host differs from the others".to_owned(),
            (0, count) => format!("{count} hosts differ from the others"),
            (1, _) => "1 host needs attention".to_owned(),
            (count, _) => format!("{count} hosts need attention"),
        };
        let bound = if self.fleet.is_sample() {
            "At least "
        } else {
            ""
        };
        paragraph(&format!("{bound}{verdict}. {size}."), screen)
    }

    pub(crate) fn list_json(&self) -> Vec<HostJson<'a>> {
        let mut rows: Vec<_> = self
            .fleet
            .hosts
            .iter()
            .map(|host| HostJson {
                host: Some(host.name),
                differences: self.differences(host),
                ..self.summarize(slice::from_ref(host))
            })
            .collect();

        rows.sort_by_key(|row| (row.problems.is_empty(), row.host));

        if !self.fleet.short_lived.is_empty() {
            let mut row = self.summarize(&self.fleet.short_lived);
            let keys: BTreeSet<_> = self
                .fleet
                .short_lived
                .iter()
                .flat_map(|host| &host.jobs)
                .map(|job| job.key)
                .collect();
            let keys: Vec<_> = keys.into_iter().collect();
            row.differences.push(format!(
                "short-lived, for {}",
                jobs_phrase(&keys, row.may_have_more_jobs)
            ));
            rows.push(row);
        }
        rows
    }

    fn summarize(&self, hosts: &'a [Host<'a>]) -> HostJson<'a> {
        let latest = hosts.iter().max_by_key(|host| host.last_seen);
        let names: Vec<_> = hosts.iter().map(|host| host.name).collect();
        let keys: BTreeSet<_> = hosts.iter().flat_map(Host::current_keys).collect();
        HostJson {
            host: None,
            last_seen: latest.and_then(|host| rfc3339(host.last_seen)),
            version: latest.and_then(|host| host.version).map(format_version),
            jobs: keys.len(),
            may_have_more_jobs: self.fleet.may_miss_jobs_of(hosts),
            differences: Vec::new(),
            problems: self.problems_json(&names),
            names,
        }
    }

    fn problems_json(&self, names: &[&str]) -> Vec<ProblemJson<'a>> {
        self.problems
            .iter()
            .filter(|problem| names.contains(&problem.host.as_str()))
            .map(|problem| ProblemJson {
                kind: problem.kind.name(),
                keys: &problem.keys,
                summary: &problem.summary,
                next_step: &problem.step,
            })
            .collect()
    }

    /// Returns a few words for each way in which a host differs.
    fn differences(&self, host: &Host<'_>) -> Vec<String> {
        let is_sample = self.fleet.may_miss_jobs_of(slice::from_ref(host));
        let keys_with = |test: fn(&Difference<'_>) -> bool| {
            let differing = host
                .jobs
                .iter()
                .filter(|job| job.differences.iter().any(test));
            let mut keys: Vec<_> = differing.map(|job| job.key).collect();
            keys.dedup();
            keys
        };

        let kinds = [
            (
                "other times for",
                keys_with(|it| matches!(it, Difference::Times(_))),
            ),
            ("lacks", host.lacks.clone()),
            (
                "other options for",
                keys_with(|it| matches!(it, Difference::Limits(_))),
            ),
            (
                "another user for",
                keys_with(|it| matches!(it, Difference::User(_))),
            ),
        ];
        let mut differences = Vec::from_iter(self.absence(host, is_sample));
        for (what, keys) in kinds.iter().filter(|(_, keys)| !keys.is_empty()) {
            differences.push(format!("{what} {}", jobs_phrase(keys, is_sample)));
        }

        let newest = self
            .fleet
            .hosts
            .iter()
            .filter_map(|host| host.version)
            .max();
        if host.version.is_some() && host.version < newest {
            differences.push("older version".to_owned());
        }
        differences
    }

    /// Says since when a host has been missing, for all of its jobs or for some.
    fn absence(&self, host: &Host<'_>, is_sample: bool) -> Option<String> {
        let keys = host.missing_keys();
        let missing = host
            .jobs
            .iter()
            .filter(|job| keys.binary_search(&job.key).is_ok());
        let last_seen = missing.map(|job| job.last_seen).max()?;

        let since = format_time_with_zone(last_seen, self.now);
        Some(if host.current_keys().is_empty() {
            format!("not seen since {since}")
        } else {
            format!(
                "not seen starting {} since {since}",
                jobs_phrase(&keys, is_sample)
            )
        })
    }

    fn host_summary(&self, host: &Host<'_>) -> String {
        let name = host.name;
        let time = format_time_with_zone(host.last_seen, self.now);
        let version = host.version.map(format_version);

        let count = host.current_keys().len();
        if count == 0 {
            let version = version.map(|it| format!(", when it had dblock {it}"));
            return format!(
                "{name} has not been seen since {time}{}.",
                version.unwrap_or_default()
            );
        }

        let is_sample = self.fleet.may_miss_jobs_of(slice::from_ref(host));
        let jobs = counted_at_least(count, "job", is_sample);
        let version = version.map(|it| format!(" with dblock {it}"));
        format!(
            "{name} has {jobs}, and was last seen at {time}{}.",
            version.unwrap_or_default()
        )
    }

    /// Returns the problems and the jobs of one host.
    pub(crate) fn host_text(&self, host: &Host<'_>, screen: Option<Screen>) -> String {
        let summary = self.host_summary(host);

        let columns = [
            column("KEY", KEEP_WHOLE, 0),
            column("EVERY", 12, 0),
            column("USER", KEEP_WHOLE, 2),
            column("LAST SEEN", KEEP_WHOLE, 1).with_zone_in_header(self.now),
            column("NOTE", 24, 0),
        ];
        let mut rows: Vec<_> = host
            .jobs
            .iter()
            .map(|job| {
                let mut notes = describe_differences(job);
                if job.role != Role::Starts {
                    notes.insert(0, role_name(job.role).to_owned());
                }
                let is_odd = job.role == Role::Absent || !job.differences.is_empty();
                let cells = [
                    job.key.to_string(),
                    job.every.join("; "),
                    job.user.unwrap_or_default().to_owned(),
                    format_time(job.last_seen, self.now),
                    notes.join("; "),
                ];
                (cells, if is_odd { Tone::Odd } else { Tone::Good })
            })
            .collect();
        rows.sort_by_key(|(_, tone)| *tone == Tone::Good);

        let own_problems = self
            .problems
            .iter()
            .filter(|problem| problem.host == host.name);
        let mut text = paragraph(&summary, screen) + &advice(own_problems, screen);
        text += &format!("\n{}", table(&columns, rows, screen));
        if !host.lacks.is_empty() {
            let note = format!("Only other hosts start {}.", list_first_names(&host.lacks));
            text += &format!("\n{}", paragraph(&note, screen));
        }
        text
    }
}

pub(crate) fn jobs_json<'a>(host: &'a Host<'a>) -> impl Iterator<Item = JobJson<'a>> {
    host.jobs.iter().map(|job| JobJson {
        host: host.name,
        key: job.key,
        state: role_name(job.role),
        user: job.user,
        every: &job.every,
        last_seen: rfc3339(job.last_seen),
        version: job.version.map(format_version),
        differences: describe_differences(job),
    })
}

fn role_name(role: Role) -> &'static str {
    match role {
        Role::Starts => "scheduled",
        Role::Absent => "missing",
        Role::Holds => "running",
        Role::Waits => "waiting",
    }
}

fn describe_differences(job: &HostJob<'_>) -> Vec<String> {
    let describe = |difference: &Difference<'_>| match difference {
        Difference::Times(usual) => format!("others: {}", usual.join("; ")),
        Difference::User(usual) => format!("others: as {usual}"),
        Difference::Limits(usual) => format!(
            "{}, others: {}",
            format_limits(job.limits.unwrap_or_default()),
            format_limits(*usual)
        ),
    };
    job.differences.iter().map(describe).collect()
}

fn format_limits(limits: RunLimits) -> String {
    if limits.at_most_once {
        "--at-most-once".to_owned()
    } else {
        format!("--tries {}", limits.tries)
    }
}

fn advice<'a>(problems: impl Iterator<Item = &'a HostProblem>, screen: Option<Screen>) -> String {
    problems
        .map(|problem| {
            format!(
                "\n{}",
                render_remark(&problem.summary, Some(&problem.step), screen)
            )
        })
        .collect()
}

fn paragraph(text: &str, screen: Option<Screen>) -> String {
    wrapped(&sanitize(text), max_width(screen), 0).join("\n") + "\n"
}

/// Names one job, and counts several.
fn jobs_phrase(keys: &[impl ToString], is_sample: bool) -> String {
    match keys {
        [key] => key.to_string(),
        _ if is_sample => format!("{}+ jobs", keys.len()),
        _ => counted(keys.len(), "job"),
    }
}

/// Marks a count from a sample as a lower bound.
fn counted_at_least(count: usize, noun: &str, is_sample: bool) -> String {
    let bound = if is_sample { "at least " } else { "" };
    format!("{bound}{}", counted(count, noun))
}

fn counted(count: usize, noun: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{count} {noun}{plural}")
}
