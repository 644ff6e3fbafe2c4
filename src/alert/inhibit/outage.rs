//! Which alarms an outage of the store inhibits, once it is over. `round.rs` sends the outage itself.
//!
//! The recipient knows of the outage. So a job that is about to recover by itself is left alone, and its
//! lost due times are sent afterwards. Only a job that needs a person becomes a trouble.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::alert::cause::SharedCause;
use crate::health::suggestions::Rerun;
use crate::health::{Diagnosis, DiagnosisKind, Facts, Overview, Symptom};
use crate::lock::{Holder, Key, Kind, State};
use crate::output::text::format_time_with_zone;
use crate::records::{Ledger, LedgerEntry, Missed};
use crate::schedule::is_usual_duration;
use crate::system::moment::{HostTime, StoreTime};

/// How long a job may take to run again by itself.
const RECOVERY_WINDOW: Duration = Duration::from_secs(3600);

/// How much earlier than its last successful read `dblock alert` assumes an outage to begin. If
/// cron starts it and a job in the same minute, the store may have answered only one of them.
const SAME_MINUTE: Duration = Duration::from_secs(60);

/// If `dblock alert` has not read the store for longer than this, it was not being started, as on a
/// host that was off. The store's state during that time is unknown.
const LONGEST_PAUSE: Duration = Duration::from_secs(75 * 60);

/// How long an outage is assumed to have lasted if it is noticed after more than `LONGEST_PAUSE`.
const ASSUMED_UNNOTICED_TIME: Duration = Duration::from_secs(15 * 60);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::alert) struct Outage {
    /// The outage began between this and `noticed`.
    last_seen: StoreTime,
    noticed: HostTime,
    /// When `dblock alert` could use the store again.
    pub ended: StoreTime,
    /// The keys whose jobs the outage has kept from running, or has stopped.
    jobs: BTreeSet<String>,
    /// The keys without a schedule whose runs the outage has stopped. Keys from an earlier outage
    /// are left out, because they have already been sent.
    unscheduled: BTreeSet<String>,
}

impl Outage {
    /// Finds the jobs that an outage has affected, once the store is back.
    pub(in crate::alert) fn new(
        overview: &Overview,
        known: &BTreeMap<Key, LedgerEntry>,
        (last_seen, noticed): (StoreTime, HostTime),
        now: StoreTime,
    ) -> Self {
        let noticed_at = noticed.taken_as_store_time().min(now);
        let last_seen = if noticed_at.since(last_seen) > LONGEST_PAUSE {
            noticed_at - ASSUMED_UNNOTICED_TIME
        } else {
            last_seen - SAME_MINUTE
        };
        let mut outage = Self {
            last_seen,
            noticed,
            ended: now,
            ..Self::default()
        };

        for key in overview.keys() {
            let facts = overview.facts(key);
            // A service starts again by itself.
            if Ledger::is_key(key) || facts.is_only_a_service() {
                continue;
            }

            let was_well = known
                .get(key)
                .is_none_or(|entry| entry.open_incident().is_none());
            let is_stopped = was_well && outage.has_stopped_a_run(facts);
            // During maintenance, the job would not have run anyway.
            let is_held_up = outage.lost_due_time(facts).is_some() && !overview.is_blocked(key);
            if is_stopped || is_held_up {
                outage.jobs.insert(key.to_string());
            }
            if was_well && outage.has_ended_an_unscheduled_run(facts) {
                outage.unscheduled.insert(key.to_string());
            }
        }
        outage
    }

    /// Merges two outages if the jobs have had no time to recover between them.
    pub(in crate::alert) fn merged_with(mut self, earlier: Option<Self>) -> Self {
        if let Some(earlier) = earlier
            && self.last_seen.since(earlier.ended) < RECOVERY_WINDOW
        {
            self.last_seen = earlier.last_seen;
            self.noticed = earlier.noticed;
            self.jobs.extend(earlier.jobs);
        }
        self
    }

    pub(in crate::alert) fn stopped_unscheduled_keys(&self) -> impl Iterator<Item = &str> {
        self.unscheduled.iter().map(String::as_str)
    }

    /// Returns the last due time within the outage, if the job has had no success since.
    fn lost_due_time(&self, facts: Facts<'_>) -> Option<StoreTime> {
        let due = facts.schedule?.last_open_due_time(self.ended)?;
        (due >= self.last_seen).then_some(due)
    }

    /// Returns whether a run that began before the end of the outage has lost its lease.
    fn has_stopped_a_run(&self, facts: Facts<'_>) -> bool {
        let has_silent_run = facts.rows.iter().any(|row| {
            row.kind == Kind::Run
                && has_stopped_renewing(row)
                && self.is_before_end(row.grant_time())
        });
        if has_silent_run {
            return true;
        }

        facts.past.last.as_ref().is_some_and(|run| {
            run.ending.is_loss()
                && self.is_before_end(run.grant_time())
                && run.end_time() >= Some(self.last_seen)
        })
    }

