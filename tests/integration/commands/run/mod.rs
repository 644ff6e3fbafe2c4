//! `dblock run`: what the job sees, and what everybody else sees meanwhile.

mod hidden_failures;
mod loops;
mod pipelines;
mod scripts_of_several_lines;
mod skips;
mod wrapped_scripts;

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt as _;
use std::time::Duration;

use nix::unistd::{Uid, User, gethostname};

use crate::support::dblock::{Dblock, Output};
use crate::support::process::Process;
use crate::support::proxy::Proxy;
use crate::support::store::TestStore;
use crate::support::{assert_promise, on_one_store, on_sql_stores, wait};

on_sql_stores!(
    the_job_has_no_descriptor_of_dblocks,
    the_row_is_there_as_long_as_the_job,
    the_lease_is_renewed,
    tokens_rise,
    a_busy_key_names_its_holder,
    waiting_ends_with_the_lock,
    waiting_ends_with_its_limit,
);
on_one_store!(
    arguments_arrive_byte_for_byte,
    arguments_after_the_dashes_go_to_the_job,
    a_key_that_looks_like_an_option,
    non_utf8_arguments_reach_the_job,
    standard_input_goes_to_the_job,
    a_surrounding_loop_keeps_its_lines,
    works_with_closed_standard_input,
    sigpipe_is_as_without_dblock,
    the_job_sees_its_lease,
    the_job_sees_the_environment_else_unchanged,
    the_job_sees_directory_umask_and_limits_unchanged,
    the_job_sees_mask_and_ignored_signals_unchanged,
    the_job_has_its_own_process_group,
    busy_and_a_failed_job_differ,
    the_status_for_busy_can_be_chosen,
    a_timeout_is_124,
    verbose_says_what_happens,
    a_process_left_in_the_group_keeps_the_lock,
    report_of_an_exit,
    report_of_lost_output,
    report_of_a_signal,
    a_note_is_shown,
    report_of_a_busy_key,
);

fn arguments_arrive_byte_for_byte(store: &TestStore) {
    let words = [
        "a b", "", "$HOME", "*", "x\ny", ";id", "it's", "\\", "\"", "-", "--", "-k",
    ];
    let expected: String = words.iter().map(|word| format!("<{word}>\n")).collect();
    let run = store.run("k").args(["--", "printf", "<%s>\\n"]).args(words);
    run.run().code(0).stdout(expected).quiet();
    store.assert_free("k");
}

fn arguments_after_the_dashes_go_to_the_job(store: &TestStore) {
    let help = Dblock::program("cat").arg("--help").run().code(0);
    store
        .run("k")
        .args(["--", "cat", "--help"])
        .run()
        .code(0)
        .stdout(&help.stdout)
        .quiet();

    let words = ["--", "printf", "%s\\n", "--", "--key", "other"];
    store
        .run("k")
        .args(words)
        .run()
        .code(0)
        .stdout("--\n--key\nother\n")
        .quiet();

    let grep = store
        .run("k")
        .args(["--", "grep", "-v", "x"])
        .stdin("x\ny\n");
    grep.run().code(0).stdout("y\n").quiet();

    // Even without `--`, dblock's options end at the command.
    store
        .run("k")
        .args(["sh", "-c", "echo \"$1\"", "sh", "--version"])
        .run()
        .code(0)
        .stdout("--version\n")
        .quiet();
    store
        .run("k")
        .args(["echo", "-n", "--", "a"])
        .run()
        .code(0)
        .stdout("-- a")
        .quiet();
}

fn a_key_that_looks_like_an_option(store: &TestStore) {
    for key in ["-x", "--", "--version", "-"] {
        let run = store.dblock().arg("run").arg(format!("--key={key}"));
        run.job("echo \"$DBLOCK_KEY\"")
            .run()
            .code(0)
            .stdout(format!("{key}\n"))
            .quiet();
    }
}

fn non_utf8_arguments_reach_the_job(store: &TestStore) {
    let bytes = OsStr::from_bytes(b"\xff\xfe");
    let directory = store.file("d").with_file_name(bytes);
    std::fs::create_dir(&directory).expect("the file system takes any bytes");
    let run = store.run("k").cwd(&directory).env("ODD", bytes);
    let job = run.args([
        "--",
        "sh",
        "-c",
        "printf '%s.%s.%s' \"$0\" \"$ODD\" \"${PWD##*/}\"",
    ]);
    job.arg(bytes)
        .run()
        .code(0)
        .stdout(b"\xff\xfe.\xff\xfe.\xff\xfe")
        .quiet();
}

