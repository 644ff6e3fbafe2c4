//! What a declaration records: that a job is expected, although it may never have started.

use std::time::Duration;

use super::decision::due::{Due, Every};
use super::decision::last_success;
use super::identity;
use super::state::ScheduleState;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};
use crate::records::ScheduleRow;
use crate::records::journal::Declaration;

/// A crontab on one host.
pub(crate) struct Declarer {
    /// A checksum that is the same for this crontab on every host.
    pub crontab: u32,
    host: String,
}

impl Declarer {
    pub(crate) fn new(prefix: &str, crontab: &str, host: String) -> Self {
        Self {
            crontab: crc32fast::hash(format!("{prefix}\n{crontab}").as_bytes()),
            host,
        }
    }

    fn host_checksum(&self) -> u32 {
        crc32fast::hash(self.host.as_bytes())
    }

    /// Returns the declaration that replaces an earlier one, as long as the times stay the same.
    fn declaration_after(&self, earlier: Option<Declaration>) -> Declaration {
        let host = self.host_checksum();
        let is_only_host = earlier.is_none_or(|earlier| earlier.host == Some(host));
        Declaration {
            crontab: self.crontab,
            since: earlier.and_then(|earlier| earlier.since),
            host: is_only_host.then_some(host),
        }
    }
}

/// Expects a job from its next due time on.
pub(crate) fn declare(
    rows: &mut Rows,
    key: &Key,
    every: &Every,
    grace: Option<Duration>,
    declarer: &Declarer,
    now: Now,
) {
    let mut due = Due::starting_at(every.clone(), now.store_time().taken_as_host_time());
    due.policy.grace = grace;
    let stored_row = ScheduleRow::read(rows);
    let is_known = stored_row.is_some();
    let mut row = stored_row.unwrap_or_else(|| last_success::first_row(key, &due, now));
    let stored = ScheduleState::from_records(&row, rows, now);
    let mut records = stored.job.records.clone();
    let mut declaration = declarer.declaration_after(records.declaration());

    if !(is_known && stored.has_times_of(&due)) {
        // The new times begin now, but a job that is overdue stays so.
        if !(is_known && stored.job.is_overdue()) {
            declaration.since = Some(now.store_time());
        }
        row.set_times(due.period(), due.cron_expression());
        row.write(rows);
        records.follow_line_of(&due);
    }
    records.declare(declaration, grace);
    records.write_changes(&stored.job.records, rows, now);
}

impl ScheduleState {
    /// Returns whether the job has the times that are being declared. Zones are not compared,
    /// because the one that the starts have shown is better than the one a declaration assumes.
    fn has_times_of(&self, declared: &Due) -> bool {
        match (&self.job.calendar, declared.calendar()) {
            (Some(stored), Some(declared)) => stored.fields() == declared.fields(),
            (None, None) => self.job.interval() == declared.period(),
            (Some(_), None) | (None, Some(_)) => false,
        }
    }

    /// Returns the checksum of the crontab that declared the job last.
    pub(crate) fn declaring_crontab(&self) -> Option<u32> {
        Some(self.job.records.declaration()?.crontab)
    }

    /// Returns whether a host has declared the job, and no other is known to have declared or
    /// started it.
    pub(crate) fn is_known_only_to(&self, declarer: &Declarer) -> bool {
        let declared_on = self
            .job
            .records
            .declaration()
            .and_then(|declared| declared.host);
        let short_name = identity::short_host(&declarer.host);
        declared_on == Some(declarer.host_checksum())
            && self
                .job
                .last_host()
                .is_none_or(|host| host == declarer.host)
            && self
                .job
                .records
                .due_times()
                .iter()
                .all(|due| due.host == short_name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{self, TestKey, at, hourly, now, start};

    const HOURLY: &str = "CRON_TZ=UTC 0 * * * *";
    const AT_HALF_PAST: &str = "CRON_TZ=UTC 30 * * * *";

    fn crontab_on(host: &str) -> Declarer {
        Declarer::new("", "root", host.into())
    }

    fn declare_on(key: &mut TestKey, host: &str, calendar: &str, minute: u32) {
        let every = Every::Calendar(calendar.parse().expect("a calendar"));
        let name = fixtures::key_name();
        let declarer = crontab_on(host);
        declare(&mut key.rows, &name, &every, None, &declarer, now(minute));
    }

    #[test]
    fn a_declared_job_is_overdue_if_its_first_due_time_passes() {
        let mut key = TestKey::default();
        declare_on(&mut key, "web-1", HOURLY, 70);
        assert_eq!(key.state(70).job.due_at(), at(120));
        assert!(!key.state(135).job.is_overdue());
        assert!(key.state(136).job.is_overdue());
    }

    #[test]
    fn the_same_fields_change_nothing_even_in_another_zone() {
        let mut key = TestKey::default();
        declare_on(&mut key, "web-1", HOURLY, 70);
        let before = key.rows.clone();
        declare_on(&mut key, "web-1", "CRON_TZ=Asia/Kolkata 0 * * * *", 200);
        assert_eq!(key.rows, before);
    }

    #[test]
    fn a_changed_grace_counts_at_once() {
        let mut key = TestKey::with_successes(&[60]);
        let (every, grace) = (hourly(60).every, Some(Duration::from_secs(1800)));
        let (name, declarer) = (fixtures::key_name(), crontab_on("web-1"));
        declare(&mut key.rows, &name, &every, grace, &declarer, now(70));
        assert!(!key.state(150).job.is_overdue());
        assert!(key.state(151).job.is_overdue());
    }

    #[test]
    fn new_times_begin_when_they_are_declared() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        declare_on(&mut key, "web-1", AT_HALF_PAST, 110);
        assert_eq!(key.state(110).job.due_at(), at(150));
        assert_eq!(key.state(110).job.last_host(), Some("web-1"));
    }

    #[test]
    fn new_times_do_not_excuse_a_job_that_is_overdue() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        declare_on(&mut key, "web-1", AT_HALF_PAST, 200);
        assert!(key.state(200).job.is_overdue());
    }

    #[test]
    fn a_job_is_known_only_to_one_host_until_another_declares_or_starts_it() {
        let is_private = |key: &TestKey| key.state(120).is_known_only_to(&crontab_on("web-1"));
        let mut declared_twice = TestKey::default();
        declare_on(&mut declared_twice, "web-1", HOURLY, 70);
        assert!(is_private(&declared_twice));
        declare_on(&mut declared_twice, "web-2", HOURLY, 71);
        declare_on(&mut declared_twice, "web-1", HOURLY, 72);
        assert!(!is_private(&declared_twice));

        let mut started_elsewhere = TestKey::default();
        declare_on(&mut started_elsewhere, "web-1", HOURLY, 70);
        started_elsewhere.arrive(&start("web-2", "report", 120));
        assert!(!is_private(&started_elsewhere));
    }
}
