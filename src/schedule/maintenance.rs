//! Planned maintenance, which is a `dblock block` with an end time. Its *window* lasts as long as the
//! block. A due time is *open* while neither a success nor `dblock resolve` has dealt with it. A
//! block can affect an open due time in two ways:
//!
//! - It *delays* the run, if it ends while the hosts are still waiting for the lock.
//! - It *excuses* the due time, if that lies in the window and gets no run. Nobody needs to act on
//!   that. A run that has failed is never excused.
//!
//! The excuse is still needed after the block is gone, because the job has no new success until it
//! is due again. So `dblock block` copies the window into the job's records. If an earlier version
//! placed the block, the next invocation of the job or of `dblock alert` copies it.

use super::decision::due::{MINUTE, ScheduledStart, distance};
use crate::lock::{Holder, State};
use crate::records::coverage::Maintenance;
use crate::records::{Job, StartId};
use crate::system::moment::StoreTime;

impl Job {
    /// Stores the window as `holders`, the key's leases and blocks, now show it.
    pub(crate) fn note_block(&mut self, holders: &[Holder]) {
        self.coverage.maintenance = self.updated_maintenance(holders);
    }

    /// Like [`Self::note_block`], but the window follows each renewal of a pause. Once the two ends were a
    /// minute apart, version 0.6.0 would take the pause for a new block, and mail it.
    pub(crate) fn note_pause(&mut self, holders: &[Holder]) {
        self.note_block(holders);
        if let Some(pause) = holders.iter().find(|row| row.is_pause())
            && let Some(window) = &mut self.coverage.maintenance
        {
            window.until = self.now + pause.remaining;
        }
    }

    /// Extends the window back to a due time whose first invocation came late, but within the
    /// grace, and was blocked. For example: due at 02:00, blocked from 02:05, invoked at 02:10.
    pub(super) fn extend_maintenance_to(&mut self, start: &ScheduledStart, holders: &[Holder]) {
        let record = self.due_record(start);
        let is_first_start = record
            .is_some_and(|record| record.first_started_at() == start.started)
            && self.run_for(start).is_none();

        // An interval job has no fixed due times, so use the one that the store expects: one
        // interval after the last run.
        let (due_at, is_on_time) = if start.is_interval() {
            let due_at = self.first_open_due_time();
            let started = start.started.taken_as_store_time();
            (due_at, !self.is_past_grace(due_at, started))
        } else {
            (start.due_at.taken_as_store_time(), start.is_on_time())
        };

        let Some(mut maintenance) = self.coverage.maintenance else {
            return;
        };
        let began_after_due_time = maintenance.from >= due_at + MINUTE;
        let blocks_this_start = maintenance.from <= start.started.taken_as_store_time()
            && holders.iter().any(Holder::is_maintenance);
        let is_regular_start = is_first_start && is_on_time && !start.trigger.is_manual();
        let has_failed_since_due = self.failed_at() >= Some(due_at);
        if began_after_due_time && blocks_this_start && is_regular_start && !has_failed_since_due {
            maintenance.from = due_at;
            self.coverage.maintenance = Some(maintenance);
        }
    }

    /// A change of time zone moves the due times, and may move an excused one to before the window.
    /// Cron still used the times from `before` the change, so this extends the window to keep that
    /// due time excused.
    pub(super) fn extend_maintenance_after_zone_change(&mut self, before: &Self) {
        let old = before.first_open_due_time();
        let new = self.first_open_due_time();
        if let Some(mut maintenance) = self.coverage.maintenance
            && before.is_covered_by_maintenance(old, old)
            && !self.is_covered_by_maintenance(new, new)
        {
            maintenance.from = maintenance.from.min(new);
            self.coverage.maintenance = Some(maintenance);
        }
    }

