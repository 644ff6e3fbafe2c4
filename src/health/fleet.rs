//! The hosts of a store: what each of them starts, holds or waits for, and how they differ.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use super::overview::Overview;
use crate::lock::{Key, Owner};
use crate::records::Job;
use crate::records::roster::{RosterEntry, RunLimits};
use crate::system::moment::StoreTime;

/// How many hosts have to follow each other before their names count as short-lived. Two are just
/// a host and its replacement.
const GENERATIONS_MIN: usize = 3;

#[derive(Debug, Default)]
pub(crate) struct Fleet<'a> {
    /// Sorted by name.
    pub hosts: Vec<Host<'a>>,
    /// The containers and Pods whose names come and go.
    pub short_lived: Vec<Host<'a>>,
    /// The jobs that may have more hosts than they can remember.
    sampled_keys: BTreeSet<&'a Key>,
}

#[derive(Debug)]
pub(crate) struct Host<'a> {
    pub name: &'a str,
    pub last_seen: StoreTime,
    /// The version at that time.
    pub version: Option<[u8; 3]>,
    /// Sorted by key. A key is listed once for each user.
    pub jobs: Vec<HostJob<'a>>,
    /// The jobs that its peers start, but it does not.
    pub lacks: Vec<&'a Key>,
}

#[derive(Debug)]
pub(crate) struct HostJob<'a> {
    pub key: &'a Key,
    pub role: Role,
    pub user: Option<&'a str>,
    /// The values of `--every`, if they are known.
    pub every: Vec<&'a str>,
    pub limits: Option<RunLimits>,
    pub version: Option<[u8; 3]>,
    pub last_seen: StoreTime,
    pub differences: Vec<Difference<'a>>,
    is_short_lived: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// Its scheduler starts the job.
    Starts,
    /// Its scheduler has stopped starting the job.
    Absent,
    Holds,
    Waits,
}

/// How a host starts a job differently. Each variant has what most other hosts use.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Difference<'a> {
    Times(Vec<&'a str>),
    User(&'a str),
    Limits(RunLimits),
}

impl Host<'_> {
    /// Returns the keys that the host still starts, holds or waits for.
    pub(crate) fn current_keys(&self) -> Vec<&Key> {
        let current = self.jobs.iter().filter(|job| job.role != Role::Absent);
        let mut keys: Vec<_> = current.map(|job| job.key).collect();
        keys.dedup();
        keys
    }

    /// Returns the keys that the host has stopped starting, as any user.
    pub(crate) fn missing_keys(&self) -> Vec<&Key> {
        self.jobs
            .chunk_by(|one, other| one.key == other.key)
            .filter(|jobs| jobs.iter().all(|job| job.role == Role::Absent))
            .map(|jobs| jobs[0].key)
            .collect()
    }
}

impl<'a> HostJob<'a> {
    fn new(key: &'a Key, role: Role, version: Option<[u8; 3]>, last_seen: StoreTime) -> Self {
        Self {
            key,
            role,
            user: None,
            every: Vec::new(),
            limits: None,
            version,
            last_seen,
            differences: Vec::new(),
            is_short_lived: false,
        }
    }
}

