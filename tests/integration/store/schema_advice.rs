//! The advice for tables that dblock refuses: following it works, and `dblock init` is advised only
//! where it helps.

use serde_json::Value;

use crate::support::server::Rows;
use crate::support::store::TestStore;

/// What dblock has to advise for a cause.
#[derive(Clone, Copy, Debug)]
enum Advice {
    Init,
    /// `dblock init`, for a cause that has destroyed the marks of `--once`.
    InitWithoutMarks,
    /// Statements that dblock prints.
    Statements,
    Nothing,
}

/// The statements that bring a cause about, what `doctor` then sees, and the advice.
type Cause = (&'static str, &'static str, Advice);

/// Stands for each of the tables.
const EACH_TABLE: &str = "EACH_TABLE";

#[rustfmt::skip]
const ON_MYSQL: &[Cause] = &[
    ("ALTER TABLE EACH_TABLE CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_ci", "collation", Advice::Statements),
    ("ALTER TABLE EACH_TABLE CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin", "ascii_bin", Advice::Statements),
    ("ALTER TABLE EACH_TABLE CONVERT TO CHARACTER SET latin1", "collation", Advice::Statements),
    ("ALTER TABLE dblock_lock MODIFY note VARCHAR(255) COLLATE utf8mb4_general_ci", "note", Advice::Statements),
    // The tables of an earlier version, which lack a column that has a collation.
    ("ALTER TABLE dblock_history DROP details; ALTER TABLE EACH_TABLE CONVERT TO CHARACTER SET utf8mb4", "collation", Advice::Statements),

    ("DROP TABLE dblock_lock", "are missing", Advice::InitWithoutMarks),
    ("DROP TABLE dblock_meta", "are missing", Advice::Init),
    ("DROP TABLE dblock_history", "are missing", Advice::Init),
    ("DELETE FROM dblock_meta", "missing or unsupported", Advice::Init),
    ("ALTER TABLE dblock_lock DROP delay_ms", "lacks the column", Advice::Init),
    ("ALTER TABLE dblock_lock DROP revoke_reason", "lack", Advice::Init),
    ("ALTER TABLE dblock_lock AUTO_INCREMENT=18446744073709551615", "out of tokens", Advice::Init),

    ("UPDATE dblock_meta SET value='2' WHERE name='schema_version'", "newer dblock", Advice::Nothing),
    ("UPDATE dblock_meta SET value='two' WHERE name='schema_version'", "missing or unsupported", Advice::Nothing),
    ("ALTER TABLE dblock_meta DROP value", "'name' and 'value'", Advice::Nothing),
    ("RENAME TABLE dblock_lock TO behind; CREATE VIEW dblock_lock AS SELECT * FROM behind", "dblock_lock", Advice::Nothing),
    ("ALTER TABLE dblock_lock ENGINE=MEMORY", "InnoDB", Advice::Nothing),
    ("ALTER TABLE dblock_lock MODIFY pid BIGINT NOT NULL", "must be int", Advice::Nothing),
    ("ALTER TABLE dblock_lock MODIFY lock_key VARCHAR(99) COLLATE utf8mb4_bin NOT NULL", "255 characters", Advice::Nothing),
    ("ALTER TABLE dblock_lock MODIFY expire_at BIGINT NULL", "not allow NULL", Advice::Nothing),
    ("ALTER TABLE dblock_lock MODIFY token BIGINT UNSIGNED NOT NULL", "AUTO_INCREMENT", Advice::Nothing),
    ("ALTER TABLE dblock_lock DROP ttl_ms", "no column ttl_ms", Advice::Nothing),
    ("ALTER TABLE dblock_lock ADD extra INT NOT NULL", "needs a default", Advice::Nothing),
    ("ALTER TABLE dblock_lock DROP PRIMARY KEY", "primary key", Advice::Nothing),
    ("ALTER TABLE dblock_lock DROP PRIMARY KEY, DROP slot", "primary key", Advice::Nothing),
    ("ALTER TABLE dblock_lock ADD UNIQUE KEY (owner_id, slot)", "unique key", Advice::Nothing),
    ("ALTER TABLE dblock_waiter DROP lock_key", "lock_key is missing", Advice::Nothing),
];

