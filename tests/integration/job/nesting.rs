//! Nested runs. A run never waits for its own enclosing lease, and with `--reentrant` it runs its
//! command under that lease.

use std::fs;

use nix::sys::signal::Signal::SIGTERM;

use crate::support::dblock::{Dblock, Output};
use crate::support::process::Process;
use crate::support::skip::skipped;
use crate::support::store::TestStore;
use crate::support::users::as_a_user;
use crate::support::{cleanup, on_one_store, on_sql_stores, wait};

on_sql_stores!(another_store_is_another_lock);
on_one_store!(
    a_nested_run_of_the_same_key_is_busy_at_once,
    a_nested_lock_by_hand_of_the_same_key_is_busy_at_once,
    reentrant_runs_the_command_under_the_lease_that_is_there,
    reentrant_without_a_run_around_it_acquires,
    another_key_nests_and_the_chain_goes_on,
    stale_lease_variables_are_ignored,
    copied_environment_does_not_prove_a_lease,
    slots_must_agree_and_buckets_nest,
    the_command_under_the_lease_is_stopped_with_the_job,
    the_default_ttl_is_half_of_the_enclosing_runs,
    a_run_that_is_over_does_not_change_the_default_ttl,
    timing_an_inner_run_releases_its_lock_before_the_outer_one_kills_it,
);

/// A run whose job may call dblock on the same store.
fn outer(store: &TestStore, key: &str, options: &[&str], script: &str) -> Dblock {
    let run = store.run(key).arg("--pass-credentials");
    run.args(options).job(script)
}

fn the_default_ttl_is_half_of_the_enclosing_runs(store: &TestStore) {
    for (number, (ttl, inner, seconds)) in [
        ("5m", "dblock run", 150),
        ("40s", "dblock run", 30),
        ("1h", "dblock run", 300),
        ("5m", "dblock run --ttl 4m", 240),
        ("5m", "dblock run --once", 150),
        ("5m", "dblock run --once --wait 2m", 60),
        ("5m", "dblock run --every 1d", 150),
        ("5m", "dblock run --every 10m", 50),
        ("5m", "dblock run -k mid --pass-credentials dblock run", 75),
        // Without this variable, the lease file cannot be found.
        ("5m", "env -u DBLOCK_HELD dblock run", 150),
    ]
    .into_iter()
    .enumerate()
    {
        let script = format!("exec {inner} -k inner-{number} -- printenv DBLOCK_TTL_MS");
        let output = outer(store, "k", &["--ttl", ttl], &script).run();
        assert_eq!(output.code(0).text(), format!("{seconds}000\n"), "{inner}");
    }
}

fn a_run_that_is_over_does_not_change_the_default_ttl(store: &TestStore) {
    let file = store.file("variables");
    let save = format!("export -p | grep ' DBLOCK_' >'{}'", file.display());
    outer(store, "k", &["--ttl", "2m"], &save).run().code(0);

    for (option, millis) in [("", "30000\n"), ("--once", "300000\n")] {
        let run = format!("dblock run -k later {option} -- printenv DBLOCK_TTL_MS");
        let script = format!(". '{}'; exec {run}", file.display());
        store.shell(&script).run().code(0).stdout(millis);
    }
}

fn timing_an_inner_run_releases_its_lock_before_the_outer_one_kills_it(store: &TestStore) {
    let stubborn = "exec dblock run -k inner -- sh -c 'trap \"\" TERM; echo $$; exec sleep 60'";
    let mut run = outer(store, "k", &["--ttl", "5m"], stubborn).start();
    run.job();

    run.signal(SIGTERM);
    run.wait().fails();
    store.assert_free("inner");
}

