//! Runs that are stopped from outside, `--at-most-once`, and the latest start that `--wait` gives.

use std::fs;
use std::thread;
use std::time::Duration;

use nix::sys::signal::Signal::{self, SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGTERM};

use crate::support::faketime::FalseClock;
use crate::support::fleet::{
    Fleet, NIGHTLY, due_half_a_day_ago, on_every_fleet, on_fleets_with_one_clock, ran,
};
use crate::support::host_names::may_name_hosts;
use crate::support::outcome::status;
use crate::support::running::Running;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::wait;

on_every_fleet!(
    each_ending_leads_to_what_the_manual_says,
    a_second_interruption_uses_up_a_try,
    a_second_start_is_reported_once,
    an_interrupted_only_run_is_critical,
    an_entry_without_at_most_once_does_not_restart_a_run_that_had_it,
);

on_fleets_with_one_clock!(
    a_job_begins_no_later_than_its_wait_allows,
    the_suggested_command_runs_the_job_as_its_line_would,
);

const MANUAL: &str = include_str!("../../../docs/jobs.md");

/// A job that prints its pid, and then runs until it is stopped.
const ENDLESS: &str = "echo $$; exec sleep 600";

fn running(fleet: &Fleet, options: &str, job: &str) -> Running {
    // A program that is killed while it loads libfaketime leaves the false clock locked.
    let mut run = fleet.cron(options, &format!("unset LD_PRELOAD; {job}"));
    run.job();
    run
}

fn stop(run: Running, signal: Signal) {
    run.signal(signal);
    run.wait();
}

/// Makes the runs that end in the way that a row of the manual's table names.
fn ways_to_end(row: &str) -> Vec<fn(&Fleet, &str)> {
    match row {
        "The job succeeds." => vec![|fleet, options| assert!(fleet.runs(options))],
        "The job fails, or reaches its `--timeout`." => vec![
            |fleet, options| drop(fleet.cron(options, "exit 3").wait().code(3)),
            |fleet, options| drop(fleet.cron(options, "kill -TERM $$").wait().signal(SIGTERM)),
            |fleet, options| {
                drop(
                    fleet
                        .cron(&format!("{options} --timeout 100ms"), ENDLESS)
                        .wait()
                        .code(124),
                )
            },
        ],
        "Ctrl-C or SIGQUIT ends the job." => vec![
            |fleet, options| stop(running(fleet, options, ENDLESS), SIGINT),
            |fleet, options| {
                stop(
                    running(fleet, options, "ulimit -c 0; echo $$; exec sleep 600"),
                    SIGQUIT,
                )
            },
        ],
        "The command cannot be executed." => vec![|fleet, options| {
            fleet
                .dblock(&format!("run --key $K {options} -- /no/such/job"))
                .code(127);
        }],
        "dblock gets SIGTERM or SIGHUP, as in a shutdown." => vec![
            |fleet, options| stop(running(fleet, options, ENDLESS), SIGTERM),
            |fleet, options| {
                stop(
                    running(
                        fleet,
                        options,
                        "trap 'exit 0' HUP; echo $$; sleep 600 & wait",
                    ),
                    SIGHUP,
                )
            },
            |fleet, options| {
                stop(
                    running(
                        fleet,
                        options,
                        "trap 'exit 1' TERM; echo $$; sleep 600 & wait",
                    ),
                    SIGTERM,
                )
            },
        ],
        "Its host dies, or it loses the lease." => {
            vec![|fleet, options| {
                stop(
                    running(fleet, &format!("{options} --ttl 6s"), ENDLESS),
                    SIGKILL,
                )
            }]
        }
        "You use `dblock force-release`." => vec![|fleet, options| {
            let run = running(fleet, &format!("{options} --ttl 6s"), ENDLESS);
            fleet.dblock("force-release $K --yes").code(0);
            run.wait().code(76);
        }],
        _ => panic!("no test for {row:?}"),
    }
}

