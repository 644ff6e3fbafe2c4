//! A job that checks its token at each write, as in `docs/reference/fencing.md`, with a holder that is
//! stopped for longer than its lease.

use mysql::prelude::Queryable as _;
use mysql::{Conn, Error};
use nix::sys::signal::Signal::{SIGCONT, SIGSTOP};

use crate::support::running::Running;
use crate::support::server::{SLOW, knows};
use crate::support::store::TestStore;
use crate::support::{assert_promise, wait};

/// Error 1242: the subquery of the statement returns two rows.
const NOT_HELD: u16 = 1242;

/// Starts a run of `k` whose job prints its token and the statement, and
/// returns both.
#[track_caller]
fn holder(store: &TestStore, ttl: &str, gate: &str) -> (Running, u64, String) {
    let job = format!("echo $DBLOCK_TOKEN; dblock check --print-sql; {gate}");
    let mut running = store.run("k").args(["--ttl", ttl]).hold(&job);
    let token = running.first_line_of_script().parse().expect("a token");
    let sql = running.lines(3).remove(2);
    (running, token, sql)
}

#[track_caller]
fn assert_refused(answer: Result<Vec<mysql::Row>, Error>) {
    match answer {
        Err(Error::MySqlError(error)) => assert_eq!(error.code, NOT_HELD, "{error}"),
        other => panic!("not refused: {other:?}"),
    }
}

/// Counts dblock's statements that start with this word and have run for so long that they must be
/// blocked.
fn waiting_for_the_row(word: &str) -> String {
    format!(
        "SELECT COUNT(*) FROM information_schema.processlist \
         WHERE info LIKE '{word}%dblock_lock%' AND {SLOW} AND id<>CONNECTION_ID()"
    )
}

fn table(store: &TestStore) -> Conn {
    store.query("CREATE TABLE account (id INT PRIMARY KEY, amount INT, fence BIGINT UNSIGNED NOT NULL DEFAULT 0) ENGINE=InnoDB");
    store.query("INSERT INTO account (id, amount) VALUES (1, 0)");
    store.database().connect()
}

/// The rows that the conditional UPDATE of the document changes.
fn write(connection: &mut Conn, token: u64, amount: i32) -> u64 {
    let sql =
        format!("UPDATE account SET amount={amount}, fence={token} WHERE id=1 AND fence<={token}");
    connection.query_drop(sql).expect("the statement is right");
    connection.affected_rows()
}

#[test]
fn timing_stale_write_finds_a_larger_token() {
    let store = TestStore::on_server();
    let mut connection = table(&store);
    let (stale, old, _) = holder(&store, "2s", "sleep 60");
    assert_eq!(write(&mut connection, old, 1), 1);
    stale.signal(SIGSTOP);
    let gate = store.gate();
    let job = format!("echo $DBLOCK_TOKEN; {}", gate.wait());
    let mut next = store.run("k").args(["--wait", "20s"]).job(&job).start();
    let new: u64 = next.lines(1)[0].parse().expect("a token");
    assert!(new > old);
    assert_eq!(write(&mut connection, new, 2), 1);
    assert_eq!(
        write(&mut connection, old, 3),
        0,
        "what was on its way for too long"
    );
    assert_eq!(write(&mut connection, new, 4), 1);
    assert_eq!(store.query("SELECT amount FROM account"), [["4"]]);
    stale.signal(SIGCONT);
    stale.wait().code(76);
    gate.open();
    next.wait().code(0).quiet();
}

