//! Crontab lines, schedulers and clocks that disagree with `--every`. No start is dropped silently,
//! and no missed due time is forgotten.

use jiff::Timestamp;
use nix::sys::signal::Signal::SIGKILL;

use crate::support::dblock::Output;
use crate::support::faketime::FalseClock;
use crate::support::fleet::{Fleet, NIGHTLY, on_every_fleet, on_fleets_with_one_clock};
use crate::support::host_names::may_name_hosts;
use crate::support::store::TestStore;

on_every_fleet!(
    line_that_starts_too_often_says_so_once_per_due_time,
    scheduler_in_another_zone_is_named_by_its_offset,
    copied_line_is_a_second_job,
    copied_line_that_differs_in_a_port_is_a_second_job,
    argument_for_each_host_is_mentioned_once_and_raises_no_alarm,
    new_version_or_date_in_the_command_is_the_same_job,
    hosts_with_their_own_minutes_disagree_until_they_get_a_grace,
    hosts_in_three_zones_disagree,
    start_just_before_its_time_counts_for_it,
    start_outside_the_schedule_says_what_served_it,
    job_that_takes_hosts_down_runs_out_of_tries,
    job_and_hook_get_their_due_times,
    first_start_of_a_key_finds_no_fault_with_a_right_clock,
);

on_fleets_with_one_clock!(
    late_or_rare_starts_do_not_blame_cron,
    first_run_that_hangs_or_is_blocked_raises_the_alarm,
    later_success_erases_no_miss,
    weekday_line_that_pauses_after_the_sunday_line_is_missed,
);

impl Fleet<'_> {
    /// Starts a line that runs nothing, and returns what it prints.
    #[track_caller]
    fn dropped(&self, options: &str) -> Output {
        self.cron(options, "echo ran").wait().code(0).stdout("")
    }

    #[track_caller]
    fn check_says(&self, status: i32, words: &[&str]) {
        let check = self.dblock("status --check $K").code(status);
        for word in words {
            assert!(check.text().contains(word), "no {word} in {check:?}");
        }
    }
}

#[test]
fn reboot_line_that_finds_the_job_done_is_silent() {
    let store = TestStore::embedded();
    let cron = store.file("cron");
    std::os::unix::fs::symlink("/bin/sh", &cron).expect("a link");
    // Twelve hours from now, so that every start is late.
    let hour = (Timestamp::now().as_second() / 3600 + 12) % 24;
    let line = format!("dblock run --key k --every 'CRON_TZ=UTC 0 {hour} * * *' -- echo ran");
    store.shell(&line).run().code(0).stdout("ran\n");
    // Only the start that has served the due time would be within the grace.
    store.age_schedules(7200);
    store.query("DELETE FROM dblock_lock WHERE slot <> 65534");
    let at_boot = format!("{} -c \"{line}; exit\"", cron.display());
    store.shell(&at_boot).run().code(0).stdout("").quiet();
    let later = store.shell(&line).run().code(0).stdout("");
    later.one_line(&["start times do not match --every"]);
}

fn line_that_starts_too_often_says_so_once_per_due_time(fleet: &Fleet) {
    for day in ["01-05", "01-06"] {
        let at = |time| fleet.at(&format!("{day} {time}"));
        assert!(at("02:00").runs(NIGHTLY));
        at("02:45").dropped(NIGHTLY).quiet();
        let first = at("03:15").dropped(NIGHTLY);
        first.one_line(&[
            "did not run here",
            "start times do not match --every",
            "03:15",
        ]);
        // Another host, and the next start.
        fleet.dropped(NIGHTLY).quiet();
        at("03:30").dropped(NIGHTLY).quiet();
        fleet.check_says(
            1,
            &["MISMATCH", "03:15 CET, 03:30 CET", "make --every match"],
        );
    }
    for day in ["01-07", "01-08"] {
        assert!(fleet.at(&format!("{day} 02:00")).runs(NIGHTLY));
    }
    fleet.check_says(0, &["no problems"]);
}

/// A scheduler in New York starts containers whose clock is in UTC.
fn scheduler_in_another_zone_is_named_by_its_offset(fleet: &Fleet) {
    let line = "--every 'CRON_TZ=UTC 0 9-17 * * *'";
    for hour in 14..=17 {
        assert!(fleet.at(&format!("01-13 {hour}:00+00")).runs(line));
    }
    for hour in 19..=22 {
        let start = fleet.at(&format!("01-13 {hour}:00+00")).dropped(line);
        start.one_line(&["start times do not match --every", "CRON_TZ="]);
    }
    fleet.check_says(1, &["the times would match in time zone UTC-05:00"]);
}

