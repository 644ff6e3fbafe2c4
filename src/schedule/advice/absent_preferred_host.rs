//! Notices that the preferred host does not run the job. The host may be down, or misspelled.

use super::evidence::{Advice, Observer};
use crate::records::origins::AbsentPreferredHost;
use crate::schedule::decision::due::ScheduledStart;

impl Observer<'_> {
    /// Records whether the preferred host is absent. Called when a scheduled invocation begins its
    /// run.
    pub(super) fn note_absent_preferred_host(&mut self, start: &ScheduledStart) {
        // A takeover does not show which host got the lock first.
        if self.job.run_for(start).is_some() {
            return;
        }
        let policy = &start.policy;
        let is_behind = policy.preference.is_some();
        let first_host = policy.host_order.preferred_host().filter(|_| is_behind);
        self.job
            .evidence
            .origins
            .set_absent_preferred_host(first_host, start.due_at);
    }
}

impl<'a> Advice<'a> {
    pub(crate) fn absent_preferred_host(&self) -> Option<&'a AbsentPreferredHost> {
        self.job.evidence.origins.absent_preferred_host.as_ref()
    }
}
