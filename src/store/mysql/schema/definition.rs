//! The definition of a table, from `schema.sql` or as a server shows it.

use std::sync::LazyLock;

use crate::store::Result;
use crate::store::mysql::client::ReconnectingClient;
use crate::store::sql::{OptionalColumn, StatementResult, split_statements};

/// The statements that create the tables.
pub(in crate::store::mysql) const SCHEMA: &str = include_str!("../../../../schema.sql");

pub(in crate::store::mysql) const LOCKS: &str = "dblock_lock";
pub(in crate::store::mysql) const HISTORY: &str = "dblock_history";

/// `ER_BAD_FIELD_ERROR`.
pub(in crate::store::mysql) const NO_COLUMN: &str = "1054";

pub(super) static TABLES: LazyLock<Vec<TableSchema>> = LazyLock::new(|| {
    split_statements(SCHEMA)
        .iter()
        .filter_map(|statement| TableSchema::parse(statement))
        .collect()
});

/// The definition of a table, from `schema.sql` or as a server shows it.
#[derive(Debug)]
pub(super) struct TableSchema {
    pub(super) name: String,
    pub(super) columns: Vec<Column>,
    /// The keys and constraints, a line each, without quotes and spaces.
    pub(super) keys: Vec<String>,
    /// The table options, such as the engine.
    pub(super) options: String,
}

/// The definition of a column.
#[derive(Debug)]
pub(super) struct Column {
    pub(super) name: String,
    /// The type and attributes, without the comment.
    pub(super) definition: String,
    /// `definition` in upper case.
    pub(super) capitals: String,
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
pub(super) fn strip_quotes_and_spaces(text: &str) -> String {
    text.replace(['`', ' '], "")
}

impl TableSchema {
    /// Parses a statement that creates a table, with a column or a key on each line.
    pub(super) fn parse(create: &str) -> Option<Self> {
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
            name: strip_quotes_and_spaces(name),
            columns: columns.into_iter().filter_map(Column::parse).collect(),
            keys: keys.into_iter().map(strip_quotes_and_spaces).collect(),
            options: options.to_owned(),
        })
    }

    /// Parses the result of `SHOW CREATE TABLE`.
    pub(super) fn from_show_create(shown: &StatementResult) -> Option<Self> {
        let create: String = shown.cell(1)?;
        Self::parse(&create)
    }

    pub(super) fn column(&self, name: &str) -> Option<&Column> {
        self.columns
            .iter()
            .find(|column| column.name.eq_ignore_ascii_case(name))
    }

    /// Returns the columns that `table` lacks.
    pub(super) fn columns_missing_from<'a>(
        &'a self,
        table: &TableSchema,
    ) -> impl Iterator<Item = &'a Column> {
        self.columns
            .iter()
            .filter(|column| table.column(&column.name).is_none())
    }

    /// Returns the text after a word of the options.
    pub(super) fn option(&self, word: &str) -> Option<&str> {
        let (_, rest) = self.options.split_once(word)?;
        rest.split_whitespace().next()
    }
}

impl Column {
    pub(super) fn parse(line: &str) -> Option<Self> {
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
    pub(super) fn text_after(&self, word: &str) -> Option<&str> {
        let (_, rest) = self.capitals.split_once(word)?;
        rest.split([' ', ')']).next()
    }

    /// Returns the type without its length.
    pub(super) fn base_type(&self) -> &str {
        self.capitals.split([' ', '(']).next().unwrap_or_default()
    }

    /// Returns the length of a text, in characters.
    pub(super) fn width(&self) -> Option<u64> {
        self.text_after("CHAR(")?.parse().ok()
    }

    /// Returns the collation. A server shows it only if it differs from that of the table,
    /// or from the character set's default, which does not compare bytewise.
    pub(super) fn collation<'a>(&'a self, table: &'a TableSchema) -> &'a str {
        self.text_after("COLLATE ")
            .or(self.text_after("CHARACTER SET "))
            .or(table.option("COLLATE="))
            .unwrap_or_default()
    }

    /// Returns the collation that this column of `schema.sql` needs, if `found` in `table` has another.
    pub(super) fn lost_collation(&self, found: &Column, table: &TableSchema) -> Option<&str> {
        self.text_after("COLLATE ")
            .filter(|wanted| !found.collation(table).eq_ignore_ascii_case(wanted))
    }

    pub(super) fn has_words(&self, words: &str) -> bool {
        self.capitals.contains(words)
    }

    pub(super) fn is_nullable(&self) -> bool {
        !self.has_words("NOT NULL")
    }

    /// Returns whether it is a column of the history that runs do without in silence.
    pub(super) fn is_optional(&self) -> bool {
        OptionalColumn::from_name(&self.name).is_some()
    }

    /// Returns whether an INSERT may omit it.
    pub(super) fn can_be_left_out(&self) -> bool {
        self.is_nullable() || self.has_words("DEFAULT") || self.has_words(" AS ")
    }
}

/// Reads the definition of a table, with its token counter, if the account can see one.
pub(super) fn read_table_schema(
    client: &mut ReconnectingClient,
    table: &str,
) -> Result<Option<TableSchema>> {
    let shown = client.ask_if_possible(format!("SHOW CREATE TABLE {table}"))?;
    Ok(shown.as_ref().and_then(TableSchema::from_show_create))
}

/// Returns whether the result of `SHOW CREATE TABLE` has a column.
pub(in crate::store::mysql) fn has_column(shown: &StatementResult, name: &str) -> bool {
    TableSchema::from_show_create(shown).is_some_and(|table| table.column(name).is_some())
}

pub(super) fn quote_identifier(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}
