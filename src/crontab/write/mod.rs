//! Puts the jobs of a crontab under dblock, and takes them out again.
//!
//! | file | contents |
//! |---|---|
//! | `convert.rs` | the conversion of a whole crontab, and its undoing; start here |
//! | `wrapper.rs` | the `dblock run … --` before one command |
//! | `comments.rs` | the `# dblock:` comment above it |
//! | `movable_dates.rs` | the date tests that go in front of the lock |
//! | `keys.rs` | one key for the lines of a job, and different keys for different jobs |
//! | `remedies.rs` | what to write instead, for each doubt |

pub(super) mod comments;
pub(super) mod convert;
pub(super) mod keys;
pub(super) mod movable_dates;
pub(super) mod remedies;
pub(super) mod wrapper;
