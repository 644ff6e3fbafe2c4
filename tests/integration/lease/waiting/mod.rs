//! Waiting for a key. In a server's queue, where there is one, waiters sleep instead of polling and
//! are served in order. A wait leaves nothing behind.
//!
//! `DBLOCK_TEST_SECONDS` scales the number of waiters and the length of the tests for
//! `tests/soak`.

mod demands;
mod far;
mod line;
mod load;
mod long_queue;
mod long_timers;
mod mysql_servers;
mod order;
mod real_durations;

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::Signal::{SIGINT, SIGKILL, SIGTERM};
use serde_json::Value;

use crate::support::dblock::Dblock;
use crate::support::host_names::{may_name_hosts, on_host};
use crate::support::mysql_proxy::{Act, MysqlProxy, Stage, Times, Upstream};
use crate::support::pty::Terminal;
use crate::support::server::Server;
use crate::support::store::TestStore;
use crate::support::wire::ServerError;
use crate::support::{assert_in_time, assert_promise, on_sql_stores, soak, wait};

on_sql_stores!(
    a_waiter_is_shown_while_it_waits,
    a_terminal_shows_the_holder_and_the_place_at_once,
    stale_waiter_is_hidden,
    a_wait_ends_in_time,
    timing_a_signal_ends_a_wait_at_once,
    waiters_outlive_a_holder_that_is_killed,
    killed_waiter_does_not_block_others,
);

/// Generates a test for each server that has a queue, from each function that takes a store.
macro_rules! in_a_queue {
    ($($test:ident),+ $(,)?) => {
        $(mod $test {
            use super::TestStore;
            #[test] fn on_one_server() { super::$test(&TestStore::on_one_server()); }
            #[test] fn on_postgres() { super::$test(&TestStore::postgres()); }
        })+
    };
}

in_a_queue!(
    waiters_are_served_in_order,
    timing_newcomer_queues_behind_waiters,
    a_dead_waiters_row_costs_a_newcomer_no_time,
    a_waiter_whose_connection_is_cut_goes_on,
);

/// Returns a run that waits without a limit.
fn waiting(store: &TestStore<'_>) -> Dblock {
    store.run("k").arg("--wait")
}

fn waiters(store: &TestStore<'_>) -> usize {
    let rows = store.query("SELECT pid FROM dblock_waiter WHERE lock_key = 'k'");
    rows.len()
}

/// Waits until this many waiters are listed for the key.
#[track_caller]
fn await_waiters(store: &TestStore<'_>, count: usize) {
    wait::within(LONG_LIMIT, "the waiters to be shown", || {
        match waiters(store) {
            now if now == count => Ok(()),
            now => Err(format!("{now} of {count}")),
        }
    });
}

/// The time limit for many waiters on a busy machine.
const LONG_LIMIT: Duration = Duration::from_secs(120);

/// Counts the connections to the store's database that sleep in the server's queue.
fn sleepers(store: &TestStore<'_>) -> usize {
    if store.url().starts_with("postgres:") {
        // The server does not show who listens.
        let pids = store.query("SELECT pid FROM dblock_waiter").concat();
        return pids
            .iter()
            .filter(|pid| Path::new("/proc").join(pid).exists())
            .count();
    }
    let queued = "SELECT id FROM information_schema.processlist \
                  WHERE db = DATABASE() AND state = 'User lock'";
    store.database().query(queued).len()
}

/// Waits until this many connections sleep in the server's queue.
#[track_caller]
fn await_sleepers(store: &TestStore<'_>, count: usize) {
    wait::until("the waiters to sleep", || match sleepers(store) {
        now if now == count => Ok(()),
        now => Err(format!("{now} of {count}")),
    });
}

/// Returns what calls have left on the server: connections of the store's user, queue locks, and
/// waiters.
fn traces(store: &TestStore<'_>) -> [String; 3] {
    let one = |sql: &str| store.query(sql)[0][0].clone();
    if store.url().starts_with("postgres:") {
        let sessions = format!("pg_stat_activity WHERE usename = '{}'", store.pg().user());
        return [
            one(&format!("SELECT count(*) FROM {sessions}")),
            one(&format!(
                "SELECT min(pid) FROM pg_locks NATURAL JOIN {sessions}"
            )),
            one("SELECT count(*) FROM dblock_waiter"),
        ];
    }
    let user = store.database().user();
    [
        one(&format!(
            "SELECT COUNT(*) FROM information_schema.processlist WHERE user = '{user}'"
        )),
        one("SELECT IS_USED_LOCK(CONCAT('dblock:', \
             LEFT(SHA2(CONCAT(DATABASE(), 0x00, _utf8mb4 'k'), 256), 32)))"),
        one("SELECT COUNT(*) FROM dblock_waiter"),
    ]
}

