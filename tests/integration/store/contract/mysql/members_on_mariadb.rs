//! Members of a replication group or a Galera cluster, imitated by a proxy in front of MariaDB.
//! `tests/matrix` has the real ones.

use dblock::internal::lock::{Claimant, SCHEDULE_SLOT};
use dblock::internal::store::{Acquired, Revive, StoreError};

use super::{Changes, open_over, rewriting, through};
use crate::store::contract::fixtures;
use crate::store::contract::helpers::{DONE, acquire, extend, key, long, release, request};
use crate::store::contract::rules::contested;
use crate::support::database::Database;
use crate::support::server::Server;
use crate::support::wait;

/// What only a member of a group understands, and what stands for it in [`database_of_a_member`].
const GROUP_MEMBER: Changes = &[
    ("/*!80016", "/*!"),
    ("@@global.super_read_only", "0"),
    ("@@global.gtid_mode", "'ON'"),
    ("performance_schema.global_variables", "global_variables"),
    (
        "group_replication_get_communication_protocol()",
        "(SELECT protocol FROM membership)",
    ),
    ("@@global.group_replication_consistency", "'EVENTUAL'"),
    ("group_replication_consistency=DEFAULT", "@consistency=NULL"),
    ("group_replication_consistency=", "@consistency="),
    ("'BEFORE'", "catch_up()"),
];

/// The member is online while `membership` has a row. `backlog` has the rows that it has yet to apply.
fn database_of_a_member() -> Database<'static> {
    let database = Database::new(Server::alone());
    for sql in [
        "CREATE TABLE global_variables AS \
         SELECT 'group_replication_group_name' AS VARIABLE_NAME, 'locks' AS VARIABLE_VALUE",
        "CREATE TABLE membership AS SELECT '8.0.27' AS protocol",
        "CREATE TABLE backlog LIKE dblock_lock",
        "CREATE FUNCTION catch_up() RETURNS INT BEGIN \
         INSERT IGNORE INTO dblock_lock SELECT * FROM backlog; RETURN 1; END",
    ] {
        database.query(sql);
    }
    database
}

/// A restarted member accepts any write until it has rejoined its group.
#[test]
fn a_member_outside_its_group_changes_no_lock() {
    let database = database_of_a_member();
    let member = rewriting(&database, GROUP_MEMBER);
    let open = || open_over(&database, &[member.port()]);
    let mut holder = open();
    let grant = acquire(holder.as_mut(), &request("k", long()));
    extend(holder.as_mut(), &grant, long(), Revive::Allowed);
    let before = database.query("SELECT * FROM dblock_lock");

    database.query("DELETE FROM membership");
    open()
        .acquire(&request("other", long()))
        .expect_err("a grant");
    open()
        .block(&key("k"), None, &Claimant::default())
        .expect_err("a block");
    holder
        .renew(&grant, long(), Revive::Allowed)
        .expect_err("a renewal");
    holder.release(&grant, DONE, None).expect_err("a release");

    assert_eq!(database.query("SELECT * FROM dblock_lock"), before);
}

#[test]
fn a_member_of_a_group_catches_up_before_its_grant_counts() {
    let database = database_of_a_member();
    through(&database, GROUP_MEMBER, |store| {
        let grant = acquire(store, &request("k", long()));
        release(store, &grant);

        store
            .block(&key("k"), None, &Claimant::default())
            .expect("a block");
        database.query("INSERT INTO backlog SELECT * FROM dblock_lock");
        database.query("DELETE FROM dblock_lock");
        contested(store, &request("k", long()));
    });
}

/// The record may say that another host has just run the job.
#[test]
fn a_member_of_a_group_catches_up_before_a_holder_reads_the_records() {
    let database = database_of_a_member();
    through(&database, GROUP_MEMBER, |store| {
        acquire(store, &request("k", long()));
        database.query("INSERT INTO backlog SELECT * FROM dblock_lock");
        database.query(&format!("UPDATE backlog SET slot={SCHEDULE_SLOT}"));

        let answer = store.amend(&key("k"), |rows, _| {
            assert!(rows.contains_key(&SCHEDULE_SLOT))
        });
        answer.expect("the records");
    });
}

#[test]
fn a_row_lock_is_refused_on_a_galera_node() {
    // A made row answers the question about the settings, and the rest of it becomes a comment.
    const SETTINGS: &str = "SHOW GLOBAL VARIABLES";
    let database = Database::new(Server::alone());
    let attempt = |changes| {
        let node = rewriting(&database, changes);
        let url = format!("{}&lock=row", database.url_at(node.port()));
        fixtures::open(&url, wait::LIMIT).acquire(&request("k", long()))
    };

    let answer = attempt(&[(SETTINGS, "SELECT 'wsrep_on', 'ON' #")]);
    assert!(matches!(answer, Err(StoreError::Denied(_))), "{answer:?}");

    let answer = attempt(&[(SETTINGS, "SELECT 'wsrep_on', 'OFF' #")]);
    assert!(matches!(answer, Ok(Acquired::Granted(_))), "{answer:?}");
}

#[test]
fn a_galera_node_is_told_to_catch_up_before_each_statement() {
    const MARIADB: Changes = &[];
    const PERCONA: Changes = &[
        ("/*M!", "/* "),
        ("@@version_comment", "'Percona XtraDB Cluster (GPL)'"),
    ];
    let database = Database::new(Server::alone());
    database.query(
        "CREATE TRIGGER tell BEFORE INSERT ON dblock_lock FOR EACH ROW \
         SET NEW.note = @@wsrep_sync_wait",
    );

    for (name, vendor) in [("mariadb", MARIADB), ("percona", PERCONA)] {
        through(&database, vendor, |store| {
            acquire(store, &request(name, long()))
        });
    }
    assert_eq!(
        database.query("SELECT note FROM dblock_lock"),
        [["7"], ["7"]]
    );
}

#[test]
fn a_galera_node_whose_sessions_keep_a_preset_time_is_refused() {
    const PRESET_TIME: (&str, &str) = ("NOW()", "'2001-09-09'");
    let database = Database::new(Server::alone());
    let attempt = |changes| {
        through(&database, changes, |store| {
            store.acquire(&request("k", long()))
        })
    };

    let answer = attempt(&[PRESET_TIME, ("@@wsrep_on", "1")]);
    assert!(matches!(answer, Err(StoreError::Denied(_))), "{answer:?}");

    let answer = attempt(&[PRESET_TIME, ("@@wsrep_on", "0")]);
    assert!(matches!(answer, Ok(Acquired::Granted(_))), "{answer:?}");
}

/// Its token was drawn without the lock of the row, and may be older than another holder's.
#[test]
fn a_grant_is_contested_if_the_cluster_has_rolled_back_its_beginning() {
    let database = Database::new(Server::alone());
    through(&database, &[("@@in_transaction", "0")], |store| {
        contested(store, &request("k", long()))
    });
    through(&database, &[("@@in_transaction", "1")], |store| {
        acquire(store, &request("k", long()))
    });
}