fn each_ending_leads_to_what_the_manual_says(fleet: &Fleet) {
    let table = MANUAL
        .lines()
        .skip_while(|line| !line.starts_with("| how a run ends"));
    let rows = Vec::from_iter(table.skip(2).take_while(|line| line.starts_with('|')));
    assert_eq!(rows.len(), 7);
    let every = due_half_a_day_ago();
    // Each column has a key of its own, so that their leases expire at the same time.
    let play_column = |column: usize, option: &str| {
        for row in &rows {
            let cells = Vec::from_iter(row.split('|').map(str::trim).skip(1));
            for end in ways_to_end(cells[0]) {
                let fleet = Fleet::at_url(fleet.url.clone());
                let options = format!("{every} {option}");
                end(&fleet, &options);
                let next = fleet.cron(&options, "echo ran").wait();
                let expected = match cells[column].split(',').next() {
                    Some("runs again") => (0, "ran\n"),
                    Some("done") => (0, ""),
                    _ => (75, ""),
                };
                assert_eq!((status(&next), next.text()), expected, "{row} {option}");
            }
        }
    };
    thread::scope(|scope| {
        for (column, option) in [(1, ""), (2, "--tries 2"), (3, "--at-most-once")] {
            scope.spawn(move || play_column(column, option));
        }
    });
}

fn a_second_interruption_uses_up_a_try(fleet: &Fleet) {
    let options = due_half_a_day_ago();
    for _ in 0..2 {
        stop(running(fleet, &options, ENDLESS), SIGTERM);
    }
    fleet.cron(&options, "echo ran").wait().code(75).stdout("");
}

fn a_second_start_is_reported_once(fleet: &Fleet) {
    if !may_name_hosts() {
        return;
    }

    for tries in ["", "--tries 2"] {
        let options = format!("{} {tries}", due_half_a_day_ago());
        let fleet = Fleet::at_url(fleet.url.clone());
        stop(running(&fleet, &options, ENDLESS), SIGTERM);
        fleet
            .on_host("web-2", &format!("{options} -- sh -c true"))
            .quiet();

        let card = fleet.dblock("status $K");
        assert!(
            card.text().contains("and started again on web-2"),
            "{card:?}"
        );
        let printed = fleet.alerts();
        assert_eq!(printed.len(), 2, "{printed:?}");
        assert!(
            printed[0].starts_with("trouble warning RESTARTED. The run due at"),
            "{printed:?}"
        );
        assert!(
            printed[1]
                .starts_with("recovered info RECOVERED from the interruption. The job succeeded"),
            "{printed:?}"
        );
        assert_eq!(fleet.alerts(), [""; 0]);
    }
}

fn an_interrupted_only_run_is_critical(fleet: &Fleet) {
    // Within this grace, an ordinary failure would be no alarm.
    let options = format!("{} --at-most-once --grace 3d", due_half_a_day_ago());
    let first = running(fleet, &format!("{options} --ttl 6s"), ENDLESS);
    let second = fleet.cron(&options, ENDLESS);
    fleet.wait_for_waiters(1);
    stop(first, SIGKILL);
    second.wait().code(75).stdout("");

    let printed = fleet.alerts();
    assert!(
        matches!(&printed[..], [one] if one.starts_with("trouble critical")),
        "{printed:?}"
    );
    let card = fleet.dblock("status $K");
    assert!(
        card.text().contains("do now    check how far the job got"),
        "{card:?}"
    );
    let in_terminal =
        format!("script -qec \"dblock run --key $K {options} -- echo ran\" /dev/null");
    let typed = fleet.shell(&in_terminal).run().code(75);
    assert!(typed.text().contains("was already started"), "{typed:?}");
    fleet.dblock("retire $K").code(0);
    fleet.cron(&options, "echo ran").wait().code(75).stdout("");
    assert!(fleet.runs(&format!("{options} --trigger manual")));
}

