//! Distributed locks for Rust programs, in MySQL or MariaDB, PostgreSQL, SQLite, Redis, etcd or
//! ZooKeeper. [`Client::open`] lists the URLs.
//!
//! All calls block. The library installs no signal handlers, prints nothing, and starts no
//! process except a configured `password-command`. Each [`Lease`] runs two threads, with all signals blocked.
//!
//! # A lease that is renewed in the background
//!
//! ```
//! use std::time::Duration;
//! use dblock::client::{Attempt, Client, Ended};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let folder = tempfile::tempdir()?;
//! # let url = format!("sqlite:{}", folder.path().join("locks.db").display());
//! let locks = Client::open(&url)?;
//! let lock = locks.lock("nightly-report")?.ttl(Duration::from_secs(30));
//!
//! let Attempt::Held(lease) = lock.acquire()? else {
//!     return Ok(()); // someone else is doing it
//! };
//! for chapter in 1..=3 {
//!     lease.check()?; // returns early if the lease is lost
//!     println!("chapter {chapter} under token {}", lease.token());
//! }
//!
//! // Meanwhile, no one else gets the lock.
//! let second = Client::open(&url)?;
//! match second.lock("nightly-report")?.acquire()? {
//!     Attempt::Busy(holders) => assert_eq!(holders[0].grant.token, lease.token()),
//!     other => panic!("two at once: {other:?}"),
//! }
//!
//! // Each grant has a larger token than all before it.
//! let first = lease.token();
//! assert_eq!(lease.release()?, Ended::Released);
//! let lease = second.lock("nightly-report")?.acquire()?.held().expect("it is free");
//! assert!(lease.token() > first);
//! # Ok(())
//! # }
//! ```
//!
//! # The guarantee, and your part in it
//!
//! `dblock run` kills its job before anyone else can get the key. A library cannot do that, so
//! **your program must stop its own work when the lease is lost**. It is warned in advance:
//!
//! ```text
//! S          S + ttl/3             S + ttl - margin - grace     S + ttl - margin     S + ttl
//! granted,   renewed, then tried   lost: Lease::is_held is      Lease::time_left     others may be
//! renewed    again until then      false from here on           is zero from here    granted the key
//! ```
//!
//! S is when the last successful request was *sent*, on a clock that keeps running during
//! suspend. The margin is 5 % of the TTL, at least 100 ms. The grace period is a quarter of the
//! TTL, at most 10 s, unless [`Lock::stop_within`] sets it. With a TTL of 30 s, the loss is
//! reported after 21 s without a renewal, and the work must have stopped after 28.5 s. Neither
//! deadline depends on the network. If the store reports that the lease was taken away
//! ([`Loss::Taken`]), no time is left. If an operator revokes it ([`Loss::Revoked`]), you have
//! the rest of the lease, and the key is free as soon as you release or drop it.
//!
//! - Call [`Lease::is_held`] or [`Lease::check`] before each step, and keep steps shorter than
//!   the grace period. If you cannot, have a thread block in [`Watch::wait`] and stop the work.
//! - A check can go stale: the thread may stall right after it, or the machine may suspend. To
//!   make a write safe even then, send [`Lease::token`] with it, and have the receiver reject
//!   any token below the highest it has seen.
//! - Keep the lease until the work has stopped, even after a loss. Its row stays for as long as
//!   possible, until you release or drop the lease.
//! - Renewal does not depend on progress: work that hangs keeps the key. If the process exits
//!   without dropping the lease (`std::process::exit`, a signal), the row stays until it
//!   expires.
//! - A child of fork(2) does not inherit the lease, because it has none of its threads.
//!
//! The assumptions are those of `dblock run`: the store keeps committed rows, and the hosts'
//! clocks run at rates within 1 % of each other. The time of day does not matter.
//!
//! ```
//! # use std::time::Duration;
//! # use dblock::client::{Client, Loss, Standing};
//! # use dblock::store::End;
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let folder = tempfile::tempdir()?;
//! # let url = format!("sqlite:{}", folder.path().join("locks.db").display());
//! let locks = Client::open(&url)?;
//! let lock = locks.lock("k")?.ttl(Duration::from_secs(1));
//! let lease = lock.acquire()?.held().expect("it is free");
//! assert_eq!(lease.watch().standing(), Standing::Held);
//!
//! // An operator takes it away, as `dblock force-release --now` does.
//! locks.store().release(lease.grant(), End::Dropped, None)?;
//!
//! // The holder notices within a third of the TTL, and at most 20 s.
//! match lease.watch().wait(Duration::from_secs(10)) {
//!     Standing::Lost(Loss::Taken(_)) => {}
//!     other => panic!("no loss reported: {other:?}"),
//! }
//! assert!(!lease.is_held() && lease.time_left().is_zero());
//! # Ok(())
//! # }
//! ```
//!
//! # A lease held by hand
//!
//! [`Lock::acquire_by_hand`] takes a lease that is not renewed automatically, for work of known
//! length or for handing over to another process. Once it has expired, it cannot be renewed.
//!
//! ```
//! # use std::time::Duration;
//! use dblock::store::{Released, Renewed};
//! # use dblock::client::Client;
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let folder = tempfile::tempdir()?;
//! # let url = format!("sqlite:{}", folder.path().join("locks.db").display());
//! let second = Duration::from_secs(1);
//! let locks = Client::open(&url)?;
//! let mut lease = locks.lock("migrate")?.ttl(second).acquire_by_hand()?.held().expect("it is free");
//! assert_eq!(lease.renew(second)?, Renewed::Extended);
//!
//! std::thread::sleep(second * 11 / 10);
//! assert!(lease.time_left().is_zero());
//! assert!(matches!(lease.renew(second)?, Renewed::Lost(_)), "too late");
//! assert_eq!(lease.release()?, Released::NotHeld);
//! # Ok(())
//! # }
//! ```
//!
//! # Limits and errors
//!
//! A key is 1 to 255 bytes of UTF-8, without control characters or surrounding whitespace. The
//! library and the command share their keys, and compare them byte by byte. A TTL is 1 s to 30
//! d, in whole milliseconds. Busy, lost and cancelled are ordinary results; an [`enum@Error`]
//! means that the request is invalid or the store has failed.

