//! Remembers the starts of machines that do not run the job.
//!
//! A second line may be on a machine that is never the first to get the key. But recording every
//! start would cost a write for each host. So a machine is watched only once it has differed from
//! the run, and until a due time passes at which it does not.

use super::pair::Pair;
use crate::records::origins::{Start, WATCHED_MAX, WatchList, WatchedMachine};
use crate::system::moment::HostTime;

impl WatchList {
    /// Records a start if it `differs` or its machine is watched. Returns that machine's first
    /// recorded start for the due time, which may be this one.
    pub(super) fn note(&mut self, pair: &Pair<'_>, differs: bool) -> Option<Start> {
        let origin = pair.due.identity.origin?;
        let is_own = |watched: &WatchedMachine| watched.machine == origin.machine;
        if !differs && !self.machines.iter().any(is_own) {
            return None;
        }
        if self.due != pair.run.due {
            self.begin(pair.run.due);
        }
        if differs && !self.machines.iter().any(is_own) {
            self.admit(origin.machine, pair);
        }
        let watched = self.machines.iter_mut().find(|watched| is_own(watched))?;
        watched.differs |= differs;
        let start = Start::of(origin, pair.due.started);
        Some(*watched.start.get_or_insert(start))
    }

    fn begin(&mut self, due: HostTime) {
        self.due = due;
        self.other = None;
        self.machines.retain(|watched| watched.differs);
        for watched in &mut self.machines {
            watched.start = None;
            watched.differs = false;
        }
    }

    /// A command with another id is more suspicious than one that may differ only in a time of day.
    /// It comes first, and takes the last place if none is free.
    fn admit(&mut self, machine: u32, pair: &Pair<'_>) {
        let watched = WatchedMachine {
            machine,
            ..WatchedMachine::default()
        };
        if pair.due.identity.job.id == pair.run.job.id {
            self.machines.push(watched);
        } else {
            self.machines.insert(0, watched);
        }
        self.machines.truncate(WATCHED_MAX);
    }
}
