//! An hourly job with `--shared`. Times are minutes.

use std::time::Duration;

use crate::lock::{Entry, Holder, LATE_RUNS_SLOT, State, TimeLimit, Token};
use crate::records::{Job, JobEndCause, StartId, change_job};
use crate::schedule::decision::due::{DAY, MINUTE};
use crate::schedule::fixtures::{TestKey, at, exited, key_name, lease, now, start};
use crate::schedule::{RerunOptions, ScheduledStart, SkipReason, Stage, Trigger};

struct Run {
    start: ScheduledStart,
    lease: Holder,
    began: u32,
}

/// The job's key, and the runs that have a lease.
#[derive(Default)]
struct Site {
    key: TestKey,
    runs: Vec<Run>,
}

fn overlapping(host: &str, minute: u32) -> ScheduledStart {
    let mut start = start(host, "report", minute);
    start.identity.id = StartId::new(minute.into(), true);
    start
}

impl Site {
    /// Returns a site whose run for minute 60 has succeeded at once.
    fn working() -> Self {
        let mut site = Self::default();
        site.begin(60).end(60, 0, 60);
        site
    }

    /// Returns a site whose run for minute 120 has failed at 170, after it had closed its due time.
    fn failing() -> Self {
        let mut site = Self::working();
        site.begin(120).outlast(120).end(120, 1, 170);
        site
    }

    /// Begins a run on a host that is named after the minute.
    fn begin(&mut self, minute: u32) -> &mut Self {
        let host = format!("web-{minute}");
        let mut lease = lease(minute.into(), 0);
        let limit = TimeLimit {
            duration: DAY,
            is_own: true,
        };
        lease.grant.owner = lease.grant.owner.with_time_limit(limit);
        lease.grant.slot = 60_000;
        lease.slots = 1001;
        lease.acquired_at = Some(now(minute).day);

        let start = self.key.arrive(&overlapping(&host, minute)).start;
        let answer = self
            .key
            .check_in(&start, Stage::Granted(lease.grant.token), minute);
        assert_eq!(answer.skip_reason, None);

        lease.claimant.host = host;
        self.runs.push(Run {
            start: answer.start,
            lease,
            began: minute,
        });
        self
    }

    /// Lets a run report that it is still going, three quarters of an hour after it began.
    fn outlast(&mut self, began: u32) -> &mut Self {
        let run = &self.runs[self.index_of(began)];
        let entry = run.entry(0, began + 45);
        self.key.change(now(began + 45), |job| {
            job.note_run_still_going(&entry, &run.start);
        });
        self
    }

    fn end(&mut self, began: u32, status: u8, minute: u32) -> &mut Self {
        let leases = self.leases(minute);
        let run = self.runs.remove(self.index_of(began));
        change_job(&mut self.key.rows, &key_name(), now(minute), |job, _| {
            job.check_out(&run.entry(status, minute), &run.start, &leases);
        });
        self
    }

    fn remove_lease(&mut self, began: u32, minute: u32) -> &mut Self {
        let run = self.runs.remove(self.index_of(began));
        self.key
            .change(now(minute), |job| job.note_dead_overlapping_run(&run.lease));
        self
    }

    fn index_of(&self, began: u32) -> usize {
        let index = self.runs.iter().position(|run| run.began == began);
        index.expect("a run")
    }

    fn leases(&self, minute: u32) -> Vec<Holder> {
        let aged = |run: &Run| Holder {
            held: (minute - run.began) * MINUTE,
            ..run.lease.clone()
        };
        self.runs.iter().map(aged).collect()
    }

    fn job(&self, minute: u32) -> Job {
        self.key.state(minute).with_holders(&self.leases(minute))
    }

    #[track_caller]
    fn assert_gaps(&self, minute: u32, gaps: &[(u32, u32)]) {
        let job = self.job(minute);
        let expected: Vec<_> = gaps.iter().map(|gap| (at(gap.0), at(gap.1))).collect();
        assert_eq!(job.gaps.spans().collect::<Vec<_>>(), expected);

        let count: u32 = gaps.iter().map(|gap| (gap.1 - gap.0) / 60 + 1).sum();
        assert_eq!(job.gaps.last.unwrap_or_default().total, u64::from(count));
    }
}