fn standard_input_goes_to_the_job(store: &TestStore) {
    store
        .run("k")
        .args(["--", "cat"])
        .stdin("foo\n")
        .run()
        .code(0)
        .stdout("foo\n")
        .quiet();
    store
        .shell("echo foo | dblock run --key k -- cat")
        .run()
        .code(0)
        .stdout("foo\n")
        .quiet();
}

fn a_surrounding_loop_keeps_its_lines(store: &TestStore) {
    for command in [
        "dblock run --key k -- true",
        "dblock status >/dev/null",
        "o=$(dblock acquire --key a$i) && dblock renew --key a$i --owner $o >/dev/null",
    ] {
        let script = format!("printf '1\\n2\\n3\\n' | while read i; do {command}; echo $i; done");
        store
            .shell(&script)
            .run()
            .code(0)
            .stdout("1\n2\n3\n")
            .quiet();
    }
}

fn works_with_closed_standard_input(store: &TestStore) {
    let closed = store.shell("dblock run --key k -- echo ran <&-");
    closed.run().code(0).stdout("ran\n").quiet();
}

fn sigpipe_is_as_without_dblock(store: &TestStore) {
    let script = "yes | head -n 1; echo ${PIPESTATUS[0]}";
    let run = store.run("k").args(["--", "bash", "-c", script]);
    run.run().code(0).stdout("y\n141\n").quiet();

    // dblock's own output into a pipe that nobody reads.
    store
        .shell("dblock status | :; dblock status --json | :")
        .run()
        .code(0)
        .quiet();
}

fn the_job_sees_its_lease(store: &TestStore) {
    let gate = store.gate();
    let variables = ["KEY", "SLOT", "OWNER", "TOKEN", "TTL_MS"];
    let print: String = variables
        .iter()
        .map(|name| format!("echo \"$DBLOCK_{name}\"; "))
        .collect();
    let job = format!("{print}{}", gate.wait());
    let mut running = store.run("k").args(["--ttl", "9s"]).job(&job).start();
    let seen = running.lines(variables.len());
    let row = store.row("k");
    assert_eq!(seen, ["k", "0", &row.owner, &row.token.to_string(), "9000"]);
    assert_eq!(
        (row.ttl_ms, row.kind.as_str(), row.pid),
        (9000, "run", running.pid())
    );
    gate.open();
    running.wait().code(0).quiet();
}

fn the_job_sees_the_environment_else_unchanged(store: &TestStore) {
    let sorted = |output: &[u8]| {
        let variables = output.split(|byte| *byte == 0).map(<[u8]>::to_vec);
        let mut kept: Vec<_> = variables
            .filter(|text| !text.starts_with(b"DBLOCK_"))
            .collect();
        kept.sort();
        kept
    };
    let odd = OsStr::from_bytes(b"a=b\n\xff");
    // HOME and TMPDIR differ from call to call.
    let same = |call: Dblock| call.env("ODD", odd).env_remove("HOME").env_remove("TMPDIR");
    let plain = same(Dblock::program("env").arg("-0")).run().code(0);
    let run = same(store.run("k"))
        .args(["--", "env", "-0"])
        .run()
        .code(0)
        .quiet();
    assert_eq!(sorted(&run.stdout), sorted(&plain.stdout));
}

fn the_job_sees_directory_umask_and_limits_unchanged(store: &TestStore) {
    let show = "pwd; umask; ulimit -a";
    let around = |call: &str| format!("cd /proc; umask 027; ulimit -n 200; {call}");
    let plain = store.shell(&around(show)).run().code(0);
    let run = store.shell(&around(&format!("dblock run --key k -- sh -c '{show}'")));
    run.run().code(0).stdout(&plain.stdout).quiet();
}

