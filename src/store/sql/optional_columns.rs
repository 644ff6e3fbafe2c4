//! The columns that later versions have added to the history, and that older tables lack.
//!
//! Locks work without them, and the account of a job often may not add them. So a run leaves out
//! a missing one without a warning. Only `init` and `doctor` say what is not recorded.
//!
//! A further fact about a run rarely needs a column: a field of [`RunDetails`] needs no upgrade.

use super::columns::Columns;
use super::dialect::{Assignment, Dialect};
use crate::records::RunDetails;
use crate::store::{Result, RunContext};

/// The optional columns, in the order in which each store's schema has them.
const OPTIONAL_COLUMNS: &[OptionalColumn] = &[
    OptionalColumn {
        name: "output",
        purpose: "the last lines of a failed job's output",
        content: Content::Output,
    },
    OptionalColumn {
        name: "due",
        purpose: "a run's due time",
        content: Content::BasicContext(|context| context.due.clone()),
    },
    OptionalColumn {
        name: "directory",
        purpose: "a run's working directory, for suggested rerun commands",
        content: Content::BasicContext(|context| context.directory.clone()),
    },
    OptionalColumn {
        name: "details",
        purpose: "a run's options, and whether it was stopped or restarted",
        content: Content::ExtraContext(|context| context.details.to_json()),
    },
];

#[derive(Debug)]
pub(crate) struct OptionalColumn {
    name: &'static str,
    /// What is not recorded without the column, as `init` and `doctor` say it.
    pub(super) purpose: &'static str,
    content: Content,
}

/// What a column holds, and when a statement names it.
#[derive(Debug)]
enum Content {
    /// The job's output, which has a statement of its own: [`Dialect::keep_output_sql`].
    Output,
    /// A text that is written with every context, as NULL if need be. A table without these
    /// columns, from before version 0.2.1, gets no context at all.
    BasicContext(fn(&RunContext) -> Option<String>),
    /// A text that is written only if the run has it, and the table has the column. A new column
    /// is of this kind, so that older tables keep getting the rest.
    ExtraContext(fn(&RunContext) -> Option<String>),
}

impl OptionalColumn {
    pub(crate) fn from_name(name: &str) -> Option<&'static Self> {
        OPTIONAL_COLUMNS.iter().find(|column| column.name == name)
    }

    pub(crate) fn holds_context(&self) -> bool {
        !matches!(self.content, Content::Output)
    }
}

/// Returns whether a context needs more than the basic columns. If a table refuses it, a part of
/// it may still fit.
pub(super) fn needs_extra_columns(context: &RunContext) -> bool {
    OPTIONAL_COLUMNS.iter().any(|column| match column.content {
        Content::ExtraContext(text_of) => text_of(context).is_some(),
        Content::Output | Content::BasicContext(_) => false,
    })
}

/// Reads the context of a history entry. A column that the table lacks counts as NULL.
pub(super) fn read_context(row: &dyn Columns) -> Result<RunContext> {
    Ok(RunContext {
        due: row.optional_text("due")?,
        directory: row.optional_text("directory")?,
        details: RunDetails::from_json(&row.optional_text("details")?.unwrap_or_default()),
    })
}

impl Dialect {
    /// Returns the columns of a context, for a table that is up to date.
    pub(super) fn context_columns(&self, context: &RunContext) -> Vec<Assignment> {
        let mut columns = Vec::new();
        for column in OPTIONAL_COLUMNS {
            match column.content {
                Content::Output => {}
                Content::BasicContext(text_of) => {
                    columns.push((
                        column.name,
                        self.optional_literal(text_of(context).as_deref()),
                    ));
                }
                Content::ExtraContext(text_of) => {
                    if let Some(text) = text_of(context) {
                        columns.push((column.name, self.text_literal(&text)));
                    }
                }
            }
        }
        columns
    }

    /// Returns as much of a context as a table has columns for, or `None` if it takes no context.
    pub(super) fn storable_context(
        &self,
        context: &RunContext,
        has_column: impl Fn(&str) -> bool,
    ) -> Option<Vec<Assignment>> {
        let mut columns = self.context_columns(context);
        for column in OPTIONAL_COLUMNS {
            match column.content {
                Content::BasicContext(_) if !has_column(column.name) => return None,
                Content::ExtraContext(_) if !has_column(column.name) => {
                    columns.retain(|(name, _)| *name != column.name);
                }
                _ => {}
            }
        }
        Some(columns)
    }
}

/// Checks a store's history against [`OPTIONAL_COLUMNS`], so that a new column is in all or none.
#[cfg(test)]
pub(crate) fn assert_ends_with_optional_columns<'a>(history: impl Iterator<Item = &'a str>) {
    const LAST_OF_FIRST_RELEASE: &str = "hearsay";

    let added: Vec<_> = history
        .skip_while(|name| *name != LAST_OF_FIRST_RELEASE)
        .skip(1)
        .collect();
    let optional: Vec<_> = OPTIONAL_COLUMNS.iter().map(|column| column.name).collect();
    assert_eq!(added, optional, "the schema and OPTIONAL_COLUMNS differ");
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::sql::dialect::set_list;

    const SQL: Dialect = Dialect {
        prefix: "",
        now: "",
        clock: "",
        clock_restarts: false,
        greatest: "",
        max_integer: u64::MAX,
        limits_deletes: false,
        orders_by_key: false,
        unhex: str::to_owned,
        on_conflict: str::to_owned,
    };

    fn stored_in(table: &[&str], context: &RunContext) -> Option<String> {
        let columns = SQL.storable_context(context, |name| table.contains(&name))?;
        Some(set_list(&columns))
    }

    #[test]
    fn the_table_of_each_version_gets_what_it_has_columns_for() {
        let context = RunContext {
            due: Some("02:00".into()),
            details: RunDetails::from_json(r#"{"zone":"EST5"}"#),
            ..RunContext::default()
        };
        assert!(needs_extra_columns(&context));

        assert_eq!(stored_in(&[], &context), None);
        assert_eq!(stored_in(&["output"], &context), None);
        assert_eq!(
            stored_in(&["output", "due", "directory"], &context).as_deref(),
            Some("due='02:00',directory=NULL")
        );
        assert_eq!(
            stored_in(&["output", "due", "directory", "details"], &context).as_deref(),
            Some(r#"due='02:00',directory=NULL,details='{"zone":"EST5"}'"#)
        );
    }

    #[test]
    fn a_run_without_details_does_not_name_their_column() {
        let context = RunContext::default();

        assert!(!needs_extra_columns(&context));
        assert_eq!(
            set_list(&SQL.context_columns(&context)),
            "due=NULL,directory=NULL"
        );
    }
}