impl Run {
    fn entry(&self, status: u8, minute: u32) -> Entry {
        Entry {
            held: (minute - self.began) * MINUTE,
            ..exited(&self.lease, status)
        }
    }
}

#[test]
fn a_run_that_is_still_going_closes_its_due_time_but_is_no_success() {
    let mut site = Site::working();
    site.begin(120).outlast(120);

    let job = site.job(170);
    assert_eq!(job.first_open_due_time(), at(180));
    assert_eq!(job.last_success(), Some(("web-60", at(60))));
    assert_eq!(job.duration_of_last_success(), Some(Duration::ZERO));
    assert_eq!(job.last_success_in_schedule(), Some(("web-120", at(165))));

    let other = site.key.arrive(&overlapping("web-2", 170)).skip_reason;
    assert!(matches!(other, Some(SkipReason::Started { .. })));

    site.begin(180).outlast(180).end(120, 0, 230);
    assert_eq!(site.runs[0].start.admission.last_due, Some(at(120)));
    let job = site.job(230);
    assert_eq!(job.last_success(), Some(("web-120", at(230))));
    assert_eq!(job.duration_of_last_success(), Some(110 * MINUTE));
    assert!(job.is_closed_by_unfinished_run());

    site.end(180, 0, 235);
    assert!(!site.job(235).is_closed_by_unfinished_run());
    site.assert_gaps(235, &[]);
}

#[test]
fn a_job_whose_first_run_fails_late_has_never_succeeded() {
    let mut site = Site::default();
    site.begin(60).outlast(60).end(60, 1, 110);

    let job = site.job(110);
    assert_eq!((job.last_success(), job.failed_at()), (None, Some(at(110))));
}

#[test]
fn a_success_by_a_host_that_does_not_know_the_record_outdates_it() {
    let mut site = Site::working();
    site.begin(120).outlast(120);
    let record = site.key.rows[&LATE_RUNS_SLOT].clone();

    site.begin(180).end(180, 0, 181);
    site.key.rows.insert(LATE_RUNS_SLOT, record.clone());
    assert_eq!(site.job(190).last_success(), Some(("web-180", at(181))));

    site.key.retire(now(200));
    site.key.rows.insert(LATE_RUNS_SLOT, record);
    site.begin(240);
    assert_eq!(site.job(241).last_success(), None);
}

#[test]
fn a_late_failure_or_death_fails_the_job_unless_a_run_has_succeeded_since() {
    for has_died in [false, true] {
        for has_succeeded_since in [false, true] {
            let mut site = Site::working();
            site.begin(120).outlast(120).begin(180).outlast(180);
            if has_succeeded_since {
                site.end(180, 0, 226);
            }
            if has_died {
                site.remove_lease(120, 230);
            } else {
                site.end(120, 1, 230);
            }

            site.assert_gaps(230, &[(120, 120)]);
            assert_eq!(site.job(230).failed_at().is_none(), has_succeeded_since);
        }
    }
}

#[test]
fn a_failing_job_becomes_overdue_although_a_run_is_always_going() {
    let mut site = Site::failing();
    site.begin(180).outlast(180);
    assert_eq!(site.job(230).first_open_due_time(), at(180));
    assert!(!site.job(230).is_overdue());

    site.begin(240);
    assert!(site.job(241).is_overdue());
    site.end(240, 1, 242);
    assert!(site.job(243).is_overdue());
}

