//! Which hidden row holds which record, in which columns, and what is dropped from a full row. Hosts
//! of different versions read and write all of this together, so each release's data has to stay readable.
//!
//! | file | contents |
//! |---|---|
//! | `job.rs` | reads a [`Job`](super::Job) from the rows of its key, and writes what a rule has changed |
//! | `schedule_row.rs`, `journal.rs`, `repeats.rs` | the three records whose facts belong to several parts of a job |
//! | `parts.rs`, `roster.rs` | the records that each hold one part of a job |
//! | `quorum.rs` | which of several copies of a job is the newest |
//! | `service.rs`, `mark.rs`, `ledger.rs`, `conversion.rs` | the records that are not about a scheduled job |
//! | `codec.rs` | JSON across the four text columns of a row, and overflow |
//!
//! Each record is a released lease, so it needs neither a table nor a privilege of its own. The numbers
//! of the slots are in `lock/slots.rs`, because the locking rules and the SQL have to leave them alone.

pub(super) mod after;
pub(super) mod codec;
pub(super) mod conversion;
pub(super) mod job;
pub(super) mod journal;
pub(super) mod ledger;
pub(super) mod mark;
mod parts;
mod quorum;
pub(super) mod repeats;
mod roster;
mod schedule_row;
mod service;