fn the_job_sees_mask_and_ignored_signals_unchanged(store: &TestStore) {
    // Signals 32 and 33 belong to the C library, which sets them as it likes.
    let signals = |output: &Output| -> Vec<u64> {
        let values = output
            .text()
            .lines()
            .filter_map(|line| line.split_once(":\t"));
        let values = values.map(|(_, value)| u64::from_str_radix(value, 16).expect("a mask"));
        values.map(|mask| mask & !(0b11 << 31)).collect()
    };
    let show = "grep -E '^Sig(Blk|Ign)' /proc/self/status";
    for ignored in ["", "USR1 PIPE", "CHLD", "HUP INT QUIT TERM"] {
        let around = |call: &str| format!("trap '' {ignored} WINCH; exec {call}");
        let plain = store.shell(&around(show)).run().code(0);
        let run = store.shell(&around(&format!("dblock run --key k -- {show}")));
        let run = run.run().code(0).quiet();
        assert_eq!(signals(&run), signals(&plain), "with {ignored:?} ignored");
        assert_eq!(signals(&plain).len(), 2);
    }
}

fn the_job_has_no_descriptor_of_dblocks(store: &TestStore) {
    let list = "ls /proc/self/fd";
    for inherited in ["", "7</dev/null 9>/dev/null"] {
        let plain = store
            .shell(&format!("exec {list} {inherited}"))
            .run()
            .code(0);
        let run = store.shell(&format!("exec dblock run --key k -- {list} {inherited}"));
        run.run().code(0).stdout(&plain.stdout).quiet();
    }
}

#[test]
fn children_of_a_library_user_inherit_no_eventfd() {
    let store = TestStore::embedded();
    let client = dblock::client::Client::open(&store.url()).unwrap();
    let _lease = client.lock("k").unwrap().acquire().unwrap().held().unwrap();
    let list = store.shell("exec ls -l /proc/self/fd").run().code(0);
    assert!(!list.text().contains("eventfd"), "{}", list.text());
}

fn the_job_has_its_own_process_group(store: &TestStore) {
    let gate = store.gate();
    let mut running = store
        .run("k")
        .job(&format!("echo $$; {}", gate.wait()))
        .start();
    let job = running.job();
    assert_eq!(job.group(), Some(job.pid()));
    assert_ne!(running.process().group(), job.group());
    gate.open();
    running.wait().code(0).quiet();
}

fn the_row_is_there_as_long_as_the_job(store: &TestStore) {
    let gate = store.gate();
    let running = store.run("k").hold(&format!("{}; exit 3", gate.wait()));
    let left = store.left_ms("k");
    assert!(
        (1..=30_000).contains(&left),
        "{left} ms left of the default of 30 s"
    );
    gate.open();
    running.wait().code(3).quiet();
    store.assert_free("k");
}

fn the_lease_is_renewed(store: &TestStore) {
    let gate = store.gate();
    let job = format!("echo $$; {}", gate.wait());
    // Long enough to survive a cluster that stalls for seconds on a busy machine.
    let mut running = store.run("k").args(["--ttl", "15s"]).job(&job).start();
    running.job();
    let first = store.row("k");
    store.wait_for_renewal("k");
    let last = store.wait_for_renewal("k");
    assert!(last.expire_at > first.expire_at, "{first:?} {last:?}");
    assert_eq!((last.owner, last.token), (first.owner, first.token));
    gate.open();
    running.wait().code(0).quiet();
    store.assert_free("k");
}

fn tokens_rise(store: &TestStore) {
    let mut last = 0;
    for _ in 0..3 {
        let run = store.run("k").job("echo $DBLOCK_TOKEN").run().code(0);
        let token: u64 = run.text().trim().parse().expect("a number");
        assert_promise!(token > last, "{token} after {last}");
        last = token;
    }
}

/// Holds `k` until the gate opens, and calls `meanwhile` with dblock's pid.
fn while_held(store: &TestStore, meanwhile: impl FnOnce(u32)) {
    let gate = store.gate();
    let holder = store.run("k").hold(&format!("{}; exit 1", gate.wait()));
    let row = store.row("k");
    meanwhile(holder.pid());
    let now = store.row("k");
    assert_eq!(
        (now.owner, now.token),
        (row.owner, row.token),
        "the holder keeps the key"
    );
    gate.open();
    holder.wait().code(1).quiet();
    store.assert_free("k");
}

fn a_busy_key_names_its_holder(store: &TestStore) {
    let host = gethostname().expect("the host has a name");
    let user = User::from_uid(Uid::effective()).expect("users can be looked up");
    let user = user.map_or_else(|| Uid::effective().to_string(), |user| user.name);
    while_held(store, |pid| {
        let marker = store.file("started");
        let busy = store.run("k").args(["--", "touch"]).arg(&marker).run();
        busy.code(75).stdout("").one_line(&[
            "\"k\" has been held for ",
            host.to_str().expect("UTF-8"),
            &format!("pid {pid}"),
            &user,
            ", which was alive ",
            " ago and is running ",
            "use --wait to wait for it, or see 'dblock status k'",
        ]);
        assert!(!marker.exists(), "the job was started");
    });
}

