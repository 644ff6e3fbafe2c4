//! `--prefer`: jobs stay on one host while that is up, and all move to the same one when it is not.

use std::time::Duration;

use nix::sys::signal::Signal::SIGTERM;

use crate::support::fleet::{Fleet, NIGHTLY, due_half_a_day_ago, on_every_fleet};
use crate::support::host_names::may_name_hosts;
use crate::support::running::Running;
use crate::support::wait;

on_every_fleet!(timing_slow_jobs_run_on_the_first_preferred_host_that_is_up);

const JOBS: usize = 3;

fn start(fleet: &Fleet, host: &str, prefer: &str, options: &str) -> Running {
    let line = format!("dblock run {options} -- hostname");
    fleet
        .shell_on(host, &line)
        .env("DBLOCK_PREFER", prefer)
        .start()
}

fn timing_slow_jobs_run_on_the_first_preferred_host_that_is_up(fleet: &Fleet) {
    if !may_name_hosts() {
        return;
    }

    let every = due_half_a_day_ago();
    for (round, hosts) in [&["web-3", "web-2", "web-1"][..], &["web-3", "web-2"]]
        .iter()
        .enumerate()
    {
        let mut starts = Vec::new();
        for host in *hosts {
            // The hosts that come last have to win.
            let line =
                |job| format!("--key $K-{round}-{job} {every} --grace 1d --trigger scheduled");
            let every_job = (0..JOBS).map(line);
            starts.extend(every_job.map(|line| start(fleet, host, "WEB-1,web-2.example", &line)));
        }
        let outputs = starts
            .into_iter()
            .map(|start| start.wait_within(Duration::from_secs(60)).code(0).quiet());
        let ran = String::from_iter(outputs.map(|output| output.text().to_owned()));
        assert_eq!(ran.lines().count(), JOBS, "{ran}");
        let preferred = hosts.last().expect("a host");
        assert!(ran.lines().all(|host| host == *preferred), "{ran}");
    }
}

#[test]
fn timing_without_a_preference_jobs_run_on_the_first_host_by_name() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    let start = |day: u32, host, options: &str| {
        let options = format!("--key $K {NIGHTLY} {options}");
        start(fleet.at(&format!("01-0{day} 02:00")), host, "", &options)
    };
    start(4, "web-2", "").wait().code(0).stdout("web-2\n");
    start(4, "web-1", "").wait().code(0).stdout("");

    let second = start(5, "web-2", "-v");
    wait::until("the wait", || {
        wait::check(second.facts().contains("go first"), second.facts())
    });
    start(5, "web-1", "").wait().code(0).stdout("web-1\n");
    second.wait().code(0).stdout("");

    // The first host is down.
    start(6, "web-2", "")
        .wait()
        .code(0)
        .quiet()
        .stdout("web-2\n");
    assert_eq!(fleet.alerts(), [""; 0]);
    assert!(!fleet.dblock("status $K").text().contains("preferred"));

    let at_once = Duration::from_secs(9);
    let unordered = start(7, "web-2", "--prefer ''").wait_within(at_once);
    unordered.code(0).stdout("web-2\n");
}

#[test]
fn a_preference_delays_neither_a_person_nor_a_job_without_a_schedule() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    fleet.at("01-04 02:00");
    for options in [
        &format!("--key a {NIGHTLY} --trigger manual"),
        "--key b",
        &format!("--key c {NIGHTLY} --prefer web-2"),
        &format!("--key d {NIGHTLY} --prefer ''"),
    ] {
        let output = start(&fleet, "web-2", "web-1", &format!("-v {options}"))
            .wait()
            .code(0)
            .stdout("web-2\n");
        assert!(!output.stderr_text().contains("go first"), "{output:?}");
    }
}

#[test]
fn the_variable_overrides_the_settings() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    let settings = fleet.store.file("config.toml");
    std::fs::write(&settings, "[run]\nprefer = 'web-1'\n").expect("a file");
    let waits = |key, variable| {
        let options = format!("-v --key {key} --every 10s --config {}", settings.display());
        start(&fleet, "web-2", variable, &options)
            .wait()
            .code(0)
            .stderr_text()
            .contains("go first")
    };
    assert_eq!([waits("a", ""), waits("b", "web-2")], [true, false]);
}

#[test]
fn a_signal_ends_the_wait_for_the_preferred_host() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    let waiting = start(
        fleet.at("01-04 02:00"),
        "web-2",
        "a,b,c",
        &format!("-v --key k {NIGHTLY}"),
    );
    wait::until("the wait", || {
        wait::check(waiting.facts().contains("go first"), waiting.facts())
    });
    waiting.signal(SIGTERM);
    waiting.wait().signal(SIGTERM).stdout("");
}

#[test]
fn status_and_doctor_name_a_preferred_host_that_does_not_run_the_job() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    let night = |day, host| {
        let options = format!("--key $K {NIGHTLY} --grace 4s");
        start(
            fleet.at(&format!("01-0{day} 02:00")),
            host,
            "web-9",
            &options,
        )
        .wait()
        .code(0)
        .quiet();
        ["status $K", "doctor"]
            .map(|command| fleet.dblock(command).text().contains("web-9 is preferred"))
    };
    assert_eq!(night(4, "web-1"), [true; 2]);
    assert_eq!(fleet.alerts(), [""; 0]);
    assert_eq!(night(5, "web-9"), [false; 2]);
}

#[test]
fn a_host_does_not_wait_for_a_job_that_is_done() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    for (host, output) in [("a", "a\n"), ("d", "")] {
        start(&fleet, host, "a,b,c", "--key k --every 1h")
            .wait_within(Duration::from_secs(25))
            .code(0)
            .stdout(output);
    }
}
