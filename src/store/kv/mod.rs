//! Locks on servers that keep named strings instead of tables.
//!
//! A key has a cell for each slot, and one for each waiter. A store's own module
//! implements [`KvBackend`]: it reads a key's cells, and changes some of them if nobody else
//! has. [`KvStore`] builds a [`Store`](super::Store) on that. [`crate::lock::rules`]
//! decides what becomes of the cells, by the server's clock, so that the server itself
//! needs no rules. It may delete obsolete cells.
//!
//! Most operations are one exchange: the store assumes that the key is as it last saw
//! it, or unused. The server answers each change with the key's cells, so that a wrong
//! assumption costs one more exchange.
//!
//! | file | contents |
//! |---|---|
//! | `contract.rs` | the interface to a server |
//! | `record.rs` | the texts in the cells |
//! | `store.rs` | the operations |
//! | `state.rs` | what a key remembers between its runs |
//! | `quorum.rs` | several servers, of which a majority must agree |

mod contract;
#[cfg(test)]
mod fuzz;
mod quorum;
mod record;
mod state;
mod store;
#[cfg(test)]
mod tests;

pub(super) use contract::{
    Basis, Cell, CellChange, Changed, Countdown, KvBackend, Mutation, Name, Snapshot,
};
pub(super) use quorum::Quorum;
pub(super) use store::KvStore;
