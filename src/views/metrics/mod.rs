//! Metrics in the text format of Prometheus. Pure.
//!
//! Names follow Prometheus' conventions: base units, with the unit at the end. Here only
//! keys that the user named and some in trouble become labels. `fleet.rs` has the metrics of all
//! scheduled jobs, under other names, so that rules on these match no more keys.

mod fleet;
mod format;

use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap};
use std::fmt::Display;
use std::time::Duration;

pub(crate) use self::fleet::JOBS_MAX;
use self::format::{
    Metric, Sample, format_metrics, format_seconds, format_timestamp, parse_sample, sample,
};
use crate::alert::severity_of;
use crate::health::{AlertSeverity, DiagnosisKind, Facts, Overview};
use crate::lock::{Grant, Holder, Key};
use crate::store::RunCounts;
use crate::system::moment::{HostTime, StoreTime};

/// Maximum number of keys that become labels only because they are in trouble.
const UNNAMED_KEYS_MAX: usize = 100;

/// The name and the help text of the one metric that outlasts an outage.
const LAST_SUCCESS: (&str, &str) = (
    "dblock_last_success_timestamp_seconds",
    "Time when the key's last successful run ended.",
);

/// A key that the user named. Times are in milliseconds since 1970 UTC.
pub(crate) struct NamedKey<'a> {
    pub facts: Facts<'a>,
    /// Whether the store has a record of the key, if it can tell.
    pub is_known: Option<bool>,
    /// How many attempts gave up since the last grant.
    pub skipped: u64,
    pub last_end: Option<StoreTime>,
    pub last_success: Option<StoreTime>,
}

