//! All that is stored about a scheduled job.

use std::time::Duration;

use super::advice::{Advice, Evidence, Remarks};
use super::decision::due::ScheduledStart;
use super::decision::job::ScheduledJob;
use super::decision::skip_reason::SkipReason;
use crate::lock::rules::Rows;
use crate::lock::{Holder, Now, Row};
use crate::records::roster::Roster;
use crate::records::{Coverage, ScheduleRow};

/// The stored state of a scheduled job.
#[derive(Clone, Debug, Hash)]
pub struct ScheduleState {
    /// The records that decide whether the job runs, and whether it is overdue.
    pub(crate) job: ScheduledJob,
    /// The records that explain due times without a run.
    pub(super) coverage: Coverage,
    /// What only the advice reads.
    pub(super) evidence: Evidence,
    pub(super) roster: Roster,
    /// See [`ScheduleRow::fingerprint`].
    pub(crate) fingerprint: u32,
    /// The answer to an invocation that has checked in.
    pub(crate) answer: Option<Box<CheckedIn>>,
}

/// The answer to an invocation that has checked in.
#[derive(Clone, Debug, Hash)]
pub(crate) struct CheckedIn {
    /// The invocation, with all that is known about it now. Later check-ins send this back.
    pub start: ScheduledStart,
    /// The key's leases and blocks.
    pub holders: Vec<Holder>,
    /// Why the invocation need not run the job, if it need not.
    pub skip_reason: Option<SkipReason>,
    /// Whether the invocation has to wait for the hosts before it, and then to repeat this check-in.
    pub lets_others_go_first: bool,
    /// Whether the invocation should check in again later, instead of requesting the lock now.
    pub polls: bool,
    pub remarks: Remarks,
}

impl ScheduleState {
    /// Reads the schedule state in a key's rows, if it has one.
    pub(crate) fn from_rows(rows: &Rows, now: Now) -> Option<Self> {
        let row = ScheduleRow::read(rows)?;
        Some(Self::from_records(&row, rows, now))
    }

    /// Reads the schedule states in the rows of several keys, which are sorted by key.
    pub(crate) fn from_rows_of_keys(rows: impl IntoIterator<Item = (Row, Now)>) -> Vec<Self> {
        let mut rows = rows.into_iter().peekable();
        let mut states = Vec::new();
        while let Some((first, now)) = rows.next() {
            let key = first.grant.key.clone();
            let mut rows_of_key = Rows::from([(first.grant.slot, first)]);
            while let Some((row, _)) = rows.next_if(|(row, _)| row.grant.key == key) {
                rows_of_key.insert(row.grant.slot, row);
            }

            if let Some(state) = Self::from_rows(&rows_of_key, now) {
                states.push(state);
            }
        }
        states
    }

    /// Decodes the state. The schedule's `row` need not be among the key's `rows` yet.
    pub(super) fn from_records(row: &ScheduleRow, rows: &Rows, now: Now) -> Self {
        let job = ScheduledJob::read(row, rows, now);
        let mut state = Self {
            roster: Roster::read(rows, &job.records),
            job,
            coverage: Coverage::read(rows),
            evidence: Evidence::read(rows),
            fingerprint: row.fingerprint(),
            answer: None,
        };
        state.job.longest_success = state.longest_success();
        state
    }

    /// Returns the state of a job whose key has these leases. A run in progress may keep the job from
    /// being overdue.
    pub(crate) fn with_holders(mut self, holders: &[Holder]) -> Self {
        self.job.note_holders(holders);
        self
    }

    /// Re-evaluates the run in progress, allowing for the `longest` recent success in the history.
    pub(crate) fn reassess_run_duration(&mut self, longest: Option<Duration>, holders: &[Holder]) {
        self.job.longest_success = self.job.longest_success.max(longest);
        self.job.note_holders(holders);
    }

