//! Locks in MySQL or MariaDB.
//!
//! Each operation on a lease is one packet of one or more statements. The result of
//! the statement that writes to the lock table decides. So neither a proxy that
//! changes connections between packets nor a lagging replica can change the meaning
//! of an operation. History entries are part of the packet, but never decide
//! anything; if they make it fail, they are omitted.
//!
//! | file | contents |
//! |---|---|
//! | `store/` | the operations: their packets, and the meaning of the answers |
//! | `locks.rs`, `queue/`, `history.rs` | what each table needs beyond `store/sql` |
//! | `schema/` | the tables of `schema.sql`, their validation, their upgrades |
//! | `row_lock.rs` | a user-level lock beside the lease, for `lock=row` |
//! | `examine.rs`, `facts.rs`, `doctor/` | the queries of `dblock doctor`, their answers, and its checks |
//! | `sql.rs`, `session.rs` | the dialect, and the settings of each packet |
//! | `primary.rs` | finding the host that accepts writes |
//! | `group.rs` | what a packet needs of a member of a replication group |
//! | `database.rs` | the server's address and login |
//! | `public_key.rs` | the server's key for passwords without TLS |
//! | `client/`, `connect.rs`, `error.rs` | connections, and the meaning of errors |
//! | `codes.rs` | the server's error codes |
//! | `blockers.rs` | the sessions that block dblock's tables |
//! | `protocol.rs` | the login and the exchange of packets |
//!
//! None of them prints a secret. They retry when a busy server drops a new connection, when
//! a conditional write loses a race, and without an optional table or column that made a packet
//! fail, but never after an unknown outcome.

mod blockers;
mod cancel;
mod client;
mod codes;
mod connect;
mod database;
mod doctor;
mod endpoint;
mod error;
mod examine;
mod facts;
#[cfg(test)]
mod fuzz;
mod group;
mod history;
mod locks;
#[cfg(test)]
#[cfg(feature = "default")]
mod login_tests;
mod primary;
mod protocol;
mod public_key;
mod queue;
mod row_lock;
mod schema;
mod server_proof;
mod session;
mod sql;
mod store;

pub(super) use endpoint::DRIVER;
