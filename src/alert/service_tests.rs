//! What is sent about a service, on a fake clock. A round of `dblock alert` follows each step.

use std::collections::BTreeMap;
use std::time::Duration;

use super::short_outage::ShortOutages;
use super::update::updates_for;
use super::{HostMemory, Notification, severity_of};
use crate::health::tests::overview_of;
use crate::health::{AlertSeverity, CheckResult, Level, Overview};
use crate::lock::rules::{self, Rows};
use crate::lock::{
    Acquired, Claimant, End, Grant, Key, Kind, Now, Owner, Request, Revive, SERVICE_SLOT, Terms,
    Token, Ttl,
};
use crate::records::{self, LedgerEntry, MIN_UPTIME, Service, ServiceEnd, ServiceReport, Uptime};
use crate::system::moment::HostTime;

const STEP: Duration = Duration::from_secs(5);
const MINUTE: Duration = Duration::from_secs(60);
const KILLED: &str = "stopped by SIGTERM, and then killed";
const NOTHING: [&str; 0] = [];

fn key() -> Key {
    Key::from_store("worker".into())
}

/// A dblock that holds the key.
struct Run {
    grant: Grant,
    age: Duration,
    stopped_after: Option<Duration>,
    /// `None` without `--service`, and once the first process has ended.
    report: Option<ServiceReport>,
}

#[derive(Default)]
struct Fleet {
    rows: Rows,
    elapsed: Duration,
    ttl: Duration,
    slots: u16,
    runs: BTreeMap<u16, Run>,
    /// The key's history, as a scenario of `overview_of`.
    history: Option<&'static str>,
    ledger: BTreeMap<Key, LedgerEntry>,
    memory: HostMemory,
    down_since: Option<HostTime>,
}

impl Fleet {
    fn new(ttl: Duration) -> Self {
        Self {
            ttl,
            slots: 1,
            ..Self::default()
        }
    }

    /// Returns a fleet whose service has been running on web-1 for ten minutes.
    fn running(ttl: Duration) -> Self {
        let mut fleet = Self::new(ttl);
        fleet.start(0, "web-1");
        assert_eq!(fleet.pass(10 * MINUTE), NOTHING);
        fleet
    }

    fn now(&self) -> Now {
        let day = 1_800_000_000_000 + self.elapsed.as_millis() as i64;
        Now { clock: day, day }
    }

    fn acquire(&mut self, slot: u16, host: &str) -> Grant {
        let request = Request {
            key: key(),
            slot,
            ttl: Ttl::new(self.ttl).expect("a TTL"),
            terms: Terms {
                slots: self.slots,
                ..Terms::default()
            },
            owner: Owner::generate(),
            former: Vec::new(),
            yields: false,
            kind: Kind::Run,
            claimant: Claimant {
                host: host.into(),
                ..Claimant::default()
            },
        };
        let now = self.now();
        let (Acquired::Granted(grant), _) = rules::acquire(&mut self.rows, &request, Token(1), now)
        else {
            panic!("the key is busy");
        };

        let run = Run {
            grant: grant.clone(),
            age: Duration::ZERO,
            stopped_after: None,
            report: None,
        };
        self.runs.insert(slot, run);
        grant
    }

    fn start(&mut self, slot: u16, host: &str) {
        let mut report = ServiceReport {
            grant: self.acquire(slot, host),
            host: host.into(),
            is_first: true,
            is_proven: false,
            end: None,
        };
        let now = self.now();
        report.apply(&mut self.rows, now);

        report.is_first = false;
        self.runs.get_mut(&slot).expect("a run").report = Some(report);
    }

    /// The first process ends, and dblock keeps the lease.
    fn exit(&mut self, slot: u16, how: &str) {
        let now = self.now();
        let run = self.runs.get_mut(&slot).expect("a run");
        let mut report = run.report.take().expect("a service");
        let lasted = run.age;
        let end = match how {
            "exit 0" => ServiceEnd::Succeeded,
            "stopped by SIGTERM" | KILLED => ServiceEnd::Stopped {
                after: run.stopped_after.unwrap_or(lasted),
                was_killed: how == KILLED,
            },
            _ => ServiceEnd::Failed,
        };
        report.is_proven = Uptime { lasted, end }.counts_as_up();
        report.end = Some(how.into());
        report.apply(&mut self.rows, now);
    }

