//! `dblock force-release`: the holder's job stops first, and everybody learns who revoked the lease
//! and why.

use std::fs;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{SIGCONT, SIGKILL, SIGSTOP};
use serde_json::Value;

use crate::support::dblock::Dblock;
use crate::support::mysql_proxy::{Act, MysqlProxy, Stage, Times, Upstream};
use crate::support::pty::{CTRL_C, DASH, Terminal};
use crate::support::running::Running;
use crate::support::store::TestStore;
use crate::support::{
    assert_in_time, assert_promise, on_one_store, on_sql_stores, outcome, soak, wait,
};

on_sql_stores!(
    a_revoked_holder_stops_before_anybody_else_is_granted_the_key,
    now_frees_the_key_and_warns_of_the_running_job,
    pending_revocation_is_shown,
    timing_a_holder_that_does_not_answer_keeps_the_key_until_its_lease_has_run_out,
    timing_a_row_that_would_last_for_years_is_waited_for_no_longer_than_its_ttl,
    a_renewed_lease_is_not_revoked_twice,
    revoked_lease_does_not_close_its_slot,
    all_that_a_host_holds_is_released,
    one_slot_is_revoked_beside_others,
);
on_one_store!(a_job_that_ends_first_keeps_its_status,);

/// A job that ignores TERM, so that it uses its whole grace period.
const DEAF: &str = "trap '' TERM; echo $$; while :; do sleep 0.1; done";

fn force(store: &TestStore<'_>) -> Dblock {
    store.dblock().args(["force-release", "k", "--yes"])
}

/// Waits until `status` shows the key in a state, and returns its row.
#[track_caller]
fn await_state(store: &TestStore<'_>, state: &str) -> Value {
    wait::until("the state to be shown", || {
        let output = store.dblock().args(["status", "--json", "k"]).run();
        match output.json() {
            Value::Array(rows) if rows.len() == 1 && rows[0]["state"] == state => {
                Ok(rows[0].clone())
            }
            other => Err(other.to_string()),
        }
    })
}

fn a_revoked_holder_stops_before_anybody_else_is_granted_the_key(store: &TestStore) {
    let report = store.file("report");
    let path = report.to_str().expect("the path is UTF-8");
    let mut first = store.run("k").args(["--ttl", "4s", "--report", path]);
    first = first.args(["--at-least", "1h", "--lock-delay", "1h"]);
    let mut first = first.job(DEAF).start();
    let job = first.job();
    let pid = job.pid();
    let see = format!("if kill -0 {pid} 2>/dev/null; then echo overlap; else echo alone; fi");
    let waiters: Vec<Running> = (0..3)
        .map(|_| store.run("k").args(["--wait", "--quiet"]).job(&see).start())
        .collect();
    let begin = Instant::now();
    let output = force(store).args(["--reason", "wrong branch"]).run();
    let took = begin.elapsed();
    assert_promise!(!job.is_alive(), "the command has returned before the end");
    let output = output.code(0).one_line(&["waiting up to", "to notice"]);
    let text = output.text();
    assert!(text.starts_with("stopped: \"k\" held by "), "{text}");
    assert_eq!(text.lines().count(), 1, "{text}");
    let said = first.wait().code(76);
    // A third of the TTL until the next renewal, plus a quarter as grace. The lease would have
    // expired after 4 s at the latest.
    assert_in_time!(took < Duration::from_secs(4), "{took:?}");
    said.says(&[
        "\"k\" was revoked by ",
        ": wrong branch; the job was stopped",
    ]);
    for waiter in waiters {
        waiter.wait().code(0).stdout("alone\n").quiet();
    }
    store.assert_free("k");
    let report = fs::read(report).expect("a report");
    let report: Value = serde_json::from_slice(&report).expect("JSON");
    assert_eq!(report["outcome"], "revoked");
    assert_eq!(report["status"], 76);
    let reason = report["reason"].as_str().expect("a reason");
    assert!(reason.contains("wrong branch"), "{reason}");
    force(store).run().code(77).stdout("").one_line(&["free"]);
}

