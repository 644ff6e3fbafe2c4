//! Judges whether a job may run on one host of several.
//!
//! | file | contents |
//! |---|---|
//! | `doubts.rs` | the reasons why it may not; start here |
//! | `chores.rs` | commands that certainly serve only their host |
//! | `upkeep.rs` | commands that seem to |
//! | `script.rs` | the scripts that a job starts |

pub(super) mod chores;
pub(super) mod doubts;
mod script;
mod upkeep;
