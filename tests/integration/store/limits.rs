//! A server at its limits: too many clients, locked tables, idle connections that are closed, and
//! foreign rows.

use std::fs;
use std::io::Write as _;
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use mysql::Conn;

use crate::support::dblock::{Dblock, Output};
use crate::support::outcome::status;
use crate::support::proxy::Proxy;
use crate::support::running::Running;
use crate::support::server::{SLOW, Server, query_on};
use crate::support::store::{Gate, TestStore};
use crate::support::{PASSWORD_VARIABLE, assert_in_time, assert_promise, wait};

/// What a busy machine may add to a documented time.
fn generous(limit: Duration) -> Duration {
    limit * 2 + Duration::from_secs(2)
}

// Many runs at once.

/// How many runs start at once.
const STARTERS: usize = 100;

/// A lease so short that it keeps its connection on a full server.
const KEEPS: &str = "--ttl=9s";

/// Runs that were started at once, half of them under one key. Their jobs keep
/// their connections until the gate is opened.
struct Burst<'store> {
    store: &'store TestStore<'store>,
    files: PathBuf,
    gate: Gate,
    calls: Vec<Running>,
}

impl<'store> Burst<'store> {
    #[track_caller]
    fn start(store: &'store TestStore<'_>, count: usize, wait: &[&str]) -> Self {
        let files = store.file("jobs");
        fs::create_dir(&files).expect("a directory for the jobs' files");
        let gate = store.gate();
        let job = format!(
            "cd '{}' || exit 1; mkdir $DBLOCK_KEY || echo $DBLOCK_KEY >> overlaps; {}; \
             echo $DBLOCK_KEY $DBLOCK_TOKEN >> ran; rmdir $DBLOCK_KEY",
            files.display(),
            gate.wait()
        );
        let calls = (0..count).map(|number| {
            let own = format!("key-{number}");
            let key = if number % 2 == 0 { "shared" } else { &own };
            store.run(key).args(wait).job(&job).start()
        });
        let calls = calls.collect();
        Self {
            store,
            files,
            gate,
            calls,
        }
    }

    /// Waits until this many are left.
    #[track_caller]
    fn wait_until_left(&self, most: usize) {
        wait::until("all others to end", || {
            let alive = |call: &&Running| call.process().is_alive();
            match self.calls.iter().filter(alive).count() {
                left if left <= most => Ok(()),
                left => Err(format!("{left} are left")),
            }
        });
    }

    /// Opens the gate, checks that each job that dblock reports as run did run once and alone, and
    /// returns the outputs.
    #[track_caller]
    fn finish(self) -> Vec<Output> {
        self.gate.open();
        let outputs: Vec<_> = self.calls.into_iter().map(Running::wait).collect();
        let read = |name: &str| fs::read_to_string(self.files.join(name)).unwrap_or_default();
        assert_promise!(read("overlaps").is_empty(), "jobs overlapped");
        let ran = read("ran");
        let mut lines: Vec<_> = ran.lines().collect();
        lines.sort_unstable();
        lines.dedup();
        let good = outputs.iter().filter(|output| status(output) == 0).count();
        assert_eq!((lines.len(), ran.lines().count()), (good, good), "{ran}");
        let rows = self.store.query("SELECT lock_key FROM dblock_lock");
        assert!(rows.is_empty(), "{rows:?}");
        outputs
    }
}

/// Waits until a server counter reaches this value.
#[track_caller]
fn wait_for_status(server: &Server, name: &str, least: u64) {
    wait::until(name, || {
        let value = server.status(name)?;
        wait::check(value >= least, format!("{value}"))
    });
}

