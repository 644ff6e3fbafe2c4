//! The progress of a run that another run can make needless: a scheduled one, or one with `--once`
//! or `--order`. It checks in before it asks for the key, after a grant, and before it gives up.

use crate::lock::{Grant, Holder};
use crate::schedule::{Remarks, Stage};
use crate::system::clock::Tick;

#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct CheckIns {
    /// The check-in to make before the next attempt. `None` once a check-in has shown that the run
    /// has to ask for the key.
    before_attempt: Option<Stage>,
    pending: Option<Pending>,
    remarks: Remarks,
}

/// A step that is taken only if the next check-in confirms it.
#[derive(Clone, Debug, Hash)]
pub(crate) enum Pending {
    /// Another attempt, at this slot or at any.
    Attempt(Option<u16>),
    /// A grant, and when its request was sent.
    Grant(Grant, Tick),
    /// Rows that end the wait.
    Rows(Vec<Holder>),
}

impl CheckIns {
    pub(crate) fn new(are_needed: bool) -> Self {
        Self {
            before_attempt: are_needed.then_some(Stage::Arriving),
            ..Self::default()
        }
    }

    pub(crate) fn stage_before_attempt(&self) -> Option<Stage> {
        self.before_attempt
    }

    /// Notes that the run stands by, and checks in again after a pause.
    pub(crate) fn begin_polling(&mut self) {
        self.before_attempt = Some(Stage::Polling);
    }

    /// Notes that the run has to ask for the key.
    pub(crate) fn allow_attempts(&mut self) {
        self.before_attempt = None;
    }

    /// Puts a step aside, and returns the stage of the check-in that has to confirm it.
    pub(crate) fn set_pending(&mut self, pending: Pending) -> Stage {
        let stage = match &pending {
            Pending::Attempt(_) => Stage::Polling,
            Pending::Grant(grant, _) => Stage::Granted(grant.token),
            Pending::Rows(_) => Stage::Refused,
        };
        self.pending = Some(pending);
        stage
    }

    pub(crate) fn take_pending(&mut self) -> Option<Pending> {
        self.pending.take()
    }

    pub(crate) fn update_remarks(&mut self, remarks: Remarks) {
        self.remarks.update(remarks);
    }

    pub(crate) fn remarks(&self) -> &Remarks {
        &self.remarks
    }
}
