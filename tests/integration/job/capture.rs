//! `--keep-output` and `--output-on-failure`.

use std::fs;

use nix::sys::signal::Signal::SIGKILL;

use crate::support::pty::{CTRL_C, DASH, Terminal};
use crate::support::store::TestStore;
use crate::support::{on_one_store, on_sql_stores, wait};

on_sql_stores!(only_a_failure_leaves_its_last_lines);
on_one_store!(
    only_a_failure_is_printed,
    one_destination_keeps_the_order,
    large_output_arrives_whole_with_or_without_room,
    a_killed_dblock_loses_nothing,
    a_stuck_reader_delays_neither_the_kill_nor_the_history,
    a_daemon_can_go_on_writing,
    write_errors_are_not_hidden,
    the_job_keeps_the_keyboard,
    a_run_without_a_lease_of_its_own_ends_as_usual,
);

const HOLD: &str = "--output-on-failure";
const KEEP: &str = "--keep-output";

fn history(store: &TestStore) -> String {
    let output = store.dblock().args(["history", "k", "--json"]).run();
    output.code(0).text().to_owned()
}

fn await_file(store: &TestStore, name: &str, text: &str) {
    wait::until(name, || {
        let found = fs::read_to_string(store.file(name)).unwrap_or_default();
        wait::check(found == text, found)
    });
}

fn only_a_failure_leaves_its_last_lines(store: &TestStore) {
    for (option, status) in [(KEEP, 0), (KEEP, 1), ("--no-wait", 2), (KEEP, 3)] {
        let job = format!("printf '\\033[31mword-%s\\n' {status}; exit {status}");
        let run = store.run("k").args([option, "--success-exit=1"]).job(&job);
        run.run()
            .code(status)
            .quiet()
            .stdout(format!("\x1b[31mword-{status}\n"));
        let kept = history(store);
        assert_eq!(
            kept.contains(&format!("\"word-{status}")),
            status == 3,
            "{kept}"
        );
    }
}

fn only_a_failure_is_printed(store: &TestStore) {
    let run = |end: &str| {
        let job = format!("printf 'out-%s' 1; echo err >&2; {end}");
        store
            .run("k")
            .args([HOLD, "--success-exit=1"])
            .job(&job)
            .run()
    };
    run("exit 0").code(0).stdout("").quiet();
    run("exit 1").code(1).stdout("").quiet();
    assert_eq!(run("exit 2").code(2).stdout("out-1").stderr, "err\n");
    run("kill -9 $$").signal(SIGKILL).stdout("out-1");
    assert!(!history(store).contains("out-1"));
}

fn one_destination_keeps_the_order(store: &TestStore) {
    let job = "echo 1; echo 2 >/dev/stderr; echo 3 >/dev/stdout; echo 4 >&2; exit 3";
    for option in [HOLD, KEEP] {
        let line = format!("dblock run -k k {option} sh -c '{job}' 2>&1");
        store.shell(&line).run().code(3).stdout("1\n2\n3\n4\n");
    }
}

fn large_output_arrives_whole_with_or_without_room(store: &TestStore) {
    let directory = store.file("tmp");
    let all = (1..=200_000).fold(String::new(), |all, n| all + &n.to_string() + "\n");
    let run = |limit: &str, status: u8| {
        let run = format!("dblock run -k k {HOLD} sh -c 'seq 200000; exit {status}'");
        let shell = store.shell(&format!("(ulimit -f {limit}; {run}) | cat"));
        shell.env("TMPDIR", &directory).run()
    };
    run("unlimited", 0)
        .stdout(&all)
        .one_line(&["could not be buffered", "TMPDIR"]);
    fs::create_dir(&directory).expect("a directory");
    run("1500", 0).stdout(&all).one_line(&["File too large"]);
    run("unlimited", 0).stdout("").quiet();
    run("unlimited", 3).stdout(&all).quiet();
    fs::remove_dir(&directory).expect("nothing is left in it");
}

fn a_killed_dblock_loses_nothing(store: &TestStore) {
    let job = "echo words; echo >$READY; exec sleep 60";
    let run = store.shell(&format!("exec dblock run -k k {HOLD} sh -c '{job}' >$LOG"));
    let run = run
        .env("READY", store.file("ready"))
        .env("LOG", store.file("log"))
        .start();
    await_file(store, "ready", "\n");
    run.signal(SIGKILL);
    await_file(store, "log", "words\n");
    run.wait().signal(SIGKILL);
}

fn a_stuck_reader_delays_neither_the_kill_nor_the_history(store: &TestStore) {
    let gate = store.gate();
    let line = format!(
        "(dblock run -k k {KEEP} --timeout 2s yes again; echo $? >$END) | ({}; head -1)",
        gate.wait()
    );
    let run = store.shell(&line).env("END", store.file("end")).start();
    await_file(store, "end", "124\n");
    store.assert_free("k");
    assert!(history(store).matches("again").count() > 100);
    gate.open();
    run.wait().stdout("again\n");
}

fn a_daemon_can_go_on_writing(store: &TestStore) {
    for (option, printed) in [(KEEP, "late\n"), (HOLD, "")] {
        let gate = store.gate();
        let job = format!("({}; echo late && echo alive >>$END) &", gate.wait());
        let line = format!(
            "(dblock run -k k {option} --leftovers leave sh -c \"$JOB\"; echo $? >$END; \
             until grep -q alive $END; do sleep 0.1; done) | cat"
        );
        let run = store
            .shell(&line)
            .env("JOB", job)
            .env("END", store.file(option))
            .start();
        await_file(store, option, "0\n");
        gate.open();
        await_file(store, option, "0\nalive\n");
        run.wait().stdout(printed).quiet();
    }
}

fn write_errors_are_not_hidden(store: &TestStore) {
    let run = |rest: &str| store.shell(&format!("dblock run -k k {KEEP} {rest}")).run();
    run("yes | head -1").stdout("y\n");
    run("echo data >/dev/full")
        .code(70)
        .one_line(&["output was lost", "No space"]);
}

fn the_job_keeps_the_keyboard(store: &TestStore) {
    let mut terminal = Terminal::with(store, DASH);
    let job = "echo held-$?; echo ready-$? >/dev/tty; read a; echo got-$a >/dev/tty; read a";
    terminal.line(&format!("dblock run -k k {HOLD} sh -c '{job}'"));
    terminal.expect("ready-0");
    terminal.line("this");
    terminal.expect("got-this");
    terminal.key(CTRL_C);
    terminal.expect("held-0");
    terminal.prompt();
    assert_eq!(terminal.status(), 130);
}

fn a_run_without_a_lease_of_its_own_ends_as_usual(store: &TestStore) {
    let inner = format!("dblock run -k k {KEEP} --quiet");
    let job = format!("{inner} true; {inner} --reentrant echo $?");
    let run = store.run("k").args([KEEP, "--pass-credentials"]).job(&job);
    run.run().code(0).stdout("75\n").quiet();
}