fn copied_line_is_a_second_job(fleet: &Fleet) {
    let start = |job: &str| {
        fleet
            .dblock(&format!("run --key $K {NIGHTLY} -- {job}"))
            .code(0)
    };
    fleet.at("01-05 02:00");
    start("echo invoices").stdout("invoices\n");
    start("printf backup").one_line(&["two different jobs", "echo invoices", "printf backup"]);
    start("printf backup").quiet();
    fleet.check_says(1, &["two different jobs use this key", "its own --key"]);

    // The same program might be a new version of the job, until both come again.
    let start = |job: &str| {
        fleet
            .dblock(&format!("run --key $K-2 {NIGHTLY} -- {job}"))
            .code(0)
    };
    fleet.at("01-06 02:00");
    start("echo invoices").stdout("invoices\n");
    start("echo backup").quiet();
    fleet.at("01-07 02:00");
    start("echo backup").stdout("backup\n");
    start("echo invoices").one_line(&["two different jobs"]);
}

fn copied_line_that_differs_in_a_port_is_a_second_job(fleet: &Fleet) {
    if !may_name_hosts() {
        return;
    }

    let start = |port: u16| fleet.on_host("db1", &format!("{NIGHTLY} -- echo {port}"));
    fleet.at("01-05 02:00");
    start(5432).stdout("5432\n");
    start(5433).stdout("").quiet();
    fleet.at("01-06 02:00");
    start(5432).stdout("5432\n");
    start(5433).one_line(&["two different jobs", "echo 5432", "echo 5433"]);
    fleet.check_says(1, &["two different jobs use this key"]);
}

fn argument_for_each_host_is_mentioned_once_and_raises_no_alarm(fleet: &Fleet) {
    if !may_name_hosts() {
        return;
    }

    let night = |day: u8| {
        fleet.at(&format!("01-0{day} 02:00"));
        let start = |host, replica| fleet.on_host(host, &format!("{NIGHTLY} -- echo {replica}"));
        start("web-1", "east").quiet().stdout("east\n");
        start("web-2", "west").stdout("")
    };
    let alert = || fleet.dblock("alert --match $K").code(0);
    night(4).quiet();
    night(5).one_line(&["may be two jobs", "if they are the same job, do nothing"]);
    assert!(alert().text().contains("may be two jobs"));
    night(6).quiet();
    alert().stdout("");
    fleet.check_says(0, &["no problems"]);
    assert!(fleet.dblock("status $K").text().contains("may be two jobs"));
}

#[test]
fn equal_lines_are_one_job_although_they_name_one_of_the_hosts() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    for day in 4..=6 {
        fleet.at(&format!("01-0{day} 02:00"));
        for (host, output) in [("db1", "db1\n"), ("db2", "")] {
            let start = fleet.on_host(host, &format!("{NIGHTLY} -- echo db1"));
            start.quiet().stdout(output);
        }
    }
    fleet.check_says(0, &["no problems"]);
}

#[test]
fn each_host_may_start_an_interval_job_at_its_own_minute_but_only_once() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    let start = |time, host| fleet.at(time).on_host(host, "--every 1h -- echo ran");
    start("01-04 01:03", "web-1").stdout("ran\n");
    start("01-04 01:24", "web-2").stdout("").quiet();
    start("01-04 01:26", "web-1").one_line(&["start times do not match --every"]);
    start("01-04 02:03", "web-1").stdout("ran\n");
    start("01-04 02:13", "web-2").stdout("").quiet();
    start("01-04 02:24", "web-2").one_line(&["start times do not match --every"]);
}

#[test]
fn start_after_the_last_try_says_why_it_runs_nothing() {
    let fleet = Fleet::embedded();
    let line = format!("{NIGHTLY} --tries 1");
    let start = |time| fleet.at(time).cron(&line, "exit 3").wait();
    start("01-05 02:00").code(3);
    start("01-05 02:00").code(75).quiet();
    start("01-05 10:00")
        .code(75)
        .one_line(&["reached the --tries limit"]);
}

