//! Whether a job was retired after an invocation began. Such an invocation comes from an entry that has
//! since been removed, so it neither runs the job nor declares it again.

use std::time::Duration;

use super::due::ScheduledStart;
use crate::records::Job;

/// How much older than the retirement an invocation must be if only the clock shows their order.
const CLOCK_MARGIN: Duration = Duration::from_secs(1);

impl Job {
    /// Has an invocation remember the last retirement that preceded it, at its first check-in.
    pub(super) fn note_last_retirement(&self, start: &mut ScheduledStart, waited: Duration) {
        // An outage may have kept the invocation from checking in until after the retirement.
        let came_later = |at: &_| *at < self.now && self.now.since(*at) + CLOCK_MARGIN < waited;
        let last = self.times.retired_at.filter(|at| !came_later(at));
        start
            .admission
            .last_retirement
            .get_or_insert(last.unwrap_or_default());
    }

    /// Returns whether the job has been retired since an invocation began, and not declared again.
    pub(in crate::schedule) fn was_retired_during(&self, start: &ScheduledStart) -> bool {
        match (start.admission.last_retirement, self.times.retired_at) {
            (Some(known), Some(last)) => known != last && !self.is_known,
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::lock::Token;
    use crate::records::Job;
    use crate::schedule::decision::due::MINUTE;
    use crate::schedule::fixtures::{TestKey, hourly, key_name, lease, now};
    use crate::schedule::{CheckIn, SkipReason, Stage};

    #[test]
    fn a_waiting_invocation_skips_a_retired_job_but_a_later_one_declares_it_again() {
        let mut key = TestKey::default();
        let waiting = key.arrive(&hourly(60)).start;
        key.retire(now(61));
        key.retire(now(62));
        let answer = key.check_in(&waiting, Stage::Granted(Token(1)), 70);
        assert_eq!(answer.skip_reason, Some(SkipReason::Retired));
        assert!(Job::from_rows(&key.rows, now(0)).is_none());

        key.run(&hourly(71), 0);
        assert!(key.state(72).last_success().is_some());
    }

    #[test]
    fn an_invocation_that_reaches_the_store_only_after_the_retirement_skips_too() {
        let mut key = TestKey::with_successes(&[60]);
        key.retire(now(125));
        let call = CheckIn {
            key: key_name(),
            start: hourly(120),
            waited: 10 * MINUTE,
            stage: Stage::Arriving,
        };
        let skip_reason = key.call(&call, now(130)).skip_reason;
        assert_eq!(skip_reason, Some(SkipReason::Retired));
    }

    #[test]
    fn a_store_that_has_lost_its_data_does_not_pass_for_a_retirement() {
        let mut key = TestKey::default();
        let waiting = key.arrive(&hourly(60)).start;
        key.rows.clear();
        let answer = key.check_in(&waiting, Stage::Granted(Token(1)), 70);
        assert_eq!(answer.skip_reason, None);
    }

    #[test]
    fn the_end_of_a_run_does_not_bring_a_retired_job_back() {
        for status in [0, 3] {
            let mut key = TestKey::default();
            let running = key
                .check_in(&hourly(60), Stage::Granted(Token(1)), 60)
                .start;
            key.retire(now(61));
            key.check_out(&lease(1, 2), status, &running, 62);
            assert!(Job::from_rows(&key.rows, now(0)).is_none());
        }
    }
}