#[test]
fn the_statement_holds_in_every_mode_and_fails_without_the_lease() {
    let store = TestStore::on_server();
    let gate = store.gate();
    let (running, _, sql) = holder(&store, "60s", &gate.wait());
    let owner = store.row("k").owner;
    let by_hand = store
        .dblock()
        .args(["check", "--key", "k", "--owner", &owner, "--print-sql"]);
    by_hand.run().code(0).stdout(format!("{sql}\n")).quiet();
    let name = store.database().name().to_owned();
    let server = store.database().server();
    let modes = [
        "",
        "ANSI",
        "ORACLE",
        "MAXDB",
        "TRADITIONAL",
        "ANSI_QUOTES,NO_BACKSLASH_ESCAPES,PIPES_AS_CONCAT",
        "PAD_CHAR_TO_FULL_LENGTH,ONLY_FULL_GROUP_BY,NO_UNSIGNED_SUBTRACTION",
    ];
    let ask = |mode: &str| {
        // From another database, with another character set and time zone.
        let mut connection = server.connect().expect("a connection");
        connection
            .query_drop(format!(
                "SET sql_mode='{mode}', time_zone='+09:00', NAMES latin1"
            ))
            .or_else(|_| {
                connection.query_drop(format!("SET sql_mode='{mode}', time_zone='+09:00'"))
            })
            .expect("a mode");
        connection.query_drop("USE mysql").expect("a database");
        connection
            .query_drop("START TRANSACTION")
            .expect("a transaction");
        let answer: Result<Vec<mysql::Row>, Error> = connection.query(&sql);
        connection.query_drop("ROLLBACK").expect("an end");
        answer
    };
    let known = |mode: &&str| knows(server, &format!("SET sql_mode='{mode}'"));
    let modes = modes.into_iter().filter(known);
    for mode in modes.clone() {
        let rows = ask(mode).unwrap_or_else(|error| panic!("{mode}: {error}"));
        assert_eq!(rows.len(), 1, "{mode}");
        assert_eq!(rows[0].get::<i64, _>(0), Some(1), "{mode}");
    }
    let before = |sql: &str| {
        store.query(&format!(
            "UPDATE {name}.dblock_lock SET {sql} WHERE lock_key='k'"
        ))
    };
    for (wrong, right) in [
        ("token=token+1", "token=token-1"),
        ("state='released'", "state='held'"),
        ("expire_at=expire_at-600000", "expire_at=expire_at+600000"),
        ("slot=slot+1", "slot=slot-1"),
    ] {
        before(wrong);
        for mode in modes.clone() {
            assert_refused(ask(mode));
        }
        before(right);
        ask("").expect("held again");
    }
    store.steal("k");
    for mode in modes {
        assert_refused(ask(mode));
    }
    gate.open();
    running.wait().code(0);
}

#[test]
fn timing_nobody_takes_over_between_the_statement_and_the_commit() {
    let store = TestStore::on_one_server();
    let mut connection = table(&store);
    let (stale, _, sql) = holder(&store, "2s", "sleep 60");
    connection
        .query_drop("START TRANSACTION")
        .expect("a transaction");
    connection
        .query_drop("UPDATE account SET amount=7 WHERE id=1")
        .expect("a write");
    let held: Vec<mysql::Row> = connection.query(&sql).expect("it is held");
    assert_eq!(held.len(), 1);
    // From here on nobody renews, and the lease expires.
    stale.signal(SIGSTOP);
    wait::until("the lease to expire", || {
        let left = store.left_ms("k");
        wait::check(left < 0, format!("{left} ms left"))
    });
    let mut waiting = store
        .run("k")
        .args(["--wait", "20s"])
        .job("echo granted")
        .start();
    store.wait_until_reached_by(&waiting);
    let attempts = waiting_for_the_row("INSERT");
    wait::until("an attempt to wait for the row", || {
        let waiting = store.query(&attempts);
        wait::check(waiting != [["0"]], format!("{waiting:?}"))
    });
    waiting.assert_running();
    connection.query_drop("COMMIT").expect("a commit");
    waiting.lines(1);
    // The stale holder's next transaction is refused and rolled back.
    connection
        .query_drop("START TRANSACTION")
        .expect("a transaction");
    connection
        .query_drop("UPDATE account SET amount=8 WHERE id=1")
        .expect("a write");
    assert_refused(connection.query(&sql));
    connection.query_drop("ROLLBACK").expect("an end");
    assert_eq!(store.query("SELECT amount FROM account"), [["7"]]);
    stale.signal(SIGCONT);
    stale.wait().code(76);
    waiting.wait().code(0);
}

/// The document says to check last, so that a long transaction blocks no renewal.
#[test]
fn renewals_wait_for_the_row_only_behind_the_statement() {
    let store = TestStore::on_one_server();
    let mut connection = table(&store);
    let gate = store.gate();
    let (running, _, sql) = holder(&store, "6s", &gate.wait());
    connection
        .query_drop("START TRANSACTION")
        .expect("a transaction");
    connection
        .query_drop("UPDATE account SET amount=7 WHERE id=1")
        .expect("a write");
    store.wait_for_renewal("k");
    store.wait_for_renewal("k");
    connection.query_drop(&sql).expect("it is held");
    let renewals = waiting_for_the_row("UPDATE");
    wait::until("a renewal to wait for the row", || {
        let waiting = store.query(&renewals);
        wait::check(waiting != [["0"]], format!("{waiting:?}"))
    });
    connection.query_drop("COMMIT").expect("a commit");
    store.wait_for_renewal("k");
    gate.open();
    running.wait().code(0);
}

#[test]
fn timing_a_fence_delays_a_successor_in_another_slot() {
    let kinds = [["--shared", "--slots=1"], ["--slots=50", "--slots=1"]];
    for [first, second] in kinds.into_iter().flat_map(|[a, b]| [[a, b], [b, a]]) {
        let store = TestStore::on_one_server();
        let run = store.run("k").args([first, "--ttl", "2s"]);
        let mut holder = run.job("dblock check --print-sql; exec sleep 60").start();
        let mut connection = store.database().connect();
        let fenced = format!("START TRANSACTION; {}", holder.lines(1)[0]);
        connection.query_drop(fenced).expect("it is held");
        drop(holder);
        wait::until("the lease to expire", || {
            wait::check(store.left_ms("k") < 0, "it is held".into())
        });

        let ran = store.file("ran");
        let next = store.run("k").args([second, "--wait", "--", "touch"]);
        let next = next.arg(&ran).start();
        await_blocked_grant(&store, &next);
        assert_promise!(!ran.exists(), "{second} passed the fence of {first}");
        connection.query_drop("COMMIT").expect("a commit");
        next.wait().code(0);
    }
}