    fn release(&mut self, slot: u16) {
        let (run, now) = (self.runs.remove(&slot).expect("a run"), self.now());
        rules::release(&mut self.rows, &run.grant, End::Dropped, now);
    }

    fn stop(&mut self, slot: u16, how: &str) {
        self.exit(slot, how);
        self.release(slot);
    }

    /// Restarts the service for half an hour, each time `seconds` after its start. Returns what is sent.
    fn keep_restarting(&mut self, seconds: u64, how: &str) -> Vec<String> {
        let mut sent = Vec::new();
        let end = self.elapsed + 30 * MINUTE;
        while self.elapsed < end {
            self.start(0, "web-1");
            sent.extend(self.pass(Duration::from_secs(seconds)));
            self.stop(0, how);
            sent.extend(self.pass(STEP));
        }
        sent
    }

    /// Like `keep_restarting`, for a worker that lives on for `drain` after it is asked to stop.
    fn keep_stopping(&mut self, seconds: u64, drain: Duration, how: &str) -> Vec<String> {
        let mut sent = Vec::new();
        let end = self.elapsed + 30 * MINUTE;
        while self.elapsed < end {
            self.start(0, "web-1");
            sent.extend(self.pass(Duration::from_secs(seconds)));

            let run = self.runs.get_mut(&0).expect("a run");
            run.stopped_after = Some(run.age);
            sent.extend(self.pass(drain));

            self.stop(0, how);
            sent.extend(self.pass(2 * STEP));
        }
        sent
    }

    fn lose_host(&mut self, slot: u16) {
        self.runs.remove(&slot);
    }

    /// Blocks the key as a version does that knows no services.
    fn block_unnoted(&mut self, length: Option<Duration>) {
        let now = self.now();
        rules::block(
            &mut self.rows,
            &key(),
            length,
            &Claimant::default(),
            Token(1),
            now,
        );
    }

    fn block(&mut self, length: Option<Duration>) {
        self.block_unnoted(length);
        self.amend(Service::note_block);
    }

    fn unblock(&mut self) {
        assert!(self.amend(rules::unblock));
        self.amend(Service::note_block);
    }

    fn amend<T>(&mut self, rule: fn(&mut Rows, Now) -> T) -> T {
        let now = self.now();
        rule(&mut self.rows, now)
    }

    /// Lets time pass, and returns what is sent meanwhile.
    fn pass(&mut self, length: Duration) -> Vec<String> {
        let mut sent = Vec::new();
        let end = self.elapsed + length;
        while self.elapsed < end {
            self.elapsed += STEP;
            self.keep_leases();
            sent.extend(self.alert());
        }
        sent
    }

    fn keep_leases(&mut self) {
        let (now, ttl) = (self.now(), Ttl::new(self.ttl).expect("a TTL"));
        for run in self.runs.values_mut() {
            run.age += STEP;
            if run.age.as_secs() % (self.ttl / 3).as_secs() < STEP.as_secs() {
                rules::renew(&mut self.rows, &run.grant, ttl, Revive::Allowed, now);
            }
            if run.age.as_secs() % MIN_UPTIME.as_secs() == 0
                && let Some(report) = &mut run.report
            {
                report.is_proven = records::counts_as_up_while_running(run.age, run.stopped_after);
                report.apply(&mut self.rows, now);
            }
        }
    }

    fn overview(&self) -> Overview {
        let now = self.now();
        let service = self
            .rows
            .get(&SERVICE_SLOT)
            .and_then(|row| Service::read(row, now));
        let history = Vec::from_iter(self.history.map(|scenario| ("worker", scenario)));

        let mut overview = Overview {
            rows: rules::holders(&self.rows, now),
            services: service.map(|it| (key(), it)).into_iter().collect(),
            now: now.store_time().taken_as_host_time(),
            ..overview_of(&history)
        };
        overview.diagnose_all();
        overview
    }

