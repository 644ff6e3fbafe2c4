//! What a declaration records: that a job is expected, although it may never have started.

use std::collections::BTreeSet;
use std::time::Duration;

use super::decision::due::{Every, ScheduledStart};
use super::identity;
use crate::lock::{Holder, Key};
use crate::records::{Calendar, Declaration, Job, OverdueEdit};
use crate::system::moment::{HostTime, StoreTime};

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
}

/// What a crontab says about a job.
pub(crate) struct DeclaredJob {
    pub every: Every,
    /// The job's calendar in each other zone that cron may use.
    pub in_other_zones: Vec<Calendar>,
    /// Whether `--every` names its zone, so that nothing is guessed from the declaring machine.
    pub names_zone: bool,
    pub grace: Option<Duration>,
    /// The value of `--wait`.
    pub latest_start: Option<Duration>,
    /// The id of the command, unless only the shell can tell what that will be.
    pub command: Option<u32>,
    /// Whether the entry has `--at-most-once`, on its line or from the settings.
    pub at_most_once: bool,
    /// The values of `--after`, unless only the shell can tell what they will be.
    pub after: Option<Vec<Key>>,
}

/// What a person has to know after declaring a job that has `--at-most-once`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DeclarationNotice {
    /// The option applies to an entry that lacks it.
    OptionStillApplies,
    /// The job has new times, which may repeat or lose a period. Only a person can tell.
    Moved { last: HostTime, next: HostTime },
}

impl DeclaredJob {
    fn has_calendar(&self) -> bool {
        matches!(self.every, Every::Calendar(_))
    }

    fn calendars(&self) -> impl Iterator<Item = &Calendar> {
        let own = match &self.every {
            Every::Calendar(calendar) => Some(calendar),
            Every::Interval(_) => None,
        };
        self.in_other_zones.iter().chain(own)
    }

    fn zones_checksum(&self) -> Option<u32> {
        let texts: BTreeSet<_> = self.calendars().map(Calendar::to_string).collect();
        if texts.is_empty() {
            return None;
        }
        Some(crc32fast::hash(
            texts.into_iter().collect::<String>().as_bytes(),
        ))
    }

    /// Returns the new schedule and the moment from which it applies, or `None` if it is already
    /// stored.
    fn replacement_schedule(&self, job: &Job) -> Option<(Every, StoreTime)> {
        match (&job.times.calendar, &self.every) {
            (Some(stored), Every::Calendar(own)) if stored.fields() == own.fields() => {
                let from = moment_before_open_due_time(job);
                let calendar = self.calendar_in_new_zone(stored, job, from)?;
                Some((Every::Calendar(calendar), from))
            }
            (None, Every::Interval(interval)) if job.interval() == *interval => None,
            // The job's failure has not been reported yet, so the grace must not restart.
            _ if job.failed_at().is_some() && job.may_recover_within_grace() => {
                Some((self.every.clone(), moment_before_open_due_time(job)))
            }
            _ => Some((self.every.clone(), job.now)),
        }
    }

    /// Returns the calendar in a new zone, or `None` to keep the stored zone. The stored zone stays
    /// if the crontab's possible zones include it and have not changed. Otherwise the zone in which
    /// the job is due last wins, to avoid a false alarm. Unless `--every` names the zone, that may be
    /// the stored zone too, because the crontab may be declared from a machine in another zone.
    fn calendar_in_new_zone(
        &self,
        stored: &Calendar,
        job: &Job,
        from: StoreTime,
    ) -> Option<Calendar> {
        let stored_due = stored.next_after(from);
        let is_possible = self
            .calendars()
            .any(|calendar| calendar.next_after(from) == stored_due);
        let zones = job.times.declaration.and_then(|it| it.zones);
        if is_possible && (zones.is_none() || zones == self.zones_checksum()) {
            return None;
        }

        let due_last = self
            .calendars()
            .max_by_key(|calendar| calendar.next_after(from))?;
        if self.names_zone || due_last.next_after(from) > stored_due {
            Some(due_last.clone())
        } else {
            None
        }
    }
}

/// Returns a moment up to half a period before the first due time without a success. Counting from there
/// keeps that run expected, even if an edit or a new zone moves it into the past.
fn moment_before_open_due_time(job: &Job) -> StoreTime {
    let open = job.first_open_due_time();
    (open - job.period(open) / 2)
        .max(job.done.since)
        .min(job.now)
}

