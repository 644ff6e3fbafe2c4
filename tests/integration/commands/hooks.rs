//! Hooks for a busy key, a lost lease, a failure and a success.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal::{SIGKILL, SIGTERM};

use crate::support::dblock::Dblock;
use crate::support::ports::free_port;
use crate::support::process::Process;
use crate::support::store::TestStore;
use crate::support::{assert_in_time, assert_promise, on_one_store, wait};

on_one_store!(
    busy_key_runs_the_hook,
    lost_lease_runs_the_hook,
    revoked_lease_runs_the_hook,
    failure_runs_the_hook,
    success_runs_the_hook,
);

/// Prints the variables that a hook must get, and those that it must not.
const PRINT_INPUT: &str = "cat; echo no output; env | grep ^DBLOCK_ | sort >&2; exit 9";

fn busy_key_runs_the_hook(store: &TestStore) {
    let acquire = ["acquire", "--key", "k", "--note", "a ticket", "--ttl", "1m"];
    store.dblock().args(acquire).run().code(0);
    let run = || store.run("k").args(["--on-busy", PRINT_INPUT]);
    for busy_exit in ["75", "0", "200"] {
        let run = run().args(["--quiet", "--busy-exit", busy_exit]);
        let output = run.job("echo no").run();
        let output = output.code(busy_exit.parse().expect("a number")).stdout("");
        let output = output.says(&[
            "no output\n",
            "DBLOCK_KEY=k\n",
            "DBLOCK_OUTCOME=busy\n",
            "DBLOCK_REASON=\"k\" has been held for ",
            "DBLOCK_HOLDER_NOTE=a ticket\n",
            "DBLOCK_HOLDER_HOST=",
            "DBLOCK_WAITED_MS=",
            "dblock: warning: the --on-busy command failed: it exited with 9\n",
        ]);
        assert!(!output.stderr.contains("DBLOCK_URL="), "{output:?}");
    }
    // A broken hook causes at most a message.
    for (command, status) in [("kill -9 $$", "SIGKILL"), ("/not/there", "127")] {
        let run = store.run("k").args(["--on-busy", command, "-q"]);
        run.job("echo no").run().code(75).says(&["warning", status]);
    }
    let run = store
        .run("k")
        .args(["--on-busy", ":", "--on-lost", "echo lost"]);
    run.job("echo no")
        .run()
        .code(75)
        .one_line(&["has been held for"]);
    // It does not run if the key was granted, or could not be requested.
    let free = store.run("free").args(["--on-busy", "echo hook >&2"]);
    free.job("exit 75").run().code(75).quiet();
    // Nested in the job that holds it.
    let script = "dblock run -k outer -q --on-busy 'echo hook: $DBLOCK_KEY >&2' -- true";
    let outer = store.run("outer").arg("--pass-credentials").job(script);
    outer.run().code(75).says(&["hook: outer\n"]);
}

fn lost_lease_runs_the_hook(store: &TestStore) {
    let run = store
        .run("k")
        .args(["--ttl", "3s", "--on-lost", PRINT_INPUT]);
    let mut run = run.job("echo $$; exec sleep 60").start();
    let job = run.job();
    let owner = store.row("k").owner;
    let token = store.row("k").token;
    store.steal("k");
    let output = run.wait().code(76).says(&[
        "DBLOCK_KEY=k\n",
        "DBLOCK_OUTCOME=lost\n",
        "DBLOCK_REASON=\"k\" was lost: the lease is now held by thief-host",
        &format!("DBLOCK_OWNER={owner}\n"),
        &format!("DBLOCK_TOKEN={token}\n"),
        "the --on-lost command failed: it exited with 9",
    ]);
    assert_promise!(!job.is_alive(), "the job is alive");
    assert!(!output.text().contains("no output"), "{output:?}");
}

fn revoked_lease_runs_the_hook(store: &TestStore) {
    let printed = "echo \"$DBLOCK_OUTCOME: $DBLOCK_REASON\" >&2; dblock status -k k";
    let run = store.run("k").args(["--ttl", "3s", "--pass-credentials"]);
    let run = run.args(["--on-lost", printed]).hold("exec sleep 60");
    let force = ["force-release", "k", "--yes", "--reason", "wrong branch"];
    store.dblock().args(force).run().code(0);
    // The lock has been released by then.
    let output = run.wait().code(76);
    output.says(&["revoked: \"k\" was revoked by ", "wrong branch", "k: free"]);
}