#[test]
fn only_advice_that_warns_of_it_overrides_at_most_once() {
    let fleet = Fleet::embedded();
    let options = format!("{NIGHTLY} --at-most-once");
    let card = |time| fleet.at(time).dblock("status $K").text().to_owned();
    assert!(fleet.at("01-04 02:00").runs(&options));
    let not_tried = card("01-05 09:00");
    assert!(
        not_tried.contains("--at-most-once -- ") && !not_tried.contains("--trigger"),
        "{not_tried}"
    );
    // The store may have lost a start in a restore.
    assert!(
        not_tried.contains("so make sure that no host"),
        "{not_tried}"
    );

    fleet.cron(&options, "exit 3").wait().code(3);
    let failed = card("01-05 09:05");
    let overrides = failed
        .lines()
        .find(|line| line.contains("--trigger manual"));
    assert!(
        overrides.is_some_and(|line| line.starts_with("  if safe ")),
        "{failed}"
    );

    assert!(fleet.at("01-06 02:00").runs(&options));
    let missed = card("01-06 02:05");
    assert!(missed.contains("check how far the job got"), "{missed}");
}

/// Kills a start when the server has executed one more of its packets, and the answer is on its way.
fn a_kill_at_any_statement_never_gives_two_starts(store: &TestStore<'_>) {
    let options = format!("{} --at-most-once --ttl 9s", due_half_a_day_ago());
    let starts_after_a_kill_at = |round_trip: usize| {
        let (url, proxy) = store.proxy();
        proxy.delay_answers(Duration::from_millis(100));
        let mut fleet = Fleet::at_url(url);
        let log = fleet.store.file("starts");
        let job = format!("echo >> {}; exit 3", log.display());
        let first = fleet.cron(&options, &job);
        wait::until("the round trip, or the job", || {
            wait::check(
                proxy.round_trips() >= round_trip || log.exists(),
                proxy.round_trips().to_string(),
            )
        });
        stop(first, SIGKILL);
        fleet.url = store.url();
        for _ in 0..2 {
            fleet.cron(&options, &job).wait();
        }
        let starts = fs::read_to_string(log).unwrap_or_default().len();
        // Whether it failed or never began, somebody is notified.
        let printed = fleet.alerts().concat();
        assert!(printed.starts_with("trouble critical"), "{printed}");
        starts
    };
    let starts = thread::scope(|scope| {
        let kills = (1..=12).map(|number| scope.spawn(move || starts_after_a_kill_at(number)));
        Vec::from_iter(Vec::from_iter(kills).into_iter().map(|kill| {
            kill.join()
                .unwrap_or_else(|fault| std::panic::resume_unwind(fault))
        }))
    });
    assert!(starts.iter().all(|count| *count <= 1), "{starts:?}");
    assert!(starts.contains(&1), "{starts:?}");
}

mod timing_a_kill_at_any_statement_never_gives_two_starts {
    use super::*;

    #[test]
    fn on_server() {
        a_kill_at_any_statement_never_gives_two_starts(&TestStore::on_server());
    }

    #[test]
    fn postgres() {
        a_kill_at_any_statement_never_gives_two_starts(&TestStore::postgres());
    }
}

fn a_job_begins_no_later_than_its_wait_allows(fleet: &Fleet) {
    let options = format!("{NIGHTLY} --wait 10m");
    assert!(fleet.at("01-04 02:05").runs(&options));

    // Three seconds are left, and the block outlasts them.
    fleet.at("01-05 02:09:56").dblock("block $K").code(0);
    fleet
        .cron(&options, "echo ran")
        .wait()
        .code(75)
        .stdout("")
        .one_line(&["did not run here"]);
    fleet.at("01-05 09:00").dblock("unblock $K").code(0);
    fleet
        .cron(&options, "echo ran")
        .wait()
        .code(75)
        .stdout("")
        .one_line(&["later than --wait allows"]);
    fleet.dblock("status --check $K").code(2);
    assert!(fleet.runs(&format!("{options} --trigger manual")));

    fleet.at("01-06 02:00").dblock("block $K").code(0);
    let host = fleet.cron(&options, "echo ran");
    fleet.wait_for_waiters(1);
    fleet.dblock("unblock $K").code(0);
    assert!(ran(host));
}

