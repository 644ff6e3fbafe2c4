//! Masks a command as version 0.2.1 does. Pure.
//!
//! Hosts of all versions identify a job by checksums of the result, so it must not change. It
//! misses many secrets, and must never be stored or shown.
//!
//! This folder imports nothing from the rest of dblock, which `layers.rs` checks. It repeats parts
//! of the masking, `url.rs` and `system/shell.rs` on purpose, so that those are free to improve.
//!
//! | file | contents |
//! |---|---|
//! | `job_ids.rs` | the words of a command, and the scripts among them |
//! | `names.rs` | which names stand for a secret |
//! | `logins.rs` | the passwords in URLs |

mod job_ids;
mod logins;
mod names;
#[cfg(test)]
mod tests;

pub(crate) use job_ids::line_for_job_id;
#[cfg(test)]
pub(super) use job_ids::mask_for_job_id;
