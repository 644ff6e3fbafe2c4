//! The tables: the check that they guarantee exclusion, and their upgrades.
//!
//! A table that lacks its primary key, or that ignores case, grants a lock to two
//! holders without any error. So the packet of the first attempt to acquire also
//! checks the tables.
//!
//! `schema.sql` defines the columns, and the existing columns are the version of a
//! table. A new column is a line in that file, and allows NULL or has a default,
//! because older dblocks do not write it. `dblock init` adds the missing ones, one
//! after the other. Until then, locks do without columns that allow NULL, but need
//! all others.

use std::sync::LazyLock;

use super::client::ReconnectingClient;
use crate::store::phrases::{self, RUN_INIT};
use crate::store::sql::{
    self, Addition, Assignment, Exchange, Handle, OptionalColumn, Packet, SqlClient,
    StatementResult, statements,
};
use crate::store::{Finding, Initialized, Result, StoreError};

/// The statements that create the tables.
pub(super) const SCHEMA: &str = include_str!("../../../schema.sql");

/// Returns the statements that also create the account of `user`, who logs in from
/// `host`, and grant its rights. The account is locked until somebody sets its password,
/// which does not belong in a script. Without a user, that part stays a comment.
pub(super) fn script(database: &str, user: Option<&str>, host: &str) -> String {
    let database = identifier(database);
    let begin = format!("CREATE DATABASE IF NOT EXISTS {database};\nUSE {database};\n\n");
    let Some(user) = user else {
        return begin + &SCHEMA.replace("`DATABASE`", &database);
    };

    let name = user
        .replace('\\', "\\\\")
        .replace('\'', "''")
        .replace('\n', "\\n")
        .replace('\r', "\\r");
    let escapes = if name.contains('\\') {
        "SET SESSION sql_mode=REPLACE(@@sql_mode,'NO_BACKSLASH_ESCAPES','');\n"
    } else {
        ""
    };
    let account = format!("'{name}'@'{host}'");

    let template = SCHEMA
        .replace(". Replace the names.", ".")
        .replace("-- CREATE USER", &format!("{escapes}CREATE USER"))
        .replace("-- GRANT", "GRANT");
    // Substitute the names separately, because each may contain the other's placeholder.
    let granted = template
        .split("'USER'@'HOST'")
        .map(|part| part.replace("`DATABASE`", &database))
        .collect::<Vec<_>>()
        .join(&account);

    let login = format!(
        "\n-- If the account is new, set its password:\n\
         -- ALTER USER {account} IDENTIFIED BY 'PASSWORD' ACCOUNT UNLOCK;\n"
    );
    begin + &granted + &login
}

fn identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

pub(super) const LOCKS: &str = "dblock_lock";
pub(super) const HISTORY: &str = "dblock_history";

/// `ER_BAD_FIELD_ERROR`.
pub(super) const NO_COLUMN: &str = "1054";

/// The mark that lets runs delete old history. `schema.sql` sets it in a new database.
pub(super) const ENABLE_TRIMMING: &str = "INSERT INTO dblock_meta (name, value) \
     VALUES ('trim_history', '1') ON DUPLICATE KEY UPDATE value='1'";

/// A session that waits for a table blocks all later ones, including renewals.
const SHORT_LOCK_TIMEOUT: &str = "SET SESSION lock_wait_timeout=1";

/// The schema version. A dblock refuses a newer one: raise it with a change that
/// older dblocks must not work with.
const VERSION: u32 = 1;

static TABLES: LazyLock<Vec<TableSchema>> = LazyLock::new(|| {
    statements(SCHEMA)
        .iter()
        .filter_map(|statement| TableSchema::parse(statement))
        .collect()
});

/// The definition of a table, from `schema.sql` or as a server shows it.
#[derive(Debug)]
struct TableSchema {
    name: String,
    columns: Vec<Column>,
    /// The keys and constraints, a line each, without quotes and spaces.
    keys: Vec<String>,
    /// The table options, such as the engine.
    options: String,
}

/// The definition of a column.
#[derive(Debug)]
struct Column {
    name: String,
    /// The type and attributes, without the comment.
    definition: String,
    /// `definition` in upper case.
    capitals: String,
}

/// The first words of lines that define a key or constraint.
const KEYS: [&str; 6] = [
    "PRIMARY",
    "UNIQUE",
    "KEY",
    "CONSTRAINT",
    "FULLTEXT",
    "PERIOD",
];

