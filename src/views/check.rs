//! The verdict of `status --check`: one line in the format of monitoring plug-ins. Pure.

use std::fmt;
use std::time::Duration;

use super::status::Overview;
use crate::health::diagnosis::{Diagnosis, Trouble};
use crate::lock::{Key, State, Who};
use crate::output::sentences::frequency;
use crate::output::text::{local, rough};

/// Maximum number of findings in the line.
const LISTED: usize = 5;

/// The severity of a finding. The line starts with its name in capitals.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Ok,
    Warning,
    Critical,
    /// The check itself failed.
    Unknown,
}

/// A key's last success as `--max-age` sees it, with its end in milliseconds since 1970 UTC.
pub(crate) enum LastSuccess {
    Recent(Option<i64>),
    OlderThan(Duration, Option<i64>),
    Never,
}

#[derive(Debug, Default)]
pub(crate) struct Verdict {
    findings: Vec<(Level, String)>,
    held: u64,
    expired: u64,
    overdue: u64,
}

impl Verdict {
    /// Returns the verdict of a check that failed.
    pub(crate) fn unknown(why: String) -> Self {
        let mut verdict = Self::default();
        verdict.add(Level::Unknown, why, None);
        verdict
    }

    fn add(&mut self, level: Level, mut text: String, diagnosis: Option<&Diagnosis>) {
        if let Some(diagnosis) = diagnosis {
            text += &format!(": {}, {}", diagnosis.kind, diagnosis.headline);
            // The line cannot contain a bar, and replacing it would change the command.
            let advice = Some(diagnosis.advice()).filter(|advice| !advice.contains('|'));
            text.extend(advice.map(|advice| format!(", do now: {advice}")));
        }
        self.findings.push((level, text));
    }

    /// Warns of leases that have expired, or have been held for longer than `max_held`.
    pub(crate) fn add_rows(&mut self, seen: &Overview, max_held: Option<Duration>) {
        for row in &seen.rows {
            let (key, who, held) = (&row.grant.key, Who(row), rough(row.held));
            self.held += u64::from(row.state.is_live());
            if row.state == State::Expired {
                self.expired += 1;
                let text = format!("\"{key}\" of {who} expired and was never released");
                self.add(Level::Warning, text, seen.diagnoses.get(key));
            } else if row.state.is_live() && max_held.is_some_and(|most| row.held > most) {
                let text = format!("\"{key}\" has been held by {who} for {held}");
                self.add(Level::Warning, text, seen.diagnoses.get(key));
            }
        }
    }

    /// Raises the alarm for overdue jobs, and mentions other trouble.
    pub(crate) fn add_troubles(&mut self, seen: &Overview, except: Option<&Key>) {
        for (key, diagnosis) in seen.troubles() {
            let (level, text) = match seen.schedule_of(key) {
                _ if Some(key) == except => continue,
                Some(schedule) if schedule.is_overdue() => {
                    self.overdue += 1;
                    let (ago, every) = (rough(schedule.age()), frequency(schedule));
                    let text = format!("\"{key}\" has not succeeded for {ago}, due {every}");
                    (Level::Critical, text)
                }
                Some(schedule) if schedule.mismatch().is_some() => {
                    (Level::Warning, format!("\"{key}\""))
                }
                _ if diagnosis.kind == Trouble::Missed => (Level::Ok, format!("\"{key}\"")),
                _ => (Level::Ok, format!("no alarm yet for \"{key}\"")),
            };
            self.add(level, text, Some(diagnosis));
        }
    }

    /// Judges a key's last success. `obstacle` stands in for a missing diagnosis.
    pub(crate) fn add_success(
        &mut self,
        key: &Key,
        last: LastSuccess,
        obstacle: Option<String>,
        diagnosis: Option<&Diagnosis>,
    ) {
        let mut text = match last {
            LastSuccess::Recent(at) => {
                let text = format!("\"{key}\" last succeeded {}", local(at));
                return self.add(Level::Ok, text, diagnosis);
            }
            LastSuccess::OlderThan(max_age, at) => {
                let (max_age, at) = (rough(max_age), local(at));
                format!("\"{key}\" has not succeeded in the last {max_age}, last success {at}")
            }
            LastSuccess::Never => format!("\"{key}\" has no successful run on record"),
        };
        if let (Some(obstacle), None) = (obstacle, diagnosis) {
            text += &format!(": {obstacle}");
        }
        self.add(Level::Critical, text, diagnosis);
    }

    /// Warns if at least `limit` attempts in a row gave up on a key.
    pub(crate) fn add_skips(&mut self, key: &Key, in_a_row: u64, limit: u64) {
        if in_a_row >= limit {
            let text = format!("\"{key}\" was skipped {in_a_row} times in a row");
            self.add(Level::Warning, text, None);
        }
    }

