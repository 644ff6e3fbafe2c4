//! Tables that were created or changed by hand, and missing privileges. The first attempt to
//! acquire detects them, and leaves no row behind.

use dblock::internal::store::{Initialized, StoreError};

use crate::store::contract::fixtures::mysql::{OnServer, open_admin};
use crate::store::contract::fixtures::{StoreFixture, open};
use crate::store::contract::helpers::{acquire, long, only, release, request, rows};
use crate::support::database::Database;
use crate::support::server::Server;
use crate::support::{PASSWORD, wait};

type Dump = Vec<Vec<String>>;

fn dump(database: &Database<'_>) -> Dump {
    database.query("SELECT * FROM dblock_lock ORDER BY lock_key, slot, token")
}

/// Asserts that attempts to acquire fail with a message that contains all of `says`, and change no
/// row.
fn assert_refused(fixture: &OnServer<'_>, says: &[&str]) {
    let before = dump(&fixture.database);
    let mut store = fixture.open();
    let widest = "x".repeat(dblock::internal::lock::KEY_MAX_BYTES);
    // The same store twice: it must not accept the tables at the second attempt.
    for name in ["held", "free", &widest] {
        match store.acquire(&request(name, long())) {
            Err(StoreError::Schema(text)) => {
                for part in says {
                    assert!(
                        text.to_string().contains(part),
                        "{name}: no {part:?} in: {text}"
                    );
                }
                assert!(!text.to_string().contains(PASSWORD), "{text}");
            }
            other => panic!("{name} was not refused: {other:?}"),
        }
        assert_eq!(dump(&fixture.database), before, "the attempt left a trace");
    }
}

/// Changes an empty table and asserts the refusal.
fn refused_when_empty(changes: &[&str], says: &[&str]) {
    let fixture = OnServer::ready(Server::alone());
    for change in changes {
        fixture.database.query(change);
    }
    assert_refused(&fixture, says);
    let error = open_admin(&fixture.database).init();
    match error {
        Err(StoreError::Schema(text)) => {
            assert!(
                says.iter().all(|part| text.to_string().contains(part)),
                "init: {text}"
            );
        }
        other => panic!("init has not refused: {other:?}"),
    }
    assert_eq!(dump(&fixture.database), Dump::new());
}

/// The same, and also for a table with a row that was valid when it was written.
fn refused(changes: &[&str], says: &[&str]) {
    refused_when_empty(changes, says);
    let fixture = OnServer::ready(Server::alone());
    acquire(fixture.open().as_mut(), &request("held", long()));
    for change in changes {
        fixture.database.query(change);
    }
    assert_eq!(dump(&fixture.database).len(), 1);
    assert_refused(&fixture, says);
}

#[test]
fn without_a_primary_key() {
    refused(
        &["ALTER TABLE dblock_lock DROP PRIMARY KEY"],
        &["primary key"],
    );
}

#[test]
fn with_another_primary_key() {
    for columns in ["lock_key", "lock_key(20), slot", "lock_key, slot, owner_id"] {
        let change =
            format!("ALTER TABLE dblock_lock DROP PRIMARY KEY, ADD PRIMARY KEY ({columns})");
        refused(&[&change], &["primary key", "(lock_key, slot)"]);
    }
}

#[test]
fn of_another_engine() {
    refused(
        &["ALTER TABLE dblock_lock ENGINE=MEMORY"],
        &["engine", "MEMORY"],
    );
    // Its keys are shorter, so the table necessarily has two faults.
    refused(
        &["ALTER TABLE dblock_lock ENGINE=MyISAM, \
               DROP PRIMARY KEY, ADD PRIMARY KEY (lock_key(200), slot)"],
        &["engine", "MyISAM"],
    );
}

#[test]
fn that_are_views() {
    refused(
        &[
            "RENAME TABLE dblock_lock TO behind",
            "CREATE VIEW dblock_lock AS SELECT * FROM behind",
        ],
        &["table"],
    );
}

#[test]
fn with_a_narrow_key() {
    refused(
        &["ALTER TABLE dblock_lock MODIFY lock_key \
               VARCHAR(20) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL"],
        &["lock_key"],
    );
}

#[test]
fn with_a_key_that_may_be_null() {
    refused(
        &["ALTER TABLE dblock_lock DROP PRIMARY KEY, MODIFY lock_key \
               VARCHAR(255) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NULL, \
               ADD UNIQUE KEY (lock_key, slot)"],
        &["lock_key"],
    );
}

#[test]
fn with_a_collation_that_merges_keys() {
    for (set, collation) in [
        ("utf8mb4", "utf8mb4_general_ci"),
        ("utf8mb4", "utf8mb4_unicode_ci"),
        ("latin1", "latin1_bin"),
    ] {
        let change = format!(
            "ALTER TABLE dblock_lock MODIFY lock_key \
                 VARCHAR(255) CHARACTER SET {set} COLLATE {collation} NOT NULL"
        );
        refused(&[&change], &["lock_key", collation]);
    }
}

#[test]
fn with_a_second_unique_key() {
    for column in ["host", "token", "owner_id"] {
        let change = format!("ALTER TABLE dblock_lock ADD UNIQUE KEY only_one ({column})");
        refused(&[&change], &["unique", "only_one"]);
    }
}

#[test]
fn that_keep_time_in_another_unit() {
    for kind in [
        "TIMESTAMP NOT NULL DEFAULT '2020-01-01'",
        "TIMESTAMP(3) NULL",
        "DATETIME NOT NULL",
        "INT NOT NULL",
        "VARCHAR(20) NOT NULL",
    ] {
        let change = format!("ALTER TABLE dblock_lock MODIFY expire_at {kind}");
        refused_when_empty(&[&change], &["expire_at"]);
    }
}