/// Once half of the connections are in use, jobs and waiters connect only for their calls.
#[test]
fn a_small_server_has_room_for_many_jobs() {
    let server = Server::start_with(&["--max-connections=20"]);
    let store = TestStore::on(&server);
    let burst = Burst::start(&store, STARTERS, &["--wait", "60s", "--ttl=10s"]);
    wait::until("each key to be held and renewed", || {
        let name = store.database().name();
        let renewed = format!("SELECT lock_key FROM {name}.dblock_lock WHERE renewals > 0");
        let rows = server
            .try_query(&renewed)
            .map_err(|error| error.to_string())?;
        wait::check(rows.len() > STARTERS / 2, format!("{} are", rows.len()))
    });
    wait::until("room for others", || {
        match server.status("Threads_connected")? {
            0..=12 => Ok(()),
            count => Err(format!("{count} connections are in use")),
        }
    });
    for output in burst.finish() {
        output.code(0).quiet();
    }
}

#[test]
fn waiter_gets_a_connection_and_the_lock() {
    let server = Server::start_with(&["--max-connections=20"]);
    let store = TestStore::on(&server);
    let burst = Burst::start(&store, STARTERS, &["--wait", "60s", KEEPS]);
    // More than once for each run that found the server full.
    wait_for_status(&server, "Connection_errors_max_connections", 200);
    for output in burst.finish() {
        output.code(0).quiet();
    }
}

#[test]
fn no_wait_reports_the_exhausted_resource() {
    let server = Server::start_with(&["--max-connections=20"]);
    let store = TestStore::on(&server);
    let burst = Burst::start(&store, STARTERS, &["--no-wait", KEEPS]);
    burst.wait_until_left(20);
    let mut refused = 0;
    for output in burst.finish() {
        match status(&output) {
            0 => output.quiet(),
            75 => output.one_line(&["\"shared\" has been held for "]),
            69 => {
                refused += 1;
                output.one_line(&["Too many connections"])
            }
            other => panic!("status {other}: {}", output.stderr),
        };
    }
    assert!(refused > 0, "there were connections for all");
}

#[test]
fn an_account_with_few_connections_waits_for_one() {
    let store = TestStore::on_one_server();
    let (server, user) = (store.database().server(), store.database().user());
    server.execute(&format!(
        "ALTER USER {user}@'%' WITH MAX_USER_CONNECTIONS 3"
    ));
    let burst = Burst::start(&store, 20, &["--wait", "60s"]);
    // Each belongs to a holder or a waiter.
    let used = format!("SELECT id FROM information_schema.processlist WHERE user = '{user}'");
    wait::until("all connections to be in use", || {
        match store.query(&used).len() {
            3 => Ok(()),
            other => Err(format!("{other} are")),
        }
    });
    for output in burst.finish() {
        output.code(0).quiet();
    }
}

/// A server blocks a host whose connections are cut too often, so there must
/// not be many.
#[test]
fn cut_connections_are_retried_with_backoff() {
    let store = TestStore::on_one_server();
    let proxy = Proxy::start(store.database().server().port());
    proxy.refuse();
    let url = store.database().url_at(proxy.port());
    for (wait, most) in [(&["--no-wait"][..], 1), (&["--wait", "60s"], 30)] {
        let before = proxy.connections();
        let run = store.run("k").env("DBLOCK_URL", &url).args(wait);
        let run = run.args(["--", "true"]).run();
        run.code(69)
            .one_line(&[&format!("127.0.0.1:{}", proxy.port())])
            .took_at_most(generous(Duration::from_secs(5)));
        let made = proxy.connections() - before;
        assert!((1..=most).contains(&made), "{made} connections");
    }
    store.assert_free("k");
}

/// Answers each connection with an error in place of a greeting, and counts.
///
/// A real server blocks a host only after a name lookup that not every machine supports. It sends
/// the same packet.
fn server_that_greets_with(code: u16, text: &'static str) -> (u16, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("there is a free port");
    let port = listener.local_addr().expect("it has an address").port();
    let count = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&count);
    let greet = move || {
        for mut client in listener.incoming().flatten() {
            counter.fetch_add(1, Ordering::SeqCst);
            let mut packet = vec![0xff];
            packet.extend(code.to_le_bytes());
            packet.extend(text.as_bytes());
            let length = u8::try_from(packet.len()).expect("a short text");
            client.write_all(&[length, 0, 0, 0]).ok();
            client.write_all(&packet).ok();
        }
    };
    // It ends with the test process, and needs no cleanup.
    thread::spawn(greet);
    (port, count)
}

