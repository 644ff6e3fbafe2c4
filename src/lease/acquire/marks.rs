//! The check-ins of a run with `--once` or `--order`, at the same stages as those of a scheduled
//! job.

use super::{Acquisition, Pending, Refusal, Step};
use crate::lease::call::Call;
use crate::records::{Condition, Mark, MarkCheck};
use crate::schedule::Stage;
use crate::store::End;
use crate::system::clock::Tick;

impl Acquisition {
    pub(super) fn check_mark(&mut self, condition: Condition, stage: Stage, now: Tick) -> Step {
        // A number counts from the start of its job, a success only from the end.
        let starts = matches!((condition, stage), (Condition::Order(_), Stage::Granted(_)));
        let check = MarkCheck {
            key: self.wanted.key.clone(),
            condition,
            setter: starts.then(|| self.wanted.claimant.clone()),
        };
        self.ask(Call::CheckMark(Box::new(check)), now)
    }

    pub(super) fn mark_checked(&mut self, mark: Option<Box<Mark>>, now: Tick) -> Step {
        if self.aborted.is_some() {
            return self.give_up(now);
        }
        (self.answered, self.last_error, self.failures) = (true, None, 0);
        self.stage = None;
        match (self.pending.take(), mark) {
            (Some(Pending::Grant(grant, sent)), mark) => {
                self.former.retain(|owner| *owner != grant.owner);
                let Some(mark) = mark else {
                    return self.granted(grant, sent, now);
                };
                let release = Call::Release(grant, End::Dropped, None);
                self.clean_up(release, Refusal::Marked(mark), now)
            }
            (_, Some(mark)) => self.end(Refusal::Marked(mark), now),
            (Some(Pending::Rows(rows)), None) => self.end(Refusal::Busy(rows), now),
            (None, None) => self.acquire(None, now),
        }
    }
}