    /// Returns the stored window, brought up to date with the block among `holders`, if there is
    /// one.
    fn updated_maintenance(&self, holders: &[Holder]) -> Option<Maintenance> {
        let known = self.coverage.maintenance;
        let Some(block) = holders.iter().find(|row| row.is_maintenance()) else {
            // The block may have been removed early.
            let mut known = known?;
            known.until = known.until.min(self.now);
            return Some(known);
        };

        let until = self.now + block.remaining;
        let is_same_block = known.is_some_and(|known| {
            let was_pause = known.reporter == Some(StartId::PAUSE);
            was_pause == block.is_pause()
                && known.until > self.now
                && distance(known.until, until) < MINUTE
        });
        if is_same_block {
            return known;
        }

        // Two blocks are one window unless the job was due between them.
        let began = self.now - block.held;
        let from = match known {
            Some(known) if self.next_due(known.until) >= began => known.from.min(began),
            _ => began,
        };

        let mut maintenance = Maintenance {
            from,
            until,
            reporter: block.is_pause().then_some(StartId::PAUSE),
        };
        if let Some(failed_at) = self.failed_at() {
            maintenance.start_after_failure(failed_at);
        }
        Some(maintenance)
    }

    /// Returns whether [`Self::note_block`] would change anything.
    pub(crate) fn has_unnoted_block(&self, holders: &[Holder]) -> bool {
        self.updated_maintenance(holders) != self.coverage.maintenance
    }

    /// Returns whether another invocation has reported the block. If not, records this one as the
    /// reporter. A block without an end is reported again each day.
    pub(super) fn test_and_set_block_reported(
        &mut self,
        start: &ScheduledStart,
        holders: &[Holder],
    ) -> bool {
        match holders.iter().find(|row| row.state == State::Blocked) {
            Some(block) if block.is_maintenance() => {
                // A repeated call finds its own invocation recorded, and gets the same answer again.
                let id = start.identity.id;
                let window = self.coverage.maintenance.as_mut();
                window.is_some_and(|window| *window.reporter.get_or_insert(id) != id)
            }
            Some(block) => !self.claim_daily_report(Some(block.grant.token), start),
            None => false,
        }
    }

    /// Returns the end of the window, if maintenance is why the job is overdue: the first open due
    /// time lies in the window, and the job has had no chance to succeed since.
    pub(crate) fn end_of_excusing_maintenance(&self) -> Option<StoreTime> {
        let until = self.end_of_maintenance()?;
        let due_at = self.first_open_due_time();
        if due_at > until || !self.is_covered_by_maintenance(due_at, due_at) {
            return None;
        }

        // The excuse ends with the next due time, unless the run for that is still under way.
        let due_again = self.next_due(until);
        let is_running = self.has_timely_run(due_again);
        if !is_running && self.was_due_after(until) {
            return None;
        }
        Some(until)
    }

    /// Returns when the last maintenance ended, or the current time if it is still going on.
    pub(crate) fn end_of_maintenance(&self) -> Option<StoreTime> {
        Some(self.coverage.maintenance?.until.min(self.now))
    }

    /// Returns the due time that a block ending at `end` only delays: the hosts are still waiting
    /// for the lock then, so one of them will run the job.
    pub(crate) fn due_time_delayed_by_block(
        &self,
        end: StoreTime,
        is_running: bool,
    ) -> Option<StoreTime> {
        let due = self.last_open_due_time(end)?;
        let has_had_its_run =
            self.may_serve_due_time(due, self.now) && (is_running || self.failed_at() >= Some(due));
        // No later run makes up for an overlapping one.
        let loses_earlier_run = self.has_overlapping_runs()
            && self
                .last_run()
                .is_some_and(|run| self.next_due(run.due).taken_as_store_time() < due);
        if end > self.end_of_wait(due) || has_had_its_run || loses_earlier_run {
            return None;
        }
        Some(due)
    }

    /// Returns whether all due times from `first` to `last` lie in the window.
    pub(super) fn is_covered_by_maintenance(&self, first: StoreTime, last: StoreTime) -> bool {
        self.coverage.maintenance.is_some_and(|maintenance| {
            // Cron invokes dblock a little after the due time, so a block placed within that minute
            // still stops the run.
            first + MINUTE > maintenance.from && last <= maintenance.until
        })
    }
}

