//! `dblock block` and `unblock` for a maintenance window.

use crate::support::fleet::{Fleet, NIGHTLY, on_every_fleet};
use crate::support::host_names::may_name_hosts;
use crate::support::redis::Redis;
use crate::support::store::TestStore;
use crate::support::wait;

on_every_fleet!(
    a_pattern_blocks_the_known_keys_and_shortens_no_block,
    a_pattern_unblocks_all_but_what_was_stopped_by_name,
    a_pattern_names_each_pause_that_it_replaces,
    cron_mails_a_block_with_an_end_once,
    wait_returns_when_the_job_has_ended_or_names_it,
    a_blocked_command_does_not_make_a_finished_job_run_again,
);

fn a_blocked_command_does_not_make_a_finished_job_run_again(fleet: &Fleet) {
    let runs = || fleet.runs("--every 1d");
    let other_command = || fleet.dblock("run --key $K true");
    assert!(runs());
    fleet.dblock("block $K --reason 'new disks'").code(0);
    other_command().code(75).one_line(&["new disks"]);
    fleet.dblock("unblock $K").code(0);
    assert!(!runs(), "the success still counts");

    other_command().code(0);
    assert!(!runs(), "and also after another command has run");
}

fn cron_mails_a_block_with_an_end_once(fleet: &Fleet) {
    fleet
        .dblock("block $K --for 1h --reason 'new disks'")
        .code(0);
    let hosts = [(); 3].map(|()| fleet.cron("--every 10s", "true"));
    let mail = hosts
        .map(|host| host.wait().code(75).stderr_text().to_owned())
        .concat();
    assert_eq!(mail.lines().count(), 1, "{mail}");
    assert!(mail.contains("new disks"), "{mail}");
}

fn a_pattern_blocks_the_known_keys_and_shortens_no_block(fleet: &Fleet) {
    let key = &fleet.key;
    let block = || fleet.dblock("block --match \"$K-*\" --for 1h --reason 'new disks'");
    let run = |name: &str| fleet.dblock(&format!("run --key $K{name} true"));
    block().code(77).one_line(&["no known key matches"]);

    for name in ["-a", "-b", ".other"] {
        fleet
            .dblock(&format!("run --every 1d --key $K{name} true"))
            .code(0);
    }
    fleet.dblock("block $K-b --reason broken").code(0);
    fleet.dblock("acquire --key $K-c --ttl 1h").code(0);
    block().code(0).says(&[
        "2 keys are blocked until",
        &format!("(left unchanged): {key}-b\n"),
        &format!("running jobs): {key}-c\n"),
    ]);
    run("-a").code(75).one_line(&["new disks"]);
    run("-b").code(75).one_line(&["broken"]);
    run(".other").code(0);

    let unblock = || fleet.dblock("unblock --match \"$K-*\"");
    let by_name = format!("'dblock unblock {key}-b'");
    unblock()
        .code(0)
        .says(&["2 keys are no longer blocked", "stays blocked", &by_name]);
    run("-b").code(75).one_line(&["broken"]);
    unblock().code(77).one_line(&["stays blocked"]);
    fleet.dblock("unblock $K-b").code(0);
    run("-b").code(0);
    unblock().code(77).one_line(&["no blocked key matches"]);
    run("-a").code(0);
}

fn a_pattern_unblocks_all_but_what_was_stopped_by_name(fleet: &Fleet) {
    let run = |name, options| fleet.dblock(&format!("run {options} --key $K-{name} true"));
    for name in ["before", "during", "timed", "other"] {
        run(name, "--every 1d").code(0);
    }

    fleet.dblock("block $K-before").code(0);
    fleet.dblock("block --match \"$K-*\"").code(0);
    fleet.dblock("block $K-during").code(0);
    fleet.dblock("block $K-timed --for 1h").code(0);
    fleet.dblock("unblock --match \"$K-*\"").code(0).says(&[
        "1 key is no longer blocked",
        "3 keys stay blocked",
        "-timed",
    ]);

    for (name, status) in [("before", 75), ("during", 75), ("timed", 75), ("other", 0)] {
        run(name, "").code(status);
    }
}

fn a_pattern_names_each_pause_that_it_replaces(fleet: &Fleet) {
    let run = |name, options| fleet.dblock(&format!("run {options} --key $K-{name} true"));
    for name in ["paused", "other"] {
        run(name, "--every 1d").code(0);
    }
    let block = |length| {
        let line = format!("block --match \"$K-*\" --for {length} --quiet");
        fleet.dblock(&line).code(0)
    };
    let pause = "block $K-paused --for 7d --reason 'no letters'";
    fleet.dblock(pause).code(0);

    block("1h").quiet();
    block("30d").one_line(&["-paused\" was paused by", "no letters", "by name again"]);
    block("31d").quiet();

    fleet.dblock(pause).code(0);
    fleet
        .dblock("unblock --match \"$K-*\"")
        .code(0)
        .says(&["-paused\" stays blocked"]);
    run("paused", "").code(75);
    run("other", "").code(0);
}

