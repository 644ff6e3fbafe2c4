//! The verdict of `status --check`, for monitoring systems. Pure.
//!
//! The line has the format of monitoring plug-ins.
//!
//! This module must not know stores, the command line or the time of day.

use std::fmt;
use std::time::Duration;

use super::status::rhythm;
use crate::lock::{Holder, Key, Logbook, State, Who};
use crate::output::{Diagnosis, Overview, local, rough};

/// The severity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// No problem.
    Ok,
    /// Somebody should check it.
    Warning,
    /// Something necessary does not happen.
    Critical,
    /// The check itself failed.
    Unknown,
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Ok => "OK",
            Self::Warning => "WARNING",
            Self::Critical => "CRITICAL",
            Self::Unknown => "UNKNOWN",
        })
    }
}

/// The last successful run of a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Success {
    /// Whether it is recent enough.
    pub recent: bool,
    /// When it ended, in milliseconds since 1970 UTC, for people.
    pub ended_at: Option<i64>,
}

/// What keeps a job from running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Obstacle {
    /// The row that stands in its way.
    pub row: Holder,
    /// How many attempts it has made give up.
    pub skipped: u64,
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (row, who, held) = (&self.row, &self.row.claimant.host, rough(self.row.held));
        match row.state {
            State::Held | State::Revoked => write!(f, "held by {who} for {held}")?,
            State::Expired => write!(f, "{who} has expired")?,
            State::Closing | State::Done => write!(f, "closed after a run on {who}")?,
            State::Blocked => write!(f, "blocked from {who} for {held}")?,
        }
        match self.skipped {
            0 => Ok(()),
            skipped => write!(f, ", {skipped} skipped"),
        }
    }
}

/// Largest number of findings in the line.
const TOLD: usize = 5;

/// The findings and their severity.
#[derive(Debug, Default)]
pub(crate) struct Verdict {
    findings: Vec<(Level, String)>,
    held: u64,
    expired: u64,
    overdue: u64,
}

impl Verdict {
    fn add(&mut self, level: Level, mut text: String, diagnosis: Option<&Diagnosis>) {
        if let Some(diagnosis) = diagnosis {
            text += &format!(": {}, {}", diagnosis.word, diagnosis.headline);
            // The line cannot contain a bar, and a command without it would be another one.
            let advice = Some(diagnosis.advice()).filter(|advice| !advice.contains('|'));
            text.extend(advice.map(|advice| format!(", do now: {advice}")));
        }
        self.findings.push((level, text));
    }

    /// Mentions trouble that raises no alarm by itself.
    pub(crate) fn mention(&mut self, key: &Key, diagnosis: &Diagnosis) {
        self.add(
            Level::Ok,
            format!("no alarm yet for \"{key}\""),
            Some(diagnosis),
        );
    }

    /// Adds the findings about rows. `max_held` is how long a lease may be held.
    pub(crate) fn add_rows(&mut self, seen: &Overview, max_held: Option<Duration>) {
        for row in &seen.rows {
            let (key, who, held) = (&row.grant.key, Who(row), rough(row.held));
            self.held += u64::from(row.state.is_live());
            self.expired += u64::from(row.state == State::Expired);
            if row.state == State::Expired {
                let text = format!("\"{key}\" of {who} expired and was never released");
                self.add(Level::Warning, text, seen.diagnoses.get(key));
            } else if row.state.is_live() && max_held.is_some_and(|most| row.held > most) {
                let text = format!("\"{key}\" has been held by {who} for {held}");
                self.add(Level::Warning, text, seen.diagnoses.get(key));
            }
        }
    }

    /// Adds a job that has missed its time.
    pub(crate) fn add_overdue(&mut self, book: &Logbook, diagnosis: &Diagnosis) {
        self.overdue += 1;
        let (key, ago) = (&book.schedule.key, rough(book.schedule.ago));
        let text = format!("no success of \"{key}\" for {ago}, due {}", rhythm(book));
        self.add(Level::Critical, text, Some(diagnosis));
    }

