//! What the tables of an earlier version lack, and how `init` and `doctor` report it.

use super::dialect::join;
use super::optional_columns::OptionalColumn;
use crate::problem::{Advice, Cause, Problem};
use crate::store::{Finding, Result, StoreError};

const CHECK: &str = "schema";

/// Completes the advice for missing tables: the account of a job is rarely allowed to create them.
pub(crate) const IF_NOT_ALLOWED_TO_CREATE: &str = "if this account cannot create tables, ask an \
    administrator\n\
    to run the SQL from 'dblock init --print-sql'";

/// The advice for tables that somebody has changed: `dblock init` only adds what is missing.
pub(crate) const ASK_TO_CORRECT: &str = "ask an administrator to correct this";

/// Introduces the statements for missing privileges. If staging's URL names production's database
/// by mistake, they would let staging take production's runs.
pub(crate) const BEFORE_GRANTS: &str = "check that the URL points to the right database; if it \
    does,\n\
    run the following as an administrator:";

/// A column, table or index that is missing.
#[derive(Debug)]
pub(crate) struct Addition {
    /// The name, as `table.column` for a column.
    pub(crate) name: String,
    /// The statement that adds it.
    pub(crate) statement: String,
}

impl Addition {
    /// Returns the optional column of the history that this adds, if it adds one.
    pub(crate) fn optional_column(&self) -> Option<&'static OptionalColumn> {
        let (_, column) = self.name.split_once("history.")?;
        OptionalColumn::from_name(column)
    }

    fn description(&self) -> String {
        match self.optional_column() {
            Some(column) => format!("{} ({})", self.name, column.purpose),
            None => self.name.clone(),
        }
    }

    fn is_index(&self) -> bool {
        self.statement.starts_with("CREATE INDEX")
    }
}

/// Returns the warning about these additions, if there are any. It is no failure, because locks
/// work without them.
pub(crate) fn incomplete_schema_finding(additions: &[Addition], remedy: String) -> Option<Finding> {
    if additions.is_empty() {
        return None;
    }

    let names = join(additions.iter().map(Addition::description), ", ");
    let why = if additions.iter().any(Addition::is_index) {
        "locks work, but the missing index makes queries slow, and data for any missing columns \
         is not recorded"
    } else {
        "locks work, but these details are not recorded"
    };
    let seen = format!("the tables lack {names}");
    Some(Finding::warning(CHECK, seen, why, remedy))
}

/// Returns the advice on how to upgrade the tables on a database server. `preamble` has the
/// statements that an administrator must run first.
pub(crate) fn administrator_advice(preamble: &[String], additions: &[Addition]) -> String {
    let statements = preamble
        .iter()
        .chain(additions.iter().map(|addition| &addition.statement));
    format!(
        "run 'dblock init' with an account that can alter the tables, or ask an administrator to \
         run this in dblock's database:\n\
         {};",
        join(statements.cloned(), ";\n")
    )
}

/// Turns the result of the schema check into a finding. A finding in the result is passed through.
pub(crate) fn schema_finding(found: Result<Option<Finding>>) -> Result<Finding> {
    Ok(match found {
        Ok(None) => Finding::fine(CHECK, "the tables are up to date"),
        Ok(Some(finding)) => finding,
        Err(StoreError::Schema(text)) => unfit_tables_finding(&text),
        Err(error) if error.is_retryable() => Finding::warning(
            CHECK,
            error.to_string(),
            "the tables could not be checked",
            "fix any other problems in this report, then run 'dblock doctor' again",
        ),
        Err(error) => return Err(error),
    })
}

/// Returns the finding for the text of a [`StoreError::Schema`].
fn unfit_tables_finding(problem: &Problem) -> Finding {
    let why = "dblock refuses to grant any locks, because they might not be exclusive";
    if let Some(statements) = problem.statements() {
        let remedy = format!(
            "{}\n{};",
            crate::problem::RUN_STATEMENTS,
            statements.join(";\n")
        );
        return Finding::failure(CHECK, problem.what(), why, remedy);
    }

    let text = problem.to_string();
    if !problem.advises(Advice::RunInit) {
        return Finding::failure(CHECK, text, why, ASK_TO_CORRECT);
    }

    let init = "run 'dblock init' with an account that can create and alter tables";
    let remedy = if problem.is_caused_by(Cause::MissingTables) {
        format!("{init}\n{IF_NOT_ALLOWED_TO_CREATE}")
    } else {
        init.to_owned()
    };
    Finding::failure(CHECK, text, why, remedy)
}

/// Returns the finding for tables that are complete as far as the account can see. It is not a
/// warning, because the privilege check already warns about the `unseen` tables.
pub(crate) fn partly_checked_finding(unseen: &[&str]) -> Option<Finding> {
    if unseen.is_empty() {
        return None;
    }

    let names = unseen.join(", ");
    let seen = format!("cannot check {names}; the other tables are up to date");
    Some(Finding::fine(CHECK, seen))
}
