//! Decides what `dblock alert` has to report, by comparing the keys with what its receiver was
//! last told.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::diagnosis::Diagnosis;
use super::facts::Facts;
use super::mismatch;
use super::overview::Overview;
use super::past::Success;
use super::rules::describe_misses;
use super::trouble::{Alerting, Trouble};
use crate::lock::Key;
use crate::records::LedgerEntry;
use crate::schedule::ScheduleState;
use crate::system::moment::{HostTime, StoreTime};

/// How long trouble may last before it is reported again.
const REMINDER: Duration = Duration::from_secs(86_400);

/// Something about one key that the receiver does not know yet.
#[derive(Debug)]
pub(crate) enum Notice {
    /// The key is in trouble, or in another kind of trouble than before.
    Trouble {
        diagnosis: Diagnosis,
        /// The last lines of the job, if they explain the trouble.
        output: Option<String>,
    },
    /// Trouble has lasted for [`REMINDER`] since it was last reported.
    Reminder {
        diagnosis: Diagnosis,
        output: Option<String>,
    },
    Recovered {
        /// The name of the trouble that was last reported.
        from: String,
        /// The last success, if it came after that report.
        success: Option<Success>,
    },
    /// The job has had a new gap of due times without a success.
    Missed(Diagnosis),
    /// The key may have two jobs. This is said once, and has no end.
    Suspected { problem: String, step: String },
}

/// What has to be reported to a receiver, and what to record once it has been delivered.
#[derive(Debug)]
pub(crate) struct PendingAlerts {
    /// Those of each kind are sorted by key.
    pub notices: Vec<(Key, Notice)>,
    /// What the receiver will know after these notices.
    pub known: BTreeMap<Key, LedgerEntry>,
    /// The keys whose misses are among the notices, each with its last missed due time.
    pub misses: Vec<(Key, StoreTime)>,
    /// The keys whose suspicions are among the notices.
    pub suspected: Vec<Key>,
    /// This host's time of day when the keys were read.
    pub surveyed_at: HostTime,
}

impl PendingAlerts {
    /// Compares the state of the keys with what is `known`.
    pub(crate) fn of(
        overview: &Overview,
        known: &BTreeMap<Key, LedgerEntry>,
        now: StoreTime,
    ) -> Self {
        let mut pending = Self {
            notices: Vec::new(),
            known: BTreeMap::new(),
            misses: Vec::new(),
            suspected: Vec::new(),
            surveyed_at: overview.now,
        };
        for key in keys_to_compare(overview, known) {
            let mut record = known.get(key).cloned().unwrap_or_default();
            let facts = overview.facts(key);
            match overview.diagnoses.get(key) {
                Some(diagnosis) if is_worth_an_alert(diagnosis.kind, facts) => {
                    let output = overview.output_for(key, diagnosis);
                    pending.add_trouble(key, diagnosis, output, &mut record, now);
                }
                Some(_) | None => pending.add_recovery(facts, &mut record),
            }
            pending.add_misses(facts, &mut record);
            if record.trouble.is_some() || record.missed.is_some() {
                pending.known.insert(key.clone(), record);
            }
        }
        pending
    }

    /// Adds the suspicions that a receiver has not been told of.
    pub(crate) fn with_suspicions(mut self, overview: &Overview, receiver: &Key) -> Self {
        for schedule in &overview.schedules {
            if let Some(suspicion) = schedule.suspicion()
                && suspicion.is_news_to(receiver)
            {
                let key = schedule.key();
                let (problem, step) = mismatch::suspicion(suspicion);
                self.suspected.push(key.clone());
                self.notices
                    .push((key.clone(), Notice::Suspected { problem, step }));
            }
        }
        self
    }