/// Waits until nothing is left of any call.
#[track_caller]
fn await_no_traces(store: &TestStore<'_>) {
    wait::until("nothing to be left", || match traces(store) {
        left if left == ["0", "NULL", "0"] => Ok(()),
        left => Err(format!("connections, queue, waiters: {left:?}")),
    });
}

fn status(store: &TestStore<'_>) -> Value {
    let output = store.dblock().args(["status", "--json", "k"]).run();
    output.code(0).quiet().json()
}

#[test]
fn long_wait_names_the_holder() {
    let store = TestStore::on_one_server();
    let gate = store.gate();
    let holder = store
        .run("k")
        .args(["--note", "the holder"])
        .hold(&gate.wait());
    // Without a terminal, the first message comes after 30 s.
    let long = || store.run("k").args(["--wait", "32s"]);
    let quiet = long().arg("--quiet").job("echo no").start();
    await_waiters(&store, 1);
    let second = long().job("echo no").start();
    wait::within(LONG_LIMIT, "the wait to end", || {
        let alive = second.process().is_alive();
        wait::check(!alive, second.facts())
    });
    quiet.wait().code(75).stdout("").quiet();
    let output = second.wait().code(75).stdout("");
    let lines: Vec<&str> = output.stderr.lines().collect();
    assert_eq!(lines.len(), 2, "{lines:?}");
    let pid = format!("(pid {}, ", holder.pid());
    assert!(lines.iter().all(|line| line.contains(&pid)), "{lines:?}");
    assert!(lines[0].contains("waiting at position 2 of 2"), "{lines:?}");
    // It has slept since it read the key, so it cannot know how long the lease has been held.
    let is_current = (29..60).any(|age| lines[0].contains(&format!("held for {age}s")));
    assert!(
        is_current || lines[0].contains("when last seen"),
        "{lines:?}"
    );
    assert!(lines[1].contains("gave up after waiting"), "{lines:?}");
    assert!(!lines[1].contains("at position"), "{lines:?}");
    gate.open();
    holder.wait().code(0).quiet();
}

#[test]
fn a_waiter_names_an_outage_and_does_not_blame_its_connect_timeout() {
    let server = Server::start_for_quick_restarts();
    let store = TestStore::on(&server);
    store.dblock().args(["block", "k"]).run().code(0);
    let waiter = store.run("k").args(["--wait", "36s"]).job("true").start();
    await_waiters(&store, 1);
    server.kill();

    let output = waiter.wait_within(LONG_LIMIT).code(69);
    let text = &output.stderr;
    assert!(
        !text.contains("--connect-timeout") && !text.contains("blocked"),
        "{text}"
    );
    assert!(text.contains("; waiting for the store\n"), "{text}");
}

/// MySQL has narrower character sets than keys.
#[test]
fn non_ascii_key_has_a_queue() {
    let store = TestStore::on_one_server();
    let gate = store.gate();
    let key = "\u{1f37a}\u{ffff}\u{e9}";
    let holder = store.run(key).hold(&gate.wait());
    let next = store.run(key).args(["--wait", "60s"]).job("true").start();
    await_sleepers(&store, 1);
    gate.open();
    holder.wait().code(0).quiet();
    next.wait().code(0);
    await_no_traces(&store);
}

#[test]
fn timing_a_terminal_warns_that_a_shortened_key_is_another_lock() {
    let store = TestStore::on_one_server();
    let gate = store.gate();
    let holders = ["report-5bb2", "deploy-web"].map(|key| store.run(key).hold(&gate.wait()));
    let of_other_lock = "dblock run --key deploy --wait -- echo first";
    let script = format!("sh -c '{of_other_lock}; dblock run --key report --wait -- echo second'");
    let mut terminal = Terminal::of(&store, &script);
    let shown = terminal.expect("first");
    assert!(!shown.contains("warning"), "{shown}");
    terminal.expect("\"report\" is not the same lock as \"report-5bb2\"");
    terminal.expect("second");
    terminal.end().code(0);
    let mut without_wait = Terminal::of(&store, "dblock run --key report -- true");
    without_wait.expect("\"report\" is not the same lock as \"report-5bb2\"");
    without_wait.end().code(0);
    let in_script = store.run("report").arg("--wait").job("true");
    in_script.run().code(0).quiet();
    gate.open();
    for holder in holders {
        holder.wait().code(0);
    }
}

