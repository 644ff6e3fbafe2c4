//! `dblock block -- COMMAND`. The unit tests of its plan and the fleet simulation cover what takes minutes.

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use crate::support::dblock::Dblock;
use crate::support::ports::free_port;
use crate::support::process::Process;
use crate::support::pty::{BASH, CTRL_C, CTRL_Z, Terminal};
use crate::support::running::Running;
use crate::support::store::TestStore;
use crate::support::wait;

/// Returns a store with the scheduled jobs `report` and `sync`.
fn with_jobs<'a>(store: TestStore<'a>) -> TestStore<'a> {
    let jobs = "for key in report sync; do dblock run --every 1d --key $key true || exit; done";
    store.shell(jobs).run().code(0);
    store
}

fn deploy(store: &TestStore<'_>, wait: &str) -> Dblock {
    store
        .dblock()
        .args(["block", "--match", "*", "--wait", wait])
}

fn blocked_keys(store: &TestStore<'_>) -> String {
    let rows = store.dblock().args(["status", "--json"]).run().json();
    let rows = rows.as_array().expect("an array").iter();
    let blocks = rows.filter(|row| row["kind"] == "block");
    Vec::from_iter(blocks.filter_map(|row| row["key"].as_str())).join(" ")
}

#[track_caller]
fn await_text(running: &Running, text: &str) {
    wait::until(text, || {
        wait::check(running.facts().contains(text), running.facts())
    });
}

#[track_caller]
fn await_end(process: Process) {
    wait::until("the process to end", || {
        wait::check(!process.is_alive(), format!("{process:?}"))
    });
}

#[test]
fn the_command_runs_after_the_jobs_and_they_resume_however_it_ends() {
    let store = with_jobs(TestStore::on_server());
    let gate = store.gate();
    let report = store.run("report").hold(&gate.wait());

    let steps = "dblock status report --json | grep -q '\"held\"' && exit 9
        env -u DBLOCK_PAUSES dblock run --key sync true; echo $?; exit 3";
    let deployment = deploy(&store, "1h").job(steps).start();
    await_text(&deployment, "waiting: \"report\" has been held");
    gate.open();
    report.wait().code(0);
    deployment
        .wait()
        .code(3)
        .stdout("75\n")
        .says(&["until a command ends"]);
    assert_eq!(blocked_keys(&store), "");

    let missing = deploy(&store, "1h").args(["--", "./missing"]).run();
    missing
        .code(127)
        .says(&["./missing", "2 keys are no longer paused"]);
}

#[test]
fn a_wait_that_runs_out_or_is_cancelled_runs_nothing_and_leaves_no_pause() {
    let store = with_jobs(TestStore::embedded());
    let _report = store.run("report").hold("exec sleep 600");

    let late = deploy(&store, "100ms").job("echo ran").run();
    late.code(75)
        .stdout("")
        .says(&["did not run the command", "\"report\""]);
    assert_eq!(blocked_keys(&store), "");

    let cancelled = deploy(&store, "1h").job("echo ran").start();
    await_text(&cancelled, "waiting: ");
    cancelled.signal(SIGTERM);
    cancelled.wait().signal(SIGTERM).stdout("");
    assert_eq!(blocked_keys(&store), "");
}

#[test]
fn a_star_selects_only_scheduled_jobs_and_nothing_waits_for_itself() {
    let store = TestStore::embedded();
    deploy(&store, "1s")
        .job("exit 3")
        .run()
        .code(3)
        .one_line(&["no job to pause"]);

    let store = with_jobs(store);
    store
        .shell("dblock run --key migrate true && dblock run --key import true")
        .run()
        .code(0);
    let _worker = store.run("worker").arg("--service").hold("exec sleep 600");
    wait::until("the service's record", || {
        wait::check(store.rows("worker").len() > 1, String::new())
    });

    let steps =
        "for key in migrate import sync; do dblock run --key $key --wait -- true; echo $?; done
        dblock acquire --key sync --wait; echo $?
        dblock block sync --wait 1h -- true; echo $?";
    let outer = store.run("deploy").args([
        "--pass-credentials",
        "--",
        "dblock",
        "block",
        "--wait",
        "1h",
    ]);
    let patterns = ["*", "imp*", "worker", "deploy"].map(|it| format!("--match={it}"));
    outer
        .args(patterns)
        .job(steps)
        .run()
        .code(0)
        .stdout("0\n75\n75\n75\n0\n")
        .says(&[
            "4 keys are paused until the command ends",
            "\"sync\" is paused by the enclosing 'dblock block'",
        ]);
}

#[test]
fn an_operators_blocks_outlast_the_command_however_short_they_are() {
    let store = with_jobs(TestStore::embedded());
    store.shell("dblock block report --for 1h").run().code(0);
    deploy(&store, "1h")
        .job("dblock block --match sync --for 4m")
        .run()
        .code(0);
    assert_eq!(blocked_keys(&store), "report sync");

    let store = with_jobs(TestStore::embedded());
    let unblocked =
        deploy(&store, "1h").job("dblock unblock --match '*' && dblock run --key sync true");
    unblocked.run().code(0);
}