fn a_nested_run_of_the_same_key_is_busy_at_once(store: &TestStore) {
    let words = ["\"k\" is held by the enclosing job", "--reentrant"];
    for wait in ["--no-wait", "--wait", "--wait=1h"] {
        let script = format!("exec dblock run -k k {wait} -- echo no");
        let output = outer(store, "k", &[], &script).run();
        output.code(75).stdout("").one_line(&words);
    }
    let output = outer(
        store,
        "k",
        &[],
        "exec dblock run -k k -E 7 -w -q -- echo no",
    )
    .run();
    output.code(7).stdout("").quiet();
    // Also without credentials, when no store is configured.
    let output = store
        .run("k")
        .job("exec dblock run -k k -w -- echo no")
        .run();
    output.code(75).stdout("").one_line(&words);
    let report = store.file("report");
    let script = format!(
        "exec dblock run -k k --report '{}' -- echo no",
        report.display()
    );
    outer(store, "k", &["--note", "outer"], &script)
        .run()
        .code(75);
    let text = fs::read(&report).expect("a report");
    let report: serde_json::Value = serde_json::from_slice(&text).expect("JSON");
    assert_eq!(report["outcome"], "busy");
    assert_eq!(report["status"], 75);
    assert_eq!(report["holder"]["note"], "outer");
    store.assert_free("k");
}

fn a_nested_lock_by_hand_of_the_same_key_is_busy_at_once(store: &TestStore) {
    let words = ["\"k\" is held by the enclosing job"];
    for wait in ["--no-wait", "--wait", "--wait=1h"] {
        let script = format!("exec dblock acquire -k k {wait}");
        let output = outer(store, "k", &[], &script).run();
        output.code(75).stdout("").one_line(&words);
    }
    let script = "exec dblock acquire -k k -E 7 -w -q";
    let output = outer(store, "k", &[], script).run();
    output.code(7).stdout("").quiet();
    let script = "exec dblock acquire -k k -w --slots 2";
    let output = outer(store, "k", &["--slots", "3"], script).run();
    let words = ["--slots 3", "--slots 2", "must specify the same number"];
    output.code(78).stdout("").one_line(&words);
    // Another key, and another slot, are other locks.
    let script = "dblock acquire -k other && dblock acquire -k k --slots 3 --slot-by b";
    let options = ["--slots", "3", "--slot-by", "a"];
    let output = outer(store, "k", &options, script).run().code(0).quiet();
    assert_eq!(output.text().lines().count(), 2, "{}", output.text());
}

fn reentrant_runs_the_command_under_the_lease_that_is_there(store: &TestStore) {
    let script = "exec 3<&0; \
        dblock run -k k --reentrant --wait -- sh -c 'echo $DBLOCK_OWNER $DBLOCK_TOKEN; dblock check; echo $?; exit 9'; \
        echo $?; echo $DBLOCK_OWNER $DBLOCK_TOKEN; \
        dblock run -k k --reentrant -- no-such-command; echo $?; \
        dblock run -k k --reentrant -- /etc/passwd; echo $?; \
        dblock run -k k --reentrant -- sh -c 'kill -9 $$' 2>/dev/null; echo $?; \
        dblock check; echo $?";
    for pass in [&["--pass-credentials"][..], &[]] {
        let output = store.run("k").args(pass).job(script).run().code(0);
        let lines: Vec<&str> = output.text().lines().collect();
        assert_eq!(lines[0], lines[3], "the outer owner and token: {lines:?}");
        assert_eq!(lines[1..3], ["0", "9"], "{lines:?}");
        assert_eq!(lines[4..], ["127", "126", "137", "0"], "{lines:?}");
        let said: Vec<&str> = output.stderr.lines().collect();
        assert_eq!(said.len(), 2, "{said:?}");
        assert!(said[0].contains("not found: no-such-command") && said[1].contains("/etc/passwd"));
    }
    store.assert_free("k");
    // No second row, and no extra dblock process.
    let gate = store.gate();
    let script = format!(
        "dblock run -k k --reentrant -- sh -c 'echo $$; echo $PPID; {}' & echo $$ $!; wait",
        gate.wait()
    );
    let mut running = outer(store, "k", &[], &script).start();
    let mut lines = running.lines(3);
    lines.sort_by_key(|line| !line.contains(' '));
    let (shell, nested) = lines[0].split_once(' ').expect("two numbers");
    assert_eq!(
        lines[1..],
        [nested, shell],
        "the command took dblock's place"
    );
    store.row("k");
    gate.open();
    running.wait().code(0).quiet();
    store.assert_free("k");
    // Options that need a lease of their own are reported as ignored.
    let script = "exec dblock run -k k --reentrant --timeout 1m --report r -- true";
    let output = outer(store, "k", &[], script).run().code(0);
    output.one_line(&["warning: ignoring --timeout, --report"]);
}