fn a_terminal_shows_the_holder_and_the_place_at_once(store: &TestStore) {
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let soon = Duration::from_secs(15);
    let mut terminals = Vec::new();
    for place in ["1 of 1", "2 of 2"] {
        let mut terminal = Terminal::of(store, "dblock run --key k --wait -- echo ran");
        let line = terminal.expect_within(soon, &format!("; waiting at position {place}"));
        assert!(line.contains(&format!("(pid {}, ", holder.pid())), "{line}");
        terminals.push(terminal);
    }
    gate.open();
    holder.wait().code(0).quiet();
    for mut terminal in terminals {
        terminal.expect("ran");
        terminal.end().code(0);
    }
}

#[test]
fn a_terminal_shows_what_a_block_waits_for() {
    let store = TestStore::embedded();
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let mut terminal = Terminal::of(&store, "dblock block k --wait 1m");
    terminal.expect("\"k\" has been held for ");
    gate.open();
    holder.wait().code(0);
    terminal.end().code(0);
}

#[test]
fn status_of_a_host_lists_its_waiters_only_as_text() {
    if !may_name_hosts() {
        return;
    }

    let store = TestStore::embedded();
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let on_web_1 = on_host("web-1");
    let waiter = store
        .shell(&format!("exec {on_web_1} dblock run -k k --wait -- true"))
        .start();
    await_waiters(&store, 1);
    let status = |words: &str| {
        let output = store.shell(&format!("dblock status --host {words}")).run();
        output.code(0).text().to_owned()
    };
    for name in ["web-1", "WEB-1", "web-1.example.com."] {
        let text = status(name);
        assert!(
            text.contains("k    waiting") && text.contains("@web-1"),
            "{text}"
        );
        assert_eq!(status(&format!("{name} --keys")), "");
        assert_eq!(status(&format!("{name} --json")).trim(), "[]");
    }
    for words in ["web-10", "web-1 --match other", "web-1 --expired"] {
        assert_eq!(status(words), "no lock matches the filter\n");
    }
    gate.open();
    holder.wait().code(0);
    waiter.wait().code(0);
}

fn a_waiter_is_shown_while_it_waits(store: &TestStore) {
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    assert_eq!(status(store)[0]["waiters"], Value::Array(Vec::new()));
    let first = waiting(store).job("true").start();
    await_waiters(store, 1);
    let second = waiting(store).arg("--verbose").job("true").start();
    await_waiters(store, 2);
    let row = &status(store)[0];
    let shown = row["waiters"].as_array().expect("an array");
    for (waiter, running) in shown.iter().zip([&first, &second]) {
        assert_eq!(waiter["pid"], running.pid(), "{row}");
        assert_eq!(
            (&waiter["host"], &waiter["user"]),
            (&row["host"], &row["user"])
        );
        let waited = waiter["waiting_ms"].as_u64().expect("a number");
        assert_in_time!(waited < 20_000, "{row}");
    }
    assert_eq!(shown.len(), 2, "{row}");
    let table = store.dblock().args(["status", "k"]).run().code(0);
    let text = table.text();
    assert!(text.contains("  waiting   "), "{text}");
    gate.open();
    holder.wait().code(0).quiet();
    first.wait().code(0).quiet();
    let printed = second.wait().code(0);
    printed.says(&["\"k\" has been held for ", "; waiting", "granted"]);
    await_waiters(store, 0);
    store.assert_free("k");
}

/// A waiter that dies without deregistering expires after a while.
fn stale_waiter_is_hidden(store: &TestStore) {
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let waiter = waiting(store).job("true").start();
    await_waiters(store, 1);
    // A waiter that is alive soon renews its row.
    wait::until("the waiter to be hidden", || {
        store.query("UPDATE dblock_waiter SET seen = seen - 91000");
        let shown = &status(store)[0]["waiters"];
        wait::check(*shown == Value::Array(Vec::new()), shown.to_string())
    });
    gate.open();
    holder.wait().code(0).quiet();
    waiter.wait().code(0).quiet();
    await_waiters(store, 0);
}

