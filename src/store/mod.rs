//! The stores that hold the locks, and the results of calls to them.
//!
//! Most programs need only [`client`](crate::client). [`Client::store`](crate::client::Client::store)
//! returns a [`Store`], with which you can list holders, block a key or create the tables.

// Everything above this module is the same for every store, and every difference
// between stores stays below it. CONTRIBUTING.md says how to add one.
//
// | file | contents |
// |---|---|
// | `contract.rs` | [`Store`]: what every store does, and what it may offer |
// | `parts.rs` | the private traits that the built-in stores implement, and `Store` derived from them |
// | `answers.rs`, `error.rs` | the results of calls |
// | `phrases.rs` | the words by which dblock recognises its own errors |
// | `endpoint.rs`, `capabilities.rs` | what is known about a store before a connection |
// | `backends.rs` | the table of stores |
// | `keywords.rs` | libpq's connection strings |
// | `field.rs`, `fields.rs` | the names of the connection settings; their values and sources |
// | `secret.rs`, `passwords.rs` | a password; the passwords for several hosts |
// | `address.rs`, `url_error.rs` | from a URL and other sources to an endpoint |
// | `queue/` | whose turn it is among the waiters of a key |
// | `sql/` | what the stores with tables share |
// | `kv/` | locks on servers that have no tables |
// | `net/` | connections to servers |
// | `tls/` | TLS settings, and the verification of a server's certificate |
// | `quotation.rs` | a server's text in a message |
// | `amend.rs` | applying a rule to the records of a key |
// | `retry.rs` | calls with retries |
// | `history.rs` | pages of the history, and a key's recent entries |
// | `finding.rs` | the findings of `dblock doctor` |

#![cfg_attr(
    not(feature = "default"),
    allow(
        clippy::allow_attributes,
        dead_code,
        unused_imports,
        reason = "some stores alone do not need all that they share; the default build does"
    )
)]

mod address;
mod amend;
mod answers;
mod backends;
mod capabilities;
mod contract;
mod declarations;
mod endpoint;
mod error;
#[cfg(feature = "etcd")]
mod etcd;
mod field;
mod fields;
mod finding;
#[cfg(test)]
#[cfg(feature = "default")]
mod fixtures;
mod history;
mod keywords;
#[cfg(feature = "net")]
mod kv;
#[doc(hidden)] // For the simulation, and for the contract suite that checks it.
pub mod memory;
#[cfg(feature = "mysql")]
mod mysql;
#[cfg(feature = "net")]
mod net;
mod parts;
mod password_command;
mod passwords;
pub(crate) mod phrases;
#[cfg(feature = "postgres")]
mod postgres;
pub(crate) mod queue;
#[cfg(feature = "net")]
mod quotation;
#[cfg(feature = "redis")]
mod redis;
pub mod retry;
mod secret;
#[cfg(test)]
pub(crate) mod simulated;
#[cfg(any(feature = "mysql", feature = "postgres", feature = "sqlite"))]
mod sql;
#[cfg(feature = "sqlite")]
mod sqlite;
#[cfg(feature = "net")]
mod tls;
mod url_error;
#[cfg(feature = "zookeeper")]
mod zookeeper;

pub use crate::compat::calls::{Answer, Call, Reply};
pub use crate::lock::{Acquired, End, Released, Renewed, Revive};
pub use address::{Address, endpoint};
pub use answers::{Connected, Initialized, Page, Place, Swept, Turn, Waited};
pub use backends::{Login, fence, offers, refusal};
#[deprecated = "use `Capabilities`"]
#[cfg_attr(not(whole_api), doc(hidden))]
pub use capabilities::Capabilities as Offers;
#[deprecated = "use `Requirement`"]
#[cfg_attr(not(whole_api), doc(hidden))]
pub use capabilities::Requirement as Need;
pub use capabilities::{Capabilities, Feature, Requirement};
pub use contract::{Canceller, Store, WAITER_FORGOTTEN};
pub use endpoint::{Endpoint, Limits};
pub use error::StoreError;
pub use field::Field;
pub use fields::Fields;
pub use finding::{CLUSTER, Finding, Severity, WRITABLE};
pub use history::{HistoryPage, Recent, Span};
pub use secret::Secret;
pub use url_error::UrlError;

pub(crate) use field::{AnyField, Extra};
pub(crate) use {
    amend::amend, answers::LockingSession, declarations::Declarations, endpoint::ReplicaReads,
    fields::LoginSource, fields::RefusalAdvice, finding::GROWTH_CHECK, finding::JOBS_CHECK,
    finding::ORIGIN_CHECK, finding::REPLICA_CHECK, finding::TRIMMING_CHECK, history::RunContext,
    password_command::PasswordCommand, passwords::Passwords,
};
use {answers::SWEEP_BATCH_SIZE, error::Result, fields::UrlFields, history::Retention};

/// The statements that create the tables in MySQL.
#[deprecated(since = "0.2.0", note = "use `Endpoint::schema`")]
pub const MYSQL_SCHEMA: &str = include_str!("../../schema.sql");
