//! Finds what is wrong with a crontab.
//!
//! | file | contents |
//! |---|---|
//! | `mistakes.rs` | what makes `--check` fail |
//! | `review.rs` | what it only mentions |

pub(super) mod mistakes;
pub(super) mod review;
