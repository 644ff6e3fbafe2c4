//! Locks in etcd.
//!
//! etcd makes several changes at once, or none if a cell is not as expected, and answers
//! with all cells of the key. [`crate::store::kv`] builds the locks on that.
//!
//! A lock has two records. The cell of its slot holds all its data, including the lease's length.
//! Beside it, a key is attached to an etcd lease. While that key exists, the lock is held,
//! whatever any clock says. When it is gone, the cell and the clock decide. So a lease that etcd
//! ends too early, as some versions do after a change of leader, frees nothing.
//!
//! | file | contents |
//! |---|---|
//! | `endpoint.rs` | the server's address and settings |
//! | `http.rs`, `json.rs` | requests and responses |
//! | `client.rs` | the connection and the login |
//! | `token.rs` | when a login's token is used again, and when it is dropped |
//! | `moment.rs` | the server's clock |
//! | `keys.rs` | cells as etcd's keys and values |
//! | `txn.rs` | changes as etcd's transactions |
//! | `server.rs` | the operations on cells |
//! | `watch.rs` | the events that wake a waiter |
//! | `examine.rs` | the checks of `dblock doctor` |
//! | `error.rs` | the meaning of errors |

mod client;
mod endpoint;
mod error;
mod examine;
#[cfg(test)]
mod fuzz;
mod http;
mod json;
mod keys;
#[cfg(test)]
#[cfg(feature = "default")]
mod login_tests;
mod moment;
mod server;
mod token;
mod txn;
mod watch;

pub(super) use endpoint::DRIVER;
