//! The check-ins of a run with `--once` or `--order`: before each attempt, after a grant, and
//! before it gives up.

use super::parts::Pending;
use super::{Acquisition, Refusal, Step};
use crate::lease::call::Call;
use crate::records::{Condition, Mark, MarkCheck};
use crate::schedule::Stage;
use crate::system::clock::Tick;

impl Acquisition {
    /// Makes another attempt, unless a mark has made the run needless in the meantime. Checking
    /// only after the grant would be too late: the grant overwrites the slot's row, which may
    /// record a success.
    pub(super) fn acquire_unless_marked(&mut self, slot: Option<u16>, now: Tick) -> Step {
        match self.wanted.condition {
            Some(_) => self.confirm_by_check_in(Pending::Attempt(slot), now),
            None => self.acquire(slot, now),
        }
    }

    pub(super) fn check_mark(&mut self, condition: Condition, stage: Stage, now: Tick) -> Step {
        // The number of `--order` is recorded when the job starts, the success of `--once` only
        // when it ends.
        let setter = match (condition, stage) {
            (Condition::Order(_), Stage::Granted(_)) => Some(self.wanted.claimant.clone()),
            _ => None,
        };
        let check = MarkCheck {
            key: self.wanted.key.clone(),
            condition,
            setter,
        };
        self.call_store(Call::CheckMark(Box::new(check)), now)
    }

    pub(super) fn on_mark_checked(&mut self, mark: Option<Box<Mark>>, now: Tick) -> Step {
        if self.aborted.is_some() {
            return self.end_after_abort(now);
        }

        let pending = self.check_ins.take_pending();
        // A store that refuses every attempt may still answer the reads between them.
        if !matches!(pending, Some(Pending::Attempt(_))) {
            self.store_contact.note_success();
        }
        self.check_ins.allow_attempts();

        match (pending, mark) {
            (Some(Pending::Grant(grant, sent)), mark) => {
                self.use_or_release_grant(mark.map(Refusal::Marked), grant, sent, now)
            }
            (_, Some(mark)) => self.clean_up_and_end(Refusal::Marked(mark), now),
            (Some(Pending::Rows(rows)), None) => self.clean_up_and_end(Refusal::Busy(rows), now),
            (Some(Pending::Attempt(slot)), None) => self.acquire(slot, now),
            (None, None) => self.acquire(None, now),
        }
    }
}