fn reentrant_without_a_run_around_it_acquires(store: &TestStore) {
    let run = store.run("k").args([
        "--reentrant",
        "--",
        "sh",
        "-c",
        "dblock check && echo $DBLOCK_KEY",
    ]);
    run.run().code(0).stdout("k\n").quiet();
    store.assert_free("k");
}

fn another_key_nests_and_the_chain_goes_on(store: &TestStore) {
    let script = "dblock run --pass-credentials -k 'b %:c' -- sh -c '\
            dblock check && echo $DBLOCK_KEY; \
            dblock run -w -k a -- echo no; echo $?; \
            dblock run --pass-credentials -k a --reentrant -- sh -c \"\
                dblock check; echo \\$? \\$DBLOCK_KEY; \
                dblock run -w -k \\\"b %:c\\\" -- echo no; echo \\$?; \
                dblock run -k \\\"b %:c\\\" --reentrant -- printenv DBLOCK_KEY\"'; \
        echo $?; dblock check; echo $?";
    let output = outer(store, "a", &[], script).run().code(0);
    let expected = "b %:c\n75\n0 a\n75\nb %:c\n0\n0\n";
    let output = output.stdout(expected);
    assert_eq!(output.stderr.lines().count(), 2, "{}", output.stderr);
    store.assert_free("a");
    store.assert_free("b %:c");
}

fn another_store_is_another_lock(store: &TestStore) {
    let other = TestStore::embedded();
    let script = format!(
        "dblock run --url '{}' -k k --reentrant -- sh -c 'echo $DBLOCK_OWNER; dblock check; echo $?; \
         dblock run -w -k k -- echo no; echo $?'; echo $DBLOCK_OWNER",
        other.url()
    );
    let output = outer(store, "k", &[], &script).run().code(0);
    let lines: Vec<&str> = output.text().lines().collect();
    assert_eq!(lines.len(), 4, "{lines:?}");
    assert_ne!(lines[0], lines[3], "a lease of its own");
    assert_eq!(lines[1..3], ["0", "75"]);
    store.assert_free("k");
    other.assert_free("k");
    // Somebody else's lease there is not an enclosing one.
    let gate = other.gate();
    let running = other.run("k").hold(&gate.wait());
    for option in ["--reentrant", "--no-wait"] {
        let script = format!(
            "exec dblock run --url '{}' -k k {option} -- echo no",
            other.url()
        );
        let output = outer(store, "k", &[], &script).run().code(75).stdout("");
        let pid = running.pid();
        output.one_line(&["\"k\" has been held for ", &format!("(pid {pid}, ")]);
    }
    gate.open();
    running.wait().code(0).quiet();
}

/// Starts a run of `k`, and returns the value of its `DBLOCK_HELD`.
#[track_caller]
fn held_by_another(store: &TestStore, gate: &str) -> (crate::support::running::Running, String) {
    let mut holder = store
        .run("k")
        .hold(&format!("echo \"$DBLOCK_HELD\"; {gate}"));
    let held = holder.first_line_of_script();
    (holder, held)
}

fn stale_lease_variables_are_ignored(store: &TestStore) {
    let held = outer(store, "k", &[], "echo \"$DBLOCK_HELD\"")
        .run()
        .code(0)
        .text()
        .to_owned();
    let inside = |key: &str| store.run(key).env("DBLOCK_HELD", held.trim());
    // The run is over: the key is free, and then it is somebody else's.
    inside("k")
        .args(["--reentrant", "--"])
        .arg("true")
        .run()
        .code(0)
        .quiet();
    inside("k").args(["--", "true"]).run().code(0).quiet();
    let gate = store.gate();
    let running = store.run("k").hold(&gate.wait());
    for option in ["--reentrant", "--no-wait"] {
        let output = inside("k").args([option, "--", "true"]).run();
        output
            .code(75)
            .one_line(&["\"k\" has been held for ", "(pid "]);
    }
    gate.open();
    running.wait().code(0);

    // The lease is lost, and the job survives for its grace period.
    let script = "trap 'dblock run -k k --reentrant -- echo no; echo $?; exit' TERM; \
                  echo $$; until false; do sleep 0.05; done";
    let mut running = outer(store, "k", &["--ttl", "6s"], script).start();
    running.job();
    let thief = store.steal("k");
    running.wait().code(76).says(&["thief-host"]);
    assert_eq!(store.row("k"), thief);
}