mod attempt;
mod lease;

use std::sync::Arc;
use std::time::Duration;

use self::attempt::result_from_refusal;
use crate::config;
pub use crate::config::ConfigError;
use crate::lease::Timeline;
use crate::lease::acquire::{AcquireParams, WaitLimit};
use crate::lease::events::Events;
use crate::lease::hold::LeasePlan;
use crate::lock::{Grant, Key, Kind, SLOTS_MAX, Terms, Ttl, slot_of};
use crate::store::{
    self, Backend, Endpoint, Limits, PublicStore, Released, Renewed, ReplicaReads, Requirement,
    Revive, Secret, Store, retry,
};
use crate::system::clock::{self, Tick};

pub use crate::lease::cancel::CancelHandle;
pub use crate::lease::hold::Loss;
use crate::lease::obtain::obtain_from_store;
use crate::lease::unused::release_unused;
pub use attempt::{Attempt, Error};
pub use lease::{Ended, Lease, Standing, Watch};

const DEFAULT_CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const DEFAULT_TTL: Duration = Duration::from_secs(30);

/// A handle to a store. Cheap to clone; each lease and each call connects on its own, on
/// demand.
#[derive(Clone, Debug)]
pub struct Client {
    endpoint: Arc<dyn Endpoint>,
    connect_timeout: Duration,
    history: bool,
}

impl Client {
    /// Creates a client for the store at `url`, without connecting. It reads no variables and no
    /// configuration or password files; only [`Client::configured`] does.
    ///
    /// | store | URL |
    /// |---|---|
    /// | MySQL, MariaDB | `mysql://USER@HOST[:PORT]/DATABASE` |
    /// | PostgreSQL | `postgres://USER@HOST[:PORT]/DATABASE` |
    /// | SQLite, for a single host | `sqlite:PATH` |
    /// | Redis | `redis://HOST[:PORT]`, or `rediss://` for TLS |
    /// | etcd | `etcd://HOST[:PORT]`, or `etcds://` for TLS |
    /// | ZooKeeper | `zookeeper://HOST[:PORT]` |
    ///
    /// The tables in MySQL and PostgreSQL must exist (`dblock init` or [`Store::init`]); SQLite
    /// creates its own file.
    ///
    /// # Errors
    ///
    /// [`Error::Url`] if the URL is invalid.
    pub fn open(url: &str) -> Result<Self, Error> {
        Ok(Self::from_endpoint(store::endpoint(url, None)?))
    }

    /// Like [`Client::open`], with a password to use if the URL has none.
    ///
    /// # Errors
    ///
    /// [`Error::Url`] if the URL is invalid.
    pub fn open_with_password(url: &str, password: impl Into<String>) -> Result<Self, Error> {
        let password = Secret::new(password.into());
        Ok(Self::from_endpoint(store::endpoint(url, Some(password))?))
    }