fn notices(job: &Job, entries: &[DeclaredJob], has_new_times: bool) -> Vec<DeclarationNotice> {
    let mut notices = Vec::new();
    if entries
        .iter()
        .any(|entry| entry.has_calendar() && !entry.at_most_once)
    {
        notices.push(DeclarationNotice::OptionStillApplies);
    }
    if has_new_times && let Some(last) = last_started_due_time(job) {
        let next = next_due_time_with_own_run(job);
        notices.push(DeclarationNotice::Moved { last, next });
    }
    notices
}

/// Returns the latest due time for which the job is known to have started.
fn last_started_due_time(job: &Job) -> Option<HostTime> {
    let last_run = job.last_run().filter(|run| run.had_job);
    let begun = job.runs.at_most_once.iter().map(|run| run.stamp.at);
    let succeeded = job.due_times_of_last_success().into_iter().flatten();
    begun
        .chain(succeeded)
        .chain(last_run.map(|run| run.due))
        .max()
}

/// After a rollback, the next due time may share a run that has already taken place.
fn next_due_time_with_own_run(job: &Job) -> HostTime {
    let due = job.next_future_due_time().taken_as_host_time();
    let start = ScheduledStart::starting_at(job.every(), due);
    match job.shared_run(&start) {
        Some(_) => start.next,
        None => due,
    }
}

/// Returns the checksums of the stored time fields, and of those with which the job was last started.
/// The stored ones are already the new ones if a host has run the job before the declaration.
fn recent_lines(job: &Job) -> Vec<u32> {
    let stamps = job.due_times.iter().map(|record| record.stamp);
    stamps
        .filter(|stamp| !stamp.is_interval_based())
        .map(|stamp| stamp.line)
        .chain(job.times.calendar.as_ref().map(Calendar::line_checksum))
        .collect()
}

impl Job {
    /// Expects a job from its next due time on. A crontab may have several `entries` for it.
    pub(crate) fn declare(
        &mut self,
        holders: &[Holder],
        entries: &[DeclaredJob],
        declarer: &Declarer,
    ) -> Vec<DeclarationNotice> {
        let is_new = |entry: &DeclaredJob| entry.replacement_schedule(self).is_some();
        let has_new_times = self.is_known && entries.iter().all(is_new);
        if self.is_known {
            self.note_moves(entries, declarer);
        }

        for entry in entries {
            self.note_holders(holders);
            self.declare_entry(entry, declarer);
        }

        if !self.is_at_most_once() {
            return Vec::new();
        }
        notices(self, entries, has_new_times)
    }

    fn note_moves(&mut self, entries: &[DeclaredJob], declarer: &Declarer) {
        let lines: Vec<_> = entries
            .iter()
            .filter_map(|entry| entry.calendars().next())
            .map(Calendar::line_checksum)
            .collect();
        if let Some(run) = self.runs.at_most_once.last()
            && run.host == identity::short_host(&declarer.host)
            && !lines.contains(&run.stamp.line)
        {
            self.times.moves.updated = Some(run.stamp.at);
        }

        let known = recent_lines(self);
        self.times.moves.declare(lines, known, self.now);
    }

    fn declare_entry(&mut self, entry: &DeclaredJob, declarer: &Declarer) {
        let before = self.clone();
        let new_times = if self.is_known {
            entry.replacement_schedule(self)
        } else {
            Some((entry.every.clone(), self.now))
        };
        let has_new_times = new_times.is_some();

        self.apply_step(|job| job.record_declaration(entry, declarer, new_times));
        if has_new_times {
            self.forget_that_line_was_replaced();
        }
        self.extend_maintenance_after_zone_change(&before);
    }

