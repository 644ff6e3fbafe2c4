//! The tables: the check that they guarantee exclusion, and their upgrades.
//!
//! `schema.sql` defines the columns, and the existing columns are the version of a table. A new
//! column allows NULL or has a default, because older dblocks do not write it.

use std::sync::LazyLock;

use super::client::ReconnectingClient;
use super::database::user;

use super::sql::{SHORT_LOCK_TIMEOUT, SQL, TRIMMING_COMMENT, quote_identifier};
use crate::problem::{Advice, Cause, Problem, problem};
use crate::store::sql::{
    self, Addition, OptionalColumn, Packet, Result, SqlClient, StatementResult, TextRow,
    split_statements,
};
use crate::store::{Finding, Initialized, StoreError};

/// The statements that create the tables.
pub(super) const SCHEMA: &str = include_str!("schema.sql");

pub(super) const LOCKS: &str = "dblock.lock";

/// The prefix of the lock table's comment, as in `dblock schema version 2`. A schema change that
/// older dblocks must refuse sets a number above 1.
const VERSION: &str = "dblock schema version ";

pub(super) fn enable_trimming_sql() -> String {
    format!("COMMENT ON TABLE dblock.history IS {TRIMMING_COMMENT}")
}

/// The unique keys of the lock table, and what fails without each.
const KEYS: [(&str, &str); 2] = [
    ("lock_key, slot", "locks are not exclusive"),
    (
        "lock_key, slot, owner_id",
        "a fencing check cannot stop another host from taking over the lock",
    ),
];

static STATEMENTS: LazyLock<Vec<String>> = LazyLock::new(|| split_statements(SCHEMA));

/// Returns a script for psql that creates the database, the tables, and the account of `user`
/// with its rights. A new account has no password, because that does not belong in a script.
pub(super) fn script(database: &str, user: Option<&str>) -> String {
    let name = quote_identifier(database);
    let create_database = psql_unless_exists(
        &format!("CREATE DATABASE {name} ENCODING UTF8 TEMPLATE template0"),
        "pg_database WHERE datname",
        database,
    );
    let connect = connect_command(database);
    let begin = format!(
        "\\set ON_ERROR_STOP on\n{create_database}\n{connect}\n\
         SELECT to_regclass('dblock.history') IS NULL AS is_new \\gset\n\n"
    );
    let trim = format!(
        "\n\
         -- In a new database, dblock deletes old history automatically. To enable this in an\n\
         -- existing database, run `dblock init --trim-history`.\n\\if :is_new\n\
         {};\n\\endif\n",
        enable_trimming_sql()
    );

    let parts = SCHEMA.split_once("-- CREATE ROLE \"USER\" LOGIN;");
    let (Some(user), Some((tables, rights))) = (user, parts) else {
        return begin + SCHEMA + &trim;
    };

    let role = quote_identifier(user);
    let create_role = psql_unless_exists(
        &format!("CREATE ROLE {role} LOGIN"),
        "pg_roles WHERE rolname",
        user,
    );
    let grants = rights.replace("-- ", "").replace("\"USER\"", &role);
    let printable_role = role.replace(char::is_control, "?");
    format!(
        "{begin}{tables}{create_role}\nGRANT CONNECT ON DATABASE {name} TO {role};{grants}{trim}\n\
         -- If the account is new and needs a password, set it in psql:\n\
         -- \\password {printable_role}\n"
    )
}

/// Makes psql execute `statement` unless a catalog has `name`. `catalog` includes the column to
/// compare, as in `pg_roles WHERE rolname`.
fn psql_unless_exists(statement: &str, catalog: &str, name: &str) -> String {
    let statement = SQL.text_literal(statement);
    let name = SQL.text_literal(name);
    format!("SELECT {statement}\n  WHERE NOT EXISTS (SELECT FROM {catalog}={name}) \\gexec")
}

fn connect_command(database: &str) -> String {
    let is_plain = database
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if is_plain {
        return format!("\\connect {}", quote_identifier(database));
    }

    // psql has its own syntax for arguments, and takes a name with `=` for a list of settings.
    let escaped = database.replace('\\', "\\\\").replace('\'', "\\'");
    let target = SQL.text_literal(&format!("dbname='{escaped}'"));
    format!("SELECT {target} AS target \\gset\n\\connect -reuse-previous=on :\"target\"")
}

/// A column of `schema.sql`.
struct Column {
    table: &'static str,
    name: &'static str,
    definition: &'static str,
}

impl Column {
    fn all() -> impl Iterator<Item = Self> {
        STATEMENTS.iter().flat_map(|statement| {
            statement
                .lines()
                .filter_map(|line| Self::parse(statement, line))
        })
    }

