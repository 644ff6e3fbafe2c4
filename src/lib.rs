//! dblock runs a job on one host at a time: it takes a lock in a database,
//! starts the job, renews the lease, stops the job if the lease is lost, and
//! frees the lock when the last process of the job is gone.
//!
//! Rust programs that want a lock without a job around it use [`client`]:
//!
//! ```
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let folder = tempfile::tempdir()?;
//! # let url = format!("sqlite:{}", folder.path().join("locks.db").display());
//! let locks = dblock::client::Client::open(&url)?;
//! if let Some(lease) = locks.lock("nightly-report")?.acquire()?.held() {
//!     lease.check()?; // before each step: fails if the lease is lost
//!     lease.release()?;
//! }
//! # Ok(())
//! # }
//! ```
//!
//! [`lock`] and [`store`] have the types that [`client`] uses. dblock runs only on Linux.

#[cfg(not(target_os = "linux"))]
compile_error!(
    "dblock runs only on Linux, because it relies on the Linux kernel to find and kill \
    all of a job's processes"
);

mod alert;
// Modules that only implement the command are hidden. What a release has offered in them stays,
// and `tests/compat` shows them with `--cfg whole_api` to check that.
#[cfg_attr(not(whole_api), doc(hidden))]
pub mod cli;
pub mod client;
mod commands;
mod compat;
mod config;
mod crontab;
mod durations;
#[cfg_attr(not(whole_api), doc(hidden))]
pub mod exit;
#[cfg(test)]
mod fuzz;
mod health;
#[cfg_attr(not(whole_api), doc(hidden))]
pub mod job;
mod lease;
pub mod lock;
mod masking;
mod output;
mod records;
mod schedule;
#[cfg(test)]
mod simulation;
pub mod store;
#[cfg_attr(not(whole_api), doc(hidden))]
pub mod system;
mod url;
mod views;

pub use commands::program::run;
#[doc(hidden)] // The tests compare it with my_print_defaults(1).
pub use config::option_file;
#[doc(hidden)] // The paths of the first release.
pub use {
    compat::first_release::{acquisition, inbox, keeper},
    lock as ledger,
    system::{clock, signals},
};
