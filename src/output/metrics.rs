//! Metrics in the text format of Prometheus. Pure.
//!
//! Names follow Prometheus' conventions: base units, with the unit at the end. Only
//! keys that the user named and some in trouble become labels, so that their number is
//! bounded.
//!
//! This module must not know stores or the command line.

use std::fmt::{self, Display};

use crate::lock::{Entry, Holder, Key, Logbook, State};
use crate::output::{Diagnosis, Trouble, plain};

/// Largest number of keys that become labels only because they are in trouble.
const UNNAMED: usize = 100;

/// All states, in the order of the output.
const STATES: [State; 5] = [
    State::Held,
    State::Revoked,
    State::Expired,
    State::Closing,
    State::Blocked,
];

/// The measured values.
#[derive(Debug, Default)]
pub(crate) struct Figures {
    /// Number of rows by state, in the order of [`STATES`].
    states: [u64; STATES.len()],
    /// Number of waiters for any key.
    waiters: u64,
    /// Number of jobs that are due at intervals, and how many of them are overdue.
    scheduled: [u64; 2],
    /// The most urgent first.
    troubles: Vec<(Key, Trouble)>,
    keys: Vec<OfKey>,
}

/// The measured values of a key that the user named.
#[derive(Debug)]
pub(crate) struct OfKey {
    /// The key.
    pub key: Key,
    /// Its rows.
    pub rows: Vec<Holder>,
    /// Whether its job has missed its time; `None` without `--every`.
    pub overdue: Option<bool>,
    /// Number of its waiters.
    pub waiters: u64,
    /// How many attempts gave up since it was last granted.
    pub skipped: u64,
    /// The history entry of its last lease.
    pub last: Option<Entry>,
    /// The history entry of its last successful run.
    pub last_success: Option<Entry>,
}

impl Figures {
    /// Counts rows.
    pub(crate) fn count(&mut self, rows: &[Holder]) {
        for row in rows {
            for (state, count) in STATES.iter().zip(&mut self.states) {
                *count += u64::from(state.as_str() == row.state.as_str());
            }
        }
    }

    /// Sets the number of waiters.
    pub(crate) fn set_waiters(&mut self, waiters: u64) {
        self.waiters = waiters;
    }

    /// Counts jobs that are due at intervals.
    pub(crate) fn count_schedules(&mut self, schedules: &[Logbook]) {
        let overdue = schedules.iter().filter(|book| book.is_overdue());
        self.scheduled = [schedules.len() as u64, overdue.count() as u64];
    }

    /// Sets the keys in trouble.
    pub(crate) fn set_troubles(&mut self, troubles: &[(&Key, &Diagnosis)]) {
        self.troubles = troubles
            .iter()
            .map(|&(key, found)| (key.clone(), found.word))
            .collect();
    }

    /// Adds the values of a key.
    pub(crate) fn add(&mut self, of_key: OfKey) {
        self.keys.push(of_key);
    }

    fn of_rows(&self) -> impl Iterator<Item = (&Key, &Holder)> {
        let keys = self.keys.iter();
        keys.flat_map(|of_key| of_key.rows.iter().map(|row| (&of_key.key, row)))
    }
}

