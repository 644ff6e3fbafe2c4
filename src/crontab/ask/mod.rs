//! Lets the user of `--install` decide about each job.
//!
//! | file | contents |
//! |---|---|
//! | `proposals.rs` | what is proposed, and why; start here |
//! | `twins.rs` | the same jobs under the keys of other hosts |
//! | `answers.rs` | the answers, as comments in the crontab |
//! | `additions.rs` | the lines for a preferred host and for alerts |
//! | `changes.rs` | the changed lines, for the confirmation |

pub(super) mod additions;
pub(super) mod answers;
pub(super) mod changes;
pub(super) mod proposals;
pub(super) mod twins;
