//! Locks on servers that keep named strings instead of tables.
//!
//! A key has a cell for each slot, and one for each waiter. Each backend implements [`KvBackend`],
//! which reads a key's cells and updates them by compare-and-swap. [`KvStore`] builds a
//! [`Backend`](super::Backend) on that. The client applies [`crate::lock::rules`] with the server's
//! clock, so the server needs no lock logic. The server may delete obsolete cells.
//!
//! Most operations take one round trip: the store assumes that the key is unchanged since the last
//! read, or unused. The server answers each change with the key's cells, so a wrong assumption
//! costs one more round trip. A rule about a job's records reads the key first.
//!
//! | file | contents |
//! |---|---|
//! | `contract.rs` | the interface to a server |
//! | `record.rs` | the texts in the cells |
//! | `store.rs` | the operations |
//! | `cache.rs` | the last answer, and what may be decided from it |
//! | `queue.rs` | the waiters |
//! | `state.rs` | what a key remembers between its runs |
//! | `quorum.rs` | several servers, of which a majority must agree |

mod cache;
mod contract;
#[cfg(test)]
mod fuzz;
mod queue;
mod quorum;
mod record;
mod state;
mod store;
#[cfg(test)]
mod tests;

pub(super) use contract::{
    Cell, CellChange, CellName, ChangeOutcome, Countdown, Freshness, KvBackend, Mutation, Snapshot,
};
pub(super) use quorum::Quorum;
pub(super) use store::KvStore;