    fn alert(&mut self) -> Vec<String> {
        let (overview, now) = (self.overview(), self.now().store_time());
        self.memory
            .observe(&overview, &self.ledger, self.down_since.take(), now);
        self.memory.last_report = Some(now);

        let mut sent = Vec::new();
        for update in updates_for(
            &key(),
            &self.ledger,
            &overview,
            &self.memory,
            &ShortOutages::default(),
            now,
        ) {
            if update.has_unnoted_block {
                self.amend(Service::note_block);
            }
            sent.extend(update.notifications.iter().map(|it| match it {
                Notification::Trouble(it) => format!("{} {:?}", it.diagnosis.kind, it.severity),
                Notification::Reminder(it) => format!("still {}", it.diagnosis.kind),
                Notification::Recovered { .. } => "recovered".to_owned(),
                other => format!("{other:?}"),
            }));
            self.ledger.insert(update.key, update.entry);
        }
        sent
    }

    /// Checks that nothing is sent for just under `length`, and then a page. `status --check` and the
    /// metrics have to agree.
    #[track_caller]
    fn assert_pages_after(&mut self, length: Duration, diagnosis: &str) {
        assert_eq!(self.pass(length - STEP), NOTHING);
        assert_eq!(self.check(), (Level::Ok, None));
        assert_eq!(self.pass(STEP), [format!("{diagnosis} Critical")]);
        assert_eq!(
            self.check(),
            (Level::Critical, Some(AlertSeverity::Critical))
        );
    }

    fn check(&self) -> (Level, Option<AlertSeverity>) {
        let overview = self.overview();
        let mut result = CheckResult::default();
        result.add_lease_warnings(&overview, None);
        result.add_troubles(&overview, None);
        (result.level(), severity_of(&overview, &key()))
    }

    #[track_caller]
    fn assert_says(&self, parts: &[&str]) {
        let diagnosis = &self.overview().diagnoses[&key()];
        let text = format!("{diagnosis}; {}", diagnosis.advice());
        assert!(parts.iter().all(|part| text.contains(part)), "{text}");
    }
}

#[test]
fn a_service_that_keeps_working_pages_nobody_whatever_its_history_says() {
    for history in ["ok 3h, ok 2h, ok 1h", "failed 3h, failed 2h, failed 1h"] {
        let mut fleet = Fleet::running(2 * MINUTE);
        fleet.history = Some(history);
        assert_eq!(fleet.pass(8 * 60 * MINUTE), NOTHING);

        for how in ["stopped by SIGTERM", "exit 12", "exit 12", "SIGKILL"] {
            fleet.stop(0, how);
            assert_eq!(fleet.pass(STEP), NOTHING);
            fleet.start(0, "web-2");
            assert_eq!(fleet.pass(2 * MINUTE), NOTHING);
            assert_eq!(fleet.check(), (Level::Ok, None));
        }
    }
}

#[test]
fn a_takeover_from_a_dead_host_pages_nobody_whatever_the_ttl() {
    for ttl in [MINUTE / 2, 5 * MINUTE, 30 * MINUTE] {
        let mut fleet = Fleet::running(ttl);
        fleet.lose_host(0);
        assert_eq!(fleet.pass(ttl + STEP), NOTHING);
        assert_eq!(fleet.check(), (Level::Ok, None));

        fleet.start(0, "web-2");
        assert_eq!(fleet.pass(10 * MINUTE), NOTHING);
    }
}

#[test]
fn a_service_that_was_stopped_everywhere_pages_after_five_minutes_and_recovers_once() {
    let mut fleet = Fleet::running(5 * MINUTE);
    fleet.history = Some("failed 2h, failed 1h");
    fleet.stop(0, "exit 0");
    fleet.assert_pages_after(5 * MINUTE, "DOWN");
    fleet.assert_says(&[
        "not been up since",
        "on web-1",
        "(exit 0)",
        "service manager",
        "dblock retire worker",
    ]);

    fleet.start(0, "web-2");
    assert_eq!(fleet.pass(MINUTE - STEP), NOTHING);
    fleet.assert_says(&["on web-1", "web-2 has just started it again"]);
    assert_eq!(fleet.pass(STEP), ["recovered"]);
    assert_eq!(fleet.pass(60 * MINUTE), NOTHING);
}

