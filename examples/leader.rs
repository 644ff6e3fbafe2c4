//! Leader election. Start several instances, on one host or many: only the lock holder
//! counts, and another takes over when it exits, is killed or loses its network.
//!
//! ```console
//! $ cargo run --example leader -- sqlite:/tmp/locks.db
//! ```

#![expect(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a program that uses the library is no part of dblock"
)]

use std::error::Error;
use std::thread;
use std::time::Duration;

use dblock::client::{self, Attempt, Client, Ended, Lease};

const RETRY_PAUSE: Duration = Duration::from_secs(5);

fn main() -> Result<(), Box<dyn Error>> {
    let locks = match std::env::args().nth(1) {
        Some(url) => Client::open(&url)?,
        None => Client::configured()?,
    };
    let lock = locks
        .lock("example-leader")?
        .ttl(Duration::from_secs(10))
        .wait_for(Duration::from_secs(3600));
    loop {
        match lock.acquire() {
            Ok(Attempt::Held(lease)) => lead(lease),
            Ok(Attempt::Busy(_) | Attempt::Cancelled) => println!("still waiting"),
            // The store may be down, so keep trying.
            Err(error @ (client::Error::Store(_) | client::Error::Unproven(_))) => {
                println!("cannot get the lock: {error}");
                thread::sleep(RETRY_PAUSE);
            }
            Err(error) => return Err(error.into()),
        }
    }
}

/// Works in steps that are much shorter than the grace period, until
/// the work is done or the lease is lost.
fn lead(lease: Lease) {
    println!("leading with token {}", lease.token());
    for step in 1..=100 {
        if !lease.is_held() {
            break;
        }
        println!("step {step}");
        thread::sleep(Duration::from_millis(500));
    }

    // Release only after the work has stopped.
    match lease.release() {
        Ok(Ended::Released) => println!("done"),
        Ok(Ended::Lost(loss)) => println!("stopped: {loss}"),
        Err(error) => println!("done, but {error}"),
    }
}