    /// Parses a line of `statement`. Returns `None` if it defines no column, like `PRIMARY KEY`.
    fn parse(statement: &'static str, line: &'static str) -> Option<Self> {
        let (name, rest) = line.strip_prefix("  ")?.split_once(' ')?;
        if !name.starts_with(char::is_lowercase) {
            return None;
        }

        Some(Self {
            table: created_object_name(statement),
            name,
            definition: rest.trim().trim_end_matches(','),
        })
    }

    fn is_nullable(&self) -> bool {
        !self.definition.contains("NOT NULL")
    }

    fn can_be_added(&self) -> bool {
        self.is_nullable() || self.definition.contains("DEFAULT")
    }

    fn addition(&self) -> Addition {
        let table = SQL.table(self.table);
        let name = self.name;
        let definition = self.definition;
        Addition {
            name: format!("{table}.{name}"),
            statement: format!("ALTER TABLE {table} ADD COLUMN IF NOT EXISTS {name} {definition}"),
        }
    }

    /// Returns what is wrong with the column that the server has.
    fn fault(&self, found: &TextRow) -> Option<String> {
        let kind = self.definition.split(' ').next()?;
        // The server may have quote_all_identifiers.
        let found_kind = found.get("type").map(|name| name.trim_matches('"'));

        let must = if found_kind != Some(kind) {
            &format!("be {kind}")
        } else if self.definition.contains("COLLATE") && !is_true(found, "is_bytewise") {
            "have the collation \"C\""
        } else {
            match (self.is_nullable(), is_true(found, "attnotnull")) {
                (true, true) => "allow NULL",
                (false, false) => "not allow NULL",
                _ => return None,
            }
        };
        Some(format!("the column {LOCKS}.{} must {must}", self.name))
    }
}

/// Returns the bare name after `CREATE ... IF NOT EXISTS`.
fn created_object_name(statement: &str) -> &str {
    let name = statement.split(' ').nth(5).unwrap_or_default();
    name.trim_start_matches(SQL.prefix)
}

fn is_true(row: &TextRow, column: &str) -> bool {
    row.get(column) == Some("1")
}

/// Returns the queries for [`judge_lock_table`]. They lock no table of dblock's and need no privilege. They
/// avoid joins, which take a new session longer to plan than the whole attempt.
pub(super) fn schema_queries() -> [String; 3] {
    let class = "FROM pg_class WHERE relname='lock' AND relnamespace=to_regnamespace('dblock')";
    [
        format!(
            "SELECT relkind, relpersistence, relrowsecurity, (SELECT description FROM pg_description \
             WHERE objoid=pg_class.oid AND classoid=pg_class.tableoid AND objsubid=0) AS comment {class}"
        ),
        format!(
            "SELECT attnum, attname, atttypid::regtype AS type, attnotnull, atthasdef, attidentity, \
             attcollation='\"C\"'::regcollation AS is_bytewise FROM pg_attribute \
             WHERE attrelid=(SELECT oid {class}) AND attnum>0 AND NOT attisdropped"
        ),
        format!(
            "SELECT indkey, indisvalid AND indimmediate AND indpred IS NULL AND indnatts=indnkeyatts \
             AS is_sound FROM pg_index WHERE indrelid=(SELECT oid {class}) AND indisunique"
        ),
    ]
}

/// Fails if the lock table does not guarantee mutual exclusion, or would refuse a lease.
pub(super) fn judge_lock_table([table, columns, keys]: [&StatementResult; 3]) -> Result<()> {
    let Some(table) = table.rows.first() else {
        return Err(StoreError::Schema(
            problem!("the table {LOCKS} does not exist")
                .advise_inline(Advice::RunInit)
                .caused_by(Cause::MissingTables),
        ));
    };

    let comment = table.get("comment").unwrap_or_default();
    if let Some(Ok(version @ 2..)) = comment.strip_prefix(VERSION).map(str::parse::<u32>) {
        return Err(StoreError::Schema(problem!(
            "the tables have schema version {version}, but this dblock only supports versions up \
             to 1: install a newer dblock"
        )));
    }

    let fault = table_fault(table)
        .or_else(|| column_fault(&columns.rows))
        .or_else(|| key_fault(&keys.rows, &columns.rows))
        .map(Problem::from)
        // Last, because `dblock init` would add a dropped `slot`, but not the keys that went with it.
        .or_else(|| addable_column_fault(&columns.rows));
    match fault {
        Some(fault) => Err(StoreError::Schema(
            fault.advise("compare the table with the output of 'dblock init --print-sql'"),
        )),
        None => Ok(()),
    }
}

