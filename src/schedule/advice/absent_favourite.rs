//! Notices that the preferred host does not run the job. It may be down, or its name may have a typo.

use super::evidence::{Advice, Observer};
use crate::records::origins::AbsentFavourite;
use crate::schedule::decision::due::Due;

/// The most characters of a name that are stored. A host's own is no longer.
const NAME_MAX: usize = 64;

impl Observer<'_> {
    /// Looks at a start by the scheduler whose run begins.
    pub(super) fn note_preference(&mut self, due: &Due) {
        // A takeover shows nothing about who was first.
        if self.job.records.run_for(due).is_some() {
            return;
        }
        let known = self.evidence.origins.absent_favourite.take();
        self.evidence.origins.absent_favourite = due.policy.preference.as_ref().map(|preference| {
            let host = String::from_iter(preference.favourite.chars().take(NAME_MAX));
            let known = known.filter(|known| known.host == host);
            known.unwrap_or(AbsentFavourite {
                host,
                since: due.at,
            })
        });
    }
}

impl<'a> Advice<'a> {
    pub(crate) fn absent_favourite(&self) -> Option<&'a AbsentFavourite> {
        self.evidence.origins.absent_favourite.as_ref()
    }
}