    /// Creates a client for the `dblock` command's default store. Reads the URL and the
    /// password as the command does: from variables such as `DBLOCK_URL` and `DBLOCK_PASSWORD`, the
    /// configuration file, and the files of the database's own clients.
    ///
    /// If a `password-command` is set, the client runs it before each login. The file's `[run]` and
    /// `[[key]]` sections are ignored, so set the TTL and other options on each [`Lock`].
    ///
    /// # Errors
    ///
    /// [`Error::Config`] if the configuration is missing or invalid.
    pub fn configured() -> Result<Self, Error> {
        let settings = config::settings()?;
        Ok(Self {
            endpoint: settings.endpoint,
            connect_timeout: settings.connect_timeout,
            history: settings.history,
        })
    }

    pub(crate) fn from_endpoint(endpoint: Box<dyn Endpoint>) -> Self {
        Self {
            endpoint: endpoint.into(),
            connect_timeout: DEFAULT_CONNECT_TIMEOUT,
            history: true,
        }
    }

    /// Sets the timeout for connecting, logging in and getting a first response while no lease
    /// is held. The default is 5 s.
    #[must_use]
    pub fn connect_timeout(mut self, limit: Duration) -> Self {
        self.connect_timeout = limit;
        self
    }

    /// Returns the lock with this key, to be configured and acquired.
    ///
    /// # Errors
    ///
    /// [`Error::Key`] if the key is invalid.
    pub fn lock(&self, key: impl Into<String>) -> Result<Lock, Error> {
        Ok(Lock {
            client: self.clone(),
            key: Key::new(key)?,
            ttl: DEFAULT_TTL,
            stop_within: None,
            wait_limit: WaitLimit::None,
            terms: Terms::default(),
            is_shared: false,
            slot_by: None,
            note: None,
            cancel: None,
        })
    }

    /// Sets whether finished leases are recorded for `dblock history`. On by default.
    #[must_use]
    pub fn history(mut self, enabled: bool) -> Self {
        self.history = enabled;
        self
    }

    /// Extends a lease held by hand to `ttl` (1 s to 30 d) from now. If it has already expired,
    /// returns [`Renewed::Lost`] with the key's current rows.
    ///
    /// # Errors
    ///
    /// [`Error::Ttl`], or [`Error::Store`] on a timeout: the lease may or may not be extended.
    pub fn renew(&self, grant: &Grant, ttl: Duration) -> Result<Renewed, Error> {
        self.renew_with_send_time(grant, Ttl::new(ttl)?)
            .map(|(_, answer)| answer)
    }

    /// Releases a lease held by hand. Returns [`Released::NotHeld`] if it had expired or was
    /// taken away, in which case someone else may have held the key at the same time.
    ///
    /// # Errors
    ///
    /// [`Error::Store`] on a timeout: the lease may or may not be released.
    pub fn release(&self, grant: &Grant) -> Result<Released, Error> {
        let mut store = self.store_with_replica_reads(ReplicaReads::Never);
        Ok(retry::release(&mut *store, grant, self.connect_timeout)?)
    }

    /// Returns the underlying store, for calls such as [`Store::init`], [`Store::holders`],
    /// [`Store::waiters`], [`Store::block`] and [`Store::unblock`]. It connects on first use.
    ///
    /// Of several MySQL hosts it uses the writable one. If all of them are up and read-only, the
    /// first one answers reads, so that a program can monitor locks through replicas.
    #[must_use]
    pub fn store(&self) -> Box<dyn Store> {
        let backend = self.store_with_replica_reads(ReplicaReads::IfAllHostsAnswer);
        Box::new(PublicStore(backend))
    }

    fn store_with_replica_reads(&self, replica_reads: ReplicaReads) -> Box<dyn Backend> {
        let limits = Limits {
            history: self.history,
            ..Limits::for_command(self.connect_timeout)
        };
        self.endpoint.open_with(limits, replica_reads)
    }

    /// Renews a lease, and returns the request's send time along with the response.
    fn renew_with_send_time(&self, grant: &Grant, ttl: Ttl) -> Result<(Tick, Renewed), Error> {
        let mut store = self.store_with_replica_reads(ReplicaReads::Never);
        let renewal = retry::retry_until(self.connect_timeout, |_| {
            let sent = clock::now();
            let answer = store.renew(grant, ttl, Revive::Refused)?;
            Ok((sent, answer))
        })?;
        Ok(renewal)
    }
}