    /// `new_times` has the moment from which they apply.
    fn record_declaration(
        &mut self,
        entry: &DeclaredJob,
        declarer: &Declarer,
        new_times: Option<(Every, StoreTime)>,
    ) {
        let is_only_host =
            self.times.declaring_crontab().is_none() || self.is_declared_only_by(declarer);
        let last_command = self.last_run().map(|run| run.job.id);
        let mut declaration = Declaration {
            crontab: declarer.crontab,
            host: is_only_host.then(|| declarer.host_checksum()),
            zones: entry.zones_checksum(),
            // There is little room, and the last run usually shows the command.
            command: entry.command.filter(|id| Some(*id) != last_command),
            ..self.times.declaration.unwrap_or_default()
        };
        if self.is_known && (new_times.is_some() || self.times.grace != entry.grace) {
            declaration.edited = Some(self.now);
        }

        if let Some((every, from)) = new_times {
            // A job that is overdue stays so.
            if self.is_known
                && let Some(missed) = self.open_gap()
            {
                let at = self.now;
                self.times.last_overdue_edit = Some(OverdueEdit { at, missed });
            } else {
                declaration.since = Some(self.start_of_expectation(&every, entry.grace, from));
            }

            let start = ScheduledStart::starting_at(every, self.now.taken_as_host_time());
            self.adopt_times(&start);
            self.adopt_grace_and_offset(&start);
        }

        self.is_known = true;
        self.times.declaration = Some(declaration);
        self.times.grace = entry.grace;
        self.options.wait = entry.latest_start;
        self.options.at_most_once |= entry.at_most_once && entry.has_calendar();
        if let Some(after) = &entry.after {
            self.options.after.clone_from(after);
        }
    }

    /// Returns the moment after which new times expect runs. That is `from`, unless their next due time is so
    /// close to a success at the old ones that hosts will skip it.
    fn start_of_expectation(
        &self,
        every: &Every,
        grace: Option<Duration>,
        from: StoreTime,
    ) -> StoreTime {
        let Every::Calendar(calendar) = every else {
            return from;
        };
        let due = calendar.next_after(from);
        let mut start = ScheduledStart::starting_at(every.clone(), due.taken_as_host_time());
        start.policy.grace = grace;
        if self.has_recorded_success(&start) {
            due
        } else {
            from
        }
    }

    fn is_declared_only_by(&self, declarer: &Declarer) -> bool {
        let host = self.times.declaration.and_then(|it| it.host);
        host == Some(declarer.host_checksum())
    }

