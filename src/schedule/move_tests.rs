//! A job under `--at-most-once` is moved, and some host keeps its old crontab. Times are minutes.

use super::fixtures::{TestKey, lease, now, start_of_line};
use super::{DeclaredJob, Declarer, Every, SkipReason, Stage, Trigger};
use crate::lock::Token;

const HOUR: u32 = 60;
const DAY: u32 = 24 * HOUR;

struct Invoices {
    key: TestKey,
    runs: u64,
    day: u32,
    /// The hosts whose lines have `--at-most-once`.
    strict_hosts: &'static str,
    status: u8,
}

fn daily_at(hour: u32) -> String {
    format!("0 {hour} * * *")
}

use crate::records::StartId;
impl Invoices {
    /// Returns a job that has run at 06:00, and was then declared for another hour.
    fn moved_to(hour: u32) -> Self {
        Self::moved_with_strict_hosts(hour, "a b c")
    }

    fn moved_with_strict_hosts(hour: u32, strict_hosts: &'static str) -> Self {
        let mut job = Self {
            key: TestKey::default(),
            runs: 0,
            day: 0,
            strict_hosts,
            status: 0,
        };
        job.declare(&[6], 23 * HOUR);
        assert_eq!(job.next_day("6/a 6/b"), "6/a");
        job.declare(&[hour], 20 * HOUR);
        job
    }

    fn declare(&mut self, hours: &[u32], minute: u32) {
        let entry = |hour: &u32| DeclaredJob {
            every: start_of_line("a", &daily_at(*hour), 0).every,
            in_other_zones: Vec::new(),
            names_zone: false,
            grace: None,
            latest_start: None,
            after: None,
            command: None,
            at_most_once: false,
        };
        self.declare_entries(&hours.iter().map(entry).collect::<Vec<_>>(), minute);
    }

    fn declare_entries(&mut self, entries: &[DeclaredJob], minute: u32) {
        let declarer = Declarer::new("", "root", "a".into());
        let now = now(self.day * DAY + minute);
        self.key.declare(entries, &declarer, now);
    }

    fn start(&mut self, host: &str, fields: &str, minute: u32) -> Option<SkipReason> {
        let minute = self.day * DAY + minute;
        let mut start = start_of_line(host, fields, minute);
        start.policy.at_most_once = self.strict_hosts.contains(host);
        let number = start.started.unix_millis() + i64::from(host.as_bytes()[0]);
        start.identity.id = StartId::new(number, false);

        let answer = self.key.arrive(&start);
        if answer.skip_reason.is_some() {
            return answer.skip_reason;
        }
        self.runs += 1;
        let granted = Stage::Granted(Token(self.runs));
        let start = self.key.check_in(&answer.start, granted, minute).start;
        self.key
            .check_out(&lease(self.runs, 0), self.status, &start, minute);
        None
    }

    /// Plays starts such as `6/a`, for 06:00 on the host `a`. Returns those that have run the job.
    fn next_day(&mut self, starts: &str) -> String {
        self.day += 1;
        self.today(starts)
    }

    fn today(&mut self, starts: &str) -> String {
        let runs = starts.split(' ').filter(|start| {
            let (hour, host) = start.split_once('/').expect(start);
            let hour = hour.parse().expect(hour);
            self.start(host, &daily_at(hour), hour * HOUR).is_none()
        });
        runs.collect::<Vec<_>>().join(" ")
    }

    fn is_overdue_at(&self, minute: u32) -> bool {
        self.key.state(self.day * DAY + minute).is_overdue()
    }
}

#[test]
fn the_earlier_of_the_old_and_the_new_time_gets_the_run() {
    for (hour, starts, run) in [
        (9, "6/b 9/a 9/c", "6/b"),
        (3, "3/a 3/c 6/b", "3/a"),
        (18, "6/b 18/a", "6/b"),
    ] {
        let mut job = Invoices::moved_to(hour);
        for _ in 0..10 {
            assert_eq!(job.next_day(starts), run);
            assert!(!job.is_overdue_at(23 * HOUR));
        }
        assert_eq!(job.key.state(job.day * DAY).gaps.last, None);
    }
}

#[test]
fn one_of_the_two_lines_may_lack_the_option() {
    for strict_hosts in ["a", "b"] {
        let mut job = Invoices::moved_to(9);
        job.strict_hosts = strict_hosts;
        assert_eq!(job.next_day("6/b 9/a"), "6/b");
    }
}

#[test]
fn a_job_without_the_option_runs_at_both_times() {
    let mut job = Invoices::moved_with_strict_hosts(9, "");
    assert_eq!(job.next_day("6/b 9/a"), "6/b 9/a");
}

#[test]
fn lines_that_inherit_the_option_share_one_run() {
    let mut job = Invoices::moved_to(9);
    job.strict_hosts = "";
    assert_eq!(job.next_day("6/b 9/a"), "6/b");
}

#[test]
fn a_failure_at_the_old_time_is_not_repeated_at_the_new_one() {
    let mut job = Invoices::moved_to(9);
    job.status = 1;
    job.next_day("6/b");
    assert_eq!(
        job.start("a", &daily_at(9), 9 * HOUR),
        Some(SkipReason::AlreadyStarted { host: "b".into() })
    );
    assert!(job.is_overdue_at(11 * HOUR));
}

