//! A summary of a key's history.

use std::collections::HashMap;
use std::time::Duration;

use crate::lock::{Entry, Grant, Kind};
use crate::records::RunDetails;
use crate::store::RunContext;
use crate::system::moment::{HostTime, StoreTime};

/// Number of runs by which a key is judged.
pub(crate) const RUNS_JUDGED: u32 = 20;

/// Number of successes that are needed to know how long a job usually takes.
const SUCCESSES_MIN: usize = 3;

/// A successful run.
#[derive(Clone, Debug)]
pub(crate) struct Success {
    /// When the run ended.
    pub at: StoreTime,
    pub host: String,
    pub took: Option<Duration>,
}

impl Success {
    fn from_entry(entry: &Entry) -> Option<Self> {
        Some(Self {
            at: entry.end_time()?,
            host: entry.claimant.host.clone(),
            took: Some(entry.held),
        })
    }
}

/// The last runs of a key.
#[derive(Clone, Debug, Default)]
pub(crate) struct Past {
    /// The last run. May be omitted if it adds nothing to `success`.
    pub last: Option<Box<Entry>>,
    /// The working directory of the last run, if it was recorded.
    pub directory: Option<String>,
    pub details: RunDetails,
    /// The last run's due time, if it is known to have had one.
    pub due: Option<HostTime>,
    /// The entry of `dblock resolve`, if no run has ended since.
    pub resolution: Option<Box<Entry>>,
    pub success: Option<Success>,
    /// The median duration of the recent successes, not counting runs that were stopped.
    pub usual: Option<Duration>,
    /// The longest recent success.
    pub longest: Option<Duration>,
    /// How many runs in a row have had no success, and the end of the first of them.
    pub failures: u32,
    pub failing_since: Option<StoreTime>,
    /// How many of the `failures` were interrupted runs.
    pub interruptions: u32,
    /// The beginning and the end of the last run that could not keep its lease.
    pub last_loss: Option<(StoreTime, StoreTime)>,
    /// When a host last gave up because the key was busy.
    pub refused_at: Option<StoreTime>,
    /// Whether a run used a slot other than the first.
    pub has_slots: bool,
}

impl Past {
    /// The past of a key without a history.
    pub(super) const NONE: &Self = &Self {
        last: None,
        directory: None,
        details: RunDetails {
            stopped_by: None,
            restart_of: None,
            options: Vec::new(),
            zone: None,
            cron: None,
        },
        due: None,
        resolution: None,
        success: None,
        usual: None,
        longest: None,
        failures: 0,
        failing_since: None,
        interruptions: 0,
        last_loss: None,
        refused_at: None,
        has_slots: false,
    };

    /// Returns whether `dblock retire` has closed the key's failures, and no job has run since.
    pub(crate) fn is_retired(&self) -> bool {
        self.last.as_deref().is_some_and(Entry::is_retirement)
    }

    /// Returns whether the last run was interrupted.
    pub(crate) fn was_interrupted(&self) -> bool {
        let has_such_ending = self
            .last
            .as_ref()
            .is_some_and(|run| run.ending.is_interruption());
        has_such_ending || self.details.stopped_by.is_some()
    }

    /// Returns how many of the `failures` were not interruptions.
    pub(crate) fn uninterrupted_failures(&self) -> u32 {
        self.failures - self.interruptions
    }

    /// Sums up the last entries of a key and its last successes, both oldest first.
    pub(crate) fn from_history(entries: &[Entry], successes: &[Entry]) -> Self {
        Self::with_contexts(entries, successes, &HashMap::new())
    }

    /// Returns the runs whose contexts [`Self::with_contexts`] needs, apart from the successes.
    pub(crate) fn runs_needing_context<'a>(
        entries: &'a [Entry],
        successes: &'a [Entry],
    ) -> impl Iterator<Item = &'a Entry> {
        let runs = counted_runs(entries, successes);
        let failures = runs.clone().take_while(|entry| entry.is_failure()).count();
        runs.filter(|entry| entry.resolution_reason().is_none())
            .take(failures.max(1))
    }

    /// Like [`Self::from_history`], but also uses the recorded context of each run, such as its working directory.
    pub(crate) fn with_contexts(
        entries: &[Entry],
        successes: &[Entry],
        contexts: &HashMap<Grant, RunContext>,
    ) -> Self {
        let runs = counted_runs(entries, successes);
        let last = runs
            .clone()
            .find(|entry| entry.resolution_reason().is_none());
        let context = last.and_then(|run| contexts.get(&run.grant));
        let resolution = runs
            .clone()
            .next()
            .filter(|entry| entry.resolution_reason().is_some());

        let failed: Vec<_> = runs.take_while(|entry| entry.is_failure()).collect();
        let interruptions = failed
            .iter()
            .filter(|run| run.ending.is_interruption() || was_stopped(run, contexts))
            .count();

        Self {
            last: last.cloned().map(Box::new),
            directory: context.and_then(|context| context.directory.clone()),
            details: context.map(|it| it.details.clone()).unwrap_or_default(),
            due: context.and_then(RunContext::due_time),
            resolution: resolution.cloned().map(Box::new),
            success: successes.last().and_then(Success::from_entry),
            usual: median_duration(successes.iter().filter(|run| !was_stopped(run, contexts))),
            longest: successes.iter().map(|entry| entry.held).max(),
            failures: u32::try_from(failed.len()).unwrap_or(RUNS_JUDGED),
            failing_since: failed.last().and_then(|entry| entry.end_time()),
            interruptions: u32::try_from(interruptions).unwrap_or(RUNS_JUDGED),
            last_loss: last_loss(entries),
            refused_at: None,
            has_slots: entries.iter().any(|entry| entry.grant.slot > 0),
        }
    }
}

/// Returns the runs that count, the latest first.
fn counted_runs<'a>(
    entries: &'a [Entry],
    successes: &'a [Entry],
) -> impl Iterator<Item = &'a Entry> + Clone {
    entries
        .iter()
        .rev()
        .filter(|entry| entry.kind == Kind::Run && !is_superseded_by_success(entry, successes))
}

/// Returns whether an interrupted run was followed by a success in its slot. A frozen holder records
/// its lost lease only when it wakes up, which may be after the next run has succeeded.
fn is_superseded_by_success(entry: &Entry, successes: &[Entry]) -> bool {
    let follows = |success: &Entry| {
        success.grant.slot == entry.grant.slot && success.grant.token > entry.grant.token
    };
    entry.ending.is_interruption() && successes.iter().any(follows)
}

fn was_stopped(run: &Entry, contexts: &HashMap<Grant, RunContext>) -> bool {
    contexts
        .get(&run.grant)
        .is_some_and(|context| context.details.stopped_by.is_some())
}

fn last_loss(entries: &[Entry]) -> Option<(StoreTime, StoreTime)> {
    let run = entries
        .iter()
        .rfind(|entry| entry.kind == Kind::Run && entry.ending.is_loss())?;
    Some((run.grant_time()?, run.end_time()?))
}

fn median_duration<'a>(runs: impl Iterator<Item = &'a Entry>) -> Option<Duration> {
    let mut lengths: Vec<_> = runs.map(|run| run.held).collect();
    if lengths.len() < SUCCESSES_MIN {
        return None;
    }

    lengths.sort_unstable();
    Some(lengths[lengths.len() / 2])
}