#[test]
fn a_key_and_a_pattern_exclude_each_other() {
    let fleet = Fleet::embedded();
    for command in ["block", "unblock"] {
        fleet.dblock(command).code(64);
        fleet.dblock(&format!("{command} k --match 'k*'")).code(64);
    }
}

fn wait_returns_when_the_job_has_ended_or_names_it(fleet: &Fleet) {
    let gate = fleet.store.gate();
    let mut job = fleet.cron("", &format!("echo $$; {}", gate.wait()));
    job.job();
    let in_vain = fleet.dblock("block $K --for 1h --wait 1s -q").code(75);
    in_vain.says(&[&fleet.key, "has been held", "the block stays"]);

    let block = fleet
        .shell("dblock block --match \"$K*\" --for 2h --wait 5m")
        .start();
    wait::until("the block", || {
        wait::check(block.facts().contains("still held"), block.facts())
    });
    block.assert_running();
    gate.open();
    block.wait().code(0);
    job.wait().code(0);
    fleet.cron("", "true").wait().code(75);
}

#[test]
fn wait_fails_if_the_block_ends_first_and_does_not_wait_for_its_own_job() {
    let fleet = Fleet::embedded();
    fleet.dblock("acquire --key $K --ttl 1h").code(0);
    fleet
        .dblock("block $K --for 1s --wait 5m")
        .code(75)
        .says(&["the block has ended"]);
    fleet
        .dblock("run --key deploy --pass-credentials -- dblock block deploy --for 1h --wait 5m")
        .code(0);
}

#[test]
fn a_block_names_the_runs_that_it_only_puts_off() {
    let fleet = Fleet::embedded();
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
    fleet.at("01-04 20:00");
    let put_off = fleet.dblock("block $K --for 8h").code(0);
    put_off.says(&["Tue 02:00", "only postponed", "--for 19h", "dblock resolve"]);
    fleet
        .dblock("block --match '*' --for 9h")
        .code(0)
        .says(&["Tue 02:00", "only postponed"]);
    for length in ["1h", "19h"] {
        fleet
            .dblock(&format!("block $K --for {length}"))
            .code(0)
            .one_line(&["is blocked until"]);
    }

    // Cron has not started the job, so no host is waiting.
    let too_late = fleet.at("01-05 03:00").dblock("block $K --for 10m");
    too_late.code(0).one_line(&["is blocked until"]);
}

#[test]
fn a_retired_key_is_blocked_but_not_listed() {
    let fleet = Fleet::embedded();
    for key in ["current", "old"] {
        let run = format!("run --key {key} {NIGHTLY} true");
        fleet.at("01-04 02:00").dblock(&run).code(0);
    }
    fleet.at("01-04 03:00").dblock("retire old").code(0);

    let block = fleet.dblock("block --match '*' --for 1h").code(0);
    block.one_line(&["1 key is blocked until", ": current"]);
    fleet.dblock("run --key old true").code(75);
}

fn assert_history_names_the_operators(fleet: &Fleet) {
    assert!(fleet.runs("--every 1d"));
    let metrics = || {
        let metrics = fleet.dblock("metrics $K").code(0);
        let of_runs = metrics
            .text()
            .lines()
            .filter(|line| line.starts_with("dblock_last_"));
        Vec::from_iter(of_runs.map(str::to_owned))
    };
    let before = metrics();
    assert!(
        before
            .concat()
            .contains("dblock_last_success_duration_seconds{"),
        "{before:?}"
    );
    for (host, command) in [
        ("a", "block $K --for 2h --reason disks"),
        ("b", "unblock $K"),
        ("c", "retire $K"),
    ] {
        fleet
            .shell_on(host, &format!("dblock {command}"))
            .run()
            .code(0);
    }
    let history = fleet.dblock("history $K").code(0);
    let rows = Vec::from_iter(history.text().lines().skip(2));
    for (row, words) in rows.iter().zip([
        ["@a", "blocked for 2h (disks)"],
        ["@b", "unblocked"],
        ["@c", "retired"],
    ]) {
        assert!(words.iter().all(|word| row.contains(word)), "{history:?}");
    }
    assert!(rows.len() >= 3, "{history:?}");
    assert_eq!(metrics(), before);
}

#[test]
fn the_history_says_who_has_blocked_unblocked_and_retired_a_key() {
    if !may_name_hosts() {
        return;
    }

    assert_history_names_the_operators(&Fleet::embedded());
    assert_history_names_the_operators(&Fleet::on_server());
}

