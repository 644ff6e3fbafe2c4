//! The judgement of `status --check`: which findings raise an alarm, and at what level.

use std::time::Duration;

use super::diagnosis::Diagnosis;
use super::facts::Facts;
use super::kind::{AlertSeverity, DiagnosisKind, Gravity};
use super::maintenance;
use super::overview::Overview;
use super::service;
use crate::lock::{HolderDisplay, Key, State};
use crate::output::sentences::format_frequency;
use crate::output::text::{format_duration, format_full_time};
use crate::system::moment::StoreTime;

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Ok,
    Warning,
    Critical,
    /// The check itself failed.
    Unknown,
}

/// Whether a key's last success is within `--max-age`, and when that run ended.
pub(crate) enum SuccessAge {
    Recent(Option<StoreTime>),
    OlderThan(Duration, Option<StoreTime>),
    Never,
}

#[derive(Debug)]
struct Finding {
    level: Level,
    /// `None` if it is about the check itself.
    key: Option<Key>,
    text: String,
}

/// The findings of one check.
#[derive(Debug, Default)]
pub(crate) struct CheckResult {
    findings: Vec<Finding>,
    /// The number of leases in force.
    pub held: u64,
    /// The number of leases that have expired.
    pub expired: u64,
    /// The number of overdue jobs.
    pub overdue: u64,
}

impl CheckResult {
    /// Returns the result of a check that failed.
    pub(crate) fn unknown(why: String) -> Self {
        let mut result = Self::default();
        result.add_general(Level::Unknown, why);
        result
    }

    fn add_general(&mut self, level: Level, text: String) {
        let key = None;
        self.findings.push(Finding { level, key, text });
    }

    fn add(&mut self, level: Level, key: &Key, mut text: String, diagnosis: Option<&Diagnosis>) {
        if let Some(diagnosis) = diagnosis {
            text += &format!(": {}, {}", diagnosis.kind, diagnosis.headline);

            // A `|` starts the performance data in a plug-in's output. Commands that contain one are
            // dropped, because replacing the character would change them.
            let mut diagnosis = diagnosis.clone();
            diagnosis
                .follow_ups
                .retain(|follow_up| !follow_up.step.to_string().contains('|'));
            let advice = diagnosis.advice();
            if !advice.contains('|') {
                text += &format!(", do now: {advice}");
            }
        }

        let key = Some(key.clone());
        self.findings.push(Finding { level, key, text });
    }

    /// Warns of leases that have expired, or have been held for longer than `max_held`.
    pub(crate) fn add_lease_warnings(&mut self, overview: &Overview, max_held: Option<Duration>) {
        for row in &overview.rows {
            let key = &row.grant.key;
            let who = HolderDisplay(row);
            let is_held_too_long = max_held.is_some_and(|most| row.held > most);
            if row.state.is_live() {
                self.held += 1;
            }

            if row.state == State::Expired {
                self.expired += 1;
                // A standby may be about to take over.
                if overview.facts(key).is_only_a_service() {
                    continue;
                }
                let text = format!(
                    "the lease on \"{key}\" held by {who} expired and was never \
                    released"
                );
                self.add(Level::Warning, key, text, overview.diagnoses.get(key));
            } else if row.state.is_live() && is_held_too_long {
                let held = format_duration(row.held);
                let text = format!("\"{key}\" has been held by {who} for {held}");
                self.add(Level::Warning, key, text, overview.diagnoses.get(key));
            }
        }

        // The alarms do not need the history, but "no problems" would imply that it was checked too.
        if let Some(unread) = &overview.unread {
            self.add_general(Level::Ok, format!("not checked: {unread}"));
        }
    }

    /// Raises the alarm for overdue jobs and for services that are down, and mentions other trouble.
    pub(crate) fn add_troubles(&mut self, overview: &Overview, except: Option<&Key>) {
        for (key, diagnosis) in overview.troubles() {
            if Some(key) != except {
                self.add_trouble(overview.facts(key), diagnosis);
            }
        }
    }