#[rustfmt::skip]
const ON_POSTGRES: &[Cause] = &[
    ("DROP TABLE dblock.lock", "does not exist", Advice::InitWithoutMarks),
    ("DROP TABLE dblock.history", "lack", Advice::Init),
    ("ALTER TABLE dblock.lock DROP delay_ms", "lacks the column", Advice::Init),

    ("COMMENT ON TABLE dblock.lock IS 'dblock schema version 2'", "newer dblock", Advice::Nothing),
    ("ALTER TABLE dblock.lock RENAME TO behind; CREATE VIEW dblock.lock AS TABLE dblock.behind", "ordinary table", Advice::Nothing),
    ("ALTER TABLE dblock.lock SET UNLOGGED", "UNLOGGED", Advice::Nothing),
    ("ALTER TABLE dblock.lock ENABLE ROW LEVEL SECURITY", "row security", Advice::Nothing),
    ("ALTER TABLE dblock.lock ALTER expire_at TYPE real", "must be bigint", Advice::Nothing),
    ("ALTER TABLE dblock.lock ALTER lock_key TYPE text COLLATE \"default\"", "collation", Advice::Nothing),
    ("ALTER TABLE dblock.lock ALTER keep_until DROP NOT NULL", "not allow NULL", Advice::Nothing),
    ("ALTER TABLE dblock.lock DROP ttl_ms", "no column ttl_ms", Advice::Nothing),
    ("TRUNCATE dblock.lock; ALTER TABLE dblock.lock ADD extra integer NOT NULL", "needs a default", Advice::Nothing),
    ("ALTER TABLE dblock.lock DROP CONSTRAINT lock_pkey", "are not exclusive", Advice::Nothing),
    ("ALTER TABLE dblock.lock DROP slot", "unique key", Advice::Nothing),
    ("ALTER TABLE dblock.lock ADD UNIQUE (lock_key, slot, token)", "must not have", Advice::Nothing),
];

/// Each dblock adds what a lock file lacks, so nothing is left for `dblock init`.
#[rustfmt::skip]
const ON_A_FILE: &[Cause] = &[
    ("PRAGMA user_version=2", "newer dblock", Advice::Nothing),
    ("CREATE TRIGGER refuse BEFORE INSERT ON dblock_lock BEGIN SELECT RAISE(ABORT, 'no');END", "reject dblock's rows", Advice::Nothing),
    ("CREATE TRIGGER tidy BEFORE INSERT ON dblock_lock BEGIN DELETE FROM gone;END", "has no table", Advice::Nothing),
];

#[test]
fn slow_the_advice_for_mysql_works() {
    for cause in ON_MYSQL {
        assert_advice(&TestStore::on_one_server(), cause);
    }
}

#[test]
fn slow_the_advice_for_postgres_works() {
    for cause in ON_POSTGRES {
        let store = TestStore::postgres();
        // The tables that `dblock init` creates again need their privileges again.
        store.query(&format!(
            "ALTER DEFAULT PRIVILEGES FOR ROLE admin GRANT ALL ON TABLES TO {}",
            store.pg().user()
        ));
        assert_advice(&store, cause);
    }
}

#[test]
fn slow_the_advice_for_a_lock_file_works() {
    for cause in ON_A_FILE {
        assert_advice(&TestStore::embedded(), cause);
    }
}