    /// Returns whether the declarer's host is the only one known to have declared or started the
    /// job.
    pub(crate) fn is_known_only_to(&self, declarer: &Declarer) -> bool {
        let short_name = identity::short_host(&declarer.host);
        self.is_declared_only_by(declarer)
            && self.last_host().is_none_or(|host| host == declarer.host)
            && self
                .due_times
                .iter()
                .all(|record| record.host == short_name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schedule::fixtures::{self, TestKey, at, hourly, now, start};

    const HOURLY: &str = "CRON_TZ=UTC 0 * * * *";
    const IN_INDIA: &str = "CRON_TZ=Asia/Kolkata 0 * * * *";
    const AT_HALF_PAST: &str = "CRON_TZ=UTC 30 * * * *";

    fn crontab_on(host: &str) -> Declarer {
        Declarer::new("", "root", host.into())
    }

    fn job(calendar: &str) -> DeclaredJob {
        DeclaredJob {
            every: Every::Calendar(calendar.parse().expect("a calendar")),
            in_other_zones: Vec::new(),
            names_zone: false,
            grace: None,
            latest_start: None,
            after: None,
            command: None,
            at_most_once: false,
        }
    }

    fn declare_job(key: &mut TestKey, host: &str, job: &DeclaredJob, minute: u32) {
        key.declare(std::slice::from_ref(job), &crontab_on(host), now(minute));
    }

    fn declare_on(key: &mut TestKey, host: &str, calendar: &str, minute: u32) {
        declare_job(key, host, &job(calendar), minute);
    }

    #[test]
    fn a_declared_job_is_overdue_if_its_first_due_time_passes() {
        let mut key = TestKey::default();
        declare_on(&mut key, "web-1", HOURLY, 70);
        assert_eq!(key.state(70).first_open_due_time(), at(120));
        assert!(!key.state(135).is_overdue());
        assert!(key.state(136).is_overdue());
    }

    #[test]
    fn a_new_zone_begins_when_it_is_declared() {
        let mut key = TestKey::with_successes(&[60]);
        declare_on(&mut key, "web-1", IN_INDIA, 110);
        assert_eq!(key.state(110).first_open_due_time(), at(150));
    }

    #[test]
    fn declaring_zones_in_turn_does_not_put_off_the_open_due_time() {
        const IN_CHATHAM: &str = "CRON_TZ=Pacific/Chatham 0 * * * *";
        let mut key = TestKey::with_successes(&[60]);
        for minute in [115, 125, 130] {
            declare_on(&mut key, "web-1", IN_CHATHAM, minute);
            assert_eq!(key.state(minute).first_open_due_time(), at(135));
            declare_on(&mut key, "web-1", HOURLY, minute);
            assert_eq!(key.state(minute).first_open_due_time(), at(135));
        }
    }

    #[test]
    fn the_zone_of_the_invocations_stays_until_the_crontab_has_other_zones() {
        let mut key = TestKey::with_successes(&[60]);
        let mut in_either = job(HOURLY);
        in_either
            .in_other_zones
            .push(IN_INDIA.parse().expect("a calendar"));
        declare_job(&mut key, "web-1", &in_either, 100);
        assert_eq!(key.state(100).first_open_due_time(), at(120));
        let before = key.rows.clone();
        declare_job(&mut key, "web-1", &in_either, 110);
        assert_eq!(key.rows, before);

        declare_on(&mut key, "web-1", HOURLY, 111);
        declare_job(&mut key, "web-1", &in_either, 112);
        assert_eq!(key.state(112).first_open_due_time(), at(150));
    }

    #[test]
    fn a_changed_grace_counts_at_once() {
        let mut key = TestKey::with_successes(&[60]);
        let mut patient = job(HOURLY);
        patient.grace = Some(Duration::from_secs(1800));
        declare_job(&mut key, "web-1", &patient, 70);
        assert!(!key.state(150).is_overdue());
        assert!(key.state(151).is_overdue());
    }

    #[test]
    fn new_times_begin_when_they_are_declared() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        declare_on(&mut key, "web-1", AT_HALF_PAST, 110);
        assert_eq!(key.state(110).first_open_due_time(), at(150));
        assert_eq!(key.state(110).last_host(), Some("web-1"));
    }

    #[test]
    fn a_new_time_that_shares_the_last_success_is_not_missed() {
        const AT_20_PAST: &str = "20 * * * *";
        let mut key = TestKey::with_successes(&[60]);
        // Each host declares its own crontab.
        for (host, minute) in [("web-1", 70), ("web-2", 75)] {
            declare_on(&mut key, host, &format!("CRON_TZ=UTC {AT_20_PAST}"), minute);
        }

        let skipped = key.arrive(&fixtures::start_of_line("web-1", AT_20_PAST, 80));
        assert!(skipped.skip_reason.is_some());
        assert!(!key.state(139).is_overdue());
        assert_eq!(key.state(139).first_open_due_time(), at(140));
        assert!(key.state(156).is_overdue());

        key.run(&fixtures::start_of_line("web-1", AT_20_PAST, 140), 0);
        assert_eq!(key.state(141).gaps.last, None);
    }

    #[test]
    fn a_new_time_that_gets_its_own_run_is_expected() {
        let at_20_past = |grace| DeclaredJob {
            grace,
            ..job("CRON_TZ=UTC 20 * * * *")
        };
        let short_grace = Some(Duration::from_secs(10 * 60));
        for (status, grace) in [(1, None), (0, short_grace)] {
            let mut key = TestKey::with_successes(&[0]);
            key.run(&hourly(60), status);
            declare_job(&mut key, "web-1", &at_20_past(grace), 70);
            assert!(key.state(139).is_overdue(), "{status}, {grace:?}");
        }
    }

    #[test]
    fn a_run_in_progress_does_not_bring_its_old_times_back() {
        // At the second of these, the job is overdue.
        for minute in [125, 145] {
            let mut key = TestKey::with_successes(&[60]);
            declare_on(&mut key, "web-1", "CRON_TZ=UTC 50 * * * *", minute);
            key.check_out(&fixtures::lease(2, 28), 0, &hourly(120), 148);
            assert_eq!(key.state(148).first_open_due_time(), at(170));
        }
    }

    #[test]
    fn a_run_in_progress_does_not_bring_its_old_grace_back() {
        let mut key = TestKey::with_successes(&[60]);
        let mut patient = job(HOURLY);
        patient.grace = Some(Duration::from_secs(1800));
        declare_job(&mut key, "web-1", &patient, 125);
        key.check_out(&fixtures::lease(2, 10), 0, &hourly(120), 130);
        assert!(!key.state(210).is_overdue());
    }

    #[test]
    fn new_times_do_not_renew_the_long_grace_of_a_job_that_has_failed() {
        let patient = |calendar| DeclaredJob {
            grace: Some(Duration::from_secs(2 * 3600)),
            ..job(calendar)
        };
        let mut key = TestKey::with_successes(&[60]);
        key.run(&hourly(120), 1);
        declare_job(&mut key, "web-1", &patient(HOURLY), 121);
        declare_job(&mut key, "web-1", &patient("CRON_TZ=UTC 20 * * * *"), 162);
        assert!(!key.state(260).is_overdue());
        assert!(key.state(261).is_overdue());
    }

    #[test]
    fn new_times_do_not_excuse_a_job_that_is_overdue() {
        let mut key = TestKey::default();
        key.run(&hourly(60), 0);
        declare_on(&mut key, "web-1", AT_HALF_PAST, 200);
        assert!(key.state(200).is_overdue());
    }

    #[test]
    fn a_job_that_is_overdue_stays_so_with_rarer_times() {
        let mut key = TestKey::with_successes(&[60]);
        declare_on(&mut key, "web-1", "CRON_TZ=UTC 0 12 * * *", 140);
        assert!(key.state(140).is_overdue());
        assert_eq!(key.state(140).next_future_due_time(), at(720));
    }

    #[test]
    fn new_times_of_a_failed_job_count_from_the_change() {
        const OFTEN: &str = "*/5 * * * *";
        let missed = |is_declared, success| {
            let mut key = TestKey::with_successes(&[60]);
            key.run(&hourly(120), 1);
            if is_declared {
                declare_on(&mut key, "web-1", &format!("CRON_TZ=UTC {OFTEN}"), 162);
                assert!(!key.state(166).was_due_after(at(121)));
                assert!(key.state(167).was_due_after(at(121)));
            }
            key.run(&fixtures::start_of_line("web-1", OFTEN, success), 0);
            let gap = key.state(success).gaps.last.expect("a gap");
            (gap.count, gap.first, gap.last)
        };
        assert_eq!(missed(true, 165), (1, at(120), at(120)));
        assert_eq!(missed(true, 175), (3, at(120), at(170)));
        assert_eq!(missed(false, 165), (1, at(120), at(120)));
    }

    #[test]
    fn a_new_interval_counts_after_a_resolution() {
        let mut key = TestKey::default();
        key.run(&fixtures::interval(60), 1);
        key.resolve("ann", "done", now(65)).expect("no run");
        let rare = DeclaredJob {
            every: Every::Interval(Duration::from_secs(600 * 60)),
            ..job(HOURLY)
        };
        declare_job(&mut key, "web-1", &rare, 70);
        assert_eq!(key.state(70).first_open_due_time(), at(670));
    }

    #[test]
    fn a_declaration_from_a_zone_that_is_due_sooner_moves_nothing() {
        let mut key = TestKey::with_successes(&[60]);
        declare_on(&mut key, "runner", IN_INDIA, 70);
        assert_eq!(key.state(70).first_open_due_time(), at(120));
    }

    #[test]
    fn a_zone_that_every_names_counts_at_once_even_if_it_is_due_sooner() {
        let mut key = TestKey::with_successes(&[60]);
        let named = DeclaredJob {
            names_zone: true,
            ..job(IN_INDIA)
        };
        declare_job(&mut key, "runner", &named, 70);
        assert_eq!(key.state(70).first_open_due_time(), at(90));
    }

    #[test]
    fn new_times_do_not_change_whether_maintenance_excuses_an_overdue_job() {
        use crate::lock::{Claimant, Token, rules};

        let is_excused = |ended_at, blocked_at| {
            let mut key = TestKey::default();
            key.check_out(&fixtures::lease(1, 0), 0, &hourly(60), ended_at);
            let (length, who) = (Some(Duration::from_secs(6000)), Claimant::default());
            rules::block(
                &mut key.rows,
                &fixtures::key_name(),
                length,
                &who,
                Token(9),
                now(blocked_at),
            );
            key.note_block(now(blocked_at));
            declare_on(&mut key, "web-1", AT_HALF_PAST, 160);
            key.state(160).end_of_excusing_maintenance().is_some()
        };
        assert!(is_excused(60, 110), "the new times begin before the block");
        assert!(!is_excused(100, 125), "they begin within it");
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

    #[test]
    fn a_line_that_is_declared_while_its_job_is_overdue_misses_nothing_that_has_run() {
        const MOVED: &str = "20 * * * *";
        let mut key = TestKey::with_successes(&[60]);
        declare_on(&mut key, "web-1", &format!("CRON_TZ=UTC {MOVED}"), 144);
        key.run(&hourly(150), 0);
        key.run(&fixtures::start_of_line("web-1", MOVED, 200), 0);
        assert_eq!(key.state(201).gaps.last, None);
    }
}