    /// Chooses among the answers to one check-in. A server of a quorum may have missed the last runs.
    pub(crate) fn choose_quorum_answer(mut copies: Vec<Self>) -> Option<Self> {
        copies.sort_by_key(Self::staleness);
        let newest_allows_run = copies.first()?.skip_reason().is_none();

        // A server that has missed the beginning of a run, or a resolution, has just recorded this
        // invocation's run. Its copy therefore looks as recent as the others.
        let veto = copies.iter().position(Self::forbids_run);
        let place = veto.filter(|_| newest_allows_run).unwrap_or(0);

        // The chosen server may have missed the declaration that stored `--at-most-once`.
        let has_at_most_once = copies
            .iter()
            .any(|copy| copy.job.records.has_at_most_once());
        let mut chosen = copies.swap_remove(place);
        if let Some(answer) = &mut chosen.answer {
            answer.start.admission.job_has_at_most_once |= has_at_most_once;
        }
        Some(chosen)
    }

    fn skip_reason(&self) -> Option<&SkipReason> {
        self.answer.as_ref()?.skip_reason.as_ref()
    }

    fn forbids_run(&self) -> bool {
        self.skip_reason().is_some_and(|reason| {
            reason.is_out_of_tries()
                || matches!(reason, SkipReason::Resolved { .. } | SkipReason::Retired)
        })
    }

    /// Orders copies of one schedule state, the most recent first.
    pub(crate) fn staleness(&self) -> impl Ord + use<> {
        let newest = std::cmp::Reverse(self.job.records.version());
        // Among equals all hosts choose the same server, which decides who reports a mismatch.
        (newest, self.job.time_since_done_or_created().as_secs() / 60)
    }

    /// Returns what the records show to be wrong with the job's crontab lines or hosts.
    pub(crate) fn advice(&self) -> Advice<'_> {
        Advice::new(&self.job, &self.evidence)
    }

    /// Returns whether the invocation that has checked in will poll. If so, it should close its
    /// connection.
    pub(crate) fn will_poll(&self) -> bool {
        self.answer.as_ref().is_some_and(|answer| answer.polls)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Token;
    use crate::schedule::fixtures::{TestKey, key_name, now, start};
    use crate::schedule::{CheckIn, Stage};

    #[test]
    fn one_server_that_knows_of_an_earlier_run_keeps_a_job_from_running_twice() {
        let once_on = |host, id| {
            let mut start = start(host, "report", 120);
            (start.policy.at_most_once, start.identity.id) = (true, id);
            start
        };
        let [mut missed_it, mut knows] = [(); 2].map(|()| TestKey::with_successes(&[60]));
        knows.check_in(&once_on("web-1", 1), Stage::Granted(Token(2)), 120);
        let call = CheckIn {
            key: key_name(),
            start: once_on("web-2", 2),
            waited: std::time::Duration::ZERO,
            stage: Stage::Granted(Token(3)),
        };
        let copies =
            [&mut missed_it, &mut knows].map(|server| call.apply(&mut server.rows, now(121)));
        let answer =
            ScheduleState::choose_quorum_answer(copies.into()).and_then(|state| state.answer);
        let skip_reason = answer.expect("an answer").skip_reason;
        assert_eq!(
            skip_reason,
            Some(SkipReason::AlreadyStarted {
                host: "web-1".into()
            })
        );
    }

    #[test]
    fn records_with_a_later_end_do_not_supersede_those_with_a_later_begun_run() {
        let [mut has_end, mut has_start] = [(); 2].map(|()| TestKey::with_successes(&[60]));
        let supersedes = |one: &TestKey, other: &TestKey| {
            let [one, other] = [one, other].map(|key| key.state(190).job.records);
            one.supersedes(&other)
        };
        has_end.run(&start("web-1", "report", 120), 0);
        has_start.check_in(
            &start("web-1", "report", 120),
            Stage::Granted(Token(2)),
            120,
        );
        assert!(supersedes(&has_end, &has_start));
        has_start.check_in(
            &start("web-2", "report", 180),
            Stage::Granted(Token(3)),
            180,
        );
        assert!(!supersedes(&has_end, &has_start));
        assert!(!supersedes(&has_start, &has_end));
    }
}