/// A key and the options for acquiring it. Can be acquired any number of times.
#[derive(Clone, Debug)]
#[must_use]
pub struct Lock {
    client: Client,
    key: Key,
    ttl: Duration,
    stop_within: Option<Duration>,
    wait_limit: WaitLimit,
    terms: Terms,
    is_shared: bool,
    slot_by: Option<String>,
    note: Option<String>,
    cancel: Option<CancelHandle>,
}

impl Lock {
    /// Sets the length of the lease: 1 s to 30 d, truncated to milliseconds; 30 s by default. A
    /// short lease frees the key sooner after a crash, a long one survives longer outages.
    pub fn ttl(mut self, duration: Duration) -> Self {
        self.ttl = duration;
        self
    }

    /// Sets the grace period: how long the program needs to stop after a loss. The maximum is
    /// half the TTL less the safety margin; the default is a quarter of the TTL, up to 10 s.
    pub fn stop_within(mut self, duration: Duration) -> Self {
        self.stop_within = Some(duration);
        self
    }

    /// Waits up to this long for a busy key; the default is not to wait. Once the store has
    /// responded, outages are retried for just as long.
    pub fn wait_for(mut self, timeout: Duration) -> Self {
        self.wait_limit = WaitLimit::For(timeout);
        self
    }

    /// Waits until the key is free.
    pub fn wait_forever(mut self) -> Self {
        self.wait_limit = WaitLimit::Forever;
        self
    }

    /// Allows this many holders at once, 1 (the default) to 1000. All users of a key must
    /// agree.
    pub fn slots(mut self, number: u16) -> Self {
        self.terms.slots = number;
        self
    }

    /// Requests a shared lock: up to 1000 shared locks can hold the key at once, but never together
    /// with a non-shared lock. A waiting non-shared lock keeps new shared locks out. This option
    /// cannot be combined with [`Lock::slots`].
    pub fn shared(mut self) -> Self {
        self.is_shared = true;
        self
    }

    /// With [`Lock::slots`], takes the slot that `value` hashes to instead of any free one.
    pub fn slot_by(mut self, value: impl Into<String>) -> Self {
        self.slot_by = Some(value.into());
        self
    }

    /// Keeps the key closed for at least this long after the grant, even if released earlier.
    pub fn at_least(mut self, duration: Duration) -> Self {
        self.terms.at_least = duration;
        self
    }

    /// Treats the key as busy if a lease with this option was granted less than `interval` ago
    /// and succeeded, that is, was released rather than dropped.
    ///
    /// Use it for a periodic task, and have each instance try more often than `interval`, such as
    /// every minute for an hourly task. A tick of exactly `interval` may come a moment too early, and
    /// then skips a whole period.
    pub fn once_per(mut self, interval: Duration) -> Self {
        self.terms.once_per = Some(interval);
        self
    }

    /// Keeps the key closed for this much longer if the lease is lost or expires.
    pub fn lock_delay(mut self, delay: Duration) -> Self {
        self.terms.lock_delay = delay;
        self
    }

    /// Sets the note shown by `dblock status`, truncated to 255 characters.
    pub fn note(mut self, text: impl Into<String>) -> Self {
        self.note = Some(text.into());
        self
    }

    /// Lets another thread cancel the wait.
    pub fn cancel_by(mut self, handle: &CancelHandle) -> Self {
        self.cancel = Some(handle.clone());
        self
    }

    /// Acquires the lock and renews it in the background until it is released or dropped.
    ///
    /// # Errors
    ///
    /// See [`enum@Error`]. Nothing is held after an error. A row left by an attempt with an
    /// unknown outcome is removed if the store is reachable, and expires otherwise.
    pub fn acquire(&self) -> Result<Attempt<Lease>, Error> {
        let plan = LeasePlan {
            timeline: Timeline::new(Ttl::new(self.ttl)?, self.stop_within)?,
            delays_after_loss: !self.terms.lock_delay.is_zero(),
        };
        let wanted = self.acquire_options(Kind::Run)?;

        let limits = Limits {
            connect: self.client.connect_timeout,
            call: plan.timeline.call_timeout(),
            idle: wanted.ttl.get(),
            queue: true,
            history: self.client.history,
            reliance: store::Reliance::Lease,
        };
        let store = self.client.endpoint.open(limits);
        lease::acquire(wanted, plan, store, self.cancel.clone())
    }