    /// Returns the performance data that follows the findings.
    pub(crate) fn performance(&self) -> String {
        let (held, expired, overdue) = (self.held, self.expired, self.overdue);
        match self.level() {
            Level::Unknown => String::new(),
            _ => format!(" | held={held} expired={expired} overdue={overdue}"),
        }
    }

    /// Returns the worst level.
    pub(crate) fn level(&self) -> Level {
        let levels = self.findings.iter().map(|(level, _)| *level);
        levels.max().unwrap_or(Level::Ok)
    }
}

impl fmt::Display for Verdict {
    /// Writes the worst level and its findings.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let level = self.level();
        let worst = self.findings.iter().filter(|(of, _)| *of == level);
        let texts: Vec<&str> = worst.map(|(_, text)| text.as_str()).collect();
        let findings = match texts.split_at(texts.len().min(LISTED)) {
            ([], _) => "no problems with the locks".to_owned(),
            (listed, []) => listed.join("; "),
            (listed, more) => format!("{}; and {} more", listed.join("; "), more.len()),
        };
        write!(f, "{}: {findings}", format!("{level:?}").to_uppercase())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{Claimant, Grant, Holder, Kind, Owner, Token};

    fn row(state: State, held: u64) -> Holder {
        Holder {
            grant: Grant {
                key: Key::new("k").expect("a key"),
                slot: 0,
                owner: Owner::generate(),
                token: Token(1),
            },
            state,
            kind: Kind::Run,
            slots: 1,
            claimant: Claimant {
                host: "web-3".to_owned(),
                pid: 42,
                user: "deploy".to_owned(),
                ..Claimant::default()
            },
            acquired_at: None,
            held: Duration::from_secs(held),
            remaining: Duration::ZERO,
            ttl: Duration::from_secs(30),
            renewals: 0,
            revocation: None,
        }
    }

    fn seen(rows: Vec<Holder>) -> Overview {
        Overview {
            rows,
            ..Overview::default()
        }
    }

    #[test]
    fn rows_are_judged_by_state_and_age() {
        let limit = Some(Duration::from_secs(60));
        let verdict = |row: Holder, limit| {
            let mut verdict = Verdict::default();
            verdict.add_rows(&seen(vec![row]), limit);
            verdict.to_string()
        };
        let fine = "OK: no problems with the locks";
        assert_eq!(Verdict::default().to_string(), fine);
        assert_eq!(verdict(row(State::Held, 60), limit), fine);
        assert_eq!(verdict(row(State::Held, 600), None), fine);
        assert_eq!(verdict(row(State::Closing, 600), limit), fine);
        assert_eq!(
            verdict(row(State::Held, 61), limit),
            "WARNING: \"k\" has been held by web-3 (pid 42, deploy) for 1m 1s"
        );
        assert_eq!(
            verdict(row(State::Expired, 1), None),
            "WARNING: \"k\" of web-3 (pid 42, deploy) expired and was never released"
        );
    }

    #[test]
    fn only_the_worst_findings_are_reported() {
        let key = Key::new("k").expect("a key");
        let age = Duration::from_secs(26 * 3600);
        let mut verdict = Verdict::default();
        verdict.add_rows(&seen(vec![row(State::Expired, 1)]), None);
        verdict.add_success(&key, LastSuccess::Recent(None), None, None);
        assert_eq!(verdict.level(), Level::Warning);
        verdict.add_success(&key, LastSuccess::OlderThan(age, None), None, None);
        verdict.add_success(&key, LastSuccess::Never, None, None);
        assert_eq!(verdict.level(), Level::Critical);
        assert_eq!(
            verdict.to_string(),
            "CRITICAL: \"k\" has not succeeded in the last 1d 2h, last success unknown; \
             \"k\" has no successful run on record"
        );
        let mut verdict = Verdict::default();
        verdict.add_rows(&seen(vec![row(State::Expired, 1); 12]), None);
        let text = verdict.to_string();
        assert_eq!(text.matches("expired and").count(), 5, "{text}");
        assert!(text.ends_with("; and 7 more"), "{text}");
        assert_eq!(Verdict::unknown(String::new()).level(), Level::Unknown);
        let mut verdict = Verdict::default();
        verdict.add_skips(&key, 2, 3);
        assert_eq!(verdict.level(), Level::Ok);
        verdict.add_skips(&key, 3, 3);
        assert_eq!(
            verdict.to_string(),
            "WARNING: \"k\" was skipped 3 times in a row"
        );
    }
}