impl<'a> Fleet<'a> {
    /// The overview needs its rows, schedules, services and waiters.
    pub(crate) fn from_overview(overview: &'a Overview) -> Self {
        let mut fleet = Self::default();
        let mut jobs_by_host: BTreeMap<&str, Vec<HostJob<'_>>> = BTreeMap::new();
        // The keys whose hosts are all known, by their sets of current hosts.
        let mut keys_by_hosts: BTreeMap<BTreeSet<&str>, Vec<&Key>> = BTreeMap::new();

        for state in &overview.schedules {
            let jobs = scheduled_jobs(state, overview);
            if state.may_have_more_hosts() {
                if jobs.iter().all(|(_, job)| !job.is_short_lived) {
                    fleet.sampled_keys.insert(&state.key);
                }
            } else {
                let current = jobs.iter().filter(|(_, job)| job.role != Role::Absent);
                let hosts = current.map(|(host, _)| *host).collect();
                keys_by_hosts.entry(hosts).or_default().push(&state.key);
            }
            for (host, job) in jobs {
                jobs_by_host.entry(host).or_default().push(job);
            }
        }
        for key in overview.services.keys() {
            for (host, job) in holders_and_waiters(key, overview) {
                jobs_by_host.entry(host).or_default().push(job);
            }
        }

        for (name, mut jobs) in jobs_by_host {
            jobs.sort_by_key(|job| job.key);
            let latest = jobs.iter().map(|job| (job.last_seen, job.version)).max();
            let (last_seen, version) = latest.unwrap_or_default();
            let mut host = Host {
                name,
                last_seen,
                version,
                jobs,
                lacks: Vec::new(),
            };

            if host.jobs.iter().all(|job| job.is_short_lived) {
                fleet.short_lived.push(host);
            } else {
                host.lacks = keys_of_peers_only(&host, &keys_by_hosts);
                host.lacks.retain(|key| {
                    !overview
                        .schedule_of(key)
                        .is_some_and(|job| job.has_run_on(name))
                });
                fleet.hosts.push(host);
            }
        }
        fleet
    }

    /// Returns whether there may be hosts that no job remembers.
    pub(crate) fn is_sample(&self) -> bool {
        !self.sampled_keys.is_empty()
    }

    /// Returns whether these hosts may start a job that has had no room to remember them.
    pub(crate) fn may_miss_jobs_of(&self, hosts: &[Host<'_>]) -> bool {
        let jobs = hosts.iter().flat_map(|host| &host.jobs);
        let known: HashSet<_> = jobs.map(|job| job.key).collect();
        self.sampled_keys.iter().any(|key| !known.contains(key))
    }

    pub(crate) fn all_hosts(&self) -> impl Iterator<Item = &Host<'a>> {
        self.hosts.iter().chain(&self.short_lived)
    }
}

/// Returns the hosts of a scheduled job, each with its part in the job.
fn scheduled_jobs<'a>(state: &'a Job, overview: &'a Overview) -> Vec<(&'a str, HostJob<'a>)> {
    let key = &state.key;
    let entries: Vec<_> = state.hosts().collect();
    let mut jobs = Vec::new();

    for entry in &entries {
        let role = if state.is_absent(entry) {
            Role::Absent
        } else {
            Role::Starts
        };
        let mut every: Vec<_> = state
            .current_lines(entry)
            .map(|line| line.every.as_str())
            .collect();
        every.sort_unstable();

        let job = HostJob {
            user: Some(&entry.user),
            every,
            limits: Some(entry.limits),
            ..HostJob::new(key, role, Some(entry.version), entry.last_seen())
        };
        jobs.push((entry.host.as_str(), job));
    }
    mark_short_lived(&entries, &mut jobs);
    add_differences(&mut jobs);

    let has_short_lived = jobs.iter().any(|(_, job)| job.is_short_lived);
    // A start is recorded only when it ends.
    for (host, mut newer) in holders_and_waiters(key, overview) {
        match jobs.iter_mut().find(|(known, _)| *known == host) {
            Some((_, job)) if job.last_seen < newer.last_seen => {
                job.role = newer.role;
                job.version = newer.version;
                job.last_seen = newer.last_seen;
            }
            Some(_) => {}
            None => {
                newer.is_short_lived = has_short_lived;
                jobs.push((host, newer));
            }
        }
    }
    jobs
}

fn holders_and_waiters<'a>(key: &'a Key, overview: &'a Overview) -> Vec<(&'a str, HostJob<'a>)> {
    let facts = overview.facts(key);
    let now = overview.now.taken_as_store_time();
    let job = |role, user: &'a str, id: &Owner| HostJob {
        user: Some(user),
        ..HostJob::new(key, role, id.dblock_version(), now)
    };

    let mut jobs = Vec::new();
    for row in facts.rows.iter().filter(|row| row.is_running()) {
        let who = &row.claimant;
        jobs.push((
            who.host.as_str(),
            job(Role::Holds, &who.user, &row.grant.owner),
        ));
    }
    for waiter in facts.waiters {
        jobs.push((
            waiter.host.as_str(),
            job(Role::Waits, &waiter.user, &waiter.id),
        ));
    }
    jobs
}

