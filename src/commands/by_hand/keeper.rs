//! Starts and controls the keeper, the background process of `acquire --while-pid`.
//!
//! `acquire` forks the keeper before requesting the lock, so that a failed fork leaves no lock
//! held, and then hands over the grant. The keeper has its own connection to the store, and exits
//! if `acquire` ends without a grant.
//!
//! A missing row does not show whether it was released or taken away, and not every store has a
//! history. So `release` notifies the keeper directly, before it touches the row.

use std::io::{self, ErrorKind};
use std::os::fd::AsFd as _;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use anyhow::{Context, Error, anyhow};
use nix::errno::Errno;
use nix::libc::{SIGALRM, SIGKILL};
use nix::sys::signal::SigSet;
use nix::unistd::{Pid, getpid};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::kept_lease::{KeeperPlan, KeptLease};
use crate::cli::AcquireOptions;
use crate::commands::claim::Claim;
use crate::config::{self, ConfigError, Settings};
use crate::lease::Timeline;
use crate::lease::acquire::Granted;
use crate::lease::events::ConnectMode;
use crate::lease::hold::LeasePlan;
use crate::lock::{Claimant, Grant, Key, Owner, Token};
use crate::output::Console;
use crate::problem::problem;
use crate::system::clock::{self, Tick};
use crate::system::fork::{self, Channel};
use crate::system::notice::{NoticeListener, notify};
use crate::system::watched::WatchedProcess;
use crate::system::{shell, signals};

/// The handle that `acquire` has on its keeper.
pub(super) struct Keeper {
    pid: Pid,
    channel: Channel,
    process: Arc<WatchedProcess>,
}

/// The only message sent to the keeper, which answers with `Result<(), String>`.
#[derive(Serialize, Deserialize)]
struct Handover {
    slot: u16,
    owner: String,
    token: u64,
    /// When the granted request was sent, as time since boot.
    sent: Duration,
    waited: Duration,
}

/// Finds the process of `--while-pid`.
pub(super) fn find_watched_process(pid: i32) -> Result<WatchedProcess, ConfigError> {
    let why = match WatchedProcess::find(Pid::from_raw(pid)) {
        Ok(own) if own.pid() == getpid() => {
            problem!(
                "that process is dblock itself, which exits immediately",
                "pass the pid of the script that needs the lock"
            )
        }
        Ok(process) => return Ok(process),
        Err(Errno::EPERM) => {
            problem!(
                "this user is not allowed to signal that process, so dblock could not stop it if \
                 the lease were lost",
                "run dblock as the user who owns the process"
            )
        }
        Err(_) => problem!(
            "there is no such process",
            "in a shell script, use $$ for the script's own pid"
        ),
    };
    Err(ConfigError::Usage(
        why.prefixed(format!("--while-pid {pid}: ")),
    ))
}

/// Tells this lease's keeper, if it is on this host, to exit without signalling the watched
/// process.
pub(super) fn tell_keeper_to_exit(key: &Key, owner: &Owner) {
    notify(&listener_name(key, owner));
}

/// Returns the name of the keeper's socket. The key is hashed, because it may be too long.
fn listener_name(key: &Key, owner: &Owner) -> String {
    format!("{owner}/{:08x}", crc32fast::hash(key.as_str().as_bytes()))
}

impl Keeper {
    /// Starts the keeper, and sets the pid and command of `claimant` to those of the watched
    /// process. Call this before any thread is started.
    pub(super) fn fork(
        process: WatchedProcess,
        claim: &Claim,
        claimant: &mut Claimant,
        args: &AcquireOptions,
        settings: &Settings,
        console: Console,
    ) -> Result<Self, Error> {
        *claimant = Claimant {
            pid: process.pid().as_raw().unsigned_abs(),
            command: shell::quote(&process.name().unwrap_or_default()),
            ..claimant.clone()
        }
        .fitted();

        let plan = KeeperPlan {
            process: &process,
            lease: LeasePlan {
                timeline: Timeline::new(claim.ttl, None)?,
                delays_after_loss: !claim.terms.lock_delay.is_zero(),
            },
            ttl: claim.ttl,
            claimant,
            on_lost: args.on_lost.as_deref(),
            hidden: config::credential_variables(Some(settings)),
            console,
        };
        let (pid, channel) = spawn(plan, claim, settings)
            .context("cannot start the process that renews the lease")?;

        Ok(Self {
            pid,
            channel,
            process: Arc::new(process),
        })
    }