    /// Reports trouble that is new, has changed, or is due for a reminder.
    fn add_trouble(
        &mut self,
        key: &Key,
        diagnosis: &Diagnosis,
        output: Option<&String>,
        record: &mut LedgerEntry,
        now: StoreTime,
    ) {
        let is_new = match &record.trouble {
            None => true,
            Some(reported) => is_change_from(reported, diagnosis.kind),
        };
        let is_reminder_due = now.since(record.at) >= REMINDER;
        if !is_new && !is_reminder_due {
            return;
        }
        record.trouble = Some(diagnosis.kind.to_string());
        record.at = now;
        let diagnosis = diagnosis.clone();
        let output = output.cloned();
        let notice = if is_new {
            Notice::Trouble { diagnosis, output }
        } else {
            Notice::Reminder { diagnosis, output }
        };
        self.notices.push((key.clone(), notice));
    }

    /// Reports the end of the trouble that the receiver knows of, if there is any.
    fn add_recovery(&mut self, facts: Facts<'_>, record: &mut LedgerEntry) {
        let Some(from) = record.trouble.clone() else {
            return;
        };
        if is_being_retried(facts) {
            return;
        }
        record.trouble = None;
        let notice = Notice::Recovered {
            from,
            success: facts.success().filter(|run| run.at >= record.at),
        };
        self.notices.push((facts.key.clone(), notice));
    }

    /// Reports the last gap of missed due times, unless the receiver knows of it.
    fn add_misses(&mut self, facts: Facts<'_>, record: &mut LedgerEntry) {
        let (reported_last, reported_total) = record.missed.unwrap_or_default();
        let Some(missed) = facts.schedule.and_then(ScheduleState::missed) else {
            record.missed = None;
            return;
        };
        record.missed = Some((missed.last, missed.total));
        if missed.last == reported_last {
            return;
        }
        let unreported = missed.total.saturating_sub(reported_total);
        let in_earlier_gaps = unreported.saturating_sub(missed.count);
        let mut diagnosis = describe_misses(missed, facts.now);
        if in_earlier_gaps > 0 {
            diagnosis.headline += &format!(", and at {in_earlier_gaps} before that");
        }
        self.misses.push((facts.key.clone(), missed.last));
        let notice = Notice::Missed(diagnosis);
        self.notices.push((facts.key.clone(), notice));
    }
}

/// Returns the keys that have trouble or misses, and those that the receiver knows of.
fn keys_to_compare<'a>(
    overview: &'a Overview,
    known: &'a BTreeMap<Key, LedgerEntry>,
) -> BTreeSet<&'a Key> {
    let schedules = overview.schedules.iter();
    let with_misses = schedules.filter(|schedule| schedule.missed().is_some());
    let mut keys = BTreeSet::from_iter(with_misses.map(ScheduleState::key));
    keys.extend(overview.diagnoses.keys());
    keys.extend(known.keys());
    keys
}

fn is_worth_an_alert(kind: Trouble, facts: Facts<'_>) -> bool {
    match kind.policy().alerting {
        Alerting::Always => true,
        Alerting::IfOverdue => facts.is_overdue(),
        Alerting::IfConfirmed => facts.has_confirmed_mismatch(),
        // Gaps are reported from the schedule, whatever the diagnosis is.
        Alerting::OncePerGap => false,
    }
}

/// Returns whether a kind of trouble is new to a receiver that knows of the `reported` one.
fn is_change_from(reported: &str, kind: Trouble) -> bool {
    match kind.policy().alerting {
        Alerting::IfOverdue => false,
        Alerting::Always | Alerting::IfConfirmed | Alerting::OncePerGap => {
            kind.to_string() != reported
        }
    }
}

/// Returns whether a key has no diagnosis only because it is not known yet how its run will end.
fn is_being_retried(facts: Facts<'_>) -> bool {
    let lacks_a_success = |schedule: &ScheduleState| {
        schedule.failed_at().is_some() || schedule.due_at() <= schedule.now
    };
    let has_failed = facts.past.failures > 0 || facts.schedule.is_some_and(lacks_a_success);
    has_failed && facts.is_held()
}