fn a_wait_ends_in_time(store: &TestStore) {
    const LENGTH: Duration = Duration::from_secs(3);
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let late = store.run("k").args(["--wait", "3"]).job("echo ran").run();
    let late = late
        .code(75)
        .stdout("")
        .one_line(&["\"k\" has been held for "]);
    // On an idle machine it is a few milliseconds late.
    late.took_at_least(LENGTH)
        .took_at_most(LENGTH + Duration::from_secs(3));
    await_waiters(store, 0);
    // A limit of zero does not wait.
    let busy = store.run("k").args(["--wait", "0"]).job("echo ran").run();
    busy.code(75).stdout("").took_at_most(LENGTH);
    gate.open();
    holder.wait().code(0).quiet();
    store.assert_free("k");
}

fn timing_a_signal_ends_a_wait_at_once(store: &TestStore) {
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    for signal in [SIGTERM, SIGINT] {
        let waiter = waiting(store).job("echo ran").start();
        await_waiters(store, 1);
        let begin = Instant::now();
        waiter.signal(signal);
        waiter.wait().signal(signal).stdout("").quiet();
        let took = begin.elapsed();
        // It takes tens of milliseconds; the sleep would take half a minute.
        assert_in_time!(took < Duration::from_secs(3), "{took:?}");
        await_waiters(store, 0);
    }
    assert_eq!(store.rows("k").len(), 1, "the holder is not touched");
    gate.open();
    holder.wait().code(0).quiet();
    store.assert_free("k");
}

/// The statement may have failed after it wrote the row.
#[test]
fn waiter_cleans_up_after_an_unanswered_registration() {
    const KILLED: ServerError = ServerError {
        code: 1927,
        state: "70100",
        message: "Connection was killed",
    };
    let store = TestStore::on_one_server();
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let proxy = MysqlProxy::start(Upstream::Server(store.database().server().port()));
    proxy.order(Stage::Show, Act::ErrorAfter(KILLED), Times::Always);
    let url = store.database().url_at(proxy.port());
    let waiter = waiting(&store).env("DBLOCK_URL", url);
    let waiter = waiter.job("echo ran").start();
    await_waiters(&store, 1);
    waiter.signal(SIGTERM);
    waiter.wait().signal(SIGTERM).stdout("").quiet();
    await_waiters(&store, 0);
    gate.open();
    holder.wait().code(0).quiet();
}

/// As a cluster does when two of its nodes are written to at once.
const REFUSED: ServerError = ServerError {
    code: 1213,
    state: "40001",
    message: "Deadlock found when trying to get lock; try restarting transaction",
};

#[test]
fn refused_removal_of_a_waiter_is_retried() {
    let store = TestStore::on_one_server();
    let proxy = MysqlProxy::start(Upstream::Server(store.database().server().port()));
    let url = store.database().url_at(proxy.port());
    let wait = |ttl, job: &str| {
        let gate = store.gate();
        let holder = store.run("k").hold(&gate.wait());
        let waiter = waiting(&store).env("DBLOCK_URL", &url);
        let waiter = waiter.args(["--ttl", ttl]).job(job).start();
        await_waiters(&store, 1);
        proxy.order(Stage::Forget, Act::Error(REFUSED), Times::Once);
        (gate, holder, waiter)
    };

    // By the release.
    let (gate, holder, waiter) = wait("1m", "exit 0");
    gate.open();
    holder.wait().code(0).quiet();
    waiter.wait().code(0).quiet();
    await_waiters(&store, 0);

    // By a renewal.
    let job = store.gate();
    let (gate, holder, waiter) = wait("6s", &job.wait());
    gate.open();
    holder.wait().code(0).quiet();
    store.wait_for_renewal("k");
    await_waiters(&store, 0);
    job.open();
    waiter.wait().code(0).quiet();

    // By a retry of the same call, if no other follows.
    let (gate, holder, waiter) = wait("1m", "exit 0");
    waiter.signal(SIGTERM);
    waiter.wait().signal(SIGTERM).quiet();
    await_waiters(&store, 0);
    gate.open();
    holder.wait().code(0).quiet();
}