impl Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        family(f, "dblock_locks", "Number of rows in the lock table.")?;
        for (state, count) in STATES.iter().zip(self.states) {
            let state = state.as_str();
            writeln!(f, "dblock_locks{{state=\"{state}\"}} {count}")?;
        }
        family(
            f,
            "dblock_waiters",
            "Number of processes that wait for a key.",
        )?;
        writeln!(f, "dblock_waiters {}", self.waiters)?;
        let [scheduled, overdue] = self.scheduled;
        let (name, help) = ("dblock_scheduled_keys", "Number of keys with --every.");
        family(f, name, help)?;
        writeln!(f, "{name} {scheduled}")?;
        let name = "dblock_overdue_keys";
        let help = "Number of keys with --every whose job has missed its time.";
        family(f, name, help)?;
        writeln!(f, "{name} {overdue}")?;
        self.diagnoses(f)?;
        if self.keys.is_empty() {
            return Ok(());
        }
        let name = "dblock_key_waiters";
        family(f, name, "Number of processes that wait for this key.")?;
        for of_key in &self.keys {
            let key = Label(of_key.key.as_str());
            writeln!(f, "{name}{{key={key}}} {}", of_key.waiters)?;
        }
        let name = "dblock_key_skips_in_a_row";
        let help = "Number of attempts that found the key busy since it was last granted.";
        family(f, name, help)?;
        for of_key in &self.keys {
            let key = Label(of_key.key.as_str());
            writeln!(f, "{name}{{key={key}}} {}", of_key.skipped)?;
        }
        let name = "dblock_key_overdue";
        family(
            f,
            name,
            "1 if a job with --every has missed its time, else 0.",
        )?;
        for of_key in &self.keys {
            if let Some(overdue) = of_key.overdue {
                let key = Label(of_key.key.as_str());
                writeln!(f, "{name}{{key={key}}} {}", u8::from(overdue))?;
            }
        }
        let name = "dblock_lease_held_seconds";
        family(f, name, "Time since the grant of a lease that is held.")?;
        for (key, row) in self.of_rows().filter(|(_, row)| row.state.is_live()) {
            sample(f, name, key, row, row.held.as_secs_f64())?;
        }
        let name = "dblock_lease_remaining_seconds";
        family(f, name, "Time until the end of a lease that is held.")?;
        for (key, row) in self.of_rows().filter(|(_, row)| row.state.is_live()) {
            sample(f, name, key, row, row.remaining.as_secs_f64())?;
        }
        self.moments(
            f,
            "dblock_last_end_timestamp_seconds",
            "Time when the key's last lease ended.",
            |of_key| of_key.last.as_ref(),
        )?;
        self.moments(
            f,
            "dblock_last_success_timestamp_seconds",
            "Time when the key's last successful run ended.",
            |of_key| of_key.last_success.as_ref(),
        )
    }
}

impl Figures {
    fn diagnoses(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = "dblock_troubled_keys";
        family(f, name, "Number of keys with this diagnosis.")?;
        for word in Trouble::ALL {
            let count = self.troubles.iter().filter(|(_, own)| *own == word).count();
            writeln!(f, "{name}{{diagnosis=\"{word}\"}} {count}")?;
        }
        let name = "dblock_key_trouble";
        family(f, name, "1 while this key has this diagnosis.")?;
        for (place, (key, word)) in self.troubles.iter().enumerate() {
            if place < UNNAMED || self.keys.iter().any(|named| named.key == *key) {
                let key = Label(key.as_str());
                writeln!(f, "{name}{{key={key},diagnosis=\"{word}\"}} 1")?;
            }
        }
        Ok(())
    }

    fn moments(
        &self,
        f: &mut fmt::Formatter<'_>,
        name: &str,
        help: &str,
        which: impl Fn(&OfKey) -> Option<&Entry>,
    ) -> fmt::Result {
        family(f, name, help)?;
        for of_key in &self.keys {
            if let Some(ended_at) = which(of_key).and_then(|entry| entry.ended_at) {
                let key = Label(of_key.key.as_str());
                let (seconds, millis) = (ended_at.div_euclid(1000), ended_at.rem_euclid(1000));
                writeln!(f, "{name}{{key={key}}} {seconds}.{millis:03}")?;
            }
        }
        Ok(())
    }
}

fn family(f: &mut fmt::Formatter<'_>, name: &str, help: &str) -> fmt::Result {
    writeln!(f, "# HELP {name} {help}\n# TYPE {name} gauge")
}

fn sample(
    f: &mut fmt::Formatter<'_>,
    name: &str,
    key: &Key,
    row: &Holder,
    value: f64,
) -> fmt::Result {
    let (key, host) = (Label(key.as_str()), Label(&row.claimant.host));
    let slot = row.grant.slot;
    writeln!(
        f,
        "{name}{{key={key},slot=\"{slot}\",host={host}}} {value:.3}"
    )
}

/// The value of a label, in quotes.
struct Label<'a>(&'a str);

impl Display for Label<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let escaped = plain(self.0).replace('\\', r"\\").replace('"', "\\\"");
        write!(f, "\"{escaped}\"")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_escaped() {
        assert_eq!(Label("a\"b\\c\nd").to_string(), r#""a\"b\\c d""#);
    }

    #[test]
    fn without_keys_there_are_totals_only() {
        let mut figures = Figures::default();
        figures.set_waiters(3);
        let text = figures.to_string();
        assert!(text.contains("dblock_locks{state=\"held\"} 0\n"), "{text}");
        assert!(text.contains("dblock_waiters 3\n"), "{text}");
    }
}
