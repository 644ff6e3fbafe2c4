//! Chooses which invocation reports a problem to cron, so that not every host sends mail.
//!
//! A hung run or an indefinite block turns away every invocation on every host, and one invocation
//! a day reports it. Likewise, one invocation reports an interrupted run that will not be
//! restarted.

use super::decision::due::ScheduledStart;
use super::decision::progress::renewing_run;
use crate::lock::{Holder, State, Token};
use crate::records::Job;
use crate::records::coverage::HangReport;

impl Job {
    /// Clears the record of a report once the block is gone, or the run has finished or been replaced.
    pub(super) fn forget_obsolete_report(&mut self, holders: &[Holder]) {
        let interrupted = self.interrupted_run(holders).map(|run| run.token);
        self.coverage.hang.take_if(|report| {
            let run = Token(report.token);
            // Another command may recur, so its report stays.
            report.token != 0 && interrupted != Some(run) && !token_still_holds_key(run, holders)
        });
    }

    /// Returns whether another invocation has recently reported the run that holds the key. If not,
    /// records this invocation as the reporter.
    pub(super) fn test_and_set_hang_reported(
        &mut self,
        start: &ScheduledStart,
        holders: &[Holder],
    ) -> bool {
        let Some(run) = renewing_run(holders) else {
            return false;
        };

        let is_of_job = self.is_lease_of_job(run, Some(start));
        let run_of_job = is_of_job.then_some(run.grant.token);
        !self.claim_daily_report(run_of_job, start)
    }

    /// Returns whether this invocation has to report the interrupted run. Called when the job is
    /// out of tries, so the invocation cannot rerun it.
    pub(super) fn claim_abandoned_run_report(
        &mut self,
        start: &ScheduledStart,
        holders: &[Holder],
    ) -> bool {
        match self.interrupted_run_for(start, holders) {
            Some(run) => self.claim_daily_report(Some(run.token), start),
            None => false,
        }
    }

    /// Returns whether this invocation is the one to report `run` today, and records it if so. `None` stands
    /// for any other command on the key.
    pub(super) fn claim_daily_report(
        &mut self,
        run: Option<Token>,
        start: &ScheduledStart,
    ) -> bool {
        let own = HangReport {
            token: run.map_or(0, |token| token.0),
            reporter: start.identity.id,
            started: start.started,
        };

        let report = &mut self.coverage.hang;
        report.take_if(|known| known.token != own.token || start.is_a_day_after(known.started));
        // A repeated call finds its own invocation recorded, and gets the same answer again.
        report.get_or_insert(own).reporter == own.reporter
    }
}

/// Returns whether the lease or the block with this token still holds the key.
fn token_still_holds_key(token: Token, holders: &[Holder]) -> bool {
    holders
        .iter()
        .filter(|row| row.state.is_live() || row.state == State::Blocked)
        .any(|row| row.grant.token == token)
}

#[cfg(test)]
mod tests {
    use crate::records::StartId;
    use crate::schedule::Stage;
    use crate::schedule::fixtures::{TestKey, hourly, now};

    /// Returns whether a refused invocation reports the hung run, whose lease is still being
    /// renewed.
    fn reports(key: &mut TestKey, id: i64, minute: u32) -> bool {
        let run = key.rows.get_mut(&0).expect("a lease");
        run.expires_at = now(minute).clock + 30_000;
        run.ttl = std::time::Duration::from_secs(30);
        let mut start = hourly(minute);
        start.identity.id = StartId::new(id, false);
        let answer = key.check_in(&start, Stage::Refused, minute);
        answer.skip_reason.is_none() && !answer.remarks.is_obstacle_reported
    }

    #[test]
    fn one_invocation_reports_a_hung_run_and_one_more_each_day() {
        let mut key = TestKey::with_successes(&[60]);
        key.hold(120);
        assert_eq!(
            [1, 1, 2].map(|id| reports(&mut key, id, 180)),
            [true, true, false]
        );
        let hours = (4..60).filter(|hour| reports(&mut key, (*hour).into(), hour * 60));
        assert_eq!(Vec::from_iter(hours), [27, 51]);

        key.rows.remove(&0);
        key.arrive(&hourly(3600));
        assert_eq!(
            key.state(3600).coverage,
            crate::records::coverage::Coverage::default()
        );
    }

    #[test]
    fn another_command_that_keeps_getting_in_the_way_is_reported_once_a_day() {
        let mut key = TestKey::with_successes(&[60]);
        key.hold(120);
        let lease = key.rows.remove(&0).expect("a lease");
        let hours = (3..60).filter(|hour| {
            let mut other = lease.clone();
            other.grant.token.0 += u64::from(*hour);
            other.claimant.command = "vacuum".to_owned();
            key.rows.insert(0, other);
            reports(&mut key, (*hour).into(), hour * 60)
        });
        assert_eq!(Vec::from_iter(hours), [3, 27, 51]);
    }
}