#[test]
fn signal_removes_the_waiter_from_the_server_queue() {
    let store = TestStore::on_one_server();
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    for signal in [SIGTERM, SIGINT] {
        let waiter = waiting(&store).job("echo ran").start();
        await_sleepers(&store, 1);
        let begin = Instant::now();
        waiter.signal(signal);
        waiter.wait().signal(signal).stdout("").quiet();
        let took = begin.elapsed();
        assert_in_time!(took < Duration::from_secs(3), "{took:?}");
        wait::until("the waiter's connections to be gone", || {
            match traces(&store) {
                [connections, _, waiters] if [&*connections, &*waiters] == ["1", "0"] => Ok(()),
                left => Err(format!("{left:?}")),
            }
        });
        assert_eq!(sleepers(&store), 0);
    }
    gate.open();
    holder.wait().code(0).quiet();
    await_no_traces(&store);
}

fn waiters_outlive_a_holder_that_is_killed(store: &TestStore) {
    let gate = store.gate();
    let holder = store.run("k").args(["--ttl", "3s"]).hold(&gate.wait());
    let token = store.row("k").token;
    let waiters: Vec<_> = (1..=3)
        .map(|count| {
            let waiter = waiting(store).job("echo $DBLOCK_TOKEN").start();
            await_waiters(store, count);
            waiter
        })
        .collect();
    holder.signal(SIGKILL);
    holder.wait().fails();
    let mut tokens = vec![token];
    for waiter in waiters {
        let output = waiter.wait().code(0).quiet();
        tokens.push(output.text().trim().parse().expect("a token"));
    }
    tokens[1..].sort_unstable();
    assert_promise!(tokens.is_sorted_by(|a, b| a < b), "{tokens:?}");
    await_waiters(store, 0);
    store.assert_free("k");
}

fn killed_waiter_does_not_block_others(store: &TestStore) {
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let first = waiting(store).job("echo ran").start();
    await_waiters(store, 1);
    let second = waiting(store).job("echo ran").start();
    await_waiters(store, 2);
    first.signal(SIGKILL);
    first.wait().fails().stdout("");
    gate.open();
    holder.wait().code(0).quiet();
    let begin = Instant::now();
    second.wait().code(0).quiet().stdout("ran\n");
    let took = begin.elapsed();
    assert_in_time!(took < Duration::from_secs(10), "{took:?}");
    store.assert_free("k");
    // The dead waiter's row stays until it expires.
    assert_eq!(waiters(store), 1);
}

fn waiters_are_served_in_order(store: &TestStore<'_>) {
    const WAITERS: usize = 6;
    let (gate, order) = (store.gate(), store.file("order"));
    let holder = store.run("k").hold(&gate.wait());
    let waiters: Vec<_> = (1..=WAITERS)
        .map(|number| {
            let job = format!("echo {number} >> '{}'", order.display());
            let waiter = waiting(store).job(&job).start();
            await_sleepers(store, number);
            waiter
        })
        .collect();
    gate.open();
    holder.wait().code(0).quiet();
    for waiter in waiters {
        waiter.wait().code(0).quiet();
    }
    let order = fs::read_to_string(order).expect("the jobs wrote");
    assert_eq!(order, "1\n2\n3\n4\n5\n6\n");
    await_no_traces(store);
}

/// A first attempt between a release and the first waiter's attempt would leave the waiter with the
/// queue lock and the holder without it.
fn timing_newcomer_queues_behind_waiters(store: &TestStore<'_>) {
    const WAITERS: usize = 4;
    const NEWCOMERS: usize = 24;
    let (gate, order) = (store.gate(), store.file("order"));
    let holder = store.run("k").hold(&gate.wait());
    let job = |who: &str| format!("echo {who} >> '{}'; sleep 0.05", order.display());
    let start = |who: &str| waiting(store).arg("--quiet").job(&job(who)).start();
    let mut calls: Vec<_> = (1..=WAITERS)
        .map(|number| {
            let waiter = start("waiter");
            await_sleepers(store, number);
            waiter
        })
        .collect();
    calls.extend((0..NEWCOMERS).map(|number| {
        if number == NEWCOMERS / 8 {
            gate.open();
        }
        start("newcomer")
    }));
    holder.wait().code(0).quiet();
    for call in calls {
        call.wait().code(0).quiet();
    }
    let order = fs::read_to_string(order).expect("the jobs wrote");
    let order: Vec<_> = order.lines().collect();
    assert_eq!(order.len(), WAITERS + NEWCOMERS);
    let (first, _) = order.split_at(WAITERS);
    assert!(first.iter().all(|who| *who == "waiter"), "{order:?}");
    await_no_traces(store);
}

