//! The address of a store, and its time limits.

use std::fmt::Debug;
use std::time::Duration;

use super::Backend;
use super::capabilities::Capabilities;
use crate::lock::Grant;
use crate::store::settings::fields::{Fields, UrlFields};
use crate::store::settings::url_error::UrlError;
use crate::system::clock::Tick;

/// The entry points of a store's module.
#[derive(Debug)]
pub(in crate::store) struct Driver {
    pub(in crate::store) capabilities: Capabilities,
    /// Parses the part of a URL after the scheme's colon.
    pub(in crate::store) read_url: fn(rest: &str) -> Result<UrlFields, UrlError>,
    /// Builds the endpoint from the fields of all sources.
    pub(in crate::store) endpoint: fn(&Fields) -> Result<Box<dyn Endpoint>, UrlError>,
}

/// The time limits of a store, and its optional parts.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// To connect and log in, while no lease is held.
    pub connect: Duration,
    /// For each exchange on a connection, and for a new connection while a lease is
    /// held.
    pub call: Duration,
    /// Longest time that a connection is expected to be idle.
    pub idle: Duration,
    /// Whether waiters may sleep in the server's queue, and holders wake them.
    pub queue: bool,
    /// Whether the ends of leases are recorded in the history.
    pub history: bool,
    /// What the caller is going to rely on.
    pub reliance: Reliance,
}

/// What a caller relies on, so that a store which cannot provide it fails at the first call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reliance {
    /// Nothing is known in advance. The caller may only want to read.
    Unknown,
    /// A lease.
    Lease,
    /// A lease, and a record of the run that survives a crash of the server, as for `--once`.
    DurableRecord,
}

impl Limits {
    /// Returns the limits for a command that makes a few calls and ends.
    #[must_use]
    pub fn for_command(connect: Duration) -> Self {
        Self {
            connect,
            call: connect,
            idle: Duration::ZERO,
            queue: true,
            history: true,
            reliance: Reliance::Unknown,
        }
    }
}

/// When a MySQL replica may answer a read, because none of several hosts accepts writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReplicaReads {
    /// For callers that act on the answer.
    Never,
    /// For monitoring, whose URL may list only replicas. A host that is down may be the primary.
    IfAllHostsAnswer,
    /// For a person, to whom old rows are better than none. [`Connected::advice`] has the warning.
    ///
    /// [`Connected::advice`]: crate::store::Connected::advice
    EvenInOutage,
}

/// The parsed address of a store, with its secret.
pub trait Endpoint: Debug + Send + Sync {
    /// Returns a store that connects at its first call.
    fn open(&self, limits: Limits) -> Box<dyn Backend>;

    /// Like `open`, for a caller that may accept rows from a replica.
    fn open_with(&self, limits: Limits, _replica_reads: ReplicaReads) -> Box<dyn Backend> {
        self.open(limits)
    }

    /// Returns the kind of store and its place, such as `mysql at db:3306`, without a login.
    ///
    /// Messages show this text. It must not change, because a host's files and sockets are named
    /// after its checksum, and processes of different versions have to agree on those names.
    fn identity(&self) -> String {
        format!("{self:?}")
    }

    /// Returns an endpoint for each host that this one chooses from, with the host's
    /// name. Empty if there is no choice.
    fn hosts(&self) -> Vec<(String, Box<dyn Endpoint>)> {
        Vec::new()
    }

    /// Returns when a call sent at `asked` has gone unanswered for longer than network latency
    /// explains: at least `timeout` later. Returns `None` while a store of this endpoint is logging
    /// in.
    fn overdue_at(&self, asked: Tick, timeout: Duration) -> Option<Tick> {
        Some(asked + timeout)
    }

    /// Returns the store's capabilities, without a connection.
    fn offers(&self) -> Capabilities {
        Capabilities::everything(&["this store"])
    }

    /// Returns `Capabilities::schema` with the names of this database and its account.
    fn schema(&self) -> Option<String> {
        self.offers().schema.map(str::to_owned)
    }

    /// Returns the lock table's quoted name, if the job's own SQL can reach the store.
    fn table(&self) -> Option<String> {
        None
    }

    /// Returns the statement that fails unless the lease is held, for the job's own
    /// transactions, if these can reach the store.
    fn fence(&self, _grant: &Grant) -> Option<String> {
        None
    }
}