fn busy_and_a_failed_job_differ(store: &TestStore) {
    while_held(store, |_| {
        store
            .run("k")
            .arg("--no-wait")
            .job("exit 1")
            .run()
            .code(75)
            .one_line(&[]);
        store
            .run("k")
            .arg("--quiet")
            .job("exit 1")
            .run()
            .code(75)
            .stdout("")
            .quiet();
        // Other keys are unaffected.
        store
            .run("K")
            .arg("--no-wait")
            .job("exit 1")
            .run()
            .code(1)
            .quiet();
    });
    store
        .run("k")
        .arg("--no-wait")
        .job("exit 1")
        .run()
        .code(1)
        .quiet();
}

fn the_status_for_busy_can_be_chosen(store: &TestStore) {
    while_held(store, |_| {
        for status in [0, 1, 99, 255] {
            let busy = store
                .run("k")
                .arg("--busy-exit")
                .arg(status.to_string())
                .job("exit 7");
            busy.run().code(status).one_line(&["held"]);
        }
        store
            .run("k")
            .args(["-E", "0", "-q"])
            .job("exit 7")
            .run()
            .code(0)
            .quiet();
    });
}

fn waiting_ends_with_the_lock(store: &TestStore) {
    let gate = store.gate();
    let log = store.file("log");
    let job = |name: &str| format!("echo {name} begins >>{0}; echo $$", log.display());
    let end = |name: &str| format!("echo {name} ends >>{}", log.display());
    let first = format!("{}; {}; {}", job("first"), gate.wait(), end("first"));
    let mut holder = store.run("k").job(&first).start();
    holder.job();
    for option in ["--wait=1m", "--wait"] {
        let waiter = store.run("k").arg(option).job(&job(option)).start();
        if option == "--wait=1m" {
            store.wait_until_reached_by(&waiter);
            waiter.assert_running();
            gate.open();
        }
        waiter.wait().code(0).quiet();
    }
    holder.wait().code(0).quiet();
    let log = std::fs::read_to_string(log).expect("both jobs have run");
    assert_eq!(
        log,
        "first begins\nfirst ends\n--wait=1m begins\n--wait begins\n"
    );
    store.assert_free("k");
}

fn waiting_ends_with_its_limit(store: &TestStore) {
    while_held(store, |_| {
        let waiter = store.run("k").args(["--wait", "1s", "--", "true"]).run();
        waiter
            .code(75)
            .one_line(&["held"])
            .took_at_least(Duration::from_secs(1))
            .took_at_most(Duration::from_secs(6));
    });
}

fn a_timeout_is_124(store: &TestStore) {
    let mut running = store
        .run("k")
        .args(["--timeout", "1s"])
        .job("echo $$; exec sleep 60")
        .start();
    let job = running.job();
    running
        .wait()
        .code(124)
        .took_at_least(Duration::from_secs(1));
    assert_promise!(!job.is_alive(), "the job is alive");
    store.assert_free("k");

    // A job that ends in time is unaffected.
    store
        .run("k")
        .args(["--timeout", "1m"])
        .job("exit 9")
        .run()
        .code(9)
        .quiet();
}

fn verbose_says_what_happens(store: &TestStore) {
    let run = store
        .run("k")
        .args(["--verbose", "--", "true"])
        .run()
        .code(0)
        .stdout("");
    assert!(!run.stderr.is_empty(), "--verbose prints nothing");
}

fn a_note_is_shown(store: &TestStore) {
    let gate = store.gate();
    let note = "see https://ci.example/42";
    let job = format!("echo $$; {}", gate.wait());
    let mut running = store.run("k").args(["--note", note]).job(&job).start();
    running.job();
    assert_eq!(store.row("k").note, note);
    let status = store
        .dblock()
        .args(["status", "k", "--json"])
        .run()
        .code(0)
        .quiet()
        .json();
    assert_eq!(status[0]["note"], note);
    assert_eq!(status[0]["state"], "held");
    assert_eq!(status[0]["kind"], "run");
    assert_eq!(status[0]["pid"], running.pid());
    let status = store.dblock().args(["status", "k"]).run().code(0).quiet();
    assert!(status.text().contains(note), "{}", status.text());
    gate.open();
    running.wait().code(0).quiet();
}