#[test]
fn with_an_expiry_that_is_unsigned_or_may_be_null() {
    for kind in ["BIGINT UNSIGNED NOT NULL", "BIGINT NULL"] {
        let change = format!("ALTER TABLE dblock_lock MODIFY expire_at {kind}");
        refused_when_empty(&[&change], &["expire_at"]);
    }
}

#[test]
fn with_columns_missing() {
    for column in ["owner_id", "ttl_ms", "acquired_at"] {
        let change = format!("ALTER TABLE dblock_lock DROP COLUMN {column}");
        refused(&[&change], &[column]);
    }
}

#[test]
fn with_extra_columns() {
    refused(
        &["ALTER TABLE dblock_lock ADD COLUMN extra INT NOT NULL"],
        &["extra"],
    );
}

#[test]
fn that_generate_no_tokens() {
    for default in ["", "DEFAULT 0", "DEFAULT 7"] {
        let change =
            format!("ALTER TABLE dblock_lock MODIFY token BIGINT UNSIGNED NOT NULL {default}");
        refused(&[&change], &["token"]);
    }
}

#[test]
fn of_a_newer_version() {
    refused(
        &["UPDATE dblock_meta SET value='2' WHERE name='schema_version'"],
        &["version 2", "newer dblock"],
    );
}

#[test]
fn of_an_unknown_version() {
    for change in [
        "UPDATE dblock_meta SET value='two' WHERE name='schema_version'",
        "UPDATE dblock_meta SET value='' WHERE name='schema_version'",
    ] {
        refused(&[change], &["version"]);
    }
}

/// Missing tables can be created.
#[test]
fn that_are_missing() {
    for change in [
        "DROP TABLE dblock_meta",
        "DELETE FROM dblock_meta WHERE name='schema_version'",
    ] {
        let fixture = OnServer::ready(Server::alone());
        let grant = acquire(fixture.open().as_mut(), &request("held", long()));
        fixture.database.query(change);
        assert_refused(&fixture, &["dblock init"]);
        let made = open_admin(&fixture.database).init().expect("tables");
        assert_eq!(made, Initialized::Created);
        release(fixture.open().as_mut(), &grant);
    }
    let fixture = OnServer::ready(Server::alone());
    fixture.database.query("DROP TABLE dblock_lock");
    match fixture.open().acquire(&request("k", long())) {
        Err(StoreError::Schema(text)) => {
            assert!(text.to_string().contains("dblock init"), "{text}")
        }
        other => panic!("not refused: {other:?}"),
    }
    let made = open_admin(&fixture.database).init().expect("tables");
    assert_eq!(made, Initialized::Created);
    acquire(fixture.open().as_mut(), &request("k", long()));
}

/// Harmless differences are accepted.
#[test]
fn with_harmless_differences() {
    let fixture = OnServer::ready(Server::alone());
    for change in [
        "ALTER TABLE dblock_lock ADD COLUMN remark TEXT NULL FIRST",
        "ALTER TABLE dblock_lock ADD KEY by_host (host)",
        "ALTER TABLE dblock_lock MODIFY host \
             VARCHAR(300) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin NOT NULL",
        "ALTER TABLE dblock_lock ROW_FORMAT=COMPRESSED",
    ] {
        fixture.database.query(change);
    }
    let mut store = fixture.open();
    let grant = acquire(store.as_mut(), &request("k", long()));
    assert_eq!(only(rows(store.as_mut(), "k")).grant, grant);
    let init = store.init().expect("tables");
    assert_eq!(init, Initialized::Unchanged);
    release(store.as_mut(), &grant);
}

#[test]
fn with_missing_privileges() {
    for right in ["SELECT", "INSERT", "UPDATE", "DELETE"] {
        let fixture = OnServer::ready(Server::alone());
        let (name, user) = (fixture.database.name(), fixture.database.user());
        let server = fixture.database.server();
        server.execute(&format!("REVOKE {right} ON {name}.* FROM {user}@'%'"));
        assert_denied(&fixture, right);
    }
}

/// A privilege that only renewal and release need.
#[test]
fn with_a_key_that_may_not_be_read() {
    let fixture = OnServer::ready(Server::alone());
    let (name, user) = (fixture.database.name(), fixture.database.user());
    let columns = "slot, owner_id, token, expire_at, acquired_at, renewals, ttl_ms, slots, \
                       kind, host, pid, user_name, command, note";
    for change in [
        format!("REVOKE SELECT ON {name}.* FROM {user}@'%'"),
        format!("GRANT SELECT ON {name}.dblock_meta TO {user}@'%'"),
        format!("GRANT SELECT ({columns}) ON {name}.dblock_lock TO {user}@'%'"),
    ] {
        fixture.database.server().execute(&change);
    }
    assert_denied(&fixture, "SELECT");
}

fn assert_denied(fixture: &OnServer<'_>, right: &str) {
    match fixture.open().acquire(&request("k", long())) {
        Err(StoreError::Denied(text)) => {
            assert!(text.to_string().contains(right), "{right}: {text}");
            assert!(text.to_string().contains("dblock_"), "{right}: {text}");
        }
        other => panic!("without {right}: {other:?}"),
    }
    assert_eq!(dump(&fixture.database), Dump::new(), "without {right}");
}

#[test]
fn that_the_user_may_not_create() {
    let database = Database::without_tables(Server::alone());
    match open(&database.url(), wait::LIMIT).init() {
        Err(StoreError::Denied(text)) => assert!(text.to_string().contains("CREATE"), "{text}"),
        other => panic!("not denied: {other:?}"),
    }
}
