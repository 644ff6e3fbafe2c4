//! Decides which invocations report that their due time has no tries left.

use super::evidence::Observer;
use super::recent::in_same_cron_minute;
use crate::records::DueRecord;
use crate::schedule::decision::due::{HOUR, ScheduledStart};

impl Observer<'_> {
    /// Returns whether an invocation that finds no tries left must report that, and records the
    /// report.
    ///
    /// Invocations at the same tick as the failed run stay silent, because that run reports its own
    /// failure. A later invocation may be a person's "run now", or a line that starts every minute.
    /// So only the first invocation within the grace reports, and after the grace one invocation
    /// every half hour.
    pub(super) fn claim_out_of_tries_report(&mut self, start: &ScheduledStart) -> bool {
        let Some(record) = self.job.due_record(start) else {
            return false;
        };

        let last_run = self.job.run_for(start).map(|run| run.started);
        if in_same_cron_minute(last_run.unwrap_or(record.first_started_at()), start.started) {
            return false;
        }

        if self.is_out_of_tries_reported(start, record) {
            return false;
        }
        self.job.evidence.origins.out_of_tries = Some(start.started);
        true
    }

    /// Returns whether another invocation's report is recent enough for this invocation to stay
    /// silent.
    fn is_out_of_tries_reported(&self, start: &ScheduledStart, record: &DueRecord) -> bool {
        let Some(reported_at) = self.job.evidence.origins.out_of_tries else {
            return false;
        };
        // A repeated call finds its own invocation recorded, and gets the same answer again.
        if reported_at == start.started {
            return false;
        }

        let due_time = record.stamp.at;
        if self.job.is_past_grace(due_time, start.started) {
            self.job.is_past_grace(due_time, reported_at)
                && start.started.since(reported_at) < HOUR / 2
        } else {
            reported_at >= record.first_started_at()
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::schedule::fixtures::{TestKey, hourly};

    #[test]
    fn no_tries_left_is_reported_once_within_the_grace_and_then_every_half_hour() {
        let with_one_try = |minute| {
            let mut start = hourly(minute);
            start.policy.tries = Some(1);
            start
        };
        let mut key = TestKey::default();
        for hour in [60, 120] {
            key.run(&with_one_try(hour), 3);
            let reports = [0, 5, 10, 20, 30, 50].map(|minute| {
                key.arrive(&with_one_try(hour + minute))
                    .remarks
                    .reports_last_try
            });
            assert_eq!(reports, [false, true, false, true, false, true]);
        }
    }
}
