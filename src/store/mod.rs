//! The stores that hold the locks, and the results of calls to them.
//!
//! Most programs need only [`client`](crate::client). [`Client::store`](crate::client::Client::store)
//! returns a [`Store`], with which you can list holders, block a key or create the tables.

// Everything above this module is the same for every store, and every difference
// between stores stays below it. CONTRIBUTING.md says how to add one.
//
// | file | contents |
// |---|---|
// | `contract.rs` | `Backend`: what every store does, and what it may offer |
// | `public.rs` | [`Store`]: the few calls that the library offers |
// | `answers.rs`, `error.rs` | the results of calls |
// | `endpoint.rs`, `capabilities.rs` | what is known about a store before a connection |
// | `backends.rs` | the table of stores |
// | `keywords.rs` | libpq's connection strings |
// | `field.rs`, `fields.rs` | the table of connection settings; their values and sources |
// | `secret.rs`, `passwords.rs` | a password; the passwords for several hosts |
// | `address.rs`, `url_error.rs` | from a URL and other sources to an endpoint |
// | `queue/` | whose turn it is among the waiters of a key |
// | `sql/` | what the stores with tables share |
// | `kv/` | locks on servers that have no tables |
// | `net/` | connections to servers |
// | `tls/` | TLS settings, and the verification of a server's certificate |
// | `quotation.rs` | a server's text in a message |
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

pub(crate) mod address;
pub(crate) mod answers;
mod backends;
mod capabilities;
pub(crate) mod contract;
pub(crate) mod declarations;
pub(crate) mod endpoint;
mod error;
#[cfg(feature = "etcd")]
mod etcd;
mod field;
mod fields;
mod finding;
#[cfg(test)]
#[cfg(feature = "default")]
mod fixtures;
pub(crate) mod history;
mod keywords;
#[cfg(feature = "net")]
mod kv;
pub(crate) mod memory;
#[cfg(feature = "mysql")]
mod mysql;
#[cfg(feature = "net")]
mod net;
mod password_command;
mod passwords;
#[cfg(feature = "postgres")]
mod postgres;
mod public;
pub(crate) mod queue;
#[cfg(feature = "net")]
mod quotation;
#[cfg(feature = "redis")]
mod redis;
pub(crate) mod retry;
pub(crate) mod secret;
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

pub use crate::lock::answer::{End, Released, Renewed};
pub use crate::problem::Problem;
pub use answers::Initialized;
pub use error::StoreError;
pub use public::Store;
pub use url_error::UrlError;

pub(crate) use crate::lock::{Acquired, Revive};
pub(crate) use address::{Address, endpoint};
pub(crate) use answers::{Connected, LockingSession, Page, Place, Swept};
pub(crate) use backends::{Login, fence, offers, refusal};
pub(crate) use capabilities::{Capabilities, Feature, Requirement};
pub(crate) use contract::{Amendment, Backend, Canceller, WAITER_FORGOTTEN};
pub(crate) use declarations::Declarations;
pub(crate) use endpoint::{Endpoint, Limits, Reliance, ReplicaReads};
pub(crate) use field::{Field, Places};
pub(crate) use fields::{Fields, LoginSource, RefusalAdvice};
pub(crate) use finding::{
    CLUSTER, Finding, GROWTH_CHECK, JOBS_CHECK, ORIGIN_CHECK, REPLICA_CHECK, Severity,
    TRIMMING_CHECK, WRITABLE,
};
pub(crate) use history::{HistoryPage, HostMatch, Recent, Retention, RunContext, RunCounts, Span};
pub(crate) use password_command::PasswordCommand;
pub(crate) use passwords::Passwords;
pub(crate) use public::PublicStore;
pub(crate) use secret::Secret;
use {answers::SWEEP_BATCH_SIZE, error::Result, fields::UrlFields};