/// Removes the quotes and spaces from a name, or from the definition of a key.
fn bare(text: &str) -> String {
    text.replace(['`', ' '], "")
}

impl TableSchema {
    /// Parses a statement that creates a table, with a column or a key on each line.
    fn parse(create: &str) -> Option<Self> {
        let rest = create.strip_prefix("CREATE TABLE ")?;
        let rest = rest.strip_prefix("IF NOT EXISTS ").unwrap_or(rest);
        let (name, rest) = rest.split_once(" (\n")?;
        // A comment may contain anything.
        let (body, options) = rest.rsplit_once("\n)")?;

        let (keys, columns): (Vec<&str>, Vec<&str>) = body
            .lines()
            .map(|line| line.trim().trim_end_matches(','))
            .partition(|line| KEYS.iter().any(|word| line.starts_with(word)));

        Some(Self {
            name: bare(name),
            columns: columns.into_iter().filter_map(Column::parse).collect(),
            keys: keys.into_iter().map(bare).collect(),
            options: options.to_owned(),
        })
    }

    /// Parses the result of `SHOW CREATE TABLE`.
    fn from_shown(shown: &StatementResult) -> Option<Self> {
        let create: String = shown.cell(1)?;
        Self::parse(&create)
    }

    fn column(&self, name: &str) -> Option<&Column> {
        self.columns
            .iter()
            .find(|column| column.name.eq_ignore_ascii_case(name))
    }

    /// Returns the columns that `table` lacks.
    fn lacking<'a>(&'a self, table: &TableSchema) -> impl Iterator<Item = &'a Column> {
        self.columns
            .iter()
            .filter(|column| table.column(&column.name).is_none())
    }

    /// Returns the text after a word of the options.
    fn option(&self, word: &str) -> Option<&str> {
        let (_, rest) = self.options.split_once(word)?;
        rest.split_whitespace().next()
    }
}

impl Column {
    fn parse(line: &str) -> Option<Self> {
        let (name, definition) = match line.strip_prefix('`') {
            Some(quoted) => quoted.split_once("` ")?,
            None => line.split_once(' ')?,
        };
        let definition = definition.split(" COMMENT ").next()?.trim();
        Some(Self {
            name: name.to_owned(),
            definition: definition.to_owned(),
            capitals: definition.to_ascii_uppercase(),
        })
    }

    /// Returns what follows a word of the definition, or `None` without this word.
    fn after(&self, word: &str) -> Option<&str> {
        let (_, rest) = self.capitals.split_once(word)?;
        rest.split([' ', ')']).next()
    }

    /// Returns the type without its length.
    fn kind(&self) -> &str {
        self.capitals.split([' ', '(']).next().unwrap_or_default()
    }

    /// Returns the length of a text, in characters.
    fn width(&self) -> Option<u64> {
        self.after("CHAR(")?.parse().ok()
    }

    /// Returns the collation. A server shows it only if it differs from that of the table,
    /// or from the character set's default, which does not compare bytewise.
    fn collation<'a>(&'a self, table: &'a TableSchema) -> &'a str {
        self.after("COLLATE ")
            .or(self.after("CHARACTER SET "))
            .or(table.option("COLLATE="))
            .unwrap_or_default()
    }

    /// Returns the collation that this column of `schema.sql` needs, if `found` in `table` has another.
    fn lost_collation(&self, found: &Column, table: &TableSchema) -> Option<&str> {
        self.after("COLLATE ")
            .filter(|wanted| !found.collation(table).eq_ignore_ascii_case(wanted))
    }

    fn has(&self, words: &str) -> bool {
        self.capitals.contains(words)
    }

    fn is_nullable(&self) -> bool {
        !self.has("NOT NULL")
    }

    /// Returns whether it is a column of the history that runs do without in silence.
    fn is_optional(&self) -> bool {
        OptionalColumn::named(&self.name).is_some()
    }

    /// Returns whether an INSERT may omit it.
    fn can_be_left_out(&self) -> bool {
        self.is_nullable() || self.has("DEFAULT") || self.has(" AS ")
    }
}

/// Columns that tables of an earlier version lack, and that locks can do without.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Missing(Vec<String>);

