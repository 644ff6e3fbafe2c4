//! The two ways in which the advice uses a job's evidence. They are types of their own, so that the decision
//! cannot call them by accident.

use crate::records::Job;

/// Draws conclusions from the evidence.
#[derive(Clone, Copy)]
pub(crate) struct Advice<'a> {
    pub(super) job: &'a Job,
}

/// Adds what an invocation shows to the evidence.
pub(in crate::schedule) struct Observer<'a> {
    pub job: &'a mut Job,
}

impl Job {
    /// Returns what the records show to be wrong with the job's crontab lines or hosts.
    pub(crate) fn advice(&self) -> Advice<'_> {
        Advice { job: self }
    }
}
