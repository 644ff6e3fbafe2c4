//! The check-ins of a run with `--once` or `--order`, at the same stages as those of a scheduled
//! job.

use super::{Acquisition, Pending, Purpose, Refusal, Step};
use crate::lock::Holder;
use crate::records::{Condition, MarkCheck};
use crate::schedule::Stage;
use crate::store::{Call, End};
use crate::system::clock::Tick;

impl Acquisition {
    pub(super) fn check_mark(&mut self, condition: Condition, stage: Stage, now: Tick) -> Step {
        // A number counts from the start of its job, a success only from the end.
        let starts = matches!((condition, stage), (Condition::Order(_), Stage::Granted(_)));
        self.await_answer(Purpose::Mark, now);
        Step::CheckMark(Box::new(MarkCheck {
            key: self.wanted.key.clone(),
            condition,
            setter: starts.then(|| self.wanted.claimant.clone()),
        }))
    }

    /// A mark ends the acquisition as the row that keeps the key busy.
    pub(super) fn marks_checked(&mut self, marks: Vec<Holder>, now: Tick) -> Step {
        if self.aborted.is_some() {
            return self.give_up(now);
        }
        (self.answered, self.last_error, self.failures) = (true, None, 0);
        self.stage = None;
        match self.pending.take() {
            Some(Pending::Grant(grant, sent)) => {
                self.former.retain(|owner| *owner != grant.owner);
                if marks.is_empty() {
                    return self.granted(grant, sent, now);
                }
                let release = Call::Release(grant, End::Dropped, None);
                self.clean_up(release, Refusal::Busy(marks), now)
            }
            _ if !marks.is_empty() => self.end(Refusal::Busy(marks), now),
            Some(Pending::Rows(rows)) => self.end(Refusal::Busy(rows), now),
            None => self.acquire(None, now),
        }
    }
}
