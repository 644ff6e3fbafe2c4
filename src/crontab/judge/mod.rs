//! Judges whether a job may run on one host of several.
//!
//! | file | contents |
//! |---|---|
//! | `doubts.rs` | the reasons why it may not; start here |
//! | `certainly_local.rs` | commands that certainly serve only their host |
//! | `probably_local.rs` | commands that seem to |
//! | `script.rs` | the scripts that a job starts |
//! | `own_result.rs` | tests that only look at the job's result |
//! | `worker.rs` | entries that may keep a worker running |

pub(super) mod certainly_local;
pub(super) mod doubts;
mod own_result;
pub(super) mod probably_local;
mod script;
pub(super) mod worker;