#[test]
fn the_end_of_a_failure_leaves_gaps_for_the_due_times_without_a_live_lease() {
    let mut site = Site::failing();
    site.begin(180).begin(240).end(240, 1, 290).begin(300);
    site.begin(420).begin(480);
    let dead = site.index_of(420);
    site.runs[dead].lease.state = State::Expired;

    site.end(300, 0, 490);
    let gaps = [(120, 120), (240, 240), (360, 420)];
    site.assert_gaps(490, &gaps);
    let job = site.job(490);
    assert_eq!((job.failed_at(), job.overrun()), (None, None));

    // The dead run is counted already, and those that were spared report their own ends.
    site.remove_lease(420, 491)
        .end(180, 0, 492)
        .end(480, 1, 493);
    site.assert_gaps(493, &[gaps[0], gaps[1], gaps[2], (480, 480)]);
    assert_eq!(site.job(493).failed_at(), None);
}

#[test]
fn a_run_that_had_closed_its_due_time_ends_a_late_failure() {
    let mut site = Site::working();
    site.begin(120).outlast(120).begin(180).outlast(180);
    site.end(120, 1, 230).begin(240).outlast(240).begin(360);

    site.end(180, 0, 370);
    let job = site.job(370);
    assert_eq!(job.last_success(), Some(("web-180", at(370))));
    assert_eq!((job.failed_at(), job.is_overdue()), (None, false));
    site.assert_gaps(370, &[(120, 120), (300, 300)]);
}

#[test]
fn a_success_behind_a_later_failure_ends_nothing_but_is_not_lost() {
    let mut site = Site::failing();
    site.begin(180).begin(240).end(240, 1, 241).end(180, 0, 250);
    let job = site.job(250);
    assert_eq!(job.last_success(), Some(("web-180", at(250))));
    assert_eq!(job.failed_at(), Some(at(241)));

    site.begin(300).end(300, 0, 301);
    site.assert_gaps(301, &[(120, 120), (240, 240)]);
}

#[test]
fn a_due_time_that_is_closed_just_before_its_start_is_lost_only_if_none_comes() {
    for is_started in [true, false] {
        let mut site = Site::failing();
        site.begin(180).end(180, 0, 240);
        if is_started {
            site.begin(241).end(241, 0, 242);
        }
        site.begin(300).end(300, 0, 301);

        let gaps = [(120, 120), (240, 240)];
        site.assert_gaps(301, if is_started { &gaps[..1] } else { &gaps });
    }
}

#[test]
fn a_block_does_not_excuse_a_run_that_had_begun() {
    let mut site = Site::working();
    site.begin(120);
    let mut block = lease(1, 0);
    block.state = State::Blocked;
    site.key.change(now(120), |job| job.note_block(&[block]));
    assert!(site.job(121).is_covered_by_maintenance(at(120), at(120)));

    site.outlast(120).end(120, 1, 170);
    assert!(!site.job(170).is_covered_by_maintenance(at(120), at(120)));
}

#[test]
fn no_run_begins_in_the_last_fifty_seconds_of_its_hour() {
    for (seconds, expected) in [(3549, None), (3550, Some(SkipReason::OutsidePeriod))] {
        let mut key = Site::working().key;
        let start = key.arrive(&overlapping("web-1", 120)).start;
        let waited = Duration::from_secs(seconds);
        let answer = key.check_in_after_wait(&start, Stage::Granted(Token(120)), waited);
        assert_eq!(answer.skip_reason, expected);
    }
}

#[test]
fn a_rerun_just_before_a_due_time_does_not_use_it_up() {
    let mut site = Site::failing();
    let mut rerun = overlapping("web-1", 180);
    rerun.started = rerun.started - MINUTE / 2;
    rerun.trigger = Trigger::Rerun(RerunOptions {
        force: true,
        despite_at_most_once: true,
    });

    let answer = site.key.arrive(&rerun);
    assert_eq!(answer.skip_reason, Some(SkipReason::OutsidePeriod));
    site.begin(180);
}

#[test]
fn a_run_that_is_held_up_after_its_grant_is_missed_and_no_failure() {
    let mut site = Site::working();
    site.begin(120).runs[0].start.end_cause = JobEndCause::NeverBegan;
    site.end(120, 69, 180);
    assert_eq!(site.job(180).failed_at(), None);

    site.begin(180).end(180, 0, 181);
    site.assert_gaps(181, &[(120, 120)]);
}