fn weekday_line_that_pauses_after_the_sunday_line_is_missed(fleet: &Fleet) {
    for (day, weekdays) in [("09", "1-6"), ("10", "0"), ("17", "0"), ("18", "1-6")] {
        let line = format!("--every '0 2 * * {weekdays}'");
        assert!(fleet.at(&format!("01-{day} 02:00")).runs(&line));
    }
    fleet.check_says(0, &["MISSED", "6 due times"]);
}

fn new_version_or_date_in_the_command_is_the_same_job(fleet: &Fleet) {
    if !may_name_hosts() {
        return;
    }

    for (day, versions) in [("05", "aaa"), ("06", "abb"), ("07", "bbb"), ("08", "cbc")] {
        fleet.at(&format!("01-{day} 02:00"));
        let hosts = versions.chars().enumerate().map(|(second, version)| {
            let job = format!("sh -c 'echo ran # {version} 2021-01-{day}T02:00:0{second}'");
            let start = fleet.on_host(&format!("web-{second}"), &format!("{NIGHTLY} -- {job}"));
            start.quiet().text() == "ran\n"
        });
        assert_eq!(Vec::from_iter(hosts), [true, false, false]);
    }
    fleet.check_says(0, &["no problems"]);
}

fn hosts_with_their_own_minutes_disagree_until_they_get_a_grace(fleet: &Fleet) {
    if !may_name_hosts() {
        return;
    }

    let night = |day: u8, grace: &str| {
        ["07", "41"].map(|minute| {
            let line = format!("--every '{minute} 2 * * *' {grace} -- echo ran");
            fleet.at(&format!("01-0{day} 02:{minute}"));
            let start = fleet.on_host(&format!("web-{minute}"), &line);
            start.quiet().text() == "ran\n"
        })
    };
    assert_eq!([night(4, ""), night(5, "")], [[true; 2]; 2]);
    fleet.check_says(1, &["the hosts disagree about the schedule", "--grace 1h"]);
    for day in 6..=8 {
        assert_eq!(night(day, "--grace 1h"), [true, false]);
    }
    fleet.check_says(0, &["no problems"]);
}

fn hosts_in_three_zones_disagree(fleet: &Fleet) {
    let mut runs = 0;
    for day in 4..=6 {
        for (hour, zone) in [("02", "UTC"), ("10", "Etc/GMT+8"), ("18", "Etc/GMT-8")] {
            let line = format!("--every 'CRON_TZ={zone} 0 2 * * *'");
            runs += u8::from(fleet.at(&format!("01-0{day} {hour}:00+00")).runs(&line));
        }
    }
    assert_eq!(runs, 5);
    fleet.check_says(1, &["the hosts disagree about the time zone"]);
}

fn start_just_before_its_time_counts_for_it(fleet: &Fleet) {
    assert!(fleet.at("01-05 02:00").runs(NIGHTLY));
    assert!(fleet.at("01-06 01:59:40").runs(NIGHTLY));
    assert!(!fleet.at("01-06 02:00").runs(NIGHTLY));
}

fn start_outside_the_schedule_says_what_served_it(fleet: &Fleet) {
    assert!(fleet.at("01-05 02:00").runs(NIGHTLY));
    // A line that catches up at boot says how late that may be.
    assert!(
        !fleet
            .at("01-05 09:00")
            .runs(&format!("{NIGHTLY} --grace 1d"))
    );
    let unasked = fleet.at("01-05 14:00").dropped(NIGHTLY);
    unasked.one_line(&["it was due at 02:00 CET", "leave out --every to run it now"]);
    fleet.check_says(0, &["no alarm yet", "14:00"]);
    for _ in 0..2 {
        let manual = fleet.dropped(&format!("{NIGHTLY} --trigger manual"));
        manual.one_line(&["was already done by", "leave out --every"]);
    }
    let scheduled = format!("{NIGHTLY} --trigger scheduled --grace 1d");
    assert_eq!(fleet.typed(&scheduled), "");
}

fn job_that_takes_hosts_down_runs_out_of_tries(fleet: &Fleet) {
    let line = format!("{NIGHTLY} --tries 1 --ttl 4s");
    fleet.at("01-05 02:00");
    for _ in 0..2 {
        let mut host = fleet.cron(&line, "echo $$; exec sleep 60");
        host.job();
        host.signal(SIGKILL);
        host.wait().signal(SIGKILL);
    }
    fleet.cron(&line, "echo ran").wait().code(75).stdout("");
    assert!(fleet.at("01-06 02:00").runs(&line));
}

