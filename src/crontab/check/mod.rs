//! Finds what is wrong with a crontab.
//!
//! | file | contents |
//! |---|---|
//! | `mistakes.rs` | what makes `--check` fail |
//! | `review.rs` | what it only mentions, unless it has `--strict` |
//! | `advice.rs` | what it only mentions, even then |
//! | `calls.rs` | which errors in dblock's own arguments are mistakes, and which get advice |
//! | `flocks.rs` | what a conversion does to jobs that share a lock file |

pub(super) mod advice;
mod calls;
pub(super) mod flocks;
pub(super) mod mistakes;
pub(super) mod review;
