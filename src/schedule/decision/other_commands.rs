//! Tells a job's own runs from other commands that take its key without `--every`, for example to
//! avoid overlapping with it. Only the job's own success may end its trouble.

use super::due::MINUTE;
use crate::lock::{Claimant, Entry};
use crate::records::{Job, JobIdentity};

impl Job {
    /// Returns whether a run without `--every` has the job's command, which is that of the last run
    /// with `--every`, or one that has been declared since. If neither is known, any command may be the job's.
    pub(crate) fn is_own_command(&self, who: &Claimant) -> bool {
        let declared = self.times.declared_command();
        let is_declared = declared == Some(JobIdentity::id_of(who));
        match self.last_run() {
            Some(run) => is_declared || run.job.is_command_of(who),
            None => is_declared || declared.is_none(),
        }
    }

    /// Returns whether another command has been declared in place of this one.
    pub(crate) fn is_replaced_command(&self, who: &Claimant) -> bool {
        let declared = self.times.declared_command();
        declared.is_some_and(|id| id != JobIdentity::id_of(who))
    }

    /// Returns whether an entry of the history is a run of another command that came after the job's
    /// own runs. An earlier entry may be the job's, from before its command was edited.
    pub(crate) fn is_later_run_of_other_command(&self, entry: &Entry) -> bool {
        // Versions before 0.2.1 record no beginning, so any of their runs may be the job's.
        let may_be_job =
            entry.grant.owner.predates_journal() || self.is_own_command(&entry.claimant);
        if may_be_job || entry.is_by_operator() {
            return false;
        }

        // A success that counted would have moved this time. A resolution hides when the job became known.
        let known_since = match (self.last_success_in_schedule(), &self.done.resolution) {
            (Some((_, at)), _) => Some(at),
            (None, None) => Some(self.done.since),
            (None, Some(_)) => None,
        };
        if entry.succeeded() && known_since.is_some() {
            entry.grant_time() >= known_since && !self.is_recorded_success(entry)
        } else {
            let last_run = self.last_run();
            last_run.is_none_or(|run| entry.grant.token > run.token)
        }
    }

    /// Returns whether a successful entry is the run that the schedule has as its last success.
    ///
    /// The history dates a grant back from the release, which reaches the store after the schedule's record.
    /// So a run that was shorter than that delay seems to have begun after its own success.
    fn is_recorded_success(&self, entry: &Entry) -> bool {
        self.last_success_in_schedule().is_some_and(|(_, at)| {
            entry.grant.token <= self.last_ended_token()
                && self.last_duration() == Some(entry.held)
                && entry.grant_time() < Some(at + MINUTE)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{TestKey, exited, hourly, lease, now, start};

    #[test]
    fn a_quick_success_with_a_slow_release_stays_the_jobs_after_its_command_is_edited() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        key.run(&start("web-1", "new-report", 120), 3);
        let job = key.state(121);

        let success = |token, minutes, millis_later| Entry {
            acquired_at: Some(now(60).day + millis_later),
            ..exited(&lease(token, minutes), 0)
        };
        assert!(!job.is_own_command(&success(1, 0, 200).claimant));
        assert!(!job.is_later_run_of_other_command(&success(1, 0, 200)));

        // These differ from it in their order, their length and their time.
        assert!(job.is_later_run_of_other_command(&success(3, 0, 200)));
        assert!(job.is_later_run_of_other_command(&success(1, 1, 200)));
        assert!(job.is_later_run_of_other_command(&success(1, 0, 600_000)));
    }
}