#[test]
fn nobody_is_paged_on_the_day_when_either_host_is_gone() {
    for (hour, starts) in [(9, ["6/b", "9/a"]), (3, ["3/a", "6/b"])] {
        for remaining in starts {
            let mut job = Invoices::moved_to(hour);
            job.next_day(&starts.join(" "));
            job.next_day(&starts.join(" "));

            job.day += 1;
            let (due, _) = remaining.split_once('/').expect("a start");
            assert!(!job.is_overdue_at(due.parse::<u32>().expect("an hour") * HOUR));
            assert_eq!(job.today(remaining), remaining);
            assert!(!job.is_overdue_at(23 * HOUR));
        }
    }
}

#[test]
fn a_rollback_loses_no_run() {
    let mut job = Invoices::moved_to(9);
    for starts in ["9/a", "6/b", "6/c", "9/a"] {
        assert_eq!(job.next_day(starts), starts);
    }
}

#[test]
fn declaring_the_new_time_again_changes_nothing() {
    let mut job = Invoices::moved_to(9);
    job.next_day("6/b");
    job.declare(&[9], 7 * HOUR);
    assert_eq!(job.today("9/a"), "");
    assert!(!job.is_overdue_at(23 * HOUR));

    assert_eq!(job.next_day("9/a 9/b"), "9/a");
    assert_eq!(job.key.state(job.day * DAY + 10 * HOUR).gaps.last, None);
}

#[test]
fn a_late_start_after_a_move_does_not_repeat_the_run_at_the_old_time() {
    for status in [0, 1] {
        let mut job = Invoices::moved_to(6);
        job.status = status;
        job.next_day("6/b");
        job.declare(&[9], 10 * HOUR);

        let minute = job.day * DAY + 11 * HOUR;
        let unfinished = job.key.state(minute).host_of_at_most_once_run();
        assert_eq!(unfinished.as_deref(), (status == 1).then_some("b"));
        for (host, trigger, is_allowed) in [
            ("a", Trigger::Scheduler, false),
            ("a", Trigger::Terminal, false),
            ("b", Trigger::Terminal, false),
            ("b", Trigger::Forced, status == 1),
        ] {
            let mut pasted = start_of_line(host, &daily_at(9), minute);
            pasted.trigger = trigger;
            let skip_reason = job.key.arrive(&pasted).skip_reason;
            assert_eq!(
                skip_reason.is_none(),
                is_allowed,
                "{status} {host} {trigger:?}"
            );
        }

        job.status = 0;
        assert_eq!(job.next_day("9/a 9/b"), "9/a");
    }
}

#[test]
fn declaring_the_old_time_between_the_two_starts_changes_nothing() {
    let mut job = Invoices::moved_to(9);
    job.next_day("6/b");
    job.declare(&[6], 7 * HOUR);
    assert_eq!(job.today("9/a"), "");
}

#[test]
fn the_declaration_may_follow_the_first_run_at_the_new_time() {
    let mut job = Invoices::moved_to(6);
    job.next_day("9/a");
    job.declare(&[9], 20 * HOUR);
    assert_eq!(job.next_day("6/b 9/a"), "6/b");
}

#[test]
fn a_host_that_is_updated_after_its_run_at_the_old_time_does_not_run_the_job_again() {
    let mut job = Invoices::moved_to(14);
    job.next_day("6/a");
    job.declare(&[14], 9 * HOUR);
    assert_eq!(job.today("14/b 14/a"), "");
    assert_eq!(job.next_day("14/a 14/b"), "14/a");
}

#[test]
fn a_host_may_be_two_moves_behind() {
    let mut job = Invoices::moved_to(8);
    job.next_day("8/a");
    job.declare(&[10], 20 * HOUR);
    assert_eq!(job.next_day("6/b 8/c 10/a"), "6/b");
}

#[test]
fn a_run_from_before_the_declaration_is_not_shared() {
    let mut job = Invoices::moved_to(6);
    job.next_day("6/b");
    job.declare(&[9], 7 * HOUR);
    assert_eq!(job.today("9/a"), "9/a");
}

#[test]
fn two_entries_of_one_crontab_do_not_replace_each_other() {
    let mut job = Invoices::moved_to(9);
    assert_eq!(job.next_day("6/a 9/a"), "6/a 9/a");
    job.declare(&[6, 9], 20 * HOUR);
    assert_eq!(job.next_day("6/a 9/b"), "6/a 9/b");
}

#[test]
fn an_old_daily_line_costs_an_hourly_job_at_most_one_run() {
    let mut job = Invoices::moved_to(6);
    let hourly = DeclaredJob {
        every: Every::Calendar("CRON_TZ=UTC 45 * * * *".parse().expect("a calendar")),
        in_other_zones: Vec::new(),
        names_zone: false,
        grace: None,
        latest_start: None,
        after: None,
        command: None,
        at_most_once: false,
    };
    job.declare_entries(&[hourly], 21 * HOUR);
    job.next_day("6/b");
    assert_eq!(job.start("a", "45 * * * *", 6 * HOUR + 45), None);
}