fn table_fault(table: &TextRow) -> Option<String> {
    let fault = match (table.get("relkind"), table.get("relpersistence")) {
        _ if is_true(table, "relrowsecurity") => {
            "has row security enabled, which may hide leases: turn it off with ALTER TABLE ... \
             DISABLE ROW LEVEL SECURITY"
        }
        (Some("r"), Some("p")) => return None,
        (Some("r"), _) => {
            "is UNLOGGED, so a crash would lose all leases: change this with ALTER \
            TABLE ... SET LOGGED"
        }
        _ => "is not an ordinary table",
    };
    Some(format!("{LOCKS} {fault}"))
}

fn column_fault(found: &[TextRow]) -> Option<String> {
    let wanted: Vec<_> = Column::all()
        .filter(|column| column.table == "lock")
        .collect();

    wanted
        .iter()
        .find_map(|want| wanted_column_fault(want, found))
        .or_else(|| {
            found
                .iter()
                .find_map(|row| unknown_column_fault(row, &wanted))
        })
}

fn wanted_column_fault(want: &Column, found: &[TextRow]) -> Option<String> {
    let name = want.name;
    match found.iter().find(|row| row.get("attname") == Some(name)) {
        Some(found) => want.fault(found),
        None if want.can_be_added() => None,
        None => Some(format!("the table {LOCKS} has no column {name}")),
    }
}

/// Reports a missing column that `dblock init` can add.
fn addable_column_fault(found: &[TextRow]) -> Option<Problem> {
    let name = Column::all()
        .filter(|column| column.table == "lock" && column.can_be_added())
        .map(|column| column.name)
        .find(|&name| found.iter().all(|row| row.get("attname") != Some(name)))?;
    Some(problem!("the table {LOCKS} lacks the column {name}").advise_inline(Advice::RunInit))
}

/// Reports a column that is not dblock's, if an INSERT cannot leave it out.
fn unknown_column_fault(found: &TextRow, wanted: &[Column]) -> Option<String> {
    let name = found.get("attname")?;
    let has_default = is_true(found, "atthasdef") || found.get("attidentity") != Some("");
    let needs_value = is_true(found, "attnotnull") && !has_default;
    if !needs_value || wanted.iter().any(|want| want.name == name) {
        return None;
    }

    Some(format!(
        "dblock never writes to the extra column {LOCKS}.{name}, so that column needs a default \
         value"
    ))
}

/// Tolerates an invalid copy of a key, which REINDEX CONCURRENTLY has while it runs.
fn key_fault(found: &[TextRow], columns: &[TextRow]) -> Option<String> {
    for (key, otherwise) in KEYS {
        let has_key = found
            .iter()
            .any(|index| is_true(index, "is_sound") && indexed_columns(index, columns) == key);
        if !has_key {
            return Some(format!(
                "the table {LOCKS} needs a valid unique key on ({key}), without which {otherwise}"
            ));
        }
    }

    let other = found
        .iter()
        .map(|index| indexed_columns(index, columns))
        .find(|names| KEYS.iter().all(|(key, _)| key != names))?;
    Some(format!(
        "the table {LOCKS} must not have a unique key on ({other})"
    ))
}

/// Returns the columns of an index as [`KEYS`] has them, such as `lock_key, slot`.
fn indexed_columns(index: &TextRow, columns: &[TextRow]) -> String {
    let mut names = Vec::new();
    for number in index.get("indkey").unwrap_or("").split(' ') {
        let name = columns
            .iter()
            .find(|row| row.get("attnum") == Some(number))
            .and_then(|row| row.get("attname"));
        names.push(name.unwrap_or("an expression"));
    }
    names.join(", ")
}

/// Judges the lock table.
pub(super) fn check_lock_table(client: &mut ReconnectingClient) -> Result<()> {
    let answers = client.exchange_all(&schema_queries())?;
    judge_lock_table([&answers[0], &answers[1], &answers[2]])
}

/// The missing objects and columns.
struct MissingParts {
    objects: Vec<Addition>,
    columns: Vec<Addition>,
}

fn find_missing(client: &mut ReconnectingClient) -> Result<MissingParts> {
    let found = client.ask(
        "SELECT nspname, relname, attname FROM pg_namespace AS n \
         LEFT JOIN pg_class AS c ON relnamespace=n.oid LEFT JOIN pg_attribute ON attrelid=c.oid \
         WHERE nspname='dblock'",
    )?;
    let catalog = Catalog(found.rows);

    let mut objects = Vec::new();
    for statement in STATEMENTS.iter() {
        let name = created_object_name(statement);
        if !catalog.has_object(name) {
            objects.push(Addition {
                name: SQL.table(name),
                statement: statement.clone(),
            });
        }
    }

    let mut columns = Vec::new();
    for column in Column::all().filter(Column::can_be_added) {
        if catalog.has_object(column.table) && !catalog.has_column(&column) {
            columns.push(column.addition());
        }
    }

    Ok(MissingParts { objects, columns })
}

