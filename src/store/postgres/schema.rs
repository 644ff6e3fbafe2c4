//! The tables: the check that they guarantee exclusion, and their upgrades.
//!
//! `schema.sql` defines the columns, and the existing columns are the version of a table. A new
//! column allows NULL or has a default, because older dblocks do not write it.

use std::sync::LazyLock;

use super::client::ReconnectingClient;
use super::database::user;
use super::sql::{SHORT_LOCK_TIMEOUT, SQL, TRIMMED, identifier};
use crate::store::sql::{
    self, Addition, OptionalColumn, Packet, Result, SqlClient, StatementResult, TextRow, join,
    statements,
};
use crate::store::{Finding, Initialized, StoreError};

/// The statements that create the tables.
pub(super) const SCHEMA: &str = include_str!("schema.sql");

pub(super) const LOCKS: &str = "dblock.lock";

/// The prefix of the lock table's comment, as in `dblock schema version 2`. A schema change that
/// older dblocks must refuse sets a number above 1.
const VERSION: &str = "dblock schema version ";

pub(super) fn enable_trimming() -> String {
    format!("COMMENT ON TABLE dblock.history IS {TRIMMED}")
}

/// The unique keys of the lock table, and what fails without each.
const KEYS: [(&str, &str); 2] = [
    ("lock_key, slot", "locks do not exclude"),
    ("lock_key, slot, owner_id", "a fence stops no takeover"),
];

static STATEMENTS: LazyLock<Vec<String>> = LazyLock::new(|| statements(SCHEMA));

/// Returns a script for psql that creates the database, the tables, and the account of `user`
/// with its rights. A new account has no password, because that does not belong in a script.
pub(super) fn script(database: &str, user: Option<&str>) -> String {
    let create = |statement: String, catalog: &str, name: &str| {
        let statement = SQL.text(&statement);
        let name = SQL.text(name);
        format!("SELECT {statement}\n  WHERE NOT EXISTS (SELECT FROM {catalog}={name}) \\gexec")
    };
    let name = identifier(database);
    let new = format!("CREATE DATABASE {name} ENCODING UTF8 TEMPLATE template0");
    let new = create(new, "pg_database WHERE datname", database);
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
    // psql has its own syntax for arguments, and takes a name with `=` for a list of settings.
    let connect = if database.bytes().all(is_plain) {
        format!("\\connect {name}")
    } else {
        let escaped = database.replace('\\', "\\\\").replace('\'', "\\'");
        let target = SQL.text(&format!("dbname='{escaped}'"));
        format!("SELECT {target} AS target \\gset\n\\connect -reuse-previous=on :\"target\"")
    };
    let begin = format!(
        "\\set ON_ERROR_STOP on\n{new}\n{connect}\n\
         SELECT to_regclass('dblock.history') IS NULL AS is_new \\gset\n\n"
    );
    let trim = format!(
        "\n-- Runs delete old history in a new database. An existing one needs \
         `dblock init --trim-history`.\n\\if :is_new\n{};\n\\endif\n",
        enable_trimming()
    );
    let parts = SCHEMA.split_once("-- CREATE ROLE \"USER\" LOGIN;");
    let Some((user, (tables, rights))) = user.zip(parts) else {
        return begin + SCHEMA + &trim;
    };
    let role = identifier(user);
    let new_role = format!("CREATE ROLE {role} LOGIN");
    format!(
        "{begin}{tables}{}\nGRANT CONNECT ON DATABASE {name} TO {role};{}{trim}\n\
         -- If the account is new and needs a password, set it in psql:\n-- \\password {}\n",
        create(new_role, "pg_roles WHERE rolname", user),
        rights.replace("-- ", "").replace("\"USER\"", &role),
        role.replace(char::is_control, "?"),
    )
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
            statement.lines().filter_map(|line| {
                let (name, rest) = line.strip_prefix("  ")?.split_once(' ')?;
                name.starts_with(char::is_lowercase).then(|| Self {
                    table: created_by(statement),
                    name,
                    definition: rest.trim().trim_end_matches(','),
                })
            })
        })
    }

    fn is_nullable(&self) -> bool {
        !self.definition.contains("NOT NULL")
    }

    fn can_be_added(&self) -> bool {
        self.is_nullable() || self.definition.contains("DEFAULT")
    }

    /// Returns what is wrong with the column that the server has.
    fn fault(&self, found: &TextRow) -> Option<String> {
        let kind = self.definition.split(' ').next()?;
        // The server may have quote_all_identifiers.
        let must = if found.get("type").map(|name| name.trim_matches('"')) != Some(kind) {
            &format!("be {kind}")
        } else if self.definition.contains("COLLATE") && !is(found, "is_bytewise") {
            "have the collation \"C\""
        } else {
            match (self.is_nullable(), is(found, "attnotnull")) {
                (true, true) => "allow NULL",
                (false, false) => "not allow NULL",
                _ => return None,
            }
        };
        Some(format!("the column {LOCKS}.{} must {must}", self.name))
    }
}