    /// Interrupts the wait for the lock with SIGALRM when the watched process ends. Call this after
    /// the signal handlers are installed.
    pub(super) fn interrupt_when_process_ends(&self) -> Result<(), Error> {
        let process = Arc::clone(&self.process);
        thread::Builder::new()
            .name("watcher".into())
            .spawn(move || {
                signals::leave_to_other_threads();
                process.await_end();
                signals::send(getpid(), SIGALRM).ok();
            })
            .context("cannot watch the process specified by --while-pid")?;
        Ok(())
    }

    /// Returns a message if the process has ended.
    pub(super) fn process_end_message(&self) -> Option<String> {
        if !self.process.has_ended() {
            return None;
        }
        Some(format!("process {} has exited", self.process.pid()))
    }

    /// Hands the lease to the keeper, and waits up to `limit` for confirmation. `started` is when
    /// the lock was first requested.
    pub(super) fn hand_over(
        &self,
        granted: &Granted,
        started: Tick,
        limit: Duration,
    ) -> Result<(), Error> {
        self.channel.send(&Handover {
            slot: granted.grant.slot,
            owner: granted.grant.owner.to_string(),
            token: granted.grant.token.0,
            sent: granted.sent.since_boot(),
            waited: granted.sent - started,
        });

        match receive::<Result<(), String>>(&self.channel, limit) {
            Ok(Some(answer)) => answer.map_err(Error::msg),
            Ok(None) => Err(anyhow!("the renewal process died")),
            Err(error) if error.kind() == ErrorKind::WouldBlock => Err(Error::new(problem!(
                "the renewal process did not respond in time",
                "this host is too slow for such a short TTL"
            ))),
            Err(error) => Err(error.into()),
        }
    }

    /// Kills the keeper, so that it cannot mistake the release of an unused lease for a loss.
    pub(super) fn kill(self) {
        signals::send(self.pid, SIGKILL).ok();
        fork::join(self.pid);
    }
}

/// Forks the keeper. Returns its pid, and the end of the channel that `acquire` keeps.
fn spawn(plan: KeeperPlan<'_>, claim: &Claim, settings: &Settings) -> io::Result<(Pid, Channel)> {
    // If SIGCHLD were ignored, the pid of a dead keeper could be reused.
    signals::heed_children()?;

    let (near, far) = Channel::pair()?;
    let started = fork::spawn(c"lock-keeper", near, |mask| {
        keeper_main(far, mask, plan, claim, settings)
    })?;

    signals::enable_alarm_signal()?;
    Ok(started)
}

/// Waits for a message. Fails with `WouldBlock` after `limit`.
fn receive<T: DeserializeOwned>(channel: &Channel, limit: Duration) -> io::Result<Option<T>> {
    clock::await_readable(&[channel.as_fd()], limit)?;
    channel.receive()
}

/// The keeper's main function. `mask` is the signal mask of `acquire`.
fn keeper_main(
    channel: Channel,
    mask: SigSet,
    plan: KeeperPlan<'_>,
    claim: &Claim,
    settings: &Settings,
) -> io::Result<()> {
    fork::detach_from_caller()?;

    let lease: Handover = loop {
        match receive(&channel, Duration::from_secs(3600)) {
            Ok(Some(lease)) => break lease,
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Ok(None) | Err(_) => return Ok(()),
        }
    };

    let kept = take_over(&lease, mask, plan, claim, settings).map_err(|error| format!("{error:#}"));
    channel.send(&kept.as_ref().map(drop));
    drop(channel);

    kept.map_err(io::Error::other)?.run()
}

/// Sets the keeper up to renew the lease that `acquire` has handed over.
fn take_over<'a>(
    lease: &Handover,
    mask: SigSet,
    plan: KeeperPlan<'a>,
    claim: &Claim,
    settings: &Settings,
) -> Result<KeptLease<'a>, Error> {
    let grant = Grant {
        key: claim.key.clone(),
        slot: lease.slot,
        owner: lease.owner.parse()?,
        token: Token(lease.token),
    };
    let release_notices = NoticeListener::new(&listener_name(&grant.key, &grant.owner))?;
    let events = claim.open_store(
        settings,
        plan.lease.timeline.call_timeout(),
        ConnectMode::AtOnce,
    )?;

    // Unblock the signals now that the handlers absorb them, or a hook would inherit them
    // blocked.
    mask.thread_set_mask()?;

    let sent = Tick::from_boot(lease.sent);
    let kept = KeptLease::new(plan, grant, sent, lease.waited, release_notices, events)?;
    Ok(kept)
}
