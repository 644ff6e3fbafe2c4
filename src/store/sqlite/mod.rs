//! Locks in a SQLite file: the embedded store, for one host.
//!
//! Each call is one IMMEDIATE transaction that reads the clocks once, after it has
//! the write lock, so that all processes see the same order of events.
//! [`crate::lock::rules`] decides what becomes of the rows; this module reads and
//! writes them.
//!
//! | file | contents |
//! |---|---|
//! | `endpoint.rs` | the path in a URL |
//! | `store.rs` | the operations |
//! | `transaction.rs` | the dialect, and the statements and clocks of one call |
//! | `locks.rs`, `history.rs` | what these tables need beyond `store/sql` |
//! | `schema.rs` | the tables and their upgrades |
//! | `open.rs`, `file.rs` | opening a file whose locks exclude all of its users |
//! | `waiters.rs`, `queue.rs`, `log_watch.rs` | waiting: when a waiter looks at its key, and what wakes it |
//! | `error.rs` | the meaning of errors |

mod endpoint;
mod error;
mod file;
mod history;
mod locks;
mod log_watch;
mod open;
mod queue;
mod schema;
mod store;
mod transaction;
mod waiters;

pub(super) use endpoint::DRIVER;