#[test]
fn options_that_cannot_work_are_refused_and_defaults_keep_their_meaning() {
    let fleet = Fleet::embedded();
    for (options, words) in [
        ("--at-most-once", "needs --every with crontab fields"),
        (
            "--every 1h --at-most-once",
            "needs --every with crontab fields",
        ),
        ("--every @daily --wait", "--wait needs a duration"),
        ("--every @daily --wait 0", "--wait needs a duration"),
    ] {
        fleet
            .cron(options, "echo ran")
            .wait()
            .code(64)
            .one_line(&[words]);
    }
    let settings = fleet.store.file("settings.toml");
    fs::write(&settings, "[run]\nwait = \"1s\"\nat-most-once = true\n").expect("a file");
    let configured = format!("--config {}", settings.display());
    assert!(
        fleet
            .at("01-04 09:00")
            .runs(&format!("{configured} {NIGHTLY}"))
    );
    assert!(fleet.runs(&configured));
}

fn the_suggested_command_runs_the_job_as_its_line_would(fleet: &Fleet) {
    let job = fleet.store.file("job");
    fs::write(
        &job,
        "echo $DBLOCK_LAST_DUE $DBLOCK_DUE $DBLOCK_TTL_MS; test -e $0.works",
    )
    .expect("a file");
    let works = fleet.store.file("job.works");
    let line = format!(
        "run --key $K --every '30 23 * * *' --tries 1 --grace 2h --ttl 2m --timeout 1h --keep-output -- sh {}",
        job.display()
    );
    fs::write(&works, "").expect("a file");
    let directory = job.parent().expect("a directory");
    let start = |time| {
        fleet
            .at(time)
            .shell(&format!("dblock {line}"))
            .cwd(directory)
            .run()
    };
    start("01-04 23:30").code(0);
    fs::remove_file(&works).expect("the file");
    let failed = start("01-05 23:30").code(1);

    let card = fleet.at("01-06 09:00").dblock("status $K");
    let command = card
        .text()
        .lines()
        .find_map(|line| line.strip_prefix("  do now    "));
    let command = command.expect("a suggestion");
    let options = "--grace 2h --trigger manual --ttl 2m --timeout 1h --keep-output -- ";
    assert!(command.contains(options), "{command}");
    fs::write(&works, "").expect("a file");
    fleet
        .shell("sh -c \"$LINE\"")
        .env("LINE", command)
        .env("TZ", "UTC")
        .run()
        .code(0)
        .stdout(failed.text());
    fleet.dblock("status --check $K").code(0);
}

/// Starts a server on which a lease grows old when the clock jumps. In a lock file it does not.
fn server_with_a_false_clock() -> (FalseClock, Server) {
    let clock = FalseClock::new();
    let server = Server::start_under(&clock, "UTC");
    (clock, server)
}