#[test]
fn the_death_of_the_only_host_pages_even_if_its_row_is_gone() {
    for is_row_removed in [false, true] {
        let mut fleet = Fleet::running(5 * MINUTE);
        fleet.lose_host(0);
        assert_eq!(fleet.pass(5 * MINUTE), NOTHING);
        if is_row_removed {
            fleet.rows.remove(&0);
        }

        fleet.assert_pages_after(5 * MINUTE, "DOWN");
        fleet.assert_says(&["on web-1, which then died"]);
    }
}

#[test]
fn a_service_that_crashes_at_each_start_is_one_incident() {
    type Crash = fn(&mut Fleet) -> Vec<String>;
    let by_itself: Crash = |fleet| {
        fleet.stop(0, "exit 1");
        fleet.pass(STEP)
    };
    let leaving_a_child: Crash = |fleet| {
        fleet.exit(0, "exit 1");
        let sent = fleet.pass(3 * MINUTE);
        fleet.release(0);
        sent
    };
    let with_dblock: Crash = |fleet| {
        fleet.lose_host(0);
        fleet.pass(2 * MINUTE)
    };

    for crash in [by_itself, leaving_a_child, with_dblock] {
        let mut fleet = Fleet::new(2 * MINUTE);
        let mut sent = Vec::new();
        while fleet.elapsed < 60 * MINUTE {
            fleet.start(0, "web-1");
            sent.extend(fleet.pass(MINUTE - STEP));
            sent.extend(crash(&mut fleet));
            assert_eq!(sent.is_empty(), fleet.elapsed < 5 * MINUTE);
        }
        assert_eq!(sent, ["DOWN Critical"]);
    }
}

#[test]
fn the_page_describes_the_last_run_that_has_ended() {
    let mut fleet = Fleet::running(2 * MINUTE);
    fleet.stop(0, "exit 0");
    fleet.assert_pages_after(5 * MINUTE, "DOWN");
    fleet.assert_says(&["last ran on web-1, until"]);

    fleet.start(0, "web-2");
    fleet.stop(0, "exit 3");
    fleet.assert_says(&["last ran on web-2 at", "for less than a minute (exit 3)"]);
}

#[test]
fn a_child_that_keeps_the_lease_does_not_keep_the_service_up() {
    let mut fleet = Fleet::running(2 * MINUTE);
    fleet.exit(0, "SIGKILL");
    fleet.assert_pages_after(5 * MINUTE, "DOWN");
}

#[test]
fn a_service_that_comes_and_goes_is_flapping() {
    let mut fleet = Fleet::running(2 * MINUTE);
    let mut sent = Vec::new();
    for _ in 0..4 {
        fleet.stop(0, "exit 1");
        sent.extend(fleet.pass(10 * MINUTE));
        fleet.start(0, "web-1");
        sent.extend(fleet.pass(10 * MINUTE));
    }

    assert_eq!(sent, ["DOWN Critical", "recovered", "DOWN Critical"]);
    assert_eq!(fleet.pass(3 * 60 * MINUTE), ["recovered"]);
}

#[test]
fn the_tolerated_downtime_begins_when_a_block_ends() {
    for block in [Fleet::block, Fleet::block_unnoted] {
        let mut fleet = Fleet::running(2 * MINUTE);
        block(&mut fleet, Some(60 * MINUTE));
        fleet.stop(0, "stopped by SIGTERM");
        fleet.assert_pages_after(65 * MINUTE, "DOWN");
    }

    let mut fleet = Fleet::running(2 * MINUTE);
    fleet.block(Some(60 * MINUTE));
    fleet.stop(0, "stopped by SIGTERM");
    assert_eq!(fleet.pass(30 * MINUTE), NOTHING);
    fleet.unblock();
    fleet.assert_pages_after(5 * MINUTE, "DOWN");
}

#[test]
fn a_block_without_an_end_is_reported_once_the_service_is_down() {
    let mut fleet = Fleet::running(2 * MINUTE);
    fleet.block(None);
    assert_eq!(fleet.pass(10 * MINUTE), NOTHING);

    fleet.stop(0, "stopped by SIGTERM");
    fleet.assert_pages_after(5 * MINUTE, "BLOCKED");
    fleet.unblock();
    fleet.start(0, "web-1");
    assert_eq!(fleet.pass(2 * MINUTE), ["recovered"]);
}

