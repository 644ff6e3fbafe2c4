//! Chooses the time zone in which a start is read.
//!
//! Debian's cron passes `CRON_TZ` on without obeying it. So even a zone that `--every` names may not
//! be the scheduler's, if it only repeats that variable.

use super::calendar::Calendar;
use super::due::Due;
use super::job::ScheduledJob;

impl ScheduledJob {
    /// The named zone wins if the start fits it, or if the first start of the last due time did. A
    /// line that asks every hour is punctual in any zone once a day.
    pub(in crate::schedule) fn choose_zone(&self, due: Due) -> Due {
        let proven = self.proven_calendar();
        if let Some(named) = due.in_named_zone() {
            // A declaration alone only repeats the name.
            let has_had_a_start = !self.journal.dues.is_empty();
            let has_fitted =
                has_had_a_start && proven.is_some_and(|stored| is_read_by(&named, stored));
            if named.is_on_time() || has_fitted {
                return named;
            }
        }
        due.in_best_zone(proven)
    }

    /// Returns whether a start fits the named zone, while the key has the same fields in another.
    /// That other zone would go on getting the run if its due times come first.
    pub(in crate::schedule) fn has_to_adopt_named_zone(&self, due: &Due) -> bool {
        let (Some(named), Some(stored)) = (due.in_named_zone(), &self.calendar) else {
            return false;
        };
        let has_same_fields = named.calendar().map(Calendar::fields) == Some(stored.fields());
        !due.attended && named.is_on_time() && has_same_fields && !is_read_by(&named, stored)
    }

    /// Returns whether the last due time, if there is one, had a start within its grace.
    fn was_started_on_time(&self) -> bool {
        let last = self.journal.dues.last();
        last.is_none_or(|record| !self.is_past_grace(record.stamp.at, record.started()))
    }

    /// Returns the stored calendar if the last start was on time by it, which suggests that its
    /// time zone is the scheduler's.
    fn proven_calendar(&self) -> Option<&Calendar> {
        if self.was_started_on_time() {
            self.calendar.as_ref()
        } else {
            None
        }
    }
}

/// Returns whether a calendar has the due time of a start.
fn is_read_by(due: &Due, calendar: &Calendar) -> bool {
    calendar.last(due.at) == due.at
}

#[cfg(test)]
mod tests {
    use jiff::tz::TimeZone;

    use crate::schedule::fixtures::{TestKey, at};
    use crate::schedule::{Due, Every, named_zone};

    /// Starts a line for 02:00 in New York on a host in UTC. Returns the hours at which it runs.
    fn runs(hours: impl Iterator<Item = u32>) -> Vec<u32> {
        let mut key = TestKey::default();
        let zones = [
            named_zone("America/New_York").expect("a zone"),
            TimeZone::UTC,
        ];
        let has_run = |hour: &u32| {
            let every = Every::Calendar("0 2 * * *".parse().expect("a calendar"));
            let mut due = Due::starting_at(every, at(hour * 60));
            due.names_zone = true;
            let due = due.in_one_of(&zones);
            let has_to_run = key.arrive(&due).skip_reason.is_none();
            if has_to_run {
                key.run(&due, 0);
            }
            has_to_run
        };
        hours.filter(has_run).collect()
    }

    #[test]
    fn a_line_that_asks_every_hour_runs_in_the_named_zone_whenever_it_begins() {
        assert_eq!(runs(7..72), [7, 31, 55]);
        assert_eq!(runs(2..72), [2, 31, 55]);
    }

    #[test]
    fn a_cron_that_ignores_the_zone_runs_the_job_in_its_own() {
        assert_eq!(runs([2, 26, 50].into_iter()), [2, 26, 50]);
    }
}