/// What the server has of the schema `dblock`: a row for each column of each object in it.
struct Catalog(Vec<TextRow>);

impl Catalog {
    fn has_object(&self, name: &str) -> bool {
        self.rows_of(name).next().is_some()
    }

    fn has_column(&self, column: &Column) -> bool {
        self.rows_of(column.table)
            .any(|row| row.get("attname") == Some(column.name))
    }

    /// Returns the rows of an object such as a table or an index, or of the schema itself.
    fn rows_of(&self, name: &str) -> impl Iterator<Item = &TextRow> {
        self.0
            .iter()
            .filter(move |row| row.get("nspname") == Some(name) || row.get("relname") == Some(name))
    }
}

/// Selects the names of the history's columns.
pub(super) const CONTEXT_PROBE: &str = "SELECT attname FROM pg_attribute \
    WHERE attnum>0 AND attrelid=\
    (SELECT oid FROM pg_class WHERE relname='history' AND relnamespace=to_regnamespace('dblock'))";

/// Returns whether the result of [`CONTEXT_PROBE`] shows a column.
pub(super) fn has_column(probed: &StatementResult, name: &str) -> bool {
    probed
        .rows
        .iter()
        .any(|row| row.get("attname") == Some(name))
}

/// See [`Admin::pending_upgrade`](crate::store::contract::Admin::pending_upgrade).
pub(super) fn pending_upgrade(client: &mut ReconnectingClient) -> Result<Option<Finding>> {
    let MissingParts { objects, columns } = find_missing(client)?;
    let additions: Vec<_> = columns.into_iter().chain(objects).collect();
    // A session that waits for a table blocks all later ones, including renewals.
    let preamble = ["SET lock_timeout='1s'".to_owned()];
    let remedy = sql::administrator_advice(&preamble, &additions);
    Ok(sql::incomplete_schema_finding(&additions, remedy))
}

/// Adds what is missing and touches nothing else, so that an account without the right to
/// create anything can repeat `dblock init`.
pub(super) fn init(client: &mut ReconnectingClient) -> Result<Initialized> {
    let MissingParts {
        mut objects,
        columns,
    } = find_missing(client)?;
    let is_history_new = objects
        .iter()
        .any(|object| object.name == SQL.table("history"));
    if is_history_new {
        objects.push(Addition {
            name: String::new(),
            statement: enable_trimming_sql(),
        });
    }

    // No release on PostgreSQL has lacked `output`, so only the context may be missing.
    let suffices = objects.is_empty()
        && columns.iter().all(|addition| {
            addition
                .optional_column()
                .is_some_and(OptionalColumn::holds_context)
        });
    let mut state = match (objects.len(), columns.len()) {
        (0, 0) => Initialized::Unchanged,
        (_, 0) => Initialized::Created,
        _ => Initialized::Upgraded,
    };

    // One transaction per column, to avoid holding one table's lock while waiting for another's.
    for steps in columns.chunks(1).chain(objects.chunks(usize::MAX)) {
        let mut packet = Packet::default();
        // IF NOT EXISTS does not see what others are creating. The number is "dblock" in ASCII.
        let exclusion = packet.push("SELECT pg_advisory_xact_lock(110373888811883)");
        // Locking any table makes the session refresh its cache of the catalog.
        packet.push("SELECT FROM pg_namespace LIMIT 0");
        // A session that waits for a table blocks all later ones, including renewals.
        packet.push(SHORT_LOCK_TIMEOUT);
        // An event trigger may name its own tables without a schema.
        packet.push("SET LOCAL search_path TO DEFAULT");
        packet.extend(steps.iter().map(|step| step.statement.clone()));

        match client.exchange(&packet).answer(exclusion) {
            Ok(_) => {}
            Err(StoreError::Denied(_) | StoreError::ReadOnly(_)) if suffices => {
                state = Initialized::Unchanged;
            }
            Err(StoreError::Denied(why)) if steps[0].statement.starts_with("CREATE SCHEMA") => {
                let why = why.what();
                let owner = quote_identifier(user(&client.database.server));
                return Err(StoreError::Denied(problem!(
                    "{why}",
                    "the tables must be in a schema named dblock, so ask an administrator to run: \
                     CREATE SCHEMA dblock AUTHORIZATION {owner}"
                )));
            }
            Err(other) => return Err(other),
        }
    }

    check_lock_table(client)?;
    Ok(state)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_history_has_the_optional_columns() {
        let history = Column::all().filter(|column| column.table == "history");
        sql::assert_ends_with_optional_columns(history.map(|column| column.name));
    }
}
