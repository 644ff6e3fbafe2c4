//! Compares the jobs of a crontab with those that the store knows from other hosts and crontabs.

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};

use super::naming::{looks_generated, without_checksum};
use super::scheduled::Expected;
use crate::schedule::{Calendar, Every};

/// A scheduled job in the store.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Known {
    pub key: String,
    /// Its time fields, if it has no interval.
    pub fields: Option<String>,
    /// The checksum of the crontab that declared it last.
    pub crontab: Option<u32>,
    /// Whether this host has declared it, and no other has declared or started it.
    pub is_only_here: bool,
}

/// A doubt about the key of a job that only the user can settle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Conflict {
    /// This other key has the job's name and times. If it is the same job, that runs twice.
    Twin(String),
    /// Another crontab has the job's key. If it is for another job, only one of the two runs.
    Clash,
}

/// The jobs in a store, as seen from one crontab.
pub(crate) struct Others<'a> {
    crontab: u32,
    /// The jobs that have a key of this crontab.
    own: HashMap<&'a str, &'a Known>,
    /// The others, by their keys without checksums.
    by_name: HashMap<&'a str, Vec<&'a Known>>,
}

impl<'a> Others<'a> {
    pub(crate) fn new(known: &'a [Known], jobs: &[Expected<'_>], crontab: u32) -> Self {
        let own_keys: HashSet<_> = jobs.iter().map(|job| job.key.as_str()).collect();
        let (mut own, mut by_name) = (HashMap::new(), HashMap::<_, Vec<_>>::new());
        for job in known {
            if own_keys.contains(&*job.key) {
                own.insert(&*job.key, job);
            } else {
                by_name
                    .entry(without_checksum(&job.key))
                    .or_default()
                    .push(job);
            }
        }
        Self {
            crontab,
            own,
            by_name,
        }
    }

    pub(crate) fn conflict(&self, job: &Expected<'_>) -> Option<Conflict> {
        let declarer = self.own.get(job.key.as_str()).and_then(|it| it.crontab);
        if declarer.is_some_and(|crontab| crontab != self.crontab) {
            return Some(Conflict::Clash);
        }
        let key = job.key.as_str();
        if !looks_generated(key) {
            return None;
        }
        let mut namesakes = self.by_name.get(without_checksum(key))?.iter();
        let twin = namesakes.find(|it| !it.is_only_here && has_times_of(it, job))?;
        Some(Conflict::Twin(twin.key.clone()))
    }

    /// Returns the jobs that this crontab has declared and no longer has, in the order of their keys.
    pub(crate) fn gone(&self) -> Vec<&'a Known> {
        let others = self.by_name.values().flatten().copied();
        let mut gone = Vec::from_iter(others.filter(|it| it.crontab == Some(self.crontab)));
        gone.sort_by_key(|job| &job.key);
        gone
    }
}

fn has_times_of(known: &Known, job: &Expected<'_>) -> bool {
    let calendar = known
        .fields
        .as_ref()
        .and_then(|it| it.parse::<Calendar>().ok());
    match (&calendar, &job.every) {
        (Some(known), Every::Calendar(own)) => known.includes(own) && own.includes(known),
        _ => false,
    }
}
