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

mod check;
mod definition;
mod script;
#[cfg(test)]
mod tests;
mod upgrade;

pub(super) use check::{
    MissingColumns, SchemaHandles, check_tokens_not_exhausted, inspect_tables, judge_schema,
    push_schema_queries,
};
pub(super) use definition::{HISTORY, LOCKS, NO_COLUMN, SCHEMA, has_column};
pub(super) use script::script;
pub(super) use upgrade::{ENABLE_TRIMMING, init, pending_upgrade};