fn a_process_left_in_the_group_keeps_the_lock(store: &TestStore) {
    let gate = store.gate();
    let job = format!("echo $$; ({}) & echo $!; exit 3", gate.wait());
    let mut running = store.run("k").args(["--ttl", "3s"]).job(&job).start();
    let first = running.lines(2)[0].parse().expect("a pid");
    wait::until("the first process to end", || {
        match Process::of(first).filter(|process| process.is_alive()) {
            None => Ok(()),
            Some(process) => Err(format!("{process:?} lives")),
        }
    });
    // The lease does not depend on the job's first process.
    store.wait_for_renewal("k");
    store.wait_for_renewal("k");
    store.run("k").args(["--", "true"]).run().code(75);
    running.assert_running();
    gate.open();
    running.wait().code(3);
    store.assert_free("k");
}

fn report(store: &TestStore, run: Dblock) -> (serde_json::Value, Output) {
    let path = store.file("report");
    let output = run.run();
    let text = std::fs::read_to_string(path).expect("the report was written");
    (
        serde_json::from_str(&text).expect("the report is JSON"),
        output,
    )
}

fn reported(store: &TestStore) -> Dblock {
    store.run("k").arg("--report").arg(store.file("report"))
}

const REPORT_FIELDS: [&str; 16] = [
    "acquired_at",
    "due",
    "held_ms",
    "holder",
    "interrupted",
    "key",
    "last_due",
    "outcome",
    "owner",
    "reason",
    "renewals",
    "signal",
    "slot",
    "status",
    "token",
    "waited_ms",
];

fn assert_fields(value: &serde_json::Value) {
    let mut fields: Vec<_> = value.as_object().expect("an object").keys().collect();
    fields.sort();
    assert_eq!(fields, REPORT_FIELDS);
}

fn report_of_an_exit(store: &TestStore) {
    let run = reported(store).job("echo $DBLOCK_OWNER $DBLOCK_TOKEN; exit 5");
    let (report, output) = report(store, run);
    let output = output.code(5).quiet();
    let (owner, token) = output.text().trim().split_once(' ').expect("two words");
    assert_fields(&report);
    assert_eq!(report["outcome"], "exited");
    assert_eq!(report["status"], 5);
    assert_eq!(report["signal"], serde_json::Value::Null);
    assert_eq!((&report["key"], &report["slot"]), (&"k".into(), &0.into()));
    assert_eq!(report["owner"], owner);
    assert_eq!(report["token"].to_string(), token);
    let time: Result<jiff::Timestamp, _> = report["acquired_at"].as_str().expect("a time").parse();
    assert!(time.is_ok(), "{time:?}");
    assert!(
        report["held_ms"].is_u64() && report["waited_ms"].is_u64(),
        "{report}"
    );
    assert_eq!(report["renewals"], 0);
    assert_eq!(report["holder"], serde_json::Value::Null);
}

fn report_of_lost_output(store: &TestStore) {
    let run = "dblock run -k k --keep-output --report $REPORT";
    // The second reader stalls until the report is there, so the loss is known only later.
    let stall = "until test -s $REPORT; do sleep 0.1; done; cat >/dev/null";
    for line in [
        format!("{run} echo data >/dev/full"),
        format!(
            "rm $REPORT; {run} sh -c 'echo data >&2; head -c 70000 /dev/zero' 2>/dev/full | ({stall})"
        ),
    ] {
        let (report, _) = report(
            store,
            store.shell(&line).env("REPORT", store.file("report")),
        );
        assert_eq!(report["status"], 70, "{line}");
        assert!(report["reason"].to_string().contains("output was lost"));
    }
}

fn report_of_a_signal(store: &TestStore) {
    let (report, output) = report(store, reported(store).job("kill -TERM $$"));
    output.signal(nix::sys::signal::Signal::SIGTERM);
    assert_fields(&report);
    assert_eq!(report["outcome"], "signaled");
    assert_eq!(report["status"], serde_json::Value::Null);
    assert!(!report["signal"].is_null(), "{report}");
}