fn copied_environment_does_not_prove_a_lease(store: &TestStore) {
    let gate = store.gate();
    let (running, held) = held_by_another(store, &gate.wait());
    // Not a descendant of that dblock, so nothing would stop this command with the job.
    let copy = store.run("k").env("DBLOCK_HELD", &held);
    copy.args(["--reentrant", "--", "echo", "no"])
        .run()
        .code(75)
        .stdout("")
        .one_line(&["cannot verify that job", "not a descendant of the dblock"]);
    let row = store.row("k");
    let copy = store
        .run("k")
        .env("DBLOCK_KEY", "k")
        .env("DBLOCK_OWNER", &row.owner);
    copy.args(["--reentrant", "--", "echo", "no"])
        .run()
        .code(75)
        .stdout("")
        .one_line(&["cannot verify that job", "the path of the lease file"]);
    gate.open();
    running.wait().code(0).quiet();
    store.assert_free("k");
    // A lease from `acquire` is not a run.
    let script = "o=$(dblock acquire -k k) && DBLOCK_KEY=k DBLOCK_OWNER=$o dblock run -k k --reentrant -- echo no";
    store
        .shell(script)
        .run()
        .code(75)
        .stdout("")
        .one_line(&["(dblock acquire, "]);
}

fn slots_must_agree_and_buckets_nest(store: &TestStore) {
    let script = "dblock run -k k --reentrant -- echo no; echo $?; \
                  dblock run -k k --slots 3 -- echo no; echo $?; \
                  dblock run -k k --slots 3 -w -- echo no; echo $?; \
                  dblock run -k k --slots 3 --reentrant -- sh -c 'echo $0 $DBLOCK_SLOT' $DBLOCK_SLOT";
    for pass in [&["--pass-credentials"][..], &[]] {
        let run = store.run("k").args(pass).args(["--slots", "3"]).job(script);
        let output = run.run().code(0);
        let lines: Vec<&str> = output.text().lines().collect();
        assert_eq!(lines[..3], ["78", "75", "75"]);
        let (around, under) = lines[3].split_once(' ').expect("two slots");
        assert_eq!(around, under);
        output.says(&[
            "\"k\" is held with --slots 3 by the enclosing job, but this command uses --slots 1",
        ]);
    }
    // Each bucket is a separate lock.
    let bucket = |value: &str| dblock::internal::lock::slot_of(value, 2);
    let mut values = ["b", "c", "d", "e"].into_iter();
    let other = values.find(|value| bucket(value) != bucket("a"));
    let other = other.expect("a value of the other bucket");
    let script = format!(
        "dblock run -k k --slots 2 --slot-by {other} --reentrant -- printenv DBLOCK_SLOT; \
         dblock run -k k --slots 2 --slot-by a --reentrant -- printenv DBLOCK_SLOT; \
         dblock run -k k --slots 2 --slot-by a -w -- echo no; echo $?"
    );
    let slots = ["--slots", "2", "--slot-by", "a"];
    let output = outer(store, "k", &slots, &script).run().code(0);
    output.stdout(format!("{}\n{}\n75\n", bucket(other), bucket("a")));
    store.assert_free("k");
}

fn the_command_under_the_lease_is_stopped_with_the_job(store: &TestStore) {
    let script = "dblock run -k k --reentrant -- sh -c 'trap \"\" TERM; echo $$; sleep 60 & echo $!; wait; wait'; :";
    let mut running = outer(store, "k", &["--ttl", "3s"], script).start();
    let tree: Vec<Process> = running.processes(2);
    store.steal("k");
    running.wait().code(76);
    assert!(tree.iter().all(|process| !process.is_alive()));

    store.delete("k");
    let script = "dblock run -k k --reentrant -- sh -c 'echo $$; exec sleep 60'; echo $?; exit 3";
    let mut running = outer(store, "k", &["--ttl", "30s"], script).start();
    let nested = running.job();
    nested.signal(SIGTERM);
    running.wait().code(3);
    wait::until("the row to go", || {
        let rows = store.rows("k");
        wait::check(rows.is_empty(), format!("{rows:?}"))
    });
}