impl Missing {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Removes the columns that a table lacks from a row.
    pub(super) fn without(&self, table: &str, mut row: Vec<Assignment>) -> Vec<Assignment> {
        for missing in &self.0 {
            row.retain(|(name, _)| missing.split_once('.') != Some((table, name)));
        }
        row
    }

    /// Returns advice about the missing columns, if there are any.
    pub(super) fn advice(&self) -> Option<String> {
        if self.is_empty() {
            return None;
        }
        let names = self.0.join(", ");
        Some(format!(
            "the tables are from an earlier version and lack {names}: {RUN_INIT}"
        ))
    }
}

/// The positions in a packet of the results that [`judge`] needs.
#[derive(Clone, Copy, Debug)]
pub(super) struct Described {
    version: Handle,
    shown: Handle,
}

/// Adds the queries for [`judge`] to a packet. They cost a server next to nothing, while
/// its information schema would take longer than the whole attempt.
pub(super) fn describe(packet: &mut Packet) -> Described {
    Described {
        version: packet.push("SELECT value FROM dblock_meta WHERE name='schema_version'"),
        shown: packet.push("SHOW CREATE TABLE dblock_lock"),
    }
}

/// Reads the definition of a table, with its token counter, if the account can see one.
fn show(client: &mut ReconnectingClient, table: &str) -> Result<Option<TableSchema>> {
    let shown = client.ask_if_possible(format!("SHOW CREATE TABLE {table}"))?;
    Ok(shown.as_ref().and_then(TableSchema::from_shown))
}

/// Returns whether the result of `SHOW CREATE TABLE` has a column.
pub(super) fn has_column(shown: &StatementResult, name: &str) -> bool {
    TableSchema::from_shown(shown).is_some_and(|table| table.column(name).is_some())
}

/// Why dblock refuses the tables.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Fault {
    NewerVersion(u32),
    /// A column has another collation. The text names it.
    Collation(String),
    /// Any other difference from `schema.sql`.
    Other(String),
}

impl Fault {
    /// Returns the error with its remedy. For a wrong collation, it reads the definitions of all tables.
    pub(super) fn explain(self, client: &mut ReconnectingClient) -> StoreError {
        let with_comparison = |text| format!("{text}; compare with 'dblock init --print-sql'");
        StoreError::Schema(match self {
            Self::NewerVersion(newer) => format!(
                "the tables have schema version {newer}, and this dblock supports versions up to \
                 {VERSION}: install a newer dblock"
            ),
            Self::Collation(text) => match collation_statements(client) {
                Ok(statements) if !statements.is_empty() => {
                    phrases::with_statements(&text, &statements)
                }
                // The connection is lost, or somebody has just mended the tables.
                Ok(_) | Err(_) => with_comparison(text),
            },
            Self::Other(text) => with_comparison(text),
        })
    }
}

/// Returns the statements that restore the collations of all tables. They are usually converted
/// together, and then `Backup` and `backup` would also share their waiters, history and skips.
fn collation_statements(client: &mut ReconnectingClient) -> Result<Vec<String>> {
    let mut statements = Vec::new();
    // The lock table comes last. If the administrator is interrupted, dblock then still refuses it,
    // and shows the remaining statements.
    for want in TABLES.iter().rev() {
        if let Some(table) = show(client, &want.name)? {
            statements.extend(restore_collations(want, &table));
        }
    }
    Ok(statements)
}

/// Returns the statement that gives each column with another collation its definition of `schema.sql`.
/// `CONVERT TO` will not do, because a table has columns in both ASCII and UTF-8.
fn restore_collations(want: &TableSchema, table: &TableSchema) -> Option<String> {
    let mut changes = Vec::new();
    for column in &want.columns {
        if let Some(found) = table.column(&column.name)
            && column.lost_collation(found, table).is_some()
        {
            changes.push(format!("MODIFY {} {}", column.name, column.definition));
        }
    }

    if changes.is_empty() {
        return None;
    }
    Some(format!("ALTER TABLE {} {}", want.name, changes.join(", ")))
}

/// Judges the results of [`describe`], and returns the columns that the lock table
/// lacks. Returns `None` if the packet failed earlier.
pub(super) fn judge(
    exchange: &Exchange,
    Described { version, shown }: Described,
) -> Option<Result<Missing, Fault>> {
    // The server's error would advise `dblock init`, which cannot add these columns.
    if exchange.failed_at(version) == Some(NO_COLUMN) {
        let text = "the table dblock_meta must have the columns name and value";
        return Some(Err(Fault::Other(text.to_owned())));
    }

    let version = exchange.get(version)?;
    let shown = exchange.get(shown)?;
    Some(check_lock_table(version, shown))
}

