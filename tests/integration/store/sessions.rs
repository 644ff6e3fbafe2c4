//! dblock behaves the same whatever a server or a proxy presets in a session, even if each packet
//! is answered by a different session.
//!
//! One scenario covers the whole life of a lease, and runs under each setting. `contract` tests
//! the individual statements on a server with unusual defaults.

use std::thread;

use serde_json::Value;

use crate::support::dblock::{Dblock, Output};
use crate::support::mysql_proxy::{Backend, MysqlProxy, Upstream};
use crate::support::running::Running;
use crate::support::server::{Server, knows, query_on};
use crate::support::store::{THIEF, TestStore};
use crate::support::{assert_in_time, assert_promise, sample, wait};

/// A key that only a Unicode character set can hold.
const KEY: &str = "schlüssel-日本-🔒";

/// A user of dblock, with one route to the database.
struct Caller<'a> {
    store: &'a TestStore<'a>,
    url: String,
}

impl<'a> Caller<'a> {
    fn direct(store: &'a TestStore<'a>) -> Self {
        let url = store.url();
        Self { store, url }
    }

    fn through(store: &'a TestStore<'a>, proxy: &MysqlProxy) -> Self {
        let url = store.database().url_at(proxy.port());
        Self { store, url }
    }

    fn dblock(&self, words: &[&str]) -> Dblock {
        let dblock = self.store.dblock().env("DBLOCK_URL", &self.url);
        dblock.args(words)
    }

    #[track_caller]
    fn call(&self, words: &[&str], status: i32) -> Output {
        self.dblock(words).run().code(status)
    }

    /// Takes a key and returns the owner id.
    #[track_caller]
    fn acquire(&self, key: &str, ttl: &str) -> String {
        let output = self.call(&["acquire", "--key", key, "--ttl", ttl], 0);
        output.quiet().text().trim_end().to_owned()
    }

    /// Renews or releases.
    #[track_caller]
    fn by_hand(&self, command: &str, key: &str, owner: &str, status: i32) {
        self.call(&[command, "--key", key, "--owner", owner], status);
    }

    /// Returns what `status` says of a key that is held or was held.
    #[track_caller]
    fn look(&self, key: &str) -> Value {
        let output = self.dblock(&["status", "--json", key]).run();
        let rows = output.json();
        assert_eq!(rows.as_array().map(Vec::len), Some(1), "{output:?}");
        rows[0].clone()
    }
}

/// Short enough to be waited for, and long enough for a server that has just
/// been started beside many others.
const SHORT: &str = "6s";

/// Goes through the life of a lease (acquired, busy, renewed, lost, expired, taken over, released),
/// and checks its status throughout.
fn the_life_of_a_lease(caller: &Caller<'_>) {
    let store = caller.store;
    // Held, and nobody else gets it.
    let owner = caller.acquire(KEY, "60s");
    let held = caller.look(KEY);
    assert_eq!(held["key"], KEY);
    assert_eq!(held["owner"], owner.as_str());
    assert_eq!(held["state"], "held");
    assert_lasts(&held, 60);
    assert_acquired_just_now(&held);
    let busy = caller.call(&["acquire", "--key", KEY], 75);
    busy.stdout("").one_line(&[KEY, "has been held for"]);
    let run = caller.dblock(&["run", "--key", KEY]).job("echo started");
    run.run().code(75).stdout("");

    // Renewed by its owner only.
    caller.by_hand("renew", KEY, &owner, 0);
    let renewed = caller.look(KEY);
    assert_eq!(renewed["renewals"], 1, "{renewed}");
    assert_lasts(&renewed, 60);
    for command in ["renew", "release"] {
        caller.by_hand(command, KEY, THIEF, 77);
    }

    // All keys are shown, not only one.
    let other = caller.acquire("another", "60s");
    let all = caller.call(&["status", "--json"], 0).json();
    assert_eq!(all.as_array().map(Vec::len), Some(2), "{all}");
    caller.by_hand("release", "another", &other, 0);

    // Released once.
    caller.by_hand("release", KEY, &owner, 0);
    caller.by_hand("release", KEY, &owner, 77);
    caller.call(&["status", KEY], 77);
    store.assert_free(KEY);

    expiry_and_takeover(caller, &held["token"]);
    renewals_under_a_job(caller);
    a_job_whose_lease_is_lost(caller);
    a_waiter(caller);
    store.assert_free(KEY);
}