#[test]
fn a_slow_run_is_judged_by_its_timeout_and_its_grace() {
    let (clock, server) = server_with_a_false_clock();
    let fleet = &Fleet::under(clock, TestStore::on(&server));
    // The long lease lets the clock jump.
    let line = |options| format!("{NIGHTLY} --ttl 30d {options}");
    assert!(fleet.at("01-04 02:00").runs(&line("--grace 6h")));
    let slow = running(
        fleet.at("01-05 02:00"),
        &line("--grace 6h --timeout 20d"),
        ENDLESS,
    );
    assert_eq!(fleet.at("01-05 05:00").alerts(), [""; 0]);
    stop(slow, SIGTERM);

    let slow = running(fleet, &line("--grace 6h"), ENDLESS);
    let printed = fleet.alerts();
    assert!(
        printed[0].starts_with("trouble warning RESTARTED"),
        "{printed:?}"
    );
    // At 08:05 the job is overdue, which `--max-held` does not excuse.
    for (time, words, level, level_with_limit) in [
        ("01-05 07:00", "trouble warning STUCK", 1, 0),
        ("01-05 08:05", "trouble critical STUCK", 2, 2),
    ] {
        fleet.at(time).dblock("status --check $K").code(level);
        fleet
            .dblock("status --check --max-held 1d $K")
            .code(level_with_limit);
        let printed = fleet.alerts();
        assert!(
            matches!(&printed[..], [one] if one.starts_with(words)),
            "{printed:?}"
        );
    }
    stop(slow, SIGTERM);
}

#[test]
fn only_a_lock_directly_inside_a_scheduled_job_is_excused_from_being_stuck() {
    let (clock, server) = server_with_a_false_clock();
    let fleet = Fleet::under(clock, TestStore::on(&server));
    // The long leases let the clock jump.
    let run = "dblock run --ttl 30d --pass-credentials --key";
    let scheduled = format!("{NIGHTLY} {run}");
    let cases = [
        ("excused", format!("{scheduled} excused"), false),
        ("timed", format!("{scheduled} timed --timeout 20m"), true),
        (
            "scheduled",
            format!("{scheduled} scheduled {NIGHTLY}"),
            true,
        ),
        ("deeper", format!("{scheduled} between {run} deeper"), true),
        ("left", format!("--leftovers leave {scheduled} left"), true),
        ("unjudged", format!("{run} unjudged"), true),
    ];

    let start_all = |time, seconds| {
        fleet.at(time);
        cases.each_ref().map(|(key, options, _)| {
            let job = "'unset LD_PRELOAD; echo $$; exec sleep $PAUSE'";
            let line = format!("{run} around-{key} {options} -- sh -c {job}");
            let mut started = fleet.shell(&line).env("PAUSE", seconds).start();
            started.lines(1);
            started
        })
    };
    for time in ["01-02 02:00", "01-03 02:00", "01-04 02:00"] {
        for started in start_all(time, "0") {
            started.wait().code(0);
        }
    }
    let runs = start_all("01-05 02:00", "600");

    fleet.at("01-05 04:00");
    for (key, _, is_stuck) in cases {
        let card = fleet.dblock(&format!("status {key}"));
        assert_eq!(card.text().contains("STUCK"), is_stuck, "{card:?}");
    }
    let enclosing = fleet.dblock("status around-excused");
    assert!(enclosing.text().contains("STUCK"), "{enclosing:?}");
    for run in runs {
        stop(run, SIGTERM);
    }
}

#[test]
fn a_long_job_is_not_stuck_because_a_frequent_one_shares_its_lock() {
    let (clock, server) = server_with_a_false_clock();
    let fleet = Fleet::under(clock, TestStore::on(&server));
    for (day, is_first_slow_day) in [("01-04", true), ("01-05", false)] {
        fleet.at(&format!("{day} 01:00"));
        for _ in 0..21 {
            assert!(fleet.runs(""));
        }
        let gate = fleet.store.file(day);
        let job = format!(
            "echo $$; until test -e {}; do sleep 0.1; done",
            gate.display()
        );
        let long = running(fleet.at(&format!("{day} 02:00")), "--ttl 30d", &job);
        let card = fleet.at(&format!("{day} 04:00")).dblock("status $K");
        assert_eq!(card.text().contains("STUCK"), is_first_slow_day, "{card:?}");
        fs::write(gate, "").expect("a file");
        long.wait().code(0);
        // dblock has measured the run by a clock that does not jump.
        fleet
            .store
            .query("UPDATE dblock_history SET held_ms = 7200000 ORDER BY token DESC LIMIT 1");
    }
}

