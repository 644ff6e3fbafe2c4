//! Compares the copies of a job on the servers of a quorum.

use std::cmp::Reverse;

use crate::records::job::Job;

impl Job {
    /// Orders copies of one job, the most recent first.
    pub(crate) fn staleness(&self) -> impl Ord + use<> {
        let newest = Reverse((self.runs.result.token, self.revision));
        // Among equals all hosts choose the same server, which decides who reports a mismatch.
        (newest, self.time_since_done_or_created().as_secs() / 60)
    }

    /// Returns whether this copy may replace the `other` copy. It must record the end of a later run,
    /// and lack nothing newer: its server may have missed an invocation or a resolution since.
    #[cfg(any(feature = "net", test))]
    pub(crate) fn supersedes(&self, other: &Self) -> bool {
        let last_begun = |job: &Self| job.runs.last_begun.as_ref().map_or(0, |run| run.token);
        let result = &self.runs.result;
        let last_news = self.last_success_or_resolution().max(result.failed_at);
        result.token > other.runs.result.token
            && last_begun(self).max(result.token) >= last_begun(other)
            && last_news >= other.resolved_at()
    }
}