fn a_job_that_ends_first_keeps_its_status(store: &TestStore) {
    let gate = store.gate();
    let job = format!("{}; exit 3", gate.wait());
    let first = store.run("k").args(["--ttl", "30s"]).hold(&job);
    let command = force(store).start();
    await_state(store, "revoked");
    gate.open();
    let output = command.wait().code(0);
    assert!(output.text().starts_with("stopped: "), "{}", output.text());
    // The lease was held to the end, so there is no warning.
    first.wait().code(3).quiet();
    store.assert_free("k");
}

fn now_frees_the_key_and_warns_of_the_running_job(store: &TestStore) {
    let gate = store.gate();
    let job = format!("{}; exit 3", gate.wait());
    let first = store.run("k").args(["--ttl", "1m"]).hold(&job);
    let output = force(store).arg("--now").run().code(0);
    let output = output.one_line(&["warning", "may keep running for up to 59s"]);
    assert!(output.text().starts_with("removed: "), "{}", output.text());
    let second_gate = store.gate();
    let job = second_gate.wait();
    let second = store.run("k").args(["--no-wait"]).hold(&job);
    let row = store.row("k");
    gate.open();
    first.wait().code(3).one_line(&["warning", "already lost"]);
    assert_eq!(store.row("k").owner, row.owner);
    second_gate.open();
    second.wait().code(0).quiet();
    store.assert_free("k");
}

fn pending_revocation_is_shown(store: &TestStore) {
    let gate = store.gate();
    // The next renewal is far away.
    let job = format!("{}; dblock check; echo $?", gate.wait());
    let options = ["--ttl", "10m", "--note", "a ticket"];
    let first = store.run("k").args(options).hold(&job);
    let owner = store.row("k").owner;
    let command = force(store).args(["--reason", "by mistake"]).start();
    let row = await_state(store, "revoked");
    assert_eq!(row["note"], "a ticket");
    let reason = row["reason"].as_str().expect("a reason");
    assert!(reason.starts_with("revoked by "), "{reason}");
    assert!(reason.ends_with(": by mistake"), "{reason}");
    let table = store.dblock().args(["status", "k"]).run().code(0).quiet();
    assert!(
        table.text().contains("  revoked   revoked by "),
        "{}",
        table.text()
    );

    // It still excludes others, and is not extended.
    let busy = store.run("k").arg("--no-wait").job("echo no").run();
    busy.code(75)
        .stdout("")
        .one_line(&["because it was revoked by ", ": by mistake"]);
    for (command, status) in [("check", 77), ("renew", 77)] {
        let by_hand = store.dblock().args([command, "--key=k", "--owner", &owner]);
        by_hand
            .run()
            .code(status)
            .stdout("")
            .one_line(&["by mistake"]);
    }
    // Giving up the wait changes nothing.
    command.signal(SIGKILL);
    command.wait().signal(SIGKILL).stdout("");
    assert_eq!(await_state(store, "revoked")["reason"], reason);
    // A second call waits for the first one's revocation.
    let second = force(store).args(["--reason", "again"]).start();
    wait::until("it to wait", || {
        let facts = second.facts();
        wait::check(facts.contains("waiting up to"), facts)
    });
    gate.open();
    let output = first.wait().code(0).quiet();
    assert!(output.text().ends_with("\n0\n"), "{}", output.text());
    let output = second.wait().code(0);
    let text = output.text();
    assert!(text.starts_with("stopped: "), "{text}");
    store.assert_free("k");
}

fn timing_a_holder_that_does_not_answer_keeps_the_key_until_its_lease_has_run_out(
    store: &TestStore,
) {
    let mut first = store.run("k").args(["--ttl", "3s"]).job(DEAF).start();
    let job = first.job();
    first.signal(SIGSTOP);
    first.process().wait_until_stopped();
    let left = store.left_ms("k");
    let begin = Instant::now();
    let output = force(store).run().code(0);
    let took = i64::try_from(begin.elapsed().as_millis()).expect("a short time");
    assert!(output.text().starts_with("expired: "), "{}", output.text());
    assert!(took >= left - 20, "{took} of {left} ms");
    assert_promise!(!job.is_alive(), "the guard has killed it in time");
    store.assert_free("k");
    first.signal(SIGCONT);
    first.wait().code(76).says(&["\"k\""]);
}

