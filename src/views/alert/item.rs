//! One item of an alert: its object in the JSON, and its paragraph in the text.

use serde::Serialize;

use crate::alert::{Alert, Background, KeyUpdate, Notification};
use crate::health::{AlertSeverity, Diagnosis, HostProblem, WORKING_AGAIN};
use crate::lock::Key;
use crate::output::Screen;
use crate::output::text::{format_time_with_zone, rfc3339, sanitize, shortened_to_bytes};
use crate::system::moment::HostTime;
use crate::views::job_output::excerpt;
use crate::views::status::{diagnosis_paragraph_with_facts, render_remark, render_restated};

/// The most bytes of a headline that is sent alone. The longest key takes half of them.
const HEADLINE_BYTES_MAX: usize = 500;

/// How much the text says about an item. Its fields in the JSON are always whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detail {
    Full,
    WithoutOutput,
    Headline,
}

/// The kinds of item, the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum AlertEvent {
    StoreDown,
    StoreUp,
    Trouble,
    Reminder,
    Recovered,
    Missed,
    Suspected,
}

/// Scripts rely on its JSON fields.
#[derive(Clone, Debug, Serialize)]
pub(super) struct AlertItem {
    pub(super) event: AlertEvent,
    pub(super) severity: AlertSeverity,
    pub(super) key: Option<Key>,
    diagnosis: Option<String>,
    /// One line.
    summary: String,
    next_step: Option<String>,
    /// The last lines of a failed job.
    output: Option<String>,
    command: Option<String>,
    next_due: Option<String>,
    /// `command`, the log file and `next_due` as the text shows them, with their labels.
    #[serde(skip)]
    facts: Vec<(&'static str, String)>,
    /// The diagnosis in full, if the item has one.
    #[serde(skip)]
    details: Option<Diagnosis>,
    /// The words for a subject, unless the key and the diagnosis make them.
    #[serde(skip)]
    title: Option<String>,
    /// The first line in the text, if it says more than `summary`.
    #[serde(skip)]
    line: Option<String>,
    /// How a job has recovered, or what was restarted: the end of `summary`.
    #[serde(skip)]
    sentence: String,
    #[serde(skip)]
    pub(super) background: Background,
}

impl AlertItem {
    /// Returns an item that is about no key.
    pub(super) fn new(
        event: AlertEvent,
        severity: AlertSeverity,
        summary: &str,
        step: Option<&str>,
    ) -> Self {
        Self {
            event,
            severity,
            key: None,
            diagnosis: None,
            summary: sanitize(summary),
            next_step: step.map(sanitize),
            output: None,
            command: None,
            next_due: None,
            facts: Vec::new(),
            details: None,
            title: None,
            line: None,
            sentence: String::new(),
            background: Background::default(),
        }
    }

    /// Returns one item for each notification, as the JSON has them. `now` is this host's time of day.
    pub(super) fn all_of(update: &KeyUpdate, now: HostTime) -> Vec<Self> {
        let item = |notification: &Notification| Self {
            background: notification.background().cloned().unwrap_or_default(),
            ..Self::from_notification(&update.key, notification, now)
        };
        update.notifications.iter().map(item).collect()
    }

    /// Returns the items as the text has them: a recovery is one with its restart or its gap.
    pub(super) fn shown_of(update: &KeyUpdate, now: HostTime) -> Vec<Self> {
        let mut items = Self::all_of(update, now);
        let find = |test: fn(&Notification) -> bool| update.notifications.iter().position(test);
        let gap = find(|it| matches!(it, Notification::Missed(_)));
        let restart = find(|it| matches!(it, Notification::Restarted { .. }));
        let Some(place) = find(is_recovery_without_help) else {
            return items;
        };

        let recovery = items[place].clone();
        let ends_restart = recovery.diagnosis.as_deref() == Some(Notification::RESTARTED);
        match (gap, restart) {
            (_, Some(restart)) if ends_restart => items[restart].end_with(&recovery),
            (Some(gap), _) => items[gap].begin_gap_with(&recovery, &update.key),
            (None, Some(restart)) => items[restart].begin_restart_with(&recovery, &update.key),
            (None, None) => return items,
        }
        items.remove(place);
        items
    }