#[test]
fn blocked_host_is_reported_and_connects_once() {
    let store = TestStore::on_one_server();
    let marker = store.file("started");
    let (port, count) = server_that_greets_with(
        1129,
        "Host '192.0.2.7' is blocked because of many connection errors; unblock with \
         'mariadb-admin flush-hosts'",
    );
    let url = store.database().url_at(port);
    for (number, wait) in [&["--no-wait"][..], &["--wait", "60s"]].iter().enumerate() {
        let run = store.run("k").env("DBLOCK_URL", &url).args(*wait);
        let run = run.args(["--", "touch"]).arg(&marker).run();
        run.code(78)
            .one_line(&["is blocked", "flush-hosts", "1129"])
            .took_at_most(generous(Duration::from_secs(5)));
        assert_eq!(count.load(Ordering::SeqCst), number + 1);
    }
    assert!(!marker.exists(), "the job was started");
}

#[test]
fn a_wrong_password_is_not_tried_again_and_again() {
    const CALLS: usize = 20;
    let store = TestStore::on_one_server();
    let proxy = Proxy::start(store.database().server().port());
    let url = store.database().url_at(proxy.port());
    let calls: Vec<_> = (0..CALLS)
        .map(|number| {
            let wait = if number % 2 == 0 {
                "--no-wait"
            } else {
                "--wait"
            };
            let run = store.run("k").env("DBLOCK_URL", &url);
            let run = run.env(PASSWORD_VARIABLE, "another").arg(wait);
            run.args(["--", "true"]).start()
        })
        .collect();
    for call in calls {
        call.wait()
            .code(78)
            .stdout("")
            .one_line(&["Access denied", store.database().user()]);
    }
    // A server that locks accounts counts each attempt.
    assert_eq!(proxy.connections(), CALLS);
    store.run("k").args(["--", "true"]).run().code(0).quiet();
}

// Somebody blocks the table.

/// What another session does to the lock table, until it is dropped.
struct Blocker {
    session: Option<Conn>,
    waiting: Option<JoinHandle<()>>,
}

impl Drop for Blocker {
    fn drop(&mut self) {
        drop(self.session.take());
        if let Some(waiting) = self.waiting.take() {
            waiting.join().ok();
        }
    }
}

#[track_caller]
fn block(store: &TestStore<'_>, statements: &[&str]) -> Blocker {
    let mut session = store.database().connect();
    for sql in statements {
        query_on(&mut session, sql).unwrap_or_else(|error| panic!("{sql}: {error}"));
    }
    Blocker {
        session: Some(session),
        waiting: None,
    }
}

/// A transaction that has changed the row of `k` and was forgotten. It names
/// the whole primary key: with a part of it, InnoDB would lock the gaps beside
/// the row as well.
fn forgotten_transaction(store: &TestStore<'_>) -> Blocker {
    let change = "UPDATE dblock_lock SET note = 'open' WHERE lock_key = 'k' AND slot = 0";
    block(store, &["BEGIN", change])
}

/// A backup, say.
fn locked_tables(store: &TestStore<'_>) -> Blocker {
    block(store, &["LOCK TABLES dblock_lock WRITE"])
}

/// A schema change that waits for a transaction, ahead of everybody else.
fn waiting_change(store: &TestStore<'_>) -> Blocker {
    let mut blocker = block(store, &["BEGIN", "SELECT * FROM dblock_lock"]);
    let mut other = store.database().connect();
    let number = other.connection_id();
    blocker.waiting = Some(thread::spawn(move || {
        query_on(
            &mut other,
            "ALTER TABLE dblock_lock ADD COLUMN more INT NULL",
        )
        .ok();
    }));
    wait::until("the change to wait", || {
        let state = format!("SELECT state FROM information_schema.processlist WHERE id = {number}");
        let state = store.query(&state);
        match state.first().map(|row| row[0].as_str()) {
            Some("Waiting for table metadata lock") => Ok(()),
            other => Err(format!("{other:?}")),
        }
    });
    blocker
}

