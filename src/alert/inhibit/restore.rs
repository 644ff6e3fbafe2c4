//! Notices that the store has gone back in time, as after a restore or a failover that has lost
//! commits: this host has seen a success that the store no longer has.
//!
//! The job then looks overdue, although it has run. Only a person knows whether its results were
//! lost too, so nothing here suggests running it again. The warning becomes critical if the job then
//! fails, or misses its next due time.

use serde::{Deserialize, Serialize};

use crate::health::{Diagnosis, DiagnosisKind, Facts, FollowUp, NextStep, Symptom};
use crate::lock::State;
use crate::output::sentences::format_missed_times;
use crate::records::{Job, LedgerEntry, Missed};
use crate::system::moment::StoreTime;

const NEXT_STEP: &str = "find out whether the job's results were lost too";

/// The last success of a job that this host has seen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::alert) struct SeenSuccess {
    at: StoreTime,
    host: String,
    /// The last due time that had been missed by then.
    last_miss: StoreTime,
    /// When this host first found the success missing from the store.
    lost_since: Option<StoreTime>,
}

impl SeenSuccess {
    /// Returns what to remember of a job now. A lost success stays until the recipient knows of the
    /// due times that seem missed because of it, or a person has resolved the job.
    pub(in crate::alert) fn updated(
        before: Option<Self>,
        state: &Job,
        entry: Option<&LedgerEntry>,
    ) -> Option<Self> {
        if let Some(mut seen) = before {
            let sent_miss = entry
                .and_then(LedgerEntry::sent_misses)
                .map(|(last, _)| last);
            let known_miss = seen.last_miss.max(sent_miss.unwrap_or_default());
            if state.has_lost_success(seen.at, known_miss) {
                seen.lost_since.get_or_insert(state.now);
                return Some(seen);
            }

            // After `resolve` the store still lacks the success. Remember the success, because a
            // second restore would undo only the resolution.
            if state
                .last_success_in_schedule()
                .is_none_or(|(_, at)| at < seen.at)
            {
                seen.lost_since = None;
                return Some(seen);
            }
        }

        let (host, at) = state.last_success_in_schedule()?;
        // An overlapping run may leave its gap after those of later ones.
        let last_miss = state.gaps.spans().map(|(_, last)| last).max();
        Some(Self {
            at,
            host: host.to_owned(),
            last_miss: last_miss.unwrap_or_default(),
            lost_since: None,
        })
    }

    pub(in crate::alert) fn detected_restore(&self) -> Option<Restore<'_>> {
        Some(Restore {
            noticed: self.lost_since?,
            success: Some(self),
        })
    }
}

/// The store has lost a success of one job.
#[derive(Clone, Copy)]
pub(in crate::alert) struct Restore<'a> {
    pub noticed: StoreTime,
    /// The lost success. `None` if only another host has seen it, or if the job has no schedule.
    success: Option<&'a SeenSuccess>,
}

impl Restore<'_> {
    pub(in crate::alert) fn noticed_by_other_host(noticed: StoreTime) -> Self {
        Self {
            noticed,
            success: None,
        }
    }

    /// Returns whether a diagnosis comes from the store's old state, and not from anything since.
    pub(in crate::alert) fn inhibits(&self, kind: DiagnosisKind, facts: Facts<'_>) -> bool {
        let has_new_expired_lease = facts
            .rows
            .iter()
            .any(|row| row.state == State::Expired && self.is_after_backup(row.grant_time()));
        let Some(job) = facts.schedule else {
            // The backup has the lease of a run that was in progress.
            return kind == DiagnosisKind::HostDied && !has_new_expired_lease;
        };

        let failed_run = facts.past.last.as_ref().filter(|run| run.is_failure());
        let has_failed_since = self.is_after_backup(job.failed_at())
            || has_new_expired_lease
            || failed_run.is_some_and(|run| self.is_after_backup(run.grant_time()));
        let lacks_success = kind.policy().symptom != Symptom::Other;
        let is_done = job.has_success_or_resolution() && self.is_after_backup(Some(job.done.since));

        // A due time during maintenance does not count as a chance to run.
        let unblocked = facts.schedule.and_then(Job::end_of_maintenance);
        let could_run_from = self.noticed.max(unblocked.unwrap_or_default());

        lacks_success
            && !has_failed_since
            && !is_done
            && !facts.has_failed_to_start_since(could_run_from)
    }

    /// Returns whether a moment is too late to come from the backup.
    fn is_after_backup(&self, moment: Option<StoreTime>) -> bool {
        let cutoff = match self.success {
            Some(lost) => lost.at,
            None => self.noticed,
        };
        moment.is_some_and(|at| at > cutoff)
    }

    /// Returns whether a slow run would be within its grace, if the store still had the success before it.
    pub(in crate::alert) fn explains_stuck_run(&self, facts: Facts<'_>) -> bool {
        let (Some(run), Some(state)) = (facts.stuck_run(), facts.schedule) else {
            return false;
        };
        state.is_within_grace(run) && self.inhibits(DiagnosisKind::Late, facts)
    }

    /// Returns the warning. It keeps the `kind` that every other host gives the trouble.
    pub(in crate::alert) fn diagnosis(&self, kind: DiagnosisKind, facts: Facts<'_>) -> Diagnosis {
        let mut headline = self.describe(facts);
        if let Some(success) = self.success
            && let Some(state) = facts.schedule
            && state.was_due_after(success.at)
        {
            let due = state.next_due(success.at);
            headline += &format!(
                "; the job was due again at {}, and dblock can't tell whether it ran",
                facts.format_time(due)
            );
        }

        let command = facts.suggester.command_for_key("resolve", facts.key) + " --reason TEXT";
        let resolve = FollowUp::new("then", "to clear this warning", NextStep::Command(command));
        Diagnosis::new(kind, &headline, NEXT_STEP)
            .with_follow_up(resolve)
            .warning_if(true)
    }

    /// Returns the diagnosis for a gap that only seems missed because of the restore, or `None` for
    /// a later gap.
    pub(in crate::alert) fn diagnosis_of_gap(
        &self,
        gap: Missed,
        facts: Facts<'_>,
    ) -> Option<Diagnosis> {
        if gap.first > self.noticed {
            return None;
        }

        let times = format_missed_times(gap, facts.now);
        let headline = format!(
            "{}. The job is working again, but the store shows no successful run {times}",
            self.describe(facts)
        );
        Some(Diagnosis::new(DiagnosisKind::Missed, &headline, NEXT_STEP))
    }

    fn describe(&self, facts: Facts<'_>) -> String {
        let success = match self.success {
            Some(run) => format!(
                "the record of the job's successful run at {} on {}",
                facts.format_time(run.at),
                run.host
            ),
            None if facts.schedule.is_none() => "the record of how a run ended".to_owned(),
            None => "a successful run".to_owned(),
        };
        format!(
            "the store has gone back in time, perhaps because it was restored from a backup, \
            and has lost {success}"
        )
    }
}