fn job_and_hook_get_their_due_times(fleet: &Fleet) {
    let (print_times, report) = (
        "echo \"$DBLOCK_DUE,$DBLOCK_LAST_DUE\"",
        fleet.store.file("report"),
    );
    let line = format!(
        "--every '30 23 * * *' --tries 2 --report {}",
        report.display()
    );
    let first = fleet.at("03-26 23:30").cron(&line, print_times).wait();
    first.code(0).stdout("2021-03-26T23:30:00+01:00,\n");

    // After a missed night, and after midnight.
    let times = "2021-03-28T23:30:00+02:00,2021-03-26T23:30:00+01:00";
    let with_hook = format!("{line} --on-failure '{print_times} >&2'");
    let failed = fleet.at("03-29 00:10+02").cron(&with_hook, "exit 3").wait();
    failed.code(3).says(&[times]);
    let second = fleet.cron(&line, print_times).wait();
    second.code(0).stdout(format!("{times}\n"));
    let report = std::fs::read(report).expect("a report");
    let report: serde_json::Value = serde_json::from_slice(&report).expect("JSON");
    let (due, last_due) = times.split_once(',').expect("two times");
    assert_eq!([&report["due"], &report["last_due"]], [due, last_due]);

    if fleet.has_history() {
        let history = fleet.dblock("history --json $K").json();
        assert_eq!(
            [0, 1, 2].map(|run| &history[run]["due"]),
            [last_due, due, due]
        );
    }
}

fn late_or_rare_starts_do_not_blame_cron(fleet: &Fleet) {
    // A job in cron.daily.
    assert!(fleet.at("01-04 06:25").runs("--every @daily"));
    fleet
        .at("01-05 03:00")
        .check_says(2, &["NOT TRIED", "add --grace"]);
    assert!(fleet.at("01-05 06:25").runs("--every @daily"));
    fleet
        .at("01-06 03:00")
        .check_says(2, &["MISMATCH", "add --grace 8h"]);
    assert!(fleet.at("01-06 06:25").runs("--every @daily --grace 8h"));
    fleet.at("01-07 07:00").check_says(0, &["no problems"]);
    fleet
        .at("01-07 08:30")
        .check_says(2, &["NOT TRIED", "dblock retire job-"]);

    // A scheduler that is an hour ahead.
    fleet.dblock("retire $K").code(0);
    for day in ["01-10", "01-11"] {
        assert!(fleet.at(&format!("{day} 01:00")).runs(NIGHTLY));
    }
    fleet
        .at("01-11 08:00")
        .check_says(2, &["would match in time zone UTC+02:00"]);

    // Five fields that start it less often.
    fleet.dblock("retire $K").code(0);
    for day in ["01-12", "01-13", "01-14"] {
        assert!(
            fleet
                .at(&format!("{day} 02:00"))
                .runs("--every '*/15 * * * *'")
        );
    }
    fleet
        .at("01-14 08:00")
        .check_says(2, &["MISMATCH", "make --every match"]);
    fleet.at("01-17 08:00").check_says(2, &["NOT TRIED"]);
}

fn first_run_that_hangs_or_is_blocked_raises_the_alarm(fleet: &Fleet) {
    fleet.at("01-04 02:00").dblock("block $K").code(0);
    // The long lease survives the steps of the clock.
    let mut host = fleet.cron(&format!("{NIGHTLY} --ttl 20d"), "echo $$; exec sleep 60");
    fleet.wait_for_waiters(1);
    fleet.at("01-04 04:00").check_says(2, &["BLOCKED"]);
    fleet.dblock("unblock $K").code(0);
    host.job();
    fleet.check_says(0, &["no problems"]);
    if !fleet.url.starts_with("sqlite") {
        // A lock file measures the age of a lease by a clock that no test can step.
        fleet.at("01-05 08:00").check_says(2, &["STUCK"]);
    }
    host.signal(SIGKILL);
    host.wait();
}

fn later_success_erases_no_miss(fleet: &Fleet) {
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
    fleet
        .at("01-06 02:00")
        .cron(NIGHTLY, "exit 3")
        .wait()
        .code(3);
    for day in ["01-07", "01-08"] {
        assert!(fleet.at(&format!("{day} 02:00")).runs(NIGHTLY));
        fleet.check_says(
            0,
            &["MISSED", "2 due times from Tue 02:00 CET to Wed 02:00 CET"],
        );
    }
    let rows = fleet.dblock("status --json $K").json();
    let schedule = rows.as_array().and_then(|rows| rows.last());
    assert_eq!(schedule.expect("a schedule")["missed"], 2);

    // A job that is moved misses nothing, and neither does one that is repaired by hand.
    assert!(fleet.at("01-09 05:00").runs("--every '0 5 * * *'"));
    assert!(fleet.at("01-10 09:00").runs(""));
    assert!(fleet.at("01-11 05:00").runs("--every '0 5 * * *'"));
    fleet.check_says(0, &["2 due times"]);
}