#[test]
fn a_second_command_waits_for_the_pause_of_the_first_on_postgres() {
    let store = with_jobs(TestStore::postgres());
    let gate = store.gate();
    let first = deploy(&store, "1h").hold(&gate.wait());
    let second = deploy(&store, "1h")
        .job("dblock run --key sync true")
        .start();
    await_text(&second, "has been paused");

    gate.open();
    first.wait().code(0);
    second.wait().code(75).says(&["paused by the enclosing"]);
    assert_eq!(blocked_keys(&store), "");
}

#[test]
fn the_pause_ends_after_its_length_and_the_command_goes_on() {
    let store = with_jobs(TestStore::embedded());
    let steps = "env -u DBLOCK_PAUSES dblock run --key sync --wait -- true";
    let deployment = deploy(&store, "1h").args(["--for", "1s"]).job(steps);
    deployment.run().code(0).says(&["raise --for"]);
}

#[test]
fn leftovers_are_awaited_only_after_a_signal_and_killed_only_with_dblock() {
    let store = with_jobs(TestStore::embedded());
    let left = deploy(&store, "1h")
        .job("sleep 600 >/dev/null 2>&1 & echo $!")
        .run();
    let server = Process::printed(left.code(0).text().trim());
    assert!(server.is_alive());
    server.destroy();

    let gate = store.gate();
    let rollback = format!("(trap '' TERM; echo $$; {}) & wait", gate.wait());
    let mut cancelled = deploy(&store, "1h").job(&rollback).start();
    cancelled.job();
    cancelled.signal(SIGTERM);
    await_text(&cancelled, "remaining processes");
    assert_eq!(blocked_keys(&store), "report sync");
    gate.open();
    cancelled.wait().signal(SIGTERM);
    assert_eq!(blocked_keys(&store), "");

    let mut killed = deploy(&store, "1h")
        .job("setsid sleep 600 & echo $!; wait")
        .start();
    let detached = killed.job();
    killed.signal(SIGKILL);
    killed.wait().signal(SIGKILL);
    await_end(detached);
}

#[test]
fn the_store_is_needed_only_to_start_the_command() {
    let store = with_jobs(TestStore::on_one_server());
    let closed = store.database().url_at(free_port());
    let without_store = deploy(&store, "1h").env("DBLOCK_URL", closed);
    without_store.job("echo ran").run().code(69).stdout("");

    let (gate, (url, proxy)) = (store.gate(), store.proxy());
    let deployment = deploy(&store, "1h")
        .args(["--connect-timeout", "2s"])
        .env("DBLOCK_URL", url);
    let deployment = deployment.hold(&format!("{}; exit 3", gate.wait()));
    drop(proxy);
    gate.open();
    deployment.wait().code(3).says(&["cannot end the pause"]);
}

#[test]
fn a_lease_that_a_kill_leaves_behind_is_not_shown() {
    let store = with_jobs(TestStore::embedded());
    let key = "dblock-doctor-00000000-0000-0000-0000-000000000000";
    store.dblock().args(["acquire", "--key", key]).run().code(0);
    let refused = deploy(&store, "100ms").job("true").run();
    refused
        .code(75)
        .says(&["another 'dblock block' is pausing jobs"]);

    store.expire(key);
    let status = store
        .shell("dblock status --all && dblock status --check")
        .run()
        .code(0);
    assert!(!status.text().contains("dblock-"), "{status:?}");
    deploy(&store, "1h").job("true").run().code(0);
}

#[test]
fn a_command_needs_a_wait_and_one_word_after_the_dashes_is_still_a_key() {
    let store = TestStore::embedded();
    let block = |line: &str| store.shell(&format!("dblock block {line}")).run();
    block("--match '*' -- true").code(64).says(&["--wait"]);
    block("--wait 1s -- echo ran").code(64).stdout("");
    block("k -- true").code(64).says(&["--wait"]);
    block("k true --wait 1s").code(64);
    block("-- ''").code(64).says(&["must not be empty"]);

    block("-- -k").code(0);
    block("--for 1h --wait 1s -- true").code(0);
    assert_eq!(blocked_keys(&store), "-k true");
}

#[test]
fn the_command_shares_the_terminal_like_a_job() {
    let store = with_jobs(TestStore::embedded());
    let script = store.file("deploy");
    let steps = "echo \"job:$$:\"; read x; echo \"got:$x\"; read x";
    std::fs::write(&script, steps).expect("a file");

    let mut terminal = Terminal::with(&store, BASH);
    terminal.line(&format!(
        "dblock block --match '*' --wait 1h -- sh {}",
        script.display()
    ));
    terminal.expect("job:");
    let job = Process::printed(&terminal.expect(":"));
    terminal.wait_for_foreground(job);

    terminal.key(CTRL_Z);
    terminal.prompt();
    job.wait_until_stopped();
    terminal.line("fg");
    terminal.wait_for_foreground(job);
    terminal.line("yes");
    terminal.expect("got:yes");

    terminal.key(CTRL_C);
    terminal.prompt();
    assert_eq!(terminal.status(), 130);
    assert_eq!(blocked_keys(&store), "");
    terminal.exit();
}