fn expiry_and_takeover(caller: &Caller<'_>, earlier: &Value) {
    let first = caller.acquire(KEY, SHORT);
    let seen = caller.look(KEY);
    wait::until("the lease to expire", || {
        let row = caller.look(KEY);
        wait::check(row["state"] == "expired", row.to_string())
    });
    caller.by_hand("renew", KEY, &first, 77);
    let second = caller.acquire(KEY, "60s");
    let taken = caller.look(KEY);
    assert_eq!(taken["owner"], second.as_str());
    let token = |value: &Value| value.as_u64().expect("a token");
    let tokens = [earlier, &seen["token"], &taken["token"]].map(token);
    assert_promise!(tokens.is_sorted_by(|a, b| a < b), "{tokens:?}");
    for command in ["renew", "release"] {
        caller.by_hand(command, KEY, &first, 77);
    }
    assert_eq!(caller.look(KEY)["owner"], second.as_str());
    caller.by_hand("release", KEY, &second, 0);
}

/// A lease that is shorter than its job lasts because it is renewed.
fn renewals_under_a_job(caller: &Caller<'_>) {
    let store = caller.store;
    let gate = store.gate();
    let job = format!("echo $DBLOCK_OWNER; {}; exit 5", gate.wait());
    let mut running = caller
        .dblock(&["run", "--key", KEY, "--ttl", SHORT])
        .job(&job)
        .start();
    let owner = running.lines(1).remove(0);
    let before = store.row(KEY);
    assert_eq!(before.owner, owner);
    let after = store.wait_for_renewal(KEY);
    assert!(after.expire_at > before.expire_at, "{before:?} {after:?}");
    assert_in_time!(store.left_ms(KEY) > 1000, "{after:?}");
    caller.call(&["acquire", "--key", KEY], 75);
    gate.open();
    running.wait().code(5).quiet();
    store.assert_free(KEY);
}

fn a_job_whose_lease_is_lost(caller: &Caller<'_>) {
    let store = caller.store;
    let mut running = caller
        .dblock(&["run", "--key", KEY, "--ttl", SHORT])
        .job("echo; exec sleep 30")
        .start();
    running.lines(1);
    let successor = store.steal(KEY);
    running.wait().code(76).one_line(&[KEY, "lost"]);
    assert_eq!(store.row(KEY), successor);
    store.delete(KEY);
}

fn a_waiter(caller: &Caller<'_>) {
    let first = caller.acquire(KEY, "60s");
    let waiting = waiting(caller, KEY);
    caller.by_hand("release", KEY, &first, 0);
    waiting.wait().code(0).stdout("started\n");
}

/// Checks that a lease of this many seconds has most of them left.
#[track_caller]
fn assert_lasts(row: &Value, seconds: u64) {
    let left = row["remaining_ms"].as_u64().expect("a number");
    let whole = seconds * 1000;
    let passed = u64::try_from(wait::LIMIT.as_millis()).expect("a few seconds");
    assert!((whole - passed..=whole).contains(&left), "{row}");
    assert_eq!(row["ttl_ms"], whole, "{row}");
}

/// Checks that the time of the grant is now, in UTC.
#[track_caller]
fn assert_acquired_just_now(row: &Value) {
    let held = row["held_ms"].as_u64().expect("a number");
    assert!(u128::from(held) <= wait::LIMIT.as_millis(), "{row}");
    let then = row["acquired_at"].as_str().expect("a text");
    let then: jiff::Timestamp = then.parse().expect("RFC 3339");
    let ago = jiff::Timestamp::now().duration_since(then);
    assert!(ago.unsigned_abs() <= wait::LIMIT, "{row}");
}

