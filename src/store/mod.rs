//! The stores that hold the locks, and the results of calls to them.
//!
//! Most programs need only [`client`](crate::client). [`Client::store`](crate::client::Client::store)
//! returns a [`Store`], with which you can list holders, block a key or create the tables.

// Everything above this module is the same for every store, and every difference
// between stores stays below it. CONTRIBUTING.md says how to add one.
//
// | file | contents |
// |---|---|
// | `contract/` | `Backend`: what every store does and may offer, with its answers and errors |
// | `public.rs` | [`Store`]: the few calls that the library offers |
// | `backends.rs` | the table of stores |
// | `settings/` | the table of connection settings, their values and sources, and passwords |
// | `address.rs` | from a URL and other sources to an endpoint |
// | `queue/` | whose turn it is among the waiters of a key |
// | `sql/` | what the stores with tables share |
// | `kv/` | locks on servers that have no tables |
// | `net/` | connections to servers |
// | `tls/` | TLS settings, and the verification of a server's certificate |
// | `quotation.rs` | a server's text in a message |
// | `retry.rs` | calls with retries |

pub(crate) mod address;
mod backends;
pub(crate) mod check_out;
pub(crate) mod contract;
#[cfg(feature = "etcd")]
mod etcd;
#[cfg(test)]
#[cfg(feature = "default")]
mod fixtures;
#[cfg(feature = "net")]
mod kv;
pub(crate) mod memory;
#[cfg(feature = "mysql")]
mod mysql;
#[cfg(feature = "net")]
mod net;
#[cfg(feature = "postgres")]
mod postgres;
mod public;
pub(crate) mod queue;
#[cfg(feature = "net")]
mod quotation;
#[cfg(feature = "redis")]
mod redis;
pub(crate) mod retry;
pub(crate) mod settings;
#[cfg(test)]
pub(crate) mod simulated;
#[cfg(any(feature = "mysql", feature = "postgres", feature = "sqlite"))]
mod sql;
#[cfg(feature = "sqlite")]
mod sqlite;
#[cfg(feature = "net")]
mod tls;
#[cfg(feature = "zookeeper")]
mod zookeeper;

pub use crate::lock::answer::{End, Released, Renewed};
pub use crate::problem::Problem;
pub use contract::answers::Initialized;
pub use contract::error::StoreError;
pub use public::Store;
pub use settings::url_error::UrlError;

pub(crate) use crate::lock::{Acquired, Revive};
pub(crate) use address::{Address, endpoint};
pub(crate) use backends::{Login, offers, refusal};
use contract::answers::SWEEP_BATCH_SIZE;
pub(crate) use contract::answers::{Connected, LockingSession, Page, Place, Swept};
pub(crate) use contract::capabilities::{Capabilities, Feature, Requirement};
pub(crate) use contract::declarations::Declarations;
pub(crate) use contract::endpoint::{Endpoint, Limits, Reliance, ReplicaReads};
use contract::error::Result;
pub(crate) use contract::finding::{
    CLUSTER, Finding, GROWTH_CHECK, JOBS_CHECK, ORIGIN_CHECK, REPLICA_CHECK, Severity,
    TRIMMING_CHECK, WRITABLE,
};
pub(crate) use contract::history::{
    HistoryPage, HostMatch, Recent, Retention, RunContext, RunCounts, Span,
};
pub(crate) use contract::{Amendment, Backend, Canceller, WAITER_FORGOTTEN};
pub(crate) use public::PublicStore;
pub(crate) use settings::field::{Field, Places};
use settings::fields::UrlFields;
pub(crate) use settings::fields::{Fields, LoginSource, RefusalAdvice};
pub(crate) use settings::password_command::PasswordCommand;
pub(crate) use settings::passwords::Passwords;
pub(crate) use settings::secret::Secret;
