//! Tells a job's own runs from other commands that take its key without `--every`, for example to
//! avoid overlapping with it. Only the job's own success may end its trouble.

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
            entry.grant_time() >= known_since
        } else {
            let last_run = self.last_run();
            last_run.is_none_or(|run| entry.grant.token > run.token)
        }
    }
}
