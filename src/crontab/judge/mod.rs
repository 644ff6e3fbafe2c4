//! Judges whether a job may run on one host of several.
//!
//! | file | contents |
//! |---|---|
//! | `doubts.rs` | the reasons why it may not; start here |
//! | `chores.rs` | commands that certainly serve only their host |
//! | `upkeep.rs` | commands that seem to |
//! | `script.rs` | the scripts that a job starts |
//! | `roles.rs` | which of a command's programs is the job |

pub(super) mod chores;
pub(super) mod doubts;
pub(super) mod roles;
mod script;
mod upkeep;