    fn end_with(&mut self, recovery: &Self) {
        self.line = Some(format!("{}. {}", self.summary, recovery.sentence));
    }

    /// Whoever was paged looks for the word RECOVERED, so it comes first.
    fn begin_gap_with(&mut self, recovery: &Self, key: &Key) {
        let headline = self.details.as_ref().map_or("", |it| &it.headline);
        self.line = Some(match headline.strip_prefix(WORKING_AGAIN) {
            Some(rest) => format!("{}{rest}", recovery.summary),
            None => format!("{}; {headline}", recovery.summary),
        });
        self.title = Some(format!("{key} RECOVERED after missed runs"));
    }

    fn begin_restart_with(&mut self, recovery: &Self, key: &Key) {
        self.line = Some(format!("{}. {}", recovery.summary, self.sentence));
        self.title = Some(format!("{key} RECOVERED after a restart"));
    }

    fn from_notification(key: &Key, notification: &Notification, now: HostTime) -> Self {
        match notification {
            Notification::Trouble(alert) => Self::from_alert(AlertEvent::Trouble, key, alert, now),
            Notification::Reminder(alert) => {
                Self::from_alert(AlertEvent::Reminder, key, alert, now)
            }
            Notification::Recovered {
                from,
                success,
                resolution,
                is_service_up,
                is_retired,
                ..
            } => {
                let how = match (resolution, success) {
                    _ if *is_service_up => "The service is up again".to_owned(),
                    (Some(by_whom), _) => format!("It was resolved {by_whom}"),
                    (None, Some(run)) => {
                        let at = format_time_with_zone(run.at, now);
                        format!("The job succeeded at {at} on {}", run.host)
                    }
                    (None, None) if from == Notification::RESTARTED => {
                        "You will be alerted again only if the restarted run fails".to_owned()
                    }
                    (None, None) => "The job no longer needs attention".to_owned(),
                };

                let item = Self::for_recovery(key, from, &how);
                match resolution {
                    _ if *is_service_up => item,
                    _ if *is_retired => {
                        let how =
                            format!("The job is no longer watched; its last problem was {from}");
                        item.restated(key, "RETIRED", &how)
                    }
                    Some(by_whom) => {
                        item.restated(key, "RESOLVED", &format!("{from} was resolved {by_whom}"))
                    }
                    None => item,
                }
            }
            Notification::Missed(alert) => Self::from_alert(AlertEvent::Missed, key, alert, now),
            Notification::Restarted { problem, .. } => {
                let name = Notification::RESTARTED;
                let (first, rest) = problem.split_at_checked(1).unwrap_or_default();
                let sentence = format!("{}{rest}", first.to_uppercase());
                let summary = format!("{key}: {name}. {sentence}");
                let step = "check whether part of the work was done twice";
                Self {
                    key: Some(key.clone()),
                    diagnosis: Some(name.to_owned()),
                    sentence,
                    ..Self::new(
                        AlertEvent::Trouble,
                        notification.severity(),
                        &summary,
                        Some(step),
                    )
                }
            }
            Notification::Host(notice) => Self::from_host_problem(&notice.problem),
            Notification::Suspected { problem, step } => Self {
                key: Some(key.clone()),
                ..Self::new(
                    AlertEvent::Suspected,
                    notification.severity(),
                    &format!("{key}: {problem}"),
                    Some(step),
                )
            },
        }
    }

    fn from_host_problem(problem: &HostProblem) -> Self {
        let key = match problem.keys.as_slice() {
            [key] => Some(key.clone()),
            _ => None,
        };
        Self {
            key,
            title: Some(format!("{} {}", problem.host, problem.kind.title())),
            ..Self::new(
                AlertEvent::Suspected,
                AlertSeverity::Info,
                &problem.summary,
                Some(&problem.step),
            )
        }
    }