/// Runs a check on each item, a few at a time, and reports those that fail. Each may start a
/// server, and too many starts at once would stall the disk for all tests.
fn each<T: Copy + Send>(things: &[(&'static str, T)], test: fn(T)) {
    let failed: Vec<_> = things
        .chunks(8)
        .flat_map(|some| together(some, test))
        .collect();
    if !failed.is_empty() {
        // Each thread has reported its failure under its name. A new message would hide from
        // `tests/run` that they were all timeouts.
        std::panic::resume_unwind(Box::new(format!("it goes wrong with {failed:#?}")));
    }
}

fn together<T: Copy + Send>(things: &[(&'static str, T)], test: fn(T)) -> Vec<&'static str> {
    thread::scope(|scope| {
        let start = |&(name, thing)| {
            let one = thread::Builder::new().name(String::from(name));
            let one = one.spawn_scoped(scope, move || test(thing));
            (name, one.expect("a thread"))
        };
        let runs: Vec<_> = things.iter().map(start).collect();
        let failed = |(name, run): (_, thread::ScopedJoinHandle<'_, ()>)| {
            run.join().is_err().then_some(name)
        };
        runs.into_iter().filter_map(failed).collect()
    })
}

/// What an administrator may have put into `init_connect` or made a default.
const SETTINGS: &[&str] = &[
    "SET autocommit=0",
    "SET autocommit=0, completion_type='CHAIN'",
    "SET completion_type='RELEASE'",
    "START TRANSACTION",
    "START TRANSACTION READ ONLY",
    "SET sql_mode=''",
    "SET sql_mode='ANSI'",
    "SET sql_mode='ANSI_QUOTES'",
    "SET sql_mode='EMPTY_STRING_IS_NULL'",
    "SET sql_mode='MSSQL'",
    "SET sql_mode='NO_BACKSLASH_ESCAPES'",
    "SET sql_mode='NO_UNSIGNED_SUBTRACTION,TIME_ROUND_FRACTIONAL'",
    "SET sql_mode='NO_ZERO_DATE,NO_ZERO_IN_DATE,STRICT_ALL_TABLES'",
    "SET sql_mode='ORACLE'",
    "SET sql_mode='PAD_CHAR_TO_FULL_LENGTH'",
    "SET sql_mode='SIMULTANEOUS_ASSIGNMENT'",
    "SET sql_mode='TRADITIONAL'",
    "SET time_zone='+13:00'",
    "SET time_zone='-12:30'",
    "SET timestamp=1000000000",
    "SET timestamp=2000000000",
    "SET SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED",
    "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED",
    "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE",
    "SET NAMES latin1",
    "SET NAMES binary",
    "SET NAMES utf8mb3 COLLATE utf8mb3_general_ci",
    "SET collation_connection=utf8mb4_turkish_ci",
    "SET character_set_results=NULL",
    "SET sql_select_limit=1",
    "SET sql_safe_updates=1",
    "SET max_join_size=1",
    "SET max_statement_time=5",
    "SET max_execution_time=5000",
    "SET wait_timeout=2",
    "SET lc_messages='de_DE', lc_time_names='ja_JP'",
    "SET sql_auto_is_null=1",
    "SET auto_increment_increment=100, auto_increment_offset=50",
    "SET foreign_key_checks=0, unique_checks=0",
];

#[test]
fn sampled_no_setting_of_a_session_changes_anything() {
    let known = SETTINGS.iter().filter(|sql| knows(Server::shared(), sql));
    let settings: Vec<_> = known.map(|&sql| (sql, sql)).collect();
    assert!(settings.len() > SETTINGS.len() * 3 / 4, "{settings:?}");
    each(&Vec::from_iter(sample(settings)), under);
}

fn under(sql: &'static str) {
    let store = TestStore::on_server();
    let port = store.database().server().port();
    let proxy = MysqlProxy::start(Upstream::Prepared(port, sql));
    the_life_of_a_lease(&Caller::through(&store, &proxy));
}

fn in_a_pool(prepared: Option<&'static str>) {
    let store = TestStore::on_one_server();
    let proxy = MysqlProxy::start(Upstream::Pool(Backend::new(&store, prepared)));
    the_life_of_a_lease(&Caller::through(&store, &proxy));
}

#[test]
fn each_packet_may_go_over_a_connection_of_its_own() {
    in_a_pool(None);
}

/// The first packet's settings do not undo a later preset.
#[test]
fn each_packet_may_go_over_a_connection_with_settings_of_its_own() {
    let settings = [
        "SET autocommit=0",
        "START TRANSACTION",
        "SET timestamp=1000000000",
        "SET timestamp=2000000000",
        "SET NAMES latin1",
        "SET sql_safe_updates=1",
        "SET SESSION TRANSACTION ISOLATION LEVEL SERIALIZABLE",
    ];
    each(&settings.map(|sql| (sql, Some(sql))), in_a_pool);
}

/// A renewal counts only if the server commits it, by its own clock: while a job runs, nobody else
/// gets its key.
#[test]
fn timing_a_key_stays_taken_whatever_the_next_connection_presets() {
    let settings = [
        "SET autocommit=0",
        "SET timestamp=1000000000",
        "SET timestamp=2000000000",
    ];
    each(&settings.map(|sql| (sql, sql)), a_rival_waits_in_vain);
}

fn a_rival_waits_in_vain(prepared: &'static str) {
    let store = TestStore::on_one_server();
    let proxy = MysqlProxy::start(Upstream::Pool(Backend::new(&store, Some(prepared))));
    let caller = Caller::through(&store, &proxy);
    let gate = store.gate();
    let mut holder = caller
        .dblock(&["run", "--key", KEY, "--ttl", "2s"])
        .job(&format!("echo; {}; exit 5", gate.wait()))
        .start();
    holder.lines(1);
    // Twice as long as the lease lasts without a renewal.
    let rival = ["run", "--key", KEY, "--wait", "4s"];
    let rival = Caller::direct(&store).dblock(&rival).job("echo started");
    rival.run().code(75).stdout("");
    holder.assert_running();
    gate.open();
    holder.wait().code(5).quiet();
    store.assert_free(KEY);
}

/// A run that waits for a block to end is granted the key, releases it, and records the previous
/// holder, which never came back. It does so in a transaction, whose COMMIT starts another one
/// here.
#[test]
fn grant_is_committed_despite_chained_transactions() {
    let store = TestStore::on_one_server();
    let port = store.database().server().port();
    let proxy = MysqlProxy::start(Upstream::Prepared(port, "SET completion_type='CHAIN'"));
    let caller = Caller::through(&store, &proxy);
    caller.acquire(KEY, "1m");
    store.query("UPDATE dblock_lock SET expire_at=1");
    caller.call(&["block", KEY], 0);
    let gate = store.gate();
    let mut run = caller
        .dblock(&["run", "--key", KEY, "--wait", "20s", "--verbose"])
        .job(&format!("echo $DBLOCK_OWNER; {}", gate.wait()))
        .start();
    wait::until("a run to wait", || {
        let facts = run.facts();
        if facts.contains("; waiting") {
            Ok(())
        } else {
            Err(facts)
        }
    });
    caller.call(&["unblock", KEY], 0);
    let owner = run.lines(1).remove(0);
    assert_eq!(store.row(KEY).owner, owner);
    gate.open();
    run.wait().code(0);
    store.assert_free(KEY);
}

#[test]
fn proxy_may_count_found_rows() {
    let store = TestStore::on_server();
    let port = store.database().server().port();
    let proxy = MysqlProxy::start(Upstream::FoundRows(port));
    the_life_of_a_lease(&Caller::through(&store, &proxy));
}

/// A read/write splitter between a server and a lagging replica.
struct Split<'a> {
    copy: TestStore<'static>,
    proxy: MysqlProxy,
    store: &'a TestStore<'static>,
}

impl<'a> Split<'a> {
    /// Starts one whose replica has no rows yet.
    fn of(store: &'a TestStore<'static>) -> Self {
        let copy = TestStore::on_server();
        let writer = Backend::new(store, None);
        let reader = Backend::new(&copy, None);
        let proxy = MysqlProxy::start(Upstream::Splitter { writer, reader });
        Self { copy, proxy, store }
    }

    fn caller(&self) -> Caller<'_> {
        Caller::through(self.store, &self.proxy)
    }
}

#[test]
fn empty_replica_does_no_harm() {
    let store = TestStore::on_server();
    the_life_of_a_lease(&Split::of(&store).caller());
}

#[test]
fn stale_replica_does_no_harm() {
    let store = TestStore::on_server();
    let split = Split::of(&store);
    let caller = split.caller();
    // Still held on the replica, but released on the primary.
    Caller::direct(&split.copy).acquire("k", "600s");
    let run = caller.dblock(&["run", "--key", "k"]).job("exit 5");
    run.run().code(5).quiet();

    let owner = caller.acquire("k", "60s");
    let waiting = waiting(&caller, "k");
    caller.by_hand("renew", "k", &owner, 0);
    caller.by_hand("release", "k", &owner, 0);
    // The replica catches up.
    split.copy.delete("k");
    waiting.wait().code(0).stdout("started\n");
    store.assert_free("k");
}

/// Starts a run that waits for a key.
#[track_caller]
fn waiting(caller: &Caller<'_>, key: &str) -> Running {
    let waiting = caller
        .dblock(&["run", "--key", key, "--wait", "15s", "--verbose"])
        .job("echo started")
        .start();
    wait::until("a run to wait", || {
        let facts = waiting.facts();
        if facts.contains("; waiting") {
            Ok(())
        } else {
            Err(facts)
        }
    });
    waiting
}

// Time zones.

/// Creates a time zone that is two hours ahead of UTC until `after` seconds from now and one hour
/// ahead afterwards, or the other way round.
fn time_zone(server: &Server, name: &str, after: i64, hours: [i64; 2]) {
    let mut connection = server.connect().expect("the administrator can connect");
    let mut execute = |sql: &str| {
        query_on(&mut connection, sql).unwrap_or_else(|error| panic!("{sql}: {error}"));
    };
    execute("INSERT INTO mysql.time_zone (Use_leap_seconds) VALUES ('N')");
    execute("SET @zone = LAST_INSERT_ID()");
    execute(&format!(
        "INSERT INTO mysql.time_zone_name VALUES ('{name}', @zone)"
    ));
    for (number, hours) in hours.iter().enumerate() {
        execute(&format!(
            "INSERT INTO mysql.time_zone_transition_type \
             VALUES (@zone, {number}, {hours} * 3600, {hours} - 1, 'X{number}')"
        ));
    }
    execute("INSERT INTO mysql.time_zone_transition VALUES (@zone, 0, 0)");
    execute(&format!(
        "INSERT INTO mysql.time_zone_transition VALUES (@zone, UNIX_TIMESTAMP() + {after}, 1)"
    ));
}

/// The repeated hour: the local time is the same as an hour ago.
#[test]
fn repeated_hour_at_the_end_of_summer_time() {
    let server = Server::shared();
    time_zone(server, "Dblock/Twice", -600, [2, 1]);
    let mut connection = server.connect().expect("the administrator can connect");
    query_on(&mut connection, "SET time_zone='Dblock/Twice'").expect("a time zone");
    let sql = "SELECT ROUND(UNIX_TIMESTAMP() - UNIX_TIMESTAMP(NOW()))";
    let wrong = query_on(&mut connection, sql).expect("an answer");
    assert_eq!(wrong, [["3600"]], "the server takes it for the first one");
    under("SET time_zone='Dblock/Twice'");
}

#[test]
fn clocks_that_are_changed_while_a_lease_runs() {
    let server = Server::shared();
    time_zone(server, "Dblock/Back", 2, [2, 1]);
    time_zone(server, "Dblock/Forth", 2, [1, 2]);
    let zones = [
        "SET time_zone='Dblock/Back'",
        "SET time_zone='Dblock/Forth'",
    ];
    each(&zones.map(|sql| (sql, sql)), under);
}

// Servers with flags.

fn on_a_server_with(flags: &[&str]) {
    let server = Server::start_with(flags);
    let store = TestStore::on(&server);
    the_life_of_a_lease(&Caller::direct(&store));
    let url = format!("{}&lock=row", store.database().url());
    store
        .run("row")
        .env("DBLOCK_URL", url)
        .job("true")
        .run()
        .code(0);
}

#[test]
fn binary_logs_of_statements() {
    on_a_server_with(&["--log-bin=log", "--binlog-format=STATEMENT"]);
}

/// Binary logs with MariaDB's defaults, and a server whose clock no session may set.
#[test]
fn binary_logs_of_both_kinds_and_a_clock_of_mariadbs_own() {
    on_a_server_with(&[
        "--log-bin=log",
        "--binlog-format=MIXED",
        "--secure-timestamp=YES",
    ]);
}

/// All relevant defaults, changed on the server at once.
#[test]
fn server_with_unusual_settings() {
    let server = Server::start_with(&[
        "--sql-mode=",
        "--innodb-default-row-format=compact",
        "--transaction-isolation=SERIALIZABLE",
        "--character-set-server=latin1",
        "--default-time-zone=+05:45",
        "--wait-timeout=2",
        "--interactive-timeout=2",
        "--init-connect=SET timestamp=1500000000, sql_mode='', autocommit=0; SET NAMES latin1",
    ]);
    let store = TestStore::on(&server);
    let caller = Caller::direct(&store);
    the_life_of_a_lease(&caller);
    keys_that_are_too_long(&store);
    keys_that_are_just_short_enough(&caller);
    // Longer than a connection may be idle here, and without a renewal.
    let run = caller.dblock(&["run", "--key", KEY, "--ttl", "60s"]);
    run.job("sleep 3; exit 5").run().code(5).quiet();
    store.assert_free(KEY);
}

/// A key is never truncated: the limit is checked before connecting.
fn keys_that_are_too_long(store: &TestStore<'_>) {
    let proxy = MysqlProxy::start(Upstream::None);
    let caller = Caller::through(store, &proxy);
    for key in ["x".repeat(300), "x".repeat(256), "ä".repeat(128)] {
        for command in ["run", "acquire"] {
            let call = caller.dblock(&[command, "--key", &key]);
            let call = if command == "run" {
                call.job("echo started")
            } else {
                call
            };
            call.run().code(64).stdout("").says(&["255"]);
        }
    }
    assert_eq!(proxy.connections(), 0);
}

/// Two keys that differ in their last byte only are two locks.
fn keys_that_are_just_short_enough(caller: &Caller<'_>) {
    for start in ["x".repeat(254), "ä".repeat(127), "日".repeat(84) + "ab"] {
        let keys = ["1", "2"].map(|end| format!("{start}{end}"));
        let owners = [&keys[0], &keys[1]].map(|key| caller.acquire(key, "60s"));
        for (key, owner) in keys.iter().zip(&owners) {
            assert_eq!(caller.look(key)["owner"], owner.as_str());
            caller.call(&["acquire", "--key", key], 75);
            caller.by_hand("release", key, owner, 0);
        }
    }
}