/// A lease that was written with another clock, or by another program.
fn timing_a_row_that_would_last_for_years_is_waited_for_no_longer_than_its_ttl(store: &TestStore) {
    let acquire = ["acquire", "--ttl", "2s", "--key", "k"];
    store.dblock().args(acquire).run().code(0);
    store.query("UPDATE dblock_lock SET kind = 'run', expire_at = expire_at + 4000000000000");
    let output = force(store).run().code(0).says(&["waiting up to 1s"]);
    assert!(output.text().starts_with("expired: "), "{}", output.text());
    assert!(output.took >= Duration::from_secs(2), "{output:?}");
    store.assert_free("k");
}

fn a_renewed_lease_is_not_revoked_twice(store: &TestStore) {
    let mut first = store.run("k").args(["--ttl", "3s"]).job(DEAF).start();
    first.job();
    let commands: Vec<Running> = ["one", "two"]
        .map(|reason| force(store).args(["--reason", reason]).start())
        .into();
    for command in commands {
        let output = command.wait().code(0);
        let text = output.text();
        assert!(text.starts_with("stopped: "), "{text}");
    }
    let said = first.wait().code(76).stderr;
    let reasons = [": one;", ": two;"].map(|reason| said.contains(reason));
    assert_eq!(reasons.iter().filter(|said| **said).count(), 1, "{said}");
    store.assert_free("k");
}

/// The job has stopped, and an operator wants the key to be free.
fn revoked_lease_does_not_close_its_slot(store: &TestStore) {
    let terms = ["--at-least", "1h", "--lock-delay", "1h", "--ttl", "3s"];
    let first = store.run("k").args(terms).hold("exec sleep 60");
    force(store).run().code(0);
    first.wait().code(76);
    store.assert_free("k");

    // The same holds for a lease that has expired under a lock delay.
    let mut first = store.run("k").args(terms).job(DEAF).start();
    first.job();
    first.signal(SIGSTOP);
    first.process().wait_until_stopped();
    let output = force(store).run().code(0);
    let text = output.text();
    assert!(text.starts_with("expired: "), "{text}");
    store.assert_free("k");
    first.signal(SIGCONT);
    first.wait().code(76);
}

fn all_that_a_host_holds_is_released(store: &TestStore) {
    let dead = ["a", "b", "c"];
    for key in dead {
        let acquire = ["acquire", "--ttl", "10m", "--key", key];
        store.dblock().args(acquire).run().code(0);
        store.query(&format!(
            "UPDATE dblock_lock SET host = 'web-9', kind = 'run' WHERE lock_key = '{key}'"
        ));
    }
    let gate = store.gate();
    let job = gate.wait();
    let alive = store.run("k").args(["--ttl", "10m"]).hold(&job);
    let force = |words: &[&str]| {
        let force = store.dblock().args(["force-release", "--yes"]);
        force.args(words).run()
    };
    force(&["--host", "web-8"]).code(77).one_line(&["web-8"]);
    force(&["k", "--host", "web-9"])
        .code(77)
        .one_line(&["web-9"]);
    force(&[]).code(64);
    let output = force(&["a", "--host", "web-9", "--now"]).code(0);
    assert_eq!(output.text().lines().count(), 1, "{}", output.text());
    store.assert_free("a");

    // On a terminal they are listed before the prompt.
    let mut terminal = Terminal::with(store, DASH);
    for (answer, status) in [("no", 64), ("yes", 0)] {
        terminal.line("dblock force-release --host web-9 --now");
        terminal.expect("\n");
        let listed = terminal.expect("Release these 2 locks? Type yes to confirm: ");
        for key in ["\"b\" on web-9", "\"c\" on web-9"] {
            assert!(listed.contains(key), "{listed}");
        }
        assert_eq!(listed.matches("may keep running").count(), 2, "{listed}");
        terminal.line(answer);
        terminal.prompt();
        assert_eq!(terminal.status(), status);
    }
    terminal.exit();
    store.assert_free("b");
    store.assert_free("c");
    gate.open();
    alive.wait().code(0).quiet();
}