fn assert_advice(store: &TestStore, &(damage, seen, advice): &Cause) {
    store.run("import").arg("--once").job("true").run().code(0);
    bring_about(store, damage);

    let found = complaints(store);
    let finding = found
        .iter()
        .find(|finding| text(finding, "seen").contains(seen))
        .unwrap_or_else(|| panic!("{damage}: no {seen:?} in {found:?}"));
    let remedy = text(finding, "remedy");

    match advice {
        Advice::Init | Advice::InitWithoutMarks => run_command_in(store, remedy),
        Advice::Statements => {
            assert_init_is_not_advised(store, damage);
            run_statements_in(store, remedy);
        }
        Advice::Nothing => {
            assert_init_is_not_advised(store, damage);
            store.administrator().arg("init").run();
            assert!(!complaints(store).is_empty(), "{damage}: init has helped");
            return;
        }
    }

    let remaining = complaints(store);
    assert!(remaining.is_empty(), "{damage}: {remaining:?}");
    let job = store.run("report").job("echo ran").run();
    job.code(0).stdout("ran\n");
    if !matches!(advice, Advice::InitWithoutMarks) {
        let repetition = store.run("import").arg("--once").job("echo again").run();
        repetition.code(0).stdout("");
    }
}

fn bring_about(store: &TestStore, damage: &str) {
    for statement in damage.split("; ") {
        if !statement.contains(EACH_TABLE) {
            store.query(statement);
            continue;
        }
        for table in store.query("SHOW TABLES") {
            store.query(&statement.replace(EACH_TABLE, &table[0]));
        }
    }
}

/// Returns the problems that `doctor` finds with the tables.
fn complaints(store: &TestStore) -> Vec<Value> {
    let output = store.dblock().args(["doctor", "--json"]).run();
    let mut findings = output.json().as_array().expect("an array").clone();
    findings.retain(|finding| {
        let checks = ["schema", "rights", "writable", "login", "trial"];
        finding["severity"] != "ok" && checks.contains(&text(finding, "check"))
    });
    findings
}

fn text<'a>(finding: &'a Value, field: &str) -> &'a str {
    finding[field].as_str().expect("a text")
}

/// `dblock init --print-sql` may be named: it changes nothing, and shows how the tables should be.
fn assert_init_is_not_advised(store: &TestStore, damage: &str) {
    let doctor = store.dblock().arg("doctor").run();
    let job = store.run("report").job("true").run();

    let said = [doctor.text(), job.stderr_text()].concat();
    let rest = said.replace("dblock init --print-sql", "");
    assert!(!rest.contains("dblock init"), "{damage}: {said}");
}

/// Runs the first command that a remedy quotes, as an administrator.
fn run_command_in(store: &TestStore, remedy: &str) {
    let command = remedy.split('\'').nth(1).expect(remedy);
    let arguments = command.strip_prefix("dblock ").expect(remedy).split(' ');
    store.administrator().args(arguments).run().code(0);
}

/// Runs the statements of a remedy on MySQL. A job's error has to end with the same ones, and they
/// have to keep all rows and restore all columns.
fn run_statements_in(store: &TestStore, remedy: &str) {
    let statements = Vec::from_iter(remedy.lines().skip(1));
    let refusal = store.run("report").job("true").run().code(78);
    let end = format!(": {}\n", statements.join(" "));
    assert!(refusal.stderr_text().ends_with(&end), "{refusal:?}");

    let rows_before = all_rows(store);
    for statement in statements {
        assert!(statement.ends_with(';'), "{statement}");
        store.query(statement);
    }
    assert_eq!(all_rows(store), rows_before);

    // This adds the columns that the tables of an earlier version lack, and changes no other.
    store.administrator().arg("init").run().code(0);
    assert_eq!(all_columns(store), all_columns(&TestStore::on_one_server()));
}

fn all_rows(store: &TestStore) -> Rows {
    let mut rows = Rows::new();
    for table in store.query("SHOW TABLES") {
        rows.extend(store.query(&format!("SELECT * FROM {}", table[0])));
    }
    rows.sort();
    rows
}

fn all_columns(store: &TestStore) -> Rows {
    store.query(
        "SELECT table_name, column_name, column_type, collation_name, is_nullable, column_default \
         FROM information_schema.columns WHERE table_schema=DATABASE() ORDER BY 1, 2",
    )
}