fn report_of_a_busy_key(store: &TestStore) {
    while_held(store, |pid| {
        let (report, output) = report(store, reported(store).job("exit 5"));
        output.code(75);
        assert_fields(&report);
        assert_eq!(report["outcome"], "busy");
        assert_eq!(report["status"], 75);
        assert_eq!(report["owner"], serde_json::Value::Null);
        assert_eq!(report["holder"]["key"], "k");
        assert_eq!(report["holder"]["pid"], pid);
        assert_eq!(report["holder"]["owner"], store.row("k").owner.as_str());
    });
}

#[test]
fn timing_a_whole_run_takes_five_round_trips() {
    let store = TestStore::on_server();
    // MySQL needs more round trips for a password that it has not cached.
    store.dblock().arg("status").run().code(0);
    let proxy = Proxy::start(store.database().server().port());
    let round_trips_of_run = |status| {
        let (connections, round_trips) = (proxy.connections(), proxy.round_trips());
        let run = store.run("k");
        let run = run.env("DBLOCK_URL", store.database().url_at(proxy.port()));
        // On a busy machine, a longer lease may ask whether the server has room.
        let output = run
            .args(["--note", "n", "--ttl", "9s", "--", "true"])
            .run()
            .code(status)
            // After that, dblock opens a second connection to look for the cause.
            .took_at_most(Duration::from_millis(700));
        if status == 0 {
            output.quiet();
        }
        assert_eq!(proxy.connections() - connections, 1);
        proxy.round_trips() - round_trips
    };
    // The connection itself, greeting, login, acquire, release.
    assert_eq!([0; 3].map(round_trips_of_run), [4; 3]);
    store.assert_free("k");
    // A run that finds the key held records a skip, and has nothing to release.
    let acquire = ["acquire", "--key", "k", "--ttl", "10m"];
    store.dblock().args(acquire).run().code(0);
    // One skip in 16 also deletes old counters.
    let fewest = [75; 6].map(round_trips_of_run).into_iter().min();
    assert_eq!(fewest, Some(4));
}

#[test]
fn a_url_with_an_address_never_becomes_the_socket() {
    let store = TestStore::on_server();
    let proxy = Proxy::start(store.database().server().port());
    let gate = store.gate();
    let run = store
        .run("k")
        .env("DBLOCK_URL", store.database().url_at(proxy.port()));
    let job = format!("echo $$; {}", gate.wait());
    let mut running = run.args(["--ttl", "6s"]).job(&job).start();
    running.job();
    store.wait_for_renewal("k");
    proxy.cut();
    wait::until("a second connection", || match proxy.connections() {
        1 => Err("there is one".to_owned()),
        _ => Ok(()),
    });
    store.wait_for_renewal("k");
    gate.open();
    running.wait().code(0);
    store.assert_free("k");
}

#[test]
fn a_hook_without_its_quotes_is_pointed_out() {
    let store = TestStore::embedded();
    let run = |words: &str| store.run("k").args(words.split(' ')).run();
    let advised = run("--verbose --on-failure nice true -- job").code(0);
    advised.says(&["--on-failure takes only one argument, so the next word is run as the job"]);
    let missing = run("--on-success sh ./no-ping -- job").code(127);
    missing.one_line(&["if that word belongs to --on-success"]);
    // This may be right as it is, so cron has nothing to mail.
    run("--on-failure page true -- file").code(0).quiet();
}

#[test]
fn a_value_behind_a_switch_is_pointed_out() {
    let store = TestStore::embedded();
    let run = |words: &str| store.run("k").args(words.split(' ')).run();
    let refused = run("--every @daily --at-most-once true -- echo job")
        .code(64)
        .stdout("");
    refused.one_line(&["--at-most-once takes no value", "remove 'true'"]);
    let missing = run("--keep-output on -- echo job").code(127);
    missing.one_line(&["command not found: on; --keep-output takes no value"]);
    let missing = run("--keep-output off -- echo job").code(127);
    missing.one_line(&["or remove both to leave it off"]);
    // This is how yes(1) ends by itself.
    let advised = run("--verbose yes --version").code(0);
    advised.says(&["--verbose takes no value, so 'yes' runs"]);

    for words in ["-q true", "-q -- true foo", "-q yes --version"] {
        run(words).code(0).quiet();
    }
    for words in ["-q on", "-q -- on foo", "-q ./on foo", "-q missing foo"] {
        let missing = run(words).code(127);
        assert!(
            !missing.stderr_text().contains("takes no value"),
            "{missing:?}"
        );
    }
}
