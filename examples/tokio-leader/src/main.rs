//! Leader election in a tokio service. Start several instances: one leads, and another takes over
//! when it gets SIGTERM, is killed or loses its lease.
//!
//! ```console
//! $ DBLOCK_URL=postgres://jobs@db1/ops cargo run --example tokio-leader
//! ```
//!
//! dblock's calls block, for many seconds if the database is down. So each of them runs in
//! `spawn_blocking`, and so does the end of a lease, because dropping one blocks too.

use std::error::Error;
use std::time::Duration;

use dblock::client::{self, Attempt, CancelHandle, Client, Ended, Lease, Lock};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::sleep;

const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// Why an instance has stopped leading.
#[derive(PartialEq)]
enum Reason {
    LostLease,
    Sigterm,
}

// One thread is enough, because nothing blocks it.
#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut sigterm = signal(SignalKind::terminate())?;
    let lock = Client::configured()?
        .lock("example-leader")?
        .ttl(Duration::from_secs(10))
        .wait_forever();

    while let Some(lease) = wait_for_lease(&lock, &mut sigterm).await? {
        let reason = lead(&lease, &mut sigterm).await;
        release(lease).await?;
        if reason == Reason::Sigterm {
            break;
        }
    }
    Ok(())
}

/// Waits for the lock, also through an outage. Returns `None` after SIGTERM.
async fn wait_for_lease(
    lock: &Lock,
    sigterm: &mut Signal,
) -> Result<Option<Lease>, Box<dyn Error>> {
    loop {
        let cancel = CancelHandle::new()?;
        let lock = lock.clone().cancel_by(&cancel);
        let mut waiting = spawn_blocking(move || lock.acquire());

        let attempt = tokio::select! {
            attempt = &mut waiting => attempt?,
            _ = sigterm.recv() => {
                // tokio cannot abort a blocking task, and would wait for it at the exit.
                cancel.cancel();
                if let Ok(Attempt::Held(lease)) = waiting.await? {
                    release(lease).await?;
                }
                return Ok(None);
            }
        };

        match attempt {
            Ok(Attempt::Held(lease)) => return Ok(Some(lease)),
            Ok(Attempt::Busy(_) | Attempt::Cancelled) => {}
            Err(error @ (client::Error::Store(_) | client::Error::Unproven(_))) => {
                println!("cannot get the lock: {error}");
            }
            Err(error) => return Err(error.into()),
        }

        tokio::select! {
            () = sleep(RETRY_PAUSE) => {}
            _ = sigterm.recv() => return Ok(None),
        }
    }
}

/// Works until the lease is lost or SIGTERM arrives. The work has stopped when this returns.
async fn lead(lease: &Lease, sigterm: &mut Signal) -> Reason {
    println!("leading with token {}", lease.token());

    // This task also ends when the lease is released.
    let watch = lease.watch();
    let loss = spawn_blocking(move || watch.wait(Duration::MAX));

    tokio::select! {
        _ = work() => unreachable!("the work has no end"),
        _ = loss => Reason::LostLease,
        _ = sigterm.recv() => Reason::Sigterm,
    }
}

/// It is cancelled at an `await`. Any task that it spawned would have to be stopped separately.
async fn work() {
    for step in 1_u64.. {
        println!("step {step}");
        sleep(Duration::from_millis(500)).await;
    }
}

async fn release(lease: Lease) -> Result<(), JoinError> {
    match spawn_blocking(move || lease.release()).await? {
        Ok(Ended::Released) => println!("released"),
        Ok(Ended::Lost(loss)) => println!("stopped: {loss}"),
        Err(error) => println!("stopped, but {error}"),
    }
    Ok(())
}
