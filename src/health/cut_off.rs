//! A run that has ended without a result, because its host died, lost the store or told it to stop.

use super::facts::Facts;
use crate::lock::{Kind, State};
use crate::system::moment::StoreTime;

pub(crate) struct CutOffRun {
    pub host: String,
    pub began: StoreTime,
    /// The run did not last beyond this.
    pub ended_by: StoreTime,
}

impl Facts<'_> {
    /// Returns the last run that has ended, if it was cut off and no success has followed.
    pub(crate) fn cut_off_run(&self) -> Option<CutOffRun> {
        self.expired_run()
            .or_else(|| self.cut_off_run_in_history())
            .or_else(|| self.cut_off_run_in_schedule())
    }

    fn expired_run(&self) -> Option<CutOffRun> {
        let row = self.oldest_row(|row| row.state == State::Expired && row.kind == Kind::Run)?;
        let began = row
            .grant_time()
            .unwrap_or(self.now.taken_as_store_time() - row.held);

        // The row does not say when it expired, but each renewal has added at most one TTL.
        let terms = u32::try_from(row.renewals.saturating_add(1)).unwrap_or(u32::MAX);
        Some(CutOffRun {
            host: row.claimant.host.clone(),
            began,
            ended_by: began + row.ttl.saturating_mul(terms),
        })
    }

    fn cut_off_run_in_history(&self) -> Option<CutOffRun> {
        let ended_by = self.recorded_failure()?;
        if !self.past.was_interrupted() {
            return None;
        }

        let run = self.past.last.as_ref()?;
        Some(CutOffRun {
            host: run.claimant.host.clone(),
            began: run.grant_time().unwrap_or(ended_by - run.held),
            ended_by,
        })
    }

    fn cut_off_run_in_schedule(&self) -> Option<CutOffRun> {
        let job = self.schedule?;
        let run = job.interrupted_run(self.rows)?;
        let began = run.started.taken_as_store_time();
        if job.has_success_or_resolution() && began < job.done.since {
            return None;
        }

        let recorded_end = job.failed_at().filter(|at| *at >= began);
        Some(CutOffRun {
            host: run.job.host,
            began,
            ended_by: recorded_end.unwrap_or(job.now),
        })
    }
}
