//! The problems of hosts, each with all the jobs that it affects, and what to do about it.

use std::collections::{BTreeMap, HashMap};

use super::overview::Overview;
use crate::lock::{Key, Kind};
use crate::output::text::{format_time_with_zone, list_first_names};
use crate::records::Job;
use crate::schedule::{HostFinding, HostTrouble};
use crate::system::moment::StoreTime;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum HostProblemKind {
    Stale,
    TwoUsers,
    Lost,
}

impl HostProblemKind {
    /// Scripts match these names, and the ids of notices are computed from them.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Stale => "stale",
            Self::TwoUsers => "two-users",
            Self::Lost => "lost",
        }
    }

    /// Returns a few words that follow the host's name.
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::Stale => "has an old crontab",
            Self::TwoUsers => "starts a job as two users",
            Self::Lost => "has not been seen",
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct HostProblem {
    pub host: String,
    pub kind: HostProblemKind,
    pub keys: Vec<Key>,
    /// The host's last start among those that have lasted long enough to be reported.
    pub seen_at: StoreTime,
    pub summary: String,
    pub step: String,
}

/// Returns the problems that have lasted long enough for at least one job. They include the host's
/// other jobs with the same problem, so that jobs with different times make one message.
pub(crate) fn host_problems(overview: &Overview) -> Vec<HostProblem> {
    host_problems_among(overview, |_, _| true)
}

/// Like [`host_problems`], but counts a job's problem of some kind only if it passes a test.
pub(crate) fn host_problems_among(
    overview: &Overview,
    counts: impl Fn(&Key, HostProblemKind) -> bool,
) -> Vec<HostProblem> {
    let last_starts = last_starts(overview);
    let mut grouped: BTreeMap<_, Vec<(&Key, HostFinding)>> = BTreeMap::new();
    for state in &overview.schedules {
        for finding in state.host_findings() {
            let kind = match finding.trouble {
                HostTrouble::Stale { .. } => HostProblemKind::Stale,
                HostTrouble::TwoUsers(_) => HostProblemKind::TwoUsers,
                // A host that has started any job since is up, and was only rebooted or deployed.
                HostTrouble::Replaced { missed, .. }
                    if last_starts.get(&finding.host) >= Some(&missed) =>
                {
                    continue;
                }
                HostTrouble::Lost { .. } | HostTrouble::Replaced { .. } => HostProblemKind::Lost,
            };
            if counts(&state.key, kind) {
                let group = grouped.entry((kind, finding.host.clone())).or_default();
                group.push((&state.key, finding));
            }
        }
    }

    let mut problems = Vec::new();
    for ((kind, host), findings) in grouped {
        let lasting = findings.iter().filter(|(_, finding)| finding.is_lasting);
        let Some((_, latest)) = lasting.max_by_key(|(_, finding)| finding.seen_at) else {
            continue;
        };

        let mut keys: Vec<Key> = findings.iter().map(|(key, _)| (*key).clone()).collect();
        keys.dedup();
        let sightings = findings.iter().map(|(_, finding)| finding.seen_at);
        let last_seen = sightings.max().unwrap_or(latest.seen_at);
        let last_start = last_starts.get(&host).copied().unwrap_or(last_seen);
        let summary = describe_failover(&findings, last_start, overview)
            .unwrap_or_else(|| describe(latest, last_seen, &keys, overview));
        problems.push(HostProblem {
            summary,
            step: advise(kind, &host, &keys, overview),
            seen_at: latest.seen_at,
            host,
            kind,
            keys,
        });
    }
    problems
}

/// Returns when the rosters of some jobs have last seen each host.
pub(crate) fn last_sightings<'a>(
    jobs: impl Iterator<Item = &'a Job>,
) -> HashMap<String, StoreTime> {
    let mut sightings = HashMap::new();
    for entry in jobs.flat_map(|job| &job.roster.entries) {
        keep_latest(&mut sightings, &entry.host, entry.last_seen());
    }
    sightings
}