    fn from_alert(event: AlertEvent, key: &Key, alert: &Alert, now: HostTime) -> Self {
        let mut facts = Vec::new();
        if let Some(command) = &alert.command {
            facts.push(("command", command.clone()));
        }
        if let Some(log) = &alert.log {
            facts.push(("output", log.clone()));
        }
        if let Some(at) = alert.next_due {
            facts.push(("next due", format_time_with_zone(at, now)));
        }

        let diagnosis = &alert.diagnosis;
        Self {
            key: Some(key.clone()),
            diagnosis: Some(diagnosis.kind.to_string()),
            next_step: Some(diagnosis.advice()),
            output: alert.output.clone(),
            command: alert.command.as_deref().map(sanitize),
            next_due: alert.next_due.and_then(rfc3339),
            facts,
            details: Some(diagnosis.clone()),
            ..Self::new(event, alert.severity, &format!("{key}: {diagnosis}"), None)
        }
    }

    fn for_recovery(key: &Key, trouble: &str, how: &str) -> Self {
        let cause = match trouble {
            Notification::RESTARTED => "the interruption",
            diagnosis => diagnosis,
        };

        let summary = format!("{key}: RECOVERED from {cause}. {how}");
        Self {
            key: Some(key.clone()),
            diagnosis: Some(trouble.to_owned()),
            sentence: how.to_owned(),
            ..Self::new(AlertEvent::Recovered, AlertSeverity::Info, &summary, None)
        }
    }

    /// Gives a recovery another word in the text and the subject.
    fn restated(self, key: &Key, word: &str, sentence: &str) -> Self {
        Self {
            title: Some(format!("{key} {word}")),
            line: Some(format!("{key}: {word}. {sentence}")),
            ..self
        }
    }

    /// Returns its paragraph in the message.
    pub(super) fn text(&self, detail: Detail, screen: Option<Screen>) -> String {
        match detail {
            Detail::Full => self.paragraph(&excerpt(self.output.as_ref()), screen),
            Detail::WithoutOutput => self.paragraph(&[], screen),
            Detail::Headline => {
                let paragraph = self.paragraph(&[], None);
                let headline = paragraph.lines().next().unwrap_or_default();
                shortened_to_bytes(headline, HEADLINE_BYTES_MAX) + "\n"
            }
        }
    }

    fn paragraph(&self, quoted: &[String], screen: Option<Screen>) -> String {
        let severity = self.severity.label();
        let line = format!(
            "{severity}: {}",
            self.line.as_ref().unwrap_or(&self.summary)
        );
        let (Some(key), Some(diagnosis)) = (&self.key, &self.details) else {
            return render_remark(&line, self.next_step.as_deref(), screen);
        };
        if self.line.is_some() {
            return render_restated(&line, diagnosis, screen);
        }

        let name = match self.event {
            AlertEvent::Reminder => format!("{severity}: Reminder: {key}"),
            _ => format!("{severity}: {key}"),
        };
        diagnosis_paragraph_with_facts(&self.facts, &name, diagnosis, quoted, screen)
    }

    /// Returns a few words for a subject or a list. The sending `host` knows only of its own access to the store.
    pub(super) fn title(&self, host: &str) -> String {
        if let Some(title) = &self.title {
            return sanitize(title);
        }

        let what = match (self.event, &self.diagnosis) {
            (AlertEvent::StoreDown, _) => &format!("{host} cannot use the store"),
            (AlertEvent::StoreUp, _) => "the store is back",
            (AlertEvent::Suspected, _) => "may be shared by two jobs",
            (AlertEvent::Recovered, _) | (_, None) => "RECOVERED",
            (_, Some(diagnosis)) => diagnosis,
        };
        match &self.key {
            Some(key) => sanitize(&format!("{key} {what}")),
            None => sanitize(what),
        }
    }
}

/// Returns whether a job works again, as opposed to having been resolved or retired.
fn is_recovery_without_help(notification: &Notification) -> bool {
    matches!(
        notification,
        Notification::Recovered {
            resolution: None,
            is_retired: false,
            ..
        }
    )
}