#[test]
fn alert_waits_five_minutes_after_an_outage() {
    let mut fleet = Fleet::running(2 * MINUTE);
    fleet.lose_host(0);
    fleet.down_since = Some(fleet.now().store_time().taken_as_host_time());
    fleet.elapsed += 60 * MINUTE;

    assert_eq!(fleet.pass(5 * MINUTE), NOTHING);
    assert_eq!(fleet.pass(STEP), ["DOWN Critical"]);
}

#[test]
fn alert_waits_five_minutes_after_a_restore() {
    for is_restarted in [false, true] {
        let mut fleet = Fleet::running(2 * MINUTE);
        let backup = fleet.rows.clone();
        assert_eq!(fleet.pass(60 * MINUTE), NOTHING);
        fleet.rows = backup;
        fleet.lose_host(0);
        if is_restarted {
            fleet.start(0, "web-2");
        }

        assert_eq!(fleet.pass(5 * MINUTE), NOTHING);
        assert_eq!(fleet.pass(STEP).is_empty(), is_restarted);
    }
}

#[test]
fn only_a_new_grant_undoes_a_retirement() {
    let mut fleet = Fleet::running(2 * MINUTE);
    assert!(records::retire(&mut fleet.rows));
    assert_eq!(fleet.pass(2 * MINUTE), NOTHING);
    fleet.stop(0, "exit 0");
    assert_eq!(fleet.pass(10 * MINUTE), NOTHING);

    fleet.start(0, "web-1");
    fleet.stop(0, "exit 1");
    fleet.assert_pages_after(5 * MINUTE, "DOWN");
    assert!(records::retire(&mut fleet.rows));
    assert_eq!(fleet.pass(STEP), ["recovered"]);
}

#[test]
fn a_run_without_the_service_option_does_not_count_as_up() {
    let mut fleet = Fleet::running(2 * MINUTE);
    fleet.stop(0, "exit 0");
    fleet.acquire(0, "laptop");
    fleet.assert_pages_after(5 * MINUTE, "DOWN");
    fleet.assert_says(&[
        "on web-1",
        "the key is held by laptop, which acquired it 5m ago; the run that holds it has not \
         registered as a service",
        "look at the log of that run",
    ]);
}

#[test]
fn a_service_with_slots_is_up_while_any_slot_is() {
    let mut fleet = Fleet::new(2 * MINUTE);
    fleet.slots = 3;
    for slot in 0..2 {
        fleet.start(slot, "web-1");
    }
    for _ in 0..20 {
        fleet.start(2, "broken");
        assert_eq!(fleet.pass(MINUTE / 2), NOTHING);
        fleet.stop(2, "exit 1");
    }

    fleet.lose_host(0);
    assert_eq!(fleet.pass(20 * MINUTE), NOTHING);
    fleet.stop(1, "exit 0");
    fleet.assert_pages_after(5 * MINUTE, "DOWN");
}

const GOOD_SHORT_RUNS: [(u64, &str); 4] = [
    (45, "stopped by SIGTERM"),
    (55, "exit 0"),
    (40, "exit 0"),
    (40, "stopped by SIGTERM"),
];

#[test]
fn short_runs_that_end_cleanly_page_nobody() {
    for (seconds, how) in GOOD_SHORT_RUNS {
        let mut fleet = Fleet::new(2 * MINUTE);
        assert_eq!(fleet.keep_restarting(seconds, how), NOTHING, "{how}");
        fleet.assert_pages_after(5 * MINUTE - STEP, "DOWN");
    }
}

#[test]
fn short_runs_that_end_cleanly_end_an_incident() {
    for (seconds, how) in GOOD_SHORT_RUNS {
        let mut fleet = Fleet::new(2 * MINUTE);
        assert_eq!(fleet.keep_restarting(5, "exit 1"), ["DOWN Critical"]);
        assert_eq!(fleet.keep_restarting(seconds, how), ["recovered"], "{how}");
    }
}

#[test]
fn short_runs_in_several_slots_end_an_incident() {
    let mut fleet = Fleet::new(2 * MINUTE);
    fleet.slots = 3;
    assert_eq!(fleet.keep_restarting(5, "exit 1"), ["DOWN Critical"]);

    // The run that ends first is no longer among the two that the record names.
    for slot in 0..3 {
        fleet.start(slot, "web-1");
        assert_eq!(fleet.pass(3 * STEP), NOTHING);
    }
    fleet.stop(0, "exit 0");
    assert_eq!(fleet.pass(STEP), ["recovered"]);
}