fn failure_runs_the_hook(store: &TestStore) {
    let hook = "echo \"$DBLOCK_KEY $DBLOCK_OUTCOME: $DBLOCK_REASON\" >&2; \
                dblock status \"$DBLOCK_KEY\"";
    let run = || {
        let run = store
            .run("k")
            .args(["--pass-credentials", "--on-failure", hook]);
        run.args(["--on-busy", "echo busy >&2", "--on-lost", "echo lost >&2"])
    };
    // The lock has been released by then.
    let free = " free\n";
    let failed = run().job("exit 3").run().code(3);
    failed.says(&[
        "k exited: the job under \"k\" failed: it exited with 3\n",
        free,
    ]);
    let killed = run().job("kill -9 $$").run().signal(SIGKILL);
    killed.says(&["k signaled: ", "SIGKILL", free]);
    let late = run().args(["--timeout", "100ms"]).job("sleep 60").run();
    late.code(124)
        .says(&["k timeout: ", "longer than 100ms", free]);
    let missing = run().args(["--", "no-such-command"]).run().code(127);
    missing.says(&["k not-started: command not found: no-such-command\n", free]);
    run().job("true").run().code(0).quiet();

    // Each outcome runs one hook.
    let lost = run().args(["--ttl", "3s"]).hold("exec sleep 60");
    store.steal("k");
    let lost = lost.wait().code(76);
    assert!(!lost.stderr_text().contains("k lost:"), "{lost:?}");
    lost.says(&["lost\n"]);
    let busy = run().job("true").run().code(75);
    assert!(!busy.stderr_text().contains("k busy:"), "{busy:?}");
    busy.says(&["busy\n"]);
}

#[test]
fn a_revoked_lease_is_a_failure_only_for_a_job_that_runs_once_and_has_no_other_hook() {
    let store = TestStore::embedded();
    let cases = [
        ("every", "--every 1d", "failure revoked"),
        ("once", "--once", "failure revoked"),
        ("once-per", "--once-per 1d", "failure revoked"),
        ("both", "--every 1d --on-lost 'echo hook: lost'", "lost"),
        ("plain", "", ""),
        ("ordered", "--order 1", ""),
    ];
    let runs = cases.map(|(key, options, hook)| {
        let line = format!(
            "exec dblock run --key {key} --ttl 3s {options} \
             --on-failure 'echo hook: failure $DBLOCK_OUTCOME' -- sh -c 'echo $$; exec sleep 60'"
        );
        let mut run = store.shell(&line).start();
        run.job();
        let force = ["force-release", key, "--yes"];
        (run, store.dblock().args(force).start(), hook)
    });

    for (run, force, hook) in runs {
        force.wait().code(0);
        let output = run.wait().code(76);
        let lines = output.stderr_text().lines();
        let hooks: String = lines
            .filter_map(|line| line.strip_prefix("hook: "))
            .collect();
        assert_eq!(hooks, hook, "{output:?}");
    }
}

fn success_runs_the_hook(store: &TestStore) {
    let hook = "echo \"$DBLOCK_OUTCOME: $DBLOCK_REASON\"; dblock status \"$DBLOCK_KEY\"; exit 9";
    let run = store.run("k").args(["--on-success", hook]);
    let output = run.arg("--pass-credentials").job("echo job").run();
    output.code(0).stdout("job\n").says(&[
        "exited: the job under \"k\" succeeded\n",
        // The lock has been released by then.
        " free\n",
        "warning: the --on-success command failed: it exited with 9\n",
    ]);
}

/// Returns a run whose `--on-success` adds a line to a file, and a function that counts those lines.
fn with_ping(store: &TestStore, key: &str) -> (Dblock, impl Fn() -> usize + use<>) {
    let file = store.file(&format!("pings-{key}"));
    let hook = format!("echo >>'{}'", file.display());
    let count = move || fs::read(&file).unwrap_or_default().len();
    (store.run(key).args(["--on-success", &hook]), count)
}

#[test]
fn only_the_run_that_succeeds_runs_the_success_hook() {
    let store = TestStore::embedded();
    for (key, options, status_if_skipped) in [
        ("every", "--every 1d", 0),
        ("once", "--once", 0),
        ("once-per", "--once-per 1d --busy-exit 0", 0),
        ("at-least", "--at-least 1h", 75),
    ] {
        for status in [0, status_if_skipped] {
            let (run, pings) = with_ping(&store, key);
            run.args(options.split(' ')).job("true").run().code(status);
            assert_eq!(pings(), 1, "{options}");
        }
    }
    for (key, options, job, status, expected) in [
        ("failed", "--ttl 1m", "exit 3", 3, 0),
        ("accepted", "--success-exit 3", "exit 3", 3, 1),
        (
            "late",
            "--timeout 100ms",
            "trap 'exit 0' TERM; sleep 60 & wait",
            124,
            0,
        ),
    ] {
        let (run, pings) = with_ping(&store, key);
        run.args(options.split(' ')).job(job).run().code(status);
        assert_eq!(pings(), expected, "{options}");
    }
}

#[test]
fn status_0_of_a_job_that_was_cut_short_does_not_run_the_success_hook() {
    let store = TestStore::embedded();
    let job = "trap 'exit 0' TERM; echo $$; sleep 60 & wait";
    for (key, options) in [("scheduled", ["--every", "1d"]), ("plain", ["--ttl", "1m"])] {
        let (run, pings) = with_ping(&store, key);
        let mut run = run.args(options).job(job).start();
        run.job();
        run.signal(SIGTERM);
        run.wait().code(0);
        assert_eq!(pings(), 0, "{key}");
    }

    let (run, pings) = with_ping(&store, "lost");
    let mut run = run.args(["--ttl", "3s"]).job(job).start();
    run.job();
    store.steal("lost");
    run.wait().code(76);
    assert_eq!(pings(), 0);
}