/// The timeout of all commands here.
const CONTACT: Duration = Duration::from_secs(4);

/// Which commands may proceed meanwhile.
enum Effect {
    /// All but those that change the row of `k`.
    OneRow,
    /// Nobody.
    WholeTable,
}

/// Checks each command's message and duration, and that none of them takes effect later.
fn all_commands_under(blocker: fn(&TestStore<'_>) -> Blocker, effect: &Effect) {
    let store = &TestStore::on_one_server();
    let acquire = store
        .dblock()
        .args(["acquire", "--key", "k", "--ttl", "600s"]);
    let owner = &acquire.run().code(0).quiet().text().trim_end().to_owned();
    let before = store.row("k");
    let blocking = blocker(store);
    let by_hand = |command: &str| {
        let call = store.dblock().args([command, "--key", "k"]);
        call.args(["--owner", owner])
    };
    let waiting = ["--wait", "3s"];
    let reads = matches!(effect, Effect::OneRow);
    // Each with its time limit, and whether it proceeds.
    let calls: [(Dblock, Duration, bool); 10] = [
        (store.run("k"), CONTACT, false),
        (store.run("k").args(waiting), Duration::from_secs(3), false),
        (store.run("other"), CONTACT, reads),
        (store.dblock().args(["acquire", "--key=k"]), CONTACT, false),
        // One call to find the row, and one to change it.
        (by_hand("renew"), CONTACT * 2, false),
        (by_hand("release"), CONTACT * 2, false),
        (
            store.dblock().args(["force-release", "k", "--yes"]),
            CONTACT * 2,
            false,
        ),
        (by_hand("check"), CONTACT, reads),
        (store.dblock().args(["status", "k"]), CONTACT, reads),
        (store.dblock().arg("status"), CONTACT, reads),
    ];
    thread::scope(|scope| {
        for (number, (call, limit, goes_on)) in calls.into_iter().enumerate() {
            scope.spawn(move || {
                let call = call.args(["--connect-timeout", "4s"]);
                let call = if number < 3 {
                    call.args(["--", "true"])
                } else {
                    call
                };
                let output = call.run();
                let took = output.took;
                if goes_on {
                    output.code(0).quiet();
                } else {
                    output.code(69).stdout("").one_line(&["Lock wait timeout"]);
                }
                assert_in_time!(took <= generous(limit), "{took:?}");
            });
        }
    });
    drop(blocking);
    // Commands that have exited may have left something on the server.
    let user = store.database().user();
    let left =
        format!("SELECT id, state, info FROM information_schema.processlist WHERE user = '{user}'");
    wait::until("the server to have done with them", || {
        match store.query(&left) {
            rows if rows.is_empty() => Ok(()),
            rows => Err(format!("{rows:?}")),
        }
    });
    assert_eq!(store.row("k"), before);
    assert_eq!(store.query("SELECT lock_key FROM dblock_lock"), [["k"]]);
    by_hand("release").run().code(0).quiet();
    store.run("k").args(["--", "true"]).run().code(0).quiet();
}

#[test]
fn open_transaction_blocks_only_its_own_row() {
    all_commands_under(forgotten_transaction, &Effect::OneRow);
}

#[test]
fn under_locked_tables_each_command_ends_in_time() {
    all_commands_under(locked_tables, &Effect::WholeTable);
}

#[test]
fn commands_time_out_behind_a_pending_alter() {
    all_commands_under(waiting_change, &Effect::WholeTable);
}

#[test]
fn run_survives_a_briefly_locked_table() {
    let store = TestStore::on_one_server();
    let gate = store.gate();
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let mut running = store.run("k").args(["--ttl", "18s"]).job(&job).start();
    running.job();
    let blocking = locked_tables(&store);
    wait::until("two renewals in vain", || {
        let facts = running.facts();
        if facts.contains("still trying") {
            return Ok(());
        }
        running.assert_running();
        Err(facts)
    });
    drop(blocking);
    wait::until("a renewal", || match store.row("k") {
        row if row.renewals > 0 => Ok(()),
        row => Err(format!("{row:?}; {}", running.facts())),
    });
    gate.open();
    let output = running
        .wait()
        .code(5)
        .says(&["Lock wait timeout", "is working again"]);
    assert_eq!(output.stderr.lines().count(), 2, "{}", output.stderr);
    store.assert_free("k");
}

// Idle connections that are closed.

#[test]
fn a_server_that_ends_idle_connections_soon_costs_nothing() {
    let server = Server::start_with(&["--wait-timeout=2", "--interactive-timeout=2"]);
    let store = TestStore::on(&server);
    let proxy = Proxy::start(server.port());
    let url = store.database().url_at(proxy.port());
    let run = store.run("k").env("DBLOCK_URL", url);
    let run = run.args(["--ttl", "30s"]).job("sleep 7; exit 5").run();
    run.code(5).quiet();
    assert_eq!(proxy.connections(), 1);
    store.assert_free("k");
}

/// Kills a user's idle connections, and returns their number. A new one may be in use before the
/// KILL arrives, which is a different fault.
fn kill_connections(store: &TestStore<'_>) -> usize {
    let user = store.database().user();
    let list = format!(
        "SELECT id FROM information_schema.processlist \
         WHERE user = '{user}' AND command = 'Sleep' AND {SLOW}"
    );
    let idle = store.query(&list);
    for row in &idle {
        // It may have ended by itself.
        store
            .database()
            .server()
            .try_query(&format!("KILL {}", row[0]))
            .ok();
    }
    idle.len()
}

#[test]
fn killed_connections_are_survived_silently() {
    let store = TestStore::on_one_server();
    let gate = store.gate();
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let mut running = store.run("k").args(["--ttl", "6s"]).job(&job).start();
    running.job();
    let (mut killed, mut last) = (0, Instant::now());
    wait::until("renewals in spite of all", || {
        // A connection lives for a second at most.
        if last.elapsed() > Duration::from_secs(1) {
            last = Instant::now();
            killed += kill_connections(&store);
        }
        let row = store.row("k");
        wait::check(
            row.renewals >= 3 && killed >= 3,
            format!("{killed} killed, {row:?}; {}", running.facts()),
        )
    });
    // One more, so that the release has to connect first.
    wait::until("the last one", || match kill_connections(&store) {
        0 => Err(running.facts()),
        _ => Ok(()),
    });
    gate.open();
    running.wait().code(5).quiet();
    store.assert_free("k");
}

#[test]
fn release_reconnects_after_an_idle_cut() {
    let store = TestStore::on_one_server();
    let proxy = Proxy::start(store.database().server().port());
    let gate = store.gate();
    let url = store.database().url_at(proxy.port());
    let job = format!("echo $$; {}; exit 5", gate.wait());
    let run = store.run("k").env("DBLOCK_URL", url);
    let mut running = run.args(["--ttl", "30s"]).job(&job).start();
    running.job();
    proxy.cut();
    gate.open();
    running.wait().code(5).quiet();
    assert_eq!(proxy.connections(), 2);
    store.assert_free("k");
}

// Foreign rows.

/// Inserts a row with strict mode off, so that the server also accepts invalid values.
fn insert(store: &TestStore<'_>, key: &str, expire_at: &str, owner: &str) {
    store.database().query_leniently(&format!(
        "INSERT INTO dblock_lock (lock_key, owner_id, token, \
         expire_at, acquired_at, ttl_ms, kind, host, pid, user_name, command) VALUES \
         ({key}, {owner}, 5, {expire_at}, '2024-02-03 04:05:06.789', 30000, 'run', 'old-host', \
         1, 'somebody', 'a command')"
    ));
}

const IN_2099: &str = "4070908800000";

fn status_of(store: &TestStore<'_>, key: &str) -> (Output, Output) {
    let look = || store.dblock().args(["status", key]);
    (look().run(), look().arg("--json").run())
}

fn force(store: &TestStore<'_>, key: &str) -> Output {
    let force = ["force-release", key, "--yes", "--now"];
    store.dblock().args(force).run()
}

#[test]
fn obsolete_rows_do_not_block_a_grant() {
    let store = TestStore::on_one_server();
    let months_ago = "1700000000000";
    for (number, end) in [months_ago, "0", "-1", "-9223372036854775808"]
        .into_iter()
        .enumerate()
    {
        let key = format!("past-{number}");
        let again = || insert(&store, &format!("'{key}'"), end, "UUID()");
        again();
        let (shown, json) = status_of(&store, &key);
        assert!(shown.code(77).quiet().text().contains("expired"), "{end}");
        let json = json.code(77).quiet().json();
        assert_eq!(json[0]["state"], "expired", "{end}");
        assert_eq!(json[0]["remaining_ms"], 0, "{end}");
        let run = store.run(&key).args(["--", "true"]).run();
        run.code(0).quiet().took_at_most(generous(CONTACT));
        store.assert_free(&key);
        again();
        let forced = force(&store, &key).code(0);
        assert!(forced.text().contains("old-host"), "{}", forced.text());
        store.assert_free(&key);
    }
}

#[test]
fn rows_of_the_far_future_are_busy_and_can_be_removed() {
    let store = TestStore::on_one_server();
    for (key, end, owner) in [
        ("late", IN_2099, "UUID()"),
        ("last", "9223372036854775807", "UUID()"),
        ("no-uuid", IN_2099, "'me'"),
        ("no-owner", IN_2099, "''"),
        ("injected", IN_2099, "'x'' OR ''1''=''1'"),
    ] {
        insert(&store, &format!("'{key}'"), end, owner);
        let (shown, json) = status_of(&store, key);
        assert!(shown.code(0).quiet().text().contains("held"), "{key}");
        let json = json.code(0).quiet().json();
        assert_eq!(json[0]["state"], "held", "{key}");
        assert_eq!(json[0]["acquired_at"], "2024-02-03T04:05:06.789Z", "{key}");
        let marker = store.file("started");
        let run = store.run(key).args(["--", "touch"]).arg(&marker).run();
        run.code(75)
            .one_line(&["has been held for ", "d ", " by old-host"]);
        assert!(!marker.exists(), "the job was started");
        let forced = force(&store, key).code(0);
        assert!(forced.text().contains("old-host"), "{}", forced.text());
        store.assert_free(key);
        store.run(key).args(["--", "true"]).run().code(0).quiet();
    }
}

/// Keys that dblock rejects, so nobody can request them. `status` shows them without harming the
/// terminal, and they affect no other key.
#[test]
fn invalid_keys_are_shown_and_do_no_harm() {
    let store = TestStore::on_one_server();
    let keys = [
        "x'610a1b5b324a62'", // a line end and what clears a terminal
        "'a '",
        "x'07'",
        "x'00'",
        "_utf8mb4 x'c285'",
    ];
    for key in keys {
        insert(&store, key, IN_2099, "UUID()");
    }
    let shown = store.dblock().arg("status").run().code(0).quiet();
    let text = shown.text();
    // A line for each, the header, and the numbers above it.
    assert_eq!(text.lines().count(), keys.len() + 2, "{text}");
    let is_harmful = |c: char| c.is_control() && c != '\n';
    assert!(!text.contains(is_harmful), "{text:?}");
    let json = store.dblock().args(["status", "--json"]).run();
    let json = json.code(0).quiet().json();
    assert_eq!(json.as_array().map(Vec::len), Some(keys.len()), "{json}");
    store
        .run("other")
        .args(["--", "true"])
        .run()
        .code(0)
        .quiet();
    store.assert_free("other");
}
