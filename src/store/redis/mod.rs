//! Locks in Redis.
//!
//! Redis runs a script without any other command in between, so that one exchange checks
//! the cells of a key and changes them. [`crate::store::kv`] builds the locks on that.
//!
//! Redis may lose confirmed writes. The script stores the server's identity beside the data. If the
//! identity changes, the script grants nothing until every lease that may be lost has expired.
//! Meanwhile holders restore their leases when they renew them.
//!
//! With `replicas=N`, each change of a lease waits for the replicas. Other changes do not, so that
//! a start with nothing to run works without them. Whoever relies on such a change calls
//! [`Records::await_replicas`](crate::store::contract::Records::await_replicas).
//!
//! | file | contents |
//! |---|---|
//! | `endpoint.rs` | the server's address and settings |
//! | `client.rs` | commands on a connection, and the login |
//! | `answer.rs` | reading an answer, within limits |
//! | `server.rs` | the operations on cells |
//! | `health.rs` | the checks of `dblock doctor` |
//! | `change.lua`, `list.lua`, `confirm.lua` | the scripts |
//! | `error.rs` | the meaning of errors |

mod answer;
mod client;
mod endpoint;
mod error;
#[cfg(test)]
mod fuzz;
mod health;
mod server;

pub(super) use endpoint::DRIVER;
