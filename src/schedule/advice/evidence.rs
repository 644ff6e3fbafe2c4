//! The evidence for the advice. `Observer` adds to it, and `Advice` draws conclusions from it.

use crate::lock::Now;
use crate::lock::rules::Rows;
use crate::records::{Origins, Variants};
use crate::schedule::decision::job::ScheduledJob;

/// The records that only the advice reads. Three more facts are in the journal: the difference of
/// commands, and each due time's dropped and intended invocations.
#[derive(Clone, Debug, Default, Hash)]
pub(in crate::schedule) struct Evidence {
    pub(super) origins: Origins,
    pub(super) variants: Variants,
}

impl Evidence {
    pub(in crate::schedule) fn read(rows: &Rows) -> Self {
        Self {
            origins: Origins::read(rows),
            variants: Variants::read(rows),
        }
    }

    pub(in crate::schedule) fn write(self, rows: &mut Rows, now: Now) {
        self.origins.write(rows, now);
        self.variants.write(rows, now);
    }
}

/// Draws conclusions from the evidence.
#[derive(Clone, Copy)]
pub(crate) struct Advice<'a> {
    pub(super) job: &'a ScheduledJob,
    pub(super) evidence: &'a Evidence,
}

impl<'a> Advice<'a> {
    pub(in crate::schedule) fn new(job: &'a ScheduledJob, evidence: &'a Evidence) -> Self {
        Self { job, evidence }
    }
}

/// Adds what an invocation shows to the evidence.
pub(in crate::schedule) struct Observer<'a> {
    pub(super) job: &'a mut ScheduledJob,
    pub(super) evidence: &'a mut Evidence,
}

impl<'a> Observer<'a> {
    pub(in crate::schedule) fn new(job: &'a mut ScheduledJob, evidence: &'a mut Evidence) -> Self {
        Self { job, evidence }
    }

    pub(super) fn advice(&self) -> Advice<'_> {
        Advice::new(self.job, self.evidence)
    }
}