#[test]
fn a_reader_is_refused_at_once_during_the_fence_of_a_writer() {
    let store = TestStore::on_one_server();
    let (_running, _, sql) = holder(&store, "60s", "exec sleep 60");
    let mut connection = store.database().connect();
    let fenced = format!("START TRANSACTION; {sql}");
    connection.query_drop(fenced).expect("it is held");
    let reader = store.run("k").args(["--shared", "--quiet"]);
    reader.job("echo ran").run().code(75).stdout("").quiet();
}

/// Otherwise the reader could come and go, and the writer follow with a smaller token.
#[test]
fn a_reader_waits_for_a_grant_that_has_its_token_and_is_not_yet_committed() {
    let store = TestStore::on_one_server();
    let mut writer = store.database().connect();
    let grant = "START TRANSACTION; INSERT INTO dblock_lock (lock_key,owner_id,expire_at,\
                 acquired_at,ttl_ms,kind,host,pid,user_name,command) \
                 VALUES ('k','writer',9000000000000,UTC_TIMESTAMP(3),1000,'run','',0,'','')";
    writer.query_drop(grant).expect("a grant");
    let reader = store.run("k").arg("--shared").job("echo ran").start();
    await_blocked_grant(&store, &reader);
    writer.query_drop("COMMIT").expect("a commit");
    reader.wait().code(75).stdout("");
}

#[track_caller]
fn await_blocked_grant(store: &TestStore, run: &Running) {
    let grants = format!("{} AND db=DATABASE()", waiting_for_the_row(""));
    wait::until("a grant to wait for the row", || {
        wait::check(store.query(&grants) != [["0"]], run.facts())
    });
}

#[test]
fn two_transactions_may_use_the_fence_at_once() {
    let store = TestStore::on_server();
    let gate = store.gate();
    let (running, _, sql) = holder(&store, "60s", &gate.wait());
    let mut connections = [store.database().connect(), store.database().connect()];
    for connection in &mut connections {
        connection
            .query_drop("SET innodb_lock_wait_timeout=1")
            .expect("a limit");
        connection
            .query_drop("START TRANSACTION")
            .expect("a transaction");
        connection.query_drop(&sql).expect("it is held");
    }
    gate.open();
    drop(connections);
    running.wait().code(0);
}

#[test]
fn the_embedded_store_has_no_such_statement() {
    let store = TestStore::embedded();
    let job = "dblock check --print-sql";
    let output = store.run("k").job(job).run().code(64).stdout("");
    output.one_line(&["--print-sql requires MySQL, MariaDB or PostgreSQL"]);
    let owner = "00000000-0000-4000-8000-000000000000";
    let check = store.dblock().args(["check", "--print-sql", "--key", "k"]);
    let output = check.args(["--owner", owner]).run().code(64).stdout("");
    output.one_line(&[
        "SQLite does not support --print-sql, which requires MySQL, MariaDB or PostgreSQL",
    ]);
}

/// What the document says of the newest MariaDB's default.
#[test]
fn a_snapshot_from_before_a_renewal_is_refused_where_mariadb_checks_it() {
    let store = TestStore::on_server();
    table(&store);
    let gate = store.gate();
    let (running, _, sql) = holder(&store, "3s", &gate.wait());
    let mut connection = store.database().connect();
    connection
        .query_drop("SET innodb_snapshot_isolation=ON")
        .expect("MariaDB 10.6.18 and later have it");
    for (level, works) in [("READ COMMITTED", true), ("REPEATABLE READ", false)] {
        let begin = format!("SET TRANSACTION ISOLATION LEVEL {level}");
        connection.query_drop(begin).expect("a level");
        connection
            .query_drop("START TRANSACTION")
            .expect("a transaction");
        let seen = "SELECT (SELECT COUNT(*) FROM dblock_lock), (SELECT COUNT(*) FROM account)";
        connection.query_drop(seen).expect("a snapshot");
        store.wait_for_renewal("k");
        match connection.query_drop(&sql) {
            Ok(()) => assert!(works, "{level}"),
            Err(Error::MySqlError(error)) => {
                assert_eq!((works, error.code), (false, 1020), "{error}")
            }
            Err(error) => panic!("{error}"),
        }
        connection.query_drop("ROLLBACK").expect("an end");
    }
    gate.open();
    running.wait().code(0);
}
