//! Evidence that hosts disagree about the due times, so that each runs the job for its own.

use super::evidence::Advice;
use super::remarks::Mismatch;
use crate::records::{DueRecord, Stamp};
use crate::schedule::decision::due::{HOUR, default_grace};

impl Advice<'_> {
    /// Returns a mismatch if at least two runs came too soon after the previous run, including one
    /// of the last two runs. A single such run may be due to an edit or a change of time zone.
    pub(super) fn repeated_runs_mismatch(&self) -> Option<Mismatch> {
        // An interval has no due times to disagree about.
        self.job.times.calendar.as_ref()?;

        let successes = self.scheduled_successes();
        let pairs = successes.windows(2);
        if pairs.clone().filter(|pair| is_repeat(pair)).count() < 2 {
            return None;
        }

        let latest = pairs.rev().take(2).find(|pair| is_repeat(pair))?;
        let runs = latest.iter().map(|run| (run.host.clone(), run.stamp.at));
        Some(Mismatch::Hosts {
            runs: runs.collect(),
            have_same_fields: latest[0].stamp.line == latest[1].stamp.line,
        })
    }

    /// Returns the due times with a success, except those first started on purpose
    /// (`is_first_start_intended`) or by a host with a wrong clock.
    fn scheduled_successes(&self) -> Vec<&DueRecord> {
        let store_is_right = self.is_store_clock_confirmed();
        let records = &self.job.due_times;
        records
            .iter()
            .filter(|record| {
                let has_wrong_clock = store_is_right && record.skew != 0;
                record.is_done && !record.is_first_start_intended && !has_wrong_clock
            })
            .collect()
    }
}

fn is_repeat(pair: &[&DueRecord]) -> bool {
    comes_too_soon(pair[0].stamp, pair[1].stamp)
}

/// Returns whether the due time `second` follows `first` sooner than the line of `first` allows.
fn comes_too_soon(first: Stamp, second: Stamp) -> bool {
    let apart = second.at.since(first.at);
    // A stamp reaches halfway to the nearer neighbour of its due time.
    let spacing = first.until.since(first.at) * 2;
    if first.line == second.line {
        // Daylight saving time can shorten a day by an hour.
        let allowance = (spacing / 4).min(HOUR);
        apart + allowance < spacing
    } else {
        apart <= default_grace(spacing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{TestKey, at};
    use crate::schedule::{Every, ScheduledStart};

    /// Runs a job at 0:00 and 2:00, in a zone whose name is also that of the host.
    fn run_in(key: &mut TestKey, zone: &str, hour: u32) {
        let calendar = format!("CRON_TZ={zone} 0 0,2 * * *");
        let every = Every::Calendar(calendar.parse().expect("a calendar"));
        let mut start = ScheduledStart::starting_at(every, at(hour * 60));
        start.identity.job.host = zone.into();
        key.run(&start, 0);
    }

    #[test]
    fn hosts_are_reported_to_disagree_only_after_two_runs_that_came_too_soon() {
        let mut key = TestKey::default();
        run_in(&mut key, "UTC", 24);
        run_in(&mut key, "Etc/GMT+1", 25);
        assert_eq!(key.state(25 * 60).advice().repeated_runs_mismatch(), None);
        run_in(&mut key, "UTC", 26);
        let expected = Mismatch::Hosts {
            runs: vec![
                ("Etc/GMT+1".into(), at(25 * 60)),
                ("UTC".into(), at(26 * 60)),
            ],
            have_same_fields: true,
        };
        assert_eq!(
            key.state(26 * 60).advice().repeated_runs_mismatch(),
            Some(expected)
        );

        run_in(&mut key, "UTC", 48);
        run_in(&mut key, "UTC", 50);
        assert_eq!(key.state(50 * 60).advice().repeated_runs_mismatch(), None);
    }
}
