//! What the SQL stores share: the meaning of their columns, and all portable statements.
//!
//! A store supplies a [`Dialect`], [`Columns`] for the rows of its results, and [`Tables`]
//! to execute statements. Its schema, its grant and its way to wake waiters are its own.
//!
//! | file | contents |
//! |---|---|
//! | `dialect.rs` | how the databases differ; literals, conditions and inserts |
//! | `columns.rs` | the mapping between columns and the types of [`crate::lock`] |
//! | `optional_columns.rs` | the columns of the history that older tables lack |
//! | `statements.rs` | statements about locks, waiters, skips and old history |
//! | `packet.rs` | statements that go to a server together, and their results |
//! | `server.rs` | the lock table on a server, and the meaning of answers |
//! | `state_change.rs` | the conditional writes of a key's records |
//! | `store.rs` | [`SqlStore`]: the queue, the schedules and the history of the stores with a server |
//! | `state.rs` | what such a store remembers between calls |
//! | `tables.rs` | operations that are the same in every store, such as a page of history |
//! | `search.rs` | a page of a search for failures or for a host |
//! | `upgrade.rs` | the findings about tables of an earlier version |

mod columns;
mod dialect;
mod optional_columns;
mod packet;
mod search;
mod server;
#[cfg(any(feature = "mysql", feature = "postgres"))]
mod state;
mod state_change;
mod statements;
#[cfg(any(feature = "mysql", feature = "postgres"))]
mod store;
mod tables;
mod upgrade;

pub(super) use super::contract::error::Result;
pub(super) use columns::{Columns, Datum};
pub(super) use dialect::{Assignment, Dialect, and_in_slots_sql, into_clause, join};
pub(super) use optional_columns::OptionalColumn;
#[cfg(test)]
pub(super) use optional_columns::assert_ends_with_optional_columns;
pub(super) use packet::{Exchange, Handle, Packet, SqlClient, StatementResult, TextRow};
pub(super) use server::{
    LockTable, OnSuccessRow, acquire, age_to_trim, contest_if_rival_locked, error_after_grant,
    judge_renewal, read_holders, read_row, show_as_held, split_statements, will_run_job,
};
#[cfg(any(feature = "mysql", feature = "postgres"))]
pub(super) use state::SqlState;
#[cfg(any(feature = "mysql", feature = "postgres"))]
pub(super) use store::{LastRecords, SqlStore};
pub(super) use tables::{KEYS_PER_CALL, Tables, ending_filter_sql, page_from_rows, sort_direction};
pub(super) use upgrade::{
    ASK_TO_CORRECT, Addition, BEFORE_GRANTS, IF_NOT_ALLOWED_TO_CREATE, administrator_advice,
    incomplete_schema_finding, partly_checked_finding, schema_finding,
};
