//! The records that hold one part of a job as it is: their slots, and what each drops from a full row.

use super::codec::{self, JobRecord, ROW_CHARS, Record};
use crate::lock::{
    COVERAGE_SLOT, LATE_RUNS_SLOT, MOVES_SLOT, ORIGINS_SLOT, RESOLUTION_SLOT, VARIANTS_SLOT,
};
use crate::records::coverage::Coverage;
use crate::records::job::Resolution;
use crate::records::late_runs::LateRuns;
use crate::records::moves::Moves;
use crate::records::origins::{Origins, WatchList};
use crate::records::variants::Variants;

impl JobRecord for Origins {
    const SLOT: u16 = ORIGINS_SLOT;
    const IS_DELETED_IF_EMPTY: bool = true;
}

impl Record for Origins {
    fn drop_least_important(&mut self) -> bool {
        self.watch.machines.pop().is_some()
            || std::mem::take(&mut self.watch) != WatchList::default()
    }
}

impl JobRecord for Coverage {
    const SLOT: u16 = COVERAGE_SLOT;
    const IS_DELETED_IF_EMPTY: bool = true;
}

impl Record for Coverage {
    fn drop_least_important(&mut self) -> bool {
        codec::drop_first(&mut self.lines)
    }
}

impl JobRecord for Variants {
    const SLOT: u16 = VARIANTS_SLOT;
    const IS_DELETED_IF_EMPTY: bool = true;
}

impl Record for Variants {
    /// The examples lose their commands and schemas.
    fn drop_least_important(&mut self) -> bool {
        let before = self.suspicion.clone();
        for job in self.suspicion.iter_mut().flat_map(|it| &mut it.jobs) {
            job.command = "…".to_owned();
            job.schema = None;
        }
        self.suspicion != before
    }
}

impl JobRecord for Resolution {
    const SLOT: u16 = RESOLUTION_SLOT;
}

impl Record for Resolution {
    fn drop_least_important(&mut self) -> bool {
        // Truncate first, because the whole record is encoded again after each call.
        self.reason = self.reason.chars().take(ROW_CHARS).collect();
        self.reason.pop().is_some() || self.by.pop().is_some() || self.success.take().is_some()
    }
}

impl JobRecord for Moves {
    const SLOT: u16 = MOVES_SLOT;
}

impl Record for Moves {}

impl JobRecord for LateRuns {
    const SLOT: u16 = LATE_RUNS_SLOT;
}

impl Record for LateRuns {
    fn drop_least_important(&mut self) -> bool {
        codec::drop_first(&mut self.succeeded)
    }
}
