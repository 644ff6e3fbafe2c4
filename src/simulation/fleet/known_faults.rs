//! Faults of dblock that the simulation has found, and that are not mended yet. They are counted, but do
//! not fail the test. Remove an entry together with its fault.

use super::cron::DueTime;
use super::log::{Command, Log};
use super::oracle::Violation;
use super::scenario::Scenario;

struct KnownFault {
    what: &'static str,
    matches: fn(&Scenario, &Log, &Violation) -> bool,
}

const KNOWN_FAULTS: &[KnownFault] = &[
    KnownFault {
        what: "hosts that are off at two due times, with one start between, look like a scheduler that starts the job too rarely",
        matches: |scenario, log, violation| {
            let is_lost = |due: &&DueTime| {
                due.at < violation.at
                    && !log
                        .starts
                        .iter()
                        .any(|start| (start.job, start.due) == (due.job, due.at))
            };
            let has_mismatch = log
                .notifications
                .iter()
                .any(|it| it.at <= violation.at && it.summary.contains("starts do not fit"));
            let kinds = [
                (5, "a correct crontab has a mismatch"),
                (3, "an overdue job is not critical"),
            ];
            kinds.contains(&violation.kind)
                && has_mismatch
                && log.dues.iter().filter(is_lost).count() >= 2 * scenario.jobs.len()
        },
    },
    KnownFault {
        what: "after a restore, resolve leaves out a finished due time that is within its grace, and the job pages",
        matches: |_, log, violation| {
            let is_left_out = |due: &DueTime| {
                let within_grace = due.at..due.at + due.grace;
                let is_resolved = |it: &Command| {
                    it.name == "resolve" && it.status == Some(0) && within_grace.contains(&it.at)
                };
                (within_grace.end..due.next).contains(&violation.at)
                    && log.restores.iter().any(|it| within_grace.contains(&it.end))
                    && log.commands.iter().any(is_resolved)
            };
            violation.kind == (3, "a healthy job is critical") && log.dues.iter().any(is_left_out)
        },
    },
];

/// Returns the known fault that explains a violation.
pub(super) fn find(scenario: &Scenario, log: &Log, violation: &Violation) -> Option<&'static str> {
    let mut known = KNOWN_FAULTS.iter();
    known
        .find(|fault| (fault.matches)(scenario, log, violation))
        .map(|fault| fault.what)
}