/// A killed waiter's row stays until it expires.
fn a_dead_waiters_row_costs_a_newcomer_no_time(store: &TestStore<'_>) {
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let dead = waiting(store).job("echo ran").start();
    await_sleepers(store, 1);
    dead.signal(SIGKILL);
    dead.wait().fails().stdout("");
    gate.open();
    holder.wait().code(0).quiet();
    assert_eq!(waiters(store), 1);
    await_sleepers(store, 0);
    let patient = waiting(store).args(["--report", "/dev/stdout"]).arg("--");
    let report = patient.arg("true").run().code(0).json();
    let waited = report["waited_ms"].as_u64().expect("a time");
    // A waiter behind others sleeps for at least a second.
    assert_in_time!(waited < 900, "{report}");
}

/// A small server keeps half of its connections for other clients.
#[test]
fn timing_waiters_leave_connections_free_on_a_small_server() {
    let server = Server::start_with(&["--max-connections=20"]);
    let store = TestStore::on(&server);
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let calls: Vec<_> = (0..30)
        .map(|_| waiting(&store).arg("--quiet").job("true").start())
        .collect();
    let seen = format!(
        "SELECT COUNT(*), (SELECT COUNT(*) FROM information_schema.processlist \
         WHERE state = 'User lock') FROM {}.dblock_waiter",
        store.database().name()
    );
    // While all start at once, connections may run out.
    let leaves_half = |waiters: usize| {
        let rows = server.try_query(&seen).map_err(|error| error.to_string())?;
        let [all, sleeping] = [0, 1].map(|column| rows[0][column].parse().unwrap_or(0_usize));
        let is_so = all == waiters && (1..=10).contains(&sleeping);
        wait::check(is_so, format!("{rows:?}"))
    };
    wait::within(LONG_LIMIT, "half of the connections to be free", || {
        leaves_half(30)
    });
    // Waiters without a connection leave in the same way.
    let last = format!(
        "SELECT pid FROM {}.dblock_waiter ORDER BY place DESC LIMIT 5",
        store.database().name()
    );
    let last: Vec<String> = server.try_query(&last).expect("an answer").concat();
    let (leaving, staying): (Vec<_>, Vec<_>) = calls
        .into_iter()
        .partition(|call| last.contains(&call.pid().to_string()));
    for call in &leaving {
        call.signal(SIGTERM);
    }
    for call in leaving {
        call.wait().signal(SIGTERM).quiet();
    }
    wait::until("those who leave to be gone", || leaves_half(25));
    gate.open();
    holder.wait().code(0).quiet();
    for call in staying {
        call.wait().code(0).quiet();
    }
    store.assert_free("k");
    await_no_traces(&store);
}

fn a_waiter_whose_connection_is_cut_goes_on(store: &TestStore<'_>) {
    let (url, proxy) = store.proxy();
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let waiter = waiting(store).env("DBLOCK_URL", url);
    let waiter = waiter.job("echo ran").start();
    await_sleepers(store, 1);
    let connections = proxy.connections();
    proxy.cut();
    wait::until("a new connection", || {
        wait::check(proxy.connections() > connections, waiter.facts())
    });
    waiter.assert_running();
    gate.open();
    holder.wait().code(0).quiet();
    waiter.wait().code(0).quiet().stdout("ran\n");
    await_no_traces(store);
}

#[test]
fn a_waiter_outlives_a_restart_of_the_server() {
    let server = Server::start_for_quick_restarts();
    let store = TestStore::on(&server);
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let waiter = waiting(&store).job("echo ran").start();
    await_sleepers(&store, 1);
    server.kill();
    server.start_again();
    await_waiters(&store, 1);
    waiter.assert_running();
    gate.open();
    holder.wait().code(0);
    waiter.wait().code(0).quiet().stdout("ran\n");
    await_no_traces(&store);
}

