//! The hosts that start a job. None of this affects whether the job runs, only where.
//!
//! | file | contents |
//! |---|---|
//! | `sighting.rs` | what a start writes into the roster, and whose place it may take |
//! | `presence.rs` | whether a host or one of its schedules is still in use |
//! | `order.rs` | which hosts go first |
//! | `findings.rs` | a stale crontab, two users, a job that has lost its standbys, and a failover |

mod findings;
mod order;
mod presence;
mod sighting;
#[cfg(test)]
mod tests;

pub(crate) use findings::{HostFinding, HostTrouble};
pub(crate) use order::FirstHost;
pub(crate) use sighting::Sighting;
