//! The answer to a check-in.

use super::advice::Remarks;
use super::decision::due::ScheduledStart;
use super::decision::skip_reason::SkipReason;
use crate::lock::Holder;
use crate::records::Job;

/// The answer to an invocation that has checked in.
#[derive(Clone, Debug, Hash)]
pub(crate) struct CheckedIn {
    /// The job as this check-in has found it, with the invocation noted.
    pub job: Job,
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

impl CheckedIn {
    /// Chooses among the answers to one check-in. A server of a quorum may have missed the last runs.
    pub(crate) fn choose_quorum_answer(mut answers: Vec<Self>) -> Option<Self> {
        answers.sort_by_key(|answer| answer.job.staleness());
        let newest_allows_run = answers.first()?.skip_reason.is_none();

        // A server that has missed the beginning of a run, or a resolution, has just recorded this
        // invocation's run. Its copy therefore looks as recent as the others.
        let veto = answers.iter().position(Self::forbids_run);
        let place = veto.filter(|_| newest_allows_run).unwrap_or(0);

        // The chosen server may have missed the declaration that stored `--at-most-once`.
        let has_at_most_once = answers.iter().any(|it| it.job.options.at_most_once);
        let mut chosen = answers.swap_remove(place);
        chosen.start.admission.job_has_at_most_once |= has_at_most_once;
        Some(chosen)
    }

    fn forbids_run(&self) -> bool {
        self.skip_reason.as_ref().is_some_and(|reason| {
            reason.is_out_of_tries()
                || matches!(reason, SkipReason::Resolved { .. } | SkipReason::Retired)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::Token;
    use crate::records::StartId;
    use crate::schedule::fixtures::{TestKey, key_name, now, start};
    use crate::schedule::{CheckIn, Stage};

    #[test]
    fn one_server_that_knows_of_an_earlier_run_keeps_a_job_from_running_twice() {
        let once_on = |host, id| {
            let mut start = start(host, "report", 120);
            (start.policy.at_most_once, start.identity.id) = (true, StartId::new(id, false));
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
        let copies = [&mut missed_it, &mut knows].map(|server| server.call(&call, now(121)));
        let answer = CheckedIn::choose_quorum_answer(copies.into());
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
            let [one, other] = [one, other].map(|key| key.state(190));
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
