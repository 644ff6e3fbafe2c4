//! The incident of one key, as a state machine: see [`Incident::advance`].

use std::time::Duration;

use super::cause::{Background, SharedCause};
use super::condition::KeyCondition;
use super::flapping::{self, FLAP_WINDOW, STABLE_MIN};
use super::inhibit::maintenance;
use super::memory::Causes;
use super::notification::{Alert, Notification};
use super::sent::Sent;
use crate::health::{AlertSeverity, Alerting, Diagnosis, DiagnosisKind, Facts};
use crate::records::{Job, LedgerEntry, SentAs};
use crate::system::moment::StoreTime;

/// How long an incident may last before it is sent again. Whatever waits for the next reminder waits
/// this long too: a gap in `missed.rs`, and the next run after maintenance.
pub(super) const REMINDER_INTERVAL: Duration = Duration::from_secs(24 * 3600);

pub(super) struct Incident<'a> {
    pub facts: Facts<'a>,
    pub causes: Causes<'a>,
    /// When the job was last retired, if that has been read.
    pub retired_at: Option<StoreTime>,
    pub now: StoreTime,
    /// What the recipient knows once the `notifications` are delivered.
    pub entry: LedgerEntry,
    pub notifications: Vec<Notification>,
}

impl Incident<'_> {
    /// Compares what was last sent with what is true now.
    pub(super) fn advance(&mut self, condition: KeyCondition, has_new_gap: bool) {
        match condition {
            KeyCondition::Undecided => {}
            KeyCondition::Firing(alert) => self.handle_trouble(alert),
            KeyCondition::Restored(alert) => self.handle_restore(alert),
            KeyCondition::Paused(alert) => self.handle_maintenance(alert),
            KeyCondition::Running => self.handle_recovery(true, has_new_gap),
            KeyCondition::Well => self.handle_recovery(false, has_new_gap),
        }
    }

    /// Trouble is sent when it begins, gets worse or changes its kind.
    fn handle_trouble(&mut self, mut new: Alert) {
        let sent = Sent::from_entry(&self.entry);
        // `handle_restore` omits this, because a restored ledger may have an incident that ended
        // long ago.
        keep_critical(sent, &mut new);
        self.note_trouble(&mut new);

        let was_warning = matches!(
            sent,
            Sent::Warning(_) | Sent::Restore(_) | Sent::Firing(Some(DiagnosisKind::Mismatch))
        );
        let is_worse = Some(new.severity) > sent.severity();
        let has_changed = self.is_other_kind(&new)
            && (is_worse || !flapping::is_alternating_kind(&self.entry, new.kind(), self.now));

        if self.would_begin_incident() || (was_warning && new.is_critical()) || has_changed {
            self.notify(new);
        } else {
            self.remind_if_due(new);
        }
    }

    /// A restore is sent once, whichever diagnoses it causes.
    fn handle_restore(&mut self, mut new: Alert) {
        self.note_trouble(&mut new);

        // Hosts notice a restore at different times, so one may still excuse what another has already
        // sent as critical. A warning would then make them take turns.
        let sent = Sent::from_entry(&self.entry);
        let has_sent_since = Some(self.entry.sent_at()) >= new.restore_noticed
            && sent.kind() != Some(DiagnosisKind::Blocked);
        let is_known = matches!(sent, Sent::Restore(_)) || has_sent_since;
        if self.would_begin_incident() || !is_known {
            self.notify(new);
        } else {
            self.remind_if_due(new);
        }
    }

    /// Maintenance gets no reminders, and does not count as flapping. But it hides no failure.
    fn handle_maintenance(&mut self, new: Alert) {
        let sent = Sent::from_entry(&self.entry);
        if new.is_critical() {
            if !sent.is_critical() {
                self.send(Notification::Trouble, new);
            }
            return;
        }

        let is_blocked = new.kind() == DiagnosisKind::Blocked;
        let is_news = match sent {
            Sent::Nothing => true,
            Sent::Maintenance(kind) => {
                kind == Some(DiagnosisKind::Blocked) && !is_blocked && self.is_next_run_far_off()
            }
            Sent::Restore(_) | Sent::Warning(_) | Sent::Firing(_) => {
                is_blocked && self.is_other_kind(&new)
            }
        };

        if is_news {
            self.announce_maintenance(new);
        }
    }

    /// The key has no trouble now, so its incident may be over.
    fn handle_recovery(&mut self, is_running: bool, has_new_gap: bool) {
        let sent = Sent::from_entry(&self.entry);

        // New times, a longer grace, or a lease that is gone may leave a job that is merely due.
        // An overlapping run that has closed its due time may yet fail.
        let is_unfinished = self
            .facts
            .schedule
            .is_some_and(Job::is_closed_by_unfinished_run);
        let is_merely_due = sent
            .kind()
            .is_some_and(|kind| kind != DiagnosisKind::Mismatch)
            && (self.facts.is_due() || is_unfinished)
            && !self.is_retired_or_resolved();
        let awaits_success =
            (is_running || is_merely_due) && !self.has_succeeded_since_last_message();
        if awaits_success {
            return;
        }

        if sent == Sent::Nothing {
            self.send_unconfirmed_incident();
            return;
        }

        // A run in progress has no result yet. But if `alert` and the job always start together,
        // no round sees anything else, and the incident needs an end. A new gap proves a success.
        let awaits_result =
            is_running && !has_new_gap && flapping::stable_for(&self.entry, self.now) < STABLE_MIN;
        let is_over = matches!(sent, Sent::Maintenance(_))
            || flapping::is_stable(&self.entry, self.now)
            || self.is_retired_or_resolved();
        if is_over && !awaits_result {
            self.recover();
        } else {
            self.keep_open();
        }
    }

    /// Returns whether trouble would begin a new incident: the recipient knows of none, or a
    /// delivery has failed and it is unclear what the recipient got.
    fn would_begin_incident(&self) -> bool {
        matches!(
            Sent::from_entry(&self.entry),
            Sent::Nothing | Sent::Maintenance(_)
        ) || self.entry.unconfirmed_kind().is_some()
    }

    fn note_trouble(&mut self, alert: &mut Alert) {
        flapping::note_trouble(&mut self.entry, self.facts, self.now);
        if flapping::is_flapping(&self.entry) {
            alert.diagnosis.headline += &format!("; {}", flapping::describe(&self.entry));
        }
    }

    /// LATE never counts as another kind, because a job in trouble is late during each retry.
    fn is_other_kind(&self, new: &Alert) -> bool {
        let sent = Sent::from_entry(&self.entry);
        sent.kind() != Some(new.kind()) && new.kind().policy().alerting != Alerting::IfOverdue
    }

    /// Returns whether a run has succeeded since the last message.
    fn has_succeeded_since_last_message(&self) -> bool {
        self.facts
            .last_success()
            .is_some_and(|run| run.at >= self.entry.sent_at())
    }

    /// Returns whether an idle job is next due in more than a day.
    fn is_next_run_far_off(&self) -> bool {
        let next_due = self.facts.schedule.map(|state| state.next_due(self.now));
        next_due.is_some_and(|due| due.since(self.now) > REMINDER_INTERVAL) && !self.facts.is_held()
    }

    /// Returns whether a person has ended the trouble, with `dblock retire` or `dblock resolve`.
    fn is_retired_or_resolved(&self) -> bool {
        let facts = self.facts;
        if facts.is_only_a_service() {
            return false;
        }
        if facts.service.is_none()
            && Sent::from_entry(&self.entry).kind() == Some(DiagnosisKind::Down)
        {
            return true;
        }

        let past = facts.past;
        let is_unknown = facts.rows.is_empty() && past.last.is_none() && past.success.is_none();
        let has_lost_schedule =
            facts.schedule.is_none() && (self.entry.had_schedule() || is_unknown);
        has_lost_schedule || past.is_retired() || self.resolution_since_last_message().is_some()
    }

    /// Unlike [`Self::is_retired_or_resolved`], this needs proof.
    fn was_retired_since_last_message(&self) -> bool {
        let is_gone = self.facts.schedule.is_none() && self.facts.service.is_none();
        is_gone && (self.facts.past.is_retired() || self.retired_at >= Some(self.entry.sent_at()))
    }

    /// Returns who has resolved the job since the last message, and why.
    fn resolution_since_last_message(&self) -> Option<String> {
        let (at, by_whom) = self.facts.resolution()?;
        (at >= self.entry.sent_at()).then_some(by_whom)
    }

    fn notify(&mut self, alert: Alert) {
        if self.entry.has_sent(alert.kind().name()) {
            self.entry.note_repeated_kind();
        }
        self.send(Notification::Trouble, alert);
    }

    fn remind_if_due(&mut self, alert: Alert) {
        if self.now.since(self.entry.sent_at()) >= REMINDER_INTERVAL {
            self.send(Notification::Reminder, alert);
        }
    }

    /// Sends maintenance. The ledger records maintenance even if the notification warns of a restore,
    /// so that no host announces the block again.
    fn announce_maintenance(&mut self, alert: Alert) {
        self.record_sent(&alert);
        let alert = maintenance::with_restore_warning(alert, self.causes.restore, self.facts);
        self.notifications.push(Notification::Trouble(alert));
    }

    fn send(&mut self, notification: fn(Alert) -> Notification, mut alert: Alert) {
        if alert.kind().policy().quotes_output && alert.output.is_none() {
            alert.log = self.facts.log_of_failed_run();
        }
        alert.command = self.facts.command_for(alert.kind());
        alert.next_due = self
            .facts
            .schedule
            .map(|state| state.next_future_due_time());
        self.record_sent(&alert);
        self.notifications.push(notification(alert));
    }

    /// Records in the ledger entry that `alert` was sent. [`Sent::from_entry`] reads that back.
    fn record_sent(&mut self, alert: &Alert) {
        let kind = alert.kind();
        let is_maintenance = alert.severity == AlertSeverity::Info;
        let is_warning = alert.diagnosis.is_warning && kind.policy().may_be_warning;
        let sent_as = match alert.restore_noticed {
            Some(noticed) => SentAs::Restore(noticed),
            None if is_maintenance || is_warning => SentAs::Downgraded,
            None => SentAs::Usual,
        };

        self.entry.open_incident_as(kind.name(), self.now);
        self.entry.note_sent(sent_as, self.facts.schedule.is_some());
        if !is_maintenance {
            self.entry.note_kind_sent(kind.name());
        }
    }

    /// The job is well, but not yet for long enough. A flapping one still gets its reminders.
    fn keep_open(&mut self) {
        let stable_since = self.entry.begin_or_keep_stable_time(self.now);
        let (kind, is_warning) = match Sent::from_entry(&self.entry) {
            Sent::Firing(Some(kind)) => (kind, false),
            Sent::Warning(Some(kind)) | Sent::Restore(Some(kind)) => (kind, true),
            _ => return,
        };

        if flapping::is_flapping(&self.entry) {
            let since = self.facts.format_time(stable_since);
            let flaps = flapping::describe(&self.entry);
            let headline = format!("the job has been healthy since {since}, but {flaps}");
            let diagnosis = self
                .diagnosis_suggesting_status(kind, &headline)
                .warning_if(is_warning);
            self.remind_if_due(Alert::new(diagnosis));
        }
    }

    fn recover(&mut self) {
        self.entry.begin_or_keep_stable_time(self.now);
        if let Some((trouble, _)) = self.entry.last_sent() {
            self.send_recovery(trouble.to_owned());
        }
    }

    /// Sends the beginning, as a warning, and the end of an incident that was over before its
    /// beginning could be delivered. Without such an incident, nothing is sent.
    fn send_unconfirmed_incident(&mut self) {
        let Some(kind) = self
            .entry
            .unconfirmed_kind()
            .and_then(DiagnosisKind::from_name)
        else {
            self.entry.set_unconfirmed_kind(None);
            return;
        };

        let headline = "the problem is over, but the alert about it may not have arrived";
        self.notifications.push(Notification::Trouble(Alert {
            severity: AlertSeverity::Warning,
            ..Alert::new(self.diagnosis_suggesting_status(kind, headline))
        }));

        self.entry.restart_stable_time(self.now);
        self.send_recovery(kind.to_string());
    }

    fn send_recovery(&mut self, from: String) {
        let was_paused = matches!(Sent::from_entry(&self.entry), Sent::Maintenance(_));
        let mut background = Background::default();
        if was_paused && !self.is_retired_or_resolved() {
            background.cause = Some(SharedCause::EndedBlock);
        }
        let is_retired = self.was_retired_since_last_message();

        if !was_paused {
            // The entry lacks the kind if it has lost its details, as on a full page.
            self.entry.note_kind_sent(&from);
        }
        self.entry.close_incident();

        // A host that seemed dead may only have been cut off, and have recorded an earlier success since.
        let may_be_recorded_late = from == DiagnosisKind::HostDied.name()
            && self.facts.schedule.is_some()
            && !self.facts.is_due();
        let is_news = may_be_recorded_late || self.has_succeeded_since_last_message();
        self.notifications.push(Notification::Recovered {
            from,
            success: self.facts.last_success().filter(|_| is_news),
            is_service_up: self.facts.is_service_up(),
            resolution: self.resolution_since_last_message(),
            is_retired,
            background,
        });
    }

    fn diagnosis_suggesting_status(&self, kind: DiagnosisKind, headline: &str) -> Diagnosis {
        let command = self
            .facts
            .suggester
            .command_for_key("status", self.facts.key);
        Diagnosis::with_command_step(kind, headline, &command)
    }

    /// Forgets an incident that has ended, so that the next trouble does not count as flapping.
    pub(super) fn forget_if_finished(&mut self) {
        let entry = &self.entry;
        if entry.open_incident().is_some() || entry.unconfirmed_kind().is_some() {
            return;
        }

        let ended_long_ago = entry
            .stable_since()
            .is_none_or(|since| self.now.since(since) >= FLAP_WINDOW);
        if entry.sent_kind_count() == 0 || ended_long_ago || self.is_retired_or_resolved() {
            self.entry.forget_details();
        }
    }
}

/// A critical incident never becomes a warning, not even in a reminder.
fn keep_critical(sent: Sent, alert: &mut Alert) {
    if alert.diagnosis.is_warning && sent.is_critical() {
        alert.diagnosis.is_warning = false;
        alert.severity = AlertSeverity::Critical;
    }
}