/// Returns the bare name after `CREATE ... IF NOT EXISTS`.
fn created_by(statement: &str) -> &str {
    let name = statement.split(' ').nth(5).unwrap_or_default();
    name.trim_start_matches(SQL.prefix)
}

fn is(row: &TextRow, column: &str) -> bool {
    row.get(column) == Some("1")
}

/// Returns the queries for [`judge`]. They lock no table of dblock's and need no privilege. They
/// avoid joins, which take a new session longer to plan than the whole attempt.
pub(super) fn describe() -> [String; 3] {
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
pub(super) fn judge([table, columns, keys]: [&StatementResult; 3]) -> Result<()> {
    let refuse = |text| Err(StoreError::Schema(text));
    let Some(table) = table.rows.first() else {
        return refuse(format!(
            "the table {LOCKS} does not exist: run 'dblock init'"
        ));
    };
    let comment = table.get("comment").unwrap_or_default();
    if let Some(Ok(version @ 2..)) = comment.strip_prefix(VERSION).map(str::parse::<u32>) {
        return refuse(format!(
            "the tables have schema version {version}, and this dblock supports versions up to 1: \
             install a newer dblock"
        ));
    }
    let fault = table_fault(table).or_else(|| column_fault(&columns.rows));
    match fault.or_else(|| key_fault(&keys.rows, &columns.rows)) {
        Some(fault) => refuse(format!("{fault}; compare with 'dblock init --print-sql'")),
        None => Ok(()),
    }
}

fn table_fault(table: &TextRow) -> Option<String> {
    let fault = match (table.get("relkind"), table.get("relpersistence")) {
        _ if is(table, "relrowsecurity") => {
            "has row security, which may hide leases: DISABLE ROW LEVEL SECURITY"
        }
        (Some("r"), Some("p")) => return None,
        (Some("r"), _) => "is UNLOGGED, so a crash would lose all leases: ALTER it with SET LOGGED",
        _ => "is not an ordinary table",
    };
    Some(format!("{LOCKS} {fault}"))
}

fn column_fault(found: &[TextRow]) -> Option<String> {
    let wanted: Vec<_> = Column::all()
        .filter(|column| column.table == "lock")
        .collect();
    let of_wanted = |want: &Column| {
        let name = want.name;
        match found.iter().find(|row| row.get("attname") == Some(name)) {
            Some(found) => want.fault(found),
            None if want.can_be_added() => Some(format!(
                "the table {LOCKS} lacks the column {name}: run 'dblock init'"
            )),
            None => Some(format!("the table {LOCKS} has no column {name}")),
        }
    };
    let of_other = |found: &TextRow| {
        let name = found.get("attname")?;
        let has_default = is(found, "atthasdef") || found.get("attidentity") != Some("");
        let is_needed = is(found, "attnotnull") && !has_default;
        (is_needed && wanted.iter().all(|want| want.name != name)).then(|| {
            format!("the column {LOCKS}.{name} does not belong to dblock and needs a default value")
        })
    };
    let fault = wanted.iter().find_map(of_wanted);
    fault.or_else(|| found.iter().find_map(of_other))
}

/// Tolerates an invalid copy of a key, which REINDEX CONCURRENTLY has while it runs.
fn key_fault(found: &[TextRow], columns: &[TextRow]) -> Option<String> {
    let name = |number: &str| {
        let column = columns.iter().find(|row| row.get("attnum") == Some(number));
        let name = column.and_then(|row| row.get("attname"));
        name.unwrap_or("an expression").to_owned()
    };
    let names = |key: &TextRow| join(key.get("indkey").unwrap_or("").split(' ').map(name), ", ");
    for (key, otherwise) in KEYS {
        let mut sound = found.iter().filter(|index| is(index, "is_sound"));
        if !sound.any(|index| names(index) == key) {
            return Some(format!(
                "the table {LOCKS} needs a valid unique key ({key}), or {otherwise}"
            ));
        }
    }
    let is_other = |found: &String| KEYS.iter().all(|(key, _)| key != found);
    let other = found.iter().map(names).find(is_other)?;
    Some(format!(
        "the table {LOCKS} must not have the unique key ({other})"
    ))
}

/// Judges the lock table.
pub(super) fn check(client: &mut ReconnectingClient) -> Result<()> {
    let answers = client.exchange_all(&describe())?;
    judge([&answers[0], &answers[1], &answers[2]])
}

/// The missing objects and columns.
struct Missing {
    objects: Vec<Addition>,
    columns: Vec<Addition>,
}

fn missing(client: &mut ReconnectingClient) -> Result<Missing> {
    let found = client.ask(
        "SELECT nspname, relname, attname FROM pg_namespace AS n \
         LEFT JOIN pg_class AS c ON relnamespace=n.oid LEFT JOIN pg_attribute ON attrelid=c.oid \
         WHERE nspname='dblock'",
    )?;
    let parts = |name: &'static str| {
        let rows = found.rows.iter();
        rows.filter(move |row| [row.get("nspname"), row.get("relname")].contains(&Some(name)))
    };
    let exists = |name| parts(name).next().is_some();
    let has =
        |column: &Column| parts(column.table).any(|row| row.get("attname") == Some(column.name));
    let objects = STATEMENTS
        .iter()
        .filter(|&statement| !exists(created_by(statement)));
    let columns = Column::all()
        .filter(|column| column.can_be_added() && exists(column.table) && !has(column));
    let add = |column: Column| {
        let table = SQL.table(column.table);
        let name = column.name;
        let definition = column.definition;
        Addition {
            name: format!("{table}.{name}"),
            statement: format!("ALTER TABLE {table} ADD COLUMN IF NOT EXISTS {name} {definition}"),
        }
    };
    let create = |statement: &String| Addition {
        name: SQL.table(created_by(statement)),
        statement: statement.clone(),
    };
    Ok(Missing {
        objects: objects.map(create).collect(),
        columns: columns.map(add).collect(),
    })
}

