//! Notices that the preferred host does not run the job. It may be down, or its name may have a typo.

use super::evidence::{Advice, Observer};
use crate::records::origins::AbsentFavourite;
use crate::schedule::decision::due::Due;

impl Observer<'_> {
    /// Looks at a start by the scheduler whose run begins.
    pub(super) fn note_preference(&mut self, due: &Due) {
        // A takeover shows nothing about who was first.
        if self.job.records.run_for(due).is_some() {
            return;
        }
        let favourite = due.policy.preference.as_ref().map(|it| &*it.favourite);
        self.evidence
            .origins
            .set_absent_favourite(favourite, due.at);
    }
}

impl<'a> Advice<'a> {
    pub(crate) fn absent_favourite(&self) -> Option<&'a AbsentFavourite> {
        self.evidence.origins.absent_favourite()
    }
}