fn one_slot_is_revoked_beside_others(store: &TestStore) {
    let options = ["--ttl", "3s", "--slots", "2"];
    let job = "exec sleep 60";
    let mut both = [0, 1].map(|_| Some(store.run("k").args(options).hold(job)));
    let pid = |store: &TestStore<'_>| {
        let rows = store.query("SELECT pid FROM dblock_lock WHERE slot = 1");
        rows[0][0].clone()
    };
    let in_slot_1 = pid(store);
    let output = force(store).args(["--slot", "1"]).run().code(0);
    let text = output.text();
    assert!(text.contains(&format!("pid {in_slot_1},")), "{text}");
    let stopped = both.iter_mut().find(|run| {
        run.as_ref()
            .is_some_and(|run| run.pid().to_string() == in_slot_1)
    });
    let stopped = stopped.and_then(Option::take).expect("one of the two");
    stopped.wait().code(76).says(&["revoked"]);
    let other = both.into_iter().flatten().next().expect("the other");
    other.assert_running();
    assert_eq!(store.rows("k").len(), 1);

    // Without a slot, it applies to all slots.
    let third = store.run("k").args(options).hold(job);
    let output = force(store).run().code(0);
    assert_eq!(output.text().lines().count(), 2, "{}", output.text());
    for run in [other, third] {
        run.wait().code(76).says(&["revoked"]);
    }
    store.assert_free("k");
}

/// A late answer shows the state at the time of its request.
#[test]
fn holder_may_stop_before_the_confirmation() {
    let store = TestStore::on_server();
    let mut first = store.run("k").args(["--ttl", "3s"]).job(DEAF).start();
    first.job();
    let proxy = MysqlProxy::start(Upstream::Server(store.database().server().port()));
    let url = store.database().url_at(proxy.port());
    let command = force(&store).env("DBLOCK_URL", url).start();
    wait::until("it to wait", || {
        let facts = command.facts();
        wait::check(facts.contains("waiting up to"), facts)
    });
    let late = Act::LateAnswer(Duration::from_millis(3500));
    proxy.order(Stage::Look, late, Times::Once);
    let output = command.wait().code(0).one_line(&["waiting up to"]);
    assert!(output.text().starts_with("stopped: "), "{output:?}");
    first.wait().code(76).says(&["revoked by "]);
    store.assert_free("k");
}

#[test]
fn the_question_says_what_a_yes_does() {
    let store = TestStore::embedded();
    let mut first = store.run("k").args(["--ttl", "5m"]).job(DEAF).start();
    first.job();
    let acquire = ["acquire", "--ttl", "5m", "--key", "script"];
    store.dblock().args(acquire).run().code(0);
    let waiter = store
        .run("k")
        .args(["--wait", "--quiet"])
        .job("true")
        .start();
    wait::until("somebody to wait", || {
        let rows = store.query("SELECT host FROM dblock_waiter");
        wait::check(rows.len() == 1, format!("{rows:?}"))
    });
    store.query("UPDATE dblock_waiter SET host = 'db-2'");
    store.query("UPDATE dblock_lock SET host = 'web-2'");
    let mut terminal = Terminal::with(&store, DASH);
    let mut asked = |command: &str| {
        terminal.line(command);
        terminal.expect("\n");
        let question = terminal.expect("? Type yes to confirm: ");
        terminal.line("no");
        terminal.prompt();
        question
    };
    let question = asked("dblock force-release k");
    for text in [
        "\"k\" on web-2 (pid ",
        "  this stops sh -c ",
        " on web-2 (SIGTERM, then SIGKILL)",
        "  this frees the key within 5m, usually in seconds; db-2 is next in line",
    ] {
        assert!(question.contains(text), "no {text:?} in {question}");
    }
    assert!(!question.contains("--now"), "web-2 is alive: {question}");
    let question = asked("dblock force-release script");
    assert!(
        question.contains("at once; nobody is waiting"),
        "{question}"
    );

    // The last renewal was long ago.
    store.query("UPDATE dblock_lock SET expire_at = expire_at - 200000");
    let question = asked("dblock force-release k");
    let late = "web-2 has not renewed its lease for 3m 2";
    assert!(question.contains(late), "{question}");
    assert!(
        question.contains("if that host is dead, --now "),
        "{question}"
    );
    terminal.exit();
    waiter.signal(SIGKILL);
    waiter.wait().signal(SIGKILL);
    first.signal(SIGKILL);
    first.wait().signal(SIGKILL);
}

