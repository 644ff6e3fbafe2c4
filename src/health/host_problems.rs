//! The problems of hosts, each with all the jobs that it affects, and what to do about it.

use std::collections::BTreeMap;

use super::overview::Overview;
use crate::lock::Key;
use crate::output::text::{format_time_with_zone, list_first_names};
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
    let mut grouped: BTreeMap<_, Vec<(&Key, HostFinding)>> = BTreeMap::new();
    for state in &overview.schedules {
        for finding in state.host_findings() {
            let kind = match finding.trouble {
                HostTrouble::Stale { .. } => HostProblemKind::Stale,
                HostTrouble::TwoUsers(_) => HostProblemKind::TwoUsers,
                HostTrouble::Lost { .. } => HostProblemKind::Lost,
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

        let keys: Vec<Key> = findings.iter().map(|(key, _)| (*key).clone()).collect();
        let sightings = findings.iter().map(|(_, finding)| finding.seen_at);
        let last_seen = sightings.max().unwrap_or(latest.seen_at);
        problems.push(HostProblem {
            summary: describe(latest, last_seen, &keys, overview),
            step: advise(kind, &host, &keys, overview),
            seen_at: latest.seen_at,
            host,
            kind,
            keys,
        });
    }
    problems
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
        (HostTrouble::Lost { remaining }, _) => {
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