    /// Adds the finding about a key's last success, with what stands in the way of the
    /// next one.
    pub(crate) fn add_success(
        &mut self,
        key: &Key,
        last: Option<Success>,
        max_age: Duration,
        why: Option<Obstacle>,
        diagnosis: Option<&Diagnosis>,
    ) {
        let (level, text) = match last {
            Some(last) if last.recent => (
                Level::Ok,
                format!("\"{key}\" succeeded, ended {}", local(last.ended_at)),
            ),
            Some(last) => (
                Level::Critical,
                format!(
                    "no success of \"{key}\" within {}, the last one ended {}",
                    rough(max_age),
                    local(last.ended_at)
                ),
            ),
            None => (
                Level::Critical,
                format!("no success of \"{key}\" is on record"),
            ),
        };
        self.add(
            level,
            with_reason(text, why.filter(|_| diagnosis.is_none())),
            diagnosis,
        );
    }

    /// Adds a warning if at least `most` attempts in a row gave up on a key.
    pub(crate) fn add_skips(&mut self, key: &Key, in_a_row: u64, most: u64) {
        if in_a_row >= most {
            let text = format!("\"{key}\" was skipped {in_a_row} times in a row");
            self.findings.push((Level::Warning, text));
        }
    }

    /// Returns the verdict for a check that failed.
    #[must_use]
    pub(crate) fn unknown(why: String) -> Self {
        Self {
            findings: vec![(Level::Unknown, why)],
            ..Self::default()
        }
    }

    /// Returns the performance data: how many locks are in a state, unless the check has
    /// failed.
    #[must_use]
    pub(crate) fn performance(&self) -> String {
        if self.level() == Level::Unknown {
            return String::new();
        }
        let Self {
            held,
            expired,
            overdue,
            ..
        } = self;
        format!(" | held={held} expired={expired} overdue={overdue}")
    }

    /// Returns the worst level.
    #[must_use]
    pub(crate) fn level(&self) -> Level {
        let levels = self.findings.iter().map(|(level, _)| *level);
        levels.max().unwrap_or(Level::Ok)
    }
}

fn with_reason(text: String, why: Option<Obstacle>) -> String {
    match why {
        Some(why) => format!("{text}: {why}"),
        None => text,
    }
}

impl fmt::Display for Verdict {
    /// Writes the worst level and its findings in one line.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let level = self.level();
        write!(f, "{level}: ")?;
        let worst = self.findings.iter().filter(|(of, _)| *of == level);
        let texts: Vec<&str> = worst.map(|(_, text)| text.as_str()).collect();
        let (told, more) = texts.split_at(texts.len().min(TOLD));
        match told {
            [] => f.write_str("no problems with the locks"),
            told => f.write_str(&told.join("; ")),
        }?;
        match more.len() {
            0 => Ok(()),
            more => write!(f, "; and {more} more"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{Claimant, Grant, Kind, Owner, Token};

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
    fn the_worst_counts_and_is_told() {
        let key = Key::new("k").expect("a key");
        let age = Duration::from_secs(26 * 3600);
        let success = |recent| {
            Some(Success {
                recent,
                ended_at: None,
            })
        };
        let mut verdict = Verdict::default();
        verdict.add_rows(&seen(vec![row(State::Expired, 1)]), None);
        verdict.add_success(&key, success(true), age, None, None);
        assert_eq!(verdict.level(), Level::Warning);
        verdict.add_success(&key, success(false), age, None, None);
        verdict.add_success(&key, None, age, None, None);
        assert_eq!(verdict.level(), Level::Critical);
        assert_eq!(
            verdict.to_string(),
            "CRITICAL: no success of \"k\" within 1d 2h, the last one ended unknown; \
             no success of \"k\" is on record"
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