#[test]
fn rejects_unreadable_input() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let (running, held) = held_by_another(&store, &gate.wait());
    match as_a_user(&store) {
        Err(why) => skipped(&why),
        Ok(call) => {
            let call = call.args([
                "dblock",
                "run",
                "-k",
                "k",
                "--reentrant",
                "-w",
                "--",
                "true",
            ]);
            let output = call.env("DBLOCK_HELD", &held).run();
            output
                .code(75)
                .one_line(&["cannot verify that job", "Permission denied"]);
        }
    }
    gate.open();
    running.wait().code(0).quiet();
}

/// Lists of enclosing leases that are too long for one message to the guard.
#[test]
fn jobs_that_are_nested_too_deep_are_refused() {
    let store = TestStore::embedded();
    let word = format!("k:{}", crate::support::store::THIEF);
    let many = vec![word; 400].join(" ");
    let run = store.run("k").env("DBLOCK_HELD", many);
    run.args(["--", "true"])
        .run()
        .code(78)
        .one_line(&["nested too deep"]);
    store.assert_free("k");
}

#[test]
fn thirty_nested_runs() {
    let store = TestStore::embedded();
    let script = "[ $0 -eq 0 ] && exec dblock run -k 'key 30' --reentrant -- printenv DBLOCK_KEY; \
                  exec dblock run --pass-credentials -k \"key $0\" -- sh -c \"$1\" $(($0 - 1)) \"$1\"";
    let output = store.shell("sh -c \"$0\" 30 \"$0\"").arg(script).run_long();
    output.code(0).stdout("key 30\n").quiet();
}

/// Runs a script whose configuration file names one lock file, and whose `DBLOCK_URL` names another.
fn with_two_stores(script: &str) -> Output {
    let files = cleanup::directory();
    let set_up = r#"echo "url = 'sqlite:$PWD/host.db'" > config; cp config own
        export DBLOCK_CONFIG=$PWD/config DBLOCK_URL=sqlite:$PWD/team.db"#;
    Dblock::shell(&format!("{set_up}\n{script}"))
        .cwd(files.path())
        .run()
}

#[test]
fn a_nested_run_does_not_fall_back_on_a_different_store() {
    for line in [
        "dblock run -k a -- dblock run -k b -- echo ran",
        "dblock run -k a -- dblock run -k a --reentrant -- echo ran",
        "dblock run -k a -- dblock acquire -k b",
        "dblock run -k a -- dblock run --config config -k b -- echo ran",
        "dblock run -k a --url sqlite:$PWD/host.db -- dblock run -k b -- echo ran",
        "dblock run -k a -- dblock run -k b --url sqlite:$PWD/team.db -- dblock run -k c echo ran",
    ] {
        let refused = with_two_stores(line).code(78).stdout("");
        refused.one_line(&["DBLOCK_URL", "host.db", "--pass-credentials", "--url"]);
    }

    let in_hook = with_two_stores("dblock run -k a --on-success 'dblock run -k b true' -- true");
    in_hook.code(0).says(&["does not inherit DBLOCK_URL"]);
    let doctor = with_two_stores("dblock doctor --json").code(0);
    assert!(
        doctor
            .text()
            .contains("DBLOCK_URL overrides a different store")
    );
}

#[test]
fn a_nested_run_works_in_the_same_store_or_in_one_that_it_names() {
    for line in [
        "dblock run -k a --pass-credentials -- dblock run -k b -- echo ran",
        "dblock run -k a -- dblock run -k b --url sqlite:$PWD/host.db -- echo ran",
        "dblock run -k a -- env DBLOCK_URL=sqlite:$PWD/host.db dblock run -k b -- echo ran",
        "dblock run -k a -- dblock run -k b --config own -- echo ran",
        "unset DBLOCK_URL; dblock run -k a --url sqlite:$PWD/team.db -- dblock run -k b echo ran",
        "ln -s . link; DBLOCK_URL=sqlite:$PWD/link/host.db dblock run -k a dblock run -k b echo ran",
    ] {
        with_two_stores(line).code(0).stdout("ran\n").quiet();
    }
}