#[test]
fn a_signal_during_the_success_hook_does_not_change_the_result() {
    let store = TestStore::embedded();
    let file = store.file("begun");
    let hook = format!("touch '{}'; sleep 600", file.display());
    let run = || store.run("k").args(["--once", "--on-success", &hook]);
    let first = run().job("true").start();
    wait::until("the hook to run", || {
        wait::check(file.exists(), "no file".to_owned())
    });
    first.signal(SIGTERM);
    first
        .wait()
        .code(0)
        .one_line(&["--on-success", "a signal asked dblock to stop"]);
    run().job("exit 3").run().code(0);
}

#[test]
fn the_success_hook_is_also_a_setting() {
    let store = TestStore::embedded();
    let file = store.file("config.toml");
    let text = "[run]\non-success = 'echo all'\n[[key]]\nmatch = 'a'\non-success = 'echo own'\n";
    fs::write(&file, text).expect("a file");
    for (key, said) in [("a", "own\n"), ("b", "all\n")] {
        let run = store.run(key).env("DBLOCK_CONFIG", &file);
        assert_eq!(run.job("true").run().code(0).stderr_text(), said);
    }
}

#[test]
fn the_success_hook_has_no_effect_under_the_lease_of_an_enclosing_job() {
    let store = TestStore::embedded();
    let inner = "dblock run -k k --reentrant --on-success 'echo hook' -- true";
    let output = store.run("k").job(inner).run().code(0).stdout("");
    output.one_line(&["ignoring --on-success"]);
}

#[test]
fn unreachable_database_runs_the_hook() {
    let url = format!("mysql://user@127.0.0.1:{}/locks", free_port());
    let run = Dblock::unconfigured().args(["run", "--key", "k", "--url", &url]);
    let run = run.args(["--on-failure", "echo \"$DBLOCK_OUTCOME\" >&2"]);
    run.job("true").run().code(69).says(&["error\n"]);
}

/// Under cron, each line would be a mail from each host.
#[test]
fn quiet_is_silent_even_about_a_stuck_holder() {
    let store = TestStore::embedded();
    let run = || store.run("k").args(["--quiet", "--busy-exit", "0"]);
    for _ in 0..3 {
        run().job("true").run().code(0).quiet();
    }
    let gate = store.gate();
    let job = format!("echo $$; {}", gate.wait());
    let mut holder = store.run("k").job(&job).start();
    holder.job();
    let skip = || run().job("true").run().code(0);
    for _ in 0..3 {
        skip().quiet();
    }
    let earlier = "granted_at = granted_at - 90000, acquired_at = acquired_at - 90000";
    store.query(&format!("UPDATE dblock_lock SET {earlier}"));
    skip().quiet();
    // Without `--max-held`, the stuck holder would make the check CRITICAL.
    let check = "dblock status --check --max-held 1h --max-skips 3 k";
    store.shell(check).run().code(1);
    gate.open();
    holder.wait().code(0);
}

/// It is killed at its time limit.
#[test]
fn a_command_that_takes_too_long_is_killed_with_all_it_has_started() {
    let store = TestStore::embedded();
    let acquire = ["acquire", "--key", "k", "--ttl", "10m"];
    store.dblock().args(acquire).run().code(0);
    let file = store.file("pids");
    let hook = format!("sleep 600 & echo $! $$ > '{}'; wait", file.display());
    let pids = || {
        wait::until("the command to run", || {
            let text = fs::read_to_string(&file).unwrap_or_default();
            let pids: Vec<i32> = text.split_whitespace().flat_map(str::parse).collect();
            if pids.len() == 2 { Ok(pids) } else { Err(text) }
        })
    };
    let run = || store.run("k").args(["-q", "--on-busy", &hook]).job("true");
    let begun = run().start();
    let processes = pids();
    let output = begun.wait().code(75);
    let output = output.one_line(&["warning", "--on-busy", "longer than 10s"]);
    assert!(output.took >= Duration::from_secs(10), "{output:?}");
    let gone = |pids: &[i32]| {
        wait::until("its processes to be gone", || {
            let left = pids.iter().filter_map(|pid| Process::of(*pid));
            let left: Vec<_> = left.filter(|process| process.is_alive()).collect();
            wait::check(left.is_empty(), format!("{left:?}"))
        });
    };
    gone(&processes);

    // A signal that asks dblock to stop ends it at once.
    fs::remove_file(&file).expect("it was there");
    let begun = run().start();
    let processes = pids();
    begun.signal(SIGTERM);
    let output = begun.wait().code(75);
    assert_in_time!(output.took < Duration::from_secs(10), "{output:?}");
    output.one_line(&["warning", "--on-busy", "a signal asked dblock to stop"]);
    gone(&processes);
}