fn check_lock_table(version: &StatementResult, shown: &StatementResult) -> Result<Missing, Fault> {
    check_version(version)?;

    let Some(table) = TableSchema::from_shown(shown) else {
        return Err(Fault::Other("dblock_lock is not a table".to_owned()));
    };
    let want = &TABLES[0];
    check_table(want, &table)?;
    Ok(missing(want, &table))
}

/// Returns the columns that a table of an earlier version lacks, and that dblock can do
/// without.
fn missing(want: &TableSchema, table: &TableSchema) -> Missing {
    let names = want
        .lacking(table)
        .filter(|column| column.is_nullable() && !column.is_optional())
        .map(|column| format!("{}.{}", want.name, column.name))
        .collect();
    Missing(names)
}

/// How the tables differ from `schema.sql`.
struct Comparison {
    /// The tables that do not exist, or that the account cannot see.
    unseen: Vec<&'static str>,
    /// The missing columns that can be added.
    additions: Vec<Addition>,
    /// Whether nothing is missing but optional columns of the history.
    suffices: bool,
}

fn compare(client: &mut ReconnectingClient) -> Result<Comparison> {
    let mut found = Comparison {
        unseen: Vec::new(),
        additions: Vec::new(),
        suffices: true,
    };
    for want in TABLES.iter() {
        let Some(table) = show(client, &want.name)? else {
            found.unseen.push(&want.name);
            continue;
        };

        for column in want.lacking(&table) {
            found.suffices &= column.is_optional();
            if column.can_be_left_out() {
                let table = &want.name;
                let name = &column.name;
                let definition = &column.definition;
                found.additions.push(Addition {
                    name: format!("{table}.{name}"),
                    // Both servers add a column without touching a row.
                    statement: format!("ALTER TABLE {table} ADD COLUMN {name} {definition}"),
                });
            }
        }
    }
    Ok(found)
}

/// See [`Store::pending_upgrade`](crate::store::Store::pending_upgrade).
pub(super) fn pending_upgrade(client: &mut ReconnectingClient) -> Result<Option<Finding>> {
    let found = compare(client)?;
    if found.additions.is_empty() {
        return Ok(sql::partly_checked(&found.unseen));
    }

    let database: Option<String> = client.ask("SELECT DATABASE()")?.cell(0);
    let mut preamble = Vec::new();
    if let Some(name) = database {
        preamble.push(format!("USE {}", identifier(&name)));
    }
    preamble.push(SHORT_LOCK_TIMEOUT.to_owned());

    let remedy = sql::for_administrator(&preamble, &found.additions);
    Ok(sql::incomplete(&found.additions, remedy))
}

/// Brings the tables up to date: creates missing tables, and adds missing columns one
/// after the other.
pub(super) fn init(client: &mut ReconnectingClient) -> Result<Initialized> {
    let Comparison {
        unseen,
        additions,
        suffices,
    } = compare(client)?;
    let all_exist = unseen.is_empty();

    let mut steps = statements(SCHEMA);
    let mut changed = Initialized::Created;
    if !additions.is_empty() {
        steps.push(SHORT_LOCK_TIMEOUT.to_owned());
        steps.extend(additions.iter().map(|addition| addition.statement.clone()));
        changed = Initialized::Upgraded;
    }

    // Correct tables are left alone, so that an account without the privilege to
    // create tables can repeat `dblock init`.
    let state = match inspect(client) {
        Ok(_) if all_exist && additions.is_empty() => Initialized::Unchanged,
        Ok(_) if all_exist && suffices => match client.exchange_all(&steps) {
            Ok(_) => changed,
            Err(StoreError::Denied(_) | StoreError::ReadOnly(_)) => Initialized::Unchanged,
            Err(other) => return Err(other),
        },
        Ok(_) | Err(StoreError::Schema(_)) => {
            client.exchange_all(&steps)?;
            inspect(client)?;
            changed
        }
        Err(other) => return Err(other),
    };

    match check_tokens(client) {
        Ok(()) => Ok(state),
        Err(StoreError::Schema(_)) => {
            // This sets the counter to the number after the largest token in the table.
            client.ask("ALTER TABLE dblock_lock AUTO_INCREMENT=1")?;
            check_tokens(client)?;
            Ok(Initialized::Repaired)
        }
        Err(other) => Err(other),
    }
}

