//! Store calls and network faults.

use std::time::Duration;

use super::world::{Happening, MILLI, World};
use crate::job::supervisor::Event;
use crate::lease::call::{Call, Reply};
use crate::problem::Problem;
use crate::schedule::Stage;
use crate::store::StoreError;
use crate::store::memory::MemoryStore;
use crate::system::clock::Tick;

#[derive(Clone, Copy, Debug)]
enum NetworkFault {
    Unreachable,
    Deadlock,
    Slow,
    RequestLost,
    AnswerLost,
    /// The connection breaks, and the server executes the call later.
    ExecutedLate,
    /// A proxy sends it twice, and passes the second answer on.
    Repeated,
    /// It passes the first answer on, and the copy arrives later.
    RepeatedLate,
}

const FAULTS: [NetworkFault; 8] = [
    NetworkFault::Unreachable,
    NetworkFault::Deadlock,
    NetworkFault::Slow,
    NetworkFault::RequestLost,
    NetworkFault::AnswerLost,
    NetworkFault::ExecutedLate,
    NetworkFault::Repeated,
    NetworkFault::RepeatedLate,
];

impl World {
    /// Sends the next call of a run, unless one is under way, like the store thread.
    pub(super) fn send(&mut self, id: usize) {
        let run = &mut self.runs[id];
        if run.is_calling {
            return;
        }
        let Some(call) = run.calls.pop_front() else {
            return;
        };
        let fault = if self.now < self.down_until.max(run.cut_off_until) {
            Some(NetworkFault::Unreachable)
        } else {
            self.dice.fault(1.0, &FAULTS)
        };
        run.is_calling = true;
        run.truth.troubled |= fault.is_some();
        let sent = run.clock(self.now);
        let limit = self.options.plan.lease.timeline.call_timeout();
        let late = self.options.ttl.get() * 2;
        let answered = |back| Happening::Arrival(Box::new(call.clone()), Some((sent, back)));
        let unanswered = || Happening::Arrival(Box::new(call.clone()), None);
        let failed = |kind: fn(Problem) -> StoreError| {
            let error = kind(Problem::default());
            let reply = failure(&call, error);
            Happening::Wake(Event::Answer(sent, reply))
        };
        let cut = || failed(StoreError::Unavailable);
        let mut up_to = |most| MILLI + self.dice.span(most);
        let course = match fault {
            None => vec![(MILLI, answered(MILLI))],
            Some(NetworkFault::Unreachable) => vec![(MILLI, failed(StoreError::Unreachable))],
            Some(NetworkFault::Deadlock) => vec![(MILLI, failed(StoreError::Transient))],
            Some(NetworkFault::Slow) => vec![(up_to(limit / 2), answered(up_to(limit / 2)))],
            Some(NetworkFault::RequestLost) => vec![(limit, cut())],
            Some(NetworkFault::AnswerLost) => vec![(MILLI, unanswered()), (limit, cut())],
            Some(NetworkFault::ExecutedLate) => vec![(MILLI, cut()), (up_to(late), unanswered())],
            Some(NetworkFault::Repeated) => vec![(MILLI, unanswered()), (MILLI, answered(MILLI))],
            Some(NetworkFault::RepeatedLate) => {
                vec![(MILLI, answered(MILLI)), (up_to(late), unanswered())]
            }
        };
        for (delay, what) in course {
            self.after(delay, id, what);
        }
    }

    pub(super) fn serve(&mut self, id: usize, call: Call, back: Option<(Tick, Duration)>) {
        let (reply, takes) = match call {
            Call::Wait(.., limit) if self.options.has_queue => {
                let (step, takes) = self.step_in_queue(limit);
                (Reply::Queued(Ok(step)), takes)
            }
            _ => {
                let reply = call.clone().execute(&mut MemoryStore(&mut self.memory));
                (reply, Duration::ZERO)
            }
        };
        self.check_reply(id, &call, &reply);
        let truth = &mut self.runs[id].truth;
        if let Call::CheckIn(start) = &call
            && let Stage::Granted(token) = start.stage
            && token.0 > truth.announced_token
        {
            truth.announcements += 1;
            truth.announced_token = token.0;
        }
        if let Some((sent, delay)) = back {
            let answer = Happening::Wake(Event::Answer(sent, reply));
            self.after(takes + delay, id, answer);
        }
    }
}

pub(super) fn failure(call: &Call, error: StoreError) -> Reply {
    match call {
        Call::Acquire(_) => Reply::Acquired(Err(error)),
        Call::Look(_) => Reply::Looked(Err(error)),
        Call::ReadSchedule(_) => Reply::ScheduleRead(Err(error)),
        Call::FindUnreportedRun(..) => Reply::UnreportedRun(Err(error)),
        Call::Renew(..) => Reply::Renewed(Err(error)),
        Call::Release(..) | Call::FinishScheduled(..) | Call::FinishOnce(_) => {
            Reply::Released(Err(error))
        }
        Call::CheckIn(_) => Reply::CheckedIn(Err(error)),
        Call::CheckMark(_) => Reply::MarkChecked(Err(error)),
        Call::CountAsSuccess(..) => Reply::CountedAsSuccess(Err(error)),
        Call::KeepContext(..) | Call::NoteHost(_) => Reply::Recorded(Ok(())),
        Call::Record(_) | Call::KeepOutput(..) | Call::NoteDeadRun(_) => {
            Reply::Recorded(Err(error))
        }
        Call::Skip(_) => Reply::Skipped(Err(error)),
        Call::Wait(..) => Reply::Queued(Err(error)),
        Call::Peek(..) => Reply::Peeked { is_intact: false },
        Call::Forget(..) | Call::ForgetRefusals => Reply::Forgot(Err(error)),
    }
}
