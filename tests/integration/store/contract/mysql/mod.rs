//! What only MySQL's store has to cope with: a token counter that may fall back, tables and rows
//! that dblock did not write, and servers whose answers must not count.

mod members_on_mariadb;
mod races;
mod read_only;
mod strange_rows;
mod wrong_tables;

use std::thread;

use dblock::internal::lock::{Claimant, Token};
use dblock::internal::store::{Acquired, Backend};

use super::fixtures::mysql::OnServer;
use super::fixtures::{StoreFixture, open};
use super::helpers::{acquire, key, long, only, request, rows};
use super::rules::contested;
use crate::support::database::Database;
use crate::support::mysql_proxy::{MysqlProxy, Upstream};
use crate::support::server::{SLOW, Server, query_on};
use crate::support::{assert_promise, wait};

/// Texts in dblock's statements, each with what the server gets in its place.
type Changes = &'static [(&'static str, &'static str)];

fn admin_url_over(database: &Database<'_>, ports: &[u16]) -> String {
    database.url_over(ports).replace(database.user(), "admin")
}

/// Returns an administrator's client of the hosts on these ports.
fn open_over(database: &Database<'_>, ports: &[u16]) -> Box<dyn Backend> {
    open(&admin_url_over(database, ports), wait::LIMIT)
}

fn rewriting(database: &Database<'_>, changes: Changes) -> MysqlProxy {
    MysqlProxy::start(Upstream::Rewritten(database.server().port(), changes))
}

/// Makes calls with a new client, whose statements a proxy changes.
fn through<T>(
    database: &Database<'_>,
    changes: Changes,
    calls: impl FnOnce(&mut dyn Backend) -> T,
) -> T {
    let proxy = rewriting(database, changes);
    calls(open_over(database, &[proxy.port()]).as_mut())
}

/// An attempt finds a block in the second row of a read that follows its commit.
#[test]
fn no_preset_of_a_session_hides_a_block() {
    let fixture = OnServer::ready(Server::alone());
    fixture
        .open()
        .block(&key("k"), None, &Claimant::default())
        .expect("a block");

    for preset in ["SET sql_select_limit=1", "SET completion_type='RELEASE'"] {
        let proxy = MysqlProxy::start(Upstream::Prepared(Server::alone().port(), preset));
        let mut store = open_over(&fixture.database, &[proxy.port()]);
        contested(store.as_mut(), &request("k", long()));
    }
}

/// TRUNCATE resets the server's counter, as restoring an old dump does.
#[test]
fn tokens_rise_although_the_table_was_truncated() {
    let fixture = OnServer::ready(Server::alone());
    let mut store = fixture.open();
    let before = acquire(store.as_mut(), &request("k", long()));
    fixture.database.query("TRUNCATE TABLE dblock_lock");
    let after = acquire(store.as_mut(), &request("k", long()));
    assert_promise!(after.token > before.token, "{after:?} after {before:?}");
}

/// Installs a trigger that runs `act` for one of the two rows that an attempt inserts. `round`
/// selects it: the first row supplies a token (`<>0`), and the lease draws one (`=0`).
#[track_caller]
fn interfere(fixture: &OnServer<'_>, round: &str, act: &str) {
    fixture.database.query(&format!(
        "CREATE TRIGGER interfere BEFORE INSERT ON dblock_lock FOR EACH ROW \
         IF NEW.token{round} THEN {act}; END IF"
    ));
}

#[test]
fn an_attempt_that_fails_in_the_middle_leaves_nothing() {
    let fixture = OnServer::ready(Server::alone());
    let refusal = "SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO=1205, MESSAGE_TEXT='too late'";
    interfere(&fixture, "=0", refusal);
    let mut store = fixture.open();
    match store.acquire(&request("k", long())) {
        Err(error) => assert!(!error.outcome_unknown(), "{error:?}"),
        granted => panic!("{granted:?}"),
    }
    fixture.database.query("DROP TRIGGER interfere");
    // Nor does it keep the row locked.
    acquire(fixture.open().as_mut(), &request("k", long()));
}

/// The lease takes the next number of the counter, which may lack what a failover has lost.
#[test]
fn token_rises_if_the_key_expires_during_an_attempt() {
    let fixture = OnServer::ready(Server::alone());
    let mut store = fixture.open();
    let before = acquire(store.as_mut(), &request("k", long()));
    // Only this token remains of the counter's state.
    for sql in [
        "CREATE TABLE copy AS SELECT * FROM dblock_lock",
        "TRUNCATE TABLE dblock_lock",
        "UPDATE copy SET token=7",
        "INSERT INTO dblock_lock SELECT * FROM copy",
    ] {
        fixture.database.query(sql);
    }
    interfere(&fixture, "<>0", "DO SLEEP(1)");
    let soon = "UPDATE dblock_lock SET expire_at=500+\
                TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(3)) DIV 1000";
    let after = wait::until("the row to become free during an attempt", || {
        fixture.database.query(soon);
        match store.acquire(&request("k", long())).expect("an answer") {
            Acquired::Granted(grant) => Ok(grant),
            other => Err(format!("{other:?}")),
        }
    });
    assert_promise!(after.token > before.token, "{after:?} after {before:?}");
    assert_eq!(only(rows(store.as_mut(), "k")).grant, after);
}

/// The token is drawn before the server has the row. Anybody who acquires and releases the key in
/// between has a larger one.
#[test]
fn token_exceeds_that_of_a_grant_during_the_attempt() {
    let fixture = OnServer::ready(Server::alone());
    acquire(fixture.open().as_mut(), &request("another", long()));
    let mut between = fixture.database.server().connect().expect("a connection");
    assert!(between.select_db(fixture.database.name()).is_ok());
    let mut run = |sql: &str| query_on(&mut between, sql).expect(sql);
    let row = "lock_key='k', slot=0, owner_id='x', expire_at=0, acquired_at=NOW(), ttl_ms=0, \
               kind='run', host='', pid=0, user_name='', command=''";
    // The row of a holder that is releasing blocks the attempt.
    run(&format!("INSERT INTO dblock_lock SET {row}"));
    for command in ["BEGIN", "DELETE FROM dblock_lock WHERE lock_key='k'"] {
        run(command);
    }
    let (grant, between) = thread::scope(|scope| {
        let attempt = scope.spawn(|| acquire(fixture.open().as_mut(), &request("k", long())));
        wait::until("the attempt to wait for the row", || {
            let waiting = format!(
                "SELECT COUNT(*) FROM information_schema.processlist \
                 WHERE db=DATABASE() AND info LIKE 'INSERT INTO dblock_lock%' AND {SLOW}"
            );
            match run(&waiting)[0][0].as_str() {
                "0" => Err("nobody waits".to_owned()),
                _ => Ok(()),
            }
        });
        run(&format!(
            "INSERT INTO dblock_lock SET {row}, \
             token=TIMESTAMPDIFF(MICROSECOND,'1970-01-01',UTC_TIMESTAMP(6))"
        ));
        let token = "SELECT token FROM dblock_lock WHERE lock_key='k'";
        let between: u64 = run(token)[0][0].parse().expect("a number");
        run("DELETE FROM dblock_lock WHERE lock_key='k'");
        run("COMMIT");
        (attempt.join().expect("it is granted"), between)
    });
    assert_promise!(grant.token > Token(between), "{grant:?} after {between}");
    let row = only(rows(fixture.open().as_mut(), "k"));
    assert_eq!(row.grant, grant);
}
