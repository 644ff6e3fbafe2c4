//! dblock runs a job on one host at a time: it takes a lock in a database,
//! starts the job, renews the lease, stops the job if the lease is lost, and
//! frees the lock when the last process of the job is gone.
//!
//! Rust programs that want a lock without a job around it use [`client`]. Add this to `Cargo.toml`,
//! with the feature of your store: `mysql`, `postgres`, `redis`, `etcd`, `zookeeper` or `sqlite`.
//!
//! ```toml
//! [target.'cfg(target_os = "linux")'.dependencies]
//! dblock = { git = "https://github.com/OWNER/dblock", default-features = false, features = ["postgres"] }
//! ```
//!
//! dblock runs only on Linux. Its default features include `sqlite`, which conflicts with sqlx 0.8 over
//! `libsqlite3-sys`.
//!
//! ```no_run
//! use dblock::client::{Client, Ended};
//!
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let locks = Client::configured()?; // from DBLOCK_URL or the configuration file
//!     let Some(lease) = locks.lock("nightly-report")?.acquire()?.held() else {
//!         return Ok(()); // someone else has the lock
//!     };
//!
//!     lease.check()?; // before each step: fails if the lease is lost
//!     println!("working with token {}", lease.token());
//!
//!     if let Ended::Lost(loss) = lease.release()? {
//!         eprintln!("the lease was lost during the work: {loss}");
//!     }
//!     Ok(())
//! }
//! ```
//!
//! All calls block. `examples/leader.rs` elects a leader, and `examples/tokio-leader` does so under tokio.
//!
//! dblock uses rustls with its `ring` feature. If your application also uses rustls with aws-lc, rustls
//! can no longer choose between the two, and panics when you build a configuration. Call
//! `rustls::crypto::aws_lc_rs::default_provider().install_default()` at the start of `main`.
//!
//! [`lock`] and [`store`] have the types that [`client`] uses.

#![doc(test(attr(deny(unused))))]
#![cfg_attr(
    not(feature = "default"),
    allow(
        clippy::allow_attributes,
        dead_code,
        unused_imports,
        reason = "a build with only some stores does not need all that the stores share"
    )
)]

#[cfg(not(target_os = "linux"))]
compile_error!(
    "dblock runs only on Linux, because it relies on the Linux kernel to find and kill \
    all of a job's processes"
);

mod alert;
mod cli;
pub mod client;
mod commands;
mod config;
mod crontab;
mod durations;
mod exit;
#[cfg(test)]
mod fuzz;
mod health;
#[doc(hidden)]
pub mod internal;
mod job;
mod lease;
pub mod lock;
mod masking;
mod output;
mod problem;
mod records;
mod schedule;
mod script;
#[cfg(test)]
mod simulation;
pub mod store;
mod system;
mod url;
mod views;

#[doc(hidden)] // For `main.rs`.
pub use commands::start::program::run;
pub use exit::Exit;