/// `last_day` has the runs of the last 24 hours, if there is a history.
pub(crate) fn render(
    overview: &Overview,
    named: &[NamedKey<'_>],
    last_day: Option<&HashMap<Key, RunCounts>>,
) -> String {
    let mut metrics = liveness_metrics(true, overview.now);
    metrics.extend(total_metrics(overview, named));
    metrics.push(severity_metric(overview, named));
    metrics.extend(missed_run_metrics(overview, named));
    if !named.is_empty() {
        metrics.extend(named_key_metrics(named));
    }
    metrics.extend(fleet::fleet_metrics(overview, last_day));
    format_metrics(metrics)
}

/// Returns all that can be said without the store. The last successes are taken from the `previous`
/// metrics: an alert on their age would fall silent without them, just when no job can run.
pub(crate) fn render_outage(previous: &str, now: HostTime) -> String {
    let (name, help) = LAST_SUCCESS;
    let last_successes: Vec<_> = previous
        .lines()
        .filter_map(|line| parse_sample(line, name))
        .collect();

    let mut metrics = liveness_metrics(false, now);
    if !last_successes.is_empty() {
        metrics.push((name, help, last_successes));
    }
    format_metrics(metrics)
}

fn liveness_metrics(is_up: bool, now: HostTime) -> Vec<Metric> {
    vec![
        (
            "dblock_up",
            "1 if the store responded, 0 otherwise.",
            vec![(String::new(), u8::from(is_up).to_string())],
        ),
        (
            "dblock_collected_timestamp_seconds",
            "Time when these metrics were written.",
            vec![(String::new(), format_timestamp(now))],
        ),
    ]
}

/// Returns the entries whose keys become labels: the first [`UNNAMED_KEYS_MAX`], and those that are named.
fn limit_key_cardinality<'a, T>(
    entries: Vec<(&'a Key, T)>,
    named: &[NamedKey<'_>],
) -> Vec<(&'a Key, T)> {
    let mut kept = Vec::new();
    for (place, (key, value)) in entries.into_iter().enumerate() {
        if place < UNNAMED_KEYS_MAX || named.iter().any(|named| named.facts.key == key) {
            kept.push((key, value));
        }
    }
    kept
}

/// Returns the severities of the named keys and of all keys in `dblock_key_trouble`, even a
/// severity of 0.
fn severity_metric(overview: &Overview, named: &[NamedKey<'_>]) -> Metric {
    let troubles = limit_key_cardinality(overview.troubles(), named);
    let mut keys: BTreeSet<_> = troubles.into_iter().map(|(key, _)| key).collect();
    keys.extend(named.iter().map(|named| named.facts.key));

    let mut samples = Vec::new();
    for key in keys {
        let value = match severity_of(overview, key) {
            None => 0,
            Some(AlertSeverity::Info) => 1,
            Some(AlertSeverity::Warning) => 2,
            Some(AlertSeverity::Critical) => 3,
        };
        samples.push(sample(&[("key", key)], value));
    }

    (
        "dblock_key_severity",
        "Severity of this key's current problem: 0 none, 1 info, 2 warning, 3 critical.",
        samples,
    )
}

/// Returns the misses of the named keys, and of the keys with the latest misses.
fn missed_run_metrics(overview: &Overview, named: &[NamedKey<'_>]) -> Vec<Metric> {
    let mut misses: Vec<_> = overview
        .schedules
        .iter()
        .filter_map(|schedule| Some((&schedule.key, schedule.gaps.last?)))
        .collect();
    misses.sort_by_key(|(_, missed)| Reverse(missed.last));

    let mut totals = Vec::new();
    let mut times = Vec::new();
    for (key, missed) in limit_key_cardinality(misses, named) {
        totals.push(sample(&[("key", key)], missed.total));
        times.push(sample(&[("key", key)], format_timestamp(missed.last)));
    }

    vec![
        (
            "dblock_missed_due_times_total",
            "Number of due times that passed without a successful run, counted once a later run \
             succeeds.",
            totals,
        ),
        (
            "dblock_last_missed_timestamp_seconds",
            "Most recent due time counted in dblock_missed_due_times_total.",
            times,
        ),
    ]
}

fn total_metrics(overview: &Overview, named: &[NamedKey<'_>]) -> Vec<Metric> {
    let total = |count: usize| vec![(String::new(), count.to_string())];
    let states = ["held", "revoked", "expired", "closing", "blocked"].map(|state| {
        let rows = overview
            .rows
            .iter()
            .filter(|row| row.state.as_str() == state);
        sample(&[("state", &state)], rows.count())
    });
    let overdue = overview
        .schedules
        .iter()
        .filter(|schedule| schedule.is_overdue());
    let kinds =
        DiagnosisKind::ALL.map(|kind| sample(&[("diagnosis", &kind)], overview.count(kind)));
    let troubles = limit_key_cardinality(overview.troubles(), named)
        .into_iter()
        .map(|(key, diagnosis)| sample(&[("key", key), ("diagnosis", &diagnosis.kind)], 1));

    vec![
        (
            "dblock_locks",
            "Number of rows in the lock table.",
            states.into(),
        ),
        (
            "dblock_waiters",
            "Number of processes waiting for a key.",
            total(overview.waiters.values().flatten().count()),
        ),
        (
            "dblock_scheduled_keys",
            "Number of keys whose job is scheduled with --every.",
            total(overview.schedules.len()),
        ),
        (
            "dblock_overdue_keys",
            "Number of keys whose job is scheduled with --every and is overdue.",
            total(overdue.count()),
        ),
        (
            "dblock_troubled_keys",
            "Number of keys with this diagnosis.",
            kinds.into(),
        ),
        (
            "dblock_key_trouble",
            "1 while this key has this diagnosis.",
            troubles.collect(),
        ),
    ]
}

fn named_key_metrics(named: &[NamedKey<'_>]) -> Vec<Metric> {
    vec![
        (
            "dblock_key_known",
            "1 if the store has a record of this key, 0 if it has none, as for a mistyped key.",
            samples_per_key(named, |key| key.is_known.map(u8::from)),
        ),
        (
            "dblock_key_waiters",
            "Number of processes waiting for this key.",
            samples_per_key(named, |key| Some(key.facts.waiters.len())),
        ),
        (
            "dblock_key_skips_in_a_row",
            "Number of attempts that found the key busy since it was last granted.",
            samples_per_key(named, |key| Some(key.skipped)),
        ),
        (
            "dblock_key_overdue",
            "1 if this key's job (scheduled with --every) is overdue, 0 otherwise.",
            samples_per_key(named, |key| {
                Some(u8::from(key.facts.schedule?.is_overdue()))
            }),
        ),
        (
            "dblock_lease_held_seconds",
            "Time since the current lease was granted.",
            samples_per_live_lease(named, |row| row.held),
        ),
        (
            "dblock_lease_remaining_seconds",
            "Time until the current lease expires.",
            samples_per_live_lease(named, |row| row.remaining),
        ),
        (
            "dblock_last_end_timestamp_seconds",
            "Time when the key's last lease ended.",
            samples_per_key(named, |key| key.last_end.map(format_timestamp)),
        ),
        (
            LAST_SUCCESS.0,
            LAST_SUCCESS.1,
            samples_per_key(named, |key| key.last_success.map(format_timestamp)),
        ),
        (
            "dblock_last_success_duration_seconds",
            "How long the key's last successful run took.",
            samples_per_key(named, |key| {
                Some(format_seconds(key.facts.last_success()?.took?))
            }),
        ),
    ]
}

/// Returns a sample for each key that has a value.
fn samples_per_key<T: Display>(
    named: &[NamedKey<'_>],
    value_of: fn(&NamedKey<'_>) -> Option<T>,
) -> Vec<Sample> {
    let mut samples = Vec::new();
    for key in named {
        if let Some(value) = value_of(key) {
            samples.push(sample(&[("key", key.facts.key)], value));
        }
    }
    samples
}

fn samples_per_live_lease(
    named: &[NamedKey<'_>],
    value_of: fn(&Holder) -> Duration,
) -> Vec<Sample> {
    named
        .iter()
        .flat_map(|key| key.facts.rows)
        .filter(|row| row.state.is_live())
        .map(|row| {
            let Grant { key, slot, .. } = &row.grant;
            let host = &row.claimant.host;
            let value = format_seconds(value_of(row));
            sample(&[("key", key), ("slot", slot), ("host", host)], value)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::tests::overview_of;

    #[test]
    fn without_keys_there_are_totals_only() {
        let overview = overview_of(&["a", "b", "c"].map(|key| (key, "waiter")));
        let text = render(&overview, &[], None);
        assert!(text.contains("dblock_locks{state=\"held\"} 0\n"), "{text}");
        assert!(text.contains("dblock_waiters 3\n"), "{text}");
    }
}