impl Maintenance {
    /// Moves the beginning of the window past a failure, so that a block placed right after a
    /// failed run does not excuse that run's due time.
    pub(super) fn start_after_failure(&mut self, failed_at: StoreTime) {
        self.from = self.from.max(failed_at + MINUTE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lock::{Claimant, Owner, PAUSE_TTL, PauseChange, Pauser, Token, rules};
    use crate::records::change_job;
    use crate::schedule::fixtures::{TestKey, at, hourly, interval, key_name, lease, now};
    use crate::schedule::{MissKind, Stage};

    /// Blocks a key at a minute, as version 0.2.1 does: without a record.
    fn block(key: &mut TestKey, minute: u32, minutes: Option<u32>) {
        let length = minutes.map(|minutes| minutes * MINUTE);
        let who = Claimant::default();
        rules::block(
            &mut key.rows,
            &key_name(),
            length,
            &who,
            Token(9),
            now(minute),
        );
    }

    fn is_silent(key: &mut TestKey, minute: u32) -> bool {
        let decision = key.check_in(&hourly(minute), Stage::Refused, minute);
        decision.remarks.is_obstacle_reported
    }

    #[test]
    fn only_the_first_invocation_reports_a_block_with_an_end() {
        let mut key = TestKey::with_successes(&[60]);
        block(&mut key, 70, Some(200));
        let silent = [120, 120, 121, 180].map(|minute| is_silent(&mut key, minute));
        assert_eq!(silent, [false, false, true, true]);
        block(&mut key, 200, Some(200));
        assert_eq!([240, 300].map(|at| is_silent(&mut key, at)), [false, true]);
    }

    #[test]
    fn a_block_without_an_end_is_reported_once_a_day_and_the_next_one_at_once() {
        let mut key = TestKey::with_successes(&[60]);
        block(&mut key, 70, None);
        let hours = (2..60).filter(|hour| !is_silent(&mut key, hour * 60));
        assert_eq!(Vec::from_iter(hours), [2, 26, 50]);
        rules::unblock(&mut key.rows, now(3590));
        key.run(&hourly(3600), 0);
        block(&mut key, 3610, None);
        assert!(!is_silent(&mut key, 3660));
    }

    #[test]
    fn no_invocation_reports_a_pause_but_one_reports_the_block_that_replaces_it() {
        let mut key = TestKey::with_successes(&[60]);
        let by = Pauser {
            owner: Owner::generate(),
            claimant: Claimant::default(),
        };
        PauseChange::Place.apply(&mut key.rows, &key_name(), &by, Token(9), now(118));
        assert!(is_silent(&mut key, 120));

        let renewal = PauseChange::Extend(PAUSE_TTL);
        renewal.apply(&mut key.rows, &key_name(), &by, Token(9), now(121));
        change_job(&mut key.rows, &key_name(), now(121), Job::note_pause);
        let window = key.state(121).coverage.maintenance.expect("a window");
        assert_eq!((window.from, window.until), (at(118), at(126)));
        assert!(is_silent(&mut key, 121));

        block(&mut key, 121, Some(5));
        assert!(!is_silent(&mut key, 122));
    }

    #[test]
    fn only_one_of_two_simultaneous_invocations_reports_a_block() {
        let mut key = TestKey::with_successes(&[60]);
        block(&mut key, 70, Some(200));
        let silent = [1, 2].map(|id| {
            let mut start = hourly(120);
            start.identity.id = StartId::new(id, false);
            key.check_in(&start, Stage::Refused, 120)
                .remarks
                .is_obstacle_reported
        });
        assert_eq!(silent, [false, true]);
    }

    #[test]
    fn a_job_is_excused_until_it_has_missed_a_due_time_after_the_block() {
        let mut key = TestKey::default();
        key.check_out(&lease(1, 8), 0, &hourly(60), 68);
        block(&mut key, 70, Some(600));
        key.note_block(now(70));
        rules::unblock(&mut key.rows, now(200));
        key.note_block(now(200));
        assert_eq!(key.state(255).end_of_excusing_maintenance(), Some(at(200)));
        let mut later = key.state(256);
        assert_eq!(later.end_of_excusing_maintenance(), None);
        later.progress.running = Some(16 * MINUTE);
        assert_eq!(later.end_of_excusing_maintenance(), Some(at(200)));
    }

    #[test]
    fn a_run_that_fails_just_before_or_during_a_block_is_not_excused() {
        for fails_first in [true, false] {
            let mut key = TestKey::with_successes(&[60]);
            let fail = |key: &mut TestKey| key.check_out(&lease(2, 0), 3, &hourly(120), 120);
            if fails_first {
                fail(&mut key);
            }
            block(&mut key, 120, Some(100));
            key.note_block(now(120));
            if !fails_first {
                fail(&mut key);
            }
            key.check_out(&lease(3, 0), 0, &hourly(240), 240);
            assert_eq!(
                key.state(240).kind_of_gaps_after(StoreTime::EPOCH),
                MissKind::Lost
            );
        }
    }

    #[test]
    fn a_block_only_delays_a_run_if_it_ends_within_half_a_period_after_the_due_time() {
        let state = TestKey::with_successes(&[60]).state(70);
        let put_off =
            [80, 125, 150, 151, 190].map(|end| state.due_time_delayed_by_block(at(end), false));
        assert_eq!(
            put_off,
            [None, Some(at(120)), Some(at(120)), None, Some(at(180))]
        );
    }

    #[test]
    fn a_gap_is_planned_only_if_all_of_it_lies_in_the_window() {
        let kind = |blocked_at, success| {
            let mut key = TestKey::with_successes(&[60]);
            for (minute, length) in [(blocked_at, 40), (blocked_at + 30, 220 - blocked_at)] {
                block(&mut key, minute, Some(length));
                key.note_block(now(minute));
            }
            key.run(&hourly(success), 0);
            key.state(success).kind_of_gaps_after(StoreTime::EPOCH)
        };
        assert_eq!(kind(100, 300), MissKind::Planned);
        assert_eq!(kind(130, 300), MissKind::Lost);
        assert_eq!(kind(100, 360), MissKind::Lost);
    }

    #[test]
    fn a_block_cannot_delay_a_run_for_longer_than_its_wait_option_allows() {
        let (mut key, mut hurried) = (TestKey::default(), hourly(60));
        hurried.policy.latest_start = Some(5 * MINUTE);
        key.run(&hurried, 0);
        let put_off = [125, 126].map(|end| key.state(70).due_time_delayed_by_block(at(end), false));
        assert_eq!(put_off, [Some(at(120)), None]);
    }

    #[test]
    fn a_block_covers_a_due_time_whose_late_first_invocation_it_turns_away() {
        let kind = |starts: &[u32]| {
            let mut key = TestKey::with_successes(&[60]);
            block(&mut key, 125, Some(40));
            key.note_block(now(125));
            for minute in starts {
                key.arrive(&hourly(*minute));
            }
            key.run(&hourly(180), 0);
            key.state(180).kind_of_gaps_after(StoreTime::EPOCH)
        };
        assert_eq!(kind(&[130]), MissKind::Planned);
        assert_eq!(kind(&[]), MissKind::Lost);
        assert_eq!(kind(&[140]), MissKind::Lost, "that is past the grace");
    }

    #[test]
    fn a_block_covers_only_those_due_times_of_an_interval_that_it_has_held_back() {
        let kind = |blocked_at, minutes, starts: &[u32]| {
            let mut key = TestKey::default();
            key.run(&interval(60), 0);
            block(&mut key, blocked_at, Some(minutes));
            key.note_block(now(blocked_at));
            for minute in starts {
                key.arrive(&interval(*minute));
            }
            key.run(&interval(180), 0);
            key.state(180).kind_of_gaps_after(StoreTime::EPOCH)
        };
        assert_eq!(kind(110, 50, &[]), MissKind::Planned);
        assert_eq!(kind(125, 40, &[130]), MissKind::Planned);
        assert_eq!(kind(70, 10, &[]), MissKind::Lost);
    }

    #[test]
    fn a_run_that_a_block_has_delayed_is_not_excused_if_it_fails() {
        let mut key = TestKey::with_successes(&[60]);
        block(&mut key, 110, Some(15));
        key.note_block(now(110));
        key.check_out(&lease(2, 0), 3, &hourly(120), 126);
        key.check_out(&lease(3, 0), 0, &hourly(180), 180);
        assert_eq!(
            key.state(180).kind_of_gaps_after(StoreTime::EPOCH),
            MissKind::Lost
        );
    }
}
