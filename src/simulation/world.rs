//! The state of the simulation, and the passing of time.

use std::collections::VecDeque;
use std::time::Duration;

use super::dice::Dice;
use super::run::Run;
use crate::job::supervisor::{Event, RunPlan};
use crate::lease::acquire::WaitLimit;
use crate::lease::call::Call;
use crate::lock::{Claimant, End, Key, Now, Revocation, Terms, Ttl, to_millis};
use crate::store::contract::Locks;
use crate::store::memory::{Memory, MemoryStore};
use crate::system::clock::Tick;
use crate::system::processes::Ended;

pub(super) const MILLI: Duration = Duration::from_millis(1);
pub(super) const SECOND: Duration = Duration::from_secs(1);

/// Returns a moment as a time of day. The simulation begins on the hour.
pub(super) fn time_of_day(moment: Duration) -> i64 {
    1_800_000_000_000 + to_millis(moment) as i64
}

pub(super) fn key() -> Key {
    Key::from_store("k".into())
}

/// The options shared by all runs in a world.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Options {
    pub(super) ttl: Ttl,
    pub(super) terms: Terms,
    pub(super) wait_limit: WaitLimit,
    pub(super) plan: RunPlan,
    pub(super) longest_job: Duration,
    /// The exit statuses from which each job picks its own.
    pub(super) statuses: &'static [u8],
    /// Whether the store has a queue, like a server. Otherwise waiters poll, as on a lock file.
    pub(super) has_queue: bool,
    /// Whether the faults are mild enough that no run may end in an error.
    pub(super) is_ordinary: bool,
}

/// A simulated event for one run.
#[derive(Clone, Debug, Hash)]
pub(super) enum Happening {
    Launch,
    Wake(Event),
    Resume,
    Crash,
    /// A call reaches the store. If it gets a response: its send time and the return latency.
    Arrival(Box<Call>, Option<(Tick, Duration)>),
    /// The job's first process ends.
    JobEnds(Ended),
    /// All its processes end.
    GroupEnds(Ended),
    GuardExpires,
    Operator(Intervention),
    Outage(Duration),
    /// This host needs so much longer than the others to reach the store after the outage.
    LateReturn(Duration),
}

/// An outage that begins just as the first job ends.
#[derive(Clone, Hash)]
pub(super) struct OutageAtJobEnd {
    pub(super) length: Duration,
    /// What happens to that job's host meanwhile.
    pub(super) holder_fate: Happening,
}

#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum Intervention {
    Revoke,
    Remove,
    Block,
}

#[derive(Clone, Hash)]
pub(super) struct World {
    pub(super) dice: Dice,
    pub(super) options: Options,
    /// The true time, which only the store's clock shows.
    pub(super) now: Duration,
    /// Scheduled events as (time, run, event), earliest first.
    pub(super) agenda: VecDeque<(Duration, usize, Happening)>,
    pub(super) runs: Vec<Run>,
    pub(super) memory: Memory,
    pub(super) down_until: Duration,
    pub(super) outage_at_first_job_end: Option<OutageAtJobEnd>,
    /// The first promise that was broken.
    pub(super) broken: Option<&'static str>,
    pub(super) is_traced: bool,
}

impl World {
    pub(super) fn new(options: Options, dice: Dice) -> Self {
        Self {
            dice,
            options,
            now: Duration::ZERO,
            agenda: VecDeque::new(),
            runs: Vec::new(),
            memory: Memory::default(),
            down_until: Duration::ZERO,
            outage_at_first_job_end: None,
            broken: None,
            is_traced: false,
        }
    }

    pub(super) fn after(&mut self, delay: Duration, id: usize, what: Happening) {
        let moment = self.now + delay;
        let place = self.agenda.partition_point(|(at, ..)| *at <= moment);
        self.agenda.insert(place, (moment, id, what));
    }

    /// Processes the next event, and returns whether to continue.
    pub(super) fn step(&mut self) -> bool {
        let Some((moment, id, what)) = self.next() else {
            self.check_all_ended();
            return false;
        };
        self.now = self.now.max(moment);
        let day = time_of_day(self.now);
        self.memory.now = Now { clock: day, day };
        self.check_leases();
        self.trace(id, &what);
        match what {
            Happening::Launch => self.launch(id),
            Happening::Wake(event) => self.wake(id, vec![event]),
            Happening::Resume => self.resume(id),
            Happening::Crash => self.crash(id),
            Happening::Arrival(call, back) => self.serve(id, *call, back),
            Happening::JobEnds(ended) => self.end_job(id, ended, false),
            Happening::GroupEnds(ended) => self.end_job(id, ended, true),
            Happening::GuardExpires => self.expire(id),
            Happening::Operator(order) => self.operate(id, order),
            Happening::Outage(length) => self.down_until = self.now + length,
            Happening::LateReturn(delay) => self.runs[id].cut_off_until = self.down_until + delay,
        }
        self.broken.is_none()
    }

    /// Takes the earliest of the agenda and all timers. No scenario needs an hour.
    fn next(&mut self) -> Option<(Duration, usize, Happening)> {
        let runs = self.runs.iter().enumerate();
        let timers = runs.filter_map(|(id, run)| run.timer().map(|(at, what)| (at, id, what)));
        let timer = timers.min_by_key(|(at, ..)| *at);
        let planned = self.agenda.front().map_or(Duration::MAX, |(at, ..)| *at);
        let next = timer
            .filter(|(at, ..)| *at < planned)
            .or_else(|| self.agenda.pop_front());
        next.filter(|(at, ..)| *at < 3600 * SECOND)
    }

    fn operate(&mut self, id: usize, order: Intervention) {
        let (run, mut store) = (&mut self.runs[id], MemoryStore(&mut self.memory));
        let done = match (order, &run.granted) {
            (Intervention::Block, _) => {
                store.block_all(&[key()], Some(10 * SECOND), &Claimant::default())
            }
            (_, None) => Ok(()),
            (Intervention::Revoke, Some(granted)) => {
                let by = Revocation {
                    by: "ops".into(),
                    reason: None,
                };
                store
                    .revoke(&granted.grant, &by)
                    .map(|was_held| run.truth.revoked |= was_held)
            }
            (Intervention::Remove, Some(granted)) => {
                run.truth.removed = true;
                run.truth.removed_under_job |= run.job.is_some_and(|job| job.is_alive);
                store.release(&granted.grant, End::Dropped, None).map(drop)
            }
        };
        done.expect("memory does not fail");
    }

    pub(super) fn trace(&self, id: usize, what: &dyn std::fmt::Debug) {
        if self.is_traced {
            println!("{:8.3} run {id}: {what:?}", self.now.as_secs_f64());
        }
    }
}