    /// Unlike [`Self::has_stopped_a_run`], this needs certainty: a holder that is only silent may yet
    /// renew its lease. And it also finds a run that others have followed.
    fn has_ended_an_unscheduled_run(&self, facts: Facts<'_>) -> bool {
        if facts.schedule.is_some() {
            return false;
        }

        let has_expired_run = facts.rows.iter().any(|row| {
            row.kind == Kind::Run
                && row.state == State::Expired
                && self.is_before_end(row.grant_time())
        });
        let has_recorded_loss = facts
            .past
            .last_loss
            .is_some_and(|(began, ended)| began <= self.ended && ended >= self.last_seen);
        has_expired_run || has_recorded_loss
    }

    fn is_before_end(&self, moment: Option<StoreTime>) -> bool {
        moment.is_some_and(|at| at <= self.ended)
    }

    /// Returns whether the outage is the reason for a diagnosis.
    pub(in crate::alert) fn inhibits(&self, kind: DiagnosisKind, facts: Facts<'_>) -> bool {
        let is_affected = self.jobs.contains(facts.key.as_str());
        if !is_affected || facts.has_failed_to_start_since(self.ended) {
            return false;
        }

        match kind.policy().symptom {
            Symptom::FailedRun => self.has_stopped_a_run(facts),
            Symptom::NoRun => self.lost_due_time(facts).is_some() || self.has_stopped_a_run(facts),
            Symptom::Other => false,
        }
    }

    /// Returns whether the job may yet run without anybody's help.
    pub(in crate::alert) fn may_recover(&self, facts: Facts<'_>) -> bool {
        if let Some(run) = facts.oldest_row(Holder::is_running) {
            let usual = facts.usual_duration();
            let grace = facts.schedule.and_then(|state| state.times.grace);
            let allowed = RECOVERY_WINDOW.max(grace.unwrap_or_default());
            return run.held < allowed || (usual.is_some() && is_usual_duration(run.held, usual));
        }

        let Some(job) = facts.schedule else {
            return false;
        };
        // Under `--at-most-once`, a person has to check how far the run got.
        if facts.host_of_at_most_once_run().is_some() {
            return false;
        }

        let Some(due) = job.last_open_due_time(self.ended) else {
            return false;
        };
        let is_due_again_soon = job.next_due(due).since(self.ended) <= RECOVERY_WINDOW;
        let may_be_waiting = self.ended <= job.end_of_wait(due);
        is_due_again_soon || (may_be_waiting && job.now.since(self.ended) < RECOVERY_WINDOW)
    }

    /// Returns whether a job's trouble has begun with the outage, and not with an earlier due time.
    pub(in crate::alert) fn has_caused_trouble(&self, facts: Facts<'_>) -> bool {
        let first_open = facts.schedule.map(|state| state.first_open_due_time());
        first_open.is_none_or(|due| due >= self.last_seen) || self.has_stopped_a_run(facts)
    }

    /// Returns the diagnosis of a job that needs a person, with the outage as its cause.
    pub(in crate::alert) fn diagnosis_with_cause(
        &self,
        diagnosis: &Diagnosis,
        facts: Facts<'_>,
    ) -> Diagnosis {
        let outage = self.describe(facts.now);
        match self.lost_due_time(facts) {
            Some(due) if diagnosis.kind == DiagnosisKind::NotTried => {
                let headline = format!("it was due at {}, but {outage}", facts.format_time(due));
                Rerun::as_same_user_and_host(facts.last_runner()).diagnosis(
                    facts,
                    diagnosis.kind,
                    &headline,
                )
            }
            _ => Diagnosis {
                headline: format!("{}; {outage}", diagnosis.headline),
                ..diagnosis.clone()
            },
        }
    }

    /// Returns whether a gap has begun with the outage.
    pub(in crate::alert) fn has_caused_gap(&self, facts: Facts<'_>, gap: Missed) -> bool {
        // A run that the outage has stopped was due before the outage began.
        let may_be_stopped = self.jobs.contains(facts.key.as_str())
            && facts
                .schedule
                .is_some_and(|state| state.next_due(gap.first) >= self.last_seen);
        (gap.first >= self.last_seen || may_be_stopped) && gap.first <= self.ended
    }

    pub(in crate::alert) fn as_cause(&self, now: HostTime) -> SharedCause {
        SharedCause::Outage {
            description: self.describe(now),
        }
    }

    pub(in crate::alert) fn describe(&self, now: HostTime) -> String {
        let from = format_time_with_zone(self.noticed, now);
        let to = format_time_with_zone(self.ended, now);
        format!("the store was down from about {from} to {to}")
    }
}

/// Returns whether a holder has stopped renewing its lease.
fn has_stopped_renewing(row: &Holder) -> bool {
    match row.state {
        State::Expired => true,
        State::Held => !row.is_running(),
        State::Revoked | State::Closing | State::Done | State::Blocked => false,
    }
}