/// Returns when each host has last started any job. A roster lacks the starts that are not over yet.
fn last_starts(overview: &Overview) -> HashMap<String, StoreTime> {
    let mut starts = last_sightings(overview.schedules.iter());
    for (host, at) in &overview.other_sightings {
        keep_latest(&mut starts, host, *at);
    }

    let now = overview.now.taken_as_store_time();
    for row in overview.rows.iter().filter(|row| row.kind == Kind::Run) {
        let began = row.grant_time().unwrap_or(now - row.held);
        keep_latest(&mut starts, &row.claimant.host, began);
    }
    for waiter in overview.waiters.values().flatten() {
        keep_latest(&mut starts, &waiter.host, now - waiter.waiting);
    }
    starts
}

fn keep_latest(times: &mut HashMap<String, StoreTime>, host: &str, at: StoreTime) {
    let latest = times.entry(host.to_owned()).or_insert(at);
    *latest = at.max(*latest);
}

/// Names the jobs that have moved from a host, and their new hosts. Returns `None` if none has moved.
fn describe_failover(
    findings: &[(&Key, HostFinding)],
    last_start: StoreTime,
    overview: &Overview,
) -> Option<String> {
    let mut moved: BTreeMap<&str, Vec<&Key>> = BTreeMap::new();
    let mut others = Vec::new();
    for own in findings.chunk_by(|(one, _), (other, _)| one == other) {
        let new_host = own.iter().find_map(|(_, finding)| match &finding.trouble {
            HostTrouble::Replaced { by, .. } => Some(by.as_str()),
            _ => None,
        });
        match new_host {
            Some(host) => moved.entry(host).or_default().push(own[0].0),
            None => others.push(own[0].0),
        }
    }
    if moved.is_empty() {
        return None;
    }

    let host = &findings.first()?.1.host;
    let since = format_time_with_zone(last_start, overview.now);
    let places: Vec<_> = moved
        .iter()
        .map(|(by, keys)| format!("{by} has started {}", list_first_names(keys)))
        .collect();
    let mut text = format!(
        "{host} has not been seen since {since}. In its place, {}. A job that needs files from \
         {host} will not find them",
        places.join("; ")
    );
    if !others.is_empty() {
        text += &format!(", and {} may have no standby", list_first_names(&others));
    }
    Some(text)
}

fn describe(
    finding: &HostFinding,
    last_seen: StoreTime,
    keys: &[Key],
    overview: &Overview,
) -> String {
    let host = &finding.host;
    let count = keys.len();
    let names = list_first_names(keys);

    match (&finding.trouble, keys) {
        (HostTrouble::Stale { old, new, moved_on }, [key]) => format!(
            "{key} may run twice: {host} still starts it at '{old}', although {moved_on} has moved \
             it to '{new}'"
        ),
        (HostTrouble::Stale { .. }, _) => format!(
            "{count} jobs may run twice, because {host} still starts them at their old times: \
             {names}"
        ),
        (HostTrouble::TwoUsers([one, other]), [key]) => format!(
            "{host} starts {key} both as {one} and as {other}, so only one user's job runs each time"
        ),
        (HostTrouble::TwoUsers(_), _) => format!(
            "{host} starts {count} jobs as two users, so only one user's job runs each time: {names}"
        ),
        (HostTrouble::Lost { remaining } | HostTrouble::Replaced { by: remaining, .. }, _) => {
            let since = format_time_with_zone(last_seen, overview.now);
            match keys {
                [key] => format!(
                    "{host} has not been seen starting {key} since {since}, so {remaining} may have \
                     no standby"
                ),
                _ => format!(
                    "{host} has not been seen starting {count} jobs since {since}, so they may have \
                     no standby: {names}"
                ),
            }
        }
    }
}

fn advise(kind: HostProblemKind, host: &str, keys: &[Key], overview: &Overview) -> String {
    match kind {
        HostProblemKind::Stale => {
            // Otherwise the job is still expected at the old time for which the host last ran it.
            format!("update the crontab on {host}, then run 'dblock crontab --install'")
        }
        HostProblemKind::TwoUsers => {
            let entries = if keys.len() == 1 { "entry" } else { "entries" };
            format!("give one user's {entries} another --key")
        }
        HostProblemKind::Lost => {
            let retire = overview.suggester.command_for_host("retire", host);
            format!("check cron on {host}; if you have removed that host, run: {retire}")
        }
    }
}