/// Selects the names of the history's columns.
pub(super) const CONTEXT_PROBE: &str = "SELECT attname FROM pg_attribute \
    WHERE attnum>0 AND attrelid=\
    (SELECT oid FROM pg_class WHERE relname='history' AND relnamespace=to_regnamespace('dblock'))";

/// See [`Store::pending_upgrade`](crate::store::Store::pending_upgrade).
pub(super) fn pending_upgrade(client: &mut ReconnectingClient) -> Result<Option<Finding>> {
    let Missing { objects, columns } = missing(client)?;
    let additions = Vec::from_iter(columns.into_iter().chain(objects));
    // A session that waits for a table blocks all later ones, including renewals.
    let preamble = ["SET lock_timeout='1s'".to_owned()];
    let remedy = sql::for_administrator(&preamble, &additions);
    Ok(sql::incomplete(&additions, remedy))
}

/// Adds what is missing and touches nothing else, so that an account without the right to
/// create anything can repeat `dblock init`.
pub(super) fn init(client: &mut ReconnectingClient) -> Result<Initialized> {
    let Missing {
        mut objects,
        columns,
    } = missing(client)?;
    if objects
        .iter()
        .any(|object| object.name == SQL.table("history"))
    {
        objects.push(Addition {
            name: String::new(),
            statement: enable_trimming(),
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
            Err(StoreError::Denied(_) | StoreError::ReadOnly(_)) if suffices => {
                state = Initialized::Unchanged;
            }
            Err(StoreError::Denied(why)) if steps[0].statement.starts_with("CREATE SCHEMA") => {
                let (why, _) = why.split_once("; ").unwrap_or((&why, ""));
                let owner = identifier(user(&client.database.server));
                return Err(StoreError::Denied(format!(
                    "{why}; the tables must be in the schema dblock, so ask an administrator \
                     for: CREATE SCHEMA dblock AUTHORIZATION {owner}"
                )));
            }
            answer => answer.map(drop)?,
        }
    }
    check(client).map(|()| state)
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
