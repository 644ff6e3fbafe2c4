//! Compares the jobs of a crontab with those that the store knows from other hosts and crontabs.

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};

use crate::crontab::read::naming::{looks_generated, without_checksum};
use crate::crontab::read::scheduled::ExpectedJob;
use crate::schedule::{Calendar, Every};

/// A scheduled job in the store.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StoredJob {
    pub key: String,
    /// Its time fields, if it has no interval.
    pub fields: Option<String>,
    /// The checksum of the crontab that declared it last.
    pub crontab: Option<u32>,
    /// Whether this host has declared it, and no other has declared or started it.
    pub is_only_here: bool,
}

/// A doubt about the key of a job that only the user can clear up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum KeyDoubt {
    /// Another key has the job's name and times. If both keys are for one job, the job runs twice.
    Twin(String),
    /// Another crontab has the job's key. If it is for another job, only one of the two runs.
    Taken,
}

/// The jobs in a store, as seen from one crontab.
pub(crate) struct StoredJobs<'a> {
    crontab: u32,
    has_jobs: bool,
    /// The jobs that have a key of this crontab.
    own: HashMap<&'a str, &'a StoredJob>,
    /// All other jobs, indexed by key without the checksum.
    by_name: HashMap<&'a str, Vec<&'a StoredJob>>,
}

impl<'a> StoredJobs<'a> {
    pub(crate) fn new(stored: &'a [StoredJob], jobs: &[ExpectedJob<'_>], crontab: u32) -> Self {
        let own_keys: HashSet<_> = jobs.iter().map(|job| job.key.as_str()).collect();
        let mut own = HashMap::new();
        let mut by_name: HashMap<_, Vec<_>> = HashMap::new();
        for job in stored {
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
            has_jobs: !jobs.is_empty(),
            own,
            by_name,
        }
    }

    pub(crate) fn key_doubt(&self, job: &ExpectedJob<'_>) -> Option<KeyDoubt> {
        let key = job.key.as_str();
        let declarer = self.own.get(key).and_then(|stored| stored.crontab);
        if declarer.is_some_and(|crontab| crontab != self.crontab) {
            return Some(KeyDoubt::Taken);
        }

        if !looks_generated(key) {
            return None;
        }
        let namesakes = self.by_name.get(without_checksum(key))?;
        let twin = namesakes
            .iter()
            .find(|stored| !stored.is_only_here && has_same_times(stored, job))?;
        Some(KeyDoubt::Twin(twin.key.clone()))
    }

    /// Returns the jobs that this crontab has declared and no longer has, in the order of their keys.
    pub(crate) fn removed_jobs(&self) -> Vec<&'a StoredJob> {
        let mut gone: Vec<_> = self
            .by_name
            .values()
            .flatten()
            .copied()
            .filter(|stored| stored.crontab == Some(self.crontab))
            .collect();

        // If the store knows none of this crontab's jobs, the stored jobs may come from an
        // unrelated crontab of the same user.
        let may_be_unrelated = self.has_jobs && self.own.is_empty();
        if may_be_unrelated {
            gone.retain(|job| job.is_only_here);
        }

        gone.sort_by_key(|job| &job.key);
        gone
    }
}

fn has_same_times(stored: &StoredJob, job: &ExpectedJob<'_>) -> bool {
    let (Some(fields), Every::Calendar(own)) = (&stored.fields, &job.every) else {
        return false;
    };
    fields
        .parse::<Calendar>()
        .is_ok_and(|theirs| theirs.includes(own) && own.includes(&theirs))
}
