//! The failures in a timeline, in one sentence for each key. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::timeline::{Bar, HistoryChart};
use crate::lock::{Ending, Entry, Key};
use crate::output::sanitize;
use crate::output::text::format_time;
use crate::system::signals;
use crate::views::endings::outcome_label;

/// A summary of one key's failed leases.
pub(super) struct Failures<'a> {
    pub last: &'a Entry,
    /// Such as `failed 4 times since Mon 04:04 (exit 3)`.
    pub sentence: String,
    /// Whether a later run has succeeded, or a person has dealt with the failures.
    pub recovered: bool,
}

impl<'a> Failures<'a> {
    /// Returns the failures of each key: ongoing ones first, then the most recent.
    pub(super) fn per_key(chart: &HistoryChart<'a>) -> Vec<Self> {
        let mut keys: BTreeMap<&Key, Vec<&Entry>> = BTreeMap::new();
        let leases = chart
            .bars()
            .filter(|bar| !bar.is_stopped_service())
            .filter_map(Bar::entry);
        for entry in leases.chain(chart.ends_of_failures.iter().copied()) {
            keys.entry(&entry.grant.key).or_default().push(entry);
        }

        let mut all: Vec<Self> = keys
            .into_values()
            .filter_map(|runs| Self::from_runs(runs, chart.to))
            .collect();
        all.sort_by_key(|failures| (failures.recovered, Reverse(failures.last.ended_at)));
        all
    }

    fn from_runs(mut runs: Vec<&'a Entry>, now: i64) -> Option<Self> {
        runs.sort_by_key(|run| run.ended_at);
        let (bad, good): (Vec<_>, Vec<_>) = runs.into_iter().partition(|run| run.is_failure());
        let first = *bad.first()?;
        let last = *bad.last()?;

        let since = format_time(first.ended_at?, now);
        let how = failure_cause(last);
        let mut sentence = match bad.len() {
            1 => format!(
                "failed at {since} on {} ({how})",
                sanitize(&last.claimant.host)
            ),
            count if bad.iter().all(|run| failure_cause(run) == how) => {
                format!("failed {count} times since {since} ({how})")
            }
            count => format!("failed {count} times since {since} (last: {how})"),
        };

        let mut later = good.iter().filter(|run| run.ended_at > last.ended_at);
        let command = later.clone().find(|entry| entry.is_by_operator());
        let success = later.find(|run| run.succeeded());
        if let Some(success) = success {
            sentence += &format!("; ok since {}", format_time(success.ended_at?, now));
        } else if let Some(command) = command {
            sentence += &format!(
                "; {} {}",
                outcome_label(command),
                format_time(command.ended_at?, now)
            );
        }

        Some(Self {
            last,
            sentence,
            recovered: success.is_some() || command.is_some(),
        })
    }
}

fn failure_cause(entry: &Entry) -> String {
    match (entry.ending, entry.status, entry.signal) {
        (Ending::Exited, Some(status), _) => format!("exit {status}"),
        (Ending::Signaled | Ending::Interrupted, _, Some(signal)) => signals::name(signal),
        _ => outcome_label(entry),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::LanesArg;
    use crate::lock::HOUR;
    use crate::views::history::timeline::tests::entry;

    #[test]
    fn each_key_has_one_sentence_whatever_the_lanes_are() {
        let runs = [
            ("same", "b", 1, 3),
            ("same", "a", 2, 3),
            ("mixed", "a", 3, 1),
            ("mixed", "a", 4, 2),
            ("once", "b", 5, 1),
            ("once", "a", 6, 0),
            ("well", "a", 7, 0),
        ];
        let runs = runs.map(|(key, host, hour, status)| Entry {
            status: Some(status),
            ..entry(key, host, 0, hour * HOUR, Ending::Exited)
        });
        let at = |hour| format_time(hour * HOUR, 48 * HOUR);
        for grouping in [LanesArg::Key, LanesArg::Host] {
            let chart = HistoryChart::new(&runs, &[], &[], grouping, 48 * HOUR, None);
            let all = Failures::per_key(&chart).into_iter();
            assert_eq!(
                all.map(|failures| failures.sentence).collect::<Vec<_>>(),
                [
                    format!("failed 2 times since {} (last: exit 2)", at(3)),
                    format!("failed 2 times since {} (exit 3)", at(1)),
                    format!("failed at {} on b (exit 1); ok since {}", at(5), at(6)),
                ]
            );
        }
    }
}