#[test]
fn after_ctrl_c_the_revocation_stands_and_the_answer_names_the_next_host() {
    let store = TestStore::embedded();
    let gates = [store.gate(), store.gate()];
    let first = store.run("k").args(["--ttl=10m"]).hold(&gates[0].wait());
    let next = store.run("k").arg("--wait").job(&gates[1].wait()).start();
    let host = wait::until("the waiter to be shown", || {
        let hosts = store.query("SELECT host FROM dblock_waiter");
        hosts.concat().pop().ok_or_else(String::new)
    });
    let mut terminal = Terminal::with(&store, DASH);
    terminal.line("dblock force-release k --yes");
    terminal.expect("waiting up to");
    terminal.key(CTRL_C);
    terminal.expect("the lease stays revoked");
    terminal.prompt();
    assert_eq!(terminal.status(), 130);
    await_state(&store, "revoked");

    terminal.line("dblock force-release k --yes");
    terminal.expect("waiting up to");
    gates[0].open();
    terminal.expect(&format!("stopped; {host} "));
    assert!(!terminal.prompt().contains("token"));
    gates[1].open();
    first.wait().code(0);
    next.wait().code(0);
}

#[test]
fn a_key_that_is_only_blocked_is_unblocked() {
    let store = TestStore::embedded();
    let block = ["block", "k", "--for", "1h", "--reason", "disk full"];
    let said = store.dblock().args(block).run().code(0);
    said.one_line(&["\"k\" is blocked until "]);
    let free = force(&store).run().code(77).stdout("");
    free.one_line(&[
        "not held, but it is blocked until ",
        "(disk full); to lift the block, run 'dblock unblock k'",
    ]);
    let acquire = ["acquire", "--key", "other"];
    store.dblock().args(acquire).run().code(0);
    let block = store.dblock().args(["block", "other"]).run().code(0);
    block.one_line(&[
        "until you run 'dblock unblock other'; ",
        " keeps the lock until its lease is released",
    ]);
    let unblock = store.dblock().args(["unblock", "other"]).run().code(0);
    unblock.one_line(&["\"other\" is no longer blocked; "]);
}

/// On a terminal, the remaining time is updated in place.
#[test]
fn terminal_shows_progress() {
    let store = TestStore::embedded();
    let mut first = store.run("k").args(["--ttl", "9s"]).job(DEAF).start();
    first.job();
    let mut terminal = Terminal::with(&store, DASH);
    // A wrapped line could not be overwritten.
    terminal.command("stty rows 24 cols 30");
    terminal.line("dblock force-release k");
    terminal.expect("Release \"k\"? Type yes to confirm: ");
    terminal.line("yes");
    terminal.expect("dblock: waiting up to ");
    let line = terminal.expect("\r\x1b[2Kdblock: waiting up to ");
    assert!(line.ends_with('…') && line.chars().count() < 12, "{line:?}");
    let shown = terminal.expect_within(Duration::from_secs(12), "stopped; the lock is free");
    assert!(shown.ends_with("\r\x1b[2K"), "{shown:?}");
    terminal.prompt();
    assert_eq!(terminal.status(), 0);
    terminal.exit();
    first.wait().code(76).says(&["revoked by "]);
}