#[test]
fn the_history_says_who_has_blocked_unblocked_and_retired_a_key_with_postgres() {
    if !may_name_hosts() {
        return;
    }

    assert_history_names_the_operators(&Fleet::postgres());
}

#[test]
fn a_script_finds_the_same_last_run_in_the_history_after_a_block() {
    for fleet in [Fleet::embedded(), Fleet::on_server()] {
        fleet.cron("", "exit 3").wait().code(3);
        fleet.cron("", "true").wait().code(0);
        let answers = || {
            let lines = ["", "$K", "--limit 1", "$K --limit 1", "--limit 2"];
            lines.map(|line| fleet.dblock(&format!("history --json {line}")).json())
        };
        let before = answers();
        assert_eq!(before[2][0]["status"], 0);
        fleet.dblock("block $K --for 1h").code(0);
        fleet.dblock("unblock $K").code(0);
        assert_eq!(answers(), before);
    }
}

#[test]
fn a_misspelt_key_stays_unknown_however_often_it_is_blocked() {
    let fleet = Fleet::embedded();
    for _ in 0..2 {
        fleet
            .dblock("block reprot")
            .code(0)
            .one_line(&["no job is known to use this key"]);
    }
}

#[test]
fn many_deployments_hide_neither_failures_nor_skips() {
    let fleet = Fleet::embedded();
    for _ in 0..2 {
        fleet.cron("", "exit 3").wait().code(3);
    }
    fleet.dblock("block $K").code(0);
    fleet.cron("", "true").wait().code(75);
    fleet.dblock("unblock $K").code(0);
    let metrics = || {
        let metrics = fleet.dblock("metrics $K").code(0);
        let lines = metrics.text().lines();
        let of_key = lines.filter(|line| line.contains(&fleet.key));
        Vec::from_iter(of_key.map(str::to_owned))
    };
    let before = metrics();
    for _ in 0..11 {
        fleet.dblock("block --match '*' --for 1h").code(0);
        fleet.dblock("unblock --match '*'").code(0);
    }
    assert_eq!(metrics(), before);
    let status = fleet.dblock("status --all").code(0);
    assert!(status.text().contains("FAILING"), "{status:?}");
    let history = fleet.dblock("history").code(0);
    let rows = history.text().lines();
    assert_eq!(rows.filter(|row| row.contains("unblocked")).count(), 12);
    for text in [status.text(), history.text()] {
        assert!(!text.contains("dblock-commands"), "{text}");
    }
}

#[test]
fn wait_fails_if_a_job_runs_under_the_same_name_with_a_checksum() {
    let store = TestStore::on_server();
    let block = |key: &str| store.dblock().args(["block", key, "--wait", "1m"]).run();
    let gate = store.gate();
    let scheduled = store.run("report-93ae").args(["--every", "1d"]);
    let running = scheduled.hold(&gate.wait());
    let unscheduled = store.run("deploy-beef").hold(&gate.wait());

    block("report")
        .code(77)
        .says(&["\"report-93ae\" is running"]);
    store.run("report").job("true").run().code(75);
    block("deploy").code(0);

    gate.open();
    running.wait().code(0);
    unscheduled.wait().code(0);
    block("report").code(0);
}

/// Blocks `backup`, which is idle and has no schedule, while `backup-3306` runs.
fn assert_wait_only_names_the_other_job(fleet: &Fleet, options: &str) {
    let gate = fleet.store.gate();
    let other = fleet.shell(&format!(
        "dblock run --key backup-3306 --every 1h {options} \"$@\""
    ));
    let running = other.arg("sh").hold(&gate.wait());

    let block = format!("block backup --for 2h --wait 30m {options}");
    fleet
        .dblock(&block)
        .code(0)
        .says(&["\"backup-3306\" is running"]);
    fleet.dblock(&format!("{block} --quiet")).code(0).quiet();

    gate.open();
    running.wait().code(0);
}

#[test]
fn wait_goes_on_beside_a_longer_key_with_redis() {
    let server = Redis::start(&[]);
    assert_wait_only_names_the_other_job(&Fleet::at_url(server.url(0)), "");
}

#[test]
fn wait_goes_on_beside_a_longer_key_if_the_history_is_off() {
    let fleet = Fleet::embedded();
    let config = fleet.store.file("config.toml");
    std::fs::write(&config, "history = false\n").expect("a file");
    assert_wait_only_names_the_other_job(&fleet, &format!("--config {}", config.display()));
}

#[test]
fn wait_goes_on_beside_a_longer_key_if_the_history_is_missing() {
    let fleet = Fleet::on_server();
    fleet.store.query("DROP TABLE dblock_history");
    assert_wait_only_names_the_other_job(&fleet, "");
}