/// If a job's hosts have replaced each other for several generations, marks all but those that have
/// been there throughout. `jobs` has one item for each entry.
fn mark_short_lived(entries: &[&RosterEntry], jobs: &mut [(&str, HostJob<'_>)]) {
    let gone_at = |index: usize| {
        let is_gone = jobs[index].1.role == Role::Absent;
        if is_gone {
            entries[index].last_seen()
        } else {
            StoreTime::MAX
        }
    };
    let mut by_end: Vec<_> = (0..entries.len())
        .map(|index| (gone_at(index), entries[index].first_seen))
        .collect();
    by_end.sort();

    let mut generations: Vec<StoreTime> = Vec::new();
    for (end, start) in by_end {
        if generations.last().is_none_or(|last_end| start > *last_end) {
            generations.push(end);
        }
    }
    if generations.len() < GENERATIONS_MIN {
        return;
    }

    for (entry, (_, job)) in entries.iter().zip(jobs) {
        let has_outlived_others =
            entry.first_seen <= generations[0] && entry.last_seen() > generations[1];
        job.is_short_lived = !has_outlived_others;
    }
}

/// Compares the hosts that still start a job.
fn add_differences(jobs: &mut [(&str, HostJob<'_>)]) {
    let mut current: Vec<_> = jobs
        .iter_mut()
        .map(|(_, job)| job)
        .filter(|job| job.role == Role::Starts)
        .collect();
    let times: Vec<_> = current.iter().map(|job| job.every.clone()).collect();
    let users: Vec<_> = current.iter().map(|job| job.user).collect();
    let limits: Vec<_> = current.iter().map(|job| job.limits).collect();

    for job in &mut current {
        if let Some(usual) = usual_instead_of(&job.every, &times) {
            job.differences.push(Difference::Times(usual.clone()));
        }
        if let Some(Some(usual)) = usual_instead_of(&job.user, &users) {
            job.differences.push(Difference::User(usual));
        }
        if let Some(Some(usual)) = usual_instead_of(&job.limits, &limits) {
            job.differences.push(Difference::Limits(*usual));
        }
    }
}

/// Returns the most common other value, unless `own` is more common than that.
fn usual_instead_of<'a, T: PartialEq>(own: &T, all: &'a [T]) -> Option<&'a T> {
    let count = |value: &T| all.iter().filter(|other| *other == value).count();
    let usual = all
        .iter()
        .filter(|value| *value != own)
        .max_by_key(|value| count(value))?;
    if count(usual) < count(own) {
        return None;
    }
    Some(usual)
}

/// Returns the keys that only a host's peers start. Its peers are the hosts with which it shares most
/// of its jobs, so that web servers do not lack the jobs of database servers.
fn keys_of_peers_only<'a>(
    host: &Host<'a>,
    keys_by_hosts: &BTreeMap<BTreeSet<&str>, Vec<&'a Key>>,
) -> Vec<&'a Key> {
    let mut shared: BTreeMap<&str, usize> = BTreeMap::new();
    for (hosts, keys) in keys_by_hosts
        .iter()
        .filter(|(hosts, _)| hosts.contains(host.name))
    {
        for other in hosts {
            *shared.entry(other).or_default() += keys.len();
        }
    }
    let own_count = shared.get(host.name).copied().unwrap_or_default();
    let is_peer = |other: &&str| shared.get(other).is_some_and(|count| count * 2 > own_count);

    let mut lacking: Vec<&Key> = keys_by_hosts
        .iter()
        .filter(|(hosts, _)| {
            !hosts.is_empty() && !hosts.contains(host.name) && hosts.iter().all(is_peer)
        })
        .flat_map(|(_, keys)| keys.iter().copied())
        .collect();
    if !lacking.is_empty() {
        let known: HashSet<_> = host.jobs.iter().map(|job| job.key).collect();
        lacking.retain(|key| !known.contains(key));
        lacking.sort();
    }
    lacking
}