#[test]
fn a_lock_with_another_holder_is_not_called_free() {
    let store = TestStore::embedded();
    let options = ["--ttl", "3s", "--slots", "2"];
    let _holders = [0, 1].map(|_| store.run("k").args(options).hold("exec sleep 60"));
    let mut terminal = Terminal::with(&store, DASH);
    terminal.line("dblock force-release k --slot 1 --yes");
    terminal.expect("stopped; nobody is waiting");
    terminal.prompt();
    assert_eq!(terminal.status(), 0);
    terminal.exit();
    assert_eq!(store.rows("k").len(), 1);
}

/// Holders come and go, and are revoked continually.
#[test]
fn timing_slow_under_load_no_two_run_at_once() {
    let store = TestStore::on_server();
    let lock = store.file("lock");
    // The job lasts for two renewals, at which a holder learns that it is revoked.
    let job = format!(
        "exec 9>>'{0}'; flock -n 9 || {{ echo overlap; exit 1; }}; exec sleep 2.1",
        lock.display()
    );
    let one_after_another = || {
        let mut ends = [0, 0];
        for _ in 0..4 {
            let run = store.run("k").args(["--ttl", "3s", "--wait"]);
            let output = run.job(&job).run();
            assert_eq!(output.text(), "", "{output:?}");
            match outcome::status(&output) {
                0 => ends[0] += 1,
                76 => {
                    output.says(&["revoked by "]);
                    ends[1] += 1;
                }
                _ => panic!("{output:?}"),
            }
        }
        ends
    };
    let mut took = Vec::new();
    thread::scope(|scope| {
        let threads: Vec<_> = (0..6).map(|_| scope.spawn(one_after_another)).collect();
        while !threads.iter().all(thread::ScopedJoinHandle::is_finished) {
            let output = force(&store).run();
            if outcome::status(&output) == 0 {
                took.push(output.took);
            } else {
                output.code(77);
            }
        }
        let ends = threads
            .into_iter()
            .map(|run| run.join().expect("it is well"));
        let [ended, revoked] = ends.fold([0, 0], |sum, one| [sum[0] + one[0], sum[1] + one[1]]);
        assert_eq!(ended + revoked, 24);
        assert!(revoked > 0, "nobody was revoked");
        took.sort();
        soak::report(&format!(
            "{revoked} of 24 revoked, {} commands, median {:?}, longest {:?}",
            took.len(),
            took[took.len() / 2],
            took[took.len() - 1]
        ));
    });
    store.assert_free("k");
}

/// Follows the warning about the session of a host that has lost power.
fn assert_dead_session_is_named(store: &TestStore<'_>, lock: &str) {
    let with_lock = |url: String| {
        let separator = if url.contains('?') { '&' } else { '?' };
        format!("{url}{separator}lock={lock}")
    };
    let dblock = |line: &str| {
        let call = store.dblock().args(line.split(' '));
        call.env("DBLOCK_URL", with_lock(store.url()))
    };
    let (url, proxy) = store.proxy();
    let holder = dblock("run --key k --ttl 1h")
        .env("DBLOCK_URL", with_lock(url))
        .hold("exec sleep 600");
    proxy.hold();
    drop(holder);

    let output = dblock("force-release k --now --yes")
        .run()
        .code(0)
        .says(&["still holds a lock on \"k\""]);
    dblock("run --key k --wait 1s true").run().code(75);

    let quoted: Vec<_> = output.stderr.split('\'').collect();
    assert!(!store.query(quoted[1]).is_empty(), "{quoted:?}");
    store.query(quoted[3]);
    dblock("run --key k --wait 20s true").run().code(0);
}

#[test]
fn now_names_the_session_that_still_locks_the_key() {
    assert_dead_session_is_named(&TestStore::on_one_server(), "row");
}

#[test]
fn now_names_the_session_that_still_locks_the_key_with_postgres() {
    assert_dead_session_is_named(&TestStore::postgres(), "session");
}