/// Reads the definitions of the tables, judges the lock table, and returns the
/// columns that it and the history lack.
pub(super) fn inspect(client: &mut ReconnectingClient) -> Result<Missing> {
    let mut packet = Packet::default();
    let described = describe(&mut packet);
    let exchange = client.exchange(&packet);
    let mut found = match judge(&exchange, described) {
        Some(verdict) => verdict.map_err(|fault| fault.explain(client))?,
        None => return Err(exchange.failure()),
    };

    let history = TABLES.iter().find(|table| table.name == HISTORY);
    if let (Some(want), Some(table)) = (history, show(client, HISTORY)?) {
        found.0.extend(missing(want, &table).0);
    }
    Ok(found)
}

/// Fails if the lock table has run out of tokens. Whoever may write to the table can use
/// them up, with a single row that has the largest one.
pub(super) fn check_tokens(client: &mut ReconnectingClient) -> Result<()> {
    let next_token = show(client, LOCKS)?
        .and_then(|table| table.option("AUTO_INCREMENT=")?.parse().ok())
        .unwrap_or(0);
    if next_token < LAST_TOKEN {
        return Ok(());
    }

    Err(StoreError::Schema(format!(
        "the table dblock_lock has run out of tokens, because somebody inserted a row with the \
         largest one: delete that row if it still exists, and {RUN_INIT}"
    )))
}

/// The counter value at which the table counts as out of tokens, because so few are left.
const LAST_TOKEN: u64 = u64::MAX - 1000;

fn check_version(found: &StatementResult) -> Result<(), Fault> {
    let unsupported = "the table dblock_meta has no schema version that this dblock supports";
    match found.cell(0) {
        Some(VERSION) => Ok(()),
        Some(newer) if newer > VERSION => Err(Fault::NewerVersion(newer)),
        // `dblock init` inserts a missing version, but overwrites none.
        _ if found.rows.is_empty() => Err(Fault::Other(format!("{unsupported}: {RUN_INIT}"))),
        _ => Err(Fault::Other(unsupported.to_owned())),
    }
}

/// Fails if a table does not guarantee mutual exclusion, or would refuse a lease.
fn check_table(want: &TableSchema, table: &TableSchema) -> Result<(), Fault> {
    let engine = table.option("ENGINE=").unwrap_or_default();
    if !engine.eq_ignore_ascii_case("InnoDB") {
        return Err(Fault::Other(format!(
            "the table dblock_lock uses the engine '{engine}', but locks need InnoDB"
        )));
    }

    for column in &want.columns {
        let name = &column.name;
        match table.column(name) {
            Some(found) => check_column(column, found, table)?,
            None if column.can_be_left_out() => {}
            None => {
                let text = format!("the table dblock_lock has no column {name}");
                return Err(Fault::Other(text));
            }
        }
    }

    if let Some(extra) = table.lacking(want).find(|column| !column.can_be_left_out()) {
        return Err(Fault::Other(format!(
            "the column dblock_lock.{} does not belong to dblock and needs a default value",
            extra.name
        )));
    }
    check_key(&table.keys).map_err(Fault::Other)?;

    // Last, because `dblock init` would add a dropped `slot`, but not put it into the primary key.
    match want.lacking(table).find(|column| !column.is_nullable()) {
        Some(Column { name, .. }) => Err(Fault::Other(format!(
            "the table dblock_lock is from an earlier version and lacks the column {name}: {RUN_INIT}"
        ))),
        None => Ok(()),
    }
}