#[test]
fn polling_waiter_does_not_use_the_server_queue() {
    let server = Server::start();
    server.execute("SET GLOBAL log_output = 'TABLE'");
    server.execute("SET GLOBAL general_log = ON");
    let asked = |store: &TestStore<'_>, how: &str| -> usize {
        server.execute("TRUNCATE mysql.general_log");
        let gate = store.gate();
        let holder = store.run("k").args(["--wake", how]).hold(&gate.wait());
        let waiter = waiting(store).args(["--wake", how]).job("echo ran").start();
        await_waiters(store, 1);
        if how == "auto" {
            await_sleepers(store, 1);
        }
        gate.open();
        holder.wait().code(0).quiet();
        waiter.wait().code(0).quiet().stdout("ran\n");
        // Split, so that this statement does not find itself.
        let found = "SELECT COUNT(*) FROM mysql.general_log \
                     WHERE argument LIKE CONCAT('%GET', '_LOCK%')";
        let count = server.try_query(found).expect("the log can be read");
        count[0][0].parse().expect("a number")
    };
    let store = TestStore::on(&server);
    assert!(asked(&store, "auto") > 0, "the log shows it");
    assert_eq!(asked(&store, "poll"), 0);
    await_no_traces(&store);
}

#[test]
fn account_without_the_waiter_table_can_wait() {
    let store = TestStore::on_one_server();
    let database = store.database();
    let (name, user) = (database.name(), database.user());
    let server = database.server();
    server.execute(&format!("REVOKE ALL ON {name}.* FROM {user}@'%'"));
    server.execute(&format!(
        "GRANT SELECT, INSERT, UPDATE, DELETE ON {name}.dblock_lock TO {user}@'%'"
    ));
    server.execute(&format!("GRANT SELECT ON {name}.dblock_meta TO {user}@'%'"));
    let gate = store.gate();
    let holder = store.run("k").hold(&gate.wait());
    let waiter = waiting(&store).job("echo ran").start();
    await_sleepers(&store, 1);
    assert_eq!(status(&store)[0]["waiters"], Value::Array(Vec::new()));
    gate.open();
    holder.wait().code(0).quiet();
    waiter.wait().code(0).quiet().stdout("ran\n");
    await_no_traces(&store);
}

/// Older versions wait in the same way as this account.
#[test]
fn waiters_outside_the_table_do_not_starve_one_inside() {
    let store = TestStore::on_one_server();
    let (name, user) = (store.database().name(), store.database().user());
    store.query(&format!("REVOKE ALL ON {name}.* FROM {user}@'%'"));
    for table in ["dblock_lock", "dblock_meta"] {
        store.query(&format!("GRANT ALL ON {name}.{table} TO {user}@'%'"));
    }
    let served = store.file("served");
    let again_and_again = r#"until [ -e "$SERVED" ]; do
        dblock run -qk k --wait -- sh -c '[ -e "$SERVED" ] || sleep 2.5'
        # Such a newcomer cannot yield, so it must not come during the hand-off.
        sleep 1
    done"#;
    let loops = [(); 3].map(|()| store.shell(again_and_again).env("SERVED", &served).start());
    await_sleepers(&store, 2);

    let listed = store
        .administrator()
        .args(["run", "-qk", "k", "--wait", "1m", "touch"]);
    listed.arg(&served).start().wait_within(LONG_LIMIT).code(0);
    for script in loops {
        script.wait().code(0);
    }
}

/// Nobody could resume such a job, so the kernel must not stop it. The guard ensures that by
/// leaving the session.
#[test]
fn a_job_is_orphaned_if_its_shell_exits_during_the_wait() {
    let store = TestStore::embedded();
    let (gate, logout) = (store.gate(), store.gate());
    let holder = store.run("k").hold(&gate.wait());
    let job = "until [ $(cut -d ' ' -f 6 /proc/$PPID/stat) = $PPID ]; do sleep 0.05; done";
    let run = r#"dblock run --key k --wait --timeout 5s --report "$REPORT" -- sh -c "$JOB""#;
    // The pause forces a wait, however fast the test is.
    let script = format!("set -m; {run} & {}; sleep 0.1", logout.wait());
    let shell = store.shell(r#"setsid -w bash -c "$SCRIPT""#);
    let report = store.file("report");
    let shell = shell.env("SCRIPT", script).env("JOB", job);
    let shell = shell.env("REPORT", &report).start();
    await_waiters(&store, 1);
    logout.open();
    wait::until("the shell to exit", || {
        wait::check(!shell.process().is_alive(), shell.facts())
    });
    gate.open();
    holder.wait().code(0);
    let report: Value = wait::until("the report", || {
        serde_json::from_slice(&fs::read(&report).unwrap_or_default())
            .map_err(|why| why.to_string())
    });
    assert_eq!(report["status"], 0, "{report}");
}