#[test]
fn short_runs_end_an_incident_although_another_host_still_crashes() {
    let mut fleet = Fleet::new(2 * MINUTE);
    assert_eq!(fleet.keep_restarting(5, "exit 1"), ["DOWN Critical"]);

    let mut sent = Vec::new();
    for _ in 0..20 {
        fleet.start(0, "web-1");
        sent.extend(fleet.pass(9 * STEP));
        fleet.stop(0, "exit 0");

        fleet.elapsed += STEP;
        fleet.start(0, "broken");
        fleet.stop(0, "exit 1");
    }
    assert_eq!(sent, ["recovered"]);
}

#[test]
fn one_good_run_does_not_end_an_incident_if_the_service_is_down_again() {
    for crashes_next in [false, true] {
        let mut fleet = Fleet::new(2 * MINUTE);
        assert_eq!(fleet.keep_restarting(5, "exit 1"), ["DOWN Critical"]);
        fleet.start(0, "web-1");
        assert_eq!(fleet.pass(MINUTE - STEP), NOTHING);
        fleet.stop(0, "exit 0");

        if crashes_next {
            fleet.elapsed += STEP;
            fleet.start(0, "web-1");
            fleet.stop(0, "exit 1");
        } else {
            fleet.elapsed += MINUTE;
        }
        assert_eq!(fleet.pass(10 * MINUTE), NOTHING);
    }
}

#[test]
fn runs_that_fail_within_a_minute_or_are_stopped_early_page() {
    for (seconds, how) in [(55, "exit 1"), (55, "SIGKILL"), (35, "stopped by SIGTERM")] {
        let mut fleet = Fleet::new(2 * MINUTE);
        assert_eq!(fleet.keep_restarting(seconds, how), ["DOWN Critical"]);
        fleet.assert_says(&[how, "check the service manager"]);
    }
}

#[test]
fn the_page_has_advice_for_a_command_that_exits_with_0_at_once() {
    for seconds in [0, 35] {
        let mut fleet = Fleet::new(2 * MINUTE);
        assert_eq!(fleet.keep_restarting(seconds, "exit 0"), ["DOWN Critical"]);
        fleet.assert_says(&["needs --every", "stay in the foreground"]);
    }
}

#[test]
fn a_host_is_not_said_to_have_died_until_its_lease_has_expired() {
    let mut fleet = Fleet::new(2 * MINUTE);
    assert_eq!(fleet.keep_restarting(5, "exit 1"), ["DOWN Critical"]);

    // The release has overtaken the report of the end.
    fleet.start(0, "web-2");
    fleet.release(0);
    fleet.assert_says(&["web-2 started it at", "has not reported an exit"]);

    fleet.start(0, "web-3");
    fleet.lose_host(0);
    assert_eq!(fleet.pass(3 * MINUTE), NOTHING);
    fleet.assert_says(&["on web-3, which then died"]);
}

#[test]
fn a_worker_that_is_stopped_early_and_killed_at_each_start_pages_once_and_does_not_recover() {
    for kill_after in [MINUTE / 2, MINUTE, 2 * MINUTE] {
        let mut fleet = Fleet::running(2 * MINUTE);
        fleet.stop(0, "stopped by SIGTERM");
        assert_eq!(
            fleet.keep_stopping(35, kill_after, KILLED),
            ["DOWN Critical"]
        );

        fleet.start(0, "web-1");
        assert_eq!(fleet.pass(2 * MINUTE), ["recovered"]);
    }
}

#[test]
fn a_worker_that_drains_slowly_or_is_stopped_late_pages_nobody() {
    for (seconds, drain, how) in [
        (5, MINUTE, "stopped by SIGTERM"),
        (35, 2 * MINUTE, "stopped by SIGTERM"),
        (5, 20 * MINUTE, "stopped by SIGTERM"),
        (5, 20 * MINUTE, KILLED),
        (40, MINUTE, KILLED),
    ] {
        let mut fleet = Fleet::running(2 * MINUTE);
        fleet.stop(0, "stopped by SIGTERM");
        assert_eq!(fleet.keep_stopping(seconds, drain, how), NOTHING);
    }
}