fn check_column(want: &Column, found: &Column, table: &TableSchema) -> Result<(), Fault> {
    let name = &want.name;
    let shown = &found.definition;
    let describe =
        |must: &str| format!("the column dblock_lock.{name} is '{shown}' and must {must}");

    let has_other_type =
        found.kind() != want.kind() || found.has("UNSIGNED") != want.has("UNSIGNED");

    let must = if has_other_type {
        let unsigned = if want.has("UNSIGNED") {
            " unsigned"
        } else {
            ""
        };
        format!("be {}{unsigned}", want.kind()).to_ascii_lowercase()
    } else if let Some(width) = want.width()
        && found.width().is_some_and(|found| found < width)
    {
        format!("hold {width} characters")
    } else if let Some(collation) = want.lost_collation(found, table) {
        let must = format!("have the collation {}", collation.to_ascii_lowercase());
        return Err(Fault::Collation(describe(&must)));
    } else if found.is_nullable() != want.is_nullable() {
        let not = if want.is_nullable() { "" } else { "not " };
        format!("{not}allow NULL")
    } else if want.has("AUTO_INCREMENT") && !found.has("AUTO_INCREMENT") {
        "be AUTO_INCREMENT".to_owned()
    } else {
        return Ok(());
    };
    Err(Fault::Other(describe(&must)))
}

/// The primary key must be exactly (lock_key, slot), without any other unique key:
/// otherwise a grant could fail because of the row of another lock.
fn check_key(keys: &[String]) -> Result<(), String> {
    let has_primary_key = keys
        .iter()
        .any(|key| key.starts_with("PRIMARYKEY(lock_key,slot)"));
    if !has_primary_key {
        return Err(
            "the primary key of the table dblock_lock must be (lock_key, slot), or locks do not \
             exclude"
                .to_owned(),
        );
    }

    if let Some(key) = keys.iter().find_map(|key| key.strip_prefix("UNIQUEKEY")) {
        return Err(format!(
            "the table dblock_lock has the unique key {key}, but must have none besides the primary \
             key"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_columns_from_the_schema_file() {
        assert!(statements(SCHEMA).iter().all(|s| !s.contains("--")));
        let column = |name: &str| {
            let mut columns = TABLES[0].columns.iter();
            columns.find(|column| column.name == name).expect(name)
        };
        let key = column("lock_key");
        assert_eq!((key.kind(), key.width()), ("VARCHAR", Some(255)));
        assert_eq!(key.after("COLLATE "), Some("UTF8MB4_BIN"));
        assert_eq!(column("owner_id").width(), Some(36));
        assert!(column("token").has("AUTO_INCREMENT") && column("token").has("UNSIGNED"));
        let left_out: Vec<_> = ["note", "renewals", "token"]
            .map(|name| column(name).can_be_left_out())
            .into();
        assert_eq!(left_out, [true, true, false]);
        assert_eq!(check_table(&TABLES[0], &TABLES[0]), Ok(()));
    }

    /// A dblock of an earlier version does not write the new columns.
    #[test]
    fn new_columns_need_no_value() {
        // The columns of version 1.
        const FIRST: [usize; 5] = [21, 8, 20, 7, 2];
        assert_eq!(TABLES.len(), FIRST.len());
        for (table, first) in TABLES.iter().zip(FIRST) {
            assert!(table.columns.len() >= first, "{}", table.name);
            let mut new = table.columns.iter().skip(first);
            assert!(new.all(Column::can_be_left_out), "{}", table.name);
        }
    }

    #[test]
    fn the_history_has_the_optional_columns() {
        let history = TABLES.iter().find(|table| table.name == HISTORY);
        let columns = &history.expect("the history").columns;
        sql::assert_ends_with_optional_columns(columns.iter().map(|column| &*column.name));
    }

    #[test]
    fn a_table_is_read_as_a_server_shows_it() {
        let shown = "CREATE TABLE `t` (\n  \
                     `token` bigint(20) unsigned NOT NULL COMMENT '\\n) ENGINE=x COLLATE y',\n  \
                     `odd name` int(11) DEFAULT NULL,\n  \
                     PRIMARY KEY (`lock_key`,`slot`),\n  \
                     UNIQUE KEY `one` (`token`)\n\
                     ) ENGINE=InnoDB AUTO_INCREMENT=7 DEFAULT CHARSET=latin1";
        let table = TableSchema::parse(shown).expect("a table");
        let names: Vec<_> = table.columns.iter().map(|column| &*column.name).collect();
        assert_eq!(names, ["token", "odd name"]);
        assert_eq!(table.columns[0].definition, "bigint(20) unsigned NOT NULL");
        assert_eq!(table.option("AUTO_INCREMENT="), Some("7"));
        let fault = check_key(&table.keys).expect_err("a unique key");
        assert!(fault.contains("one(token)"), "{fault}");
        assert!(TableSchema::parse("CREATE VIEW `t` AS SELECT 1").is_none());
    }
}
