//! Notifies of a *gap*: due times without a success, once a success has followed them. A gap opens no
//! incident, so MISSED has neither a reminder nor a recovery.

use super::flapping;
use super::incident::{Incident, REMINDER_INTERVAL};
use super::memory::Causes;
use super::notification::{Alert, Notification};
use super::sent::Sent;
use crate::health::{Diagnosis, DiagnosisKind, describe_misses, with_advice_if_unexplained};
use crate::records::Missed;
use crate::schedule::MissKind;
use crate::system::moment::StoreTime;

/// The last gap of missed due times. Its notification also covers any earlier gaps that were not
/// sent.
pub(super) struct NewGap {
    missed: Missed,
    kind: MissKind,
    /// The due time whose success has ended the gap.
    ended: StoreTime,
    /// Whether the job was flapping before this gap.
    was_flapping: bool,
}

impl NewGap {
    /// Finds the gap, and counts lost due times as trouble for `flapping.rs`: a job that fails and
    /// recovers between two rounds leaves no other trace.
    pub(super) fn observe(incident: &mut Incident<'_>) -> Option<Self> {
        let facts = incident.facts;
        let entry = &mut incident.entry;

        let Some((schedule, missed)) = facts
            .schedule
            .and_then(|state| Some((state, state.gaps.last?)))
        else {
            entry.set_sent_misses(None);
            return None;
        };
        let (last_sent, _) = entry.sent_misses().unwrap_or_default();
        if missed.last == last_sent || facts.are_overlapping_runs_failing() {
            return None;
        }

        let ended = schedule.next_due(missed.last).min(schedule.done.since);
        let kind = match facts.resolution() {
            Some((resolved_at, _)) if resolved_at >= ended => MissKind::Harmless,
            _ => schedule.kind_of_gaps_after(last_sent),
        };

        let was_flapping = flapping::is_flapping(entry);
        if kind == MissKind::Lost && entry.stable_since().is_some_and(|since| since < ended) {
            flapping::note_trouble(entry, facts, missed.first);
            entry.restart_stable_time(ended);
        }

        Some(Self {
            missed,
            kind,
            ended,
            was_flapping,
        })
    }

    /// Sends the gap, or leaves it for a later round. Returns its last due time if it is dealt with.
    pub(super) fn notify(&self, incident: &mut Incident<'_>) -> Option<StoreTime> {
        let is_open = incident.entry.open_incident().is_some();
        // A gap can always join another notification about its key.
        let is_alone = incident.notifications.is_empty();

        let mut diagnosis = self.describe(incident);
        match self.kind {
            MissKind::Harmless => {}
            MissKind::Planned if is_alone && is_open => return None,
            MissKind::Planned => {
                diagnosis.headline += ", while it was blocked";
                incident
                    .notifications
                    .push(Notification::Missed(Alert::for_maintenance(diagnosis)));
            }
            MissKind::Lost if is_alone && !self.is_worth_a_message(incident) => return None,
            MissKind::Lost => self.notify_of_lost_due_times(diagnosis, incident),
        }

        incident
            .entry
            .set_sent_misses(Some((self.missed.last, self.missed.total)));
        Some(self.missed.last)
    }

    fn notify_of_lost_due_times(&self, diagnosis: Diagnosis, incident: &mut Incident<'_>) {
        let is_open = incident.entry.open_incident().is_some();
        let mut alert = self.alert_with_cause(diagnosis, incident);

        incident.entry.note_kind_sent(DiagnosisKind::Missed.name());
        if !is_open {
            incident.entry.set_sent_at(incident.now);
            incident.entry.begin_or_keep_stable_time(self.ended);
            if !flapping::is_stable(&incident.entry, incident.now) {
                alert.diagnosis.headline += "; if the job keeps missing runs, you will get a summary \
                    once a day";
            }
        }

        incident.notifications.push(Notification::Missed(alert));
    }

    /// Returns whether lost due times get a message of their own.
    fn is_worth_a_message(&self, incident: &Incident<'_>) -> bool {
        let entry = &incident.entry;
        let sent = Sent::from_entry(entry);
        if sent.is_critical() {
            // The recipient knows that the job does not succeed.
            return false;
        }
        if !entry.has_sent(DiagnosisKind::Missed.name()) {
            return true;
        }
        if sent != Sent::Nothing {
            return false;
        }

        // A recipient that knows of nothing but one gap has to learn that more have followed.
        let is_second_gap = !self.was_flapping && entry.sent_kind_count() == 1;
        is_second_gap
            || flapping::is_stable(entry, incident.now)
            || incident.now.since(entry.sent_at()) >= REMINDER_INTERVAL
    }

    fn alert_with_cause(&self, mut diagnosis: Diagnosis, incident: &Incident<'_>) -> Alert {
        let Causes { outage, restore } = incident.causes;
        let facts = incident.facts;

        if let Some(restated) =
            restore.and_then(|restore| restore.diagnosis_of_gap(self.missed, facts))
        {
            return Alert::new(restated);
        }
        if let Some(outage) = outage
            && outage.has_caused_gap(facts, self.missed)
        {
            diagnosis.headline += &format!("; {}", outage.describe(facts.now));
            let mut alert = Alert::new(diagnosis);
            alert.background.cause = Some(outage.as_cause(facts.now));
            return alert;
        }
        Alert {
            lost_due_times: Some(self.missed),
            ..Alert::new(with_advice_if_unexplained(diagnosis, self.missed, facts))
        }
    }

    fn describe(&self, incident: &Incident<'_>) -> Diagnosis {
        let (_, total_sent) = incident.entry.sent_misses().unwrap_or_default();
        let unsent = self.missed.total.saturating_sub(total_sent);
        let in_earlier_gaps = unsent.saturating_sub(self.missed.count);

        let mut diagnosis = describe_misses(self.missed, incident.facts);
        match in_earlier_gaps {
            0 => {}
            1 => diagnosis.headline += ", nor at 1 earlier due time",
            many => diagnosis.headline += &format!(", nor at {many} earlier due times"),
        }
        diagnosis
    }
}