#[test]
fn slow_runs_that_were_stopped_are_no_failures() {
    for store in [TestStore::embedded(), TestStore::on_server()] {
        let fleet = Fleet::on(store);
        let report = fleet.store.file("report");
        let options = format!("--report {}", report.display());
        for signal in [SIGTERM, SIGINT] {
            stop(
                running(
                    &fleet,
                    &options,
                    "trap 'exit 1' TERM INT; echo $$; sleep 600 & wait; :",
                ),
                signal,
            );
        }
        let printed = fleet.alerts();
        assert!(
            matches!(&printed[..], [one] if one.starts_with("trouble warning FAILING") && one.contains("2 runs were stopped")),
            "{printed:?}"
        );
        let report = fs::read_to_string(report).expect("a report");
        let report: serde_json::Value = serde_json::from_str(&report).expect("JSON");
        for run in [&fleet.dblock("history --json $K").json()[1], &report] {
            let fields =
                ["outcome", "status", "reason", "interrupted"].map(|name| run[name].to_string());
            assert_eq!(fields, ["\"exited\"", "1", "null", "true"]);
        }
    }
}

#[test]
fn slow_a_service_is_not_stuck_because_it_has_been_restarted() {
    let (clock, server) = server_with_a_false_clock();
    let fleet = Fleet::under(clock, TestStore::on(&server));
    let service = || {
        running(
            &fleet,
            "--ttl 30d",
            "trap 'exit 0' TERM; echo $$; sleep 600 & wait",
        )
    };
    fleet.at("01-04 10:00");
    for _ in 0..4 {
        stop(service(), SIGTERM);
    }
    let run = service();
    assert_eq!(fleet.at("01-05 10:00").alerts(), [""; 0]);
    stop(run, SIGTERM);
}

fn assert_runs_are_kept_without_details(store: TestStore, table: &str) {
    store.query(&format!("ALTER TABLE {table} DROP COLUMN details"));
    let fleet = Fleet::on(store);
    for _ in 0..2 {
        // A run under cron would need that column for its variables.
        let by_hand = fleet.shell("dblock run -k $K --timeout 1h -- sh -c 'exit 3'");
        by_hand.env("TERM", "dumb").run().code(3).quiet();
    }
    let card = fleet.dblock("status $K");
    assert!(card.text().contains(" && dblock run --key "), "{card:?}");
    assert!(fleet.runs("--every 1h --timeout 1h"));
    assert!(fleet.dblock("history --json $K").json()[2]["due"].is_string());
}

#[test]
fn tables_without_the_column_for_details_keep_the_rest_of_a_run() {
    assert_runs_are_kept_without_details(TestStore::on_server(), "dblock_history");
}

#[test]
fn tables_without_the_column_for_details_keep_the_rest_of_a_run_with_postgres() {
    assert_runs_are_kept_without_details(TestStore::postgres(), "dblock.history");
}

#[test]
fn a_job_that_outlasts_a_signal_is_killed_with_the_name_of_that_signal() {
    let fleet = Fleet::embedded();
    let run = running(
        &fleet,
        "--kill-after 100ms",
        "trap '' HUP; echo $$; exec sleep 600",
    );
    run.signal(SIGHUP);
    run.wait().signal(SIGKILL).one_line(&["after SIGHUP"]);
}

fn an_entry_without_at_most_once_does_not_restart_a_run_that_had_it(fleet: &Fleet) {
    let every = due_half_a_day_ago();
    let stale = format!("{every} --tries 2");
    let current = format!("{every} --at-most-once");
    stop(running(fleet, &current, ENDLESS), SIGTERM);

    let refused = fleet.cron(&stale, "echo ran").wait().code(75).stdout("");
    assert!(
        refused.stderr_text().contains("--at-most-once"),
        "{refused:?}"
    );
    assert!(fleet.runs(&format!("{stale} --trigger manual")));
}
