//! A host that skips a scheduled job does not carry on as if it had run it.

use std::fs;
use std::os::unix::fs::symlink;

use crate::support::dblock::Output;
use crate::support::fleet::{Fleet, NIGHTLY};
use crate::support::skip::skipped;

/// Starts a line as cron does. `RUN` stands for dblock and its options.
fn start(fleet: &Fleet<'_>, host: &str, line: &str) -> Output {
    let line = line.replace("RUN", &format!("dblock run --key $K {NIGHTLY} --"));
    // Some shells replace themselves with a line's only command.
    fleet
        .shell("sh -c \"$LINE; exit\"")
        .env("XDG_STATE_HOME", fleet.store.file(host))
        .env("LINE", line)
        .cwd(&fleet.store.file(""))
        .run()
}

#[test]
fn the_command_after_and_runs_only_where_the_job_has_run() {
    let fleet = Fleet::embedded();
    let line = "RUN echo upload && echo remove";
    for day in ["01-05", "01-06"] {
        fleet.at(&format!("{day} 02:00"));
        let winner = start(&fleet, "web-1", line);
        winner.code(0).quiet().stdout("upload\nremove\n");

        let loser = start(&fleet, "web-2", line).code(75).stdout("");
        loser.one_line(&["the command after && does not run", "sh -c"]);
        start(&fleet, "web-2", line).code(75).quiet().stdout("");
    }

    fleet.at("01-07 02:00");
    let advised = "RUN sh -c 'echo upload && echo remove'";
    let winner = start(&fleet, "web-1", advised);
    winner.code(0).quiet().stdout("upload\nremove\n");
    start(&fleet, "web-2", advised).code(0).quiet().stdout("");
}

#[test]
fn an_emptied_file_is_reported_once_a_day() {
    let fleet = Fleet::embedded();
    let line = "RUN echo rows >dump.sql";
    fleet.at("01-05 02:00");
    start(&fleet, "web-1", line).code(0).quiet();
    start(&fleet, "web-2", line)
        .code(0)
        .one_line(&["has emptied dump.sql"]);
    start(&fleet, "web-2", line).code(0).quiet();

    fleet.at("01-06 02:00");
    for host in ["web-1", "web-2"] {
        let advised = "RUN sh -c 'echo rows >dump.sql'";
        start(&fleet, host, advised).code(0).quiet();
    }
    let dump = fs::read_to_string(fleet.store.file("dump.sql")).expect("the dump");
    assert_eq!(dump, "rows\n");
}

#[test]
fn the_line_is_found_behind_a_launcher() {
    let fleet = Fleet::embedded();
    fleet.at("01-05 02:00");
    start(&fleet, "web-1", "RUN true").code(0);
    for command in [
        "timeout 1h RUN true",
        "flock lock timeout 1h RUN true",
        "flock lock -c \"RUN true\"",
    ] {
        let line = format!("{command} && echo remove");
        start(&fleet, "web-2", &line).code(75).stdout("");
        start(&fleet, "web-2", command).code(0).quiet();
    }
}

#[test]
fn a_ping_is_left_out_without_a_warning() {
    let fleet = Fleet::embedded();
    fleet.at("01-05 02:00");
    start(&fleet, "web-1", "RUN true").code(0);
    start(&fleet, "web-2", "RUN true && ./curl ping")
        .code(75)
        .quiet();
}

#[test]
fn a_pipe_into_a_working_step_is_reported() {
    let fleet = Fleet::embedded();
    let line = "RUN echo rows | sort";
    fleet.at("01-05 02:00");
    start(&fleet, "web-1", line).code(0).quiet();
    start(&fleet, "web-2", line)
        .code(0)
        .one_line(&["has started sort with empty input"]);
}

#[test]
fn under_systemd_cron_only_a_ping_follows_a_skip() {
    const START: &str = "mount -t tmpfs tmpfs /run && file=/run/systemd/generator/cron-me-me-0.sh \
        && install -D line $file && exec /bin/sh $file";

    let fleet = Fleet::embedded();
    if !fleet
        .shell("unshare -rm true")
        .run()
        .exit_status()
        .success()
    {
        return skipped("cannot create a mount namespace");
    }
    fleet.at("01-05 02:00");
    start(&fleet, "web-1", "RUN true").code(0);
    symlink("/bin/echo", fleet.store.file("curl")).expect("a link");

    let run = format!("dblock run --key $K {NIGHTLY} -- true");
    let skip = |line: String| {
        fs::write(fleet.store.file("line"), line + "\n").expect("a file");
        fleet
            .shell("unshare -rm sh -c \"$START\"")
            .env("XDG_STATE_HOME", fleet.store.file("web-2"))
            .env("START", START)
            .cwd(&fleet.store.file(""))
            .run()
    };
    skip(format!("{run} && ./curl ping"))
        .code(0)
        .quiet()
        .stdout("ping\n");
    skip(format!("timeout 1h {run} && echo remove"))
        .code(75)
        .stdout("")
        .one_line(&["the command after && does not run"]);
    skip(format!("{run} && dblock run --key next -- ./curl ping"))
        .code(75)
        .stdout("");
}

#[test]
fn other_skips_are_silent_and_exit_with_0() {
    let fleet = Fleet::embedded();
    fleet.at("01-05 02:00");
    start(&fleet, "web-1", "RUN true").code(0);
    for line in [
        "RUN true",
        "RUN true >>log",
        "RUN true >/dev/null",
        "LOG=/dev/null; RUN true >$LOG",
        "RUN true >log 2>&1 && true || false",
    ] {
        start(&fleet, "web-2", line).code(0).quiet();
    }
    assert_eq!(fs::read(fleet.store.file("log")).expect("the log"), b"");

    let once = "dblock run --key setup --once -q -- true && echo next";
    for host in ["web-1", "web-2"] {
        start(&fleet, host, once).code(0).stdout("next\n");
    }
}