    /// Acquires the lock for one TTL, without automatic renewal.
    ///
    /// # Errors
    ///
    /// As for [`Lock::acquire`].
    pub fn acquire_by_hand(&self) -> Result<Attempt<ByHand>, Error> {
        let wanted = self.acquire_options(Kind::Acquire)?;
        let key = wanted.key.clone();
        let ttl = wanted.ttl;
        let line = Timeline::new(ttl, None)?;

        let store = self.client.endpoint.open(Limits {
            idle: ttl.get(),
            history: self.client.history,
            ..Limits::for_command(self.client.connect_timeout)
        });
        let mut events = Events::new(store)?;
        let granted = match obtain_from_store(wanted, &mut events, &mut self.cancel.as_ref())? {
            Ok(granted) => granted,
            Err(refusal) => return result_from_refusal(refusal),
        };
        events.remove_stray_rows(&key, granted.former);

        // The caller must have time to use the lease.
        if !line.may_start(granted.sent, clock::now()) {
            release_unused(&granted.grant, &mut events, self.client.connect_timeout);
            let why = "the database took so long to respond that too little of the TTL was left";
            return Err(Error::Unproven(why.to_owned()));
        }
        Ok(Attempt::Held(ByHand {
            client: self.client.clone(),
            grant: granted.grant,
            over_at: line.kill_at(granted.sent),
        }))
    }

    fn acquire_options(&self, kind: Kind) -> Result<AcquireParams, Error> {
        let slots = self.terms.slots;
        let has_slots = slots > 1 || self.slot_by.is_some();
        if !(1..=SLOTS_MAX).contains(&slots) || (self.is_shared && has_slots) {
            return Err(Error::Slots);
        }

        let ttl = Ttl::new(self.ttl)?;
        let needs = Requirement::of_lock(ttl, &self.terms);
        if let Some(why) = store::refusal(&*self.client.endpoint, &needs) {
            return Err(Error::NotOffered(why.to_string()));
        }

        // Only the program's name is stored, because its arguments may contain secrets.
        let path = std::env::current_exe().unwrap_or_default();
        let program = path.file_name().unwrap_or_default().to_owned();
        Ok(AcquireParams {
            key: self.key.clone(),
            ttl,
            terms: if self.is_shared {
                self.terms.shared()
            } else {
                self.terms
            },
            scheduled_start: None,
            condition: None,
            outers: Vec::new(),
            slot: self.slot_by.as_ref().map(|value| slot_of(value, slots)),
            kind,
            claimant: config::claimant(&[program], self.note.clone()),
            wait_limit: self.wait_limit,
            time_limit: None,
            may_shorten_ttl: false,
            outwaits_settling: self.wait_limit == WaitLimit::None,
            outwaits_outage: false,
            connect_timeout: self.client.connect_timeout,
        })
    }
}

/// A lease without automatic renewal. Dropping it does not release it, because it may have been
/// handed to another process.
#[derive(Debug)]
#[must_use = "the lock stays held until its TTL expires, unless you release it"]
pub struct ByHand {
    client: Client,
    grant: Grant,
    /// When the protected work must have stopped.
    over_at: Tick,
}

impl ByHand {
    /// Returns the grant, for [`Client::renew`] and [`Client::release`] in any process.
    #[must_use]
    pub fn grant(&self) -> &Grant {
        &self.grant
    }

    /// Returns how long the work may continue. The TTL counts from the request, less a safety
    /// margin of 5 % (at least 100 ms).
    #[must_use]
    pub fn time_left(&self) -> Duration {
        self.over_at - clock::now()
    }

    /// Extends the lease; see [`Client::renew`].
    ///
    /// # Errors
    ///
    /// As for [`Client::renew`].
    pub fn renew(&mut self, ttl: Duration) -> Result<Renewed, Error> {
        let ttl = Ttl::new(ttl)?;
        let (sent, answer) = self.client.renew_with_send_time(&self.grant, ttl)?;
        self.over_at = match answer {
            Renewed::Extended => Timeline::new(ttl, None)?.kill_at(sent),
            Renewed::Revoked(_) | Renewed::Lost(_) => Tick::default(),
        };
        Ok(answer)
    }

    /// Releases the lease; see [`Client::release`].
    ///
    /// # Errors
    ///
    /// As for [`Client::release`].
    pub fn release(self) -> Result<Released, Error> {
        self.client.release(&self.grant)
    }
}