    /// The level depends on the schedule and not on the kind of trouble: an overdue job is
    /// critical whatever keeps it from running, unless that is a planned pause.
    fn add_trouble(&mut self, facts: Facts<'_>, diagnosis: &Diagnosis) {
        let key = facts.key;
        let overdue_schedule = facts
            .schedule
            .filter(|state| state.is_overdue() || state.is_overdue_by_replaced_times());
        if overdue_schedule.is_some() {
            self.overdue += 1;
        }

        if overdue_schedule.is_some()
            && let Some(planned) = planned_pause(facts, diagnosis)
        {
            let level = if planned.kind == DiagnosisKind::Mismatch {
                Level::Warning
            } else {
                Level::Ok
            };
            self.add(level, key, format!("\"{key}\""), Some(&planned));
        } else if let Some(schedule) = overdue_schedule {
            let since = match schedule.last_success() {
                Some((_host, at)) => at,
                None => schedule.done.since,
            };
            let ago = format_duration(schedule.now.since(since));
            let every = format_frequency(schedule);
            let text = format!("\"{key}\" is due {every}, but has not succeeded for {ago}");
            self.add(Level::Critical, key, text, Some(diagnosis));
        } else if service::diagnose(facts).is_some() {
            self.add(Level::Critical, key, format!("\"{key}\""), Some(diagnosis));
        } else if facts.has_confirmed_mismatch() {
            self.add(Level::Warning, key, format!("\"{key}\""), Some(diagnosis));
        } else {
            let text = match diagnosis.kind.policy().gravity {
                Gravity::Fault | Gravity::Deliberate => format!("no alarm yet for \"{key}\""),
                Gravity::Over => format!("\"{key}\""),
            };
            self.add(Level::Ok, key, text, Some(diagnosis));
        }
    }

    /// Raises a key's level to the severity of its alert, if that is higher. Call this after the
    /// other findings about the key's trouble, so that the line names the trouble only once.
    pub(crate) fn raise_to_alert(
        &mut self,
        key: &Key,
        diagnosis: &Diagnosis,
        severity: AlertSeverity,
    ) {
        let level = match severity {
            AlertSeverity::Info => return,
            AlertSeverity::Warning => Level::Warning,
            AlertSeverity::Critical => Level::Critical,
        };

        let alarm = self
            .findings
            .iter_mut()
            .filter(|finding| finding.level > Level::Ok && finding.key.as_ref() == Some(key))
            .max_by_key(|finding| finding.level);
        match alarm {
            Some(alarm) => alarm.level = alarm.level.max(level),
            None => self.add(level, key, format!("\"{key}\""), Some(diagnosis)),
        }
    }

    /// Adds the `--max-age` finding for a key. `obstacle` is shown if there is no diagnosis.
    pub(crate) fn add_success(
        &mut self,
        key: &Key,
        last: SuccessAge,
        obstacle: Option<String>,
        diagnosis: Option<&Diagnosis>,
    ) {
        let mut text = match last {
            SuccessAge::Recent(at) => {
                let text = format!("\"{key}\" last succeeded {}", format_full_time(at));
                self.add(Level::Ok, key, text, diagnosis);
                return;
            }
            SuccessAge::OlderThan(max_age, at) => {
                let max_age = format_duration(max_age);
                let at = format_full_time(at);
                format!("\"{key}\" has not succeeded in the last {max_age} (last success: {at})")
            }
            SuccessAge::Never => format!("\"{key}\" has no successful run on record"),
        };

        if diagnosis.is_none()
            && let Some(obstacle) = obstacle
        {
            text += &format!(": {obstacle}");
        }
        self.add(Level::Critical, key, text, diagnosis);
    }

    /// Warns if at least `limit` attempts in a row gave up on a key.
    pub(crate) fn add_skips(&mut self, key: &Key, in_a_row: u64, limit: u64) {
        if in_a_row >= limit {
            let text = format!("\"{key}\" was skipped {in_a_row} times in a row");
            self.add(Level::Warning, key, text, None);
        }
    }

    /// Returns the worst level.
    pub(crate) fn level(&self) -> Level {
        self.findings
            .iter()
            .map(|finding| finding.level)
            .max()
            .unwrap_or(Level::Ok)
    }

    /// Returns the findings that have the worst level.
    pub(crate) fn worst_findings(&self) -> Vec<&str> {
        let worst = self.level();
        self.findings
            .iter()
            .filter(|finding| finding.level == worst)
            .map(|finding| finding.text.as_str())
            .collect()
    }
}

/// Returns what to say about an overdue job, if a planned pause has skipped its runs.
fn planned_pause(facts: Facts<'_>, diagnosis: &Diagnosis) -> Option<Diagnosis> {
    if !maintenance::has_skipped_the_open_runs(facts) {
        return None;
    }
    match diagnosis.kind {
        DiagnosisKind::Mismatch => Some(diagnosis.clone()),
        kind => maintenance::diagnosis(kind, facts),
    }
}