#[test]
fn wrong_clock_is_named_and_stops_no_other_host() {
    let clock = FalseClock::new();
    let server = crate::support::server::Server::start_under(&clock, "UTC");
    let right = Fleet::under(clock, TestStore::on(&server));
    let line = "--every '*/5 * * * *'";
    let fast = FalseClock::new();
    let wrong = |time: &str| {
        let moment: Timestamp = format!("2021-{time}:01+01").parse().expect(time);
        fast.set_to(moment.as_second());
        let call = right.shell(&format!("dblock run --key $K {line} -- sh -c 'echo ran'"));
        fast.on_the_host_of(call).run().code(0)
    };
    assert!(right.at("01-05 10:00").runs(line));
    // At first, either clock may be the wrong one.
    right.at("01-05 10:05");
    wrong("01-05 16:05").quiet().stdout("ran\n");
    assert!(right.at("01-05 10:10").runs(line));
    right.check_says(1, &["the clock on", "ahead of the store's"]);
    assert!(right.at("01-05 10:15").runs(line));
    let printed = wrong("01-05 16:15").stdout("");
    printed.one_line(&["the clock on", "ahead of the store's"]);
    assert!(right.at("01-05 16:05").runs(line));
}

#[test]
fn schema_in_the_url_separates_no_jobs_with_postgres() {
    let mut fleet = Fleet::postgres();
    let url = fleet.url.clone();
    let separator = if url.contains('?') { '&' } else { '?' };
    fleet.url = format!("{url}{separator}schema=staging");
    assert!(fleet.runs("--every 1d"));
    fleet.url = format!("{url}{separator}currentSchema=production");
    let printed = fleet.dropped("--every 1d");
    printed.one_line(&["two different jobs", "schema staging", "schema production"]);
}

#[test]
fn other_reading_of_the_day_fields_is_reported() {
    // Kubernetes starts this on Mondays, too.
    let (fleet, line) = (Fleet::embedded(), "--every '0 2 */10 * 1'");
    assert!(fleet.at("01-11 02:00").runs(line));
    fleet
        .at("01-18 02:00")
        .dropped(line)
        .one_line(&["do not match"]);
    fleet.at("01-21 02:00").dropped(line).quiet();
    fleet.check_says(1, &["start times do not match --every"]);
}

#[test]
fn key_keeps_the_zone_that_has_fitted() {
    let fleet = Fleet::embedded();
    let run = |zones: &str| {
        let line = format!("env {zones} dblock run --key $K {NIGHTLY} -- echo ran");
        fleet.shell(&line).run().code(0).quiet().stdout("ran\n");
    };
    // A zone without a name, as in a copied zone file. The check runs in another.
    for day in ["01-05", "01-06"] {
        fleet.at(&format!("{day} 08:00"));
        run("TZ=EST5EDT,M3.2.0,M11.1.0");
    }
    fleet.at("01-07 05:00").check_says(0, &["no problems"]);
    // A late start, with a second zone that the scheduler does not use.
    fleet.at("01-07 08:01:30");
    run("CRON_TZ=Asia/Tokyo TZ=EST5EDT,M3.2.0,M11.1.0");
    fleet.at("01-08 05:00").check_says(0, &["no problems"]);
}

#[test]
fn interval_may_be_shorter_than_a_minute() {
    let fleet = Fleet::embedded();
    for (time, runs) in [("00:00", true), ("00:02", false), ("00:30", true)] {
        assert_eq!(
            fleet.at(&format!("01-05 02:{time}")).runs("--every 30s"),
            runs
        );
    }
}

fn first_start_of_a_key_finds_no_fault_with_a_right_clock(fleet: &Fleet) {
    assert!(fleet.runs("--every @yearly --grace 366d"));
    let status = fleet.dblock("status $K");
    assert!(!status.text().contains("clock"), "{status:?}");
    fleet.check_says(0, &["OK"]);
}
